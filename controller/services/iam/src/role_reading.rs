//! Reads a role with its policies from the state, for the evaluator.

use drydock_kit::{Scope, State};
use drydock_policy::{Policy, RolePolicies};

use crate::boundaries::boundary_of;
use crate::everywhere;
use crate::managed::ManagedPolicy;
use crate::proto::iam;
use crate::role_policies::of;

/// The role with this name or ARN, if it exists. Drydock has no organizations, and its sessions have no policies.
#[must_use]
pub fn read_role(state: &State, scope: &Scope, name_or_arn: &str) -> Option<RolePolicies> {
    let scope = everywhere(scope);
    let name = name_or_arn.rsplit('/').next()?;
    let role: iam::Role = state.document(&scope, name)?;
    if name_or_arn != name && name_or_arn != role.arn() {
        return None;
    }
    let mut permissions = Policy::default();
    for inline in state.documents::<iam::GetRolePolicyResponse>(&scope, &of(name, "")) {
        permissions.append(Policy::parse(&format!("the policy {}", inline.policy_name()), inline.policy_document()));
    }
    for attached in state.documents::<iam::AttachedPolicy>(&scope, &of(name, "")) {
        permissions.append(managed_policy(state, &scope, attached.policy_arn()));
    }
    Some(RolePolicies {
        arn: role.arn().to_owned(),
        name: name.to_owned(),
        trust: Policy::parse("the trust policy", role.assume_role_policy_document()),
        boundary_arn: boundary_of(&role).map(str::to_owned),
        tags: role.tags.iter().map(|tag| (tag.key().to_ascii_lowercase(), tag.value().to_owned())).collect(),
        permissions,
        boundary: boundary_of(&role).map(|arn| managed_policy(state, &scope, arn)),
        account: scope.account,
        ..RolePolicies::default()
    })
}

/// The default version of a policy of the account or of AWS.
pub(crate) fn managed_policy(state: &State, scope: &Scope, arn: &str) -> Policy {
    let name = format!("the policy {}", arn.rsplit('/').next().unwrap_or(arn));
    let version = state.document::<iam::Policy>(scope, arn).and_then(|policy| {
        state.document::<iam::PolicyVersion>(scope, &format!("{arn} {}", policy.default_version_id()))
    });
    let document = version.and_then(|version| version.document).or_else(|| ManagedPolicy::with_arn(arn)?.document(arn));
    document.map_or_else(|| Policy::unknown(&name), |document| Policy::parse(&name, &document))
}
