//! A parser for the fields of certificates that are needed here.
//!
//! Follows the order of Go 1.26 `crypto/x509.parseCertificate` and has its messages, which the official client prints.
//! Of the extensions, only those that restrict CAs are parsed. webpki checks the others (`chain.rs`).

use rustls::pki_types::UnixTime;

use crate::cluster::tls::date::{generalized_time, utc_time};
use crate::cluster::tls::der::{
    BIT_STRING, GENERALIZED_TIME, OID, Reader, SEQUENCE, SET, UTC_TIME, context,
};
use crate::cluster::tls::extension::{self, Extensions};

const COMMON_NAME: &[u8] = &[0x55, 0x04, 0x03];

pub const RSA: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x01];
pub const EC: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01];
pub const ED25519: &[u8] = &[0x2b, 0x65, 0x70];
pub const X25519: &[u8] = &[0x2b, 0x65, 0x6e];

/// Elliptic curves that Go supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Curve {
    P224,
    P256,
    P384,
    P521,
}

impl Curve {
    pub fn from_oid(oid: &[u8]) -> Option<Self> {
        match oid {
            [0x2b, 0x81, 0x04, 0x00, 0x21] => Some(Self::P224),
            [0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07] => Some(Self::P256),
            [0x2b, 0x81, 0x04, 0x00, 0x22] => Some(Self::P384),
            [0x2b, 0x81, 0x04, 0x00, 0x23] => Some(Self::P521),
            _ => None,
        }
    }

    /// Returns the size of a private key in bytes.
    pub fn bytes(self) -> usize {
        match self {
            Self::P224 => 28,
            Self::P256 => 32,
            Self::P384 => 48,
            Self::P521 => 66,
        }
    }
}

/// A public key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PublicKey<'a> {
    Rsa {
        modulus: &'a [u8],
        exponent: &'a [u8],
    },
    Ec {
        curve: Curve,
        point: &'a [u8],
    },
    Ed25519(&'a [u8]),
    /// Not supported by Go's TLS either: DSA, Ed448 and others.
    Other,
}

/// Returns the bit length of a number without leading zeros.
pub fn bits(number: &[u8]) -> usize {
    number.first().map_or(0, |first| number.len() * 8 - first.leading_zeros() as usize)
}

impl PublicKey<'_> {
    /// Returns the type of the key if its signatures cannot be verified. ring supports RSA from 2048 to 8192 bits,
    /// P-256, P-384 and Ed25519 (ring 0.17 `signature`); P-521 is supported in addition.
    pub fn unsupported(&self) -> Option<String> {
        match *self {
            Self::Rsa { modulus, .. } => match bits(modulus) {
                2048..=8192 => None,
                size => Some(format!("{size}-bit RSA")),
            },
            Self::Ec { curve: Curve::P224, .. } => Some("P-224".to_owned()),
            Self::Ec { .. } | Self::Ed25519(_) => None,
            Self::Other => Some("of an unknown kind".to_owned()),
        }
    }
}

/// A certificate.
#[derive(Debug)]
pub struct Certificate<'a> {
    pub version: u8,
    issuer: &'a [u8],
    subject: &'a [u8],
    /// In seconds since the Unix epoch.
    pub not_before: i64,
    pub not_after: i64,
    pub key: PublicKey<'a>,
    pub extensions: Extensions<'a>,
    /// The signed part of the certificate.
    pub signed: &'a [u8],
}

impl<'a> Certificate<'a> {
    /// Parses a certificate without trailing data. Returns Go's message on errors.
    pub fn parse(der: &'a [u8]) -> Result<Self, &'static str> {
        let mut input = Reader(der);
        let mut outer = input.sequence().ok_or("x509: malformed certificate")?;
        let tbs = outer.element(SEQUENCE).ok_or("x509: malformed tbs certificate")?;
        let (signed, mut tbs) = (tbs.whole, Reader(tbs.content));
        let version = version(&mut tbs)?;
        let serial = tbs.integer().ok_or("x509: malformed serial number")?;
        if serial[0] >= 0x80 {
            return Err("x509: negative serial number");
        }
        let signed_with =
            tbs.read(SEQUENCE).ok_or("x509: malformed signature algorithm identifier")?;
        let outer_signed_with =
            outer.read(SEQUENCE).ok_or("x509: malformed algorithm identifier")?;
        if signed_with != outer_signed_with {
            return Err("x509: inner and outer signature algorithm identifiers don't match");
        }
        algorithm(Reader(signed_with))?;
        let issuer = name(&mut tbs)?;
        let mut validity = tbs.sequence().ok_or("x509: malformed validity")?;
        let not_before = time(&mut validity)?;
        let not_after = time(&mut validity)?;
        let subject = name(&mut tbs)?;
        let key = public_key(tbs.sequence().ok_or("x509: malformed spki")?)?;
        let mut found = Extensions::default();
        if version > 1 {
            // Unique identifiers of issuer and subject, which are not used.
            let _ = (tbs.read(0x81), tbs.read(0x82));
        }
        if version == 3 && tbs.next_is(context(3)) {
            found = extension::read(&mut tbs)?;
        }
        let Some([0..8, ..]) = outer.read(BIT_STRING) else {
            return Err("x509: malformed signature");
        };
        if !input.is_empty() {
            return Err("x509: trailing data");
        }
        Ok(Self { version, issuer, subject, not_before, not_after, key, extensions: found, signed })
    }

    /// Returns the common name of the issuer, or else the last part of its name.
    pub fn issuer(&self) -> Option<String> {
        common_name(self.issuer)
    }

    /// Returns the common name of the subject, or else the last part of its name.
    pub fn subject(&self) -> Option<String> {
        common_name(self.subject)
    }

    /// Returns whether the issuer's subject is the issuer name of this certificate.
    pub fn issued_by(&self, issuer: &Certificate<'_>) -> bool {
        self.issuer == issuer.subject
    }

    /// Returns whether a time is in the validity period.
    pub fn is_valid_at(&self, time: UnixTime) -> bool {
        let time = i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
        (self.not_before..=self.not_after).contains(&time)
    }

    pub fn is_self_issued(&self) -> bool {
        self.issuer == self.subject
    }
}

fn version(tbs: &mut Reader<'_>) -> Result<u8, &'static str> {
    if !tbs.next_is(context(0)) {
        return Ok(1);
    }
    let number = tbs.read(context(0)).and_then(|inner| Reader(inner).unsigned());
    match number.ok_or("x509: malformed version")? {
        &[number @ 0..3] => Ok(number + 1),
        _ => Err("x509: invalid version"),
    }
}

/// Reads an algorithm identifier, and its encoded parameters.
fn algorithm(mut inner: Reader<'_>) -> Result<(&[u8], &[u8]), &'static str> {
    let oid = inner.read(OID).ok_or("x509: malformed OID")?;
    if inner.is_empty() {
        return Ok((oid, &[]));
    }
    let parameters = inner.any().ok_or("x509: malformed parameters")?;
    Ok((oid, parameters.whole))
}

fn name<'a>(tbs: &mut Reader<'a>) -> Result<&'a [u8], &'static str> {
    let name = tbs.read(SEQUENCE).ok_or("x509: malformed issuer")?;
    let mut sets = Reader(name);
    while !sets.is_empty() {
        let mut set = Reader(sets.read(SET).ok_or("x509: invalid RDNSequence")?);
        while !set.is_empty() {
            let mut pair = set.sequence().ok_or("x509: invalid RDNSequence: invalid attribute")?;
            pair.read(OID).ok_or("x509: invalid RDNSequence: invalid attribute type")?;
            pair.any().ok_or("x509: invalid RDNSequence: invalid attribute value")?;
        }
    }
    Ok(name)
}

/// Returns the common name, or else the last part of a name.
fn common_name(name: &[u8]) -> Option<String> {
    let mut sets = Reader(name);
    let mut last = None;
    while let Some(set) = sets.read(SET) {
        let mut set = Reader(set);
        while let Some(mut pair) = set.sequence() {
            let (oid, value) = (pair.read(OID)?, pair.any()?);
            let text = String::from_utf8_lossy(value.content).into_owned();
            if oid == COMMON_NAME {
                return Some(text);
            }
            last = Some(text);
        }
    }
    last
}

fn public_key(mut spki: Reader<'_>) -> Result<PublicKey<'_>, &'static str> {
    let identifier = spki.sequence().ok_or("x509: malformed public key algorithm identifier")?;
    let (oid, parameters) = algorithm(identifier)?;
    let key = spki.bit_string().ok_or("x509: malformed subjectPublicKey")?;
    Ok(match oid {
        RSA => {
            if parameters != [0x05, 0x00] {
                return Err("x509: RSA key missing NULL parameters");
            }
            let mut numbers = Reader(key).sequence().ok_or("x509: invalid RSA public key")?;
            let modulus = numbers.unsigned().ok_or("x509: invalid RSA modulus")?;
            let exponent = numbers.unsigned().ok_or("x509: invalid RSA public exponent")?;
            PublicKey::Rsa { modulus, exponent }
        }
        EC => {
            let named = Reader(parameters).read(OID).ok_or("x509: invalid ECDSA parameters")?;
            let curve = Curve::from_oid(named).ok_or("x509: unsupported elliptic curve")?;
            PublicKey::Ec { curve, point: key }
        }
        ED25519 if !parameters.is_empty() => {
            return Err("x509: Ed25519 key encoded with illegal parameters");
        }
        ED25519 if key.len() != 32 => return Err("x509: wrong Ed25519 public key size"),
        ED25519 => PublicKey::Ed25519(key),
        _ => PublicKey::Other,
    })
}

fn time(validity: &mut Reader<'_>) -> Result<i64, &'static str> {
    if let Some(text) = validity.read(UTC_TIME) {
        utc_time(text).ok_or("x509: malformed UTCTime")
    } else if let Some(text) = validity.read(GENERALIZED_TIME) {
        generalized_time(text).ok_or("x509: malformed GeneralizedTime")
    } else if validity.next_is(UTC_TIME) {
        Err("x509: malformed UTCTime")
    } else if validity.next_is(GENERALIZED_TIME) {
        Err("x509: malformed GeneralizedTime")
    } else {
        Err("x509: unsupported time format")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn malformed_certificates_are_reported_as_by_go() {
        for (der, wanted) in [
            (&[][..], "x509: malformed certificate"),
            (b"text", "x509: malformed certificate"),
            (&[0x06, 1, 1], "x509: malformed certificate"),
            // A PKCS#8 key starts with its version.
            (&[0x30, 3, 2, 1, 0], "x509: malformed tbs certificate"),
            // A public key starts with its algorithm.
            (&[0x30, 5, 0x30, 3, 6, 1, 1], "x509: malformed serial number"),
        ] {
            assert_eq!(Certificate::parse(der).unwrap_err(), wanted);
        }
    }

    /// Compares all fields that both parsers support with those of the crate x509-parser.
    fn agrees(der: &[u8], intact: bool) -> bool {
        use x509_parser::prelude::{FromDer as _, ParsedExtension, X509Certificate};
        let (Ok(ours), Ok((_, theirs))) = (Certificate::parse(der), X509Certificate::from_der(der))
        else {
            return false;
        };
        assert!(theirs.subject().as_raw().ends_with(ours.subject));
        assert!(theirs.issuer().as_raw().ends_with(ours.issuer));
        assert_eq!(ours.signed, theirs.tbs_certificate.as_ref());
        assert_eq!(u32::from(ours.version), theirs.version().0 + 1);
        assert_eq!(ours.not_before, theirs.validity().not_before.timestamp());
        assert_eq!(ours.not_after, theirs.validity().not_after.timestamp());
        let unread =
            |found: &ParsedExtension<'_>| matches!(found, ParsedExtension::ParseError { .. });
        let unread = theirs.extensions().iter().any(|found| unread(found.parsed_extension()));
        let (Ok(constraints), Ok(usage)) = (theirs.basic_constraints(), theirs.key_usage()) else {
            return false;
        };
        // Like Go, this parser ignores the extensions of older versions.
        if unread || ours.version != 3 {
            return false;
        }
        let (constraints, usage) =
            (constraints.map(|found| found.value), usage.map(|found| found.value));
        let ca = constraints.is_some_and(|found| found.ca);
        let most = constraints.and_then(|found| found.path_len_constraint).map(u64::from);
        let Extensions { ca: our_ca, path_length, .. } = ours.extensions;
        // x509-parser also accepts constructed booleans and integers, unlike Go and webpki.
        if !intact && (ca && !our_ca || most.is_some() && path_length.is_none()) {
            return false;
        }
        assert_eq!((our_ca, path_length), (ca, most));
        let signs = usage.is_none_or(|usage| usage.flags == 0 || usage.key_cert_sign());
        assert_eq!(ours.extensions.signs, signs);
        true
    }

    #[test]
    fn certificates_are_parsed_as_by_x509_parser() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/tls");
        let files = std::fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
        // The system's CA certificates, if there are any.
        let files = files.chain(["/etc/ssl/certs/ca-certificates.crt".into()]);
        let (mut read, mut damaged) = (0, 0);
        for file in files {
            for block in crate::cluster::tls::pem::blocks(&std::fs::read(file).unwrap_or_default())
            {
                read += usize::from(agrees(&block.der, true));
                for at in (0..block.der.len()).step_by(7) {
                    let mut bad = block.der.to_vec();
                    bad[at] ^= 1 << (at % 8);
                    damaged += usize::from(agrees(&bad, false));
                }
            }
        }
        assert!(read > 10 && damaged > 1000, "{read}, {damaged}");
    }
}
