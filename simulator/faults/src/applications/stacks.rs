//! Stacks that are created, updated, rolled back and deleted. Each must settle with exactly the resources of its template.

use drydock_cloudformation::proto::state::Stack;
use drydock_kit::resources::items;
use drydock_simulator::scope;
use serde_json::{Value, json};

use super::script::{Round, Verdict, View, Write};
use crate::checks::{TASK_CPU, TASK_MEMORY_MIB};

/// For each resource of [`template`], the read that lists its type, and the response's list.
const LISTS: [(&str, &str); 6] = [
    ("sqs:ListQueues", "QueueUrls"),
    ("sns:ListTopics", "Topics"),
    ("iam:ListRoles", "Roles"),
    ("ec2:DescribeSecurityGroups", "SecurityGroups"),
    ("ecs:ListTaskDefinitions", "taskDefinitionArns"),
    ("ecs:ListServices", "serviceArns"),
];

/// Another version replaces the queue, the security group and the task definition. A broken template fails at its last resource.
fn template(name: &str, version: u32, tasks: u64, is_broken: bool) -> String {
    let container =
        json!({ "Name": "app", "Image": format!("app:{version}"), "Cpu": TASK_CPU, "Memory": TASK_MEMORY_MIB });
    let statement =
        json!({ "Effect": "Allow", "Principal": { "Service": "ecs-tasks.amazonaws.com" }, "Action": "sts:AssumeRole" });
    let mut resources = json!({
        "Queue": { "Type": "AWS::SQS::Queue", "Properties": { "QueueName": format!("{name}-{version}") } },
        "Topic": { "Type": "AWS::SNS::Topic" },
        "Role": { "Type": "AWS::IAM::Role", "Properties": { "AssumeRolePolicyDocument": { "Statement": [statement] } } },
        "Group": { "Type": "AWS::EC2::SecurityGroup", "Properties": { "GroupDescription": format!("version {version}") } },
        "Definition": { "Type": "AWS::ECS::TaskDefinition", "Properties": { "ContainerDefinitions": [container] } },
        "Service": {
            "Type": "AWS::ECS::Service",
            "Properties": { "TaskDefinition": { "Ref": "Definition" }, "DesiredCount": tasks },
        },
    });
    if is_broken {
        resources["Broken"] = json!({
            "Type": "AWS::SQS::Queue", "DependsOn": ["Queue", "Service"], "Properties": { "QueueName": "not a name" },
        });
    }
    json!({ "Resources": resources }).to_string()
}

pub(super) fn stack(round: &mut Round) {
    let name = round.name.clone();
    let tasks = round.random.below(2);
    let request = |version, is_broken| {
        let body = template(&name, version, tasks, is_broken);
        json!({ "StackName": name, "TemplateBody": body, "Capabilities": ["CAPABILITY_IAM"] })
    };
    let creation_fails = round.random.chance(200);
    round.add(Write::new("cloudformation:CreateStack", request(1, creation_fails)).tolerating("AlreadyExists"));
    if creation_fails {
        expect(round, "ROLLBACK_COMPLETE", 0);
    } else {
        expect(round, "CREATE_COMPLETE", 1);
        let update_fails = round.random.chance(400);
        round.add(Write::new("cloudformation:UpdateStack", request(2, update_fails)).tolerating("ValidationError"));
        expect(round, if update_fails { "UPDATE_ROLLBACK_COMPLETE" } else { "UPDATE_COMPLETE" }, 1);
    }
    round.write("cloudformation:DeleteStack", json!({ "StackName": name }));
    expect(round, "DELETE_COMPLETE", 0);
}

pub(super) fn stack_set(round: &mut Round) {
    let name = round.name.clone();
    let creation = json!({ "StackSetName": name, "TemplateBody": template(&name, 1, 0, false), "Capabilities": ["CAPABILITY_IAM"] });
    round.add(Write::new("cloudformation:CreateStackSet", creation).tolerating("NameAlreadyExists"));
    for (operation, status, count) in [
        ("cloudformation:CreateStackInstances", "CREATE_COMPLETE", 1),
        ("cloudformation:DeleteStackInstances", "DELETE_COMPLETE", 0),
    ] {
        let request = json!({
            "StackSetName": name, "Accounts": [scope().account], "Regions": [scope().region],
            "RetainStacks": false, "OperationId": format!("to-{count}"),
        });
        round.add(Write::new(operation, request).tolerating("OperationIdAlreadyExists"));
        round.wait_until("cloudformation:ListStackSetOperations", json!({ "StackSetName": name }), |response| {
            items(&response["Summaries"]).iter().all(|summary| summary["Status"] != "RUNNING")
        });
        expect(round, status, count);
    }
    round.add(Write::new("cloudformation:DeleteStackSet", json!({ "StackSetName": name })).tolerating("NotFound"));
    round.pause(60_000);
}

/// Waits until the round's stack settles. It must then have this status, and `count` resources of each type.
fn expect(round: &mut Round, status: &'static str, count: usize) {
    let name = round.name.clone();
    round.check(move |view| {
        let stacks = view.state.documents::<Stack>(&scope(), "");
        let stack = stacks.iter().find(|stack| stack.name.contains(&name)).ok_or("an accepted stack is missing")?;
        if stack.status.ends_with("_IN_PROGRESS") {
            return Ok(Verdict::Wait(format!("a stack hasn't settled: it is {}", stack.status)));
        }
        if stack.status != status {
            return Err(format!("a stack is {} instead of {status}: {}", stack.status, stack.reason));
        }
        check_resources(view, &name, count).map(|()| Verdict::Done)
    });
}

/// Asks the resources' own services, because a stack doesn't know what it has leaked. Generated names contain the stack's name.
fn check_resources(view: &View<'_>, name: &str, count: usize) -> Result<(), String> {
    for (operation, list) in LISTS {
        let response = view.read(operation, &json!({}))?;
        let resources: Vec<_> =
            items(&response[list]).iter().map(Value::to_string).filter(|item| item.contains(name)).collect();
        if resources.len() != count {
            let verb = if resources.len() > count { "leaked" } else { "lost" };
            return Err(format!("a stack has {verb} a resource: {operation} returns [{}]", resources.join(", ")));
        }
    }
    Ok(())
}
