//! Services behind a load balancer: what the health of their targets does (rule 2.3).
#![allow(clippy::unwrap_used, reason = "tests read better so")]

use drydock_model::status::TaskStatus;
use drydock_proto::ecs;
use drydock_proto::elasticloadbalancingv2::{self as elb, TargetHealthStateEnum as Health};
use drydock_reconcile::{Wait, explain_service};
use drydock_state::command::Call;
use drydock_state::row::TaskRow;
use drydock_state::{Command, InstanceKey, Outcome};
use prost::Message;

use crate::support::World;

fn call<A: Message + Default>(world: &mut World, operation: &str, request: &impl Message) -> A {
    let operation = format!("/drydock.elasticloadbalancingv2.v1.ElasticLoadBalancingV2/{operation}");
    match world.apply(Command::Call(Call { operation, request: request.encode_to_vec() })) {
        Outcome::Answered(answer) => A::decode(&*answer).unwrap(),
        other => panic!("{other:?}"),
    }
}

/// A target group that a listener leads to.
fn target_group(world: &mut World) -> String {
    let name = Some("web".to_owned());
    let subnets = vec!["subnet-1".to_owned(), "subnet-2".to_owned()];
    let request = elb::CreateLoadBalancerInput { name: name.clone(), subnets, ..Default::default() };
    let made: elb::CreateLoadBalancerOutput = call(world, "CreateLoadBalancer", &request);
    let request = elb::CreateTargetGroupInput {
        name,
        protocol: Some(elb::ProtocolEnum::Http.into()),
        port: Some(80),
        vpc_id: Some("vpc-1".to_owned()),
        target_type: Some(elb::TargetTypeEnum::Instance.into()),
        ..Default::default()
    };
    let groups: elb::CreateTargetGroupOutput = call(world, "CreateTargetGroup", &request);
    let group = groups.target_groups[0].target_group_arn().to_owned();
    let forward = elb::Action {
        r#type: Some(elb::ActionTypeEnum::Forward.into()),
        target_group_arn: Some(group.clone()),
        ..Default::default()
    };
    let request = elb::CreateListenerInput {
        load_balancer_arn: made.load_balancers[0].load_balancer_arn.clone(),
        protocol: Some(elb::ProtocolEnum::Http.into()),
        port: Some(80),
        default_actions: vec![forward],
        ..Default::default()
    };
    let _: elb::CreateListenerOutput = call(world, "CreateListener", &request);
    group
}

/// A service behind it, with all its tasks RUNNING.
fn service(desired: i32, grace_s: i32, breaker: bool) -> (World, String) {
    let mut world = World::new();
    register_new(&mut world);
    service_in(world, desired, grace_s, breaker)
}

/// An instance whose agent says that it checks targets.
fn register_new(world: &mut World) -> InstanceKey {
    let key = world.register_instance("new", "us-east-1a", 4_096, true);
    let checks = ecs::Attribute {
        name: Some("drydock.capability.load-balancing".to_owned()),
        target_type: Some(ecs::TargetType::ContainerInstance.into()),
        target_id: Some(key.to_string()),
        ..Default::default()
    };
    let put = ecs::PutAttributesRequest { attributes: vec![checks], ..Default::default() };
    assert!(!matches!(world.apply(Command::PutAttributes(put)), Outcome::Refused(_)));
    key
}

fn service_in(mut world: World, desired: i32, grace_s: i32, breaker: bool) -> (World, String) {
    let group = prepare(&mut world);
    let breaker = ecs::DeploymentCircuitBreaker { enable: Some(breaker), rollback: Some(false), ..Default::default() };
    let configuration =
        ecs::DeploymentConfiguration { deployment_circuit_breaker: Some(breaker), ..Default::default() };
    create_service(&mut world, &group, |request| {
        request.desired_count = Some(desired);
        request.health_check_grace_period_seconds = Some(grace_s);
        request.deployment_configuration = Some(configuration);
    });
    (world, group)
}

/// A task definition `web`, and a target group for its tasks.
fn prepare(world: &mut World) -> String {
    let container = ecs::ContainerDefinition {
        name: Some("main".to_owned()),
        image: Some(world.image.to_owned()),
        memory: Some(64),
        port_mappings: vec![ecs::PortMapping { container_port: Some(80), ..Default::default() }],
        ..Default::default()
    };
    let definition = ecs::RegisterTaskDefinitionRequest {
        family: Some("web".to_owned()),
        container_definitions: vec![container],
        ..Default::default()
    };
    world.apply(Command::RegisterTaskDefinition(Box::new(definition)));
    target_group(world)
}

fn create_service(world: &mut World, group: &str, say: impl FnOnce(&mut ecs::CreateServiceRequest)) {
    let balancer = ecs::LoadBalancer {
        target_group_arn: Some(group.to_owned()),
        container_name: Some("main".to_owned()),
        container_port: Some(80),
        ..Default::default()
    };
    let mut request = ecs::CreateServiceRequest {
        service_name: Some("web".to_owned()),
        task_definition: Some("web".to_owned()),
        load_balancers: vec![balancer],
        ..Default::default()
    };
    say(&mut request);
    world.apply(Command::CreateService(Box::new(request)));
    run_all(world);
}

/// All tasks that start come to run.
fn run_all(world: &mut World) {
    world.run_for(0);
    for task in world.live("web").into_iter().filter(|task| task.last_status < TaskStatus::Running) {
        world.report_one(task.key, TaskStatus::Running);
    }
    world.run_for(0);
}

fn stopping(world: &World) -> Vec<TaskRow> {
    world.live("web").into_iter().filter(TaskRow::is_told_to_stop).collect()
}

// rule: 2.3/healthy-on-target
#[test]
fn a_deployment_waits_for_its_targets() {
    let (mut world, group) = service(2, 0, false);
    world.run_for(600_000);
    assert!(!world.service("web").progress.steady, "that they run isn't enough");
    let tasks = world.live("web");
    world.report_target(tasks[0].key, &group, Health::Healthy);
    world.run_for(60_000);
    assert!(!world.service("web").progress.steady, "each of them counts");
    world.report_target(tasks[1].key, &group, Health::Healthy);
    world.run_for(0);
    assert!(world.service("web").progress.steady);
}

// rule: 2.1/reason-elb-health
#[test]
fn a_task_whose_target_fails_is_replaced_after_the_grace_period() {
    let (mut world, group) = service(1, 120, false);
    let task = world.live("web")[0].key;
    world.run_for(60_000);
    world.report_target(task, &group, Health::Unhealthy);
    world.run_for(50_000);
    assert_eq!(world.live("web").len(), 1);
    world.run_for(20_000);
    run_all(&mut world);
    let others: Vec<_> = world.live("web").into_iter().filter(|other| other.key != task).collect();
    assert_eq!((others.len(), stopping(&world).len()), (1, 0), "the other one comes first");
    world.report_target(others[0].key, &group, Health::Healthy);
    world.run_for(0);
    let old = stopping(&world).remove(0);
    let reason = format!("Task failed ELB health checks in (target-group {group})");
    assert_eq!((old.key, old.stopped_reason()), (task, reason.as_str()));
    let events = world.events("web");
    assert!(events.iter().any(|one| one.contains("(instance i-") && one.contains("is unhealthy in")), "{events:#?}");
}

#[test]
fn a_task_that_stops_has_the_deregistration_delay_and_explain_says_so() {
    const DELAY_MS: u64 = 300_000;
    let (mut world, group) = service(1, 0, false);
    world.report_target(world.live("web")[0].key, &group, Health::Healthy);
    world.update_service("web", |request| request.desired_count = Some(0));
    world.run_for(0);
    let waits = explain_service(&world.state, world.service("web").key, world.now).unwrap().waits;
    assert!(waits.contains(&Wait::Draining { tasks: 1, until: world.now + DELAY_MS }), "{waits:?}");
    let given_up = stopping(&world)[0].deadline.unwrap();
    assert!(given_up >= world.now + DELAY_MS + world.state.settings().task_stop_limit_ms);
}

/// CodeDeploy moves the traffic to a task set as soon as it is steady.
#[test]
fn no_task_set_is_steady_while_a_target_fails_within_its_grace_period() {
    let mut world = World::new();
    register_new(&mut world);
    let group = prepare(&mut world);
    create_service(&mut world, &group, |request| {
        let kind = Some(ecs::DeploymentControllerType::CodeDeploy.into());
        request.desired_count = Some(1);
        request.health_check_grace_period_seconds = Some(120);
        request.deployment_controller = Some(ecs::DeploymentController { r#type: kind });
    });
    let is_steady = |world: &World| world.state.task_sets(world.service("web").key).all(|row| row.progress.steady);
    let task = world.live("web")[0].key;
    for (health, expected) in [(Health::Initial, false), (Health::Unhealthy, false), (Health::Healthy, true)] {
        world.report_target(task, &group, health);
        world.run_for(30_000);
        assert_eq!(is_steady(&world), expected, "{health:?}");
    }
}

/// Those of the first release check none: a deployment would wait for their tasks for ever.
#[test]
fn no_task_comes_to_an_agent_that_checks_no_targets() {
    let mut world = World::new();
    world.register_instance("old", "us-east-1a", 4_096, true);
    let (mut world, _) = service_in(world, 2, 0, false);
    assert!(world.live("web").is_empty());
    let waits = explain_service(&world.state, world.service("web").key, world.now).unwrap().waits;
    let Some(Wait::Placement { why, .. }) = waits.first() else { panic!("{waits:?}") };
    assert!(why.closest.is_some_and(|(_, refusal)| why.is_of_old_agent(refusal)), "{why:?}");
    let new = register_new(&mut world);
    world.run_for(60_000);
    let places: Vec<_> = world.live("web").into_iter().map(|task| task.instance).collect();
    assert_eq!(places, [Some(new.id); 2]);
}

#[test]
fn targets_that_fail_trip_the_circuit_breaker() {
    let (mut world, group) = service(1, 0, true);
    for _ in 0..20 {
        for task in world.live("web").into_iter().filter(|task| !task.is_told_to_stop()) {
            world.report_target(task.key, &group, Health::Unhealthy);
        }
        run_all(&mut world);
        for task in stopping(&world) {
            world.report_one(task.key, TaskStatus::Stopped);
        }
        world.run_for(60_000);
        run_all(&mut world);
    }
    let deployment = world.state.deployment(world.service("web").current_key()).unwrap();
    assert_eq!(deployment.status.as_str(), "STOPPED", "{deployment:?}");
}
