//! A deployment's configuration, its beginning and its end, and the history of a daemon.

use std::collections::BTreeSet;

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::{Apply, AwsError, Millis, Query};
use drydock_model::deployment::{BAKE_MINUTES_MAX, threshold};
use drydock_model::names::NAME_CHARS_MAX;
use drydock_proto::ecs::{self, DaemonDeploymentConfiguration as Configuration, DaemonDeploymentStatus as Status};

use crate::census::Census;
use crate::limits::{ALARMS_MAX, BATCH_MAX, DEPLOYMENTS_KEPT_MAX, SOURCES_SHOWN_MAX};
use crate::{Daemon, Deployment, Revision, arns, events};

const DRAIN_PERCENT_DEFAULT: f64 = 25.0;

/// Validates a request's configuration, and fills in the defaults.
pub(crate) fn configuration(requested: Option<&Configuration>) -> Result<Configuration, AwsError> {
    let mut configuration = requested.cloned().unwrap_or_default();
    let drain_percent = *configuration.drain_percent.get_or_insert(DRAIN_PERCENT_DEFAULT);
    if !(0.0..=100.0).contains(&drain_percent) {
        return Err(AwsError::invalid_parameter(Aws, "drainPercent must be from 0 to 100."));
    }
    let bake_minutes = *configuration.bake_time_in_minutes.get_or_insert(0);
    if !u32::try_from(bake_minutes).is_ok_and(|minutes| minutes <= BAKE_MINUTES_MAX) {
        return Err(AwsError::invalid_parameter(
            Aws,
            format!("bakeTimeInMinutes must be from 0 to {BAKE_MINUTES_MAX}."),
        ));
    }
    let alarms = configuration.alarms.get_or_insert_default();
    alarms.enable.get_or_insert(false);
    let is_valid = |name: &String| (1..=NAME_CHARS_MAX).contains(&name.chars().count());
    if alarms.alarm_names.len() > ALARMS_MAX || !alarms.alarm_names.iter().all(is_valid) {
        let message = format!("alarmNames can have up to {ALARMS_MAX} names of 1 to {NAME_CHARS_MAX} characters.");
        return Err(AwsError::invalid_parameter(Gap, message));
    }
    Ok(configuration)
}

/// Begins a deployment in place of the daemon's latest, and stores the daemon. Without a target, the deployment deletes the daemon.
pub(crate) fn begin(
    apply: &mut Apply<'_>,
    daemon: &mut Daemon,
    target: Option<Revision>,
    configuration: Configuration,
) {
    let scope = apply.scope;
    if let Some(revision) = &target {
        apply.put_document(scope, &revision.arn, revision);
    }
    let census = Census::take(&Query::new(apply.state, scope), daemon);
    let sources = census.revisions(daemon);
    let mut deployment = Deployment {
        arn: arns::arn(scope, arns::DEPLOYMENT, &daemon.path_of(&apply.ids.service_deployment_id())),
        status: Status::Pending.into(),
        reason: "The deployment is about to start.".to_owned(),
        configuration: Some(configuration),
        target: target.as_ref().map(|revision| census.count(&revision.arn)),
        sources: sources.iter().take(SOURCES_SHOWN_MAX).map(|arn| census.count(arn)).collect(),
        created_at: apply.now,
        ..Deployment::default()
    };
    if let Some(mut previous) = daemon.deployment.take() {
        deployment.number = previous.number + 1;
        if previous.ended_at.is_none() {
            previous.end(Status::Stopped, "A newer deployment replaced this deployment.".to_owned(), apply.now);
            events::deployment_changed(apply, daemon, &previous);
        }
        apply.put_document(scope, &previous.arn, &previous);
    }
    events::deployment_changed(apply, daemon, &deployment);
    daemon.deployment = Some(deployment);
    daemon.target = target;
    daemon.failure = None;
    daemon.updated_at = apply.now;
    apply.put_document(scope, &daemon.path(), &*daemon);
    prune(apply, daemon, &sources);
}

/// Removes the oldest deployments, and the revisions that nothing refers to. Instances still run the revisions in `running`.
fn prune(apply: &mut Apply<'_>, daemon: &Daemon, running: &[String]) {
    let scope = apply.scope;
    let history = daemon.history(apply.state, scope);
    let mut needed: BTreeSet<&str> = running.iter().map(String::as_str).collect();
    needed.extend(daemon.stable.iter().map(|revision| revision.arn.as_str()));
    for (age, deployment) in daemon.deployment.iter().chain(&history).enumerate() {
        if age < DEPLOYMENTS_KEPT_MAX {
            needed.extend(deployment.target.iter().chain(&deployment.sources).map(|revision| revision.arn()));
        } else {
            apply.remove_document::<Deployment>(scope, &deployment.arn);
        }
    }
    let prefix = arns::arn(scope, arns::REVISION, &daemon.path_of(""));
    for arn in apply.state.names_of::<Revision>(scope, &prefix, |revision| !needed.contains(revision.arn.as_str())) {
        apply.remove_document::<Revision>(scope, &arn);
    }
}

impl Deployment {
    pub(crate) fn end(&mut self, status: Status, reason: String, now: Millis) {
        self.status = status.into();
        self.reason = reason;
        self.ended_at = Some(now);
        self.batch.clear();
    }

    pub(crate) fn target_arn(&self) -> Option<String> {
        self.target.as_ref()?.arn.clone()
    }

    pub(crate) fn drain_percent(&self) -> f64 {
        self.configuration.as_ref().map_or(DRAIN_PERCENT_DEFAULT, Configuration::drain_percent)
    }

    /// How many instances may be replaced at once: the percentage rounded up, and at least one.
    pub(crate) fn batch_size(&self) -> usize {
        let share = self.drain_percent() * f64::from(self.instance_count) / 100.0;
        (0..self.instance_count).take_while(|count| f64::from(*count) < share).count().clamp(1, BATCH_MAX)
    }

    pub(crate) fn bake_ms(&self) -> Millis {
        let minutes = self.configuration.as_ref().map_or(0, Configuration::bake_time_in_minutes);
        Millis::from(minutes.unsigned_abs()) * 60_000
    }

    /// The names of the alarms, if they are enabled.
    pub(crate) fn alarms(&self) -> &[String] {
        let alarms = self.configuration.as_ref().and_then(|configuration| configuration.alarms.as_ref());
        alarms.filter(|alarms| alarms.enable()).map_or(&[], |alarms| alarms.alarm_names.as_slice())
    }

    /// How many failed tasks trip the circuit breaker. AWS doesn't document this number, so it is that of a service.
    pub(crate) fn threshold(&self) -> u32 {
        threshold(&ecs::DeploymentCircuitBreaker::default(), self.instance_count)
    }
}
