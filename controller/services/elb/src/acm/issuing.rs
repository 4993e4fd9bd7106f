//! What the certificates of load balancers are to be, for whoever has the authority's seed and the key that opens what is sealed.

use std::hash::Hasher as _;

use drydock_kit::{Scope, State};
use drydock_state::command::{Call, Command};
use drydock_state::row::Sealed;
use prost::Message as _;
use siphasher::sip128::{Hasher128 as _, SipHasher13};

pub use super::imported::open_imported;
use crate::acm;
use crate::proto::state::{CertificateAuthority, CertificateRow};

/// The call that carries a [`CertificateAuthority`] in the log. No client can make it.
pub(crate) const AUTHORITY: &str = "/drydock.state.v1.Certificates/Authority";
/// For so long a certificate is valid, in milliseconds: 825 days, the longest that all browsers take.
pub const NOT_AFTER_MS: u64 = 825 * 86_400_000;

/// The cluster's authority, from the first certificate on.
#[must_use]
pub fn authority(state: &State) -> Option<CertificateAuthority> {
    acm::authority(state)
}

/// The command that keeps a new authority. Where there is one by then, that one stays.
#[must_use]
pub fn new_authority(authority: &CertificateAuthority) -> Command {
    Command::Call(Call { operation: AUTHORITY.to_owned(), request: authority.encode_to_vec() })
}

/// The region and the account that an ARN is of.
#[must_use]
pub fn scope_of(arn: &str) -> Option<Scope> {
    let parts: Vec<&str> = arn.split(':').collect();
    let [_, _, _, region, account, ..] = parts.as_slice() else { return None };
    Some(Scope { region: (*region).to_owned(), account: (*account).to_owned() })
}

/// A certificate by its ARN, whatever region it is of.
#[must_use]
pub fn find(state: &State, arn: &str) -> Option<CertificateRow> {
    acm::certificate(state, &scope_of(arn)?, arn)
}

/// What is sealed of the authority and of imported certificates.
pub(crate) fn sealed(state: &State) -> Vec<Sealed> {
    let rows = state.scopes().flat_map(|scope| state.documents::<CertificateRow>(scope, ""));
    let keys = rows.filter_map(|row| row.imported?.private_key);
    keys.chain(authority(state).map(|authority| authority.seed)).map(Sealed::new).collect()
}

/// The names that a certificate is for.
#[must_use]
pub fn names(row: &CertificateRow) -> Vec<String> {
    match (&row.requested, &row.imported) {
        (Some(request), _) => acm::names(request),
        (_, Some(request)) => acm::names_of_imported(request.certificate.as_deref().unwrap_or_default()),
        _ => Vec::new(),
    }
}

/// The serial number of the certificate with this ARN.
#[must_use]
pub fn serial(arn: &str) -> [u8; 16] {
    let mut hasher = SipHasher13::new();
    hasher.write(arn.as_bytes());
    let mut serial = hasher.finish128().as_u128().to_be_bytes();
    // Never negative, and never shorter.
    serial[0] = serial[0] & 0x3f | 0x40;
    serial
}
