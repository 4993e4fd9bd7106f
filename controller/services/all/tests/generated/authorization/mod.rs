//! Compares every operation's IAM action and resources with AWS's Service Authorization Reference.

mod cases;
mod spellings;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use drydock_kit::authorization::Permission;
use drydock_policy::wildcard;
use drydock_services::ALL;
use drydock_world::{Request, World};
use prost::Message as _;
use serde_json::{Value, json};

use super::Example;
use super::transcript::TRANSCRIPTS;

/// The operations whose resources differ from the reference, each group with the reason.
const DIFFERENT: &[(&str, &str)] = &[
    (
        "ecs:DeregisterTaskDefinition kinesis:DisableEnhancedMonitoring kinesis:EnableEnhancedMonitoring kinesis:UpdateShardCount \
         kinesis:UpdateStreamMode lambda:CreateEventSourceMapping lambda:ListEventSourceMappings \
         logs:DeleteIndexPolicy logs:DescribeQueries logs:PutIndexPolicy",
        "the reference lists no resource, but releases have accepted a policy for the one that the request names",
    ),
    ("cloudwatch:GetMetricData cloudwatch:ListMetrics cloudwatch:PutMetricData", "Drydock has no datasets"),
    ("cloudformation:ListStackRefactors logs:ListLogAnomalyDetectors", "the request can't name such a resource"),
    ("apigatewayv2:TagResource", "the request is a POST, but the reference lists tags only for other methods"),
    ("logs:DescribeLogGroups", "AWS's refusals name a log group without a name"),
    ("logs:GetQueryResults", "a query and its log groups are outside the state"),
    ("logs:DeleteDeliverySource", "the reference gives it a destination, which the request doesn't name"),
];

/// The forms of ARNs for each action in lower case.
static REFERENCE: LazyLock<BTreeMap<String, Vec<&str>>> = LazyLock::new(|| {
    let mut reference = BTreeMap::new();
    for line in include_str!("reference.txt").lines().filter(|line| !line.starts_with('#')) {
        let [prefix, actions, patterns] = line.split(" |").collect::<Vec<_>>()[..] else { panic!("{line}") };
        for action in actions.split_whitespace() {
            reference.insert(format!("{prefix}:{action}"), patterns.split_whitespace().collect());
        }
    }
    reference
});

/// All of AWS's operations that Drydock has, as `PACKAGE:OPERATION`.
fn operations() -> BTreeSet<String> {
    let packages: BTreeSet<&str> = drydock_requests::entrance::apis(&ALL).map(|api| api.package).collect();
    let mut operations = BTreeSet::new();
    for set in ALL.descriptors().collect::<BTreeSet<_>>() {
        for file in prost_types::FileDescriptorSet::decode(set).unwrap().file {
            let Some(package) = file.package().split('.').nth(1).filter(|name| packages.contains(name)) else {
                continue;
            };
            let methods = file.service.iter().flat_map(|service| &service.method);
            operations.extend(methods.map(|method| format!("{package}:{}", method.name())));
        }
    }
    for table in ALL.tables() {
        operations.extend(table.public_operations().map(|operation| format!("{}:{}", table.name, operation.name)));
    }
    operations
}

fn permissions(world: &World, operation: &str, request: &Value) -> Vec<Permission> {
    let (package, name) = operation.split_once(':').unwrap();
    let parts = Permission::of_parts(&world.state, &world.scope, package, name, request);
    if parts.is_empty() { vec![Permission::of(&world.state, &world.scope, package, name, request)] } else { parts }
}

/// A request for an operation whose examples name no resource. It has those fields of `names.json` that the operation has.
fn with_names(operation: &str) -> Value {
    static NAMES: LazyLock<Value> = LazyLock::new(|| include_str!("names.json").parse().unwrap());
    let (package, name) = operation.split_once(':').unwrap();
    let fields = NAMES.get(operation).or_else(|| NAMES.get(package)).cloned().unwrap_or_else(|| json!({}));
    match Request::named(&ALL, package, name) {
        Some(blank) => blank
            .with_json(fields.to_string().as_bytes())
            .unwrap_or_else(|error| panic!("{operation}: {error}"))
            .fields()
            .unwrap(),
        None => fields,
    }
}

fn examples() -> impl Iterator<Item = &'static Example> {
    TRANSCRIPTS.values().flat_map(|transcript| &transcript.examples)
}

/// How the permissions for an operation's requests differ from the reference.
fn difference(permissions: &[Permission]) -> Option<String> {
    let names_resource = permissions.iter().any(|permission| permission.resources != ["*"]);
    permissions.iter().find_map(|permission| {
        let action = permission.action_in_policies();
        let Some(patterns) = REFERENCE.get(&action.to_lowercase()) else {
            return Some(format!("IAM has no action {action}"));
        };
        if !patterns.is_empty() && !names_resource {
            return Some(format!("no request names a resource such as {}", patterns[0]));
        }
        let fits = |arn: &str| patterns.iter().any(|pattern| wildcard::matches(&format!("arn:aws:{pattern}"), arn));
        let misfit = permission.resources.iter().find(|arn| *arn != "*" && !fits(arn))?;
        Some(format!("{action} doesn't take {misfit}"))
    })
}

#[test]
fn every_operation_has_a_row_and_every_pattern_of_a_row_has_an_operation() {
    let mut used = BTreeSet::new();
    let mut problems = Vec::new();
    for operation in operations() {
        let (package, name) = operation.split_once(':').unwrap();
        match ALL.authorization(package).and_then(|api| Some((api.package, api.row(name)?))) {
            Some((package, row)) => {
                let patterns = row.operations.split(' ').filter(|pattern| wildcard::matches(pattern, name));
                used.extend(patterns.map(|pattern| (package, pattern)));
            }
            None => problems.push(format!("{operation} has no row")),
        }
    }
    for api in ALL.services().flat_map(|service| service.authorization) {
        let patterns = api.rows.iter().flat_map(|row| row.operations.split(' '));
        let unused = patterns.filter(|pattern| !used.contains(&(api.package, pattern)));
        problems.extend(unused.map(|pattern| format!("{}:{pattern} decides no operation", api.package)));
    }
    assert!(problems.is_empty(), "{problems:#?}");
}

#[test]
fn every_operation_asks_for_the_action_and_the_resources_of_the_reference() {
    let empty = crate::world();
    let mut problems = Vec::new();
    for operation in operations() {
        let own = examples().filter(|example| example.operation == operation);
        let mut asked: Vec<_> =
            own.flat_map(|example| permissions(&example.world, &operation, &example.request)).collect();
        if asked.iter().all(|permission| permission.resources == ["*"]) {
            asked.extend(permissions(&empty, &operation, &with_names(&operation)));
        }
        let is_excused = DIFFERENT.iter().any(|(names, _)| names.split(' ').any(|name| name == operation));
        match difference(&asked) {
            Some(difference) if !is_excused => problems.push(format!("{operation}: {difference}")),
            None if is_excused => problems.push(format!("{operation} no longer differs")),
            _ => {}
        }
    }
    assert!(problems.is_empty(), "{problems:#?}");
}
