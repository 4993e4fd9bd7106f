//! The calls of state machines.

use super::{on_all_logs, operations, send};
use crate::Consequence::{BrokenFeature, Refused};
use crate::automation::TaskState;
use crate::permissions::call::{ASSUME_ROLE, Actor, Call, Purpose, regional_arn};
use crate::{Account, Unreadable};

const LOG_ACTIONS: &str = "logs:CreateLogDelivery logs:GetLogDelivery logs:UpdateLogDelivery logs:DeleteLogDelivery \
    logs:ListLogDeliveries logs:PutResourcePolicy logs:DescribeResourcePolicies logs:DescribeLogGroups";

const TRUST: Purpose = Purpose::new(
    Refused,
    "run its states",
    "The error is `Neither the global service principal states.amazonaws.com, nor the regional one is authorized to assume the \
     provided role`.",
);
const STATE: Purpose =
    Purpose::new(BrokenFeature, "run a Task state", "The state fails with an `AccessDeniedException`.");
const MANAGED_RULE: Purpose = Purpose::new(
    Refused,
    "wait in a .sync state",
    "The state machine is refused because its role `is not authorized to create managed-rule`.",
);
const WATCH: Purpose = Purpose::new(
    BrokenFeature,
    "watch and stop the work of a .sync state",
    "An execution can miss the end of its work, and the work goes on after the execution is stopped.",
);
const LOGS: Purpose = Purpose::new(
    Refused,
    "write logs",
    "The error is `The state machine IAM Role is not authorized to access the Log Destination`.",
);
const TRACES: Purpose = Purpose::new(BrokenFeature, "send traces", "Executions have no traces.");

pub(super) fn of_workflows(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for workflow in &account.automation()?.workflows {
        let machine = &workflow.resource;
        calls.push(
            Actor::service(account, machine, "states.amazonaws.com")
                .source(&machine.id)
                .assumes(&TRUST, &workflow.role),
        );
        let actor = Actor::role(account, machine, &workflow.role);
        calls.extend(workflow.tasks.iter().flat_map(|state| of_state(account, &actor, state)));
        if workflow.has_logging {
            calls.push(on_all_logs(account, &actor, &LOGS, LOG_ACTIONS));
        }
        if workflow.has_tracing {
            calls.push(actor.calls(&TRACES, "xray:PutTraceSegments", "*").optional());
        }
    }
    Ok(())
}

fn of_state(account: &Account<'_>, actor: &Actor, state: &TaskState) -> Vec<Call> {
    if state.assumes_role {
        return vec![actor.calls_unknown(&STATE, ASSUME_ROLE)];
    }
    let Some((_, integration)) = state.resource.split_once(":states:::") else {
        // An activity's worker fetches its tasks itself.
        return Vec::from_iter((!state.resource.contains(":activity:")).then(|| send(actor, &STATE, &state.resource)));
    };
    let integration = integration.trim_start_matches("aws-sdk:");
    let (operation, pattern) = integration.split_once('.').unwrap_or((integration, ""));
    let mut calls = match &state.run_task {
        Some(request) => operations::run_task(account, actor, &STATE, request),
        None => operations::request(account, actor, &STATE, operation, &state.parameters),
    };
    if !pattern.starts_with("sync") {
        return calls;
    }
    let started = calls.first().and_then(|call| call.resource.clone());
    let watch = |actions, resource| Call { resource, ..actor.calls_unknown(&WATCH, actions) };
    let (rule, watching) = match (&state.run_task, operation) {
        (Some(request), _) => (
            "StepFunctionsGetEventsForECSTaskRule",
            operations::on_started_task(account, actor, &WATCH, "ecs:DescribeTasks ecs:StopTask", request),
        ),
        (_, "states:startExecution") => {
            let executions = started.map(|machine| machine.replacen(":stateMachine:", ":execution:", 1) + ":*");
            (
                "StepFunctionsGetEventsForStepFunctionsExecutionRule",
                watch("states:DescribeExecution states:StopExecution", executions),
            )
        }
        (_, "codebuild:startBuild") => (
            "StepFunctionsGetEventForCodeBuildStartBuildRule",
            watch("codebuild:BatchGetBuilds codebuild:StopBuild", started),
        ),
        _ => return calls,
    };
    let rule = regional_arn(account, "events", &format!("rule/{rule}"));
    let subscribing = actor.calls(&MANAGED_RULE, "events:PutRule events:PutTargets events:DescribeRule", &rule);
    calls.push(subscribing.with_key("events:ManagedBy", "states.amazonaws.com"));
    // Events normally tell the end of the work, and polling only backs them up.
    calls.push(watching.optional());
    calls
}
