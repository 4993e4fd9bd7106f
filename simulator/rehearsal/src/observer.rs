//! Looks at every committed state: tells what is new in it, and counts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_model::status::{StopCause, StopCode, TaskStatus};
use drydock_simulator::{EPOCH_MS, Time};
use drydock_state::row::{DeploymentRow, InstanceRow, ServiceRow, TaskRow};
use drydock_state::{Key, State};

use super::counts::Counts;
use super::record::{DeploymentRecord, Kind, Line, Unsteady, ZoneSample};
use super::units::{Dollars, Span};
use super::{LINES_MAX, Record};

/// Times out of steady state with less than so many milliseconds between them are one.
const MOMENT_MS: u64 = 1_000;

/// Names of machines that have no power, whatever the control plane takes them for.
pub(crate) type Dark = BTreeSet<String>;

/// What was known of the last state.
#[derive(Debug, Default)]
pub(crate) struct Observer {
    /// Ids of service events that were told.
    told: BTreeSet<u128>,
    /// rolloutState and status of each deployment, by service and number.
    deployments: BTreeMap<(String, u64), (String, String)>,
    /// Why tasks stopped, in words: each reason is told once.
    ends: BTreeSet<String>,
    /// The state of the last look.
    last_state: Arc<State>,
    /// Since when each service isn't in steady state.
    unsteady: BTreeMap<String, Span>,
    pub(crate) lines: Vec<Line>,
    pub(crate) left_out: u64,
    pub(crate) ended: Vec<Unsteady>,
    pub(crate) records: BTreeMap<(String, u64), DeploymentRecord>,
}

impl Observer {
    /// Takes a state as what was before the beginning: nothing of it is told.
    pub(crate) fn begin(&mut self, state: &Arc<State>, counts: &Counts) {
        self.look(Span(0), 0, state, counts);
        self.lines.clear();
        self.left_out = 0;
        self.records.retain(|_, record| record.finished.is_none());
        self.ended.clear();
    }

    pub(crate) fn tell(&mut self, at: Span, kind: Kind, service: Option<&str>, text: impl Into<String>) {
        if self.lines.len() < LINES_MAX {
            self.lines.push(Line { at, kind, service: service.map(str::to_owned), text: text.into() });
        } else {
            self.left_out += 1;
        }
    }

    /// A state is new. `begun_ms`: when the rehearsal began, by the cluster's clock. Returns the services' events that are new.
    pub(crate) fn look(&mut self, at: Span, begun_ms: u64, state: &Arc<State>, counts: &Counts) -> Vec<Line> {
        self.instances(at, state);
        let mut events = Vec::new();
        for service in state.all_services() {
            self.events(at, state, service, &mut events);
            for row in state.deployments(service.key) {
                self.deployment(at, begun_ms, state, service, row);
            }
            self.steady(at, service, counts.is_steady(service));
        }
        events
    }

    /// Why tasks stopped, of those that changed.
    pub(crate) fn ends(&mut self, at: Span, state: &State, changed: &BTreeSet<Key>) {
        let tasks = changed.iter().filter_map(|key| if let Key::Task(key) = key { state.task(*key) } else { None });
        for task in tasks.filter(|task| task.last_status == TaskStatus::Stopped) {
            let Some(reason) = why(task) else { continue };
            let service = task.service.and_then(|owner| state.service(owner.service));
            let of_daemon = task.daemon().map(|name| format!(" of the daemon {name}"));
            let of = service.map(|row| format!(" of {}", row.name)).or(of_daemon).unwrap_or_default();
            let family = task.definition.daemon_family().unwrap_or(&task.definition.family);
            let text = format!("a task{of} ({family}:{}) has stopped: {reason}", task.definition.revision);
            if self.ends.insert(text.clone()) {
                self.tell(at, Kind::Task, service.map(|row| &*row.name), text);
            }
        }
    }

    fn events(&mut self, at: Span, state: &State, service: &ServiceRow, heard: &mut Vec<Line>) {
        let fresh: Vec<_> =
            state.service_events(service.key).rev().take_while(|row| !self.told.contains(&row.id)).collect();
        for row in fresh.into_iter().rev() {
            self.told.insert(row.id);
            let text = row.message.to_string();
            self.tell(at, Kind::Event, Some(&service.name), text.as_str());
            heard.push(Line { at, kind: Kind::Event, service: Some(service.name.to_string()), text });
        }
    }

    fn deployment(&mut self, at: Span, begun_ms: u64, state: &State, service: &ServiceRow, row: &DeploymentRow) {
        let key = (service.name.to_string(), ordinal(state, row));
        let now = (row.rollout_state.as_str().to_owned(), row.status.as_str().to_owned());
        let before = self.deployments.insert(key.clone(), now.clone());
        if before.as_ref() == Some(&now) {
            return;
        }
        let definition = state.revision(service.key.revision(row.target_revision));
        let definition = definition.map(|revision| revision.definition.to_string()).unwrap_or_default();
        let reason = row.status_reason.as_deref().unwrap_or(&row.rollout_state_reason).to_owned();
        let text = format!("deployment {} of {} ({definition}): {} ({}): {reason}", key.1, key.0, now.0, now.1);
        self.tell(at, Kind::Deployment, Some(&service.name), text);
        if row.is_final() && row.created_at < begun_ms && !self.records.contains_key(&key) {
            // It was over before the beginning, and is only told of as another takes its place.
            return;
        }
        let record = self.records.entry(key.clone()).or_insert_with(|| DeploymentRecord {
            service: key.0,
            number: key.1,
            task_definition: definition,
            created: Span(row.created_at.saturating_sub(begun_ms)),
            finished: None,
            rollout_state: String::new(),
            status: String::new(),
            reason: String::new(),
        });
        (record.rollout_state, record.status, record.reason) = (now.0, now.1, reason);
        if row.is_final() {
            record.finished.get_or_insert(at);
        }
    }

    fn instances(&mut self, at: Span, state: &Arc<State>) {
        let earlier = std::mem::replace(&mut self.last_state, Arc::clone(state));
        for row in state.changed_instance_rows(&earlier).filter_map(|key| state.instance(key)) {
            let status = status_of(row);
            let is_same =
                |old: &Arc<InstanceRow>| status_of(old) == status && old.agent_connected == row.agent_connected;
            if earlier.instance(row.key).is_some_and(is_same) {
                continue;
            }
            let agent = if row.agent_connected { "connected" } else { "not connected" };
            let text = format!("instance {}: {status}, its agent is {agent}", row.info.token);
            self.tell(at, Kind::Instance, None, text);
        }
    }

    fn steady(&mut self, at: Span, service: &ServiceRow, steady: bool) {
        let name = service.name.to_string();
        match (steady, self.unsteady.get(&name).copied()) {
            (true, Some(from)) => {
                self.unsteady.remove(&name);
                self.ended.push(Unsteady { service: name, from, until: Some(at) });
            }
            (false, None) => {
                // Between giving tasks up and looking at their service lies a moment: that is one time, not two.
                let just = |until: Span| at.0 < until.0 + MOMENT_MS;
                let earlier = self.ended.iter().rposition(|time| time.service == name && time.until.is_some_and(just));
                let from = earlier.map_or(at, |place| self.ended.remove(place).from);
                self.unsteady.insert(name, from);
            }
            (true, None) | (false, Some(_)) => {}
        }
    }

    /// What was seen, in a record.
    pub(crate) fn close(self, record: &mut Record) {
        let Self { unsteady, mut ended, mut lines, left_out, records, .. } = self;
        // A request is told when its answer came, after what it led to.
        lines.sort_by_key(|line| line.at);
        ended.extend(unsteady.into_iter().map(|(service, from)| Unsteady { service, from, until: None }));
        ended.sort_by(|a, b| (a.from, &a.service).cmp(&(b.from, &b.service)));
        let mut deployments: Vec<_> = records.into_values().collect();
        deployments.sort_by(|a, b| (a.created, &a.service, a.number).cmp(&(b.created, &b.service, b.number)));
        (record.lines, record.lines_left_out) = (lines, left_out);
        (record.unsteady, record.deployments) = (ended, deployments);
    }
}

fn status_of(instance: &InstanceRow) -> &'static str {
    if instance.is_registering() { "REGISTERING" } else { instance.status.as_str() }
}

/// Why a task has stopped, in ECS's words where they say it. None where its service scaled in, deployed or was deleted: the
/// timeline tells that already, and it goes for most tasks.
fn why(task: &TaskRow) -> Option<String> {
    let reason = || task.stopped_reason().to_owned();
    let code = task.stop_code?;
    if matches!(code, StopCode::TaskFailedToStart | StopCode::EssentialContainerExited) {
        let codes: Vec<String> =
            task.containers.iter().filter_map(|row| row.exit_code).map(|code| code.to_string()).collect();
        let codes = if codes.is_empty() { String::new() } else { format!(" (exit code {})", codes.join(", ")) };
        return Some(reason() + &codes);
    }
    match task.stop_cause {
        Some(StopCause::ScaledIn | StopCause::Deployment | StopCause::ServiceDeleted) => None,
        // ECS calls these a scaling activity, too.
        Some(StopCause::Drained) => Some("its instance is drained".to_owned()),
        Some(StopCause::Service) => Some("its service moves it, for a constraint or the balance of zones".to_owned()),
        // ECS names the instance: that would be a reason for each.
        Some(StopCause::InstanceDeregistered) => Some("its instance was deregistered".to_owned()),
        _ => Some(reason()),
    }
}

/// Which of its service's deployments one is: 1 is that of the service's creation. Rows outlive every rehearsal.
pub(crate) fn ordinal(state: &State, row: &DeploymentRow) -> u64 {
    let before = state.deployments(row.key.service).take_while(|other| other.key.number < row.key.number).count();
    u64::try_from(before).unwrap_or(u64::MAX) + 1
}

pub(crate) fn is_dark(state: &State, task: &TaskRow, dark: &Dark) -> bool {
    let machine = || state.instance(task.instance_key()?);
    !dark.is_empty() && machine().is_some_and(|row| dark.contains(&*row.info.token))
}

/// What the tasks cost by a moment, as Fargate bills them.
pub(crate) fn fargate(state: &State, moment: Time) -> Dollars {
    let scopes = state.scopes().filter_map(|scope| state.scope_id(scope));
    let clusters = scopes.flat_map(|scope| state.clusters(scope, None));
    let usage = |id| drydock_state::billing::usage_of_cluster(state, id, EPOCH_MS + moment);
    Dollars(clusters.map(|cluster| usage(cluster.id).nano_dollars()).sum())
}

/// How the zones stand.
pub(crate) fn zones(state: &State) -> BTreeMap<String, ZoneSample> {
    let mut zones: BTreeMap<String, ZoneSample> = BTreeMap::new();
    for row in state.all_instances() {
        let zone = zones.entry(row.availability_zone().map(ToString::to_string).unwrap_or_default()).or_default();
        zone.tasks += u32::try_from(state.posts_on(row.key).count()).unwrap_or(u32::MAX);
        if row.agent_connected {
            zone.instances += 1;
            zone.cpu += u64::from(row.registered.cpu);
            zone.memory += u64::from(row.registered.memory_mib);
            zone.cpu_held += u64::from(row.registered.cpu.saturating_sub(row.remaining.cpu));
            zone.memory_held += u64::from(row.registered.memory_mib.saturating_sub(row.remaining.memory_mib));
        }
    }
    zones
}
