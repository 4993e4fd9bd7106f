//! What ECS accepts, refuses or doubts. The recorded cases cover only the refusals that AWS's checks assert.

use drydock_kit::Query;
use drydock_kit::advisories::standing;
use drydock_world::{World, done, refused, text};
use serde_json::{Value, json};

fn world() -> World {
    let mut world = crate::world();
    done(&mut world, "ecs:CreateCluster", json!({}));
    for family in ["web", "old"] {
        done(&mut world, "ecs:RegisterTaskDefinition", definition(family));
    }
    done(&mut world, "ecs:DeregisterTaskDefinition", json!({ "taskDefinition": "old:1" }));
    done(&mut world, "ecs:DeleteTaskDefinitions", json!({ "taskDefinitions": ["old:1"] }));
    done(&mut world, "ecs:CreateService", external("sets", json!({ "desiredCount": 0 })));
    done(&mut world, "ecs:CreateTaskSet", json!({ "cluster": "default", "service": "sets", "taskDefinition": "web" }));
    world
}

fn definition(family: &str) -> Value {
    let container = json!({ "name": "app", "image": "app", "memory": 64, "portMappings": [{ "name": "web", "containerPort": 80 }] });
    json!({ "family": family, "containerDefinitions": [container] })
}

fn external(name: &str, mut fields: Value) -> Value {
    fields["serviceName"] = name.into();
    fields["deploymentController"] = json!({ "type": "EXTERNAL" });
    fields
}

fn recorded(world: &World) -> Vec<String> {
    let records = standing(&Query::at(&world.state, &world.scope, world.now));
    records.into_iter().map(|record| record.restriction).collect()
}

#[test]
fn a_request_that_aws_refuses_fails_but_an_instance_needs_no_identity_document() {
    let world = &mut world();
    refused(world, "ecs:CreateService", external("more", json!({})), "InvalidParameterException");
    refused(world, "ecs:DeregisterTaskDefinition", json!({ "taskDefinition": "old:1" }), "ClientException");
    done(world, "ecs:RegisterContainerInstance", json!({}));
    assert_eq!(recorded(world), ["ecs-identity-document"]);
}

#[test]
fn deleting_an_attribute_with_its_value_fails() {
    let world = &mut world();
    let instance = done(world, "ecs:RegisterContainerInstance", json!({ "instanceIdentityDocument": "{}" }));
    let target = text(&instance, "/containerInstance/containerInstanceArn");
    let mut request = json!({ "attributes": [{ "name": "stack", "value": "red", "targetId": target }] });
    done(world, "ecs:PutAttributes", request.clone());
    refused(world, "ecs:DeleteAttributes", request.clone(), "InvalidParameterException");
    request["attributes"][0]["value"] = Value::Null;
    done(world, "ecs:DeleteAttributes", request);
}

#[test]
fn a_doubted_request_succeeds_and_leaves_a_record() {
    let mut anywhere = definition("anywhere");
    anywhere["requiresCompatibilities"] = json!(["EXTERNAL"]);
    let rebalanced = json!({ "desiredCount": 0, "availabilityZoneRebalancing": "ENABLED" });
    let unprotected =
        json!({ "cluster": "default", "tasks": ["0".repeat(32)], "protectionEnabled": false, "expiresInMinutes": 5 });
    for (operation, request, restriction) in [
        ("ecs:CreateService", external("more", rebalanced), "ecs-doubted-service"),
        (
            "ecs:UpdateService",
            json!({ "service": "sets", "availabilityZoneRebalancing": "ENABLED" }),
            "ecs-doubted-service",
        ),
        ("ecs:DeleteService", json!({ "service": "sets" }), "ecs-doubted-deletion"),
        ("ecs:RegisterTaskDefinition", anywhere, "ecs-doubted-definition"),
        ("ecs:UpdateTaskProtection", unprotected, "ecs-doubted-protection"),
    ] {
        let world = &mut world();
        done(world, operation, request);
        assert_eq!(recorded(world), [restriction], "{operation}");
    }
}

#[test]
fn a_deployment_tool_may_repeat_empty_settings_for_a_service_with_task_sets() {
    let update = json!({
        "service": "sets", "enableExecuteCommand": true, "serviceConnectConfiguration": { "enabled": false },
        "volumeConfigurations": [], "vpcLatticeConfigurations": [],
    });
    let world = &mut world();
    assert_eq!(done(world, "ecs:UpdateService", update)["service"]["enableExecuteCommand"], true);
    assert_eq!(recorded(world), [""; 0]);
}

#[test]
fn a_missing_cluster_is_reported_before_a_restriction() {
    let request = external("more", json!({ "cluster": "missing" }));
    refused(&mut world(), "ecs:CreateService", request, "ClusterNotFoundException");
}

#[test]
fn an_emptied_strategy_becomes_the_cluster_s_default() {
    let world = &mut world();
    let strategy = |provider: &str| json!([{ "capacityProvider": provider, "weight": 1, "base": 0 }]);
    for name in ["one", "two"] {
        done(
            world,
            "ecs:CreateCapacityProvider",
            json!({ "name": name, "autoScalingGroupProvider": { "autoScalingGroupArn": name } }),
        );
    }
    let providers = json!({ "cluster": "default", "capacityProviders": ["one", "two"], "defaultCapacityProviderStrategy": strategy("one") });
    done(world, "ecs:PutClusterCapacityProviders", providers);
    let service = json!({ "serviceName": "web", "taskDefinition": "web", "desiredCount": 0, "capacityProviderStrategy": strategy("two") });
    done(world, "ecs:CreateService", service);
    let update = json!({ "service": "web", "capacityProviderStrategy": [], "forceNewDeployment": true });
    assert_eq!(done(world, "ecs:UpdateService", update)["service"]["capacityProviderStrategy"], strategy("one"));
}

#[test]
fn a_deleted_provider_is_described_until_its_retention_ends_and_its_name_is_free() {
    let world = &mut world();
    let provider = json!({ "name": "pool", "autoScalingGroupProvider": { "autoScalingGroupArn": "pool" } });
    let status = |world: &mut World| {
        let described = done(world, "ecs:DescribeCapacityProviders", json!({ "capacityProviders": ["pool"] }));
        described["capacityProviders"][0]["status"].as_str().map(str::to_owned)
    };
    for _ in 0..2 {
        done(world, "ecs:CreateCapacityProvider", provider.clone());
        assert_eq!(status(world).as_deref(), Some("ACTIVE"));
        done(world, "ecs:DeleteCapacityProvider", json!({ "capacityProvider": "pool" }));
        assert_eq!(status(world).as_deref(), Some("INACTIVE"));
    }
    assert_eq!(
        done(world, "ecs:DescribeCapacityProviders", json!({}))["capacityProviders"].as_array().unwrap().len(),
        2
    );
    let association =
        json!({ "cluster": "default", "capacityProviders": ["pool"], "defaultCapacityProviderStrategy": [] });
    refused(world, "ecs:PutClusterCapacityProviders", association, "InvalidParameterException");

    world.now += world.state.settings().inactive_retention_ms;
    let other = json!({ "name": "other", "autoScalingGroupProvider": { "autoScalingGroupArn": "other" } });
    done(world, "ecs:CreateCapacityProvider", other);
    assert_eq!(status(world), None);
    done(world, "ecs:DeleteCapacityProvider", json!({ "capacityProvider": "other" }));
    let kept =
        world.state.count_documents::<drydock_state::deleted_providers::DeletedCapacityProvider>(&world.scope, "");
    assert_eq!(kept, 1, "a deletion removes the providers whose retention has ended");
}
