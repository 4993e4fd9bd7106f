//! The requests about stacks that only AWS refuses.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::resources::{items, text};
use drydock_kit::table::rows::set;
use drydock_kit::{AwsError, Query, Restriction};
use serde_json::Value;

use crate::api::change_sets;
use crate::proto::state::{Stack, StackChangeSet};
use crate::store::REVIEW;
use crate::{invalid, json, policy};

pub(crate) const ALL: &[&Restriction] = &[&POLICY, &TRIGGERS, &ROLE, &SUMMARY_IN_REVIEW, &TWO_CHOICES_ON_FAILURE];

const DEPLOYMENTS: &[&str] =
    &["cloudformation:CreateChangeSet", "cloudformation:CreateStack", "cloudformation:UpdateStack"];

const POLICY: Restriction = Restriction::new(
    &["cloudformation:CreateStack", "cloudformation:SetStackPolicy", "cloudformation:UpdateStack"],
    |_, request| {
        if policy::has_foreign_parts(&text(&request["StackPolicyBody"])) { Err(policy::refusal()) } else { Ok(()) }
    },
)
.only_if(|_, request| request.get("StackPolicyBody").is_some());

const TRIGGERS: Restriction = Restriction::new(DEPLOYMENTS, |_, request| judge_triggers(request));

const ROLE: Restriction =
    Restriction::new(DEPLOYMENTS, judge_role).only_if(|_, request| request.get("RoleARN").is_some());

const SUMMARY_IN_REVIEW: Restriction = Restriction::new(&["cloudformation:GetTemplateSummary"], |query, request| {
    match find(query, &text(&request["StackName"])) {
        Some(stack) if stack.status == REVIEW => {
            Err(invalid(Aws, "GetTemplateSummary cannot be called on REVIEW_IN_PROGRESS stacks."))
        }
        _ => Ok(()),
    }
});

const TWO_CHOICES_ON_FAILURE: Restriction = Restriction::new(&["cloudformation:ExecuteChangeSet"], |query, request| {
    match executed_without_rollback(query, request) {
        Some((_, change_set)) if json(&change_set.options)["OnStackFailure"].is_string() => Err(invalid(
            Aws,
            "Either DisableRollback or OnStackFailure can be specified, but not both. Validation error as OnStackFailure \
             parameter was specified during CreateChangeSet.",
        )),
        _ => Ok(()),
    }
});

/// The change set of a request that has `DisableRollback`, with its stack.
fn executed_without_rollback(query: &Query<'_>, request: &Value) -> Option<(Stack, StackChangeSet)> {
    let found = change_sets::find(query.state, query.scope, &set(request.clone())).ok();
    found.filter(|_| request["DisableRollback"] == true)
}

fn find(query: &Query<'_>, name: &str) -> Option<Stack> {
    Stack::find(query.state, query.scope, name)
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
