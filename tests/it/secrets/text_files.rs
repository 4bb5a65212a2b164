//! Text files as editors and PowerShell save them, and as they are copied from web pages.

use std::fs;

use super::{assert_no_secrets, start_with_auth};
use crate::support::certs::Folder;
use crate::support::live::line;
use crate::support::{Run, words};

const OBJECT: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\ndata:\n  text: |\n    grün\n    ```\n    \t\u{a0}b\n";
const KEY: &str = "MDEyMzQ1Njc4OWFiY2RlZg==";

fn encryption_config() -> String {
    format!(
        "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n  - providers:\n    - aescbc:\n        keys:\n        - name: k\n          secret: {KEY}\n"
    )
}

/// Returns a text with both line ends, with and without a byte-order mark, in UTF-8 and both kinds of UTF-16.
fn forms(text: &str) -> impl Iterator<Item = Vec<u8>> {
    let ends = [text.to_owned(), text.replace('\n', "\r\n")];
    ends.into_iter().flat_map(|text| [format!("\u{feff}{text}"), text]).flat_map(|text| {
        let utf16 = |order: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(order).collect();
        [utf16(u16::to_le_bytes), utf16(u16::to_be_bytes), text.into_bytes()]
    })
}

#[test]
fn every_form_of_a_text_file_gives_the_same_result() {
    let (etcd, folder) = (start_with_auth(), Folder::new());
    fs::create_dir(folder.path("etcdctl")).unwrap();
    let json = "{\"apiVersion\":\"v1\",\"kind\":\"Secret\"}\n";
    folder.write("plain", json);
    // The same object, encrypted with `KEY`.
    folder.write("encrypted", "azhzOmVuYzphZXNjYmM6djE6azowMTIzNDU2Nzg5YWJjZGVmJrxtJA99QcrOpxLPWoOzMAM6JMhF6PYJCECx4K7vIzaUNP8zuxvg99PliwTYQezH");
    for (command, file, text, expected) in [
        ("kube encode f", "f", OBJECT, "grün\n```\n\t\u{a0}b\n"),
        ("kube decode f", "f", json, "kind: Secret"),
        ("kube decode encrypted --encryption-config f", "f", &encryption_config(), "kind: Secret"),
        (
            "kube decode plain --kms-dek-file f",
            "f",
            &format!("# keys\n{:032}\n", 0),
            "kind: Secret",
        ),
        ("user list --user root --password-file f", "f", "swordfish\nrest\n", "root"),
        (
            "txn --user root:swordfish -f f",
            "f",
            "version(\"b\") = \"0\"\n\nput a grün\nget a\n",
            "a\ngrün\n",
        ),
        ("context show a", "etcdctl/contexts.toml", "[a]\nuser = 'grün'\n", "grün"),
        ("context use a", "etcdctl/contexts.toml", "[a]\nuser = 'grün'\n", ""),
    ] {
        let run = |bytes: &[u8]| {
            folder.write(file, bytes);
            let run = Run::ours(line(&etcd, command)).env("XDG_CONFIG_HOME", folder.path(""));
            run.inside(&folder.path("")).outcome().assert_succeeds()
        };
        let plain = run(text.as_bytes());
        assert!(plain.text().contains(expected), "{plain}");
        for form in forms(text) {
            assert_eq!(run(&form), plain, "{}", form.escape_ascii());
        }
    }
}

#[test]
fn errors_about_pasted_yaml_name_the_line_and_the_cause() {
    for (command, text) in
        [("kube encode", OBJECT), ("kube decode --encryption-config -", &encryption_config())]
    {
        let replaced = |from, to| text.replacen(from, to, 1).into_bytes();
        for (bytes, cause) in [
            (replaced("\n  ", "\n\t"), "line 4 is indented with a tab"),
            (replaced("\n  ", "\n\u{a0} "), "line 4 is indented with a no-break space"),
            (replaced("kind: ", "kind:\u{a0}"), "line 2 has a no-break space"),
            (format!("```yaml\n{text}```\n").into_bytes(), "line 1 is a Markdown code fence"),
            ([b"\n# gr\xfcn\n", text.as_bytes()].concat(), "line 2 is not valid UTF-8"),
            (b"\xff\xfe\0\0a\0\0\0".to_vec(), "line 1: the text begins as UTF-16, but"),
        ] {
            let outcome = Run::ours(words(command)).stdin(&bytes).outcome();
            assert!(outcome.status == 1 && outcome.said().contains(cause), "{cause}\n{outcome}");
            assert_no_secrets(&outcome, &[KEY]);
        }
    }
}
