//! The requests about stacks that only AWS refuses.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::resources::{items, text};
use drydock_kit::table::rows::set;
use drydock_kit::{AwsError, Concern, Query, Restriction};
use serde_json::Value;

use crate::api::change_sets;
use crate::proto::state::{Stack, StackChangeSet};
use crate::store::REVIEW;
use crate::types::NESTED_STACK;
use crate::{invalid, json, policy};

pub(crate) const ALL: &[&Restriction] = &[&POLICY, &TRIGGERS, &ROLE, &SUMMARY_IN_REVIEW, &TWO_CHOICES_ON_FAILURE];

const DEPLOYMENTS: &[&str] =
    &["cloudformation:CreateChangeSet", "cloudformation:CreateStack", "cloudformation:UpdateStack"];

const POLICY: Restriction = Restriction {
    name: "cloudformation-stack-policy",
    operations: &["cloudformation:CreateStack", "cloudformation:SetStackPolicy", "cloudformation:UpdateStack"],
    resource_type: NESTED_STACK,
    resource: |_, request| stack_with(request, "StackPolicyBody"),
    judge: |_, request| {
        if policy::has_foreign_parts(&text(&request["StackPolicyBody"])) { Err(policy::refusal()) } else { Ok(()) }
    },
    concerns: Concern::Setting,
    stands: |query, name| find(query, name).is_some_and(|stack| policy::has_foreign_parts(&stack.policy)),
};

const TRIGGERS: Restriction = Restriction {
    name: "cloudformation-rollback-triggers",
    operations: DEPLOYMENTS,
    resource_type: NESTED_STACK,
    resource: |_, request| stack_with(request, "RollbackConfiguration"),
    judge: |_, request| judge_triggers(request),
    concerns: Concern::Setting,
    stands: |query, name| find(query, name).is_some_and(|stack| judge_triggers(&json(&stack.options)).is_err()),
};

const ROLE: Restriction = Restriction {
    name: "cloudformation-role",
    operations: DEPLOYMENTS,
    resource_type: NESTED_STACK,
    resource: |_, request| stack_with(request, "RoleARN"),
    judge: judge_role,
    concerns: Concern::Setting,
    stands: |query, name| find(query, name).is_some_and(|stack| judge_role(query, &json(&stack.options)).is_err()),
};

const SUMMARY_IN_REVIEW: Restriction = Restriction {
    name: "cloudformation-summary-in-review",
    operations: &["cloudformation:GetTemplateSummary"],
    resource_type: NESTED_STACK,
    resource: |_, request| stack_with(request, "StackName"),
    judge: |query, request| match find(query, &text(&request["StackName"])) {
        Some(stack) if stack.status == REVIEW => {
            Err(invalid(Aws, "GetTemplateSummary cannot be called on REVIEW_IN_PROGRESS stacks."))
        }
        _ => Ok(()),
    },
    concerns: Concern::Request,
    stands: |query, name| find(query, name).is_some(),
};

const TWO_CHOICES_ON_FAILURE: Restriction = Restriction {
    name: "cloudformation-two-choices-on-failure",
    operations: &["cloudformation:ExecuteChangeSet"],
    resource_type: NESTED_STACK,
    resource: |query, request| executed_without_rollback(query, request).map(|(stack, _)| stack.name),
    judge: |query, request| match executed_without_rollback(query, request) {
        Some((_, change_set)) if json(&change_set.options)["OnStackFailure"].is_string() => Err(invalid(
            Aws,
            "Either DisableRollback or OnStackFailure can be specified, but not both. Validation error as OnStackFailure \
             parameter was specified during CreateChangeSet.",
        )),
        _ => Ok(()),
    },
    concerns: Concern::Request,
    stands: |query, name| find(query, name).is_some(),
};

/// The change set of a request that has `DisableRollback`, with its stack.
fn executed_without_rollback(query: &Query<'_>, request: &Value) -> Option<(Stack, StackChangeSet)> {
    let found = change_sets::find(query.state, query.scope, &set(request.clone())).ok();
    found.filter(|_| request["DisableRollback"] == true)
}

fn find(query: &Query<'_>, name: &str) -> Option<Stack> {
    Stack::find(query.state, query.scope, name)
}

/// The name of the stack, if the request has a field.
fn stack_with(request: &Value, field: &str) -> Option<String> {
    let name_or_arn = request.get(field).and(request["StackName"].as_str())?;
    Some(name_or_arn.split('/').nth(1).unwrap_or(name_or_arn).to_owned())
}

fn judge_triggers(options: &Value) -> Result<(), AwsError> {
    for trigger in items(&options["RollbackConfiguration"]["RollbackTriggers"]) {
        if trigger["Type"] != "AWS::CloudWatch::Alarm" && trigger["Type"] != "AWS::CloudWatch::CompositeAlarm" {
            return Err(invalid(Gap, "Rollback Trigger Type not supported"));
        }
        if text(&trigger["Arn"]).split(':').nth(5) != Some("alarm") {
            return Err(invalid(Aws, "RelativeId of a Rollback Trigger's ARN is incorrect"));
        }
    }
    Ok(())
}

/// A role that doesn't exist here may exist on AWS.
fn judge_role(query: &Query<'_>, options: &Value) -> Result<(), AwsError> {
    let role = text(&options["RoleARN"]);
    match query.state.ask(|service| service.distrusts(query.state, query.scope, &role, "cloudformation.amazonaws.com"))
    {
        Some(true) => Err(invalid(Origin::missing(&role), format!("Role {role} is invalid or cannot be assumed"))),
        _ => Ok(()),
    }
}
