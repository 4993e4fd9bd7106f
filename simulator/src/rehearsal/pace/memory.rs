//! What a cluster remembers of its tasks, and how long each of their stages took.

use std::collections::BTreeMap;

use drydock_engine::millis;
use drydock_model::task_definition::has_health_check;
use drydock_proto::control::TaskStateChange;
use drydock_proto::ecs::{
    ContainerDefinition, HealthStatus, NetworkMode, RegisterTaskDefinitionRequest as Definition, Service, Task,
    TaskStopCode,
};

use crate::rehearsal::units::{Span, SpanRange};
use crate::sharing::lanes;

/// Times of a stage that are looked at: the newest.
pub(super) const TIMES_MAX: usize = 50;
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
    /// The last event of each task that runs, without its version and time.
    last: BTreeMap<String, TaskStateChange>,
    /// When something changed in a task that events don't show: first and last.
    quiet: BTreeMap<String, (u64, u64)>,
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
    lanes: u64,
    quiet: Option<(u64, u64)>,
    /// When its containers got SIGTERM. `stoppingAt` is before it drains.
    signalled: Option<u64>,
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
            self.quiet.entry(arn.clone()).or_insert((since, since)).1 = since;
        }
        self.last.insert(arn, event);
    }

    /// The newest first.
    pub(super) fn lives(&self) -> Vec<Life<'_>> {
        let mut lives: Vec<Life<'_>> = self.tasks.iter().filter_map(|task| self.life(task)).collect();
        lives.sort_by_key(|life| (millis(life.task.pull_started_at.as_ref()), life.task.task_arn()));
        let mut has = std::collections::BTreeSet::new();
        for life in lives.iter_mut().filter(|life| life.has_started() && !life.waits()) {
            let task = life.task;
            if has.insert((task.container_instance_arn(), life.main.image())) {
                life.first_pull = between(millis(task.pull_started_at.as_ref()), millis(task.pull_stopped_at.as_ref()));
            }
        }
        lives.reverse();
        lives
    }

    fn life<'a>(&'a self, task: &'a Task) -> Option<Life<'a>> {
        let definition = self.definitions.get(task.task_definition_arn())?;
        let is_its = |service: &&Service| task.group().strip_prefix("service:") == Some(service.service_name());
        let may_drain = self.services.iter().find(is_its).is_some_and(|service| !service.load_balancers.is_empty());
        let at_once = millis(task.stopping_at.as_ref()).filter(|_| !may_drain);
        Some(Life {
            signalled: self.drained.get(task.task_arn()).copied().unwrap_or(at_once),
            task,
            definition,
            main: super::main(definition)?,
            first_pull: None,
            lanes: self.cpu.get(task.container_instance_arn()).map_or(u64::MAX, |cpu| lanes(*cpu)),
            quiet: self.quiet.get(task.task_arn()).copied(),
        })
    }

    /// The shortest time from the start of a deployment's last task to its completion, of services without any check.
    pub(super) fn healthy_unchecked(&self, lives: &[Life<'_>]) -> Option<u64> {
        let of = |service: &Service| {
            let primary = service.deployments.iter().find(|one| one.status() == "PRIMARY")?.id();
            let completed = |text: &str| text.contains(primary) && text.contains("deployment completed");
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

    fn starting(&self) -> Option<(u64, u64)> {
        let starting = millis(self.task.pull_stopped_at.as_ref()).zip(self.started());
        starting.filter(|(from, until)| from <= until && !self.waits())
    }

    /// Whether a container of it waits for another. That one is pulled later: pulls, starts and the wait can't be told apart.
    fn waits(&self) -> bool {
        !super::awaited(self.definition).is_empty()
    }

    /// From the beginning of its first pull until it ran.
    pub(super) fn start(&self) -> Option<u64> {
        between(millis(self.task.pull_started_at.as_ref()), self.started())
    }

    /// How long it took to set up the task's own network, which comes before the first pull.
    pub(super) fn provisioning(&self) -> u64 {
        let placed = millis(self.task.connectivity_at.as_ref());
        let has_network = self.definition.network_mode() == NetworkMode::Awsvpc;
        between(placed, millis(self.task.pull_started_at.as_ref())).filter(|_| has_network).unwrap_or_default()
    }

    /// From the end of its pull until it ran, had no other started beside it: a rehearsal adds those by itself.
    pub(super) fn start_alone(&self, lives: &[Life<'_>]) -> Option<u64> {
        let (from, until) = self.starting()?;
        let here = lives.iter().filter(|life| life.task.container_instance_arn == self.task.container_instance_arn);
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

    /// From its start until its health check passed; behind a load balancer, until that one's had, too.
    pub(super) fn healthy(&self, is_target: bool) -> Option<u64> {
        let (first, last) = self.quiet?;
        let is_well = match self.task.stop_code {
            None => self.task.health_status() == HealthStatus::Healthy || !has_health_check(self.main),
            Some(_) => self.was_told_to_stop() && !self.was_unhealthy(),
        };
        is_well.then_some(if is_target { last } else { first })
    }

    pub(super) fn was_unhealthy(&self) -> bool {
        self.task.health_status() == HealthStatus::Unhealthy || self.task.stopped_reason().contains("health checks")
    }

    fn was_told_to_stop(&self) -> bool {
        matches!(self.task.stop_code(), TaskStopCode::ServiceSchedulerInitiated | TaskStopCode::UserInitiated)
    }

    /// From SIGTERM until it was STOPPED. Nothing is learnt from one that had ended before, or was given up with its instance.
    pub(super) fn stop(&self) -> Option<u64> {
        let (task, stopping) = (self.task, millis(self.task.stopping_at.as_ref()));
        between(stopping, millis(task.execution_stopped_at.as_ref()))?;
        let has_exited = task.containers.iter().any(|container| container.exit_code.is_some());
        between(self.signalled, millis(task.stopped_at.as_ref())).filter(|_| self.was_told_to_stop() && has_exited)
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
    let span = |ms: &u64| Span((*ms).min(crate::rehearsal::UNTIL_MAX_MS));
    Some(SpanRange(span(times.get(odd)?), span(times.iter().rev().nth(odd)?)))
}
