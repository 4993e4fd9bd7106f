//! A state machine that waits for tasks and a build. Each `.sync` state must start exactly one task, and outlast that task.

use drydock_simulator::arn;
use serde_json::{Value, json};

use super::script::{Round, Verdict, Write};
use super::{ROLE, container};
use crate::checks::services::SYNC_GROUP;

const MACHINE: &str = "jobs";
const TASK_STATES: [&str; 2] = ["First", "Second"];

/// The state is retried only if no task was placed. It continues after a task that a fault has stopped.
fn task_state(name: &str, next: &str) -> Value {
    let group = format!("States.Format('{SYNC_GROUP}{{}}:{name}', $$.Execution.Name)");
    let unplaced = ["AmazonECS.Unknown", "ECS.InvalidParameterException"];
    json!({
        "Type": "Task",
        "Resource": "arn:aws:states:::ecs:runTask.sync",
        "Parameters": { "TaskDefinition": "job", "Group.$": group },
        "Retry": [{ "ErrorEquals": unplaced, "IntervalSeconds": 1, "MaxDelaySeconds": 60, "MaxAttempts": 9_999 }],
        "Catch": [{ "ErrorEquals": ["States.ALL"], "ResultPath": null, "Next": next }],
        "ResultPath": null,
        "Next": next,
    })
}

fn set_up(round: &mut Round) {
    let mut job = container();
    job["dockerLabels"] = json!({ "drydock.sim/run-for-ms": "100-6000" });
    round.write("ecs:RegisterTaskDefinition", json!({ "family": "job", "containerDefinitions": [job] }));
    let project = json!({
        "name": "image", "serviceRole": ROLE, "artifacts": { "type": "NO_ARTIFACTS" },
        "source": { "type": "NO_SOURCE", "buildspec": "version: 0.2\nphases: {build: {commands: [make]}}" },
        "environment": { "type": "LINUX_CONTAINER", "computeType": "BUILD_GENERAL1_SMALL", "image": "builder:1" },
    });
    round.add(Write::new("codebuild:CreateProject", project).tolerating("AlreadyExists"));
    let [first, second] = TASK_STATES;
    let states = json!({
        first: task_state(first, "Build"),
        "Build": {
            "Type": "Task",
            "Resource": "arn:aws:states:::codebuild:startBuild.sync",
            "Parameters": { "ProjectName": "image" },
            "Catch": [{ "ErrorEquals": ["States.ALL"], "Next": "Wait" }],
            "Next": "Wait",
        },
        "Wait": { "Type": "Wait", "Seconds": 2, "Next": second },
        second: task_state(second, "End"),
        "End": { "Type": "Succeed" },
    });
    let definition = json!({ "StartAt": first, "States": states }).to_string();
    round.write(
        "stepfunctions:CreateStateMachine",
        json!({ "name": MACHINE, "roleArn": ROLE, "definition": definition }),
    );
}

pub(super) fn workflow(round: &mut Round) {
    if round.is_first {
        set_up(round);
    }
    let name = round.name.clone();
    let start = json!({ "stateMachineArn": arn("states", &format!("stateMachine:{MACHINE}")), "name": name });
    round.add(Write::new("stepfunctions:StartExecution", start).tolerating("ExecutionAlreadyExists"));
    let reference = json!({ "executionArn": arn("states", &format!("execution:{MACHINE}:{name}")) });
    round.check(move |view| {
        let execution = view.read("stepfunctions:DescribeExecution", &reference)?;
        match execution["status"].as_str() {
            Some("RUNNING") => return Ok(Verdict::Wait("an execution still runs".to_owned())),
            Some("SUCCEEDED") => {}
            _ => return Err(format!("an execution has failed: {execution}")),
        }
        for state in TASK_STATES {
            let key = view.activity.sync_tasks.get(&*format!("{SYNC_GROUP}{name}:{state}"));
            if !key.is_some_and(|key| view.state.task(*key).is_none_or(|task| task.is_stopped())) {
                return Err(format!("a .sync state has ended without a finished task: {state}"));
            }
        }
        Ok(Verdict::Done)
    });
}
