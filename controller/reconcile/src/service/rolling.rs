//! The arithmetic of a rolling service (rule 2.3): which tasks start, which stop, and what forbids both.
//!
//! A pure function of counts and slots: it knows neither instances' resources nor the state's tables. `upper` bounds
//! starting, `lower` bounds stopping; neither is ever crossed by an act of ours.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::leaving::{Crowding, Line};
use crate::capacity::sharing::Share;

/// How far a task is on its way to counting as healthy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// Not RUNNING yet.
    Starting,
    /// Fails its health checks, and its grace period is over.
    Unhealthy,
    /// RUNNING, but neither HEALTHY nor long enough there to count.
    Warming,
    /// Counts towards the healthy minimum.
    Healthy,
}

/// Which revision a task belongs to, as its service sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Generation {
    /// A revision that never reached its count: nothing of it is kept alive on purpose.
    Abandoned,
    /// The revision that last served in full: what dies of it is replaced while the minimum isn't met.
    Source,
    /// The revision that the service goes to.
    Target,
}

/// One task of the service whose `lastStatus` is RUNNING or before it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Slot<'a> {
    /// Its revision.
    pub generation: Generation,
    /// Its progress.
    pub stage: Stage,
    /// Its instance takes no tasks any more and wants it gone (DRAINING).
    pub displaced: bool,
    /// Its `desiredStatus` is STOPPED already.
    pub stopping: bool,
    /// Scale-in protection holds: neither scale-in, nor a deployment, nor a DRAINING instance stops it; its health does.
    pub protected: bool,
    /// Zone of its instance.
    pub zone: &'a str,
    /// Its instance.
    pub instance: u128,
    /// What the placement strategies say, the first the most. Empty without any.
    pub ranks: Vec<Rank>,
    /// Its capacity provider's share; none without a capacity provider strategy.
    pub share: Option<Share>,
    /// Breaks ties: a hash of the step's seed and the task's id.
    pub tie: u64,
}

/// What one placement strategy says of a task that may stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    /// It is one of those with this number: where there are the most of one number, one stops first.
    Crowd(u32),
    /// The greatest stops first.
    Most(u32),
}

/// What the service asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shape {
    /// `desiredCount`.
    pub desired: u32,
    /// Healthy tasks that must stay: see [`lower_bound`].
    pub lower: u32,
    /// Tasks that may be there at once: see [`upper_bound`].
    pub upper: u32,
    /// Whether the target revision may start tasks now (false while a back-off holds it, or after it has failed).
    pub target_may_start: bool,
    /// Target tasks that may be there at once: one, while it finds out for the others what its images are.
    pub target_at_most: u32,
    /// Tasks that the service may launch now, of whichever revision: see [`super::launches`].
    pub launches: u32,
    /// Whether healthy tasks of the target revision take the place of others: not once the deployment was given up, and
    /// what it had come to is left as it is.
    pub target_replaces: bool,
    /// Whether a source revision exists whose dead tasks may be replaced now.
    pub source_may_start: bool,
    /// Tasks of the source revision that have ended by themselves since the deployment began, and that no other of it has
    /// replaced yet; those on their way to it haven't.
    pub source_lost: u32,
    /// Whether tasks of earlier revisions that are still starting may fill up the minimum, as a source's do. That holds until a
    /// deployment has completed, because they may be the only tasks that will ever work.
    pub keeps_starters: bool,
    /// Tasks past RUNNING that aren't STOPPED: their containers may still be there, so that they count against `upper`.
    pub ending: Ending,
}

/// Tasks past RUNNING that aren't STOPPED, by their revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Ending {
    /// Of [`Generation::Target`].
    pub target: u32,
    /// Of [`Generation::Source`].
    pub source: u32,
    /// Of [`Generation::Abandoned`].
    pub abandoned: u32,
}

impl Ending {
    /// Whichever they are of.
    #[must_use]
    pub const fn all(self) -> u32 {
        self.target.saturating_add(self.source).saturating_add(self.abandoned)
    }

    /// One more.
    pub(super) const fn add(&mut self, of: Generation) {
        match of {
            Generation::Target => self.target += 1,
            Generation::Source => self.source += 1,
            Generation::Abandoned => self.abandoned += 1,
        }
    }

    /// Those of one revision, as those of the target of its own side.
    pub(super) const fn side(self, of: Generation) -> Self {
        let target = match of {
            Generation::Target => self.target,
            Generation::Source => self.source,
            Generation::Abandoned => self.abandoned,
        };
        Self { target, source: 0, abandoned: 0 }
    }
}

/// Why a task is stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Why {
    /// More tasks than wanted, or a deployment replaces it.
    Scaling,
    /// It fails its health checks.
    Unhealthy,
    /// Its instance is DRAINING.
    Draining,
    /// Its instance doesn't meet the constraints of its DAEMON service.
    Unfit,
    /// Another has taken its place in a zone that has fewer.
    Rebalancing,
}

/// What to do now.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Moves {
    /// Tasks of the target revision to start.
    pub start_target: u32,
    /// Tasks of the source revision to start.
    pub start_source: u32,
    /// Slots to stop, by their place in the input, first to go first.
    pub stop: Vec<(usize, Why)>,
    /// Tasks of the target revision that are missing and that neither bound allows to start now.
    pub held: u32,
    /// Tasks that are missing and that the service may launch later only. Nothing makes room for them now.
    pub late: u32,
    /// Tasks that would stop now if they weren't protected from scale-in.
    pub guarded: u32,
    /// Nothing can start, nothing can stop, and nothing that is under way will change that: the configuration forbids
    /// the deployment.
    pub deadlock: bool,
}

/// `ceil(desired × minimumHealthyPercent / 100)`.
#[must_use]
pub fn lower_bound(desired: u32, minimum_healthy_percent: u32) -> u32 {
    let scaled = u64::from(desired) * u64::from(minimum_healthy_percent);
    u32::try_from(scaled.div_ceil(100)).unwrap_or(u32::MAX)
}

/// `floor(desired × maximumPercent / 100)`.
#[must_use]
pub fn upper_bound(desired: u32, maximum_percent: u32) -> u32 {
    u32::try_from(u64::from(desired) * u64::from(maximum_percent) / 100).unwrap_or(u32::MAX)
}

/// Decides. `slots` holds every task of the service that is RUNNING or before it, also those being stopped.
#[must_use]
pub fn decide(shape: Shape, slots: &[Slot<'_>]) -> Moves {
    let mut ledger = Ledger::new(shape, slots);
    let mut moves = Moves::default();
    ledger.stop_surplus_targets(&mut moves);
    let (hold, lost) = ledger.stop_needless_starters(&mut moves);
    let mut room = shape.upper.saturating_sub(ledger.present);
    if shape.source_may_start {
        moves.start_source = hold.min(room).min(shape.launches);
        moves.late = hold.min(room) - moves.start_source;
        room -= moves.start_source;
    }
    let missing = shape.desired.min(shape.target_at_most).saturating_sub(ledger.targets);
    if shape.target_may_start {
        let in_time = missing.min(shape.launches - moves.start_source);
        moves.start_target = in_time.min(room);
        moves.held = in_time - moves.start_target;
        moves.late += missing - in_time;
        room -= moves.start_target;
    }
    if shape.source_may_start {
        // What the minimum doesn't need has the room that the target leaves.
        moves.start_source += lost.min(room).min(shape.launches - moves.start_source - moves.start_target);
    }
    ledger.under_way += moves.start_source + moves.start_target;
    if shape.source_may_start {
        ledger.make_way((hold + lost).min(shape.launches).saturating_sub(moves.start_source), &mut moves);
    }
    let freeing = ledger.stopping;
    ledger.relieve(&mut moves);
    ledger.stop_leavers(moves.held.saturating_sub(freeing), &mut moves);
    moves.deadlock = moves.held > 0 && ledger.stopping == 0 && ledger.under_way == 0 && moves.guarded == 0;
    moves
}

/// More tasks to stop because `unplaced` tasks found no room on any instance: leavers give theirs up, down to the lower bound
/// (`deploy without additional capacity`). While the target may not start, only those do that serve no more, or not for long: a
/// task makes no room for its like. Adds to `moves`.
pub fn make_room(shape: Shape, slots: &[Slot<'_>], unplaced: u32, moves: &mut Moves) {
    let mut ledger = Ledger::after(shape, slots, moves);
    if shape.target_may_start {
        ledger.stop_leavers(unplaced.saturating_sub(ledger.stopping), moves);
    } else {
        ledger.make_way(unplaced, moves);
    }
}

/// Stops all leavers, down to the lower bound, whether anything takes their place or not. Adds to `moves`.
pub(super) fn release(shape: Shape, slots: &[Slot<'_>], moves: &mut Moves) {
    Ledger::after(shape, slots, moves).stop_leavers(u32::MAX, moves);
}

/// Stops `count` healthy tasks, each in the zone that has the most of those of `zones` that have one without protection.
/// Returns how many found none to stop.
pub(super) fn level(
    shape: Shape,
    slots: &[Slot<'_>],
    zones: &BTreeSet<Arc<str>>,
    count: u32,
    moves: &mut Moves,
) -> u32 {
    let mut ledger = Ledger::new(shape, slots);
    let may_go = |slot: &Slot<'_>| slot.stage == Stage::Healthy && stays(slot) && !slot.protected;
    for stopped in 0..count {
        let candidates = slots.iter().enumerate().filter(|(at, slot)| !ledger.stopped[*at] && may_go(slot));
        let in_zones = candidates.filter(|(_, slot)| zones.contains(slot.zone)).map(|(_, slot)| slot.zone);
        let fullest = in_zones.max_by_key(|zone| ledger.crowding().zones.get(zone).copied().unwrap_or(0));
        let first = |zone| ledger.next(&mut ledger.line(|slot| slot.zone == zone && may_go(slot)), |_| true);
        let Some(at) = fullest.and_then(first) else {
            return count - stopped;
        };
        ledger.stop(at);
        moves.stop.push((at, Why::Rebalancing));
    }
    0
}

/// Counts over the slots that follow each decision.
struct Ledger<'a, 'b> {
    shape: Shape,
    slots: &'b [Slot<'a>],
    stopped: Vec<bool>,
    /// All that count against `upper`.
    present: u32,
    /// Of these, being stopped: they give their room soon.
    stopping: u32,
    /// Target tasks that stay: neither unhealthy nor displaced.
    targets: u32,
    targets_healthy: u32,
    /// All healthy ones, whichever revision.
    healthy: u32,
    /// Leavers that serve although they don't count as healthy yet.
    warming_leavers: u32,
    /// Leavers past starting.
    leavers: u32,
    /// Tasks on their way to healthy.
    under_way: u32,
    /// Made where something is to stop: most looks stop nothing, and a service may have thousands of tasks.
    crowding: OnceCell<Crowding<'a>>,
}

/// Whether it is one that its service wants to keep.
pub(crate) fn stays(slot: &Slot<'_>) -> bool {
    slot.generation == Generation::Target && !slot.displaced && slot.stage != Stage::Unhealthy
}

/// Whether it serves no more, or not for long: somebody must take its place.
fn gives_way(slot: &Slot<'_>) -> bool {
    slot.stage != Stage::Starting && (slot.displaced || slot.stage == Stage::Unhealthy)
}

impl<'a, 'b> Ledger<'a, 'b> {
    fn new(shape: Shape, slots: &'b [Slot<'a>]) -> Self {
        let mut ledger = Self {
            shape,
            slots,
            stopped: slots.iter().map(|slot| slot.stopping).collect(),
            present: u32::try_from(slots.len()).unwrap_or(u32::MAX).saturating_add(shape.ending.all()),
            stopping: shape.ending.all(),
            targets: 0,
            targets_healthy: 0,
            healthy: 0,
            warming_leavers: 0,
            leavers: 0,
            under_way: 0,
            crowding: OnceCell::new(),
        };
        for slot in slots {
            if slot.stopping {
                ledger.stopping += 1;
                continue;
            }
            let (stays, stage) = (stays(slot), slot.stage);
            ledger.targets += u32::from(stays);
            ledger.targets_healthy += u32::from(stays && stage == Stage::Healthy);
            ledger.healthy += u32::from(stage == Stage::Healthy);
            ledger.warming_leavers += u32::from(!stays && stage == Stage::Warming);
            ledger.leavers += u32::from(!stays && stage != Stage::Starting);
            ledger.under_way += u32::from(matches!(stage, Stage::Starting | Stage::Warming));
        }
        ledger
    }

    /// Once what `moves` says is stopped.
    fn after(shape: Shape, slots: &'b [Slot<'a>], moves: &Moves) -> Self {
        let mut ledger = Self::new(shape, slots);
        moves.stop.iter().for_each(|(at, _)| ledger.stop(*at));
        ledger
    }

    fn stop(&mut self, at: usize) {
        let slot = &self.slots[at];
        self.stopped[at] = true;
        self.stopping += 1;
        let (stays, stage) = (stays(slot), slot.stage);
        self.targets -= u32::from(stays);
        self.targets_healthy -= u32::from(stays && stage == Stage::Healthy);
        self.healthy -= u32::from(stage == Stage::Healthy);
        self.warming_leavers -= u32::from(!stays && stage == Stage::Warming);
        self.leavers -= u32::from(!stays && stage != Stage::Starting);
        self.under_way -= u32::from(matches!(stage, Stage::Starting | Stage::Warming));
        if let Some(crowding) = self.crowding.get_mut() {
            crowding.leave(slot);
        }
    }

    /// Of the tasks that aren't stopped.
    fn crowding(&self) -> &Crowding<'a> {
        let left = || self.slots.iter().zip(&self.stopped).filter(|(_, stopped)| !**stopped).map(|(slot, _)| slot);
        self.crowding.get_or_init(|| Crowding::of(left()))
    }

    /// Those that `eligible` admits, the first to stop first.
    fn line(&self, eligible: impl Fn(&Slot<'a>) -> bool) -> Line<'a, 'b> {
        let places = (0..self.slots.len()).filter(|at| !self.stopped[*at] && eligible(&self.slots[*at]));
        Line::of(self.slots, places)
    }

    /// The next of a line that may go now.
    fn next(&self, line: &mut Line<'a, 'b>, may_go: impl Fn(&Slot<'a>) -> bool) -> Option<usize> {
        // Most looks stop nothing, and need no counts.
        if line.is_empty() { None } else { line.next(self.crowding(), may_go) }
    }

    /// Scale-in: more target tasks than desired.
    fn stop_surplus_targets(&mut self, moves: &mut Moves) {
        if self.targets <= self.shape.desired {
            return;
        }
        let mut line = self.line(|slot| stays(slot) && !slot.protected);
        while self.targets > self.shape.desired {
            // Where protection spares those that aren't healthy yet, healthy ones go down to the minimum only.
            let spare = self.healthy > self.shape.lower;
            let Some(at) = self.next(&mut line, |slot| spare || slot.stage != Stage::Healthy) else {
                moves.guarded += self.targets - self.shape.desired;
                return;
            };
            self.stop(at);
            moves.stop.push((at, Why::Scaling));
        }
    }

    /// Leavers that haven't started serve nobody and stop at once, but for source tasks that fill up the minimum.
    /// Returns how many more of these are missing, and how many of those that the deployment hasn't taken away.
    fn stop_needless_starters(&mut self, moves: &mut Moves) -> (u32, u32) {
        let serving = self.targets_healthy
            + self.count(|slot| !stays(slot) && matches!(slot.stage, Stage::Warming | Stage::Healthy));
        let keeps_starters = self.shape.keeps_starters;
        let filling = |slot: &Slot<'_>| {
            let may_fill = match slot.generation {
                Generation::Source => true,
                Generation::Abandoned => keeps_starters,
                Generation::Target => false,
            };
            may_fill && !slot.displaced && slot.stage == Stage::Starting
        };
        // A deployment takes tasks of the source away by its own steps alone (rule 2.3): what dies is replaced.
        let lost = self.shape.source_lost.min(self.shape.desired.saturating_sub(serving));
        let needed = self.shape.lower.saturating_sub(serving);
        let wanted = needed.max(lost).max(self.given_up());
        let needless =
            |slot: &Slot<'_>| !stays(slot) && slot.stage == Stage::Starting && !filling(slot) && !slot.protected;
        let mut line = self.line(needless);
        while let Some(at) = self.next(&mut line, |_| true) {
            self.stop(at);
            moves.stop.push((at, why(&self.slots[at])));
        }
        let mut fillers = self.count(filling);
        let mut line = self.line(|slot| fillers > wanted && filling(slot) && !slot.protected);
        while fillers > wanted {
            let Some(at) = self.next(&mut line, |_| true) else { break };
            self.stop(at);
            moves.stop.push((at, Why::Scaling));
            fillers -= 1;
        }
        let missing = needed.saturating_sub(fillers);
        (missing, wanted.saturating_sub(fillers) - missing)
    }

    /// Tasks that the source has to start in place of some that are there: nobody else does while the target may not start.
    fn given_up(&self) -> u32 {
        if self.shape.target_may_start {
            return 0;
        }
        let giving_way = self.count(gives_way);
        let staying = self.targets + self.leavers - giving_way;
        (self.shape.source_lost + giving_way).min(self.shape.desired.saturating_sub(staying))
    }

    /// While the target may not start: tasks that give way go once there are enough others.
    fn relieve(&mut self, moves: &mut Moves) {
        if self.shape.target_may_start {
            return;
        }
        let others = self.targets_healthy + self.leavers;
        let mut line = self.line(|slot| gives_way(slot) && !is_guarded(slot));
        for _ in 0..others.saturating_sub(self.shape.desired).min(self.count(gives_way)) {
            let going = |slot: &Slot<'_>| gives_way(slot) && self.may_go(slot, false);
            let Some(at) = self.next(&mut line, going) else {
                moves.guarded += u32::from(self.count(going) > 0);
                return;
            };
            self.stop(at);
            moves.stop.push((at, why_it_gives_way(&self.slots[at])));
        }
    }

    /// While the target may not start, and `shortage` replacements found no room beside those that give way: these go
    /// first, down to the minimum, and unhealthy ones one at a time.
    fn make_way(&mut self, shortage: u32, moves: &mut Moves) {
        if self.shape.target_may_start || self.stopping >= shortage {
            return;
        }
        let mut line = self.line(|slot| gives_way(slot) && !is_guarded(slot));
        while self.stopping < shortage {
            let alone = self.stopping == 0 && self.under_way == 0;
            let may_go =
                |slot: &Slot<'_>| if slot.stage == Stage::Unhealthy { alone } else { self.may_go(slot, false) };
            let Some(at) = self.next(&mut line, may_go) else { return };
            self.stop(at);
            moves.stop.push((at, why_it_gives_way(&self.slots[at])));
        }
    }

    fn count(&self, of: impl Fn(&Slot<'_>) -> bool) -> u32 {
        let found = self.slots.iter().enumerate().filter(|(at, slot)| !self.stopped[*at] && of(slot)).count();
        u32::try_from(found).unwrap_or(u32::MAX)
    }

    /// Leavers go when healthy targets have taken their place, or when `shortage` target tasks lack their room.
    fn stop_leavers(&mut self, shortage: u32, moves: &mut Moves) {
        let taking = if self.shape.target_replaces { self.targets_healthy } else { 0 };
        // These go by `relieve` alone, or one that has just come in their place would.
        let giving_way = if self.shape.target_may_start { 0 } else { self.count(gives_way) };
        let replaced = (taking + self.leavers - giving_way).saturating_sub(self.shape.desired);
        let mut stopped = 0;
        let mut line = self.line(|slot| replaced.max(shortage) > 0 && !is_guarded(slot) && !stays(slot));
        while stopped < replaced.max(shortage) {
            let forced = stopped >= replaced;
            let Some(at) = self.next(&mut line, |slot| self.may_go(slot, forced)) else {
                let guarded = self.count(|slot| is_guarded(slot) && self.may_go(slot, forced));
                moves.guarded += guarded.min(replaced.max(shortage) - stopped);
                return;
            };
            self.stop(at);
            moves.stop.push((at, why(&self.slots[at])));
            stopped += 1;
        }
    }

    /// Whether a leaver may be stopped. `forced`: only to make room, nothing has replaced it.
    fn may_go(&self, slot: &Slot<'_>, forced: bool) -> bool {
        if stays(slot) {
            return false;
        }
        match slot.stage {
            Stage::Starting => false,
            // Where there is no room for a replacement first, unhealthy tasks of the target go one at a time.
            Stage::Unhealthy if forced && slot.generation == Generation::Target && !slot.displaced => {
                self.stopping == 0 && self.under_way == 0
            }
            Stage::Unhealthy => true,
            Stage::Warming => self.healthy + self.warming_leavers > self.shape.lower,
            Stage::Healthy => self.healthy > self.shape.lower,
        }
    }
}

/// Whether its protection keeps it: not where its health is what stops it.
pub(super) fn is_guarded(slot: &Slot<'_>) -> bool {
    slot.protected && slot.stage != Stage::Unhealthy
}

/// No deployment takes its place: the revision that serves replaces it.
fn why_it_gives_way(slot: &Slot<'_>) -> Why {
    if slot.stage == Stage::Unhealthy { Why::Unhealthy } else { Why::Draining }
}

fn why(slot: &Slot<'_>) -> Why {
    match (slot.stage, slot.generation, slot.displaced) {
        (Stage::Unhealthy, ..) => Why::Unhealthy,
        (_, Generation::Target, true) => Why::Draining,
        _ => Why::Scaling,
    }
}
