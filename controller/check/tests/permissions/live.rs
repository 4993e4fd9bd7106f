//! What enforcement and the network model ask, and the calls that running tasks have made.

use drydock_access::denials::{Automation, subject_of_family};
use drydock_access::{Change, Denial, Trust, command};
use drydock_check::{Account, examine, permissions};
use drydock_kit::Query;
use drydock_policy::Decision;
use drydock_world::{World, done, scope};
use serde_json::{Value, json};

use super::{changed, fixture, relevant, summary};
use crate::support::{Deployed, deploy};

const ROLE: &str = "arn:aws:iam::123456789012:role/app";

fn variant(name: &str, changes: &str) -> Deployed {
    deploy(&changed(&fixture(name).0, changes))
}

#[test]
fn only_a_certain_denial_of_a_start_stops_tasks() {
    for (changes, expected) in [
        ("ecs-tasks. -> ecs.", Some("ECS was unable to assume the role 'arn:aws:iam::")),
        ("GetSecretValue -> Other", Some("is not authorized to perform: secretsmanager:GetSecretValue")),
        ("BatchGetImage -> Other", Some("CannotPullContainerError")),
        ("CreateLogStream -> Other", Some("failed to validate logger args")),
        ("PutLogEvents -> Other", None),
        ("!GetAtt Role.Arn -> arn:aws:iam::123456789012:role/outside", None),
    ] {
        let deployed = variant("execution_role", changes);
        let account = deployed.account();
        let reason = permissions::start_failure(&account, &account.workloads().unwrap()[0]);
        assert_eq!(reason.is_some(), expected.is_some(), "{changes}: {reason:?}");
        assert!(reason.iter().zip(expected).all(|(reason, part)| reason.contains(part)), "{reason:?}");
    }
    for (changes, is_denied) in [("OpenDataChannel -> Other", true), ("DescribeLogGroups -> Other", false)] {
        let deployed = variant("task_role", changes);
        let account = deployed.account();
        assert_eq!(permissions::is_exec_denied(&account, &account.workloads().unwrap()[0]), is_denied);
    }
}

#[test]
fn a_delivery_is_denied_only_if_all_of_its_routes_are() {
    for (name, changes, expected) in [
        ("deliveries", "SourceArn: !Ref Topic -> SourceArn: other", &[":jobs"][..]),
        ("automation", "iam:PassRole -> iam:Other", &["cluster/shop"]),
        ("functions", "sqs:ReceiveMessage -> sqs:Other", &["function:work"]),
        ("functions", "${Http}/*/* -> ${Http}/*/GET/*", &[]),
        ("functions", "${Http}/*/* -> other/*", &["function:work"]),
        ("functions", "FunctionUrlAuthType: NONE -> FunctionUrlAuthType: AWS_IAM", &["function:work"]),
    ] {
        let denied = permissions::denied_deliveries(&variant(name, changes).account());
        assert_eq!(denied.len(), expected.len(), "{changes}: {denied:?}");
        assert!(denied.keys().zip(expected).all(|((_, target), end)| target.ends_with(end)), "{denied:?}");
    }
}

#[test]
fn an_endpoint_admits_a_role_by_its_account() {
    let deployed = variant("execution_role", "Description: role -> RoleName: app");
    let policy = json!({ "Statement": { "Effect": "Allow", "Principal": { "AWS": "123456789012" }, "Action": "ecr:*", "Resource": "*" } });
    let decide =
        |role, action| permissions::endpoint_policy(&deployed.account(), &policy.to_string(), role, action, "*");
    assert_eq!(decide(Some(ROLE), "ecr:GetAuthorizationToken"), Decision::Allowed);
    assert!(matches!(decide(None, "ecr:GetAuthorizationToken"), Decision::Undecided(_)));
    assert!(matches!(decide(None, "s3:GetObject"), Decision::Denied(_)));
}

fn queue() -> String {
    format!("arn:aws:sqs:{}:123456789012:jobs", scope().region)
}

/// A cluster in which `subject` has sent a message without permission.
fn after_denial(mode: &str, subject: String) -> World {
    let mut world = World::with(drydock_services::ALL.0);
    world.cluster("default");
    let trust = json!({ "Statement": { "Effect": "Allow", "Principal": "*", "Action": "sts:AssumeRole" } });
    done(&mut world, "iam:CreateRole", json!({ "RoleName": "app", "AssumeRolePolicyDocument": trust.to_string() }));
    world.apply(command(Change::Update(Trust { task_roles: mode.into(), ..Trust::default() })));
    world.apply(command(Change::Deny(Denial {
        subject,
        action: "sqs:SendMessage".into(),
        resource: queue(),
        ..Denial::default()
    })));
    world
}

fn verdicts(world: &World) -> String {
    summary(&relevant(examine(&Account::new(Query::new(&world.state, &scope()))).into_findings()))
}

#[test]
fn a_call_of_a_task_is_reported_until_a_policy_allows_it() {
    let attach = |name| {
        Some((
            "iam:AttachRolePolicy",
            json!({ "RoleName": "app", "PolicyArn": format!("arn:aws:iam::aws:policy/{name}") }),
        ))
    };
    let policy =
        json!({ "Statement": { "Effect": "Allow", "Principal": { "AWS": ROLE }, "Action": "sqs:*", "Resource": "*" } });
    let invite =
        Some(("sqs:CreateQueue", json!({ "QueueName": "jobs", "Attributes": { "Policy": policy.to_string() } })));
    for (mode, role, correction, expected) in [
        ("off", ROLE, None, "clean"),
        ("report", ROLE, None, "fails missing-permission app"),
        ("enforce", ROLE, None, "failing missing-permission app"),
        ("enforce", ROLE, attach("AmazonSQSFullAccess"), "clean"),
        ("report", ROLE, attach("Rare"), "unchecked missing-permission app"),
        ("report", ROLE, invite.clone(), "clean"),
        ("enforce", ROLE, invite, "clean"),
        ("report", "arn:aws:iam::123456789012:role/outside", None, "unchecked unknown-role outside"),
        ("report", "", None, "unchecked unknown-role default"),
        ("enforce", "", None, "failing missing-role web"),
    ] {
        let world = &mut after_denial(mode, subject_of_family(&scope().region, "web", role));
        let containers = json!([{ "name": "app", "image": "app", "memory": 64 }]);
        done(
            world,
            "ecs:RegisterTaskDefinition",
            json!({ "family": "web", "taskRoleArn": role, "containerDefinitions": containers }),
        );
        done(world, "ecs:CreateService", json!({ "serviceName": "web", "taskDefinition": "web", "desiredCount": 1 }));
        if let Some((operation, request)) = correction {
            done(world, operation, request);
        }
        assert_eq!(verdicts(world), expected, "{mode} {role}");
    }
}

#[test]
fn a_refused_call_of_a_schedule_joins_the_finding_about_its_target() {
    let source = format!("arn:aws:scheduler:{}:123456789012:schedule/default/tick", scope().region);
    let world = &mut after_denial("enforce", Automation { source: &source, role: ROLE, is_earlier: false }.subject());
    assert_eq!(verdicts(world), "clean");
    let schedule = |arn: String| -> Value {
        let target = json!({ "Arn": arn, "RoleArn": ROLE });
        json!({ "Name": "tick", "ScheduleExpression": "rate(1 day)", "FlexibleTimeWindow": { "Mode": "OFF" }, "Target": target })
    };
    done(world, "scheduler:CreateSchedule", schedule(queue()));
    assert_eq!(verdicts(world), "failing missing-permission app");
    done(world, "scheduler:UpdateSchedule", schedule(queue() + "-new"));
    assert_eq!(verdicts(world), "fails missing-permission app");
}
