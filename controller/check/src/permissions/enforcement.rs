//! Decides a live request of a task, of automation, of a session or of an IAM user, by the policies of its caller and of its resource.
//! The controller asks when the request arrives. `explain`, `status` and `check` ask again for a recorded request, to see whether it has
//! been allowed since.

use std::sync::Arc;

use drydock_access::{Denial, Trust, denials};
use drydock_kit::authorization::{Authorization, Permission};
use drydock_kit::{Query, Registry, Scope};
use drydock_model::arn::partition;
use drydock_policy::{Arn, Context, Decision, Principal, Refusal, Request, RolePolicies};

use super::call::{Actor, Call, Purpose, regional_arn, s3_arn, universal_keys};
use super::judge;
use super::resources::Guard;
use crate::Account;
use crate::Consequence::BrokenFeature;

const APPLICATION: Purpose = Purpose::new(
    BrokenFeature,
    "do its work",
    "The call fails with `AccessDenied`, or with `Unable to locate credentials` if there is no role.",
);

/// One action of a request on one resource.
#[derive(Debug, Clone, Copy)]
pub struct Attempt<'a> {
    /// As policies name it.
    pub action: &'a str,
    /// An ARN, or `*` if the request names no resource that Drydock recognises.
    pub resource: &'a str,
    /// The request's own condition keys.
    pub keys: &'a Context,
    /// The request continues a multipart upload, whose first request had the keys that a bucket's policy may ask for.
    pub is_continuation: bool,
}

/// The policies don't certainly allow an attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lack {
    /// A clause that can follow "because".
    pub reason: String,
    /// The end of AWS's message, which follows the resource.
    pub message_ending: String,
    /// Whether the cluster refuses the request. Otherwise it only reports the lack.
    pub is_refused: bool,
}

/// The resource on which a role lacks a permission, with the lack. `keys` are the request's condition keys.
#[must_use]
pub fn first_lack<'a>(
    account: &Account<'_>,
    role: &str,
    permission: &'a Permission,
    keys: &Context,
) -> Option<(&'a str, Lack)> {
    let action = permission.action_in_policies();
    let attempt = |action, resource| Attempt { action, resource, keys, is_continuation: permission.is_continuation };
    let is_enforced = denials::is_enforced(account.query.state, action);
    let is_allowed_otherwise =
        permission.alternatives.iter().any(|resource| attempt(action, resource).lack(account, role).is_none());
    let mut reported = None;
    for resource in permission.resources.iter().map(String::as_str) {
        let attempt = attempt(action, resource);
        let Some(lack) = attempt.lack(account, role) else { continue };
        if is_allowed_otherwise && !attempt.is_denied_explicitly(account, role) {
            continue;
        }
        if lack.is_refused || !is_enforced {
            return Some((resource, lack));
        }
        // A lack that is only reported must not hide a Deny on a later resource.
        reported.get_or_insert((resource, lack));
    }
    reported
}

/// The resource on which a session of AssumeRole or an IAM user is refused, with the cause. `identity` is the ARN of the role or the
/// user. Deployment tools use such credentials, so a doubt never refuses them, whatever the mode of task roles is.
#[must_use]
pub fn claimed_denial<'a>(
    account: &Account<'_>,
    identity: &str,
    permission: &'a Permission,
) -> Option<(&'a str, Refusal)> {
    let (state, action) = (account.query.state, permission.action_in_policies());
    // STS lets anybody assume any role, and AWS's policies say nothing about Drydock's own actions.
    let is_exempt = action.starts_with("sts:") || action.starts_with("drydock:");
    if is_exempt || !state.settings().like_aws || !denials::is_enforced(state, action) {
        return None;
    }
    let keys = &permission.live_keys();
    permission.resources.iter().find_map(|resource| {
        let attempt = Attempt { action, resource, keys, is_continuation: permission.is_continuation };
        let refusal = in_region_of(account, resource, |account| attempt.certain_refusal(account, identity))?;
        Some((resource.as_str(), refusal))
    })
}

impl<'a> Attempt<'a> {
    /// The attempt of a record, with the record's keys.
    #[must_use]
    pub fn recorded(denial: &'a Denial, keys: &'a Context) -> Self {
        Self { action: &denial.action, resource: &denial.resource, keys, is_continuation: false }
    }

    /// `None` if the attempt is allowed. The role is empty for a task that has none. The account must be in the cluster's own region,
    /// where the buckets are.
    #[must_use]
    pub fn lack(&self, account: &Account<'_>, role: &str) -> Option<Lack> {
        in_region_of(account, self.resource, |account| self.lack_in_region(account, role))
    }

    fn is_denied_explicitly(&self, account: &Account<'_>, role: &str) -> bool {
        in_region_of(account, self.resource, |account| {
            let decision = account.policies.role(account, role).map(|policies| self.decide(account, &policies).0);
            matches!(decision, Some(Decision::Denied(refusal)) if refusal.statement.is_some())
        })
    }

    fn lack_in_region(&self, account: &Account<'_>, role: &str) -> Option<Lack> {
        let state = account.query.state;
        let is_enforced = denials::is_enforced(state, self.action);
        let trust = Trust::of(state);
        let is_chosen = trust.task_roles == "enforce";
        let mut message_ending = None;
        let (reason, is_strict) = match account.policies.role(account, role) {
            None if role.is_empty() => ("the task has no task role".to_owned(), true),
            None => ("the role doesn't exist in IAM".to_owned(), is_chosen || trust.required),
            Some(policies) => match self.decide(account, &policies) {
                (Decision::Allowed, _) => return None,
                (Decision::Denied(refusal), _) => {
                    message_ending = Some(refusal.message_ending());
                    (refusal.to_string(), is_chosen || trust.required)
                }
                (Decision::Undecided(_), true) if self.is_continuation => return None,
                // Such a request has worked in closed clusters, and may work on AWS. Only the mode `enforce` refuses it.
                (Decision::Undecided(doubt), true) => (doubt, is_chosen),
                (Decision::Undecided(doubt), false) => (doubt, is_chosen || trust.required),
            },
        };
        // `like_aws` alone refuses only what AWS is certain to refuse.
        let fails_on_aws = || {
            let actor = Actor::role(account, &judge::role_resource(account, role), role);
            state.settings().like_aws && judge::certain_denial(account, &self.as_call(&actor)).is_some()
        };
        let message_ending = message_ending.unwrap_or_else(|| format!("because {reason}"));
        Some(Lack { reason, message_ending, is_refused: is_enforced && (is_strict || fails_on_aws()) })
    }

    /// Why AWS is certain to refuse the attempt of a user, or of any session of a role.
    fn certain_refusal(&self, account: &Account<'_>, identity: &str) -> Option<Refusal> {
        let mut keys = self.keys.clone();
        // Users are read only here, so that a task or a stack can't gain rights by naming a user as its role.
        let policies = if judge::is_user(identity) {
            let user = drydock_iam::read_user(account.query.state, account.query.scope, identity)?;
            keys.set("aws:PrincipalType", "User");
            keys.set("aws:username", &user.name);
            Arc::new(user)
        } else {
            account.policies.role(account, identity).filter(|_| !judge::is_linked_role(identity))?
        };
        let attempt = Attempt { keys: &keys, ..*self };
        // The caller may do whatever a task with the same policies may do.
        if attempt.decide(account, &policies).0 == Decision::Allowed {
            return None;
        }
        // Unlike a task, a person may have signed in with a second factor, so that key stays unknown.
        let actor = Actor {
            context: universal_keys(account),
            ..Actor::role(account, &judge::role_resource(account, identity), identity)
        };
        judge::refusal(account, &attempt.as_call(&actor), &policies, self.action)
    }

    /// The decision, and whether only the resource's policy leaves it open.
    fn decide(&self, account: &Account<'_>, role: &RolePolicies) -> (Decision, bool) {
        let resource = Some(self.resource).filter(|resource| *resource != "*");
        let guard = guard_of(account, self.resource);
        let mut context = universal_keys(account);
        context.set("aws:MultiFactorAuthPresent", "false");
        context.extend(self.keys);
        guard.add_keys(account, &mut context);
        let alone = || role.decide_alone(self.action, resource, &context);
        let allows = |resource: &String| role.decide_alone(self.action, Some(resource), &context) == Decision::Allowed;
        if resource.is_none()
            && whole_service(account, self.action).is_some_and(|resources| resources.iter().all(allows))
        {
            return (Decision::Allowed, false);
        }
        // Drydock lets roles use the keys that AWS manages directly, because no service encrypts on their behalf.
        if guard.resource.is_none() || guard.is_managed_key {
            return (alone(), false);
        }
        let request = Request { principal: Principal::Role(role), action: self.action, resource, context: &context };
        let decision = request.decide(&guard.policy);
        let is_doubt_of_resource = matches!(decision, Decision::Undecided(_)) && alone() == Decision::Allowed;
        (decision, is_doubt_of_resource)
    }

    pub(super) fn as_call(&self, actor: &Actor) -> Call {
        let mut call = match self.resource {
            "*" => actor.calls_unknown(&APPLICATION, self.action),
            resource => actor.calls(&APPLICATION, self.action, resource),
        };
        call.actor.context.extend(self.keys);
        call
    }
}

/// For an action that takes no resource, the texts by which a statement may cover it. A Deny on one bucket therefore doesn't stop
/// ListBuckets, while a Deny on all of S3 does. `None` if the action takes resources, so that `*` stands for an unknown one.
fn whole_service(account: &Account<'_>, action: &str) -> Option<[String; 3]> {
    let (prefix, name) = action.split_once(':')?;
    let takes_none = |api: &Authorization| {
        let renamed = api.rows.iter().find(|row| (api.action)(row.operations) == name);
        renamed.or_else(|| api.row(name)).is_some_and(|row| row.sources.is_empty())
    };
    let mut apis = Registry::of(account.query.state).services().flat_map(|service| service.authorization);
    apis.find(|api| api.prefix == prefix && takes_none(api))?;
    let global = format!("arn:{}:{prefix}:::*", partition(&account.query.scope.region));
    Some(["*".to_owned(), regional_arn(account, prefix, "*"), global])
}

fn guard_of(account: &Account<'_>, resource: &str) -> Arc<Guard> {
    match Arn::parse(resource) {
        // A request can name a thousand objects, which share their bucket's policy.
        Some(Arn { service: "s3", resource: path, .. }) => {
            let bucket = path.split_once('/').map_or(path, |(bucket, _)| bucket);
            account.policies.guard(account, &s3_arn(account, bucket))
        }
        // An alias has no policy. A request that changes one also needs a permission on its key.
        Some(Arn { service: "kms", resource: name, .. }) if name.starts_with("alias/") => Arc::default(),
        _ => account.policies.guard(account, resource),
    }
}

fn in_region_of<T>(account: &Account<'_>, resource: &str, read: impl FnOnce(&Account<'_>) -> T) -> T {
    let query = &account.query;
    match Arn::parse(resource).filter(|arn| !arn.region.is_empty() && !query.scope.contains(arn)) {
        Some(arn) => read(&Account::new(Query::at(query.state, &Scope::of(&arn), query.now))),
        None => read(account),
    }
}

/// Whether automation that has no role of its own may make a call regardless of its creator's role. `source` is its ARN.
#[must_use]
pub fn is_free_of_creator(account: &Account<'_>, source: &str, permission: &Permission) -> bool {
    let state = account.query.state;
    let trust = Trust::of(state);
    let is_like_aws_alone = state.settings().like_aws && !trust.required && trust.task_roles.is_empty();
    // On AWS, only a stack acts with its creator's rights. `like_aws` evaluates the policies of other sources' targets instead.
    let is_stack = source.split(':').nth(2) == Some("cloudformation");
    (is_like_aws_alone && !is_stack)
        || permission.resources.iter().all(|resource| admits_source(account, source, &permission.action, resource))
}

/// Whether the policy of a queue, a topic or a function certainly lets the rule, the bucket or the log group with this ARN deliver to
/// it. On AWS, such a source needs no role.
#[must_use]
pub fn admits_source(account: &Account<'_>, source: &str, action: &str, resource: &str) -> bool {
    let (Some(origin), Some(target)) = (Arn::parse(source), Arn::parse(resource)) else { return false };
    let (name, source) = match origin.service {
        "events" => ("events.amazonaws.com", source.to_owned()),
        "logs" => ("logs.amazonaws.com", format!("{source}:*")),
        "s3" => ("s3.amazonaws.com", source.to_owned()),
        _ => return false,
    };
    if !matches!(target.service, "sqs" | "sns" | "lambda") || !origin.is_in(target.region, target.account) {
        return false;
    }
    let mut context = Context::default();
    context.set("aws:SourceArn", &source);
    context.set("aws:SourceAccount", target.account);
    let guard = in_region_of(account, resource, |account| account.policies.guard(account, resource));
    // A delivery inside the cluster has no transport that such statements could test.
    let policy = guard.policy.clone().without_guardrails();
    let principal = Principal::Service { name, region: target.region };
    Request { principal, action, resource: Some(resource), context: &context }.decide(&policy) == Decision::Allowed
}
