//! Services behind load balancers: what may be asked, who is registered where, and who gets the traffic.

use drydock_model::status::{ServiceDeploymentStatus, StopCode, TaskStatus};
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum as Health;
use drydock_state::Command;
use drydock_state::plan::{Change, Plan, SetDeployment, StopTask};
use drydock_state::query::agent;
use drydock_state::row::{Names, RolloutState, Subnet};
use drydock_world::World;
use drydock_world::elb::{
    balancer, create, done, listener, load_balancer, rule, start, target_group, tell, text, with_instance,
};
use serde_json::{Value, json};

fn events(world: &World, service: &str) -> Vec<String> {
    world.state.service_events(world.service(service)).map(|event| event.message.to_string()).collect()
}

// rule: 2.3/target-groups
#[test]
fn what_a_load_balancer_can_t_lead_to_is_refused() {
    let mut world = with_instance(crate::world());
    let owner = load_balancer(&mut world, "web");
    let (used, free) = (target_group(&mut world, "used"), target_group(&mut world, "free"));
    listener(&mut world, &owner, &used);
    let by_instance = json!({"Name": "by-instance", "Protocol": "HTTP", "Port": 80, "VpcId": "vpc-1"});
    let by_instance = text(&done(&mut world, "CreateTargetGroup", by_instance), "/TargetGroups/0/TargetGroupArn");
    let arn =
        text(&done(&mut world, "DescribeListeners", json!({"LoadBalancerArn": owner})), "/Listeners/0/ListenerArn");
    rule(&mut world, &arn, 1, &by_instance);
    let with = |change: Value| {
        let mut one = balancer(&used);
        one.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
        json!({ "loadBalancers": [one] })
    };
    for (more, expected) in [
        (
            with(json!({"targetGroupArn": free})),
            format!("The target group with targetGroupArn {free} does not have an associated load balancer."),
        ),
        (with(json!({"targetGroupArn": format!("{free}0")})), format!("The target group {free}0 does not exist.")),
        (with(json!({"containerName": ""})), "Container Name can not be blank.".to_owned()),
        (with(json!({"containerName": "db"})), "The container db does not exist in the task definition.".to_owned()),
        (with(json!({"containerPort": 81})), "The container app did not have a container port 81 defined.".to_owned()),
        (
            with(json!({"targetGroupArn": by_instance})),
            format!(
                "The provided target group {by_instance} has target type instance, which is incompatible with the awsvpc network mode specified in the task definition."
            ),
        ),
        (
            json!({"loadBalancers": [balancer(&used)], "taskDefinition": "old", "networkConfiguration": null}),
            format!(
                "The provided target group {used} has target type ip, which is incompatible with the bridge network mode specified in the task definition."
            ),
        ),
    ] {
        assert_eq!(create(&mut world, "web", more), Err(format!("InvalidParameterException: {expected}")));
    }
    create(&mut world, "web", json!({"loadBalancers": [balancer(&used)]})).unwrap();
}

// rule: 2.3/event-registered-targets, 2.3/event-deregistered-targets, 2.3/event-draining-connections
// rule: 2.3/event-unhealthy-target
#[test]
fn tasks_come_and_go_as_targets() {
    let mut world = with_instance(crate::world());
    let (owner, group) = (load_balancer(&mut world, "web"), target_group(&mut world, "web"));
    listener(&mut world, &owner, &group);
    create(&mut world, "web", json!({"loadBalancers": [balancer(&group)]})).unwrap();
    let task = start(&mut world, "web");
    let told = agent::assigned_task(&world.state, world.state.task(task).unwrap()).unwrap().targets.remove(0);
    let check = told.check.unwrap();
    assert_eq!((told.container.as_str(), told.container_port, told.deregistration_delay_s), ("app", 80, 300));
    assert_eq!((check.protocol.as_str(), check.path.as_str(), check.matcher.as_str()), ("HTTP", "/", "200"));

    let health = |world: &mut World| {
        let all = done(world, "DescribeTargetHealth", json!({"TargetGroupArn": group}));
        let one = &all["TargetHealthDescriptions"][0];
        (one["Target"]["Id"].as_str().map(str::to_owned), one["TargetHealth"]["State"].as_str().map(str::to_owned))
    };
    let address = world.state.task(task).unwrap().private_ipv4.map(|address| address.to_string());
    tell(&mut world, task, &group, Health::Initial, "");
    assert_eq!(health(&mut world), (address.clone(), Some("initial".to_owned())));
    tell(&mut world, task, &group, Health::Unhealthy, "Request timed out");
    assert_eq!(health(&mut world).1.unwrap(), "unhealthy");
    assert_eq!(world.reimported().task(task), world.state.task(task), "in a snapshot, too");

    let stop = StopTask { task, code: StopCode::ServiceSchedulerInitiated, reason: String::new(), cause: None };
    world.apply(Command::Plan(Plan { changes: vec![Change::StopTask(stop)] }));
    assert_eq!(health(&mut world), (address, Some("draining".to_owned())));
    let report = world.report(task, TaskStatus::Stopping);
    world.apply(Command::ReportStatuses(vec![report]));
    assert_eq!(health(&mut world), (None, None));
    let deployment = world.state.deployment(world.state.service(world.service("web")).unwrap().primary_key()).unwrap();
    let by = format!("(service web, taskSet {})", deployment.started_by);
    let expected = [
        format!("(service web) has started 1 tasks: (task {task})."),
        format!("(service web) registered 1 targets in (target-group {group})"),
        format!(
            "(service web) (task {task}) (port 80) is unhealthy in (target-group {group}) due to (reason Request timed out)."
        ),
        format!("(service web) deregistered 1 targets in (target-group {group})"),
        format!("{by} has begun draining connections on 1 tasks."),
    ];
    assert_eq!(events(&world, "web"), expected);
}

/// A stack that goes removes its listeners while its tasks still end what came by them.
#[test]
fn a_task_that_stops_hears_that_nothing_leads_to_it_any_more() {
    let mut world = with_instance(crate::world());
    let (owner, group) = (load_balancer(&mut world, "web"), target_group(&mut world, "web"));
    let port = listener(&mut world, &owner, &group);
    create(&mut world, "web", json!({"loadBalancers": [balancer(&group)]})).unwrap();
    let task = start(&mut world, "web");
    tell(&mut world, task, &group, Health::Healthy, "");
    let stop = StopTask { task, code: StopCode::ServiceSchedulerInitiated, reason: String::new(), cause: None };
    world.apply(Command::Plan(Plan { changes: vec![Change::StopTask(stop)] }));
    let told = |world: &World| {
        let assigned = agent::assigned_task(&world.state, world.state.task(task).unwrap()).unwrap();
        (assigned.targets[0].deregistration_delay_s, world.state.instance(world.instance("i")).unwrap().changed_at)
    };
    let (delay, before) = told(&world);
    done(&mut world, "DeleteListener", json!({"ListenerArn": port}));
    let (after, at) = told(&world);
    assert_eq!((delay, after), (300, 0));
    assert!(at > before, "its agent is told");
    assert_eq!(world.reimported(), world.state, "whoever has it from a snapshot has the same");
}

/// The weights of a listener's default rule by the names of the target groups.
fn weights(world: &mut World, owner: &str) -> Vec<(String, i64)> {
    let listeners = done(world, "DescribeListeners", json!({"LoadBalancerArn": owner}));
    let groups = &listeners["Listeners"][0]["DefaultActions"][0]["ForwardConfig"]["TargetGroups"];
    let share = |group: &Value| {
        let name = text(group, "/TargetGroupArn").rsplit('/').nth(1).unwrap().to_owned();
        (name, group["Weight"].as_i64().unwrap())
    };
    let mut all: Vec<_> = groups.as_array().unwrap().iter().map(share).collect();
    all.sort();
    all
}

// rule: 2.3/deploys-load-balancers
#[test]
fn other_load_balancers_are_another_deployment() {
    let mut world = with_instance(crate::world());
    let (owner, group) = (load_balancer(&mut world, "web"), target_group(&mut world, "web"));
    listener(&mut world, &owner, &group);
    create(&mut world, "web", json!({"loadBalancers": [balancer(&group)]})).unwrap();
    let mut update = |balancers: Option<Value>| {
        let mut request = json!({"service": "web"});
        balancers.into_iter().for_each(|balancers| request["loadBalancers"] = balancers);
        let before = world.state.service(world.service("web")).unwrap().primary_deployment;
        world.apply(Command::UpdateService(Box::new(serde_json::from_value(request).unwrap())));
        world.state.service(world.service("web")).unwrap().primary_deployment != before
    };
    assert_eq!([None, Some(json!([balancer(&group)])), Some(json!([]))].map(&mut update), [false, false, true]);
}

// rule: 2.3/strategies-need-traffic
#[test]
fn deployments_take_turns_with_two_target_groups() {
    let mut world = with_instance(crate::world());
    let owner = load_balancer(&mut world, "web");
    let (blue, green) = (target_group(&mut world, "blue"), target_group(&mut world, "green"));
    let port = listener(&mut world, &owner, &blue);
    rule(&mut world, &port, 1, &green);
    let rules = done(&mut world, "DescribeRules", json!({"ListenerArn": port}));
    let default = text(&rules, "/Rules/1/RuleArn");
    let configuration =
        |strategy: &str| json!({"strategy": strategy, "canaryConfiguration": null, "bakeTimeInMinutes": 0});
    let alone = create(&mut world, "web", json!({"deploymentConfiguration": configuration("CANARY")}));
    assert!(alone.unwrap_err().starts_with("UnsupportedFeatureException: deploymentConfiguration.strategy"));
    let plain = json!({"deploymentConfiguration": configuration("CANARY"), "loadBalancers": [balancer(&blue)]});
    assert!(create(&mut world, "web", plain).unwrap_err().contains("advancedConfiguration is required"));

    let mut both = balancer(&blue);
    both["advancedConfiguration"] =
        json!({"alternateTargetGroupArn": green, "productionListenerRule": default, "testListenerRule": ""});
    create(&mut world, "web", json!({"deploymentConfiguration": configuration("CANARY"), "loadBalancers": [both]}))
        .unwrap();
    let shift = |world: &mut World, to: u32| {
        let service = world.state.service(world.service("web")).unwrap().clone();
        let row = world.state.deployment(service.primary_key()).unwrap().clone();
        let mut set = SetDeployment::new(row.key, row.version);
        set.production_traffic = Some(to);
        set.status = (row.status == ServiceDeploymentStatus::Pending).then_some(ServiceDeploymentStatus::InProgress);
        world.apply(Command::Plan(Plan { changes: vec![Change::SetDeployment(Box::new(set))] }));
        weights(world, &owner)
    };
    let named = |weights: [(&str, i64); 2]| weights.map(|(name, weight)| (name.to_owned(), weight)).to_vec();
    let group_of = |world: &mut World| {
        let task = start(world, "web");
        agent::assigned_task(&world.state, world.state.task(task).unwrap()).unwrap().targets.remove(0).target_group_arn
    };
    // The first revision goes where there is no traffic, as each after it.
    assert_eq!(group_of(&mut world), green);
    assert_eq!(shift(&mut world, 50), named([("blue", 950), ("green", 50)]));
    assert_eq!(shift(&mut world, 1_000), named([("blue", 0), ("green", 100)]));
    // Terraform sends the load balancers again, in which blue is still the first.
    let update = json!({"service": "web", "forceNewDeployment": true, "loadBalancers": [both]});
    world.apply(Command::UpdateService(Box::new(serde_json::from_value(update).unwrap())));
    assert_eq!(group_of(&mut world), blue);
    assert_eq!(shift(&mut world, 100), named([("blue", 100), ("green", 900)]));
    // Back in one step.
    assert_eq!(shift(&mut world, 0), named([("blue", 0), ("green", 100)]));
}

#[test]
fn a_test_listener_leads_to_the_new_tasks_before_production_does() {
    let mut world = with_instance(crate::world());
    let (blue, green) = (target_group(&mut world, "blue"), target_group(&mut world, "green"));
    let owner = load_balancer(&mut world, "web");
    let port = listener(&mut world, &owner, &blue);
    let tested = rule(&mut world, &port, 1, &green);
    let default = text(&done(&mut world, "DescribeRules", json!({"ListenerArn": port})), "/Rules/1/RuleArn");
    let mut both = balancer(&blue);
    both["advancedConfiguration"] =
        json!({"alternateTargetGroupArn": green, "productionListenerRule": default, "testListenerRule": tested});
    let request = json!({"deploymentConfiguration": {"strategy": "BLUE_GREEN"}, "loadBalancers": [both]});
    create(&mut world, "web", request).unwrap();
    for (test_traffic, group) in [(1_000, &green), (0, &blue)] {
        let service = world.state.service(world.service("web")).unwrap().clone();
        let row = world.state.deployment(service.primary_key()).unwrap();
        let set = SetDeployment { test_traffic: Some(test_traffic), ..SetDeployment::new(row.key, row.version) };
        world.apply(Command::Plan(Plan { changes: vec![Change::SetDeployment(Box::new(set))] }));
        let rules = done(&mut world, "DescribeRules", json!({"ListenerArn": port}));
        let leads_to = |at: usize| {
            let groups = rules["Rules"][at]["Actions"][0]["ForwardConfig"]["TargetGroups"].as_array().unwrap();
            groups.iter().filter(|one| one["Weight"] != 0).map(|one| text(one, "/TargetGroupArn")).collect::<Vec<_>>()
        };
        assert_eq!([leads_to(0), leads_to(1)], [[group.clone()], [blue.clone()]]);
    }
}

/// A LINEAR service whose first revision is COMPLETED in `green`; gives the load balancer, its listener, and both groups.
fn linear(world: &mut World) -> (String, String, [String; 2]) {
    let owner = load_balancer(world, "web");
    let (blue, green) = (target_group(world, "blue"), target_group(world, "green"));
    let port = listener(world, &owner, &blue);
    let groups = json!([{"TargetGroupArn": blue, "Weight": 1}, {"TargetGroupArn": green, "Weight": 0}]);
    let actions = json!([{"Type": "forward", "ForwardConfig": {"TargetGroups": groups}}]);
    done(world, "ModifyListener", json!({"ListenerArn": port, "DefaultActions": actions}));
    let default = text(&done(world, "DescribeRules", json!({"ListenerArn": port})), "/Rules/0/RuleArn");
    let mut both = balancer(&blue);
    both["advancedConfiguration"] = json!({"alternateTargetGroupArn": green, "productionListenerRule": default});
    create(world, "web", json!({"deploymentConfiguration": {"strategy": "LINEAR"}, "loadBalancers": [both]})).unwrap();
    shift_to(world, 1_000, Some(RolloutState::Completed));
    (owner, port, [blue, green])
}

fn shift_to(world: &mut World, traffic: u32, rollout_state: Option<RolloutState>) {
    let service = world.state.service(world.service("web")).unwrap().clone();
    let row = world.state.deployment(service.primary_key()).unwrap();
    let set =
        SetDeployment { production_traffic: Some(traffic), rollout_state, ..SetDeployment::new(row.key, row.version) };
    world.apply(Command::Plan(Plan { changes: vec![Change::SetDeployment(Box::new(set))] }));
}

/// Deploys anew; gives the deployment's number and the target group of its tasks.
fn deploy(world: &mut World, strategy: &str) -> (u64, String) {
    let update =
        json!({"service": "web", "forceNewDeployment": true, "deploymentConfiguration": {"strategy": strategy}});
    world.apply(Command::UpdateService(Box::new(serde_json::from_value(update).unwrap())));
    let task = start(world, "web");
    let target = agent::assigned_task(&world.state, world.state.task(task).unwrap()).unwrap().targets.remove(0);
    (world.state.service(world.service("web")).unwrap().primary_deployment, target.target_group_arn)
}

#[test]
fn the_tasks_that_stay_have_the_traffic_when_one_deployment_overtakes_another() {
    for (traffic, next) in [(600, "LINEAR"), (1_000, "LINEAR"), (100, "ROLLING"), (1_000, "ROLLING")] {
        let mut world = with_instance(crate::world());
        let (owner, _, [blue, green]) = linear(&mut world);
        let stays = |world: &World| world.state.service(world.service("web")).unwrap().completed_deployment.unwrap();
        let first = stays(&world);
        let (second, _) = deploy(&mut world, "LINEAR");
        shift_to(&mut world, traffic, None);
        let (_, third) = deploy(&mut world, next);
        let (expected, serving, idle, shares) =
            if traffic == 1_000 { (second, blue, green, [100, 0]) } else { (first, green, blue, [0, 100]) };
        let found: Vec<i64> = weights(&mut world, &owner).into_iter().map(|(_, weight)| weight).collect();
        assert_eq!((stays(&world), &*found), (expected, &shares[..]), "{traffic} {next}");
        assert_eq!(third, if next == "ROLLING" { serving } else { idle }, "{traffic} {next}");
    }
}

/// Terraform takes the weights of a deployment for drift.
#[test]
fn a_service_hears_that_somebody_else_has_changed_its_rule() {
    let mut world = with_instance(crate::world());
    let (owner, port, [blue, green]) = linear(&mut world);
    let before = events(&world, "web").len();
    done(&mut world, "ModifyListener", json!({"ListenerArn": port, "Port": 81}));
    deploy(&mut world, "LINEAR");
    let actions = json!([{"Type": "forward", "TargetGroupArn": blue}]);
    done(&mut world, "ModifyListener", json!({"ListenerArn": port, "DefaultActions": actions}));
    let said: Vec<_> = events(&world, "web").into_iter().skip(before).filter(|one| one.contains("rule")).collect();
    assert!(said.len() == 1 && said[0].contains(&format!("sends 100% to (target-group {blue}).")), "{said:?}");
    let service = world.state.service(world.service("web")).unwrap();
    let halted = world.state.deployment(service.primary_key()).unwrap();
    assert_eq!(halted.status, ServiceDeploymentStatus::StopRequested, "{:?}", halted.status_reason);
    // A step that was decided before puts the other group back, and edges must know it again.
    shift_to(&mut world, 100, None);
    let found = done(&mut world, "DescribeTargetGroups", json!({"TargetGroupArns": [green]}));
    assert_eq!(found["TargetGroups"][0]["LoadBalancerArns"], json!([owner]));
}

#[test]
fn a_task_in_a_zone_without_the_load_balancer_is_unhealthy() {
    for is_described in [true, false] {
        let mut world = with_instance(crate::world());
        let zones = [("subnet-1", "eu-west-1a"), ("subnet-2", "eu-west-1b"), ("subnet-3", "eu-west-1c")];
        let subnet = |(id, zone): (&str, &str)| (id.into(), Subnet { availability_zone: zone.into(), cidr: None });
        let subnets = zones.into_iter().skip(usize::from(!is_described)).map(subnet).collect();
        world.apply(Command::PutNames(Box::new(Names { subnets, ..Names::default() })));
        let made = done(&mut world, "CreateLoadBalancer", json!({"Name": "web", "Subnets": ["subnet-2", "subnet-3"]}));
        let group = target_group(&mut world, "web");
        listener(&mut world, &text(&made, "/LoadBalancers/0/LoadBalancerArn"), &group);
        create(&mut world, "web", json!({"loadBalancers": [balancer(&group)]})).unwrap();
        let task = start(&mut world, "web");
        tell(&mut world, task, &group, Health::Healthy, "");
        let reason = "(reason Target is in an Availability Zone that is not enabled for the load balancer).";
        assert!(events(&world, "web").iter().any(|event| event.ends_with(reason)));
        assert!(world.state.task(task).unwrap().targets[0].is_unhealthy());
    }
}

#[test]
fn edges_hear_on_which_machine_a_task_is() {
    let mut world = with_instance(crate::world());
    let machine = json!({"name": "drydock.machine", "value": "10.0.0.2", "targetType": "container-instance",
        "targetId": world.instance("i").to_string()});
    world.apply(Command::PutAttributes(serde_json::from_value(json!({"attributes": [machine]})).unwrap()));
    let (owner, group) = (load_balancer(&mut world, "web"), target_group(&mut world, "web"));
    listener(&mut world, &owner, &group);
    create(&mut world, "web", json!({"loadBalancers": [balancer(&group)]})).unwrap();
    let task = start(&mut world, "web");
    tell(&mut world, task, &group, Health::Healthy, "");
    assert_eq!(drydock_elb::routing::table(&world.state).target_groups[0].targets[0].machine, "10.0.0.2");
}
