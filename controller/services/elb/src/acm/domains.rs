//! Names that certificates are for, and the records that prove them to AWS.

use std::hash::{Hash as _, Hasher as _};

use drydock_kit::Scope;
use siphasher::sip128::{Hasher128 as _, SipHasher13};

use crate::proto::acm::{RecordType, ResourceRecord};

pub(super) const PATTERN: &str =
    r"(\*\.)?(((?!-)[A-Za-z0-9-]{0,62}[A-Za-z0-9])\.)+((?!-)[A-Za-z0-9-]{1,62}[A-Za-z0-9])";
const CHARS_MAX: usize = 253;
const LABEL_CHARS_MAX: usize = 63;

/// Whether a certificate may be for a name: `example.com`, `*.example.com`.
pub(super) fn is_domain(name: &str) -> bool {
    let is_label = |label: &str| {
        (1..=LABEL_CHARS_MAX).contains(&label.len())
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '-')
    };
    let labels: Vec<&str> = base(name).split('.').collect();
    name.len() <= CHARS_MAX
        && labels.len() > 1
        && labels.iter().all(|label| is_label(label))
        && labels.last().is_some_and(|last| last.len() > 1)
}

/// Without an asterisk: both have the same record.
pub(super) fn base(name: &str) -> &str {
    name.strip_prefix("*.").unwrap_or(name)
}

fn hex(scope: &Scope, kind: &str, name: &str) -> String {
    let mut hasher = SipHasher13::new();
    (&scope.account, kind, name).hash(&mut hasher);
    hasher.write_u8(0);
    format!("{:032x}", hasher.finish128().as_u128())
}

/// The record that AWS would look for: always the same one for a name and an account.
pub(super) fn record(scope: &Scope, name: &str) -> ResourceRecord {
    let base = base(name);
    ResourceRecord {
        name: Some(format!("_{}.{base}.", hex(scope, "name", base))),
        r#type: Some(RecordType::Cname.into()),
        value: Some(format!("_{}.acm-validations.aws.", hex(scope, "value", base))),
    }
}
