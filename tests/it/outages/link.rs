//! A link to a server whose HTTP/2 frames a test can delay or lose.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::channel;
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

use crate::hostile::server::HostileServer;
use crate::support::Etcd;

/// What happens to a frame of the server.
pub enum Fate {
    Arrives(Duration),
    /// The connection is closed instead.
    Cut,
}

pub const PROMPTLY: Fate = Fate::Arrives(Duration::ZERO);

/// Forwards to a server. `fate` gets the number of the connection, and the type of each frame of the server.
pub fn link(
    etcd: &Etcd,
    fate: impl Fn(usize, u8) -> Fate + Send + Sync + 'static,
) -> HostileServer {
    let (address, connections) = (etcd.address(), AtomicUsize::new(0));
    HostileServer::on_every_connection(move |client| {
        let number = connections.fetch_add(1, Ordering::SeqCst);
        let mut server = TcpStream::connect(&address)?;
        client.set_nodelay(true)?;
        let (mut from_client, mut to_server) = (client.try_clone()?, server.try_clone()?);
        spawn(move || {
            (io::copy(&mut from_client, &mut to_server), to_server.shutdown(Shutdown::Both))
        });
        let (frames, on_the_way) = channel::<(Instant, Vec<u8>)>();
        spawn(move || {
            for (arrival, frame) in on_the_way {
                sleep(arrival.saturating_duration_since(Instant::now()));
                (&client).write_all(&frame)?;
            }
            client.shutdown(Shutdown::Write)
        });
        loop {
            let mut frame = vec![0; 9];
            server.read_exact(&mut frame)?;
            let length = u32::from_be_bytes([0, frame[0], frame[1], frame[2]]);
            (&server).take(length.into()).read_to_end(&mut frame)?;
            let Fate::Arrives(delay) = fate(number, frame[3]) else { return Ok(()) };
            frames.send((Instant::now() + delay, frame)).map_err(io::Error::other)?;
        }
    })
}
