//! Starts a build's task, and notes that task's end. The timer only notices that a step is due, and `apply` decides the step again.

use std::sync::Arc;

use drydock_kit::managed::{hosts_for_code, roomiest};
use drydock_kit::{Apply, Call, Millis, Next, Outcome, Query, Scope, State, Timed};
use drydock_model::builds::Report;
use drydock_model::resources::Needs;
use drydock_state::row::TaskRow;
use drydock_state::{Answer, ClusterId, Fail, InstanceKey, TaskKey};
use serde_json::json;

use crate::proto::state::Build;
use crate::settings::{RESERVED_MIB, Settings};

/// The log's name for a step. The request is the build's id.
pub(crate) const STEP: &str = "/drydock.codebuild/Step";
/// How often the timer looks at a build that is in progress.
const POLL_MS: Millis = 500;

enum Step {
    Start(InstanceKey),
    TimeOut,
    NoteEnd,
}

/// The host for a build. Privileges need a host that also grants them to tasks.
pub(crate) fn host(state: &State, scope: &Scope, settings: &Settings, needs: &Needs) -> Option<InstanceKey> {
    let is_privileged = settings.order().is_privileged;
    let suitable = hosts_for_code(state).filter(|host| !is_privileged || host.info.serves.ec2());
    roomiest(state, scope, suitable, needs, &settings.subnets(state, scope))
}

impl Build {
    pub(crate) fn row<'a>(&self, state: &'a State) -> Option<&'a Arc<TaskRow>> {
        state.task(TaskKey { cluster: ClusterId(self.cluster), id: u128::from_be_bytes(*self.task.first_chunk()?) })
    }

    fn due(&self, state: &State, scope: &Scope, now: Millis) -> Option<Step> {
        let settings = self.status.is_empty().then(|| self.settings())?;
        if self.task.is_empty() {
            let needs = Needs { memory_mib: RESERVED_MIB.into(), interfaces: 1, ..Needs::default() };
            let is_late = now >= self.started_at + settings.minutes_in_ms("queuedTimeoutInMinutes");
            return if is_late { Some(Step::TimeOut) } else { host(state, scope, &settings, &needs).map(Step::Start) };
        }
        match self.row(state).filter(|task| !task.is_stopped()) {
            Some(task) => {
                (now >= task.times.created_at + settings.minutes_in_ms("timeoutInMinutes")).then_some(Step::TimeOut)
            }
            None => Some(Step::NoteEnd),
        }
    }

    /// The phase of a build that is in progress.
    pub(crate) fn current_phase(&self, state: &State) -> &'static str {
        match self.row(state) {
            _ if self.task.is_empty() => "QUEUED",
            Some(task) if task.times.started_at.is_none() => "PROVISIONING",
            _ => "BUILD",
        }
    }

    /// Notes an end that the runner hasn't reported. The phase is stored, because the build outlasts its task's row.
    fn fail(&mut self, state: &State, problem: String) {
        (self.failed_phases, self.problem) = (vec![self.current_phase(state).to_owned()], problem);
    }

    fn note_end(&mut self, state: &State) {
        let task = self.row(state);
        let container = task.and_then(|task| task.containers.first());
        let code = container.and_then(|container| container.exit_code);
        match code.and_then(Report::of) {
            Some(Report { failed, is_cut_short }) => {
                (self.failed_phases, self.is_cut_short) =
                    (failed.into_iter().map(str::to_owned).collect(), is_cut_short);
            }
            None => {
                let reason = container
                    .and_then(|container| container.reason.as_deref())
                    .or(task.map(|task| task.stopped_reason()));
                let code = code.map(|code| format!(" (exit code {code})")).unwrap_or_default();
                self.fail(state, format!("The build's task has stopped: {:.1000}{code}", reason.unwrap_or_default()));
            }
        }
        (if code == Some(0) { "SUCCEEDED" } else { "FAILED" }).clone_into(&mut self.status);
    }
}

impl Timed for Build {
    fn next(&self, name: &str, query: &Query<'_>) -> Next {
        match self.due(query.state, query.scope, query.now) {
            Some(_) => Next::Write(Call { operation: STEP.to_owned(), request: name.into() }),
            None if self.status.is_empty() => Next::At(query.now + POLL_MS),
            None => Next::Idle,
        }
    }
}

pub(crate) fn take(apply: &mut Apply<'_>, request: &[u8]) -> Answer {
    let id = &*String::from_utf8_lossy(request);
    let Some(mut build) = apply.state.document::<Build>(apply.scope, id) else { return Ok(Outcome::Done) };
    match build.due(apply.state, apply.scope, apply.now) {
        None => {}
        Some(Step::TimeOut) => abort(apply, id, &mut build, "TIMED_OUT", "The build has timed out."),
        Some(Step::Start(host)) => {
            match apply.start_managed(build.settings().task(apply.state, apply.scope, host, build.started_at)) {
                Ok(task) => {
                    (build.cluster, build.task) = (task.key.cluster.0, task.key.id.to_be_bytes().into());
                    apply.put_document(apply.scope, id, &build);
                }
                Err(Fail::Refused(error)) => abort(apply, id, &mut build, "FAULT", &error.message),
                Err(halt) => return Err(halt),
            }
        }
        Some(Step::NoteEnd) => {
            build.note_end(apply.state);
            build.ended_at = apply.now;
            store(apply, id, &build);
        }
    }
    Ok(Outcome::Done)
}

/// Ends a build that is in progress, and stops its task.
pub(crate) fn abort(apply: &mut Apply<'_>, id: &str, build: &mut Build, status: &str, reason: &str) {
    if !build.status.is_empty() {
        return;
    }
    if let Some(task) = build.row(apply.state).map(|task| task.key) {
        // This fails only for a task that the state contradicts, and every replica then leaves the task alone.
        drop(apply.stop_managed(task, reason));
    }
    build.fail(apply.state, reason.to_owned());
    (build.status, build.ended_at) = (status.to_owned(), apply.now);
    store(apply, id, build);
}

/// Stores a build that has a new status, and tells EventBridge.
pub(crate) fn store(apply: &mut Apply<'_>, id: &str, build: &Build) {
    apply.put_document(apply.scope, id, build);
    let shown = build.described(apply.state, apply.scope);
    let more = json!({ "build-complete": shown["buildComplete"], "build-number": build.number });
    let detail = json!({
        "additional-information": more, "build-id": shown["arn"], "build-status": shown["buildStatus"], "current-phase": shown["currentPhase"],
        "project-name": build.project, "version": "1",
    });
    let event = json!({ "Source": "aws.codebuild", "DetailType": "CodeBuild Build State Change", "Resource": shown["arn"], "Detail": detail });
    drydock_kit::announce(apply, &event, &build.lineage);
}
