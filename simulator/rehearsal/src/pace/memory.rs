//! What a cluster remembers of its tasks, and how long each of their stages took.

use std::collections::BTreeMap;

use drydock_engine::{millis, stop_timeout_ms};
use drydock_model::reasons::{ServiceEvent, StopReason};
use drydock_model::task_definition::has_health_check;
use drydock_proto::control::{ClusterDelays, TaskStateChange};
use drydock_proto::ecs::{
    ContainerDefinition, HealthStatus, NetworkMode, RegisterTaskDefinitionRequest as Definition, Service, Task,
    TaskStopCode,
};
use drydock_simulator::sharing::lanes;
use drydock_state::row::FAST_DIVISOR;

use super::ready::{Readiness, TargetCheck, readiness};
use crate::scenario::{Scenario, TargetGroup};
use crate::units::{Span, SpanRange};
use crate::{Materials, request_of};

/// Tasks that waited for a deployment's first task to find a digest are created within this many milliseconds of its start.
const TOGETHER_MS: u64 = 1_000;
/// Further changes of a task's health are ignored.
const CHANGES_MAX: usize = 15;
/// An agent reports a task's start or exit within this many milliseconds.
const REPORTED_WITHIN_MS: u64 = 3_000;
/// The exit code after SIGKILL.
const KILLED: i32 = 137;
/// Of so many times the shortest and the longest are left out: they are of a machine that had something else to do.
const ONE_IN: usize = 10;
/// What changes later in a task than so many milliseconds after its start isn't its getting healthy.
const HEALTHY_WITHIN_MS: u64 = 15 * 60_000;

/// What was read of a cluster.
#[derive(Debug, Default)]
pub struct Memory {
    /// When, in milliseconds since 1970.
    pub now_ms: u64,
    /// Those that run, and those that have stopped.
    pub tasks: Vec<Task>,
    /// Their definitions, by ARN. Nothing is learnt from a task without one.
    pub definitions: BTreeMap<String, Definition>,
    /// CPU units of the container instances, by ARN.
    pub cpu: BTreeMap<String, u32>,
    /// The services, with their events.
    pub services: Vec<Service>,
    /// The controllers' delays, if they report them.
    pub delays: Option<ClusterDelays>,
    /// Whether `drydock dev` uses the cluster, whose short waits then say nothing about production.
    pub is_for_development: bool,
    /// Whether the cluster runs on AWS, where each Fargate task has a machine of its own.
    pub is_aws: bool,
    /// The last event of each task that runs, without its version and time.
    last: BTreeMap<String, TaskStateChange>,
    /// When something changed in a task that events don't show, in milliseconds since its start. Only tasks whose start was heard are here.
    changes: BTreeMap<String, Vec<u64>>,
    /// Tasks that were seen to drain, and when that was over.
    drained: BTreeMap<String, Option<u64>>,
}

/// A task that is remembered.
pub(super) struct Life<'a> {
    pub(super) task: &'a Task,
    pub(super) definition: &'a Definition,
    pub(super) main: &'a ContainerDefinition,
    /// How long its pull took, where it was the first of its image on its instance: the others found it there.
    pub(super) first_pull: Option<u64>,
    /// Whether it waited for that first pull, which later tasks don't repeat.
    awaited_first_pull: bool,
    /// The instance that it shares with other tasks. Drydock's Fargate tasks name only their zone.
    pub(super) machine: Option<&'a str>,
    lanes: u64,
    service: Option<&'a Service>,
    /// The health check of its service's slowest target group.
    pub(super) target: Option<TargetCheck>,
    /// When its health changed, in milliseconds since its start. `None` if its events are lost.
    pub(super) changes: Option<&'a [u64]>,
    /// The milliseconds from its start until it was told to stop, or until now.
    pub(super) observed_for: u64,
    /// When its containers got SIGTERM. `stoppingAt` is before it drains.
    signalled: Option<u64>,
}

/// What the copy of the cluster says about the conditions under which its tasks ran.
#[derive(Default)]
struct Surroundings {
    /// By service.
    target_groups: BTreeMap<String, Vec<TargetGroup>>,
    /// How many containers can start at full speed, by zone.
    lanes: BTreeMap<String, u64>,
}

impl Surroundings {
    fn of(scenario: &Scenario, materials: &Materials) -> Self {
        let mut surroundings = Self::default();
        for service in &scenario.services {
            let request = request_of(service, materials);
            // A group that the scenario doesn't describe has ELB's defaults.
            let group = |arn: &str| scenario.target_groups.get(arn).copied().unwrap_or_default();
            let groups = request.load_balancers.iter().map(|balancer| group(balancer.target_group_arn())).collect();
            surroundings.target_groups.insert(request.service_name().to_owned(), groups);
        }
        for group in &scenario.instances {
            let group_lanes = group.cpu.map_or(1, lanes) * u64::from(group.count.unwrap_or(1));
            *surroundings.lanes.entry(group.zone.clone()).or_default() += group_lanes;
        }
        surroundings
    }
}

impl Memory {
    /// Takes in the next event of a task. No answer tells when a task got healthy, and as in ECS no event tells its health; but a
    /// change of it makes an event, in which nothing else has changed.
    pub fn hear(&mut self, mut event: TaskStateChange) {
        let (arn, at) = (event.task_arn.clone(), millis(event.updated_at.take().as_ref()));
        event.version = 0;
        if event.last_status == "DEACTIVATING" {
            self.drained.insert(arn.clone(), None);
        } else if let Some(over) = self.drained.get_mut(&arn) {
            *over = over.or(at);
        }
        let since = millis(event.started_at.as_ref()).zip(at).and_then(|(started, at)| at.checked_sub(started));
        let runs = event.last_status == "RUNNING" && event.desired_status == "RUNNING";
        let before = self.last.remove(&arn);
        let Some(since) = since.filter(|since| runs && *since <= HEALTHY_WITHIN_MS) else { return };
        if before.as_ref() == Some(&event) {
            if let Some(changes) = self.changes.get_mut(&arn).filter(|changes| changes.len() < CHANGES_MAX) {
                changes.push(since);
            }
        } else if since <= REPORTED_WITHIN_MS {
            self.changes.entry(arn.clone()).or_default();
        }
        self.last.insert(arn, event);
    }

    /// The newest first.
    pub(super) fn lives(&self, scenario: &Scenario, materials: &Materials) -> Vec<Life<'_>> {
        let surroundings = Surroundings::of(scenario, materials);
        let mut lives: Vec<Life<'_>> = self.tasks.iter().filter_map(|task| self.life(task, &surroundings)).collect();
        lives.sort_by_key(|life| (millis(life.task.pull_started_at.as_ref()), life.task.task_arn()));
        let mut pulled_at = BTreeMap::new();
        for life in lives.iter_mut().filter(|life| life.has_started() && !life.waits() && life.machine.is_some()) {
            let begun = millis(life.task.pull_started_at.as_ref());
            let ended = millis(life.task.pull_stopped_at.as_ref());
            let first_ended = *pulled_at.entry((life.machine, life.main.image())).or_insert_with(|| {
                life.first_pull = between(begun, ended);
                ended
            });
            life.awaited_first_pull = begun < first_ended;
        }
        lives.sort_by_key(Life::created);
        lives.reverse();
        lives
    }

    fn life<'a>(&'a self, task: &'a Task, surroundings: &Surroundings) -> Option<Life<'a>> {
        let definition = self.definitions.get(task.task_definition_arn())?;
        let main = super::main(definition)?;
        let name = task.group().strip_prefix("service:");
        let groups = name.and_then(|name| surroundings.target_groups.get(name)).map_or(&[][..], Vec::as_slice);
        let (machine, lanes) = match task.container_instance_arn.as_deref() {
            Some(arn) => (Some(arn), self.cpu.get(arn).copied().map(lanes)),
            None if self.is_aws => (None, None),
            None => (Some(task.availability_zone()), surroundings.lanes.get(task.availability_zone()).copied()),
        };
        let observed_until = millis(task.stopping_at.as_ref()).unwrap_or(self.now_ms);
        Some(Life {
            task,
            definition,
            main,
            first_pull: None,
            awaited_first_pull: false,
            machine,
            lanes: lanes.unwrap_or(u64::MAX),
            service: self.services.iter().find(|service| name == Some(service.service_name())),
            target: groups.iter().map(TargetCheck::of).max(),
            changes: self.changes.get(task.task_arn()).map(Vec::as_slice),
            observed_for: millis(task.started_at.as_ref()).map_or(0, |started| observed_until.saturating_sub(started)),
            signalled: self.signalled(task, main, groups),
        })
    }

    /// When a task's containers got SIGTERM. Without events, that follows from the deregistration delay.
    fn signalled(&self, task: &Task, main: &ContainerDefinition, groups: &[TargetGroup]) -> Option<u64> {
        if let Some(drained) = self.drained.get(task.task_arn()) {
            return *drained;
        }
        let stopping = millis(task.stopping_at.as_ref())?;
        let Some(delay) = groups.iter().map(|group| super::ms(group.deregistration_delay())).max() else {
            return Some(stopping);
        };
        let divisor = if self.delays.is_some_and(|delays| delays.fast) { FAST_DIVISOR } else { 1 };
        let signalled = stopping + delay / divisor;
        // An exit outside the timeout shows that the task drained with another delay than today's.
        let exit = between(Some(signalled), millis(task.execution_stopped_at.as_ref()))?;
        (exit <= stop_timeout_ms(main) + REPORTED_WITHIN_MS).then_some(signalled)
    }

    /// The shortest time from the start of a deployment's last task to its completion, of services without any check.
    pub(super) fn healthy_unchecked(&self, lives: &[Life<'_>]) -> Option<u64> {
        let of = |service: &Service| {
            let primary = service.deployments.iter().find(|one| one.status() == "PRIMARY")?.id();
            let completed =
                |text: &str| text.contains(primary) && ServiceEvent::of(text) == ServiceEvent::DeploymentCompleted;
            let at = millis(service.events.iter().rfind(|event| completed(event.message()))?.created_at.as_ref())?;
            let is_checked = |life: &Life<'_>| life.definition.container_definitions.iter().any(has_health_check);
            let stays = |life: &Life<'_>| millis(life.task.stopping_at.as_ref()).is_none_or(|stopping| stopping > at);
            let tasks =
                lives.iter().filter(|life| life.task.started_by() == primary && !is_checked(life) && stays(life));
            tasks.filter_map(|life| between(life.started(), Some(at))).min()
        };
        self.services.iter().filter(|service| service.load_balancers.is_empty()).filter_map(of).min()
    }
}

impl Life<'_> {
    pub(super) fn started(&self) -> Option<u64> {
        millis(self.task.started_at.as_ref())
    }

    pub(super) fn has_started(&self) -> bool {
        self.started().is_some()
    }

    fn created(&self) -> Option<u64> {
        millis(self.task.created_at.as_ref())
    }

    pub(super) fn was_launched_with(&self, older: &Life<'_>) -> bool {
        let deadline = older.started().map(|started| started + TOGETHER_MS);
        self.task.started_by == older.task.started_by && self.created() <= deadline
    }

    /// Whether its image has no digest, like one that was built locally, or most of its start was over when the digest was found.
    pub(super) fn has_late_digest(&self) -> bool {
        let main = self.task.containers.iter().find(|container| container.name == self.main.name);
        let pulled = millis(self.task.pull_stopped_at.as_ref());
        let was_late = self.starting().is_some_and(|(from, until)| pulled > Some(from.midpoint(until)));
        was_late || main.is_some_and(|container| container.image_digest().is_empty())
    }

    /// The period of the work that every start repeats: setting up the network, checking the image and starting the containers.
    fn starting(&self) -> Option<(u64, u64)> {
        let pull = if self.awaited_first_pull { &self.task.pull_stopped_at } else { &self.task.pull_started_at };
        let from = millis(pull.as_ref())?.saturating_sub(self.provisioning());
        let until = self.started()?;
        (from <= until && !self.waits()).then_some((from, until))
    }

    /// Whether a container of it waits for another. That one is pulled later: pulls, starts and the wait can't be told apart.
    fn waits(&self) -> bool {
        !super::awaited(self.definition).is_empty()
    }

    /// From its placement until it ran.
    pub(super) fn start(&self) -> Option<u64> {
        Some(self.provisioning() + between(millis(self.task.pull_started_at.as_ref()), self.started())?)
    }

    /// From its placement until its first pull. That is mostly the set-up of its network, and on AWS's Fargate that of its machine.
    fn provisioning(&self) -> u64 {
        let pulling = millis(self.task.pull_started_at.as_ref());
        // `connectivityAt` moves when an agent reconnects, and is then later than the pull.
        let since_placement = self.machine.and(between(millis(self.task.connectivity_at.as_ref()), pulling));
        since_placement.or_else(|| between(self.created(), pulling)).unwrap_or(0)
    }

    /// How long its start would have taken if no other task had started beside it: a rehearsal adds those by itself.
    pub(super) fn start_alone(&self, lives: &[Life<'_>]) -> Option<u64> {
        let (from, until) = self.starting()?;
        let Some(machine) = self.machine else { return Some(until - from) };
        let here = lives.iter().filter(|life| life.machine == Some(machine));
        let beside: Vec<(u64, u64)> =
            here.filter_map(Life::starting).filter(|(a, b)| *a < until && *b > from).collect();
        let mut moments: Vec<u64> = beside.iter().flat_map(|(a, b)| [*a, *b]).map(|at| at.clamp(from, until)).collect();
        moments.sort_unstable();
        moments.dedup();
        let share = |(a, b): (&u64, &u64)| {
            let among = beside.iter().filter(|(from, until)| from <= a && b <= until).count();
            let among = u64::try_from(among).unwrap_or(u64::MAX).max(1);
            (b - a) * 1_000 * self.lanes.min(among) / among
        };
        Some(moments.iter().zip(moments.iter().skip(1)).map(share).sum::<u64>() / 1_000)
    }

    /// Whether its checks are known to have passed.
    pub(super) fn was_ready(&self) -> bool {
        matches!(readiness(self), Some(Readiness::Ready(_)))
    }

    /// Whether it runs and its checks have no result yet.
    pub(super) fn awaits_checks(&self) -> bool {
        let is_running = self.task.stop_code.is_none() && !self.was_unhealthy();
        is_running && self.changes.is_some() && readiness(self).is_none() && self.steady_within().is_none()
    }

    /// Whether it runs without a failing container, or did so until it was told to stop.
    pub(super) fn is_well(&self) -> bool {
        match self.task.stop_code {
            None => self.task.health_status() == HealthStatus::Healthy || !has_health_check(self.main),
            Some(_) => self.was_told_to_stop() && !self.was_unhealthy(),
        }
    }

    /// The times of its service's events of one kind, in milliseconds since its start.
    fn events(&self, kind: ServiceEvent) -> impl Iterator<Item = u64> {
        let events = self.service.into_iter().flat_map(|service| &service.events);
        let matching = events.filter(move |event| ServiceEvent::of(event.message()) == kind);
        matching.filter_map(|event| between(self.started(), millis(event.created_at.as_ref())))
    }

    /// Whether its service reported an unhealthy target so long after its start. `None` if such an event could be missing.
    pub(super) fn was_reported_unhealthy(&self, since_start: u64) -> Option<bool> {
        if self.events(ServiceEvent::UnhealthyTarget).any(|time| time == since_start) {
            return Some(true);
        }
        let events = &self.service?.events;
        let reaches_back = events.iter().any(|event| millis(event.created_at.as_ref()) <= self.started());
        // An event that names only an instance and a fixed port isn't repeated for the next task.
        let has_fixed_port = match self.definition.network_mode() {
            NetworkMode::Awsvpc => false,
            _ => self.main.port_mappings.iter().any(|mapping| mapping.host_port() != 0),
        };
        (reaches_back && !has_fixed_port).then_some(false)
    }

    /// An upper bound of the time until it was healthy, from its service's events: a steady service has only healthy tasks.
    pub(super) fn steady_within(&self) -> Option<u64> {
        let is_checked = self.target.is_some() || has_health_check(self.main);
        let steady = self.events(ServiceEvent::Steady).chain(self.events(ServiceEvent::DeploymentCompleted)).min()?;
        if !is_checked || steady > self.observed_for.min(HEALTHY_WITHIN_MS) {
            return None;
        }
        // The last old task is stopped only when all new tasks are healthy, unless the service may run short.
        let configuration = self.service?.deployment_configuration.as_ref();
        let may_run_short =
            configuration.and_then(|limits| limits.minimum_healthy_percent).is_some_and(|percent| percent < 100);
        let last_stop = self.events(ServiceEvent::Stopped).filter(|&time| time <= steady && !may_run_short).max();
        Some(last_stop.unwrap_or(steady))
    }

    /// Whether its main container outlasted its stop timeout.
    pub(super) fn was_killed(&self) -> bool {
        let main = self.task.containers.iter().find(|container| container.name == self.main.name);
        let has_timed_out = self.exit().is_some_and(|time| time + REPORTED_WITHIN_MS >= stop_timeout_ms(self.main));
        has_timed_out && main.is_some_and(|container| container.exit_code == Some(KILLED))
    }

    /// From SIGTERM until its containers had exited. The end of a drain may be reported after a quick exit.
    pub(super) fn exit(&self) -> Option<u64> {
        Some(millis(self.task.execution_stopped_at.as_ref())?.saturating_sub(self.signalled?))
    }

    pub(super) fn was_unhealthy(&self) -> bool {
        self.task.health_status() == HealthStatus::Unhealthy
            || StopReason::of(self.task.stopped_reason()).is_unhealthy()
    }

    fn was_told_to_stop(&self) -> bool {
        matches!(self.task.stop_code(), TaskStopCode::ServiceSchedulerInitiated | TaskStopCode::UserInitiated)
    }

    /// From SIGTERM until it was STOPPED. Nothing is learnt from one that had ended before, or was given up with its instance.
    pub(super) fn stop(&self) -> Option<u64> {
        let (task, stopping) = (self.task, millis(self.task.stopping_at.as_ref()));
        between(stopping, millis(task.execution_stopped_at.as_ref()))?;
        let has_exited = task.containers.iter().any(|container| container.exit_code.is_some());
        let time = millis(task.stopped_at.as_ref())?.saturating_sub(self.signalled?);
        // A task that never came up may not have installed its signal handler.
        (self.was_told_to_stop() && has_exited && !(self.was_unhealthy() && self.was_killed())).then_some(time)
    }
}

pub(super) fn between(from: Option<u64>, until: Option<u64>) -> Option<u64> {
    until?.checked_sub(from?)
}

/// From the shortest to the longest of most of them.
pub(super) fn range(mut times: Vec<u64>) -> Option<SpanRange> {
    times.sort_unstable();
    let odd = times.len() / ONE_IN;
    // What a knob can't hold is no time of a stage.
    let span = |ms: &u64| Span((*ms).min(crate::UNTIL_MAX_MS));
    Some(SpanRange(span(times.get(odd)?), span(times.iter().rev().nth(odd)?)))
}
