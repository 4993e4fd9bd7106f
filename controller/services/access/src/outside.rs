//! Decides what a cluster with projects of `drydock dev` may do on other machines. The decision covers the whole cluster, because a
//! subscription that Terraform or an application creates doesn't say which project it belongs to.

use std::collections::BTreeMap;
use std::net::IpAddr;

use drydock_kit::Origin;
use drydock_kit::{Apply, AwsError, State};
use drydock_model::aws_hosts;
use drydock_proto::agent::AssignedTask;
use drydock_proto::control::{OutsidePolicy, PutOutsidePolicyRequest};
use drydock_proto::resolver::entry::Kind;
use drydock_proto::resolver::{Entry, Project};
use drydock_proto::state::LocalProjectRow;

use crate::{GLOBAL, ensure};

/// The name of the write that stores a project's [`OutsidePolicy`].
pub const PUT: &str = "access:PutOutsidePolicy";
/// A policy with more hosts is refused.
const HOSTS_MAX: usize = 100;
/// The longest name in DNS. A longer pattern is refused.
const HOST_BYTES_MAX: usize = 253;

/// A policy with more users, or with larger names or claims, is refused.
const USERS_MAX: usize = 100;
const USER_NAME_BYTES_MAX: usize = 128;
const CLAIMS_BYTES_MAX: usize = 2_048;

/// The policies of all projects, by the project's name.
#[derive(Debug, Default, PartialEq)]
pub struct Policies(BTreeMap<String, OutsidePolicy>);

impl Policies {
    /// A project without a stored policy allows no host, so the hold begins with the project's first write.
    #[must_use]
    pub fn of(state: &State) -> Self {
        let rows = state.documents_from::<LocalProjectRow>(&GLOBAL, "", "");
        Self(rows.map(|(name, row)| (name.to_owned(), row.outside.unwrap_or_default())).collect())
    }

    /// Whether the cluster has no project, and therefore holds nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// `None` if there is no such project.
    #[must_use]
    pub fn get(&self, project: &str) -> Option<&OutsidePolicy> {
        self.0.get(project)
    }

    /// The projects that keep traffic from a host. The traffic may pass if there are none.
    #[must_use]
    pub fn objectors(&self, host: &str) -> Vec<String> {
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        if is_this_machine(&host) {
            return Vec::new();
        }
        let allows = |policy: &OutsidePolicy| aws_hosts::is_allowed(&policy.allowed_hosts, &host);
        self.0.iter().filter(|(_, policy)| !allows(policy)).map(|(name, _)| name.clone()).collect()
    }

    /// The users of all projects, each with its claims in JSON. If two projects have one name, the later project's user counts.
    #[must_use]
    pub fn local_users(&self) -> BTreeMap<&str, &str> {
        self.0.values().flat_map(|policy| &policy.local_users).map(|(name, claims)| (&**name, &**claims)).collect()
    }

    /// Whether any project has turned off the logins for registries.
    #[must_use]
    pub fn withhold_registry_logins(&self) -> bool {
        self.0.values().any(|policy| policy.withholds_registry_logins)
    }
}

/// Tells agents to keep all tasks, functions and builds away from AWS, unless every project allows all hosts.
pub fn hold_aws_calls(state: &State, assignments: &mut [AssignedTask]) {
    let allows_all = |policy: &OutsidePolicy| policy.allowed_hosts.iter().any(|pattern| pattern == "*");
    let is_held = !Policies::of(state).0.values().all(allows_all);
    assignments.iter_mut().for_each(|assignment| assignment.holds_aws_calls = is_held);
}

/// The entries of the resolvers' directory that differ between two versions of the state. A removed entry has no kind.
#[must_use]
pub fn directory_changes(earlier: &State, now: &State) -> BTreeMap<String, Entry> {
    let (Policies(earlier), Policies(now)) = (Policies::of(earlier), Policies::of(now));
    let changed = earlier.keys().chain(now.keys()).filter(|name| earlier.get(*name) != now.get(*name));
    let kind = |policy: &OutsidePolicy| Kind::Project(Project { allowed_hosts: policy.allowed_hosts.clone() });
    changed.map(|name| (format!("project/{name}"), Entry { kind: now.get(name).map(kind) })).collect()
}

/// Judges a host in lower case by its spelling, because a lookup would already leave the machine.
#[must_use]
pub fn is_this_machine(host: &str) -> bool {
    match host.parse::<IpAddr>() {
        Ok(address) => address.to_canonical().is_loopback() || address.is_unspecified(),
        Err(_) => matches!(host, "localhost" | "host.docker.internal") || host.ends_with(".localhost"),
    }
}

/// The checks that need no state.
///
/// # Errors
/// `InvalidParameterException` with the reason. It doesn't quote the pattern, which may be a pasted URL with a key.
pub fn validate(policy: &OutsidePolicy) -> Result<(), AwsError> {
    ensure(policy.allowed_hosts.len() <= HOSTS_MAX, &format!("A project can allow at most {HOSTS_MAX} hosts."))?;
    for pattern in &policy.allowed_hosts {
        let is_name =
            pattern.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'*' | b'?'));
        ensure(
            (1..=HOST_BYTES_MAX).contains(&pattern.len()) && (is_name || pattern.parse::<IpAddr>().is_ok()),
            "An allowed host must be a name such as hooks.example.com, or an IP address, without a scheme, a port or a path.",
        )?;
    }
    validate_users(&policy.local_users)
}

/// The checks of [`OutsidePolicy::local_users`].
///
/// # Errors
/// `InvalidParameterException` with the reason.
pub fn validate_users(users: &BTreeMap<String, String>) -> Result<(), AwsError> {
    ensure(users.len() <= USERS_MAX, &format!("A project can have at most {USERS_MAX} users."))?;
    for (name, claims) in users {
        let is_name = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.@+".contains(&byte));
        ensure(
            is_name && (1..=USER_NAME_BYTES_MAX).contains(&name.len()),
            &format!("A user's name has 1 to {USER_NAME_BYTES_MAX} letters, digits and the signs - _ . @ +."),
        )?;
        let is_object = serde_json::from_str::<serde_json::Value>(claims).is_ok_and(|claims| claims.is_object());
        ensure(
            is_object && claims.len() <= CLAIMS_BYTES_MAX,
            &format!("The claims of {name} must be a JSON object of at most {CLAIMS_BYTES_MAX} bytes."),
        )?;
    }
    Ok(())
}

pub(crate) fn put(apply: &mut Apply<'_>, request: &PutOutsidePolicyRequest) -> Result<(), AwsError> {
    let row = apply.state.document::<LocalProjectRow>(&GLOBAL, &request.project);
    let row = row.ok_or_else(|| {
        AwsError::invalid_parameter(Origin::missing(&request.project), "The cluster has no such project.")
    })?;
    apply.put_document(&GLOBAL, &request.project, &LocalProjectRow { outside: request.policy.clone(), ..row });
    Ok(())
}
