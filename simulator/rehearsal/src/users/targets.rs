//! The tasks that can get a service's requests. Tasks that a load balancer can't tell apart form a class, so the cost of routing
//! doesn't grow with the number of tasks.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::status::HealthStatus;
use drydock_model::task_definition::has_health_check;
use drydock_state::row::TaskRow;
use drydock_state::{State, TaskKey};

use crate::behaviour::{Behaviours, containers, servers, target_checks};
use crate::units::Span;

/// Without a target group, clients notice a dead machine after this many seconds, as ELB's default health check would.
const NOTICED_AFTER_SECONDS: u32 = 60;

/// Tasks that get the same share of the requests, and answer them alike.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Class {
    pub(super) deployment: u64,
    /// Whether the load balancer takes the tasks for healthy.
    pub(super) is_healthy: bool,
    pub(super) condition: Condition,
    pub(super) error_percent: u8,
}

/// What a task really does, whatever its checks have found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Condition {
    Starting,
    Responding,
    Unpowered,
}

/// A RUNNING task that hasn't been told to stop.
#[derive(Debug, Clone, Copy)]
pub(super) struct Target {
    pub(super) class: Class,
    /// When the task joined its class. `None` if that was before the beginning.
    pub(super) since: Option<Span>,
    /// `None` if nothing checks the task.
    passes_checks: Option<bool>,
    ready_at: Span,
    /// When the load balancer notices that the task's machine has no power.
    noticed_at: Option<Span>,
}

impl Target {
    fn new(at: Span, state: &State, task: &TaskRow, behaviours: &Behaviours<'_>) -> Self {
        let ready_ms = servers(state, task).map(|container| behaviours.ready_after(task, container).0).max();
        let age_ms = state.now().saturating_sub(task.times.started_at.unwrap_or(task.times.status_since));
        let class = Class {
            deployment: task.service.map_or(0, |owner| owner.deployment),
            is_healthy: false,
            condition: Condition::Starting,
            error_percent: behaviours.error_percent(state, task),
        };
        let ready_at = Span(at.0 + ready_ms.unwrap_or(0).saturating_sub(age_ms));
        Self { class, since: Some(at), passes_checks: None, ready_at, noticed_at: None }
    }

    fn class_at(&self, at: Span) -> Class {
        let is_ready = self.passes_checks == Some(true) || self.ready_at <= at;
        let condition = match self.noticed_at {
            Some(_) => Condition::Unpowered,
            None if is_ready => Condition::Responding,
            None => Condition::Starting,
        };
        let is_healthy = self.passes_checks.unwrap_or(is_ready) && self.noticed_at.is_none_or(|noticed| at < noticed);
        Class { is_healthy, condition, ..self.class }
    }
}

/// The targets of one service.
#[derive(Debug, Default)]
pub(super) struct Targets {
    pub(super) tasks: BTreeMap<TaskKey, Target>,
    /// The number of tasks in each class that has any.
    pub(super) classes: BTreeMap<Class, u64>,
    /// When tasks change their class without a change of the state.
    timers: BTreeSet<(Span, TaskKey)>,
}

impl Targets {
    /// Adds or updates a running task.
    pub(super) fn put(
        &mut self,
        at: Span,
        state: &State,
        task: &TaskRow,
        has_power: bool,
        behaviours: &Behaviours<'_>,
    ) {
        let mut target = self.remove(task.key).unwrap_or_else(|| Target::new(at, state, task, behaviours));
        target.passes_checks = passes_checks(state, task);
        if has_power {
            target.noticed_at = None;
        } else if target.noticed_at.is_none() {
            let seconds = target_checks(state, task).map(|check| check.interval_s * check.unhealthy_threshold).max();
            target.noticed_at = Some(Span(at.0 + u64::from(seconds.unwrap_or(NOTICED_AFTER_SECONDS)) * 1_000));
        }
        let deadlines = target.noticed_at.into_iter().chain([target.ready_at]);
        self.timers.extend(deadlines.filter(|deadline| *deadline > at).map(|deadline| (deadline, task.key)));
        self.insert(at, task.key, target);
    }

    pub(super) fn remove(&mut self, key: TaskKey) -> Option<Target> {
        let target = self.tasks.remove(&key)?;
        match self.classes.get_mut(&target.class) {
            Some(count) if *count > 1 => *count -= 1,
            _ => _ = self.classes.remove(&target.class),
        }
        Some(target)
    }

    /// Whether no task responds yet.
    pub(super) fn are_starting(&self) -> bool {
        self.classes.keys().all(|class| class.condition == Condition::Starting)
    }

    /// Runs the earliest timer if it is due by `until`, and returns its time.
    pub(super) fn run_timer(&mut self, until: Span) -> Option<Span> {
        self.timers.first().filter(|(at, _)| *at <= until)?;
        let (at, key) = self.timers.pop_first()?;
        if let Some(target) = self.remove(key) {
            self.insert(at, key, target);
        }
        Some(at)
    }

    fn insert(&mut self, at: Span, key: TaskKey, mut target: Target) {
        let class = target.class_at(at);
        if class != target.class {
            target.class = class;
            target.since = (at > Span(0)).then_some(at);
        }
        *self.classes.entry(class).or_default() += 1;
        self.tasks.insert(key, target);
    }
}

/// A load balancer goes by its own checks alone. Without one, the containers' checks decide, as in Cloud Map.
fn passes_checks(state: &State, task: &TaskRow) -> Option<bool> {
    if !task.targets.is_empty() {
        return Some(task.target_health(task.targets.len()).0 == HealthStatus::Healthy);
    }
    containers(state, task).iter().any(has_health_check).then_some(task.health == HealthStatus::Healthy)
}
