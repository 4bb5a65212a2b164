//! Expiration of server certificates, CAs and client certificates.

use super::{Report, doctor};
use crate::causes::TlsServer;
use crate::support::Fake;
use crate::support::certs::{Authority, CertSpec};

const RENEW: &str = "kubeadm certs renew etcd-server";

#[test]
fn a_server_certificate_that_expires_soon_is_a_warning() {
    for (days, left) in [(5, "in 5 days"), (1, "in 1 day"), (0, "in less than a day")] {
        let secure = TlsServer::saying(&CertSpec { days: Some(days), ..CertSpec::default() });
        let report = doctor(&secure.endpoint(), &secure.trusting);
        report.assert_row("certificate", &secure.endpoint(), "warn", left, RENEW);
        assert!(report.outcome.status == 0, "{}", report.outcome);
    }
    let secure = TlsServer::saying(&CertSpec { days: Some(30), ..CertSpec::default() });
    let report = doctor(&secure.endpoint(), &secure.trusting);
    report.assert_row("certificate", &secure.endpoint(), "ok", "in 30 days", "");
}

#[test]
fn a_ca_that_expires_before_the_certificate_is_a_warning() {
    let authority = Authority::ending("etcd-ca", 12);
    let secure = TlsServer::with(&authority, &authority.issue(&CertSpec::default()), &[]);
    let report = doctor(&secure.endpoint(), &secure.trusting);
    let until = "the CA \"etcd-ca\" expires on ";
    report.assert_row("certificate", &secure.endpoint(), "warn", until, "create a new CA");
    report.assert_row("certificate", &secure.endpoint(), "warn", "in 12 days", "create a new CA");
    // The server presents the intermediate CA as part of its chain.
    let root = Authority::new("root");
    let secure = TlsServer::with(&root, &root.below("middle").issue(&CertSpec::default()), &[]);
    let report = doctor(&secure.endpoint(), &secure.trusting);
    report.assert_row("certificate", &secure.endpoint(), "ok", "expires on 2099-12-31", "");
}

#[test]
fn expired_and_not_yet_valid_certificates_fail_with_their_dates() {
    let secure = TlsServer::saying(&CertSpec { years: (2000, 2001), ..CertSpec::default() });
    let endpoint = secure.endpoint();
    let past = "expired on 2001-12-31 00:00:00 UTC, ";
    let report = doctor(&endpoint, &secure.trusting);
    let hint = "renew it (kubeadm certs renew etcd-server), or check this machine's clock";
    report.assert_row(
        "tls",
        &endpoint,
        "fail",
        "the server's certificate expired on 2001-12-31",
        hint,
    );
    report.assert_row("certificate", &endpoint, "fail", past, RENEW);
    report.assert_row("http2", &endpoint, "skip", "because tls failed", "");
    // Without verification, there is a warning, and the validity is still checked.
    let report = doctor(&endpoint, "--insecure-skip-tls-verify");
    report.assert_row("tls", &endpoint, "warn", "server certificate not verified", "--cacert");
    report.assert_row("certificate", &endpoint, "fail", past, RENEW);
    report.assert_row("health", &endpoint, "ok", "took ", "");
    let secure = TlsServer::saying(&CertSpec { years: (2090, 2099), ..CertSpec::default() });
    let report = doctor(&secure.endpoint(), &secure.trusting);
    let future = "is not valid before 2090-01-01 00:00:00 UTC";
    report.assert_row("tls", &secure.endpoint(), "fail", future, "check the clock");
    report.assert_row("certificate", &secure.endpoint(), "fail", future, "check the clock");
}

#[test]
fn invalid_tls_files_are_reported_and_tcp_is_still_checked() {
    let secure = TlsServer::saying(&CertSpec::default());
    let dead = Fake::refusing().endpoint();
    let (cert, _) = secure.folder.pair("one", &CertSpec::default().alone());
    let (_, key) = secure.folder.pair("other", &CertSpec::default().alone());
    let (cert, key) = (cert.display().to_string(), key.display().to_string());
    let mismatch = format!("{key} is not the key of the certificate in {cert}");
    let missing = "/nowhere/etcd/ca.crt".to_owned();
    for (flags, detail, remedy) in [
        (format!("--cert {cert} --key {key}"), mismatch, "both must come from the same request"),
        (format!("--cert {cert}"), "are only used together".to_owned(), "--key"),
        (
            format!("--cacert {missing}"),
            format!("the CA file {missing} does not exist"),
            "does not exist",
        ),
    ] {
        let report = doctor(&format!("{},{dead}", secure.endpoint()), &flags);
        report.assert_row("tcp", &secure.endpoint(), "ok", "connected to ", "");
        report.assert_row(
            "tls",
            &secure.endpoint(),
            "skip",
            "because loading the TLS files failed",
            "",
        );
        report.assert_row(
            "lag",
            &secure.endpoint(),
            "skip",
            "because loading the TLS files failed",
            "",
        );
        report.assert_row("tcp", &dead, "fail", "connection refused", "check that etcd is running");
        report.assert_row("certificate", "files", "fail", &detail, remedy);
        report.assert_row("quorum", "cluster", "skip", "no endpoint responds", "");
    }
}

#[test]
fn the_client_certificate_is_checked_and_reported_by_its_path() {
    let authority = Authority::new("etcd-ca");
    let secure = TlsServer::with(&authority, &authority.issue(&CertSpec::default()), &[]);
    let doctor_with = |says: &CertSpec<'_>| -> (Report, String) {
        let (cert, key) = secure.folder.pair("client", &authority.issue(says));
        let flags =
            format!("{} --cert {} --key {}", secure.trusting, cert.display(), key.display());
        (doctor(&secure.endpoint(), &flags), cert.display().to_string())
    };
    let renew = "kubeadm certs renew etcd-healthcheck-client";
    let (report, file) = doctor_with(&CertSpec { days: Some(3), ..CertSpec::default() });
    report.assert_row("certificate", &file, "warn", "in 3 days", renew);
    let (report, file) = doctor_with(&CertSpec { years: (2000, 2001), ..CertSpec::default() });
    report.assert_row("certificate", &file, "fail", "expired on 2001-12-31", renew);
    let (report, file) = doctor_with(&CertSpec { years: (2090, 2099), ..CertSpec::default() });
    report.assert_row(
        "certificate",
        &file,
        "fail",
        "is not valid before 2090-01-01",
        "check the clock",
    );
}
