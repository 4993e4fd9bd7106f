//! The events of executions, the causes of their errors, and the rules for Express state machines.

use drydock_world::{World, text};
use serde_json::{Value, json};

use crate::{ask, done, finish, machine, run, start};

fn history(states: Value, input: Value) -> Vec<Value> {
    let (mut world, execution) = start(states, input);
    finish(&mut world, &execution);
    done(&mut world, "GetExecutionHistory", execution)["events"].as_array().unwrap().clone()
}

/// The type of each event after the first three, with the id of its previous event.
fn outline(events: &[Value]) -> String {
    let parts: Vec<String> =
        events[3..].iter().map(|event| format!("{}<{}", text(event, "/type"), event["previousEventId"])).collect();
    parts.join(" ")
}

fn map(inner: Value) -> Value {
    json!({ "Type": "Map", "ItemProcessor": { "StartAt": "B", "States": { "B": inner } }, "End": true })
}

#[test]
fn the_iterations_of_a_map_branch_off_from_its_start() {
    let events = history(json!({ "A": map(json!({ "Type": "Succeed" })) }), json!([1, 2]));
    assert_eq!(
        outline(&events),
        "MapIterationStarted<3 MapIterationStarted<3 SucceedStateEntered<4 SucceedStateExited<6 MapIterationSucceeded<7 \
         SucceedStateEntered<5 SucceedStateExited<9 MapIterationSucceeded<10 MapStateSucceeded<11 MapStateExited<11 ExecutionSucceeded<13"
    );
}

#[test]
fn a_map_has_failed_only_after_its_last_retry() {
    let mut state = map(json!({ "Type": "Fail" }));
    state["Retry"] = json!([{ "ErrorEquals": ["States.ALL"], "MaxAttempts": 1 }]);
    let events = history(json!({ "A": state }), json!([1]));
    assert_eq!(
        outline(&events),
        "MapIterationStarted<3 FailStateEntered<4 MapIterationFailed<5 MapStateStarted<5 \
         MapIterationStarted<7 FailStateEntered<8 MapIterationFailed<9 MapStateFailed<9 ExecutionFailed<11"
    );
    assert_eq!(events[11]["executionFailedEventDetails"], json!({}));
}

#[test]
fn an_exit_shows_its_output_and_its_variables() {
    let events = history(json!({ "A": { "Type": "Pass", "Assign": { "word": "a" }, "End": true } }), json!(1));
    let expected = json!({
        "name": "A", "output": "1", "outputDetails": { "truncated": false },
        "assignedVariables": { "word": "\"a\"" }, "assignedVariablesDetails": { "truncated": false },
    });
    assert_eq!(events[2]["stateExitedEventDetails"], expected);
}

#[test]
fn a_cause_names_only_the_state_in_which_the_error_began() {
    for (state, ending) in [
        (json!({ "Type": "Succeed", "InputPath": "$.a" }), "Invalid path '$.a' : No results for path: $['a']"),
        (json!({ "Type": "Succeed", "InputPath": "$.a.b" }), "Invalid path '$.a.b' : Missing property in path $['a']"),
        (
            json!({ "Type": "Wait", "SecondsPath": "$.n", "End": true }),
            "The SecondsPath parameter references a negative value: $.n == -2",
        ),
    ] {
        let events = history(json!({ "A": map(state) }), json!([{ "n": -2 }]));
        assert_eq!(
            text(events.last().unwrap(), "/executionFailedEventDetails/cause"),
            format!("An error occurred while executing the state 'B' (entered at the event id #5). {ending}")
        );
    }
}

#[test]
fn a_missed_heartbeat_is_a_timeout_that_both_names_catch() {
    for (limit, name, expected) in [
        ("HeartbeatSeconds", "States.Timeout", json!({ "Error": "States.Timeout", "Cause": "" })),
        ("HeartbeatSeconds", "States.HeartbeatTimeout", json!({ "Error": "States.Timeout", "Cause": "" })),
        ("TimeoutSeconds", "States.HeartbeatTimeout", json!("States.Timeout")),
    ] {
        let task = json!({
            "Type": "Task", "Resource": "arn:aws:states:::lambda:invoke.waitForTaskToken", "Parameters": { "FunctionName": "f" },
            limit: 3, "Catch": [{ "ErrorEquals": [name], "Next": "B" }], "End": true,
        });
        let states = json!({ "A": task, "B": { "Type": "Succeed" } });
        assert_eq!(run(states.clone(), json!({})), (expected, 3));
        assert!(outline(&history(states, json!({}))).starts_with("TaskStarted<3 TaskSubmitted<4 TaskTimedOut<5"));
    }
}

#[test]
fn a_payload_that_holds_json_reaches_the_function_as_that_json() {
    for (payload, expected) in
        [(json!(r#"{"a": 1}"#), json!({ "a": 1 })), (json!("plain"), json!("plain")), (Value::Null, json!({}))]
    {
        let parameters = json!({ "FunctionName": "f", "Payload": payload });
        let task = json!({ "Type": "Task", "Resource": "arn:aws:states:::lambda:invoke", "Parameters": parameters, "End": true });
        let (output, _) = run(json!({ "A": task }), json!({}));
        assert_eq!(output["Payload"], expected);
        assert_eq!(output["SdkHttpMetadata"]["HttpStatusCode"], 200);
    }
}

#[test]
fn an_express_machine_that_waits_is_refused() {
    let world = &mut World::with(&[&drydock_stepfunctions::SERVICE]);
    let mut request =
        machine(&json!({ "A": { "Type": "Task", "Resource": "arn:aws:states:::ecs:runTask.sync", "End": true } }));
    request["type"] = "EXPRESS".into();
    let mut correct = machine(&json!({ "A": { "Type": "Succeed" } }));
    correct["type"] = "EXPRESS".into();
    let arn = done(world, "CreateStateMachine", correct)["stateMachineArn"].take();
    let refusal =
        ask(world, "UpdateStateMachine", &json!({ "stateMachineArn": arn, "definition": request["definition"] }))
            .unwrap_err();
    assert!(refusal.ends_with("does not support '.sync' service integration at /States/A/Resource'"), "{refusal}");
    let [first, second] =
        [(); 2].map(|()| done(world, "StartExecution", json!({ "stateMachineArn": arn, "name": "same" })));
    assert_ne!(first["executionArn"], second["executionArn"]);
    assert!(ask(world, "DescribeExecution", &first).unwrap_err().starts_with("InvalidArn"));
}
