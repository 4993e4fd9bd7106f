//! Agents whose tasks start at once and pass their checks, and the reconciler that gives them these tasks.

use drydock_model::capacity::Serves;
use drydock_model::resources::Available;
use drydock_model::status::{DesiredStatus, TaskStatus};
use drydock_proto::ecs::Attribute;
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum;
use drydock_state::command::RegisterInstance;
use drydock_state::{Command, InstanceKey, Key, Outcome};
use drydock_world::{World, done, elb};
use serde_json::{Value, json};

/// Registers an agent, or registers it again. Its attributes are `NAME=VALUE` or `NAME`, separated by spaces.
pub(crate) fn join(world: &mut World, name: &str, serves: Serves, attributes: &str) -> InstanceKey {
    let attributes = format!(
        "{attributes} drydock.name={name} drydock.capability.load-balancing ecs.capability.efs ecs.capability.task-eni \
         com.amazonaws.ecs.capability.docker-remote-api.1.18 com.amazonaws.ecs.capability.docker-remote-api.1.25"
    );
    let attribute = |text: &str| {
        let mut parts = text.split('=').map(str::to_owned);
        Attribute { name: parts.next(), value: parts.next(), ..Attribute::default() }
    };
    let outcome = world.apply(Command::RegisterInstance(Box::new(RegisterInstance {
        cluster: "default".into(),
        token: name.into(),
        capacity: Available { cpu: 4_096, memory_mib: 8_192, ..Available::default() },
        attributes: attributes.split_whitespace().map(attribute).collect(),
        ec2_instance_id: String::new(),
        agent_version: "0.4.0".into(),
        docker_version: String::new(),
        runtime: "docker".into(),
        tags: Vec::new(),
        serves,
        capacity_provider: String::new(),
    })));
    let Outcome::Instance(row) = outcome else { panic!("{outcome:?}") };
    row.key
}

/// Lets five minutes pass.
pub(crate) fn settle(world: &mut World) {
    for seed in 0..30 {
        let dirty = world.state.all_services().map(|service| Key::Service(service.key)).collect();
        for command in drydock_reconcile::step(&world.state, &dirty, world.now, seed, 100).commands() {
            if let Outcome::Planned { dropped, .. } = world.apply(command) {
                assert!(dropped.is_empty(), "{dropped:?}");
            }
        }
        for task in world.state.all_tasks().cloned().collect::<Vec<_>>() {
            let stops = task.desired_status == DesiredStatus::Stopped;
            let status = if stops { TaskStatus::Stopped } else { TaskStatus::Running };
            if status == task.last_status {
                continue;
            }
            let revision = task.service.and_then(|owner| world.state.revision(owner.service.revision(owner.revision)));
            let group = revision.and_then(|row| {
                let resolved = row.document.resolved_configuration.as_ref().and_then(|all| all.load_balancers.first());
                let group = resolved.and_then(|entry| entry.target_group_arn.clone());
                group.or(row.document.load_balancers.first()?.target_group_arn.clone())
            });
            if let Some(group) = group.filter(|_| !stops) {
                elb::tell(world, task.key, &group, TargetHealthStateEnum::Healthy, "");
            } else {
                let report = world.report(task.key, status);
                world.apply(Command::ReportStatuses(vec![report]));
            }
        }
        world.now += 10_000;
    }
}

/// The names of the agents that have tasks, one for each task, in order.
pub(crate) fn hosts(world: &World) -> Vec<String> {
    let tasks = world.state.all_tasks().filter(|task| !task.is_stopped());
    let instances = tasks.map(|task| world.state.instance(task.instance_key().unwrap()).unwrap());
    let mut names: Vec<String> = instances.map(|row| row.attribute("drydock.name").unwrap().to_string()).collect();
    names.sort();
    names
}

/// The service `web`.
pub(crate) fn service(world: &mut World) -> Value {
    done(world, "ecs:DescribeServices", json!({ "services": ["web"] }))["services"][0].take()
}
