//! Finds the listener and the host name by which a path reaches a service. A probe of another service would always succeed.

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::{balancers, control};
use drydock_edge::probe::Destination;
use drydock_explain::address::{leads_to, target_groups};
use drydock_proto::ecs::Service;
use drydock_proto::elasticloadbalancingv2::{DescribeTargetGroupAttributesInput, ProtocolEnum, Rule};
use drydock_rehearsal::DEREGISTRATION_DELAY;
use http::Uri;

use super::report::Settings;
use crate::service::traffic::{self, Route};
use crate::shared::lookups;

/// Where the probe's requests go.
#[derive(Debug)]
pub(super) struct Target {
    /// As it is shown to the user.
    pub(super) url: String,
    pub(super) destination: Destination,
    pub(super) settings: Settings,
}

pub(super) async fn find(context: &Context, name: &str, path_or_url: &str) -> Result<Target, Failure> {
    let service = lookups::find_service(context, name).await?;
    let groups = target_groups(&service);
    if let Some(destination) = Destination::parse(path_or_url) {
        context.screen.note(&format!("note: it isn't checked that {path_or_url} leads to {name}"));
        let settings = settings(context, &service, groups.first()).await?;
        return Ok(Target { url: path_or_url.to_owned(), destination, settings });
    }
    let routes = traffic::routes(context, name).await?;
    for route in routes.iter().filter(|route| !is_for_tests(&service, &route.rule)) {
        let rules = balancers::rules(context, route.listener.listener_arn()).await?;
        if let Some((url, destination)) = through(route, &rules, path_or_url) {
            let group = groups.iter().find(|group| leads_to(&route.rule, group));
            return Ok(Target { url, destination, settings: settings(context, &service, group).await? });
        }
    }
    Err(Failure::Usage(context.typed(&format!(
        "no rule sends a GET of {path_or_url} to {name}; `drydock service traffic {name}` shows its addresses, and --probe also \
         takes a whole URL"
    ))))
}

/// Test traffic moves to the new tasks earlier than users do.
fn is_for_tests(service: &Service, rule: &Rule) -> bool {
    let mut configurations = service.load_balancers.iter().filter_map(|entry| entry.advanced_configuration.as_ref());
    configurations.any(|configuration| {
        configuration.test_listener_rule == rule.rule_arn && configuration.production_listener_rule != rule.rule_arn
    })
}

/// A request for the path that the route's rule takes, with its URL for people. `rules` are all rules of the route's listener.
fn through(route: &Route, rules: &[Rule], path: &str) -> Option<(String, Destination)> {
    let address: Uri = route.address.parse().ok()?;
    let (scheme, authority) = (address.scheme_str()?, address.authority()?);
    let scheme = match route.listener.protocol() {
        ProtocolEnum::Udp => return None,
        _ if scheme != "tcp" => scheme,
        ProtocolEnum::Tls => "https",
        _ => "http",
    };
    let url = format!("{scheme}://{authority}{path}");
    let destination = Destination::parse(&url)?;
    let is_taken = |request: &Destination| request.rule(rules).is_some_and(|rule| rule.rule_arn == route.rule.rule_arn);
    if is_taken(&destination) {
        return Some((url, destination));
    }
    // The shared port finds the load balancer by the host name, so another name wouldn't arrive.
    if authority.host().contains(".localhost") {
        return None;
    }
    let conditions = route.rule.conditions.iter().filter(|condition| condition.field() == "host-header");
    conditions.flat_map(|condition| &condition.values).find_map(|pattern| {
        let host = pattern.replace('*', "probe").replace('?', "p");
        let request = destination.with_host(&host).filter(is_taken)?;
        Some((format!("{url} (Host: {host})"), request))
    })
}

async fn settings(context: &Context, service: &Service, group: Option<&String>) -> Result<Settings, Failure> {
    let mut deregistration_delay_seconds = None;
    if let Some(arn) = group {
        let request = DescribeTargetGroupAttributesInput { target_group_arn: Some(arn.clone()) };
        let attributes = context.client.ask(Kind::Read, request).await?.attributes;
        let delay = attributes.iter().find(|attribute| attribute.key() == DEREGISTRATION_DELAY);
        deregistration_delay_seconds = delay.and_then(|attribute| attribute.value().parse().ok());
    }
    let configuration = service.deployment_configuration.as_ref();
    let status = control::status(context).await.or_else(Failure::unless_denied)?;
    Ok(Settings {
        is_fast: status.delays.is_some_and(|delays| delays.fast),
        service: service.service_name().to_owned(),
        deregistration_delay_seconds,
        minimum_healthy_percent: configuration.and_then(|configuration| configuration.minimum_healthy_percent),
    })
}

#[cfg(test)]
mod tests {
    use drydock_proto::elasticloadbalancingv2::{Listener, RuleCondition};

    use super::{ProtocolEnum, Route, Rule, through};

    fn rule(priority: &str, condition: Option<(&str, &str)>) -> Rule {
        let condition = condition.map(|(field, value)| RuleCondition {
            field: Some(field.to_owned()),
            values: vec![value.to_owned()],
            ..Default::default()
        });
        Rule {
            rule_arn: Some(format!("rule/{priority}")),
            priority: Some(priority.to_owned()),
            conditions: condition.into_iter().collect(),
            ..Default::default()
        }
    }

    #[test]
    fn a_path_is_probed_only_through_the_rule_that_takes_it() {
        use ProtocolEnum::{Http, Https, Tcp, Tls, Udp};
        let rules = [
            rule("default", None),
            rule("10", Some(("host-header", "*.shop.test"))),
            rule("9", Some(("path-pattern", "/api/*"))),
        ];
        for (index, protocol, address, path, expected) in [
            (0, Http, "http://127.31.0.1", "/", Some("http://127.31.0.1/")),
            (0, Http, "http://127.31.0.1", "/api/a", None),
            (2, Https, "https://127.31.0.1/api/", "/api/a?b", Some("https://127.31.0.1/api/a?b")),
            (2, Http, "http://127.31.0.1/api/", "/", None),
            (1, Http, "http://127.31.0.1", "/", Some("http://127.31.0.1/ (Host: probe.shop.test)")),
            (1, Http, "http://127.31.0.1", "/api/a", None),
            (1, Http, "http://web.elb.localhost:4566", "/", None),
            (0, Tcp, "tcp://127.31.0.1:81", "/", Some("http://127.31.0.1:81/")),
            (0, Tls, "tcp://127.31.0.1:81", "/", Some("https://127.31.0.1:81/")),
            (0, Udp, "tcp://127.31.0.1:81", "/", None),
        ] {
            let listener = Listener { protocol: Some(protocol.into()), ..Default::default() };
            let route = Route { address: address.to_owned(), rule: rules[index].clone(), listener };
            let url = through(&route, &rules, path).map(|(url, _)| url);
            assert_eq!(url.as_deref(), expected, "{address} {path}");
        }
    }
}
