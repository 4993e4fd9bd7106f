//! What edges get of load balancers, and what they say of targets.

use std::collections::{BTreeMap, BTreeSet};

use drydock_elb::routing::{changes, checked, news, table};
use drydock_model::capacity::Serves;
use drydock_model::resources::Available;
use drydock_proto::ecs::Attribute;
use drydock_proto::edge::{Checked, CheckedTarget, Table};
use drydock_proto::elasticloadbalancingv2::{TargetHealth, TargetHealthStateEnum};
use drydock_state::Command;
use drydock_state::command::RegisterInstance;
use drydock_world::World;
use drydock_world::elb::{ask, done, listener, load_balancer, rule, target_group, text};
use serde_json::{Value, json};

/// State and reason of each target, as DescribeTargetHealth has them.
fn health(world: &mut World, group: &str) -> Vec<(String, String)> {
    let found = done(world, "DescribeTargetHealth", json!({ "TargetGroupArn": group }));
    let all = found["TargetHealthDescriptions"].as_array().unwrap();
    let of = |one: &Value| {
        let health = &one["TargetHealth"];
        (text(health, "/State"), health["Reason"].as_str().unwrap_or_default().to_owned())
    };
    all.iter().map(of).collect()
}

fn said(state: &str, reason: &str) -> Vec<(String, String)> {
    vec![(state.to_owned(), reason.to_owned())]
}

#[test]
fn a_table_has_all_that_requests_meet() {
    let mut world = crate::world();
    assert_eq!(table(&world.state), Default::default());
    let (owner, group) = (load_balancer(&mut world, "web"), target_group(&mut world, "web"));
    target_group(&mut world, "idle");
    let listener = listener(&mut world, &owner, &group);
    rule(&mut world, &listener, 7, &group);
    let target = json!([{ "Id": "10.1.2.3", "Port": 8080, "AvailabilityZone": "all" }]);
    done(&mut world, "RegisterTargets", json!({ "TargetGroupArn": group, "Targets": target }));

    let found = table(&world.state);
    let one = &found.load_balancers[0];
    assert_eq!(one.load_balancer.as_ref().unwrap().load_balancer_arn(), owner);
    assert!(one.attributes.iter().any(|attribute| attribute.key() == "client_keep_alive.seconds"));
    let priorities: Vec<&str> = one.listeners[0].rules.iter().map(|rule| rule.priority()).collect();
    assert_eq!(priorities, ["7", "default"]);
    assert_eq!(found.target_groups.len(), 1, "nothing leads to the other one");
    let target = &found.target_groups[0].targets[0];
    assert_eq!((target.id.as_str(), target.port, target.is_task), ("10.1.2.3", 8_080, false));
    assert_eq!(target.state(), TargetHealthStateEnum::Initial);

    // Cookies outlast the load balancer that they came from, and are each control plane's own.
    assert_eq!(found.cookie_key.len(), 32);
    load_balancer(&mut world, "api");
    done(&mut world, "DeleteLoadBalancer", json!({ "LoadBalancerArn": owner }));
    assert_eq!(table(&world.state).cookie_key, found.cookie_key);
}

#[test]
fn an_instance_answers_on_its_machine() {
    let mut world = crate::world();
    world.cluster("default");
    let attribute = |name: &str, value: &str| Attribute {
        name: Some(name.to_owned()),
        value: Some(value.to_owned()),
        ..Attribute::default()
    };
    world.apply(Command::RegisterInstance(Box::new(RegisterInstance {
        cluster: "default".into(),
        token: "a".into(),
        capacity: Available { cpu: 1_024, memory_mib: 2_048, ..Available::default() },
        attributes: vec![attribute("ecs.availability-zone", "eu-west-1a"), attribute("drydock.machine", "rack-7")],
        ec2_instance_id: "i-0a".into(),
        agent_version: String::new(),
        docker_version: String::new(),
        runtime: "simulated".into(),
        tags: Vec::new(),
        serves: Serves::default(),
        capacity_provider: String::new(),
    })));
    let owner = load_balancer(&mut world, "web");
    let group = json!({ "Name": "web", "Protocol": "HTTP", "Port": 80, "VpcId": "vpc-1" });
    let group = text(&done(&mut world, "CreateTargetGroup", group), "/TargetGroups/0/TargetGroupArn");
    listener(&mut world, &owner, &group);
    let targets = json!([{ "Id": "i-0a", "Port": 32_768 }]);
    done(&mut world, "RegisterTargets", json!({ "TargetGroupArn": group, "Targets": targets }));
    let table = table(&world.state);
    let target = &table.target_groups[0].targets[0];
    assert_eq!((target.id.as_str(), target.address.as_str()), ("i-0a", "127.0.0.1:32768"));
    assert_eq!((target.machine.as_str(), target.availability_zone.as_str()), ("rack-7", "eu-west-1a"));
}

#[test]
fn edges_say_how_targets_are() {
    let mut world = crate::world();
    let (owner, group) = (load_balancer(&mut world, "web"), target_group(&mut world, "web"));
    let target = json!([{ "Id": "192.168.0.9", "AvailabilityZone": "all" }]);
    let (named, this) = (json!({ "TargetGroupArn": group, "Targets": target }), group.clone());
    done(&mut world, "RegisterTargets", named.clone());
    assert_eq!(health(&mut world, &group), said("unused", "Target.NotInUse"));
    let listener = listener(&mut world, &owner, &group);
    assert_eq!(health(&mut world, &group), said("initial", "Elb.InitialHealthChecking"));

    let report = |state: TargetHealthStateEnum, port| {
        let health = TargetHealth { state: Some(state.into()), ..TargetHealth::default() };
        let target =
            CheckedTarget { target_group_arn: this.clone(), id: "192.168.0.9".to_owned(), port, health: Some(health) };
        Checked { targets: vec![target] }
    };
    world.apply(checked(&report(TargetHealthStateEnum::Healthy, 81)));
    assert_eq!(health(&mut world, &group), said("initial", "Elb.InitialHealthChecking"), "another port");
    world.now += 1_000;
    world.apply(checked(&report(TargetHealthStateEnum::Healthy, 80)));
    assert_eq!(health(&mut world, &group), said("healthy", ""));
    let since = table(&world.state).target_groups[0].targets[0].since.unwrap();
    assert_eq!(since.seconds, i64::try_from(world.now / 1_000).unwrap());
    assert!(news(&world.state, report(TargetHealthStateEnum::Healthy, 80)).is_empty());
    assert_eq!(news(&world.state, report(TargetHealthStateEnum::Unhealthy, 80)).len(), 1);

    let delay = json!([{ "Key": "deregistration_delay.timeout_seconds", "Value": "5" }]);
    done(&mut world, "ModifyTargetGroupAttributes", json!({ "TargetGroupArn": group, "Attributes": delay }));
    done(&mut world, "DeregisterTargets", named.clone());
    world.apply(checked(&report(TargetHealthStateEnum::Unhealthy, 80)));
    let draining = said("draining", "Target.DeregistrationInProgress");
    assert_eq!(health(&mut world, &group), draining);
    world.now += 4_999;
    assert_eq!(health(&mut world, &group), draining);
    // Nothing is written meanwhile: time alone ends it.
    world.now += 1;
    assert!(health(&mut world, &group).is_empty());
    let asked = done(&mut world, "DescribeTargetHealth", named.clone());
    assert_eq!(text(&asked, "/TargetHealthDescriptions/0/TargetHealth/Reason"), "Target.NotRegistered");
    done(&mut world, "RegisterTargets", named.clone());
    assert_eq!(health(&mut world, &group), said("initial", "Elb.InitialHealthChecking"), "it begins anew");

    done(&mut world, "DeleteListener", json!({ "ListenerArn": listener }));
    done(&mut world, "DeregisterTargets", named);
    assert!(health(&mut world, &group).is_empty(), "nothing led to it");
}

#[test]
fn targets_are_where_the_load_balancer_is() {
    let mut world = crate::world();
    // With the first leader comes the VPC.
    world.apply(Command::NewEpoch);
    let (owner, group) = (load_balancer(&mut world, "web"), target_group(&mut world, "web"));
    listener(&mut world, &owner, &group);
    // The VPC's own subnets: a has the first part, c the third, where this load balancer isn't.
    for (address, zone, state) in [("172.31.0.9", "eu-west-1a", "initial"), ("172.31.32.9", "eu-west-1c", "unused")] {
        let named = json!({ "TargetGroupArn": group, "Targets": [{ "Id": address }] });
        done(&mut world, "RegisterTargets", named.clone());
        let found = done(&mut world, "DescribeTargetHealth", named);
        let one = &found["TargetHealthDescriptions"][0];
        assert_eq!(
            (text(one, "/Target/AvailabilityZone"), text(one, "/TargetHealth/State")),
            (zone.into(), state.into())
        );
    }
    let named = json!({ "TargetGroupArn": group, "Targets": [{ "Id": "172.31.0.9", "AvailabilityZone": "all" }] });
    let refused = ask(&mut world, "RegisterTargets", &named).unwrap_err();
    assert_eq!(
        refused,
        "ValidationError: The IP address '172.31.0.9' is within the VPC, and cannot have its Availability Zone overridden to \
         'all' from 'eu-west-1a'"
    );
}

/// The load balancers and the target groups of a table, by ARN.
fn parts(table: Table) -> BTreeMap<String, String> {
    let balancers = table
        .load_balancers
        .iter()
        .map(|one| (one.load_balancer.as_ref().unwrap().load_balancer_arn(), format!("{one:?}")));
    let groups = table
        .target_groups
        .iter()
        .map(|one| (one.target_group.as_ref().unwrap().target_group_arn(), format!("{one:?}")));
    balancers.chain(groups).map(|(arn, part)| (arn.to_owned(), part)).collect()
}

#[test]
fn changes_keep_a_copy_of_the_table_exact_and_have_only_what_is_affected() {
    use drydock_world::elb::{balancer, create, start, tell, with_instance};
    let w = &mut with_instance(crate::world());
    let (owner, other) = (load_balancer(w, "web"), load_balancer(w, "other"));
    let [web, api, idle] = ["web", "api", "idle"].map(|name| target_group(w, name));
    let (mut copy, mut earlier) = (parts(table(&w.state)), w.state.clone());
    // Returns the ARNs that an edge hears of.
    let mut sent = |w: &World| {
        let change = changes(&std::mem::replace(&mut earlier, w.state.clone()), &w.state).unwrap_or_default();
        let mut arns: BTreeSet<String> = change.removed.iter().cloned().collect();
        copy.retain(|arn, _| !arns.contains(arn));
        arns.extend(parts(change.clone()).into_keys());
        copy.extend(parts(change));
        assert_eq!(copy, parts(table(&w.state)));
        arns
    };
    let only = |arns: &[&String]| arns.iter().map(|arn| (*arn).clone()).collect::<BTreeSet<_>>();
    let first = listener(w, &owner, &web);
    assert_eq!(sent(w), only(&[&owner, &web]));
    let by_path = rule(w, &first, 1, &api);
    assert_eq!(sent(w), only(&[&owner, &api]));
    create(w, "web", json!({ "loadBalancers": [balancer(&web)] })).unwrap();
    let task = start(w, "web");
    sent(w);
    tell(w, task, &web, TargetHealthStateEnum::Healthy, "");
    assert_eq!(sent(w), only(&[&web]));
    let machine = json!({ "name": "drydock.machine", "value": "10.0.0.2", "targetType": "container-instance", "targetId": w.instance("i").to_string() });
    drydock_world::done(w, "ecs:PutAttributes", json!({ "attributes": [machine] }));
    assert_eq!(sent(w), only(&[&web]));
    let target = json!([{ "Id": "10.1.2.3", "Port": 8080, "AvailabilityZone": "all" }]);
    for group in [&api, &idle] {
        done(w, "RegisterTargets", json!({ "TargetGroupArn": group, "Targets": target }));
    }
    done(w, "AddTags", json!({ "ResourceArns": [other], "Tags": [{ "Key": "a" }] }));
    assert_eq!(sent(w), only(&[&api]));
    done(w, "SetSubnets", json!({ "LoadBalancerArn": owner, "Subnets": ["subnet-2", "subnet-3"] }));
    assert_eq!(sent(w), only(&[&owner, &web, &api]));
    drydock_world::done(w, "ecs:StopTask", json!({ "task": task.to_string() }));
    assert_eq!(sent(w), only(&[&web]));
    done(w, "DeleteRule", json!({ "RuleArn": by_path }));
    assert_eq!(sent(w), only(&[&owner, &api]));
    done(w, "DeleteLoadBalancer", json!({ "LoadBalancerArn": other }));
    assert_eq!(sent(w), only(&[&other]));
}
