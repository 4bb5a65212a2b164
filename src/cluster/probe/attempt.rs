//! Diagnosis of a connection: name resolution, TCP, TLS and HTTP/2, with one attempt each.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::Instant;
use tokio_rustls::rustls::ClientConnection;

use crate::cluster::cause::Cause;
use crate::cluster::conn::Conn;
use crate::cluster::diagnosis::more_specific_cause;
use crate::cluster::dial::{race, tls_handshake, with_deadline};
use crate::cluster::endpoint::{Address, Endpoint};
use crate::cluster::proxy::Proxy;
use crate::cluster::resolver::resolve;
use crate::cluster::target::Target;
use crate::cluster::tls::{Tls, TlsCause, Validity};

/// The stages of a connection, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    Name,
    Tcp,
    Tls,
    Http2,
}

/// The results of the stages that were reached.
#[derive(Clone, Debug, Default)]
pub struct Attempt {
    pub resolved: Option<Resolved>,
    pub connected: Option<Connected>,
    pub handshake: Option<Handshake>,
    /// Time until the first HTTP/2 frame of the server.
    pub response_time: Option<Duration>,
    /// The server's certificate, if it was refused.
    pub refused: Option<Validity>,
    /// The stage that failed, and why.
    pub failure: Option<(Stage, Cause)>,
    /// The last stage to try.
    last: Option<Stage>,
}

/// How the host of an endpoint was resolved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resolved {
    /// The host is an IP address.
    Address(IpAddr),
    Addresses(Vec<IpAddr>),
    /// The endpoint is a Unix socket.
    Socket,
    /// The proxy resolves it.
    ByProxy,
}

/// An established connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Connected {
    pub to: String,
    pub took: Duration,
}

/// The results of the TLS handshake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Handshake {
    /// For example `TLS 1.3`.
    pub version: &'static str,
    /// Whether the server's certificate was verified.
    pub verified: bool,
    /// The certificates of the server, and the CA that signed them.
    pub chain: Vec<Validity>,
    pub took: Duration,
}

impl Attempt {
    /// Tries all stages up to `last`.
    pub async fn run(
        target: &Arc<Target>,
        endpoint: &Endpoint,
        deadline: Instant,
        last: Stage,
    ) -> Self {
        let attempt = Self { last: Some(last), ..Self::default() };
        let mut attempt = attempt.connect(target, endpoint, deadline).await;
        if let Some((stage, cause)) = &mut attempt.failure
            && let Some(better) = more_specific_cause(target, endpoint, cause).await
        {
            *cause = better;
            *stage = Stage::Http2;
        }
        attempt
    }

    async fn connect(self, target: &Arc<Target>, endpoint: &Endpoint, deadline: Instant) -> Self {
        let attempt = self;
        let begun = Instant::now();
        let late = (Some(deadline), Cause::ConnectTimeout);
        match &endpoint.address {
            Address::Invalid(why) => attempt.fail(Stage::Name, Cause::Address(why.clone())),
            Address::Unix(path) => {
                let connecting = async {
                    UnixStream::connect(path).await.map_err(|err| Cause::from_connect_error(&err))
                };
                let attempt = Self { resolved: Some(Resolved::Socket), ..attempt };
                match with_deadline(late.0, late.1, connecting).await {
                    Ok(stream) => {
                        let shown = path.display().to_string().replace('\0', "@");
                        let attempt = attempt.with_connection(shown, begun);
                        attempt.negotiate(stream, target, endpoint, deadline).await
                    }
                    Err(cause) => attempt.fail(Stage::Tcp, cause),
                }
            }
            Address::Tcp { host, port } => {
                if let Some(proxy) = Proxy::for_host(host, *port) {
                    let attempt = Self { resolved: Some(Resolved::ByProxy), ..attempt };
                    return match with_deadline(late.0, late.1, proxy.tunnel(host, *port)).await {
                        Ok(stream) => {
                            let attempt = attempt
                                .with_connection(format!("{host}:{port} through the proxy"), begun);
                            attempt.negotiate(stream, target, endpoint, deadline).await
                        }
                        Err(cause) => attempt.fail(Stage::Tcp, cause),
                    };
                }
                // As for other commands, the dial timeout begins after the lookup.
                let limit = deadline.max(begun + target.timeouts.command);
                let late =
                    Cause::NameServer { host: host.clone(), why: "no response in time".to_owned() };
                match with_deadline(Some(limit), late, resolve(host, *port)).await {
                    Ok(addresses) => {
                        let deadline = deadline + begun.elapsed();
                        let resolved = match addresses.as_slice() {
                            [one] if host.parse() == Ok(one.ip()) => Resolved::Address(one.ip()),
                            all => Resolved::Addresses(all.iter().map(SocketAddr::ip).collect()),
                        };
                        let attempt = Self { resolved: Some(resolved), ..attempt };
                        attempt.connect_race(addresses, target, endpoint, deadline).await
                    }
                    Err(cause) => attempt.fail(Stage::Name, cause),
                }
            }
        }
    }

    /// Races the addresses of a host. If all fail, returns the attempt that came furthest.
    async fn connect_race(
        self,
        addresses: Vec<SocketAddr>,
        target: &Arc<Target>,
        endpoint: &Endpoint,
        deadline: Instant,
    ) -> Self {
        let attempts = race(addresses.len(), |position, failed| {
            let (attempt, address) = (self.clone(), addresses.get(position).copied());
            let (target, endpoint) = (Arc::clone(target), endpoint.clone());
            async move {
                let attempt = attempt.connect_to(address, &target, &endpoint, deadline).await;
                failed.notify_one();
                if attempt.failure.is_none() { Ok(attempt) } else { Err(attempt) }
            }
        });
        let stage = |attempt: &Self| attempt.failure.as_ref().map(|(stage, _)| *stage);
        match attempts.await {
            Ok(attempt) => attempt,
            Err(attempts) => {
                let furthest = attempts.into_iter().map(|(_, attempt)| attempt).max_by_key(stage);
                furthest.unwrap_or_else(|| self.fail(Stage::Tcp, Cause::ConnectTimeout))
            }
        }
    }

    async fn connect_to(
        self,
        address: Option<SocketAddr>,
        target: &Target,
        endpoint: &Endpoint,
        deadline: Instant,
    ) -> Self {
        let Some(address) = address else { return self.fail(Stage::Tcp, Cause::ConnectTimeout) };
        let begun = Instant::now();
        let connecting = async {
            TcpStream::connect(address).await.map_err(|err| Cause::from_connect_error(&err))
        };
        match with_deadline(Some(deadline), Cause::ConnectTimeout, connecting).await {
            Ok(stream) => {
                let attempt = self.with_connection(address.to_string(), begun);
                attempt.negotiate(stream, target, endpoint, deadline).await
            }
            Err(cause) => self.fail(Stage::Tcp, cause),
        }
    }

    /// Tries TLS and HTTP/2 on a connection.
    async fn negotiate<S>(
        mut self,
        stream: S,
        target: &Target,
        endpoint: &Endpoint,
        deadline: Instant,
    ) -> Self
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        if self.last == Some(Stage::Tcp) {
            return self;
        }
        let at = (0, endpoint);
        let started = if let Some(tls) = &target.tls {
            let begun = Instant::now();
            let (config, notes) = tls.connection();
            let shaken = tls_handshake(stream, (config, Arc::clone(&notes)), tls, endpoint);
            match with_deadline(Some(deadline), Cause::NoResponse, shaken).await {
                Ok((stream, shaken)) => {
                    let session = stream.get_ref().1;
                    self.handshake = Some(handshake(session, tls, begun));
                    if session.alpn_protocol() != Some(b"h2") {
                        return self.fail(Stage::Http2, shaken.cause(TlsCause::NoHttp2));
                    }
                    Conn::start(stream, at, Some(shaken), target.keep_alive).await
                }
                Err(cause) => {
                    self.refused = notes.refused_validity();
                    return self.fail(Stage::Tls, cause);
                }
            }
        } else {
            Conn::start(stream, at, None, target.keep_alive).await
        };
        let begun = Instant::now();
        let response = async { started?.wait_for_server().await };
        match with_deadline(Some(deadline), Cause::NoResponse, response).await {
            Ok(()) => Self { response_time: Some(begun.elapsed()), ..self },
            Err(cause) => self.fail(Stage::Http2, cause),
        }
    }

    fn with_connection(self, to: String, begun: Instant) -> Self {
        Self { connected: Some(Connected { to, took: begun.elapsed() }), ..self }
    }

    /// Ends the attempt at the stage that the cause is about, which may be earlier than the one where it was detected:
    /// a client certificate is refused after the handshake.
    fn fail(self, stage: Stage, cause: Cause) -> Self {
        let stage = match &cause {
            Cause::Tls(TlsCause::NoHttp2, _) => Stage::Http2,
            Cause::Tls(..) | Cause::TlsRequired => Stage::Tls,
            _ => stage,
        };
        Self { failure: Some((stage, cause)), ..self }
    }
}

fn handshake(session: &ClientConnection, tls: &Tls, begun: Instant) -> Handshake {
    let version = match session.protocol_version() {
        Some(tokio_rustls::rustls::ProtocolVersion::TLSv1_3) => "TLS 1.3",
        _ => "TLS 1.2",
    };
    let chain = tls.chain(session.peer_certificates().unwrap_or_default());
    Handshake { version, verified: tls.verifies_servers(), chain, took: begun.elapsed() }
}
