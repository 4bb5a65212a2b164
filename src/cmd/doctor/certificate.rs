//! Expiry of certificates: those of the servers, and the client certificate.

use crate::cluster::cause::Cause;
use crate::cluster::probe::{Probe, Stage};
use crate::cluster::tls::{TlsCause, TlsFiles, Validity, date};
use crate::error::Error;

use super::row::{NO_TLS, Row};

pub const STEP: &str = "certificate";

/// Warn if fewer days are left. This is a common limit for certificate monitoring (the example of Prometheus' blackbox
/// exporter), and leaves time to renew kubeadm's yearly certificates.
const NOTICE_DAYS: i64 = 30;

const DAY: i64 = 86_400;

/// Checks the certificate of a server.
pub fn server(probe: &Probe, now: i64) -> Row {
    const RENEW_HINT: &str = "renew it (kubeadm certs renew etcd-server)";
    let (target, attempt) = (probe.endpoint.as_str(), &probe.attempt);
    if probe.tls.is_none() {
        return Row::skip(STEP, target, NO_TLS);
    }
    if let Some(handshake) = &attempt.handshake {
        return check(&handshake.chain, target, now, RENEW_HINT);
    }
    match (&attempt.failure, &attempt.refused) {
        // The certificate was refused for another reason. Its validity is still of interest.
        (Some((_, Cause::Tls(..))), Some(refused)) => {
            check(std::slice::from_ref(refused), target, now, RENEW_HINT)
        }
        (Some((Stage::Name, _)), _) => Row::skipped_after(STEP, target, "name"),
        (Some((Stage::Tcp, _)), _) => Row::skipped_after(STEP, target, "tcp"),
        _ => Row::skipped_after(STEP, target, "tls"),
    }
}

/// Reports TLS files that cannot be used, with the error that every other command prints.
pub fn unusable(fault: &Error) -> Row {
    Row::fail(STEP, "files", fault.causes_without("")).remedy(fault.hint_text().unwrap_or_default())
}

/// Checks the client certificate of the endpoints that use TLS: each file once.
pub fn client(probes: &[Probe], now: i64) -> Vec<Row> {
    const RENEW_HINT: &str = "renew it (with kubeadm: kubeadm certs renew etcd-healthcheck-client)";
    let mut rows = Vec::new();
    for tls in probes.iter().filter_map(|probe| probe.tls.as_ref()) {
        let Some(path) = &tls.files().cert else { continue };
        let row = check(&tls.client_chain(), &path.display().to_string(), now, RENEW_HINT);
        if !rows.contains(&row) {
            rows.push(row);
        }
    }
    rows
}

/// Checks the certificate of a chain that expires first.
fn check(chain: &[Validity], target: &str, now: i64, renew: &str) -> Row {
    let early = chain.iter().find(|one| one.not_before > now);
    let Some(first) = early.or_else(|| chain.iter().min_by_key(|one| one.not_after)) else {
        return Row::skip(STEP, target, "the certificate could not be parsed");
    };
    let whose = format!("{} {:?}", if first.ca { "the CA" } else { "the certificate" }, first.name);
    if first.not_before > now {
        let remedy = TlsCause::NotYetValid { at: Some(first.not_before) };
        let detail = format!("{whose} is not valid before {}", date(first.not_before));
        return Row::fail(STEP, target, detail).remedy(hint(&remedy));
    }
    let days = (first.not_after - now).div_euclid(DAY);
    let until = date(first.not_after);
    let remedy = if first.ca {
        hint(&TlsCause::Expired { ca: Some(first.name.clone()), at: None })
    } else {
        renew.to_owned()
    };
    if first.not_after < now {
        let ago = format_days((now - first.not_after) / DAY);
        return Row::fail(STEP, target, format!("{whose} expired on {until}, {ago} ago"))
            .remedy(remedy);
    }
    let detail = format!("{whose} expires on {until}, in {}", format_days(days));
    if days < NOTICE_DAYS {
        return Row::warn(STEP, target, detail).remedy(remedy);
    }
    Row::ok(STEP, target, detail)
}

fn hint(cause: &TlsCause) -> String {
    cause.hint(&TlsFiles::default()).unwrap_or_default()
}

fn format_days(days: i64) -> String {
    match days {
        0 => "less than a day".to_owned(),
        1 => "1 day".to_owned(),
        days => format!("{days} days"),
    }
}
