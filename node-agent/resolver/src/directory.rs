//! A copy of the controllers' directory, indexed for lookups. An update costs as much as the entries that it changes.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use drydock_model::aws_hosts;
use drydock_proto::resolver::entry::Kind;
use drydock_proto::resolver::{
    Endpoint, Entry, Instance, Interface, Listener, LoadBalancer, Project, RecordSet, SecurityGroup, Service, Zone,
};

/// Entries in groups, each group ordered by the entries' keys.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Index<T>(BTreeMap<String, Vec<(String, T)>>);

impl<T> Default for Index<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T: Clone> Index<T> {
    pub(crate) fn group(&self, name: &str) -> &[(String, T)] {
        self.0.get(name).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn all(&self, name: &str) -> impl Iterator<Item = &T> + Clone + use<'_, T> {
        self.group(name).iter().map(|(_, entry)| entry)
    }

    /// Adds an entry to a group, or removes it if `is_added` is false.
    fn file(&mut self, name: &str, key: &str, entry: &T, is_added: bool) {
        let group = self.0.entry(name.to_owned()).or_default();
        match group.binary_search_by(|(known, _)| known.as_str().cmp(key)) {
            Ok(at) if !is_added => drop(group.remove(at)),
            Err(at) if is_added => group.insert(at, (key.to_owned(), entry.clone())),
            _ => {}
        }
        if group.is_empty() {
            self.0.remove(name);
        }
    }
}

/// Everything that a name or an address inside a task can lead to.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Directory {
    entries: BTreeMap<String, Kind>,
    /// By name.
    pub(crate) zones: Index<Zone>,
    /// By [`in_zone`] of the whole name.
    pub(crate) record_sets: Index<RecordSet>,
    /// By [`in_zone`] of the name without the zone's.
    pub(crate) services: Index<Service>,
    /// By the id of their service.
    pub(crate) instances: Index<Instance>,
    /// The machines of instances that are relayed, by `address:port`.
    pub(crate) machines: Index<String>,
    /// By each of their names.
    pub(crate) endpoints: Index<Endpoint>,
    /// By address, and by their name under `localhost`.
    pub(crate) load_balancers: Index<LoadBalancer>,
    /// By the ARN of their load balancer.
    pub(crate) listeners: Index<Listener>,
    /// By id.
    pub(crate) security_groups: Index<SecurityGroup>,
    /// The machines of tasks, by the tasks' addresses.
    interfaces: Index<String>,
    /// The addresses of tasks, by [`in_zone`] of their VPC and each of their security groups.
    members: Index<String>,
    /// All in the group without a name.
    projects: Index<Project>,
}

/// The group of a name in a zone.
pub(crate) fn in_zone(zone_id: &str, name: &str) -> String {
    [zone_id, name].join(" ")
}

impl Directory {
    /// Adds, replaces and removes entries. An entry without a kind is removed, and so is a kind that only newer controllers know.
    /// Returns the interfaces that were removed or added.
    pub fn update(&mut self, entries: impl IntoIterator<Item = (String, Entry)>) -> Vec<Interface> {
        let mut changed = Vec::new();
        for (key, entry) in entries {
            let old = self.entries.remove(&key);
            for (kind, is_added) in [(&old, false), (&entry.kind, true)] {
                kind.iter().for_each(|kind| self.file(&key, kind, is_added));
                if let Some(Kind::Interface(interface)) = kind {
                    changed.push(interface.clone());
                }
            }
            self.entries.extend(entry.kind.map(|new| (key, new)));
        }
        changed
    }

    /// The addresses of all tasks on Docker.
    pub fn addresses(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.interfaces.0.keys().filter_map(|address| address.parse().ok())
    }

    /// The machine of the task that has an address.
    #[must_use]
    pub fn machine_of(&self, address: Ipv4Addr) -> Option<&str> {
        self.interfaces.all(&address.to_string()).next().map(String::as_str)
    }

    /// The addresses of the tasks in a security group, on all machines.
    pub fn members(&self, vpc_id: &str, group: &str) -> impl Iterator<Item = Ipv4Addr> + use<'_> {
        self.members.all(&in_zone(vpc_id, group)).filter_map(|address| address.parse().ok())
    }

    /// Whether a project keeps tasks away from a host that [`crate::Forward::aws_host`] has found.
    #[must_use]
    pub fn holds(&self, host: &str) -> bool {
        self.projects.all("").any(|project| !aws_hosts::is_allowed(&project.allowed_hosts, host))
    }

    fn file(&mut self, key: &str, kind: &Kind, is_added: bool) {
        match kind {
            Kind::Zone(zone) => self.zones.file(&zone.name, key, zone, is_added),
            Kind::RecordSet(set) => self.record_sets.file(&in_zone(&set.zone_id, &set.name), key, set, is_added),
            Kind::Service(one) => self.services.file(&in_zone(&one.zone_id, &one.name), key, one, is_added),
            Kind::Instance(instance) => {
                self.instances.file(&instance.service_id, key, instance, is_added);
                if let Some(machine) = &instance.machine {
                    self.machines.file(&format!("{}:{}", instance.ipv4, instance.port), key, machine, is_added);
                }
            }
            Kind::Endpoint(one) => one.names.iter().for_each(|name| self.endpoints.file(name, key, one, is_added)),
            Kind::LoadBalancer(one) => {
                self.load_balancers.file(&one.address, key, one, is_added);
                if let Some(name) = drydock_model::published::dns_name(&one.arn) {
                    self.load_balancers.file(&name, key, one, is_added);
                }
            }
            Kind::Listener(one) => self.listeners.file(&one.load_balancer_arn, key, one, is_added),
            Kind::SecurityGroup(one) => self.security_groups.file(&one.id, key, one, is_added),
            Kind::Project(one) => self.projects.file("", key, one, is_added),
            Kind::Interface(one) => {
                self.interfaces.file(&one.ipv4, key, &one.machine, is_added);
                for group in &one.security_groups {
                    self.members.file(&in_zone(&one.vpc_id, group), key, &one.ipv4, is_added);
                }
            }
        }
    }
}
