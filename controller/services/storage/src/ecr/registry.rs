//! The settings of a region's whole registry, which are only recorded, and their types in CloudFormation.

use drydock_kit::AwsError;
use drydock_kit::resources::{ResourceType, Run, Step, camel};
use drydock_kit::table::rows::set;
use drydock_kit::table::{Change, Decided, Kind, Members, Records};
use serde_json::{Value, json};

const NO_SCANNING: &str = r#"{ "scanType": "BASIC", "rules": [] }"#;

pub(super) const SCANNING: Kind = Kind {
    name: "scanning configuration",
    built_in: |records| vec![records.filling(&[]).members(NO_SCANNING)],
    promises: "no image is scanned",
    ..Kind::PLAIN
};

pub(super) const REPLICATION: Kind = Kind {
    name: "replication configuration",
    built_in: |_| vec![set(no_replication())],
    promises: "no image is copied",
    ..Kind::PLAIN
};

pub(super) const POLICY: Kind = Kind {
    name: "registry policy",
    made: r#"{ "registryId": "{account}" }"#,
    missing: ("RegistryPolicyNotFoundException", "Registry policy does not exist in the registry with id '{account}'"),
    promises: "the policy isn't enforced",
    ..Kind::PLAIN
};

pub(super) const CACHE_RULE: Kind = Kind {
    name: "pull through cache rule",
    key: &["ecrRepositoryPrefix"],
    made: r#"{ "registryId": "{account}", "createdAt": "{now}" }"#,
    changed: r#"{ "updatedAt": "{now}" }"#,
    missing: ("PullThroughCacheRuleNotFoundException", "The pull through cache rule for '{key}' does not exist"),
    exists: ("PullThroughCacheRuleAlreadyExistsException", "A pull through cache rule with this prefix already exists"),
    promises: "no image is fetched, so push the images under the rule's prefix yourself",
    ..Kind::PLAIN
};

pub(crate) const TYPES: &[ResourceType] = &[
    ResourceType::new(
        "AWS::ECR::RegistryScanningConfiguration",
        |run| put(run, "ecr:PutRegistryScanningConfiguration", "*"),
        |run| run.remove("ecr:PutRegistryScanningConfiguration", json!({})),
    )
    .recorded(),
    ResourceType::new(
        "AWS::ECR::ReplicationConfiguration",
        |run| put(run, "ecr:PutReplicationConfiguration", "*"),
        |run| run.remove("ecr:PutReplicationConfiguration", no_replication()),
    )
    .recorded(),
    ResourceType::new(
        "AWS::ECR::RegistryPolicy",
        |run| put(run, "ecr:PutRegistryPolicy", "PolicyText$"),
        |run| run.remove("ecr:DeleteRegistryPolicy", json!({})),
    )
    .modifier()
    .recorded(),
    ResourceType::new("AWS::ECR::PullThroughCacheRule", put_cache_rule, |run| {
        run.remove("ecr:DeletePullThroughCacheRule", json!({ "ecrRepositoryPrefix": run.id() }))
    })
    .recorded(),
];

pub(super) fn put_scanning(records: &Records<'_>, request: &Members) -> Result<Decided, AwsError> {
    let mut setting = records.filling(&[]).members(NO_SCANNING);
    setting.extend(request.clone());
    Ok((vec![store(records, &SCANNING, &setting)?], set(json!({ "registryScanningConfiguration": setting }))))
}

pub(super) fn put_replication(records: &Records<'_>, request: &Members) -> Result<Decided, AwsError> {
    Ok((vec![store(records, &REPLICATION, request)?], request.clone()))
}

/// Clients delete these settings by putting their defaults, after which `drydock status` must no longer count them.
fn store(records: &Records<'_>, kind: &Kind, setting: &Members) -> Result<Change, AwsError> {
    if [records.filling(&[]).members(NO_SCANNING), set(no_replication())].contains(setting) {
        return records.name(kind, setting).map(Change::Remove);
    }
    records.put(kind, setting.clone())
}

fn no_replication() -> Value {
    json!({ "replicationConfiguration": { "rules": [] } })
}

fn put(run: &Run<'_>, operation: &str, properties: &str) -> Step {
    run.call(operation, camel(&run.request(properties, Value::Null)))?;
    run.created(run.query.scope.account.as_str(), "RegistryId");
    Ok(())
}

fn put_cache_rule(run: &Run<'_>) -> Step {
    let verb = if run.is_new() { "Create" } else { "Update" };
    let rule = run.call(&format!("ecr:{verb}PullThroughCacheRule"), camel(&run.request("*", Value::Null)))?;
    run.created(rule["ecrRepositoryPrefix"].clone(), "");
    Ok(())
}
