//! Relays between client and server: at another address, at a Unix socket, with a log, or with connections that can be
//! closed. They run until the test program ends.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

/// A TCP or Unix connection.
pub trait Connection: Read + Write + Send + Sized + 'static {
    fn duplicate(&self) -> io::Result<Self>;
    fn close(&self);
}

impl Connection for TcpStream {
    fn duplicate(&self) -> io::Result<Self> {
        self.try_clone()
    }

    fn close(&self) {
        // The other side may have closed it already.
        let _ = self.shutdown(Shutdown::Both);
    }
}

impl Connection for UnixStream {
    fn duplicate(&self) -> io::Result<Self> {
        self.try_clone()
    }

    fn close(&self) {
        let _ = self.shutdown(Shutdown::Both);
    }
}

/// Creates a Unix socket that forwards to a server.
pub fn at_path(path: &Path, server: SocketAddr) {
    let listener = UnixListener::bind(path).expect("could not create a socket");
    from_socket(listener, move || TcpStream::connect(server));
}

/// Forwards each connection to a Unix socket to one that `connect` opens.
pub fn from_socket<C: Connection>(
    listener: UnixListener,
    connect: impl Fn() -> io::Result<C> + Send + 'static,
) {
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let server = connect();
            thread::spawn(move || forward_streams(client, server?));
        }
    });
}

/// Listens on a free port of an address, and forwards to a server. Returns `None` if this machine does not have the
/// address.
pub fn at_address(address: &str, server: SocketAddr) -> Option<u16> {
    let listener = TcpListener::bind((address, 0)).ok()?;
    let port = listener.local_addr().ok()?.port();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            thread::spawn(move || forward_streams(client, TcpStream::connect(server)?));
        }
    });
    Some(port)
}

/// The data that was sent by clients, on all connections.
pub type Recorded = Arc<Mutex<Vec<u8>>>;

/// Listens on a port that forwards to a server, and records all bytes from clients.
pub fn recording(server: SocketAddr) -> (SocketAddr, Recorded) {
    let recorded = Recorded::default();
    let log = Arc::clone(&recorded);
    let record =
        move |bytes: &[u8]| log.lock().expect("a lock is poisoned").extend_from_slice(bytes);
    (observing(server, record), recorded)
}

/// Listens on a port that forwards to a server. Calls `before` with all data from clients, before it is forwarded.
pub fn observing(server: SocketAddr, before: impl Fn(&[u8]) + Send + Sync + 'static) -> SocketAddr {
    let listener = TcpListener::bind(("127.0.0.1", 0)).expect("could not bind a port");
    let address = listener.local_addr().expect("no local address");
    let before = Arc::new(before);
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let before = Arc::clone(&before);
            thread::spawn(move || observe(client, TcpStream::connect(server)?, &*before));
        }
    });
    address
}

/// A relay that does something once, before selected data from clients is forwarded.
pub struct Interference {
    pub endpoint: String,
    /// Number of times that data was received.
    received: Arc<AtomicUsize>,
    at: Arc<AtomicUsize>,
    /// Locked while it acts.
    acting: Arc<Mutex<()>>,
}

impl Interference {
    /// `act` is never dropped, so it must not own a server.
    pub fn new(server: SocketAddr, act: impl Fn() + Send + Sync + 'static) -> Self {
        let (received, at) = (Arc::<AtomicUsize>::default(), Arc::<AtomicUsize>::default());
        let (count, selected) = (Arc::clone(&received), Arc::clone(&at));
        let acting = Arc::<Mutex<()>>::default();
        let lock = Arc::clone(&acting);
        let before = move |_: &[u8]| {
            let _acting = lock.lock().expect("a lock is poisoned");
            if count.fetch_add(1, Ordering::SeqCst) == selected.load(Ordering::SeqCst) {
                act();
            }
        };
        Self { endpoint: observing(server, before).to_string(), received, at, acting }
    }

    /// Selects the data with this index, counted from now on.
    pub fn select(&self, at: usize) {
        self.received.store(0, Ordering::SeqCst);
        self.at.store(at, Ordering::SeqCst);
    }

    /// Returns whether the selected data was received. Waits until it has acted, because a client may end before that.
    pub fn has_acted(&self) -> bool {
        let _acting = self.acting.lock().expect("a lock is poisoned");
        self.received.load(Ordering::SeqCst) > self.at.load(Ordering::SeqCst)
    }
}

fn observe(mut client: TcpStream, mut server: TcpStream, before: &dyn Fn(&[u8])) -> io::Result<()> {
    let (mut from_server, mut to_client) = (server.try_clone()?, client.try_clone()?);
    thread::spawn(move || {
        let _ = io::copy(&mut from_server, &mut to_client);
        to_client.close();
    });
    let mut bytes = vec![0; 1 << 16];
    loop {
        let length = client.read(&mut bytes)?;
        if length == 0 {
            server.close();
            return Ok(());
        }
        before(&bytes[..length]);
        server.write_all(&bytes[..length])?;
    }
}

/// Listens on a port that forwards to an HTTP server, and replaces the `Date` header of its responses by a date of the
/// same length.
pub fn with_date(server: SocketAddr, date: &'static str) -> SocketAddr {
    const NAME: &[u8] = b"\r\nDate: ";
    let listener = TcpListener::bind(("127.0.0.1", 0)).expect("could not bind a port");
    let address = listener.local_addr().expect("no local address");
    let replace_date = move |bytes: &mut [u8]| {
        let start = bytes.windows(NAME.len()).position(|window| window == NAME);
        if let Some(value) =
            start.and_then(|start| bytes.get_mut(start + NAME.len()..)?.get_mut(..date.len()))
        {
            value.copy_from_slice(date.as_bytes());
        }
    };
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            thread::spawn(move || {
                let mut server = TcpStream::connect(server)?;
                let (mut from_client, mut to_server) = (client.try_clone()?, server.try_clone()?);
                thread::spawn(move || {
                    let _ = io::copy(&mut from_client, &mut to_server);
                    to_server.close();
                });
                let mut bytes = vec![0; 1 << 16];
                loop {
                    let length = server.read(&mut bytes)?;
                    if length == 0 {
                        client.close();
                        return io::Result::Ok(());
                    }
                    replace_date(&mut bytes[..length]);
                    client.write_all(&bytes[..length])?;
                }
            });
        }
    });
    address
}

/// Forwards data between two connections until one of them ends.
pub fn forward(one: TcpStream, other: TcpStream) -> io::Result<()> {
    forward_streams(one, other)
}

fn forward_streams(client: impl Connection, server: impl Connection) -> io::Result<()> {
    let (mut from_client, mut to_server) = (client.duplicate()?, server.duplicate()?);
    let upload = thread::spawn(move || {
        let _ = io::copy(&mut from_client, &mut to_server);
        to_server.close();
    });
    let (mut to_client, mut from_server) = (client, server);
    let _ = io::copy(&mut from_server, &mut to_client);
    to_client.close();
    let _ = upload.join();
    Ok(())
}

/// A listener with a full accept queue: the kernel drops all further SYN packets, as a firewall does.
pub struct FullBacklog {
    _listener: TcpListener,
    _queue: Vec<TcpStream>,
    pub address: SocketAddr,
}

impl FullBacklog {
    /// Returns `None` if the queue cannot be filled.
    pub fn new() -> Option<Self> {
        const CONNECT_TIMEOUT: std::time::Duration = std::time::Duration::from_millis(200);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
        let listener = runtime.block_on(async {
            let socket = tokio::net::TcpSocket::new_v4()?;
            socket.bind(SocketAddr::from(([127, 0, 0, 1], 0)))?;
            socket.listen(1)?.into_std()
        });
        let listener = listener.ok()?;
        let address = listener.local_addr().ok()?;
        let mut queue = Vec::new();
        for _ in 0..100 {
            match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
                Ok(stream) => queue.push(stream),
                Err(_) => return Some(Self { _listener: listener, _queue: queue, address }),
            }
        }
        None
    }
}

/// A port that forwards to a server, and whose connections can be closed.
pub struct Relay {
    pub address: SocketAddr,
    connections: Arc<Mutex<Vec<TcpStream>>>,
}

impl Relay {
    pub fn to(server: SocketAddr) -> Self {
        let listener = TcpListener::bind(("127.0.0.1", 0)).expect("could not bind a port");
        let address = listener.local_addr().expect("no local address");
        let connections = Arc::<Mutex<Vec<TcpStream>>>::default();
        let opened = Arc::clone(&connections);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if let Ok(connection) = client.try_clone() {
                    opened.lock().expect("a lock is poisoned").push(connection);
                }
                thread::spawn(move || forward_streams(client, TcpStream::connect(server)?));
            }
        });
        Self { address, connections }
    }

    /// Closes all connections.
    pub fn cut(&self) {
        self.connections
            .lock()
            .expect("a lock is poisoned")
            .drain(..)
            .for_each(|connection| connection.close());
    }
}
