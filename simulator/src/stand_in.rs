//! Stands in for the task engine where a world has so many tasks that their engines would need more room than the control plane:
//! takes manifests, reports each task as an engine would whose containers start and stop without trouble, and answers for its
//! instance in every session. A task costs it some 100 bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_engine::{Effect, Input, manifest_digest, timestamp};
use drydock_model::arn::short_name;
use drydock_model::status::{ContainerStatus, DesiredStatus, TaskStatus};
use drydock_proto::agent::{AssignedTask, ContainerReport, Report};
use drydock_proto::ecs::TaskDefinition;

/// Milliseconds since 1970, by the machine's clock.
type Millis = u64;

/// From a task's arrival until it runs.
const START_MS: Millis = 50;
/// From when it is told to stop until it has stopped.
const STOP_MS: Millis = 20;
/// A report that isn't acknowledged is sent again after this.
const RESEND_MS: Millis = 5_000;
/// Reports in one message.
const REPORTS_MAX: usize = 100;

/// The tasks of one instance.
#[derive(Debug, Default)]
pub(crate) struct StandIn {
    sequence: u64,
    in_session: bool,
    /// What the tasks' ARNs begin with.
    prefix: String,
    definitions: BTreeMap<String, Arc<TaskDefinition>>,
    tasks: BTreeMap<u128, Task>,
    /// When each is to be looked at.
    due: BTreeSet<(Millis, u128)>,
}

#[derive(Debug)]
struct Task {
    definition: Arc<TaskDefinition>,
    desired: DesiredStatus,
    /// As it was last reported.
    status: TaskStatus,
    acknowledged: bool,
    /// Of the last report; 0 before the first.
    sequence: u64,
    /// When it arrived, or was told to stop.
    since: Millis,
    look_at: Option<Millis>,
}

impl Task {
    /// How far it is by now, and when it gets further.
    fn progress(&self, now: Millis) -> (TaskStatus, Option<Millis>) {
        let (before, after, takes) = match self.desired {
            DesiredStatus::Running => (TaskStatus::Activating, TaskStatus::Running, START_MS),
            DesiredStatus::Stopped => (TaskStatus::Stopping, TaskStatus::Stopped, STOP_MS),
        };
        let at = self.since + takes;
        if at <= now { (after, None) } else { (before, Some(at)) }
    }
}

impl StandIn {
    pub(crate) fn manifest(&self) -> (u64, [u8; 4]) {
        let tasks = self.tasks.iter().map(|(id, task)| (self.arn(*id), task.desired));
        (self.sequence, manifest_digest(tasks))
    }

    pub(crate) const fn manifest_sequence(&self) -> u64 {
        self.sequence
    }

    pub(crate) fn next_deadline(&self) -> Option<Millis> {
        self.due.first().map(|(at, _)| *at).filter(|_| self.in_session)
    }

    pub(crate) fn step(&mut self, input: Input, now: Millis) -> Vec<Effect> {
        let mut out = Vec::new();
        match input {
            Input::SessionOpened => {
                self.in_session = true;
                let open: Vec<u128> =
                    self.tasks.iter().filter(|(_, task)| !task.acknowledged).map(|(id, _)| *id).collect();
                open.into_iter().for_each(|id| self.look(id, Some(now)));
            }
            Input::SessionClosed => self.in_session = false,
            Input::Manifest(manifest) => {
                let named: BTreeSet<u128> = manifest.tasks.iter().map(|task| id_of(&task.task_arn)).collect();
                let lacking: Vec<u128> = self.tasks.keys().filter(|id| !named.contains(id)).copied().collect();
                lacking.into_iter().for_each(|id| self.drop_task(id));
                self.take(manifest.task_definitions, manifest.tasks, now);
                self.sequence = manifest.sequence;
                out.push(Effect::Ack { sequence: self.sequence });
            }
            Input::Delta(delta) if delta.from == self.sequence => {
                delta.removed_task_arns.iter().for_each(|arn| self.drop_task(id_of(arn)));
                self.take(delta.task_definitions, delta.upserts, now);
                self.sequence = delta.to;
                out.push(Effect::Ack { sequence: self.sequence });
            }
            Input::Delta(_) => out.push(Effect::RequestManifest { have_sequence: self.sequence }),
            Input::ReportAck(ack) => {
                for one in ack.reports {
                    let id = id_of(&one.task_arn);
                    let Some(task) = self.tasks.get_mut(&id).filter(|task| task.sequence == one.sequence) else {
                        continue;
                    };
                    task.acknowledged = true;
                    let (status, further) = task.progress(now);
                    // It may have got further while the acknowledgement was on its way.
                    let at = if status == task.status { further } else { Some(now) };
                    self.look(id, at);
                }
            }
            _ => {}
        }
        if self.in_session {
            self.report(now, &mut out);
        }
        out
    }

    fn arn(&self, id: u128) -> String {
        format!("{}{id:032x}", self.prefix)
    }

    fn take(&mut self, definitions: Vec<TaskDefinition>, upserts: Vec<AssignedTask>, now: Millis) {
        for definition in definitions {
            // Every delta repeats its tasks' definitions. Like the engine, the tasks share one copy.
            self.definitions.entry(definition.task_definition_arn().to_owned()).or_insert_with(|| Arc::new(definition));
        }
        for assigned in upserts {
            let id = id_of(&assigned.task_arn);
            let desired = assigned.desired_status.parse().unwrap_or(DesiredStatus::Running);
            if let Some(task) = self.tasks.get_mut(&id) {
                if task.desired == desired {
                    continue;
                }
                (task.desired, task.since) = (desired, now);
            } else {
                let cut = assigned.task_arn.len() - short_name(&assigned.task_arn).len();
                assigned.task_arn[..cut].clone_into(&mut self.prefix);
                let definition = self.definitions.get(&assigned.task_definition_arn).cloned().unwrap_or_default();
                let status = TaskStatus::Pending;
                let (acknowledged, sequence, since, look_at) = (false, 0, now, None);
                self.tasks.insert(id, Task { definition, desired, status, acknowledged, sequence, since, look_at });
            }
            self.look(id, Some(now));
        }
    }

    fn drop_task(&mut self, id: u128) {
        self.look(id, None);
        self.tasks.remove(&id);
    }

    /// Sets when a task is looked at again.
    fn look(&mut self, id: u128, at: Option<Millis>) {
        let Some(task) = self.tasks.get_mut(&id) else { return };
        if let Some(at) = task.look_at {
            self.due.remove(&(at, id));
        }
        task.look_at = at;
        self.due.extend(at.map(|at| (at, id)));
    }

    /// Reports those that are due.
    fn report(&mut self, now: Millis, out: &mut Vec<Effect>) {
        let due: Vec<u128> = self.due.iter().take_while(|(at, _)| *at <= now).map(|(_, id)| *id).collect();
        let mut reports = Vec::with_capacity(due.len());
        for id in due {
            let task_arn = self.arn(id);
            let Some(task) = self.tasks.get_mut(&id) else { continue };
            let (status, further) = task.progress(now);
            if status != task.status || task.sequence == 0 {
                task.status = status;
                task.sequence = now.max(task.sequence + 1);
                task.acknowledged = false;
            }
            let again = now + RESEND_MS;
            let at = if task.acknowledged { further } else { Some(further.map_or(again, |at| at.min(again))) };
            reports.push(report_of(task_arn, id, task));
            self.look(id, at);
        }
        out.extend(reports.chunks(REPORTS_MAX).map(|part| Effect::Report(part.to_vec())));
    }
}

fn id_of(arn: &str) -> u128 {
    u128::from_str_radix(short_name(arn), 16).unwrap_or_default()
}

/// As the engine reports a task whose containers are as far as it is.
fn report_of(task_arn: String, id: u128, task: &Task) -> Report {
    let (container, created) = match task.status {
        TaskStatus::Running => (ContainerStatus::Running, true),
        TaskStatus::Stopped => (ContainerStatus::Stopped, true),
        TaskStatus::Stopping => (ContainerStatus::Running, true),
        _ => (ContainerStatus::Pending, false),
    };
    let at = |holds: bool, at: Millis| holds.then(|| timestamp(at));
    let containers = task.definition.container_definitions.iter().map(|definition| ContainerReport {
        name: definition.name().to_owned(),
        last_status: container.as_str().to_owned(),
        exit_code: (container == ContainerStatus::Stopped).then_some(0),
        runtime_id: if created { format!("{:032x}", !id) } else { String::new() },
        image_digest: definition.image().split_once('@').map(|(_, digest)| digest.to_owned()).unwrap_or_default(),
        ..ContainerReport::default()
    });
    Report {
        containers: containers.collect(),
        task_arn,
        sequence: task.sequence,
        last_status: task.status.as_str().to_owned(),
        pull_started_at: at(task.desired == DesiredStatus::Running, task.since),
        pull_stopped_at: at(task.status == TaskStatus::Running, task.since + START_MS / 2),
        started_at: at(task.status == TaskStatus::Running, task.since + START_MS),
        stopping_at: at(task.desired == DesiredStatus::Stopped, task.since),
        stopped_at: at(task.status == TaskStatus::Stopped, task.since + STOP_MS),
        ..Report::default()
    }
}

#[cfg(test)]
mod tests {
    use drydock_engine::{Effect, Input};
    use drydock_proto::agent::{AssignedTask, Delta, ReportAck, TaskSequence};

    use super::{START_MS, StandIn};

    /// The statuses that a step reports, with their sequences.
    fn reported(effects: Vec<Effect>) -> Vec<(String, u64)> {
        let reports = effects.into_iter().filter_map(|effect| match effect {
            Effect::Report(reports) => Some(reports),
            _ => None,
        });
        reports.flatten().map(|report| (report.last_status, report.sequence)).collect()
    }

    #[test]
    fn a_task_that_started_before_its_last_report_is_acknowledged_is_reported_running() {
        let task_arn = format!("arn:aws:ecs:us-east-1:000000000000:task/default/{:032x}", 7);
        let task = AssignedTask { task_arn: task_arn.clone(), ..AssignedTask::default() };
        let mut agent = StandIn::default();
        agent.step(Input::SessionOpened, 1_000);
        let first = reported(agent.step(Input::Delta(Delta { to: 1, upserts: vec![task], ..Delta::default() }), 1_000));
        assert_eq!(first, [("ACTIVATING".to_owned(), 1_000)]);
        let ack = ReportAck { reports: vec![TaskSequence { task_arn, sequence: 1_000, news_from: 0 }] };
        let then = reported(agent.step(Input::ReportAck(ack), 1_000 + START_MS));
        assert_eq!(then, [("RUNNING".to_owned(), 1_000 + START_MS)]);
    }
}
