//! Tokens, members, roles and the permissions of requests.
#![allow(clippy::unwrap_used, reason = "tests")]

mod outside;
mod rights;

use drydock_access::permissions::Permission;
use drydock_access::{Admit, Change, NewToken, Trust, command, members, roles, tokens};
use drydock_proto::control::{CreateTokenRequest, User};
use drydock_state::Command;
use drydock_world::{World, scope};
use serde_json::{Value, json};

const DAY_MS: u64 = 86_400_000;

/// The refusal's message, or an empty text.
fn change(world: &mut World, change: Change) -> String {
    world.apply(command(change)).refused().map(|error| error.message.clone()).unwrap_or_default()
}

fn closed(role: &str, uses: u32, name: &str) -> World {
    let mut world = World::with(&[&drydock_access::SERVICE]);
    let request = Some(CreateTokenRequest { role: role.into(), uses, valid_seconds: 60, name: name.into() });
    assert_eq!(change(&mut world, Change::Update(Trust { seed: vec![1], required: true, ..Trust::default() })), "");
    assert_eq!(change(&mut world, Change::CreateToken(NewToken { digest: "token".into(), request })), "");
    world
}

fn admit(world: &mut World, role: &str, id: &str, token: &str) -> String {
    change(
        world,
        Change::Admit(Admit {
            role: role.into(),
            id: id.into(),
            name: id.into(),
            token_digest: token.into(),
            ..Admit::default()
        }),
    )
}

#[test]
fn a_retry_costs_no_use_of_a_token() {
    for role in ["controller", "edge"] {
        let world = &mut closed(role, 2, "");
        for id in ["a", "a", "b", "a"] {
            assert_eq!(admit(world, role, id, "token"), "");
        }
        assert!(admit(world, role, "c", "token").contains("already been used"));
        assert_eq!(tokens::list(&world.state, world.now), []);
    }
}

#[test]
fn a_token_is_for_one_role_one_name_and_a_limited_time() {
    let world = &mut closed("edge", 1, "a");
    assert!(admit(world, "controller", "a", "token").contains("another role"));
    assert!(admit(world, "edge", "b", "token").contains("or name"));
    assert!(admit(world, "edge", "a", "").contains("needs a join token"));
    world.now += 60_000;
    assert!(admit(world, "edge", "a", "token").contains("expired"));
}

#[test]
fn a_member_returns_within_a_year_unless_it_was_revoked() {
    let world = &mut closed("edge", 5, "");
    assert_eq!(["a", "b", "c"].map(|id| admit(world, "edge", id, "token")), [""; 3]);
    assert_eq!(change(world, Change::Revoke("c".into())), "");
    assert!(["", "token"].iter().all(|token| !admit(world, "edge", "c", token).is_empty()));
    world.now += (90 + 364) * DAY_MS;
    assert_eq!(admit(world, "edge", "a", ""), "");
    world.now += 2 * DAY_MS;
    assert!(admit(world, "edge", "b", "").contains("over a year"));
}

#[test]
fn a_controller_that_never_joined_is_listed_until_it_is_revoked() {
    let world = &mut closed("controller", 1, "");
    admit(world, "controller", "7", "token");
    assert!(!admit(world, "controller", "7", "").is_empty());
    assert_eq!(members::list(&world.state)[0].id, "7");
    assert_eq!(change(world, Change::Revoke("7".into())), "");
    assert!(members::list(&world.state).is_empty() && admit(world, "controller", "7", "token").contains("revoked"));
}

#[test]
fn nothing_opens_a_closed_cluster_or_replaces_its_authority() {
    let world = &mut closed("edge", 1, "");
    admit(world, "edge", "a", "token");
    let before = Trust::of(&world.state);
    change(world, Change::Update(Trust { seed: vec![2], ..Trust::default() }));
    world.apply(Command::Reset);
    let state = world.reimported();
    assert_eq!((Trust::of(&state), members::list(&state).len(), state.digest()), (before, 1, world.state.digest()));
}

fn permission(operation: &str, request: &Value) -> Permission {
    let (service, operation) = operation.split_once(':').unwrap();
    Permission::of(&World::with(&[]).state, &scope(), service, operation, request)
}

#[test]
fn requests_need_the_actions_and_resources_that_aws_documents() {
    let cases = [
        ("sqs:SendMessageBatch", json!({ "QueueUrl": "http://host/1/jobs" }), "sqs:SendMessage jobs"),
        ("sqs:ListQueues", json!({ "QueueName": "jobs" }), "sqs:ListQueues *"),
        ("cloudformation:CreateStack", json!({ "StackName": "web" }), "cloudformation:CreateStack stack/web/*"),
        (
            "cloudformation:DeleteStack",
            json!({ "StackName": "arn:aws:cloudformation:eu-west-1:000000000000:stack/web/1" }),
            "cloudformation:DeleteStack stack/web/*",
        ),
        (
            "cloudformation:ExecuteChangeSet",
            json!({ "StackName": "web", "ChangeSetName": "arn:aws:cloudformation:eu-west-1:000000000000:changeSet/c/1" }),
            "cloudformation:ExecuteChangeSet *",
        ),
        ("s3:ListObjectsV2", json!({ "Bucket": "b" }), "s3:ListBucket b"),
        (
            "s3:DeleteObjects",
            json!({ "Bucket": "b", "Delete": { "Objects": [{ "Key": "x" }, { "Key": "y" }] } }),
            "s3:DeleteObject b/x b/y",
        ),
        (
            "ssm:GetParameters",
            json!({ "Names": ["/app/key:3", "plain"] }),
            "ssm:GetParameters parameter/app/key parameter/plain",
        ),
        (
            "logs:PutLogEvents",
            json!({ "logGroupName": "/g", "logStreamName": "s" }),
            "logs:PutLogEvents log-group:/g:log-stream:s",
        ),
        (
            "events:PutEvents",
            json!({ "Entries": [{}, { "EventBusName": "b" }] }),
            "events:PutEvents event-bus/default event-bus/b",
        ),
        ("ecs:ListTasks", json!({ "serviceName": "web" }), "ecs:ListTasks *"),
        ("ecs:DeleteCluster", json!({ "cluster": "a" }), "ecs:DeleteCluster cluster/a"),
        ("ecs:RunTask", json!({ "taskDefinition": "web" }), "ecs:RunTask task-definition/web:*"),
        ("ecs:RunTask", json!({ "taskDefinition": "web:2" }), "ecs:RunTask task-definition/web:2"),
        ("lambda:Invoke", json!({ "FunctionName": "f", "Qualifier": "1" }), "lambda:InvokeFunction function:f:1"),
        ("s3:HeadObject", json!({ "Bucket": "b", "Key": "k" }), "s3:GetObject b/k"),
        ("s3:UploadPart", json!({ "Bucket": "b", "Key": "k" }), "s3:PutObject b/k"),
        ("s3:ListBuckets", json!({}), "s3:ListAllMyBuckets *"),
        ("sns:CreateTopic", json!({ "Name": "t" }), "sns:CreateTopic t"),
        ("states:CreateStateMachine", json!({ "name": "m" }), "states:CreateStateMachine stateMachine:m"),
        ("states:CreateActivity", json!({ "name": "a" }), "states:CreateActivity activity:a"),
        ("codebuild:StopBuild", json!({ "id": "app:1" }), "codebuild:StopBuild project/app"),
        ("dynamodb:GetItem", json!({ "TableName": "t" }), "dynamodb:GetItem table/t"),
        ("ecr:PutImage", json!({ "repositoryName": "r" }), "ecr:PutImage repository/r"),
        ("secretsmanager:CreateSecret", json!({ "Name": "s" }), "secretsmanager:CreateSecret secret:s-??????"),
        ("events:PutRule", json!({ "Name": "r", "EventBusName": "b" }), "events:PutRule rule/b/r"),
        ("events:PutTargets", json!({ "Rule": "r" }), "events:PutTargets rule/r"),
        ("events:CreateEventBus", json!({ "Name": "b" }), "events:CreateEventBus event-bus/b"),
        ("scheduler:GetSchedule", json!({ "Name": "s" }), "scheduler:GetSchedule schedule/default/s"),
        ("scheduler:GetScheduleGroup", json!({ "Name": "g" }), "scheduler:GetScheduleGroup schedule-group/g"),
        ("iam:PutRolePolicy", json!({ "RoleName": "r", "PolicyName": "p" }), "iam:PutRolePolicy role/r"),
        ("rds:StopDBInstance", json!({ "DBInstanceIdentifier": "d" }), "rds:StopDBInstance db:d"),
        ("monitoring:DeleteAlarms", json!({ "AlarmNames": ["a"] }), "cloudwatch:DeleteAlarms alarm:a"),
        ("monitoring:PutMetricData", json!({}), "cloudwatch:PutMetricData *"),
        ("ecs:UpdateService", json!({ "service": "web" }), "ecs:UpdateService service/default/web"),
    ];
    for (operation, request, expected) in cases {
        let Permission { action, resources, .. } = permission(operation, &request);
        let paths: Vec<&str> = resources.iter().map(|arn| arn.splitn(6, ':').last().unwrap()).collect();
        assert_eq!(format!("{action} {}", paths.join(" ")), expected);
    }
}

#[test]
fn a_deployer_changes_only_its_own_clusters() {
    let user = User { role: "deployer".into(), clusters: vec!["test".into()], may_exec: true, ..User::default() };
    let foreign = "arn:aws:ecs:us-east-1:000000000000:service/live/test";
    let cases = [
        ("ecs:UpdateService", json!({ "cluster": "test", "service": "web" }), true),
        ("ecs:UpdateService", json!({ "service": "test" }), false),
        ("ecs:UpdateService", json!({ "cluster": "test", "service": foreign }), false),
        ("ecs:TagResource", json!({ "resourceArn": foreign }), false),
        ("ecs:TagResource", json!({ "resourceArn": foreign.replace("/live", "") }), false),
        ("ecs:RunTask", json!({ "cluster": "test", "taskDefinition": "web" }), true),
        ("ecs:RunTask", json!({ "cluster": "live", "taskDefinition": "web" }), false),
        ("ecs:ExecuteCommand", json!({ "cluster": "test", "task": "1" }), true),
        ("ecs:ExecuteCommand", json!({ "cluster": "live", "task": "1" }), false),
        ("ssm:StartSession", json!({ "Target": "ecs:test_1_2" }), true),
        ("ssm:StartSession", json!({ "Target": "ecs:test_live_1_2" }), false),
        ("ssm:StartSession", json!({ "Target": format!("ecs:test_{foreign}_2") }), false),
        ("logs:StartQuery", json!({ "logGroupName": "web" }), true),
        ("ecs:RegisterTaskDefinition", json!({ "family": "web" }), true),
        ("ecs:ListTasks", json!({ "cluster": "live" }), true),
        ("codedeploy:CreateDeployment", json!({}), false),
    ];
    for (operation, request, is_allowed) in cases {
        assert_eq!(
            roles::objection(&user, &permission(operation, &request)).is_none(),
            is_allowed,
            "{operation} {request}"
        );
    }
}
