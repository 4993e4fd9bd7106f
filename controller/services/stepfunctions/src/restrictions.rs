//! The requests that AWS refuses, but that releases accepted.

use drydock_kit::Origin::Aws;
use drydock_kit::resources::items;
use drydock_kit::table::{Members, Records, rows};
use drydock_kit::{AwsError, Query, Restriction, refused};
use serde_json::Value;

use crate::table::TABLE;
use crate::{executions, machines, requests, validation};

const WRITES: &[&str] = &["stepfunctions:CreateStateMachine", "stepfunctions:UpdateStateMachine"];

pub(crate) const ALL: &[&Restriction] = &[
    &Restriction::new(WRITES, judge_definition).only_if(|_, request| request.get("definition").is_some()),
    &Restriction::new(WRITES, judge_logging),
    &Restriction::new(
        &[
            "stepfunctions:DescribeExecution",
            "stepfunctions:DescribeStateMachineForExecution",
            "stepfunctions:GetExecutionHistory",
            "stepfunctions:ListExecutions",
            "stepfunctions:StopExecution",
        ],
        judge_express_history,
    ),
];

fn machine(query: &Query<'_>, arn: &str) -> Option<Members> {
    machines::find(&Records::new(&TABLE, query.state, query.scope), arn).ok()
}

fn is_for_express_machine(query: &Query<'_>, request: &Value) -> bool {
    let stored = request["stateMachineArn"].as_str().and_then(|arn| machine(query, machines::split_arn(arn).0));
    request["type"] == "EXPRESS" || stored.is_some_and(|machine| rows::text(&machine, "type") == "EXPRESS")
}

fn judge_definition(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    match request["definition"].as_str().filter(|definition| validation::check(query.state, definition).is_ok()) {
        Some(definition) => Ok(validation::check_for_aws(definition, is_for_express_machine(query, request))?),
        None => Ok(()),
    }
}

fn judge_logging(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let logging = &request["loggingConfiguration"];
    let is_off = logging["level"].as_str().is_none_or(|level| level == "OFF");
    let (origin, problem) = match items(&logging["destinations"]) {
        [] | [_] if is_off => return Ok(()),
        [destination] => {
            let arn = destination["cloudWatchLogsLogGroup"]["logGroupArn"].as_str().unwrap_or_default();
            if arn.split(':').nth(6).and_then(|name| query.state.log_group(query.scope, name)).is_some() {
                return Ok(());
            }
            (drydock_kit::Origin::missing(arn), "Log Destination not found.")
        }
        _ => (Aws, "Must specify exactly one Log Destination."),
    };
    Err(refused(origin, "InvalidLoggingConfiguration", format!("Invalid Logging Configuration: {problem}")))
}

/// AWS keeps no record of Express executions.
fn judge_express_history(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    // Drydock's own stops aren't the user's mistake.
    let is_own_stop = request["cause"] == crate::calls::CANCELLED || request["error"] == crate::TIMEOUT;
    if request["executionArn"].as_str().is_some_and(executions::is_express) && !is_own_stop {
        return Err(requests::wrong_resource_type("express"));
    }
    if is_for_express_machine(query, request) { Err(executions::type_not_supported()) } else { Ok(()) }
}
