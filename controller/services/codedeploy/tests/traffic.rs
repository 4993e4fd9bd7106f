//! CodeDeploy and the listeners that it changes: what it can't deploy by, and what becomes of a deployment whose listener somebody else
//! changes meanwhile. Also how many deployments there may be.

use drydock_model::status::ServiceStatus;
use drydock_state::plan::{Change, Plan, SetService};
use drydock_state::{Command, Outcome};
use drydock_world::elb;
use drydock_world::elb::{balancer, create, listener, load_balancer, target_group, text};
use serde_json::{Value, json};

use crate::deployments::{Stage, ask, done, group};

/// Has a listener do something else with all requests.
fn lead(stage: &mut Stage, listener: &str, action: Value) {
    let request = json!({"ListenerArn": listener, "DefaultActions": [action]});
    elb::done(&mut stage.world, "ModifyListener", request);
}

fn group_arn(stage: &mut Stage, name: &str) -> String {
    let found = elb::done(&mut stage.world, "DescribeTargetGroups", json!({"Names": [name]}));
    text(&found, "/TargetGroups/0/TargetGroupArn")
}

fn forward(groups: &[&str]) -> Value {
    let groups: Vec<Value> = groups.iter().map(|group| json!({"TargetGroupArn": group, "Weight": 1})).collect();
    json!({"Type": "forward", "ForwardConfig": {"TargetGroups": groups}})
}

fn fixed() -> Value {
    json!({"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "503"}})
}

fn failed_by_listener(stage: &mut Stage, id: &str) {
    let info = stage.info(id);
    let code = text(&info, "/errorInformation/code");
    assert_eq!(
        (text(&info, "/status").as_str(), code.as_str()),
        ("Failed", "ELASTIC_LOAD_BALANCING_INVALID"),
        "{info}"
    );
}

#[test]
fn no_task_set_ends_while_somebody_else_leads_traffic() {
    let rollback = json!({"autoRollbackConfiguration": {"enabled": true, "events": ["DEPLOYMENT_FAILURE"]}});
    // Before the traffic is shifted, and before the old task set ends.
    for late in [false, true] {
        let mut stage = Stage::new(rollback.clone());
        let production = stage.production.clone();
        let id = stage.deploy(json!({})).unwrap();
        stage.go();
        if late {
            stage.steady();
        }
        lead(&mut stage, &production, fixed());
        if late {
            stage.wait(5);
        } else {
            stage.steady();
        }
        failed_by_listener(&mut stage, &id);
        assert_eq!(stage.sets().len(), 2, "either may be in use");
        let rollback = stage.info(&id)["rollbackInfo"].clone();
        assert!(text(&rollback, "/rollbackMessage").contains("could not be rolled back"), "{rollback}");
    }
}

#[test]
fn the_old_task_set_ends_without_traffic() {
    let mut stage = Stage::new(json!({}));
    let production = stage.production.clone();
    let id = stage.deploy(json!({})).unwrap();
    stage.go();
    stage.steady();
    let blue = group_arn(&mut stage, "blue");
    lead(&mut stage, &production, forward(&[&blue]));
    assert_eq!(stage.shares().0, 0);
    stage.wait(5);
    assert_eq!((stage.status(&id), stage.shares().0, stage.sets().len()), ("Succeeded".to_owned(), 100, 1));
}

#[test]
fn no_listener_leads_to_a_target_group_that_is_gone() {
    let mut stage = Stage::new(json!({}));
    let (production, green) = (stage.production.clone(), group_arn(&mut stage, "green"));
    let id = stage.deploy(json!({})).unwrap();
    elb::done(&mut stage.world, "DeleteTargetGroup", json!({"TargetGroupArn": green}));
    stage.go();
    failed_by_listener(&mut stage, &id);
    let found = elb::done(&mut stage.world, "DescribeListeners", json!({"ListenerArns": [production]}));
    assert!(!found.to_string().contains(&green), "{found}");
}

#[test]
fn a_listener_that_isn_t_for_both_target_groups_alone_is_refused() {
    let mut stage = Stage::new(json!({}));
    let (production, test) = (stage.production.clone(), stage.test.clone());
    let (blue, third) = (group_arn(&mut stage, "blue"), target_group(&mut stage.world, "third"));
    let owner = load_balancer(&mut stage.world, "other");
    let elsewhere = target_group(&mut stage.world, "elsewhere");
    let elsewhere = listener(&mut stage.world, &owner, &elsewhere);
    let no_test = "InvalidLoadBalancerInfoException: The test listener must be another one";
    for (by, expected) in [(&production, no_test), (&elsewhere, no_test), (&test, "")] {
        let mut update = group(&production, by, json!({"currentDeploymentGroupName": "web"}));
        update.as_object_mut().unwrap().remove("deploymentGroupName");
        done(&mut stage.world, "UpdateDeploymentGroup", update);
        if !expected.is_empty() {
            let refused = stage.deploy(json!({})).unwrap_err();
            assert!(refused.starts_with(expected), "{refused}");
        }
    }
    for listener in [&production, &test] {
        lead(&mut stage, listener, forward(&[&blue, &third]));
        let refused = stage.deploy(json!({})).unwrap_err();
        let expected = format!("A rule of listener {listener} also leads to the target group {third}");
        assert_eq!(refused, format!("InvalidLoadBalancerInfoException: {expected}"));
        lead(&mut stage, listener, forward(&[&blue]));
    }
    stage.deploy(json!({})).unwrap();
}

#[test]
fn a_rollback_leaves_a_test_listener_that_had_no_traffic_yet() {
    let mut stage = Stage::new(json!({}));
    let test = stage.test.clone();
    lead(&mut stage, &test, fixed());
    let id = stage.deploy(json!({})).unwrap();
    stage.go();
    done(&mut stage.world, "StopDeployment", json!({"deploymentId": id, "autoRollbackEnabled": true}));
    stage.go();
    assert_eq!((stage.status(&id), stage.sets().len()), ("Stopped".to_owned(), 1));
    let found = elb::done(&mut stage.world, "DescribeListeners", json!({"ListenerArns": [test]}));
    assert_eq!(text(&found, "/Listeners/0/DefaultActions/0/Type"), "fixed-response");
}

#[test]
fn only_a_service_of_code_deploy_s_is_deployed() {
    let mut stage = Stage::new(json!({}));
    let restart = stage.deploy(json!({"deploymentMode": "RESTART"})).unwrap_err();
    assert!(restart.starts_with("InvalidTargetInstancesException"), "{restart}");
    let delete = serde_json::from_value(json!({"service": "web", "force": true})).unwrap();
    assert!(!matches!(stage.world.apply(Command::DeleteService(delete)), Outcome::Refused(_)));
    let row = stage.world.state.service(stage.world.service("web")).unwrap().clone();
    let status = Some(ServiceStatus::Inactive);
    let set = SetService { service: row.key, version: row.version, status, progress: None, desired_count: None };
    stage.world.apply(Command::Plan(Plan { changes: vec![Change::SetService(set)] }));
    let blue = group_arn(&mut stage, "blue");
    create(&mut stage.world, "web", json!({"loadBalancers": [balancer(&blue)]})).unwrap();
    let refused = stage.deploy(json!({})).unwrap_err();
    let expected = "The ECS service of the deployment group is not ACTIVE with a CODE_DEPLOY deployment controller.";
    assert_eq!(refused, format!("InvalidLoadBalancerInfoException: {expected}"));
}

#[test]
fn the_oldest_deployments_make_room_also_for_rollbacks() {
    let (mut stage, mut timers) = (Stage::new(json!({})), Default::default());
    let mut end = |rolls_back: bool| {
        let id = stage.deploy(json!({})).unwrap();
        if rolls_back {
            stage.go();
        }
        done(&mut stage.world, "StopDeployment", json!({"deploymentId": id, "autoRollbackEnabled": true}));
        stage.world.run_timers_of(&mut timers);
        stage.world.now += 1;
        id
    };
    let first: Vec<String> = (0..1_000).map(|_| end(false)).collect();
    let last = end(true);
    // Two are new: the last one and its rollback.
    for (id, is_there) in [(&first[0], false), (&first[1], false), (&first[2], true), (&last, true)] {
        let found = ask(&mut stage.world, "GetDeployment", &json!({"deploymentId": id}));
        assert_eq!(found.is_ok(), is_there, "{found:?}");
    }
}

#[test]
fn many_deployments_go_on_at_once() {
    let mut stage = Stage::new(json!({}));
    let (production, test) = (stage.production.clone(), stage.test.clone());
    let blue = group_arn(&mut stage, "blue");
    for at in 0..21 {
        let name = format!("web-{at}");
        let by = json!({"deploymentController": {"type": "CODE_DEPLOY"}, "loadBalancers": [balancer(&blue)]});
        create(&mut stage.world, &name, by).unwrap();
        let more = json!({"deploymentGroupName": name, "ecsServices": [{"serviceName": name}]});
        done(&mut stage.world, "CreateDeploymentGroup", group(&production, &test, more));
        stage.deploy(json!({"deploymentGroupName": name})).unwrap();
    }
    stage.go();
    let found = done(&mut stage.world, "ListDeployments", json!({"includeOnlyStatuses": ["InProgress"]}));
    assert_eq!(found["deployments"].as_array().unwrap().len(), 21);
}
