//! CloudFormation's types of pipelines and webhooks.

use drydock_kit::resources::{Exceptions, ResourceType, Run, Step, camel, entries, items, text};
use serde_json::{Value, json};

use crate::declaration::Pipeline;
use crate::overview::shortfall;
use crate::proto::state::PipelineControl;
use crate::table::DISABLED_TRANSITIONS;

const DISABLED: &str = "DisableInboundStageTransitions";

const EXCEPTIONS: Exceptions = Exceptions {
    missing: "PipelineNotFoundException StageNotFoundException WebhookNotFoundException",
    ..Exceptions::NONE
};

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::CodePipeline::Pipeline", put_pipeline, |run| {
        run.remove("codepipeline:DeletePipeline", json!({ "name": run.id() }))
    })
    .named("Name", 100),
    ResourceType::new("AWS::CodePipeline::Webhook", put_webhook, |run| {
        run.remove("codepipeline:DeleteWebhook", json!({ "name": run.id() }))
    })
    .named("Name", 100)
    .recorded(),
]);

fn put_pipeline(run: &Run<'_>) -> Step {
    let fields = "RoleArn ArtifactStore Stages ExecutionMode PipelineType Variables Triggers";
    let mut pipeline = camel(&run.request(fields, json!({ "Name": run.name })));
    // The keys of an action's configuration keep their capital letters.
    for (at, stage) in items(run.get("Stages")).iter().enumerate() {
        for (place, action) in items(&stage["Actions"]).iter().enumerate() {
            if let Some(configuration) = pipeline.pointer_mut(&format!("/stages/{at}/actions/{place}/configuration")) {
                *configuration =
                    entries(&action["Configuration"]).map(|(key, value)| (key.clone(), text(value))).collect();
            }
        }
    }
    if run.has("ArtifactStores") {
        let stores = items(run.get("ArtifactStores")).iter();
        pipeline["artifactStores"] = stores.map(|one| (text(&one["Region"]), camel(&one["ArtifactStore"]))).collect();
    }
    let verb = if run.is_new() { "Create" } else { "Update" };
    let mut request = json!({ "pipeline": pipeline });
    if run.is_new() && run.has(DISABLED) {
        let transitions = items(run.get(DISABLED)).iter();
        request[DISABLED_TRANSITIONS] =
            transitions.map(|transition| (text(&transition["StageName"]), text(&transition["Reason"]))).collect();
    }
    let stored = run.call(&format!("codepipeline:{verb}Pipeline"), request)?;
    run.created(run.name, "");
    run.set("Version", text(&stored["pipeline"]["version"]));
    run.set("Arn", run.arn("codepipeline", run.name));
    follow_settings(run)?;
    let tag = ["codepipeline:TagResource", "tags"];
    let untag = ["codepipeline:UntagResource", "tagKeys"];
    run.retag(&json!({ "resourceArn": run.attribute("Arn") }), tag, untag, Some(["key", "value"]))
}

/// Says what doesn't run, and gives an updated pipeline its transitions and its restart.
fn follow_settings(run: &Run<'_>) -> Step {
    let pipeline = Pipeline::load(run.query.state, run.query.scope, run.name)?;
    if let Some(shortfall) = shortfall(&pipeline, run.query.scope) {
        run.remark(format!("The pipeline is stored, but {shortfall}."));
    }
    let restarts = run.get("RestartExecutionOnUpdate") == true;
    if run.is_new() {
        return Ok(());
    }
    let request = |transition: &Value| json!({ "pipelineName": run.name, "stageName": transition["StageName"], "transitionType": "Inbound" });
    for transition in run.removed(DISABLED) {
        run.remove("codepipeline:EnableStageTransition", request(transition))?;
    }
    for transition in run.added(DISABLED) {
        let mut disabling = request(transition);
        disabling["reason"] = transition["Reason"].clone();
        run.call("codepipeline:DisableStageTransition", disabling)?;
    }
    let is_active = PipelineControl::of(run.query.state, run.query.scope, run.name).is_active;
    if restarts && is_active && pipeline.obstacle(run.query.scope).is_none() {
        run.call("codepipeline:StartPipelineExecution", json!({ "name": run.name }))?;
    }
    Ok(())
}

fn put_webhook(run: &Run<'_>) -> Step {
    let _ = (run.get("TargetPipelineVersion"), run.get("RegisterWithThirdParty"));
    let mut webhook =
        camel(&run.request("TargetPipeline TargetAction Filters Authentication", json!({ "Name": run.name })));
    webhook["authenticationConfiguration"] = run.or("AuthenticationConfiguration", json!({}));
    run.set("Url", run.call("codepipeline:PutWebhook", json!({ "webhook": webhook }))?["webhook"]["url"].take());
    run.created(run.name, "Id");
    let webhook = json!({ "resourceArn": run.arn("codepipeline", &format!("webhook:{}", run.name)) });
    run.retag(
        &webhook,
        ["codepipeline:TagResource", "tags"],
        ["codepipeline:UntagResource", "tagKeys"],
        Some(["key", "value"]),
    )
}
