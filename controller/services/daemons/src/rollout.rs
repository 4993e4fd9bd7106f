//! Advances a deployment: batches, bake time, alarms, the circuit breaker and the rollback. Only the leader runs this code.

use drydock_kit::{Query, timestamp};
use drydock_proto::ecs::{self, DaemonDeploymentStatus as Status};

use crate::census::{Census, Host, Standing};
use crate::limits::DEPLOYMENT_MIN_MS;
use crate::proto::state::DaemonFailure;
use crate::{Daemon, Deployment};

/// Takes the daemon's deployment one step further. `failures` are those of this step.
pub(crate) fn advance(query: &Query<'_>, census: &Census<'_>, daemon: &mut Daemon, failures: &[DaemonFailure]) {
    let Some(mut deployment) = daemon.deployment.take_if(|deployment| deployment.ended_at.is_none()) else {
        return;
    };
    for revision in deployment.target.iter_mut().chain(&mut deployment.sources) {
        *revision = census.count(revision.arn());
    }
    let mut rollout = Rollout { query, census, daemon: &mut *daemon, deployment: &mut deployment };
    rollout.advance(failures);
    daemon.deployment = Some(deployment);
}

struct Rollout<'a> {
    query: &'a Query<'a>,
    census: &'a Census<'a>,
    daemon: &'a mut Daemon,
    deployment: &'a mut Deployment,
}

impl Rollout<'_> {
    fn advance(&mut self, failures: &[DaemonFailure]) {
        if self.deployment.status() == Status::Pending {
            self.start();
        } else if let Some(cause) = self.trip_breaker(failures).or_else(|| self.trip_alarms()) {
            self.fail(&cause);
        } else if self.is_overdue() {
            self.stop(format!("The deployment timed out. {}", self.deployment.reason));
        } else if self.census.hosts.iter().any(|host| host.is_outdated(self.daemon)) {
            self.replace();
        } else if self.deployment.bake_until.is_none() && self.has_unsettled_hosts() {
            self.explain("The deployment is waiting for the daemon to start on new instances.");
        } else {
            self.bake();
        }
    }

    fn start(&mut self) {
        self.deployment.status = Status::InProgress.into();
        self.deployment.started_at = Some(self.query.now);
        self.deployment.instance_count = u32::try_from(self.census.active().count()).unwrap_or(u32::MAX);
        self.deployment.ignored_alarms = self.firing_alarms();
        self.explain("The deployment has started.");
    }

    fn is_rolling_back(&self) -> bool {
        self.deployment.rollback.is_some()
    }

    /// A deletion never times out, because no later deployment could complete it.
    fn is_overdue(&self) -> bool {
        let start = self.deployment.created_at.saturating_add_signed(self.deployment.downtime_ms);
        let deadline = start + self.query.state.settings().deployment_limit_ms;
        self.daemon.target.is_some() && self.query.now >= deadline
    }

    /// Counts the failures, and returns an explanation if there are now too many.
    fn trip_breaker(&mut self, failures: &[DaemonFailure]) -> Option<String> {
        let threshold = self.deployment.threshold();
        let count = if self.is_rolling_back() {
            &mut self.deployment.rollback_failure_count
        } else {
            &mut self.deployment.failure_count
        };
        for failure in failures {
            *count += u32::from(self.daemon.is_target(&failure.revision_arn));
            if *count >= threshold {
                return Some(format!("The circuit breaker tripped after {count} failed tasks. {}", failure.reason));
            }
        }
        None
    }

    fn firing_alarms(&self) -> Vec<String> {
        let is_firing =
            |name: &str| self.query.state.alarm(self.query.scope, name).is_some_and(|alarm| alarm.is_firing);
        let alarms = self.deployment.alarms().iter();
        alarms.filter(|name| is_firing(name) && !self.deployment.ignored_alarms.contains(name)).cloned().collect()
    }

    fn trip_alarms(&mut self) -> Option<String> {
        if self.is_rolling_back() {
            return None;
        }
        self.deployment.triggered_alarms = self.firing_alarms();
        self.deployment.triggered_alarms.first().map(|name| format!("The alarm {name} went into the ALARM state."))
    }

    fn fail(&mut self, cause: &str) {
        if self.is_rolling_back() {
            return self.stop(format!("The rollback failed. {cause}"));
        }
        let Some(stable) = self.daemon.stable.clone() else {
            return self.stop(format!("{cause} There is no earlier revision to roll back to."));
        };
        self.deployment.status = Status::RollbackInProgress.into();
        self.deployment.bake_until = None;
        self.deployment.batch.clear();
        self.deployment.rollback = Some(ecs::DaemonRollback {
            reason: Some(cause.to_owned()),
            started_at: Some(timestamp(self.query.now)),
            rollback_target_daemon_revision_arn: Some(stable.arn.clone()),
            rollback_capacity_providers: stable.provider_arns(self.query.scope),
        });
        self.daemon.target = Some(stable);
        self.daemon.failure = None;
        self.explain("The rollback has started.");
    }

    fn stop(&mut self, reason: String) {
        let status = if self.is_rolling_back() { Status::RollbackFailed } else { Status::Stopped };
        self.deployment.end(status, reason, self.query.now);
    }

    /// Whether the daemon's fate is still open on an instance, or an instance is about to be replaced after a failure.
    fn has_unsettled_hosts(&self) -> bool {
        self.census.active().filter(|host| !host.is_outdated(self.daemon)).any(|host| match host.standing() {
            Standing::Absent | Standing::Unsettled => true,
            Standing::Down => host.is_critical(),
            Standing::Ready => false,
        })
    }

    /// Fills the batch with outdated instances, the oldest first.
    fn replace(&mut self) {
        let census = self.census;
        let outdated = census.hosts.iter().filter(|host| host.is_outdated(self.daemon));
        let (mut batch, mut remaining): (Vec<&Host<'_>>, Vec<&Host<'_>>) =
            outdated.partition(|host| self.deployment.batch.contains(&host.id()));
        // The fleet doesn't wait for a non-critical daemon, which could otherwise outrun the circuit breaker.
        let is_held = census.active().any(|host| {
            !host.is_critical() && !host.is_outdated(self.daemon) && host.standing() == Standing::Unsettled
        });
        let vacancies = if is_held { 0 } else { self.deployment.batch_size().saturating_sub(batch.len()) };
        let total = batch.len() + remaining.len();
        // Instances that drain already, as after an interrupted deployment, count towards the batch.
        remaining.sort_by_key(|host| (!host.is_draining(), host.instance.registered_at));
        batch.extend(remaining.into_iter().take(vacancies));
        batch.sort_by_key(|host| host.instance.key);
        self.deployment.batch = batch.iter().map(|host| host.id()).collect();

        let draining: Vec<_> = batch.iter().filter(|host| host.is_draining()).collect();
        let mut progress = format!(
            "Instances to replace: {total} ({} waiting for a replacement, {} draining).",
            batch.len() - draining.len(),
            draining.len()
        );
        let state = self.query.state;
        let mut tasks = draining.iter().flat_map(|host| state.live_tasks_on(host.instance.key));
        if let Some(task) = tasks.find(|task| task.service.is_none() && task.daemon().is_none()) {
            progress += &format!(" The standalone task {} keeps its instance until it stops.", task.key);
        }
        self.explain(&progress);
    }

    /// Completes the deployment once its bake time is over.
    fn bake(&mut self) {
        let now = self.query.now;
        // AWS skips the bake time when it creates a daemon without instances.
        let is_empty_creation = self.daemon.stable.is_none() && self.census.hosts.is_empty();
        let has_bake_time = !self.is_rolling_back() && !is_empty_creation;
        let bake_ms = if has_bake_time { self.deployment.bake_ms() } else { 0 };
        let least_ms = if drydock_kit::fidelity::has_aws_delays(self.query.state) { DEPLOYMENT_MIN_MS } else { 0 };
        let end = (now + bake_ms).max(self.deployment.created_at.min(now) + least_ms);
        if now < *self.deployment.bake_until.get_or_insert(end) {
            return self.explain("All instances are replaced, and the bake time is running.");
        }
        let (status, summary) = if self.is_rolling_back() {
            (Status::RollbackSuccessful, "The daemon was rolled back.")
        } else if self.daemon.target.is_some() {
            (Status::Successful, "The deployment is complete.")
        } else {
            self.daemon.forget_at = Some(now + self.query.state.settings().inactive_retention_ms);
            (Status::Successful, "The daemon is deleted.")
        };
        self.daemon.stable = self.daemon.target.clone();
        let reason = self.with_causes(summary);
        self.deployment.end(status, reason, now);
    }

    fn explain(&mut self, progress: &str) {
        self.deployment.reason = self.with_causes(progress);
    }

    /// Adds the cause of the rollback and the latest failure of a task.
    fn with_causes(&self, progress: &str) -> String {
        let mut sentences = vec![progress];
        sentences.extend(self.deployment.rollback.as_ref().map(|rollback| rollback.reason()));
        sentences.extend(self.daemon.failure.as_ref().map(|failure| failure.reason.as_str()));
        sentences.join(" ")
    }
}
