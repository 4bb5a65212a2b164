//! An import writes what it can, and names what it cannot.

use base64_simd::STANDARD;
use rustix::process::Signal;

use super::shell::{MARKER, Shell, has_marker, pair};
use crate::support::relay::observing;
use crate::support::{Etcd, Run};

#[test]
fn missing_keys_are_created_and_differences_are_listed() {
    let shell = Shell::start();
    let object = |uid, mode| {
        format!(
            r#"{{"data":{{"mode":"{mode}"}},"kind":"ConfigMap","apiVersion":"v1","metadata":{{"uid":"{uid}","name":"a"}}}}"#
        )
    };
    let old = object(1, "a");
    shell.write(
        "f",
        [pair("encoded", &old), pair("object", &old), pair("plain", "1"), pair("plain2", "1")]
            .concat(),
    );
    shell.write("object", &old);
    shell.ok("$e kube encode < object | $e put encoded; $e put plain 22");
    shell.etcd.put(b"object", object(2, "b").as_bytes());
    let error = "2 of 4 keys left alone: the cluster has another value";
    shell
        .plan_and_write("$e import f --atomic")
        .assert_fails(7, &format!("{error}: nothing was written (--atomic)"));
    assert_eq!(shell.ok("$e get plain --prefix"), "plain\n22\n");
    let outcome = shell.plan_and_write("$e import f");
    outcome.assert_fails(7, error);
    let list = "\"object\" differs: created again; data.mode, metadata.uid\n\"plain\" differs: 2 bytes instead of 1 byte\n";
    assert!(outcome.said().starts_with(list), "{outcome}");
    assert_eq!(shell.ok("$e get plain --prefix"), "plain\n22\nplain2\n1\n");
    assert!(
        shell
            .run("$e import f -w jsonl")
            .text()
            .contains(r#""difference":"2 bytes instead of 1 byte""#)
    );
    assert!(
        shell
            .ok("$e import f --exclude-key object --exclude-key plain")
            .starts_with("unchanged\t2\t")
    );
}

#[test]
fn a_value_that_was_encrypted_again_is_equal() {
    let shell = Shell::start();
    let mut providers = Vec::new();
    for provider in ["aescbc", "aesgcm"] {
        let row =
            shell.ok(&format!("$e export > f; grep ^{provider}32 $fixtures/kube/encrypted.txt"));
        let row: Vec<&str> = row.split(' ').collect();
        shell.etcd.put(
            b"/registry/secrets/default/s1",
            &STANDARD.decode_to_vec(row[1]).expect("invalid base64"),
        );
        providers.push(
            serde_json::json!({ provider: { "keys": [{ "name": "key1", "secret": row[2] }] } }),
        );
    }
    let config = serde_json::json!({ "kind": "EncryptionConfiguration", "resources": [{ "providers": providers }] });
    shell.write("config", config.to_string());
    shell.refuses("$e import f", 7, "needs its key (--encryption-config)");
    assert!(shell.ok("$e import f --encryption-config config").starts_with("unchanged\t1\t"));
}

#[test]
fn an_atomic_import_is_never_split_or_sent_again_in_part() {
    let shell = Shell::of(Etcd::with(&["--max-txn-ops=2"]));
    shell.write("f", [pair("a", MARKER), pair("b", "1"), pair("c", "1")].concat());
    shell.refuses("$e import f --atomic --yes", 1, "too many operations");
    assert_eq!(shell.pairs(), "");
    let endpoint = shell.etcd.endpoint();
    let relay = observing(shell.address(), move |data| {
        if has_marker(data) {
            Run::ours(["--endpoints", &endpoint, "put", "b", "2"]).outcome().assert_succeeds();
        }
    });
    shell
        .script(&relay.to_string(), "$e import f --exclude c --atomic --yes --command-timeout 1m")
        .outcome()
        .assert_fails(1, "1 of 2 keys were changed meanwhile: nothing was written (--atomic)");
    assert_eq!(shell.ok("$e get '' --prefix"), "b\n2\n");
}

#[test]
fn a_value_above_the_request_limit_is_named_and_the_others_are_written() {
    const ERROR: &str = "1 key not written: larger than the request limit";
    let shell = Shell::of(Etcd::with(&["--max-request-bytes=10000"]));
    for (bytes, flags, is_planned) in
        [(50_000, "", true), (5000, "--max-request-bytes 4000", true), (20_000, "", false)]
    {
        shell
            .write("f", [pair("a", "1"), pair("big", &"v".repeat(bytes)), pair("c", "1")].concat());
        let import = format!("$e import f {flags}");
        shell.refuses(&format!("{import} --atomic --yes"), 1, "large");
        assert_eq!(shell.pairs(), "");
        let outcome = if is_planned {
            shell.plan_and_write(&import)
        } else {
            shell.run(&format!("{import} --yes"))
        };
        outcome.assert_fails(1, ERROR);
        assert!(outcome.said().starts_with("\"big\"\n"), "{outcome}");
        assert_eq!(
            shell.ok("$e import f --exclude-key big; $e del '' --prefix"),
            "unchanged\t2\t2\n2\n"
        );
    }
}

#[test]
fn an_interrupted_import_says_how_far_it_came_and_how_to_continue() {
    let shell = Shell::start();
    shell.write("f", ["a", "b", "c", "d"].map(|key| pair(key, "1")).concat() + &pair("e", MARKER));
    let import = "$e import f --max-txn-ops 1 --yes --command-timeout 1m";
    let end = shell.interrupt(import, Signal::TERM);
    let said =
        "interrupted: at least 4 of 5 keys were written; run the same command again to continue\n";
    assert_eq!((end.status, end.stderr.as_str()), (143, said));
    assert_eq!(shell.ok(import), "create\t1\t14\nunchanged\t4\t4\n");
    // The same `undo` would revert its own write, if that was applied.
    shell.etcd.put(b"e", b"2");
    let end = shell.interrupt("$e undo e --yes --command-timeout 1m", Signal::TERM);
    let (_, flags) = end.stderr.split_once("again with ").expect("no advice");
    shell.ok(&format!("$e undo e --yes {flags}").repeat(2));
    assert_eq!(shell.ok("$e get e -w raw"), MARKER);
}

#[test]
fn only_the_first_denied_key_is_named() {
    let shell = Shell::of(Etcd::with(&["--bcrypt-cost=4"]));
    shell.write("f", (100..200).map(|index| pair(&format!("k/{index}"), "1")).collect::<String>());
    shell.ok("$e role add r; $e role grant-permission r readwrite k/100 k/157; $e user add u:p; $e user grant-role u r
        $e user add root:r; $e user grant-role root root; $e auth enable");
    for permission in ["read", "readwrite"] {
        let outcome = shell.run("$e --user u:p import f --yes");
        outcome.assert_fails(1, "etcdserver: permission denied");
        let said = outcome.said();
        assert!(
            said.contains("\"k/157\"") && !said.contains("k/156") && !said.contains("k/158"),
            "{outcome}"
        );
        assert!(said.contains("role grant-permission"), "{outcome}");
        shell.ok(&format!("$e --user root:r role grant-permission r {permission} k/157 k/200"));
    }
    assert_eq!(shell.ok("$e --user u:p import f --yes"), "create\t100\t100\n");
}

#[test]
fn the_command_in_the_help_of_del_restores_keys_with_leases() {
    let shell = Shell::start();
    shell.etcd.grant(77, 3000);
    shell.ok("$e put a/1 1; $e put a/2 2 --lease 4d; $e del a/ --prefix --backup-to FILE");
    let help = shell.ok("$e del --help").replace('\n', " ");
    let command =
        help.split('`').find_map(|text| text.strip_prefix("etcdctl import")).expect("no command");
    shell.ok(&format!("$e import {command} --yes"));
    assert_eq!(shell.ok("$e get a/ --prefix"), "a/1\n1\na/2\n2\n");
}
