//! A change of an alarm's state, and everything that follows in the same entry: actions, an event, and failed deployments.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::table::rows::set;
use drydock_kit::table::template::seconds;
use drydock_kit::table::{Answered, Members, write_by_name};
use drydock_kit::{Apply, AwsError, SCHEMA_KEPT_DATA, functions, refused};
use drydock_policy::Arn;
use serde_json::{Value, json};

use super::alarms::note;
use super::composite::{self, RULE};
use super::evaluation::TIME_FORMAT;
use super::{ALARMS, Condition, current_actions, load_alarm, notification, policy_in};
use crate::proto::state::{AlarmTransition, AlarmWatch};
use crate::resource::{self, Fields as _, first_problem, format_time, render};
use crate::{events, scaling};

pub(crate) const TRANSITION: &str = "/drydock.state.v1.Automation/AlarmTransition";

pub(crate) fn take_transition(apply: &mut Apply<'_>, transition: &AlarmTransition) -> Result<(), AwsError> {
    change_state(apply, transition, false)
}

pub(super) fn set_state(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let [name, state, reason, reason_data] =
        ["AlarmName", "StateValue", "StateReason", "StateReasonData"].map(|name| given.text(name).to_owned());
    first_problem(&[
        (
            !matches!(&*state, "OK" | "ALARM" | "INSUFFICIENT_DATA"),
            Aws,
            "StateValue must be OK, ALARM or INSUFFICIENT_DATA.",
        ),
        (reason.chars().count() > 1_023, Aws, "StateReason can have at most 1023 characters."),
        (reason_data.chars().count() > 4_000, Aws, "StateReasonData can have at most 4000 characters."),
    ])
    .map_err(|flaw| refused(flaw.origin, "ValidationError", flaw.text))?;
    if !reason_data.is_empty() && serde_json::from_str::<Value>(&reason_data).is_err() {
        return Err(refused(Aws, "InvalidFormatFault", "StateReasonData must be JSON."));
    }
    change_state(apply, &AlarmTransition { name, state, reason, reason_data }, true).map(|()| Members::new())
}

fn change_state(apply: &mut Apply<'_>, transition: &AlarmTransition, is_forced: bool) -> Result<(), AwsError> {
    let AlarmTransition { name, state, reason, reason_data } = transition;
    let old = load_alarm(apply.state, apply.scope, name).ok_or_else(|| {
        refused(Origin::missing(&name), "ResourceNotFound", format!("There is no alarm {name:.255}."))
    })?;
    if old["StateValue"] == **state {
        return Ok(());
    }
    let mut new = set(old.clone());
    new.remove("StateReasonData");
    new.extend(set(json!({
        "StateValue": state, "StateReason": reason, "StateReasonData": (!reason_data.is_empty()).then_some(reason_data),
        "StateUpdatedTimestamp": seconds(apply.now), "StateTransitionedTimestamp": seconds(apply.now),
    })));
    let new = Value::Object(new);
    resource::save(apply, &[ALARMS, name].concat(), &new);
    let keeps_data = apply.schema >= SCHEMA_KEPT_DATA;
    let brief = |alarm: &Value| {
        let mut summary = json!({ "stateValue": alarm["StateValue"], "stateReason": alarm["StateReason"] });
        if keeps_data && let Ok(data) = alarm.text("StateReasonData").parse::<Value>() {
            summary["stateReasonData"] = data;
        }
        summary
    };
    let summary = format!("Alarm updated from {} to {state}", old.text("StateValue"));
    note(
        apply,
        name,
        "StateUpdate",
        &summary,
        json!({ "version": "1.0", "oldState": brief(&old), "newState": brief(&new) }),
    );
    let Some(watch) = apply.state.document::<AlarmWatch>(apply.scope, name) else { return Ok(()) };
    // A state that was set by hand lasts for at least one interval, so that the caller can see it.
    let hold = Condition::of(&new).ok().filter(|_| is_forced).map_or(0, |condition| condition.interval_ms(apply.state));
    apply.put_document(
        apply.scope,
        name,
        &AlarmWatch { settled_until: apply.now + hold, is_forced, child_changed_at: None, ..watch },
    );
    // Composite alarms may name each other, so they keep their interval.
    if !new.has(RULE) {
        composite::wake_parents(apply, name);
    }
    current_actions(&new).for_each(|action| act(apply, action, &old, &new));
    events::announce(
        apply,
        "aws.cloudwatch",
        "CloudWatch Alarm State Change",
        &[new.text("AlarmArn")],
        &detail(&old, &new),
    );
    if state == "ALARM" {
        apply.fail_deployments_of_alarm(name);
    }
    Ok(())
}

/// Whether Drydock carries out an action.
pub(crate) fn is_supported(action: &str) -> bool {
    policy_in(action).is_some() || Arn::parse(action).is_some_and(|arn| matches!(arn.service, "sns" | "lambda"))
}

fn act(apply: &mut Apply<'_>, action: &str, old: &Value, new: &Value) {
    let result = match policy_in(action) {
        Some(policy) => scaling::notify(apply, policy),
        None if Arn::parse(action).is_some_and(|arn| arn.service == "lambda") => {
            let event = json!({
                "source": "aws.cloudwatch", "alarmArn": new["AlarmArn"], "accountId": apply.scope.account,
                "time": format_time(TIME_FORMAT, apply.now), "region": apply.scope.region, "alarmData": detail(old, new),
            });
            functions::send_event(apply, action, &render(event)).map_err(|error| error.message)
        }
        None if is_supported(action) => {
            let request = notification::request(apply, action, old, new);
            write_by_name(apply, "sns", "Publish", &request.to_string()).map(drop).map_err(|error| error.message)
        }
        None => {
            Err("Drydock's alarms act only on SNS topics, functions and the scaling policies of ECS services."
                .to_owned())
        }
    };
    let (state, summary) = match result {
        Ok(()) => ("Succeeded", format!("Successfully executed action {action}")),
        Err(why) => ("Failed", format!("Failed to execute action {action}. Received error: \"{why}\"")),
    };
    note(
        apply,
        new.text("AlarmName"),
        "Action",
        &summary,
        json!({ "actionState": state, "notificationResource": action }),
    );
}

/// The detail of the event.
fn detail(old: &Value, new: &Value) -> Value {
    let state = |alarm: &Value| {
        let time = alarm.time("StateTransitionedTimestamp").map(|at| format_time(TIME_FORMAT, at));
        set(
            json!({ "value": alarm["StateValue"], "reason": alarm["StateReason"], "reasonData": alarm["StateReasonData"], "timestamp": time }),
        )
    };
    let query = |query: &Value| {
        let (wanted, metric) = (&query["MetricStat"], &query["MetricStat"]["Metric"]);
        let dimensions: Value =
            metric.list("Dimensions").iter().map(|one| (one.text("Name"), one.text("Value"))).collect();
        let metric =
            json!({ "namespace": metric["Namespace"], "name": metric["MetricName"], "dimensions": dimensions });
        let wanted =
            wanted.is_object().then(|| json!({ "metric": metric, "period": wanted["Period"], "stat": wanted["Stat"] }));
        set(
            json!({ "id": query["Id"], "expression": query["Expression"], "metricStat": wanted, "returnData": query["ReturnData"] != false }),
        )
    };
    let metrics: Value = Condition::of(new).iter().flat_map(|condition| &condition.queries).map(query).collect();
    let configuration =
        set(json!({ "description": new["AlarmDescription"], "metrics": metrics, "alarmRule": new[RULE] }));
    json!({ "alarmName": new["AlarmName"], "state": state(new), "previousState": state(old), "configuration": configuration })
}
