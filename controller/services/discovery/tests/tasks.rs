//! Tasks of ECS as instances.

use std::collections::BTreeSet;

use drydock_discovery::directory::changes;
use drydock_kit::SCHEMA_CALLS;
use drydock_model::status::{HealthStatus, TaskStatus};
use drydock_resolver::{Client, Route};
use drydock_state::query::agent::assigned_task;
use drydock_state::{Command, TaskKey};
use drydock_world::elb::{create, start};
use drydock_world::{World, refused, text};
use serde_json::{Value, json};

use crate::{directory, done, namespace, resolve, service};

/// A world whose ECS service `api` has the name `api.shop.local`, and that name's ARN.
fn shop_in(mut world: World, mut more: Value, types: &[&str]) -> (World, String) {
    let namespace = namespace(&mut world, "shop.local", "vpc-1");
    let arn = service(&mut world, &namespace, "api", types);
    let mut registry = more["serviceRegistries"][0].take();
    registry["registryArn"] = json!(arn);
    more["serviceRegistries"] = json!([registry]);
    create(&mut world, "api", more).unwrap();
    (world, arn)
}

fn shop() -> (World, String) {
    shop_in(crate::world(), json!({ "serviceRegistries": [{}] }), &["A"])
}

fn address(world: &World, task: TaskKey) -> String {
    world.state.task(task).unwrap().private_ipv4.unwrap().to_string()
}

fn stop(world: &mut World, task: TaskKey) {
    drydock_world::done(world, "ecs:StopTask", json!({ "task": task.to_string() }));
}

fn report(world: &mut World, task: TaskKey, status: TaskStatus, health: HealthStatus) {
    let mut report = world.report(task, status);
    report.health = health;
    world.apply(Command::ReportStatuses(vec![report]));
}

fn drain_s(world: &World, task: TaskKey) -> u32 {
    assigned_task(&world.state, world.state.task(task).unwrap()).unwrap().registry_drain_s
}

#[test]
fn a_task_is_registered_until_it_is_told_to_stop_and_then_drains_for_the_ttl() {
    let (mut world, arn) = shop();
    let world = &mut world;
    let task = start(world, "api");
    assert_eq!(resolve(world, "api.shop.local", "A"), [address(world, task)]);
    let attributes = json!({
        "AWS_INSTANCE_IPV4": address(world, task), "AWS_INIT_HEALTH_STATUS": "HEALTHY", "AVAILABILITY_ZONE": "eu-west-1a",
        "REGION": "eu-west-1", "ECS_SERVICE_NAME": "api", "ECS_CLUSTER_NAME": "default", "ECS_TASK_DEFINITION_FAMILY": "web",
    });
    let listed = done(world, "ListInstances", json!({ "ServiceId": arn }));
    assert_eq!(listed["Instances"], json!([{ "Id": task.to_string(), "Attributes": attributes }]));
    assert!(world.reimported() == world.state);
    refused(world, "servicediscovery:DeleteService", json!({ "Id": arn }), "ResourceInUse");

    stop(world, task);
    assert_eq!((resolve(world, "api.shop.local", "A"), drain_s(world, task)), (vec!["no name".to_owned()], 10));
    let revision =
        done(world, "DiscoverInstancesRevision", json!({ "NamespaceName": "shop.local", "ServiceName": "api" }));
    assert_eq!(revision["InstancesRevision"], 2);
    let long = json!({ "DnsConfig": { "DnsRecords": [{ "Type": "A", "TTL": 3_600 }] } });
    done(world, "UpdateService", json!({ "Id": arn, "Service": long }));
    assert_eq!(drain_s(world, task), 60);
    done(world, "DeleteService", json!({ "Id": arn }));
}

#[test]
fn what_the_previous_release_recorded_resolves() {
    let (mut world, _) = shop_in(crate::world().at_schema(SCHEMA_CALLS), json!({ "serviceRegistries": [{}] }), &["A"]);
    let task = start(&mut world, "api");
    assert_eq!(resolve(&world, "api.shop.local", "A"), [address(&world, task)]);
}

#[test]
fn a_task_with_a_health_check_is_avoided_until_it_is_healthy() {
    let mut world = crate::world();
    let container =
        json!({ "name": "app", "image": "web", "memory": 64, "healthCheck": { "command": ["CMD", "true"] } });
    let definition = json!({ "family": "checked", "networkMode": "awsvpc", "containerDefinitions": [container] });
    drydock_world::done(&mut world, "ecs:RegisterTaskDefinition", definition);
    let (mut world, _) =
        shop_in(world, json!({ "taskDefinition": "checked", "desiredCount": 2, "serviceRegistries": [{}] }), &["A"]);
    let [old, new] = [(); 2].map(|()| start(&mut world, "api"));
    report(&mut world, old, TaskStatus::Running, HealthStatus::Healthy);
    assert_eq!(resolve(&world, "api.shop.local", "A"), [address(&world, old)]);
    report(&mut world, new, TaskStatus::Running, HealthStatus::Healthy);
    assert_eq!(resolve(&world, "api.shop.local", "A").len(), 2);
}

/// Terraform does this with `force_destroy` when it replaces the name.
#[test]
fn tasks_are_registered_again_in_a_service_that_was_deleted_and_created_again() {
    let (mut world, arn) = shop();
    let world = &mut world;
    let task = start(world, "api");
    done(world, "DeregisterInstance", json!({ "ServiceId": arn, "InstanceId": task.to_string() }));
    assert_eq!((world.run_timers(), resolve(world, "api.shop.local", "A")), (0, vec!["no name".to_owned()]));
    let namespace = text(&done(world, "GetService", json!({ "Id": arn })), "/Service/NamespaceId");
    done(world, "DeleteService", json!({ "Id": arn }));
    service(world, &namespace, "api", &["A"]);
    assert_eq!(resolve(world, "api.shop.local", "A"), [address(world, task)]);

    done(world, "DeregisterInstance", json!({ "ServiceId": arn, "InstanceId": task.to_string() }));
    stop(world, task);
    assert_eq!([world.run_timers(), world.run_timers()], [1, 0], "the row goes with its task");
}

#[test]
fn a_task_in_bridge_mode_is_reached_through_its_machine() {
    let registries = json!([{ "containerName": "app", "containerPort": 80 }]);
    let more = json!({ "taskDefinition": "old", "networkConfiguration": null, "serviceRegistries": registries });
    let (mut world, _) = shop_in(crate::world(), more, &["SRV"]);
    let task = start(&mut world, "api");
    let mut report = world.report(task, TaskStatus::Running);
    let binding = serde_json::from_value(json!({ "containerPort": 80, "hostPort": 32_768 })).unwrap();
    report.containers = vec![drydock_state::command::ContainerReport {
        name: "app".into(),
        last_status: drydock_model::status::ContainerStatus::Running,
        exit_code: None,
        reason: String::new(),
        runtime_id: String::new(),
        image_digest: String::new(),
        health: HealthStatus::Unknown,
        network_bindings: vec![drydock_state::row::BindingRow::of(&binding)],
        network_interfaces: Vec::new(),
        restart_count: 0,
    }];
    world.apply(Command::ReportStatuses(vec![report]));
    assert_eq!(resolve(&world, "api.shop.local", "SRV"), [format!("1 1 32768 {task}.api.shop.local.")]);
    let host = resolve(&world, &format!("{task}.api.shop.local"), "A").remove(0);
    let route = |port: u16| directory(&world).route(&Client::default(), format!("{host}:{port}").parse().unwrap());
    assert_eq!([route(32_768), route(22)], [Some(Route::Machine(String::new())), None]);
}

// rule: 2.6/registries
#[test]
fn a_task_set_has_a_registry_of_its_own() {
    let (mut world, arn) = shop();
    let world = &mut world;
    drydock_world::done(
        world,
        "ecs:CreateService",
        json!({ "serviceName": "sets", "desiredCount": 1, "deploymentController": { "type": "EXTERNAL" } }),
    );
    let set = |arn: &str| {
        json!({
            "cluster": "default", "service": "sets", "taskDefinition": "web", "externalId": "blue", "serviceRegistries": [{ "registryArn": arn }],
            "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-1"] } },
        })
    };
    refused(
        world,
        "ecs:CreateTaskSet",
        set("srv-none"),
        "ClientException: The service registry could not be validated",
    );
    drydock_world::done(world, "ecs:CreateTaskSet", set(&arn));
    let row = world.state.service(world.service("sets")).unwrap().clone();
    let set = world.state.task_sets(row.key).next().unwrap().clone();
    let change = drydock_state::Change::CreateTask(drydock_state::plan::CreateTask {
        service: row.key,
        generation: row.generation,
        deployment: set.key.number,
        revision: set.revision,
        instance: Some(world.instance("i").id),
        capacity_provider: None,
        rebalances: false,
    });
    world.apply(Command::Plan(drydock_state::Plan { changes: vec![change] }));
    let task = world.state.live_tasks_of(row.key).next().unwrap().key;
    assert_eq!(resolve(world, "api.shop.local", "A"), ["no name"], "the task doesn't run yet");
    report(world, task, TaskStatus::Running, HealthStatus::Unknown);
    let instance = done(world, "GetInstance", json!({ "ServiceId": arn, "InstanceId": task.to_string() }));
    assert_eq!(instance["Instance"]["Attributes"]["ECS_TASK_SET_EXTERNAL_ID"], "blue");
}

/// A copy that gets only the differences equals the whole directory after every entry, and answers with running tasks alone.
#[test]
fn each_change_sends_one_entry_and_keeps_a_copy_exact() {
    let (mut world, _) = shop_in(crate::world(), json!({ "desiredCount": 8, "serviceRegistries": [{}] }), &["A"]);
    let (mut copy, mut tasks) = (directory(&world), Vec::new());
    for step in 0..200_u32 {
        let (earlier, drawn) = (world.state.clone(), drydock_model::ids::hash(7, step));
        let at = usize::try_from(drawn % 8).unwrap();
        match (tasks.get(at).copied(), drawn / 8 % 2) {
            (None, _) => tasks.push(start(&mut world, "api")),
            (Some(task), 0) => stop(&mut world, task),
            (Some(_), _) => report(&mut world, tasks.swap_remove(at), TaskStatus::Stopped, HealthStatus::Unknown),
        }
        let changed = changes(&earlier, &world.state);
        assert!(changed.len() <= 1, "{changed:?}");
        copy.update(changed);
        assert_eq!(copy, directory(&world));
        let running = tasks.iter().filter(|task| world.state.task(**task).unwrap().is_running());
        let running: BTreeSet<String> = running.map(|task| address(&world, *task)).collect();
        let answered = resolve(&world, "api.shop.local", "A").into_iter().filter(|value| value != "no name");
        assert_eq!(answered.collect::<BTreeSet<_>>(), running);
    }
}

#[test]
fn a_task_on_a_real_machine_has_an_interface_until_it_is_stopped() {
    let (mut world, _) = shop();
    let task = start(&mut world, "api");
    let (ip, vpc) = (address(&world, task).parse().unwrap(), world.state.vpc_id());
    let (mut copy, mut earlier) = (directory(&world), world.state.clone());
    let mut seen = |world: &World| {
        copy.update(changes(&std::mem::replace(&mut earlier, world.state.clone()), &world.state));
        (copy.machine_of(ip).map(str::to_owned), copy.members(&vpc, "default").collect::<Vec<_>>())
    };
    assert_eq!(seen(&world), (None, vec![]), "the task is simulated");
    for (name, value) in [("drydock.machine", "two"), ("drydock.machine-address", "10.0.0.2")] {
        let attribute = json!({ "name": name, "value": value, "targetType": "container-instance", "targetId": world.instance("i").to_string() });
        drydock_world::done(&mut world, "ecs:PutAttributes", json!({ "attributes": [attribute] }));
        assert_eq!(seen(&world), (Some(value.to_owned()), vec![ip]));
    }
    stop(&mut world, task);
    assert_eq!(seen(&world).1, [ip], "a draining task still calls others");
    report(&mut world, task, TaskStatus::Stopped, HealthStatus::Unknown);
    assert_eq!(seen(&world), (None, vec![]));
}
