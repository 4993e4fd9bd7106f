//! A handler may accept several spellings of a resource's name. Each of them must need the same permission, or it would evade a `Deny`.

use std::collections::{BTreeMap, BTreeSet};

use drydock_world::ask;
use serde_json::Value;

use super::{Example, examples, operations, permissions};

/// Other spellings succeed in these fields, but name another resource: a new group or role, or a document of another account.
const NOT_THE_SAME: [&str; 3] =
    ["iam:CreateGroup Path", "iam:CreateServiceLinkedRole AWSServiceName", "ssm:CreateAssociation Name"];

/// The transcripts cover the registry's operations, which these aren't. Each request runs after those before it.
const BUILT_IN: &str = r#"ecs:CreateCluster {"clusterName": "shop"}
ecs:RegisterTaskDefinition {"family": "web", "containerDefinitions": [{"name": "app", "image": "app", "memory": 64}]}
ecs:CreateService {"cluster": "shop", "serviceName": "web", "taskDefinition": "web", "desiredCount": 0}
ecs:UpdateService {"cluster": "shop", "service": "arn:aws:ecs:eu-west-1:123456789012:service/shop/web"}
ecs:TagResource {"resourceArn": "arn:aws:ecs:eu-west-1:123456789012:service/shop/web", "tags": [{"key": "a", "value": "b"}]}
ecs:DeleteService {"cluster": "arn:aws:ecs:eu-west-1:123456789012:cluster/shop", "service": "web"}
ecs:DeregisterTaskDefinition {"taskDefinition": "arn:aws:ecs:eu-west-1:123456789012:task-definition/web:1"}
ecs:UpdateCluster {"cluster": "arn:aws:ecs:eu-west-1:123456789012:cluster/shop"}
logs:CreateLogGroup {"logGroupName": "/app/web"}
logs:TagResource {"resourceArn": "arn:aws:logs:eu-west-1:123456789012:log-group:/app/web", "tags": {"a": "b"}}
logs:DeleteLogGroup {"logGroupName": "/app/web"}
ssm:PutParameter {"Name": "/app/key", "Type": "String", "Value": "a"}
ssm:DeleteParameter {"Name": "/app/key"}
secretsmanager:CreateSecret {"Name": "app/key"}
secretsmanager:DeleteSecret {"SecretId": "app/key"}"#;

fn built_in_examples() -> Vec<Example> {
    let mut world = crate::world();
    let example = |line: &str| {
        let (operation, request) = line.split_once(' ').unwrap();
        let example = Example {
            origin: line.to_owned(),
            world: world.clone(),
            operation: operation.to_owned(),
            request: request.parse().unwrap(),
        };
        ask(&mut world, operation, &example.request).unwrap_or_else(|error| panic!("{line}: {error}"));
        example
    };
    BUILT_IN.lines().map(example).collect()
}

fn spellings(name: &str) -> BTreeSet<String> {
    let (start, last) = name.split_at(name.rfind(['/', ':']).map_or(0, |separator| separator + 1));
    let mut spellings = BTreeSet::from([
        last.to_owned(),
        format!("{start}{}", last.to_uppercase()),
        format!("{start}other/{last}"),
        format!("{start}0{last}"),
        name.replace("/shop/", "/"),
        format!("{name}/other"),
        format!("{name}/"),
        format!("{name}:*"),
        format!(" {name} "),
        name.replacen('/', "/other", 1),
        name.replace("us-east-1", "eu-north-1"),
        format!("arn:aws:other:us-east-1:000000000000:other/{last}"),
        format!("arn:aws:other:us-east-1:000000000000:other:{last}"),
    ]);
    spellings.remove(name);
    spellings
}

/// A spelling of one field that reaches the example's resource with another permission.
fn evasion(example: &Example, pointer: &str) -> Option<String> {
    let name = example.request.pointer(pointer)?.as_str()?;
    let with = |spelling: &str| {
        let mut request = example.request.clone();
        *request.pointer_mut(pointer).unwrap() = spelling.into();
        request
    };
    let resources = |request: &Value| -> Vec<String> {
        permissions(&example.world, &example.operation, request)
            .into_iter()
            .flat_map(|permission| permission.resources)
            .collect()
    };
    let succeeds = |request: &Value| ask(&mut example.world.clone(), &example.operation, request).is_ok();
    let expected = resources(&example.request);
    // Success shows that the resource was reached only if the name of another resource fails.
    let another =
        with(&format!("{}{}", name.get(..name.len().checked_sub(1)?)?, if name.ends_with('9') { 8 } else { 9 }));
    if resources(&another) == expected || succeeds(&another) {
        return None;
    }
    // Any statement may apply to an unknown resource, so `*` evades nothing.
    let is_evaded = |found: Vec<String>| found != expected && !found.iter().any(|arn| arn == "*");
    spellings(name).into_iter().find(|spelling| is_evaded(resources(&with(spelling))) && succeeds(&with(spelling)))
}

#[test]
fn every_spelling_that_reaches_a_resource_needs_the_permission_on_it() {
    let mut remaining = operations();
    let mut evasions = BTreeMap::new();
    let built_in = built_in_examples();
    let recorded: Vec<&Example> = examples().filter(|example| remaining.remove(&example.operation)).collect();
    for example in recorded.into_iter().chain(&built_in) {
        for field in example.request.as_object().unwrap().keys() {
            if let Some(spelling) =
                evasion(example, &format!("/{field}")).or_else(|| evasion(example, &format!("/{field}/0")))
            {
                evasions.insert(format!("{} {field}", example.operation), spelling);
            }
        }
    }
    assert!(evasions.keys().eq(NOT_THE_SAME), "{evasions:#?}");
}
