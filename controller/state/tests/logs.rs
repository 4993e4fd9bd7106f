//! Log groups and streams as state: what clients change, and what containers with the log driver `awslogs` bring
//! (rule 2.6).
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests read better so")]

use std::collections::BTreeMap;

use drydock_model::arn::Scope;
use drydock_model::resources::Available;
use drydock_model::status::{ContainerStatus, HealthStatus, TaskStatus};
use drydock_proto::{ecs, logs};
use drydock_state::command::{ContainerReport, LogChange};
use drydock_state::query::Query;
use drydock_state::query::agent::assigned_task;
use drydock_state::{Command, LOG_STREAMS_MAX, Outcome, State};
use drydock_world::{World, scope};

fn change(world: &mut World, change: LogChange) -> Result<(), String> {
    match world.apply(Command::Logs(change)) {
        Outcome::Done => Ok(()),
        Outcome::Refused(error) => Err(error.to_string()),
        other => panic!("{other:?}"),
    }
}

fn create(name: &str) -> LogChange {
    LogChange::CreateGroup(logs::CreateLogGroupRequest { log_group_name: Some(name.into()), ..Default::default() })
}

fn stream(group: &str, name: &str) -> LogChange {
    let (log_group_name, log_stream_name) = (Some(group.into()), Some(name.into()));
    LogChange::CreateStream(logs::CreateLogStreamRequest { log_group_name, log_stream_name })
}

fn streams(state: &State, scope: &Scope, group: &str) -> Vec<String> {
    let Some(group) = state.log_group(scope, group) else { return Vec::new() };
    let streams: Vec<_> = state.log_streams(&group.key, "").map(|row| row.key.name.to_string()).collect();
    assert_eq!(usize::try_from(group.streams).unwrap(), streams.len());
    streams
}

/// A task of one container that logs to a group, on an instance.
fn run(world: &mut World, group: &str, creates: &str) -> drydock_state::TaskKey {
    let options: BTreeMap<String, String> = [
        ("awslogs-group", group),
        ("awslogs-region", "eu-central-1"),
        ("awslogs-stream-prefix", "ecs"),
        ("awslogs-create-group", creates),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
    .into();
    let mut definition = drydock_world::definition("web", 10, 10);
    definition.container_definitions[0].log_configuration =
        Some(ecs::LogConfiguration { log_driver: Some(ecs::LogDriver::Awslogs.into()), options, ..Default::default() });
    world.apply(Command::RegisterTaskDefinition(Box::new(definition)));
    let on = world.instance("a").id;
    let request = ecs::RunTaskRequest { task_definition: Some("web".into()), count: Some(1), ..Default::default() };
    assert!(matches!(world.run(request, &[on]), Outcome::Tasks(..)));
    *world.tasks.last().unwrap()
}

fn reports(world: &mut World, task: drydock_state::TaskKey, status: ContainerStatus, exit_code: Option<i32>) {
    let mut report = world.report(task, TaskStatus::Pending);
    report.containers = vec![ContainerReport {
        name: "app".into(),
        last_status: status,
        exit_code,
        reason: String::new(),
        runtime_id: "d0c4".into(),
        image_digest: String::new(),
        health: HealthStatus::Unknown,
        network_bindings: Vec::new(),
        network_interfaces: Vec::new(),
        restart_count: 0,
    }];
    world.apply(Command::ReportStatuses(vec![report]));
}

/// DescribeLogGroups by a part of the name.
fn found(world: &World, part: &str) -> Vec<String> {
    let request = logs::DescribeLogGroupsRequest { log_group_name_pattern: Some(part.into()), ..Default::default() };
    let groups = Query::new(&world.state, &scope()).describe_log_groups(&request).unwrap().log_groups;
    groups.into_iter().filter_map(|group| group.log_group_name).collect()
}

#[test]
fn groups_are_found_by_a_part_of_their_names() {
    let mut world = world();
    for name in ["DataLogs", "GroupDataLogs", "datalogs"] {
        change(&mut world, create(name)).unwrap();
    }
    assert_eq!(found(&world, "DataLogs"), ["DataLogs", "GroupDataLogs"]);
}

fn world() -> World {
    let mut world = World::default();
    world.cluster("default");
    world.join("a", Available { cpu: 4_096, memory_mib: 4_096, ..Available::default() }, "eu-west-1a");
    world
}

// rule: 2.6/awslogs-delivery, 2.6/awslogs-create-group
#[test]
fn a_container_brings_its_stream_once_it_has_started() {
    let mut world = world();
    let there = Scope { region: "eu-central-1".into(), ..scope() };
    let task = run(&mut world, "/ecs/web", "true");
    assert!(assigned_task(&world.state, world.state.task(task).unwrap()).unwrap().lacking_log_group.is_empty());
    reports(&mut world, task, ContainerStatus::Pending, None);
    reports(&mut world, task, ContainerStatus::Stopped, None);
    assert!(streams(&world.state, &there, "/ecs/web").is_empty(), "it never ran");

    let task = run(&mut world, "/ecs/web", "true");
    reports(&mut world, task, ContainerStatus::Running, None);
    let name = format!("ecs/app/{task}");
    assert_eq!(streams(&world.state, &there, "/ecs/web"), std::slice::from_ref(&name));
    let group = world.state.log_group(&there, "/ecs/web").unwrap().key.clone();
    assert_eq!(world.state.log_stream(&group, &name).unwrap().instance, Some(world.instance("a")));
    reports(&mut world, task, ContainerStatus::Stopped, Some(0));
    assert_eq!(streams(&world.state, &there, "/ecs/web").len(), 1);
    assert!(world.state.log_group(&scope(), "/ecs/web").is_none(), "it is in the region that the options name");

    // Without the group a container that doesn't create it can't start: its agent is told.
    let task = run(&mut world, "/ecs/other", "");
    let lacking =
        |world: &World| assigned_task(&world.state, world.state.task(task).unwrap()).unwrap().lacking_log_group;
    assert_eq!(lacking(&world), ["app"]);

    let imported = State::import(world.state.export()).unwrap();
    assert!(imported == world.state);
    world.apply(Command::Reset);
    assert!(world.state.log_group(&there, "/ecs/web").is_none());
}

#[test]
fn clients_change_groups_and_streams() {
    let mut world = World::default();
    assert_eq!(change(&mut world, create("g")), Ok(()));
    let exists = "ResourceAlreadyExistsException: The specified log group already exists";
    assert_eq!(change(&mut world, create("g")), Err(exists.to_owned()));
    let missing = Err("ResourceNotFoundException: The specified log group does not exist.".to_owned());
    assert_eq!(change(&mut world, stream("h", "s")), missing);
    assert_eq!(change(&mut world, stream("g", "s")), Ok(()));
    assert!(change(&mut world, stream("g", "s")).is_err());
    assert_eq!(streams(&world.state, &scope(), "g"), ["s"]);

    let retention = |days| {
        let (log_group_name, retention_in_days) = (Some("g".to_owned()), Some(days));
        LogChange::PutRetention(logs::PutRetentionPolicyRequest { log_group_name, retention_in_days })
    };
    assert_eq!(change(&mut world, retention(7)), Ok(()));
    assert!(change(&mut world, retention(8)).is_err());
    let row = world.state.log_group(&scope(), "g").unwrap().clone();
    assert_eq!((row.retention_days, row.keep_from(8 * 86_400_000)), (Some(7), 86_400_000));

    let arn = Some("arn:aws:logs:eu-west-1:123456789012:log-group:g:*".to_owned());
    let tags = BTreeMap::from([("k".to_owned(), "v".to_owned())]);
    assert_eq!(
        change(&mut world, LogChange::Tag(logs::TagResourceRequest { resource_arn: arn.clone(), tags: tags.clone() })),
        Ok(())
    );
    assert_eq!(*world.state.log_group(&scope(), "g").unwrap().tags, tags);
    let untag = logs::UntagResourceRequest { resource_arn: arn, tag_keys: vec!["k".into()] };
    assert_eq!(change(&mut world, LogChange::Untag(untag)), Ok(()));
    assert!(world.state.log_group(&scope(), "g").unwrap().tags.is_empty());

    let delete = LogChange::DeleteGroup(logs::DeleteLogGroupRequest { log_group_name: Some("g".into()) });
    assert_eq!(change(&mut world, delete.clone()), Ok(()));
    assert_eq!(change(&mut world, delete), missing);
    assert_eq!(change(&mut world, create("g")), Ok(()));
    assert!(streams(&world.state, &scope(), "g").is_empty(), "its streams went with it");
}

#[test]
fn the_oldest_streams_make_room() {
    let mut world = World::default();
    change(&mut world, create("g")).unwrap();
    for number in 0..=LOG_STREAMS_MAX {
        world.now += 1;
        change(&mut world, stream("g", &format!("{}", u32::MAX - number))).unwrap();
    }
    let left = streams(&world.state, &scope(), "g");
    assert_eq!(left.len(), 9_001);
    assert!(left.contains(&(u32::MAX - LOG_STREAMS_MAX).to_string()) && !left.contains(&u32::MAX.to_string()));
}
