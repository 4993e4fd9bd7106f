//! The addresses and the listeners of distributions and search domains. Their services keep a [`Frontend`] for each active resource,
//! and edges, resolvers and the AWS port treat it like a load balancer.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

pub use drydock_proto::edge::{Frontend, FrontendKind};
use drydock_proto::elasticloadbalancingv2::LoadBalancer;
pub use drydock_state::balancing::frontends::{ENGINE_PORT, SEARCH_WORKLOADS};

use crate::{Scope, State};

/// The port at which a search domain always takes plain HTTP from the machine itself. It needs no privileges, so it never moves.
pub const MACHINE_PORT: u16 = 19_200;

/// One listener of a frontend.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listener {
    /// The name under which edges report it.
    pub arn: String,
    /// Its own port.
    pub port: u16,
    /// Whether it takes HTTPS.
    pub is_tls: bool,
}

/// The frontends of all regions.
pub fn all(state: &State) -> impl Iterator<Item = (&Scope, Frontend)> {
    state.scopes().flat_map(|scope| state.documents_from(scope, "", "").map(move |(_, frontend)| (&**scope, frontend)))
}

/// The frontend with this DNS name, in any region.
#[must_use]
pub fn named(state: &State, dns_name: &str) -> Option<Frontend> {
    state.scopes().find_map(|scope| state.documents_by(scope, dns_name).pop()).map(|(_, frontend)| frontend)
}

/// The listeners that a frontend has. Edges open the one for HTTPS only in a cluster with a certificate authority.
#[must_use]
pub fn listeners(frontend: &Frontend) -> Vec<Listener> {
    let is_search = frontend.kind() == FrontendKind::SearchDomain;
    let ports = [Some(443), (!frontend.refuses_http).then_some(80), is_search.then_some(MACHINE_PORT)];
    let listener = |port| Listener { arn: format!("{}/listener/{port}", frontend.arn), port, is_tls: port == 443 };
    ports.into_iter().flatten().map(listener).collect()
}

/// An address in 127.31.0.0/16 that no load balancer and no frontend of any region has. `None` if all are taken.
///
/// The search begins at a place that follows from the VPC, so that clusters on one machine have different addresses, and so that a
/// resource which is created again gets its address again.
#[must_use]
pub fn free_address(state: &State) -> Option<Ipv4Addr> {
    let balancers = state.scopes().flat_map(|scope| state.documents::<LoadBalancer>(scope, ""));
    let names = balancers.filter_map(|balancer| balancer.dns_name).chain(all(state).map(|(_, one)| one.address));
    let taken: BTreeSet<Ipv4Addr> = names.filter_map(|name| name.parse().ok()).collect();
    let begin = state.loopback_network();
    let networks = (0..=u8::MAX).map(|at| begin.wrapping_add(at));
    let mut addresses =
        networks.flat_map(|network| (1..u8::MAX).map(move |host| Ipv4Addr::new(127, 31, network, host)));
    addresses.find(|address| !taken.contains(address))
}
