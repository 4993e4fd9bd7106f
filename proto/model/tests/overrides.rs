//! Overrides of RunTask against the task definition that they change.
#![allow(clippy::unwrap_used, missing_docs)]

use drydock_model::fargate;
use drydock_model::requests::overrides;
use drydock_model::resources::needs;
use drydock_proto::ecs::{self, LaunchType};
use serde_json::{Value, json};

// rule: 2.1/overrides-obeyed, 2.2/platform-incompatible
#[test]
fn overrides_are_held_to_what_a_registration_is() {
    let definition: ecs::TaskDefinition = serde_json::from_value(json!({
        "cpu": "256", "memory": "512", "containerDefinitions": [{ "name": "app", "image": "i", "memory": 256 }]
    }))
    .unwrap();
    let check = |changes: Value, launch_type: LaunchType, platform: Option<fargate::Platform>| {
        let changes: ecs::TaskOverride = serde_json::from_value(changes).unwrap();
        let needs = needs(&definition, &changes);
        let found = overrides::check_result(&changes, &definition, &needs, launch_type, platform);
        found.map_or_else(|error| error.to_string(), |()| "ok".to_owned())
    };
    let of = |what: Value| {
        let mut container = json!({ "name": "app" });
        container.as_object_mut().unwrap().extend(what.as_object().unwrap().clone());
        json!({ "containerOverrides": [container] })
    };
    let gpu = |count: &str| json!({ "resourceRequirements": [{ "type": "GPU", "value": count }] });
    for (changes, launch_type, expected) in [
        (of(json!({ "memory": 512 })), LaunchType::Fargate, "ok"),
        (
            of(json!({ "memory": 4096 })),
            LaunchType::Fargate,
            "InvalidParameterException: 'memory' setting for container 'app' is greater than for task.",
        ),
        (
            of(json!({ "environmentFiles": [{ "type": "s3", "value": "arn:aws:s3:::b/x.txt" }] })),
            LaunchType::Ec2,
            "InvalidParameterException: Invalid setting for container 'app'. An environment file must be the ARN of an S3 object that ends in .env.",
        ),
        (of(gpu("1")), LaunchType::Ec2, "ok"),
        (
            of(gpu("two")),
            LaunchType::Ec2,
            "InvalidParameterException: Invalid setting for container 'app'. The value of a resource requirement of type GPU must be a number above 0.",
        ),
        (
            of(gpu("1")),
            LaunchType::Fargate,
            "InvalidParameterException: Tasks using the Fargate launch type do not support GPU resource requirements.",
        ),
    ] {
        assert_eq!(check(changes, launch_type, None), expected);
    }
    for (changes, ok) in [
        (of(json!({ "cpu": 256 })), true),
        (of(json!({ "cpu": 300 })), false),
        (json!({ "cpu": "512", "containerOverrides": [{ "name": "app", "cpu": 300 }] }), true),
    ] {
        let changes: ecs::TaskOverride = serde_json::from_value(changes).unwrap();
        let found = overrides::check_cpu(&changes, &definition).err().map(|error| error.to_string());
        let refused = "InvalidParameterException: Sum of container 'cpu' greater than task 'cpu'.";
        assert_eq!(found.as_deref(), (!ok).then_some(refused));
    }
    let old = Some(fargate::Platform::Linux1_3_0);
    for (changes, ok) in [
        (json!({}), true),
        (json!({ "ephemeralStorage": { "sizeInGiB": 100 } }), false),
        (json!({ "cpu": "8192", "memory": "16384" }), false),
    ] {
        assert_eq!(check(changes, LaunchType::Fargate, old) == "ok", ok);
    }
}
