//! A pipeline whose source is polled, and a key whose material expires. Each CodeBuild action must start exactly one build.

use std::collections::BTreeSet;

use drydock_kit::resources::{items, text};
use serde_json::{Value, json};

use super::ROLE;
use super::script::{Round, Verdict, View, Write, completed};

const BUCKET: &str = "releases";
/// In base64, the id of the key that most controllers have, with which every simulated sealed value starts.
const SEALED: &str = "AQ==";
const KEY_ALIAS: &str = "alias/imported";

fn declaration(name: &str) -> Value {
    let kind = |category: &str, provider: &str| json!({ "category": category, "owner": "AWS", "provider": provider, "version": "1" });
    let source = json!({
        "name": "Get", "actionTypeId": kind("Source", "S3"), "outputArtifacts": [{ "name": "source" }],
        "configuration": { "S3Bucket": BUCKET, "S3ObjectKey": name },
    });
    let builds = ["Lint", "Test"].map(|action| {
        json!({
            "name": action, "actionTypeId": kind("Test", "CodeBuild"), "inputArtifacts": [{ "name": "source" }],
            "configuration": { "ProjectName": name },
        })
    });
    let stages = json!([{ "name": "Source", "actions": [source] }, { "name": "Check", "actions": builds }]);
    json!({ "pipeline": { "name": name, "roleArn": ROLE, "artifactStore": { "type": "S3", "location": BUCKET }, "stages": stages } })
}

/// A fault may fail a build, and a repeated upload starts another execution, so the check compares actions with builds.
fn check_builds(view: &View<'_>, name: &str) -> Result<Verdict, String> {
    let pipeline = json!({ "pipelineName": name });
    let executions = view.field("codepipeline:ListPipelineExecutions", &pipeline, "/pipelineExecutionSummaries")?;
    if items(&executions).len() < 2 || items(&executions).iter().any(|execution| execution["status"] == "InProgress") {
        return Ok(Verdict::Wait(format!("the upload hasn't passed its pipeline: {executions}")));
    }
    let actions = view.field("codepipeline:ListActionExecutions", &pipeline, "/actionExecutionDetails")?;
    let mut attempts = BTreeSet::new();
    let mut awaited = BTreeSet::new();
    for action in items(&actions).iter().filter(|action| action["stageName"] == "Check") {
        if !attempts.insert((text(&action["pipelineExecutionId"]), text(&action["actionName"]))) {
            return Err(format!("an action has run twice: {action}"));
        }
        awaited.extend(action["output"]["executionResult"].get("externalExecutionId").map(text));
    }
    let builds = view.read("codebuild:ListBuildsForProject", &json!({ "projectName": name }))?;
    let started: BTreeSet<String> = items(&builds["ids"]).iter().map(text).collect();
    if attempts.is_empty() || started != awaited {
        return Err(format!("the builds {started:?} aren't those of the actions: {actions}"));
    }
    Ok(Verdict::Done)
}

pub(super) fn pipeline(round: &mut Round) {
    let name = round.name.clone();
    if round.is_first {
        round.add(Write::new("s3:CreateBucket", json!({ "Bucket": BUCKET })).tolerating("BucketAlready"));
        round.write(
            "s3:PutBucketVersioning",
            json!({ "Bucket": BUCKET, "VersioningConfiguration": { "Status": "Enabled" } }),
        );
    }
    let project = json!({
        "name": name, "serviceRole": ROLE, "source": { "type": "CODEPIPELINE" }, "artifacts": { "type": "CODEPIPELINE" },
        "environment": { "type": "LINUX_CONTAINER", "computeType": "BUILD_GENERAL1_SMALL", "image": "builder:1" },
    });
    round.add(Write::new("codebuild:CreateProject", project).tolerating("AlreadyExists"));
    round.add(Write::new("codepipeline:CreatePipeline", declaration(&name)).tolerating("PipelineNameInUse"));
    let object = json!({ "Bucket": BUCKET, "Key": name, "Blobs": [], "ETag": "\"0\"" });
    round.add(Write::encoded("s3:PutObject", move |_| completed("s3", "PutObject", &object)));
    let reference = json!({ "name": name });
    round.check(move |view| check_builds(view, &name));
    round.write("codepipeline:DeletePipeline", reference.clone());
    round.write("codebuild:DeleteProject", reference);
    round.pause(10_000);
}

pub(super) fn key(round: &mut Round) {
    if round.is_first {
        round.write("kms:CreateKey", json!({ "Origin": "EXTERNAL" }));
        let alias = Write::computed("kms:CreateAlias", |view| {
            let keys = view.field("kms:ListKeys", &json!({}), "/Keys")?;
            let is_external =
                |key: &&Value| view.field("kms:DescribeKey", key, "/KeyMetadata/Origin") == Ok(json!("EXTERNAL"));
            let key = items(&keys).iter().find(is_external).ok_or("a key is lost")?;
            Ok(json!({ "AliasName": KEY_ALIAS, "TargetKeyId": key["KeyId"] }))
        });
        round.add(alias.tolerating("AlreadyExists"));
    }
    let import = Write::encoded("kms:ImportKeyMaterial", |view| {
        let valid_to = view.state.now() / 1_000 + 10;
        completed(
            "kms",
            "ImportKeyMaterial",
            &json!({ "KeyId": KEY_ALIAS, "Sealed": SEALED, "MaterialId": "1", "ValidTo": valid_to }),
        )
    });
    // The date may have passed before the write arrives.
    round.add(import.tolerating("validTo"));
    round.pause(30_000);
}
