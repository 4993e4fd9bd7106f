//! Which services may have their zones rebalanced (rule 2.3). How it is done is the deciders' concern.

use drydock_proto::ecs::{
    LaunchType, PlacementConstraintType, PlacementStrategyType, SchedulingStrategy, Service, TaskDefinition,
};

use crate::error::AwsError;
use crate::error::Origin::Aws;
use crate::requests::services::MAXIMUM_PERCENT;

/// The attribute that says in which zone an instance is.
pub const ZONE: &str = "ecs.availability-zone";

/// Checks that a service may have its zones rebalanced: what must hold where `availabilityZoneRebalancing` is ENABLED, and
/// what makes that the default. `is_new`: whether the service is being created.
///
/// # Errors
/// `InvalidParameterException`: what is in the way.
pub fn check(service: &Service, definition: &TaskDefinition, is_new: bool) -> Result<(), AwsError> {
    let maximum = service.deployment_configuration.as_ref().and_then(|given| given.maximum_percent);
    let classic = service.load_balancers.iter().any(|balancer| balancer.load_balancer_name.is_some());
    let obstacles = [
        (
            service.scheduling_strategy() == SchedulingStrategy::Daemon,
            "does not support DAEMON as scheduling strategy. Update scheduling strategy and try again.",
        ),
        (
            service.launch_type() == LaunchType::External,
            "does not support EXTERNAL as launch type. Update launch type and try again.",
        ),
        (
            maximum.unwrap_or(MAXIMUM_PERCENT) <= 100,
            "does not support maximumPercent <= 100 % as deployment configuration.",
        ),
        (!spreads_over_zones(service), "only supports availability zone spread as task placement strategy."),
        (
            is_constrained(service, definition),
            "does not support attribute:ecs.availability-zone as task placement constraint.",
        ),
        (classic, "does not support Classic Load Balancers."),
    ];
    let done = if is_new { "created" } else { "updated" };
    match obstacles.iter().find(|(is_there, _)| *is_there) {
        Some((_, what)) => Err(AwsError::invalid_parameter(
            Aws,
            format!("The service couldn't be {done} because Availability Zone Rebalancing {what}"),
        )),
        None => Ok(()),
    }
}

/// Without strategies tasks spread over zones, too.
fn spreads_over_zones(service: &Service) -> bool {
    service.placement_strategy.first().is_none_or(|first| {
        let attribute = first.field.as_deref().and_then(|field| field.strip_prefix("attribute:"));
        first.r#type() == PlacementStrategyType::Spread && attribute == Some(ZONE)
    })
}

fn is_constrained(service: &Service, definition: &TaskDefinition) -> bool {
    let of_service = service.placement_constraints.iter().filter(|c| c.r#type() == PlacementConstraintType::MemberOf);
    let of_service = of_service.map(|constraint| constraint.expression.as_deref());
    let of_definition = definition.placement_constraints.iter().map(|constraint| constraint.expression.as_deref());
    of_service.chain(of_definition).flatten().any(|expression| expression.contains(ZONE))
}

#[cfg(test)]
mod tests {
    use super::*;

    // rule: 2.3/rebalancing-not-with, 2.3/rebalancing-not-with-clb
    #[test]
    fn what_is_in_the_way() {
        for (service, definition, what) in [
            ("{}", "{}", None),
            (
                r#"{"placementStrategy": [{"type": "spread", "field": "attribute:ecs.availability-zone"},
                {"type": "binpack", "field": "cpu"}], "deploymentConfiguration": {"maximumPercent": 101}}"#,
                "{}",
                None,
            ),
            (
                r#"{"placementConstraints": [{"type": "memberOf", "expression": "attribute:color == red"}],
                "loadBalancers": [{"targetGroupArn": "arn"}]}"#,
                "{}",
                None,
            ),
            (
                r#"{"schedulingStrategy": "DAEMON"}"#,
                "{}",
                Some("does not support DAEMON as scheduling strategy. Update"),
            ),
            (r#"{"launchType": "EXTERNAL"}"#, "{}", Some("does not support EXTERNAL as launch type")),
            (
                r#"{"deploymentConfiguration": {"maximumPercent": 100}}"#,
                "{}",
                Some("does not support maximumPercent <= 100 % as deployment configuration."),
            ),
            (r#"{"placementStrategy": [{"type": "random"}]}"#, "{}", Some("only supports availability zone spread")),
            (
                r#"{"placementStrategy": [{"type": "spread", "field": "instanceId"}]}"#,
                "{}",
                Some("only supports availability zone spread as task placement strategy."),
            ),
            (
                r#"{"placementConstraints": [{"type": "memberOf", "expression": "attribute:ecs.availability-zone == a"}]}"#,
                "{}",
                Some("does not support attribute:ecs.availability-zone as task"),
            ),
            (
                "{}",
                r#"{"placementConstraints": [{"type": "memberOf", "expression": "attribute:ecs.availability-zone == a"}]}"#,
                Some("does not support attribute:ecs.availability-zone as task"),
            ),
            (r#"{"loadBalancers": [{"loadBalancerName": "old"}]}"#, "{}", Some("does not support Classic")),
        ] {
            let (given, task) = (serde_json::from_str(service).unwrap(), serde_json::from_str(definition).unwrap());
            let found = check(&given, &task, true);
            match (found, what) {
                (Ok(()), None) => {}
                (Err(error), Some(what)) => {
                    let text = format!("The service couldn't be created because Availability Zone Rebalancing {what}");
                    assert!(error.to_string().contains(&text), "{service}: {error}");
                }
                (found, _) => panic!("{service} {definition}: {found:?}"),
            }
        }
    }
}
