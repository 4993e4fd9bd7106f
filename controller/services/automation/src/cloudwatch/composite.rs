//! Composite alarms. They share the table of metric alarms, and have an `AlarmRule` instead of a metric. Only the leader reads rules.

use std::cmp::Reverse;

use drydock_kit::Origin::Aws;
use drydock_kit::table::Members;
use drydock_kit::{Apply, AwsError, Leader, Millis, Next, Query, State, refused};
use serde_json::{Value, json};

use super::evaluation::TIME_FORMAT;
use super::{TRANSITION, load_alarm};
use crate::metrics::shortened;
use crate::proto::state::{AlarmTransition, AlarmWatch};
use crate::resource::{Fields, first_problem, format_time};

pub(super) const RULE: &str = "AlarmRule";
/// The secondary key of the watches of composite alarms.
pub(super) const KEY: &str = "composite";
/// The alarms that a change of state names as its cause. Others are left out.
const TRIGGERS_MAX: usize = 10;
/// Seconds between two evaluations, before `--fast` shortens them. This also slows alarms that flip each other.
const INTERVAL_SECONDS: u64 = 10;
/// Seconds that a deployment allows for the alarms in a rule to react.
const REACTION_SECONDS: u64 = 180;
/// A rule with more bytes, or with deeper parentheses, is refused.
const RULE_BYTES_MAX: usize = 10_240;
const DEPTH_MAX: usize = 64;
const STATES: [&str; 3] = ["ALARM", "OK", "INSUFFICIENT_DATA"];

/// AWS's name for the type of an alarm.
pub(super) fn alarm_type(alarm: &impl Fields) -> &'static str {
    if alarm.has(RULE) { "CompositeAlarm" } else { "MetricAlarm" }
}

pub(super) fn reaction_ms(state: &State) -> Millis {
    shortened(state, REACTION_SECONDS) * 1_000
}

/// Refuses to turn one type of alarm into the other.
pub(super) fn screen_type(query: &Query<'_>, given: &Members) -> Result<(), AwsError> {
    match load_alarm(query.state, query.scope, given.text("AlarmName")) {
        Some(known) if known.has(RULE) != given.has(RULE) => {
            Err(refused(Aws, "ValidationError", format!("A {} with this name already exists.", alarm_type(&known))))
        }
        _ => Ok(()),
    }
}

pub(super) fn screen(leader: &Leader<'_>, given: &mut Members) -> Result<(), AwsError> {
    let invalid = |text: String| refused(Aws, "ValidationError", text);
    first_problem(&[
        (
            !(1..=255).contains(&given.text("AlarmName").chars().count()),
            Aws,
            "AlarmName must have 1 to 255 characters.",
        ),
        (given.text(RULE).len() > RULE_BYTES_MAX, Aws, "AlarmRule can have at most 10240 characters."),
        (
            super::all_actions(given).any(|action| action.contains(":scalingPolicy:")),
            Aws,
            "A composite alarm can't have a scaling action.",
        ),
    ])
    .map_err(|flaw| refused(flaw.origin, "ValidationError", flaw.text))?;
    let mut missing = Vec::new();
    let mut note_missing = |name: &str, _: &str| {
        missing.extend(load_alarm(leader.state, leader.scope, name).is_none().then(|| name.to_owned()));
        false
    };
    evaluate(given.text(RULE), &mut note_missing)
        .ok_or_else(|| invalid("Error in AlarmRule: the expression is not valid.".to_owned()))?;
    if !missing.is_empty() {
        return Err(invalid(format!(
            "Could not save the composite alarm as alarms [{}] in the alarm rule do not exist",
            missing.join(", ")
        )));
    }
    screen_type(leader, given)
}

/// Whether the rule of `parent` names the alarm `child`.
pub(super) fn has_child(parent: &impl Fields, child: &str) -> bool {
    let mut is_named = false;
    evaluate(parent.text(RULE), &mut |name, _| {
        is_named |= name == child;
        false
    });
    is_named
}

/// Has the leader evaluate the rules that may name a metric alarm now, instead of at their next interval.
pub(super) fn wake_parents(apply: &mut Apply<'_>, child: &str) {
    let watches = apply.state.documents_by::<AlarmWatch>(apply.scope, KEY).into_iter();
    let parents: Vec<(String, AlarmWatch)> = watches
        .filter(|(name, _)| {
            load_alarm(apply.state, apply.scope, name).is_some_and(|alarm| alarm.text(RULE).contains(child))
        })
        .map(|(name, watch)| (name.to_owned(), AlarmWatch { child_changed_at: Some(apply.now), ..watch }))
        .collect();
    for (name, watch) in parents {
        apply.put_document(apply.scope, &name, &watch);
    }
}

pub(super) fn next(watch: &AlarmWatch, alarm: &Value, query: &Query<'_>) -> Next {
    let interval = shortened(query.state, INTERVAL_SECONDS) * 1_000;
    if watch.child_changed_at.is_none() && query.now < watch.settled_until + interval {
        return Next::At(watch.settled_until + interval);
    }
    let mut changed_children = Vec::new();
    let mut is_in_state = |name: &str, state: &str| {
        let Some(child) = load_alarm(query.state, query.scope, name) else { return false };
        let holds = child["StateValue"] == state;
        if changed_at(&child) > watch.settled_until && !changed_children.contains(&child) {
            changed_children.push(child);
        }
        holds
    };
    let Some(holds) = evaluate(alarm.text(RULE), &mut is_in_state) else { return Next::Idle };
    let state = if holds { "ALARM" } else { "OK" };
    if alarm["StateValue"] == state {
        return Next::At(query.now + interval);
    }
    changed_children.sort_by_key(|child| Reverse(changed_at(child)));
    changed_children.truncate(TRIGGERS_MAX);
    crate::write(TRANSITION, &transition(alarm, state, &changed_children))
}

fn changed_at(alarm: &Value) -> Millis {
    alarm.time("StateTransitionedTimestamp").unwrap_or(0)
}

/// `causes` are the rule's alarms that have changed, the latest first.
fn transition(alarm: &Value, state: &str, causes: &[Value]) -> AlarmTransition {
    let reason = match causes.first() {
        None => format!("The alarm rule of {} evaluates to {state}", alarm.text("AlarmArn")),
        Some(child) => {
            let time = format_time("%A %d %B, %Y %H:%M:%S UTC", changed_at(child));
            format!("{} transitioned to {} at {time}", child.text("AlarmArn"), child.text("StateValue"))
        }
    };
    let triggers = causes.iter().map(|child| {
        let time = format_time(TIME_FORMAT, changed_at(child));
        json!({ "arn": child["AlarmArn"], "state": { "value": child["StateValue"], "timestamp": time } })
    });
    let reason_data = json!({ "triggeringAlarms": triggers.collect::<Value>() }).to_string();
    AlarmTransition { name: alarm.text("AlarmName").to_owned(), state: state.to_owned(), reason, reason_data }
}

/// The value of a rule, or `None` if it is malformed. `is_in_state` gets the name of every alarm in the rule, with the state in question.
fn evaluate(rule: &str, is_in_state: &mut dyn FnMut(&str, &str) -> bool) -> Option<bool> {
    let mut reader = Reader { rest: rule, is_in_state };
    reader.disjunction(0).filter(|_| reader.rest.trim().is_empty())
}

struct Reader<'a, 'b> {
    rest: &'a str,
    is_in_state: &'b mut dyn FnMut(&str, &str) -> bool,
}

impl Reader<'_, '_> {
    fn skips(&mut self, token: &str) -> bool {
        let after = self.rest.trim_start().strip_prefix(token);
        self.rest = after.unwrap_or(self.rest);
        after.is_some()
    }

    fn require(&mut self, token: &str) -> Option<()> {
        self.skips(token).then_some(())
    }

    fn disjunction(&mut self, depth: usize) -> Option<bool> {
        let mut value = self.conjunction(depth)?;
        while self.skips("OR") {
            value |= self.conjunction(depth)?;
        }
        Some(value)
    }

    fn conjunction(&mut self, depth: usize) -> Option<bool> {
        let mut value = self.operand(depth)?;
        while self.skips("AND") {
            value &= self.operand(depth)?;
        }
        Some(value)
    }

    fn operand(&mut self, depth: usize) -> Option<bool> {
        if depth > DEPTH_MAX {
            return None;
        }
        if self.skips("NOT") {
            return self.operand(depth + 1).map(|value| !value);
        }
        if let Some(constant) = ["TRUE", "FALSE"].into_iter().find(|constant| self.skips(constant)) {
            return Some(constant == "TRUE");
        }
        let value = if self.skips("(") {
            self.disjunction(depth + 1)?
        } else if self.skips("AT_LEAST") {
            self.require("(")?;
            self.quorum()?
        } else {
            let state = self.state()?;
            self.require("(")?;
            self.alarm(state)?
        };
        self.skips(")").then_some(value)
    }

    fn state(&mut self) -> Option<&'static str> {
        STATES.into_iter().find(|state| self.skips(state))
    }

    /// Reads a name or an ARN, with or without quotes.
    fn alarm(&mut self, state: &str) -> Option<bool> {
        let (name, rest) = match ["\"", "'"].into_iter().find(|quote| self.skips(quote)) {
            Some(quote) => self.rest.split_once(quote)?,
            None => self.rest.split_at(self.rest.find([',', ')'])?),
        };
        self.rest = rest;
        let name = name.trim();
        let in_arn = name.strip_prefix("arn:").and_then(|arn| arn.split_once(":alarm:"));
        Some((self.is_in_state)(in_arn.map_or(name, |(_, name)| name), state))
    }

    /// The arguments of `AT_LEAST`, such as `50%, NOT OK, (first, second)`.
    fn quorum(&mut self) -> Option<bool> {
        let (threshold, rest) = self.rest.split_once(',')?;
        self.rest = rest;
        let is_negated = self.skips("NOT");
        let state = self.state()?;
        self.require(",")?;
        self.require("(")?;
        let mut results = vec![self.alarm(state)?];
        while self.skips(",") {
            results.push(self.alarm(state)?);
        }
        self.require(")")?;
        let count = results.iter().filter(|is_in_state| **is_in_state != is_negated).count();
        Some(match threshold.trim().strip_suffix('%') {
            Some(percent) => count * 100 >= usize::from(percent.parse::<u8>().ok()?) * results.len(),
            None => count >= threshold.trim().parse::<usize>().ok()?,
        })
    }
}
