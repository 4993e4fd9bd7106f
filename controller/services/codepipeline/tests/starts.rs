//! Which pipelines start, with which requests, and how many executions they keep.

use drydock_kit::resources::items;
use drydock_world::{World, ask, done, refused};
use serde_json::{Value, json};

const START: &str = "codepipeline:StartPipelineExecution";
const STOP: &str = "codepipeline:StopPipelineExecution";
const LIST: &str = "codepipeline:ListPipelineExecutions";

fn action(name: &str, category: &str, provider: &str, configuration: &Value) -> Value {
    let kind = json!({ "category": category, "owner": "AWS", "provider": provider, "version": "1" });
    json!({ "name": name, "actionTypeId": kind, "configuration": configuration, "outputArtifacts": [{ "name": name }] })
}

/// Each action's output has the action's name, and is the next action's input.
pub(crate) fn declaration() -> Value {
    let settings = json!({ "S3Bucket": "releases", "S3ObjectKey": "shop.zip", "AllowOverrideForS3ObjectKey": "false" });
    let source = action("Get", "Source", "S3", &settings);
    let mut build = action("Make", "Build", "CodeBuild", &json!({ "ProjectName": "make" }));
    build["inputArtifacts"] = json!([{ "name": "Get" }]);
    let mut check = action("Check", "Test", "CodeBuild", &json!({ "ProjectName": "check" }));
    check["inputArtifacts"] = json!([{ "name": "Make" }]);
    check["runOrder"] = 2.into();
    json!({
        "name": "shop", "roleArn": "arn:aws:iam::123456789012:role/r", "pipelineType": "V2", "executionMode": "PARALLEL",
        "artifactStore": { "type": "S3", "location": "releases" }, "variables": [{ "name": "Tier", "defaultValue": "test" }],
        "stages": [{ "name": "Source", "actions": [source] }, { "name": "Ship", "actions": [build, check] }],
    })
}

fn world_with(pipeline: &Value) -> World {
    let mut world = World::with(&[&drydock_codepipeline::SERVICE]);
    done(&mut world, "codepipeline:CreatePipeline", json!({ "pipeline": pipeline }));
    world
}

fn start(world: &mut World) -> Result<Value, String> {
    Ok(ask(world, START, &json!({ "name": "shop" }))?["pipelineExecutionId"].take())
}

#[test]
fn a_pipeline_with_an_invalid_structure_is_refused() {
    for (field, value, reason) in [
        ("/stages", json!([declaration()["stages"][0]]), "2 to 50 stages"),
        ("/stages/1/name", json!("Ship it"), "'Ship it' must have"),
        ("/stages/1/name", json!("Source"), "'Source' is used more than once"),
        ("/stages/1/actions", json!([]), "has no action"),
        ("/stages/1/actions/1/name", json!("Make"), "'Make' is used more than once"),
        ("/stages/1/actions/1/outputArtifacts/0/name", json!("Get"), "'Get' is used more than once"),
        ("/stages/1/actions/1/runOrder", json!(1), "needs the artifact 'Make'"),
        ("/stages/1/actions/1/configuration", json!({}), "missing required configuration 'ProjectName'"),
        ("/stages/0/actions/0/actionTypeId/category", json!("Deploy"), "only source actions"),
    ] {
        let mut pipeline = declaration();
        *pipeline.pointer_mut(field).unwrap() = value;
        let refusal = ask(
            &mut World::with(&[&drydock_codepipeline::SERVICE]),
            "codepipeline:CreatePipeline",
            &json!({ "pipeline": pipeline }),
        )
        .unwrap_err();
        assert!(refusal.contains(reason), "{field}: {refusal}");
    }
}

#[test]
fn a_condition_or_a_source_in_another_region_prevents_a_start() {
    for (condition, starts) in [("beforeEntry", false), ("onSuccess", false), ("onFailure", true)] {
        let mut pipeline = declaration();
        pipeline["stages"][1][condition] = json!({ "conditions": [{ "result": "FAIL" }] });
        assert_eq!(start(&mut world_with(&pipeline)).is_ok(), starts, "{condition}");
    }
    for (region, starts) in [("eu-west-1", true), ("us-east-1", false)] {
        let mut pipeline = declaration();
        pipeline["stages"][0]["actions"][0]["region"] = region.into();
        assert_eq!(start(&mut world_with(&pipeline)).is_ok(), starts, "{region}");
    }
}

#[test]
fn variables_and_revisions_must_fit_the_declaration() {
    let world = &mut world_with(&declaration());
    let variable =
        |name, length| json!({ "name": "shop", "variables": [{ "name": name, "value": "x".repeat(length) }] });
    done(world, START, variable("Tier", 1_000));
    refused(world, START, variable("Tier", 1_001), "ValidationException");
    refused(world, START, variable("Other", 1), "ValidationException");
    refused(world, START, json!({ "name": "shop", "clientRequestToken": "x".repeat(129) }), "ValidationException");

    let revision = |action, kind| {
        let revision = json!({ "actionName": action, "revisionType": kind, "revisionValue": "1" });
        json!({ "name": "shop", "sourceRevisions": [revision] })
    };
    done(world, START, revision("Get", "S3_OBJECT_VERSION_ID"));
    for (action, kind) in [("Make", "S3_OBJECT_VERSION_ID"), ("Get", "IMAGE_DIGEST"), ("Get", "S3_OBJECT_KEY")] {
        refused(world, START, revision(action, kind), "ValidationException");
    }
    let mut pipeline = declaration();
    pipeline["stages"][0]["actions"][0]["configuration"]["AllowOverrideForS3ObjectKey"] = "true".into();
    done(&mut world_with(&pipeline), START, revision("Get", "S3_OBJECT_KEY"));
}

#[test]
fn at_most_fifty_executions_are_in_progress_or_stopping() {
    // The creation starts the first execution.
    let world = &mut world_with(&declaration());
    let ids: Vec<Value> = (1..50).map(|_| start(world).unwrap()).collect();
    let stop = |abandon| json!({ "pipelineName": "shop", "pipelineExecutionId": ids[0], "abandon": abandon });
    done(world, STOP, stop(false));
    refused(world, STOP, stop(false), "DuplicatedStopRequestException");
    refused(world, START, json!({ "name": "shop" }), "ConcurrentPipelineExecutionsLimitExceededException");
    done(world, STOP, stop(true));
    start(world).unwrap();
}

#[test]
fn the_history_keeps_the_newest_hundred_executions_and_older_ones_in_progress() {
    let world = &mut world_with(&declaration());
    let running = done(world, LIST, json!({ "pipelineName": "shop" }));
    let mut ids = Vec::new();
    for _ in 0..101 {
        let id = start(world).unwrap();
        done(world, STOP, json!({ "pipelineName": "shop", "pipelineExecutionId": id, "abandon": true }));
        ids.insert(0, id);
    }
    let page = done(world, LIST, json!({ "pipelineName": "shop" }));
    let summaries = items(&page["pipelineExecutionSummaries"]);
    let listed: Vec<Value> = summaries.iter().map(|summary| summary["pipelineExecutionId"].clone()).collect();
    assert_eq!(listed, ids[..100]);
    assert_eq!(done(world, LIST, json!({ "pipelineName": "shop", "nextToken": page["nextToken"] })), running);
    refused(world, LIST, json!({ "pipelineName": "shop", "nextToken": "x" }), "InvalidNextTokenException");
}
