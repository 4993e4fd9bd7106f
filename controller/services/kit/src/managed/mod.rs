//! Managed tasks: the containers that Drydock runs for its own resources, such as databases. The owner of a resource stores a
//! [`Workload`], whose timer then starts, replaces and stops tasks. The owner reads [`Workload::status`] when a client asks.
//!
//! Every task runs the workload's script. The server gets the argument `serve`, and its health check gets `ready`.

pub mod archive;
mod launch;
mod steps;

use std::sync::Arc;

use drydock_model::status::{HealthStatus, InstanceStatus};
use drydock_proto::secretsmanager::DeleteSecretRequest;
use drydock_state::command::SecretChange;
use drydock_state::row::{InstanceRow, TaskRow};
use drydock_state::{ClusterId, InstanceKey, TaskKey};
pub use launch::{command, hosts, hosts_for_code, is_near, is_simulated, log_stream, roomiest, subnets_or_default};

pub use crate::proto::state::{Chore, ManagedServer as Server, Workload};
use crate::proto::state::{ManagedId, ManagedRun};
use crate::{
    Apply, ClockShift, Document, DocumentKind, Millis, SCHEMA_KEPT_DATA, SCHEMA_STRICTER, Service, State, Timer,
};

/// After this many failed tasks in a row, a workload's status is `failed`. The server is still retried.
const FAILURES_MAX: u32 = 3;

pub(crate) static SERVICE: Service = Service {
    internal: &[(steps::STEP, steps::take), (archive::APPEND, archive::append)],
    integration: Some(&archive::Archives),
    kinds: &[DocumentKind::of::<Workload>()],
    timers: &[Timer::of::<Workload>()],
    ..Service::new(&[], &[], |path| if path == archive::APPEND { SCHEMA_KEPT_DATA } else { SCHEMA_STRICTER })
};

impl Document for Workload {
    const KIND: &'static str = "managed:workload";

    fn shift_times(&mut self, shift: &ClockShift) {
        if self.retry_at > 0 {
            shift.due(&mut self.retry_at);
        }
    }
}

/// Removes a workload's secret at once, if the secret exists.
pub fn remove_secret(apply: &mut Apply<'_>, name: &str) {
    let (secret_id, force_delete_without_recovery) = (Some(name.to_owned()), Some(true));
    let request = DeleteSecretRequest { secret_id, force_delete_without_recovery, ..Default::default() };
    // A forced deletion is refused only for a name that no secret can have.
    drop(apply.change_secret(&SecretChange::Delete(request)));
}

impl ManagedId {
    fn new(cluster: ClusterId, id: u128) -> Self {
        Self { cluster: cluster.0, id: id.to_be_bytes().into() }
    }

    fn parts(&self) -> Option<(ClusterId, u128)> {
        Some((ClusterId(self.cluster), u128::from_be_bytes(*self.id.first_chunk()?)))
    }
}

impl ManagedRun {
    fn row<'a>(&self, state: &'a State) -> Option<&'a Arc<TaskRow>> {
        let (cluster, id) = self.task.as_ref()?.parts()?;
        state.task(TaskKey { cluster, id })
    }
}

impl Workload {
    /// Sets the server, and replaces its task if anything differs.
    pub fn set_server(&mut self, server: Server) {
        if self.server.as_ref() != Some(&server) {
            self.server = Some(server);
            self.restart("modifying");
        }
    }

    /// Replaces the server's task. `activity` is the status until the new task is ready.
    pub fn restart(&mut self, activity: &str) {
        (self.revision, self.failures, self.retry_at) = (self.revision + 1, 0, 0);
        activity.clone_into(&mut self.activity);
    }

    /// Removes the tasks, the volume and then the workload itself. Chores that fill other volumes are done first.
    pub fn delete(&mut self) {
        (self.is_deleted, self.failures, self.retry_at) = (true, 0, 0);
    }

    /// Continues with the files in a folder of another host. The workload fails if the folder has no data.
    pub fn adopt(&mut self, host: InstanceKey, folder: String) {
        self.previous_host = self.previous_host.take().or(self.host.take());
        self.host = Some(ManagedId::new(host.cluster, host.id));
        self.volume = folder;
        self.is_initialized = true;
        self.archive = None;
        self.source.clear();
        // The host may be in another zone, and therefore in another subnet.
        self.address.clear();
        self.note_success();
        self.restart("starting");
    }

    /// Whether the volume holds data that is still wanted, and that exists nowhere else.
    #[must_use]
    pub fn has_local_data(&self) -> bool {
        // A deleted database still owes its final snapshot while it has a chore.
        let is_wanted = !self.is_deleted || !self.chores.is_empty();
        self.is_pinned() && self.is_initialized && is_wanted && !self.is_archived()
    }

    /// Whether an instance has the volume, or had it before an adoption that hasn't succeeded yet.
    #[must_use]
    pub fn is_on(&self, instance: InstanceKey) -> bool {
        let id = Some(ManagedId::new(instance.cluster, instance.id));
        self.host == id || self.previous_host == id
    }

    /// Whether the server didn't start from adopted files, and waits for the user.
    #[must_use]
    pub const fn has_failed_adoption(&self) -> bool {
        self.previous_host.is_some() && self.server.is_some() && self.failures >= FAILURES_MAX && self.exit_code != 0
    }

    /// Whether a server should run on a host that has been silent for so long that its other tasks count as lost.
    #[must_use]
    pub fn is_cut_off(&self, state: &State, now: Millis) -> bool {
        let lost_at = self.instance(state).and_then(|host| host.lost_at);
        self.is_pinned() && self.wants_server() && !self.is_deleted && lost_at.is_some_and(|at| at <= now)
    }

    /// The output of the server's readiness check, if that check fails.
    #[must_use]
    pub fn failing_check<'a>(&self, state: &'a State) -> Option<&'a str> {
        let task = self.task(state).filter(|_| self.is_unhealthy(state))?;
        task.containers.first()?.reason.as_deref()
    }

    /// The server's current task.
    #[must_use]
    pub fn task<'a>(&self, state: &'a State) -> Option<&'a Arc<TaskRow>> {
        self.server_run.as_ref()?.row(state)
    }

    /// The host of the latest task, unless that host was deregistered.
    #[must_use]
    pub fn instance<'a>(&self, state: &'a State) -> Option<&'a Arc<InstanceRow>> {
        let (cluster, id) = self.host.as_ref()?.parts()?;
        state.instance(InstanceKey { cluster, id }).filter(|row| row.status != InstanceStatus::Inactive)
    }

    /// The name of that host's agent.
    #[must_use]
    pub fn host_name(&self, state: &State) -> Option<String> {
        let host = self.instance(state)?;
        Some(host.attribute("drydock.name").map_or_else(|| host.key.to_string(), ToString::to_string))
    }

    /// The status, in RDS's words.
    #[must_use]
    pub fn status(&self, state: &State) -> &str {
        match self.chores.first() {
            _ if self.is_deleted => "deleting",
            _ if self.is_abandoned && self.is_stopped => "stopped",
            _ if self.is_abandoned || self.is_archived() => "available",
            _ if self.has_lost_volume(state) => "failed",
            None if self.is_stopped && self.server_run.is_some() => "stopping",
            None if self.is_stopped => "stopped",
            // A dump that was available before it could be archived stays available, even if its upload fails.
            _ if self.is_local_dump() && !self.awaits_archive => "available",
            _ if self.has_failed(state) => "failed",
            _ if !self.is_initialized || self.awaits_archive => "creating",
            Some(chore) => &chore.status,
            None if self.server.is_none() || self.is_ready(state) => "available",
            None if self.activity.is_empty() => "rebooting",
            None => &self.activity,
        }
    }

    /// Why the workload doesn't work or doesn't make progress.
    #[must_use]
    pub fn trouble(&self, state: &State) -> Option<String> {
        let host = self.instance(state).filter(|_| !self.is_abandoned);
        if self.is_archived() && !self.is_deleted {
            None
        } else if self.has_lost_volume(state) {
            Some("The container instance that had the data was deregistered.".to_owned())
        } else if host.is_some_and(|host| !host.agent_connected) {
            Some(format!("Its host {} is disconnected.", self.host_name(state)?))
        } else if self.is_unhealthy(state) {
            Some("Its task runs, but takes no connections. It may be loading or recovering data, so Drydock doesn't restart it.".to_owned())
        } else if !self.problem.is_empty() {
            Some(self.problem.clone())
        } else if self.host.is_none() && self.wants_server() {
            let mib = self.server.as_ref()?.reserved_mib;
            Some(format!("It is waiting for a Fargate host with {mib} MiB free in the zone of one of its subnets."))
        } else {
            self.is_simulated(state).then(|| "Its task is simulated.".to_owned())
        }
    }

    /// Whether the host only pretends to run containers.
    #[must_use]
    pub fn is_simulated(&self, state: &State) -> bool {
        self.instance(state).is_some_and(|host| is_simulated(host))
    }

    fn is_unhealthy(&self, state: &State) -> bool {
        self.task(state).is_some_and(|task| task.is_running() && task.health == HealthStatus::Unhealthy)
    }

    fn has_failed(&self, state: &State) -> bool {
        self.failures >= FAILURES_MAX || (self.is_initialized && self.is_unhealthy(state))
    }

    fn is_pinned(&self) -> bool {
        !self.volume.is_empty() && self.host.is_some()
    }

    /// Whether the host of the volume was deregistered.
    #[must_use]
    pub fn has_lost_volume(&self, state: &State) -> bool {
        self.is_pinned() && self.instance(state).is_none()
    }

    fn wants_server(&self) -> bool {
        let is_needed = !(self.is_stopped || self.is_deleted) || !self.chores.is_empty();
        self.server.is_some() && is_needed && !self.is_abandoned
    }

    fn is_ready(&self, state: &State) -> bool {
        self.server_run.as_ref().is_some_and(|run| run.revision == self.revision)
            && self.task(state).is_some_and(|task| task.is_running() && task.health == HealthStatus::Healthy)
    }
}
