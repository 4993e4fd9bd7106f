//! The permissions of requests. These tests are here because they need the resources of several services.

use drydock_access::roles::objection;
use drydock_kit::authorization::Permission;
use drydock_proto::control::User;
use serde_json::{Value, json};

use super::{deploy, expand, fixture};
use crate::support::Deployed;

fn arn(resource: &str) -> String {
    format!("arn:aws:ecs:us-east-1:123456789012:{resource}")
}

/// Each role's name, with the service that gets the role.
fn passed(deployed: &Deployed, operation: &str, request: Value) -> Vec<String> {
    let permissions = Permission::dependent(&deployed.state, &deployed.scope, "ecs", operation, &request);
    let describe = |permission: &Permission| {
        let role = permission.resources[0].rsplit('/').next().unwrap();
        format!("{role} to {}", permission.certain_keys["iam:passedtoservice"].trim_end_matches(".amazonaws.com"))
    };
    permissions.iter().map(describe).collect()
}

#[test]
fn requests_pass_infrastructure_roles_and_the_roles_that_their_tasks_get() {
    let express = deploy(&expand(&fixture("express").0));
    for (operation, request) in [
        ("RunTask", json!({ "volumeConfigurations": [{ "managedEBSVolume": { "roleArn": "a" } }] })),
        ("UpdateCapacityProvider", json!({ "managedInstancesProvider": { "infrastructureRoleArn": "a" } })),
        ("CreateGateway", json!({ "infrastructureRoleArn": "a" })),
        ("CreateExpressGatewayService", json!({ "infrastructureRoleArn": "a" })),
    ] {
        assert_eq!(passed(&express, operation, request), ["a to ecs"], "{operation}");
    }
    let execution = |deployed: &Deployed| vec![format!("{} to ecs-tasks", deployed.id("ExecutionRole"))];
    for (mut request, expected) in [
        (json!({ "healthCheckPath": "/" }), Vec::new()),
        (json!({ "primaryContainer": { "image": "new" } }), execution(&express)),
        (json!({ "primaryContainer": { "image": "new" }, "executionRoleArn": "a" }), vec!["a to ecs-tasks".to_owned()]),
        (json!({ "taskDefinitionArn": express.id("Definition") }), execution(&express)),
    ] {
        request["serviceArn"] = json!(express.id("Web"));
        assert_eq!(passed(&express, "UpdateExpressGatewayService", request), expected);
    }
    let fleet = deploy(&expand(&fixture("instances").0));
    for operation in ["CreateDaemon", "UpdateDaemon"] {
        let request = json!({ "daemonTaskDefinitionArn": fleet.id("Collector") });
        assert_eq!(passed(&fleet, operation, request), execution(&fleet));
    }
}

#[test]
fn requests_name_their_resources_and_a_deployer_changes_only_its_own_cluster() {
    let deployed = deploy(&expand(&fixture("instances").0));
    let deployer = User { role: "deployer".to_owned(), clusters: vec!["shop".to_owned()], ..User::default() };
    for (operation, request, resource, is_allowed) in [
        ("CreateExpressGatewayService", json!({ "cluster": "shop" }), "service/shop/*", true),
        ("CreateExpressGatewayService", json!({ "serviceName": "a" }), "service/default/a", false),
        ("UpdateExpressGatewayService", json!({ "serviceArn": arn("service/shop/a") }), "service/shop/a", true),
        ("UpdateExpressGatewayService", json!({ "serviceArn": arn("service/bank/a") }), "service/bank/a", false),
        ("DeleteExpressGatewayService", json!({ "serviceArn": arn("service/shop/a") }), "service/shop/a", false),
        ("CreateDaemon", json!({ "clusterArn": arn("cluster/shop"), "daemonName": "a" }), "daemon/shop/a", true),
        ("UpdateDaemon", json!({ "daemonArn": arn("daemon/shop/a") }), "daemon/shop/a", true),
        ("UpdateDaemon", json!({ "daemonArn": arn("daemon/bank/a") }), "daemon/bank/a", false),
        ("ListDaemonDeployments", json!({ "daemonArn": arn("daemon/bank/a") }), "daemon/bank/a", true),
        ("RegisterDaemonTaskDefinition", json!({ "family": "a" }), "daemon-task-definition/a:*", true),
        (
            "DescribeDaemonTaskDefinition",
            json!({ "daemonTaskDefinition": "collector" }),
            "daemon-task-definition/collector:1",
            true,
        ),
        ("CreateGateway", json!({ "name": "shop" }), "gateway/shop", false),
        ("AssociateGatewayWithCluster", json!({ "gateway": "a", "cluster": "shop" }), "gateway/a", false),
        ("TagResource", json!({ "resourceArn": arn("gateway-route/shop/1") }), "gateway-route/shop/1", false),
        ("CreateCapacityProvider", json!({ "name": "a", "cluster": "shop" }), "capacity-provider/a", false),
    ] {
        let permission = Permission::of(&deployed.state, &deployed.scope, "ecs", operation, &request);
        assert_eq!(permission.resources, [arn(resource)], "{operation}");
        assert_eq!(objection(&deployer, &permission).is_none(), is_allowed, "{operation} on {resource}");
    }
}
