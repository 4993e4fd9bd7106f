//! Versions and aliases.

use drydock_world::{World, text};
use serde_json::{Value, json};

use crate::{ask, done, finish, machine};

/// Returns the ARN of a state machine whose versions 1 and 2 give their numbers, and whose current revision gives 3.
fn published(world: &mut World) -> String {
    let giving = |number: u32| machine(&json!({ "A": { "Type": "Pass", "Result": number, "End": true } }));
    let arn = text(&done(world, "CreateStateMachine", giving(1)), "/stateMachineArn");
    for number in 1..=3 {
        let update =
            json!({ "stateMachineArn": arn, "definition": giving(number)["definition"], "publish": number < 3 });
        done(world, "UpdateStateMachine", update);
    }
    arn
}

fn output(world: &mut World, arn: &str) -> Value {
    let execution = done(world, "StartExecution", json!({ "stateMachineArn": arn }));
    finish(world, &execution).0
}

#[test]
fn a_version_keeps_its_definition_and_its_number_is_never_reused() {
    let world = &mut World::with(&[&drydock_stepfunctions::SERVICE]);
    let arn = published(world);
    assert_eq!([":1", ":2", ""].map(|qualifier| output(world, &format!("{arn}{qualifier}"))), [1, 2, 3]);
    done(world, "DeleteStateMachineVersion", json!({ "stateMachineVersionArn": format!("{arn}:2") }));
    for _ in 0..2 {
        let version = done(world, "PublishStateMachineVersion", json!({ "stateMachineArn": arn }));
        assert_eq!(version["stateMachineVersionArn"], format!("{arn}:3"));
    }
}

#[test]
fn an_alias_divides_executions_by_weight_and_goes_with_its_machine() {
    let world = &mut World::with(&[&drydock_stepfunctions::SERVICE]);
    let arn = published(world);
    let routes = [(1, 80), (2, 20)]
        .map(|(number, weight)| json!({ "stateMachineVersionArn": format!("{arn}:{number}"), "weight": weight }));
    let alias = done(world, "CreateStateMachineAlias", json!({ "name": "live", "routingConfiguration": routes }));
    let of_second = (0..100).filter(|_| output(world, &format!("{arn}:live")) == 2).count();
    assert!((8..35).contains(&of_second), "{of_second}");
    let listed = done(world, "ListExecutions", json!({ "stateMachineArn": format!("{arn}:2") }));
    assert_eq!(listed["executions"].as_array().unwrap().len(), of_second);
    assert!(ask(world, "DeleteStateMachineVersion", &routes[0]).unwrap_err().ends_with("[live]"));

    done(world, "DeleteStateMachine", json!({ "stateMachineArn": arn }));
    assert!(ask(world, "DescribeStateMachineAlias", &alias).unwrap_err().starts_with("ResourceNotFound"));
    assert!(ask(world, "StartExecution", &json!({ "stateMachineArn": format!("{arn}:1") })).is_err());
}
