//! For whom automation calls, which roles a request passes, and the conditions that policies put on both.

use drydock_access::denials::Automation;
use drydock_access::{Change, Trust};
use drydock_iam::read_role;
use drydock_kit::authorization::Permission;
use drydock_kit::{Actor, SCHEMA_KEPT_DATA, SCHEMA_STRICTER};
use drydock_leader::timers::{Timers, Turn};
use drydock_policy::{Context, Decision};
use drydock_world::{World, done, scope};
use serde_json::{Value, json};

use super::{ROLE, machine, put_event, rule, start};
use crate::callers::arn;

fn enforce(world: &mut World) {
    world
        .apply(drydock_access::command(Change::Update(Trust { task_roles: "enforce".to_owned(), ..Trust::default() })));
}

/// Plays a leader that refuses every call that a role limits. Returns the actors of those calls.
fn refuse_all(world: &mut World) -> Vec<Actor> {
    let mut actors = Vec::new();
    while let Turn::Call(due) = Timers::default().next(&world.state, world.now, None) {
        let limited = due.actor.clone().filter(|actor| actor.limiting_role().is_some());
        let refusal = due.command(Err(drydock_access::denied("refused").into()));
        world.apply(if limited.is_some() { refusal } else { world.command_for(&due) });
        actors.extend(limited);
    }
    actors
}

fn with_queue() -> World {
    let mut world = crate::world();
    done(&mut world, "sqs:CreateQueue", json!({ "QueueName": "q" }));
    world
}

fn messages(world: &mut World) -> usize {
    done(world, "sqs:ReceiveMessage", json!({ "QueueUrl": "q", "MaxNumberOfMessages": 10 }))["Messages"]
        .as_array()
        .map_or(0, Vec::len)
}

#[test]
fn a_delivery_waits_for_the_leader_only_if_its_permission_is_enforced() {
    let world = &mut with_queue();
    rule(world, &["shop"], json!({ "Arn": arn("sqs", "q"), "RoleArn": ROLE }));
    (0..3).for_each(|_| put_event(world, ""));
    assert_eq!(messages(world), 3);
    assert_eq!(refuse_all(world), []);
    world.now += 1_000;
    let permissions: Vec<_> = refuse_all(world).into_iter().map(|actor| actor.permission).collect();
    assert_eq!(permissions, [Some(("sqs:SendMessage".to_owned(), arn("sqs", "q")))]);

    enforce(world);
    put_event(world, "");
    assert_eq!(refuse_all(world)[0].source, arn("events", "rule/echo"));
    assert_eq!(messages(world), 0);
    put_event(world, "");
    world.run_timers();
    assert_eq!(messages(world), 1);
}

#[test]
fn another_bus_gets_an_event_only_with_permission() {
    let world = &mut with_queue();
    enforce(world);
    done(world, "events:CreateEventBus", json!({ "Name": "other" }));
    done(
        world,
        "events:PutRule",
        json!({ "Name": "all", "EventBusName": "other", "EventPattern": r#"{"source":["shop"]}"# }),
    );
    done(
        world,
        "events:PutTargets",
        json!({ "Rule": "all", "EventBusName": "other", "Targets": [{ "Id": "q", "Arn": arn("sqs", "q") }] }),
    );
    rule(world, &["shop"], json!({ "Arn": arn("events", "event-bus/other"), "RoleArn": ROLE }));
    put_event(world, "");
    assert_eq!(
        refuse_all(world)[0].permission,
        Some(("events:PutEvents".to_owned(), arn("events", "event-bus/other")))
    );
    assert_eq!(messages(world), 0);
    put_event(world, "");
    world.run_timers();
    assert_eq!(messages(world), 1);
}

#[test]
fn a_schedules_dead_letter_needs_permission_too() {
    let world = &mut with_queue();
    enforce(world);
    let target =
        json!({ "Arn": arn("sqs", "absent"), "RoleArn": ROLE, "DeadLetterConfig": { "Arn": arn("sqs", "q") } });
    let schedule = json!({ "Name": "s", "ScheduleExpression": "rate(1 minute)", "FlexibleTimeWindow": { "Mode": "OFF" }, "Target": target });
    done(world, "scheduler:CreateSchedule", schedule);
    assert_eq!(refuse_all(world).len(), 2);
    assert_eq!(messages(world), 0);
    world.now += 60_000;
    world.run_timers();
    assert_eq!(messages(world), 1);
}

#[test]
fn automation_of_an_earlier_release_is_exempt_until_it_is_changed() {
    let world = &mut crate::world().at_schema(SCHEMA_STRICTER);
    let state = json!({ "Type": "Task", "Resource": "arn:aws:states:::sqs:sendMessage", "End": true });
    let machine = machine(world, "m", json!({ "A": state }));
    world.schema = SCHEMA_KEPT_DATA;
    let is_exempt = |world: &mut World| {
        start(world, &machine, json!({}));
        let actor = refuse_all(world).remove(0);
        let automation = Automation::of(&actor).unwrap();
        assert_eq!(Automation::parse(&automation.subject()), Some(Automation { role: ROLE, ..automation }));
        automation.is_exempt(&world.state)
    };
    done(world, "stepfunctions:TagResource", json!({ "resourceArn": machine, "tags": [{ "key": "a", "value": "b" }] }));
    assert!(is_exempt(world));
    done(world, "stepfunctions:UpdateStateMachine", json!({ "stateMachineArn": machine, "roleArn": ROLE }));
    assert!(!is_exempt(world));
}

#[test]
fn the_roles_that_a_request_passes_are_found() {
    let world = &mut crate::world();
    let mut definition = drydock_world::definition("job", 128, 128);
    definition.task_role_arn = Some(ROLE.to_owned());
    world.call(&definition).unwrap();
    for (operation, request, expected) in [
        ("scheduler:CreateSchedule", json!({ "Target": { "RoleArn": ROLE } }), "app scheduler"),
        ("events:PutTargets", json!({ "Targets": [{ "RoleArn": "" }, { "RoleArn": ROLE }] }), "app events"),
        ("cloudformation:CreateChangeSet", json!({ "RoleARN": ROLE }), "app cloudformation"),
        ("stepfunctions:CreateStateMachine", json!({ "roleArn": ROLE }), "app states"),
        ("codebuild:StartBuild", json!({ "serviceRoleOverride": "builder" }), "builder codebuild"),
        ("lambda:CreateFunction", json!({ "Role": ROLE, "Tags": { "Role": "web" } }), "app lambda"),
        ("ecs:RunTask", json!({ "taskDefinition": "job" }), "app ecs-tasks"),
        ("ecs:RunTask", json!({ "taskDefinition": "job", "overrides": { "taskRoleArn": "other" } }), "other ecs-tasks"),
        ("ecs:CreateService", json!({ "role": "scheduler" }), "scheduler ecs"),
        ("ecs:DeregisterTaskDefinition", json!({ "taskDefinition": "job" }), ""),
        ("sts:AssumeRole", json!({ "RoleArn": ROLE }), ""),
    ] {
        let (service, operation) = operation.split_once(':').unwrap();
        let permissions = Permission::dependent(&world.state, &scope(), service, operation, &request);
        let found: Vec<_> = permissions
            .iter()
            .map(|one| format!("{} {}", one.resources[0], one.certain_keys["iam:passedtoservice"]))
            .collect();
        assert_eq!(
            found.concat().replace("arn:aws:iam::123456789012:role/", "").replace(".amazonaws.com", ""),
            expected,
            "{operation}"
        );
    }
}

fn with_role() -> World {
    let mut world = crate::world();
    let trust = json!({ "Statement": { "Effect": "Allow", "Principal": "*", "Action": "sts:AssumeRole" } }).to_string();
    done(
        &mut world,
        "iam:CreateRole",
        json!({ "RoleName": "app", "Path": "/team/", "AssumeRolePolicyDocument": trust }),
    );
    world
}

fn allows(world: &World, permission: &Permission) -> bool {
    let policies = read_role(&world.state, &scope(), "app").unwrap();
    let resource = Some(permission.resources[0].as_str()).filter(|resource| *resource != "*");
    policies.decide_alone(&permission.action, resource, &Context::from_record(&permission.certain_keys))
        == Decision::Allowed
}

#[test]
fn the_conditions_of_the_usual_policies_for_running_tasks_are_evaluated() {
    let world = &mut with_role();
    let run = Permission::of(
        &world.state,
        &scope(),
        "ecs",
        "RunTask",
        &json!({ "cluster": "shop", "taskDefinition": "job" }),
    );
    let own = arn("ecs", "cluster/shop");
    for (operator, cluster, is_allowed) in [
        ("ArnEquals", &*own, true),
        ("ArnLikeIfExists", "*/sh*", true),
        ("ArnNotLike", "*/sh*", false),
        ("ArnNotEquals", "*/other", true),
        ("StringEquals", "*/shop", false),
        ("StringEquals", &own, true),
        ("StringNotEquals", "other", true),
        ("StringNotEquals", "${aws:userid}", false),
        ("Null", "false", true),
    ] {
        let statement = json!({ "Effect": "Allow", "Action": "ecs:*", "Resource": "*", "Condition": { operator: { "ecs:Cluster": cluster } } });
        let document = json!({ "Version": "2012-10-17", "Statement": statement }).to_string();
        done(world, "iam:PutRolePolicy", json!({ "RoleName": "app", "PolicyName": "run", "PolicyDocument": document }));
        assert_eq!(allows(world, &run), is_allowed, "{operator} {cluster}");
    }
    let policy = "arn:aws:iam::aws:policy/service-role/AmazonEC2ContainerServiceEventsRole";
    done(world, "iam:AttachRolePolicy", json!({ "RoleName": "app", "PolicyArn": policy }));
    let passes = |service, request: Value| {
        allows(world, &Permission::dependent(&world.state, &scope(), service, "Any", &request)[0])
    };
    assert!(passes("ecs", json!({ "taskRoleArn": ROLE })));
    assert!(!passes("lambda", json!({ "Role": ROLE })));
}

#[test]
fn the_requests_that_set_up_automation_name_their_resources() {
    let world = with_role();
    for (operation, request, ending) in [
        ("iam:PutRolePolicy", json!({ "RoleName": "app", "PolicyName": "p" }), "iam::123456789012:role/team/app"),
        ("iam:CreatePolicy", json!({ "PolicyName": "p", "Path": "/a/" }), ":policy/a/p"),
        ("events:PutEvents", json!({ "Entries": [{ "EventBusName": "own/default" }] }), ":event-bus/default"),
        ("events:PutRule", json!({ "Name": "r" }), ":rule/r"),
        ("events:PutTargets", json!({ "Rule": "own/r", "EventBusName": arn("events", "event-bus/b") }), ":rule/b/r"),
        ("events:CreateEventBus", json!({ "Name": "b" }), ":event-bus/b"),
        ("scheduler:CreateSchedule", json!({ "Name": "s" }), ":schedule/default/s"),
        ("scheduler:DeleteScheduleGroup", json!({ "Name": "g" }), ":schedule-group/g"),
        ("stepfunctions:CreateStateMachine", json!({ "name": "m" }), ":stateMachine:m"),
        ("rds:StopDBInstance", json!({ "DBInstanceIdentifier": "shop" }), ":db:shop"),
        ("cloudwatch:DeleteAlarms", json!({ "AlarmNames": ["a"] }), ":cloudwatch:eu-west-1:123456789012:alarm:a"),
    ] {
        let (service, operation) = operation.split_once(':').unwrap();
        let resources = Permission::of(&world.state, &scope(), service, operation, &request).resources;
        assert!(resources.len() == 1 && resources[0].ends_with(ending), "{resources:?}");
    }
}

#[test]
fn a_role_or_a_task_definition_that_is_only_named_is_checked_by_its_own_arn() {
    let world = &mut with_role();
    for (service, operation, field) in
        [("stepfunctions", "CreateStateMachine", "roleArn"), ("iam", "AddRoleToInstanceProfile", "RoleName")]
    {
        let passed = Permission::dependent(&world.state, &scope(), service, operation, &json!({ field: "app" }));
        assert_eq!(passed[0].resources, ["arn:aws:iam::123456789012:role/team/app"]);
    }
    world.call(&drydock_world::definition("job", 128, 128)).unwrap();
    let run = Permission::of(&world.state, &scope(), "ecs", "RunTask", &json!({ "taskDefinition": "job" }));
    assert_eq!(run.resources, [arn("ecs", "task-definition/job:1")]);
}

#[test]
fn policies_are_asked_for_the_actions_that_iam_has() {
    for (operation, action) in [
        ("s3:PutPublicAccessBlock", "s3:PutBucketPublicAccessBlock"),
        ("s3:DeleteBucketEncryption", "s3:PutEncryptionConfiguration"),
        ("s3:DeleteBucketPolicy", "s3:DeleteBucketPolicy"),
        ("apigatewayv2:ImportApi", "apigateway:PUT"),
        ("apigatewayv2:CreateApi", "apigateway:POST"),
        ("apigateway:UpdateStage", "apigateway:PATCH"),
    ] {
        let (package, name) = operation.split_once(':').unwrap();
        assert_eq!(
            Permission::of(&crate::world().state, &scope(), package, name, &json!({})).action_in_policies(),
            action
        );
    }
}

#[test]
fn a_burst_of_deliveries_can_wait_for_permission() {
    let world = &mut with_queue();
    enforce(world);
    rule(world, &["shop"], json!({ "Arn": arn("sqs", "q"), "RoleArn": ROLE }));
    let entries = vec![json!({ "Source": "shop", "DetailType": "order", "Detail": "{}" }); 10];
    (0..101).for_each(|_| drop(done(world, "events:PutEvents", json!({ "Entries": entries }))));
    assert_eq!(super::problems(world), "");
    rule(world, &["shop"], json!({ "Arn": arn("states", "stateMachine:m"), "RoleArn": ROLE }));
    put_event(world, "");
    assert!(
        super::problems(world).contains("rule echo of the bus default in eu-west-1 had too many invocations waiting")
    );
}
