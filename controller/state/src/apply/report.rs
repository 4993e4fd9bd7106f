//! ReportStatuses: what agents said of their tasks. A status only moves forward, and a late report changes nothing.

use std::sync::Arc;

use drydock_model::status::{DesiredStatus, StopCode, TaskStatus};

use super::lifecycle::Why;
use super::{Answer, Apply};
use crate::balancing;
use crate::command::{ContainerReport, ReportTimes, SCHEMA_ACCOUNTS, SCHEMA_CORRECTED, SCHEMA_KEPT_DATA, TaskReport};
use crate::key::{InstanceKey, Key, Millis};
use crate::outcome::{Halt, Outcome};
use crate::row::{ContainerRow, RevisionRow, TaskRow, TaskTimes, is_pinned};
use crate::texts::Texts;

/// What ECS says of a task whose essential container has exited, with whatever code.
const ESSENTIAL_EXITED: &str = "Essential container in task exited";
/// What ECS says of a task that never got to RUNNING.
const FAILED_TO_START: &str = "Task failed to start";

impl Apply<'_> {
    /// Reports of tasks that aren't there, or have ended, need not come again. One that isn't above the last that was taken came
    /// twice, or its agent forgot what it had sent: it is told from which sequence on it would be news.
    pub(super) fn report_statuses(&mut self, reports: &[TaskReport]) -> Answer {
        let mut answers = Vec::with_capacity(reports.len());
        self.events.reserve(reports.len());
        for report in reports {
            // An agent's tasks may be of other clusters than its instance.
            let instance = InstanceKey { cluster: report.task.cluster, id: report.instance };
            let row = self.state.task_on(instance, report.task.id).filter(|row| is_of_its_own(row, report)).cloned();
            let old = row.as_ref().filter(|row| report.sequence <= row.report_sequence);
            answers.push(old.map_or(0, |row| row.report_sequence.saturating_add(1)));
            if let (Some(row), None) = (&row, old) {
                self.fold(row, report)?;
            }
        }
        Ok(Outcome::Reported(answers))
    }

    fn fold(&mut self, old: &TaskRow, report: &TaskReport) -> Result<(), Halt> {
        let mut row = old.clone();
        row.report_sequence = report.sequence;
        self.fold_containers(&mut row, &report.containers)?;
        self.pin_images(&row, &report.containers);
        self.begin_log_streams(old, &row);
        self.fold_targets(&mut row, &report.targets)?;
        if !report.attachments.is_empty() && *row.attachments != *report.attachments {
            row.attachments = match self.schema >= SCHEMA_ACCOUNTS {
                true => report.attachments.iter().map(|told| told.after(&old.attachments)).collect(),
                false => report.attachments.as_slice().into(),
            };
        }
        self.resolve_address_conflict(&mut row, report)?;
        if row.health != report.health {
            row.health = report.health;
            row.health_since = Some(self.now);
        }
        fold_times(&mut row.times, &report.times, self.now);
        let why = why(&row, report);
        if report.last_status == TaskStatus::Stopped {
            let at = report.times.stopped_at.map(|at| at.clamp(row.times.created_at, self.now));
            return self.end_task(&row, &why, at).map(|_| ());
        }
        let status = self.shown_status(&row, report.last_status);
        if row.last_status.may_become(status) {
            row.last_status = status;
            row.times.status_since = self.now;
            if report.last_status == TaskStatus::Running {
                row.times.started_at = row.times.started_at.or(Some(self.now));
            }
            if row.desired_status == DesiredStatus::Running && report.last_status >= TaskStatus::Running {
                row.deadline = None;
            }
        }
        if row.last_status > TaskStatus::Running && row.desired_status == DesiredStatus::Running {
            // The agent stops it by itself: an essential container exited, or a start failed.
            self.begin_stop(&mut row, &why, self.now);
            self.touch_manifest(&row)?;
        }
        self.note_registration(old, &row);
        let sequence = std::mem::replace(&mut row.report_sequence, old.report_sequence);
        // Most reports change the status, which spares them the comparison of all fields.
        let is_silent = row.last_status == old.last_status && row == *old;
        row.report_sequence = sequence;
        if is_silent {
            self.state.put_task(row);
        } else {
            self.put_changed_task(row)?;
        }
        Ok(())
    }

    /// Agents of all releases report ACTIVATING while they start containers. On AWS, only a task that joins a target group or a
    /// registry has that status, and clients expect the others to go from PENDING to RUNNING.
    fn shown_status(&self, row: &TaskRow, reported: TaskStatus) -> TaskStatus {
        if reported != TaskStatus::Activating || self.schema < SCHEMA_KEPT_DATA {
            return reported;
        }
        let is_plain = self.state.registry_of(row).is_none() && balancing::groups_of(self.state, row).is_empty();
        if is_plain { TaskStatus::Pending } else { reported }
    }

    /// Version consistency (rule 2.3): the first digest that a task of a revision reports of a container's image
    /// is what the revision's later tasks get. Task sets are deployed by somebody else, who names what they run.
    fn pin_images(&mut self, row: &TaskRow, reports: &[ContainerReport]) {
        let found = |name: &str| {
            let report = reports.iter().find(|report| report.name == name)?;
            (!report.image_digest.is_empty()).then(|| report.image_digest.clone())
        };
        let Some(owner) = row.service else { return };
        let Some(revision) = self.state.revision(owner.service.revision(owner.revision)) else { return };
        let Some(definition) = self.state.definition(&row.definition) else { return };
        if self.state.service(owner.service).is_none_or(|service| service.has_task_sets()) {
            return;
        }
        let containers = definition.document.container_definitions.iter().filter(|container| is_pinned(container));
        let open = containers.filter(|container| !revision.image_digests.contains_key(container.name()));
        let new: Vec<(String, String)> =
            open.filter_map(|container| Some((container.name().to_owned(), found(container.name())?))).collect();
        if !new.is_empty() {
            let image_digests = (*revision.image_digests).clone().into_iter().chain(new).collect();
            let revision = RevisionRow { image_digests: Arc::new(image_digests), ..(**revision).clone() };
            self.state.put_revision(revision);
            self.mark(Key::Service(owner.service));
        }
    }

    pub(super) fn fold_containers(&mut self, row: &mut TaskRow, reports: &[ContainerReport]) -> Result<(), Halt> {
        if reports.is_empty() {
            return Ok(());
        }
        let definition = self.state.definition(&row.definition).cloned();
        let definition = definition.ok_or_else(|| self.contradiction("a task of no task definition"))?;
        let containers = definition.document.container_definitions.iter().enumerate().map(|(at, container)| {
            let name = container.name.as_deref().unwrap_or_default();
            let known = row.containers.get(at);
            match reports.iter().find(|report| report.name == name) {
                Some(report) => {
                    let restarted = known.is_some_and(|known| report.restart_count > known.restart_count);
                    let known = known.cloned().map(|known| ContainerRow {
                        // It runs anew: why it ended before is over.
                        reason: known.reason.filter(|_| !restarted || self.schema < SCHEMA_CORRECTED),
                        ..known
                    });
                    folded(known.as_ref(), report, &mut self.texts)
                }
                None => known.cloned().unwrap_or_else(ContainerRow::pending),
            }
        });
        let containers: Vec<ContainerRow> = containers.collect();
        if *row.containers != *containers {
            row.containers = containers.into();
        }
        Ok(())
    }
}

/// Whether it comes from where the task is, and the task hasn't ended.
fn is_of_its_own(row: &TaskRow, report: &TaskReport) -> bool {
    row.instance == Some(report.instance) && !row.is_stopped()
}

/// The reason that the agent gave; where it stops a task by itself and gives none, ECS's for that case.
fn why<'a>(row: &TaskRow, report: &'a TaskReport) -> Why<'a> {
    let given = Why { code: report.stop_code, reason: &report.stopped_reason, cause: None };
    if row.stop_code.is_some() || report.stop_code.is_some() || row.desired_status == DesiredStatus::Stopped {
        return given;
    }
    let ran = row.last_status >= TaskStatus::Running || row.times.started_at.is_some();
    let (code, reason) = if ran {
        (StopCode::EssentialContainerExited, ESSENTIAL_EXITED)
    } else {
        (StopCode::TaskFailedToStart, FAILED_TO_START)
    };
    Why { code: Some(code), reason: if given.reason.is_empty() { reason } else { given.reason }, cause: None }
}

/// Times of the agent's clock, kept between the task's creation and the log's time. The first of each stays, but
/// for the end of pulling, which is the last.
fn fold_times(times: &mut TaskTimes, report: &ReportTimes, now: Millis) {
    let created = times.created_at;
    let set = |time: &mut Option<Millis>, given: Option<Millis>| {
        if let Some(at) = given.filter(|_| time.is_none()) {
            *time = Some(at.clamp(created, now));
        }
    };
    set(&mut times.pull_started_at, report.pull_started_at);
    // The end of the last pull: containers that wait for others are pulled later.
    let pulled = report.pull_stopped_at.map(|at| at.clamp(created, now));
    times.pull_stopped_at = times.pull_stopped_at.max(pulled);
    set(&mut times.started_at, report.started_at);
    set(&mut times.stopping_at, report.stopping_at);
    set(&mut times.execution_stopped_at, report.execution_stopped_at);
}

fn folded(known: Option<&ContainerRow>, report: &ContainerReport, texts: &mut Texts) -> ContainerRow {
    let said = |text: &str, known: Option<&Option<Box<str>>>| {
        if text.is_empty() { known.cloned().flatten() } else { Some(text.into()) }
    };
    ContainerRow {
        last_status: known.map_or(report.last_status, |known| known.last_status.max(report.last_status)),
        exit_code: report.exit_code.or(known.and_then(|known| known.exit_code)),
        reason: said(&report.reason, known.map(|known| &known.reason)),
        runtime_id: said(&report.runtime_id, known.map(|known| &known.runtime_id)),
        image_digest: match &*report.image_digest {
            "" => known.and_then(|known| known.image_digest.clone()),
            digest => Some(texts.share(digest)),
        },
        health: report.health,
        network_bindings: report.network_bindings.as_slice().into(),
        network_interfaces: report.network_interfaces.as_slice().into(),
        restart_count: report.restart_count.max(known.map_or(0, |known| known.restart_count)),
    }
}
