//! The controllers' table, compiled: what each request would look up is looked up here, once. Things that can't be obeyed are left out and
//! named, so that the rest goes on.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::ops::Bound;
use std::sync::Arc;

use drydock_proto::edge::{self, Table};
use drydock_proto::elasticloadbalancingv2::{
    Listener as ListenerRow, ProtocolEnum, Rule as RuleRow, TargetGroup, TargetHealthStateEnum as State,
};

use http::{HeaderName, HeaderValue};

use crate::Millis;
use crate::attributes::Attributes;
use crate::authentication::denial_by_listener;
use crate::balancer::Balancer;
use crate::condition::Condition;
use crate::cookie::{Seal, token};
use crate::distribution::Distribution;
use crate::gateway::{Format, Gateway};
use crate::group::{Algorithm, Crew, Group, Kept, Live, Stickiness, Target, Tunnel, Version};
use crate::listener::{Listener, Secured};
use crate::rule::{Action, Rule};
use crate::sign_in::{Gate, signs_in};
use crate::transform::Transforms;

/// The zone of targets that are in all of them.
const ALL_ZONES: &str = "all";

/// Where the edge is, and what it has found out itself.
#[derive(Debug, Default)]
pub struct Site {
    /// The machine's name, as its agents have it.
    pub machine: String,
    /// The port at which the edges of other machines lead to their targets.
    pub tunnel_port: u16,
    /// The other machines whose edges answer.
    pub reached: BTreeSet<String>,
    /// States of targets that are no tasks, by this edge's own checks, with since when.
    pub checked: BTreeMap<TargetName, (State, Millis)>,
    /// For each listener that couldn't get its own port: its own address and port, and those that it has instead.
    pub moved: BTreeMap<String, String>,
}

impl Site {
    /// Where a target responds. An application load balancer that is a target may have had to take another port.
    #[must_use]
    pub fn actual_address(&self, address: String) -> String {
        self.moved.get(&address).cloned().unwrap_or(address)
    }
}

/// What a target is known by.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TargetName {
    /// ARN of its group.
    pub group: String,
    /// As it was registered.
    pub id: String,
    /// As it was registered.
    pub port: u16,
}

/// All that leads to targets.
#[derive(Debug)]
pub struct Routes<L> {
    /// The table's.
    pub number: u64,
    /// By ARN.
    pub listeners: BTreeMap<String, Arc<Listener<L>>>,
    /// By ARN.
    pub groups: BTreeMap<String, Arc<Group<L>>>,
    /// By ARN.
    pub balancers: BTreeMap<String, Arc<Balancer>>,
    /// What of the table this edge can't obey, in words.
    pub faults: Vec<String>,
}

/// What may be spoken over TLS: by a network load balancer's policy, or by whether an application load balancer has HTTP/2.
fn secured(row: &edge::Listener, listener: &ListenerRow, balancer: &Balancer) -> Option<Secured> {
    let protocols: &[&str] = match (listener.protocol(), listener.alpn_policy.first().map(String::as_str)) {
        (ProtocolEnum::Https, _) if balancer.speaks_http2 => &["h2", "http/1.1"],
        (ProtocolEnum::Https, _) => &["http/1.1"],
        (ProtocolEnum::Tls, Some("HTTP1Only")) => &["http/1.1", "http/1.0"],
        (ProtocolEnum::Tls, Some("HTTP2Only")) => &["h2"],
        (ProtocolEnum::Tls, Some("HTTP2Optional")) => &["http/1.1", "http/1.0", "h2"],
        (ProtocolEnum::Tls, Some("HTTP2Preferred")) => &["h2", "http/1.1", "http/1.0"],
        (ProtocolEnum::Tls, _) => &[],
        _ => return None,
    };
    let policy = listener.ssl_policy.clone().unwrap_or_default();
    Some(Secured { certificates: row.certificates.clone(), policy, protocols })
}

impl<L> Default for Routes<L> {
    fn default() -> Self {
        Self {
            number: 0,
            listeners: BTreeMap::new(),
            groups: BTreeMap::new(),
            balancers: BTreeMap::new(),
            faults: Vec::new(),
        }
    }
}

impl<L> Routes<L> {
    /// Compiles a table. Targets, groups and load balancers take over what those of the same name had in `before`; for a new target
    /// `link` makes what the shell keeps.
    #[must_use]
    pub fn compile(table: &Table, site: &Site, before: &Self, link: &mut dyn FnMut() -> L) -> Self {
        let mut routes = Self { number: table.number, ..Self::default() };
        let seal = Arc::new(Seal::new(&table.cookie_key));
        for row in &table.load_balancers {
            let arn = row.load_balancer.as_ref().and_then(|found| found.load_balancer_arn.clone()).unwrap_or_default();
            let before = before.balancers.get(&arn).map(AsRef::as_ref);
            routes.balancers.insert(arn, Arc::new(Balancer::of(row, before)));
        }
        for row in &table.target_groups {
            let group = routes.group(row, site, before, link);
            routes.groups.insert(group.arn.clone(), Arc::new(group));
        }
        for row in &table.load_balancers {
            let arn = row.load_balancer.as_ref().and_then(|found| found.load_balancer_arn.as_deref());
            let Some(balancer) = arn.and_then(|arn| routes.balancers.get(arn)).cloned() else { continue };
            for row in &row.listeners {
                let listener = routes.listener(row, &balancer, &seal, before);
                routes.listeners.insert(listener.arn.clone(), Arc::new(listener));
            }
        }
        routes
    }

    fn listener(
        &mut self,
        row: &edge::Listener,
        balancer: &Arc<Balancer>,
        seal: &Arc<Seal>,
        before: &Self,
    ) -> Listener<L> {
        let listener: ListenerRow = row.listener.clone().unwrap_or_default();
        let arn = listener.listener_arn.clone().unwrap_or_default();
        let attributes = Attributes::of(row.attributes.iter().map(|pair| (&pair.key, &pair.value)));
        let mut rules = Vec::new();
        let rows = if row.extended_rules.is_empty() { &row.rules } else { &row.extended_rules };
        for rule in rows {
            match self.rule(rule, row.sign_in.as_ref()) {
                Ok(rule) => rules.push(rule),
                Err(fault) => {
                    let name = rule.rule_arn.as_deref().unwrap_or(&arn);
                    self.faults.push(format!("{name}: {fault}"));
                }
            }
        }
        let is_default = |rule: &Rule<L>| rule.priority == 0;
        let known = before.listeners.get(&arn).and_then(|listener| listener.gateway.clone());
        let gateway = row
            .gateway
            .as_ref()
            .map(|row| known.filter(|known| known.row == *row).unwrap_or_else(|| Arc::new(Gateway::new(row.clone()))));
        if gateway.is_none() && !rules.iter().any(is_default) {
            // The listener's own words for its default rule.
            match Action::of(&listener.default_actions, &self.groups) {
                Ok(action) => rules.push(Rule::for_all(action)),
                Err(fault) => self.faults.push(format!("{arn}: {fault}")),
            }
        }
        if let Some(denial) = denial_by_listener(&listener) {
            rules = vec![Rule::for_all(Action::Fixed(denial))];
        }
        rules.sort_by_key(|rule| (is_default(rule), rule.priority));
        let port: u16 = listener.port.and_then(|port| port.try_into().ok()).unwrap_or_default();
        Listener {
            port,
            named_port: port.into(),
            protocol: listener.protocol(),
            balancer: Arc::clone(balancer),
            says_server: attributes.is_on("routing.http.response.server.enabled", gateway.is_none()),
            answer_headers: answer_headers(&attributes),
            secured: secured(row, &listener, balancer),
            tcp_idle: attributes.millis("tcp.idle_timeout.seconds", 350),
            gateway,
            distribution: row.distribution.as_ref().map(Distribution::new),
            rules,
            seal: Arc::clone(seal),
            arn,
        }
    }

    fn rule(&self, row: &RuleRow, sign_in: Option<&edge::SignIn>) -> Result<Rule<L>, String> {
        let gate = sign_in.and_then(|settings| Gate::of(row, settings));
        // An authenticating action that no gate carries out stays, and denies the rule's requests.
        let mut row = Cow::Borrowed(row);
        if gate.is_some() {
            row.to_mut().actions.retain(|action| !signs_in(action));
        }
        Ok(Rule {
            gate,
            priority: row.priority.as_deref().and_then(|priority| priority.parse().ok()).unwrap_or_default(),
            conditions: row.conditions.iter().map(Condition::of).collect::<Result<_, _>>()?,
            action: Action::of(&row.actions, &self.groups)?,
            transforms: Transforms::of(&row)?,
        })
    }

    fn group(&self, row: &edge::TargetGroup, site: &Site, before: &Self, link: &mut dyn FnMut() -> L) -> Group<L> {
        let group: TargetGroup = row.target_group.clone().unwrap_or_default();
        let arn = group.target_group_arn.clone().unwrap_or_default();
        let old = before.groups.get(&arn);
        let attributes = Attributes::of(row.attributes.iter().map(|pair| (&pair.key, &pair.value)));
        let balancer = group.load_balancer_arns.first().and_then(|arn| self.balancers.get(arn));
        let is_network = balancer.is_some_and(|balancer| balancer.is_network);
        let crosses_zones = attributes
            .is_on("load_balancing.cross_zone.enabled", balancer.is_none_or(|balancer| balancer.crosses_zones));
        let slow_start = attributes.millis("slow_start.duration_seconds", 0);
        let mut targets: Vec<Target<L>> = row.targets.iter().map(|row| target(&arn, row, site, old, link)).collect();
        mark_slow_starts(&mut targets, slow_start);
        let targets: Vec<Arc<Target<L>>> = targets.into_iter().map(Arc::new).collect();
        let (zones, elsewhere) = crews(&within_reach(&targets, site), crosses_zones, &attributes);
        Group {
            name: arn.rsplit_once(':').map_or(&*arn, |(_, name)| name).to_owned(),
            balancer_arn: group.load_balancer_arns.first().cloned().unwrap_or_default(),
            is_asleep: row.starts_on_demand
                && !targets.iter().any(|target| is_well(target) || target.state == State::Unhealthy),
            version: match group.protocol_version.as_deref() {
                Some("HTTP2") => Version::Http2,
                Some("GRPC") => Version::Grpc,
                _ => Version::Http1,
            },
            wants_tls: matches!(group.protocol(), ProtocolEnum::Https | ProtocolEnum::Tls),
            deregistration_delay: attributes.millis("deregistration_delay.timeout_seconds", 300),
            ends_connections: attributes.is_on("deregistration_delay.connection_termination.enabled", !is_network),
            ends_unhealthy: is_network
                && attributes.is_on("target_health_state.unhealthy.connection_termination.enabled", true),
            says_client: attributes.is_on("proxy_protocol_v2.enabled", false),
            function: (!row.function_arn.is_empty()).then(|| {
                let has_lists = attributes.is_on("lambda.multi_value_headers.enabled", false);
                (row.function_arn.clone(), if has_lists { Format::BalancerWithLists } else { Format::Balancer })
            }),
            kept: old.map(|old| Arc::clone(&old.kept)).unwrap_or_else(|| Arc::new(Kept::default())),
            token: token(&[&arn]),
            algorithm: match attributes.text("load_balancing.algorithm.type") {
                "least_outstanding_requests" => Algorithm::LeastOutstanding,
                "weighted_random" => Algorithm::Random {
                    mitigates: attributes.is_on("load_balancing.algorithm.anomaly_mitigation", false),
                },
                _ => Algorithm::RoundRobin,
            },
            stickiness: if crosses_zones { stickiness(&attributes) } else { Stickiness::Off },
            slow_start,
            zones,
            elsewhere,
            targets,
            arn,
        }
    }

    /// The listener that a gateway's route leads to.
    #[must_use]
    pub fn linked(&self, link: &edge::GatewayLink) -> Option<&Arc<Listener<L>>> {
        let onward = self.listeners.range::<str, _>((Bound::Included(&*link.listener), Bound::Unbounded));
        let mut named = onward.take_while(|(arn, _)| arn.starts_with(&link.listener)).map(|(_, listener)| listener);
        named.find(|listener| listener.gateway.is_none() && [0, u32::from(listener.port)].contains(&link.port))
    }

    /// Every target with its name, in their order.
    pub fn targets(&self) -> impl Iterator<Item = (TargetName, &Arc<Group<L>>, &Arc<Target<L>>)> {
        self.groups.values().flat_map(|group| {
            group.targets.iter().map(move |target| {
                let (id, port) = (target.id.clone(), target.port);
                (TargetName { group: group.arn.clone(), id, port }, group, target)
            })
        })
    }
}

/// `routing.http.response.x_frame_options.header_value` is X-Frame-Options.
fn answer_headers(attributes: &Attributes<'_>) -> Vec<(HeaderName, HeaderValue)> {
    let pairs = attributes.between("routing.http.response.", ".header_value");
    let header = |(name, value): (&str, &str)| {
        Some((HeaderName::try_from(name.replace('_', "-")).ok()?, HeaderValue::from_bytes(value.as_bytes()).ok()?))
    };
    pairs.filter_map(header).collect()
}

fn stickiness(attributes: &Attributes<'_>) -> Stickiness {
    if !attributes.is_on("stickiness.enabled", false) {
        return Stickiness::Off;
    }
    match attributes.text("stickiness.type") {
        "source_ip" => Stickiness::Source,
        "app_cookie" => Stickiness::Application(
            attributes.text("stickiness.app_cookie.cookie_name").to_owned(),
            attributes.millis("stickiness.app_cookie.duration_seconds", 86_400),
        ),
        _ => Stickiness::Balancer(attributes.millis("stickiness.lb_cookie.duration_seconds", 86_400)),
    }
}

fn target<L>(
    group: &str,
    row: &edge::Target,
    site: &Site,
    old: Option<&Arc<Group<L>>>,
    link: &mut dyn FnMut() -> L,
) -> Target<L> {
    let port = u16::try_from(row.port).unwrap_or_default();
    let address =
        if row.address.is_empty() { reached_at(&row.id, port) } else { site.actual_address(row.address.clone()) };
    let before = old.and_then(|old| old.targets.iter().find(|target| target.id == row.id && target.port == port));
    let name = || TargetName { group: group.to_owned(), id: row.id.clone(), port };
    let is_here = row.address.is_empty() || row.machine.is_empty() || row.machine == site.machine;
    let tunnel = (!is_here).then(|| Tunnel { machine: row.machine.clone(), port: site.tunnel_port, target: name() });
    let live = before.map(|before| &before.live).filter(|live| live.address == address && live.tunnel == tunnel);
    let millis = |at: &prost_types::Timestamp| {
        u64::try_from(at.seconds).unwrap_or_default() * 1_000 + u64::try_from(at.nanos).unwrap_or_default() / 1_000_000
    };
    let mut state = row.state();
    let mut since = row.since.as_ref().map_or(0, millis);
    // Whether it leaves or is in use is the controllers' affair, how it is this edge's.
    if !row.is_task
        && !matches!(state, State::Draining | State::Unused)
        && let Some((checked, at)) = site.checked.get(&name())
    {
        (state, since) = (*checked, *at);
    }
    Target {
        token: token(&[group, &row.id, &port.to_string()]),
        live: live.map(Arc::clone).unwrap_or_else(|| Arc::new(Live::new(address, tunnel, link()))),
        id: row.id.clone(),
        port,
        zone: row.availability_zone.clone(),
        state,
        since,
        is_placed_here: !row.address.is_empty() && row.machine == site.machine,
        starts_slowly: false,
    }
}

/// Empty for what is no address: nobody is to be asked for a name that isn't one.
fn reached_at(id: &str, port: u16) -> String {
    let address: Option<IpAddr> = id.parse().ok();
    address.map(|address| SocketAddr::new(address, port).to_string()).unwrap_or_default()
}

fn is_well<L>(target: &Target<L>) -> bool {
    // Without checks all are taken to be well.
    matches!(target.state, State::Healthy | State::Unavailable)
}

/// A target starts slowly if another healthy one had started by the time when it became healthy.
fn mark_slow_starts<L>(targets: &mut [Target<L>], slow_start: Millis) {
    if slow_start == 0 {
        return;
    }
    let first = targets.iter().filter(|target| is_well(target)).map(|target| target.since).min();
    for target in targets.iter_mut().filter(|target| is_well(target)) {
        target.starts_slowly = first.is_some_and(|first| target.since > first);
    }
}

/// Registered targets that this edge can reach, or all where it can reach none.
fn within_reach<L>(targets: &[Arc<Target<L>>], site: &Site) -> Vec<Arc<Target<L>>> {
    let is_open = |tunnel: &Tunnel| site.reached.contains(&tunnel.machine);
    let is_reached = |target: &Target<L>| target.live.tunnel.as_ref().is_none_or(is_open);
    let registered = || targets.iter().filter(|target| !matches!(target.state, State::Draining | State::Unused));
    let any = registered().any(|target| is_reached(target));
    registered().filter(|target| !any || is_reached(target)).map(Arc::clone).collect()
}

/// The crews of each zone, and that of all others. A target may be in all zones.
fn crews<L>(targets: &[Arc<Target<L>>], crosses_zones: bool, attributes: &Attributes<'_>) -> (Vec<Crew<L>>, Crew<L>) {
    let is_everywhere = |target: &Target<L>| crosses_zones || matches!(&*target.zone, "" | ALL_ZONES);
    let zones: BTreeSet<&str> =
        targets.iter().filter(|target| !is_everywhere(target)).map(|target| &*target.zone).collect();
    let crew = |zone: &str| {
        let all: Vec<_> = targets.iter().filter(|target| is_everywhere(target) || target.zone == zone).collect();
        let well: Vec<_> = all.iter().copied().filter(|target| is_well(target)).collect();
        let fails_open = well.len() < least_healthy(all.len(), attributes);
        let taken = if fails_open { all } else { well };
        Crew { zone: zone.to_owned(), targets: taken.into_iter().map(Arc::clone).collect(), fails_open }
    };
    (zones.into_iter().map(crew).collect(), crew(""))
}

/// With fewer healthy targets, all of them get requests.
fn least_healthy(all: usize, attributes: &Attributes<'_>) -> usize {
    let of = |kind: &str| {
        let key = format!("target_group_health.unhealthy_state_routing.minimum_healthy_targets.{kind}");
        attributes.number(&key).and_then(|number| usize::try_from(number).ok())
    };
    let share = all.saturating_mul(of("percentage").unwrap_or_default()).div_ceil(100);
    of("count").unwrap_or(1).max(share).max(1)
}
