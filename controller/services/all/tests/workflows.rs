//! State machines that call other services. Each entry of a timer is followed by a new leader, and arrives twice.

use drydock_leader::timers::{Timers, Turn};
use drydock_model::resources::Available;
use drydock_model::status::DesiredStatus;
use drydock_state::Outcome;
use drydock_world::{World, done, script, text};
use serde_json::{Value, json};

use crate::callers::{add_function, arn};

fn world() -> World {
    let mut world = crate::world();
    world.cluster("default");
    world.join("a", Available { cpu: 4_096, memory_mib: 8_192, ..Available::default() }, "a");
    world.call(&drydock_world::definition("job", 128, 128)).unwrap();
    world
}

fn create(world: &mut World, name: &str, states: Value) -> Value {
    let definition = json!({ "StartAt": "A", "States": states }).to_string();
    let request = json!({ "name": name, "definition": definition, "roleArn": "arn:aws:iam::123456789012:role/r" });
    done(world, "stepfunctions:CreateStateMachine", request)["stateMachineArn"].take()
}

fn start(world: &mut World, states: Value) -> Value {
    let request = json!({ "stateMachineArn": create(world, "m", states), "input": r#"{"n":1}"# });
    json!({ "executionArn": done(world, "stepfunctions:StartExecution", request)["executionArn"] })
}

fn settle(world: &mut World) {
    let mut timers = Timers::default();
    loop {
        match timers.next(&world.state, world.now, None) {
            Turn::Call(due) => {
                let command = world.command_for(&due);
                world.apply(command.clone());
                (world.state, timers) = (world.reimported(), Timers::default());
                assert_eq!(world.apply(command), Outcome::Stale);
            }
            Turn::Again => {}
            Turn::Until(_) => return,
        }
    }
}

fn output(world: &mut World, execution: Value) -> Value {
    settle(world);
    text(&done(world, "stepfunctions:DescribeExecution", execution), "/output").parse().unwrap()
}

fn task(resource: &str, parameters: Value) -> Value {
    json!({ "Type": "Task", "Resource": format!("arn:aws:states:::{resource}"), "Parameters": parameters, "End": true })
}

#[test]
fn each_attempt_starts_exactly_one_task_and_an_exit_code_is_retried_and_caught() {
    let (mut world, mut state) = (world(), task("ecs:runTask.sync", json!({ "TaskDefinition": "job" })));
    state["Retry"] = json!([{ "ErrorEquals": ["States.TaskFailed"], "MaxAttempts": 1 }]);
    state["Catch"] = json!([{ "ErrorEquals": ["States.ALL"], "Next": "B" }]);
    let parse = json!({ "Type": "Pass", "Parameters": { "task.$": "States.StringToJson($.Cause)" }, "End": true });
    let execution = start(&mut world, json!({ "A": state, "B": parse }));
    for attempt in 1..=2 {
        for _ in 0..3 {
            settle(&mut world);
            world.now += 1_000;
        }
        assert_eq!(world.state.all_tasks().count(), attempt);
        let running = world.state.all_tasks().find(|task| !task.is_stopped()).unwrap().key;
        let line = format!("report {} STOPPED exit=3", world.label(running));
        script::step(&mut world, &line);
    }
    let task = output(&mut world, execution)["task"].take();
    assert_eq!((&task["Containers"][0]["ExitCode"], &task["StartedBy"]), (&json!(3), &json!("AWS Step Functions")));
    assert!(task["CreatedAt"].as_u64().is_some_and(|ms| world.now.abs_diff(ms) < 10_000), "{task}");
}

#[test]
fn stopping_an_execution_stops_its_nested_execution_and_that_task() {
    let mut world = world();
    let inner =
        create(&mut world, "inner", json!({ "A": task("ecs:runTask.sync", json!({ "TaskDefinition": "job" })) }));
    let execution =
        start(&mut world, json!({ "A": task("states:startExecution.sync", json!({ "StateMachineArn": inner })) }));
    settle(&mut world);
    done(&mut world, "stepfunctions:StopExecution", execution);
    settle(&mut world);
    assert_eq!(world.state.all_tasks().map(|task| task.desired_status).collect::<Vec<_>>(), [DesiredStatus::Stopped]);
}

#[test]
fn a_nested_execution_invokes_a_function() {
    let mut world = world();
    add_function(&mut world);
    let inner = create(
        &mut world,
        "inner",
        json!({ "A": task("lambda:invoke", json!({ "FunctionName": "f", "Payload.$": "$" })) }),
    );
    let execution = start(
        &mut world,
        json!({ "A": task("states:startExecution.sync:2", json!({ "StateMachineArn": inner, "Input.$": "$" })) }),
    );
    assert_eq!(output(&mut world, execution)["Output"]["Payload"], json!({ "n": 1 }));
}

#[test]
fn a_token_travels_in_one_message_and_a_rule_sees_the_end() {
    let mut world = world();
    let url = done(&mut world, "sqs:CreateQueue", json!({ "QueueName": "q" }))["QueueUrl"].take();
    let pattern = json!({ "source": ["aws.states"], "detail": { "status": ["SUCCEEDED"] } }).to_string();
    done(&mut world, "events:PutRule", json!({ "Name": "r", "EventPattern": pattern }));
    done(&mut world, "events:PutTargets", json!({ "Rule": "r", "Targets": [{ "Id": "1", "Arn": arn("sqs", "q") }] }));
    let only_message = |world: &mut World| {
        settle(world);
        let received = done(world, "sqs:ReceiveMessage", json!({ "QueueUrl": url, "MaxNumberOfMessages": 10 }));
        assert_eq!(received["Messages"].as_array().unwrap().len(), 1);
        text(&received, "/Messages/0/Body").parse::<Value>().unwrap()
    };
    let parameters = json!({ "QueueUrl": url, "MessageBody": { "token.$": "$$.Task.Token" } });
    start(&mut world, json!({ "A": task("sqs:sendMessage.waitForTaskToken", parameters) }));
    let token = only_message(&mut world)["token"].take();
    done(&mut world, "stepfunctions:SendTaskSuccess", json!({ "taskToken": token, "output": "2" }));
    assert_eq!(only_message(&mut world)["detail"]["output"], "2");
}

#[test]
fn a_state_waits_for_its_build_and_stops_that_build_when_it_times_out() {
    for (exit, expected) in [(Some(0), "SUCCEEDED"), (Some(72), "States.TaskFailed"), (None, "States.Timeout")] {
        let mut world = world();
        world.apply(drydock_state::Command::NewEpoch);
        let room = Available { cpu: 1_024, memory_mib: 1_024, ..Available::default() };
        world.join_with("b", room, "eu-west-1a", &[drydock_model::managed::CAPABILITY]);
        let project = json!({
            "name": "app", "source": { "type": "S3", "location": "a/b" }, "artifacts": { "type": "NO_ARTIFACTS" },
            "environment": { "type": "LINUX_CONTAINER", "computeType": "BUILD_GENERAL1_SMALL", "image": "tools" },
            "serviceRole": "arn:aws:iam::123456789012:role/r",
        });
        done(&mut world, "codebuild:CreateProject", project);
        let mut state = task("codebuild:startBuild.sync", json!({ "ProjectName": "app" }));
        (state["TimeoutSeconds"], state["OutputPath"]) = (60.into(), "$.Build.BuildStatus".into());
        state["Catch"] = json!([{ "ErrorEquals": ["States.ALL"], "Next": "B" }]);
        let execution = start(&mut world, json!({ "A": state, "B": { "Type": "Succeed", "OutputPath": "$.Error" } }));
        settle(&mut world);
        match exit {
            Some(code) => {
                drop(script::step(&mut world, &format!("report t1 STOPPED host=b container=build exit={code}")))
            }
            None => world.now += 60_000,
        }
        assert_eq!(output(&mut world, execution), expected);
        assert_eq!(world.state.all_tasks().map(|task| task.is_told_to_stop()).collect::<Vec<_>>(), [true]);
    }
}

#[test]
fn an_sdk_action_is_called_once_and_has_the_spelling_of_the_sdk() {
    let mut world = world();
    let url = done(&mut world, "sqs:CreateQueue", json!({ "QueueName": "q" }))["QueueUrl"].take();
    let parameters = json!({ "QueueUrl": url, "Entries": [{ "Id": "a", "MessageBody.$": "$" }] });
    let execution = start(&mut world, json!({ "A": task("aws-sdk:sqs:sendMessageBatch", parameters) }));
    let sent = output(&mut world, execution)["Successful"][0].take();
    let received = done(&mut world, "sqs:ReceiveMessage", json!({ "QueueUrl": url, "MaxNumberOfMessages": 10 }));
    let [message] = &received["Messages"].as_array().unwrap()[..] else { panic!("{received}") };
    assert_eq!(message["Body"], r#"{"n":1}"#);
    assert_eq!(sent["Md5OfMessageBody"], message["MD5OfBody"]);
}

#[test]
fn an_error_has_the_name_that_its_kind_of_integration_gives_it() {
    let item = json!({ "TableName": "missing", "Item": { "id": { "S": "1" } } });
    let no_body = json!({ "QueueUrl": "q", "MessageBody": null });
    for (resource, parameters, expected) in [
        ("dynamodb:putItem", &item, "DynamoDB.ResourceNotFoundException"),
        ("aws-sdk:dynamodb:putItem", &item, "DynamoDb.ResourceNotFoundException"),
        ("sqs:sendMessage", &no_body, "SQS.AmazonSQSException"),
        ("aws-sdk:sqs:sendMessage", &no_body, "Sqs.SqsException"),
    ] {
        let mut world = world();
        done(&mut world, "sqs:CreateQueue", json!({ "QueueName": "q" }));
        let execution = start(&mut world, json!({ "A": task(resource, parameters.clone()) }));
        settle(&mut world);
        assert_eq!(done(&mut world, "stepfunctions:DescribeExecution", execution)["error"], expected);
    }
}
