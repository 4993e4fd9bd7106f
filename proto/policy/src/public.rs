//! Whether a policy is public, by "The meaning of public" in S3's user guide.

use crate::condition::{Comparison, Condition};
use crate::range::{self, IpNet};
use crate::{Arn, Document, Effect, Statement};

/// The starts of the keys whose fixed values confine a statement to known callers, in lower case. `aws:SourceIp` has its own rule.
const CONFINING_KEYS: [&str; 8] = [
    "aws:principal",
    "aws:source",
    "aws:userid",
    "aws:vpce",
    "s3:accesspointnetworkorigin",
    "s3:dataaccesspoint",
    "s3:accessgrantsinstancearn",
    "s3:x-amz-server-side-encryption-aws-kms-key-id",
];
/// A range with fewer leading bits is public.
const IPV4_BITS_MIN: u8 = 8;
const IPV6_BITS_MIN: u8 = 32;

impl Document {
    /// Whether a statement allows something to callers whom the policy doesn't confine by a fixed value.
    #[must_use]
    pub fn is_public(&self) -> bool {
        self.statements.iter().flatten().any(is_public)
    }
}

fn is_public(statement: &Statement) -> bool {
    let is_for_strangers = statement.principals.chosen().is_some_and(|names| {
        statement.principals.is_negated()
            || !names.providers.is_empty()
            || names.identities.iter().any(|name| name == "*")
    });
    statement.effect() == Some(Effect::Allow) && is_for_strangers && !statement.conditions.iter().any(confines)
}

fn confines(condition: &Condition) -> bool {
    let key = condition.key.to_ascii_lowercase();
    let needs_value = condition.operator.is_some_and(|operator| {
        !operator.is_negated && !operator.holds_without_key() && !matches!(operator.comparison, Comparison::Null)
    });
    let is_narrow = if key == "aws:sourceip" { is_narrow_range } else { is_fixed };
    needs_value
        && CONFINING_KEYS.iter().any(|start| key.starts_with(start))
        && condition.values.iter().all(|value| is_narrow(value))
}

/// A value that isn't a range admits nobody.
fn is_narrow_range(value: &str) -> bool {
    range::parse_or_address(value).is_none_or(|range| match range {
        IpNet::V4(range) => range.prefix_len() >= IPV4_BITS_MIN,
        IpNet::V6(range) => range.prefix_len() >= IPV6_BITS_MIN,
    })
}

/// An ARN with a fixed account names only that account's resources, whatever wildcards follow. So does an organization's path.
fn is_fixed(value: &str) -> bool {
    let owner = match Arn::parse(value) {
        Some(arn) if !arn.account.is_empty() => arn.account,
        _ => value.split_once('/').map_or(value, |(first, _)| first),
    };
    !owner.contains(['*', '?']) && !owner.contains("${")
}
