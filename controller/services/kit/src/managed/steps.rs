//! Brings a workload's tasks to the state that its owner wants, one step in each entry. The timer only notices that a step is due;
//! `apply` decides the step again, so a step that has become stale does nothing.

use drydock_model::managed::CLUSTER;
use drydock_model::status::StopCode;
use drydock_state::row::TaskRow;
use drydock_state::{Answer, Fail, InstanceKey, ManagedTask, TaskKey};

use super::archive::Archive;
use super::{Chore, FAILURES_MAX, Workload, remove_secret};
use crate::proto::state::{ManagedId, ManagedRun, RecordedResource};
use crate::{Apply, Call, Millis, Next, Outcome, Query, SCHEMA_KEPT_DATA, Scope, State, Timed};

/// The log's name for a step. The request is the workload's name.
pub(super) const STEP: &str = "/drydock.managed/Step";
/// How often the timer looks at a task that is starting or stopping, and how often otherwise.
const BUSY_POLL_MS: Millis = 50;
const IDLE_POLL_MS: Millis = 1_000;
/// The wait after a failure doubles up to this.
const RETRY_MAX_MS: Millis = 60_000;
/// A chore that takes longer has failed.
const CHORE_MAX_MS: Millis = 6 * 60 * 60 * 1_000;

enum Step {
    StartServer(InstanceKey),
    NoteReady,
    StopServer(TaskKey),
    NoteServerEnd,
    StartChore(InstanceKey),
    StopChore(TaskKey),
    NoteChoreEnd,
    GiveUpChore,
    StartUpload(InstanceKey),
    ForgetVolume,
    Remove,
}

impl Timed for Workload {
    fn next(&self, name: &str, query: &Query<'_>) -> Next {
        if self.due(query.state, query.scope, query.now).is_some() {
            return Next::Write(Call { operation: STEP.to_owned(), request: name.into() });
        }
        let is_changing = |run: &ManagedRun| !run.was_ready || run.is_dismissed;
        if self.server_run.iter().chain(&self.chore_run).any(is_changing) {
            Next::At(query.now + BUSY_POLL_MS)
        } else if self.wants_server() || self.is_deleted || self.is_local_dump() || self.has_spare_volume() {
            Next::At(query.now + IDLE_POLL_MS)
        } else {
            Next::Idle
        }
    }
}

pub(super) fn take(apply: &mut Apply<'_>, request: &[u8]) -> Answer {
    let name = &*String::from_utf8_lossy(request);
    let Some(mut workload) = apply.state.document::<Workload>(apply.scope, name) else { return Ok(Outcome::Done) };
    match workload.due(apply.state, apply.scope, apply.now) {
        None => {}
        Some(Step::StartServer(host)) => {
            workload.server_run = Some(workload.start(apply, workload.server_task(name, host, apply.schema))?);
            workload.host = Some(ManagedId::new(host.cluster, host.id));
            let address = workload.task(apply.state).and_then(|task| task.private_ipv4);
            workload.address = address.map(|address| address.to_string()).unwrap_or_default();
        }
        Some(Step::NoteReady) => workload.note_ready(apply.state),
        Some(Step::StopServer(task)) => {
            apply.stop_managed(task, "Its resource is being stopped, restarted or deleted")?;
            workload.server_run.get_or_insert_default().is_dismissed = true;
        }
        Some(Step::NoteServerEnd) => workload.note_server_end(apply),
        Some(Step::StartChore(host)) => {
            let task = workload.chore_task(name, host, apply.state, apply.scope);
            workload.chore_run = Some(workload.start(apply, task)?);
        }
        Some(Step::StopChore(task)) => apply.stop_managed(task, "The chore didn't finish in time")?,
        Some(Step::NoteChoreEnd) => workload.note_chore_end(apply),
        Some(Step::GiveUpChore) => workload.end_chore(apply, false),
        Some(Step::StartUpload(host)) => {
            let run = workload.start(apply, workload.upload_task(name, host))?;
            workload.chore_run = Some(ManagedRun { is_upload: true, ..run });
            workload.archive.get_or_insert_default();
        }
        Some(Step::ForgetVolume) => workload.volume.clear(),
        Some(Step::Remove) => {
            workload.secrets.iter().for_each(|secret| remove_secret(apply, secret));
            apply.remove_document::<RecordedResource>(apply.scope, &workload.record);
            apply.remove_document::<Workload>(apply.scope, name);
            return Ok(Outcome::Done);
        }
    }
    apply.put_document(apply.scope, name, &workload);
    Ok(Outcome::Done)
}

impl Workload {
    fn due(&self, state: &State, scope: &Scope, now: Millis) -> Option<Step> {
        let live = |run: &ManagedRun| run.row(state).filter(|task| !task.is_stopped());
        if let Some(run) = &self.chore_run {
            let Some(task) = live(run) else { return Some(Step::NoteChoreEnd) };
            let is_late = now > task.times.created_at + CHORE_MAX_MS;
            // A dump may wait for a lock that only the restart releases. It is repeated afterwards.
            let is_dump = self.chores.first().is_some_and(|chore| !chore.target.is_empty());
            let delays_restart = is_dump && run.revision != self.revision && state.schema() >= SCHEMA_KEPT_DATA;
            return ((is_late || delays_restart) && !task.is_told_to_stop()).then_some(Step::StopChore(task.key));
        }
        let is_hopeless = self.is_abandoned || self.has_lost_volume(state);
        let has_failed = self.has_failed(state);
        let is_futile = |chore: &Chore| match &*chore.target {
            "" if self.is_deleted && self.chores.len() == 1 => true,
            // A change of the server's own data waits for a failed server to recover.
            "" => has_failed && (self.is_ready(state) || self.is_stopped || self.is_deleted),
            _ => has_failed,
        };
        if self.chores.first().is_some_and(|chore| is_hopeless || is_futile(chore)) {
            return Some(Step::GiveUpChore);
        }
        let host = || (now >= self.retry_at).then(|| self.choose_host(state, scope)).flatten();
        match self.server_run.as_ref().map(|run| (run, live(run))) {
            Some((_, None)) => Some(Step::NoteServerEnd),
            Some((run, _)) if run.is_dismissed => None,
            Some((run, Some(task))) if !self.wants_server() || run.revision != self.revision => {
                Some(Step::StopServer(task.key))
            }
            Some(_) if !self.is_ready(state) => None,
            Some((run, _)) if !run.was_ready => Some(Step::NoteReady),
            Some(_) => self.chores.first().and_then(|_| host()).map(Step::StartChore),
            None if self.has_failed_adoption() && !self.is_deleted => None,
            None if self.wants_server() => host().map(Step::StartServer),
            None if self.is_local_dump() && self.can_archive(state) => host().map(Step::StartUpload),
            None if self.has_spare_volume() && (is_hopeless || has_failed) => Some(Step::ForgetVolume),
            None if self.has_spare_volume() => {
                host().filter(|_| !self.is_being_read(state, scope)).map(Step::StartChore)
            }
            None if !self.is_deleted => None,
            None if is_hopeless || has_failed || !self.is_pinned() => Some(Step::Remove),
            None => host().map(Step::StartChore),
        }
    }

    /// Whether the host still has its own copy of an archived dump.
    fn has_spare_volume(&self) -> bool {
        self.is_archived() && self.is_pinned()
    }

    fn start(&self, apply: &mut Apply<'_>, task: ManagedTask) -> Result<ManagedRun, Fail> {
        let key = apply.start_managed(task)?.key;
        Ok(ManagedRun {
            task: Some(ManagedId::new(key.cluster, key.id)),
            revision: self.revision,
            ..Default::default()
        })
    }

    fn note_ready(&mut self, state: &State) {
        let digest = self.task(state).and_then(|task| task.containers.first()?.image_digest.clone());
        if let Some(digest) = digest.filter(|digest| !digest.is_empty() && !self.is_simulated(state))
            && !self.image.contains('@')
        {
            let tagged = self.image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
            self.image = format!("{}@{digest}", tagged.map_or(&*self.image, |(repository, _)| repository));
        }
        self.server_run.get_or_insert_default().was_ready = true;
        self.is_initialized = true;
        self.source.clear();
        self.archive = None;
        self.previous_host = None;
        self.activity.clear();
        self.note_success();
    }

    pub(super) fn note_success(&mut self) {
        (self.failures, self.retry_at, self.exit_code) = (0, 0, 0);
        self.problem.clear();
    }

    fn note_server_end(&mut self, apply: &Apply<'_>) {
        let run = self.server_run.take().unwrap_or_default();
        let Some(task) = run.row(apply.state) else { return };
        if task.stop_code == Some(StopCode::InfrastructureHealth) {
            // The task was only declared stopped, and may still hold its address.
            self.address.clear();
        }
        if run.is_dismissed || run.revision != self.revision {
            return;
        }
        self.note_failure(task, apply);
        if self.previous_host.is_some() && self.exit_code != 0 {
            // The user may be about to copy the files, and a retry would start the server on half of them.
            self.failures = FAILURES_MAX;
        }
        if !self.is_initialized && self.source.is_empty() && self.problem.contains("CannotPullContainerError") {
            // The volume has no data yet, so any host will do.
            self.host = None;
            if self.is_optional {
                self.is_abandoned = true;
                self.problem = format!("The image {} couldn't be pulled.", self.image);
            }
        }
    }

    fn note_failure(&mut self, task: &TaskRow, apply: &Apply<'_>) {
        let container = task.containers.first();
        let code = container.and_then(|container| container.exit_code);
        let reason = container
            .and_then(|container| container.reason.as_deref())
            .or(task.stopped_reason.as_deref().map(String::as_str));
        self.problem = format!("A task stopped: {}.", reason.unwrap_or_default().trim_end_matches('.'));
        if let Some(code) = code.filter(|code| *code != 0) {
            let (region, id) = (&apply.scope.region, task.key);
            self.problem +=
                &format!(" Its exit code is {code}; see `drydock logs {id} --cluster {CLUSTER} --region {region}`.");
        }
        // The first retry is immediate.
        self.retry_at = apply.now + ((1_000 << self.failures.min(8)) - 1_000).min(RETRY_MAX_MS);
        (self.failures, self.exit_code) = (self.failures.saturating_add(1), code.unwrap_or_default());
    }

    fn note_chore_end(&mut self, apply: &mut Apply<'_>) {
        let Some(run) = self.chore_run.take() else { return };
        let Some(task) = run.row(apply.state).cloned() else { return };
        if task.containers.first().and_then(|container| container.exit_code) != Some(0) {
            self.note_failure(&task, apply);
        } else if run.is_upload {
            self.note_upload_end(&task, apply);
        } else if self.chores.is_empty() {
            self.volume.clear();
        } else {
            self.note_success();
            self.end_chore(apply, true);
        }
    }

    fn note_upload_end(&mut self, task: &TaskRow, apply: &Apply<'_>) {
        if self.is_archived() {
            return;
        }
        if self.is_simulated(apply.state) {
            self.archive = Some(Archive { parts: Vec::new(), is_complete: true, is_simulated: true });
            self.note_success();
        } else {
            // An agent that has returned to an earlier release runs the task without uploading anything.
            self.note_failure(task, apply);
        }
    }

    /// Removes the first chore, and tells its target the result.
    fn end_chore(&mut self, apply: &mut Apply<'_>, has_succeeded: bool) {
        let Chore { command, target: name, is_automated, .. } = self.chores.remove(0);
        if std::mem::take(&mut self.failures) > 0 && !self.is_abandoned {
            self.problem = format!("Drydock gave up on the step {command}. {:.500}", self.problem);
        }
        let Some(mut target) = apply.state.document::<Self>(apply.scope, &name) else { return };
        (target.host, target.image) = (self.host.clone(), self.image.clone());
        (target.is_initialized, target.is_abandoned) = (has_succeeded, self.is_abandoned);
        target.awaits_archive = has_succeeded && self.can_archive(apply.state);
        if !has_succeeded {
            (target.failures, target.problem) = (FAILURES_MAX, self.trouble(apply.state).unwrap_or_default());
            // Data isn't deleted if the copy that was asked for couldn't be made.
            self.is_deleted &= self.is_abandoned || is_automated;
        }
        apply.put_document(apply.scope, &name, &target);
    }
}
