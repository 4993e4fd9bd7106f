//! Scaling activities: a change of the desired count, from its start until the service has that many tasks.

use drydock_kit::table::rows::set;
use drydock_kit::table::template::seconds;
use drydock_kit::table::{Answered, Members, Records};
use drydock_kit::{Apply, AwsError, Millis, Query};
use serde_json::{Value, json};

use super::target::{DIMENSION, Target, name_of};
use super::{TARGETS, duration, sleep};
use crate::proto::state::{OpenActivity, Scaler, ScalingStep};
use crate::resource::{Fields as _, ISO, format_time};
use crate::{events, history};

pub(crate) const STEP: &str = "/drydock.state.v1.Automation/ScalingStep";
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
    if let Some(status) = ending(&Query::new(apply.state, apply.scope), &target) {
        end(apply, &mut target, status);
    }
    let ScalingStep { from, to, cause, not_scaled, out_cooldown_ms, in_cooldown_ms, .. } = step.clone();
    if !not_scaled.is_empty() {
        let reason = json!({ "Code": not_scaled, "MinCapacity": target.min, "MaxCapacity": target.max, "CurrentCapacity": from });
        let description = "Attempting to scale due to alarm triggered";
        record(
            apply,
            &target.id,
            json!({ "Description": description, "Cause": cause, "StatusCode": "Failed", "NotScaledReasons": [reason] }),
        );
        target.scaler.not_scaled = not_scaled;
    } else if !cause.is_empty() && from == target.service.desired_count {
        start(apply, &mut target, &Activity { to, cause, out_cooldown_ms, in_cooldown_ms });
    }
    target.save(apply);
    Ok(())
}

/// Adds an activity to the history, and returns the item's name.
pub(super) fn record(apply: &mut Apply<'_>, resource_id: &str, fields: Value) -> String {
    let mut activity = set(json!({
        "ActivityId": apply.ids.uuid(), "ServiceNamespace": "ecs", "ResourceId": resource_id, "ScalableDimension": DIMENSION,
        "StartTime": seconds(apply.now), "EndTime": seconds(apply.now).filter(|_| fields["StatusCode"] != "InProgress"),
    }));
    activity.extend(set(fields));
    history::add(apply, &name_of(TARGETS, resource_id), activity.into())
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
        &target.id,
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
pub(super) fn ending(query: &Query<'_>, target: &Target) -> Option<&'static str> {
    let (open, running) = (target.scaler.open.as_ref()?, query.state.service_counts(target.service.key).running);
    if target.service.desired_count != open.to {
        Some("Overridden")
    } else if running == open.to || (running > open.to) == (open.to > open.from) {
        Some("Successful")
    } else {
        (open.deadline <= query.now).then_some("Unfulfilled")
    }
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
    let done = items.filter(|(_, activity)| activity["StatusCode"] != "Failed");
    done.filter_map(|(_, activity)| Some((activity.time("StartTime")?, activity.text("Description").to_owned())))
        .collect()
}

pub(super) fn describe(records: &Records<'_>, given: &Members) -> Answered {
    let prefix = given.field("ResourceId").as_str().map_or_else(|| TARGETS.to_owned(), |id| name_of(TARGETS, id));
    let items = history::items(records.state, records.scope, &prefix).filter(|(_, activity)| {
        given.text("ServiceNamespace") == "ecs"
            && (given.field("IncludeNotScaledActivities") == true || !activity.has("NotScaledReasons"))
    });
    history::page(records, given, items.collect(), "ScalingActivities", "StartTime")
}
