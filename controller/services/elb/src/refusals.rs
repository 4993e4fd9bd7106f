//! Refusals, in the words that AWS has for most of them.

use std::ops::RangeInclusive;

use drydock_kit::AwsError;
use drydock_kit::Origin::{self, Aws, Gap};
pub(super) use drydock_kit::{refused, reworded};

/// Of what is wrong by itself.
pub(super) fn invalid(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, "ValidationError", message)
}

/// Of what doesn't go together.
pub(super) fn unfit(origin: Origin, message: impl Into<String>) -> AwsError {
    refused(origin, "InvalidConfigurationRequestException", message)
}

/// Of a member that isn't as AWS's model has it: `wish` is what it must be.
pub(super) fn constraint(origin: Origin, value: &str, member: &str, wish: &str) -> AwsError {
    invalid(
        origin,
        format!(
            "1 validation error detected: Value '{value}' at '{member}' failed to satisfy constraint: Member must {wish}"
        ),
    )
}

/// Of a member that is missing.
pub(super) fn missing(member: &str) -> AwsError {
    invalid(
        Aws,
        format!(
            "1 validation error detected: Value null at '{member}' failed to satisfy constraint: Member must not be null"
        ),
    )
}

/// Of a word that isn't one of these. What Drydock doesn't have is refused so, too, as in regions of AWS that lack it.
pub(super) fn not_one_of(value: &str, member: &str, known: &[&str]) -> AwsError {
    constraint(Gap, value, member, &format!("satisfy enum value set: [{}]", known.join(", ")))
}

/// Refuses a number outside its bounds.
pub(super) fn check_range(value: Option<i32>, member: &str, range: RangeInclusive<i32>) -> Result<(), AwsError> {
    let Some(value) = value else { return Ok(()) };
    let wish = match (value < *range.start(), value > *range.end()) {
        (true, _) => format!("have value greater than or equal to {}", range.start()),
        (_, true) => format!("have value less than or equal to {}", range.end()),
        _ => return Ok(()),
    };
    Err(constraint(Aws, &value.to_string(), member, &wish))
}
