//! Tables in few words: one load balancer with one listener, whose default rule leads to one group.

use std::net::{Ipv4Addr, SocketAddr};

use drydock_proto::edge::{Listener, LoadBalancer, Table, Target, TargetGroup};
use drydock_proto::elasticloadbalancingv2 as elb;
use drydock_proto::elasticloadbalancingv2::{
    Action, ActionTypeEnum, LoadBalancerTypeEnum, ProtocolEnum, Rule, TargetHealthStateEnum as State,
};

pub(crate) const BALANCER: &str = "arn:aws:elasticloadbalancing:us-east-1:000000000000:loadbalancer/app/web/1";
pub(crate) const LISTENER: &str = "arn:aws:elasticloadbalancing:us-east-1:000000000000:listener/app/web/1/2";
pub(crate) const GROUP: &str = "arn:aws:elasticloadbalancing:us-east-1:000000000000:targetgroup/web/3";

/// A listener at this address that forwards to these targets.
pub(crate) fn forwards(at: Ipv4Addr, port: u16, protocol: ProtocolEnum, targets: &[SocketAddr]) -> Table {
    let is_http = protocol == ProtocolEnum::Http;
    let kind = if is_http { LoadBalancerTypeEnum::Application } else { LoadBalancerTypeEnum::Network };
    let forward = Action {
        r#type: Some(ActionTypeEnum::Forward.into()),
        target_group_arn: Some(GROUP.to_owned()),
        ..Action::default()
    };
    let rule = Rule { priority: Some("default".to_owned()), actions: vec![forward], ..Rule::default() };
    let listener = Listener {
        listener: Some(elb::Listener {
            listener_arn: Some(LISTENER.to_owned()),
            port: Some(port.into()),
            protocol: Some(protocol.into()),
            ..elb::Listener::default()
        }),
        rules: vec![rule],
        ..Listener::default()
    };
    Table {
        number: 1,
        load_balancers: vec![LoadBalancer {
            load_balancer: Some(elb::LoadBalancer {
                load_balancer_arn: Some(BALANCER.to_owned()),
                dns_name: Some(at.to_string()),
                r#type: Some(kind.into()),
                ..elb::LoadBalancer::default()
            }),
            attributes: Vec::new(),
            listeners: vec![listener],
        }],
        target_groups: vec![TargetGroup {
            starts_on_demand: false,
            function_arn: String::new(),
            target_group: Some(elb::TargetGroup {
                target_group_arn: Some(GROUP.to_owned()),
                protocol: Some(protocol.into()),
                load_balancer_arns: vec![BALANCER.to_owned()],
                ..elb::TargetGroup::default()
            }),
            attributes: Vec::new(),
            targets: targets.iter().map(|at| target(*at, State::Healthy)).collect(),
        }],
        cookie_key: b"a key".to_vec(),
        cluster: "one".to_owned(),
        ..Table::default()
    }
}

pub(crate) fn target(at: SocketAddr, state: State) -> Target {
    let now = std::time::SystemTime::now();
    Target {
        id: at.ip().to_string(),
        port: at.port().into(),
        availability_zone: "us-east-1a".to_owned(),
        state: state.into(),
        since: Some(now.into()),
        is_task: true,
        ..Target::default()
    }
}

/// Sets an attribute of the load balancer.
pub(crate) fn set(table: &mut Table, key: &str, value: &str) {
    let pair = elb::LoadBalancerAttribute { key: Some(key.to_owned()), value: Some(value.to_owned()) };
    table.load_balancers[0].attributes.push(pair);
}

/// Sets an attribute of the group.
pub(crate) fn set_group(table: &mut Table, key: &str, value: &str) {
    let pair = elb::TargetGroupAttribute { key: Some(key.to_owned()), value: Some(value.to_owned()) };
    table.target_groups[0].attributes.push(pair);
}

/// Turns a target.
pub(crate) fn turn(table: &mut Table, at: usize, state: State) {
    let target = &mut table.target_groups[0].targets[at];
    (target.state, target.since) = (state.into(), Some(std::time::SystemTime::now().into()));
}
