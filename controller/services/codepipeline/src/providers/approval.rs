//! Manual approval, which waits for PutApprovalResult.

use drydock_kit::time_text;
use serde_json::json;

use super::{Job, Progress, Stop, Success, deadline};
use crate::declaration::Provider;

pub(super) fn request(job: &Job<'_>) -> Progress<Success> {
    if let Some(topic) = job.optional("NotificationArn") {
        let pipeline = &job.execution.pipeline;
        let approval = json!({
            "pipelineName": pipeline, "stageName": job.action.stage, "actionName": job.action.name, "token": job.action.id,
            "expires": format!("{:.16}Z", time_text(deadline(job, Provider::Approval), "")),
            "externalEntityLink": job.optional("ExternalEntityLink"), "customData": job.optional("CustomData"),
        });
        let message = json!({ "region": job.query.scope.region, "approval": approval });
        let subject = format!("APPROVAL NEEDED: AWS CodePipeline {pipeline} for action {}", job.action.name);
        job.call(
            "sns",
            "Publish",
            &json!({ "TopicArn": topic, "Subject": format!("{subject:.99}"), "Message": message.to_string() }),
        )?;
    }
    Err(Stop::Wait)
}
