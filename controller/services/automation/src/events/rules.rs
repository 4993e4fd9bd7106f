//! The configuration of event buses, rules and targets.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::pattern::Pattern;
use drydock_kit::table::rows::set;
use drydock_kit::table::{Answered, Changed, Members, Record, Records, reads};
use drydock_kit::{Apply, AwsError, Leader, Query, Restriction, Violations, refused};
use serde_json::{Value, json};

use super::{BUS, DEFAULT_BUS, RULE, diagnosis, last, policies, targets};
use crate::calendar::{Expression, has_six_fields};
use crate::proto::state::{Timetable, Trigger};
use crate::resource::{self, Fields as _, first_problem};

/// The starts of the names in the state.
pub(crate) const RULES: &str = "events/rule/";
pub(super) const BUSES: &str = "events/event bus/";
const TARGETS: &str = "events/target/";
/// Targets of a rule. More are refused.
const TARGETS_MAX: usize = 5;
/// Characters of a pattern. More are refused.
const PATTERN_CHARS_MAX: usize = 4_096;

pub(crate) static PATTERN: Restriction =
    Restriction::new(&["events:PutRule", "events:TestEventPattern"], |_, request| {
        explain(request.text("EventPattern")).map_or(Ok(()), Err)
    });
pub(crate) static MISSING_BUS: Restriction =
    Restriction::new(&["events:ListArchives", "events:ListRules"], |query, request| {
        listed_bus(request).map_or(Ok(()), |bus| find_bus(query, bus))
    });

fn listed_bus(request: &Value) -> Option<&Value> {
    request.get("EventBusName").or(request.get("EventSourceArn"))
}

fn find_bus(query: &Query<'_>, name: &Value) -> Result<(), AwsError> {
    describe_bus(&Records::new(&super::TABLE, query.state, query.scope), &set(json!({ "Name": name }))).map(drop)
}

/// The start of the names of a rule's targets, given the rule's name in the state.
pub(crate) fn targets_of(rule: &str) -> String {
    format!("{TARGETS}{}\0", &rule[RULES.len()..])
}

/// The name of the bus that a field names by its name or ARN.
pub(super) fn bus_in(field: &Value) -> String {
    field.as_str().filter(|name| !name.is_empty()).map_or_else(|| DEFAULT_BUS.to_owned(), last)
}

pub(crate) fn is_name(name: &str, max: usize) -> bool {
    (1..=max).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
}

fn pattern(text: &str) -> Result<Pattern, AwsError> {
    let parsed = match Pattern::parse(text) {
        _ if text.chars().count() > PATTERN_CHARS_MAX => {
            Err(format!("The pattern has more than {PATTERN_CHARS_MAX} characters"))
        }
        Ok(pattern) if pattern.size().fields == 0 => Err("Empty objects are not allowed".to_owned()),
        parsed => parsed.map_err(|mistake| mistake.to_string()),
    };
    parsed.map_err(|why| invalid_pattern(Gap, &why))
}

fn invalid_pattern(origin: Origin, reason: &str) -> AwsError {
    refused(origin, "InvalidEventPatternException", format!("Event pattern is not valid. Reason: {reason}"))
}

/// AWS's error for a pattern. It must not enter `apply`.
fn explain(text: &str) -> Option<AwsError> {
    (text.len() <= PATTERN_CHARS_MAX)
        .then(|| diagnosis::mistake(text))
        .flatten()
        .map(|reason| invalid_pattern(Aws, &reason))
}

fn explained_pattern(text: &str) -> Result<Pattern, AwsError> {
    pattern(text).map_err(|error| explain(text).unwrap_or(error))
}

pub(super) fn screen_targets(_: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    let mut violations = Violations::default();
    for (at, target) in given.list("Targets").iter().enumerate() {
        let field = format!("targets.{}.member.id", at + 1);
        let id = target.text("Id");
        violations.pattern(&field, id, r"[\.\-_A-Za-z0-9]+", is_name(id, usize::MAX));
        violations.length(&field, id, 1..=64);
    }
    violations.finish("ValidationException")
}

pub(super) fn screen_rule(_: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    if !given.text("EventPattern").is_empty() {
        explained_pattern(given.text("EventPattern"))?;
    }
    let text = given.text("ScheduleExpression");
    let is_valid = match Expression::parse(text, "") {
        Some(Expression::Rate(_)) => text.starts_with("rate(1 ") != text.ends_with("s)"),
        Some(Expression::Cron(..)) => has_six_fields(text),
        _ => text.is_empty(),
    };
    if is_valid {
        Ok(())
    } else {
        Err(refused(Aws, "ValidationException", "Parameter ScheduleExpression is not valid."))
    }
}

pub(super) fn check_rule(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    given.retain(|name, value| value != "" || !matches!(&**name, "EventPattern" | "ScheduleExpression"));
    let bus = bus_in(given.field("EventBusName"));
    if records.named(records.kind(RULE), given).is_err() {
        describe_bus(records, &set(json!({ "Name": bus })))?;
    }
    first_problem(&[
        (
            !is_name(given.text("Name"), 64),
            Aws,
            "Parameter Name must have 1 to 64 letters, digits, dots, hyphens or underscores.",
        ),
        (
            given.has("ScheduleExpression") && bus != DEFAULT_BUS,
            Aws,
            "ScheduleExpression is supported only on the default event bus.",
        ),
    ])
    .map_err(|flaw| records.invalid(flaw.origin, flaw.text))?;
    if given.has("EventPattern") { pattern(given.text("EventPattern")).map(drop) } else { Ok(()) }
}

pub(super) fn check_targets(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let (rule, _) = records.named(records.kind(RULE), given)?;
    let (new, known) = (given.list("Targets"), resource::load_all(records.state, records.scope, &targets_of(&rule)));
    let kept = known.iter().filter(|(_, target)| new.iter().all(|other| other["Id"] != target["Id"])).count();
    if kept + new.len() > TARGETS_MAX.max(known.len()) {
        return Err(refused(
            Origin::Quota,
            "LimitExceededException",
            "The requested resource exceeds the maximum number allowed.",
        ));
    }
    new.iter().try_for_each(targets::check_of_rule).map_err(|flaw| records.invalid(flaw.origin, flaw.text))
}

/// Follows a write of a rule. A rule that an earlier release recorded stays inactive.
pub(super) fn changed(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    if changed.before.is_none() || apply.state.document::<Trigger>(apply.scope, &changed.name).is_some() {
        follow(apply, &changed.name);
    }
}

/// Drops the cached targets of the target's rule.
pub(super) fn target_changed(apply: &mut Apply<'_>, changed: &Changed, _: &mut Members) {
    apply.drop_cached(changed.name.trim_end_matches(|letter| letter != '\0'));
}

/// Makes a rule act as it is configured.
pub(crate) fn follow(apply: &mut Apply<'_>, name: &str) {
    apply.drop_cached(name.split_inclusive('\0').next().unwrap_or_default());
    apply.drop_cached(&targets_of(name));
    let rule = resource::load(apply.state, apply.scope, name);
    super::invocation::keep_trigger(apply, name, rule.is_some());
    match rule.filter(|rule| rule["State"] != "DISABLED" && rule.has("ScheduleExpression")) {
        Some(rule) => {
            let expression = rule.text("ScheduleExpression").to_owned();
            // A rate first fires after one interval, since a new rule has no targets yet.
            Timetable { expression, origin: apply.now, next_from: apply.now + 1, ..Timetable::default() }
                .keep(apply, name);
        }
        None => apply.remove_document::<Timetable>(apply.scope, name),
    }
}

pub(super) fn check_new_bus(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    if given.has("EventSourceName") {
        return Err(records.invalid(Gap, "Drydock has no partner event sources."));
    }
    first_problem(&[
        (given.text("Name") == DEFAULT_BUS, Aws, "Event bus name must not be 'default'."),
        (
            !is_name(given.text("Name"), 256),
            Aws,
            "Parameter Name must have 1 to 256 letters, digits, dots, hyphens or underscores.",
        ),
    ])
    .map_err(|flaw| records.invalid(flaw.origin, flaw.text))
}

pub(super) fn screen_archive(leader: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    let records = Records::new(&super::TABLE, leader.state, leader.scope);
    describe_bus(&records, &set(json!({ "Name": given.field("EventSourceArn") })))?;
    if !is_name(given.text("ArchiveName"), 48) {
        return Err(records
            .invalid(Aws, "Parameter ArchiveName must have 1 to 48 letters, digits, dots, hyphens or underscores."));
    }
    if given.text("EventPattern").is_empty() { Ok(()) } else { pattern(given.text("EventPattern")).map(drop) }
}

pub(super) fn check_bus_is_unused(records: &Records<'_>, given: &mut Members) -> Result<(), AwsError> {
    let bus = bus_in(given.field("Name"));
    first_problem(&[
        (bus == DEFAULT_BUS, Aws, "Cannot delete event bus default."),
        (!records.names_under(records.kind(RULE), &bus).is_empty(), Aws, "Cannot delete an event bus that has rules."),
    ])
    .map_err(|flaw| records.invalid(flaw.origin, flaw.text))
}

/// The default bus has always existed.
pub(super) fn default_bus(records: &Records<'_>) -> Members {
    let template = r#"{
        "Name": "default", "Arn": "arn:{partition}:events:{region}:{account}:event-bus/default", "CreationTime": 0, "LastModifiedTime": 0
    }"#;
    records.filling(&[]).members(template)
}

pub(super) fn describe_bus(records: &Records<'_>, given: &Members) -> Answered {
    let named = if bus_in(given.field("Name")) == DEFAULT_BUS { &default_bus(records) } else { given };
    reads::find(records, records.kind(BUS), named).map(|bus| policies::with_policy(records, bus.members))
}

pub(super) fn list_buses(records: &Records<'_>, given: &Members) -> Answered {
    let mut all = reads::all(records, records.kind(BUS));
    all.retain(|bus| bus.members.text("Name").starts_with(given.text("NamePrefix")));
    let (page, next) = reads::page(records, records.kind(BUS), given, all)?;
    let buses: Value = page.into_iter().map(|bus| policies::with_policy(records, bus.members)).collect();
    Ok(set(json!({ "EventBuses": buses, "NextToken": next })))
}

pub(super) fn names_by_target(records: &Records<'_>, given: &Members) -> Answered {
    let targets = resource::load_all(
        records.state,
        records.scope,
        &format!("{TARGETS}{}\0", bus_in(given.field("EventBusName"))),
    );
    let matching = targets.into_iter().filter(|(_, target)| target["Arn"] == *given.field("TargetArn"));
    let mut found: Vec<_> = matching.map(|(_, target)| Record { members: set(target), ..Record::default() }).collect();
    found.dedup_by_key(|target| target.members.field("Rule").clone());
    let (page, next) = reads::page(records, records.kind(RULE), given, found)?;
    Ok(set(
        json!({ "RuleNames": page.iter().map(|target| target.members.text("Rule")).collect::<Value>(), "NextToken": next }),
    ))
}

pub(super) fn test_pattern(records: &Records<'_>, given: &Members) -> Answered {
    let pattern = explained_pattern(given.text("EventPattern"))?;
    let invalid_event = || records.invalid(Aws, "Parameter Event is not valid.");
    let event: Value = serde_json::from_str(given.text("Event")).map_err(|_| invalid_event())?;
    if !["id", "account", "source", "time", "region", "detail-type"].iter().all(|name| event.has(name)) {
        return Err(invalid_event());
    }
    Ok(set(json!({ "Result": pattern.matches(&event) })))
}
