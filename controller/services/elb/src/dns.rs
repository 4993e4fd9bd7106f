//! Names of load balancers. On AWS each has addresses of its own behind a name. Here the name is an address: one of the loopback range
//! for each load balancer, so that many can have port 80, and that every program finds it without a resolver.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use drydock_kit::State;
use drydock_proto::elasticloadbalancingv2::LoadBalancer;

/// Addresses are given out in 127.31.0.0/16: nobody else expects his own there.
const FIRST: [u8; 2] = [127, 31];

/// An address that no load balancer has, of any region. `None` where all are taken.
///
/// The search begins at a place that follows from the VPC, so that control planes on one machine have different addresses, and that one
/// gives the same again to whoever creates the same again.
pub(super) fn free_address(state: &State) -> Option<Ipv4Addr> {
    let taken: BTreeSet<Ipv4Addr> = state.scopes().flat_map(|scope| addresses(state, scope)).collect();
    let begin = state.loopback_network();
    let networks = (0..=u8::MAX).map(|at| begin.wrapping_add(at));
    let [a, b] = FIRST;
    let mut all = networks.flat_map(|network| (1..u8::MAX).map(move |host| Ipv4Addr::new(a, b, network, host)));
    all.find(|address| !taken.contains(address))
}

fn addresses(state: &State, scope: &drydock_model::arn::Scope) -> Vec<Ipv4Addr> {
    let all: Vec<LoadBalancer> = state.documents(scope, "");
    all.iter().filter_map(|load_balancer| load_balancer.dns_name().parse().ok()).collect()
}
