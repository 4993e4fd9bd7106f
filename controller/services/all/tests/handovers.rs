//! A service changes its deployment controller.

use drydock_model::capacity::Serves;
use drydock_state::command::SCHEMA_KEPT_DATA;
use drydock_world::script::check_replay;
use drydock_world::{World, ask, done, elb, text};
use serde_json::{Value, json};

use crate::agents::{join, service, settle};

const CONTROLLERS: [&str; 3] = ["ECS", "CODE_DEPLOY", "EXTERNAL"];

/// The service `web`, with two tasks behind a load balancer.
fn serving(mut world: World, controller: &str) -> World {
    join(&mut world, "a", Serves::default(), "ecs.availability-zone=eu-west-1a");
    let container = json!({ "name": "app", "image": "app", "memory": 64, "portMappings": [{ "containerPort": 80 }] });
    done(&mut world, "ecs:RegisterTaskDefinition", json!({ "family": "web", "containerDefinitions": [container] }));
    let created =
        elb::done(&mut world, "CreateLoadBalancer", json!({ "Name": "web", "Subnets": ["subnet-1", "subnet-2"] }));
    let group = target_group(&mut world, "blue");
    elb::listener(&mut world, &text(&created, "/LoadBalancers/0/LoadBalancerArn"), &group);
    let mut request = json!({
        "serviceName": "web", "desiredCount": 2, "deploymentController": { "type": controller }, "propagateTags": "SERVICE",
        "healthCheckGracePeriodSeconds": 7, "enableECSManagedTags": true, "deploymentConfiguration": { "maximumPercent": 300 },
        "placementStrategy": [{ "type": "random" }], "enableExecuteCommand": false,
        "placementConstraints": [{ "type": "memberOf", "expression": "attribute:drydock.name exists" }],
    });
    if controller != "EXTERNAL" {
        request["taskDefinition"] = json!("web");
        request["loadBalancers"] = json!([elb::balancer(&group)]);
    }
    done(&mut world, "ecs:CreateService", request);
    if controller == "EXTERNAL" {
        add_primary_task_set(&mut world, json!([elb::balancer(&group)]));
    }
    settle(&mut world);
    world
}

fn target_group(world: &mut World, name: &str) -> String {
    let request = json!({ "Name": name, "Protocol": "HTTP", "Port": 80, "VpcId": "vpc-1" });
    text(&elb::done(world, "CreateTargetGroup", request), "/TargetGroups/0/TargetGroupArn")
}

fn add_primary_task_set(world: &mut World, load_balancers: Value) {
    let request = json!({
        "cluster": "default", "service": "web", "taskDefinition": "web", "loadBalancers": load_balancers,
        "scale": { "value": 100, "unit": "PERCENT" },
    });
    done(world, "ecs:CreateTaskSet", request);
    let id = service(world)["taskSets"].as_array().unwrap().last().unwrap()["id"].clone();
    done(
        world,
        "ecs:UpdateServicePrimaryTaskSet",
        json!({ "cluster": "default", "service": "web", "primaryTaskSet": id }),
    );
}

fn update(world: &mut World, controller: &str, mut request: Value) -> Result<Value, String> {
    request["service"] = json!("web");
    request["deploymentController"] = json!({ "type": controller });
    ask(world, "ecs:UpdateService", &request)
}

fn tasks(world: &mut World) -> Vec<Value> {
    done(world, "ecs:ListTasks", json!({}))["taskArns"].as_array().unwrap().clone()
}

/// Checks that all tasks belong to one deployment or task set, which has settled.
#[track_caller]
fn assert_steady(world: &mut World, controller: &str, count: u32) {
    settle(world);
    let shown = service(world);
    let (list, field, expected) = match controller {
        "ECS" => ("deployments", "rolloutState", "COMPLETED"),
        _ => ("taskSets", "stabilityStatus", "STEADY_STATE"),
    };
    let [owner] = &shown[list].as_array().unwrap()[..] else { panic!("{shown:#}") };
    assert_eq!(shown["deploymentController"]["type"], controller);
    assert!(owner[field] == expected && owner["status"] == "PRIMARY", "{shown:#}");
    assert!(owner["runningCount"] == count && shown["runningCount"] == count, "{shown:#}");
    let owned = done(world, "ecs:ListTasks", json!({ "startedBy": owner["id"] }));
    assert_eq!(owned["taskArns"], json!(tasks(world)));
}

#[track_caller]
fn assert_refused(world: &mut World, controller: &str, request: Value, reason: &str) {
    let before = service(world);
    let refusal = update(world, controller, request).unwrap_err();
    assert!(refusal.contains(reason), "{refusal}");
    assert_eq!(service(world), before);
}

#[test]
fn tasks_and_settings_survive_every_change_and_the_way_back() {
    let settings = "/loadBalancers /taskDefinition /launchType /propagateTags /healthCheckGracePeriodSeconds /enableECSManagedTags \
        /placementStrategy /placementConstraints /deploymentConfiguration/maximumPercent";
    for first in CONTROLLERS {
        for second in CONTROLLERS.into_iter().filter(|second| *second != first) {
            let world = &mut serving(crate::world(), first);
            let before = service(world);
            for (controller, count) in [(second, 3), (first, 4)] {
                let old_tasks = tasks(world);
                update(world, controller, json!({ "desiredCount": count })).unwrap();
                assert_steady(world, controller, count);
                assert!(old_tasks.iter().all(|task| tasks(world).contains(task)), "{first} and {second}");
                let after = service(world);
                for setting in settings.split(' ') {
                    assert_eq!(after.pointer(setting), before.pointer(setting), "{first} and {second}: {setting}");
                }
            }
            done(world, "ecs:DeleteService", json!({ "service": "web", "force": true }));
            settle(world);
            assert_eq!(service(world)["status"], "INACTIVE");
            check_replay(world);
        }
    }
}

#[test]
fn one_update_moves_from_code_deploy_to_a_blue_green_deployment_of_ecs() {
    let world = &mut serving(crate::world(), "CODE_DEPLOY");
    let old_tasks = tasks(world);
    let mut entry = service(world)["loadBalancers"][0].take();
    let balancer = text(&elb::done(world, "DescribeLoadBalancers", json!({})), "/LoadBalancers/0/LoadBalancerArn");
    let listeners = elb::done(world, "DescribeListeners", json!({ "LoadBalancerArn": balancer }));
    let listener = text(&listeners, "/Listeners/0/ListenerArn");
    let green = target_group(world, "green");
    entry["advancedConfiguration"] = json!({
        "alternateTargetGroupArn": green, "roleArn": "arn:aws:iam::123456789012:role/r",
        "productionListenerRule": elb::rule(world, &listener, 1, &text(&entry, "/targetGroupArn")),
        "testListenerRule": elb::rule(world, &listener, 2, &green),
    });
    let configuration = json!({ "strategy": "BLUE_GREEN", "bakeTimeInMinutes": 0 });
    assert_refused(world, "ECS", json!({ "deploymentConfiguration": configuration }), "advancedConfiguration");
    update(world, "ECS", json!({ "loadBalancers": [entry], "deploymentConfiguration": configuration })).unwrap();
    assert_refused(world, "EXTERNAL", json!({}), "has completed");
    assert_steady(world, "ECS", 2);
    assert!(tasks(world).iter().all(|task| !old_tasks.contains(task)));

    assert_refused(world, "CODE_DEPLOY", json!({}), "strategy can't be used");
    update(world, "CODE_DEPLOY", json!({ "deploymentConfiguration": { "strategy": "ROLLING" } })).unwrap();
    assert_steady(world, "CODE_DEPLOY", 2);
    assert_eq!(service(world)["loadBalancers"], json!([elb::balancer(&green)]));
}

#[test]
fn a_deployment_is_rolled_back_to_the_former_task_set() {
    let world = &mut serving(crate::world(), "CODE_DEPLOY");
    let old_tasks = tasks(world);
    update(world, "ECS", json!({ "forceNewDeployment": true })).unwrap();
    let deployment = service(world)["currentServiceDeployment"].take();
    let stop = json!({ "serviceDeploymentArn": deployment, "stopType": "ROLLBACK" });
    world.apply(drydock_state::Command::StopServiceDeployment(serde_json::from_value(stop).unwrap()));
    assert_steady(world, "ECS", 2);
    update(world, "EXTERNAL", json!({})).unwrap();
    assert_steady(world, "EXTERNAL", 2);
    assert_eq!(tasks(world), old_tasks);
}

#[test]
fn ecs_stops_the_tasks_of_the_other_task_sets() {
    let world = &mut serving(crate::world(), "EXTERNAL");
    add_primary_task_set(world, json!([]));
    settle(world);
    assert_eq!(tasks(world).len(), 4);
    assert_refused(world, "CODE_DEPLOY", json!({}), "exactly one load balancer");
    update(world, "ECS", json!({})).unwrap();
    assert_steady(world, "ECS", 2);
}

#[test]
fn what_the_new_controller_refuses_changes_nothing() {
    let world = &mut serving(crate::world(), "ECS");
    assert_refused(world, "CODE_DEPLOY", json!({ "taskDefinition": "web" }), "Unable to update task definition");
    let breaker = json!({ "deploymentCircuitBreaker": { "enable": true, "rollback": true } });
    update(world, "ECS", json!({ "deploymentConfiguration": breaker })).unwrap();
    assert_refused(world, "EXTERNAL", json!({}), "deploymentCircuitBreaker");
}

#[test]
fn the_controller_stays_until_the_upgrade_is_finished() {
    let world = &mut serving(crate::world().at_schema(SCHEMA_KEPT_DATA - 1), "CODE_DEPLOY");
    assert_refused(world, "ECS", json!({}), "UnsupportedFeatureException");
}
