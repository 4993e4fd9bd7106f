//! What `apply` and timers ask about behaviour that follows AWS, but that the entries of older schemas lack.

use drydock_state::State;
use drydock_state::command::SCHEMA_SEALED;

/// Every value that Drydock invents has these digits.
pub const STAND_IN_MARK: &str = "f0ff11fe0";

/// Whether writes have AWS's results. Before schema 9, only those under the setting `like_aws` had them.
#[must_use]
pub fn has_aws_results(state: &State) -> bool {
    state.schema() >= SCHEMA_SEALED || state.settings().like_aws
}

/// Whether steps that are instant here take as long as on AWS.
#[must_use]
pub fn has_aws_delays(state: &State) -> bool {
    state.settings().like_aws && !state.settings().skips_delays
}
