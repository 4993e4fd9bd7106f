//! Combines the policies' wishes with the target's bounds, cooldowns and suspensions. The timer and `explain` use the same decision.

use drydock_kit::{ClockShift, Document, Millis, Next, Query, SCHEMA_FAIR_STORES, Timed};
use drydock_proto::control::AutoScalingExplanation;
use drydock_state::row::ServiceRow;

use super::activities::ALREADY_DESIRED;
use super::advice::{self, Advice, Wish};
use super::target::{Target, name_of};
use super::{ACTIONS, STEP, TARGETS, activities, duration, sleep};
use crate::history;
use crate::metrics::shortened;
use crate::proto::state::{Scaler, ScalingStep, Timetable};
use crate::resource::{Fields as _, ISO, format_time};

/// A target is looked at this long after the end of a period, when its alarms have been evaluated.
const DELAY_MS: Millis = 200;
/// Between two looks at a service whose activity is in progress.
const PROGRESS_MS: Millis = 1_000;

impl Document for Scaler {
    const KIND: &'static str = "application-autoscaling:scaler";

    fn shift_times(&mut self, shift: &ClockShift) {
        let deadline = self.open.as_mut().map(|open| &mut open.deadline);
        [&mut self.out_until, &mut self.in_until]
            .into_iter()
            .chain(deadline)
            .chain(&mut self.zero_since)
            .for_each(|at| shift.due(at));
        [&mut self.acted_at, &mut self.settled_at]
            .into_iter()
            .chain(&mut self.resumed_at)
            .for_each(|at| shift.past(at));
    }
}

/// Why a wish isn't granted: a code of NotScaledReasons, if AWS has one, and a sentence.
type Obstacle = (&'static str, String);

/// Scaling out needs one policy, and scaling in needs all target tracking policies. The largest count wins.
fn strongest(all: &[Advice]) -> Option<&Wish> {
    let out = all.iter().flat_map(|one| &one.wishes).filter(|wish| wish.is_out).max_by_key(|wish| wish.count);
    let voters = || all.iter().filter(|one| one.has_vote);
    let allows_sleep =
        |one: &Advice| one.needs_tasks || one.sleep.is_some() || one.wishes.iter().any(|wish| wish.count == 0);
    let sleep = voters().find_map(|one| one.sleep.as_ref()).filter(|_| voters().all(allows_sleep));
    let is_unanimous = voters().all(|one| !one.wishes.is_empty());
    out.or(sleep).or_else(|| {
        all.iter().filter(|one| is_unanimous || !one.has_vote).flat_map(|one| &one.wishes).max_by_key(|wish| wish.count)
    })
}

fn scale_out(query: &Query<'_>, target: &Target, wish: &Wish) -> Result<u32, Obstacle> {
    let (desired, scaler) = (target.service.desired_count, &target.scaler);
    // During a cooldown, the tasks that it has added count as part of any further increase.
    let cooling = wish.added.filter(|_| activities::is_cooling_down(scaler, query.now));
    let count = cooling
        .map_or(wish.count, |added| wish.count.min(scaler.out_from.saturating_add(added)))
        .clamp(target.min, target.max);
    match () {
        () if target.is_suspended("DynamicScalingOut") => Err(("", "Scaling out is suspended.".to_owned())),
        () if desired >= target.max => {
            Err(("AlreadyAtMaxCapacity", "The service is at its maximum capacity.".to_owned()))
        }
        () if count > desired => Ok(count),
        () if wish.count > desired && query.now < scaler.out_until => {
            Err(("", format!("The scale-out cooldown ends in {}.", duration(scaler.out_until - query.now))))
        }
        () => Err((ALREADY_DESIRED, "The tasks that were already added cover that demand.".to_owned())),
    }
}

fn scale_in(query: &Query<'_>, target: &Target, wish: &Wish, all: &[Advice]) -> Result<u32, Obstacle> {
    let (desired, scaler, count) =
        (target.service.desired_count, &target.scaler, wish.count.clamp(target.min, target.max));
    let (code, text) = match () {
        () if desired <= target.min => ("AlreadyAtMinCapacity", "The service is at its minimum capacity."),
        () if target.is_suspended("DynamicScalingIn") => ("", "Scaling in is suspended."),
        () if is_deploying(query, &target.service) => {
            ("TargetServicePutResourceAsUnscalable", "The service doesn't scale in during a deployment.")
        }
        () if scaler.open.is_some() => ("", "The previous scaling activity is still in progress."),
        () if count >= desired && desired == 1 && all.iter().all(|one| one.needs_tasks) => (
            "AutoScalingAnticipatedFlapping",
            "CPU and memory never scale a service to zero. Track its requests or a queue for that.",
        ),
        () if count >= desired && desired == 1 => {
            ("AutoScalingAnticipatedFlapping", "The last task stays while there is demand.")
        }
        () if count >= desired && all.iter().any(|one| one.has_vote) => {
            ("AutoScalingAnticipatedFlapping", "With one task less, the metric would exceed its target.")
        }
        () if count >= desired => (ALREADY_DESIRED, "The service already has that count."),
        () if query.now < scaler.in_until => {
            return Err(("", format!("The scale-in cooldown ends in {}.", duration(scaler.in_until - query.now))));
        }
        () => return Ok(count),
    };
    Err((code, text.to_owned()))
}

/// A service's first deployment doesn't count.
fn is_deploying(query: &Query<'_>, service: &ServiceRow) -> bool {
    match service.is_code_deploy() {
        true => query.state.task_sets(service.key).filter(|set| !set.draining).count() > 1,
        false => query
            .state
            .deployment(service.current_key())
            .is_some_and(|row| !row.is_final() && !row.source_revisions.is_empty()),
    }
}

fn decide<'a>(query: &Query<'_>, target: &Target, all: &'a [Advice]) -> Option<(&'a Wish, Result<u32, Obstacle>)> {
    strongest(all).map(|wish| {
        (wish, if wish.is_out { scale_out(query, target, wish) } else { scale_in(query, target, wish, all) })
    })
}

impl Timed for Scaler {
    fn next(&self, id: &str, query: &Query<'_>) -> Next {
        let minute = shortened(query.state, 60) * 1_000;
        let mut step = ScalingStep { resource_id: id.to_owned(), ..ScalingStep::default() };
        let target = Target::open(query.state, query.scope, id);
        if sleep::is_outdated(query, id, target.as_ref())
            || target.as_ref().is_some_and(|one| activities::ending(query, one, SCHEMA_FAIR_STORES).is_some())
        {
            return crate::write(STEP, &step);
        }
        let Some(target) = target else { return Next::At(query.now + minute) };
        let all = advice::of_all(query, &target);
        let interval = all.iter().filter_map(|one| one.interval_ms).min().unwrap_or(minute);
        let period_end = (query.now.saturating_sub(DELAY_MS) / interval + 1) * interval + DELAY_MS;
        let later = Next::At(if self.open.is_some() { period_end.min(query.now + PROGRESS_MS) } else { period_end });
        let Some((wish, decided)) = decide(query, &target, &all).filter(|(wish, _)| wish.as_of > self.acted_at) else {
            let Some(cause) = activities::repeated_call(query, &target, interval) else { return later };
            let (from, not_scaled) = (target.service.desired_count, ALREADY_DESIRED.to_owned());
            return crate::write(STEP, &ScalingStep { from, cause, not_scaled, ..step });
        };
        (step.from, step.cause) = (target.service.desired_count, wish.cause.clone());
        match decided {
            Ok(count) if wish.is_out => (step.to, step.out_cooldown_ms) = (count, wish.cooldown_ms),
            Ok(count) => (step.to, step.in_cooldown_ms) = (count, wish.cooldown_ms),
            Err((code, _)) if code.is_empty() || code == self.not_scaled => return later,
            Err((code, _)) => code.clone_into(&mut step.not_scaled),
        }
        crate::write(STEP, &step)
    }
}

/// Why a service does or doesn't scale. Returns `None` unless the service has an active scalable target.
#[must_use]
pub fn explain(query: &Query<'_>, service_arn: &str) -> Option<AutoScalingExplanation> {
    let target = Target::open(query.state, query.scope, service_arn.rsplit(':').next()?)?;
    let all = advice::of_all(query, &target);
    let mut reasons: Vec<String> = all.iter().flat_map(|one| one.notes.clone()).collect();
    match decide(query, &target, &all) {
        Some((_, Err((_, text)))) => reasons.push(text),
        None if all.iter().any(|one| !one.wishes.is_empty()) => {
            reasons.push("Scaling in needs all target tracking policies to agree.".to_owned())
        }
        None if all.is_empty() => reasons.push("The service has no scaling policy.".to_owned()),
        _ => {}
    }
    if target.service.desired_count == 0 && !sleep::groups(query.state, query.scope, &target).is_empty() {
        reasons.push("The service is asleep. The next request to its load balancer starts a task.".to_owned());
    }
    let actions = query.state.documents_from::<Timetable>(query.scope, &name_of(ACTIONS, &target.id), "");
    if let Some((due, name)) =
        actions.filter_map(|(name, times)| Some((times.next_due()?, name.rsplit('\0').next()?))).min()
    {
        let suspended =
            if target.is_suspended("ScheduledScaling") { ", but scheduled scaling is suspended" } else { "" };
        reasons.push(format!("The scheduled action {name} is due at {}{suspended}.", format_time(ISO, due)));
    }
    let mut activities = history::items(query.state, query.scope, &name_of(TARGETS, &target.id));
    if let Some((_, last)) = activities.find(|(_, activity)| !activity.has("NotScaledReasons")) {
        let ago = duration(query.now.saturating_sub(last.time("StartTime").unwrap_or_default()));
        let (what, status) = (last.text("Description").trim_end_matches('.'), last.text("StatusCode"));
        reasons
            .push(format!("The latest activity began {ago} ago: {what} ({status}), because {}.", last.text("Cause")));
    }
    let (seconds_at_zero, dollars_saved) = sleep::savings(query, &target);
    Some(AutoScalingExplanation {
        min_capacity: target.min,
        max_capacity: target.max,
        reasons,
        seconds_at_zero,
        dollars_saved,
    })
}
