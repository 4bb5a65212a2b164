//! Discovery of the local etcd server. Tests create the files of each distribution in a temporary root directory, and a
//! simulated `/proc` with its etcd process. A real server responds.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};

use crate::support::certs::{Authority, CertSpec, ClientAuth, Folder, Pair};
use crate::support::{Etcd, Fake, Outcome, Run, SERVERS, words};

/// A simulated machine, and a real server that requires client certificates and has one key.
struct Machine {
    etcd: Etcd,
    folder: Folder,
    ca: String,
    server: Pair,
    client: Pair,
}

impl Machine {
    fn new() -> Self {
        let folder = Folder::new();
        let authority = Authority::new("etcd-ca");
        let server = authority.issue(&CertSpec::default());
        let client = authority.issue(&CertSpec {
            names: &[],
            purposes: &[ClientAuth],
            ..CertSpec::default()
        });
        let ca = folder.write("ca.crt", &authority.cert);
        let (cert, key) = folder.pair("server", &server);
        let etcd = Etcd::with(&[
            &format!("--cert-file={}", cert.display()),
            &format!("--key-file={}", key.display()),
            &format!("--trusted-ca-file={}", ca.display()),
            "--client-cert-auth",
        ]);
        let endpoint = format!("https://{}", etcd.address());
        let put = ["put", "/registry/a", "value", "--endpoints", &endpoint, "--cacert"]
            .map(PathBuf::from);
        let rest = [ca, "--cert".into(), cert, "--key".into(), key];
        Run::ours(put.iter().chain(&rest)).outcome().assert_prints("OK\n");
        Self { etcd, folder, ca: authority.cert, server, client }
    }

    /// Writes a file below the temporary root, and creates its parent directories.
    fn write(&self, path: &str, text: &str) -> PathBuf {
        let path = self.root().join(path.trim_start_matches('/'));
        fs::create_dir_all(path.parent().expect("the path has a parent"))
            .expect("could not create a directory");
        fs::write(&path, text).expect("could not write a file");
        path
    }

    /// Writes the CA certificate, and pairs of a certificate and a key: that of the server, and those of clients.
    fn write_certificates(&self, ca: &str, server: Option<(&str, &str)>, clients: &[(&str, &str)]) {
        self.write(ca, &self.ca);
        for (pair, (cert, key)) in server
            .iter()
            .map(|names| (&self.server, names))
            .chain(clients.iter().map(|names| (&self.client, names)))
        {
            self.write(cert, &pair.cert);
            self.write(key, &pair.key);
        }
    }

    fn root(&self) -> PathBuf {
        self.folder.path("root")
    }

    fn proc(&self) -> PathBuf {
        self.folder.path("proc")
    }

    /// Adds a process with these arguments and environment variables to the simulated `/proc`. It has its own mount
    /// namespace, whose root is the temporary root. `PORT` is replaced by the server's port.
    fn add_process(&self, id: u32, words: &[&str], variables: &[&str]) {
        let folder = self.proc().join(id.to_string());
        let own = self.proc().join("self/ns");
        fs::create_dir_all(folder.join("ns")).expect("could not create a directory");
        fs::create_dir_all(&own).expect("could not create a directory");
        for (path, to) in [
            (own.join("mnt"), PathBuf::from("mnt:[1]")),
            (folder.join("ns/mnt"), PathBuf::from("mnt:[2]")),
            (folder.join("root"), self.root()),
        ] {
            let _ = fs::remove_file(&path);
            symlink(to, path).expect("could not create a symbolic link");
        }
        let port = self.etcd.port().to_string();
        let joined = |texts: &[&str]| {
            texts.iter().map(|text| text.replace("PORT", &port) + "\0").collect::<String>()
        };
        fs::write(folder.join("cmdline"), joined(words)).expect("could not write a file");
        fs::write(folder.join("environ"), joined(variables)).expect("could not write a file");
    }

    /// Prepares a run of the client on this machine, whose default endpoint is the real server.
    fn run(&self, args: &[&str]) -> Run {
        self.run_with_default_endpoint(&format!("127.0.0.1:{}", self.etcd.port()), args)
    }

    fn run_with_default_endpoint(&self, local: &str, args: &[&str]) -> Run {
        Run::ours(args)
            .env("ETCDCTL_DISCOVERY", "")
            .env("ETCDCTL_DISCOVERY_PROC", self.proc())
            .env("ETCDCTL_DISCOVERY_ROOT", self.root())
            .env("ETCDCTL_DISCOVERY_LOCAL", local)
    }

    /// Checks that the client reads the key with the discovered certificates, and prints where they are from.
    #[track_caller]
    fn assert_discovers(&self, source: &str) {
        let outcome = self.run(&["get", "/", "--prefix", "-keys-only"]).outcome();
        let using = format!(
            "using https://127.0.0.1:{} with the certificates {source}\n",
            self.etcd.port()
        );
        assert_eq!(
            (outcome.text().as_str(), outcome.status),
            ("/registry/a\n\n", 0),
            "{source}: {outcome}"
        );
        assert_eq!(outcome.said(), using, "{outcome}");
    }

    /// Removes all files and processes of the machine.
    fn clear(&self) {
        for folder in [self.root(), self.proc()] {
            let _ = fs::remove_dir_all(folder);
        }
    }
}

const KUBEADM: [&str; 9] = [
    "etcd",
    "--advertise-client-urls=https://10.0.0.4:PORT",
    "--cert-file=/etc/kubernetes/pki/etcd/server.crt",
    "--client-cert-auth=true",
    "--key-file=/etc/kubernetes/pki/etcd/server.key",
    "--listen-client-urls=https://127.0.0.1:PORT,https://10.0.0.4:PORT",
    "--listen-metrics-urls=http://127.0.0.1:2381",
    "--peer-cert-file=/etc/kubernetes/pki/etcd/peer.crt",
    "--trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt",
];

fn write_kubeadm_files(machine: &Machine) {
    let folder = "/etc/kubernetes/pki/etcd";
    let names = |name: &str| (format!("{folder}/{name}.crt"), format!("{folder}/{name}.key"));
    let (server, client) = (names("server"), names("healthcheck-client"));
    machine.write_certificates(
        &format!("{folder}/ca.crt"),
        Some((&server.0, &server.1)),
        &[(&client.0, &client.1)],
    );
}

#[test]
fn process_1_is_discovered_on_kubeadm_rke2_and_rke() {
    let machine = Machine::new();
    let source = "of the etcd running as process 1";

    write_kubeadm_files(&machine);
    machine.add_process(1, &KUBEADM, &[]);
    machine.assert_discovers(source);
    // Without the certificate of the health checks, that of the server is used.
    fs::remove_file(machine.root().join("etc/kubernetes/pki/etcd/healthcheck-client.key"))
        .expect("could not remove a file");
    machine.assert_discovers(source);
    machine.clear();

    // RKE2 and k3s start etcd with a configuration file, so etcd ignores other flags.
    let folder = "/var/lib/rancher/rke2/server/tls/etcd";
    machine.write_certificates(
        &format!("{folder}/server-ca.crt"),
        Some((&format!("{folder}/server-client.crt"), &format!("{folder}/server-client.key"))),
        &[],
    );
    machine.write(
        "/var/lib/rancher/rke2/server/db/etcd/config",
        &format!(
            "listen-client-urls: https://127.0.0.1:{0},https://10.0.0.4:{0}\nclient-transport-security:\n  \
             cert-file: {folder}/server-client.crt\n  client-cert-auth: true\n  \
             key-file: {folder}/server-client.key\n  trusted-ca-file: {folder}/server-ca.crt\n",
            machine.etcd.port()
        ),
    );
    let words =
        ["etcd", "--config-file=/var/lib/rancher/rke2/server/db/etcd/config", "--cert-file=/none"];
    machine.add_process(1, &words, &[]);
    machine.assert_discovers(source);
    machine.clear();

    // RKE starts etcd by its absolute path, on all addresses.
    let folder = "/etc/kubernetes/ssl";
    machine.write_certificates(
        &format!("{folder}/kube-ca.pem"),
        Some((
            &format!("{folder}/kube-etcd-10-0-0-4.pem"),
            &format!("{folder}/kube-etcd-10-0-0-4-key.pem"),
        )),
        &[],
    );
    let words = [
        "/usr/local/bin/etcd",
        "--client-cert-auth=true",
        "--listen-client-urls=https://0.0.0.0:PORT",
        "--trusted-ca-file=/etc/kubernetes/ssl/kube-ca.pem",
        "--cert-file=/etc/kubernetes/ssl/kube-etcd-10-0-0-4.pem",
        "--key-file=/etc/kubernetes/ssl/kube-etcd-10-0-0-4-key.pem",
    ];
    machine.add_process(1, &words, &[]);
    machine.assert_discovers(source);
}

#[test]
fn process_1_is_discovered_on_kops_openshift_and_talos() {
    let machine = Machine::new();
    let source = "of the etcd running as process 1";
    // etcd-manager of kOps sets only environment variables.
    let folder = "/rootfs/mnt/master-vol/pki/abc/clients";
    machine.write_certificates(
        &format!("{folder}/ca.crt"),
        Some((&format!("{folder}/server.crt"), &format!("{folder}/server.key"))),
        &[],
    );
    let variables = [
        "ETCD_CLIENT_CERT_AUTH=true".to_owned(),
        "ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:PORT".to_owned(),
        format!("ETCD_TRUSTED_CA_FILE={folder}/ca.crt"),
        format!("ETCD_CERT_FILE={folder}/server.crt"),
        format!("ETCD_KEY_FILE={folder}/server.key"),
    ];
    machine.add_process(
        1,
        &["/opt/etcd-v3.5.21-linux-amd64/etcd"],
        &variables.each_ref().map(String::as_str),
    );
    machine.assert_discovers(source);
    machine.clear();

    // OpenShift.
    let secrets = "/etc/kubernetes/static-pod-certs/secrets/etcd-all-certs";
    let bundle =
        "/etc/kubernetes/static-pod-certs/configmaps/etcd-all-bundles/server-ca-bundle.crt";
    let (cert, key) =
        (format!("{secrets}/etcd-serving-node.crt"), format!("{secrets}/etcd-serving-node.key"));
    machine.write_certificates(bundle, Some((&cert, &key)), &[]);
    let words = [
        "etcd".to_owned(),
        "--logger=zap".to_owned(),
        "--client-cert-auth=true".to_owned(),
        format!("--cert-file={cert}"),
        format!("--key-file={key}"),
        format!("--trusted-ca-file={bundle}"),
        "--listen-client-urls=https://0.0.0.0:PORT,unixs://10.0.0.4:0".to_owned(),
    ];
    machine.add_process(1, &words.each_ref().map(String::as_str), &[]);
    machine.assert_discovers(source);
    machine.clear();

    // Talos.
    let folder = "/system/secrets/etcd";
    machine.write_certificates(
        &format!("{folder}/ca.crt"),
        Some((&format!("{folder}/server.crt"), &format!("{folder}/server.key"))),
        &[],
    );
    let words = [
        "/usr/local/bin/etcd",
        "--listen-client-urls=https://[::]:PORT",
        "--client-cert-auth=true",
        "--cert-file=/system/secrets/etcd/server.crt",
        "--key-file=/system/secrets/etcd/server.key",
        "--trusted-ca-file=/system/secrets/etcd/ca.crt",
    ];
    machine.add_process(1, &words, &[]);
    machine.assert_discovers(source);
}

#[test]
fn well_known_directories_are_searched_if_there_is_no_process() {
    let machine = Machine::new();
    let openshift = "etc/kubernetes/static-pod-certs";
    let on_the_node = "etc/kubernetes/static-pod-resources/etcd-certs";
    for (name, folder, ca, (cert, key)) in [
        (
            "kubeadm",
            "etc/kubernetes/pki",
            "etcd/ca.crt",
            ("etcd/healthcheck-client.crt", "etcd/healthcheck-client.key"),
        ),
        (
            "kubeadm",
            "etc/kubernetes/pki",
            "etcd/ca.crt",
            ("apiserver-etcd-client.crt", "apiserver-etcd-client.key"),
        ),
        ("kubeadm", "etc/kubernetes/pki", "etcd/ca.crt", ("etcd/server.crt", "etcd/server.key")),
        (
            "k3s",
            "var/lib/rancher/k3s/server/tls/etcd",
            "server-ca.crt",
            ("client.crt", "client.key"),
        ),
        (
            "RKE2",
            "var/lib/rancher/rke2/server/tls/etcd",
            "server-ca.crt",
            ("server-client.crt", "server-client.key"),
        ),
        ("RKE", "etc/kubernetes/ssl", "kube-ca.pem", ("kube-etcd-n1.pem", "kube-etcd-n1-key.pem")),
        ("RKE", "etc/kubernetes/ssl", "kube-ca.pem", ("kube-node.pem", "kube-node-key.pem")),
        (
            "OpenShift",
            openshift,
            "configmaps/etcd-all-bundles/server-ca-bundle.crt",
            ("secrets/etcd-all-certs/etcd-peer-n1.crt", "secrets/etcd-all-certs/etcd-peer-n1.key"),
        ),
        (
            "OpenShift",
            on_the_node,
            "configmaps/etcd-serving-ca/ca-bundle.crt",
            ("secrets/etcd-all-certs/etcd-peer-n1.crt", "secrets/etcd-all-certs/etcd-peer-n1.key"),
        ),
        ("Talos", "system/secrets/etcd", "ca.crt", ("admin.crt", "admin.key")),
    ] {
        machine.clear();
        let client = (format!("{folder}/{cert}"), format!("{folder}/{key}"));
        machine.write_certificates(&format!("{folder}/{ca}"), None, &[(&client.0, &client.1)]);
        machine
            .assert_discovers(&format!("of {name} in {}", machine.root().join(folder).display()));
    }
    // The main etcd of kOps uses port 4001, where the test has no server.
    for folder in ["etc/kubernetes/pki/kube-apiserver", "srv/kubernetes/kube-apiserver"] {
        machine.clear();
        let client = (format!("{folder}/etcd-client.crt"), format!("{folder}/etcd-client.key"));
        machine.write_certificates(
            &format!("{folder}/etcd-ca.crt"),
            None,
            &[(&client.0, &client.1)],
        );
        let stderr = machine
            .run(&["get", "a", "--dial-timeout=50ms", "--command-timeout=1s"])
            .outcome()
            .said();
        let using = "using https://127.0.0.1:4001 with the certificates of kOps in ";
        assert!(stderr.starts_with(using), "{stderr}");
    }
}

#[test]
fn first_process_on_the_local_port_with_readable_files_is_used() {
    let machine = Machine::new();
    write_kubeadm_files(&machine);
    let elsewhere = KUBEADM.map(|word| {
        if word.starts_with("--listen-client") {
            "--listen-client-urls=https://10.0.0.4:PORT,https://127.0.0.1:1"
        } else {
            word
        }
    });
    machine.add_process(1, &["/pause"], &[]);
    machine.add_process(7, &["/bin/sh", "-c", "etcd"], &[]);
    machine.add_process(20, &elsewhere, &[]);
    machine.add_process(100, &KUBEADM, &[]);
    machine.add_process(99, &KUBEADM, &[]);
    machine.assert_discovers("of the etcd running as process 99");
    // Processes in another network namespace are skipped, because their ports are different.
    symlink("net:[1]", machine.proc().join("self/ns/net"))
        .expect("could not create a symbolic link");
    symlink("net:[2]", machine.proc().join("99/ns/net")).expect("could not create a symbolic link");
    machine.assert_discovers("of the etcd running as process 100");
    // Processes whose files do not exist are skipped.
    let missing_files = KUBEADM
        .map(|word| if word.starts_with("--trusted") { "--trusted-ca-file=/none" } else { word });
    machine.add_process(100, &missing_files, &[]);
    machine.add_process(101, &KUBEADM, &[]);
    machine.assert_discovers("of the etcd running as process 101");
}

#[test]
fn real_server_is_discovered_in_the_process_list() {
    let machine = Machine::new();
    let outcome = machine
        .run(&["get", "/", "--prefix", "-keys-only"])
        .env("ETCDCTL_DISCOVERY_PROC", "/proc")
        .outcome();
    assert_eq!((outcome.text().as_str(), outcome.status), ("/registry/a\n\n", 0), "{outcome}");
    let stderr = outcome.said();
    let using = format!(
        "using https://127.0.0.1:{} with the certificates of the etcd running as process ",
        machine.etcd.port()
    );
    let id = stderr.strip_prefix(&using).and_then(|id| id.trim_end().parse::<u32>().ok());
    assert!(id.is_some(), "{outcome}");
    // The message is printed once, even if there are several connections.
    let outcome = machine
        .run(&["endpoint", "status", "--cluster", "-w", "table"])
        .env("ETCDCTL_DISCOVERY_PROC", "/proc")
        .outcome();
    assert!(outcome.status == 0 && outcome.said().lines().count() == 1, "{outcome}");
    let saved = machine.folder.path("saved.db");
    let outcome = machine
        .run(&["snapshot", "save", saved.to_str().expect("the path is UTF-8")])
        .env("ETCDCTL_DISCOVERY_PROC", "/proc")
        .outcome();
    assert!(outcome.status == 0 && saved.is_file(), "{outcome}");
}

#[test]
fn discovery_is_skipped_if_the_local_server_uses_plain_text() {
    let machine = Machine::new();
    write_kubeadm_files(&machine);
    machine.add_process(1, &KUBEADM, &[]);
    let plain = Etcd::start();
    let outcome = machine
        .run_with_default_endpoint(&plain.address(), &["get", "a", "--dial-timeout=300ms"])
        .outcome();
    assert!(!outcome.said().contains("using"), "{outcome}");
    // If the default endpoint refuses connections, discovery is used.
    let refusing = Fake::refusing().address().to_string();
    let outcome = machine
        .run_with_default_endpoint(&refusing, &["get", "/", "--prefix", "--keys-only"])
        .outcome();
    assert!(outcome.status == 0 && outcome.said().contains("using"), "{outcome}");
}

#[test]
fn plain_text_server_is_discovered_without_certificates() {
    let machine = Machine::new();
    let plain = Etcd::start();
    plain.put(b"/plain", b"value");
    let urls = format!("--listen-client-urls=http://0.0.0.0:{}", plain.port());
    machine.add_process(1, &["etcd", &urls], &[]);
    let outcome = machine.run(&["get", "/plain"]).outcome();
    assert_eq!(outcome.text(), "/plain\nvalue\n", "{outcome}");
    let using =
        format!("using http://127.0.0.1:{} of the etcd running as process 1\n", plain.port());
    assert_eq!(outcome.said(), using, "{outcome}");
}

#[test]
fn auto_tls_server_is_verified_with_its_own_certificate() {
    let empty_root = Folder::new();
    for minor in SERVERS {
        let Some(etcd) = Etcd::version_with(minor, &["--auto-tls"]) else {
            continue;
        };
        let run = |line: &str| {
            Run::ours(words(line))
                .env("ETCDCTL_DISCOVERY", "")
                .env("ETCDCTL_DISCOVERY_ROOT", empty_root.path(""))
                .env("ETCDCTL_DISCOVERY_LOCAL", etcd.address())
                .outcome()
        };
        let using = format!(
            "using https://{} with the self-signed certificate of the etcd running as process ",
            etcd.address()
        );
        for (line, answer) in [("put key value", "OK\n"), ("get key", "key\nvalue\n")] {
            let outcome = run(line);
            assert_eq!((outcome.text().as_str(), outcome.status), (answer, 0), "{outcome}");
            let stderr = outcome.said();
            assert!(stderr.starts_with(&using), "{outcome}");
        }
        // Only this certificate is trusted.
        let own = etcd.data().join("fixtures/client/cert.pem");
        let endpoint = format!("https://{}", etcd.address());
        let get_with_ca = |cert: &Path| {
            let cert = cert.to_str().expect("the path is UTF-8");
            Run::ours(["get", "key", "--endpoints", &endpoint, "--cacert", cert]).outcome()
        };
        get_with_ca(&own).assert_prints("key\nvalue\n");
        let other =
            Etcd::version_with(minor, &["--auto-tls"]).expect("this version of etcd is available");
        let outcome = get_with_ca(&other.data().join("fixtures/client/cert.pem"));
        assert!(outcome.said().contains("is self-signed, which is not in "), "{outcome}");
    }
}

#[test]
fn auto_tls_certificate_is_found_in_the_data_directory() {
    let machine = Machine::new();
    let port = machine.etcd.port().to_string();
    let urls = "--listen-client-urls=https://127.0.0.1:PORT";
    let using = format!("using https://127.0.0.1:{port} with the self-signed certificate of ");
    let found = |words: &[&str]| {
        machine.add_process(1, words, &[]);
        let outcome = machine.run(&["get", "/", "--prefix", "--command-timeout=300ms"]).outcome();
        outcome.said().starts_with(&using)
    };
    // The certificate does not exist.
    let auto = ["etcd", urls, "--auto-tls", "--name", "m0"];
    assert!(!found(&auto));
    machine.write("m0.etcd/fixtures/client/cert.pem", &machine.ca);
    symlink(machine.root(), machine.proc().join("1/cwd"))
        .expect("could not create a symbolic link");
    // The default data directory is NAME.etcd in the working directory of the server.
    assert!(found(&auto));
    assert!(found(&["etcd", urls, "--auto-tls=true", "--data-dir", "m0.etcd"]));
    assert!(found(&["etcd", urls, "-auto-tls", "--data-dir=/m0.etcd"]));
    assert!(!found(&["etcd", urls, "--auto-tls=false", "--data-dir", "m0.etcd"]));
    // With --cert-file, the server ignores --auto-tls.
    let given = ["--cert-file=/one", "--key-file=/two"];
    assert!(!found(&[&auto[..], &given].concat()));
    machine.write("etcd.yaml", "listen-client-urls: https://127.0.0.1:LISTEN\ndata-dir: /m0.etcd\nclient-transport-security:\n  auto-tls: true\n".replace("LISTEN", &port).as_str());
    assert!(found(&["etcd", "--config-file=/etcd.yaml"]));
}

#[test]
fn discovery_never_overrides_flags_or_variables() {
    let machine = Machine::new();
    write_kubeadm_files(&machine);
    machine.add_process(1, &KUBEADM, &[]);
    let plain = Etcd::start();
    plain.put(b"key", b"value");
    let endpoint = plain.endpoint();
    machine.run(&["get", "key", "--endpoints", &endpoint]).outcome().assert_prints("key\nvalue\n");
    machine
        .run(&["get", "key"])
        .env("ETCDCTL_ENDPOINTS", &endpoint)
        .outcome()
        .assert_prints("key\nvalue\n");
    let ca = machine.write("ca.crt", &machine.ca);
    let assert_no_discovery = |outcome: Outcome| {
        assert!(outcome.status == 1 && !outcome.said().contains("using"), "{outcome}");
    };
    assert_no_discovery(
        machine
            .run(&[
                "get",
                "key",
                "--command-timeout=300ms",
                "--cacert",
                ca.to_str().expect("the path is UTF-8"),
            ])
            .outcome(),
    );
    assert_no_discovery(
        machine.run(&["get", "key", "--command-timeout=300ms", "--no-discovery"]).outcome(),
    );
    assert_no_discovery(
        machine
            .run(&["get", "key", "--command-timeout=300ms"])
            .env("ETCDCTL_DISCOVERY", "off")
            .outcome(),
    );
}

#[test]
fn unreadable_private_key_is_reported() {
    let machine = Machine::new();
    write_kubeadm_files(&machine);
    machine.add_process(1, &KUBEADM, &[]);
    let set_mode = |path: &Path, mode| {
        fs::set_permissions(path, fs::Permissions::from_mode(mode))
            .expect("could not change a file mode");
    };
    let keys = ["healthcheck-client", "server"]
        .map(|name| machine.root().join(format!("etc/kubernetes/pki/etcd/{name}.key")));
    for key in &keys {
        set_mode(key, 0o000);
    }
    set_mode(&machine.folder.path(""), 0o755);
    let run = || machine.run(&["get", "/", "--prefix", "--command-timeout=300ms"]);
    let mut commands = [run(), run().env("ETCDCTL_HINTS", "off")].map(Run::into_command);
    let mut uid = rustix::process::geteuid().as_raw();
    if uid == 0 {
        // Root can read every file, so another user runs a copy of the program in an accessible directory.
        uid = 65534;
        let copy = machine.folder.path("etcdctl");
        fs::copy(env!("CARGO_BIN_EXE_etcdctl"), &copy).expect("could not copy the program");
        commands = commands.map(|original| {
            let mut command = std::process::Command::new(&copy);
            command.args(original.get_args()).env_clear().current_dir("/").uid(uid);
            command.envs(original.get_envs().filter_map(|(name, value)| Some((name, value?))));
            command
        });
    }
    let [stderr, without_hints] = commands.map(|mut command| {
        let output = command.output().expect("could not run the program");
        assert_eq!(output.status.code(), Some(1));
        String::from_utf8(output.stderr).expect("stderr is UTF-8")
    });
    let key = machine.proc().join("1/root/etc/kubernetes/pki/etcd/healthcheck-client.key");
    assert!(
        stderr.starts_with(&format!("{} is not readable by uid {uid}\n", key.display())),
        "{stderr}"
    );
    assert!(stderr.contains("hint: run it as root"), "{stderr}");
    assert_eq!(without_hints, "Error: context deadline exceeded\n");
}

#[test]
fn servers_are_recognized_by_their_flags_and_files_under_any_name() {
    let machine = Machine::new();
    write_kubeadm_files(&machine);
    let folder = "/etc/kubernetes/pki/etcd";
    let url = format!("https://0.0.0.0:{}", machine.etcd.port());
    let assert_uses_localhost = |source: &str| {
        let outcome = machine.run(&["get", "/registry/a"]).outcome().assert_succeeds();
        let said = outcome.said();
        assert!(said.starts_with("using https://localhost:") && said.contains(source), "{outcome}");
    };

    machine.add_process(90, &[&["/opt/bin/etcd3"], &KUBEADM[1..]].concat(), &[]);
    machine.write("/etc/other.yaml", "name: other\n");
    machine.add_process(1, &["other", "--config-file=/etc/other.yaml"], &[]);
    machine.assert_discovers("of the etcd running as process 90");

    let config = format!(
        "listen-client-urls: {url}\nclient-transport-security:\n  cert-file: {folder}/server.crt\n  \
         key-file: {folder}/server.key\n  trusted-ca-file: {folder}/ca.crt\n"
    );
    machine.write("/nonroot/etcd.conf.yaml", &config);
    machine.add_process(80, &["store", "--config-file", "/nonroot/etcd.conf.yaml"], &[]);
    machine.assert_discovers("of the etcd running as process 80");

    // Variables count only for a process that has a database open.
    let variables = format!(
        "ETCD_LISTEN_CLIENT_URLS={url} ETCD_CERT_FILE={folder}/server.crt \
         ETCD_KEY_FILE={folder}/server.key ETCD_TRUSTED_CA_FILE={folder}/ca.crt"
    );
    machine.add_process(70, &["store"], &words(&variables));
    machine.assert_discovers("of the etcd running as process 80");
    fs::create_dir(machine.proc().join("70/fd")).unwrap();
    symlink(machine.root().join("member/snap/db"), machine.proc().join("70/fd/9")).unwrap();
    machine.assert_discovers("of the etcd running as process 70");

    let wrapper = ["/etcd-wrapper", "start-etcd", "--etcd-server-name=localhost"];
    machine.add_process(60, &wrapper, &["HOME=/nonroot"]);
    machine.assert_discovers("of the etcd running as process 60");
    machine.add_process(1, &wrapper, &["HOME=/nonroot"]);
    assert_uses_localhost("process 1\n");

    machine.clear();
    machine.add_process(50, &["/usr/bin/microshift-etcd", "run"], &[]);
    let file = |name: &str| format!("/var/lib/microshift/certs/etcd-signer/{name}");
    let [cert, key] =
        ["crt", "key"].map(|kind| file(&format!("apiserver-etcd-client/client.{kind}")));
    machine.write_certificates(&file("ca.crt"), None, &[(&cert, &key)]);
    assert_uses_localhost("of MicroShift");
}
