//! A call that AWS makes on a user's behalf, with its caller and its purpose.

use drydock_model::arn::partition;
use drydock_policy::Context;

use crate::{Account, Consequence, FindingResource, is_placeholder};

pub(super) const ASSUME_ROLE: &str = "sts:AssumeRole";
/// The service that writes the logs of Network Load Balancers.
pub(super) const LOG_DELIVERY: &str = "delivery.logs.amazonaws.com";

/// Why a call is made, and what users see if it is denied.
#[derive(Debug)]
pub(super) struct Purpose {
    pub(super) consequence: Consequence,
    /// Replaces the consequence if only the key of an encrypted resource is denied.
    pub(super) consequence_of_key: Option<Consequence>,
    /// Follows "to", as in `pull an image`.
    pub(super) aim: &'static str,
    pub(super) symptom: &'static str,
    /// The path of a policy of AWS's that allows the call.
    pub(super) managed_policy: Option<&'static str>,
    /// The `stoppedReason` of a task, with `{resource}` and `{denial}` to fill in.
    pub(super) stopped_reason: Option<&'static str>,
}

impl Purpose {
    pub(super) const fn new(consequence: Consequence, aim: &'static str, symptom: &'static str) -> Self {
        Self { consequence, consequence_of_key: None, aim, symptom, managed_policy: None, stopped_reason: None }
    }

    /// AWS tests the call when the resource is created, but uses the key only later.
    pub(super) const fn with_untested_key(self) -> Self {
        Self { consequence_of_key: Some(Consequence::BrokenFeature), ..self }
    }

    pub(super) const fn granted_by(self, path: &'static str) -> Self {
        Self { managed_policy: Some(path), ..self }
    }

    pub(super) const fn stopping_with(self, reason: &'static str) -> Self {
        Self { stopped_reason: Some(reason), ..self }
    }
}

#[derive(Debug, Clone)]
pub(super) enum Caller {
    /// By its name or its ARN.
    Role(String),
    /// A service-linked role, by its ARN. Its own policies don't allow the call, so only the resource's policy can.
    LinkedRole(String),
    /// By its principal's name.
    Service(&'static str),
    Anonymous,
    /// The resource should name a role of this kind, such as `task role`, but doesn't.
    Missing(Box<FindingResource>, &'static str),
    /// The resource's container instances have a role that Drydock doesn't know.
    UnknownInstances(Box<FindingResource>),
}

/// How much a denial matters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Necessity {
    /// The call was made here. Drydock may have refused it too.
    Observed {
        is_refused: bool,
    },
    Required,
    /// The resource does its main work without the call.
    Optional,
    /// The clause says why Drydock can't tell whether AWS makes the call.
    Possible(&'static str),
}

/// The delivery that a call is part of.
#[derive(Debug, Clone)]
pub(super) struct Delivery {
    pub(super) source: String,
    pub(super) target: String,
    /// Tells several ways from one source to one target apart.
    pub(super) route: String,
}

/// Who makes calls, and for which resource.
#[derive(Debug, Clone)]
pub(super) struct Actor {
    /// The resource that suffers if a call is denied.
    pub(super) owner: FindingResource,
    pub(super) caller: Caller,
    pub(super) context: Context,
    pub(super) necessity: Necessity,
    pub(super) delivery: Option<Delivery>,
    /// The possible values of `aws:SourceArn`. It is enough that a policy admits one of them, and fixes use the first.
    pub(super) source_arns: Vec<String>,
}

/// Some actions on one resource, all of which must be allowed.
#[derive(Debug, Clone)]
pub(super) struct Call {
    pub(super) actor: Actor,
    pub(super) purpose: &'static Purpose,
    /// That of the purpose, unless the caller's circumstances change it.
    pub(super) consequence: Consequence,
    pub(super) actions: Vec<String>,
    /// As in [`drydock_policy::Request`].
    pub(super) resource: Option<String>,
    /// Another ARN by which policies may allow the resource.
    pub(super) alias: Option<String>,
    /// Whether no task of the workload can start without the call.
    pub(super) stops_task: bool,
    /// Whether the resource is a KMS key that has to be enabled, and that AWS must not manage.
    pub(super) needs_own_key: bool,
    /// A change of the caller's settings that gets the call allowed, and is safer than a wider policy.
    pub(super) remedy: Option<&'static str>,
}

/// The condition keys that all calls share.
pub(super) fn common_keys(account: &Account<'_>) -> Context {
    let mut context = universal_keys(account);
    context.recognise_placeholders(is_placeholder);
    context
}

/// Like [`common_keys`], for a live request, in which nothing is a placeholder. On AWS, SDKs use HTTPS.
pub(super) fn universal_keys(account: &Account<'_>) -> Context {
    let mut context = Context::default();
    let seconds = (account.query.now / 1_000).to_string();
    context.set("aws:CurrentTime", &seconds);
    context.set("aws:EpochTime", &seconds);
    context.set("aws:RequestedRegion", &account.query.scope.region);
    context.set("aws:SecureTransport", "true");
    context.set("s3:TlsVersion", "1.3");
    context
}

/// An ARN in the account's region.
pub(super) fn regional_arn(account: &Account<'_>, service: &str, resource: &str) -> String {
    let scope = account.query.scope;
    format!("arn:{}:{service}:{}:{}:{resource}", partition(&scope.region), scope.region, scope.account)
}

/// The ARN of a KMS key or of its alias.
pub(super) fn key_arn(account: &Account<'_>, key: &str) -> String {
    match key {
        arn if arn.starts_with("arn:") || is_placeholder(arn) => arn.to_owned(),
        alias if alias.starts_with("alias/") => regional_arn(account, "kms", alias),
        id => regional_arn(account, "kms", &format!("key/{id}")),
    }
}

/// The ARN of a bucket or of an object.
pub(super) fn s3_arn(account: &Account<'_>, path: &str) -> String {
    format!("arn:{}:s3:::{path}", partition(&account.query.scope.region))
}

impl Actor {
    pub(super) fn new(account: &Account<'_>, owner: &FindingResource, caller: Caller) -> Self {
        let mut context = common_keys(account);
        if let Caller::Role(_) = caller {
            context.set("aws:MultiFactorAuthPresent", "false");
        }
        Self {
            owner: owner.clone(),
            caller,
            context,
            necessity: Necessity::Required,
            delivery: None,
            source_arns: Vec::new(),
        }
    }

    pub(super) fn role(account: &Account<'_>, owner: &FindingResource, role: &str) -> Self {
        Self::new(account, owner, Caller::Role(role.to_owned()))
    }

    /// A service that acts under its own name. Its `aws:SourceArn` is unknown until [`Self::source`] sets it.
    pub(super) fn service(account: &Account<'_>, owner: &FindingResource, principal: &'static str) -> Self {
        let mut actor = Self::new(account, owner, Caller::Service(principal));
        actor.context.set("aws:SourceAccount", &account.query.scope.account);
        // A topic's default policy tests this older key, which is why it admits alarms, but neither rules nor buckets.
        match principal {
            "cloudwatch.amazonaws.com" => actor.context.set("aws:SourceOwner", &account.query.scope.account),
            "events.amazonaws.com" | "s3.amazonaws.com" => actor.context.set_absent("aws:SourceOwner"),
            _ => {}
        }
        actor
    }

    pub(super) fn source(mut self, arn: &str) -> Self {
        self.source_arns.push(arn.to_owned());
        self
    }

    pub(super) fn delivering(mut self, source: &str, target: &str, route: &str) -> Self {
        self.delivery =
            Some(Delivery { source: source.to_owned(), target: target.to_owned(), route: route.to_owned() });
        self
    }

    /// Spaces separate the actions.
    pub(super) fn calls(&self, purpose: &'static Purpose, actions: &str, resource: &str) -> Call {
        Call { resource: Some(resource.to_owned()), ..self.calls_unknown(purpose, actions) }
    }

    /// Like [`Self::calls`], on a resource that isn't known in advance.
    pub(super) fn calls_unknown(&self, purpose: &'static Purpose, actions: &str) -> Call {
        let actions = actions.split(' ').map(str::to_owned).collect();
        Call {
            actor: self.clone(),
            purpose,
            consequence: purpose.consequence,
            actions,
            resource: None,
            alias: None,
            stops_task: false,
            needs_own_key: false,
            remedy: None,
        }
    }

    /// The use of a KMS key, by its id, its alias or its ARN. `None` without a key, and for a role that uses a key of AWS's, whose
    /// policy admits all roles of the account.
    pub(super) fn uses_key(
        &self,
        account: &Account<'_>,
        purpose: &'static Purpose,
        actions: &str,
        key: &str,
    ) -> Option<Call> {
        if key.is_empty() {
            return None;
        }
        let guard = account.policies.guard(account, &key_arn(account, key));
        let call = Call { needs_own_key: true, ..self.calls(purpose, actions, &guard.arn) };
        if !guard.is_key_of_aws() {
            return Some(call);
        }
        // The guides ask for a key of the account's own, but a service may be able to use the key that AWS manages for it.
        matches!(self.caller, Caller::Service(_)).then(|| call.optional())
    }

    /// The role is given by its name or its ARN.
    pub(super) fn assumes(&self, purpose: &'static Purpose, role: &str) -> Call {
        self.calls(purpose, ASSUME_ROLE, role)
    }
}

impl Call {
    pub(super) fn is_rule_to_topic(&self, action: &str) -> bool {
        action == "sns:Publish" && matches!(self.actor.caller, Caller::Service("events.amazonaws.com"))
    }

    pub(super) fn with_key(mut self, key: &str, value: &str) -> Self {
        self.actor.context.set(key, value);
        self
    }

    pub(super) fn or_on(self, alias: String) -> Self {
        Self { alias: Some(alias), ..self }
    }

    pub(super) fn leading_to(self, consequence: Consequence) -> Self {
        Self { consequence, ..self }
    }

    pub(super) fn optional(self) -> Self {
        self.required_if(false)
    }

    pub(super) fn required_if(mut self, is_required: bool) -> Self {
        if !is_required && self.actor.necessity == Necessity::Required {
            self.actor.necessity = Necessity::Optional;
        }
        self
    }

    pub(super) fn possible(mut self, doubt: &'static str) -> Self {
        self.actor.necessity = Necessity::Possible(doubt);
        self
    }
}
