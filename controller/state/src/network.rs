//! The network that tasks are in: what somebody described ([`Names`]), and what EC2's operations made. Both are one here, so that whoever
//! checks a request, places a task or tells an agent asks in one place. Derived, as all indices are.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

use drydock_model::cidr::Cidr;
use drydock_model::security_group::{DEFAULT_GROUP, Ingress};
use drydock_proto::ecs;

use crate::apply::Apply;
use crate::key::ScopeId;
use crate::row::{AttachmentRow, Names, Subnet, TaskRow};
use crate::tables::State;

/// A subnet that was made here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MadeSubnet {
    /// The region and account that it is of.
    pub scope: ScopeId,
    /// The id of its VPC.
    pub vpc: Arc<str>,
    /// The name of its zone.
    pub availability_zone: Arc<str>,
    /// Its addresses.
    pub cidr: Cidr,
}

/// All that was made, of all regions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Made {
    /// By id.
    pub subnets: BTreeMap<Arc<str>, MadeSubnet>,
    /// What security groups let in, by id. One that lets nothing in is here, too.
    pub ingress: BTreeMap<Arc<str>, Vec<Ingress>>,
    /// The security groups of tasks that name none, by VPC, but for the default VPC's.
    pub default_groups: BTreeMap<Arc<str>, Arc<str>>,
    /// Addresses that no task can have: those of gateways and endpoints.
    pub addresses: BTreeSet<Ipv4Addr>,
    /// By subnet.
    pub ways_out: Arc<BTreeMap<Arc<str>, WaysOut>>,
}

/// The destinations of a subnet's routes that lead outside.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WaysOut {
    /// By a NAT gateway that has a way out itself: for all tasks.
    pub by_nat: Vec<Cidr>,
    /// By an internet gateway: for tasks with a public address.
    pub by_gateway: Vec<Cidr>,
}

/// See the file's header.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Network {
    /// All names, whoever made them known.
    names: Arc<Names>,
    pub(crate) made: Made,
}

impl State {
    /// The names that are known: those that somebody described, and what EC2's operations made.
    #[must_use]
    pub fn names(&self) -> &Names {
        &self.index.network.names
    }

    /// The former alone.
    pub fn described(&self) -> &Names {
        &self.names
    }

    /// Brings the network up to what is described and made now. Whether groups let in something else, or routes lead elsewhere.
    pub(crate) fn settle_network(&mut self) -> bool {
        let (mut made, before) =
            (self.ask(|service| service.network(self)).unwrap_or_default(), Arc::clone(&self.index.network));
        let mut names = (*self.names).clone();
        let subnet = |(id, one): (&Arc<str>, &MadeSubnet)| {
            let subnet = Subnet { availability_zone: Arc::clone(&one.availability_zone), cidr: Some(one.cidr) };
            (Arc::clone(id), subnet)
        };
        names.subnets.extend(made.subnets.iter().map(subnet));
        if !made.ingress.is_empty() {
            let groups = made.ingress.keys().filter(|name| ***name != *DEFAULT_GROUP);
            names.security_groups.extend(groups.cloned());
            Arc::make_mut(&mut names.ingress).extend(made.ingress.clone());
        }
        let is_other = names.ingress != before.names.ingress;
        if !is_other {
            // Whoever compares them sees at once that they are the same.
            names.ingress = Arc::clone(&before.names.ingress);
        }
        let leads_elsewhere = made.ways_out != before.made.ways_out;
        if !leads_elsewhere {
            made.ways_out = Arc::clone(&before.made.ways_out);
        }
        before.made.addresses.difference(&made.addresses).for_each(|gone| self.index.addresses.give_back(*gone));
        made.addresses.difference(&before.made.addresses).for_each(|new| self.index.addresses.take(*new));
        self.index.network = Arc::new(Network { names: Arc::new(names), made });
        is_other || leads_elsewhere
    }

    /// Where routes lead from the subnets that EC2's operations made. From any other they lead everywhere.
    #[must_use]
    pub fn ways_out(&self) -> &Arc<BTreeMap<Arc<str>, WaysOut>> {
        &self.index.network.made.ways_out
    }

    /// The VPC that a subnet is of.
    #[must_use]
    pub fn vpc_of(&self, subnet: &str) -> String {
        self.index.network.made.subnets.get(subnet).map_or_else(|| self.vpc_id(), |one| one.vpc.to_string())
    }

    /// Whether this is the default VPC, or a VPC that EC2's operations created.
    #[must_use]
    pub fn has_vpc(&self, id: &str) -> bool {
        self.index.network.made.default_groups.contains_key(id) || id == self.vpc_id()
    }

    /// The id of the group that what names none is in, in a VPC.
    pub fn default_group_of(&self, vpc: &str) -> String {
        let made = &self.index.network.made.default_groups;
        made.get(vpc).map_or_else(|| self.default_group(), ToString::to_string)
    }

    /// What agents call a security group: the default VPC's own has one name there, whichever a client used.
    pub fn group_name<'a>(&self, id: &'a str) -> &'a str {
        if id == self.default_group() { DEFAULT_GROUP } else { id }
    }

    /// The ids of the security groups that a task is in.
    pub fn groups_of(&self, row: &TaskRow) -> Vec<String> {
        let network = row.launch.network_configuration.as_ref();
        let named = network.and_then(ecs_groups).unwrap_or_default();
        if named.is_empty() {
            let subnet = row.attachments.iter().find_map(AttachmentRow::subnet);
            return vec![
                subnet.map_or_else(|| self.default_group(), |subnet| self.default_group_of(&self.vpc_of(subnet))),
            ];
        }
        named.to_vec()
    }
}

fn ecs_groups(network: &ecs::NetworkConfiguration) -> Option<&[String]> {
    network.awsvpc_configuration.as_ref().map(|vpc| vpc.security_groups.as_slice())
}

impl Apply<'_> {
    /// Called by each write after which something else is described or made. Agents are told where their tasks feel it.
    pub fn network_changed(&mut self) {
        if self.state.settle_network() {
            self.touch_connected();
        }
    }
}
