//! kine, the etcd API on an SQL database. The same checks run against the real server, if `scripts/kine` has built it, and
//! against a fake one that responds like version 0.17.8 on `SQLite`.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::path::PathBuf;
use std::pin::Pin;
use std::process::Command;
use std::task::{Context, Poll};

use bytes::Bytes;
use etcd_client::proto::{
    PbKeyValue, PbMember, PbMemberListResponse, PbRangeRequest, PbRangeResponse, PbResponseHeader,
    PbStatusResponse,
};
use etcdctl::cluster::grpc::{PREFIX_BYTES, frame};
use http_body::{Body, Frame};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message as _;
use tonic::Status;

use super::{OtherServer, run_at};
use crate::support::certs::Folder;
use crate::support::{Etcd, project, skip_unsupported};

/// The keys that kine creates itself.
const OWN_KEYS: [&str; 2] = ["compact_rev_key", "/registry/health"];
/// Keys and leases, which are more than the first page of a range. The ID of a lease is its TTL.
fn written() -> impl Iterator<Item = (String, i64)> {
    (0..1000).map(|n| (format!("/a/{n}"), 0)).chain([("über".to_owned(), 3600)])
}
const KEYS: usize = 1003;

fn assert_is_read_completely(endpoint: &str) {
    let output = |line: &str| run_at(endpoint, line).assert_succeeds().text();
    assert_eq!(output("get '' --prefix --keys-only").split_whitespace().count(), KEYS);
    assert_eq!(output("ls"), "/a/\n/registry/\ncompact_rev_key\nüber\n");
    for line in [
        "tree",
        "du",
        "top --limit 0",
        "grep value-of-ü",
        "export --exclude /a/",
        "diff --rev 1002..",
    ] {
        let outcome = run_at(endpoint, line);
        assert!(outcome.text().contains("über"), "{outcome}");
    }
    assert!(!output("export --rev 1002").contains("über"));

    let (folder, etcd) = (Folder::new(), Etcd::start());
    let export = output("export --leases");
    assert!(export.contains("\"ttl\":3600"), "{export}");
    let import =
        format!("import {} --yes --leases grant", folder.write("export", export).display());
    run_at(&etcd.address(), &import).assert_succeeds();
    run_at(&etcd.address(), "get '' --prefix --count-only").assert_prints(&format!("{KEYS}\n"));

    let doctor = output("doctor");
    assert!(doctor.contains("the server is kine") && !doctor.contains("follower"), "{doctor}");
}

fn assert_explains_what_is_unsupported(endpoint: &str) {
    for line in ["del a", "get a --consistency s", "alarm list", "auth status", "undo über --yes"]
    {
        let outcome = run_at(endpoint, line);
        let said = outcome.said();
        assert!(said.contains("the server is kine") && !said.contains("upgrade"), "{outcome}");
    }
}

#[test]
fn a_real_kine_is_read_completely() {
    let built = project().join("reference/kine");
    let program = std::env::var_os("KINE").map_or(built, PathBuf::from);
    if !program.exists() {
        return skip_unsupported("kine, which is optional (scripts/kine)");
    }
    let kine = OtherServer::start(|address| {
        let mut command = Command::new(program);
        command.args([address, "state.db"]);
        command
    });
    let run = |line: &str| run_at(&kine.address, line).assert_succeeds();
    for (key, lease) in written() {
        run(&format!("put {key} value-of-{key} --lease {lease:x}"));
    }
    assert_is_read_completely(&kine.address);
    assert_explains_what_is_unsupported(&kine.address);
    run("put /a/7 new");
    run("put other new");
    for (line, versions) in
        [("history /a/7", 2), ("history /a/99 --prefix", 11), ("history o --from-key", 2)]
    {
        let history = run(line);
        assert_eq!(
            (history.text().lines().count(), history.said().as_str()),
            (versions, ""),
            "{history}"
        );
    }
    run_at(&kine.address, "undo no --yes").assert_fails(1, "no version of \"no\" is kept");
}

#[test]
fn a_fake_kine_is_read_completely() {
    assert_is_read_completely(&start_fake("kine"));
}

#[test]
fn a_range_that_an_unknown_server_ends_early_is_an_error() {
    let outcome = run_at(&start_fake("other"), "get '' --prefix");
    assert_eq!(outcome.status, 1);
    assert!(outcome.said().ends_with("sent fewer keys than it had counted\n"), "{outcome}");
}

pub fn unsupported_requests_are_explained() {
    assert_explains_what_is_unsupported(&start_fake("kine"));
}

/// Starts the fake server with a member name. It runs until the program ends.
fn start_fake(name: &'static str) -> String {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.expect("could not start a runtime");
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0"));
    let listener = listener.expect("could not bind a port");
    let address = listener.local_addr().expect("no local address").to_string();
    let accept = async move {
        while let Ok((stream, _)) = listener.accept().await {
            let server = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
            tokio::spawn(server.serve_connection(
                TokioIo::new(stream),
                service_fn(move |request| serve(name, request)),
            ));
        }
    };
    std::thread::spawn(move || runtime.block_on(accept));
    address
}

async fn serve(
    name: &str,
    request: http::Request<Incoming>,
) -> http::Result<http::Response<Frames>> {
    let (head, mut body) = request.into_parts();
    let mut message = Vec::new();
    while let Some(Ok(part)) = std::future::poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)).await {
        message.extend(part.into_data().unwrap_or_default());
    }
    let method = head.uri.path().rsplit('/').next().unwrap_or_default();
    let (mut frames, status) = match respond(name, method, &message[PREFIX_BYTES..]) {
        Ok(response) => (VecDeque::from([Frame::data(response)]), Status::ok("")),
        Err(status) => (VecDeque::new(), status),
    };
    let mut trailers = http::HeaderMap::new();
    status.add_header(&mut trailers).expect("invalid status");
    frames.push_back(Frame::trailers(trailers));
    http::Response::builder().header("content-type", "application/grpc").body(Frames(frames))
}

fn respond(name: &str, method: &str, request: &[u8]) -> Result<Bytes, Status> {
    let header = Some(PbResponseHeader::default());
    match method {
        "Range" => range(&PbRangeRequest::decode(request).expect("invalid request")),
        "MemberList" => {
            let members = vec![PbMember { name: name.to_owned(), ..PbMember::default() }];
            Ok(frame(&PbMemberListResponse { header, members }))
        }
        "Status" => {
            let version = "3.6.11".to_owned();
            Ok(frame(&PbStatusResponse { header, version, ..PbStatusResponse::default() }))
        }
        "DeleteRange" => Err(Status::unimplemented("delete is not implemented by kine")),
        "Txn" => Err(Status::invalid_argument("etcdserver: unsupported operations in txn request")),
        "AuthStatus" => Err(Status::unimplemented("unknown service etcdserverpb.Auth")),
        other => Err(Status::unknown(format!("{} is not supported", other.to_lowercase()))),
    }
}

fn range(request: &PbRangeRequest) -> Result<Bytes, Status> {
    let PbRangeRequest { key, range_end: end, revision, limit, count_only, .. } = request;
    if request.serializable {
        return Err(Status::unimplemented("serializable is not implemented by kine"));
    }
    let all = OWN_KEYS.map(|key| (key.to_owned(), 0)).into_iter().chain(written());
    let mut kvs: Vec<_> = (1..)
        .zip(all)
        .map(|(at, (key, lease))| PbKeyValue {
            value: if request.keys_only { Vec::new() } else { format!("value-of-{key}").into() },
            key: key.into(),
            create_revision: at,
            mod_revision: at,
            version: 0,
            lease,
        })
        .collect();
    let size = |kvs: &[PbKeyValue]| i64::try_from(kvs.len()).expect("too many keys");
    let header = Some(PbResponseHeader { revision: size(&kvs), ..PbResponseHeader::default() });
    // In all other cases, the end NUL is compared like any key.
    let is_all = key == b"\0" && end == b"\0" && (*revision == 0 || *count_only);
    kvs.retain(|kv| is_all || kv.key == *key && end.is_empty() || (key..end).contains(&&kv.key));
    kvs.retain(|kv| *revision == 0 || kv.mod_revision <= *revision);
    kvs.sort_by(|a, b| a.key.cmp(&b.key));
    let count = size(&kvs);
    let returned = match *limit {
        _ if *count_only => 0,
        limit if limit == 0 || limit >= count => count,
        _ if is_all => count - 1,
        limit => limit,
    };
    kvs.truncate(returned.try_into().expect("negative limit"));
    Ok(frame(&PbRangeResponse { header, kvs, more: returned < count && !count_only, count }))
}

struct Frames(VecDeque<Frame<Bytes>>);

impl Body for Frames {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        Poll::Ready(self.0.pop_front().map(Ok))
    }
}
