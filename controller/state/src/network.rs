//! The network that tasks are in: what somebody described ([`Names`]), and what EC2's operations made. Both are one here, so that whoever
//! checks a request, places a task or tells an agent asks in one place. Derived, as all indices are.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

use drydock_model::cidr::Cidr;
use drydock_model::security_group::DEFAULT_GROUP;

use crate::apply::Apply;
use crate::key::ScopeId;
use crate::row::{AttachmentRow, Names, Subnet, TaskRow};
use crate::security_groups::Rules;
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
    /// The security groups, as rules name them.
    pub groups: BTreeSet<Arc<str>>,
    /// The security groups of tasks that name none, by VPC, but for the default VPC's.
    pub default_groups: BTreeMap<Arc<str>, Arc<str>>,
    /// Addresses that no task can have: those of gateways and endpoints.
    pub addresses: BTreeSet<Ipv4Addr>,
    /// By subnet.
    pub ways_out: Arc<BTreeMap<Arc<str>, WaysOut>>,
}

/// The same, with the rules of each security group.
pub type MadeWithRules = (Made, BTreeMap<Arc<str>, Rules>);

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
    /// All names, whoever made them known, but no rules.
    names: Arc<Names>,
    pub(crate) made: Made,
}

impl State {
    /// The names that are known: those that somebody described, and what EC2's operations made. Their rules are left to
    /// [`Self::security_groups`].
    #[must_use]
    pub fn names(&self) -> &Names {
        &self.index.network.names
    }

    /// The same with all ingress rules, which takes a copy.
    #[must_use]
    pub fn names_with_rules(&self) -> Names {
        Names { ingress: Arc::new(self.security_groups().ingress()), ..self.names().clone() }
    }

    /// The names that somebody described.
    pub fn described(&self) -> &Names {
        &self.names
    }

    /// Brings the network up to what is described and made now. Returns whether routes lead elsewhere.
    pub(crate) fn settle_network(&mut self) -> bool {
        let (mut made, mut rules) = self.ask(|service| service.network(self)).unwrap_or_default();
        let before = Arc::clone(&self.index.network);
        let mut names = Names { ingress: Arc::default(), ..(*self.names).clone() };
        let subnet = |(id, one): (&Arc<str>, &MadeSubnet)| {
            let subnet = Subnet { availability_zone: Arc::clone(&one.availability_zone), cidr: Some(one.cidr) };
            (Arc::clone(id), subnet)
        };
        names.subnets.extend(made.subnets.iter().map(subnet));
        names.security_groups.extend(made.groups.iter().filter(|name| ***name != *DEFAULT_GROUP).cloned());
        for (group, ingress) in self.names.ingress.iter() {
            rules.entry(Arc::clone(group)).or_insert_with(|| Rules { ingress: ingress.clone(), egress: None });
        }
        self.put_all_rules(rules);
        let leads_elsewhere = made.ways_out != before.made.ways_out;
        if !leads_elsewhere {
            made.ways_out = Arc::clone(&before.made.ways_out);
        }
        before.made.addresses.difference(&made.addresses).for_each(|gone| self.index.addresses.give_back(*gone));
        made.addresses.difference(&before.made.addresses).for_each(|new| self.index.addresses.take(*new));
        self.index.network = Arc::new(Network { names: Arc::new(names), made });
        leads_elsewhere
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
        let named = named_groups(row);
        if named.is_empty() {
            let subnet = row.attachments.iter().find_map(AttachmentRow::subnet);
            return vec![
                subnet.map_or_else(|| self.default_group(), |subnet| self.default_group_of(&self.vpc_of(subnet))),
            ];
        }
        named.to_vec()
    }
}

/// The security groups that a task's request names.
pub(crate) fn named_groups(task: &TaskRow) -> &[String] {
    let vpc = task.launch.network_configuration.as_ref().and_then(|network| network.awsvpc_configuration.as_ref());
    vpc.map_or(&[], |vpc| &vpc.security_groups)
}

impl Apply<'_> {
    /// Called by each write after which something else is described or made. Agents are told where their tasks feel it.
    pub fn network_changed(&mut self) {
        let earlier = self.state.security_groups().clone();
        if self.state.settle_network() {
            self.touch_connected();
        } else {
            self.touch_members(&earlier);
        }
    }
}
