//! Combines all policies that apply to a call into one decision.

use std::fmt;

use super::policy::{Part, Rule};
use super::principals::Naming;
use super::{Context, Policy, Principal, Request, RolePolicies, Truth};
use crate::{Arn, Effect, Element};

/// Whether a call is allowed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// It is allowed, whatever the unknown facts are.
    Allowed,
    /// It is denied, whatever the unknown facts are.
    Denied(Refusal),
    /// It depends on an unknown fact. The text is a clause that can follow "because".
    Undecided(String),
}

/// Why a call is denied. It is displayed as a clause that can follow "because".
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The kind of policy that has to change.
    pub layer: Layer,
    /// The call's action.
    pub action: String,
    /// The statement that denies the call. `None` if the call only lacks an Allow.
    pub statement: Option<String>,
    /// A clause about a statement that allows the action, but not for this call.
    pub near_miss: Option<String>,
}

/// A kind of policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Layer {
    /// A role's inline and attached policies.
    Identity,
    /// A role's permissions boundary.
    Boundary,
    /// The policy of the resource. For a role, that is its trust policy.
    Resource,
    /// The policy of a VPC endpoint.
    Endpoint,
    /// The policy of a role's session.
    Session,
    /// A service control policy of the caller's organization.
    ServiceControl,
    /// A resource control policy of the resource's organization.
    ResourceControl,
}

impl Layer {
    /// AWS's name for the kind, with its article.
    const fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Identity => ("an", "identity-based policy"),
            Self::Boundary => ("a", "permissions boundary"),
            Self::Resource => ("a", "resource-based policy"),
            Self::Endpoint => ("a", "VPC endpoint policy"),
            Self::Session => ("a", "session policy"),
            Self::ServiceControl => ("a", "service control policy"),
            Self::ResourceControl => ("a", "resource control policy"),
        }
    }
}

impl Refusal {
    /// The end of AWS's message, which follows the resource.
    #[must_use]
    pub fn message_ending(&self) -> String {
        let (article, kind) = self.layer.words();
        match self.statement {
            Some(_) => format!("with an explicit deny in {article} {kind}"),
            None => format!("because {self}"),
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (article, kind) = self.layer.words();
        match self.statement {
            Some(_) => write!(out, "{article} {kind} has an explicit deny"),
            None => write!(out, "no {kind} allows the {} action", self.action),
        }
    }
}

/// The statement of one effect that comes closest to applying.
#[derive(Clone, Copy, Default)]
struct Match<'a> {
    truth: Truth,
    closest: Option<(&'a Rule, Part<'a>)>,
}

impl Match<'_> {
    const CERTAIN: Self = Self { truth: Truth::Yes, closest: None };

    fn and(self, other: Self) -> Self {
        if other.truth < self.truth { other } else { self }
    }

    fn or(self, other: Self) -> Self {
        if other.truth > self.truth { other } else { self }
    }

    fn undecided(self) -> Decision {
        Decision::Undecided(self.closest.iter().map(|(rule, part)| rule.explain_doubt(*part)).collect())
    }
}

impl Request<'_> {
    /// Decides the call. A resource without a policy has [`Policy::default`].
    #[must_use]
    pub fn decide(&self, resource_policy: &Policy) -> Decision {
        match self.principal {
            Principal::Role(role) => self.decide_for_role(role, Some(resource_policy)),
            _ => self.decide_by(Layer::Resource, resource_policy),
        }
    }

    /// Decides whether a VPC endpoint lets the call pass. Its policy grants nothing by itself.
    #[must_use]
    pub fn decide_at_endpoint(&self, policy: &Policy) -> Decision {
        self.decide_by(Layer::Endpoint, policy)
    }

    /// The effect of one policy, for a caller that must be admitted or refused now. A statement that may apply can deny, but only a
    /// certain one allows. A statement without a principal is for every caller. The number counts the deciding statement from 1.
    #[must_use]
    pub fn effect_of(&self, policy: &Policy) -> Option<(Effect, usize)> {
        let first = |effect: Effect, needed: Truth| {
            let is_decisive = |rule: &Rule| {
                let naming = rule.statement.has(Element::Principal).then_some(Naming::Account);
                rule.effect == effect && rule.applies(self, naming).0 >= needed
            };
            policy.rules.iter().position(is_decisive).map(|position| (effect, position + 1))
        };
        first(Effect::Deny, Truth::Maybe).or_else(|| first(Effect::Allow, Truth::Yes))
    }

    fn decide_by(&self, layer: Layer, policy: &Policy) -> Decision {
        let grant = self.closest(policy, Effect::Allow, Some(Naming::Account));
        self.conclude(&[(layer, policy)], &[(layer, grant)])
    }

    /// Without a `resource_policy`, the resource leaves the decision to the role's policies, whichever account it is in.
    fn decide_for_role(&self, role: &RolePolicies, resource_policy: Option<&Policy>) -> Decision {
        let own = |policy| self.closest(policy, Effect::Allow, None);
        let granted = |naming| {
            resource_policy.map_or_else(Match::default, |policy| self.closest(policy, Effect::Allow, Some(naming)))
        };
        let organization = &role.organization;
        let mut policies = vec![(Layer::Identity, &role.permissions)];
        policies.extend(resource_policy.map(|policy| (Layer::Resource, policy)));
        policies.push((Layer::ResourceControl, &organization.resource_controls));
        let mut grants = Vec::new();
        for level in &organization.service_controls {
            policies.push((Layer::ServiceControl, level));
            grants.push((Layer::ServiceControl, own(level)));
        }

        let arn = self.resource.and_then(Arn::parse);
        let is_foreign = arn.is_some_and(|arn| arn.account != "aws" && arn.is_foreign_to(&role.account));
        // Keys and roles don't trust their own account unless their policies say so.
        let needs_consent = is_foreign || self.action.starts_with("kms:") || self.action == "sts:AssumeRole";
        if needs_consent && resource_policy.is_some() {
            grants.push((Layer::Resource, granted(Naming::Account)));
        }
        // Within an account, a resource's policy can stand in for the role's policies, if it names the caller closely enough.
        for (layer, policy, naming) in [
            (Layer::Identity, Some(&role.permissions), Naming::Role),
            (Layer::Boundary, role.boundary.as_ref(), Naming::Session),
            (Layer::Session, role.session.policy.as_ref(), Naming::Session),
        ] {
            let Some(policy) = policy else { continue };
            if layer != Layer::Identity {
                policies.push((layer, policy));
            }
            grants.push((layer, if is_foreign { own(policy) } else { own(policy).or(granted(naming)) }));
        }
        self.conclude(&policies, &grants)
    }

    /// None of the `policies` may deny the call, and it needs all `grants`.
    fn conclude(&self, policies: &[(Layer, &Policy)], grants: &[(Layer, Match<'_>)]) -> Decision {
        let refusal = |layer| Refusal { layer, action: self.action.to_owned(), statement: None, near_miss: None };
        let mut result = Match::CERTAIN;
        for &(layer, policy) in policies {
            let has_principals = matches!(layer, Layer::Resource | Layer::Endpoint | Layer::ResourceControl);
            let deny = self.closest(policy, Effect::Deny, has_principals.then_some(Naming::Account));
            match deny.truth {
                Truth::Yes => {
                    let statement = deny.closest.map(|(rule, _)| rule.label.clone());
                    return Decision::Denied(Refusal { statement, ..refusal(layer) });
                }
                Truth::Maybe => result = result.and(deny),
                Truth::No => {}
            }
        }
        for &(layer, grant) in grants {
            if grant.truth == Truth::No {
                let near_miss = grant.closest.and_then(|(rule, part)| rule.explain_miss(part, self));
                return Decision::Denied(Refusal { near_miss, ..refusal(layer) });
            }
            result = result.and(grant);
        }
        if result.truth == Truth::Yes { Decision::Allowed } else { result.undecided() }
    }

    fn closest<'p>(&self, policy: &'p Policy, effect: Effect, naming: Option<Naming>) -> Match<'p> {
        let rules = policy.rules.iter().filter(|rule| rule.effect == effect);
        let best = rules.map(|rule| (rule, rule.applies(self, naming))).max_by_key(|(_, (truth, part))| {
            let parts_passed = match part {
                Part::Action | Part::Doubt(_) => 0,
                Part::Principal => 1,
                Part::Resource => 2,
                Part::Condition(_) => 3,
            };
            (*truth, parts_passed)
        });
        best.map_or_else(Match::default, |(rule, (truth, part))| Match { truth, closest: Some((rule, part)) })
    }
}

impl RolePolicies {
    /// Decides a call by the policies that limit the role, as if the resource left the decision to them.
    #[must_use]
    pub fn decide_alone(&self, action: &str, resource: Option<&str>, context: &Context) -> Decision {
        Request { principal: Principal::Role(self), action, resource, context }.decide_for_role(self, None)
    }
}
