//! Short forms for people, with what isn't a function of its arguments or is for terminals alone: the clock, and the colour of
//! a status.

use std::time::{SystemTime, UNIX_EPOCH};

pub use drydock_explain::short::*;

/// Seconds since 1970 now.
#[must_use]
pub fn now() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |passed| i64::try_from(passed.as_secs()).unwrap_or(i64::MAX))
}

/// The family in a task definition's ARN.
#[must_use]
pub fn family_of(definition_arn: &str) -> &str {
    let name = name_of(definition_arn);
    name.split_once(':').map_or(name, |(family, _)| family)
}

/// A title, and below it a line for each value that isn't empty.
#[must_use]
pub fn facts(title: &str, values: &[(&str, String)]) -> String {
    let lines =
        values.iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| format!("\n  {name}: {value}"));
    std::iter::once(title.to_owned()).chain(lines).collect()
}

/// The ANSI colour of a status word: green for well, yellow for on its way, red for failed, dim for over.
#[must_use]
pub fn colour_of(word: &str) -> Option<&'static str> {
    match word {
        "ACTIVE" | "RUNNING" | "COMPLETED" | "HEALTHY" | "LEADER" | "connected" | "running" => Some("32"),
        "PROVISIONING" | "PENDING" | "ACTIVATING" | "DEACTIVATING" | "STOPPING" | "DEPROVISIONING" | "DRAINING"
        | "IN_PROGRESS" | "REGISTERING" | "DEREGISTERING" | "LEARNER" | "CANDIDATE" | "deploying" | "starting" => {
            Some("33")
        }
        "FAILED"
        | "failing"
        | "UNHEALTHY"
        | "REGISTRATION_FAILED"
        | "disconnected"
        | "unreachable"
        | "unreachable voter"
        | "unreachable learner" => Some("31"),
        "STOPPED" | "INACTIVE" => Some("2"),
        _ => None,
    }
}
