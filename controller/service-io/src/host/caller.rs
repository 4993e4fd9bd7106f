//! Who asks, and where: the region and account that a request is about, and the principal that its entry in the log names.

use std::net::SocketAddr;
use std::sync::Arc;

use drydock_access::MemberRow;
use drydock_kit::Actor;
use drydock_model::account_settings;
use drydock_model::arn::{Scope, partition, short_name};
use drydock_proto::control::{Origin, User};
use drydock_state::TaskKey;

use crate::host::invocations::Invocation;

/// Of one request.
#[derive(Debug, Clone, PartialEq)]
pub struct Caller {
    /// The region and account whose clusters it sees.
    pub scope: Scope,
    /// ARN of the principal.
    pub principal: String,
    /// Which attempt of which call it is.
    pub invocation: Invocation,
    pub rights: Rights,
    pub origin: Origin,
    /// The keys that a session of AssumeRole passes on, in lower case. Only STS sees them.
    pub transitive_tag_keys: Vec<String>,
}

/// The source of a caller's permissions.
#[derive(Debug, Clone, PartialEq)]
pub enum Rights {
    /// A controller, a key of `--require-signature`, or anybody in an open cluster.
    All,
    User(Arc<User>),
    /// With the id in its certificate.
    Agent(String, Arc<MemberRow>),
    Edge,
    Task(TaskKey),
    /// A stack, a schedule, a rule or a state machine that a role limits.
    Automation(Arc<Actor>),
    /// A session of AssumeRole or an IAM user under `like_aws`, with the ARN of the role or the user. Nothing proves the claim, but
    /// only open clusters take it, so it only takes rights away.
    Claimed(Arc<str>),
    /// A caller without valid credentials in a closed cluster, with the reason.
    Nothing(&'static str),
}

/// As on AWS, a task's own session is named after its id. The sessions that derive from it end in `@` and that id, because the log keeps
/// only the name of whoever has set up automation.
fn task_in_session(principal: &str) -> Option<&str> {
    let (_, session) = principal.split_once(":assumed-role/")?.1.rsplit_once(['/', '@'])?;
    (session.len() == 32 && session.bytes().all(|digit| digit.is_ascii_hexdigit())).then_some(session)
}

impl Caller {
    /// A principal, or a part of the control plane.
    pub fn named(scope: Scope, principal: String) -> Self {
        Self {
            scope,
            principal,
            invocation: Invocation::default(),
            rights: Rights::All,
            origin: Origin::default(),
            transitive_tag_keys: Vec::new(),
        }
    }

    /// The account's root user: nobody is told apart from anybody else.
    pub fn root(scope: Scope) -> Self {
        let principal = account_settings::root(&scope);
        Self::named(scope, principal)
    }

    /// A user of the account.
    pub fn user(scope: Scope, name: &str) -> Self {
        let principal = format!("arn:{}:iam::{}:user/{name}", partition(&scope.region), scope.account);
        Self::named(scope, principal)
    }

    /// A user of `drydock user create`.
    pub fn of_user(scope: Scope, user: User) -> Self {
        let mut caller = Self::user(scope, &user.name);
        caller.origin.access_key_id.clone_from(&user.access_key_id);
        Self { rights: Rights::User(Arc::new(user)), ..caller }
    }

    /// The caller of automation's calls: a session of its role that is named after it, or else its creator.
    pub fn acting_for(scope: Scope, actor: Actor) -> Self {
        let mut caller = if !actor.role.is_empty() {
            // The task's id is handed on, so that whatever this automation sets up is known to come from a task too.
            let own_name = actor.source.rsplit([':', '/']).next().unwrap_or_default();
            let task = task_in_session(&actor.creator).map_or_default(|id| format!("@{id}"));
            Self::of_role(scope, short_name(&actor.role), &[own_name, &task].concat())
        } else if actor.creator.is_empty() {
            Self::root(scope)
        } else {
            Self::named(scope, actor.creator.clone())
        };
        // As in CloudTrail, a service's name takes the place of the address.
        caller
            .origin
            .source_address
            .extend(actor.source.split(':').nth(2).map(|service| format!("{service}.amazonaws.com")));
        if actor.limiting_role().is_some() {
            caller.rights = Rights::Automation(Arc::new(actor));
        }
        caller
    }

    /// A session of the role with this name.
    pub fn of_role(scope: Scope, role: &str, session: &str) -> Self {
        let principal =
            format!("arn:{}:sts::{}:assumed-role/{role:.128}/{session}", partition(&scope.region), scope.account);
        Self::named(scope, principal)
    }

    /// The same caller, with the address from which the request came.
    pub fn at(mut self, client: Option<SocketAddr>) -> Self {
        self.origin.source_address = client.map(|client| client.ip().to_canonical().to_string()).unwrap_or_default();
        self
    }

    /// The same caller, in another region.
    pub fn within(self, scope: Scope) -> Self {
        // The root user's ARN has the region's partition.
        let principal = if self.principal.ends_with(":root") { account_settings::root(&scope) } else { self.principal };
        Self { scope, principal, ..self }
    }

    /// Whether the policies of an IAM role or user limit it.
    pub fn has_policies(&self) -> bool {
        matches!(self.rights, Rights::Task(_) | Rights::Automation(_) | Rights::Claimed(_))
    }

    /// Whether it is a task, or automation that a task has set up, however indirectly.
    pub fn acts_for_task(&self) -> bool {
        match &self.rights {
            Rights::Task(_) => true,
            Rights::Automation(actor) => task_in_session(&actor.creator).is_some(),
            _ => task_in_session(&self.principal).is_some(),
        }
    }

    /// Whether it is a user, and not the root user.
    pub fn is_user(&self) -> bool {
        self.principal.contains(":user/")
    }

    /// Whether it is a user whose signature was verified, unlike that of an IAM user.
    pub fn is_proven_user(&self) -> bool {
        self.is_user() && !matches!(self.rights, Rights::Claimed(_))
    }
}
