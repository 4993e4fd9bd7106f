//! The changes that a search may propose. Each is within AWS's ranges, keeps a margin, and leaves fixed settings alone.

use std::collections::BTreeMap;

use drydock_model::deployment::strategy;
use drydock_model::requests::{daemon, services};
use drydock_model::task_definition::has_health_check;
use drydock_proto::ecs::{
    CreateServiceRequest, DeploymentConfiguration, DeploymentStrategy, HealthCheck, SchedulingStrategy,
};

use super::pace::with_margin;
use super::subject::Subject;
use crate::DEREGISTRATION_DELAY;
use crate::scenario::{Deploy, TargetGroup, TargetGroupChange};
use crate::units::Span;

/// The shortest deregistration delay in seconds that is proposed if nobody knows how long requests take.
pub const UNKNOWN_REQUEST_DELAY_S: i32 = 30;
/// The seconds for which a load balancer's nodes may still send requests to a deregistered target.
const PROPAGATION_S: i32 = 5;
/// Proposed times are multiples of this many seconds, which is also AWS's shortest interval.
const STEP_S: u32 = 5;
/// AWS's limits.
const DELAY_S_MAX: i32 = 3_600;
const START_PERIOD_S_MAX: i32 = 300;
const FAILURES_MAX: i32 = 10;
const HEALTHY_THRESHOLD_MIN: i32 = 2;
/// The lowest `minimumHealthyPercent` that is proposed.
pub(super) const HALF: i32 = 50;
/// The percentage of their capacity that the remaining tasks may need at the peak of the load.
const UTILIZATION_PERCENT_MAX: u128 = 80;

/// Settings for a deployment.
#[derive(Debug, Clone, PartialEq)]
pub struct Plan {
    /// The changes to the service and its target groups.
    pub deploy: Deploy,
    /// The changed health checks, by container.
    pub checks: BTreeMap<String, Checks>,
}

impl Plan {
    fn configuration(&mut self) -> &mut DeploymentConfiguration {
        self.deploy.request.get_or_insert_default().deployment_configuration.get_or_insert_default()
    }
}

/// The schedule of a container's health check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Checks {
    /// The seconds between two checks.
    pub interval: i32,
    /// The consecutive failures that make the container unhealthy.
    pub retries: i32,
    /// The seconds for which failures don't count.
    pub start_period: i32,
}

impl Checks {
    /// The schedule with ECS's defaults.
    #[must_use]
    pub fn of(check: &HealthCheck) -> Self {
        Self {
            interval: check.interval.unwrap_or(30),
            retries: check.retries.unwrap_or(3),
            start_period: check.start_period(),
        }
    }
}

/// The bounds of a rolling deployment.
#[derive(Debug, Clone, Copy)]
pub struct Percentages {
    /// `minimumHealthyPercent`.
    pub minimum: i32,
    /// `maximumPercent`.
    pub maximum: i32,
}

impl Percentages {
    /// A service's bounds with ECS's defaults.
    #[must_use]
    pub fn of(service: &CreateServiceRequest) -> Self {
        let defaults = match service.scheduling_strategy() {
            SchedulingStrategy::Daemon => {
                Self { minimum: daemon::MINIMUM_HEALTHY_PERCENT, maximum: daemon::MAXIMUM_PERCENT }
            }
            _ => Self { minimum: services::MINIMUM_HEALTHY_PERCENT, maximum: services::MAXIMUM_PERCENT },
        };
        service.deployment_configuration.as_ref().map_or(defaults, |configuration| Self {
            minimum: configuration.minimum_healthy_percent.unwrap_or(defaults.minimum),
            maximum: configuration.maximum_percent.unwrap_or(defaults.maximum),
        })
    }
}

/// One change. A change to target groups applies to all groups of the service, because the slowest group decides, and blue/green
/// deployments alternate between theirs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Adjustment {
    Minimum(i32),
    ContainerInterval,
    StartPeriod,
    TargetInterval,
    HealthyThreshold,
    Maximum,
    ShorterDelay,
    LongerDelay,
    GracePeriod,
}

impl Adjustment {
    /// All adjustments, beginning with those that cost the user most. The grace period is last, because it depends on the health checks.
    pub(super) fn all_with(minimum: Option<i32>) -> Vec<Self> {
        let others = [
            Self::ContainerInterval,
            Self::StartPeriod,
            Self::TargetInterval,
            Self::HealthyThreshold,
            Self::Maximum,
            Self::ShorterDelay,
            Self::LongerDelay,
            Self::GracePeriod,
        ];
        minimum.map(Self::Minimum).into_iter().chain(others).collect()
    }
}

impl Subject<'_> {
    /// The deployment with the service's current settings.
    pub(super) fn unchanged(&self) -> Plan {
        let mut plan = self.plan(&[]);
        plan.deploy.request = None;
        plan.deploy.target_groups.clear();
        plan
    }

    /// The deployment with the fixed settings and these adjustments.
    pub(super) fn plan(&self, adjustments: &[Adjustment]) -> Plan {
        let mut plan = Plan { deploy: self.deploy.clone(), checks: BTreeMap::new() };
        plan.deploy.request.get_or_insert_default().force_new_deployment = None;
        for adjustment in adjustments {
            match *adjustment {
                Adjustment::Minimum(percent) => {
                    plan.configuration().minimum_healthy_percent.get_or_insert(percent);
                }
                Adjustment::Maximum if self.may_run_more_tasks() => {
                    plan.configuration().maximum_percent.get_or_insert(services::MAXIMUM_PERCENT);
                }
                Adjustment::Maximum => {}
                Adjustment::ContainerInterval | Adjustment::StartPeriod => {
                    self.adjust_containers(*adjustment, &mut plan)
                }
                Adjustment::GracePeriod => self.extend_grace_period(&mut plan),
                Adjustment::TargetInterval
                | Adjustment::HealthyThreshold
                | Adjustment::ShorterDelay
                | Adjustment::LongerDelay => {
                    for (arn, group) in &self.after.target_groups {
                        self.adjust_group(
                            *adjustment,
                            group,
                            plan.deploy.target_groups.entry(arn.clone()).or_default(),
                        );
                    }
                }
            }
        }
        plan.deploy.target_groups.retain(|_, change| *change != TargetGroupChange::default());
        plan.deploy.request.take_if(|request| *request == Default::default());
        plan
    }

    /// Whether the percentages govern the deployment.
    #[must_use]
    pub fn is_rolling(&self) -> bool {
        let configuration = self.after.request.deployment_configuration.as_ref();
        configuration.is_none_or(|configuration| strategy(configuration) == DeploymentStrategy::Rolling)
    }

    /// Whether the service has one task and its settings prevent a second. That is usually deliberate for a worker, and for a task
    /// with a volume, which two writers could corrupt.
    #[must_use]
    pub fn is_singleton(&self) -> bool {
        let percentages = Percentages::of(&self.after.request);
        let stops_first = percentages.minimum == 0 && percentages.maximum < services::MAXIMUM_PERCENT;
        self.after.request.desired_count() == 1
            && stops_first
            && (!self.has_users() || !self.definition.volumes.is_empty())
    }

    fn may_run_more_tasks(&self) -> bool {
        let is_limited = Percentages::of(&self.after.request).maximum < services::MAXIMUM_PERCENT;
        is_limited && self.is_rolling() && !self.is_daemon() && !self.is_singleton()
    }

    /// The values of `minimumHealthyPercent` that are worth a trial, in ascending order. `None` is the current value.
    pub(super) fn minimums(&self) -> Vec<Option<i32>> {
        if !self.is_rolling() || !self.has_users() || self.is_singleton() {
            return vec![None];
        }
        let current = Percentages::of(&self.after.request);
        let lower = self.proven_minimum().filter(|percent| *percent < current.minimum);
        let maximum = self
            .plan(&[Adjustment::Maximum])
            .deploy
            .request
            .and_then(|request| request.deployment_configuration?.maximum_percent);
        let is_higher = |percent: &i32| *percent > current.minimum && *percent < maximum.unwrap_or(current.maximum);
        let higher = [HALF, services::MINIMUM_HEALTHY_PERCENT].into_iter().filter(is_higher);
        lower.into_iter().map(Some).chain([None]).chain(higher.map(Some)).collect()
    }

    /// The percentage of the tasks that carries the peak of the load.
    fn proven_minimum(&self) -> Option<i32> {
        let load = self.load?;
        let rates = load.points.iter().map(|point| point.load);
        let peak = rates.chain(self.requests.and_then(|requests| requests.a_second)).max()?;
        let capacity = u128::from(load.a_task_takes.thousandths.max(1)) * UTILIZATION_PERCENT_MAX;
        let tasks = (u128::from(peak.thousandths) * 100).div_ceil(capacity);
        let desired = u128::try_from(self.after.request.desired_count()).ok()?;
        // ECS rounds the number of tasks up, so this is the lowest percentage that keeps enough of them.
        let lowest = (tasks.saturating_sub(1) * 100).checked_div(desired)? + 1;
        Some(i32::try_from(lowest.max(tasks * 100 / desired)).ok()?.max(HALF))
    }

    fn adjust_group(&self, adjustment: Adjustment, group: &TargetGroup, change: &mut TargetGroupChange) {
        let request = &mut change.request;
        let needed_delay =
            self.longest_request().map(|time| rounded(seconds(with_margin(time)).saturating_add(PROPAGATION_S)));
        let delay = needed_delay.unwrap_or(UNKNOWN_REQUEST_DELAY_S).min(DELAY_S_MAX);
        let mut set_delay = || {
            change.attributes.entry(DEREGISTRATION_DELAY.to_owned()).or_insert_with(|| delay.to_string());
        };
        let is_schedule_fixed = request.health_check_interval_seconds.or(request.unhealthy_threshold_count).is_some();
        match adjustment {
            Adjustment::ShorterDelay if delay < group.deregistration_delay() => set_delay(),
            Adjustment::LongerDelay if delay > group.deregistration_delay() => set_delay(),
            Adjustment::HealthyThreshold if group.healthy_checks() > HEALTHY_THRESHOLD_MIN => {
                request.healthy_threshold_count.get_or_insert(HEALTHY_THRESHOLD_MIN);
            }
            Adjustment::TargetInterval if !is_schedule_fixed => {
                // ELB needs an interval that is longer than the timeout.
                let shortest = group.timeout().saturating_add(1);
                if let Some((interval, failures)) = more_often(group.interval(), group.unhealthy_checks(), shortest) {
                    request.health_check_interval_seconds = Some(interval);
                    request.unhealthy_threshold_count = Some(failures);
                }
            }
            _ => {}
        }
    }

    /// The containers that have a health check, by name.
    pub fn health_checks(&self) -> impl Iterator<Item = (&str, &HealthCheck)> {
        let checked = self.definition.container_definitions.iter().filter(|container| has_health_check(container));
        checked.filter_map(|container| Some((container.name(), container.health_check.as_ref()?)))
    }

    fn adjust_containers(&self, adjustment: Adjustment, plan: &mut Plan) {
        for (name, check) in self.health_checks() {
            let current = Checks::of(check);
            let mut checks = plan.checks.get(name).copied().unwrap_or(current);
            if adjustment == Adjustment::StartPeriod {
                checks.start_period = checks.start_period.max(rounded(self.start_seconds()).min(START_PERIOD_S_MAX));
            } else if let Some((interval, retries)) = more_often(checks.interval, checks.retries, check.timeout()) {
                checks = Checks { interval, retries, ..checks };
            }
            if checks != current {
                plan.checks.insert(name.to_owned(), checks);
            }
        }
    }

    /// A grace period costs a healthy deployment nothing, so it is never shortened.
    fn extend_grace_period(&self, plan: &mut Plan) {
        let mut service = self.after.clone();
        service.apply(self.scenario, &plan.deploy);
        // A target that was unhealthy needs several successes, and the first may be a whole interval away.
        let of_targets =
            service.target_groups.values().map(|group| group.interval().saturating_mul(group.healthy_checks()));
        let of_containers = self
            .health_checks()
            .map(|(name, check)| plan.checks.get(name).copied().unwrap_or(Checks::of(check)).interval);
        let Some(recovery) = of_targets.chain(of_containers).max() else { return };
        let needed = rounded(self.start_seconds().saturating_add(recovery).saturating_add(PROPAGATION_S));
        if needed > service.request.health_check_grace_period_seconds() {
            plan.deploy.request.get_or_insert_default().health_check_grace_period_seconds.get_or_insert(needed);
        }
    }

    fn start_seconds(&self) -> i32 {
        self.start_allowance.map_or(0, seconds)
    }
}

/// A shorter interval, with so many more failures that the check tolerates an outage for as long as before.
fn more_often(interval: i32, failures: i32, shortest: i32) -> Option<(i32, i32)> {
    let tolerance = interval.checked_mul(failures).filter(|seconds| *seconds > 0)?;
    let shorter = rounded(shortest.max((tolerance - 1) / FAILURES_MAX + 1));
    (shorter < interval).then(|| (shorter, (tolerance - 1) / shorter + 1))
}

fn seconds(time: Span) -> i32 {
    i32::try_from(time.0.div_ceil(1_000)).unwrap_or(i32::MAX)
}

fn rounded(seconds: i32) -> i32 {
    i32::try_from(seconds.unsigned_abs().next_multiple_of(STEP_S)).unwrap_or(i32::MAX)
}
