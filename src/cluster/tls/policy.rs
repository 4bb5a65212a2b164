//! Certificate policies, and the constraints that CAs put on them (RFC 5280, section 6.1), which webpki does not support.

use std::collections::BTreeSet;

use crate::cluster::tls::der::{INTEGER, OID, Reader};

const CERTIFICATE_POLICIES: &[u8] = &[0x55, 0x1d, 0x20];
const POLICY_MAPPINGS: &[u8] = &[0x55, 0x1d, 0x21];
const POLICY_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 0x24];
const INHIBIT_ANY_POLICY: &[u8] = &[0x55, 0x1d, 0x36];

const ANY_POLICY: &[u8] = &[0x55, 0x1d, 0x20, 0x00];

/// The policy extensions of a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policies<'a> {
    asserted: BTreeSet<&'a [u8]>,
    /// Policies of the issuer, each with an equivalent one of the subject.
    mappings: Vec<(&'a [u8], &'a [u8])>,
    require_explicit: Countdown,
    inhibit_mapping: Countdown,
    inhibit_any: Countdown,
}

impl<'a> Policies<'a> {
    /// Parses an extension, and returns whether it is about policies. Returns Go's message on errors.
    pub fn read(&mut self, oid: &[u8], value: &'a [u8]) -> Result<bool, &'static str> {
        let mut value = Reader(value);
        match oid {
            CERTIFICATE_POLICIES => {
                self.read_asserted(value).ok_or("x509: invalid certificate policies")?;
            }
            POLICY_MAPPINGS => {
                self.read_mappings(value).ok_or("x509: invalid policy mappings extension")?;
            }
            POLICY_CONSTRAINTS => {
                self.read_constraints(value).ok_or("x509: invalid policy constraints extension")?;
            }
            INHIBIT_ANY_POLICY => {
                let count = Countdown::read(&mut value, INTEGER);
                self.inhibit_any = count.ok_or("x509: invalid inhibit any policy extension")?;
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn read_asserted(&mut self, mut value: Reader<'a>) -> Option<()> {
        let mut list = value.sequence()?;
        while !list.is_empty() {
            self.asserted.insert(list.sequence()?.read(OID)?).then_some(())?;
        }
        Some(())
    }

    fn read_mappings(&mut self, mut value: Reader<'a>) -> Option<()> {
        let mut list = value.sequence()?;
        while !list.is_empty() {
            let mut pair = list.sequence()?;
            self.mappings.push((pair.read(OID)?, pair.read(OID)?));
        }
        Some(())
    }

    fn read_constraints(&mut self, mut value: Reader<'a>) -> Option<()> {
        let mut fields = value.sequence()?;
        for (tag, field) in [(0x80, &mut self.require_explicit), (0x81, &mut self.inhibit_mapping)]
        {
            if fields.next_is(tag) {
                *field = Countdown::read(&mut fields, tag)?;
            }
        }
        Some(())
    }

    /// Returns the policies that are valid for this certificate, if its issuers allow those in `expected`.
    fn valid(&self, expected: &BTreeSet<&'a [u8]>, allows_any: bool) -> BTreeSet<&'a [u8]> {
        let mut valid = self.asserted.clone();
        let asserts_any = valid.remove(ANY_POLICY);
        valid.retain(|policy| expected.contains(policy) || expected.contains(ANY_POLICY));
        if asserts_any && allows_any {
            valid.extend(expected);
        }
        valid
    }
}

/// The number of further certificates in a chain before a constraint applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Countdown(u64);

/// No constraint.
impl Default for Countdown {
    fn default() -> Self {
        Self(u64::MAX)
    }
}

impl Countdown {
    fn read(reader: &mut Reader<'_>, tag: u8) -> Option<Self> {
        let digits = reader.read(tag).filter(|digits| (1..=8).contains(&digits.len()))?;
        // A negative number, which Go ignores, becomes greater than the length of any chain.
        Some(Self(digits.iter().fold(0, |sum, &digit| (sum << 8) | u64::from(digit))))
    }

    fn applies(self) -> bool {
        self.0 == 0
    }

    /// Passes a certificate with its own constraint.
    fn pass(&mut self, counts: bool, own: Self) {
        self.0 = self.0.saturating_sub(counts.into()).min(own.0);
    }
}

/// Returns whether a chain has a valid policy if it requires one. `issuers` begins below the root, and tells of each CA
/// whether it is self-issued.
///
/// The client accepts any policy, so only the deepest level of the RFC's policy tree is needed.
pub fn are_satisfied<'a>(
    issuers: impl Iterator<Item = (&'a Policies<'a>, bool)>,
    leaf: &Policies<'a>,
) -> bool {
    let mut expected = BTreeSet::from([ANY_POLICY]);
    let [mut require_explicit, mut inhibit_mapping, mut inhibit_any] = [Countdown::default(); 3];
    for (ca, is_self_issued) in issuers {
        let valid = ca.valid(&expected, is_self_issued || !inhibit_any.applies());
        expected = &valid - &ca.mappings.iter().map(|&(from, _)| from).collect();
        if !inhibit_mapping.applies() && !valid.is_empty() {
            for &(from, to) in &ca.mappings {
                if from == ANY_POLICY || to == ANY_POLICY {
                    return false;
                }
                if valid.contains(from) || valid.contains(ANY_POLICY) {
                    expected.insert(to);
                }
            }
        }
        require_explicit.pass(!is_self_issued, ca.require_explicit);
        inhibit_mapping.pass(!is_self_issued, ca.inhibit_mapping);
        inhibit_any.pass(!is_self_issued, ca.inhibit_any);
    }
    require_explicit.pass(true, leaf.require_explicit);
    !require_explicit.applies() || !leaf.valid(&expected, !inhibit_any.applies()).is_empty()
}
