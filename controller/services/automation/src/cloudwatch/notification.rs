//! The message that an alarm publishes to a topic. It is stored in queues, so it can change only behind a schema.

use drydock_kit::table::rows::{set, some};
use drydock_kit::{Apply, SCHEMA_KEPT_DATA};
use serde_json::{Value, json};

use super::composite::RULE;
use super::evaluation::TIME_FORMAT;
use crate::resource::{Fields as _, format_time, render};

/// Messages name these regions in words, and the others by their codes.
const REGIONS: &[(&str, &str)] = &[
    ("af-south-1", "Africa (Cape Town)"),
    ("ap-east-1", "Asia Pacific (Hong Kong)"),
    ("ap-northeast-1", "Asia Pacific (Tokyo)"),
    ("ap-northeast-2", "Asia Pacific (Seoul)"),
    ("ap-northeast-3", "Asia Pacific (Osaka)"),
    ("ap-south-1", "Asia Pacific (Mumbai)"),
    ("ap-southeast-1", "Asia Pacific (Singapore)"),
    ("ap-southeast-2", "Asia Pacific (Sydney)"),
    ("ca-central-1", "Canada (Central)"),
    ("eu-central-1", "EU (Frankfurt)"),
    ("eu-north-1", "EU (Stockholm)"),
    ("eu-south-1", "EU (Milan)"),
    ("eu-west-1", "EU (Ireland)"),
    ("eu-west-2", "EU (London)"),
    ("eu-west-3", "EU (Paris)"),
    ("me-south-1", "Middle East (Bahrain)"),
    ("sa-east-1", "South America (Sao Paulo)"),
    ("us-east-1", "US East (N. Virginia)"),
    ("us-east-2", "US East (Ohio)"),
    ("us-west-1", "US West (N. California)"),
    ("us-west-2", "US West (Oregon)"),
];

fn region<'a>(apply: &Apply<'a>) -> &'a str {
    let code = apply.scope.region.as_str();
    let known = REGIONS.iter().find(|(known, _)| *known == code && apply.schema >= SCHEMA_KEPT_DATA);
    known.map_or(code, |(_, name)| *name)
}

/// The request for Publish.
pub(super) fn request(apply: &Apply<'_>, topic: &str, old: &Value, new: &Value) -> Value {
    let subject = format!("{}: \"{}\" in {}", new.text("StateValue"), new.text("AlarmName"), region(apply));
    json!({ "TopicArn": topic, "Subject": format!("{subject:.100}"), "Message": message(apply, old, new) })
}

fn message(apply: &Apply<'_>, old: &Value, new: &Value) -> String {
    let alarm = set(new.clone());
    let names = "MetricName Namespace ExtendedStatistic Unit Period Metrics EvaluationPeriods DatapointsToAlarm ComparisonOperator Threshold TreatMissingData";
    let mut trigger = some(&alarm, &names.split(' ').collect::<Vec<_>>());
    let dimensions: Value =
        new.list("Dimensions").iter().map(|one| json!({ "name": one["Name"], "value": one["Value"] })).collect();
    trigger.extend(set(
        json!({ "Statistic": new["Statistic"].as_str().map(str::to_uppercase), "Dimensions": dimensions }),
    ));
    let mut message = json!({
        "AlarmName": new["AlarmName"], "AlarmDescription": new["AlarmDescription"], "AlarmArn": new["AlarmArn"],
        "AWSAccountId": apply.scope.account, "Region": region(apply), "Trigger": trigger,
        "NewStateValue": new["StateValue"], "NewStateReason": new["StateReason"], "OldStateValue": old["StateValue"],
        "StateChangeTime": format_time(TIME_FORMAT, apply.now),
        "AlarmActions": new["AlarmActions"], "OKActions": new["OKActions"], "InsufficientDataActions": new["InsufficientDataActions"],
    });
    if let Some((rule, fields)) = new.get(RULE).zip(message.as_object_mut()) {
        fields.remove("Trigger");
        fields.insert(RULE.to_owned(), rule.clone());
    }
    if apply.schema >= SCHEMA_KEPT_DATA {
        complete(&mut message, new);
    }
    render(message)
}

/// Adds the fields that entries of earlier schemas lack.
fn complete(message: &mut Value, alarm: &Value) {
    let updated_at = alarm.time("AlarmConfigurationUpdatedTimestamp");
    message["AlarmConfigurationUpdatedTimestamp"] = updated_at.map(|at| format_time(TIME_FORMAT, at)).into();
    if alarm.has(RULE) {
        // A state that was set by hand may have no data.
        let data = alarm.text("StateReasonData").parse().unwrap_or(Value::Null);
        let children = data.list("triggeringAlarms").iter().map(|child| {
            json!({ "Arn": child["arn"], "State": { "Value": child["state"]["value"], "Timestamp": child["state"]["timestamp"] } })
        });
        message["TriggeringChildren"] = children.collect();
        return;
    }
    let trigger = &mut message["Trigger"];
    // An integer is written as a double. Any other number already has a fraction or an exponent.
    if let Ok(double) = format!("{}.0", alarm["Threshold"]).parse::<Value>() {
        trigger["Threshold"] = double;
    }
    for field in ["TreatMissingData", "EvaluateLowSampleCountPercentile"] {
        trigger[field] = alarm.text(field).into();
    }
    if let Some(statistic_type) = ["Statistic", "ExtendedStatistic"].into_iter().find(|field| alarm.has(field)) {
        trigger["StatisticType"] = statistic_type.into();
        trigger["Unit"] = alarm["Unit"].clone();
    }
}
