//! Verification of server certificates with rustls-webpki, with the results of Go 1.26
//! (`crypto/x509.Certificate.Verify`), which the official client uses.
//!
//! By itself, webpki refuses server certificates with the CA flag, and certificates that are themselves trusted. Of a
//! root, it checks only name, key and name constraints. It ignores key usage and policies, and refuses policy extensions
//! that are critical. So it gets copies in which these flags are cleared, and the missing checks are done here.

use std::cell::Cell;
use std::{iter, ptr};

use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, ServerName,
    SignatureVerificationAlgorithm, UnixTime,
};
use webpki::{
    EndEntityCert, Error, ExtendedKeyUsageValidator, KeyPurposeId, KeyPurposeIdIter, KeyUsage,
    VerifiedPath, anchor_from_trusted_cert,
};

use crate::cluster::tls::extension::Extensions;
use crate::cluster::tls::policy;
use crate::cluster::tls::roots::Roots;
use crate::cluster::tls::x509::Certificate;

type Algorithm = &'static dyn SignatureVerificationAlgorithm;

/// Why a certificate is not trusted.
#[derive(Debug)]
pub enum ChainError {
    /// The server's certificate is invalid, or its issuer is not trusted.
    Leaf(Error),
    /// A certificate in the chain may not issue the one below it.
    Issuer(Error),
    /// The chain violates its policy constraints.
    Policy,
}

/// Verifies a server certificate for a name and a time.
///
/// # Errors
/// The certificate or one of its issuers is invalid. Errors of the certificate itself take precedence.
pub fn verify(
    leaf: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    name: &ServerName<'_>,
    now: UnixTime,
    roots: &Roots,
    algorithms: &[Algorithm],
) -> Result<(), ChainError> {
    let unflagged = Unflagged::new(leaf, Role::EndEntity).map_err(ChainError::Leaf)?;
    let cert = EndEntityCert::try_from(&unflagged.der).map_err(ChainError::Leaf)?;
    check_leaf(&cert, now).map_err(ChainError::Leaf)?;
    // Go accepts a trusted certificate as a chain of its own, whoever issued it.
    if !roots.given.contains(leaf) {
        let issuers: Vec<_> =
            intermediates.iter().filter_map(|der| Unflagged::new(der, Role::Issuer).ok()).collect();
        let intermediates: Vec<_> = issuers.iter().map(|copy| copy.der.as_ref().into()).collect();
        let copies: Vec<_> = iter::once(&unflagged).chain(&issuers).collect();
        let algorithms: Vec<_> = algorithms
            .iter()
            .map(|&algorithm| OriginalSignature { algorithm, copies: &copies })
            .collect();
        let algorithms: Vec<&dyn SignatureVerificationAlgorithm> =
            algorithms.iter().map(|algorithm| algorithm as _).collect();
        // webpki has no error for policies.
        let violates_policy = Cell::new(false);
        let check = |path: &VerifiedPath<'_>| {
            check_issuers(path, roots, now)?;
            violates_policy.set(!satisfies_policies(path)?);
            if violates_policy.get() { Err(Error::UnknownIssuer) } else { Ok(()) }
        };
        let anchors = &roots.anchors.roots;
        cert.verify_for_usage(
            &algorithms,
            anchors,
            &intermediates,
            now,
            ServerPurpose,
            None,
            Some(&check),
        )
        .map_err(|error| match error {
            _ if violates_policy.get() => ChainError::Policy,
            Error::UnknownIssuer
            | Error::InvalidSignatureForPublicKey
            | Error::UnsupportedSignatureAlgorithmContext(_)
            | Error::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => ChainError::Leaf(error),
            _ => ChainError::Issuer(error),
        })?;
    }
    cert.verify_is_valid_for_subject_name(name).map_err(ChainError::Leaf)
}

/// Returns a server certificate in a form from which webpki reads the public key.
pub fn for_webpki<'a>(leaf: &CertificateDer<'a>) -> CertificateDer<'a> {
    Unflagged::new(leaf, Role::EndEntity).map_or_else(|_| leaf.clone(), |copy| copy.der)
}

/// Checks validity period, extended key usage and critical extensions of a certificate.
fn check_leaf(cert: &EndEntityCert<'_>, now: UnixTime) -> Result<(), Error> {
    // webpki checks these before it searches for an issuer. It gets none here.
    match cert.verify_for_usage(&[], &[], &[], now, ServerPurpose, None, None) {
        Ok(_) | Err(Error::UnknownIssuer) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Checks what webpki does not: the key usage of all issuers, and everything about the root except name constraints.
fn check_issuers(path: &VerifiedPath<'_>, roots: &Roots, now: UnixTime) -> Result<(), Error> {
    let mut below = 0;
    for cert in path.intermediate_certificates() {
        let der = cert.der();
        check_extensions(&Certificate::parse(&der).map_err(|_| Error::BadDer)?.extensions)?;
        below += 1;
    }
    // Certificates with the same name and key are a single trust anchor, so one valid certificate suffices.
    let mut verdict = Err(Error::UnknownIssuer);
    for root in &roots.given {
        if anchor_from_trusted_cert(root).is_ok_and(|anchor| anchor == *path.anchor()) {
            match check_root(root, below, now) {
                Err(error) => verdict = Err(error),
                good => return good,
            }
        }
    }
    verdict
}

/// Returns whether a chain satisfies its policy constraints. As in Go, those of the root do not count.
fn satisfies_policies(path: &VerifiedPath<'_>) -> Result<bool, Error> {
    let leaf = path.end_entity().der();
    let leaf = Certificate::parse(&leaf).map_err(|_| Error::BadDer)?;
    let issuers: Vec<_> = path.intermediate_certificates().map(webpki::Cert::der).collect();
    let issuers = issuers.iter().rev().map(|der| Certificate::parse(der));
    let issuers = issuers.collect::<Result<Vec<_>, _>>().map_err(|_| Error::BadDer)?;
    let issuers = issuers.iter().map(|ca| (&ca.extensions.policies, ca.is_self_issued()));
    Ok(policy::are_satisfied(issuers, &leaf.extensions.policies))
}

/// Checks that a root may issue a certificate with `below` CAs in between.
fn check_root(root: &CertificateDer<'_>, below: u64, now: UnixTime) -> Result<(), Error> {
    let read = Certificate::parse(root).map_err(|_| Error::BadDer)?;
    // Go ignores expired roots.
    if !read.is_valid_at(now) {
        return Err(Error::UnknownIssuer);
    }
    check_extensions(&read.extensions)?;
    // Certificates of version 1 have no extensions. webpki accepts them only as roots.
    if read.version == 3 {
        let unflagged = Unflagged::new(root, Role::EndEntity)?;
        check_leaf(&EndEntityCert::try_from(&unflagged.der)?, now)?;
        if !read.extensions.ca {
            return Err(Error::EndEntityUsedAsCa);
        }
        if read.extensions.path_length.is_some_and(|most| below > most) {
            return Err(Error::PathLenConstraintViolated);
        }
    }
    Ok(())
}

/// Checks the key usage of an issuer, and that its name constraints are supported.
fn check_extensions(extensions: &Extensions<'_>) -> Result<(), Error> {
    match extensions {
        Extensions { signs: false, .. } => Err(Error::EndEntityUsedAsCa),
        Extensions { unknown_constraints: true, .. } => Err(Error::UnsupportedCriticalExtension),
        _ => Ok(()),
    }
}

/// The position in which webpki checks a certificate.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    EndEntity,
    Issuer,
}

/// A copy of a certificate without the flags that webpki refuses, each of which is one byte.
#[derive(Debug)]
struct Unflagged<'a> {
    der: CertificateDer<'static>,
    /// The signed part of the original, and its offset.
    signed: &'a [u8],
    signed_at: usize,
}

impl<'a> Unflagged<'a> {
    fn new(original: &'a [u8], role: Role) -> Result<Self, Error> {
        let Certificate { signed, extensions, .. } =
            Certificate::parse(original).map_err(|_| Error::BadDer)?;
        let offset = |byte: *const u8| byte.addr() - original.as_ptr().addr();
        let ca_flag = extensions.ca_flag.filter(|_| role == Role::EndEntity);
        let mut der = original.to_vec();
        for flag in extensions.critical_policy_flags.into_iter().chain(ca_flag) {
            der[offset(ptr::from_ref(flag))] = 0;
        }
        Ok(Self { der: der.into(), signed, signed_at: offset(signed.as_ptr()) })
    }

    /// Returns the signed part of the original, if `message` is that of the copy.
    fn original_of(&self, message: &[u8]) -> Option<&'a [u8]> {
        (self.der[self.signed_at..][..self.signed.len()] == *message).then_some(self.signed)
    }
}

/// Verifies the signature of the original certificate, although webpki sees the changed one.
#[derive(Debug)]
struct OriginalSignature<'a> {
    algorithm: Algorithm,
    copies: &'a [&'a Unflagged<'a>],
}

impl SignatureVerificationAlgorithm for OriginalSignature<'_> {
    fn verify_signature(
        &self,
        public_key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let original = self.copies.iter().find_map(|copy| copy.original_of(message));
        let message = original.unwrap_or(message);
        self.algorithm.verify_signature(public_key, message, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}

/// Accepts certificates for server authentication, for any purpose, or without an extended key usage.
struct ServerPurpose;

impl ExtendedKeyUsageValidator for ServerPurpose {
    fn validate(&self, purposes: KeyPurposeIdIter<'_, '_>) -> Result<(), Error> {
        const ANY: KeyPurposeId<'_> = KeyPurposeId::new(&[0x55, 0x1d, 0x25, 0x00]);
        const SERVER_AUTH: KeyPurposeId<'_> =
            KeyPurposeId::new(&[0x2b, 0x06, 0x01, 0x05, 0x05, 0x07, 0x03, 0x01]);
        let mut present = Vec::new();
        for purpose in purposes {
            let purpose = purpose?;
            if purpose == ANY || purpose == SERVER_AUTH {
                return Ok(());
            }
            present.push(purpose.to_decoded_oid());
        }
        if present.is_empty() {
            return Ok(());
        }
        let required = KeyUsage::server_auth();
        Err(Error::RequiredEkuNotFoundContext(webpki::RequiredEkuNotFoundContext {
            required,
            present,
        }))
    }
}

#[cfg(test)]
mod tests;
