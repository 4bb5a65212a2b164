//! An HTTP/2 server that can violate the protocol: it writes frames itself, on a loopback port.
//!
//! Source: RFC 9113 (frames), RFC 7541 (header blocks, here only literals without indexing).

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Condvar, Mutex};
use std::thread::{self, JoinHandle};

use prost::Message;

pub const DATA: u8 = 0;
pub const HEADERS: u8 = 1;
pub const RST_STREAM: u8 = 3;
pub const SETTINGS: u8 = 4;
pub const PING: u8 = 6;
pub const GOAWAY: u8 = 7;
pub const CONTINUATION: u8 = 9;

const ACK: u8 = 1;
pub const END_STREAM: u8 = 1;
pub const END_HEADERS: u8 = 4;

/// A server that runs until it is dropped, with a thread for each connection.
pub struct HostileServer {
    address: SocketAddr,
    stopped: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl HostileServer {
    /// Calls `each` for every connection.
    pub fn on_every_connection(
        each: impl Fn(TcpStream) -> io::Result<()> + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind(("127.0.0.1", 0)).expect("could not bind a loopback port");
        let address = listener.local_addr().expect("a bound socket has an address");
        let stopped = Arc::new(AtomicBool::new(false));
        let (stop, each) = (stopped.clone(), Arc::new(each));
        let thread = thread::spawn(move || {
            for stream in listener.incoming() {
                if stop.load(Ordering::SeqCst) {
                    break;
                }
                let (Ok(stream), each) = (stream, each.clone()) else { continue };
                // Ends when the client closes the connection.
                thread::spawn(move || each(stream));
            }
        });
        Self { address, stopped, thread: Some(thread) }
    }

    /// Calls `respond` for every request, with its number on the connection.
    pub fn responding(
        respond: impl Fn(&mut Connection, usize) -> io::Result<()> + Send + Sync + 'static,
    ) -> Self {
        Self::on_every_connection(move |stream| {
            let mut connection = Connection::accept(stream)?;
            for number in 0.. {
                connection.request()?;
                respond(&mut connection, number)?;
            }
            Ok(())
        })
    }

    pub fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for HostileServer {
    fn drop(&mut self) {
        self.stopped.store(true, Ordering::SeqCst);
        let _ = TcpStream::connect(self.address);
        if let Some(thread) = self.thread.take() {
            // A panic while another one unwinds would abort the process.
            let _ = thread.join();
        }
    }
}

/// A connection, and the stream ID of the current request.
pub struct Connection {
    stream: TcpStream,
    id: u32,
    requests: Receiver<u32>,
    window: Arc<(Mutex<SendWindow>, Condvar)>,
}

/// The flow-control windows of the connection and of its newest stream, in bytes.
struct SendWindow {
    connection: i64,
    initial: i64,
    stream: i64,
    closed: bool,
}

impl Connection {
    /// Reads the connection preface and exchanges settings.
    pub fn accept(mut stream: TcpStream) -> io::Result<Self> {
        let _ = stream.set_nodelay(true);
        stream.read_exact(&mut [0; 24])?;
        let (sender, requests) = mpsc::channel();
        let window = SendWindow { connection: 65_535, initial: 65_535, stream: 0, closed: false };
        let window = Arc::new((Mutex::new(window), Condvar::new()));
        let (mut input, shared) = (stream.try_clone()?, window.clone());
        thread::spawn(move || {
            // Ends when the client closes the connection.
            let _ = read_frames(&mut input, &sender, &shared);
            shared.0.lock().expect("a lock is poisoned").closed = true;
            shared.1.notify_all();
        });
        let mut connection = Self { stream, id: 0, requests, window };
        connection.frame_of(0, SETTINGS, 0, &[])?;
        // Acknowledges the client's settings.
        connection.frame_of(0, SETTINGS, ACK, &[])?;
        Ok(connection)
    }

    /// Waits for the next request.
    fn request(&mut self) -> io::Result<()> {
        self.id = self.requests.recv().map_err(|_| io::ErrorKind::UnexpectedEof)?;
        Ok(())
    }

    /// Waits until the flow-control windows allow the given number of bytes.
    fn reserve(&self, bytes: usize) -> io::Result<()> {
        let bytes = i64::try_from(bytes).expect("the chunk is too large");
        let (window, changed) = &*self.window;
        let window = window.lock().expect("a lock is poisoned");
        let is_full = |window: &mut SendWindow| {
            !window.closed && (window.connection < bytes || window.stream < bytes)
        };
        let mut window = changed.wait_while(window, is_full).expect("a lock is poisoned");
        if window.closed {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        window.connection -= bytes;
        window.stream -= bytes;
        Ok(())
    }

    pub fn frame(&mut self, kind: u8, flags: u8, payload: &[u8]) -> io::Result<()> {
        self.frame_of(self.id, kind, flags, payload)
    }

    pub fn frame_of(&mut self, id: u32, kind: u8, flags: u8, payload: &[u8]) -> io::Result<()> {
        let length = u32::try_from(payload.len()).expect("the payload is too large").to_be_bytes();
        let head = [&length[1..], &[kind, flags], &id.to_be_bytes()].concat();
        self.stream.write_all(&[&head, payload].concat())
    }

    /// Closes the connection.
    pub fn close(&mut self) -> io::Result<()> {
        self.stream.shutdown(std::net::Shutdown::Write)
    }

    /// Sends the headers of a response.
    pub fn headers(&mut self) -> io::Result<()> {
        let content = header_field("content-type", "application/grpc");
        self.frame(HEADERS, END_HEADERS, &[status(200), content].concat())
    }

    /// Sends a gRPC message, in as many DATA frames as necessary.
    pub fn message(&mut self, message: &impl Message) -> io::Result<()> {
        let bytes = message.encode_to_vec();
        self.prefix(0, u32::try_from(bytes.len()).expect("the message is too large"))?;
        self.data(&bytes)
    }

    /// Sends the prefix of a gRPC message: its compression flag and length.
    pub fn prefix(&mut self, flag: u8, length: u32) -> io::Result<()> {
        self.data(&[&[flag][..], &length.to_be_bytes()].concat())
    }

    pub fn data(&mut self, bytes: &[u8]) -> io::Result<()> {
        bytes.chunks(16_384).try_for_each(|chunk| {
            self.reserve(chunk.len())?;
            self.frame(DATA, 0, chunk)
        })
    }

    /// Sends the trailers of a response.
    pub fn trailers(&mut self, code: u32, message: &str) -> io::Result<()> {
        let trailers =
            [header_field("grpc-status", &code.to_string()), header_field("grpc-message", message)];
        self.frame(HEADERS, END_HEADERS | END_STREAM, &trailers.concat())
    }
}

/// Reads frames from the client, and passes on its requests and flow-control windows.
fn read_frames(
    stream: &mut TcpStream,
    requests: &Sender<u32>,
    window: &(Mutex<SendWindow>, Condvar),
) -> io::Result<()> {
    const INITIAL_WINDOW_SIZE: u16 = 4;
    const WINDOW_UPDATE: u8 = 8;
    loop {
        let mut head = [0; 9];
        stream.read_exact(&mut head)?;
        let [a, b, c, kind, flags, id @ ..] = head;
        let id = u32::from_be_bytes(id);
        let mut payload = vec![0; u32::from_be_bytes([0, a, b, c]) as usize];
        stream.read_exact(&mut payload)?;
        let mut current = window.0.lock().expect("a lock is poisoned");
        match kind {
            HEADERS => {
                current.stream = current.initial;
                let _ = requests.send(id);
            }
            SETTINGS if flags & ACK == 0 => {
                for setting in payload.chunks_exact(6) {
                    let name = u16::from_be_bytes([setting[0], setting[1]]);
                    if name == INITIAL_WINDOW_SIZE {
                        let size = [setting[2], setting[3], setting[4], setting[5]];
                        current.initial = i64::from(u32::from_be_bytes(size));
                    }
                }
            }
            WINDOW_UPDATE => {
                let increment =
                    payload.first_chunk().map_or(0, |increment| u32::from_be_bytes(*increment));
                if id == 0 {
                    current.connection += i64::from(increment);
                } else {
                    current.stream += i64::from(increment);
                }
                window.1.notify_all();
            }
            _ => {}
        }
    }
}

/// Encodes the header `:status`.
pub fn status(code: u16) -> Vec<u8> {
    header_field(":status", &code.to_string())
}

/// Encodes a header field as a literal.
pub fn header_field(name: &str, value: &str) -> Vec<u8> {
    let text = |text: &str| {
        let mut out = Vec::new();
        let mut remaining = text.len();
        if remaining < 127 {
            out.push(u8::try_from(remaining).expect("less than 256"));
        } else {
            out.push(127);
            remaining -= 127;
            while remaining >= 128 {
                out.push(u8::try_from(remaining % 128).expect("less than 256") | 128);
                remaining /= 128;
            }
            out.push(u8::try_from(remaining).expect("less than 256"));
        }
        out.extend(text.as_bytes());
        out
    };
    [vec![0], text(name), text(value)].concat()
}
