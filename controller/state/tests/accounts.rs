//! Where requests on services do what they do on real accounts, and entries of the first release what they did there
//! (rule 2.3).
#![allow(clippy::unwrap_used)]

use drydock_model::status::ServiceDeploymentStatus;
use drydock_state::command::SCHEMA;
use drydock_state::plan::SetDeployment;
use drydock_state::row::{HookAction, HookRow, HookStage, HookStatus};
use drydock_state::{Change, Command, Plan};
use drydock_world::{World, definition, scope};
use serde::de::DeserializeOwned;

/// The last schema of the first release.
const FIRST: u32 = 3;

fn json<T: DeserializeOwned>(text: &str) -> T {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

fn world(schema: u32) -> World {
    let mut world = World::default().at_schema(schema);
    world.cluster("default");
    let strategy = r#"{"clusterName":"fargate","capacityProviders":["FARGATE"],
        "defaultCapacityProviderStrategy":[{"capacityProvider":"FARGATE","weight":1}]}"#;
    world.apply(Command::CreateCluster(Box::new(json(strategy))));
    world.apply(Command::RegisterTaskDefinition(Box::new(definition("web", 64, 64))));
    world
}

fn refused(world: &mut World, command: Command) -> Option<String> {
    world.apply(command).refused().map(ToString::to_string)
}

fn create(members: &str) -> Command {
    Command::CreateService(Box::new(json(&format!(r#"{{"serviceName":"web","taskDefinition":"web",{members}}}"#))))
}

// rule: 2.3/daemon-no-count, 2.3/blue-green-bake
#[test]
fn what_is_taken_depends_on_the_release_that_wrote_the_entry() {
    let daemon = r#""cluster":"fargate","schedulingStrategy":"DAEMON""#;
    let by_default = "InvalidParameterException: Specifying a capacity provider strategy is not supported when you create a \
                      service using the DAEMON scheduling strategy.";
    let bake =
        "InvalidParameterException: bakeTimeInMinutes must be specified when the deployment strategy is BLUE_GREEN.";
    let green = r#""desiredCount":1,"deploymentConfiguration":{"strategy":"BLUE_GREEN"}"#;
    for (members, first, now) in [
        (daemon.to_owned(), None, Some(by_default)),
        (format!(r#"{daemon},"launchType":"EC2""#), None, None),
        (r#""schedulingStrategy":"DAEMON""#.to_owned(), None, None),
        (green.to_owned(), Some(bake), None),
    ] {
        assert_eq!(refused(&mut world(FIRST), create(&members)).as_deref(), first, "{members}");
        assert_eq!(refused(&mut world(SCHEMA), create(&members)).as_deref(), now, "{members}");
    }
}

// rule: 2.5/assign-public-ip
#[test]
fn groups_weights_and_public_addresses_are_held_to_the_rules_of_their_entry() {
    let provider = |name: &str| {
        let group = r#""autoScalingGroupProvider":{"autoScalingGroupArn":"group"}"#;
        Command::CreateCapacityProvider(json(&format!(r#"{{"name":"{name}",{group}}}"#)))
    };
    let weightless = r#"{"clusterName":"weightless","capacityProviders":["FARGATE"],
        "defaultCapacityProviderStrategy":[{"capacityProvider":"FARGATE"}]}"#;
    let addressed =
        r#"{"family":"addressed","networkMode":"awsvpc","containerDefinitions":[{"name":"m","image":"i","memory":6}]}"#;
    let public = r#"{"serviceName":"public","taskDefinition":"addressed","desiredCount":0,"networkConfiguration":
        {"awsvpcConfiguration":{"subnets":["subnet-1"],"assignPublicIp":"ENABLED"}}}"#;
    for (schema, expected) in [
        (FIRST, [None, Some("There are no capacity providers"), None]),
        (SCHEMA, [Some("The specified Auto Scaling group ARN"), None, Some("Assign public IP is not supported")]),
    ] {
        let mut world = world(schema);
        assert_eq!(refused(&mut world, provider("one")), None);
        world.apply(Command::RegisterTaskDefinition(Box::new(json(addressed))));
        let commands = [
            provider("two"),
            Command::CreateCluster(Box::new(json(weightless))),
            Command::CreateService(Box::new(json(public))),
        ];
        for (command, expected) in commands.into_iter().zip(expected) {
            let found = refused(&mut world, command);
            assert_eq!(found.is_some(), expected.is_some(), "schema {schema}: {found:?}");
            assert!(found.unwrap_or_default().contains(expected.unwrap_or_default()), "schema {schema}: {expected:?}");
        }
    }
}

/// Tools that scale a service send its task definition along, which may have been deregistered since.
#[test]
fn a_service_keeps_a_revision_that_was_deregistered() {
    for (schema, taken) in [(FIRST, false), (SCHEMA, true)] {
        let mut world = world(schema);
        assert_eq!(refused(&mut world, create(r#""desiredCount":1"#)), None);
        world.apply(Command::RegisterTaskDefinition(Box::new(definition("web", 64, 64))));
        for revision in ["web:1", "web:2"] {
            world.apply(Command::DeregisterTaskDefinition(json(&format!(r#"{{"taskDefinition":"{revision}"}}"#))));
        }
        let update = |revision: &str| {
            let request = format!(r#"{{"service":"web","taskDefinition":"{revision}","desiredCount":2}}"#);
            Command::UpdateService(Box::new(json(&request)))
        };
        assert_eq!(refused(&mut world, update("web:1")).is_none(), taken, "schema {schema}");
        assert!(refused(&mut world, update("web:2")).is_some(), "another one must be ACTIVE");
    }
}

// rule: 2.3/deploys-not-tag-options
#[test]
fn tag_options_start_a_deployment_in_old_entries_alone() {
    for (schema, deployments) in [(FIRST, 3), (SCHEMA, 1)] {
        let mut world = world(schema);
        assert_eq!(refused(&mut world, create(r#""desiredCount":1"#)), None);
        for options in [r#""propagateTags":"SERVICE""#, r#""enableECSManagedTags":true"#] {
            let update = json(&format!(r#"{{"service":"web",{options}}}"#));
            assert_eq!(refused(&mut world, Command::UpdateService(Box::new(update))), None);
        }
        assert_eq!(world.state.deployments(world.service("web")).count(), deployments, "schema {schema}");
    }
}

// rule: 2.3/hook-told-on
#[test]
fn a_hook_that_was_acted_on_may_be_named_again() {
    let mut world = world(SCHEMA);
    refused(&mut world, create(r#""desiredCount":1,"deploymentConfiguration":{"strategy":"BLUE_GREEN"}"#));
    let service = world.service("web");
    let row = world.state.deployments(service).next().unwrap().clone();
    let hook = HookRow {
        id: 7,
        stage: HookStage::PreScaleUp,
        status: HookStatus::AwaitingAction,
        expires_at: world.now + 60_000,
        timeout_action: HookAction::Rollback,
        function: None,
    };
    let mut set = SetDeployment::new(row.key, row.version);
    set.status = Some(ServiceDeploymentStatus::InProgress);
    set.hooks = Some(vec![hook.clone()]);
    world.apply(Command::Plan(Plan { changes: vec![Change::SetDeployment(Box::new(set))] }));
    let scope = scope();
    let arn = |id: &str| {
        let (region, account) = (&scope.region, &scope.account);
        format!("arn:aws:ecs:{region}:{account}:service-deployment/default/web/{id}")
    };
    let there = arn(&row.id.to_string());
    let form = "InvalidParameterException: Invalid hookId: hookId must follow the format: ecs-{hookType}-{id}";
    let missing = "InvalidParameterException: The ServiceDeployment ARN is invalid.";
    let waits = "InvalidParameterException: The hookId isn't that of a hook with the status AWAITING_ACTION.";
    let ended = "InvalidParameterException: The service deployment is STOPPED and isn't paused.";
    let mut ask = |arn: &str, hook: &str, action: &str, expected: Option<&str>| {
        let request = format!(r#"{{"serviceDeploymentArn":"{arn}","hookId":"{hook}","action":"{action}"}}"#);
        let found = refused(&mut world, Command::ContinueServiceDeployment(json(&request)));
        assert_eq!(found.as_deref(), expected, "{request}");
        if hook == "ecs-pause-none" && expected == Some(waits) {
            let force = r#"{"service":"web","forceNewDeployment":true}"#;
            world.apply(Command::UpdateService(Box::new(json(force))));
        }
    };
    let id = hook.hook_id();
    ask(&arn("nothing"), &id, "CONTINUE", Some(missing));
    ask("web", "h", "CONTINUE", Some(missing));
    ask(&there, "h", "CONTINUE", Some(form));
    ask(&there, "ecs-pause-", "CONTINUE", Some(form));
    ask(&there, &id, "CONTINUE", None);
    ask(&there, &id, "CONTINUE", None);
    ask(&there, &id, "ROLLBACK", Some(waits));
    // Another deployment ends this one.
    ask(&there, "ecs-pause-none", "CONTINUE", Some(waits));
    ask(&there, &id, "CONTINUE", None);
    ask(&there, "ecs-pause-none", "CONTINUE", Some(ended));
}
