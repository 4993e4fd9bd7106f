//! The settings of a service and its target groups that a change set changes, for the rehearsal of its deployment. Pure.

use drydock_kit::resources::{items, text};
use drydock_rehearsal::Setting;
use serde_json::Value;

use super::changes::{properties, resource_changes};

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

/// # Errors
/// A value has the wrong type.
pub(super) fn of(change_set: &Value, service: &Value) -> Result<Vec<Setting>, String> {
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

    use super::{Setting, of};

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
        assert_eq!(of(&json!({ "Changes": changes }), &service).unwrap(), expected);
    }
}
