//! Describes functions for the dashboard.

use std::collections::BTreeMap;

use drydock_dashboard::Function;
use drydock_lambda::{Target, overview};
use drydock_model::arn::Scope;
use drydock_state::State;

use super::code;
use crate::Host;

/// The functions of a region.
pub fn functions(state: &State, scope: &Scope) -> Vec<Function> {
    let describe = |wiring: overview::Wiring| Function {
        name: wiring.name,
        arn: wiring.arn,
        log_group: wiring.log_group,
        queue_arns: wiring.queue_arns,
    };
    overview::wirings(state, scope).into_iter().map(describe).collect()
}

/// The unsealed variables of `$LATEST`, if it has any.
pub fn variables(host: &dyn Host, state: &State, scope: &Scope, name: &str) -> Option<BTreeMap<String, String>> {
    let mut configuration = Target::find(state, scope, name, None, 0.0).ok()?.configuration;
    code::open_configuration(host, state, scope, &mut configuration);
    Some(configuration.environment?.variables)
}
