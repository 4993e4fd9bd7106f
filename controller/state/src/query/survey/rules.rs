//! The ingress rules that security groups lack for traffic that is meant to reach a service: from its load balancers, and from the
//! services whose task definitions name it. It follows what [`crate::query::agent`] tells agents to enforce.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use drydock_model::arn::Scope;
use drydock_model::cidr::Cidr;
use drydock_model::security_group::{DEFAULT_GROUP, Ingress, Protocol, Source};
use drydock_proto::control::{MissingRule, NamedGroup};
use drydock_proto::ecs::TransportProtocol;
use drydock_proto::elasticloadbalancingv2::{ProtocolEnum, TargetGroup};

use super::mentions::mentions;
use super::{Survey, WARNINGS_MAX};
use crate::balancing::groups::{load_balancer_of, target_group};
use crate::key::ServiceKey;
use crate::query::catalog::Reference;
use crate::query::component::{Category, Condition};
use crate::row::{RevisionRow, ServiceRow, TaskRow};
use crate::tables::State;

/// The network interface that the tasks of a revision get.
pub(super) struct Interface<'a> {
    state: &'a State,
    scope: &'a Scope,
    /// As rules name them.
    pub(super) groups: Vec<String>,
    /// The ranges of its subnets, or that of the default VPC while they have none.
    ranges: Vec<Cidr>,
}

impl<'a> Interface<'a> {
    /// `None` unless the network mode is `awsvpc`.
    pub(super) fn of(state: &'a State, revision: &RevisionRow) -> Option<Self> {
        let network = revision.launch.network_configuration.as_ref()?.awsvpc_configuration.as_ref()?;
        let scope = state.cluster(revision.key.service.cluster)?.scope;
        let mut groups = network.security_groups.clone();
        if groups.is_empty() {
            groups.push(state.default_group_of(&state.vpc_of(network.subnets.first()?)));
        }
        let groups = groups.iter().map(|id| state.group_name(id).to_owned()).collect();
        let range = |subnet: &String| state.subnet_range(scope, &Arc::from(subnet.as_str()));
        let mut ranges: Vec<Cidr> = network.subnets.iter().filter_map(range).collect();
        if ranges.is_empty() {
            ranges.push(state.names().vpc_cidr.unwrap_or(Cidr::DEFAULT_VPC));
        }
        Some(Self { state, scope: state.scope(scope)?, groups, ranges })
    }

    pub(super) fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|own| own == group)
    }

    /// Whether a port is open to a source for which `is_sender` holds. A group whose rules aren't known admits everything.
    fn admits(&self, (protocol, port): (Protocol, u16), is_sender: impl Fn(&Source) -> bool) -> bool {
        self.groups.iter().any(|group| {
            let rules = self.state.security_groups().get(group).map(|group| &group.ingress);
            rules.is_none_or(|rules| rules.iter().any(|rule| opens(rule, protocol, port) && is_sender(&rule.source)))
        })
    }

    fn is_source(&self, source: &Source) -> bool {
        match source {
            Source::Range(range) => self.ranges.iter().any(|own| own.overlaps(*range)),
            Source::Group(group) => self.is_in(group),
        }
    }

    /// The rule that a database's groups lack for connections from this interface.
    fn blocked_server(&self, (port, groups): &(u16, Vec<String>)) -> Option<MissingRule> {
        let groups = groups.iter().map(|id| self.state.group_name(id).to_owned()).collect();
        let (server, port) = (Self { groups, ranges: Vec::new(), ..*self }, (Protocol::Tcp, *port));
        let is_blocked = !server.groups.is_empty() && !server.admits(port, |source| self.is_source(source));
        is_blocked.then(|| MissingRule { source_groups: self.named(&self.groups), ..server.lacks(port) })
    }

    /// The rule that would open a port, still without its source.
    fn lacks(&self, (protocol, port): (Protocol, u16)) -> MissingRule {
        let (groups, protocol) = (self.named(&self.groups), protocol.as_str().to_owned());
        MissingRule { groups, protocol, port: port.into(), ..MissingRule::default() }
    }

    fn named(&self, groups: &[String]) -> Vec<NamedGroup> {
        let named = |group: &String| {
            if self.state.group_name(group) == DEFAULT_GROUP {
                return NamedGroup { id: self.state.default_group(), name: DEFAULT_GROUP.to_owned() };
            }
            let found = self.state.ask(|service| service.security_group_name(self.state, self.scope, group));
            NamedGroup { id: group.clone(), name: found.unwrap_or_default() }
        };
        groups.iter().map(named).collect()
    }
}

/// Whether a rule is for this protocol and port.
pub(super) fn opens(rule: &Ingress, protocol: Protocol, port: u16) -> bool {
    (rule.protocol == Protocol::All || rule.protocol == protocol) && (rule.ports.0..=rule.ports.1).contains(&port)
}

/// The ports to which a load balancer sends a target group's traffic and health checks.
fn ports_of(group: &TargetGroup, port: u16) -> Vec<(Protocol, u16)> {
    let mut ports = match group.protocol() {
        ProtocolEnum::Udp => vec![(Protocol::Udp, port)],
        ProtocolEnum::TcpUdp => vec![(Protocol::Udp, port), (Protocol::Tcp, port)],
        _ => vec![(Protocol::Tcp, port)],
    };
    ports.push((Protocol::Tcp, group.health_check_port().parse().unwrap_or(port)));
    ports.dedup();
    ports
}

/// The services that can be called, by what their callers write.
#[derive(Default)]
pub(super) struct Callees<'a> {
    /// By region and name in Cloud Map.
    by_name: BTreeMap<(&'a str, String), Vec<&'a ServiceRow>>,
    /// By the addresses of their tasks; read when the first address is looked up.
    by_address: Option<BTreeMap<Ipv4Addr, &'a ServiceRow>>,
}

impl<'a> Survey<'a> {
    /// The rules that are missing for traffic to a service, and for its own calls to other services and to databases.
    #[must_use]
    pub fn missing_rules(&self, service: &ServiceRow) -> Vec<MissingRule> {
        if self.state.security_groups().is_empty() {
            return Vec::new();
        }
        let revisions = self.revisions(service);
        let mut found: Vec<MissingRule> = revisions.iter().flat_map(|one| self.blocked_balancers(one)).collect();
        let calls = self.blocked_calls.get_or_init(|| self.find_blocked_calls());
        found.extend(calls.get(&service.key).into_iter().flatten().cloned());
        // A rule whose source is known says more than that a port is closed to everyone.
        if found.iter().all(|rule| *rule.caller == *service.name) {
            found.extend(revisions.iter().filter_map(|revision| self.closed_port(revision)));
        }
        let mut rules = Vec::new();
        for rule in found {
            if rules.len() < WARNINGS_MAX && !rules.contains(&rule) {
                rules.push(rule);
            }
        }
        rules
    }

    /// The rules that are missing for load balancers to reach a task, even one of a revision that was rolled back.
    #[must_use]
    pub fn missing_rules_of_task(&self, task: &TaskRow) -> Vec<MissingRule> {
        let revision = task.service.and_then(|owner| self.state.revision(owner.service.revision(owner.revision)));
        revision.map(|revision| self.blocked_balancers(revision)).unwrap_or_default()
    }

    fn blocked_balancers(&self, revision: &RevisionRow) -> Vec<MissingRule> {
        let Some(interface) = Interface::of(self.state, revision) else { return Vec::new() };
        let (state, scope, mut rules) = (self.state, interface.scope, Vec::new());
        // Requests come from the machine, which has the first address of the VPC.
        let machine = interface.ranges.first().map_or(Ipv4Addr::UNSPECIFIED, |range| range.vpc().router());
        let resolved = revision.document.resolved_configuration.as_ref();
        for (at, target) in revision.document.load_balancers.iter().enumerate() {
            let own = resolved.and_then(|resolved| resolved.load_balancers.get(at)).map(|own| own.target_group_arn());
            let Some(group) = target_group(state, scope, own.unwrap_or_else(|| target.target_group_arn())) else {
                continue;
            };
            let Some(balancer) = load_balancer_of(state, scope, &group) else { continue };
            let is_balancer = |source: &Source| match source {
                Source::Range(range) => range.contains(machine),
                Source::Group(group) => balancer.security_groups.iter().any(|own| *state.group_name(own) == **group),
            };
            let ports = ports_of(&group, u16::try_from(target.container_port()).unwrap_or_default());
            for port in ports.into_iter().filter(|port| !interface.admits(*port, is_balancer)) {
                rules.push(MissingRule {
                    source_groups: interface.named(&balancer.security_groups),
                    source_address: machine.to_string(),
                    load_balancer: balancer.load_balancer_name().to_owned(),
                    ..interface.lacks(port)
                });
            }
        }
        rules
    }

    /// A service that publishes a name expects calls, even if no caller is known. It can't get any if all its ports are closed.
    fn closed_port(&self, revision: &RevisionRow) -> Option<MissingRule> {
        let connect = revision.document.service_connect_configuration.as_ref();
        let has_name = !revision.document.service_registries.is_empty()
            || connect.is_some_and(|connect| connect.enabled() && !connect.services.is_empty());
        let interface = Interface::of(self.state, revision).filter(|_| has_name)?;
        let ports = self.mapped_ports(revision);
        let is_closed = !ports.iter().any(|port| interface.admits(*port, |_| true));
        ports.first().filter(|_| is_closed).map(|port| interface.lacks(*port))
    }

    pub(super) fn mapped_ports(&self, revision: &RevisionRow) -> Vec<(Protocol, u16)> {
        let definition = self.state.definition(&revision.definition);
        let containers = definition.into_iter().flat_map(|row| &row.document.container_definitions);
        let mappings = containers.flat_map(|container| &container.port_mappings);
        let ports = mappings.filter_map(|mapping| {
            let protocol = if mapping.protocol() == TransportProtocol::Udp { Protocol::Udp } else { Protocol::Tcp };
            Some((protocol, u16::try_from(mapping.container_port?).ok()?))
        });
        ports.collect()
    }

    fn find_blocked_calls(&self) -> BTreeMap<ServiceKey, Vec<MissingRule>> {
        let (mut callees, mut blocked) = (self.callees(), BTreeMap::<ServiceKey, Vec<MissingRule>>::new());
        let databases = self.components(Category::Database, self.state.now());
        let running = databases.iter().filter(|one| one.condition != Condition::Warning);
        let servers: BTreeMap<_, _> =
            running.filter_map(|one| one.references.first().zip(one.listens.as_ref())).collect();
        for caller in self.services() {
            let region = self.state.region_of(caller.key.cluster);
            for revision in self.revisions(caller) {
                let Some(from) = Interface::of(self.state, revision) else { continue };
                let definition = self.state.definition(&revision.definition);
                for mention in definition.into_iter().flat_map(|row| mentions(&row.document)) {
                    let (host, port) = mention.endpoint();
                    if let Some(rule) =
                        servers.get(&Reference::Host(host.clone())).and_then(|server| from.blocked_server(server))
                    {
                        blocked.entry(caller.key).or_default().push(MissingRule {
                            caller: caller.name.to_string(),
                            callee: host.clone(),
                            ..rule
                        });
                    }
                    let named = self.called(&mut callees, region, host);
                    for callee in named.into_iter().filter(|callee| callee.key != caller.key) {
                        let Some(mut rule) = self.blocked_call(&from, callee, port) else { continue };
                        (rule.caller, rule.callee) = (caller.name.to_string(), callee.name.to_string());
                        blocked.entry(caller.key).or_default().push(rule.clone());
                        blocked.entry(callee.key).or_default().push(rule);
                    }
                }
            }
        }
        blocked
    }

    pub(super) fn callees(&self) -> Callees<'a> {
        let mut callees = Callees::default();
        for service in self.services() {
            let region = self.state.region_of(service.key.cluster);
            for registry in self.revisions(service).iter().flat_map(|revision| &revision.document.service_registries) {
                if let Some(entry) = self.state.registry(service.key.cluster, registry) {
                    callees.by_name.entry((region, entry.host)).or_default().push(service);
                }
            }
        }
        callees
    }

    /// The services that a host name or an address leads to.
    pub(super) fn called(&self, callees: &mut Callees<'a>, region: &'a str, host: String) -> Vec<&'a ServiceRow> {
        let Some(address) = host.parse::<Ipv4Addr>().ok().filter(|one| !one.is_loopback() && !one.is_unspecified())
        else {
            return callees.by_name.get(&(region, host)).cloned().unwrap_or_default();
        };
        let state = self.state;
        let addresses = |service: &'a Arc<ServiceRow>| {
            state.live_tasks_of(service.key).filter_map(move |task| Some((task.private_ipv4?, &**service)))
        };
        let by_address = callees.by_address.get_or_insert_with(|| self.services().flat_map(addresses).collect());
        by_address.get(&address).copied().into_iter().collect()
    }

    /// If the caller names no port, any port that the callee maps will do.
    fn blocked_call(&self, from: &Interface<'_>, callee: &ServiceRow, port: Option<u16>) -> Option<MissingRule> {
        let is_caller = |source: &Source| from.is_source(source);
        self.revisions(callee).into_iter().find_map(|revision| {
            let to = Interface::of(self.state, revision)?;
            let mut ports = self.mapped_ports(revision);
            if let Some(port) = port {
                ports.retain(|(_, mapped)| *mapped == port);
                ports.push((Protocol::Tcp, port));
            }
            let is_blocked = !ports.iter().any(|port| to.admits(*port, is_caller));
            let port = ports.first().filter(|_| is_blocked)?;
            Some(MissingRule { source_groups: from.named(&from.groups), ..to.lacks(*port) })
        })
    }
}
