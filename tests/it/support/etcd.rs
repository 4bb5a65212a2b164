//! Starts etcd servers on loopback ports. Each test has its own servers, which end with the test.
//!
//! All single servers have the same identity: their IDs are derived from an unused peer URL instead of their ports. So
//! two new servers send the same responses to the same requests.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, LazyLock, Mutex};
use std::thread::sleep;
use std::time::{Duration, Instant};

use base64_simd::STANDARD;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::net::TcpSocket;

use super::project;
use super::servers::{binary, default_binary};

/// Limit for the start of a server, even on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// Number of attempts to start a server. Another process may use its ports in the meantime.
const ATTEMPTS: usize = 5;
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Flags with which a single server elects itself after at most a tenth of a second, instead of a whole one.
const QUICK_ELECTION: [&str; 2] = ["--heartbeat-interval=20", "--election-timeout=100"];

/// Creates the directory of a server. It is not in memory, where the 128 MB that etcd preallocates for its WAL would
/// take more CPU time than the rest of most tests.
fn folder() -> TempDir {
    TempDir::new().expect("could not create a directory for a server")
}

/// A server, which a test may have stopped.
pub struct Etcd {
    binary: PathBuf,
    minor: String,
    extra: Vec<String>,
    peers: Option<Peers>,
    ports: Ports,
    folder: TempDir,
    child: Option<Child>,
}

/// The name of a member, and the initial cluster.
struct Peers {
    name: String,
    initial: String,
}

#[derive(Clone)]
struct Ports {
    client: u16,
    peer: u16,
    /// The port for health and metrics, which uses HTTP without TLS.
    health: u16,
    /// Bound, but not listening sockets. They reserve the ports while the server is stopped.
    _sockets: Arc<[TcpSocket; 3]>,
}

impl Ports {
    fn free() -> Self {
        let sockets = std::array::from_fn(|_| {
            let socket = TcpSocket::new_v4().expect("could not create a socket");
            // etcd sets this option too, so it can listen on a bound port.
            socket.set_reuseaddr(true).expect("could not set SO_REUSEADDR");
            socket.bind(([127, 0, 0, 1], 0).into()).expect("could not bind a loopback port");
            socket
        });
        let [client, peer, health] = sockets
            .each_ref()
            .map(|socket| socket.local_addr().expect("a bound socket has an address").port());
        Self { client, peer, health, _sockets: Arc::new(sockets) }
    }
}

impl Etcd {
    /// Starts a server of the default version: `ETCD`, or else the newest that `make reference` built, or else the one
    /// in `PATH`.
    pub fn start() -> Self {
        Self::with(&[])
    }

    /// Starts a server of the default version with additional flags.
    pub fn with(extra: &[&str]) -> Self {
        let binary =
            default_binary().expect("no etcd (make test installs it, make reference builds it)");
        Self::of(binary, extra)
    }

    /// Starts a server of a minor version, if it is available.
    pub fn version(minor: &str) -> Option<Self> {
        Self::version_with(minor, &[])
    }

    /// Starts a server of a minor version with additional flags, if it is available.
    pub fn version_with(minor: &str, extra: &[&str]) -> Option<Self> {
        Some(Self::of(binary(minor)?, extra))
    }

    /// Starts a server of a minor version with a data directory that is created by `prepare`, for a member with the
    /// name `default` and the peer URL [`Etcd::UNUSED_PEER_URL`].
    pub fn prepared(minor: &str, prepare: impl Fn(&Path)) -> Option<Self> {
        let binary = binary(minor)?;
        let mut etcd = Self::unstarted(binary, &[], None, Ports::free());
        prepare(&etcd.data());
        for _ in 1..ATTEMPTS {
            if etcd.launch() && etcd.wait_until_ready() {
                return Some(etcd);
            }
            etcd.kill();
            etcd.ports = Ports::free();
        }
        assert!(etcd.launch() && etcd.wait_until_ready(), "{}", etcd.failure());
        Some(etcd)
    }

    /// The peer URL of single servers. It is not used, because they have no peers.
    pub const UNUSED_PEER_URL: &str = "http://127.0.0.1:1";
    /// The initial cluster token.
    pub const TOKEN: &str = "tests";

    /// Starts a server from a binary, with additional flags.
    pub fn of(binary: PathBuf, extra: &[&str]) -> Self {
        let mut etcd = Self::unstarted(binary, extra, None, Ports::free());
        for _ in 1..ATTEMPTS {
            if etcd.launch() && etcd.wait_until_ready() {
                etcd.wait_for_versions();
                return etcd;
            }
            let folder = etcd.fresh_folder();
            etcd.ports = Ports::free();
            etcd.folder = folder;
        }
        assert!(etcd.launch() && etcd.wait_until_ready(), "{}", etcd.failure());
        etcd
    }

    fn unstarted(binary: PathBuf, extra: &[&str], peers: Option<Peers>, ports: Ports) -> Self {
        let minor = version_of(&binary);
        let extra = extra.iter().map(ToString::to_string).collect();
        let folder = folder();
        Self { binary, minor, extra, peers, ports, folder, child: None }
    }

    /// Kills the server, and returns a new directory, so that the next attempt does not depend on a failed one.
    fn fresh_folder(&mut self) -> TempDir {
        self.kill();
        folder()
    }

    pub fn endpoint(&self) -> String {
        format!("http://{}", self.address())
    }

    /// Returns the host and port for clients.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.ports.client)
    }

    pub fn port(&self) -> u16 {
        self.ports.client
    }

    pub fn peer_port(&self) -> u16 {
        self.ports.peer
    }

    /// Returns the minor version, such as `3.7`.
    pub fn minor(&self) -> &str {
        &self.minor
    }

    /// Returns the data directory.
    pub fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// Stops the server with SIGTERM, and waits for it.
    pub fn stop(&mut self) {
        if let Some(child) = &self.child {
            // The server may have ended already.
            let _ = kill_process(Pid::from_child(child), Signal::TERM);
        }
        self.wait();
    }

    /// Kills the server. Data that was not synced may be lost.
    pub fn kill(&mut self) {
        if let Some(child) = &mut self.child {
            let _ = child.kill();
        }
        self.wait();
    }

    fn wait(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.wait();
        }
    }

    /// Restarts the server with the same ports and data.
    pub fn restart(&mut self) {
        self.kill();
        assert!(self.launch() && self.wait_until_ready(), "{}", self.failure());
    }

    /// Starts the process again, without waiting until it is ready.
    pub fn begin(&mut self) {
        assert!(self.launch(), "{}", self.failure());
    }

    /// Waits until the process has a file open, or has ended. Returns whether it is open.
    pub fn opens(&mut self, path: &Path) -> bool {
        let end = Instant::now() + START_TIMEOUT;
        while self.is_alive() && Instant::now() < end {
            let child = self.child.as_ref().expect("the server is stopped");
            let files = std::fs::read_dir(format!("/proc/{}/fd", child.id())).into_iter().flatten();
            let mut files = files.flatten().filter_map(|file| file.path().read_link().ok());
            if files.any(|file| file == path) {
                return true;
            }
            sleep(POLL_INTERVAL);
        }
        false
    }

    /// Waits until the process ends by itself. Returns whether it did before the timeout.
    pub fn ends(&mut self) -> bool {
        let end = Instant::now() + START_TIMEOUT;
        while self.is_alive() && Instant::now() < end {
            sleep(POLL_INTERVAL);
        }
        !self.is_alive()
    }

    /// Waits until the process is ready, after [`Etcd::begin`]. Returns whether it is.
    pub fn serves(&mut self) -> bool {
        self.wait_until_ready()
    }

    /// Restarts the server with other additional flags.
    pub fn restart_with(&mut self, extra: &[&str]) {
        self.stop();
        self.extra = extra.iter().map(ToString::to_string).collect();
        self.restart();
    }

    /// Restarts the server with other additional flags, without waiting: with an alarm, it never reports to be ready.
    pub fn begin_with(&mut self, extra: &[&str]) {
        self.stop();
        self.extra = extra.iter().map(ToString::to_string).collect();
        self.begin();
    }

    /// Restarts the server from the binary of another version.
    pub fn restart_as(&mut self, binary: &Path) {
        self.stop();
        self.minor = version_of(binary);
        self.binary = binary.to_path_buf();
        self.restart();
    }

    /// Suspends the server with SIGSTOP. Its connections remain open.
    pub fn freeze(&self) {
        self.signal(Signal::STOP);
    }

    /// Resumes a suspended server.
    pub fn thaw(&self) {
        self.signal(Signal::CONT);
    }

    fn signal(&self, signal: Signal) {
        let child = self.child.as_ref().expect("the server is stopped");
        kill_process(Pid::from_child(child), signal).expect("could not signal the server");
    }

    /// Starts the process, and returns whether that succeeded.
    fn launch(&mut self) -> bool {
        let Ports { client, peer, health, .. } = self.ports;
        let lone = Self::UNUSED_PEER_URL.to_owned();
        let (name, peer_url, initial) = match &self.peers {
            None => ("default".to_owned(), lone.clone(), format!("default={lone}")),
            Some(peers) => {
                (peers.name.clone(), format!("http://127.0.0.1:{peer}"), peers.initial.clone())
            }
        };
        let tls = |arg: &String| arg.starts_with("--cert-file") || arg == "--auto-tls";
        let scheme = if self.extra.iter().any(tls) { "https" } else { "http" };
        let log =
            File::create(self.folder.path().join("log")).expect("could not create a log file");
        let mut command = Command::new(&self.binary);
        command
            .env_clear()
            .args(["--name", &name, "--initial-cluster-token", Self::TOKEN, "--logger", "zap"])
            .arg("--data-dir")
            .arg(self.data())
            .args(["--listen-client-urls", &format!("{scheme}://127.0.0.1:{client}")])
            .args(["--advertise-client-urls", &format!("{scheme}://127.0.0.1:{client}")])
            .args(["--listen-peer-urls", &format!("http://127.0.0.1:{peer}")])
            .args(["--initial-advertise-peer-urls", &peer_url])
            .args(["--initial-cluster", &initial])
            .args(["--listen-metrics-urls", &format!("http://127.0.0.1:{health}")])
            // No test requires the data after a power failure, or passwords that are hard to guess.
            .args(["--unsafe-no-fsync", "--bcrypt-cost=4"])
            .args(if self.peers.is_none() { &QUICK_ELECTION[..] } else { &[] })
            .args(&self.extra)
            .stdin(Stdio::null())
            .stdout(log.try_clone().expect("could not duplicate a file descriptor"))
            .stderr(log);
        self.child = command.spawn().ok();
        self.child.is_some()
    }

    /// Waits until the server is ready. Returns `false` if it ended or did not respond in time.
    fn wait_until_ready(&mut self) -> bool {
        let end = Instant::now() + START_TIMEOUT;
        while Instant::now() < end {
            if !self.is_alive() {
                return false;
            }
            let healthy = http(self.ports.health, "GET", "/health", "")
                .is_some_and(|response| response.contains("\"true\""));
            if healthy && TcpStream::connect(("127.0.0.1", self.ports.client)).is_ok() {
                return true;
            }
            sleep(POLL_INTERVAL);
        }
        false
    }

    /// Waits until a new server has decided its cluster and storage versions, which it does after it is healthy.
    fn wait_for_versions(&self) {
        let end = Instant::now() + START_TIMEOUT;
        let is_open = |page: String| page.contains("not_decided") || page.contains("unknown");
        while http(self.ports.client, "GET", "/version", "").is_some_and(is_open) {
            assert!(Instant::now() < end, "{}", self.failure());
            sleep(POLL_INTERVAL);
        }
    }

    fn is_alive(&mut self) -> bool {
        self.child.as_mut().is_some_and(|child| matches!(child.try_wait(), Ok(None)))
    }

    fn failure(&self) -> String {
        let log = std::fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
        let tail = log.lines().rev().take(5).collect::<Vec<_>>().join("\n");
        format!(
            "{} did not start; the end of its log, last line first:\n{tail}",
            self.binary.display()
        )
    }

    /// Returns all keys with their revisions, and the header, as text. It uses the server's JSON gateway, so that no
    /// client needs to be correct.
    pub fn contents(&self) -> String {
        self.ask("/v3/kv/range", r#"{"key":"AA==","range_end":"AA=="}"#)
    }

    /// Stores a key with the JSON gateway.
    pub fn put(&self, key: &[u8], value: &[u8]) {
        let (key, value) = (STANDARD.encode_to_string(key), STANDARD.encode_to_string(value));
        self.ask("/v3/kv/put", &format!(r#"{{"key":"{key}","value":"{value}"}}"#));
    }

    /// Grants a lease with a given ID, which the official client does not support.
    pub fn grant(&self, id: i64, ttl: u32) {
        self.ask("/v3/lease/grant", &format!(r#"{{"ID":"{id}","TTL":"{ttl}"}}"#));
    }

    /// Returns a metric, which is available even while the database is busy.
    pub fn metric(&self, name: &str) -> Option<f64> {
        let page = http(self.ports.health, "GET", "/metrics", "")?;
        page.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
    }

    /// Sends a request to the JSON gateway, which requires a server without TLS.
    #[track_caller]
    pub fn ask(&self, path: &str, request: &str) -> String {
        self.asked(path, request).unwrap_or_else(|failure| panic!("{path} {request}: {failure}"))
    }

    /// Sends a request to the JSON gateway. Returns an error if the server rejects it, for example without a leader.
    pub fn asked(&self, path: &str, request: &str) -> Result<String, String> {
        let response = http(self.ports.client, "POST", path, request)
            .ok_or_else(|| format!("{} does not respond", self.address()))?;
        match response.split_once("\r\n\r\n") {
            Some((head, body)) if head.contains(" 200 ") => Ok(body.to_owned()),
            _ => Err(response),
        }
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        self.kill();
    }
}

/// The settings for the data directory of a member.
pub struct MemberConfig<'a> {
    pub name: String,
    pub peer_url: String,
    pub initial: &'a str,
    pub data: PathBuf,
}

/// A cluster on this machine.
pub struct Cluster {
    pub members: Vec<Etcd>,
}

impl Cluster {
    /// Starts a cluster of `n` members of the default version.
    pub fn start(n: usize) -> Self {
        let binary =
            default_binary().expect("no etcd (make test installs it, make reference builds it)");
        Self::of(&vec![binary; n], &|_| {})
    }

    /// Starts a cluster with one member of each of these minor versions, if all are available.
    pub fn mixed(minors: &[&str]) -> Option<Self> {
        let binaries: Option<Vec<_>> = minors.iter().map(|minor| binary(minor)).collect();
        Some(Self::of(&binaries?, &|_| {}))
    }

    /// Starts a cluster of a minor version with data directories that are created by `prepare`.
    pub fn prepared(minor: &str, n: usize, prepare: impl Fn(&MemberConfig<'_>)) -> Option<Self> {
        Some(Self::of(&vec![binary(minor)?; n], &prepare))
    }

    fn of(binaries: &[PathBuf], prepare: &dyn Fn(&MemberConfig<'_>)) -> Self {
        for _ in 0..ATTEMPTS {
            if let Some(cluster) = Self::try_start(binaries, prepare) {
                return cluster;
            }
        }
        panic!("the cluster did not start: {binaries:?}");
    }

    fn try_start(binaries: &[PathBuf], prepare: &dyn Fn(&MemberConfig<'_>)) -> Option<Self> {
        let ports: Vec<Ports> = binaries.iter().map(|_| Ports::free()).collect();
        let initial = ports
            .iter()
            .enumerate()
            .map(|(i, ports)| format!("m{i}=http://127.0.0.1:{}", ports.peer))
            .collect::<Vec<_>>()
            .join(",");
        let mut members: Vec<Etcd> = ports
            .into_iter()
            .zip(binaries)
            .enumerate()
            .map(|(i, (ports, binary))| {
                let peers = Peers { name: format!("m{i}"), initial: initial.clone() };
                Etcd::unstarted(binary.clone(), &[], Some(peers), ports)
            })
            .collect();
        for (i, member) in members.iter().enumerate() {
            prepare(&MemberConfig {
                name: format!("m{i}"),
                peer_url: format!("http://127.0.0.1:{}", member.ports.peer),
                initial: &initial,
                data: member.data(),
            });
        }
        // Start all of them first: a member is healthy only after most have started.
        let started = members.iter_mut().all(Etcd::launch);
        (started && members.iter_mut().all(Etcd::wait_until_ready)).then_some(Self { members })
    }

    /// Starts another member. `add` adds it with a client, given its peer URL, and returns the output, which contains
    /// the environment variables for etcd.
    pub fn join(&mut self, add: impl FnOnce(&str) -> String) {
        let first = &self.members[0];
        let ports = Ports::free();
        let environment = add(&format!("http://127.0.0.1:{}", ports.peer));
        let variable = |name: &str| {
            let line =
                environment.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
            line.unwrap_or_else(|| panic!("no {name} in {environment}"))
                .trim_matches('"')
                .to_owned()
        };
        let state = ["--initial-cluster-state".to_owned(), variable("ETCD_INITIAL_CLUSTER_STATE")];
        let peers =
            Peers { name: variable("ETCD_NAME"), initial: variable("ETCD_INITIAL_CLUSTER") };
        let mut member = Etcd::unstarted(
            first.binary.clone(),
            &state.each_ref().map(String::as_str),
            Some(peers),
            ports,
        );
        assert!(member.launch(), "{}", member.failure());
        let end = Instant::now() + START_TIMEOUT;
        // A learner does not report to be healthy.
        while http(member.ports.client, "GET", "/version", "").is_none() {
            assert!(member.is_alive() && Instant::now() < end, "{}", member.failure());
            sleep(POLL_INTERVAL);
        }
        self.members.push(member);
    }

    /// Returns the endpoints of all members, separated by commas.
    pub fn endpoints(&self) -> String {
        self.members.iter().map(Etcd::endpoint).collect::<Vec<_>>().join(",")
    }

    /// Kills a member.
    pub fn kill(&mut self, member: usize) {
        self.members[member].kill();
    }
}

/// Returns the server of a minor version that `make reference` built.
pub fn built(minor: &str) -> Option<PathBuf> {
    std::fs::read_dir(project().join("reference"))
        .into_iter()
        .flatten()
        .flatten()
        .filter(|entry| entry.file_name().to_string_lossy().starts_with(&format!("{minor}.")))
        .map(|entry| entry.path().join("etcd"))
        .find(|binary| binary.is_file())
}

/// Returns the minor version of a binary, such as `3.7`.
pub fn version_of(binary: &Path) -> String {
    release_of(binary).split('.').take(2).collect::<Vec<_>>().join(".")
}

/// Returns the version of a binary, such as `3.7.1`. Runs it only once.
pub fn release_of(binary: &Path) -> String {
    static RELEASES: LazyLock<Mutex<BTreeMap<PathBuf, String>>> = LazyLock::new(Mutex::default);
    let mut releases = RELEASES.lock().expect("a lock is poisoned");
    releases.entry(binary.to_path_buf()).or_insert_with(|| query_release(binary)).clone()
}

fn query_release(binary: &Path) -> String {
    let output = Command::new(binary)
        .env_clear()
        .arg("--version")
        .output()
        .unwrap_or_else(|err| panic!("could not run {}: {err}", binary.display()));
    let text = String::from_utf8_lossy(&output.stdout);
    text.lines().find_map(|line| line.strip_prefix("etcd Version: ")).unwrap_or("?").to_owned()
}

/// Sends an HTTP/1.0 request, and returns the whole response, or `None` if there is none.
fn http(port: u16, method: &str, path: &str, body: &str) -> Option<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
    stream.set_read_timeout(Some(Duration::from_secs(10))).ok()?;
    let length = body.len();
    write!(
        stream,
        "{method} {path} HTTP/1.0\r\nHost: 127.0.0.1\r\nContent-Length: {length}\r\n\r\n{body}"
    )
    .ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    Some(response)
}

#[test]
fn server_keeps_ports_and_data_after_a_restart_and_is_removed_on_drop() {
    let mut etcd = Etcd::start();
    etcd.put(b"key", b"value");
    let (port, folder) = (etcd.port(), etcd.folder.path().to_path_buf());
    etcd.stop();
    etcd.restart();
    assert_eq!(etcd.port(), port);
    assert!(etcd.contents().contains("\"dmFsdWU=\""), "{}", etcd.contents());
    drop(etcd);
    assert!(!folder.exists());
}

#[test]
fn new_servers_have_identical_data() {
    let (one, other) = (Etcd::start(), Etcd::start());
    one.put(b"key", b"value");
    other.put(b"key", b"value");
    assert_eq!(one.contents(), other.contents());
}

#[test]
fn cluster_of_three_survives_the_loss_of_a_member() {
    let mut cluster = Cluster::start(3);
    cluster.kill(0);
    // The others may have to elect a leader first.
    let put = |member: &Etcd| member.asked("/v3/kv/put", r#"{"key":"a2V5","value":"dmFsdWU="}"#);
    let errors: Vec<_> = (0..5).map_while(|_| put(&cluster.members[1]).err()).collect();
    assert!(errors.len() < 5, "no leader: {errors:?}");
    let both = [&cluster.members[1], &cluster.members[2]].map(Etcd::contents);
    assert!(both.iter().all(|contents| contents.contains("\"dmFsdWU=\"")), "{both:?}");
}
