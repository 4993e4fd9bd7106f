//! The boundary around the services: the entrance, principals, containment, budgets and fairness.

mod budgets;
mod containment;
mod entrance;
mod loops;
mod notifications;
mod principals;
mod rules;

use drydock_world::{World, done};
use serde_json::{Value, json};

const ROLE: &str = "arn:aws:iam::123456789012:role/app";

/// Creates a state machine that starts at the state `A`, and returns its ARN.
fn machine(world: &mut World, name: &str, states: Value) -> Value {
    let definition = json!({ "StartAt": "A", "States": states }).to_string();
    let request = json!({ "name": name, "definition": definition, "roleArn": ROLE });
    done(world, "stepfunctions:CreateStateMachine", request)["stateMachineArn"].take()
}

/// Returns the request that names the new execution.
fn start(world: &mut World, machine: &Value, input: Value) -> Value {
    let request = json!({ "stateMachineArn": machine, "input": input.to_string() });
    json!({ "executionArn": done(world, "stepfunctions:StartExecution", request)["executionArn"] })
}

/// Creates the rule `echo` with one target.
fn rule(world: &mut World, sources: &[&str], mut target: Value) {
    done(world, "events:PutRule", json!({ "Name": "echo", "EventPattern": json!({ "source": sources }).to_string() }));
    target["Id"] = "target".into();
    done(world, "events:PutTargets", json!({ "Rule": "echo", "Targets": [target] }));
}

fn put_event(world: &mut World, trace_header: &str) {
    let entry = json!({ "Source": "shop", "DetailType": "order", "Detail": "{}", "TraceHeader": trace_header });
    done(world, "events:PutEvents", json!({ "Entries": [entry] }));
}

/// What `status` says, with one line for each problem.
fn problems(world: &World) -> String {
    let lines = world.state.service_problems(world.now).into_iter().map(|problem| {
        format!("{} {}: {}", if problem.is_fault { "fault" } else { "warning" }, problem.kind, problem.message)
    });
    lines.collect::<Vec<_>>().join("\n")
}
