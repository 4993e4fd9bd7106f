//! What AWS requires of the Auto Scaling group of a capacity provider.

use drydock_ec2::proto::machines::Machine;
use drydock_kit::Query;
use drydock_kit::advisories::standing;
use drydock_state::Command;
use drydock_state::command::RegisterInstance;
use drydock_world::{World, done, refused, text};
use serde_json::{Value, json};

use crate::auto_scaling::{registration, world};

const UNPROTECTED: &str = "ClientException: The managed termination protection setting for the capacity provider is invalid. To \
                           enable managed termination protection for a capacity provider, the Auto Scaling group must";

fn update(protection: &str) -> Value {
    let settings = json!({ "managedScaling": { "status": "ENABLED" }, "managedTerminationProtection": protection });
    json!({ "name": "mine", "autoScalingGroupProvider": settings })
}

fn creation(group: &str, protection: &str) -> Value {
    let mut request = update(protection);
    request["autoScalingGroupProvider"]["autoScalingGroupArn"] = json!(group);
    request
}

fn protect_group(world: &mut World, is_protected: bool) {
    let request = json!({ "AutoScalingGroupName": "pool", "NewInstancesProtectedFromScaleIn": is_protected });
    done(world, "autoscaling:UpdateAutoScalingGroup", request);
}

fn reported(world: &World) -> Vec<String> {
    standing(&Query::at(&world.state, &world.scope, world.now)).into_iter().map(|record| record.restriction).collect()
}

#[test]
fn a_made_up_group_excuses_no_other_mistake() {
    let w = &mut world("");
    let arn =
        text(&done(w, "autoscaling:DescribeAutoScalingGroups", json!({})), "/AutoScalingGroups/0/AutoScalingGroupARN");
    for (field, value, exception) in [
        ("cluster", "unknown", "ClusterNotFoundException"),
        ("name", "FARGATE", "ClientException: The specified capacity provider name is invalid."),
    ] {
        let mut request = creation("other", "DISABLED");
        request[field] = json!(value);
        refused(w, "ecs:CreateCapacityProvider", request, exception);
    }
    done(w, "ecs:CreateCapacityProvider", creation(&arn, "DISABLED"));
    let exists = "ClientException: The specified capacity provider already exists.";
    refused(w, "ecs:CreateCapacityProvider", creation("other", "DISABLED"), exists);
}

#[test]
fn a_made_up_group_is_reported_until_an_agent_names_its_provider() {
    let w = &mut world("");
    w.cluster("shop");
    done(w, "ecs:CreateCapacityProvider", creation("made-up", "ENABLED"));
    assert_eq!(reported(w), ["ecs-provider-group"]);
    let machine =
        Machine { cluster: "shop".into(), instance_id: "i-1".into(), cpu: 1, memory_mib: 1, ..Machine::default() };
    let own = RegisterInstance { capacity_provider: "mine".into(), attributes: Vec::new(), ..registration(&machine) };
    w.apply(Command::RegisterInstance(Box::new(own)));
    assert!(reported(w).is_empty());
}

#[test]
fn termination_protection_needs_a_protected_group() {
    let w = &mut world("");
    refused(w, "ecs:CreateCapacityProvider", creation("pool", "ENABLED"), UNPROTECTED);
    done(w, "ecs:CreateCapacityProvider", creation("pool", "DISABLED"));
    refused(w, "ecs:UpdateCapacityProvider", update("ENABLED"), UNPROTECTED);
    protect_group(w, true);
    done(w, "ecs:UpdateCapacityProvider", update("ENABLED"));
    protect_group(w, false);
    let draining = json!({ "name": "mine", "autoScalingGroupProvider": { "managedDraining": "DISABLED" } });
    done(w, "ecs:UpdateCapacityProvider", draining);
}
