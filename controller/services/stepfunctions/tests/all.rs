//! Tests of the States Language. The tests of all services together have the calls of other services.
#![allow(clippy::unwrap_used, clippy::needless_pass_by_value, reason = "tests")]

mod histories;
mod versions;

use drydock_world::{World, calls_of, text};
use serde_json::{Value, json};

calls_of!("stepfunctions", pub(crate));

/// The request for a state machine that starts at the state `A`.
fn machine(states: &Value) -> Value {
    let definition = json!({ "StartAt": "A", "States": states }).to_string();
    json!({ "name": "m", "definition": definition, "roleArn": "arn:aws:iam::123456789012:role/r" })
}

/// Returns the world, and the request that names the execution.
fn start(states: Value, input: Value) -> (World, Value) {
    let mut world = World::with(&[&drydock_stepfunctions::SERVICE]);
    let arn = done(&mut world, "CreateStateMachine", machine(&states))["stateMachineArn"].take();
    let started =
        done(&mut world, "StartExecution", json!({ "stateMachineArn": arn, "name": "e", "input": input.to_string() }));
    (world, json!({ "executionArn": started["executionArn"] }))
}

/// The output or the error of an execution, and the seconds that it took.
fn finish(world: &mut World, execution: &Value) -> (Value, u64) {
    for seconds in 0..100 {
        world.run_timers();
        let own = done(world, "DescribeExecution", execution.clone());
        if own["status"] != "RUNNING" {
            return (
                own["output"].as_str().map_or_else(|| own["error"].clone(), |output| output.parse().unwrap()),
                seconds,
            );
        }
        world.now += 1_000;
    }
    panic!("the execution doesn't end")
}

fn run(states: Value, input: Value) -> (Value, u64) {
    let (mut world, execution) = start(states, input);
    finish(&mut world, &execution)
}

#[test]
fn paths_and_intrinsic_functions_give_their_values() {
    let input = json!({ "n": 3, "detail-type": "x", "all": [{ "a": 1 }, { "a": 2 }, { "a": 2 }] });
    for (expression, expected) in [
        ("$.detail-type", json!("x")),
        ("$['all'][-1].a", json!(2)),
        ("$.all[?(@.a < 2)].a", json!([1])),
        ("$$.Execution.Name", json!("e")),
        ("$.absent", json!("States.Runtime")),
        (r"States.Format('\{\} it\'s {}, {}', $.n, $.detail-type)", json!("{} it's 3, x")),
        ("States.ArrayPartition(States.ArrayRange(1, 9, $.n), 2)", json!([[1, 4], [7]])),
        ("States.ArrayLength(States.ArrayUnique($.all[*].a))", json!(2)),
        ("States.ArrayRange(1, 1001, 1)", json!("States.Runtime")),
        ("States.JsonMerge($.all[0], States.StringToJson('{\"b\":2}'), false)", json!({ "a": 1, "b": 2 })),
        ("States.StringSplit('a.b,,c', '.,')", json!(["a", "b", "c"])),
        ("States.Hash('abc', 'SHA-1')", json!("a9993e364706816aba3e25717850c26c9cd0d89d")),
        ("States.Hash('abc', 'MD5')", json!("900150983cd24fb0d6963f7d28e17f72")),
        ("States.ArrayContains(States.Array(1, $.n), 3)", json!(true)),
        ("States.JsonToString(States.ArrayGetItem($.all, 0))", json!(r#"{"a":1}"#)),
        ("States.ArrayRange(3, 1, -1)", json!([3, 2, 1])),
        ("States.ArrayPartition($.all, 0)", json!("States.Runtime")),
        ("States.MathRandom(5, 6, 1)", json!(5)),
        ("$.jobs[*].id", json!([])),
        ("$.all.[?(@.a > 1)].a", json!([2, 2])),
        ("$..detail-type", json!(["x"])),
        ("States.MathAdd(2.5, -1.5)", json!(2)),
        ("States.ArrayRange(0.6, 2.4, 1)", json!([1, 2])),
        ("States.Format('{}', $.all[0])", json!("{a=1}")),
        ("States.StringToJson(' ')", Value::Null),
        ("States.MathAdd($.n, -4)", json!(-1)),
        ("States.Base64Decode(States.Base64Encode('é'))", json!("é")),
    ] {
        let state = json!({ "Type": "Pass", "Parameters": { "v.$": expression }, "OutputPath": "$.v", "End": true });
        assert_eq!(run(json!({ "A": state }), input.clone()).0, expected, "{expression}");
    }
}

#[test]
fn a_loop_counts_in_a_variable_and_waits() {
    let states = json!({
        "A": { "Type": "Pass", "Assign": { "n": 0 }, "Next": "Test" },
        "Test": { "Type": "Choice", "Choices": [{ "Variable": "$n", "NumericLessThanPath": "$.times", "Next": "Wait" }], "Default": "End" },
        "Wait": { "Type": "Wait", "Seconds": 2, "Assign": { "n.$": "States.MathAdd($n, 1)" }, "Next": "Test" },
        "End": { "Type": "Pass", "Parameters": { "n.$": "$n" }, "ResultPath": "$.a.b", "End": true },
    });
    assert_eq!(run(states, json!({ "times": 3 })), (json!({ "times": 3, "a": { "b": { "n": 3 } } }), 6));
}

#[test]
fn rules_compare_only_values_of_their_type() {
    let absent = json!({ "Variable": "$.absent", "IsNull": true });
    for (mut rule, expected) in [
        (json!({ "Variable": "$.s", "StringMatches": "log-*.t*t" }), "yes"),
        (json!({ "Variable": "$.s", "StringMatches": "log-\\*" }), "States.NoChoiceMatched"),
        (json!({ "Variable": "$.s", "NumericEquals": 1 }), "States.NoChoiceMatched"),
        (json!({ "Variable": "$.t", "TimestampEquals": "2026-01-01T01:00:00+01:00" }), "yes"),
        (json!({ "Not": { "And": [{ "Variable": "$.absent", "IsPresent": true }, absent] } }), "yes"),
        (absent, "States.Runtime"),
    ] {
        rule["Next"] = "B".into();
        let states = json!({ "A": { "Type": "Choice", "Choices": [rule] }, "B": { "Type": "Pass", "Result": "yes", "End": true } });
        assert_eq!(run(states, json!({ "s": "log-1.txt", "t": "2026-01-01T00:00:00Z" })).0, expected, "{rule}");
    }
}

#[test]
fn a_map_keeps_the_order_of_its_items_and_limits_its_iterations() {
    let processor = json!({ "StartAt": "W", "States": { "W": { "Type": "Wait", "SecondsPath": "$.s", "OutputPath": "$.i", "End": true } } });
    let selector = json!({ "s.$": "$$.Map.Item.Value", "i.$": "$$.Map.Item.Index" });
    let map = |limit: u32| json!({ "A": { "Type": "Map", "MaxConcurrency": limit, "ItemSelector": selector, "ItemProcessor": processor, "End": true } });
    assert_eq!(run(map(2), json!([5, 1, 2, 3])), (json!([0, 1, 2, 3]), 6));
    assert_eq!(run(map(0), json!(vec![1; 81])).1, 3);
    assert_eq!(run(map(0), json!([])), (json!([]), 0));
}

#[test]
fn a_failing_branch_stops_the_others_and_is_retried_and_caught() {
    let branches = json!([
        { "StartAt": "W", "States": { "W": { "Type": "Wait", "Seconds": 1_000, "End": true } } },
        { "StartAt": "F", "States": { "F": { "Type": "Fail", "Error": "Oops", "CausePath": "$.why" } } },
    ]);
    let (retry, catch) = (
        json!([{ "ErrorEquals": ["Oops"], "MaxDelaySeconds": 3 }]),
        json!([{ "ErrorEquals": ["States.ALL"], "Next": "B" }]),
    );
    let states = json!({ "A": { "Type": "Parallel", "Branches": branches, "Retry": retry, "Catch": catch, "End": true }, "B": { "Type": "Succeed" } });
    assert_eq!(run(states, json!({ "why": "#1" })), (json!({ "Error": "Oops", "Cause": "#1" }), 1 + 2 + 3));
}

#[test]
fn an_activity_needs_heartbeats_and_each_attempt_has_its_own_token() {
    let activity = json!({ "activityArn": format!("arn:aws:states:{}:{}:activity:a", drydock_world::scope().region, drydock_world::scope().account) });
    let retry = json!([{ "ErrorEquals": ["States.Timeout"] }]);
    let task = json!({ "Type": "Task", "Resource": activity["activityArn"], "HeartbeatSeconds": 10, "TimeoutSeconds": 30, "Retry": retry, "End": true });
    let (mut world, execution) = start(json!({ "A": task }), json!(1));
    done(&mut world, "CreateActivity", json!({ "name": "a" }));
    let after = |world: &mut World, seconds: u64| {
        world.now += seconds * 1_000;
        world.run_timers();
        done(world, "GetActivityTask", activity.clone())["taskToken"].take()
    };
    world.run_timers();
    let first = after(&mut world, 60);
    assert_eq!(after(&mut world, 9), Value::Null);
    done(&mut world, "SendTaskHeartbeat", json!({ "taskToken": first }));
    assert_eq!(after(&mut world, 9), Value::Null);
    assert_eq!(after(&mut world, 1), Value::Null);
    let second = after(&mut world, 1);
    let forged = json!(format!("{}x", second.as_str().unwrap()));
    let results = [first, forged, second]
        .map(|token| ask(&mut world, "SendTaskSuccess", &json!({ "taskToken": token, "output": "2" })));
    assert_eq!(
        results.map(|result| result.err().map(|why| format!("{why:.12}"))),
        [Some("TaskTimedOut".into()), Some("InvalidToken".into()), None]
    );
    assert_eq!(finish(&mut world, &execution).0, 2);
    let history = done(
        &mut world,
        "GetExecutionHistory",
        json!({ "executionArn": execution["executionArn"], "reverseOrder": true, "maxResults": 3 }),
    );
    assert_eq!(text(&history, "/events/2/activitySucceededEventDetails/output"), "2");
}

#[test]
fn nested_maps_wait_for_room() {
    let map = |name: &str, inner: Value| json!({ "Type": "Map", "Iterator": { "StartAt": name, "States": { name: inner } }, "End": true });
    let input = json!(vec![vec![0; 21]; 21]);
    let states = json!({ "A": map("B", map("C", json!({ "Type": "Wait", "Seconds": 1, "End": true }))) });
    assert_eq!(run(states, input.clone()).0, input);
}

#[test]
fn a_missing_activity_fails_the_execution() {
    let task =
        json!({ "Type": "Task", "Resource": "arn:aws:states:eu-west-1:123456789012:activity:typo", "End": true });
    assert_eq!(run(json!({ "A": task }), json!({})).0, "States.Runtime");
}

#[test]
fn runaway_executions_fail() {
    let looping = |template: Value| {
        let again = json!([{ "Variable": "$", "IsPresent": true, "Next": "A" }]);
        let pass = json!({ "Type": "Pass", "Parameters": template, "Next": "B" });
        run(json!({ "A": pass, "B": { "Type": "Choice", "Choices": again, "Default": "C" }, "C": { "Type": "Succeed" } }), json!({})).0
    };
    assert_eq!(looping(json!({ "a.$": "$", "b.$": "$" })), "States.DataLimitExceeded");
    assert_eq!(looping(json!({ "a.$": "$" })), "States.Runtime");
    assert_eq!(looping(json!({})), "States.Runtime");
}

#[test]
fn a_name_belongs_to_one_execution_until_its_machine_is_deleted() {
    let states = json!({ "A": { "Type": "Succeed" } });
    let (mut world, execution) = start(states.clone(), json!(1));
    let arn = done(&mut world, "CreateStateMachine", machine(&states))["stateMachineArn"].take();
    let again = |world: &mut World, input: &str| {
        ask(world, "StartExecution", &json!({ "stateMachineArn": arn, "name": "e", "input": input })).is_ok()
    };
    assert_eq!([again(&mut world, "1"), again(&mut world, "2")], [true, false]);
    finish(&mut world, &execution);
    assert!(!again(&mut world, "1"));
    assert_eq!(
        text(&done(&mut world, "ListExecutions", json!({ "stateMachineArn": arn })), "/executions/0/status"),
        "SUCCEEDED"
    );
    done(&mut world, "DeleteStateMachine", json!({ "stateMachineArn": arn }));
    done(&mut world, "CreateStateMachine", machine(&states));
    assert!(again(&mut world, "2"));
}

#[test]
fn bad_definitions_are_refused_with_their_reason() {
    let mut world = World::with(&[&drydock_stepfunctions::SERVICE]);
    for (state, reason) in [
        (json!({ "Type": "Pass", "Next": "B" }), "There is no state"),
        (json!({ "Type": "Pass", "Next": "A" }), "no terminal state"),
        (json!({ "Type": "Pass" }), "either Next or End"),
        (json!({ "Type": "Succeed", "QueryLanguage": "SQL" }), "QueryLanguage"),
        (json!({ "Type": "Succeed", "InputPath": "a" }), "not a valid JSONPath"),
        (json!({ "Type": "Pass", "End": true, "Parameters": { "a.$": "States.Array(1," } }), "intrinsic function"),
        (json!({ "Type": "Task", "End": true, "Resource": "arn:aws:states:::ecs:runTasks" }), "ecs:runTasks"),
        (
            json!({ "Type": "Map", "End": true, "Iterator": { "StartAt": "A", "States": { "A": { "Type": "Succeed" } } } }),
            "same name",
        ),
    ] {
        let refusal = ask(&mut world, "CreateStateMachine", &machine(&json!({ "A": state }))).unwrap_err();
        assert!(refusal.starts_with("InvalidDefinition") && refusal.contains(reason), "{refusal}");
    }
}

#[test]
fn a_machine_that_needs_a_missing_feature_is_stored_but_never_starts() {
    let processor = json!({ "ProcessorConfig": { "Mode": "DISTRIBUTED" }, "StartAt": "B", "States": { "B": { "Type": "Succeed" } } });
    for (state, reason) in [
        (json!({ "Type": "Succeed", "QueryLanguage": "JSONata", "Output": "{% 1 + 1 %}" }), "JSONata"),
        (json!({ "Type": "Task", "End": true, "Resource": "arn:aws:states:::glue:startJobRun" }), "glue:startJobRun"),
        (json!({ "Type": "Task", "End": true, "Resource": "arn:aws:states:::aws-sdk:sfn:testState" }), "sfn:testState"),
        (json!({ "Type": "Map", "End": true, "ItemProcessor": processor }), "distributed Map"),
    ] {
        let mut world = World::with(&[&drydock_stepfunctions::SERVICE]);
        // The first entry gives the state its schema.
        world.cluster("default");
        let arn = done(&mut world, "CreateStateMachine", machine(&json!({ "A": state })))["stateMachineArn"].take();
        let refusal = ask(&mut world, "StartExecution", &json!({ "stateMachineArn": arn })).unwrap_err();
        assert!(refusal.contains("only stored") && refusal.contains(reason), "{refusal}");
    }
}

#[test]
fn damaged_expressions_never_panic() {
    const WHOLE: &str = r"States.Format('é\'{}', States.Array($['a'][0], $..b[?(@.c)], -1))";
    let mut accepted = 0;
    for (at, _) in WHOLE.char_indices() {
        for text in ["", "'", "[", ")", "é", "\\"]
            .map(|part| format!("{}{part}{}", &WHOLE[..at], WHOLE[at..].chars().skip(1).collect::<String>()))
        {
            let mut world = World::with(&[&drydock_stepfunctions::SERVICE]);
            let states = json!({ "A": { "Type": "Pass", "Parameters": { "v.$": text }, "End": true } });
            if ask(&mut world, "CreateStateMachine", &machine(&states)).is_ok() {
                run(states, json!({ "a": [1] }));
                accepted += 1;
            }
        }
    }
    assert!((10..300).contains(&accepted), "{accepted}");
}

#[test]
fn the_spans_of_an_execution_nest_like_its_states() {
    let branch = |name: &str, state: Value| json!({ "StartAt": name, "States": { name: state } });
    let branches = [branch("Quick", json!({ "Type": "Succeed" })), branch("Broken", json!({ "Type": "Fail" }))];
    let fork = json!({ "Type": "Parallel", "Branches": branches, "End": true, "Catch": [{ "ErrorEquals": ["States.ALL"], "Next": "B" }] });
    let (mut world, execution) =
        start(json!({ "A": fork, "B": { "Type": "Wait", "Seconds": 2, "End": true } }), json!({}));
    let listed = |world: &mut World, status: &str| {
        let machine = done(world, "DescribeExecution", execution.clone())["stateMachineArn"].take();
        done(world, "ListExecutions", json!({ "stateMachineArn": machine, "statusFilter": status }))["executions"][0]["name"].clone()
    };
    assert_eq!((listed(&mut world, "RUNNING"), listed(&mut world, "SUCCEEDED")), (json!("e"), Value::Null));
    finish(&mut world, &execution);
    assert_eq!((listed(&mut world, "RUNNING"), listed(&mut world, "SUCCEEDED")), (Value::Null, json!("e")));
    let spans = drydock_stepfunctions::traces::spans(&world.state, &drydock_world::scope(), "m:e");
    let outline = spans.iter().map(|span| {
        let parent = spans.iter().find(|other| other.span_id == span.parent_id).map_or("", |parent| &parent.name);
        (parent, &*span.name, (span.end_micros - span.start_micros) / 1_000_000, span.has_failed)
    });
    let expected = [
        ("", "m", 2, false),
        ("m", "A", 0, true),
        ("A", "Quick", 0, false),
        ("A", "Broken", 0, true),
        ("m", "B", 2, false),
    ];
    assert_eq!(outline.collect::<Vec<_>>(), expected);
}

#[test]
fn after_downtime_a_history_lies_between_the_start_and_the_end_of_its_execution() {
    let (mut world, execution) = start(json!({ "A": { "Type": "Wait", "Seconds": 5, "End": true } }), json!({}));
    let sleep = |world: &mut World| {
        let later = world.now + 500 * 86_400_000;
        world.apply(drydock_state::Command::SetClock(later));
        world.now = later;
    };
    world.run_timers();
    sleep(&mut world);
    assert_eq!(finish(&mut world, &execution).1, 5);
    sleep(&mut world);
    let described = done(&mut world, "DescribeExecution", execution.clone());
    let history = done(&mut world, "GetExecutionHistory", execution);
    let events = history["events"].as_array().unwrap();
    assert_eq!(events[0]["timestamp"], described["startDate"]);
    assert_eq!(events.last().unwrap()["timestamp"], described["stopDate"]);
}

#[test]
fn a_flow_begins_with_its_start_and_shows_how_each_state_went() {
    use drydock_state::query::component::Condition::{Failing, Healthy, Warning};
    let states = json!({
        "1": { "Type": "Succeed" },
        "A": { "Type": "Pass", "Next": "B" },
        "B": {
            "Type": "Parallel", "Branches": [{ "StartAt": "D", "States": { "D": { "Type": "Fail" } } }],
            "Catch": [{ "ErrorEquals": ["States.ALL"], "Next": "C" }], "Next": "1",
        },
        "C": { "Type": "Fail", "Error": "Torn" },
    });
    let (mut world, execution) = start(states, json!({}));
    finish(&mut world, &execution);
    let arn = text(&done(&mut world, "DescribeExecution", execution), "/stateMachineArn");
    let query = drydock_kit::Query::new(&world.state, &world.scope);
    let flow = &world.state.ask(|service| service.flows(&query, &arn)).unwrap()[0];
    assert_eq!((&*flow.name, flow.stopped_at), ("e", Some(world.now)));
    let shown: Vec<_> = flow.states.iter().map(|state| (&*state.name, state.condition, state.next.clone())).collect();
    let expected = [
        ("A", Some(Healthy), vec![2]),
        ("1", None, vec![]),
        ("B", Some(Warning), vec![4, 3, 1]),
        ("C", Some(Failing), vec![]),
        ("D", Some(Failing), vec![]),
    ];
    assert_eq!(shown, expected);
}

#[test]
fn a_task_state_acts_with_the_role_of_its_state_machine() {
    let function = "arn:aws:lambda:eu-west-1:123456789012:function:f";
    let (mut world, _) = start(json!({ "A": { "Type": "Task", "Resource": function, "End": true } }), json!({}));
    assert!(world.run_next_timer(&mut Default::default(), None));
    let actor = world.next_due(&mut Default::default(), None).unwrap().actor.unwrap();
    assert_eq!(actor.source, "arn:aws:states:eu-west-1:123456789012:stateMachine:m");
    assert_eq!([actor.role, actor.creator], ["role/r", "root"].map(|name| format!("arn:aws:iam::123456789012:{name}")));
}

#[test]
fn each_operator_of_a_choice_accepts_one_value_and_rejects_another() {
    let early = "2025-01-01T00:00:00Z";
    let late = "2025-01-01T00:00:01Z";
    let cases = json!([
        ["NumericLessThan", 2, 1, 2],
        ["NumericLessThanEquals", 2, 2, 3],
        ["NumericGreaterThanEquals", 2, 2, 1],
        ["NumericEqualsPath", "$.two", 2, "2"],
        ["StringGreaterThan", "a", "b", "a"],
        ["BooleanEquals", true, true, false],
        ["TimestampLessThan", late, early, late],
        ["StringMatches", "a*\\**c", "ab*c", "abc"],
        ["StringMatches", "a", "a", "ab"],
        ["IsNull", true, null, 0],
        ["IsNumeric", true, 1, "1"],
        ["IsString", false, 1, "1"],
        ["IsBoolean", true, false, 0],
        ["IsTimestamp", true, early, "soon"],
    ]);
    for case in cases.as_array().unwrap() {
        let rule = json!({ "Variable": "$.value", text(case, "/0"): case[1], "Next": "B" });
        let states = json!({ "A": { "Type": "Choice", "Choices": [rule] }, "B": { "Type": "Pass", "Result": "yes", "End": true } });
        let results = [&case[2], &case[3]].map(|value| run(states.clone(), json!({ "value": value, "two": 2 })).0);
        assert_eq!(results, ["yes", "States.NoChoiceMatched"], "{case}");
    }
}

#[test]
fn a_state_that_copies_too_much_fails_even_if_its_output_is_small() {
    for (copies, expected) in [(2, json!(2)), (50, json!("States.DataLimitExceeded"))] {
        let expression = format!("States.ArrayLength(States.Array({}))", vec!["$"; copies].join(", "));
        let state = json!({ "Type": "Pass", "Parameters": { "v.$": expression }, "OutputPath": "$.v", "End": true });
        assert_eq!(run(json!({ "A": state }), json!("a".repeat(100_000))).0, expected);
    }
}
