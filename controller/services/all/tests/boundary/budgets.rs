//! One user's executions or messages leave room and time for others.

use drydock_kit::{Apply, Call, Outcome, SCHEMA_STRICTER, Service};
use drydock_leader::timers::{Timers, Turn};
use drydock_messaging::proto::state::MessageStore;
use drydock_state::memo::Memo;
use drydock_state::{Answer, Command};
use drydock_stepfunctions::proto::state::WorkflowUsage;
use drydock_world::{World, ask, done, refused, text};
use serde_json::{Value, json};

use super::{ROLE, machine, problems, start};
use crate::callers::arn;

/// Adds to the totals of executions and of queues, because really storing that much would take the tests too long.
static BALLAST: Service =
    Service { internal: &[("ballast", add_to_totals)], ..Service::new(&[], &[], |_| SCHEMA_STRICTER) };

fn add_to_totals(apply: &mut Apply<'_>, mebibytes: &[u8]) -> Answer {
    let bytes = u64::from(mebibytes[0]) << 20;
    if let Some(usage) = apply.state.document::<WorkflowUsage>(apply.scope, "") {
        apply.put_document(apply.scope, "", &WorkflowUsage { bytes: usage.bytes + bytes, ..usage });
    }
    if let Some(store) = apply.state.document::<MessageStore>(apply.scope, "") {
        apply.put_document(apply.scope, "", &MessageStore { bytes: store.bytes + bytes, ..store });
    }
    Ok(Outcome::Done)
}

pub(super) fn world() -> World {
    World::with(&[drydock_services::ALL.0, &[&BALLAST]].concat())
}

pub(super) fn add_ballast(world: &mut World, mebibytes: u8) {
    world.apply(Command::Call(Call { operation: "ballast".to_owned(), request: vec![mebibytes] }));
}

/// Starts an execution that stores a new value of 20 KB in each round of an endless loop.
fn start_endless(world: &mut World, name: &str) -> Value {
    let parameters = json!({ "data.$": "$.data", "round.$": "States.MathAdd($.round, 1)" });
    let choice = json!({ "Type": "Choice", "Choices": [{ "Variable": "$.round", "NumericLessThan": 0, "Next": "C" }], "Default": "A" });
    let states = json!({ "A": { "Type": "Pass", "Parameters": parameters, "Next": "B" }, "B": choice, "C": { "Type": "Succeed" } });
    let machine = machine(world, name, states);
    start(world, &machine, json!({ "data": "x".repeat(20_000), "round": 0 }))
}

fn make_calls(world: &mut World, timers: &mut Timers, count: usize) {
    for _ in 0..count {
        let Turn::Call(due) = timers.next(&world.state, world.now, None) else { panic!("nothing is due") };
        world.apply(world.command_for(&due));
    }
}

#[test]
fn the_largest_execution_fails_before_the_region_is_full_and_the_others_go_on() {
    let world = &mut world();
    let endless = start_endless(world, "endless");
    make_calls(world, &mut Timers::default(), 20);
    assert_eq!(problems(world), "");
    add_ballast(world, 222);
    make_calls(world, &mut Timers::default(), 1);
    assert!(problems(world).contains("machine endless in eu-west-1 has the largest execution"));

    add_ballast(world, 1);
    let small = machine(world, "aside", json!({ "A": { "Type": "Succeed" } }));
    let small = start(world, &small, json!({}));
    world.run_timers();
    assert_eq!(done(world, "stepfunctions:DescribeExecution", small.clone())["status"], "SUCCEEDED");
    assert_eq!(done(world, "stepfunctions:GetExecutionHistory", small)["events"][0]["type"], "ExecutionStarted");
    let failed = done(world, "stepfunctions:DescribeExecution", endless.clone());
    assert!(text(&failed, "/cause").contains("256 MiB") && text(&failed, "/input").len() > 20_000);
    assert_eq!(done(world, "stepfunctions:GetExecutionHistory", endless)["events"][0]["type"], "ExecutionFailed");
    assert!(
        problems(world).starts_with("warning limit: The state machine endless in eu-west-1 has executions that failed")
    );

    for name in ["endless", "aside"] {
        done(
            world,
            "stepfunctions:DeleteStateMachine",
            json!({ "stateMachineArn": arn("states", &format!("stateMachine:{name}")) }),
        );
    }
    assert_eq!(world.state.document::<WorkflowUsage>(&drydock_world::scope(), "").unwrap().bytes, 223 << 20);
    assert_eq!(problems(world), "");
}

#[test]
fn a_schedule_does_not_wait_for_the_backlog_of_many_state_machines() {
    let world = &mut world();
    let timers = &mut Timers::default();
    (0..20).for_each(|number| drop(start_endless(world, &format!("endless-{number}"))));
    make_calls(world, timers, 1);
    let target = json!({ "Arn": "arn:aws:scheduler:::aws-sdk:sqs:createQueue", "RoleArn": ROLE, "Input": r#"{"QueueName":"q"}"# });
    let schedule = json!({ "Name": "s", "ScheduleExpression": "rate(1 hour)", "FlexibleTimeWindow": { "Mode": "OFF" }, "Target": target });
    done(world, "scheduler:CreateSchedule", schedule);
    make_calls(world, timers, 4);
    done(world, "sqs:GetQueueUrl", json!({ "QueueName": "q" }));
}

#[test]
fn a_full_queue_is_named_and_leaves_room_for_other_queues() {
    let world = &mut world();
    let message = |queue: &str| json!({ "QueueUrl": queue, "MessageBody": "x".repeat(250_000) });
    for name in ["forgotten", "orders"] {
        done(world, "sqs:CreateQueue", json!({ "QueueName": name }));
        done(world, "sns:CreateTopic", json!({ "Name": name }));
        done(
            world,
            "sns:Subscribe",
            json!({ "TopicArn": arn("sns", name), "Protocol": "sqs", "Endpoint": arn("sqs", name) }),
        );
    }
    (0..9).for_each(|_| drop(done(world, "sqs:SendMessage", message("forgotten"))));
    add_ballast(world, 189);
    assert_eq!(problems(world), "");
    add_ballast(world, 1);
    assert!(problems(world).starts_with("warning limit: The queue forgotten in eu-west-1 holds 9 messages with 2 MiB"));
    add_ballast(world, 31);
    done(world, "sqs:SendMessage", message("forgotten"));

    add_ballast(world, 1);
    assert!(problems(world).starts_with("fault limit: The queue forgotten") && !problems(world).contains('\n'));
    assert!(
        ask(world, "sqs:SendMessage", &message("forgotten"))
            .unwrap_err()
            .starts_with("OverLimit: The queue forgotten is full")
    );
    refused(world, "sns:Publish", json!({ "TopicArn": arn("sns", "forgotten"), "Message": "x" }), "ThrottledException");
    done(world, "sqs:SendMessage", message("orders"));
    done(world, "sns:Publish", json!({ "TopicArn": arn("sns", "orders"), "Message": "x" }));
    done(world, "sqs:PurgeQueue", json!({ "QueueUrl": "forgotten" }));
    assert!(problems(world).starts_with("warning limit: Many small queues"));
}

#[test]
fn each_map_and_each_iteration_sees_its_own_items_and_the_whole_context() {
    let world = &mut world();
    let map = |inner: &str, path: &str| {
        let selector =
            json!({ "item.$": "$$.Map.Item.Value", "tag.$": "$$.Execution.Input.tag", "execution.$": "$$.Execution" });
        let result = json!({ "all.$": "States.Array($.item, $.tag, $.execution.Input.tag)" });
        let states = json!({ inner: { "Type": "Pass", "Parameters": result, "OutputPath": "$.all", "End": true } });
        let state = json!({ "Type": "Map", "ItemsPath": path, "ItemSelector": selector, "ItemProcessor": { "StartAt": inner, "States": states }, "End": true });
        json!({ "StartAt": path, "States": { path: state } })
    };
    let machine = machine(
        world,
        "m",
        json!({ "A": { "Type": "Parallel", "Branches": [map("X", "$.a"), map("Y", "$.b[*]")], "End": true } }),
    );
    let execution = start(world, &machine, json!({ "a": [1, 2], "b": [3], "tag": 0 }));
    world.run_timers();
    assert_eq!(done(world, "stepfunctions:DescribeExecution", execution)["output"], "[[[1,0,0],[2,0,0]],[[3,0,0]]]");
}

#[test]
fn the_leaders_memo_keeps_values_within_its_bound() {
    let memo = Memo::default();
    let get = |key: &str, value: u8| *memo.get(key, || Ok::<_, ()>((value, 1_000_000))).unwrap();
    assert_eq!([get("a", 1), get("b", 2), get("a", 3)], [1, 2, 1]);
    assert_eq!([get("c", 4), get("a", 5), get("c", 6)], [4, 5, 4]);
}
