//! The capacity providers of Managed Instances: their settings, their cluster, and the tasks that may use them.

use drydock_world::{World, ask, done};
use serde_json::{Value, json};

fn settings() -> Value {
    json!({
        "infrastructureRoleArn": "arn:aws:iam::123456789012:role/infrastructure",
        "instanceLaunchTemplate": {
            "ec2InstanceProfileArn": "arn:aws:iam::123456789012:instance-profile/ecsInstanceRole",
            "networkConfiguration": { "subnets": ["subnet-1"], "securityGroups": ["sg-1"] },
            "localStorageConfiguration": { "useLocalStorage": true },
            "instanceRequirements": {
                "vCpuCount": { "min": 1 }, "memoryMiB": { "min": 1024 }, "allowedInstanceTypes": ["m*"],
                "spotMaxPricePercentageOverLowestPrice": 50,
            },
        },
    })
}

fn create(world: &mut World, settings: Value) -> Result<Value, String> {
    ask(
        world,
        "ecs:CreateCapacityProvider",
        &json!({ "name": "fleet", "cluster": "default", "managedInstancesProvider": settings }),
    )
}

fn world_with_clusters() -> World {
    let mut world = crate::world();
    world.cluster("default");
    world.cluster("other");
    world
}

fn world_with_provider() -> World {
    let mut world = world_with_clusters();
    create(&mut world, settings()).unwrap();
    for mode in ["awsvpc", "host", "bridge"] {
        let containers = json!([{ "name": "app", "image": "app", "memory": 64 }]);
        done(
            &mut world,
            "ecs:RegisterTaskDefinition",
            json!({ "family": mode, "networkMode": mode, "containerDefinitions": containers }),
        );
    }
    world
}

#[track_caller]
fn refuse(world: &mut World, operation: &str, request: Value, expected: &str) {
    let refusal = ask(world, &format!("ecs:{operation}"), &request).unwrap_err();
    assert!(refusal.contains(expected), "{request}: {refusal}");
}

#[test]
fn each_setting_is_held_to_its_range() {
    let template = "/instanceLaunchTemplate";
    let requirements = "/instanceLaunchTemplate/instanceRequirements";
    let cases = [
        ("", "infrastructureRoleArn", json!("no role"), Some("infrastructureRoleArn")),
        ("", "instanceLaunchTemplate", Value::Null, Some("instanceLaunchTemplate")),
        ("", "infrastructureOptimization", json!({ "scaleInAfter": -2 }), Some("scaleInAfter")),
        ("", "infrastructureOptimization", json!({ "scaleInAfter": -1 }), None),
        ("", "infrastructureOptimization", json!({ "scaleInAfter": 3600 }), None),
        ("", "infrastructureOptimization", json!({ "scaleInAfter": 3601 }), Some("scaleInAfter")),
        (template, "ec2InstanceProfileArn", json!("arn:aws:iam::123456789012:role/r"), Some("instance profile")),
        (template, "networkConfiguration", Value::Null, Some("networkConfiguration")),
        (template, "networkConfiguration", json!({}), Some("ubnets")),
        (template, "nitroEnclavesEnabled", json!(true), Some("useLocalStorage")),
        (template, "storageConfiguration", json!({ "storageSizeGiB": 9 }), Some("storageSizeGiB")),
        (template, "storageConfiguration", json!({ "storageSizeGiB": 10, "iops": 1 }), None),
        (requirements, "vCpuCount", json!({ "max": 2 }), Some("vCpuCount.min")),
        (requirements, "vCpuCount", json!({ "min": 2, "max": 2 }), None),
        (requirements, "memoryMiB", json!({ "min": 2048, "max": 1024 }), Some("memoryMiB")),
        (requirements, "networkBandwidthGbps", json!({ "min": -0.5 }), Some("networkBandwidthGbps")),
        (requirements, "acceleratorCount", json!({ "max": 0 }), None),
        (requirements, "allowedInstanceTypes", json!(["m5 large"]), Some("Each item")),
        (requirements, "allowedInstanceTypes", json!([""]), Some("Each item")),
        (requirements, "allowedInstanceTypes", json!(vec!["m*"; 401]), Some("at most 400")),
        (requirements, "excludedInstanceTypes", json!(["t*"]), Some("can't be combined")),
        (requirements, "maxSpotPriceAsPercentageOfOptimalOnDemandPrice", json!(80), Some("can't be combined")),
    ];
    for (parent, field, value, expected) in cases {
        let mut settings = settings();
        settings.pointer_mut(parent).unwrap()[field] = value;
        match (create(&mut world_with_clusters(), settings), expected) {
            (Ok(_), None) => {}
            (Err(refusal), Some(part)) if refusal.contains(part) => {}
            (result, _) => panic!("{field}: {result:?} instead of {expected:?}"),
        }
    }
}

#[test]
fn a_provider_belongs_to_its_cluster_until_it_is_deleted() {
    let world = &mut world_with_provider();
    let strategy = json!([{ "capacityProvider": "fleet", "weight": 1 }]);
    let request =
        json!({ "cluster": "default", "capacityProviders": ["FARGATE"], "defaultCapacityProviderStrategy": strategy });
    assert_eq!(
        done(world, "ecs:PutClusterCapacityProviders", request)["cluster"]["capacityProviders"],
        json!(["FARGATE", "fleet"])
    );
    refuse(
        world,
        "PutClusterCapacityProviders",
        json!({ "cluster": "other", "capacityProviders": ["fleet"] }),
        "not found",
    );
    refuse(world, "DeleteCluster", json!({ "cluster": "default" }), "Cluster Scoped Capacity Providers are attached");

    let task = done(world, "ecs:RunTask", json!({ "taskDefinition": "host" }))["tasks"][0].take();
    assert_eq!([&task["launchType"], &task["lastStatus"]], ["MANAGED_INSTANCES", "PROVISIONING"]);
    let deletion = json!({ "capacityProvider": "fleet" });
    assert_eq!(
        done(world, "ecs:DeleteCapacityProvider", deletion.clone())["capacityProvider"]["updateStatus"],
        "DELETE_FAILED"
    );
    done(world, "ecs:StopTask", json!({ "task": task["taskArn"] }));
    assert_eq!(done(world, "ecs:DeleteCapacityProvider", deletion)["capacityProvider"]["status"], "INACTIVE");
    let cluster = done(world, "ecs:DeleteCluster", json!({ "cluster": "default" }))["cluster"].take();
    assert_eq!(cluster["defaultCapacityProviderStrategy"], json!([]));
}

#[test]
fn an_update_keeps_the_settings_that_it_omits() {
    let world = &mut world_with_provider();
    let mut update = settings();
    update["instanceLaunchTemplate"] = json!({ "monitoring": "DETAILED" });
    let response =
        done(world, "ecs:UpdateCapacityProvider", json!({ "name": "fleet", "managedInstancesProvider": update }));
    let mut expected = settings();
    expected["instanceLaunchTemplate"]["monitoring"] = "DETAILED".into();
    expected["instanceLaunchTemplate"]["capacityOptionType"] = "ON_DEMAND".into();
    assert_eq!(response["capacityProvider"]["managedInstancesProvider"], expected);
    assert_eq!(response["capacityProvider"]["type"], "MANAGED_INSTANCES");
    refuse(
        world,
        "UpdateCapacityProvider",
        json!({ "name": "fleet", "autoScalingGroupProvider": {} }),
        "can't be changed",
    );
}

#[test]
fn tasks_and_services_are_refused_what_managed_instances_lack() {
    let world = &mut world_with_provider();
    done(
        world,
        "ecs:CreateCapacityProvider",
        json!({ "name": "group", "autoScalingGroupProvider": { "autoScalingGroupArn": "group" } }),
    );
    done(world, "ecs:PutClusterCapacityProviders", json!({ "cluster": "default", "capacityProviders": ["group"] }));
    let fleet = json!({ "capacityProvider": "fleet", "weight": 1 });
    let public = json!({ "awsvpcConfiguration": { "subnets": ["subnet-1"], "assignPublicIp": "ENABLED" } });
    let cases = [
        (json!({ "taskDefinition": "bridge" }), "does not support launch_type MANAGED_INSTANCES"),
        (json!({ "taskDefinition": "awsvpc", "networkConfiguration": public }), "Assign public IP"),
        (json!({ "platformVersion": "LATEST" }), "platform version"),
        (json!({ "cluster": "other" }), "not associated"),
        (json!({ "capacityProviderStrategy": [fleet, { "capacityProvider": "group" }] }), "cannot mix"),
        (json!({ "capacityProviderStrategy": [], "launchType": "MANAGED_INSTANCES" }), "omit the launchType"),
    ];
    for (changes, expected) in cases {
        let mut request = json!({ "serviceName": "web", "desiredCount": 1, "taskDefinition": "host", "capacityProviderStrategy": [fleet] });
        request.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        refuse(world, "RunTask", request.clone(), expected);
        refuse(world, "CreateService", request, expected);
    }
}
