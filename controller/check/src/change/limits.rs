//! Updates in place that AWS refuses although both values are valid, and that Drydock's services accept.

use std::collections::BTreeMap;

use drydock_kit::resources::{items, text};
use serde_json::Value;

use super::{ChangeAction, Step, Tool};
use crate::Report;

/// AWS's reason for a refusal, and the way around it.
type Refusal = (String, &'static str);
type Limit = fn(&Step) -> Option<Refusal>;

const LIMITS: &[(&str, Limit)] = &[
    ("AWS::DynamoDB::Table", indexes),
    ("AWS::ElastiCache::CacheCluster", downgrade),
    ("AWS::ElastiCache::ReplicationGroup", downgrade),
    ("AWS::ElastiCache::ReplicationGroup", failover),
    ("AWS::RDS::DBCluster", downgrade),
    ("AWS::RDS::DBCluster", major_upgrade),
    ("AWS::RDS::DBInstance", downgrade),
    ("AWS::RDS::DBInstance", major_upgrade),
    ("AWS::RDS::DBInstance", storage),
];

pub(super) fn examine(step: &Step, report: &mut Report) {
    if step.action != ChangeAction::Update {
        return;
    }
    let of_type = LIMITS.iter().filter(|(type_name, _)| *type_name == step.type_name);
    for (reason, fix) in of_type.filter_map(|(_, limit)| limit(step)).chain(service_token(step)) {
        step.report(report, step.refusal(&reason).fix(fix));
    }
}

fn both<T>(step: &Step, read: impl Fn(&Value) -> Option<T>) -> Option<(T, T)> {
    read(&step.before.properties).zip(read(&step.after.properties))
}

fn number(value: &Value) -> Option<u64> {
    text(value).parse().ok()
}

/// The numbers at the start of the versions before and after. Those of different engines can't be compared.
fn versions(step: &Step) -> Option<(Vec<u64>, Vec<u64>)> {
    let numbers = |properties: &Value| {
        let version = text(&properties["EngineVersion"]);
        let numbers: Vec<u64> = version.split('.').map_while(|part| part.parse().ok()).collect();
        (!numbers.is_empty()).then_some(numbers)
    };
    both(step, numbers).filter(|_| !step.changes("Engine"))
}

fn downgrade(step: &Step) -> Option<Refusal> {
    let (before, after) = versions(step)?;
    // A version without its last numbers stands for all of them.
    let shared = before.len().min(after.len());
    (after[..shared] < before[..shared]).then(|| {
        let [before, after] = [&step.before, &step.after].map(|version| text(&version.properties["EngineVersion"]));
        (
            format!("The engine can't be downgraded from {before} to {after}"),
            "Keep the version, or restore an earlier snapshot.",
        )
    })
}

fn major_upgrade(step: &Step) -> Option<Refusal> {
    let properties = &step.after.properties;
    // CloudFormation's clusters have no such property, and an instance of a cluster has the cluster's version.
    let is_exempt = match step.type_name.as_str() {
        "AWS::RDS::DBCluster" => step.tool == Tool::CloudFormation,
        _ => !text(&properties["DBClusterIdentifier"]).is_empty(),
    };
    let (before, after) = versions(step)?;
    // The major versions of these engines have two numbers.
    let length =
        if ["mysql", "mariadb"].contains(&text(&properties["Engine"]).to_lowercase().as_str()) { 2 } else { 1 };
    let is_major = before.get(..length).zip(after.get(..length)).is_some_and(|(before, after)| after > before);
    let fix = match step.tool {
        Tool::CloudFormation => "Set AllowMajorVersionUpgrade to true.",
        Tool::Terraform => "Set allow_major_version_upgrade to true.",
    };
    (is_major && !is_exempt && text(&properties["AllowMajorVersionUpgrade"]) != "true").then(|| {
        ("The AllowMajorVersionUpgrade flag must be present when upgrading to a new major version".to_owned(), fix)
    })
}

fn storage(step: &Step) -> Option<Refusal> {
    let (before, after) = both(step, |properties| number(&properties["AllocatedStorage"]))?;
    // Both tools ignore a lower value if the storage scales by itself.
    let scales = number(&step.after.properties["MaxAllocatedStorage"]).is_some_and(|limit| limit > 0);
    (after < before && !scales).then(|| {
        (
            format!("The storage can't shrink from {before} to {after} GiB"),
            "Keep the storage, or move to a new database.",
        )
    })
}

/// CloudFormation modifies the group before it adds nodes.
fn failover(step: &Step) -> Option<Refusal> {
    let (was_on, is_on) = both(step, |properties| Some(text(&properties["AutomaticFailoverEnabled"]) == "true"))?;
    let had_one_node = number(&step.before.properties["NumCacheClusters"]) == Some(1);
    (step.tool == Tool::CloudFormation && had_one_node && is_on && !was_on).then(|| {
        let reason = "Replication group must have at least one read replica to enable autofailover";
        (reason.to_owned(), "Add the replica first, and enable the failover in a second update.")
    })
}

/// Terraform's provider changes one index after the other.
fn indexes(step: &Step) -> Option<Refusal> {
    let by_name = |properties: &Value| {
        let definition = |index: &Value| {
            let mut projected: Vec<String> = items(&index["Projection"]["NonKeyAttributes"]).iter().map(text).collect();
            projected.sort();
            (index["KeySchema"].clone(), index["Projection"]["ProjectionType"].clone(), projected)
        };
        let all = items(&properties["GlobalSecondaryIndexes"]).iter();
        Some(all.map(|index| (text(&index["IndexName"]), definition(index))).collect::<BTreeMap<_, _>>())
    };
    let (before, after) = both(step, by_name).filter(|_| step.tool == Tool::CloudFormation)?;
    let kept = before.keys().filter(|name| after.contains_key(*name)).count();
    if before.len() + after.len() - 2 * kept > 1 {
        let reason = "Cannot perform more than one GSI creation or deletion in a single update";
        return Some((reason.to_owned(), "Add or remove one index in each update."));
    }
    let (name, _) = before.iter().find(|(name, old)| after.get(*name).is_some_and(|new| new != *old))?;
    Some((
        format!("The keys and the projection of the index {name} can't be updated"),
        "Add an index with another name.",
    ))
}

fn service_token(step: &Step) -> Option<Refusal> {
    let (before, after) = both(step, |properties| properties["ServiceToken"].as_str().map(str::to_owned))?;
    (before != after)
        .then(|| ("Modifying service token is not allowed".to_owned(), "Give the custom resource a new logical id."))
}
