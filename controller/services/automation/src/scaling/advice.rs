//! What each policy asks for, given its alarms and their newest datapoints. Counts are computed in whole millionths.

use drydock_kit::pattern::millionths;
use drydock_kit::{Millis, Query};
use drydock_model::status::HealthStatus;
use serde_json::Value;

use super::POLICIES;
use super::policies::{REQUESTS, STEPS, TRACKING, bounds, labelled, predefined};
use super::target::{Target, name_of};
use crate::cloudwatch::{Condition, current_actions, load_alarm, policy_in};
use crate::metrics::{Metrics, shortened};
use crate::proto::state::AlarmWatch;
use crate::resource::{self, Fields as _};

/// The cooldown of a policy that names none, in seconds.
pub(super) const COOLDOWN_SECONDS: u32 = 300;

/// A change that a policy asks for.
#[derive(Debug, Clone)]
pub(super) struct Wish {
    pub(super) is_out: bool,
    /// The count before the target's bounds apply.
    pub(super) count: u32,
    /// The tasks that the wish adds to those that were measured, unless the wish is for an exact count.
    pub(super) added: Option<u32>,
    pub(super) cause: String,
    pub(super) cooldown_ms: Millis,
    /// The wish follows from a period that ended at this time.
    pub(super) as_of: Millis,
}

/// One policy's view of its service.
#[derive(Debug, Default)]
pub(super) struct Advice {
    pub(super) wishes: Vec<Wish>,
    /// Target tracking scales in only if all policies that have this flag agree.
    pub(super) has_vote: bool,
    /// The metric is the use of CPU or memory, which never reaches zero.
    pub(super) needs_tasks: bool,
    /// The policy's target group has been idle for long enough to stop all tasks.
    pub(super) sleep: Option<Wish>,
    /// The time between two evaluations of its fastest alarm.
    pub(super) interval_ms: Option<Millis>,
    /// Sentences for `explain`.
    pub(super) notes: Vec<String>,
}

/// An alarm that names the policy in its actions.
struct Signal {
    alarm: Value,
    condition: Condition,
    is_calling: bool,
    is_forced: bool,
}

fn exact(value: f64) -> i128 {
    millionths(&format!("{value:.6}")).unwrap_or_default().clamp(i64::MIN.into(), 1 << 90)
}

fn count(number: i128) -> u32 {
    u32::try_from(number.max(0)).unwrap_or(u32::MAX)
}

pub(super) fn of_all(query: &Query<'_>, target: &Target) -> Vec<Advice> {
    let policies = resource::load_all(query.state, query.scope, &name_of(POLICIES, &target.id));
    policies.iter().map(|(_, policy)| Adviser { query, target, policy }.advice()).collect()
}

struct Adviser<'a> {
    query: &'a Query<'a>,
    target: &'a Target,
    policy: &'a Value,
}

impl Adviser<'_> {
    fn advice(&self) -> Advice {
        let (Query { state, scope, .. }, arn, name) =
            (self.query, self.policy.text("PolicyARN"), self.policy.text("PolicyName"));
        let signal = |(name, watch): (&str, AlarmWatch)| {
            let alarm = load_alarm(state, scope, name)?;
            let is_calling = current_actions(&alarm).any(|action| policy_in(action) == Some(arn));
            Some(Signal { condition: Condition::of(&alarm).ok()?, alarm, is_calling, is_forced: watch.is_forced })
        };
        let signals: Vec<Signal> = state.documents_by(scope, arn).into_iter().filter_map(signal).collect();
        let mut advice = Advice {
            interval_ms: signals.iter().map(|one| one.condition.interval_ms(state)).min(),
            ..Advice::default()
        };
        match self.policy.text("PolicyType") {
            "PredictiveScaling" => {
                advice.notes.push(format!("Policy {name} is only recorded: Drydock has no predictive scaling."))
            }
            _ if signals.is_empty() => {
                advice.notes.push(format!("Policy {name} does nothing, because no working alarm has it as an action."))
            }
            "StepScaling" => signals.iter().for_each(|signal| self.step(signal, &mut advice)),
            _ => self.track(&signals, &mut advice),
        }
        advice
    }

    fn cooldown_ms(&self, configuration: &str, name: &str) -> Millis {
        let seconds = self.policy[configuration].count(name).unwrap_or(COOLDOWN_SECONDS);
        self.query.state.settings().shortened(Millis::from(seconds) * 1_000)
    }

    fn wish(&self, signal: &Signal, base: u32, count: u32, cooldown_ms: Millis) -> Wish {
        let (name, state) = (signal.alarm.text("AlarmName"), signal.alarm.text("StateValue"));
        let cause =
            format!("monitor alarm {name} in state {state} triggered policy {}", self.policy.text("PolicyName"));
        Wish {
            is_out: count > base,
            count,
            added: count.checked_sub(base),
            cause,
            cooldown_ms,
            as_of: signal.condition.newest_end(self.query),
        }
    }

    /// The running tasks, but no more than are desired, so that the extra tasks of a deployment don't count.
    fn running(&self) -> u32 {
        self.query.state.service_counts(self.target.service.key).running.min(self.target.service.desired_count)
    }

    /// The tasks that a metric is shared by. If none runs, that is the desired count before the scale-out that is in progress.
    fn sharing(&self, time: Millis) -> u32 {
        let scaler = &self.target.scaler;
        match &scaler.open {
            _ if self.running() > 0 => self.serving_at(time),
            Some(open) if open.to > open.from => scaler.out_from,
            _ => self.target.service.desired_count,
        }
    }

    /// Whether an alarm has had no new data since dynamic scaling was resumed. AWS doesn't make up for calls during a suspension.
    fn predates_resumption(&self, signal: &Signal) -> bool {
        let Some(resumed_at) = self.target.scaler.resumed_at.filter(|_| !signal.is_forced) else { return false };
        let period_ms = signal.condition.window_ms(self.query.state) / signal.condition.periods as u64;
        signal.condition.datapoints(self.query).first().is_some_and(|newest| newest.at + period_ms <= resumed_at)
    }

    /// The tasks that were already serving at a time. Newer tasks haven't had their full effect on the metric yet.
    fn serving_at(&self, time: Millis) -> u32 {
        let serving = self.query.state.live_tasks_of(self.target.service.key).filter(|task| {
            let (health, since) = task.target_health(task.targets.len());
            task.is_running()
                && (health == HealthStatus::Unhealthy
                    || (health == HealthStatus::Healthy && since.max(task.times.started_at) <= Some(time)))
        });
        count(serving.count() as i128).max(1).min(self.running())
    }

    fn track(&self, signals: &[Signal], advice: &mut Advice) {
        let (configuration, name, kind) =
            (&self.policy[TRACKING], self.policy.text("PolicyName"), predefined(self.policy));
        let (goal, shown_goal) = (
            configuration.exact("TargetValue").unwrap_or(1).clamp(1, 1 << 90),
            configuration["TargetValue"].as_f64().unwrap_or(0.0),
        );
        let side = |word| signals.iter().find(|signal| signal.alarm.text("ComparisonOperator").starts_with(word));
        let (high, low) = (side("Greater").unwrap_or(&signals[0]), side("Less"));
        (advice.has_vote, advice.needs_tasks) = (low.is_some(), kind.starts_with("ECSService"));
        let metric = high.alarm["MetricName"].as_str().unwrap_or("its metric");
        let Some(newest) = high.condition.datapoints(self.query).first().copied().filter(|point| point.age <= 3) else {
            return advice.notes.push(format!("Policy {name} does nothing, because {metric} has no recent data."));
        };
        let (value, running) = (exact(newest.value), self.running());
        let needed = |base: u32| count((i128::from(base) * value + goal - 1) / goal);
        let (out_cooldown, in_cooldown) =
            (self.cooldown_ms(TRACKING, "ScaleOutCooldown"), self.cooldown_ms(TRACKING, "ScaleInCooldown"));
        let duration = |signal: &Signal| super::duration(signal.condition.window_ms(self.query.state));
        let verdict = if self.target.service.desired_count == 0 && value > 0 && !advice.needs_tasks {
            advice.wishes.push(Wish {
                cause: format!("a datapoint above zero triggered policy {name}"),
                ..self.wish(high, 0, 1, 0)
            });
            "That is demand for a first task.".to_owned()
        } else if value > goal && high.is_calling && self.sharing(newest.at) > 0 {
            let base = self.sharing(newest.at);
            advice.wishes.push(self.wish(high, base, needed(base), out_cooldown));
            format!("The policy asks for a count of {}.", needed(base))
        } else if value > goal {
            format!("The policy scales out after {} above the target.", duration(high))
        } else if let Some(low) = low.filter(|low| low.is_calling && running > 0) {
            let least = u32::from(advice.needs_tasks || kind == REQUESTS);
            let count = needed(running).max(running - (running / 2).max(1)).max(least);
            advice.wishes.push(self.wish(low, running, count, in_cooldown));
            format!("The policy asks for a count of {count}.")
        } else if let Some(low) =
            low.filter(|_| value * 10 < goal * 9 && running > self.target.min.max(advice.needs_tasks.into()))
        {
            format!("The policy scales in after {} below 90 % of the target.", duration(low))
        } else {
            "The policy asks for no change.".to_owned()
        };
        advice
            .notes
            .push(format!("Policy {name}: {metric} is {:.1}, and the target is {shown_goal}. {verdict}", newest.value));
        if let Some(dimensions) =
            labelled(self.policy).filter(|_| kind == REQUESTS && advice.has_vote && self.target.min == 0)
        {
            let idle_ms = in_cooldown.max(shortened(self.query.state, 60) * 1_000);
            let (since, idle) = (self.query.now.saturating_sub(idle_ms), super::duration(idle_ms));
            let is_idle =
                Metrics::of(self.query).is_some_and(|metrics| metrics.is_idle(self.query, &dimensions, since));
            let cause = format!("no request for {idle} triggered policy {name}");
            advice.sleep = (is_idle && self.target.scaler.settled_at <= since)
                .then(|| Wish { cause, ..self.wish(high, running, 0, 0) });
            advice.notes.push(format!("Policy {name} stops all tasks after {idle} without a request."));
        }
    }

    fn step(&self, signal: &Signal, advice: &mut Advice) {
        let (configuration, alarm) = (&self.policy[STEPS], &signal.alarm);
        let points: Vec<f64> = match signal.is_forced {
            true => {
                let data: Value = serde_json::from_str(alarm.text("StateReasonData")).unwrap_or_default();
                data.list("recentDatapoints").iter().rev().filter_map(Value::as_f64).collect()
            }
            false => signal.condition.datapoints(self.query).iter().map(|point| point.value).collect(),
        };
        let values = points.iter().copied().map(exact);
        let value = match configuration.text("MetricAggregationType") {
            "Minimum" => values.min(),
            "Maximum" => values.max(),
            _ => values.sum::<i128>().checked_div(points.len() as i128),
        };
        let excess = value.map_or(0, |value| value.saturating_sub(alarm.exact("Threshold").unwrap_or_default()));
        let step = step_for(
            configuration.list("StepAdjustments"),
            excess,
            alarm.text("ComparisonOperator").starts_with("Greater"),
        );
        let verdict = match step.and_then(|step| step["ScalingAdjustment"].as_i64()).map(i128::from) {
            _ if !signal.is_calling => "The alarm isn't calling the policy.".to_owned(),
            _ if self.predates_resumption(signal) => "The alarm has had no data since scaling was resumed.".to_owned(),
            None => "No step covers that value.".to_owned(),
            Some(adjustment) => {
                let is_exact = configuration["AdjustmentType"] == "ExactCapacity";
                let base = if is_exact { self.target.service.desired_count } else { self.running() };
                let wanted = count(if is_exact {
                    adjustment
                } else {
                    i128::from(base) + change(configuration, base, adjustment)
                });
                let mut wish = self.wish(signal, base, wanted, self.cooldown_ms(STEPS, "Cooldown"));
                // An alarm that stays in its state calls once a minute, however short its period is.
                let minute = shortened(self.query.state, 60) * 1_000;
                wish.as_of =
                    wish.as_of.saturating_sub(minute.saturating_sub(signal.condition.interval_ms(self.query.state)));
                advice.wishes.extend(
                    (is_exact || adjustment != 0).then(|| Wish { added: wish.added.filter(|_| !is_exact), ..wish }),
                );
                format!("The policy asks for a count of {wanted}.")
            }
        };
        let newest =
            points.first().map_or_else(|| "no recent data".to_owned(), |value| format!("a value of {value:.1}"));
        let [policy, name, state] = [self.policy.text("PolicyName"), alarm.text("AlarmName"), alarm.text("StateValue")];
        advice
            .notes
            .push(format!("Policy {policy}: the alarm {name} is in the state {state}, with {newest}. {verdict}"));
    }
}

/// A value on the bound between two steps takes the step that is farther from the threshold.
fn step_for(steps: &[Value], excess: i128, alarm_is_high: bool) -> Option<&Value> {
    let touching = steps.iter().filter(|step| (bounds(step).0..=bounds(step).1).contains(&excess));
    match excess > 0 || (excess == 0 && alarm_is_high) {
        true => touching.max_by_key(|step| bounds(step)),
        false => touching.min_by_key(|step| bounds(step)),
    }
}

/// A percentage is rounded towards zero, but changes at least one task.
fn change(configuration: &Value, base: u32, adjustment: i128) -> i128 {
    if configuration["AdjustmentType"] != "PercentChangeInCapacity" {
        return adjustment;
    }
    let least = configuration.count("MinAdjustmentMagnitude").unwrap_or(1).max(1);
    (i128::from(base) * adjustment.abs() / 100).max(least.into()) * adjustment.signum()
}
