//! Scaling activities: a change of the desired count, from its start until the service has that many tasks.

use drydock_kit::table::rows::set;
use drydock_kit::table::template::seconds;
use drydock_kit::{Apply, AwsError, Millis, Query, SCHEMA_FAIR_STORES};
use serde_json::{Value, json};

use super::policies::OWN_ALARMS;
use super::target::{DIMENSION, Target, name_of, target_of};
use super::{TARGETS, duration, sleep};
use crate::proto::state::{OpenActivity, Scaler, ScalingStep};
use crate::resource::{Fields as _, ISO, format_time};
use crate::{events, history};

pub(crate) const STEP: &str = "/drydock.state.v1.Automation/ScalingStep";
/// The code of `NotScaledReasons` for a call whose count the service already has.
pub(super) const ALREADY_DESIRED: &str = "AlreadyAtDesiredCapacity";
/// An activity whose tasks aren't running after this time is Unfulfilled.
const PATIENCE_MS: Millis = 15 * 60_000;

/// A change of the desired count, with the cooldowns that follow it.
#[derive(Debug, Default)]
pub(super) struct Activity {
    pub(super) to: u32,
    pub(super) cause: String,
    pub(super) out_cooldown_ms: Millis,
    pub(super) in_cooldown_ms: Millis,
}

/// Whether a scale-out is in progress or in its cooldown.
pub(super) fn is_cooling_down(scaler: &Scaler, now: Millis) -> bool {
    now < scaler.out_until || scaler.open.as_ref().is_some_and(|open| open.to > open.from)
}

pub(crate) fn take_step(apply: &mut Apply<'_>, step: &ScalingStep) -> Result<(), AwsError> {
    let Some(mut target) = Target::open(apply.state, apply.scope, &step.resource_id) else {
        sleep::mark_groups(apply, &step.resource_id, &[]);
        return Ok(());
    };
    if let Some(status) = ending(&Query::new(apply.state, apply.scope), &target, apply.schema) {
        end(apply, &mut target, status);
    }
    let ScalingStep { from, to, cause, not_scaled, out_cooldown_ms, in_cooldown_ms, .. } = step.clone();
    if !not_scaled.is_empty() {
        let reason = json!({ "Code": not_scaled, "MinCapacity": target.min, "MaxCapacity": target.max, "CurrentCapacity": from });
        let description = "Attempting to scale due to alarm triggered";
        let is_fulfilled = not_scaled == ALREADY_DESIRED && apply.schema >= SCHEMA_FAIR_STORES;
        let status = if is_fulfilled { "Successful" } else { "Failed" };
        record(
            apply,
            &target.fields,
            json!({ "Description": description, "Cause": cause, "StatusCode": status, "NotScaledReasons": [reason] }),
        );
        target.scaler.not_scaled = not_scaled;
    } else if !cause.is_empty() && from == target.service.desired_count {
        start(apply, &mut target, &Activity { to, cause, out_cooldown_ms, in_cooldown_ms });
    }
    target.save(apply);
    Ok(())
}

/// Adds an activity to the history, and returns the item's name.
pub(super) fn record(apply: &mut Apply<'_>, target: &Value, fields: Value) -> String {
    let mut activity = set(json!({
        "ActivityId": apply.ids.uuid(), "ServiceNamespace": target["ServiceNamespace"], "ResourceId": target["ResourceId"],
        "ScalableDimension": target["ScalableDimension"],
        "StartTime": seconds(apply.now), "EndTime": seconds(apply.now).filter(|_| fields["StatusCode"] != "InProgress"),
    }));
    activity.extend(set(fields));
    history::add(apply, &target_of(target), activity.into())
}

/// Sets the desired count. The caller saves the target.
pub(super) fn start(apply: &mut Apply<'_>, target: &mut Target, activity: &Activity) {
    let (from, &Activity { to, out_cooldown_ms, in_cooldown_ms, .. }) = (target.service.desired_count, activity);
    let scaled = apply.scale_service(&target.service, to);
    let (status, message) = match &scaled {
        Ok(()) => (
            "InProgress",
            format!("Successfully set desired count to {to}. Waiting for change to be fulfilled by ecs."),
        ),
        Err(why) => ("Failed", format!("Failed to set desired count to {to}. Reason: {why}")),
    };
    let description = format!("Setting desired count to {to}.");
    let item = record(
        apply,
        &target.fields,
        json!({ "Description": description, "Cause": activity.cause, "StatusCode": status, "StatusMessage": message }),
    );
    (target.scaler.acted_at, target.scaler.not_scaled) = (apply.now, String::new());
    let Some(service) = apply.state.service(target.service.key).filter(|_| scaled.is_ok()).cloned() else { return };
    if to < from || !is_cooling_down(&target.scaler, apply.now) {
        (target.scaler.out_from, target.scaler.out_until) = (from, 0);
    }
    end(apply, target, "Overridden");
    let deadline = apply.now + apply.state.settings().shortened(PATIENCE_MS);
    target.scaler.open =
        Some(OpenActivity { item, from, to, started_at: apply.now, deadline, out_cooldown_ms, in_cooldown_ms });
    (target.service, target.scaler.in_until) = (service, 0);
}

/// The status with which the open activity ends now, if it does.
pub(super) fn ending(query: &Query<'_>, target: &Target, schema: u32) -> Option<&'static str> {
    let (open, running) = (target.scaler.open.as_ref()?, query.state.service_counts(target.service.key).running);
    // Earlier entries also ended a scale-in while tasks were missing.
    let is_beyond = (running > open.to) == (open.to > open.from) && (running > open.to || schema < SCHEMA_FAIR_STORES);
    if target.service.desired_count != open.to {
        Some("Overridden")
    } else if running == open.to || is_beyond {
        Some("Successful")
    } else {
        (open.deadline <= query.now).then_some("Unfulfilled")
    }
}

/// AWS's alarms lag behind, so those of target tracking call their policy again while its new tasks are on the way. Returns the cause
/// of such a call, once `interval_ms` have passed since the scale-out began.
pub(super) fn repeated_call(query: &Query<'_>, target: &Target, interval_ms: Millis) -> Option<String> {
    let open = target.scaler.open.as_ref().filter(|open| open.to > open.from && target.scaler.not_scaled.is_empty())?;
    let (_, activity) = history::items(query.state, query.scope, &open.item).next()?;
    let cause = activity.text("Cause");
    (cause.contains(OWN_ALARMS) && open.started_at + interval_ms <= query.now).then(|| cause.to_owned())
}

fn end(apply: &mut Apply<'_>, target: &mut Target, status: &str) {
    let Some(open) = target.scaler.open.take() else { return };
    let result = match status {
        "Successful" => "Change successfully fulfilled by ecs.",
        "Overridden" => "Found it was later changed.",
        _ => "The change was not fulfilled by ecs in time.",
    };
    history::amend(
        apply,
        &open.item,
        json!({
            "StatusCode": status, "StatusMessage": format!("Successfully set desired count to {}. {result}", open.to), "EndTime": seconds(apply.now),
            "Details": (status == "Successful").then(|| format!("The change took {}.", duration(apply.now.saturating_sub(open.started_at)))),
        }),
    );
    target.scaler.settled_at = apply.now;
    if status != "Successful" {
        return;
    }
    target.scaler.in_until = apply.now + open.in_cooldown_ms;
    if target.scaler.out_until <= apply.now {
        target.scaler.out_until = apply.now + open.out_cooldown_ms;
    }
    if open.to > open.from && open.to == target.max {
        let detail = json!({
            "startTime": format_time(ISO, open.started_at), "endTime": format_time(ISO, apply.now), "statusCode": status,
            "oldDesiredCapacity": open.from, "newDesiredCapacity": open.to, "minCapacity": target.min, "maxCapacity": target.max,
            "resourceId": target.id, "scalableDimension": DIMENSION, "serviceNamespace": "ecs", "scaledToMax": true, "direction": "scale-out",
        });
        events::announce(
            apply,
            "aws.application-autoscaling",
            "Application Auto Scaling Scaling Activity State Change",
            &[],
            &detail,
        );
    }
}

/// The start and the description of each activity that has scaled a service.
#[must_use]
pub fn scaling_times(query: &Query<'_>, resource_id: &str) -> Vec<(Millis, String)> {
    let items = history::items(query.state, query.scope, &name_of(TARGETS, resource_id));
    let done = items.filter(|(_, activity)| activity["StatusCode"] != "Failed" && !activity.has("NotScaledReasons"));
    done.filter_map(|(_, activity)| Some((activity.time("StartTime")?, activity.text("Description").to_owned())))
        .collect()
}
