//! Rules that trigger themselves through state machines, tasks and functions.

use drydock_kit::{Lineage, PROBLEM_SHOWN_MS};
use drydock_model::resources::Available;
use drydock_world::{World, done};
use serde_json::{Value, json};

use super::{ROLE, machine, problems, put_event, rule};
use crate::callers::{add_function, arn};

const REPORT: &str = "warning loop: The rule echo of the bus default in eu-west-1 keeps triggering itself";

fn executions(world: &mut World, machine: &Value) -> usize {
    done(world, "stepfunctions:ListExecutions", json!({ "stateMachineArn": machine }))["executions"]
        .as_array()
        .unwrap()
        .len()
}

#[test]
fn a_loop_through_a_state_machine_ends_and_is_named_for_an_hour() {
    let world = &mut crate::world();
    let machine = machine(world, "m", json!({ "A": { "Type": "Succeed" } }));
    rule(world, &["shop", "aws.states"], json!({ "Arn": machine, "RoleArn": ROLE, "Input": "{}" }));
    put_event(world, "");
    world.run_timers();
    assert_eq!(executions(world, &machine), 11);
    assert!(problems(world).starts_with(REPORT));
    world.now += PROBLEM_SHOWN_MS + 1;
    assert_eq!(problems(world), "");
}

#[test]
fn a_loop_through_the_tasks_of_a_state_machine_ends() {
    let world = &mut crate::world();
    world.cluster("default");
    world.join("a", Available { cpu: 40_960, memory_mib: 81_920, ..Available::default() }, "a");
    world.call(&drydock_world::definition("job", 128, 128)).unwrap();
    let state = json!({ "Type": "Task", "Resource": "arn:aws:states:::ecs:runTask", "Parameters": { "TaskDefinition": "job" }, "End": true });
    let machine = machine(world, "m", json!({ "A": state }));
    rule(world, &["shop", "aws.ecs"], json!({ "Arn": machine, "RoleArn": ROLE }));
    put_event(world, "");
    world.run_timers();
    assert_eq!(world.state.all_tasks().count(), 11);
}

#[test]
fn a_workflow_that_takes_its_time_may_restart_itself_for_ever() {
    let world = &mut crate::world();
    let entry = json!({ "Source": "shop", "DetailType": "again", "Detail": {} });
    let announce = json!({ "Type": "Task", "Resource": "arn:aws:states:::events:putEvents", "Parameters": { "Entries": [entry] }, "End": true });
    let machine = machine(world, "m", json!({ "A": { "Type": "Wait", "Seconds": 60, "Next": "B" }, "B": announce }));
    rule(world, &["shop"], json!({ "Arn": machine, "RoleArn": ROLE }));
    put_event(world, "");
    for _ in 0..40 {
        world.run_timers();
        world.now += 60_000;
    }
    assert_eq!(executions(world, &machine), 40);
    assert_eq!(problems(world), "");
}

#[test]
fn a_loop_through_the_destination_of_a_function_ends() {
    let world = &mut crate::world();
    add_function(world);
    let destinations = json!({ "OnSuccess": { "Destination": arn("events", "event-bus/default") } });
    done(
        world,
        "lambda:PutFunctionEventInvokeConfig",
        json!({ "FunctionName": "f", "DestinationConfig": destinations }),
    );
    rule(world, &["shop", "lambda"], json!({ "Arn": arn("lambda", "function:f"), "Input": "{}" }));
    put_event(world, "");
    world.run_timers();
    assert_eq!(world.invoked.len(), 18);
    assert!(problems(world).starts_with(REPORT));
}

#[test]
fn a_functions_own_events_may_pass_a_rule_a_few_times_but_not_without_end() {
    let world = &mut crate::world();
    add_function(world);
    rule(world, &["shop"], json!({ "Arn": arn("lambda", "function:f") }));
    // Like an SDK, the function passes its trace header on.
    let chain = |world: &mut World, steps: usize| {
        let mut header = String::new();
        let is_invoked = |_: &usize| {
            put_event(world, &header);
            world.run_timers();
            world.invoked.pop().map(|invocation| header = invocation.trace_header).is_some()
        };
        (0..steps).take_while(is_invoked).count()
    };
    assert_eq!([(); 12].map(|()| chain(world, 8)), [8; 12]);
    assert_eq!(problems(world), "");
    assert_eq!(chain(world, 100), 18);
}

#[test]
fn the_longest_chain_fits_into_a_trace_header() {
    let names: Vec<String> = (0..20).map(|number| format!("rule {number}")).collect();
    let lineage = Lineage::of(&names);
    assert_eq!(lineage, Lineage::of(&names[4..]));
    let header = lineage.added_to("Root=1-5759e988-bd862e3fe1be46a994272793;Parent=53995c3f42cd8ad8;Sampled=1");
    assert!(drydock_model::traces::is_header(&header));
    assert_eq!(lineage.added_to(&header), header);
    assert_eq!(Lineage::in_header(&header), Some(lineage));
    assert_eq!(Lineage::in_header("Drydock=forwarded:0000zzzz:0000000a").unwrap().marks(), ["0000000a"]);
}

#[test]
fn a_ring_of_several_rules_ends_too() {
    let world = &mut crate::world();
    for (source, next) in [("shop", "stock"), ("stock", "post"), ("post", "shop")] {
        let entry = json!({ "Source": next, "DetailType": "again", "Detail": {} });
        let state = json!({ "Type": "Task", "Resource": "arn:aws:states:::events:putEvents", "Parameters": { "Entries": [entry] }, "End": true });
        let target = json!({ "Id": "machine", "Arn": machine(world, source, json!({ "A": state })), "RoleArn": ROLE });
        done(
            world,
            "events:PutRule",
            json!({ "Name": source, "EventPattern": json!({ "source": [source] }).to_string() }),
        );
        done(world, "events:PutTargets", json!({ "Rule": source, "Targets": [target] }));
    }
    put_event(world, "");
    assert!(world.run_timers() < 250);
    assert!(problems(world).contains("keeps triggering itself"));
}
