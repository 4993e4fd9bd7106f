//! The numbers of each service's tasks. A rehearsal reads them after every entry, so they follow the changed rows instead of being counted
//! again.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_model::status::TaskStatus;
use drydock_simulator::counting::{has_maximum, has_minimum, is_healthy, serving};
use drydock_state::row::{ServiceRow, TaskRow};
use drydock_state::{DeploymentKey, Millis, State, TaskKey};

use super::observer::{Dark, is_dark};
use super::record::ServiceSample;

/// The live tasks of one deployment or task set.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Tasks {
    pending: u32,
    running: u32,
    /// A part of `running`.
    healthy: u32,
    lost: u32,
    stopping: u32,
    /// In any status.
    without_power: u32,
}

/// The counts of the state that was last given to [`Self::update`].
#[derive(Debug, Default)]
pub(crate) struct Counts {
    state: Arc<State>,
    dark: Dark,
    deployments: BTreeMap<DeploymentKey, Tasks>,
    /// A task without health checks becomes healthy by its age, while its row stays the same.
    aging: BTreeSet<(Millis, TaskKey)>,
}

impl Counts {
    pub(crate) fn update(&mut self, state: &Arc<State>, dark: &Dark) {
        // Each of these can change how any task counts.
        if *dark != self.dark || state.now() < self.state.now() || state.settings() != self.state.settings() {
            *self = Self { dark: dark.clone(), ..Self::default() };
        }
        let earlier = std::mem::replace(&mut self.state, Arc::clone(state));
        let mut changed: BTreeSet<TaskKey> = state.changed_task_rows(&earlier).collect();
        while self.aging.first().is_some_and(|(aged_at, _)| *aged_at <= state.now()) {
            changed.extend(self.aging.pop_first().map(|(_, key)| key));
        }
        for key in changed {
            if let Some(task) = earlier.task(key) {
                self.count(&earlier, task, |count| *count -= 1);
            }
            if let Some(task) = state.task(key) {
                self.count(state, task, |count| *count += 1);
                let aged_at = task.times.status_since + state.settings().healthy_after_ms;
                if task.is_running() && aged_at > state.now() {
                    self.aging.insert((aged_at, key));
                }
            }
        }
    }

    /// Changes each count that includes a task.
    fn count(&mut self, state: &State, task: &TaskRow, change: fn(&mut u32)) {
        let Some(deployment) = task.deployment_key().filter(|_| !task.is_stopped()) else { return };
        let tasks = self.deployments.entry(deployment).or_default();
        let lacks_power = is_dark(state, task, &self.dark);
        if lacks_power {
            change(&mut tasks.without_power);
        }
        if task.is_told_to_stop() {
            change(&mut tasks.stopping);
        } else if task.last_status != TaskStatus::Running {
            change(&mut tasks.pending);
        } else if lacks_power {
            change(&mut tasks.lost);
        } else {
            change(&mut tasks.running);
            if is_healthy(state, state.now(), task) {
                change(&mut tasks.healthy);
            }
        }
        if *tasks == Tasks::default() {
            self.deployments.remove(&deployment);
        }
    }

    fn deployments_of(&self, service: &ServiceRow) -> impl Iterator<Item = (&DeploymentKey, &Tasks)> {
        self.deployments.range(service.key.deployment(0)..=service.key.deployment(u64::MAX))
    }

    /// Whether a service is in steady state, and that is true: none of its tasks is on a machine without power.
    pub(crate) fn is_steady(&self, service: &ServiceRow) -> bool {
        service.progress.steady && self.deployments_of(service).all(|(_, tasks)| tasks.without_power == 0)
    }

    /// A service's tasks, with the bounds of its deployment configuration.
    pub(crate) fn sample(&self, service: &ServiceRow) -> ServiceSample {
        let share = |percent: u32| u64::from(service.desired_count) * u64::from(percent);
        let number = |value: u64| u32::try_from(value).unwrap_or(u32::MAX);
        let primary = self.state.deployment(service.primary_key());
        // When two revisions run side by side, each may have the maximum, and clients reach only one.
        let has_sides = has_minimum(service) && !has_maximum(service) && service.completed_deployment.is_some();
        let sides = if has_sides && primary.is_some_and(|row| !row.is_final()) { 2 } else { 1 };
        let is_newest = |deployment: u64| deployment == service.primary_deployment;
        // Until the newest deployment has the traffic, all others may have it, including one that was abandoned halfway.
        let newest_serves = serving(&self.state, service).filter(|_| has_sides).map(is_newest);
        let mut sample = ServiceSample {
            desired: service.desired_count,
            minimum: number(share(service.minimum_healthy_percent()).div_ceil(100)),
            maximum: number(share(service.maximum_percent()) / 100 * sides),
            ..ServiceSample::default()
        };
        for (deployment, tasks) in self.deployments_of(service) {
            sample.pending += tasks.pending;
            sample.running += tasks.running;
            sample.lost += tasks.lost;
            sample.stopping += tasks.stopping;
            if newest_serves.is_none_or(|serves| serves == is_newest(deployment.number)) {
                sample.healthy += tasks.healthy;
            }
        }
        sample
    }
}
