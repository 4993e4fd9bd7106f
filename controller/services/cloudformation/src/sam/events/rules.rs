//! The events that become rules of EventBridge or schedules of its Scheduler.

use drydock_kit::Origin::Aws;
use serde_json::{Value, json};

use super::{Event, queue_policy};
use crate::sam::expansion::Expansion;
use crate::sam::roles::Receiver;
use crate::sam::values::{attribute, copied, if_set, is_on, is_set, literal, or_default, reference, require};
use crate::template::Problem;

const EVENTBRIDGE: &str = "events.amazonaws.com";
/// The longest id of a rule's target. Longer ones are shortened.
const TARGET_ID_CHARS_MAX: usize = 64;
const COMMON: &str = "DeadLetterConfig{} Input RetryPolicy{} State";

pub(super) fn schedule(expansion: &mut Expansion<'_>, event: &Event<'_>) -> Result<(), Problem> {
    // AWS accepts `RuleName` here, and ignores it.
    let special = if event.is_for_function() { "RuleName" } else { "RoleArn Target{}" };
    event.check(&[COMMON, special, "Description Enabled Name Schedule!"])?;
    add_rule(
        expansion,
        event,
        copied(event.given, "Description Name", json!({ "ScheduleExpression": event.given["Schedule"] })),
    )
}

pub(super) fn pattern(expansion: &mut Expansion<'_>, event: &Event<'_>) -> Result<(), Problem> {
    let special = if event.is_for_function() { "Enabled" } else { "" };
    event.check(&[COMMON, special, "EventBusName InputPath InputTransformer{} Pattern{} RuleName Target{}"])?;
    let own = json!({ "EventPattern": event.given["Pattern"], "Name": event.given["RuleName"] });
    add_rule(expansion, event, copied(event.given, "EventBusName", own))
}

fn add_rule(expansion: &mut Expansion<'_>, event: &Event<'_>, mut rule: Value) -> Result<(), Problem> {
    let given = event.given;
    rule["State"] = match (&given["Enabled"], if_set(&given["State"])) {
        (Value::Null, state) => json!(state),
        (enabled, None) => Value::from(if is_on(enabled) { "ENABLED" } else { "DISABLED" }),
        _ => return Err(Problem::new(Aws, "State and Enabled Properties cannot both be specified.")),
    };
    let rule_arn = attribute(&event.id, "Arn");
    let suffix = if event.is_for_function() { "LambdaTarget" } else { "StepFunctionsTarget" };
    let target_id: String = event.id.chars().take(TARGET_ID_CHARS_MAX - suffix.len()).chain(suffix.chars()).collect();
    let own = json!({
        "Arn": event.target.arn,
        "Id": or_default(&given["Target"]["Id"], target_id),
        "DeadLetterConfig": dead_letters(expansion, event, Some(&rule_arn))?,
    });
    let mut target = copied(given, "Input InputPath InputTransformer RetryPolicy RoleArn", own);
    if event.is_for_function() {
        event.permit(expansion, &event.permission_id(), EVENTBRIDGE, json!({ "SourceArn": rule_arn }))?;
    } else if given["RoleArn"].is_null() {
        target["RoleArn"] = event.add_starter(expansion, "events")?;
    }
    rule["Targets"] = json!([target]);
    expansion.add(event.source, &event.id, "Events::Rule", rule)?;
    Ok(())
}

/// A target's `DeadLetterConfig`. A queue is added if the user asks for one, with a policy for the rule if there is one.
fn dead_letters(
    expansion: &mut Expansion<'_>,
    event: &Event<'_>,
    rule_arn: Option<&Value>,
) -> Result<Option<Value>, Problem> {
    let config = &event.given["DeadLetterConfig"];
    if config.is_null() {
        return Ok(None);
    }
    if let Some(arn) = config.get("Arn") {
        require(config["Type"].is_null(), Aws, "You can either define 'Arn' or 'Type' property of DeadLetterConfig.")?;
        return Ok(Some(json!({ "Arn": arn })));
    }
    require(config["Type"] == "SQS", Aws, "DeadLetterConfig needs an 'Arn', or the 'Type' SQS.")?;
    let default_id = format!("{}Queue", event.id);
    let id = if config["QueueLogicalId"].is_null() { default_id.as_str() } else { literal(config, "QueueLogicalId")? };
    expansion.add(event.source, id, "SQS::Queue", json!({}))?;
    let arn = attribute(id, "Arn");
    if let Some(rule_arn) = rule_arn {
        let policy = queue_policy(&reference(id), &arn, json!({ "Service": EVENTBRIDGE }), rule_arn);
        expansion.add(event.source, &format!("{default_id}Policy"), "SQS::QueuePolicy", policy)?;
    }
    Ok(Some(json!({ "Arn": arn })))
}

pub(super) fn scheduler(expansion: &mut Expansion<'_>, event: &Event<'_>) -> Result<(), Problem> {
    const PASSED: &str =
        "Description EndDate GroupName KmsKeyArn ScheduleExpression! ScheduleExpressionTimezone StartDate State";
    event.check(&[COMMON, PASSED, "FlexibleTimeWindow{} Name OmitName PermissionsBoundary RoleArn"])?;
    let given = event.given;
    let is_named = !is_on(&given["OmitName"]);
    require(is_named || !is_set(&given["Name"]), Aws, "Name cannot be set when OmitName is True")?;
    let queue = dead_letters(expansion, event, None)?;
    let mut target =
        copied(given, "Input RetryPolicy RoleArn", json!({ "Arn": event.target.arn, "DeadLetterConfig": queue }));
    if !is_set(&given["RoleArn"]) {
        let mut policies = vec![event.target.kind.policy(&event.id, &event.target.arn)];
        policies.extend(queue.map(|queue| Receiver::Queue.policy(&event.id, &queue["Arn"])));
        target["RoleArn"] = event.add_role(expansion, "scheduler", &policies, &given["PermissionsBoundary"])?;
    }
    let own = json!({
        "FlexibleTimeWindow": or_default(&given["FlexibleTimeWindow"], json!({ "Mode": "OFF" })),
        "Name": is_named.then(|| or_default(&given["Name"], event.id.as_str())),
        "Target": target,
    });
    expansion.add(event.source, &event.id, "Scheduler::Schedule", copied(given, PASSED, own))?;
    Ok(())
}
