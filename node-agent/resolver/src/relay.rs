//! Where a task's connections lead whose addresses only mean something on the machine: those of load balancers, and of tasks in bridge or
//! host mode.

use std::net::{Ipv4Addr, SocketAddrV4};

use drydock_model::cidr::Cidr;
use drydock_proto::agent::IngressRule;
use drydock_proto::resolver::{LoadBalancer, SecurityGroup};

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
        let port = u32::from(to.port());
        if let Some(machine) = self.machines.all(&to.to_string()).next() {
            // The address and the groups of the machine aren't known, so a rule for any destination will do.
            return self.allows(&client.groups, egress, port, |_| true).then(|| Route::Machine(machine.clone()));
        }
        let is_allowed = |one: &&LoadBalancer| self.admits(one, client, port) && self.may_call(client, one, port);
        // Gateways share one address.
        let listener = |one: &LoadBalancer| self.listeners.all(&one.arn).find(|listener| listener.port == port);
        let found = self.load_balancers.all(&to.ip().to_string()).filter(is_allowed).find_map(listener)?;
        Some(Route::Listener(found.arn.clone()))
    }

    /// Whether a load balancer listens there, whomever it admits.
    #[must_use]
    pub fn has_listener(&self, address: SocketAddrV4) -> bool {
        let balancers = self.load_balancers.all(&address.ip().to_string());
        balancers
            .flat_map(|balancer| self.listeners.all(&balancer.arn))
            .any(|listener| listener.port == u32::from(address.port()))
    }

    /// Whether security groups allow TCP at a port, by a rule of one direction for which `is_peer` holds.
    fn allows(
        &self,
        groups: &[String],
        direction: Direction,
        port: u32,
        is_peer: impl Fn(&IngressRule) -> bool,
    ) -> bool {
        let is_open = |rule: &&IngressRule| match rule.ip_protocol.as_str() {
            "tcp" => (rule.from_port..=rule.to_port).contains(&port),
            other => other == "-1",
        };
        let mut rules = groups.iter().map(|group| self.security_groups.all(group).next().and_then(direction));
        groups.is_empty() || rules.any(|rules| rules.is_none_or(|rules| rules.iter().filter(is_open).any(&is_peer)))
    }

    fn admits(&self, load_balancer: &LoadBalancer, client: &Client, port: u32) -> bool {
        let is_source = |rule: &IngressRule| match (rule.cidr_ipv4.parse::<Cidr>(), client.address) {
            // As on AWS, an internet-facing load balancer sees a public address, which is in no security group.
            (range, _) if !load_balancer.is_internal => range.is_ok_and(is_public),
            // A task in bridge mode has the address and the groups of its instance, which aren't known.
            (_, None) => true,
            (Ok(range), Some(address)) => range.contains(address),
            (Err(_), Some(_)) => client.groups.contains(&rule.referenced_group_id),
        };
        let is_reachable = !load_balancer.is_internal || client.is_in(&load_balancer.vpc_id);
        is_reachable && self.allows(&load_balancer.security_groups, |group| Some(&group.ingress), port, is_source)
    }

    /// On AWS, an internal load balancer has addresses somewhere in the VPC, and an internet-facing one has public addresses.
    fn may_call(&self, client: &Client, load_balancer: &LoadBalancer, port: u32) -> bool {
        let is_destination = |rule: &IngressRule| match rule.cidr_ipv4.parse::<Cidr>() {
            range if !load_balancer.is_internal => range.is_ok_and(is_public),
            Ok(range) => client.address.is_none_or(|own| range.overlaps(Cidr::around(own, 32).vpc())),
            Err(_) => load_balancer.security_groups.contains(&rule.referenced_group_id),
        };
        self.allows(&client.groups, egress, port, is_destination)
    }
}

/// A group's rules of one direction. `None` allows everything.
type Direction = fn(&SecurityGroup) -> Option<&[IngressRule]>;

fn egress(group: &SecurityGroup) -> Option<&[IngressRule]> {
    group.egress.as_ref().map(|egress| egress.rules.as_slice())
}

const fn is_public(range: Cidr) -> bool {
    !range.first().is_private()
}
