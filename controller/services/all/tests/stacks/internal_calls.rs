//! The calls of all resource types against AWS's model. `drydock_kit::resources::audit` fails each test in which a service makes up a field. The
//! first test here reaches the calls that other tests don't, by giving each handler every property of its schema.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Query;
use drydock_kit::resources::{Purpose, ResourceType, Run, Stop, audit, entries, read, text};
use drydock_services::ALL;
use drydock_world::World;
use serde_json::{Value, json};

use super::every_type::schema;

/// A value with every field of a shape. WAF's statements contain each other, so each definition is filled only once.
fn sample(schema: &Value, shape: &Value, filled: &mut BTreeSet<String>) -> Value {
    match shape {
        Value::Array(item) => json!([sample(schema, &item[0], filled)]),
        Value::Object(fields) => fields
            .iter()
            .filter(|(name, _)| *name != "!")
            .map(|(name, field)| (name, sample(schema, field, filled)))
            .collect(),
        _ => match text(shape).as_str() {
            "b" => json!(true),
            "i" | "n" => json!(1),
            "s" => json!("1"),
            name if name.starts_with('#') && filled.insert(name.to_owned()) => {
                sample(schema, &schema["definitions"][&name[1..]], filled)
            }
            _ => json!({}),
        },
    }
}

/// The calls that a handler makes if each of them succeeds with an empty response, until it needs its resource to exist.
fn calls(
    world: &World,
    kind: &ResourceType,
    purpose: Purpose,
    before: &Value,
    properties: &Value,
) -> Vec<(String, Value)> {
    let tag_property = text(&schema(kind.name)["tags"]);
    let mut made: Vec<(String, Value)> = Vec::new();
    loop {
        let journal = |operation: &str, request: &Value| {
            made.iter().any(|call| call.0 == operation && call.1 == *request).then_some((world.now, Ok(Value::Null)))
        };
        let run = Run {
            query: Query::at(&world.state, &world.scope, world.now),
            home_region: &world.scope.region,
            stack_id: "arn:aws:cloudformation:eu-west-1:123456789012:stack/app/1",
            logical_id: "It",
            type_name: kind.name,
            purpose,
            name: "it",
            properties,
            before,
            policies: &Value::Null,
            name_property: kind.name_property,
            tag_property: &tag_property,
            started_at: world.now,
            signals: 0,
            is_first: false,
            journal: &journal,
            report: RefCell::default(),
        };
        let step = if purpose == Purpose::Delete { (kind.delete)(&run) } else { kind.deploy(&run) };
        let Err(Stop::Call(operation, request)) = step else { return made };
        made.push((operation, request));
    }
}

/// A handler passes some of a template's fields to an operation that lacks them. A new line in the list may mean that the API has another
/// name for the field, which belongs in the engine's `spelling.rs`.
#[test]
fn handlers_make_up_no_field_and_pass_on_only_the_listed_ones_in_vain() {
    let world = crate::world();
    let mut unknown = BTreeMap::<String, BTreeSet<String>>::new();
    for kind in ALL.services().flat_map(|service| service.resource_types).copied().flatten() {
        let schema = schema(kind.name);
        let full = sample(&schema, &schema["properties"], &mut BTreeSet::new());
        let is_fixed = |name: &str| {
            [&schema["create_only"], &schema["properties"]["!"]]
                .iter()
                .any(|names| super::list(names).contains(&json!(name)))
        };
        let least: Value =
            entries(&full).filter(|(name, _)| is_fixed(name)).map(|(name, value)| (name, value.clone())).collect();
        for (purpose, before, properties) in [
            (Purpose::Create, &Value::Null, &full),
            (Purpose::Create, &Value::Null, &least),
            (Purpose::Update, &least, &full),
            (Purpose::Update, &full, &least),
            (Purpose::Delete, &Value::Null, &full),
        ] {
            for (operation, request) in calls(&world, kind, purpose, before, properties) {
                let (package, name) = operation.split_once(':').unwrap();
                let request = drydock_cloudformation::respelled(&operation, &request);
                let paths = audit::unknown_fields(&ALL, package, name, &request);
                unknown.entry(operation).or_default().extend(paths.expect(kind.name));
            }
        }
    }
    assert!(unknown.len() > 500, "{} operations", unknown.len());
    unknown.retain(|_, paths| !paths.is_empty());
    let lines: Vec<String> = unknown
        .into_iter()
        .map(|(operation, paths)| format!("{operation} {}\n", Vec::from_iter(paths).join(" ")))
        .collect();
    expect_test::expect_file!["passed_in_vain.txt"].assert_eq(&lines.concat());
}

#[test]
fn unknown_fields_are_found_at_any_depth_in_each_kind_of_operation() {
    for (package, operation, request, expected) in [
        (
            "events",
            "PutTargets",
            json!({ "Rule": "a", "Targets": [{ "Id": "a", "Name": "b" }], "Absent": null }),
            "Targets.Name",
        ),
        ("iam", "TagRole", json!({ "RoleName": "a", "Tags": [{ "Key": "a", "value": "b" }] }), "Tags.value"),
        (
            "ecs",
            "UpdateService",
            json!({ "deploymentConfiguration": { "maximum": 1 } }),
            "deploymentConfiguration.maximum",
        ),
        ("logs", "CreateLogGroup", json!({ "tags": { "any": "key" }, "name": "a" }), "name"),
    ] {
        assert_eq!(audit::unknown_fields(&ALL, package, operation, &request).unwrap(), [expected]);
    }
}

#[test]
#[should_panic(expected = "AWS's model lacks: [\"Prefix\"]")]
fn a_read_with_an_unknown_field_fails_its_test() {
    let world = crate::world();
    drop(read(&Query::new(&world.state, &world.scope), "sqs:ListQueues", &json!({ "Prefix": "a" })));
}

#[test]
#[should_panic(expected = "sqs:ListQueue, which doesn't exist")]
fn a_read_of_an_unknown_operation_fails_its_test() {
    let world = crate::world();
    drop(read(&Query::new(&world.state, &world.scope), "sqs:ListQueue", &json!({})));
}

#[test]
fn a_controller_ignores_an_unknown_field() {
    let state = drydock_state::State::default().with_services(&ALL);
    assert!(read(&Query::new(&state, &drydock_world::scope()), "sqs:ListQueues", &json!({ "Prefix": "a" })).is_ok());
}
