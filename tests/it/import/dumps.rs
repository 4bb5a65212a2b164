//! Every output is imported with the same bytes, or is refused.

use serde_json::Value;

use super::shell::{Shell, pair};
use crate::support::live::Live;

/// Values that JSON, base64 or lines of text could change.
const ODD: [&[u8]; 10] = [
    b"",
    b"2",
    b"\"2\"",
    b"null",
    b"12345678901234567890123",
    b"[0.12345678901234567890123]",
    b"{\"base64\":\"YQ==\"}",
    b"YWJj",
    b"\xff\0\r\n\\\"}]",
    "\u{feff}é\u{1f980}\u{2028}\u{7f} ".as_bytes(),
];

fn with_odd_values() -> Shell {
    let shell = Shell::start();
    for (name, value) in (b'0'..).zip(ODD) {
        shell.etcd.put(&[b"k/", &[name][..], value].concat(), value);
    }
    shell
}

/// Imports the file `f` into the emptied cluster, and asserts that this restores `expected`.
#[track_caller]
fn assert_restores(shell: &Shell, flags: &str, expected: &str, context: &str) {
    let outcome = shell.run(&format!("$e del '' --prefix; $e import f --yes {flags}"));
    assert!(outcome.status == 0 && shell.pairs() == expected, "{context}: {outcome}");
}

#[test]
fn the_output_of_every_command_and_format_is_restored_exactly_or_refused() {
    let shell = with_odd_values();
    let expected = shell.pairs();
    for (command, restored) in [
        ("$e history k/ --prefix --rev 2..11", "jsonl"),
        ("$e get k/ --prefix", "json jsonl fields"),
        ("$e get k/ --prefix --hex", "json jsonl fields"),
        ("$e get k/ --prefix --keys-only", ""),
        ("$e get k/ --prefix --count-only", ""),
        ("printf '\\nget k/ --prefix\\n\\n\\n' | $e txn", ""),
        ("$e ls -lR", ""),
        ("$e top", ""),
        ("$e grep 2", ""),
        ("$e diff --rev 1 --patch", ""),
        ("$e del k/ --prefix --dry-run", ""),
        ("$e del k/ --prefix --prev-kv", "json jsonl fields"),
    ] {
        for format in ["json", "jsonl", "fields", "yaml"] {
            let write = format!("{command} -w {format} > f || test -s f");
            shell.ok(&write);
            if restored.split(' ').any(|name| name == format) {
                assert_restores(&shell, "", &expected, &write);
            } else {
                let outcome = shell.run("$e import f --overwrite --yes");
                assert!(outcome.status != 0 && outcome.stdout.is_empty(), "{write}: {outcome}");
            }
        }
    }
    for (format, end, refusal) in [
        ("jsonl", "\"mod_revision\":11", None),
        ("json", "CancelReason", Some("the output of watch -w json")),
        ("fields", "\"Lease\"", Some("the field \"Type\"")),
    ] {
        let watch = format!("exec $e watch k/ --prefix --rev 2 -w {format}");
        let mut watch = Live::start(shell.script(&shell.etcd.endpoint(), &watch));
        let text = watch.wait_until(|text| text.contains(end) && text.ends_with('\n'));
        shell.write("f", text.split_inclusive('\n').take(ODD.len()).collect::<String>());
        match refusal {
            Some(why) => shell.refuses("$e import f --yes", 1, why),
            None => assert_restores(&shell, "", &expected, format),
        }
    }
    // Line by line, because a single decoded value makes the whole file unusable.
    for line in shell.ok("$e get k/ --prefix --decode -w jsonl").lines() {
        shell.write("f", line);
        let outcome = shell.run("$e import f --encoding text");
        assert!(
            outcome.text().starts_with("unchanged") || outcome.said().contains("decoded values"),
            "{line}: {outcome}"
        );
    }
    // Key and value are valid base64.
    for format in ["json", "jsonl"] {
        shell.ok(&format!(
            "$e put test true; $e put test 2 --prev-kv -w {format} | $e import - --overwrite --yes"
        ));
        assert_eq!(shell.ok("$e get test"), "test\ntrue\n");
    }
}

#[test]
fn files_that_cannot_be_imported_are_named() {
    let shell = Shell::start();
    shell.ok("$e put a 1; $e put b 1; $e del b");
    for (write, what) in [
        ("$e get a", "-w simple"),
        ("$e get a -w yaml", "-w yaml"),
        ("$e get a -w table", "-w table"),
        ("$e get a -w protobuf", "-w protobuf"),
        ("$e history a -w json", "a listing"),
        ("$e history b -w jsonl", "line 1: a deletion cannot be imported"),
        ("$e member list -w json", "other JSON"),
        ("$e get a -w fields | sed -n 1,9p", "f is truncated in line 9"),
        ("$e export | sed 1d", "the last line of an export without the first"),
        ("$e export | sed '$d'; $e export", "f is truncated after line 2"),
        ("$e export | sed '2s/\"}/}/'", "f, line 2: control character"),
        ("echo '{\"apiVersion\":\"v1\",\"items\":[]}'", "a Kubernetes object"),
    ] {
        shell.ok(&format!("({write}) > f"));
        shell.refuses("$e import f --yes", 1, what);
    }
}

#[test]
fn omitted_values_are_only_empty_if_the_user_says_so() {
    let shell = Shell::start();
    for format in ["json", "fields"] {
        shell.ok(&format!("$e put a 1; $e get a --keys-only -w {format} > f"));
        shell.refuses(
            "$e import f --overwrite --yes",
            1,
            "with --keys-only, or they are all empty",
        );
        assert_eq!(shell.ok("$e get a"), "a\n1\n");
        shell.ok("$e import f --overwrite --yes --empty-values");
        assert_eq!(shell.ok("$e get a"), "a\n\n");
    }
}

#[test]
fn pairs_that_may_be_base64_or_text_need_a_flag() {
    const BOTH: &str = "base64, as in the kvs of get -w json, or text, as in get -w jsonl";
    let shell = Shell::start();
    shell.ok("$e put /app/1 one; $e put /app/2 ''");
    let expected = shell.pairs();
    let response: Value =
        serde_json::from_str(&shell.ok("$e get / --prefix -w json")).expect("invalid JSON");
    let kvs = &response["kvs"];
    for text in [format!("{}\n{}\n", kvs[0], kvs[1]), format!("{kvs:#}")] {
        shell.write("f", &text);
        shell.refuses("$e import f --yes", 1, BOTH);
        assert_restores(&shell, "--encoding base64", &expected, &text);
    }
    for text in
        [pair("a", "1") + &kvs[0].to_string(), pair("L2FwcC8x", "decoded"), pair("test", "true")]
    {
        shell.write("f", text);
        shell.refuses("$e import f --yes", 1, BOTH);
    }
    shell.ok("$e import f --encoding text --yes");
    assert_eq!(shell.ok("$e get test"), "test\ntrue\n");
}

#[test]
fn files_are_read_as_editors_shells_and_jq_save_them() {
    let shell = with_odd_values();
    shell.etcd.grant(-77, 3000);
    shell.ok("$e put k/leased 1 --lease=-4d");
    let expected = shell.pairs();
    let get = |format| format!("$e get k/ --prefix -w {format}");
    for text in ["$e export --leases".to_owned(), get("json"), get("jsonl"), get("fields")]
        .map(|line| shell.ok(&line))
    {
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let mut forms: Vec<(&str, Vec<u8>)> = vec![
            ("CR LF", text.replace('\n', "\r\n").into()),
            ("byte-order mark", format!("\u{feff}{text}").into()),
            ("UTF-16LE", windows.encode_utf16().flat_map(u16::to_le_bytes).collect()),
            ("UTF-16BE", windows.encode_utf16().flat_map(u16::to_be_bytes).collect()),
        ];
        if text.starts_with('{') {
            let pretty = |line| {
                let mut value: Value = serde_json::from_str(line).expect("invalid JSON");
                value.sort_all_objects();
                format!("{value:#}\n").replace('é', "\\u00e9")
            };
            forms.push(("jq -aS", text.lines().map(pretty).collect::<String>().into()));
            let mut lines: Vec<&str> = text.lines().collect();
            if let [_, between @ .., _] = lines.as_mut_slice() {
                between.reverse();
            }
            forms.push(("reordered lines", lines.join("\n").into()));
        }
        for (form, bytes) in forms {
            shell.write("f", bytes);
            assert_restores(&shell, "--leases detach", &expected, &format!("{form} of {text}"));
        }
    }
    shell.refuses("$e export | sed '2{h;d};3G;s/null/none/' | $e import -", 1, "was modified");
    shell.ok("$e export | gzip > f");
    for import in ["$e import f", "$e import - < f", "bash -c \"$e import <(gunzip < f)\""] {
        assert!(shell.ok(import).starts_with("unchanged\t11\t"), "{import}");
    }
}

#[test]
fn of_several_values_of_a_key_the_newest_is_taken() {
    let shell = Shell::start();
    shell.ok("$e put a old; $e put b 1; $e export > old; $e put a new; $e export > new");
    for write in ["cat old new", "cat new old new old", "$e history '' --prefix -w jsonl"] {
        assert_eq!(
            shell.ok(&format!("{write} > f; $e get '' --prefix --snapshot f")),
            "a\nnew\nb\n1\n"
        );
    }
    let response = |id, value| {
        format!(
            r#"{{"header":{{"cluster_id":{id}}},"kvs":[{{"key":"YQ==","mod_revision":{id},"value":"{value}"}}]}}"#
        )
    };
    for text in [pair("a", "1") + &pair("a", "2"), response(1, "MQ==") + &response(2, "Mg==")] {
        shell.write("f", text);
        shell.refuses("$e import f --overwrite --yes", 1, "f has different values for \"a\"");
    }
}
