//! The tasks of one service, as its rolling arithmetic sees them.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_model::capacity::{Item, items};
use drydock_model::status::{DesiredStatus, HealthStatus, TaskStatus};
use drydock_state::Millis;
use drydock_state::row::{ServiceRow, TaskRow};

use super::health::Checks;
use super::hosts::Hosts;
use super::rolling::{Ending, Generation, Slot, Stage, Why, stays};
use super::scale_in::Ranks;
use super::tasks::Tasks;
use crate::capacity::sharing::Share;
use crate::desk::Desk;

/// The live tasks of a service.
pub(crate) struct Roster<'a> {
    /// RUNNING or before it, also those that are told to stop.
    pub(crate) tasks: Vec<&'a TaskRow>,
    /// Beside `tasks`.
    pub(crate) slots: Vec<Slot<'a>>,
    /// They leave a draining instance after all others, and aren't replaced: those of a DAEMON service.
    pub(crate) last_to_leave: bool,
    /// Beside `tasks`: when each changes its stage though nobody reports anything.
    pub(crate) changes: Vec<Option<Millis>>,
    /// Past RUNNING and not STOPPED: each by its revision, and by the number of its deployment or task set.
    ending: Vec<(Generation, u64)>,
    /// When the protection of the next task ends, of those that are protected from scale-in.
    pub(crate) protected_until: Option<Millis>,
    /// When the next task starts to count as healthy, or as unhealthy, though nobody reports anything.
    pub(crate) next_change: Option<Millis>,
}

/// How one task counts, and until when.
struct Verdict {
    stage: Stage,
    changes_at: Option<Millis>,
}

impl<'a> Roster<'a> {
    pub(crate) fn of(desk: &Desk<'a>, service: &ServiceRow, tasks: &Tasks<'a>) -> Self {
        let mut roster = Self {
            tasks: Vec::with_capacity(tasks.live.len()),
            slots: Vec::with_capacity(tasks.live.len()),
            last_to_leave: service.is_daemon(),
            changes: Vec::with_capacity(tasks.live.len()),
            ending: Vec::new(),
            protected_until: None,
            next_change: None,
        };
        let strategy_of = |revision| {
            let row = desk.view.revision(revision);
            row.map(|row| items(&row.document.capacity_provider_strategy)).unwrap_or_default()
        };
        // Those of its task sets, where it has some; else that of the revision that it goes to.
        let mut strategies: BTreeMap<u64, Vec<Item<'_>>> = BTreeMap::new();
        let mut checked: BTreeMap<u64, Checks> = BTreeMap::new();
        let mut ranks = Ranks::of(desk.view, service);
        let mut hosts = Hosts::of(desk.view);
        for task in tasks.live.iter().copied() {
            let Some(owner) = task.service else { continue };
            if task.last_status > TaskStatus::Running {
                roster.ending.push((generation(service, owner.deployment), owner.deployment));
                continue;
            }
            let checks = *checked.entry(owner.revision).or_insert_with(|| Checks::of(desk.view, task));
            let of = if service.has_task_sets() { owner.revision } else { service.target_key().number };
            let strategy = strategies.entry(of).or_insert_with(|| strategy_of(service.key.revision(of)));
            let verdict = judge(desk, service, task, checks);
            let stopping = task.desired_status == DesiredStatus::Stopped;
            let host = hosts.host(task);
            let tie = desk.tie(task.key.id);
            if !stopping {
                let protected = task.protected_until.filter(|at| *at > desk.now);
                roster.protected_until = earliest(roster.protected_until, protected);
                roster.next_change = earliest(roster.next_change, verdict.changes_at);
            }
            roster.slots.push(Slot {
                generation: generation(service, owner.deployment),
                stage: verdict.stage,
                displaced: host.is_some_and(|host| !host.active),
                stopping,
                protected: task.is_protected(desk.now),
                // Not the task's, which stays what it was: where placement finds it, too, if its instance joins anew elsewhere.
                zone: host.map(|host| host.zone).unwrap_or_default(),
                instance: task.instance.unwrap_or_default(),
                ranks: ranks.rank(task, tie),
                share: Share::of(strategy, task.capacity_provider.as_deref()),
                tie,
            });
            roster.tasks.push(task);
            roster.changes.push(verdict.changes_at);
        }
        desk.looked_at.set(desk.looked_at.get() + roster.tasks.len());
        roster
    }

    /// The capacity providers of a deployment's tasks that aren't told to stop.
    pub(crate) fn going(&self, deployment: u64) -> impl Iterator<Item = Option<&'a str>> {
        let going = self.slots.iter().zip(&self.tasks).filter(|(slot, _)| !slot.stopping);
        let ours = going.filter(move |(_, task)| task.service.is_some_and(|owner| owner.deployment == deployment));
        ours.map(|(_, task)| task.capacity_provider.as_deref())
    }

    /// Tasks whose place others take, by their groups, as placement counts them, and their instances.
    pub(crate) fn leavers(&self) -> Vec<(Arc<str>, u128)> {
        let going = self.slots.iter().zip(&self.tasks).filter(|(slot, _)| !slot.stopping && !stays(slot));
        going.map(|(slot, task)| (task.placement_group(), slot.instance)).collect()
    }

    /// Notes which tasks the plan tells to stop, so that what follows sees the service as it will be.
    pub(crate) fn stop(&mut self, stops: &[(usize, Why)]) {
        for (at, _) in stops {
            if let Some(slot) = self.slots.get_mut(*at) {
                slot.stopping = true;
            }
        }
    }

    /// Those past RUNNING and not STOPPED; of one task set, where its number is given.
    pub(crate) fn ending(&self, task_set: Option<u64>) -> Ending {
        let mut ending = Ending::default();
        let ours = self.ending.iter().filter(|(_, number)| task_set.is_none_or(|of| of == *number));
        ours.for_each(|(of, _)| ending.add(*of));
        ending
    }

    /// How many slots are so.
    pub(crate) fn count(&self, of: impl Fn(&Slot<'_>) -> bool) -> u32 {
        u32::try_from(self.slots.iter().filter(|slot| of(slot)).count()).unwrap_or(u32::MAX)
    }

    /// Whether the target revision is there in full, healthy and where it may stay.
    pub(crate) fn is_ready(&self, desired: u32) -> bool {
        let targets = |slot: &Slot<'_>| slot.generation == Generation::Target && !slot.stopping;
        let healthy = |slot: &Slot<'_>| slot.stage == Stage::Healthy && !slot.displaced;
        self.count(targets) == desired && self.count(|slot| targets(slot) && healthy(slot)) == desired
    }

    /// Whether a task of another revision is still there.
    pub(crate) fn has_others(&self) -> bool {
        self.slots.iter().any(|slot| slot.generation != Generation::Target)
    }
}

/// The earlier of two times that may be unset.
pub(crate) fn earliest(a: Option<Millis>, b: Option<Millis>) -> Option<Millis> {
    match (a, b) {
        (Some(a), Some(b)) => Some(a.min(b)),
        (one, other) => one.or(other),
    }
}

fn generation(service: &ServiceRow, deployment: u64) -> Generation {
    // Task sets stand side by side: none is on its way to another.
    if deployment == service.primary_deployment || service.has_task_sets() {
        Generation::Target
    } else if service.completed_deployment == Some(deployment) {
        Generation::Source
    } else {
        Generation::Abandoned
    }
}

/// What counts as healthy (rule 2.3): HEALTHY where there is a check, else `healthy_after_ms` after RUNNING.
fn judge(desk: &Desk<'_>, service: &ServiceRow, task: &TaskRow, checks: Checks) -> Verdict {
    if task.last_status < TaskStatus::Running {
        return Verdict { stage: Stage::Starting, changes_at: None };
    }
    let running_since = task.times.status_since;
    let from = |delay: u64, before: Stage, after: Stage| {
        let at = running_since.saturating_add(delay);
        if at <= desk.now {
            Verdict { stage: after, changes_at: None }
        } else {
            Verdict { stage: before, changes_at: Some(at) }
        }
    };
    match (checks.any(), checks.verdict(task).0) {
        (true, HealthStatus::Healthy) => Verdict { stage: Stage::Healthy, changes_at: None },
        (true, HealthStatus::Unknown) => Verdict { stage: Stage::Warming, changes_at: None },
        (true, HealthStatus::Unhealthy) => from(service.health_check_grace_ms(), Stage::Warming, Stage::Unhealthy),
        (false, _) => from(desk.view.settings().healthy_after_ms, Stage::Warming, Stage::Healthy),
    }
}
