//! Connects to the first endpoint that responds: name resolution, sockets, proxies, TLS, and attempts in parallel.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::ClientConfig;

use super::cause::{Cause, Causes};
use super::conn::{Conn, TlsSession};
use super::contact::FirstContact;
use super::endpoint::{Address, Endpoint};
use super::proxy::Proxy;
use super::resolver::resolve;
use super::scheme;
use super::target::Target;
use super::tls::{self, Tls, TlsCause};

/// Delay between the starts of parallel attempts. Long enough that a healthy first endpoint gets the only connection,
/// and short enough that two dead ones before it do not matter.
const STAGGER: Duration = Duration::from_millis(10);

/// Limits of the backoff between attempts at an endpoint that may become available.
const INITIAL_BACKOFF: Duration = Duration::from_millis(100);
const MAX_BACKOFF: Duration = Duration::from_millis(500);

/// Connects to the endpoint that responds first, beginning with index `first`, until `deadline`.
///
/// With a single address and `early`, returns before the server has responded, so that the request follows the HTTP/2
/// preface immediately and its response takes one round trip. The caller then waits for the first frame.
pub async fn connect_any(
    target: &Arc<Target>,
    contact: &Arc<FirstContact>,
    first: usize,
    deadline: Option<Instant>,
    early: bool,
) -> Result<Conn, Causes> {
    let count = target.endpoints.len();
    let order: Vec<usize> = (0..count).map(|i| (first + i) % count).collect();
    let alone = count == 1 && early;
    let won = race(count, |position, failed| {
        let (target, index) = (Arc::clone(target), order[position]);
        let contact = Arc::clone(contact);
        async move {
            let on_failure = |cause: &Cause| {
                contact.record_failure(&target.endpoints[index].to_string(), cause);
                failed.notify_one();
            };
            connect_with_retries(&target, index, alone, deadline, on_failure).await
        }
    })
    .await;
    won.map_err(|mut causes| {
        for (position, _) in &mut causes {
            *position = order[*position];
        }
        causes.sort_by_key(|&(index, _)| index);
        let named = |(index, cause): (usize, Cause)| (target.endpoints[index].to_string(), cause);
        Causes(causes.into_iter().map(named).collect())
    })
}

/// Retries an endpoint with backoff, until the deadline or an error that is permanent.
async fn connect_with_retries(
    target: &Arc<Target>,
    index: usize,
    alone: bool,
    deadline: Option<Instant>,
    on_failure: impl Fn(&Cause),
) -> Result<Conn, Cause> {
    let mut pause = INITIAL_BACKOFF;
    let mut earlier = None;
    loop {
        let cause = match connect_once(target, index, alone, deadline).await {
            Ok(conn) => return Ok(conn),
            Err(cause) => scheme::verify(cause, &target.endpoints, index, deadline).await,
        };
        let cause = cause.or_earlier(earlier.take());
        target.log_debug(format_args!("{}: {cause}", target.endpoints[index]));
        on_failure(&cause);
        // However long the backoff is, the last attempt takes place shortly before the deadline.
        let last = deadline.and_then(|deadline| deadline.checked_sub(INITIAL_BACKOFF));
        let now = Instant::now();
        let is_awaited = target.awaits_names && matches!(cause, Cause::NameNotFound { .. });
        let is_final = cause.is_permanent() && !is_awaited;
        if is_final || last.is_some_and(|last| now >= last) {
            return Err(cause);
        }
        let next = now + pause;
        earlier = Some(cause);
        sleep_until(last.map_or(next, |last| next.min(last))).await;
        pause = (pause * 2).min(MAX_BACKOFF);
    }
}

/// Makes one attempt to connect to an endpoint, within the dial timeout.
async fn connect_once(
    target: &Arc<Target>,
    index: usize,
    alone: bool,
    deadline: Option<Instant>,
) -> Result<Conn, Cause> {
    let endpoint = &target.endpoints[index];
    let attempt_deadline = || target.timeouts.attempt_deadline(deadline);
    match &endpoint.address {
        Address::Invalid(why) => Err(Cause::Address(why.clone())),
        Address::Unix(path) => {
            let stream =
                UnixStream::connect(path).await.map_err(|err| Cause::from_connect_error(&err))?;
            open_http2(stream, target, index, alone, attempt_deadline()).await
        }
        Address::Tcp { host, port } => {
            if let Some(proxy) = Proxy::among(&target.endpoints, host, *port) {
                let deadline = attempt_deadline();
                let tunnel =
                    with_deadline(deadline, Cause::ConnectTimeout, proxy.tunnel(host, *port))
                        .await?;
                return open_http2(tunnel, target, index, alone, deadline).await;
            }
            // The resolver has timeouts of its own, and would never get past a dead name server if it were restarted.
            let late =
                Cause::NameServer { host: host.clone(), why: "no response in time".to_owned() };
            let addresses = with_deadline(deadline, late, resolve(host, *port)).await?;
            let deadline = attempt_deadline();
            let alone = alone && addresses.len() == 1;
            let won = race(addresses.len(), |position, _| {
                let (target, address) = (Arc::clone(target), addresses[position]);
                async move {
                    let connecting = async {
                        TcpStream::connect(address)
                            .await
                            .map_err(|err| Cause::from_connect_error(&err))
                    };
                    let stream = with_deadline(deadline, Cause::ConnectTimeout, connecting).await?;
                    // Nagle's algorithm would delay small requests.
                    let _ = stream.set_nodelay(true);
                    open_http2(stream, &target, index, alone, deadline).await
                }
            });
            // Of several addresses, the one that got furthest has the most useful error.
            won.await.map_err(|causes| {
                let last = causes.into_iter().map(|(_, cause)| cause).max_by_key(stage);
                last.unwrap_or(Cause::ConnectTimeout)
            })
        }
    }
}

/// Returns how far an attempt got before it failed.
fn stage(cause: &Cause) -> u8 {
    match cause {
        Cause::Tls(..) | Cause::TlsRequired | Cause::NotHttp2(_) | Cause::HttpStatus(_) => 3,
        Cause::NoResponse | Cause::ClosedEarly | Cause::ConnectionLost(_) => 2,
        Cause::Refused => 1,
        _ => 0,
    }
}

/// Starts TLS, if enabled, and HTTP/2 on a stream.
async fn open_http2<S>(
    stream: S,
    target: &Target,
    index: usize,
    alone: bool,
    deadline: Option<Instant>,
) -> Result<Conn, Cause>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let endpoint = &target.endpoints[index];
    let alive = target.keep_alive;
    let conn = if let Some(tls) = &target.tls {
        let (stream, shaken) =
            with_deadline(deadline, Cause::NoResponse, http2_tls(stream, tls, endpoint)).await?;
        Conn::start(stream, (index, endpoint), Some(shaken), alive).await?
    } else {
        Conn::start(stream, (index, endpoint), None, alive).await?
    };
    if !alone {
        with_deadline(deadline, Cause::NoResponse, conn.wait_for_server()).await?;
    }
    Ok(conn)
}

async fn http2_tls<S>(
    stream: S,
    tls: &Tls,
    endpoint: &Endpoint,
) -> Result<(TlsStream<S>, TlsSession), Cause>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let (stream, shaken) = tls_handshake(stream, tls.connection(), tls, endpoint).await?;
    match stream.get_ref().1.alpn_protocol() {
        Some(b"h2") => Ok((stream, shaken)),
        _ => Err(shaken.cause(TlsCause::NoHttp2)),
    }
}

/// Performs the TLS handshake for any protocol.
pub async fn tls_handshake<S>(
    stream: S,
    (config, notes): (Arc<ClientConfig>, Arc<tls::HandshakeInfo>),
    tls: &Tls,
    endpoint: &Endpoint,
) -> Result<(TlsStream<S>, TlsSession), Cause>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let shaken = TlsSession { info: notes, files: tls.files().clone() };
    let name = tls::server_name(&endpoint.server_name);
    let stream = TlsConnector::from(config).connect(name, stream).await.map_err(|err| {
        let why = TlsCause::from_handshake(&err, &shaken.info);
        let why = why.unwrap_or_else(|| TlsCause::Other(err.to_string()));
        shaken.cause(tls.explain_unknown_ca(why))
    })?;
    Ok((stream, shaken))
}

/// Runs `work` until the deadline, after which the error is `late`.
pub async fn with_deadline<T>(
    deadline: Option<Instant>,
    late: Cause,
    work: impl Future<Output = Result<T, Cause>>,
) -> Result<T, Cause> {
    match deadline {
        None => work.await,
        Some(deadline) => timeout_at(deadline, work).await.unwrap_or(Err(late)),
    }
}

/// Runs attempts in parallel. Each starts [`STAGGER`] after the previous one, or as soon as one fails. Returns the
/// first success and cancels the others, or else the error of each attempt with its index.
pub async fn race<T, E, F>(
    count: usize,
    attempt: impl Fn(usize, Arc<Notify>) -> F,
) -> Result<T, Vec<(usize, E)>>
where
    T: Send + 'static,
    E: Send + 'static,
    F: Future<Output = Result<T, E>> + Send + 'static,
{
    let failed = Arc::new(Notify::new());
    if count == 1 {
        return attempt(0, failed).await.map_err(|cause| vec![(0, cause)]);
    }
    let mut running = JoinSet::new();
    let mut causes = Vec::new();
    let mut next = 0;
    loop {
        if next < count {
            let (position, work) = (next, attempt(next, Arc::clone(&failed)));
            running.spawn(async move { work.await.map_err(|cause| (position, cause)) });
            next += 1;
        }
        tokio::select! {
            done = running.join_next() => match done {
                Some(Ok(Ok(won))) => return Ok(won),
                Some(Ok(Err(cause))) => causes.push(cause),
                None if next >= count => return Err(causes),
                // The attempt was aborted, or none is running.
                Some(Err(_)) | None => {}
            },
            () = failed.notified(), if next < count => {}
            () = sleep(STAGGER), if next < count => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run<T>(work: impl Future<Output = T>) -> T {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
        runtime.unwrap().block_on(work)
    }

    #[test]
    fn a_failure_starts_the_next_attempt_at_once_and_the_first_success_wins() {
        let begun = Instant::now();
        let won = run(race(3, |position, failed| async move {
            if position == 2 {
                return Ok(position);
            }
            failed.notify_one();
            sleep(Duration::from_secs(5)).await;
            Err(Cause::Refused)
        }));
        assert_eq!(won, Ok(2));
        assert!(begun.elapsed() < Duration::from_secs(1));
    }

    #[test]
    fn every_failure_is_reported_with_its_position() {
        let lost: Result<(), _> = run(race(2, |position, _| async move {
            Err(if position == 0 { Cause::Refused } else { Cause::NoResponse })
        }));
        let mut causes = lost.unwrap_err();
        causes.sort_by_key(|&(position, _)| position);
        assert_eq!(causes, [(0, Cause::Refused), (1, Cause::NoResponse)]);
    }
}
