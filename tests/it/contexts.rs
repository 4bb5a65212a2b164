//! Contexts, which are named sets of flags: their file, their precedence, and where their credentials are sent.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use crate::causes::start_requiring_client_certificate;
use crate::support::certs::{Authority, CertSpec, Folder};
use crate::support::fake::Kv;
use crate::support::{Etcd, Fake, Outcome, Run, relay, words};

/// A user with a configuration directory.
struct User {
    config: Folder,
}

impl User {
    fn new() -> Self {
        Self { config: Folder::new() }
    }

    fn run(&self, line: &str) -> Run {
        Run::ours(words(line)).env("XDG_CONFIG_HOME", self.config.path(""))
    }

    fn file(&self) -> PathBuf {
        self.config.path("etcdctl/contexts.toml")
    }

    fn text(&self) -> String {
        fs::read_to_string(self.file()).expect("could not read the contexts file")
    }

    /// Replaces the contexts file.
    fn write_file(&self, text: &str) {
        fs::create_dir_all(self.config.path("etcdctl")).expect("could not create a directory");
        fs::write(self.file(), text).expect("could not write a file");
    }

    #[track_caller]
    fn succeeds(&self, line: &str) {
        self.run(line).outcome().assert_prints("");
    }

    #[track_caller]
    fn fails(&self, line: &str, words: &str) -> Outcome {
        let outcome = self.run(line).outcome();
        outcome.assert_fails(128, words);
        outcome
    }
}

#[test]
fn contexts_can_be_set_listed_shown_used_and_removed() {
    let user = User::new();
    user.run("context list").outcome().assert_prints("");
    user.succeeds("context set lab --endpoints http://a:1,http://b:1 --dial-timeout 1s");
    user.succeeds(
        "context set prod --endpoints https://c:1 --cacert /etc/ca.crt --insecure-transport=false",
    );
    user.run("context list").outcome().assert_prints("  lab\n  prod\n");
    user.succeeds("context use prod");
    user.run("context list").outcome().assert_prints("  lab\n* prod\n");
    let lab = "endpoints = \"http://a:1,http://b:1\"\ndial-timeout = \"1s\"\n";
    user.run("context show lab").outcome().assert_prints(lab);
    let prod =
        "endpoints = \"https://c:1\"\ncacert = \"/etc/ca.crt\"\ninsecure-transport = \"false\"\n";
    user.run("context show").outcome().assert_prints(prod);
    // Other flags of the context are unchanged.
    user.succeeds("context set lab --dial-timeout 3s");
    user.run("context show lab").outcome().assert_prints(&lab.replace("1s", "3s"));
    user.succeeds("context remove prod");
    user.run("context list").outcome().assert_prints("  lab\n");
    user.fails("context show", "there is no current context");
    let mode =
        fs::metadata(user.file()).expect("could not read the file mode").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let files =
        fs::read_dir(user.config.path("etcdctl")).expect("could not list a directory").count();
    assert_eq!(files, 1, "there are other files next to the contexts file");
}

#[test]
fn editing_keeps_comments_and_symbolic_links() {
    let user = User::new();
    let real =
        user.config.write("elsewhere.toml", "# mine\n\n[lab] # near\nendpoints = ['a:1'] # one\n");
    fs::create_dir_all(user.config.path("etcdctl")).expect("could not create a directory");
    std::os::unix::fs::symlink(&real, user.file()).expect("could not create a symbolic link");
    user.succeeds("context use lab");
    user.succeeds("context set lab --endpoints b:1 --endpoints c:1");
    let text = "# mine\ncurrent = \"lab\"\n\n[lab] # near\nendpoints = \"b:1,c:1\" # one\n";
    assert_eq!(
        (user.text().as_str(), fs::read_to_string(&real).expect("could not read a file").as_str()),
        (text, text)
    );
    assert!(fs::symlink_metadata(user.file()).expect("could not read the file type").is_symlink());
}

#[test]
fn context_name_current_is_reserved() {
    let user = User::new();
    let set = user.run("context set current --endpoints a:1").outcome();
    set.assert_fails(128, "a context cannot have the name \"current\"");
}

#[test]
fn flags_override_variables_which_override_contexts() {
    let user = User::new();
    let [flag, variable, context] = ["flag", "variable", "context"].map(|name| {
        let etcd = Etcd::start();
        etcd.put(b"who", name.as_bytes());
        etcd
    });
    let source = |run: Run| run.outcome().text().lines().nth(1).unwrap_or_default().to_owned();
    user.succeeds(&format!("context set one --endpoints {}", context.endpoint()));
    // The context exists, but is not the current one.
    let get_who = |line: &str| user.run(&format!("get who {line}"));
    assert_eq!(source(get_who("--context one")), "context");
    assert_eq!(source(get_who("").env("ETCDCTL_CONTEXT", "one")), "context");
    user.succeeds("context use one");
    assert_eq!(source(get_who("")), "context");
    let with_variable = || get_who("").env("ETCDCTL_ENDPOINTS", variable.endpoint());
    assert_eq!(source(with_variable()), "variable");
    let with_flag = get_who(&format!("--endpoints {}", flag.endpoint()))
        .env("ETCDCTL_ENDPOINTS", variable.endpoint());
    assert_eq!(source(with_flag), "flag");
    // Discovery is skipped if the context has endpoints.
    let outcome = get_who("").env("ETCDCTL_DISCOVERY", "").outcome();
    outcome.assert_prints("who\ncontext\n");
    // Without XDG_CONFIG_HOME, the file is in $HOME/.config.
    let home = Folder::new();
    fs::create_dir_all(home.path(".config/etcdctl")).expect("could not create a directory");
    fs::copy(user.file(), home.path(".config/etcdctl/contexts.toml"))
        .expect("could not copy a file");
    assert_eq!(source(Run::ours(["get", "who"]).env("HOME", home.path(""))), "context");
}

#[test]
fn relative_paths_in_a_context_are_relative_to_its_file() {
    let authority = Authority::new("etcd-ca");
    let user = User::new();
    let (cert, key) = user.config.pair("server", &authority.issue(&CertSpec::default()));
    fs::create_dir_all(user.config.path("etcdctl")).expect("could not create a directory");
    user.config.write("etcdctl/ca.crt", &authority.cert);
    let flags =
        [format!("--cert-file={}", cert.display()), format!("--key-file={}", key.display())];
    let etcd = Etcd::with(&flags.each_ref().map(String::as_str));
    user.write_file(&format!("[tls]\nendpoints = \"{}\"\ncacert = \"ca.crt\"\n", etcd.address()));
    let outcome = user.run("put key value --context tls").outcome();
    outcome.assert_prints("OK\n");
    // A path in a flag is relative to the working directory.
    user.run("context set here --cacert etcdctl/ca.crt")
        .inside(&user.config.path(""))
        .outcome()
        .assert_prints("");
    let here = format!("cacert = \"{}\"", user.config.path("etcdctl/ca.crt").display());
    assert!(user.text().contains(&here), "{}", user.text());
}

/// Starts a server with authentication.
fn start_with_authentication() -> Etcd {
    let etcd = Etcd::with(&["--bcrypt-cost=4"]);
    etcd.put(b"key", b"value");
    for line in [
        "user add root:root-secret",
        "user grant-role root root",
        "user add other:other-secret",
        "auth enable",
    ] {
        let outcome =
            Run::ours(["--endpoints", &etcd.endpoint()].into_iter().chain(words(line))).outcome();
        assert_eq!(outcome.status, 0, "{outcome}");
    }
    etcd
}

#[test]
fn passwords_can_be_read_from_a_file_or_a_command() {
    let etcd = start_with_authentication();
    let user = User::new();
    let secret = user.config.write("secret", "root-secret\nnot this\n");
    let endpoints = format!("endpoints = \"{}\"\n", etcd.endpoint());
    user.write_file(&format!(
        "current = 'file'\n[file]\n{endpoints}user = 'root'\npassword-file = '{0}'\n[program]\n{endpoints}user = 'root'\n\
         [inline]\n{endpoints}user = 'root:root-secret'\n",
        secret.display()
    ));
    user.run("context set program").outcome().assert_fails(128, "no flags to store");
    let command = format!("cat '{}'", secret.display());
    let set = Run::ours(["context", "set", "program", "--password-command", &command]);
    set.env("XDG_CONFIG_HOME", user.config.path(""))
        .env("PATH", "/usr/bin:/bin")
        .outcome()
        .assert_prints("");
    let get =
        |line: &str| user.run(&format!("get key {line}")).env("PATH", "/usr/bin:/bin").outcome();
    for context in ["file", "program", "inline"] {
        get(&format!("--context {context}")).assert_prints("key\nvalue\n");
    }
    // The password of the context is not used for another user.
    let other = get("--user other --password other-secret");
    other.assert_fails(1, "etcdserver: permission denied");
    // The flag overrides the password of the context.
    let wrong = get("--password wrong --context program");
    wrong.assert_fails(2, "etcdserver: authentication failed, invalid user ID or password");
    // Password commands that fail.
    user.write_file(&format!("[bad]\n{endpoints}user = 'root'\npassword-command = 'false now'\n[none]\n{endpoints}user = 'root'\npassword-command = 'no-such-program'\n"));
    get("--context bad").assert_fails(128, "the password command failed: exit status 1");
    let outcome = get("--context none");
    outcome.assert_fails(128, "the password command failed: exec: \"no-such-program\": executable file not found in $PATH");
}

/// Runs a command through a relay, whose address replaces `LISTENER`, and returns the bytes that were sent there.
fn sent(user: &User, etcd: &Etcd, line: &str, variables: &[(&str, &str)]) -> (Outcome, Vec<u8>) {
    let (address, recorded) =
        relay::recording(etcd.address().parse().expect("the server has a valid address"));
    let address = address.to_string();
    let run = user.run(&line.replace("LISTENER", &address)).env("PATH", "/usr/bin:/bin");
    let run = variables
        .iter()
        .fold(run, |run, (name, value)| run.env(name, value.replace("LISTENER", &address)));
    let outcome = run.outcome();
    let sent = recorded.lock().expect("the relay panicked").clone();
    (outcome, sent)
}

fn contains(sent: &[u8], text: &str) -> bool {
    sent.windows(text.len()).any(|window| window == text.as_bytes())
}

#[test]
fn credentials_of_a_context_are_sent_to_its_own_endpoints_only() {
    let etcd = start_with_authentication();
    let user = User::new();
    let secret = user.config.write("secret", "root-secret\n");
    let marker = user.config.path("ran");
    let program =
        user.config.write("program", format!("touch {}\necho root-secret\n", marker.display()));
    let endpoints = format!("endpoints = '{}'\n", etcd.endpoint());
    for login in [
        "user = 'root:root-secret'\n".to_owned(),
        "user = 'root'\npassword = 'root-secret'\n".to_owned(),
        format!("user = 'root'\npassword-file = '{}'\n", secret.display()),
        format!("user = 'root'\npassword-command = 'sh {}'\n", program.display()),
    ] {
        user.write_file(&format!("current = 'prod'\n[prod]\n{endpoints}{login}"));
        let elsewhere = [("ETCDCTL_ENDPOINTS", "LISTENER")];
        for (line, variables) in [
            ("get key --endpoints LISTENER", &[][..]),
            ("get key", &elsewhere),
            ("get key --endpoints LISTENER", &[("ETCDCTL_CONTEXT", "prod")]),
            // The variable may have been set long ago, so the flag does not confirm it.
            ("get key --context prod", &elsewhere),
            ("endpoint health --endpoints LISTENER", &[]),
            ("snapshot save s.db --endpoints LISTENER", &[]),
            ("watch key --endpoints LISTENER", &[]),
            ("doctor --endpoints LISTENER", &[]),
        ] {
            let (outcome, sent) = sent(&user, &etcd, line, variables);
            assert!(outcome.status != 0 && sent.len() > 24, "{outcome}");
            assert!(
                !contains(&sent, "root"),
                "{line}, {variables:?}: credentials were sent\n{outcome}"
            );
            assert!(!marker.exists(), "{line}: the password command was run");
        }
        // With both flags, the user confirms that the credentials are for this endpoint.
        let (outcome, sent) =
            sent(&user, &etcd, "get key --context prod --endpoints LISTENER", &[]);
        outcome.assert_prints("key\nvalue\n");
        assert!(contains(&sent, "root-secret"), "the relay did not record the password");
        let _ = fs::remove_file(&marker);
        // The credentials are used for the endpoints of the context.
        user.run("get key").env("PATH", "/usr/bin:/bin").outcome().assert_prints("key\nvalue\n");
        let _ = fs::remove_file(&marker);
    }
}

#[test]
fn a_token_of_a_context_is_sent_to_its_own_endpoints_only() {
    let fake = Fake::kv(Kv { keys: 1, ..Kv::default() });
    let user = User::new();
    user.write_file("current = 'prod'\n[prod]\nendpoints = 'a:1'\nauth-jwt-token = 'secret'\n");
    let tokens = |line: &str| {
        let outcome = user.run(&format!("{line} --endpoints {}", fake.endpoint())).outcome();
        assert_eq!(outcome.status, 0, "{outcome}");
        fake.request_headers().iter().filter(|(_, headers)| headers.contains_key("token")).count()
    };
    assert_eq!((tokens("get key"), tokens("get key --context prod")), (0, 1));
}

#[test]
fn a_certificate_of_a_context_is_sent_to_its_own_endpoints_only() {
    let secure = start_requiring_client_certificate();
    let (cert, key) = (secure.folder.path("server.crt"), secure.folder.path("server.key"));
    assert!(cert.is_file() && key.is_file());
    let user = User::new();
    let endpoint = secure.endpoint();
    let files = format!("cert = '{}'\nkey = '{}'\n", cert.display(), key.display());
    user.write_file(&format!("current = 'prod'\n[prod]\nendpoints = '{endpoint}'\n{files}"));
    let line = format!("get key {} --endpoints {endpoint}", secure.trusting);
    let outcome = user.run(&line).outcome();
    assert!(
        outcome.said().contains("requires a client certificate, but none was given"),
        "{outcome}"
    );
    assert_eq!(user.run(&format!("{line} --context prod")).outcome().status, 0);
    assert_eq!(user.run(&format!("get key {}", secure.trusting)).outcome().status, 0);
}

#[test]
fn debug_output_explains_why_a_context_is_not_used() {
    let etcd = Etcd::start();
    let user = User::new();
    user.write_file("current = 'prod'\n[prod]\nendpoints = 'a:1'\nuser = 'root:root-secret'\n");
    let run = |line: &str| user.run(&format!("get key {line}"));
    let endpoint = etcd.endpoint();
    let message = |flag: &str| {
        format!("debug: the context \"prod\" is not used, because {flag} sets the endpoints\n")
    };
    let outcome = run(&format!("--endpoints {endpoint} --debug")).outcome();
    assert!(outcome.said().starts_with(&message("--endpoints")), "{outcome}");
    let outcome = run("--debug").env("ETCDCTL_ENDPOINTS", &endpoint).outcome();
    assert!(outcome.said().starts_with(&message("ETCDCTL_ENDPOINTS")), "{outcome}");
    assert_eq!(run(&format!("--endpoints {endpoint}")).outcome().said(), "");
    // With --context, the user expects the context to be used, so there is a warning.
    let outcome = run("--context prod").env("ETCDCTL_ENDPOINTS", &endpoint).outcome();
    let warning = "warning: the credentials of the context \"prod\" are not used, because ETCDCTL_ENDPOINTS sets the endpoints: unset it, or pass --endpoints\n";
    assert_eq!((outcome.status, outcome.said().as_str()), (0, warning), "{outcome}");
    // There is no message without a context.
    let outcome = Run::ours(["get", "key", "--debug", "--endpoints", &endpoint]).outcome();
    assert!(!outcome.said().contains("context"), "{outcome}");
}

#[test]
fn secrets_are_never_shown() {
    let user = User::new();
    user.succeeds("context set a --user root:root-secret --auth-jwt-token token-secret");
    user.succeeds("context set a --password pass-secret");
    let shown = user.run("context show a").outcome();
    shown.assert_prints(
        "user = \"root\" # and a password\n# auth-jwt-token is set\n# password is set\n",
    );
    user.write_file("[a]\nuser = \"root:root-secret\nx");
    for line in ["context show a", "context list", "get key --context a"] {
        let outcome = user.run(line).outcome();
        assert!(outcome.status == 128 && !outcome.said().contains("secret"), "{outcome}");
    }
    user.write_file("[a]\nusr = \"root:root-secret\"\ndial-timeout = \"soon\"");
    let outcome = user.run("get key --context a").outcome();
    assert!(outcome.status == 128 && !outcome.said().contains("secret"), "{outcome}");
}

#[test]
fn unknown_contexts_and_invalid_values_are_reported() {
    let user = User::new();
    let outcome = user.fails("get key --context x", "the context \"x\" does not exist");
    assert!(outcome.said().contains("context set NAME --endpoints"), "{outcome}");
    user.succeeds("context set one --endpoints a:1");
    user.succeeds("context set two --endpoints a:1");
    for line in ["get key --context x", "context use x", "context show x", "context remove x"] {
        let outcome = user.fails(line, "the context \"x\" does not exist");
        assert!(outcome.said().contains(" has: one, two\n"), "{outcome}");
    }
    let words = "--hex is not a connection flag, and cannot be stored in a context";
    user.fails("context set one --hex", words);
    let file = user.file();
    user.write_file("[one]\nprefix = true\n");
    let words = format!(
        "the context \"one\" in {} has the key \"prefix\", which is not a connection flag",
        file.display()
    );
    user.fails("get key --context one", &words);
    user.write_file("[one]\ndial-timeout = \"soon\"\n");
    let outcome = user.run("get key --context one").outcome();
    assert!(outcome.said().contains("the context \"one\" has an invalid value: invalid argument \"soon\" for \"--dial-timeout\""), "{outcome}");
    user.write_file("[one]\n\nx\n");
    let words = format!(
        "the contexts in {} could not be parsed: line 3: key with no value, expected `=`",
        file.display()
    );
    user.fails("get key", &words);
    // Offline commands do not read the file.
    assert_eq!(user.run("version").outcome().status, 0);
    assert_eq!(user.run("get --help").outcome().status, 0);
    // Neither XDG_CONFIG_HOME nor HOME is set.
    let outcome = Run::ours(["context", "list"]).outcome();
    outcome.assert_fails(128, "contexts have no directory");
    Run::ours(["get", "key", "--context", "x"])
        .outcome()
        .assert_fails(128, "the context \"x\" does not exist");
}

#[test]
fn context_command_can_be_abbreviated_if_no_official_command_matches() {
    let user = User::new();
    user.succeeds("conte set one --endpoints a:1");
    user.run("cont l").outcome().assert_prints("  one\n");
    // Abbreviations of official commands keep their meaning.
    let refused = Fake::refusing();
    let line = format!("compa 1 --endpoints {} --command-timeout=300ms", refused.endpoint());
    user.run(&line).outcome().assert_fails(1, "context deadline exceeded");
    assert!(user.run("co list").outcome().said().contains("unknown command \"co\""));
}
