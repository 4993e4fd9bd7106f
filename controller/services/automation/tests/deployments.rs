//! ECS's deployment alarms.

use drydock_world::text;
use serde_json::{Value, json};

use crate::alarms::{PUT_ALARM, alarm};
use crate::cloud::Cloud;

/// Starts a deployment after a minute in which the alarm's metric had this value.
fn deploying(value: u32, rollback: bool) -> Cloud {
    let mut cloud = Cloud::new();
    cloud.start_service(json!({}));
    cloud.done(PUT_ALARM, alarm("errors", json!({})));
    cloud.play(&[value]);
    let container = json!({ "name": "app", "image": "web:2", "memory": 64 });
    cloud.done(
        "ecs:RegisterTaskDefinition",
        json!({ "family": "web", "networkMode": "awsvpc", "containerDefinitions": [container] }),
    );
    let configuration = json!({ "alarms": { "alarmNames": ["errors", "typo"], "enable": true, "rollback": rollback } });
    cloud.done(
        "ecs:UpdateService",
        json!({ "service": "web", "taskDefinition": "web:2", "deploymentConfiguration": configuration }),
    );
    cloud
}

/// The statuses of the deployment and of its alarms.
fn statuses(cloud: &mut Cloud) -> [String; 2] {
    let arn = text(
        &cloud.done("ecs:ListServiceDeployments", json!({ "service": "web" })),
        "/serviceDeployments/0/serviceDeploymentArn",
    );
    let found = cloud.done("ecs:DescribeServiceDeployments", json!({ "serviceDeploymentArns": [arn] }));
    ["status", "alarms/status"].map(|path| text(&found, &format!("/serviceDeployments/0/{path}")))
}

fn service(cloud: &mut Cloud) -> Value {
    cloud.done("ecs:DescribeServices", json!({ "services": ["web"] }))["services"][0].clone()
}

// rule: 2.3/alarms
#[test]
fn an_alarm_rolls_a_deployment_back_or_stops_it() {
    for (rollback, status, definition) in [(true, "ROLLBACK_SUCCESSFUL", "web:1"), (false, "STOPPED", "web:2")] {
        let mut cloud = deploying(0, rollback);
        cloud.play(&[0, 0]);
        assert_eq!(statuses(&mut cloud), ["IN_PROGRESS", "MONITORING"]);
        cloud.restart();
        cloud.play(&[99, 99, 99]);
        assert_eq!(statuses(&mut cloud), [status, "TRIGGERED"]);
        assert!(text(&cloud.newest_task(), "/taskDefinitionArn").ends_with(definition));
        assert!(
            service(&mut cloud)["events"].to_string().contains("deployment failed: alarm detected"),
            "{:#}",
            service(&mut cloud)
        );
    }
}

#[test]
fn an_alarm_after_the_bake_time_changes_nothing() {
    let mut cloud = deploying(0, true);
    cloud.play(&[0, 0, 0, 0, 0, 99]);
    assert_eq!(statuses(&mut cloud), ["SUCCESSFUL", "MONITORING_COMPLETE"]);
}

#[test]
fn events_name_the_alarms_that_cannot_protect_a_deployment() {
    let mut cloud = deploying(99, true);
    cloud.play(&[0, 99]);
    assert_eq!(statuses(&mut cloud), ["SUCCESSFUL", "DISABLED"]);
    let events = service(&mut cloud)["events"].to_string();
    assert!(
        events.contains("errors is already in ALARM") && events.contains("can't monitor the alarm typo"),
        "{events}"
    );
}
