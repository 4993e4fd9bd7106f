//! Holds the traffic that a project of `drydock dev` doesn't allow, and lists it. [`Policies::objectors`] decides.
//!
//! Addresses from a stack are contacted in two ways: by [`super::http`], and by the edges, which connect only to the targets in their
//! tables. Every other connection of a controller or an edge goes to a member, or to an address from the process's own configuration.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use drydock_access::outside::Policies;
use drydock_discovery::api_targets;
use drydock_elb::routing;
use drydock_explain::warnings;
use drydock_proto::control::{HeldTraffic, ServiceProblem};
use drydock_proto::edge::{Table, Target};

use super::{Host, http, outbox};

/// A sender, in words, and the host that it wants to reach.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Route {
    pub(super) host: String,
    pub(super) sender: String,
}

/// The held senders that the state doesn't show. Each is a task of this controller, so their own bounds also bound this list.
#[derive(Default)]
pub(super) struct Waiters(Mutex<Vec<Weak<Route>>>);

impl Waiters {
    fn current(&self) -> MutexGuard<'_, Vec<Weak<Route>>> {
        let mut waiters = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        waiters.retain(|waiter| waiter.strong_count() > 0);
        waiters
    }
}

/// The host of a URL, if deliveries to it are held.
pub(super) fn held_host(policies: &Policies, url: &str) -> Option<String> {
    let uri = url.parse().ok()?;
    let host = http::host_of(&uri);
    (!policies.objectors(host).is_empty()).then(|| host.to_owned())
}

/// Waits while a sender's URL is held. `url` is asked after every entry, and returns `None` if nothing is to be sent any more. Returns
/// whether the sender had to wait.
pub(super) async fn await_release(controller: &dyn Host, sender: &str, url: impl Fn() -> Option<String>) -> bool {
    let mut applied = controller.view().subscribe();
    let mut has_waited = false;
    loop {
        applied.mark_unchanged();
        let policies = Policies::of(&controller.view().now().state);
        if policies.is_empty() {
            return has_waited;
        }
        let Some(host) = url().and_then(|url| held_host(&policies, &url)) else { return has_waited };
        let route = Arc::new(Route { host, sender: sender.to_owned() });
        controller.services().holds.current().push(Arc::downgrade(&route));
        has_waited = true;
        if applied.changed().await.is_err() {
            return has_waited;
        }
    }
}

/// Tasks, instances and load balancers are the cluster's own. Any other target was registered by its address.
fn is_held(policies: &Policies, target: &Target) -> bool {
    let is_own = target.is_task || target.id.starts_with("i-") || target.id.starts_with("arn:");
    !is_own && !policies.objectors(&target.id).is_empty()
}

/// Hides the held targets from an edge, so that they get neither requests nor health checks.
pub fn omit_targets(table: &mut Table, policies: &Policies) {
    for group in &mut table.target_groups {
        group.targets.retain(|target| !is_held(policies, target));
    }
}

/// What is held now. Only the leader knows of Firehose streams and hooks.
pub fn list(controller: &dyn Host) -> Vec<HeldTraffic> {
    let state = &controller.view().now().state;
    let policies = Policies::of(state);
    if policies.is_empty() {
        return Vec::new();
    }
    let mut routes: BTreeSet<Route> = outbox::held(state, &policies).into_values().collect();
    routes.extend(controller.services().holds.current().iter().filter_map(Weak::upgrade).map(Arc::unwrap_or_clone));
    for group in routing::table(state).target_groups.into_iter().chain(api_targets::groups(state).into_values()) {
        let sender = match group.target_group.and_then(|group| group.target_group_name) {
            Some(name) => format!("the target group {name}"),
            None => "an API's integration with Cloud Map".to_owned(),
        };
        let targets = group.targets.into_iter().filter(|target| is_held(&policies, target));
        routes.extend(targets.map(|target| Route { host: target.id, sender: sender.clone() }));
    }
    let traffic = routes.into_iter().map(|Route { host, sender }| HeldTraffic {
        projects: policies.objectors(&host),
        host,
        sender,
    });
    // A waiter may not have noticed its release yet.
    traffic.filter(|held| !held.projects.is_empty()).collect()
}

/// The warnings of `drydock status`, because a hold outlasts the command that began it.
pub fn problems(controller: &dyn Host) -> Vec<ServiceProblem> {
    let problem = |message| ServiceProblem { kind: "held".to_owned(), message, is_fault: false, resource: None };
    let mut messages: Vec<String> = list(controller).iter().map(warnings::held).collect();
    if crate::mail::count(&controller.view().now().state) > 0 {
        messages.push(warnings::HELD_MAIL.to_owned());
    }
    messages.into_iter().map(problem).collect()
}
