//! Updates of a template that has one resource of every supported type.

use std::collections::{BTreeMap, BTreeSet};

use drydock_check::change::ChangeAction;
use drydock_check::is_failure;
use drydock_check::offline::Stack;
use drydock_cloudformation::Template;
use serde_json::{Value, json};

use super::{deployed, named, update_stacks, verdicts};

const SCHEMAS: &str = include_str!("../../../services/cloudformation/src/schemas.txt");
/// The supported types whose resources keep data.
const HOLDERS: [&str; 16] = [
    "AWS::DynamoDB::GlobalTable",
    "AWS::DynamoDB::Table",
    "AWS::ECR::Repository",
    "AWS::EFS::FileSystem",
    "AWS::ElastiCache::CacheCluster",
    "AWS::ElastiCache::ReplicationGroup",
    "AWS::ElastiCache::ServerlessCache",
    "AWS::KMS::Key",
    "AWS::Kinesis::Stream",
    "AWS::Logs::LogGroup",
    "AWS::OpenSearchService::Domain",
    "AWS::RDS::DBCluster",
    "AWS::RDS::DBInstance",
    "AWS::S3::Bucket",
    "AWS::SQS::Queue",
    "AWS::SecretsManager::Secret",
];

fn every_type() -> Value {
    Template::parse(include_str!("../../../../tests/templates/every-type.yaml")).unwrap().root
}

fn stack(template: &Value, version: &str) -> [Stack; 1] {
    let files = [("nested.yaml".to_owned(), include_str!("../../../../tests/templates/nested.yaml").to_owned())];
    let parameters = [("Version".to_owned(), version.to_owned())];
    [Stack { files: files.into(), parameters: parameters.into(), ..named("every", template) }]
}

/// The template with only one resource and those that it needs.
fn reduced(template: &Value, logical_id: &str, needs: &BTreeMap<&str, &[String]>) -> Value {
    let (mut kept, mut open) = (BTreeSet::new(), vec![logical_id]);
    while let Some(name) = open.pop() {
        if kept.insert(name) {
            open.extend(needs[name].iter().map(String::as_str));
        }
    }
    let resources: Value = kept.into_iter().map(|name| (name, template["Resources"][name].clone())).collect();
    json!({ "Parameters": template["Parameters"], "Conditions": template["Conditions"], "Resources": resources })
}

fn create_only(type_name: &str) -> Vec<String> {
    let schema = SCHEMAS.lines().find_map(|line| line.strip_prefix(type_name)?.strip_prefix(' '));
    let paths = schema.map(|schema| schema.parse::<Value>().unwrap()["create_only"].take());
    paths.map(|paths| serde_json::from_value(paths).unwrap()).unwrap_or_default()
}

#[test]
fn an_ordinary_update_of_every_type_is_not_refused() {
    let [first, second] = ["1", "2"].map(|version| stack(&every_type(), version));
    let same = update_stacks(&first, &first);
    assert!(same.resources.is_empty() && same.findings.is_empty(), "{same:#?}");

    let change = update_stacks(&first, &second);
    assert!(change.resources.len() > 150, "{}", change.resources.len());
    let mut failures = change.findings;
    failures.retain(|finding| is_failure(finding) || drydock_check::change::is_undecided(finding));
    // The second version turns this queue into a FIFO queue.
    assert_eq!(verdicts(&failures), ["WouldFailOnAws data-loss Dead"], "{failures:#?}");
}

#[test]
fn each_create_only_property_replaces_its_resource_and_loses_its_data() {
    let every = every_type();
    let whole = deployed(&stack(&every, "1"));
    let planned = &whole.stacks().iter().find(|outline| outline.name == "every").unwrap().planned;
    let needs = planned.iter().map(|one| (one.logical_id.as_str(), &one.needs[..])).collect();
    let (mut faults, mut types, mut tried) = (Vec::new(), BTreeSet::new(), 0);
    for resource in planned {
        let (logical_id, type_name) = (resource.logical_id.as_str(), resource.r#type.as_str());
        // An instance of a cluster has no data of its own.
        let is_member = type_name == "AWS::RDS::DBInstance" && resource.properties.contains("DBClusterIdentifier");
        let paths = create_only(type_name);
        if is_member || paths.is_empty() || !types.insert(type_name) {
            continue;
        }
        let before = reduced(&every, logical_id, &needs);
        let old = deployed(&stack(&before, "1"));
        for path in paths {
            let mut after = before.clone();
            let properties = &mut after["Resources"][logical_id]["Properties"];
            // The value needn't be valid, because the replacement follows from the declarations.
            *path.split('/').fold(properties, |parent, name| {
                if !parent.is_object() {
                    *parent = json!({});
                }
                &mut parent[name]
            }) = "77".into();
            let change = old.update(&stack(&after, "1"), &old, None).unwrap();
            let is_own = |one: &Option<drydock_check::FindingResource>| one.as_ref().unwrap().logical_id == logical_id;
            let action = change.resources.iter().find(|one| is_own(&one.resource)).map(|one| one.action());
            let is_warned = change.findings.iter().any(|one| one.name == "data-loss" && is_own(&one.resource));
            if action != Some(ChangeAction::Replace) || is_warned != HOLDERS.contains(&type_name) {
                faults.push(format!("{type_name} {path}: {action:?}, {:?}", verdicts(&change.findings)));
            }
            tried += 1;
        }
    }
    assert!(faults.is_empty() && tried > 500, "{tried}: {faults:#?}");
}
