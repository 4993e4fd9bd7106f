//! Reads the policies of a role from the state.

use std::collections::BTreeMap;

use drydock_kit::{Scope, State};

use super::{Context, Decision, Policy, Principal, Request};
use crate::boundaries::boundary_of;
use crate::everywhere;
use crate::managed::ManagedPolicy;
use crate::proto::iam;
use crate::role_policies::of;

/// A role with its policies.
#[derive(Debug)]
pub struct RolePolicies {
    /// The role's ARN.
    pub arn: String,
    /// The role's name.
    pub name: String,
    /// Who may assume the role.
    pub trust: Policy,
    /// The ARN of the permissions boundary.
    pub boundary_arn: Option<String>,
    pub(super) account: String,
    /// By their keys in lower case.
    pub(super) tags: BTreeMap<String, String>,
    pub(super) permissions: Policy,
    pub(super) boundary: Option<Policy>,
}

impl RolePolicies {
    /// The role with this name or ARN, if it exists.
    #[must_use]
    pub fn of(state: &State, scope: &Scope, name_or_arn: &str) -> Option<Self> {
        let scope = everywhere(scope);
        let name = name_or_arn.rsplit('/').next()?;
        let role: iam::Role = state.document(&scope, name)?;
        if name_or_arn != name && name_or_arn != role.arn() {
            return None;
        }
        let mut permissions = Policy::default();
        for inline in state.documents::<iam::GetRolePolicyResponse>(&scope, &of(name, "")) {
            permissions
                .append(Policy::parse(&format!("the policy {}", inline.policy_name()), inline.policy_document()));
        }
        for attached in state.documents::<iam::AttachedPolicy>(&scope, &of(name, "")) {
            permissions.append(managed_policy(state, &scope, attached.policy_arn()));
        }
        Some(Self {
            arn: role.arn().to_owned(),
            name: name.to_owned(),
            trust: Policy::parse("the trust policy", role.assume_role_policy_document()),
            boundary_arn: boundary_of(&role).map(str::to_owned),
            tags: role.tags.iter().map(|tag| (tag.key().to_ascii_lowercase(), tag.value().to_owned())).collect(),
            permissions,
            boundary: boundary_of(&role).map(|arn| managed_policy(state, &scope, arn)),
            account: scope.account,
        })
    }

    /// Why Drydock's enforcement objects to a request, as a clause that follows "because". It objects unless the role's own policies
    /// certainly allow the request. The resource `*` counts as unknown.
    #[must_use]
    pub fn objection(&self, action: &str, resource: &str, keys: &BTreeMap<String, String>) -> Option<String> {
        let resource = Some(resource).filter(|resource| *resource != "*");
        match self.decide_alone(action, resource, &Context::from(keys)) {
            Decision::Allowed => None,
            Decision::Denied(refusal) => Some(refusal.to_string()),
            Decision::Undecided(doubt) => Some(doubt),
        }
    }

    /// Each Resource in the role's policies that isn't an ARN, after the name of its statement.
    pub fn malformed_resources(&self) -> impl Iterator<Item = (&str, &str)> {
        let statements = self.permissions.statements.iter();
        statements
            .flat_map(|statement| statement.malformed_resources().map(|resource| (statement.label.as_str(), resource)))
    }

    /// Whether the trust policy certainly keeps a service from assuming the role for any of its resources in a region.
    #[must_use]
    pub fn distrusts(&self, scope: &Scope, service: &str) -> bool {
        let mut context = Context::default();
        context.set("aws:SourceAccount", &scope.account);
        let principal = Principal::Service { name: service, region: &scope.region };
        let request = Request { principal, action: "sts:AssumeRole", resource: Some(&self.arn), context: &context };
        matches!(request.decide(&self.trust), Decision::Denied(_))
    }
}

/// The default version of a policy of the account or of AWS.
fn managed_policy(state: &State, scope: &Scope, arn: &str) -> Policy {
    let name = format!("the policy {}", arn.rsplit('/').next().unwrap_or(arn));
    let version = state.document::<iam::Policy>(scope, arn).and_then(|policy| {
        state.document::<iam::PolicyVersion>(scope, &format!("{arn} {}", policy.default_version_id()))
    });
    let document = version.and_then(|version| version.document).or_else(|| ManagedPolicy::with_arn(arn)?.document(arn));
    document.map_or_else(|| Policy::unknown(&name), |document| Policy::parse(&name, &document))
}
