//! Service actions and quotas where they arise: which event a look at a service leads to (rules 2.6, 2.7).
#![allow(clippy::unwrap_used, reason = "tests read better so")]

use crate::support::script::actions;
use crate::support::{PINNED_IMAGE, World};
use drydock_model::capacity::Serves;
use drydock_proto::ecs;
use drydock_state::event::EventKind;
use drydock_state::row::Names;
use drydock_state::{Command, Outcome, Settings};

const ROLE: &str = "arn:aws:iam::000000000000:role/app";

#[track_caller]
fn check(script: &str, expected: &[&str]) {
    assert_eq!(actions(script), expected);
}

// rule: 2.6/action-info-names
#[test]
fn a_service_in_steady_state_and_one_that_stops_tasks() {
    let script = "instance x@a
         service desired=2
         all RUNNING
         wait 40
         scale 1";
    check(script, &["INFO SERVICE_STEADY_STATE", "INFO TASKS_STOPPED"]);
}

// rule: 2.3/throttle-event, 2.6/action-warn-names
#[test]
fn tasks_that_never_run() {
    let script = "instance x@a
         service desired=1
         fail a
         wait 5
         fail b
         wait 10";
    check(script, &[]);
    check(&format!("{script}\nfail c"), &["WARN SERVICE_TASK_START_IMPAIRED"]);
}

// rule: 2.3/daemon-constraint-violated, 2.6/action-error-names
#[test]
fn a_daemon_s_instance_that_is_no_longer_fit() {
    let script = "instance x@a
         instance y@a
         checked
         daemon
         all RUNNING HEALTHY
         instance x@a plain";
    let expected = [
        "INFO SERVICE_DESIRED_COUNT_UPDATED",
        "INFO SERVICE_STEADY_STATE",
        "INFO TASKS_STOPPED",
        "ERROR SERVICE_DAEMON_PLACEMENT_CONSTRAINT_VIOLATED",
    ];
    check(script, &expected);
}

// rule: 2.3/task-set-events, 2.6/action-info-names
#[test]
fn a_task_set_that_comes_to_its_count() {
    let script = "instance x@a
         external desired=2
         task-set 100
         all RUNNING";
    let expected = ["INFO SERVICE_DESIRED_COUNT_UPDATED", "INFO TASKSET_STEADY_STATE", "INFO SERVICE_STEADY_STATE"];
    check(script, &expected);
}

// rule: 2.3/event-throttled-operations, 2.6/action-error-throttled
#[test]
fn more_tasks_than_may_be_launched_in_a_minute() {
    let script = "instance x@a
         launches 2
         service desired=2";
    check(script, &[]);
    check(&format!("{script}\nscale 3\nwait 59"), &["ERROR ECS_OPERATION_THROTTLED"]);
}

// rule: 2.6/action-info-names
#[test]
fn a_capacity_provider_in_steady_state_is_named() {
    let mut world = World::new();
    world.watches = true;
    world.apply(Command::CreateCapacityProvider(Box::new(ecs::CreateCapacityProviderRequest {
        name: Some("mine".into()),
        auto_scaling_group_provider: Some(ecs::AutoScalingGroupProvider {
            auto_scaling_group_arn: Some("group".into()),
            ..Default::default()
        }),
        ..Default::default()
    })));
    world.apply(Command::PutClusterCapacityProviders(ecs::PutClusterCapacityProvidersRequest {
        cluster: Some("default".into()),
        capacity_providers: vec!["mine".into()],
        default_capacity_provider_strategy: Vec::new(),
    }));
    world.register_host("x", "a", 1024, true, (Serves::Ec2, "mine"));
    let item =
        ecs::CapacityProviderStrategyItem { capacity_provider: Some("mine".into()), base: None, weight: Some(1) };
    world.apply(Command::CreateService(Box::new(ecs::CreateServiceRequest {
        service_name: Some("web".into()),
        task_definition: Some("app".into()),
        desired_count: Some(1),
        capacity_provider_strategy: vec![item],
        ..Default::default()
    })));
    world.settle(|_, _, _| {});
    let task = world.live("web")[0].key;
    world.report_one(task, drydock_model::status::TaskStatus::Running);
    world.run_for(40_000);
    let named = world.emitted.iter().filter_map(|event| match &event.kind {
        EventKind::ServiceAction { name, capacity_providers, .. } if **name == *"CAPACITY_PROVIDER_STEADY_STATE" => {
            Some(capacity_providers.iter().map(ToString::to_string).collect::<Vec<_>>())
        }
        _ => None,
    });
    assert_eq!(named.collect::<Vec<_>>(), [["mine"]]);
}

fn put_roles(world: &mut World, roles: &[&str]) {
    let roles = roles.iter().map(|role| (*role).into()).collect();
    let names = Names { strict: true, roles, ..Names::default() };
    assert_eq!(world.apply(Command::PutNames(Box::new(names))), Outcome::Done);
}

// rule: 2.6/action-error-names, 2.3/event-configuration
#[test]
fn a_service_whose_role_was_taken_away_starts_nothing_and_says_why() {
    let mut world = World::new();
    world.register_instance("x", "a", 4096, true);
    put_roles(&mut world, &[ROLE]);
    let container = ecs::ContainerDefinition {
        name: Some("main".into()),
        image: Some(PINNED_IMAGE.into()),
        memory: Some(64),
        ..Default::default()
    };
    world.apply(Command::RegisterTaskDefinition(Box::new(ecs::RegisterTaskDefinitionRequest {
        family: Some("app".into()),
        task_role_arn: Some(ROLE.into()),
        container_definitions: vec![container],
        ..Default::default()
    })));
    world.create_service("web", 1, 100, 200);
    world.settle(|_, _, _| {});
    assert_eq!(world.live("web").len(), 1);
    world.watches = true;
    put_roles(&mut world, &[]);
    world.update_service("web", |request| request.desired_count = Some(2));
    world.run_for(600_000);
    assert_eq!(world.live("web").len(), 1);
    let said = world.events("web").into_iter().filter(|text| text.starts_with("failed to launch a task")).count();
    let actions = world.actions();
    assert!(said == 1 && actions.len() == 1, "{actions:?}");
    assert!(actions[0].starts_with("ERROR SERVICE_TASK_CONFIGURATION_FAILURE ECS was unable to assume"), "{actions:?}");
    put_roles(&mut world, &[ROLE]);
    world.run_for(60_000);
    assert_eq!(world.live("web").len(), 2);
}

// rule: 2.7/fargate-vcpus, 2.3/event-no-capacity
#[test]
fn fargate_gives_an_account_as_many_vcpus_as_its_quota() {
    let mut world = World::new();
    let settings = Settings { fargate_vcpus: Some(1), ..*world.state.settings() };
    assert_eq!(world.apply(Command::PutSettings(settings)), Outcome::Done);
    world.register_host("f", "a", 100_000, true, (Serves::Fargate, ""));
    let container =
        ecs::ContainerDefinition { name: Some("main".into()), image: Some(PINNED_IMAGE.into()), ..Default::default() };
    world.apply(Command::RegisterTaskDefinition(Box::new(ecs::RegisterTaskDefinitionRequest {
        family: Some("app".into()),
        container_definitions: vec![container],
        cpu: Some("256".into()),
        memory: Some("512".into()),
        network_mode: Some(ecs::NetworkMode::Awsvpc.into()),
        requires_compatibilities: vec![ecs::Compatibility::Fargate.into()],
        ..Default::default()
    })));
    let vpc = ecs::AwsVpcConfiguration { subnets: vec!["subnet-1".into()], ..Default::default() };
    let network_configuration = Some(ecs::NetworkConfiguration { awsvpc_configuration: Some(vpc) });
    let run = |world: &mut World, count| {
        world.run_task(ecs::RunTaskRequest {
            task_definition: Some("app".into()),
            count: Some(count),
            launch_type: Some(ecs::LaunchType::Fargate.into()),
            network_configuration: network_configuration.clone(),
            ..Default::default()
        })
    };
    let refused = run(&mut world, 5).unwrap_err().to_string();
    assert!(refused.starts_with("ClientException: You've reached the limit on the number of vCPUs"), "{refused}");
    run(&mut world, 3).unwrap();
    world.watches = true;
    world.apply(Command::CreateService(Box::new(ecs::CreateServiceRequest {
        service_name: Some("web".into()),
        task_definition: Some("app".into()),
        desired_count: Some(2),
        launch_type: Some(ecs::LaunchType::Fargate.into()),
        network_configuration: network_configuration.clone(),
        ..Default::default()
    })));
    world.settle(|_, _, _| {});
    assert_eq!(world.live("web").len(), 1);
    let text =
        "was unable to place a task. Reason: You've reached the limit on the number of vCPUs you can run concurrently.";
    assert!(world.events("web").iter().any(|event| event == text), "{:?}", world.events("web"));
    assert!(world.actions().contains(&"ERROR SERVICE_TASK_PLACEMENT_FAILURE RESOURCE:FARGATE".to_owned()));
}
