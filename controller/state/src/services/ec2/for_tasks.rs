//! What tasks feel of the network that is made here: in which subnets they can be, where routes lead from there, and what their
//! security groups let in. All else is only kept.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_model::cidr::Cidr;
use drydock_model::security_group::{ALL_PORTS, DEFAULT_GROUP, Ingress, Protocol, Source};
use drydock_proto::ec2::{NatGateway, NetworkInterface, SecurityGroup, SecurityGroupRule, Subnet};

pub use super::ways_out::WaysOut;
use super::ways_out::ways_out;
use crate::key::ScopeId;
use crate::tables::State;

/// A subnet that was made here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MadeSubnet {
    /// The region and account that it is of.
    pub(crate) scope: ScopeId,
    pub(crate) vpc: Arc<str>,
    pub(crate) availability_zone: Arc<str>,
    pub(crate) cidr: Cidr,
}

/// All that was made, of all regions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Made {
    /// By id.
    pub(crate) subnets: BTreeMap<Arc<str>, MadeSubnet>,
    /// What security groups let in, by id. One that lets nothing in is here, too.
    pub(crate) ingress: BTreeMap<Arc<str>, Vec<Ingress>>,
    /// The security groups of tasks that name none, by VPC, but for the default VPC's.
    pub(crate) default_groups: BTreeMap<Arc<str>, Arc<str>>,
    /// Addresses that no task can have: those of gateways and endpoints.
    pub(crate) addresses: BTreeSet<Ipv4Addr>,
    /// By subnet.
    pub(crate) ways_out: Arc<BTreeMap<Arc<str>, WaysOut>>,
}

/// Reads it from the documents.
pub(crate) fn made(state: &State) -> Made {
    let mut made = Made::default();
    for (id, scope) in &state.scopes {
        read_subnets(state, *id, scope, &mut made);
        read_groups(state, scope, &mut made);
        Arc::make_mut(&mut made.ways_out).extend(ways_out(state, scope));
        let gateways: Vec<NatGateway> = state.documents(scope, "");
        let of_gateways =
            gateways.iter().filter(|one| one.delete_time.is_none()).flat_map(|one| &one.nat_gateway_addresses);
        made.addresses.extend(of_gateways.filter_map(|one| one.private_ip().parse::<Ipv4Addr>().ok()));
        let of_endpoints: Vec<NetworkInterface> = state.documents(scope, "");
        made.addresses.extend(of_endpoints.iter().filter_map(|one| one.private_ip_address().parse::<Ipv4Addr>().ok()));
    }
    made
}

fn read_subnets(state: &State, scope: ScopeId, of: &Scope, made: &mut Made) {
    for subnet in state.documents::<Subnet>(of, "") {
        // One without a range wasn't made here.
        let Ok(cidr) = subnet.cidr_block().parse() else { continue };
        let (vpc, availability_zone) = (subnet.vpc_id().into(), subnet.availability_zone().into());
        made.subnets.insert(subnet.subnet_id().into(), MadeSubnet { scope, vpc, availability_zone, cidr });
    }
}

fn read_groups(state: &State, scope: &Scope, made: &mut Made) {
    for group in state.documents::<SecurityGroup>(scope, "") {
        let id = group.group_id();
        let rules: Vec<SecurityGroupRule> = state.documents(scope, &format!("{id}/"));
        made.ingress
            .insert(state.group_name(id).into(), rules.iter().filter_map(|rule| ingress(state, rule)).collect());
        if group.group_name() == DEFAULT_GROUP && group.vpc_id() != state.vpc_id() {
            made.default_groups.insert(group.vpc_id().into(), id.into());
        }
    }
}

/// What a rule lets in to tasks: `None` where that is nothing. They have no IPv6, and of prefix lists nobody knows the addresses. Of ICMP
/// all types are one.
fn ingress(state: &State, rule: &SecurityGroupRule) -> Option<Ingress> {
    let protocol = match rule.ip_protocol() {
        _ if rule.is_egress() => return None,
        "-1" => Protocol::All,
        "tcp" => Protocol::Tcp,
        "udp" => Protocol::Udp,
        "icmp" => Protocol::Icmp,
        _ => return None,
    };
    let ports = match protocol {
        Protocol::Tcp | Protocol::Udp => (u16::try_from(rule.from_port()).ok()?, u16::try_from(rule.to_port()).ok()?),
        Protocol::All | Protocol::Icmp => ALL_PORTS,
    };
    let source = match (&rule.cidr_ipv4, &rule.referenced_group_info) {
        (Some(range), _) => Source::Range(range.parse().ok()?),
        (None, Some(group)) => Source::Group(state.group_name(group.group_id()).into()),
        (None, None) => return None,
    };
    Some(Ingress { protocol, ports, source })
}
