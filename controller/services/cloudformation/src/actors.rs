//! Whose rights the calls of a stack have.

use drydock_kit::{Actor, Query, Scope};
use drydock_model::arn::partition;

use crate::json;
use crate::proto::state::Stack;

/// The actor of an operation that `creator` starts on the stack with this name or id. As on AWS, a stack keeps its role for later
/// operations that pass none.
#[must_use]
pub fn actor(query: &Query<'_>, stack: &str, passed_role: Option<&str>, creator: &str) -> Actor {
    let known = Stack::find(query.state, query.scope, stack);
    let kept_role = || Some(json(&known.as_ref()?.options)["RoleARN"].as_str()?.to_owned());
    let role = passed_role.map(str::to_owned).or_else(kept_role).filter(|role| !is_absent_bootstrap_role(query, role));
    let Scope { region, account } = query.scope;
    let name = known.as_ref().map_or(stack, |known| &known.name);
    Actor {
        source: format!("arn:{}:cloudformation:{region}:{account}:stack/{name:.128}", partition(region)),
        role: role.unwrap_or_default(),
        creator: creator.to_owned(),
        composes_request: true,
        permission: None,
    }
}

/// The CDK always passes the role of its bootstrap, which Drydock doesn't need.
fn is_absent_bootstrap_role(query: &Query<'_>, role: &str) -> bool {
    let exists = || query.state.ask(|service| service.is_role(query.state, role)) == Some(true);
    role.contains(":role/cdk-") && role.contains("-cfn-exec-role-") && !exists()
}
