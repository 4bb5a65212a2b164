//! Servers that start late, and the ways in which load balancers refuse a request.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use etcd_client::proto::{PbPutResponse, PbResponseHeader};

use super::{Client, at, clients};
use crate::hostile::server::{
    Connection, DATA, END_HEADERS, END_STREAM, GOAWAY, HEADERS, HostileServer, RST_STREAM,
    header_field, status,
};
use crate::support::live::Live;
use crate::support::{Etcd, Fake, Outcome, Run, relay, run};

#[derive(Clone, Copy, Debug)]
enum Refusal {
    Status(u16),
    Page(u16),
    Reset(u32),
    /// `GOAWAY` with the ID of the last stream that may have been processed.
    GoAway(u32),
    TrailersOnly,
}

impl Refusal {
    fn send(self, connection: &mut Connection) -> io::Result<()> {
        const END: u8 = END_HEADERS | END_STREAM;
        let head = |code, content| [status(code), header_field("content-type", content)].concat();
        match self {
            Self::Status(code) => connection.frame(HEADERS, END, &status(code)),
            Self::Page(code) => {
                connection.frame(HEADERS, END_HEADERS, &head(code, "text/html"))?;
                connection.frame(DATA, END_STREAM, b"<html>\n")
            }
            Self::Reset(code) => connection.frame(RST_STREAM, 0, &code.to_be_bytes()),
            Self::GoAway(last) => {
                connection.frame_of(0, GOAWAY, 0, &[last.to_be_bytes(), [0; 4]].concat())?;
                connection.close()
            }
            Self::TrailersOnly => {
                let fields = [head(200, "application/grpc"), header_field("grpc-status", "0")];
                connection.frame(HEADERS, END, &fields.concat())
            }
        }
    }
}

/// Runs a client at a server that refuses the first request. Also returns the number of requests.
fn refused_once(client: Client, refusal: Refusal, line: &str) -> (Outcome, usize) {
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&requests);
    let server = HostileServer::responding(move |connection, _| {
        if counter.fetch_add(1, Ordering::SeqCst) == 0 {
            return refusal.send(connection);
        }
        connection.headers()?;
        // Only a header is a valid response to every request.
        connection
            .message(&PbPutResponse { header: Some(PbResponseHeader::default()), prev_kv: None })?;
        connection.trailers(0, "")
    });
    (at(client, &server.endpoint(), line).outcome(), requests.load(Ordering::SeqCst))
}

#[test]
fn http_statuses_and_stream_errors_have_their_grpc_meaning() {
    use Refusal::{GoAway, Page, Reset, Status, TrailersOnly};
    // The numbers of requests of a read and of a write.
    let rows: [(&[Refusal], [usize; 2]); 4] = [
        (&[Status(429), Page(502), Status(503), Page(503), Status(504)], [2, 1]),
        (&[Page(200), Status(400), Status(401), Page(403), Page(404), Status(500)], [1, 1]),
        (&[Reset(7), GoAway(0)], [2, 2]),
        (
            &[
                Reset(0),
                Reset(1),
                Reset(2),
                Reset(3),
                Reset(11),
                Reset(12),
                Reset(99),
                TrailersOnly,
            ],
            [1, 1],
        ),
    ];
    for (refusals, expected) in rows {
        for &refusal in refusals {
            for (line, expected) in ["get k", "put k v"].into_iter().zip(expected) {
                let all = run::in_parallel(clients(), |client| refused_once(client, refusal, line));
                for (outcome, requests) in &all {
                    assert_eq!(
                        (*requests, outcome.status == 0),
                        (expected, expected == 2),
                        "{refusal:?} {outcome}"
                    );
                    all[0].0.assert_matches_official(outcome, &format!("{refusal:?}"));
                }
            }
        }
    }
    for client in clients() {
        let (outcome, requests) = refused_once(client, GoAway(1), "put k v");
        assert_eq!((outcome.status, requests), (1, 1), "{outcome}");
        let (outcome, requests) = refused_once(client, Reset(7), "--user u:p put k v");
        assert_eq!((outcome.status, requests), (0, 3), "{outcome}");
    }
}

#[test]
fn a_server_that_starts_after_the_dial_timeout_is_waited_for() {
    let mut etcd = Etcd::start();
    etcd.put(b"key", b"value");
    etcd.stop();
    let lines = [
        ("get key", "value"),
        ("put other v", "OK"),
        ("watch key --rev 1", "value"),
        ("lock l echo held", "held"),
        ("snapshot save FILE", "Snapshot saved"),
    ];
    let folder = tempfile::tempdir().expect("could not create a directory");
    let mut waiting = Vec::new();
    for client in clients() {
        for (line, expected) in lines {
            let line =
                line.replace("FILE", &format!("{}/{}", folder.path().display(), waiting.len()));
            let line = format!("--dial-timeout 500ms --command-timeout 25s {line}");
            waiting.push((Live::start(at(client, &etcd.endpoint(), &line)), expected));
        }
    }
    sleep(Duration::from_millis(1500));
    etcd.restart();
    for (mut live, expected) in waiting {
        live.wait_until(|text| text.contains(expected));
    }
}

#[test]
fn a_tcp_load_balancer_without_a_backend_is_waited_for() {
    let (plain, secure) = (Etcd::start(), Etcd::with(&["--auto-tls"]));
    let rows: [(&Etcd, &str, &[&str]); 5] = [
        (&plain, "http", &[]),
        (&secure, "https", &[]),
        (&plain, "http", &["HTTP/1.1 503 Service Unavailable\r\n\r\n"]),
        (&plain, "http", &["HT", "TP/1.1 502 Bad Gateway\r\n\r\n"]),
        (&plain, "http", &["HTTP/1.1 4", "29 Too Many Requests\r\n\r\n"]),
    ];
    run::in_parallel(rows, |(etcd, scheme, packets)| {
        for client in clients() {
            let (backend, connections) = (etcd.address(), AtomicUsize::new(0));
            let balancer = HostileServer::on_every_connection(move |mut stream| {
                if connections.fetch_add(1, Ordering::SeqCst) > 0 {
                    return relay::forward(stream, TcpStream::connect(&backend)?);
                }
                let _ = stream.read(&mut [0; 4096])?;
                for packet in packets {
                    stream.write_all(packet.as_bytes())?;
                    sleep(Duration::from_millis(50));
                }
                Ok(())
            });
            let endpoint = format!("{scheme}://{}", balancer.address());
            let outcome =
                at(client, &endpoint, "put k v --insecure-skip-tls-verify --command-timeout 15s")
                    .outcome();
            assert_eq!(outcome.text(), "OK\n", "{packets:?} {outcome}");
        }
    });
}

#[test]
fn on_purpose_a_wrong_scheme_fails_at_once() {
    let (plain, secure) = (Etcd::start(), Etcd::with(&["--auto-tls"]));
    for (endpoint, cause) in [
        (format!("https://{}", plain.address()), "the server does not use TLS"),
        (secure.endpoint(), "the server expects TLS"),
    ] {
        for line in ["get k", "put k v", "watch k"] {
            let outcome =
                at(Run::ours, &endpoint, &format!("{line} --command-timeout 1h")).outcome();
            assert!(outcome.status == 1 && outcome.said().contains(cause), "{outcome}");
        }
    }
}

#[test]
fn on_purpose_the_first_contact_of_streams_ends_at_the_command_timeout() {
    let unavailable =
        HostileServer::responding(|connection, _| Refusal::Status(503).send(connection));
    let silent = HostileServer::responding(|_, _| Ok(()));
    for (server, cause) in [(unavailable, "HTTP status 503"), (silent, "no answer within 1s")] {
        run::in_parallel(
            [("watch k", 1), ("lease keep-alive 1", 2), ("snapshot save s.db", 5)],
            |(line, status)| {
                let begun = Instant::now();
                let outcome =
                    at(Run::ours, &server.endpoint(), &format!("{line} --command-timeout 1s"))
                        .outcome();
                outcome.assert_fails(status, "context deadline exceeded");
                assert!(
                    outcome.said().contains(cause) && begun.elapsed().as_millis() > 800,
                    "{outcome}"
                );
            },
        );
    }
}

#[test]
fn only_a_person_is_told_why_the_command_waits() {
    run::in_parallel(
        [(Fake::refusing(), "connection refused"), (Fake::silent(), "no response yet")],
        |(fake, cause)| {
            let get = || {
                at(Run::ours, &fake.endpoint(), "get k --command-timeout 1500ms")
                    .env("NO_COLOR", "1")
            };
            let text = get().on_xterm_of_width(200).text();
            assert!(
                text.starts_with(&format!("{}: {cause}; retrying\r\n", fake.endpoint())),
                "{text}"
            );
            assert_eq!(text.matches("retrying").count(), 1, "{text}");
            assert!(!get().outcome().said().contains("retrying"));
        },
    );
}
