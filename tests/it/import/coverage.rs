//! Files record what they have, and `--delete` relies on nothing else.

use serde_json::{Value, json};

use super::shell::Shell;

#[test]
fn the_first_line_of_an_export_records_its_selection_and_origin() {
    let shell = Shell::start();
    let first_line = |script: &str| -> Value {
        serde_json::from_str(shell.ok(script).lines().next().expect("no output"))
            .expect("invalid JSON")
    };
    let header = first_line("$e put a/1 1 -w jsonl")["header"].take();
    let head = first_line("$e export a/ --exclude a/x --exclude-key a/y -n shop --limit 5");
    let selection = json!({
        "prefix": "a/", "namespace": "shop", "exclude": ["a/x"], "exclude_keys": ["a/y"], "limit": 5, "keys_only": false,
    });
    assert_eq!((&head["selection"], &head["complete"]), (&selection, &json!(false)));
    assert!(
        head["time"].as_str().is_some_and(|time| humantime::parse_rfc3339(time).is_ok()),
        "{head}"
    );
    let of_snapshot = "$e snapshot save a.db >&2; $e export --snapshot a.db";
    for head in [head, first_line(of_snapshot)] {
        for name in ["cluster_id", "member_id", "revision"] {
            assert_eq!(head[name], header[name], "{name}");
        }
    }
}

#[test]
fn exports_of_every_version_are_imported() {
    let shell = Shell::start();
    for version in [1, 2] {
        shell.ok(&format!(
            "$e del a/ --prefix; $e import $fixtures/exports/{version}.jsonl --leases grant --yes"
        ));
        let values = shell.run("$e get a/ --prefix").stdout;
        assert_eq!(values, b"a/binary\n\xff\0\na/empty\n\na/leased\n1\na/text\n\"\xc3\xa9\"\r\n\n");
    }
    shell.etcd.put(b"a/new", b"1");
    shell.refuses(
        "$e import $fixtures/exports/1.jsonl --prefix a/ --delete --yes",
        1,
        "--assume-complete",
    );
    assert!(
        shell
            .ok("$e import $fixtures/exports/2.jsonl --prefix a/ --delete --yes")
            .starts_with("delete\t1\t")
    );
    shell.refuses(
        "echo '{\"etcdctl_export\":3}' | $e import -",
        1,
        "unknown version of the format",
    );
}

#[test]
fn keys_are_not_deleted_because_a_file_left_them_out() {
    let shell = Shell::start();
    shell.ok("for key in /a/1 /a/2 /b/1 /registry/pods/shop/a; do $e put $key 1; done");
    let before = shell.pairs();
    for (write, why) in [
        ("$e get / --prefix --limit 1 -w json > f", "reports more keys than it has"),
        ("$e get / --prefix --limit 1 -w fields > f", "reports more keys than it has"),
        ("$e export | sed -n 1,2p > f", "it is truncated"),
        ("$e export --limit 1 > f", "with --limit 1"),
        ("$e export --exclude /b > f", "with --exclude \"/b\""),
        ("$e export --exclude-key /a/2 > f", "with --exclude-key \"/a/2\""),
        ("$e export /a/ > f", "only the prefix \"/a/\""),
        ("$e export -n shop > f", "only the namespace shop"),
        ("$e export /a/ > g; $e export --snapshot g > f", "only some of them"),
        ("$e del /a/1 --backup-to f; $e put /a/1 1", "only the key \"/a/1\""),
        (
            "$e export > g; $e put /a/1 2; $e import g --overwrite --yes --backup-to f",
            "only some of them",
        ),
    ] {
        shell.ok(write);
        shell.refuses("$e import f --prefix / --delete --partial --assume-complete --yes", 1, why);
    }
    shell.ok("$e export --rev 2 > f");
    shell.refuses("$e import f --prefix /b/ --delete --yes", 7, "the selection is empty");
    assert_eq!(shell.pairs(), before);
}

#[test]
fn keys_are_deleted_if_the_file_or_the_user_states_that_it_is_complete() {
    let shell = Shell::start();
    shell.etcd.put(b"/registry/pods/shop/a", b"1");
    for (write, selection, is_recorded) in [
        ("$e snapshot save f", "--prefix /", true),
        ("$e export / --exclude /x > f", "--prefix /registry/", true),
        (
            "$e export --exclude /x --exclude-key /y > f",
            "--prefix / --exclude /x --exclude /y",
            true,
        ),
        ("$e export -n shop > f", "-n shop", true),
        ("$e export /registry/ > f", "-n shop --prefix /registry/", true),
        ("$e export -n shop > f", "--prefix /registry/pods/shop/", true),
        ("$e get / --prefix -w json > f", "--prefix /", false),
        ("$e get / --prefix -w jsonl > f", "--prefix /", false),
        ("mv f g; $e export --snapshot g > f", "--prefix /", false),
        ("$e snapshot save g; $e export --snapshot g --exclude /x --db f", "--prefix /", false),
    ] {
        shell.ok(write);
        shell.etcd.put(b"/registry/pods/shop/b", b"1");
        let mut import = format!("$e import f {selection} --delete --yes");
        if !is_recorded {
            shell.refuses(&import, 1, "pass --assume-complete");
            import += " --assume-complete";
        }
        assert_eq!(shell.ok(&import), "delete\t1\t1\nunchanged\t1\t1\n", "{write}");
    }
}

#[test]
fn a_lease_in_the_file_or_in_the_cluster_protects_its_key() {
    let shell = Shell::start();
    shell.etcd.grant(77, 3000);
    shell.ok(
        "$e put a/file 1 --lease 4d; $e export > f; $e put a/file 2; $e put a/cluster 1 --lease 4d",
    );
    let before = shell.pairs();
    for command in
        ["$e import f --prefix a/ --overwrite --delete", "$e undo a/ --prefix --to-rev 3 --delete"]
    {
        let outcome = shell.plan_and_write(command).assert_succeeds();
        assert!(
            outcome.text().contains("keep\t1\t1\n") && outcome.said().contains("1 key not deleted"),
            "{outcome}"
        );
    }
    shell
        .plan_and_write("$e undo a/cluster")
        .assert_fails(1, "1 of 1 key not deleted: attached to a lease");
    assert_eq!(shell.pairs(), before);
}

#[test]
fn a_misspelled_selection_is_an_error() {
    let shell = Shell::start();
    shell.ok("$e put /registry/pods/shop/a 1; $e export > f");
    for selection in ["--prefix /regsitry/", "-n shpo"] {
        shell
            .plan_and_write(&format!("$e import f {selection}"))
            .assert_fails(7, "the selection is empty: f has no such keys");
    }
    shell
        .plan_and_write("$e undo /regsitry/ --prefix --to-rev 2")
        .assert_fails(7, "the selection is empty: the cluster has no such keys at revision 2");
}
