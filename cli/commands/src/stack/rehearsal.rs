//! Rehearses the deployments that a change set would begin, with the settings that it gives their services and target groups.

use std::path::PathBuf;

use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_kit::resources::{camel, items, text};
use drydock_simulate::{Next, Setting};
use drydock_stacks::templates::changes::{properties, resource_changes};
use serde_json::Value;

/// The properties that govern a deployment. They have the same names in the APIs, apart from capitals.
const OF_SERVICE: [&str; 8] = [
    "DesiredCount",
    "HealthCheckGracePeriodSeconds",
    "DeploymentConfiguration.MinimumHealthyPercent",
    "DeploymentConfiguration.MaximumPercent",
    "DeploymentConfiguration.DeploymentCircuitBreaker.Enable",
    "DeploymentConfiguration.DeploymentCircuitBreaker.Rollback",
    "DeploymentConfiguration.BakeTimeInMinutes",
    "AvailabilityZoneRebalancing",
];
const OF_TARGET_GROUP: [&str; 4] =
    ["HealthCheckIntervalSeconds", "HealthCheckTimeoutSeconds", "HealthyThresholdCount", "UnhealthyThresholdCount"];

/// Rehearses the deployment of each service that gets a new task definition.
pub(super) async fn rehearse(context: &Context, proposed: &Value, scenario: Option<&PathBuf>) -> Result<(), Failure> {
    let (of_type, mut has_played) =
        (|kind: &'static str| resource_changes(proposed).filter(move |change| change["ResourceType"] == kind), false);
    for service in of_type("AWS::ECS::Service").filter(|change| change["Action"] == "Modify") {
        let details = items(&service["Details"]).iter().filter(|detail| detail["Target"]["Name"] == "TaskDefinition");
        let is_cause = |definition: &&Value| {
            details
                .clone()
                .any(|one| text(&one["CausingEntity"]).split('.').next() == definition["LogicalResourceId"].as_str())
        };
        let next = match of_type("AWS::ECS::TaskDefinition").find(is_cause) {
            Some(definition) => {
                let mut request = properties(definition, "AfterContext");
                request["Family"] = request["Family"].as_str().unwrap_or("rehearsal").into();
                // The roles that the same update creates don't exist yet.
                request.as_object_mut().into_iter().for_each(|all| {
                    all.retain(|name, value| !(name.ends_with("RoleArn") && text(value).contains("{{")))
                });
                let unreadable = |error| {
                    Failure::Other(format!("{} can't be rehearsed: {error}", text(&definition["LogicalResourceId"])))
                };
                Next::Read(Box::new(serde_json::from_value(camel(&request)).map_err(unreadable)?))
            }
            None if details.clone().next().is_some() => {
                Next::Registered(text(&properties(service, "AfterContext")["TaskDefinition"]))
            }
            None => continue,
        };
        let arn = text(&service["PhysicalResourceId"]);
        let [name, cluster] = [0, 1].map(|at| arn.rsplit('/').nth(at).unwrap_or_default());
        let context = Context { cluster: cluster.to_owned(), cluster_is_named: true, ..context.clone() };
        let settings = settings(proposed, service).map_err(Failure::Usage)?;
        Box::pin(drydock_simulate::before_deployment(&context, name, next, settings, scenario.cloned())).await?;
        has_played = true;
    }
    if !has_played {
        context.screen.note("No running service gets a new task definition, so there is nothing to rehearse.");
    }
    Ok(())
}

/// # Errors
/// A value has the wrong type.
fn settings(change_set: &Value, service: &Value) -> Result<Vec<Setting>, String> {
    let mut assignments = changed(service, &OF_SERVICE);
    let before = properties(service, "BeforeContext");
    for group in resource_changes(change_set) {
        let Some(arn) = group["PhysicalResourceId"].as_str() else { continue };
        if !items(&before["LoadBalancers"]).iter().any(|balancer| balancer["TargetGroupArn"] == arn) {
            continue;
        }
        let old = properties(group, "BeforeContext")["TargetGroupAttributes"].clone();
        let new = properties(group, "AfterContext")["TargetGroupAttributes"].clone();
        let attributes = items(&new).iter().filter(|attribute| !items(&old).contains(attribute));
        let attributes =
            attributes.map(|attribute| format!("{}={}", text(&attribute["Key"]), text(&attribute["Value"])));
        assignments
            .extend(changed(group, &OF_TARGET_GROUP).into_iter().chain(attributes).map(|text| format!("{arn}:{text}")));
    }
    // A placeholder stands for a value that is known only during the update.
    assignments.iter().filter(|text| !text.contains("{{")).map(|text| Setting::parse(text)).collect()
}

fn changed(resource: &Value, names: &[&str]) -> Vec<String> {
    let before = properties(resource, "BeforeContext");
    let after = properties(resource, "AfterContext");
    let assignment = |name: &&str| {
        let pointer = format!("/{}", name.replace('.', "/"));
        let value = after.pointer(&pointer).filter(|value| before.pointer(&pointer) != Some(*value))?;
        Some(format!("{name}={}", text(value)))
    };
    names.iter().filter_map(assignment).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{Setting, settings};

    fn change(id: &str, before: &Value, after: &Value) -> Value {
        let context = |properties: &Value| json!({ "Properties": properties }).to_string();
        json!({ "PhysicalResourceId": id, "BeforeContext": context(before), "AfterContext": context(after) })
    }

    #[test]
    fn only_changes_to_the_service_and_its_groups_are_rehearsed() {
        let before = json!({ "DesiredCount": 2, "LoadBalancers": [{ "TargetGroupArn": "front" }] });
        let service =
            change("web", &before, &json!({ "DesiredCount": 2, "DeploymentConfiguration": { "MaximumPercent": 150 } }));
        let attribute = json!({ "Key": "stickiness.enabled", "Value": "true" });
        let group =
            json!({ "TargetGroupAttributes": [attribute], "HealthyThresholdCount": "{{changeSet:KNOWN_AFTER_APPLY}}" });
        let changes = ["front", "other"].map(|id| json!({ "ResourceChange": change(id, &json!({}), &group) }));
        let expected =
            ["maximumPercent=150", "front:stickiness.enabled=true"].map(|text| Setting::parse(text).unwrap());
        assert_eq!(settings(&json!({ "Changes": changes }), &service).unwrap(), expected);
    }
}
