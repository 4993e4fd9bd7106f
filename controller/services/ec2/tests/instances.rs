//! The instances of RunInstances that join a cluster.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_ec2::proto::machines::ReportMachinesRequest;
use drydock_model::status::InstanceStatus;
use drydock_state::Command;
use drydock_state::command::{SCHEMA, SCHEMA_KEPT_DATA};
use drydock_state::query::catalog::Selection;
use drydock_world::script::{check_replay, step};
use drydock_world::{World, done, text};
use serde_json::{Value, json};

use crate::auto_scaling::{instance, keep, list, registration};

const OPTIMIZED: &str = "resolve:ssm:/aws/service/ecs/optimized-ami/amazon-linux-2023/recommended/image_id";
const SCRIPT: &str = "#!/bin/bash\necho ECS_CLUSTER=shop >> /etc/ecs/ecs.config\n";

/// With the clusters `default` and `shop`.
fn world_of_schema(schema: u32) -> World {
    let mut world = crate::world().at_schema(schema);
    world.apply(Command::NewEpoch);
    world.cluster("default");
    world.cluster("shop");
    world
}

/// Returns the id of the first instance.
fn run(world: &mut World, more: Value) -> String {
    let mut request = json!({ "ImageId": "ami-1", "InstanceType": "t4g.small", "MinCount": 1, "MaxCount": 1 });
    request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    text(&done(world, "ec2:RunInstances", request), "/Instances/0/InstanceId")
}

fn joining() -> Value {
    json!({ "UserData": STANDARD.encode(SCRIPT) })
}

fn only_recorded(world: &World) -> Vec<String> {
    let entries = world.state.other_services().unwrap().recorded(&world.state, &world.scope, Selection::All, 1_000);
    let summaries = entries.into_iter().map(|entry| entry.summary);
    summaries.filter(|summary| summary.kind == "EC2 instance").map(|summary| summary.name).collect()
}

#[test]
fn the_image_and_the_user_data_decide_which_cluster_an_instance_joins() {
    let by_arn = "echo ECS_CLUSTER=arn:aws:ecs:eu-west-1:123456789012:cluster/shop >> /etc/ecs/ecs.config";
    let template = json!({ "LaunchTemplateName": "ecs" });
    let init = json!({ "UserData": STANDARD.encode("cfn-init"), "EcsConfig": "ECS_CLUSTER=shop" });
    for (request, cluster) in [
        (joining(), Some("shop")),
        (json!({ "UserData": STANDARD.encode(STANDARD.encode(SCRIPT)), "ImageId": OPTIMIZED }), Some("shop")),
        (json!({ "UserData": STANDARD.encode(by_arn) }), Some("shop")),
        (json!({ "LaunchTemplate": template }), Some("shop")),
        (json!({ "LaunchTemplate": template, "UserData": "" }), Some("shop")),
        (init, Some("shop")),
        (json!({ "ImageId": OPTIMIZED }), Some("default")),
        (json!({ "LaunchTemplate": template, "UserData": STANDARD.encode("echo bastion") }), None),
        (json!({}), None),
    ] {
        let w = &mut world_of_schema(SCHEMA);
        done(w, "ec2:CreateLaunchTemplate", json!({ "LaunchTemplateName": "ecs", "LaunchTemplateData": joining() }));
        let id = run(w, request.clone());
        let joined = list(w).machines.pop().map(|machine| (machine.instance_id, machine.cluster));
        assert_eq!(joined, cluster.map(|name| (id.clone(), name.to_owned())), "{request}");
        assert_eq!(only_recorded(w).contains(&id), cluster.is_none(), "{request}");
    }
}

#[test]
fn a_container_instance_survives_a_stop_and_ends_with_the_termination() {
    let w = &mut world_of_schema(SCHEMA);
    let id = run(w, joining());
    let named = json!({ "InstanceIds": [id] });
    let machine = keep(w).remove(0);
    let described = done(w, "ec2:DescribeInstances", named.clone())["Reservations"][0]["Instances"][0].take();
    assert_eq!((machine.cpu, machine.memory_mib, machine.is_stopped()), (2_048, 2_048, false));
    assert_eq!(machine.attributes["ecs.cpu-architecture"], "arm64");
    assert_eq!(described["SubnetId"], machine.attributes["ecs.subnet-id"]);
    assert_eq!(described["Placement"]["AvailabilityZone"], machine.availability_zone);

    for (operation, is_stopped) in [("ec2:StopInstances", true), ("ec2:StartInstances", false)] {
        done(w, operation, named.clone());
        assert_eq!(keep(w)[0].is_stopped(), is_stopped);
        assert_eq!(instance(w, &id).status, InstanceStatus::Active);
    }
    assert_eq!(w.state.check_machine(&w.scope, &registration(&machine)), Ok(()));
    done(w, "ec2:TerminateInstances", named);
    assert_eq!(keep(w), []);
    assert_eq!(instance(w, &id).status, InstanceStatus::Inactive);
    assert!(w.state.check_machine(&w.scope, &registration(&machine)).is_err());
    check_replay(w);
}

#[test]
fn the_tasks_of_a_stopped_instance_are_given_up_at_once() {
    let w = &mut world_of_schema(SCHEMA);
    let id = run(w, json!({ "ImageId": OPTIMIZED }));
    keep(w);
    step(w, "register web cpu=10 memory=1");
    w.run(serde_json::from_value(json!({ "taskDefinition": "web" })).unwrap(), &[w.instance(&id).id]);
    done(w, "ec2:StopInstances", json!({ "InstanceIds": [id] }));
    w.apply(Command::InstanceDisconnected(w.instance(&id)));
    w.call(&ReportMachinesRequest { stopped: vec![id.clone()], ..Default::default() }).unwrap();
    assert!(w.state.task(w.tasks[0]).unwrap().is_told_to_stop());
    assert!(instance(w, &id).lost_at.unwrap() <= w.now);
    check_replay(w);
}

#[test]
fn a_reset_ends_an_instance_with_its_cluster() {
    let w = &mut world_of_schema(SCHEMA);
    run(w, joining());
    keep(w);
    w.apply(Command::Reset);
    assert_eq!((w.state.all_instances().count(), list(w).machines), (0, Vec::new()));
    assert_eq!(done(w, "ecs:ListClusters", json!({}))["clusterArns"], json!([]));
}

#[test]
fn a_region_has_at_most_64_such_instances() {
    let w = &mut world_of_schema(SCHEMA);
    let first = run(w, json!({ "UserData": STANDARD.encode(SCRIPT), "MaxCount": 65 }));
    assert_eq!((list(w).machines.len(), only_recorded(w).len()), (64, 1));
    done(w, "ec2:TerminateInstances", json!({ "InstanceIds": [first] }));
    run(w, joining());
    assert_eq!((list(w).machines.len(), only_recorded(w).len()), (64, 1));
}

#[test]
fn an_instance_of_an_earlier_release_stays_only_recorded() {
    let mut world = world_of_schema(SCHEMA_KEPT_DATA);
    let id = run(&mut world, joining());
    let w = &mut world.at_schema(SCHEMA);
    for operation in ["ec2:StopInstances", "ec2:StartInstances"] {
        done(w, operation, json!({ "InstanceIds": [id] }));
    }
    assert_eq!((list(w).machines, only_recorded(w)), (Vec::new(), vec![id]));
}
