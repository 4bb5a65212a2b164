//! ECDSA on P-521 with the crate `p521`, because ring does not support the curve. `etcd --auto-tls` creates such keys.

use std::sync::{Arc, LazyLock};

use p521::ecdsa::signature::Signer as _;
use p521::ecdsa::signature::hazmat::PrehashVerifier as _;
use p521::ecdsa::{DerSignature, Signature, VerifyingKey};
use ring::digest;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, ring as provider};
use rustls::pki_types::{
    AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm, alg_id,
};
use rustls::sign::{Signer, SigningKey};
use rustls::{SignatureAlgorithm, SignatureScheme};
use zeroize::Zeroizing;

/// Size of a scalar in bytes.
const BYTES: usize = 66;

/// Returns the crypto provider of ring with these signatures added. They are offered last, so that servers prefer those
/// of ring.
pub fn provider() -> Arc<CryptoProvider> {
    let mut provider = provider::default_provider();
    provider.signature_verification_algorithms = *KNOWN;
    Arc::new(provider)
}

type Algorithm = &'static dyn SignatureVerificationAlgorithm;

static KNOWN: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
    let rings = provider::default_provider().signature_verification_algorithms;
    let mut mapping = rings.mapping.to_vec();
    // In TLS 1.2, a scheme names only the hash. For TLS 1.3, rustls uses only the first algorithm of a scheme.
    for (scheme, algorithms) in &mut mapping {
        let same_hash: Algorithm = match scheme {
            SignatureScheme::ECDSA_NISTP256_SHA256 => &SHA256,
            SignatureScheme::ECDSA_NISTP384_SHA384 => &SHA384,
            _ => continue,
        };
        *algorithms = [*algorithms, &[same_hash]].concat().leak();
    }
    mapping.push((SignatureScheme::ECDSA_NISTP521_SHA512, &TLS_ALGORITHMS));
    // rustls requires static lists. They are created only once.
    WebPkiSupportedAlgorithms {
        all: [rings.all, &CERTIFICATE_ALGORITHMS].concat().leak(),
        mapping: mapping.leak(),
    }
});

/// TLS 1.3 allows only one hash with this curve (RFC 8446, section 4.2.3). Certificates may use any.
static TLS_ALGORITHMS: [Algorithm; 1] = [&SHA512];
static CERTIFICATE_ALGORITHMS: [Algorithm; 3] = [&SHA512, &SHA384, &SHA256];
static SHA256: Ecdsa = Ecdsa { hash: &digest::SHA256, id: alg_id::ECDSA_SHA256 };
static SHA384: Ecdsa = Ecdsa { hash: &digest::SHA384, id: alg_id::ECDSA_SHA384 };
static SHA512: Ecdsa = Ecdsa { hash: &digest::SHA512, id: alg_id::ECDSA_SHA512 };

/// ECDSA with a hash algorithm.
#[derive(Debug)]
struct Ecdsa {
    hash: &'static digest::Algorithm,
    id: AlgorithmIdentifier,
}

impl SignatureVerificationAlgorithm for Ecdsa {
    fn verify_signature(
        &self,
        public_key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let key = VerifyingKey::from_sec1_bytes(public_key).map_err(|_| InvalidSignature)?;
        let signature = DerSignature::try_from(signature).map_err(|_| InvalidSignature)?;
        let signature = Signature::try_from(signature).map_err(|_| InvalidSignature)?;
        let hash = padded(digest::digest(self.hash, message).as_ref()).ok_or(InvalidSignature)?;
        key.verify_prehash(&*hash, &signature).map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.id
    }
}

/// A private key. The crate erases it on drop, and omits it from debug output.
#[derive(Clone, Debug)]
struct PrivateKey(p521::ecdsa::SigningKey);

/// Returns the key for signing if the private scalar belongs to the public point.
pub fn signing_key(scalar: &[u8], point: &[u8]) -> Option<Arc<dyn SigningKey>> {
    let key = p521::ecdsa::SigningKey::from_slice(&*padded(scalar)?).ok()?;
    let matches = *key.verifying_key() == VerifyingKey::from_sec1_bytes(point).ok()?;
    matches.then(|| Arc::new(PrivateKey(key)) as _)
}

impl SigningKey for PrivateKey {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        offered.contains(&self.scheme()).then(|| Box::new(self.clone()) as _)
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for PrivateKey {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rustls::Error> {
        let signature: DerSignature =
            self.0.try_sign(message).map_err(|err| rustls::Error::General(err.to_string()))?;
        Ok(signature.as_bytes().to_vec())
    }

    fn scheme(&self) -> SignatureScheme {
        SignatureScheme::ECDSA_NISTP521_SHA512
    }
}

/// Pads a hash or a private key with leading zeros to the size of a scalar. The crate rejects short ones.
fn padded(number: &[u8]) -> Option<Zeroizing<[u8; BYTES]>> {
    let mut padded = Zeroizing::new([0; BYTES]);
    let from = BYTES.checked_sub(number.len())?;
    padded.get_mut(from..)?.copy_from_slice(number);
    Some(padded)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::tls::der::{BIT_STRING, Reader, SEQUENCE};
    use crate::cluster::tls::pem;
    use crate::cluster::tls::x509::{Certificate, PublicKey};

    fn self_signed() -> Vec<u8> {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/tls/self-p521.pem");
        pem::blocks(&std::fs::read(path).unwrap()).pop().unwrap().der.to_vec()
    }

    #[test]
    fn a_signature_is_verified_and_refused_with_a_byte_changed() {
        let der = self_signed();
        let cert = Certificate::parse(&der).unwrap();
        let PublicKey::Ec { point, .. } = cert.key else { panic!("{:?}", cert.key) };
        let mut parts = Reader(&der).sequence().unwrap();
        let (signed, _) = (parts.element(SEQUENCE).unwrap().whole, parts.read(SEQUENCE));
        let signature = &parts.read(BIT_STRING).unwrap()[1..];
        SHA256.verify_signature(point, signed, signature).unwrap();
        assert!(SHA512.verify_signature(point, signed, signature).is_err());
        for at in (0..signed.len()).step_by(25) {
            let mut bad = signed.to_vec();
            bad[at] ^= 1;
            assert!(SHA256.verify_signature(point, &bad, signature).is_err(), "byte {at}");
        }
        for at in (0..signature.len()).step_by(7) {
            let mut bad = signature.to_vec();
            bad[at] ^= 1;
            assert!(SHA256.verify_signature(point, signed, &bad).is_err(), "signature byte {at}");
        }
    }

    #[test]
    fn invalid_signatures_and_keys_are_refused() {
        for (key, signature) in
            [(&[][..], &[][..]), (&[4; 133], &[0x30, 0]), (&[0; 133], &[0x30, 6, 2, 1, 1, 2, 1, 1])]
        {
            assert!(SHA512.verify_signature(key, b"message", signature).is_err());
        }
        let read = |bytes: &[u8]| Signature::try_from(DerSignature::try_from(bytes)?);
        assert!(read(&[0x30, 6, 2, 1, 1, 2, 1, 1]).is_ok());
        // Zero, negative, too long, and with trailing data.
        for wrong in [
            &[0x30, 6, 2, 1, 0, 2, 1, 1][..],
            &[0x30, 6, 2, 1, 0xff, 2, 1, 1],
            &[&[0x30, 0x48, 2, 0x43][..], &[1; 67], &[2, 1, 1]].concat(),
            &[0x30, 6, 2, 1, 1, 2, 1, 1, 0],
            &[0x30, 7, 2, 1, 1, 2, 1, 1, 0],
        ] {
            assert!(read(wrong).is_err(), "{wrong:?}");
        }
    }
}
