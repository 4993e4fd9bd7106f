//! Where a task's connections lead whose addresses only mean something on the machine: those of load balancers, and of tasks in bridge or
//! host mode.

use std::net::{Ipv4Addr, SocketAddrV4};

use drydock_model::cidr::Cidr;
use drydock_proto::agent::IngressRule;
use drydock_proto::resolver::LoadBalancer;

use crate::{Client, Directory};

/// The addresses of load balancers, and those that stand for machines.
pub const RELAYED: [Cidr; 2] =
    [Cidr::around(Ipv4Addr::new(127, 31, 0, 0), 16), Cidr::around(Ipv4Addr::new(127, 254, 0, 0), 16)];

/// Where a connection leads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Route {
    /// To the listener with this ARN.
    Listener(String),
    /// To the same port of the machine with this name.
    Machine(String),
}

impl Directory {
    /// Where a client's TCP connection to an address of [`RELAYED`] leads. `None` if nothing is there, or the client isn't allowed in.
    #[must_use]
    pub fn route(&self, client: &Client, to: SocketAddrV4) -> Option<Route> {
        if let Some(machine) = self.machines.all(&to.to_string()).next() {
            return Some(Route::Machine(machine.clone()));
        }
        let port = u32::from(to.port());
        let load_balancer = self.load_balancers.all(&to.ip().to_string()).find(|one| admits(one, client, port))?;
        let listener = self.listeners.all(&load_balancer.arn).find(|listener| listener.port == port)?;
        Some(Route::Listener(listener.arn.clone()))
    }
}

fn admits(load_balancer: &LoadBalancer, client: &Client, port: u32) -> bool {
    let is_open = |rule: &&IngressRule| match rule.ip_protocol.as_str() {
        "tcp" => (rule.from_port..=rule.to_port).contains(&port),
        other => other == "-1",
    };
    let is_source = |rule: &IngressRule| match (rule.cidr_ipv4.parse::<Cidr>(), client.address) {
        // As on AWS, an internet-facing load balancer sees a public address, which is in no security group.
        (range, _) if !load_balancer.is_internal => range.is_ok_and(|range| !range.first().is_private()),
        // A task in bridge mode has the address and the groups of its instance, which aren't known.
        (_, None) => true,
        (Ok(range), Some(address)) => range.contains(address),
        (Err(_), Some(_)) => client.groups.contains(&rule.referenced_group_id),
    };
    let is_reachable = !load_balancer.is_internal || client.is_in(&load_balancer.vpc_id);
    is_reachable
        && load_balancer.ingress.as_ref().is_none_or(|ingress| ingress.rules.iter().filter(is_open).any(is_source))
}
