//! The custom resources that the CDK adds by itself. Drydock does the work of their Lambda functions.

use drydock_kit::Origin::Gap;
use drydock_kit::resources::Stop;
use drydock_kit::resources::{ResourceType, Run, Step, items, text};
use serde_json::{Value, json};

use super::logs::put_retention;
use super::own::put_row;

/// A deletion empties a bucket or a repository in batches of this size.
const BATCH: usize = 100;

pub(crate) const TYPES: &[ResourceType] = &[
    ResourceType::new("Custom::VpcRestrictDefaultSG", restrict_default_group, |run| default_rules(run, "Authorize"))
        .modifier(),
    ResourceType::new("Custom::LogRetention", put_log_retention, delete_log_retention)
        .modifier()
        .replaced_by("LogGroupName"),
    ResourceType::new("Custom::S3AutoDeleteObjects", put_row, empty_bucket).modifier().replaced_by("BucketName"),
    ResourceType::new("Custom::ECRAutoDeleteImages", put_row, empty_repository)
        .modifier()
        .replaced_by("RepositoryName"),
];

/// Revokes or authorizes the two rules of a VPC's default security group.
fn default_rules(run: &Run<'_>, verb: &str) -> Step {
    let id = run.get("DefaultSecurityGroupId");
    let rules = [
        ("Ingress", json!({ "UserIdGroupPairs": [{ "GroupId": id }] })),
        ("Egress", json!({ "IpRanges": [{ "CidrIp": "0.0.0.0/0" }] })),
    ];
    rules.into_iter().try_for_each(|(direction, mut rule)| {
        rule["IpProtocol"] = "-1".into();
        let (operation, request) =
            (format!("ec2:{verb}SecurityGroup{direction}"), json!({ "GroupId": id, "IpPermissions": [rule] }));
        if verb == "Revoke" { run.remove(&operation, request) } else { run.add(&operation, request) }
    })
}

fn restrict_default_group(run: &Run<'_>) -> Step {
    default_rules(run, "Revoke")?;
    put_row(run)
}

fn put_log_retention(run: &Run<'_>) -> Step {
    let group = text(run.get("LogGroupName"));
    run.add("logs:CreateLogGroup", json!({ "logGroupName": group }))?;
    put_row(run)?;
    put_retention(run, &group)
}

fn delete_log_retention(run: &Run<'_>) -> Step {
    if run.get("RemovalPolicy") == "destroy" {
        run.remove("logs:DeleteLogGroup", run.request("LogGroupName>logGroupName", Value::Null))
    } else {
        Ok(())
    }
}

/// The items of a list in a response. A missing resource has none.
fn listed(run: &Run<'_>, operation: &str, request: &Value, lists: &[&str]) -> Step<Vec<Value>> {
    match run.read(operation, request, "") {
        Err(Stop::Failed(refusal)) if refusal.is_missing() => Ok(Vec::new()),
        response => response.map(|response| lists.iter().flat_map(|list| items(&response[list]).to_vec()).collect()),
    }
}

/// Deletes one batch. The handler runs again after the call, and then finds the next batch.
fn delete_batch(run: &Run<'_>, operation: &str, request: Value) -> Step {
    run.call(operation, request)?;
    Err(Stop::failed(Gap, format!("{operation} has left items that it should have deleted.")))
}

fn empty_bucket(run: &Run<'_>) -> Step {
    let bucket = run.get("BucketName");
    let found = listed(
        run,
        "s3:ListObjectVersions",
        &json!({ "Bucket": bucket, "MaxKeys": BATCH }),
        &["Versions", "DeleteMarkers"],
    )?;
    let objects: Vec<Value> =
        found.iter().map(|one| json!({ "Key": one["Key"], "VersionId": one["VersionId"] })).collect();
    if objects.is_empty() {
        Ok(())
    } else {
        delete_batch(
            run,
            "s3:DeleteObjects",
            json!({ "Bucket": bucket, "Delete": { "Objects": objects, "Quiet": true } }),
        )
    }
}

fn empty_repository(run: &Run<'_>) -> Step {
    let name = run.get("RepositoryName");
    let images = listed(run, "ecr:ListImages", &json!({ "repositoryName": name, "maxResults": BATCH }), &["imageIds"])?;
    if images.is_empty() {
        Ok(())
    } else {
        delete_batch(run, "ecr:BatchDeleteImage", json!({ "repositoryName": name, "imageIds": images }))
    }
}
