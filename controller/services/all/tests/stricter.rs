//! Writes that behave as on AWS since schema 6. An entry of schema 5 keeps the effect that it has in release 0.2.0.

use drydock_model::status::ServiceDeploymentStatus;
use drydock_state::command::{SCHEMA_CALLS, SCHEMA_STRICTER};
use drydock_state::plan::{Change, Plan, SetDeployment};
use drydock_state::row::{RollbackRow, RolloutState};
use drydock_state::{Command, Outcome};
use drydock_world::World;
use drydock_world::elb::{ask, balancer, create, done, listener, load_balancer, target_group, text, with_instance};
use serde_json::{Value, from_value, json};

/// Whether a write is accepted in entries of schema 5, and in entries of schema 6.
fn accepted(write: impl Fn(&mut World) -> bool) -> [bool; 2] {
    [SCHEMA_CALLS, SCHEMA_STRICTER].map(|schema| write(&mut with_instance(crate::world().at_schema(schema))))
}

fn applies(world: &mut World, command: Command) -> bool {
    !matches!(world.apply(command), Outcome::Refused(_))
}

fn update(world: &mut World, request: Value) -> bool {
    applies(world, Command::UpdateService(Box::new(from_value(request).unwrap())))
}

#[test]
fn a_service_can_be_created_twice_in_the_same_moment() {
    let twice =
        |world: &mut World| create(world, "web", json!({})).and_then(|()| create(world, "web", json!({}))).is_ok();
    assert_eq!(accepted(twice), [false, true]);
}

#[test]
fn a_service_can_be_scaled_after_the_rollback_of_its_first_blue_green_deployment() {
    let scale = |world: &mut World| {
        let (owner, blue, green) =
            (load_balancer(world, "web"), target_group(world, "blue"), target_group(world, "green"));
        let port = listener(world, &owner, &blue);
        drydock_world::elb::rule(world, &port, 1, &green);
        let default = text(&done(world, "DescribeRules", json!({ "ListenerArn": port })), "/Rules/1/RuleArn");
        create(world, "web", json!({ "loadBalancers": [balancer(&blue)] })).unwrap();
        let set = |world: &mut World, change: &dyn Fn(&mut SetDeployment)| {
            let service = world.state.service(world.service("web")).unwrap().clone();
            let row = world.state.deployment(service.current_key()).unwrap();
            let mut set = SetDeployment::new(row.key, row.version);
            change(&mut set);
            let planned = world.apply(Command::Plan(Plan { changes: vec![Change::SetDeployment(Box::new(set))] }));
            assert!(matches!(&planned, Outcome::Planned { dropped, .. } if dropped.is_empty()), "{planned:?}");
        };
        set(world, &|set| set.status = Some(ServiceDeploymentStatus::InProgress));
        set(world, &|set| {
            (set.status, set.rollout_state) =
                (Some(ServiceDeploymentStatus::Successful), Some(RolloutState::Completed));
        });
        let mut both = balancer(&blue);
        both["advancedConfiguration"] = json!({ "alternateTargetGroupArn": green, "productionListenerRule": default });
        let strategy = json!({ "strategy": "BLUE_GREEN" });
        assert!(update(
            world,
            json!({ "service": "web", "loadBalancers": [both], "deploymentConfiguration": strategy })
        ));
        set(world, &|set| set.status = Some(ServiceDeploymentStatus::InProgress));
        let first = world.state.deployments(world.service("web")).next().unwrap().clone();
        let (to_deployment, to_revision) = (first.key.number, first.target_revision);
        let rollback = RollbackRow { reason: "asked for".into(), started_at: world.now, to_deployment, to_revision };
        set(world, &|set| set.rollback = Some(rollback.clone()));
        let service = world.state.service(world.service("web")).unwrap();
        assert!(service.document.load_balancers[0].advanced_configuration.is_none(), "the rollback restores them");
        assert!(
            !update(world, json!({ "service": "web", "forceNewDeployment": true })),
            "a deployment needs both groups"
        );
        update(world, json!({ "service": "web", "desiredCount": 0 }))
    };
    assert_eq!(accepted(scale), [false, true]);
}

#[test]
fn a_dynamic_host_port_needs_health_checks_on_the_traffic_port() {
    for (port, expected) in [("8080", [true, false]), ("traffic-port", [true, true])] {
        let create = |world: &mut World| {
            let group =
                json!({ "Name": "ports", "Protocol": "HTTP", "Port": 80, "VpcId": "vpc-1", "HealthCheckPort": port });
            let group = text(&done(world, "CreateTargetGroup", group), "/TargetGroups/0/TargetGroupArn");
            let owner = load_balancer(world, "web");
            listener(world, &owner, &group);
            let service =
                json!({ "loadBalancers": [balancer(&group)], "taskDefinition": "old", "networkConfiguration": null });
            let created = create(world, "web", service);
            assert!(created.as_ref().err().is_none_or(|why| why.contains("configured to use a dynamic host port")));
            created.is_ok()
        };
        assert_eq!(accepted(create), expected, "{port}");
    }
}

#[test]
fn a_redirect_to_the_listener_itself_is_refused() {
    for (port, expected) in [("80", [true, false]), ("81", [true, true])] {
        let create = |world: &mut World| {
            let redirect = json!({ "Type": "redirect", "RedirectConfig": { "Port": port, "StatusCode": "HTTP_301" } });
            let owner = load_balancer(world, "web");
            let request =
                json!({ "LoadBalancerArn": owner, "Protocol": "HTTP", "Port": 80, "DefaultActions": [redirect] });
            ask(world, "CreateListener", &request).is_ok()
        };
        assert_eq!(accepted(create), expected, "{port}");
    }
}

#[test]
fn a_cluster_names_each_capacity_provider_once() {
    let request = json!({ "cluster": "default", "capacityProviders": ["FARGATE", "FARGATE"], "defaultCapacityProviderStrategy": [] });
    let put =
        |world: &mut World| applies(world, Command::PutClusterCapacityProviders(from_value(request.clone()).unwrap()));
    assert_eq!(accepted(put), [true, false]);
}

#[test]
fn a_variable_without_a_value_is_dropped_and_a_task_s_volume_may_be_provisioned() {
    let register = |world: &mut World, environment: Value, volume: Value| {
        let container = json!({ "name": "app", "image": "app", "memory": 8, "environment": environment });
        let volumes = json!([{ "name": "data", "dockerVolumeConfiguration": volume }]);
        let request = json!({ "family": "app", "containerDefinitions": [container], "volumes": volumes });
        world.apply(Command::RegisterTaskDefinition(Box::new(from_value(request).unwrap())))
    };
    let has_only_b = |world: &mut World| {
        let outcome = register(world, json!([{ "name": "A" }, { "name": "B", "value": "" }]), json!({}));
        let Outcome::Definition(row, ..) = outcome else { panic!("{outcome:?}") };
        row.document.container_definitions[0].environment.iter().map(|one| one.name()).eq(["B"])
    };
    assert_eq!(accepted(has_only_b), [false, true]);
    for (autoprovision, expected) in [(true, [false, true]), (false, [false, false])] {
        let volume = json!({ "scope": "task", "autoprovision": autoprovision });
        assert_eq!(
            accepted(|world| matches!(register(world, json!([]), volume.clone()), Outcome::Definition(..))),
            expected
        );
    }
}

#[test]
fn the_circuit_breaker_can_watch_a_deployment_of_any_strategy() {
    let breaker = json!({ "enable": true, "rollback": true });
    for strategy in ["BLUE_GREEN", "LINEAR", "CANARY"] {
        let create = |world: &mut World| {
            let (owner, blue, green) =
                (load_balancer(world, "web"), target_group(world, "blue"), target_group(world, "green"));
            let port = listener(world, &owner, &blue);
            drydock_world::elb::rule(world, &port, 1, &green);
            let default = text(&done(world, "DescribeRules", json!({ "ListenerArn": port })), "/Rules/1/RuleArn");
            let mut both = balancer(&blue);
            both["advancedConfiguration"] =
                json!({ "alternateTargetGroupArn": green, "productionListenerRule": default });
            let configuration = json!({ "strategy": strategy, "deploymentCircuitBreaker": breaker });
            create(world, "web", json!({ "loadBalancers": [both], "deploymentConfiguration": configuration })).is_ok()
        };
        assert_eq!(accepted(create), [false, true], "{strategy}");
    }
    let switch = |world: &mut World| {
        create(world, "web", json!({ "deploymentConfiguration": { "deploymentCircuitBreaker": breaker } })).unwrap();
        update(world, json!({ "service": "web", "deploymentConfiguration": { "strategy": "BLUE_GREEN" } }))
    };
    assert_eq!(accepted(switch), [false, true]);
}

#[test]
fn an_agent_learns_how_to_create_the_root_of_an_access_point() {
    let w = &mut with_instance(crate::world().at_schema(SCHEMA_STRICTER));
    let system = drydock_world::done(w, "efs:CreateFileSystem", json!({ "CreationToken": "a" }))["FileSystemId"].take();
    let root = json!({ "Path": "/app", "CreationInfo": { "OwnerUid": 1000, "OwnerGid": 50, "Permissions": "0750" } });
    let point = json!({ "ClientToken": "a", "FileSystemId": system, "RootDirectory": root });
    let point = drydock_world::done(w, "efs:CreateAccessPoint", point)["AccessPointId"].take();
    let efs = json!({ "fileSystemId": system, "transitEncryption": "ENABLED", "authorizationConfig": { "accessPointId": point } });
    let definition = json!({ "family": "files", "volumes": [{ "name": "data", "efsVolumeConfiguration": efs }],
        "containerDefinitions": [{ "name": "app", "image": "app", "memory": 8 }] });
    assert!(applies(w, Command::RegisterTaskDefinition(Box::new(from_value(definition).unwrap()))));
    let instance = w.instance("i");
    w.run(from_value(json!({ "taskDefinition": "files" })).unwrap(), &[instance.id]);
    let task = drydock_state::query::agent::manifest(&w.state, instance).unwrap().tasks.remove(0);
    let creation = &task.access_point_creations["data"];
    assert_eq!(
        (&*task.access_point_roots["data"], creation.uid, creation.gid, creation.mode),
        ("/app", 1000, 50, 0o750)
    );
}

#[test]
fn the_launch_type_external_is_for_definitions_that_support_it() {
    let bridged = json!({ "launchType": "EXTERNAL", "taskDefinition": "old", "networkConfiguration": null });
    assert_eq!(accepted(|world| create(world, "web", bridged.clone()).is_ok()), [false, true]);
    assert_eq!(accepted(|world| create(world, "web", json!({ "launchType": "EXTERNAL" })).is_ok()), [false, false]);
    let run = |world: &mut World| {
        let request = from_value(json!({ "launchType": "EXTERNAL", "taskDefinition": "old" })).unwrap();
        let instance = world.instance("i").id;
        matches!(world.run(request, &[instance]), Outcome::Tasks(tasks, _) if tasks.len() == 1)
    };
    assert_eq!(accepted(run), [false, true]);
    let task_set = |world: &mut World| {
        let outside = json!({ "serviceName": "web", "deploymentController": { "type": "EXTERNAL" } });
        assert!(applies(world, Command::CreateService(Box::new(from_value(outside).unwrap()))));
        let set = json!({ "service": "web", "taskDefinition": "old", "launchType": "EXTERNAL" });
        applies(world, Command::CreateTaskSet(Box::new(from_value(set).unwrap())))
    };
    assert_eq!(accepted(task_set), [false, true]);
}

#[test]
fn targets_behind_weights_can_become_sticky_only_after_their_groups() {
    use drydock_world::elb;

    let world = &mut crate::world();
    let balancer = elb::load_balancer(world, "web");
    let groups = ["blue", "green"].map(|name| elb::target_group(world, name));
    let listener = elb::listener(world, &balancer, &groups[0]);
    let sticky =
        json!({ "TargetGroupArn": groups[0], "Attributes": [{ "Key": "stickiness.enabled", "Value": "true" }] });
    for are_groups_sticky in [false, true] {
        let forward = json!({
            "TargetGroups": [{ "TargetGroupArn": groups[0] }, { "TargetGroupArn": groups[1] }],
            "TargetGroupStickinessConfig": { "Enabled": are_groups_sticky, "DurationSeconds": 60 },
        });
        elb::done(
            world,
            "ModifyListener",
            json!({ "ListenerArn": listener, "DefaultActions": [{ "Type": "forward", "ForwardConfig": forward }] }),
        );
        assert_eq!(elb::ask(world, "ModifyTargetGroupAttributes", &sticky).is_ok(), are_groups_sticky);
    }
}
