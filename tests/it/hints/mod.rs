//! Every hint of the program, with the state that it is given in, and what following it does.
//!
//! The tables are the text files of this directory. Empty lines separate rows, which run in order, in one directory and
//! on the same servers. Each line of a row begins with a keyword:
//!
//! | keyword | text |
//! | --- | --- |
//! | `state` | describes the state |
//! | `needs` | the oldest version of etcd that has this state, or a program; without it, the row is skipped |
//! | `given` | a shell command that must succeed |
//! | `server` | changes a member, see [`Scene::change_server`] |
//! | `run`, `terminal` | the shell command that prints the hint, with pipes or on a terminal |
//! | `hint` | the hint as in the source code, with `{}` for its variable parts |
//! | `then` | a shell command that follows the hint: it must succeed, and not print the hint again |
//! | `test` | another test that follows the hint; the rest of the row is not run |
//! | `untested` | why no test follows the hint; the rest of the row is not run |
//!
//! In `then`, `again ARGS` repeats the command with more arguments, and `hinted [N]` runs the Nth command that the hint
//! quotes. `$M0`, `$M1` and so on are the endpoints of the members; the first is the default.

mod source;
mod table;

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::time::Duration;
use std::{fs, thread};

use self::table::{Row, Scene};
use crate::repo::files;
use crate::support::certs::{Authority, CertSpec, ClientAuth};
use crate::support::etcd::Cluster;
use crate::support::fake::Member;
use crate::support::permissions::with_file_permissions;
use crate::support::{Etcd, Fake, kubernetes, project, relay};
use crate::tls::proxy::TlsProxy;

fn all_rows() -> Vec<Row> {
    let mut tables = files(&table::directory());
    tables.retain(|file| file.extension().is_some_and(|extension| extension == "txt"));
    tables.iter().flat_map(|file| table::rows(file)).collect()
}

#[test]
fn the_tables_have_exactly_the_hints_of_the_source_code() {
    let lines = all_rows().into_iter().flatten();
    let listed: BTreeSet<_> =
        lines.filter(|(keyword, _)| keyword == "hint").map(|(_, text)| text).collect();
    let hints = source::hints();
    let missing = hints.iter().filter(|(hint, _)| !listed.contains(*hint));
    let missing = missing.map(|(hint, file)| format!("no row for {}: {hint}", file.display()));
    let stale = listed.iter().filter(|hint| !hints.contains_key(*hint));
    let wrong: Vec<_> = missing.chain(stale.map(|hint| format!("not in src/: {hint}"))).collect();
    assert!(wrong.is_empty(), "update the tables in tests/it/hints:\n{}", wrong.join("\n"));
}

#[test]
fn each_row_follows_its_hint_or_says_why_not() {
    let tests = files(&project().join("tests/it"));
    let tests: String = tests.iter().flat_map(fs::read_to_string).collect();
    for row in all_rows() {
        let is_followed = row.iter().any(|(keyword, text)| match keyword.as_str() {
            "test" => tests.contains(&format!("fn {text}()")),
            other => other == "then" || other == "untested",
        });
        assert!(row[0].0 == "state" && is_followed, "{row:?}");
    }
}

#[test]
fn hints_about_arguments_help() {
    Scene::single().run("arguments.txt");
}

#[test]
fn hints_about_keys_and_their_history_help() {
    let (mut scene, other) = (Scene::single(), Etcd::with(&["--initial-cluster-token=other"]));
    scene.set("OTHER", other.endpoint());
    scene.run("keys.txt");
}

#[test]
fn hints_about_imports_help() {
    Scene::single().run("import.txt");
}

#[test]
fn hints_about_files_help() {
    Scene::single().run("files.txt");
}

#[test]
fn hints_about_authentication_help() {
    Scene::single().run("authentication.txt");
}

#[test]
fn hints_about_space_help() {
    Scene::of(Cluster::start(2)).run("space.txt");
}

#[test]
fn hints_about_members_help() {
    let mut scene = Scene::of(Cluster::start(3));
    let (other, nowhere) = (Etcd::start(), Fake::refusing());
    scene.set("OTHER", other.endpoint());
    scene.set("NOWHERE", nowhere.endpoint());
    // Like a proxy, it lists no member with an ID.
    let proxy = Fake::member(Member::default());
    scene.set("PROXY", proxy.endpoint());
    scene.run("members.txt");
}

#[test]
fn hints_about_kubernetes_objects_help() {
    let Some((_folder, snapshot)) = kubernetes() else { return };
    let mut scene = Scene::single();
    scene.set("SNAPSHOT", snapshot.display().to_string());
    scene.run("kubernetes.txt");
}

/// Returns the endpoint of a relay that delays the first response of a connection, or else closes it at that point.
fn late_responses(etcd: SocketAddr, delay: Option<Duration>) -> String {
    const HEADERS: u8 = 1;
    let listener = TcpListener::bind(("127.0.0.1", 0)).expect("could not bind a port");
    let address = listener.local_addr().expect("no local address");
    let forward = move |mut client: TcpStream| -> io::Result<()> {
        let mut server = TcpStream::connect(etcd)?;
        let (mut from_client, mut to_server) = (client.try_clone()?, server.try_clone()?);
        thread::spawn(move || io::copy(&mut from_client, &mut to_server));
        let mut head = [0; 9];
        while server.read_exact(&mut head).is_ok() && head[3] != HEADERS {
            let length = u32::from_be_bytes([0, head[0], head[1], head[2]]);
            client.write_all(&head)?;
            io::copy(&mut (&server).take(length.into()), &mut client)?;
        }
        if let Some(delay) = delay {
            thread::sleep(delay);
            io::copy(&mut head.chain(server), &mut client)?;
        }
        client.shutdown(Shutdown::Both)
    };
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            thread::spawn(move || forward(client));
        }
    });
    format!("http://{address}")
}

#[test]
fn hints_about_connections_help() {
    let mut scene = Scene::single();
    let server = scene.cluster.members[0].address().parse().expect("invalid address");
    relay::at_path(&scene.folder.path().join("socket"), server);
    let fakes = [("WEB", Fake::web()), ("SILENT", Fake::silent())];
    for (name, fake) in &fakes {
        scene.set(name, fake.endpoint());
    }
    scene.set("SLOW", late_responses(server, Some(Duration::from_secs(4))));
    scene.set("CLOSING", late_responses(server, None));
    scene.set("PEER", format!("127.0.0.1:{}", scene.cluster.members[0].peer_port()));
    scene.set("SKEWED", relay::with_date(server, "Thu, 29 Feb 2024 23:59:59 GMT").to_string());
    scene.run("connection.txt");
}

/// A certificate is replaced by connecting to the proxy that has a valid one.
#[test]
fn hints_about_tls_help() {
    let mut scene = Scene::single();
    let ca = Authority::new("ca");
    let old = Authority::valid("old", (2000, 2001));
    let unfit = Authority::with("unfit", |ca| {
        ca.key_usages = vec![rcgen::KeyUsagePurpose::DigitalSignature];
    });
    let spec = CertSpec::default;
    let valid = ca.issue(&spec());
    let expired = ca.issue(&CertSpec { years: (2000, 2001), ..spec() });
    for (name, text) in [
        ("ca.crt", &ca.cert),
        ("old.crt", &old.cert),
        ("unfit.crt", &unfit.cert),
        ("client.crt", &valid.cert),
        ("client.key", &valid.key),
        ("expired.crt", &expired.cert),
        ("expired.key", &expired.key),
    ] {
        fs::write(scene.folder.path().join(name), text).expect("could not write a file");
    }
    for (name, proxy) in [
        ("VALID", TlsProxy::new(&valid)),
        ("MUTUAL", TlsProxy { client_ca: Some(&ca.cert), ..TlsProxy::new(&valid) }),
        ("HTTP1", TlsProxy { alpn: b"http/1.1", ..TlsProxy::new(&valid) }),
        ("EXPIRED", TlsProxy::new(&expired)),
        ("OLD_CA", TlsProxy::new(&old.issue(&spec()))),
        ("UNFIT_CA", TlsProxy::new(&unfit.issue(&spec()))),
        ("FUTURE", TlsProxy::new(&ca.issue(&CertSpec { years: (2098, 2099), ..spec() }))),
        ("NAMELESS", TlsProxy::new(&ca.issue(&CertSpec { names: &[], ..spec() }))),
        ("LOCALHOST", TlsProxy::new(&ca.issue(&CertSpec { names: &["localhost"], ..spec() }))),
        ("FOR_CLIENTS", TlsProxy::new(&ca.issue(&CertSpec { purposes: &[ClientAuth], ..spec() }))),
    ] {
        scene.set(name, format!("https://127.0.0.1:{}", proxy.before(&scene.cluster.members[0])));
    }
    let flag = |name: &str, file| {
        format!("--{name}-file={}", crate::support::certs::fixture(file).display())
    };
    let weak = Etcd::with(&[&flag("cert", "rsa1024.pem"), &flag("key", "rsa1024.key.pem")]);
    scene.set("WEAK", format!("https://{}", weak.address()));
    with_file_permissions(|| scene.run("tls.txt"));
}
