//! The calls of EventBridge's rules and of Scheduler's schedules.

use drydock_policy::Arn;
use drydock_proto::ecs::{Compatibility, RunTaskRequest};
use serde_json::Value;

use super::{operations, send};
use crate::Consequence::{BrokenFeature, Refused};
use crate::automation::{Source, Target};
use crate::permissions::call::{Actor, Call, Caller, Purpose};
use crate::workload::find_definition;
use crate::{Account, Unreadable};

const SILENT_FAILURE: &str = "The target is never invoked. Only the metric of failed invocations, a dead-letter queue or CloudTrail shows the `AccessDenied`.";
const INVOKE: Purpose = Purpose::new(BrokenFeature, "invoke its target", SILENT_FAILURE);
const RUN: Purpose =
    Purpose::new(BrokenFeature, "start its task", "No task starts, and only CloudTrail shows the `AccessDenied`.");
const SCHEDULE: Purpose = Purpose::new(
    Refused,
    "invoke its target",
    "The schedule is refused with `The execution role you provide must allow AWS EventBridge Scheduler to assume the role`.",
);
const DEAD_LETTERS: Purpose =
    Purpose::new(BrokenFeature, "keep failed invocations", "Failed invocations don't reach the dead-letter queue.");

pub(super) fn of_rules_and_schedules(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    for (number, target) in account.automation()?.targets.iter().enumerate() {
        let of_target = of_target(account, target, &number.to_string());
        calls.extend(of_target.into_iter().map(|call| call.required_if(target.is_enabled)));
    }
    Ok(())
}

/// The task role of a definition that isn't for Fargate. ECS's guide says that a rule must be allowed to pass it, but the CDK has
/// never granted that.
fn ec2_task_role<'a>(account: &Account<'a>, request: &RunTaskRequest) -> Option<&'a str> {
    let definition = &find_definition(account, request.task_definition())?.document;
    let is_for_fargate = definition.requires_compatibilities.contains(&Compatibility::Fargate.into());
    definition.task_role_arn.as_deref().filter(|role| !is_for_fargate && *role != definition.execution_role_arn())
}

fn of_target(account: &Account<'_>, target: &Target, route: &str) -> Vec<Call> {
    let (principal, trust) = match target.source {
        Source::Rule => ("events.amazonaws.com", &INVOKE),
        Source::Schedule => ("scheduler.amazonaws.com", &SCHEDULE),
    };
    let delivering = |actor: Actor| actor.delivering(&target.owner.id, &target.arn, route);
    let service = delivering(Actor::service(account, &target.owner, principal).source(&target.source_arn));
    let mut calls = Vec::new();
    let actor = match (&target.role, Arn::parse(&target.arn).map(|arn| arn.service)) {
        // AWS doesn't say which source a log group's policy sees.
        (_, Some("logs")) => Actor { source_arns: Vec::new(), ..service.clone() },
        (Some(role), _) => {
            calls.push(service.assumes(trust, role));
            delivering(Actor::role(account, &target.owner, role))
        }
        (None, None | Some("sqs" | "sns" | "lambda" | "execute-api")) => service.clone(),
        (None, _) => delivering(Actor::new(
            account,
            &target.owner,
            Caller::Missing(target.owner.clone().into(), "role for its target"),
        )),
    };
    if let Some(request) = &target.run_task {
        let doubtful_role = ec2_task_role(account, request).filter(|_| target.source == Source::Rule);
        for call in operations::run_task(account, &actor, &RUN, request) {
            let is_doubtful = doubtful_role.is_some() && call.resource.as_deref() == doubtful_role;
            calls.push(call.required_if(!is_doubtful));
        }
    } else if let Some((_, operation)) = target.arn.split_once(":::aws-sdk:") {
        let input = target.input.as_deref().and_then(|input| input.parse().ok());
        calls.extend(operations::request(account, &actor, &INVOKE, operation, &input.unwrap_or(Value::Null)));
    } else {
        calls.push(send(&actor, &INVOKE, &target.arn));
    }
    if let Some(queue) = &target.dead_letter_queue {
        let sender = if target.source == Source::Rule { service } else { actor };
        calls.push(sender.delivering(&target.owner.id, queue, "dead letters").calls(
            &DEAD_LETTERS,
            "sqs:SendMessage",
            queue,
        ));
    }
    calls
}
