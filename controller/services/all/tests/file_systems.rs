//! Tasks stay with the data of their EFS file systems.

use drydock_model::capacity::Serves;
use drydock_state::{Command, InstanceKey, Key, Outcome};
use drydock_world::{World, done, text};
use serde_json::json;

use crate::agents::{self, hosts, service, settle};

const WITH_DATA: &str = "drydock.efs-folder=A drydock.efs/fs-1=A";

fn join(world: &mut World, name: &str, attributes: &str) -> InstanceKey {
    agents::join(world, name, Serves::default(), attributes)
}

/// The agent `a` has these attributes, and `b` has the empty folder B.
fn two_machines(attributes: &str) -> (World, InstanceKey, InstanceKey) {
    let mut world = crate::world();
    let first = join(&mut world, "a", attributes);
    let second = join(&mut world, "b", "drydock.efs-folder=B");
    let definition = json!({
        "family": "web", "volumes": [{ "name": "data", "efsVolumeConfiguration": { "fileSystemId": "fs-1" } }],
        "containerDefinitions": [{ "name": "app", "image": "app", "memory": 64 }],
    });
    done(&mut world, "ecs:RegisterTaskDefinition", definition);
    (world, first, second)
}

fn create_service(world: &mut World, count: u32) {
    done(world, "ecs:CreateService", json!({ "serviceName": "web", "taskDefinition": "web", "desiredCount": count }));
}

#[test]
fn the_first_task_decides_where_all_tasks_run() {
    let (mut world, ..) = two_machines("drydock.efs-folder=A");
    create_service(&mut world, 3);
    settle(&mut world);
    let home = hosts(&world).remove(0);
    // The tasks have written nothing when their agent connects again.
    join(&mut world, &home, &format!("drydock.efs-folder={}", home.to_uppercase()));
    assert!(!world.state.file_system("fs-1").is_new());
    done(&mut world, "ecs:UpdateService", json!({ "service": "web", "forceNewDeployment": true }));
    done(&mut world, "ecs:RunTask", json!({ "taskDefinition": "web", "count": 2 }));
    settle(&mut world);
    assert_eq!(hosts(&world), [home.as_str(); 5]);
    assert!(world.reimported() == world.state);
}

#[test]
fn tasks_spread_over_a_shared_folder_whose_data_outlives_an_instance() {
    let (mut world, first, _) = two_machines(WITH_DATA);
    assert_eq!(world.state.file_systems_only_on(first), ["fs-1"]);
    let third = join(&mut world, "c", "drydock.efs-folder=A");
    join(&mut world, "old", "");
    assert!(world.state.file_systems_only_on(first).is_empty());
    assert_eq!(world.state.file_systems_only_among(&[first, third]), ["fs-1"]);
    create_service(&mut world, 4);
    settle(&mut world);
    assert_eq!(hosts(&world), ["a", "a", "c", "c"]);
    done(
        &mut world,
        "ecs:DeregisterContainerInstance",
        json!({ "containerInstance": first.to_string(), "force": true }),
    );
    assert_eq!(world.state.file_systems_only_on(third), ["fs-1"]);
    settle(&mut world);
    assert_eq!(hosts(&world), ["c"; 4]);
}

#[test]
fn a_task_is_refused_if_the_data_has_settled_elsewhere_since_its_placement() {
    let (mut world, first, second) = two_machines("drydock.efs-folder=A");
    create_service(&mut world, 1);
    world.apply(Command::InstanceDisconnected(first));
    let dirty = [Key::Service(world.service("web"))].into();
    let late_plan = drydock_reconcile::step(&world.state, &dirty, world.now, 1, 100).commands().remove(0);
    world.apply(Command::InstanceConnected(first));
    let on_both = json!({ "taskDefinition": "web", "containerInstances": [first.to_string(), second.to_string()] });
    assert_eq!(done(&mut world, "ecs:StartTask", on_both)["failures"][0]["reason"], "EFS");
    assert!(matches!(world.apply(late_plan), Outcome::Planned { dropped, .. } if !dropped.is_empty()));
    let run = serde_json::from_value(json!({ "taskDefinition": "web" })).unwrap();
    assert_eq!(world.run(run, &[second.id]), Outcome::Rebind(vec![second.id]));
    assert_eq!(hosts(&world), ["a"]);
}

#[test]
fn a_daemon_runs_only_with_its_data() {
    let (mut world, ..) = two_machines(WITH_DATA);
    let daemon = json!({ "serviceName": "web", "taskDefinition": "web", "schedulingStrategy": "DAEMON" });
    done(&mut world, "ecs:CreateService", daemon);
    settle(&mut world);
    assert_eq!(hosts(&world), ["a"]);
    assert!(service(&mut world)["events"].to_string().contains("EFS file system fs-1 is on a"));
}

#[test]
fn tasks_wait_for_a_lost_machine_until_its_data_is_given_up() {
    for serves in [Serves::Ec2, Serves::Fargate] {
        let (mut world, ..) = two_machines("drydock.efs-folder=B");
        let lost = agents::join(&mut world, "lost", serves, WITH_DATA);
        world.apply(Command::InstanceDisconnected(lost));
        create_service(&mut world, 1);
        settle(&mut world);
        assert!(hosts(&world).is_empty());
        let event = text(&service(&mut world), "/events/0/message");
        assert!(event.contains(&format!("fs-1 is on lost ({lost}, disconnected)")), "{event}");
        if serves == Serves::Fargate {
            let request = json!({ "containerInstance": lost.to_string(), "force": true });
            done(&mut world, "ecs:DeregisterContainerInstance", request);
        } else {
            let data =
                json!({ "name": "drydock.efs/fs-1", "targetType": "container-instance", "targetId": lost.to_string() });
            done(&mut world, "ecs:DeleteAttributes", json!({ "attributes": [data] }));
        }
        settle(&mut world);
        assert_eq!(hosts(&world).len(), 1);
    }
}

#[test]
fn only_a_complete_listing_of_the_same_folder_disproves_data() {
    for (report, expected) in [
        ("drydock.efs-folder=A", [true, true]),
        ("drydock.efs-folder=A drydock.efs-partial", [true, false]),
        ("drydock.efs-partial", [true, false]),
        ("", [true, false]),
        ("drydock.efs-folder=EMPTY", [false, false]),
        ("drydock.efs-folder=B drydock.efs/fs-1=B", [true, true]),
    ] {
        let (mut world, first, second) = two_machines(WITH_DATA);
        join(&mut world, "a", report);
        let file_system = world.state.file_system("fs-1");
        let reach = [first, second].map(|key| file_system.is_in_reach_of(world.state.instance(key).unwrap()));
        assert_eq!(reach, expected, "{report}");
    }
}

#[test]
fn split_data_is_named_for_as_long_as_its_file_system_exists() {
    let mut world = crate::world();
    let id = text(&done(&mut world, "efs:CreateFileSystem", json!({ "CreationToken": "t" })), "/FileSystemId");
    let [first, second] =
        ["a", "b"].map(|name| join(&mut world, name, &format!("drydock.efs-folder={name} drydock.efs/{id}={name}")));
    let splits = |world: &World| world.state.split_file_systems();
    assert_eq!(splits(&world)[0].places, [format!("a ({first})"), format!("b ({second})")]);
    assert_eq!(world.state.file_systems_only_on(first), [id.as_str()]);
    done(&mut world, "efs:DeleteFileSystem", json!({ "FileSystemId": id }));
    assert!(splits(&world).is_empty() && world.state.file_systems_only_on(first).is_empty());
}
