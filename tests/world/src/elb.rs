//! Load balancers, and services of ECS behind them. The world needs `drydock_elb::SERVICE`.

use drydock_model::resources::Available;
use drydock_model::status::TaskStatus;
use drydock_proto::ecs;
use drydock_proto::elasticloadbalancingv2::{TargetHealth, TargetHealthStateEnum as Health};
use drydock_state::plan::{Change, CreateTask, Plan};
use drydock_state::row::TargetRow;
use drydock_state::{Command, Outcome, TaskKey};
use serde_json::{Value, json};

use crate::World;
pub use crate::text;

crate::calls_of!("elasticloadbalancingv2", pub);

pub fn load_balancer(world: &mut World, name: &str) -> String {
    let request = json!({ "Name": name, "Subnets": ["subnet-1", "subnet-2"] });
    text(&done(world, "CreateLoadBalancer", request), "/LoadBalancers/0/LoadBalancerArn")
}

pub fn network_load_balancer(world: &mut World, name: &str) -> String {
    let request = json!({ "Name": name, "Subnets": ["subnet-1"], "Type": "network" });
    text(&done(world, "CreateLoadBalancer", request), "/LoadBalancers/0/LoadBalancerArn")
}

pub fn target_group(world: &mut World, name: &str) -> String {
    let request = json!({ "Name": name, "Protocol": "HTTP", "Port": 80, "VpcId": "vpc-1", "TargetType": "ip" });
    text(&done(world, "CreateTargetGroup", request), "/TargetGroups/0/TargetGroupArn")
}

/// A listener on port 80 that forwards to a target group.
pub fn listener(world: &mut World, load_balancer: &str, group: &str) -> String {
    let forward = json!({ "Type": "forward", "TargetGroupArn": group });
    let request =
        json!({ "LoadBalancerArn": load_balancer, "Protocol": "HTTP", "Port": 80, "DefaultActions": [forward] });
    text(&done(world, "CreateListener", request), "/Listeners/0/ListenerArn")
}

pub fn rule(world: &mut World, listener: &str, priority: u32, group: &str) -> String {
    let request = json!({
        "ListenerArn": listener, "Priority": priority,
        "Conditions": [{ "Field": "path-pattern", "Values": [format!("/{priority}/*")] }],
        "Actions": [{ "Type": "forward", "TargetGroupArn": group }],
    });
    text(&done(world, "CreateRule", request), "/Rules/0/RuleArn")
}

/// Gives a world an instance, and task definitions whose container `app` has port 80.
pub fn with_instance(mut world: World) -> World {
    world.cluster("default");
    let capacity = Available { cpu: 4_096, memory_mib: 8_192, ..Available::default() };
    world.join("i", capacity, "eu-west-1a");
    for (family, mode) in [("web", "awsvpc"), ("old", "bridge")] {
        let definition = json!({"family": family, "networkMode": mode, "containerDefinitions": [
            {"name": "app", "image": "web", "cpu": 64, "memory": 64, "portMappings": [{"containerPort": 80}]}]});
        let definition = serde_json::from_value(definition).unwrap();
        assert!(matches!(world.apply(Command::RegisterTaskDefinition(Box::new(definition))), Outcome::Definition(..)));
    }
    world
}

pub fn create(world: &mut World, name: &str, more: Value) -> Result<(), String> {
    let mut request = json!({"serviceName": name, "taskDefinition": "web", "desiredCount": 1,
        "networkConfiguration": {"awsvpcConfiguration": {"subnets": ["subnet-1"]}}});
    request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    let request: ecs::CreateServiceRequest = serde_json::from_value(request).unwrap();
    match world.apply(Command::CreateService(Box::new(request))) {
        Outcome::Refused(refused) => Err(refused.to_string()),
        _ => Ok(()),
    }
}

pub fn balancer(group: &str) -> Value {
    json!({"targetGroupArn": group, "containerName": "app", "containerPort": 80})
}

/// A task of the service's newest deployment, RUNNING.
pub fn start(world: &mut World, service: &str) -> TaskKey {
    let row = world.state.service(world.service(service)).unwrap().clone();
    let change = Change::CreateTask(CreateTask {
        service: row.key,
        generation: row.generation,
        deployment: row.primary_deployment,
        revision: row.target_revision,
        instance: Some(world.instance("i").id),
        capacity_provider: None,
        rebalances: false,
    });
    let Outcome::Planned { created, dropped, .. } = world.apply(Command::Plan(Plan { changes: vec![change] })) else {
        panic!("no plan")
    };
    assert!(dropped.is_empty(), "{dropped:?}");
    let report = world.report(created[0], TaskStatus::Running);
    world.apply(Command::ReportStatuses(vec![report]));
    created[0]
}

pub fn tell(world: &mut World, task: TaskKey, group: &str, state: Health, description: &str) {
    let mut report = world.report(task, TaskStatus::Running);
    let description = (!description.is_empty()).then(|| description.to_owned());
    report.targets = vec![TargetRow {
        group: group.into(),
        container: "app".into(),
        port: 80,
        address: "10.0.0.1:80".into(),
        health: TargetHealth { state: Some(state.into()), reason: None, description },
        since: 0,
    }];
    world.apply(Command::ReportStatuses(vec![report]));
}
