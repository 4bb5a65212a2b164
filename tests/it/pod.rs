//! A kubeadm etcd pod, as a container runtime creates it: the official static etcd runs as process 1 in its own PID,
//! mount and network namespaces, with the arguments and certificates of kubeadm. The only other file is our binary.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::support::certs::{Authority, CertSpec, ClientAuth, Folder};
use crate::support::{on_path, servers, skip_unsupported, skip_without, static_binary};

const TIMEOUT: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(20);
/// The first line on standard error if the etcd of a pod is used.
const USING: &str =
    "using https://127.0.0.1:2379 with the certificates of the etcd running as process 1\n";
const PKI: &str = "etc/kubernetes/pki/etcd";

struct Pod {
    /// The server is killed when this process ends.
    runtime: Child,
    /// The PID of the server outside the pod.
    server: String,
    nsenter: PathBuf,
    ldd: PathBuf,
    root: Folder,
}

impl Drop for Pod {
    fn drop(&mut self) {
        let _ = self.runtime.kill();
        let _ = self.runtime.wait();
    }
}

impl Pod {
    /// Starts a pod. Returns `None`, and reports what is missing, if this machine does not support it.
    fn start() -> Option<Self> {
        let tools = ["unshare", "nsenter", "ip", "mount", "chroot", "ldd"].map(on_path);
        let [Some(unshare), Some(nsenter), Some(_), Some(_), Some(_), Some(ldd)] = tools else {
            skip_without("unshare, nsenter, ip, mount, chroot or ldd");
            return None;
        };
        if !rustix::process::geteuid().is_root() {
            skip_unsupported("root privileges to create a pod");
            return None;
        }
        let etcd = servers::default_binary()?;
        let root = server_root(&etcd, &ldd);
        let script = format!(
            "mount -t proc proc {root}/proc && ip link set lo up && exec chroot {root} /etcd --name=m \
             --data-dir=/data --cert-file=/{PKI}/server.crt --key-file=/{PKI}/server.key --client-cert-auth=true \
             --trusted-ca-file=/{PKI}/ca.crt --listen-client-urls=https://127.0.0.1:2379 \
             --advertise-client-urls=https://127.0.0.1:2379 --listen-peer-urls=http://127.0.0.1:2380 \
             --initial-advertise-peer-urls=http://127.0.0.1:2380 --initial-cluster=m=http://127.0.0.1:2380",
            root = root.path("").display()
        );
        let log = fs::File::create(root.path("log")).expect("could not create the log");
        let runtime = Command::new(unshare)
            .args(["--pid", "--mount", "--net", "--fork", "--kill-child=KILL", "sh", "-c", &script])
            .env_remove("ETCDCTL_DISCOVERY")
            .stdin(Stdio::null())
            .stdout(log.try_clone().expect("could not share the log"))
            .stderr(log)
            .spawn()
            .expect("could not run unshare");
        let mut pod = Self { runtime, server: String::new(), nsenter, ldd, root };
        pod.server = pod.wait_for(|pod| {
            let id = pod.runtime.id();
            let children = fs::read_to_string(format!("/proc/{id}/task/{id}/children")).ok()?;
            let server = children.trim().to_owned();
            let name = fs::read_to_string(format!("/proc/{server}/comm")).ok()?;
            (name == "etcd\n").then_some(server)
        })?;
        // Connections are refused immediately until the server listens.
        pod.wait_for(|pod| {
            let health = pod.inside(&[], &["endpoint", "health", "--command-timeout=100ms"]);
            health.status.success().then_some(())
        })?;
        Some(pod)
    }

    /// Waits until `ready` returns a value. Returns `None`, and reports the reason, if namespaces are not permitted.
    fn wait_for<T>(&mut self, ready: impl Fn(&Self) -> Option<T>) -> Option<T> {
        let end = Instant::now() + TIMEOUT;
        loop {
            if let Some(found) = ready(self) {
                return Some(found);
            }
            if !matches!(self.runtime.try_wait(), Ok(None)) {
                let log = fs::read_to_string(self.root.path("log")).unwrap_or_default();
                assert!(!log.contains("\"level\""), "the server exited\n{log}");
                skip_unsupported(&format!("namespaces to create a pod ({})", log.trim()));
                return None;
            }
            assert!(Instant::now() < end, "the pod did not start in time");
            sleep(POLL);
        }
    }

    /// Runs our program in the pod, with an empty environment.
    fn inside(&self, user: &[&str], args: &[&str]) -> Output {
        let mut command = Command::new(&self.nsenter);
        command.args(["-t", &self.server, "-p", "-m", "-n", "-r", "-w"]).args(user);
        command.arg("/etcdctl").args(args).env_clear().stdin(Stdio::null());
        command.output().expect("could not run nsenter")
    }
}

impl Pod {
    /// Runs our program like a debugging container: with the processes and the network of the server, but its own
    /// files.
    fn in_debugging_container(&self, args: &[&str]) -> Output {
        let root = minimal_root(&self.ldd);
        let script = "mount -t proc proc \"$0/proc\" && chroot=$(command -v chroot) && \
                      exec env -i \"$chroot\" \"$0\" /etcdctl \"$@\"";
        let mut command = Command::new(&self.nsenter);
        command.args(["-t", &self.server, "-p", "-n", "unshare", "--mount", "sh", "-c", script]);
        command.arg(root.path("")).args(args).stdin(Stdio::null());
        command.output().expect("could not run nsenter")
    }
}

/// Creates a root directory that contains only our program: the static binary if it was built, or else the dynamic one
/// with its libraries.
fn minimal_root(ldd: &Path) -> Folder {
    let root = Folder::new();
    let dynamic_binary = || PathBuf::from(env!("CARGO_BIN_EXE_etcdctl"));
    let ours = &static_binary().unwrap_or_else(dynamic_binary);
    fs::create_dir_all(root.path("proc")).expect("could not create a directory");
    fs::copy(ours, root.path("etcdctl")).expect("could not copy a file");
    // A static binary has no libraries.
    let linked = Command::new(ldd).arg(ours).output().expect("could not run ldd").stdout;
    let linked = String::from_utf8_lossy(&linked).into_owned();
    for library in linked.split_whitespace().filter(|word| word.starts_with('/')) {
        let to = root.path(library.trim_start_matches('/'));
        fs::create_dir_all(to.parent().expect("the path has no parent"))
            .expect("could not create a directory");
        fs::copy(library, to).expect("could not copy a file");
    }
    root
}

/// Creates a root directory with our program, the server, and certificates like those of kubeadm.
fn server_root(etcd: &Path, ldd: &Path) -> Folder {
    let root = minimal_root(ldd);
    for folder in [PKI, "data"] {
        fs::create_dir_all(root.path(folder)).expect("could not create a directory");
    }
    fs::copy(etcd, root.path("etcd")).expect("could not copy a file");
    let authority = Authority::new("etcd-ca");
    root.write(&format!("{PKI}/ca.crt"), &authority.cert);
    root.pair(&format!("{PKI}/server"), &authority.issue(&CertSpec::default()));
    let client = CertSpec { names: &[], purposes: &[ClientAuth], ..CertSpec::default() };
    root.pair(&format!("{PKI}/healthcheck-client"), &authority.issue(&client));
    let set_mode = |path: &str, mode| {
        let permissions = fs::Permissions::from_mode(mode);
        fs::set_permissions(root.path(path), permissions).expect("could not change permissions");
    };
    set_mode("", 0o755);
    for key in ["server.key", "healthcheck-client.key"] {
        set_mode(&format!("{PKI}/{key}"), 0o600);
    }
    root
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[test]
fn no_flags_are_needed_inside_a_kubeadm_etcd_pod() {
    let Some(pod) = Pod::start() else { return };
    let stdout_of = |args: &[&str]| {
        let output = pod.inside(&[], args);
        assert!(output.status.success(), "{args:?}: {output:?}");
        assert!(text(&output.stderr).starts_with(USING), "{args:?}: {output:?}");
        text(&output.stdout)
    };
    assert_eq!(stdout_of(&["put", "/registry/pods/a", "value"]), "OK\n");
    assert_eq!(stdout_of(&["get", "/", "--prefix", "-keys-only"]), "/registry/pods/a\n\n");
    let table = stdout_of(&["endpoint", "status", "--cluster", "-w", "table"]);
    assert!(table.contains("https://127.0.0.1:2379"), "{table}");
    stdout_of(&["snapshot", "save", "/data/saved.db"]);
    assert!(pod.root.path("data/saved.db").is_file());

    let debugging = pod.in_debugging_container(&["get", "/", "--prefix", "-keys-only"]);
    assert_eq!(text(&debugging.stdout), "/registry/pods/a\n\n", "{debugging:?}");
    assert!(text(&debugging.stderr).starts_with(USING), "{debugging:?}");

    let without_discovery =
        pod.inside(&[], &["get", "/", "--prefix", "--keys-only", "--no-discovery"]);
    let stderr = text(&without_discovery.stderr);
    assert_eq!(without_discovery.status.code(), Some(1), "{stderr}");
    let expected = "hint: the port probably expects TLS: use https:// with --cacert, --cert and --key\n\
                  Error: context deadline exceeded\n";
    assert!(
        stderr.starts_with("127.0.0.1:2379: the server ") && stderr.ends_with(expected),
        "{stderr}"
    );

    let unprivileged = pod.inside(&["-S", "1000", "-G", "1000"], &["get", "/", "--prefix"]);
    let stderr = text(&unprivileged.stderr);
    assert_eq!(unprivileged.status.code(), Some(1), "{stderr}");
    let expected = "/etc/kubernetes/pki/etcd/healthcheck-client.key is not readable by uid 1000\n";
    assert!(stderr.starts_with(expected), "{stderr}");
}
