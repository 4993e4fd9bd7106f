//! A role with all the policies that limit its calls.

use std::collections::BTreeMap;

use super::{Context, Decision, Policy, Principal, Request};

/// A role with its policies. The default may do nothing.
#[derive(Debug, Default)]
pub struct RolePolicies {
    /// The role's ARN.
    pub arn: String,
    /// The role's name.
    pub name: String,
    /// The account that the role belongs to.
    pub account: String,
    /// The role's tags, by their keys in lower case.
    pub tags: BTreeMap<String, String>,
    /// Who may assume the role.
    pub trust: Policy,
    /// The inline and the attached policies.
    pub permissions: Policy,
    /// The permissions boundary.
    pub boundary: Option<Policy>,
    /// The ARN of the permissions boundary.
    pub boundary_arn: Option<String>,
    /// The session that makes the calls.
    pub session: Session,
    /// The policies of the account's organization.
    pub organization: Organization,
}

/// A session of a role. The default has an unknown name and no policy.
#[derive(Debug, Default)]
pub struct Session {
    /// The last part of the session's ARN.
    pub name: Option<String>,
    /// The policy that was passed to AssumeRole.
    pub policy: Option<Policy>,
}

/// The policies of AWS Organizations. The default is an account outside any organization.
#[derive(Debug, Default)]
pub struct Organization {
    /// The service control policies of each level, from the root to the account. Every level must allow a call.
    pub service_controls: Vec<Policy>,
    /// The resource control policies of the called resource's account. They can only deny, because `RCPFullAWSAccess` is always attached.
    pub resource_controls: Policy,
}

impl RolePolicies {
    /// Each Resource in the role's policies that isn't an ARN, after the name of its statement.
    pub fn malformed_resources(&self) -> impl Iterator<Item = (&str, &str)> {
        let rules = self.permissions.rules.iter();
        rules.flat_map(|rule| rule.malformed_resources().map(|resource| (rule.label.as_str(), resource)))
    }

    /// Whether the trust policy certainly keeps a service from assuming the role for any of the account's resources in a region.
    #[must_use]
    pub fn distrusts(&self, region: &str, service: &str) -> bool {
        let mut context = Context::default();
        context.set("aws:SourceAccount", &self.account);
        let principal = Principal::Service { name: service, region };
        let request = Request { principal, action: "sts:AssumeRole", resource: Some(&self.arn), context: &context };
        matches!(request.decide(&self.trust), Decision::Denied(_))
    }
}
