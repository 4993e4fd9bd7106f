//! EventBridge Scheduler: schedules and their groups.

use drydock_kit::Origin::Aws;
use drydock_kit::table::template::join;
use drydock_kit::table::{
    Answered, By, Changed, Does, Endpoint, Kind, Members, Operation, Pages, Records, Table, Tagging, WHOLE,
    write_by_name,
};
use drydock_kit::{Apply, AwsError, Leader, Millis, Protocol, refused};
use serde_json::{Value, json};

use crate::calendar::{self, Expression};
use crate::events::{self, Cause, TargetKind};
use crate::proto::state::{Ancestry, Timetable, TimetableFiring, Trigger};
use crate::resource::{self, Fields as _, ISO, first_problem, format_time, render};

/// The starts of the names in the state.
pub(crate) const SCHEDULES: &str = "scheduler/schedule/";
const GROUPS: &str = "scheduler/schedule group/";
/// A schedule whose first due time is further away is refused: 100 years.
const HORIZON_MS: Millis = 100 * 365 * 86_400_000;
const GROUP: &str = "schedule group";
const SCHEDULE: &str = "schedule";
/// The group that every region has.
const DEFAULT_GROUP: &str = "default";

pub(crate) static TABLE: Table = Table {
    name: "scheduler",
    title: "EventBridge Scheduler",
    endpoint: Endpoint::new(&[Protocol::RestJson], "scheduler", ""),
    kinds: &[
        Kind {
            name: GROUP,
            key: &["GroupName|Name"],
            made: r#"{
                "Arn": "arn:{partition}:scheduler:{region}:{account}:schedule-group/{Name}",
                "CreationDate": "{now}",
                "State": "ACTIVE"
            }"#,
            changed: r#"{ "LastModificationDate": "{now}" }"#,
            arn: "Arn",
            missing: ("ResourceNotFoundException", "Schedule group {key} does not exist."),
            exists: ("ConflictException", "Schedule group {Name} already exists."),
            acts: true,
            promises: "deleting it deletes its schedules",
            ..Kind::PLAIN
        },
        Kind {
            name: SCHEDULE,
            key: &["GroupName", "Name"],
            made: r#"{
                "Arn": "arn:{partition}:scheduler:{region}:{account}:schedule/{GroupName}/{Name}",
                "CreationDate": "{now}"
            }"#,
            defaults: r#"{
                "GroupName": "default", "State": "ENABLED", "ScheduleExpressionTimezone": "UTC",
                "ActionAfterCompletion": "NONE"
            }"#,
            changed: r#"{ "LastModificationDate": "{now}" }"#,
            completed: in_its_group,
            makes_calls: true,
            missing: ("ResourceNotFoundException", "Schedule {key} does not exist."),
            exists: ("ConflictException", "Schedule {Name} already exists."),
            acts: true,
            promises: "see [events and schedules](../services/events.md)",
            ..Kind::PLAIN
        },
    ],
    operations: &[
        Operation::new("CreateScheduleGroup", Does::Create, GROUP, r#"{ "ScheduleGroupArn": "{Arn}" }"#)
            .forgets(&["ClientToken"]),
        Operation::new("GetScheduleGroup", Does::Answer(group), "", "{}"),
        Operation::new("ListScheduleGroups", Does::List, GROUP, r#"{ "ScheduleGroups": ["{*}"] }"#)
            .by(&[By::Begins("NamePrefix", "Name")]),
        Operation::new("DeleteScheduleGroup", Does::Delete, GROUP, "{}").then(group_deleted),
        Operation::new("CreateSchedule", Does::Create, SCHEDULE, ARN)
            .forgets(&["ClientToken"])
            .on_leader(screen)
            .prepared(check)
            .then(changed),
        Operation::new("GetSchedule", Does::Get, SCHEDULE, WHOLE),
        Operation::new("ListSchedules", Does::List, SCHEDULE, r#"{ "Schedules": ["{*}"] }"#).by(&[
            By::Is("GroupName", "GroupName"),
            By::Begins("NamePrefix", "Name"),
            By::Is("State", "State"),
        ]),
        Operation::new("UpdateSchedule", Does::Replace, SCHEDULE, ARN)
            .forgets(&["ClientToken"])
            .on_leader(screen)
            .prepared(check)
            .then(changed),
        Operation::new("DeleteSchedule", Does::Delete, SCHEDULE, "{}").then(changed),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "Tags": "{tags}" }"#),
        Operation::new("TagResource", Does::Tag, "", "{}"),
        Operation::new("UntagResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging {
        arn: "ResourceArn",
        pair: Some(("Key", "Value")),
        keys: "TagKeys",
        missing: ("ResourceNotFoundException", "The resource {arn} does not exist."),
    },
    pages: Pages { size: "MaxResults", from: "NextToken", next: "NextToken" },
    invalid: "ValidationException",
    limit: "ServiceQuotaExceededException",
};

const ARN: &str = r#"{ "ScheduleArn": "{Arn}" }"#;

/// What a target does again where nothing is said, and a group that must be there.
fn in_its_group(records: &Records<'_>, members: &mut Members) -> Result<(), AwsError> {
    let group = members.get("GroupName").cloned().unwrap_or_default();
    if group != DEFAULT_GROUP {
        records.named(records.kind(GROUP), &Members::from_iter([("Name".to_owned(), group)]))?;
    }
    let Some(Value::Object(target)) = members.get_mut("Target") else { return Ok(()) };
    let policy = json!({ "RetryPolicy": { "MaximumEventAgeInSeconds": 86_400, "MaximumRetryAttempts": 185 } });
    let Value::Object(mut whole) = policy else { return Ok(()) };
    join(&mut whole, std::mem::take(target));
    *target = whole;
    Ok(())
}

/// GetScheduleGroup. The default group was always there.
fn group(records: &Records<'_>, given: &Members) -> Answered {
    let kind = records.kind(GROUP);
    if given.get("Name").is_some_and(|name| name == DEFAULT_GROUP) {
        return Ok(records.filling(&[given]).members(
            r#"{
                "Arn": "arn:{partition}:scheduler:{region}:{account}:schedule-group/default", "Name": "default",
                "State": "ACTIVE"
            }"#,
        ));
    }
    records.named(kind, given).map(|(_, found)| found.members)
}

/// The name in the state of a schedule's group.
pub(crate) fn group_of(schedule: &str) -> String {
    schedule.split('\0').next().unwrap_or_default().replacen(SCHEDULES, GROUPS, 1)
}

fn timetable(schedule: &impl resource::Fields, now: Millis) -> Timetable {
    let (expression, window) = (schedule.text("ScheduleExpression").to_owned(), schedule.field("FlexibleTimeWindow"));
    let [starts_at, ends_at] =
        ["StartDate", "EndDate"].map(|name| schedule.time(name).filter(|_| !expression.starts_with("at(")));
    let minutes = window.count("MaximumWindowInMinutes").filter(|_| window["Mode"] == "FLEXIBLE").unwrap_or(0);
    let (time_zone, window_ms) =
        (schedule.text("ScheduleExpressionTimezone").to_owned(), Millis::from(minutes) * 60_000);
    Timetable { expression, time_zone, starts_at, ends_at, origin: starts_at.unwrap_or(now), next_from: now, window_ms }
}

fn screen(leader: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    let now = leader.now;
    let times = timetable(given, now);
    let Timetable { expression, time_zone, .. } = &times;
    let problem = match Expression::parse(expression, time_zone) {
        _ if calendar::time_zone(time_zone).is_none() => format!("Invalid timezone {time_zone:.64}."),
        Some(Expression::At(_) | Expression::Rate(_)) => return Ok(()),
        Some(_) if calendar::has_six_fields(expression) => {
            if times.next_due().is_some_and(|due| due < now + HORIZON_MS) {
                return Ok(());
            }
            let [start, end] = [Some(times.origin), times.ends_at]
                .map(|at| at.map_or("null".to_owned(), |at| format_time("%Y-%m-%dT%H:%M", at)));
            format!(
                "The schedule expression {expression}, with StartDate {start} and EndDate {end}, is invalid because it will never schedule an invocation."
            )
        }
        _ => format!("Invalid Schedule Expression {expression:.256}."),
    };
    Err(refused(Aws, "ValidationException", problem))
}

fn check(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let (target, window) = (given.field("Target"), given.field("FlexibleTimeWindow"));
    let (kind, action) =
        (TargetKind::of(target.text("Arn"), records.scope), target.text("Arn").rsplit(':').next().unwrap_or_default());
    let is_universal = matches!(kind, Some(TargetKind::Any(..)));
    let only_reads = ["get", "describe", "list", "receive", "scan", "query", "batchGet", "discover", "test"]
        .iter()
        .any(|verb| action.starts_with(verb));
    let has_minutes = window.count("MaximumWindowInMinutes").is_some_and(|minutes| (1..=1_440).contains(&minutes));
    let is_json = serde_json::from_str::<Members>(&with_context(target.text("Input"), ["1"; 4])).is_ok();
    first_problem(&[
        (
            !events::is_name(given.text("Name"), 64),
            Aws,
            "Name must have 1 to 64 letters, digits, dots, hyphens or underscores.",
        ),
        (
            window["Mode"] == "FLEXIBLE" && !has_minutes,
            Aws,
            "MaximumWindowInMinutes must be from 1 to 1440 if the mode is FLEXIBLE.",
        ),
        (
            given.has("EndDate") && given.time("EndDate") < given.time("StartDate"),
            Aws,
            "The StartDate must come before the EndDate.",
        ),
        (
            is_universal && only_reads,
            Aws,
            &format!("Invalid RequestJson provided. Reason {action} API is not supported."),
        ),
        (is_universal && !is_json, Aws, "Invalid RequestJson provided. Reason The input must be a JSON object."),
        (
            matches!(kind, Some(TargetKind::Task | TargetKind::Bus(_))) && target.has("Input") && !is_json,
            Aws,
            "The input of this target must be a JSON object.",
        ),
        (
            matches!(kind, Some(TargetKind::Bus(_))) && !target.has("EventBridgeParameters"),
            Aws,
            "EventBridgeParameters must be specified for an event bus.",
        ),
    ])
    .and_then(|()| events::check_target(target))
    .map_err(|flaw| records.invalid(flaw.origin, flaw.text))
}

/// Follows a write of a schedule. A schedule that an earlier release recorded stays inactive.
fn changed(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    if changed.before.is_none() || apply.state.document::<Trigger>(apply.scope, &changed.name).is_some() {
        follow(apply, &changed.name, changed.before.is_none());
    }
}

/// Makes a schedule act as it is configured. A new one-time schedule fires even if its time has just passed.
pub(crate) fn follow(apply: &mut Apply<'_>, name: &str, is_new: bool) {
    let schedule = resource::load(apply.state, apply.scope, name);
    events::keep_trigger(apply, name, schedule.is_some());
    match schedule.filter(|schedule| schedule["State"] != "DISABLED").map(|schedule| timetable(&schedule, apply.now)) {
        Some(times) if is_new && times.expression.starts_with("at(") => {
            Timetable { next_from: 0, ..times }.keep(apply, name)
        }
        Some(times) => times.keep(apply, name),
        None => apply.remove_document::<Timetable>(apply.scope, name),
    }
}

fn delete(apply: &mut Apply<'_>, schedule: &Value) {
    let request = json!({ "GroupName": schedule["GroupName"], "Name": schedule["Name"] });
    // The schedule exists, so this can't be refused.
    drop(write_by_name(apply, "scheduler", "DeleteSchedule", &request.to_string()));
}

fn group_deleted(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    let prefix = format!("{SCHEDULES}{}\0", &changed.name[GROUPS.len()..]);
    resource::load_all(apply.state, apply.scope, &prefix).iter().for_each(|(_, schedule)| delete(apply, schedule));
}

fn with_context(input: &str, values: [&str; 4]) -> String {
    let attributes = ["schedule-arn", "scheduled-time", "execution-id", "attempt-number"].into_iter().zip(values);
    attributes.fold(input.to_owned(), |input, (name, value)| input.replace(&format!("<aws.scheduler.{name}>"), value))
}

pub(crate) fn fire(apply: &mut Apply<'_>, firing: &TimetableFiring) {
    let Some(schedule) = resource::load(apply.state, apply.scope, &firing.name) else { return };
    let (arn, target, id) = (schedule.text("Arn"), &schedule["Target"], apply.ids.uuid());
    let input =
        target["Input"].as_str().map(|input| with_context(input, [arn, &format_time(ISO, firing.due), &id, "1"]));
    let own = &target["EventBridgeParameters"];
    let (source, kind) =
        (own["Source"].as_str().unwrap_or("aws.scheduler"), own["DetailType"].as_str().unwrap_or("Scheduled Event"));
    let detail = input.as_ref().and_then(|input| serde_json::from_str(input).ok()).unwrap_or(json!({}));
    let event = events::envelope(apply, source, kind, &[arn], detail, firing.due);
    events::update_trigger(apply, &firing.name, |trigger| trigger.firings += 1);
    let creator = drydock_kit::table::creator(apply.state, apply.scope, &firing.name);
    // Deleting a schedule drops its waiting invocations, so the last invocation comes afterwards.
    if firing.is_last && schedule["ActionAfterCompletion"] == "DELETE" {
        delete(apply, &schedule);
    }
    let cause = Cause { trigger: &firing.name, arn, ancestry: &Ancestry::default(), at: firing.due };
    events::invoke(apply, cause, target, creator, Ok(input.unwrap_or_else(|| render(event.clone()))), &event);
}
