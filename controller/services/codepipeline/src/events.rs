//! The events of executions, stages and actions on the default bus.

use drydock_kit::table::rows::set;
use drydock_kit::{Apply, announce, time_text};
use serde_json::{Value, json};

use crate::proto::state::{PipelineAction, PipelineExecution};
use crate::{IN_PROGRESS, arn, present};

fn publish(apply: &mut Apply<'_>, execution: &PipelineExecution, level: &str, fields: Value) {
    let mut detail = set(json!({
        "pipeline": execution.pipeline, "execution-id": execution.id, "version": execution.version,
        "start-time": time_text(execution.started_at, "Z"),
    }));
    detail.extend(set(fields));
    let event = json!({
        "Source": "aws.codepipeline", "DetailType": format!("CodePipeline {level} Execution State Change"),
        "Resource": arn(apply.scope, "codepipeline", &execution.pipeline), "Detail": detail,
    });
    announce(apply, &event, &execution.lineage);
}

pub(crate) fn of_pipeline(apply: &mut Apply<'_>, execution: &PipelineExecution, state: &str) {
    let trigger = json!({ "trigger-type": execution.trigger_type, "trigger-detail": execution.trigger_detail });
    let fields =
        json!({ "state": state, "execution-trigger": trigger, "stop-execution-comments": execution.stop_reason });
    publish(apply, execution, "Pipeline", fields);
}

pub(crate) fn of_stage(apply: &mut Apply<'_>, execution: &PipelineExecution, state: &str) {
    publish(apply, execution, "Stage", json!({ "state": state, "stage": execution.stage }));
}

pub(crate) fn of_action(apply: &mut Apply<'_>, execution: &PipelineExecution, action: &PipelineAction) {
    let has_ended = action.status != IN_PROGRESS;
    let result = set(json!({
        "external-execution-id": present(&action.external_id), "external-execution-summary": present(&action.summary),
        "error-code": present(&action.error_code),
    }));
    let fields = json!({
        "state": if has_ended { action.status.to_uppercase() } else { "STARTED".to_owned() },
        "stage": action.stage, "action": action.name, "action-execution-id": action.id, "region": apply.scope.region,
        "type": action.declared().action_type_id, "execution-result": has_ended.then_some(result),
        "start-time": time_text(action.started_at, "Z"),
    });
    publish(apply, execution, "Action", fields);
}
