//! What an instance gives its tasks one by one (GPUs), and how hosts that serve Fargate alone go with their cluster.
#![allow(clippy::unwrap_used, reason = "tests")]

use drydock_model::capacity::Serves;
use drydock_model::resources::Available;
use drydock_model::status::{InstanceStatus, TaskStatus};
use drydock_proto::ecs;
use drydock_state::command::RegisterInstance;
use drydock_state::query::Query;
use drydock_state::query::agent::assigned_task;
use drydock_state::{Command, InstanceKey, Outcome};
use drydock_world::script::{check_replay, step};
use drydock_world::{World, scope};

pub(crate) fn register(world: &mut World, definition: &str) {
    let request = serde_json::from_str(definition).unwrap();
    let outcome = world.apply(Command::RegisterTaskDefinition(Box::new(request)));
    assert_eq!(outcome.refused(), None);
}

#[test]
fn each_container_has_gpus_of_its_own() {
    let mut world = World::default();
    world.cluster("default");
    let gpus = ["GPU-a", "GPU-b", "GPU-c", "GPU-d"].map(Box::from).into();
    world.join("x", Available { cpu: 4_096, memory_mib: 4_096, gpus, ..Available::default() }, "a");
    register(
        &mut world,
        r#"{"family": "learn", "containerDefinitions": [
            {"name": "one", "image": "i", "memory": 8, "resourceRequirements": [{"type": "GPU", "value": "1"}]},
            {"name": "none", "image": "i", "memory": 8}]}"#,
    );
    step(&mut world, "run learn on=x");
    let request = serde_json::from_str(
        r#"{"taskDefinition": "learn", "overrides": {"containerOverrides": [
            {"name": "none", "resourceRequirements": [{"type": "GPU", "value": "2"}]}]}}"#,
    );
    let on = world.instance("x").id;
    assert_eq!(world.run(request.unwrap(), &[on]).refused(), None);
    let scope = scope();
    for (task, expected) in [("t1", [&["GPU-a"][..], &[]]), ("t2", [&["GPU-b"], &["GPU-c", "GPU-d"]])] {
        let row = world.state.task(world.task(task)).unwrap();
        let told = assigned_task(&world.state, row).unwrap().gpus;
        let shown = Query::new(&world.state, &scope).render_task(row).containers;
        for (name, expected) in ["one", "none"].into_iter().zip(expected) {
            assert_eq!(told.get(name).map(|gpus| &gpus.ids[..]).unwrap_or_default(), expected, "{task} {name}");
            assert_eq!(shown.iter().find(|one| one.name() == name).unwrap().gpu_ids, expected, "{task} {name}");
        }
    }
}

/// A host that serves Fargate alone.
pub(crate) fn host(world: &mut World, cluster: &str, token: &str) -> InstanceKey {
    let register = RegisterInstance {
        cluster: cluster.into(),
        token: token.into(),
        capacity: Available { cpu: 4_096, memory_mib: 8_192, ..Available::default() },
        attributes: Vec::new(),
        ec2_instance_id: String::new(),
        agent_version: String::new(),
        docker_version: String::new(),
        runtime: "simulated".into(),
        tags: Vec::new(),
        serves: Serves::Fargate,
        capacity_provider: String::new(),
    };
    match world.apply(Command::RegisterInstance(Box::new(register))) {
        Outcome::Instance(row) => row.key,
        other => panic!("{other:?}"),
    }
}

fn delete(world: &mut World, cluster: &str) {
    let request = ecs::DeleteClusterRequest { cluster: Some(cluster.into()) };
    assert_eq!(world.apply(Command::DeleteCluster(request)).refused(), None);
}

#[test]
fn hosts_go_with_their_cluster_and_not_with_the_tasks_of_others() {
    let mut world = World::default();
    world.cluster("default");
    world.cluster("hosts");
    let (idle, busy) = (host(&mut world, "hosts", "idle"), host(&mut world, "hosts", "busy"));
    register(
        &mut world,
        r#"{"family": "web", "networkMode": "awsvpc", "requiresCompatibilities": ["FARGATE"], "cpu": "256", "memory": "512",
            "containerDefinitions": [{"name": "app", "image": "i"}]}"#,
    );
    let request: ecs::RunTaskRequest = serde_json::from_str(
        r#"{"taskDefinition": "web", "launchType": "FARGATE",
            "networkConfiguration": {"awsvpcConfiguration": {"subnets": ["subnet-1"]}}}"#,
    )
    .unwrap();
    assert_eq!(world.run(request.clone(), &[busy.id]).refused(), None);
    let status = |world: &World, key| world.state.instance(key).unwrap().status;

    delete(&mut world, "hosts");
    assert_eq!([idle, busy].map(|key| status(&world, key)), [InstanceStatus::Inactive, InstanceStatus::Draining]);
    let task = world.task("t1");
    assert_eq!(world.state.task(task).unwrap().last_status, TaskStatus::Provisioning, "its own cluster is there");
    world.run(request, &[busy.id]);
    assert_eq!(world.tasks, [task], "nothing new is placed there");

    let mut report = world.report(task, TaskStatus::Stopped);
    // An agent knows its own cluster alone.
    report.task.cluster = busy.cluster;
    world.apply(Command::ReportStatuses(vec![report]));
    assert_eq!(status(&world, busy), InstanceStatus::Inactive, "the last task was its reason to stay");
    check_replay(&world);
}

#[test]
fn an_old_log_leaves_the_hosts_of_a_deleted_cluster() {
    let mut world = World::default().at_schema(2);
    world.cluster("hosts");
    let host = host(&mut world, "hosts", "idle");
    delete(&mut world, "hosts");
    assert_eq!(world.state.instance(host).unwrap().status, InstanceStatus::Active);
}
