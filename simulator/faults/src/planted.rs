//! How planted bugs change what a replica applies, what its snapshots hold, and what deciders see and say. A state can only be
//! changed by entries: where no entry would do, it is written out, changed in that form, and read again.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_kit::managed::Workload;
use drydock_kit::{Document as _, Registry};
use drydock_model::arn::Scope;
use drydock_model::status::{HealthStatus, TaskStatus};
use drydock_proto::Operation;
use drydock_proto::ecs::{self, SchedulingStrategy};
use drydock_proto::elasticloadbalancingv2::Rule;
use drydock_proto::state::chunk::Chunk as Part;
use drydock_proto::state::{Chunk, InstanceRow as InstanceInFile, Rows, TaskKey as KeyInFile};
use drydock_simulator::Bug;
use drydock_simulator::tampering::{ReplicaTampering, Tampering};
use drydock_state::command::{Call, ReportTimes, SCHEMA, TaskReport};
use drydock_state::plan::StopTask;
use drydock_state::{Change, Command, Envelope, ImportError, InstanceKey, State, TaskKey};
use prost::Message as _;

/// Entries from one that is left out to the next.
const SKIPPED_EVERY: u64 = 50;

/// The documents that are rules of load balancers.
const RULE: &str = "elasticloadbalancing:listener-rule";

/// A bug in every controller.
pub(crate) struct Planted(pub(crate) Bug);

impl Tampering for Planted {
    fn replica(&self) -> Box<dyn ReplicaTampering> {
        Box::new(Replica { bug: self.0, before: Arc::default(), first: BTreeMap::new() })
    }

    fn request(&self, command: &mut Command) {
        if let Command::Call(call) = command {
            request(self.0, call);
        }
        if let Some(other) = crate::queues::planted(self.0, command) {
            *command = other;
        }
    }

    fn decision(&self, state: &State, command: &mut Command) {
        decided(self.0, state, command);
    }

    fn view(&self, state: &State, entry: (u64, u64), scope: &Scope) -> State {
        all_healthy(state, entry, scope)
    }
}

/// A replica with a bug.
struct Replica {
    bug: Bug,
    /// The state before the last entry.
    before: Arc<State>,
    /// The first status that was reported of each task.
    first: BTreeMap<TaskKey, TaskStatus>,
}

impl ReplicaTampering for Replica {
    fn before(&mut self, state: &Arc<State>, envelope: &mut Envelope) {
        self.before = Arc::clone(state);
        if let (Bug::OrderLeaks, Command::Plan(plan)) = (self.bug, &mut envelope.command) {
            plan.changes.reverse();
        }
    }

    fn after(&mut self, state: &State, index: u64, command: &Command) -> Option<Arc<State>> {
        match (self.bug, command) {
            (Bug::EntrySkipped, _) => index.is_multiple_of(SKIPPED_EVERY).then(|| Arc::clone(&self.before)),
            (Bug::RoomGivenBackTwice, Command::ReportStatuses(reports)) => {
                let ended = reports.iter().filter_map(|report| state.task(report.task)).find(|row| {
                    row.is_stopped() && self.before.task(row.key).is_some_and(|before| !before.is_stopped())
                })?;
                let cpu = ended.launch.needs.cpu;
                edited_instance(state, ended.instance_key()?, |row| {
                    if let Some(remaining) = &mut row.remaining {
                        remaining.cpu += cpu;
                    }
                })
            }
            (Bug::StatusBack, Command::ReportStatuses(reports)) => {
                let runs = |report: &&TaskReport| self.before.task(report.task).is_some_and(|row| row.is_running());
                let late = reports.iter().filter(runs).find_map(|report| self.first.remove_entry(&report.task));
                for report in reports.iter().filter(|report| report.last_status < TaskStatus::Running) {
                    self.first.entry(report.task).or_insert(report.last_status);
                }
                let (key, status) = late?;
                let change = |rows: &mut Rows| {
                    for row in rows.tasks.iter_mut().filter(|row| row.key == Some(key_in_file(key))) {
                        row.last_status = status.code();
                    }
                };
                edited(state, change).map(Arc::new)
            }
            (Bug::DeadlineForgotten, Command::InstanceDisconnected(key)) => {
                edited_instance(state, *key, |row| row.lost_at = None)
            }
            (Bug::ManifestBack, Command::InstanceDisconnected(key)) => {
                edited_instance(state, *key, |row| row.changed_at /= 2)
            }
            (Bug::RoomShrinks, Command::InstanceConnected(key)) => edited_instance(state, *key, |row| {
                [&mut row.registered, &mut row.remaining].into_iter().flatten().for_each(|room| room.cpu = 0);
            }),
            (Bug::DaemonTwice, Command::ReportStatuses(reports)) => {
                let crowded = reports.iter().filter_map(|report| state.task(report.task)).find_map(|row| {
                    let others = state.live_tasks_on(row.instance_key()?);
                    (others.filter(|other| other.service == row.service).count() > 1).then_some(row.service?.service)
                })?;
                let name = state.service(crowded)?.name.to_string();
                let change = |rows: &mut Rows| {
                    let row = rows.services.iter_mut().find(|row| row.name == name);
                    if let Some(document) = row.and_then(|row| row.document.as_mut()) {
                        document.scheduling_strategy = Some(SchedulingStrategy::Daemon.into());
                    }
                };
                edited(state, change).map(Arc::new)
            }
            (Bug::WeightsKept, Command::Plan(plan)) if plan.changes.iter().any(shifts_traffic) => {
                let change = |rows: &mut Rows| {
                    for row in rows.documents.iter_mut().filter(|row| row.kind == RULE) {
                        let Ok(mut rule) = Rule::decode(row.body.as_slice()) else { continue };
                        let forwards = rule.actions.iter_mut().filter_map(|action| action.forward_config.as_mut());
                        forwards.flat_map(|forward| &mut forward.target_groups).for_each(|one| one.weight = Some(100));
                        row.body = rule.encode_to_vec();
                    }
                };
                edited(state, change).map(Arc::new)
            }
            (Bug::ServerNotAwaited, Command::ForDocument(call)) if call.kind == Workload::KIND => {
                edited(state, forget_stopping_servers).map(Arc::new)
            }
            (Bug::DaemonStartedTwice, Command::ForDocument(_)) => {
                with_doubled_daemon(&self.before, state).map(Arc::new)
            }
            (Bug::WaitsLeftBehind, Command::SetClock(to)) => {
                let later = to.saturating_sub(self.before.now());
                let change = |rows: &mut Rows| {
                    for deadline in rows.tasks.iter_mut().filter_map(|row| row.deadline.as_mut()) {
                        *deadline = deadline.saturating_sub(later);
                    }
                };
                edited(state, change).map(Arc::new)
            }
            _ => None,
        }
    }

    fn snapshot(&self, state: &State) -> Option<Arc<State>> {
        match self.bug {
            Bug::StaleSnapshot => Some(Arc::clone(&self.before)),
            Bug::TableMissing => edited(state, |rows| rows.tokens.clear()).map(Arc::new),
            _ => None,
        }
    }
}

/// The state in which a new daemon task belongs to the daemon of its neighbour.
fn with_doubled_daemon(before: &State, state: &State) -> Option<State> {
    let new_task = state.all_tasks().find(|task| task.daemon().is_some() && before.task(task.key).is_none())?;
    let mut neighbours = state.live_tasks_on(new_task.instance_key()?);
    let neighbour = neighbours.find(|task| task.daemon().is_some() && task.key != new_task.key)?;
    edited(state, |rows| {
        for row in rows.tasks.iter_mut().filter(|row| row.key == Some(key_in_file(new_task.key))) {
            row.group = neighbour.group.to_string();
        }
    })
}

/// Changes a client's request as if the leader ignored one of its fields.
fn request(bug: Bug, call: &mut Call) {
    match bug {
        Bug::IdleInstancesKept => edit_request(call, |request: &mut ecs::CreateCapacityProviderRequest| {
            if let Some(provider) = &mut request.managed_instances_provider {
                provider.infrastructure_optimization.get_or_insert_default().scale_in_after = Some(-1);
            }
        }),
        Bug::DaemonsNotAwaited => {
            edit_request(call, |request: &mut ecs::CreateDaemonRequest| request.critical = Some(false))
        }
        Bug::AllVolumesKept | Bug::NoVolumeKept => edit_request(call, |request: &mut ecs::RunTaskRequest| {
            for volume in request.volume_configurations.iter_mut().flat_map(|volume| &mut volume.managed_ebs_volume) {
                volume.termination_policy.get_or_insert_default().delete_on_termination =
                    Some(bug == Bug::NoVolumeKept);
            }
        }),
        _ => {}
    }
}

fn edit_request<R: Operation + Default>(call: &mut Call, change: impl FnOnce(&mut R)) {
    if call.operation == R::PATH
        && let Ok(mut request) = R::decode(call.request.as_slice())
    {
        change(&mut request);
        call.request = request.encode_to_vec();
    }
}

fn forget_stopping_servers(rows: &mut Rows) {
    for row in rows.documents.iter_mut().filter(|row| row.kind == Workload::KIND) {
        let Ok(mut workload) = Workload::decode(row.body.as_slice()) else { continue };
        workload.server_run.take_if(|run| run.is_dismissed);
        row.body = workload.encode_to_vec();
    }
}

/// Whether a deployment's share of the traffic changes.
fn shifts_traffic(change: &Change) -> bool {
    matches!(change, Change::SetDeployment(set) if set.production_traffic.is_some())
}

const fn key_in_file(key: TaskKey) -> KeyInFile {
    let (id_high, id_low) = halves(key.id);
    KeyInFile { cluster: key.cluster.0, id_high, id_low }
}

#[allow(clippy::cast_possible_truncation, reason = "each half is what is wanted")]
const fn halves(id: u128) -> (u64, u64) {
    ((id >> 64) as u64, id as u64)
}

fn edited_instance(state: &State, key: InstanceKey, change: impl Fn(&mut InstanceInFile)) -> Option<Arc<State>> {
    let token = state.instance(key)?.info.token.to_string();
    edited(state, |rows| rows.instances.iter_mut().filter(|row| row.token == token).for_each(&change)).map(Arc::new)
}

/// The state with other rows.
fn edited(state: &State, change: impl Fn(&mut Rows)) -> Option<State> {
    let chunks: Result<Vec<Chunk>, _> = state.export().map(|bytes| Chunk::decode(bytes.as_slice())).collect();
    let mut chunks = chunks.ok()?;
    for chunk in &mut chunks {
        if let Some(Part::Rows(rows)) = &mut chunk.chunk {
            change(rows);
        }
    }
    let import = |chunks: &[Chunk]| {
        State::import(chunks.iter().map(Chunk::encode_to_vec))
            .map(|imported| imported.with_services(Registry::of(state)))
    };
    match import(&chunks) {
        // The trailer is that of the old rows; what the new ones' would be, the refusal says.
        Err(ImportError::Digest { rows, found, .. }) => {
            if let Some(Part::Trailer(trailer)) = chunks.last_mut().and_then(|chunk| chunk.chunk.as_mut()) {
                (trailer.rows, trailer.digest) = (rows, found);
            }
            import(&chunks).ok()
        }
        other => other.ok(),
    }
}

/// The state in which all tasks that run are healthy.
fn all_healthy(state: &State, (index, term): (u64, u64), scope: &Scope) -> State {
    let runs = state.all_tasks().filter(|row| row.is_running() && row.health != HealthStatus::Healthy);
    let report = |task: TaskKey, instance: u128, sequence: u64| TaskReport {
        task,
        instance,
        sequence: sequence + 1,
        last_status: TaskStatus::Running,
        health: HealthStatus::Healthy,
        stop_code: None,
        stopped_reason: String::new(),
        times: ReportTimes::default(),
        containers: Vec::new(),
        attachments: Vec::new(),
        targets: Vec::new(),
    };
    let reports = runs.filter_map(|row| Some(report(row.key, row.instance?, row.report_sequence))).collect();
    let envelope = Envelope {
        epoch: term,
        now_ms: 0,
        seed: 0,
        schema: SCHEMA,
        scope: scope.clone(),
        caller: String::new(),
        command: Command::ReportStatuses(reports),
    };
    let mut view = state.clone();
    match view.apply(index + 1, term, &envelope) {
        Ok(_) => view,
        Err(_) => state.clone(),
    }
}

/// Below `end` (or 0), and another one in each process and at each call.
#[allow(clippy::disallowed_types, reason = "what is banned is planted")]
fn by_chance(end: usize) -> usize {
    let drawn = std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), 0);
    usize::try_from(drawn).unwrap_or_default().checked_rem(end).unwrap_or_default()
}

/// What deciders said, with their bug.
fn decided(bug: Bug, state: &State, command: &mut Command) {
    let Command::Plan(plan) = command else { return };
    match bug {
        Bug::MinimumIgnored => {
            let mut stops = plan.changes.iter().rev().filter_map(|change| match change {
                Change::StopTask(stop) => Some((stop.clone(), state.task(stop.task)?.service?.service)),
                _ => None,
            });
            let Some((stop, service)) = stops.next() else { return };
            let others = state.live_tasks_of(service).filter(|row| row.is_running());
            let others = others.map(|row| Change::StopTask(StopTask { task: row.key, ..stop.clone() }));
            plan.changes.extend(others);
        }
        Bug::MaximumIgnored => {
            let starts = plan.changes.iter().filter(|change| matches!(change, Change::CreateTask(_))).cloned();
            let starts: Vec<Change> = starts.collect();
            for _ in 0..3 {
                plan.changes.extend(starts.iter().cloned());
            }
        }
        Bug::OrderByChance => {
            let first = by_chance(plan.changes.len());
            plan.changes.rotate_left(first);
        }
        _ => {}
    }
}
