//! Events on their way to rules. An event is matched in the entry that causes it, and is never stored.

use std::sync::Arc;

use drydock_kit::Origin::Aws;
use drydock_kit::pattern::{Pattern, PatternSet};
use drydock_kit::proto::state::RecordedResource;
use drydock_kit::table::rows::set;
use drydock_kit::table::{Answered, Members, creator};
use drydock_kit::{Apply, Document, Lineage, Millis, refused};
use drydock_proto::json::{TimeFormat, with_times};
use drydock_state::{Event, EventKind};
use serde_json::{Value, json};

use super::invocation::{self, Cause};
use super::rules::{BUSES, bus_in};
use super::{DEFAULT_BUS, RULES, input, loops, targets_of};
use crate::proto::state::{Ancestry, TimetableFiring, Trigger};
use crate::resource::{self, Fields as _, ISO, format_time};

/// The internal operation with which other services publish their events.
pub(super) const ANNOUNCE: &str = "AnnounceEvent";
/// Entries of PutEvents, and their bytes together. More are refused.
const ENTRIES_MAX: usize = 10;
const BYTES_MAX: usize = 256 * 1_024;
/// Matches of rules and invocations of targets in one entry. As many further matches count as failures, and the rest are dropped.
const FAN_OUT_MAX: usize = 5_000;

impl Document for Ancestry {
    const KIND: &'static str = "events:ancestry";
}

/// The enabled, active rules of a bus: their names in the state and their ARNs, by pattern.
fn rules(apply: &mut Apply<'_>, bus: &str) -> Arc<PatternSet<(String, String)>> {
    let (prefix, scope) = (format!("{RULES}{bus}\0"), apply.scope);
    let schema = apply.schema;
    // Schemas read dots in different ways, so patterns that were cached before an upgrade must be parsed again.
    let schema_name = format!("{prefix}\0schema");
    if *apply.cached(&schema_name, |_| schema) != schema {
        apply.drop_cached(&prefix);
        apply.drop_cached(&schema_name);
        apply.cached(&schema_name, |_| schema);
    }
    apply.cached(&prefix, |state| {
        let rules = resource::load_all(state, scope, &prefix).into_iter();
        let active = rules
            .filter(|(name, rule)| rule["State"] != "DISABLED" && state.document::<Trigger>(scope, name).is_some());
        let parsed = active.filter_map(|(name, rule)| {
            Some((Pattern::in_schema(rule.text("EventPattern"), schema).ok()?, (name, rule.text("Arn").to_owned())))
        });
        PatternSet::new(parsed.collect())
    })
}

pub(super) fn exists(apply: &Apply<'_>, bus: &str) -> bool {
    bus == DEFAULT_BUS || apply.state.document::<RecordedResource>(apply.scope, &[BUSES, bus].concat()).is_some()
}

pub(crate) fn envelope(
    apply: &mut Apply<'_>,
    source: &str,
    kind: &str,
    resources: &[&str],
    detail: Value,
    at: Millis,
) -> Value {
    let mut event = json!({
        "version": "0", "id": apply.ids.uuid(), "detail-type": kind, "source": source, "account": apply.scope.account,
        "time": format_time(ISO, at), "region": apply.scope.region, "resources": resources,
    });
    event["detail"] = detail;
    event.sort_all_objects();
    event
}

/// Publishes an event of one of Drydock's services on the default bus.
pub(crate) fn announce(apply: &mut Apply<'_>, source: &str, kind: &str, resources: &[&str], detail: &Value) {
    let event = envelope(apply, source, kind, resources, detail.clone(), apply.now);
    publish(apply, DEFAULT_BUS, &event, &Ancestry::current(apply));
}

/// Like [`announce`], for a service in another crate.
#[allow(clippy::unnecessary_wraps, reason = "the signature of an operation")]
pub(super) fn announce_for_service(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let resource = given.contains_key("Resource").then(|| given.text("Resource"));
    announce(apply, given.text("Source"), given.text("DetailType"), resource.as_slice(), given.field("Detail"));
    Ok(Members::new())
}

/// The fields of `event` are sorted, so that every replica renders the same text.
pub(super) fn publish(apply: &mut Apply<'_>, bus: &str, event: &Value, ancestry: &Ancestry) {
    for (name, arn) in rules(apply, bus).matching(event) {
        let at = apply.now;
        apply.fan_out += 1;
        match apply.fan_out / FAN_OUT_MAX {
            0 => trigger(apply, Cause { trigger: name, arn, ancestry, at }, event),
            1 => invocation::update_trigger(apply, name, |trigger| {
                let problem = "The rule was skipped, because one write caused too many invocations.".to_owned();
                (trigger.failures, trigger.problem, trigger.problem_at) = (trigger.failures + 1, problem, at);
            }),
            _ => return,
        }
    }
}

/// Publishes ECS's events. An event about a task has the task's ancestry, and so have the events of instances in the same entry.
pub(crate) fn publish_from_ecs(apply: &mut Apply<'_>, events: &[Event]) {
    for events in events.chunk_by(|one, other| one.scope == other.scope) {
        apply.in_scope(&events[0].scope, |apply| {
            let is_heard = !rules(apply, DEFAULT_BUS).is_empty();
            let own: Vec<Option<Ancestry>> = events.iter().map(|event| ancestry_of_task(apply, event)).collect();
            let shared = own.iter().flatten().next();
            for (event, own) in events.iter().zip(&own).filter(|_| is_heard) {
                let ancestry = own.as_ref().or(shared.filter(|_| matches!(event.kind, EventKind::Instance { .. })));
                let mut rendered = with_times(TimeFormat::Iso8601, || {
                    serde_json::to_value(drydock_state::query::event::render(event)).unwrap_or_default()
                });
                rendered.sort_all_objects();
                publish(apply, DEFAULT_BUS, &rendered, ancestry.unwrap_or(&Ancestry::default()));
            }
        });
    }
}

/// The ancestry of the task that an event is about. The task's last event removes it.
fn ancestry_of_task(apply: &mut Apply<'_>, event: &Event) -> Option<Ancestry> {
    let EventKind::Task { task, .. } = &event.kind else { return None };
    let id = task.service.is_none().then(|| task.key.to_string())?;
    // A task that a workflow has just started continues the workflow's chain.
    if task.times.created_at == apply.now
        && !apply.lineage().marks().is_empty()
        && apply.state.document::<Ancestry>(apply.scope, &id).is_none()
    {
        apply.put_document(apply.scope, &id, &Ancestry::current(apply));
    }
    let ancestry = apply.state.document(apply.scope, &id)?;
    if task.is_stopped() {
        apply.remove_document::<Ancestry>(apply.scope, &id);
    }
    Some(ancestry)
}

pub(crate) fn fire_rule(apply: &mut Apply<'_>, firing: &TimetableFiring) {
    let Some(rule) = resource::load(apply.state, apply.scope, &firing.name) else { return };
    let event = envelope(apply, "aws.events", "Scheduled Event", &[rule.text("Arn")], json!({}), firing.due);
    trigger(
        apply,
        Cause { trigger: &firing.name, arn: rule.text("Arn"), ancestry: &Ancestry::default(), at: firing.due },
        &event,
    );
}

/// Invokes the targets of a rule, unless the rule is in a loop.
fn trigger(apply: &mut Apply<'_>, cause: Cause<'_>, event: &Value) {
    let is_allowed = loops::admit(apply, cause, event);
    let (prefix, scope) = (targets_of(cause.trigger), apply.scope);
    for (name, target) in apply.cached(&prefix, |state| resource::load_all(state, scope, &prefix)).iter() {
        let input = match is_allowed {
            true => input::for_target(target, event, cause.arn, apply),
            false => Err("The rule was skipped, because it keeps triggering itself.".to_owned()),
        };
        apply.fan_out += 1;
        let creator = creator(apply.state, scope, name);
        invocation::invoke(apply, cause, target, creator, input, event);
    }
}

pub(super) fn put_events(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let entries = given.list("Entries");
    let texts = entries.iter().flat_map(|entry| {
        entry.list("Resources").iter().chain([&entry["Source"], &entry["DetailType"], &entry["Detail"]])
    });
    let bytes: usize = texts.filter_map(Value::as_str).map(str::len).sum();
    resource::first_problem(&[
        (!(1..=ENTRIES_MAX).contains(&entries.len()), Aws, "Parameter Entries must have 1 to 10 members."),
        (bytes > BYTES_MAX, Aws, "Total size of the entries in the request is over the limit."),
    ])
    .map_err(|flaw| refused(flaw.origin, "ValidationException", flaw.text))?;
    let result = |entry| match put_event(apply, entry) {
        Ok(id) => json!({ "EventId": id }),
        Err((code, message)) => json!({ "ErrorCode": code, "ErrorMessage": message }),
    };
    let results: Vec<Value> = entries.iter().map(result).collect();
    Ok(set(
        json!({ "FailedEntryCount": results.iter().filter(|one| one.has("ErrorCode")).count(), "Entries": results }),
    ))
}

fn put_event(apply: &mut Apply<'_>, entry: &Value) -> Result<Value, (&'static str, String)> {
    if let Some(name) = ["Source", "DetailType", "Detail"].into_iter().find(|name| entry.text(name).is_empty()) {
        return Err((
            "InvalidArgument",
            format!("Parameter {name} is not valid. Reason: {name} is a required argument."),
        ));
    }
    if entry.text("Source").starts_with("aws.") {
        return Err(("NotAuthorizedForSourceException", "Not authorized for the source.".to_owned()));
    }
    let detail: Members = serde_json::from_str(entry.text("Detail"))
        .map_err(|_| ("MalformedDetail", "Detail is malformed.".to_owned()))?;
    let (resources, at): (Vec<_>, _) =
        (entry.list("Resources").iter().filter_map(Value::as_str).collect(), entry.time("Time").unwrap_or(apply.now));
    let (event, bus) = (
        envelope(apply, entry.text("Source"), entry.text("DetailType"), &resources, detail.into(), at),
        bus_in(&entry["EventBusName"]),
    );
    // As on AWS, an event for a bus that doesn't exist is accepted and dropped.
    if exists(apply, &bus) {
        let lineage = Lineage::in_header(entry.text("TraceHeader"));
        apply.caused_by(lineage, |apply| publish(apply, &bus, &event, &Ancestry::current(apply)));
    }
    Ok(event["id"].clone())
}
