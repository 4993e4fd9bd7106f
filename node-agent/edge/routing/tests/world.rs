//! A table as controllers would send it, made in few words, and requests against it.

use std::cell::Cell;
use std::net::IpAddr;
use std::sync::Arc;

use drydock_proto::edge::{self, Table, Target};
use drydock_proto::elasticloadbalancingv2::{
    Action, ActionTypeEnum, FixedResponseActionConfig, ForwardActionConfig, Listener, ListenerAttribute, LoadBalancer,
    LoadBalancerAttribute, LoadBalancerTypeEnum, ProtocolEnum, Rule, RuleCondition, TargetGroup, TargetGroupAttribute,
    TargetGroupTuple, TargetHealthStateEnum as State,
};
use drydock_routing::group::mixed;
use drydock_routing::listener::{Decided, Outcome};
use drydock_routing::{Chance, Millis, Request, Routes, Site, Speaks};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};

pub(crate) const LISTENER: &str = "arn:aws:elasticloadbalancing:us-east-1:000000000000:listener/app/web/1/2";
const BALANCER: &str = "arn:aws:elasticloadbalancing:us-east-1:000000000000:loadbalancer/app/web/1";
/// Milliseconds since 1970 at which the tests are.
pub(crate) const NOW: Millis = 1_800_000_000_000;

pub(crate) fn group_arn(name: &str) -> String {
    format!("arn:aws:elasticloadbalancing:us-east-1:000000000000:targetgroup/{name}/3")
}

fn pair(text: &str) -> (Option<String>, Option<String>) {
    let (key, value) = text.split_once('=').expect("key=value");
    (Some(key.to_owned()), Some(value.to_owned()))
}

pub(crate) fn forward(groups: &[(&str, i32)]) -> Action {
    let tuple = |(name, weight): &(&str, i32)| TargetGroupTuple {
        target_group_arn: Some(group_arn(name)),
        weight: Some(*weight),
    };
    Action {
        r#type: Some(ActionTypeEnum::Forward.into()),
        forward_config: Some(ForwardActionConfig {
            target_groups: groups.iter().map(tuple).collect(),
            target_group_stickiness_config: None,
        }),
        ..Action::default()
    }
}

pub(crate) fn fixed(status: &str) -> Action {
    let config = FixedResponseActionConfig { status_code: Some(status.to_owned()), ..Default::default() };
    Action {
        r#type: Some(ActionTypeEnum::FixedResponse.into()),
        fixed_response_config: Some(config),
        ..Default::default()
    }
}

pub(crate) fn rule(priority: &str, conditions: Vec<RuleCondition>, action: Action) -> Rule {
    Rule { priority: Some(priority.to_owned()), conditions, actions: vec![action], ..Rule::default() }
}

/// A target of a group: its id is `ID:PORT`, its zone the word after `@`, and what follows `+` for how many seconds it is so.
pub(crate) fn target(text: &str, state: State) -> Target {
    let (text, age) = text.split_once('+').unwrap_or((text, "1000"));
    let (address, zone) = text.split_once('@').unwrap_or((text, "a"));
    let (id, port) = address.rsplit_once(':').expect("id:port");
    let since = NOW / 1_000 - age.parse::<u64>().expect("seconds");
    Target {
        id: id.to_owned(),
        port: port.parse().expect("a port"),
        availability_zone: zone.to_owned(),
        state: state.into(),
        since: Some(prost_types::Timestamp { seconds: since.try_into().expect("seconds"), nanos: 0 }),
        is_task: true,
        ..Target::default()
    }
}

pub(crate) fn group(name: &str, attributes: &[&str], targets: Vec<Target>) -> edge::TargetGroup {
    let attribute = |text: &&str| {
        let (key, value) = pair(text);
        TargetGroupAttribute { key, value }
    };
    edge::TargetGroup {
        starts_on_demand: false,
        function_arn: String::new(),
        target_group: Some(TargetGroup {
            target_group_arn: Some(group_arn(name)),
            protocol: Some(ProtocolEnum::Http.into()),
            load_balancer_arns: vec![BALANCER.to_owned()],
            ..TargetGroup::default()
        }),
        attributes: attributes.iter().map(attribute).collect(),
        targets,
    }
}

/// A table of one load balancer with one listener.
pub(crate) fn table(attributes: &[&str], rules: Vec<Rule>, target_groups: Vec<edge::TargetGroup>) -> Table {
    let attribute = |text: &&str| {
        let (key, value) = pair(text);
        LoadBalancerAttribute { key, value }
    };
    let listener = edge::Listener {
        listener: Some(Listener {
            listener_arn: Some(LISTENER.to_owned()),
            port: Some(80),
            protocol: Some(ProtocolEnum::Http.into()),
            ..Listener::default()
        }),
        attributes: Vec::<ListenerAttribute>::new(),
        rules,
        ..edge::Listener::default()
    };
    Table {
        number: 7,
        load_balancers: vec![edge::LoadBalancer {
            load_balancer: Some(LoadBalancer {
                load_balancer_arn: Some(BALANCER.to_owned()),
                dns_name: Some("127.31.4.2".to_owned()),
                r#type: Some(LoadBalancerTypeEnum::Application.into()),
                ..LoadBalancer::default()
            }),
            attributes: attributes.iter().map(attribute).collect(),
            listeners: vec![listener],
        }],
        target_groups,
        cookie_key: b"a key that all edges have".to_vec(),
        ..Table::default()
    }
}

/// A table that is in use.
pub(crate) struct World {
    pub(crate) routes: Routes<()>,
    pub(crate) zone: Option<&'static str>,
    pub(crate) now: Millis,
    drawn: Cell<u64>,
}

impl World {
    pub(crate) fn new(table: &Table) -> Self {
        let routes = Routes::compile(table, &Site::default(), &Routes::default(), &mut || ());
        assert_eq!(routes.faults, Vec::<String>::new());
        Self { routes, zone: None, now: NOW, drawn: Cell::new(0) }
    }

    /// The next table, as an edge takes it.
    pub(crate) fn update(&mut self, table: &Table) {
        self.routes = Routes::compile(table, &Site::default(), &self.routes, &mut || ());
    }

    pub(crate) fn listener(&self) -> &Arc<drydock_routing::Listener<()>> {
        &self.routes.listeners[LISTENER]
    }

    pub(crate) fn with<T>(&self, ask: &Ask, then: impl FnOnce(Decided<'_, ()>) -> T) -> T {
        let draw = || {
            self.drawn.set(self.drawn.get().wrapping_add(0x9E37_79B9_7F4A_7C15));
            mixed(self.drawn.get())
        };
        let chance = Chance { now: self.now, zone: self.zone, draw: &draw };
        then(self.listener().decide(&ask.request(), &chance))
    }

    /// In one word where a request goes: a target, a status, or where the client is sent.
    pub(crate) fn goes(&self, ask: &Ask) -> String {
        self.with(ask, |decided| match decided.outcome {
            Outcome::Forward(chosen) => chosen.target.id.clone(),
            Outcome::Invoke(group) => group.arn.clone(),
            Outcome::Redirect(status, location) => format!("{} {location}", status.as_u16()),
            Outcome::Fixed(answer) => answer.status.as_u16().to_string(),
            Outcome::Refused(refusal, _) => format!("refused {}", refusal.status.as_u16()),
        })
    }

    /// How often each target was taken, in the order of their names.
    pub(crate) fn shares(&self, ask: &Ask, requests: u32) -> Vec<(String, u32)> {
        let mut found = std::collections::BTreeMap::new();
        for _ in 0..requests {
            *found.entry(self.goes(ask)).or_insert(0) += 1;
        }
        found.into_iter().collect()
    }
}

/// A request.
pub(crate) struct Ask {
    method: Method,
    uri: Uri,
    raw_path: Option<&'static [u8]>,
    pub(crate) headers: HeaderMap,
    source: IpAddr,
    pub(crate) speaks: Speaks,
}

impl Ask {
    /// `GET /path` and headers as `name: value`.
    pub(crate) fn new(line: &str, headers: &[&str]) -> Self {
        let (method, uri) = line.split_once(' ').expect("METHOD URI");
        let mut map = HeaderMap::new();
        for header in headers {
            let (name, value) = header.split_once(": ").expect("name: value");
            let name = HeaderName::from_bytes(name.as_bytes()).expect("a name");
            map.append(name, HeaderValue::from_bytes(value.as_bytes()).expect("a value"));
        }
        Self {
            method: method.parse().expect("a method"),
            uri: uri.parse().expect("a URI"),
            raw_path: None,
            headers: map,
            source: "10.1.2.3".parse().expect("an address"),
            speaks: Speaks::Http1,
        }
    }

    pub(crate) fn from(self, source: &str) -> Self {
        Self { source: source.parse().expect("an address"), ..self }
    }

    /// With a path and query that a `Uri` can't hold.
    pub(crate) fn raw(self, path: &'static [u8]) -> Self {
        Self { raw_path: Some(path), ..self }
    }

    pub(crate) fn by(self, speaks: Speaks) -> Self {
        Self { speaks, ..self }
    }

    pub(crate) fn request(&self) -> Request<'_> {
        let Self { method, uri, raw_path, headers, source, speaks } = self;
        Request { method, uri, raw_path: *raw_path, headers, source: *source, speaks: *speaks }
    }
}
