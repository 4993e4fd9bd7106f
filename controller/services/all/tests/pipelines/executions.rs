//! What starts an execution, what holds it back, and what its history shows.

use drydock_kit::resources::{items, text};
use drydock_world::done;
use serde_json::json;

use super::{Site, action, approval, pipeline};

#[test]
fn polling_starts_an_execution_only_for_an_unseen_version() {
    let mut declaration = pipeline("PARALLEL", &[approval("Review", 1)]);
    let mut site = Site::with(declaration.clone());
    site.call("UpdatePipeline", declaration.clone()).unwrap();
    assert_eq!(site.executions("status").len(), 1);
    site.upload();
    declaration["pipeline"]["stages"][0]["actions"][0]["configuration"]["PollForSourceChanges"] = "false".into();
    site.call("UpdatePipeline", declaration).unwrap();
    site.upload();
    let listed = site.call("ListPipelineExecutions", json!({})).unwrap();
    let summaries = items(&listed["pipelineExecutionSummaries"]);
    let triggers: Vec<_> = summaries.iter().map(|summary| &summary["trigger"]["triggerType"]).collect();
    assert_eq!(triggers, ["PollForSourceChanges", "CreatePipeline"]);
}

#[test]
fn the_history_is_filtered_and_ends_with_its_pipeline() {
    let declaration = pipeline("QUEUED", &[approval("Review", 1)]);
    let mut site = Site::with(declaration.clone());
    let id = site.executions("pipelineExecutionId").remove(0);
    let retry = json!({ "pipelineExecutionId": id, "retryMode": "FAILED_ACTIONS" });
    site.decide("Rejected");
    site.call("RetryStageExecution", retry.clone()).unwrap();
    site.decide("Approved");
    site.upload();
    assert!(site.call("RetryStageExecution", retry).unwrap_err().starts_with("NotLatestPipelineExecution"));
    for (range, count) in [("All", 3), ("Latest", 2)] {
        let filter = json!({ "latestInPipelineExecution": { "pipelineExecutionId": id, "startTimeRange": range } });
        let listed = site.call("ListActionExecutions", json!({ "filter": filter })).unwrap();
        assert_eq!(items(&listed["actionExecutionDetails"]).len(), count, "{range}");
    }
    for (stage, count) in [("Source", 2), ("Ship", 1)] {
        let filter = json!({ "succeededInStage": { "stageName": stage } });
        let listed = site.call("ListPipelineExecutions", json!({ "filter": filter })).unwrap();
        assert_eq!(items(&listed["pipelineExecutionSummaries"]).len(), count, "{stage}");
    }
    site.call("DeletePipeline", json!({})).unwrap();
    site.call("CreatePipeline", declaration).unwrap();
    assert_eq!(site.executions("status"), ["InProgress"]);
}

#[test]
fn a_token_decides_only_its_own_approval() {
    let mut site = Site::with(pipeline("QUEUED", &[approval("A", 1), approval("B", 1)]));
    let token = site.waiting()[0]["actionExecutionId"].take();
    for (name, exception) in [("B", "InvalidApprovalTokenException"), ("C", "ActionNotFoundException")] {
        let request = json!({ "actionName": name, "token": token, "result": { "status": "Approved", "summary": "" } });
        assert!(site.call("PutApprovalResult", request).unwrap_err().starts_with(exception), "{name}");
    }
}

#[test]
fn an_unknown_variable_fails_its_action_and_the_automation_list_says_why() {
    let settings = json!({ "CustomData": "#{codepipeline.PipelineExecutionId} #{Other.VersionId}" });
    let mut site = Site::with(pipeline("QUEUED", &[action("Review", "Approval", "Manual", settings)]));
    site.assert_failure("ConfigurationError", "#{Other.VersionId}");
    let listed = done(&mut site.0, "events:ListAutomation", json!({}));
    assert!(text(&listed["resources"][0]["problem"]).contains("#{Other.VersionId}"), "{listed}");
}
