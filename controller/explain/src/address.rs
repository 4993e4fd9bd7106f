//! Where a service answers behind a load balancer, as people type it.

use drydock_model::published::{service_name, translate_text};
use drydock_proto::control::ListenerPlace;
use drydock_proto::ecs::Service;
use drydock_proto::elasticloadbalancingv2::{
    Listener, LoadBalancer, ProtocolEnum, Rule, TargetHealthDescription, TargetHealthStateEnum,
};

/// ARNs of the target groups that a service's tasks are in, or will be in by a deployment; each once.
#[must_use]
pub fn target_groups(service: &Service) -> Vec<String> {
    let mut groups: Vec<String> = Vec::new();
    for balancer in service.load_balancers.iter().chain(service.task_sets.iter().flat_map(|set| &set.load_balancers)) {
        let other = balancer.advanced_configuration.as_ref().and_then(|more| more.alternate_target_group_arn.as_ref());
        for group in balancer.target_group_arn.iter().chain(other) {
            if !groups.contains(group) {
                groups.push(group.clone());
            }
        }
    }
    groups
}

/// `targetgroup/web/6d0ecf831eec9f09` is `web`.
#[must_use]
pub fn name_in(arn: &str) -> &str {
    arn.rsplit('/').nth(1).unwrap_or(arn)
}

/// Whether a rule sends any requests to a target group.
#[must_use]
pub fn leads_to(rule: &Rule, group: &str) -> bool {
    let forwards = rule.actions.iter().filter_map(|action| action.forward_config.as_ref());
    forwards.flat_map(|forward| &forward.target_groups).any(|one| one.target_group_arn() == group && one.weight() > 0)
}

/// The percentage of a rule's requests that go to a target group, by its weight and the sum of all.
#[must_use]
pub fn share(weight: u64, whole: u64) -> u64 {
    (weight * 100 + whole / 2) / whole.max(1)
}

/// How the targets of a group are. Those that are being deregistered aren't counted.
#[derive(Debug, Clone, Default)]
pub struct Targets {
    /// All of them.
    pub all: usize,
    /// Those that are healthy.
    pub healthy: usize,
    /// Why one of them is unhealthy, or else gets no requests.
    pub complaint: String,
}

impl Targets {
    /// Of what DescribeTargetHealth answers.
    #[must_use]
    pub fn of(described: &[TargetHealthDescription]) -> Self {
        use TargetHealthStateEnum::{Draining, Healthy, Unhealthy, UnhealthyDraining, Unused};
        let healths = described.iter().filter_map(|target| target.target_health.as_ref());
        let of = |state| healths.clone().filter(move |health| health.state() == state);
        let complaint = of(Unhealthy).chain(of(Unused)).next().map(|health| health.description().to_owned());
        Self {
            all: described.len() - of(Draining).chain(of(UnhealthyDraining)).count(),
            healthy: of(Healthy).count(),
            complaint: complaint.unwrap_or_default(),
        }
    }
}

/// The URL of an Express service or of a gateway's route, if the rule belongs to one. Their load balancers route only by host name.
#[must_use]
pub fn ingress_url(listener_arn: &str, rule: &Rule, places: &[ListenerPlace]) -> Option<String> {
    let conditions = rule.conditions.iter().filter(|condition| condition.field() == "host-header");
    let hosts: Vec<&String> = conditions.flat_map(|condition| &condition.values).collect();
    // The controllers' AWS port takes plain HTTP for the name without a region, so that name needs no root certificate.
    let is_label = |label: &str| label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let short_host = hosts.iter().find(|host| service_name(host).is_some_and(is_label))?;
    let place = places.iter().find(|place| place.listener_arn == listener_arn && !place.url.is_empty());
    match place {
        Some(place) => Some(translate_text(&format!("https://{short_host}"), std::slice::from_ref(place))),
        None => hosts.first().map(|host| format!("https://{host}")),
    }
}

/// Where the listener answers, with the path that the rule is for up to its first wildcard.
#[must_use]
pub fn url(owner: &LoadBalancer, listener: &Listener, rule: &Rule, places: &[ListenerPlace]) -> String {
    if let Some(url) = ingress_url(listener.listener_arn(), rule, places) {
        return url;
    }
    let (scheme, usual) = match listener.protocol() {
        ProtocolEnum::Http => ("http", 80),
        ProtocolEnum::Https => ("https", 443),
        _ => ("tcp", 0),
    };
    let place = places.iter().find(|place| place.listener_arn == listener.listener_arn() && !place.address.is_empty());
    let port =
        place.and_then(|place| place.address.rsplit_once(':')?.1.parse().ok()).unwrap_or_else(|| listener.port());
    let port = if port == usual { String::new() } else { format!(":{port}") };
    let paths = rule.conditions.iter().filter(|condition| condition.field() == "path-pattern");
    let path = paths.flat_map(|condition| &condition.values).next().map(String::as_str).unwrap_or_default();
    // What begins otherwise would become a part of the host.
    let path = path.split(['*', '?']).next().filter(|path| path.starts_with('/')).unwrap_or_default();
    match place.filter(|place| !place.url.is_empty()) {
        Some(place) => format!("{}{path}", place.url),
        None => format!("{scheme}://{}{port}{path}", owner.dns_name()),
    }
}

#[cfg(test)]
mod tests {
    use drydock_proto::control::ListenerPlace;
    use drydock_proto::elasticloadbalancingv2::{Listener, LoadBalancer, ProtocolEnum, Rule, RuleCondition};

    use super::url;

    #[test]
    fn an_address_is_as_people_type_it() {
        let owner = LoadBalancer { dns_name: Some("127.31.0.1".to_owned()), ..Default::default() };
        for (port, place, pattern, expected) in [
            (80, "127.31.0.1:80", None, "http://127.31.0.1"),
            (80, "127.31.0.1:8080", None, "http://127.31.0.1:8080"),
            (80, "", Some("@other.test/*"), "http://127.31.0.1"),
            (81, "", Some("/api/*"), "http://127.31.0.1:81/api/"),
        ] {
            let listener = Listener {
                listener_arn: Some("l".to_owned()),
                port: Some(port),
                protocol: Some(ProtocolEnum::Http.into()),
                ..Default::default()
            };
            let condition = |pattern: &str| RuleCondition {
                field: Some("path-pattern".to_owned()),
                values: vec![pattern.to_owned()],
                ..Default::default()
            };
            let rule = Rule { conditions: pattern.map(condition).into_iter().collect(), ..Default::default() };
            let places =
                [ListenerPlace { listener_arn: "l".to_owned(), address: place.to_owned(), ..Default::default() }];
            assert_eq!(url(&owner, &listener, &rule, &places), expected);
        }
    }
}
