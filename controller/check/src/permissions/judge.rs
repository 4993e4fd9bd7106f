//! Decides a call, together with the calls to KMS that an encrypted resource adds, and says which resource has to change.

use std::sync::Arc;

use drydock_model::arn::partition;
use drydock_policy::{Arn, Decision, Layer, Policy, Principal, Refusal, Request, RolePolicies};
use drydock_proto::control::Respect;

use super::call::{ASSUME_ROLE, Call, Caller, LOG_DELIVERY, Necessity, key_arn};
use super::resources::Guard;
use crate::{Account, FindingResource};

const NOT_PRINCIPAL_REMEDY: &str = "NotPrincipal can't exempt a role that has a permissions boundary. Deny the Principal \"*\" \
                                    instead, with the condition ArnNotEquals on aws:PrincipalArn.";

/// Why one action of a call isn't certainly allowed.
#[derive(Debug)]
pub(super) struct Objection {
    pub(super) call: Call,
    pub(super) action: String,
    /// The resource that has to change.
    pub(super) culprit: FindingResource,
    /// The called resource, if Drydock has it.
    pub(super) target: Option<FindingResource>,
    pub(super) problem: Problem,
}

#[derive(Debug)]
pub(super) enum Problem {
    Denied(Refusal),
    /// The kind of policy that is in doubt, and a clause that gives the reason.
    Undecided(Layer, String),
    UnknownRole,
    UnknownInstanceRole,
    /// The kind of role.
    NoRole(&'static str),
    /// A service can't use a key that AWS manages.
    ManagedKey,
    DisabledKey,
    /// AWS would allow the call, but Drydock's enforcement has refused it.
    RefusedOnlyHere,
}

impl Problem {
    pub(super) const fn is_certain(&self) -> bool {
        !matches!(self, Self::Undecided(..) | Self::UnknownRole | Self::UnknownInstanceRole)
    }
}

/// AWS's message, if the call is required and certainly denied.
pub(super) fn certain_denial(account: &Account<'_>, call: &Call) -> Option<String> {
    if call.actor.necessity != Necessity::Required || account.is_being_deployed() {
        return None;
    }
    let objection = objections(account, call).into_iter().find(|objection| objection.problem.is_certain())?;
    let scope = account.query.scope;
    let user = match &call.actor.caller {
        Caller::Role(role) | Caller::LinkedRole(role) => {
            format!("arn:{}:sts::{}:assumed-role/{}/session", partition(&scope.region), scope.account, role_name(role))
        }
        Caller::Service(name) => (*name).to_owned(),
        _ => "anonymous".to_owned(),
    };
    let resource = objection.call.resource.as_deref().unwrap_or("*");
    let reason = match &objection.problem {
        Problem::Denied(refusal) => format!(" {}", refusal.message_ending()),
        _ => String::new(),
    };
    Some(format!("User: {user} is not authorized to perform: {} on resource: {resource}{reason}", objection.action))
}

/// Why AWS is certain to refuse an action of a call to a role or a user with these policies.
pub(super) fn refusal(account: &Account<'_>, call: &Call, policies: &RolePolicies, action: &str) -> Option<Refusal> {
    let guard = account.policies.guard_on_aws(account, call.resource.as_deref().unwrap_or("*"));
    let judge = Judge { account, call, guard: &guard };
    let (_, Problem::Denied(refusal)) = judge.of_role(policies, action)? else { return None };
    // A resource's policy that names a user isn't limited by the user's boundary, as it would be for a role.
    let bypasses_boundary = is_user(&policies.arn)
        && refusal.layer == Layer::Boundary
        && refusal.statement.is_none()
        && !matches!(
            judge.decide(Principal::Role(&judge.bare_role(&policies.arn)), action, &guard.policy),
            Decision::Denied(_)
        );
    (!bypasses_boundary).then_some(refusal)
}

pub(super) fn is_user(arn: &str) -> bool {
    Arn::parse(arn).is_some_and(|arn| arn.resource.starts_with("user/"))
}

/// AWS itself keeps the policies of service-linked roles right.
pub(super) fn is_linked_role(role: &str) -> bool {
    role.contains("/aws-service-role/") || role.starts_with("AWSServiceRoleFor")
}

pub(super) fn role_name(role: &str) -> &str {
    role.rsplit('/').next().unwrap_or(role)
}

pub(super) fn role_resource(account: &Account<'_>, role: &str) -> FindingResource {
    account.resource("AWS::IAM::Role", role, role_name(role))
}

/// A call that was refused here has met the stand-ins as they are.
fn was_refused(call: &Call) -> bool {
    call.actor.necessity == Necessity::Observed { is_refused: true }
}

pub(super) fn objections(account: &Account<'_>, call: &Call) -> Vec<Objection> {
    let arn = call.resource.as_deref().unwrap_or("*");
    let guard = if was_refused(call) {
        account.policies.guard(account, arn)
    } else {
        account.policies.guard_on_aws(account, arn)
    };
    let judge = Judge { account, call, guard: &guard };
    if let Some(objection) = judge.unusable_key() {
        return vec![objection];
    }
    let mut objections = Vec::new();
    for action in &call.actions {
        objections.extend(judge.objection(action));
        objections.extend(judge.objections_of_key(action));
    }
    objections
}

struct Judge<'j, 'a> {
    account: &'j Account<'a>,
    call: &'j Call,
    guard: &'j Guard,
}

impl Judge<'_, '_> {
    fn object(&self, action: &str, culprit: FindingResource, problem: Problem) -> Objection {
        let target = self.guard.resource.clone();
        Objection { call: self.call.clone(), action: action.to_owned(), culprit, target, problem }
    }

    fn unusable_key(&self) -> Option<Objection> {
        let action = self.call.actions.first().filter(|_| self.call.needs_own_key)?;
        if self.guard.is_key_of_aws() {
            return Some(self.object(action, self.call.actor.owner.clone(), Problem::ManagedKey));
        }
        let key = self.guard.resource.clone().filter(|_| self.guard.is_disabled)?;
        Some(self.object(action, key, Problem::DisabledKey))
    }

    fn objection(&self, action: &str) -> Option<Objection> {
        let region = self.account.query.scope.region.as_str();
        let (culprit, problem) = match &self.call.actor.caller {
            Caller::Missing(resource, kind) => ((**resource).clone(), Problem::NoRole(kind)),
            Caller::UnknownInstances(resource) => ((**resource).clone(), Problem::UnknownInstanceRole),
            Caller::Role(role) => self.with_role(role, |role| self.of_role(role, action))?,
            Caller::LinkedRole(arn) => self.of_linked_role(arn, action)?,
            Caller::Service(name) if action == ASSUME_ROLE => self.with_role(&self.guard.arn, |role| {
                let decision = self.decide(Principal::Service { name, region }, action, &role.trust);
                Some((role_resource(self.account, &role.arn), problem(decision, Layer::Resource)?))
            })?,
            Caller::Service(name) => self.of_outsider(Principal::Service { name, region }, action)?,
            Caller::Anonymous => self.of_outsider(Principal::Anonymous, action)?,
        };
        let is_for_boundary = self.is_denied_for_boundary(action, &problem);
        let mut objection = self.object(action, culprit, problem);
        if is_for_boundary {
            objection.call.remedy = Some(NOT_PRINCIPAL_REMEDY);
        }
        Some(objection)
    }

    /// Whether the resource's Deny would spare the role if it had no permissions boundary.
    fn is_denied_for_boundary(&self, action: &str, problem: &Problem) -> bool {
        let Caller::Role(role) = &self.call.actor.caller else { return false };
        let is_explicit = |refusal: &Refusal| refusal.layer == Layer::Resource && refusal.statement.is_some();
        matches!(problem, Problem::Denied(refusal) if is_explicit(refusal))
            && self.account.policies.role(self.account, role).is_some_and(|role| {
                let unbounded = RolePolicies { tags: role.tags.clone(), ..self.bare_role(&role.arn) };
                let decision = self.decide(Principal::Role(&unbounded), action, &self.guard.policy);
                role.boundary.is_some() && !matches!(&decision, Decision::Denied(refusal) if is_explicit(refusal))
            })
    }

    /// A role of the account that has no policies.
    fn bare_role(&self, arn: &str) -> RolePolicies {
        let account = self.account.query.scope.account.clone();
        RolePolicies { arn: arn.to_owned(), name: role_name(arn).to_owned(), account, ..RolePolicies::default() }
    }

    fn of_linked_role(&self, arn: &str, action: &str) -> Option<(FindingResource, Problem)> {
        let (culprit, mut problem) = self.of_outsider(Principal::Role(&self.bare_role(arn)), action)?;
        // Nobody can add to the role's own policies.
        if let Problem::Denied(refusal) = &mut problem {
            refusal.layer = Layer::Resource;
        }
        Some((culprit, problem))
    }

    fn with_role(
        &self,
        role: &str,
        judge: impl FnOnce(&RolePolicies) -> Option<(FindingResource, Problem)>,
    ) -> Option<(FindingResource, Problem)> {
        if is_linked_role(role) {
            return None;
        }
        let is_real = |policies: &Arc<RolePolicies>| was_refused(self.call) || !self.account.is_stand_in(&policies.arn);
        match self.account.policies.role(self.account, role).filter(is_real) {
            Some(policies) => judge(&policies),
            None => Some((role_resource(self.account, role), Problem::UnknownRole)),
        }
    }

    fn of_role(&self, role: &RolePolicies, action: &str) -> Option<(FindingResource, Problem)> {
        let is_policy_unknown = match &self.guard.resource {
            // The resource policies of CloudWatch Logs apply only to AWS's services.
            Some(resource) if resource.resource_type == "AWS::Logs::LogGroup" => false,
            Some(resource) => self.account.is_incomplete(&resource.id, Respect::Permissions),
            // Other resources of the account rarely grant anything to a role that their owner doesn't know.
            None => {
                action.starts_with("kms:")
                    || action.starts_with("elasticfilesystem:Client")
                    || action == ASSUME_ROLE
                    || Arn::parse(&self.guard.arn)
                        .is_some_and(|arn| arn.is_foreign_to(&self.account.query.scope.account))
            }
        };
        let mut decision = self.decide(Principal::Role(role), action, &self.guard.policy);
        if is_policy_unknown && matches!(&decision, Decision::Denied(refusal) if refusal.statement.is_none()) {
            decision = self.decide(Principal::Role(role), action, &self.unknown_policy());
        }
        // The real resource has another ARN, so only a role that may use no resource at all is certain to be denied.
        let is_copy = self.account.is_saved(&role.arn) && self.names_own_resource();
        if (self.guard.is_stand_in || is_copy) && matches!(decision, Decision::Denied(_)) {
            let call = Call { resource: None, alias: None, ..self.call.clone() };
            let anywhere = Judge { call: &call, ..*self }.decide(Principal::Role(role), action, &self.guard.policy);
            if !matches!(anywhere, Decision::Denied(_)) {
                let reason =
                    if is_copy { "the resource's ARN may differ on AWS" } else { "Drydock has invented the resource" };
                decision = Decision::Undecided(reason.to_owned());
            }
        }
        let is_refused = was_refused(self.call);
        let problem = problem(decision, Layer::Identity).or_else(|| is_refused.then_some(Problem::RefusedOnlyHere))?;
        let culprit = match (&problem, &self.guard.resource) {
            (Problem::Denied(Refusal { layer: Layer::Resource, .. }), Some(resource)) => resource.clone(),
            _ => role_resource(self.account, &role.arn),
        };
        Some((culprit, problem))
    }

    /// An ARN can go on after that of the resource, as an object's or a log stream's does.
    fn names_own_resource(&self) -> bool {
        let arn = &self.guard.arn;
        let ends = arn.match_indices([':', '/']).map(|(end, _)| end).chain([arn.len()]);
        ends.map(|end| &arn[..end]).any(|start| self.account.is_declared(start))
            || self.guard.resource.as_ref().is_some_and(|resource| self.account.is_declared(&resource.name))
    }

    /// Only the resource's policy can admit a caller that has no role.
    fn of_outsider(&self, principal: Principal<'_>, action: &str) -> Option<(FindingResource, Problem)> {
        let Some(resource) = &self.guard.resource else {
            let decision = self.decide(principal, action, &self.unknown_policy());
            return Some((self.call.actor.owner.clone(), problem(decision, Layer::Resource)?));
        };
        let mut decision = self.decide(principal, action, &self.guard.policy);
        if decision == Decision::Allowed && self.call.is_rule_to_topic(action) {
            // EventBridge's guide says that a topic's policy can't have conditions for it, but many policies do.
            let call = self.without_source();
            if (Judge { call: &call, ..*self }).decide(principal, action, &self.guard.policy) != Decision::Allowed {
                decision = Decision::Undecided(
                    "AWS doesn't promise EventBridge's condition keys to a topic's policy".to_owned(),
                );
            }
        }
        Some((resource.clone(), problem(decision, Layer::Resource)?))
    }

    fn unknown_policy(&self) -> Policy {
        Policy::unknown(&format!("the policy of {}", self.call.resource.as_deref().unwrap_or("the resource")))
    }

    fn without_source(&self) -> Call {
        let mut call = self.call.clone();
        call.actor.source_arns.clear();
        call.actor.context.set_absent("aws:SourceArn");
        call.actor.context.set_absent("aws:SourceAccount");
        call
    }

    /// The best decision for any spelling of the source and of the resource. An explicit denial of the first spelling is final.
    fn decide(&self, principal: Principal<'_>, action: &str, policy: &Policy) -> Decision {
        let mut context = self.call.actor.context.clone();
        self.guard.add_keys(self.account, &mut context);
        let mut decide_for = |source: Option<&String>, resource: Option<&str>| {
            if let Some(source) = source {
                context.set("aws:SourceArn", source);
            }
            Request { principal, action, resource, context: &context }.decide(policy)
        };
        let sources = &self.call.actor.source_arns;
        let resource = self.call.resource.as_deref();
        let mut best = decide_for(sources.first(), resource);
        let by_alias = self.call.alias.iter().map(|alias| (sources.first(), Some(alias.as_str())));
        for (source, resource) in by_alias.chain(sources.iter().skip(1).map(|source| (Some(source), resource))) {
            if matches!(best, Decision::Allowed | Decision::Denied(Refusal { statement: Some(_), .. })) {
                break;
            }
            match decide_for(source, resource) {
                Decision::Denied(_) => {}
                better => best = better,
            }
        }
        best
    }

    fn objections_of_key(&self, action: &str) -> Vec<Objection> {
        let key = self.guard.key.as_deref().filter(|key| !key.is_empty());
        let is_service = matches!(self.call.actor.caller, Caller::Service(_));
        let (Some(key), Some(resource), Some(key_actions)) =
            (key, &self.guard.resource, key_actions(action, &self.call.actor.caller))
        else {
            return Vec::new();
        };
        let guard = self.account.policies.guard_on_aws(self.account, &key_arn(self.account, key));
        if guard.is_managed_key || key.contains("alias/aws/") {
            return Vec::from_iter(
                is_service.then(|| self.object(key_actions[0], resource.clone(), Problem::ManagedKey)),
            );
        }
        let call = self.call_to_key(action, &guard.arn);
        let judge = Judge { account: self.account, call: &call, guard: &guard };
        match &guard.resource {
            Some(key) if guard.is_disabled => vec![judge.object(key_actions[0], key.clone(), Problem::DisabledKey)],
            _ => key_actions.iter().filter_map(|action| judge.objection(action)).collect(),
        }
    }

    fn call_to_key(&self, action: &str, key_arn: &str) -> Call {
        // SNS's guide says that KMS doesn't get EventBridge's source.
        let mut call = if self.call.is_rule_to_topic(action) { self.without_source() } else { self.call.clone() };
        call.resource = Some(key_arn.to_owned());
        call.alias = None;
        // The encrypted resource's service makes this call, from its own network.
        call.actor.context.forget("aws:SourceVpc");
        call.actor.context.forget("aws:SourceVpce");
        if let Necessity::Observed { .. } = call.actor.necessity {
            call.actor.necessity = Necessity::Required;
        }
        let service = action.split_once(':').map_or(action, |(service, _)| service);
        if let Caller::Role(_) = call.actor.caller {
            call.actor
                .context
                .set("kms:ViaService", &format!("{service}.{}.amazonaws.com", self.account.query.scope.region));
        } else if !call.actor.source_arns.is_empty() {
            // AWS's examples of key policies name either the source or the encrypted resource.
            call.actor.source_arns.push(self.guard.arn.clone());
        }
        let context_key = match service {
            "secretsmanager" => "SecretARN",
            "ssm" => "PARAMETER_ARN",
            "sqs" => "aws:sqs:arn",
            "sns" => "aws:sns:topicArn",
            _ => return call,
        };
        call.with_key(&format!("kms:EncryptionContext:{context_key}"), &self.guard.arn)
    }
}

/// What the caller of an action needs from the key of an encrypted resource.
fn key_actions(action: &str, caller: &Caller) -> Option<&'static [&'static str]> {
    // An Application Load Balancer can't write to such a bucket whatever the key's policy says, which is a finding of its own.
    let can_encrypt_objects = !matches!(caller, Caller::Service(name) if *name != LOG_DELIVERY);
    match action {
        "sqs:SendMessage" | "sns:Publish" => Some(&["kms:GenerateDataKey", "kms:Decrypt"]),
        "sqs:ReceiveMessage" | "secretsmanager:GetSecretValue" | "ssm:GetParameters" | "s3:GetObject" => {
            Some(&["kms:Decrypt"])
        }
        "s3:PutObject" if can_encrypt_objects => Some(&["kms:GenerateDataKey"]),
        _ => None,
    }
}

fn problem(decision: Decision, layer: Layer) -> Option<Problem> {
    match decision {
        Decision::Allowed => None,
        Decision::Denied(refusal) => Some(Problem::Denied(refusal)),
        Decision::Undecided(doubt) => Some(Problem::Undecided(layer, doubt)),
    }
}
