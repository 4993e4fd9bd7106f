//! The configuration of alarms: its checks, the watch that follows it, and the reads that a table can't declare.

use drydock_kit::Origin::Aws;
use drydock_kit::table::rows::set;
use drydock_kit::table::template::seconds;
use drydock_kit::table::{Answered, Changed, Members, Records, reads};
use drydock_kit::{Apply, AwsError, SCHEMA_KEPT_DATA, Scope, State, refused};
use drydock_state::services::Alarm;
use serde_json::{Value, json};

use super::{ALARM, Condition, composite};
use crate::history;
use crate::metrics::Problem;
use crate::proto::state::AlarmWatch;
use crate::resource::{self, Fields as _, first_problem};

/// The start of the alarms' names in the state.
pub(crate) const ALARMS: &str = "cloudwatch/alarm/";
const ACTION_LISTS: [&str; 3] = ["AlarmActions", "OKActions", "InsufficientDataActions"];

pub(crate) fn load_alarm(state: &State, scope: &Scope, name: &str) -> Option<Value> {
    resource::load(state, scope, &[ALARMS, name].concat())
}

/// The actions of an alarm's current state, unless they are disabled.
pub(crate) fn current_actions(alarm: &Value) -> impl Iterator<Item = &str> {
    let list = ["ALARM", "OK"].iter().position(|state| *state == alarm["StateValue"]).unwrap_or(2);
    alarm.list(ACTION_LISTS[list]).iter().filter(|_| alarm["ActionsEnabled"] != false).filter_map(Value::as_str)
}

pub(crate) fn all_actions(alarm: &impl resource::Fields) -> impl Iterator<Item = &str> {
    ACTION_LISTS.iter().flat_map(|list| alarm.list(list)).filter_map(Value::as_str)
}

/// The ARN of the scaling policy that an action names.
pub(crate) fn policy_in(action: &str) -> Option<&str> {
    action.split(":createdBy/").next().filter(|arn| arn.contains(":scalingPolicy:") && arn.contains(":resource/ecs/"))
}

pub(crate) fn check(_: &Records<'_>, alarm: &mut Members) -> Result<(), AwsError> {
    if alarm.has("EvaluationCriteria") {
        return Ok(());
    }
    let (periods, treatment) = (alarm.count("EvaluationPeriods").unwrap_or(0), alarm.text("TreatMissingData"));
    let is_single = alarm.list("Metrics").is_empty();
    let unknown_treatment = format!(
        "The value {treatment:.255} is not supported for TreatMissingData parameter. Supported values are [breaching, notBreaching, ignore, missing]."
    );
    first_problem(&[
        (
            !(1..=255).contains(&alarm.text("AlarmName").chars().count()),
            Aws,
            "AlarmName must have 1 to 255 characters.",
        ),
        (periods == 0, Aws, "EvaluationPeriods must be at least 1."),
        (!alarm.has("ComparisonOperator"), Aws, "ComparisonOperator must be specified."),
        (!alarm.has("Threshold") && !alarm.has("ThresholdMetricId"), Aws, "Threshold must be specified."),
        (
            alarm.count("DatapointsToAlarm") > Some(periods),
            Aws,
            "DatapointsToAlarm must be less than or equal to EvaluationPeriods",
        ),
        (!matches!(treatment, "" | "breaching" | "notBreaching" | "ignore" | "missing"), Aws, &unknown_treatment),
        (is_single != alarm.has("MetricName"), Aws, "Exactly one of MetricName and Metrics must be specified."),
        (is_single && !(alarm.has("Namespace") && alarm.has("Period")), Aws, "Namespace and Period must be specified."),
        (
            is_single && alarm.has("Statistic") == alarm.has("ExtendedStatistic"),
            Aws,
            "Exactly one of Statistic and ExtendedStatistic must be specified.",
        ),
        (alarm.list("Metrics").len() > 20, Aws, "An alarm can have at most 20 metrics and expressions."),
        (
            ACTION_LISTS.iter().any(|list| alarm.list(list).len() > 5),
            Aws,
            "An alarm can have at most 5 actions for each state.",
        ),
    ])
    .map_err(|flaw| refused(flaw.origin, "ValidationError", flaw.text))?;
    let period = match Condition::of(alarm) {
        Ok(condition) => condition.period,
        Err(Problem::Invalid(text)) => return Err(refused(Aws, "ValidationError", text)),
        // The alarm is only recorded, with a warning.
        Err(Problem::Unsupported(_)) => return Ok(()),
    };
    let (span, limit, relation) = if period < 3_600 { ("day", 86_400, "<") } else { ("week", 604_800, ">=") };
    let too_long = format!(
        "Metrics cannot be checked across more than a {span} (EvaluationPeriods * Period must be <= {limit}) for alarms using period {relation} 3600"
    );
    let is_period = matches!(period, 10 | 20 | 30) || (period > 0 && period.is_multiple_of(60));
    first_problem(&[
        (!is_period, Aws, "Period must be 10, 20, 30 or a multiple of 60"),
        (period * u64::from(periods) > limit, Aws, &too_long),
    ])
    .map_err(|flaw| refused(flaw.origin, "ValidationError", flaw.text))
}

/// Follows a write of an alarm. An alarm that an earlier release recorded stays without a watch.
pub(super) fn changed(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    let name = &changed.name[ALARMS.len()..];
    if load_alarm(apply.state, apply.scope, name).is_none() {
        apply.remove_document::<AlarmWatch>(apply.scope, name);
        return history::remove(apply, &changed.name);
    }
    let (kind, verb) = if changed.before.is_none() { ("Create", "created") } else { ("Update", "updated") };
    note(
        apply,
        name,
        "ConfigurationUpdate",
        &format!("Alarm \"{name}\" {verb}"),
        json!({ "version": "1.0", "type": kind }),
    );
    if changed.before.is_none() || apply.state.document::<AlarmWatch>(apply.scope, name).is_some() {
        watch(apply, name);
    }
}

/// Starts to evaluate an alarm, or continues with its new configuration.
pub(crate) fn watch(apply: &mut Apply<'_>, name: &str) {
    let Some(alarm) = load_alarm(apply.state, apply.scope, name) else { return };
    let policies = all_actions(&alarm).filter_map(policy_in).map(str::to_owned).collect();
    let is_composite = apply.schema >= SCHEMA_KEPT_DATA && alarm.has(composite::RULE);
    apply.put_document(
        apply.scope,
        name,
        &AlarmWatch {
            configured_at: apply.now,
            settled_until: apply.now,
            policies,
            is_forced: false,
            is_composite,
            child_changed_at: None,
        },
    );
}

/// Takes a deleted scaling policy out of the actions of all alarms.
pub(crate) fn forget_policy(apply: &mut Apply<'_>, arn: &str) {
    let names: Vec<String> =
        apply.state.documents_by::<AlarmWatch>(apply.scope, arn).into_iter().map(|(name, _)| name.to_owned()).collect();
    for name in names {
        let Some(mut alarm) = load_alarm(apply.state, apply.scope, &name) else { continue };
        for list in ACTION_LISTS {
            alarm[list] = alarm
                .list(list)
                .iter()
                .filter(|action| action.as_str().and_then(policy_in) != Some(arn))
                .cloned()
                .collect();
        }
        resource::save(apply, &[ALARMS, &name].concat(), &alarm);
        watch(apply, &name);
    }
}

/// Adds an item to an alarm's history.
pub(super) fn note(apply: &mut Apply<'_>, name: &str, kind: &str, summary: &str, data: Value) {
    let alarm_type =
        load_alarm(apply.state, apply.scope, name).map_or("MetricAlarm", |alarm| composite::alarm_type(&alarm));
    let item = json!({
        "AlarmName": name, "AlarmType": alarm_type, "Timestamp": seconds(apply.now), "HistoryItemType": kind,
        "HistorySummary": summary, "HistoryData": resource::render(data),
    });
    history::add(apply, &[ALARMS, name].concat(), item);
}

pub(crate) fn for_deployments(state: &State, scope: &Scope, name: &str) -> Option<Alarm> {
    state.document::<AlarmWatch>(scope, name)?;
    let alarm = load_alarm(state, scope, name)?;
    let reaction_ms = if alarm.has(composite::RULE) {
        composite::reaction_ms(state)
    } else {
        Condition::of(&alarm).map_or(0, |condition| condition.window_ms(state) + 2 * condition.interval_ms(state))
    };
    Some(Alarm { is_firing: alarm["StateValue"] == "ALARM", reaction_ms })
}

/// AWS returns a threshold as a double, even if the request had an integer.
fn shown(mut alarm: Members) -> Members {
    if let Some(threshold) = alarm.get_mut("Threshold") {
        *threshold = threshold.as_f64().into();
    }
    alarm
}

pub(super) fn describe(records: &Records<'_>, given: &Members) -> Answered {
    let mut names: Vec<&str> = given.list("AlarmNames").iter().filter_map(Value::as_str).collect();
    names.sort_unstable();
    names.dedup();
    let mut found = match names.is_empty() {
        true => records.all(records.kind(ALARM)),
        false => names.into_iter().filter_map(|name| records.get(&[ALARMS, name].concat())).collect(),
    };
    let types = given.list("AlarmTypes");
    let parent = load_alarm(records.state, records.scope, given.text("ChildrenOfAlarmName"));
    found.retain(|record| {
        let alarm = &record.members;
        let is_selected = if given.has("ChildrenOfAlarmName") {
            parent.as_ref().is_some_and(|parent| composite::has_child(parent, alarm.text("AlarmName")))
        } else if given.has("ParentsOfAlarmName") {
            composite::has_child(alarm, given.text("ParentsOfAlarmName"))
        } else {
            types.contains(&json!(composite::alarm_type(alarm))) || (types.is_empty() && !alarm.has(composite::RULE))
        };
        is_selected
            && alarm.text("AlarmName").starts_with(given.text("AlarmNamePrefix"))
            && ["", alarm.text("StateValue")].contains(&given.text("StateValue"))
            && (!given.has("ActionPrefix")
                || all_actions(alarm).any(|action| action.starts_with(given.text("ActionPrefix"))))
    });
    let (page, next) = reads::page(records, records.kind(ALARM), given, found)?;
    let (composites, alarms): (Vec<_>, Vec<_>) =
        page.into_iter().map(|record| shown(record.members)).partition(|alarm| alarm.has(composite::RULE));
    Ok(set(json!({ "MetricAlarms": alarms, "CompositeAlarms": composites, "NextToken": next })))
}

/// ListTagsForResource. As on AWS, an alarm that doesn't exist has no tags.
pub(super) fn list_tags(records: &Records<'_>, given: &Members) -> Answered {
    let arn = given.text("ResourceARN");
    let tags = match records.with_arn(arn) {
        Err(_) if arn.contains(":alarm:") => json!([]),
        found => records.tags(&found?.2),
    };
    Ok(set(json!({ "Tags": tags })))
}

pub(super) fn for_metric(records: &Records<'_>, given: &Members) -> Answered {
    let wanted = given.list("Dimensions");
    let alarms = records.all(records.kind(ALARM)).into_iter().map(|record| record.members).filter(|alarm| {
        let same_dimensions = alarm.list("Dimensions").len() == wanted.len()
            && wanted.iter().all(|one| alarm.list("Dimensions").contains(one));
        same_dimensions && given.iter().all(|(name, value)| name == "Dimensions" || alarm.field(name) == value)
    });
    Ok(set(json!({ "MetricAlarms": alarms.map(shown).collect::<Value>() })))
}

pub(super) fn describe_history(records: &Records<'_>, given: &Members) -> Answered {
    let prefix =
        given.field("AlarmName").as_str().map_or_else(|| ALARMS.to_owned(), |name| format!("{ALARMS}{name}\0"));
    let times = given.time("StartDate").unwrap_or(0)..=given.time("EndDate").unwrap_or(u64::MAX);
    let items = history::items(records.state, records.scope, &prefix).filter(|(_, item)| {
        ["", item.text("HistoryItemType")].contains(&given.text("HistoryItemType"))
            && item.time("Timestamp").is_some_and(|at| times.contains(&at))
    });
    history::page(records, given, items.collect(), "AlarmHistoryItems", "Timestamp")
}
