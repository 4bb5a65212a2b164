//! The scripts behind `make demo`, in a temporary copy of the project.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::time::Duration;

use crate::support::certs::Folder;
use crate::support::live::Live;
use crate::support::{Outcome, Run, on_path, project, servers, skip_without};

/// A directory with the scripts and fixtures of the project. Its demo is stopped on drop.
struct Checkout(Folder);

impl Checkout {
    fn new() -> Self {
        let folder = Folder::new();
        for name in ["scripts", "bin"] {
            fs::create_dir(folder.path(name)).expect("could not create a directory");
        }
        for name in ["scripts/demo", "scripts/dependencies", "tests"] {
            symlink(project().join(name), folder.path(name)).expect("could not create a link");
        }
        Self(folder)
    }

    fn demo(&self, args: &[&str]) -> Outcome {
        Run::program(&self.0.path("scripts/demo"), args)
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("CLIENT", env!("CARGO_BIN_EXE_etcdctl"))
            .env("ETCD", servers::default_binary().expect("no etcd"))
            .deadline(Duration::from_secs(120))
            .outcome()
    }

    fn fake(&self, name: &str, script: &str) {
        let path = self.0.write(&format!("bin/{name}"), format!("#!/bin/sh\n{script}\n"));
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("could not set a mode");
    }
}

impl Drop for Checkout {
    fn drop(&mut self) {
        self.demo(&["stop"]);
    }
}

#[test]
fn the_demo_fits_on_a_screen_and_leaves_a_server_until_it_is_stopped() {
    if on_path("xz").is_none() {
        return skip_without("xz");
    }
    let checkout = Checkout::new();
    let text = checkout.demo(&[]).assert_succeeds().text();
    assert!(text.lines().count() < 50 && text.ends_with("make demo-stop\n"), "{text}");
    let endpoint =
        text.split(' ').find_map(|word| word.strip_prefix("ETCDCTL_ENDPOINTS=")).unwrap();
    Run::ours(["--endpoints", endpoint, "get", "/registry/pods/", "--prefix", "--count-only"])
        .outcome()
        .assert_prints("95\n");
    let server = fs::read_to_string(checkout.0.path("target/demo/pid")).unwrap();
    let runs = || Path::new("/proc").join(server.trim()).join("exe").exists();
    assert!(runs());
    checkout.demo(&["stop"]).assert_prints("");
    assert!(!runs() && !checkout.0.path("target/demo").exists());
}

#[test]
fn stopping_the_demo_spares_another_process_with_the_id_of_its_server() {
    let checkout = Checkout::new();
    let mut other =
        Live::start(Run::program(Path::new("/bin/sh"), ["-c", "echo $$; exec /bin/sleep 600"]));
    fs::create_dir_all(checkout.0.path("target/demo")).unwrap();
    checkout.0.write("target/demo/pid", other.wait_for_lines(1));
    checkout.demo(&["stop"]).assert_prints("");
    assert!(other.lives());
}

#[test]
fn the_package_of_etcd_is_unpacked_once_and_never_installed() {
    let checkout = Checkout::new();
    for name in ["chmod", "dirname", "ls", "mkdir", "mv", "rm"] {
        symlink(on_path(name).unwrap(), checkout.0.path("bin").join(name)).unwrap();
    }
    checkout.fake("id", "echo 0");
    checkout.fake("apt-get", r#"echo "apt-get $*"; [ "$1" != download ] || : >etcd.deb"#);
    checkout.fake("dpkg-deb", "mkdir -p $3/usr/bin; cd $3/usr/bin; : >etcd; chmod +x etcd");
    let calls = || {
        let run = Run::program(&checkout.0.path("scripts/dependencies"), ["demo", "test"]);
        let said = run.env("PATH", checkout.0.path("bin")).outcome().assert_succeeds().said();
        let calls =
            said.lines().filter(|line| line.starts_with("apt-get") && line.contains("etcd"));
        calls.collect::<String>()
    };
    assert_eq!(calls(), "apt-get download -q etcd-server");
    assert_eq!(calls(), "");
    fs::remove_dir_all(checkout.0.path("target/etcd-server")).unwrap();
    checkout.fake("etcd", "");
    assert_eq!(calls(), "", "an installed server is left alone");
}
