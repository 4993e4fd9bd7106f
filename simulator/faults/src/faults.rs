//! How large a world is, and how bad.

use std::collections::BTreeSet;

use drydock_consensus::RaftId;
use drydock_proto::agent::Refused;
use drydock_simulator::controller::{Controller, RIGHT_KEY};
use drydock_simulator::network::{Node, agent_node, client_node, edge_node};
use drydock_simulator::{Bug, Conditions, EPOCH_MS, Random};

use crate::driver::{Event, World};
use crate::instance_changes::InstanceChange;
use crate::replace::bad_disk;
use crate::unlike::{bad_key, change_program};
use crate::workload::INACTIVE_RETENTION_MS;

/// Zones of the instances, each in turn.
pub(crate) const ZONES: usize = 3;
/// Milliseconds from a notice to the end of a machine, as on EC2 Spot.
const NOTICE_MS: u64 = 120_000;
/// Longest that an instance is drained that is to stay, in milliseconds.
const DRAINED_MOST_MS: u64 = 60_000;
/// Most that a machine's clock is ahead or behind, in milliseconds.
const CLOCK_OFF_MOST_MS: u64 = 60_000;
/// Most that a controller's clock jumps, in milliseconds: 60 days.
const JUMP_MOST_MS: u64 = 60 * 86_400_000;
/// So long at least controllers know instances that were deregistered, in milliseconds: their clocks may be a minute ahead.
const REMEMBERED_LEAST_MS: u64 = INACTIVE_RETENTION_MS - 60_000;

/// A world to be made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Plan {
    /// Controllers: all voters.
    pub controllers: u64,
    /// Machines with an agent.
    pub agents: u64,
    /// Chance per mille that a message between controllers is lost.
    pub loss: u64,
    /// Chance per mille that such a message comes twice.
    pub doubled: u64,
    /// Chance per mille that a message breaks the stream, or the call, that it is part of.
    pub broken: u64,
    /// Longest way of a message, in milliseconds.
    pub delay_most: u64,
    /// Chance per mille that a message between controllers is late by seconds.
    pub late: u64,
    /// Longest sync of a disk, in milliseconds.
    pub sync_most: u64,
    /// Something bad happens so often on the average, in milliseconds; 0: never.
    pub bad_every: u64,
    /// Kinds of such faults that don't happen, a bit each: [`Plan::sparing`].
    pub spared: u32,
    /// A bug that is planted, to see that the checkers find it.
    pub bug: Option<Bug>,
    /// Which nights these are, 1 to [`Plan::EDITION`]: what a seed means changes as more can go wrong. In the first edition
    /// nothing was late by seconds, no whole process stood still, machines' clocks were right, and what an agent had begun ended
    /// with it. In the second an agent's journal was never behind, no task had an interface of its own or was protected, no
    /// service was deployed blue/green, and controllers were in no zone. In the third each task had one container, and instances were
    /// deregistered and drained only as their machines were taken away. In the fourth no controller's clock was off by more than a
    /// minute. In the fifth all controllers had the same program, and the same key for secrets. In the sixth there were no load
    /// balancers. In the seventh controllers carried out what had waited while they stood still. In the eighth all
    /// traffic was shifted at once. In the ninth no service had a name in Cloud Map. In the tenth there were no applications.
    /// In the eleventh there were no Managed Instances, daemons, EBS volumes, gateways or Express services.
    pub edition: u8,
    /// Further clients, which use a FIFO queue.
    pub queue_clients: usize,
    /// The name of the only application that plays, which makes a night cheaper.
    pub only_application: Option<&'static str>,
}

/// Kinds of faults that are injected, messages apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// A controller crashes, or all lose power.
    Crash,
    /// The thread of a controller that decides stands still for a while; what reads, writes and answers doesn't.
    Pause,
    /// A sync fails.
    Sync,
    /// A clock goes ahead.
    Skew,
    /// The network is cut, one way or both.
    Cut,
    /// An agent, or its machine, fails.
    Agent,
    /// All machines of a zone fail, or many at once.
    Zone,
    /// A machine gets its notice, and is taken away two minutes later; another one comes.
    Spot,
    /// No image can be pulled for a while.
    Images,
    /// The disk of a controller dies for good: a new one joins in its place.
    Disk,
    /// The whole process of a controller or an agent stands still for a while; containers that run don't.
    Stall,
    /// A machine starts again with a clock that is ahead or behind.
    Clock,
    /// An instance is deregistered by force while its agent lives: it must stop what it runs, whenever it hears of that.
    Dismissal,
    /// An instance is drained, and activated again soon after.
    Drain,
    /// The clock of a controller, or of all, jumps by days, also at a start, or is set right.
    Jump,
    /// The machine of a controller sleeps for a while: all of its clocks but the one on the wall stand still.
    Sleep,
    /// The file of a controller has another key for secrets than the others', or none, or the right one again.
    Key,
    /// A controller ends and starts with the next release's program, as long as not all have it also with the earlier one's again.
    Release,
}

impl Fault {
    /// All of them.
    pub const ALL: [Self; 18] = [
        Self::Crash,
        Self::Pause,
        Self::Sync,
        Self::Skew,
        Self::Cut,
        Self::Agent,
        Self::Zone,
        Self::Spot,
        Self::Images,
        Self::Disk,
        Self::Stall,
        Self::Clock,
        Self::Dismissal,
        Self::Drain,
        Self::Jump,
        Self::Sleep,
        Self::Key,
        Self::Release,
    ];

    /// For people.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Crash => "crashes of controllers",
            Self::Pause => "controllers that don't decide",
            Self::Sync => "failing syncs",
            Self::Skew => "controllers' clocks ahead",
            Self::Cut => "cut networks",
            Self::Agent => "failing agents",
            Self::Zone => "lost zones",
            Self::Spot => "reclaimed machines",
            Self::Images => "registries away",
            Self::Disk => "lost disks",
            Self::Stall => "processes that stand still",
            Self::Clock => "machines' clocks ahead or behind",
            Self::Dismissal => "instances deregistered by force",
            Self::Drain => "instances drained for a while",
            Self::Jump => "controllers' clocks off by days",
            Self::Sleep => "controllers' machines that sleep",
            Self::Key => "other keys for secrets",
            Self::Release => "controllers of two releases",
        }
    }
}

impl Plan {
    /// The present edition of the nights.
    pub const EDITION: u8 = 12;
    /// The last edition without Managed Instances, daemons, EBS volumes, gateways and Express services.
    pub const WITHOUT_FLEETS: u8 = 11;
    /// The last edition in which no applications use stacks, workflows, databases and the other services. Its nights cost less.
    pub const WITHOUT_APPLICATIONS: u8 = 10;

    /// Everything works.
    #[must_use]
    pub const fn calm() -> Self {
        Self {
            controllers: 3,
            agents: 6,
            loss: 0,
            doubled: 0,
            broken: 0,
            delay_most: 5,
            late: 0,
            sync_most: 2,
            bad_every: 0,
            spared: 0,
            bug: None,
            edition: Self::EDITION,
            queue_clients: 0,
            only_application: None,
        }
    }

    /// Whatever the seed says.
    #[must_use]
    pub fn of(random: &mut Random) -> Self {
        Self {
            controllers: if random.chance(250) { 5 } else { 3 },
            agents: 3 + random.below(8),
            loss: random.below(80),
            doubled: random.below(80),
            broken: random.below(8),
            delay_most: 1 + random.below(60),
            sync_most: 1 + random.below(30),
            bad_every: 1_000 + random.below(20_000),
            late: random.below(10),
            spared: 0,
            bug: None,
            edition: Self::EDITION,
            queue_clients: 0,
            only_application: None,
        }
    }

    /// The same without a kind of faults.
    #[must_use]
    pub const fn sparing(self, kind: Fault) -> Self {
        Self { spared: self.spared | 1 << kind as u8, ..self }
    }

    /// The same night as it was in an earlier edition.
    #[must_use]
    pub const fn of_edition(self, edition: u8) -> Self {
        Self { late: if edition == 1 { 0 } else { self.late }, edition, ..self }
    }

    /// Whether a kind of faults doesn't happen.
    #[must_use]
    pub const fn spares(&self, kind: Fault) -> bool {
        self.spared & 1 << kind as u8 != 0
    }

    pub(crate) const fn conditions(&self) -> Conditions {
        let Self { loss, doubled, broken, delay_most, late, sync_most, .. } = *self;
        Conditions { loss, doubled, broken, delay_most, late, sync_most }
    }

    /// The same without anything bad.
    #[must_use]
    pub const fn healed(self) -> Self {
        Self { loss: 0, doubled: 0, broken: 0, delay_most: 5, late: 0, sync_most: 2, bad_every: 0, ..self }
    }
}

/// Something bad happens.
pub(crate) fn bad(world: &mut World) {
    if world.driver.plan.bad_every == 0 {
        return;
    }
    let pause = 1 + world.random.below(2 * world.driver.plan.bad_every);
    world.schedule(pause, Event::Bad);
    if world.driver.plan.edition > 1 {
        bad_time(world);
    }
    let kind = match world.random.below(14) {
        0 | 1 => Fault::Crash,
        2 => Fault::Pause,
        3 => Fault::Sync,
        4 => Fault::Skew,
        5 | 6 => Fault::Cut,
        7 => {
            world.tell("the network is whole");
            return world.network.heal();
        }
        8 => Fault::Zone,
        9 => Fault::Spot,
        10 => Fault::Images,
        11 => Fault::Disk,
        _ => Fault::Agent,
    };
    if world.driver.plan.spares(kind) {
        return;
    }
    match kind {
        Fault::Crash => bad_controller(world),
        Fault::Pause => {
            let id = world.any_controller();
            let time = 100 + world.random.below(8_000);
            world.tell(&format!("controller {id} doesn't decide for {time} ms"));
            if let Some(controller) = world.controllers.get_mut(&id) {
                controller.paused_until = world.now + time;
            }
        }
        Fault::Sync => {
            let id = world.any_controller();
            let Some(controller) = world.controllers.get(&id).filter(|controller| controller.is_up()) else {
                return;
            };
            controller.fail_next_sync();
            world.tell(&format!("the next sync of controller {id} fails"));
        }
        Fault::Skew => {
            let (id, skew) = (world.any_controller(), world.random.below(60_000));
            world.tell(&format!("the clock of controller {id} is {skew} ms ahead"));
            if let Some(controller) = world.controllers.get_mut(&id) {
                controller.clocks.began = EPOCH_MS + skew;
            }
        }
        Fault::Cut => bad_network(world),
        // By themselves: see `bad_time`.
        Fault::Stall | Fault::Clock | Fault::Dismissal | Fault::Drain | Fault::Jump | Fault::Sleep => return,
        Fault::Key | Fault::Release => return,
        Fault::Agent => {
            let at = usize::try_from(world.random.below(world.driver.plan.agents)).unwrap_or(0);
            let at = or_launched(world, at);
            let whole = world.random.chance(300);
            bad_agent(world, at, whole);
        }
        Fault::Zone => bad_zone(world),
        Fault::Spot => reclaim(world),
        Fault::Disk => {
            if !bad_disk(world) {
                return;
            }
        }
        Fault::Images => {
            let time = 1_000 + world.random.below(60_000);
            world.tell(&format!("no image can be pulled for {time} ms"));
            world.no_images_until = world.now + time;
        }
    }
    world.driver.faults += 1;
}

/// This agent of a fixed machine, or half of the time that of a launched machine.
fn or_launched(world: &mut World, agent: usize) -> usize {
    world.any_launched_agent().filter(|_| world.random.chance(500)).unwrap_or(agent)
}

/// Now and then a process loses time, a machine's clock is wrong, or somebody changes their mind about an instance.
fn bad_time(world: &mut World) {
    let at = usize::try_from(world.random.below(world.driver.plan.agents)).unwrap_or(0);
    match world.random.below(10) {
        kind @ (0 | 1) if !world.driver.plan.spares(Fault::Stall) => {
            let node = if kind == 0 { agent_node(or_launched(world, at)) } else { world.any_controller() };
            let time = 100 + time_away(world);
            world.tell(&format!("machine {node} goes on, but its process stands still for {time} ms"));
            world.stand_still(node, time);
        }
        2 if !world.driver.plan.spares(Fault::Clock) && world.agents[at].is_up() => {
            let clock = EPOCH_MS - CLOCK_OFF_MOST_MS + world.random.below(2 * CLOCK_OFF_MOST_MS);
            let (off, how) = (clock.abs_diff(EPOCH_MS), if clock < EPOCH_MS { "behind" } else { "ahead" });
            let name = world.agents[at].name.clone();
            world.tell(&format!("the machine of agent {name} starts again, its clock {off} ms {how}"));
            world.lose(at, true);
            world.agents[at].clock = clock;
            let delay = 100 + world.random.below(30_000);
            world.start_agent_after(delay, at);
        }
        3 if world.driver.plan.edition > 3 && !world.driver.plan.spares(Fault::Dismissal) => dismiss(world, at),
        4 if world.driver.plan.edition > 3 && !world.driver.plan.spares(Fault::Drain) => {
            let (name, time) = (world.agents[at].name.clone(), 1 + world.random.below(DRAINED_MOST_MS));
            world.tell(&format!("the instance of agent {name} is drained for {time} ms"));
            world.driver.drained.insert(name.clone());
            world.driver.instance_changes.push_back(InstanceChange::Drain(name.clone()));
            world.schedule(time, Event::Drained(name));
        }
        5 if world.driver.plan.edition > 4 && !world.driver.plan.spares(Fault::Jump) => {
            bad_clocks(world);
        }
        6 if world.driver.plan.edition > 4 && !world.driver.plan.spares(Fault::Sleep) => {
            let (id, time) = (world.any_controller(), 100 + time_away(world));
            world.tell(&format!("the machine of controller {id} sleeps for {time} ms"));
            if let Some(controller) = world.controllers.get_mut(&id) {
                controller.clocks.asleep_since.get_or_insert(world.now);
            }
            world.stand_still(id, time);
        }
        7 if world.driver.plan.edition > 5 && !world.driver.plan.spares(Fault::Key) => {
            if !bad_key(world) {
                return;
            }
        }
        8 if world.driver.plan.edition > 5 && !world.driver.plan.spares(Fault::Release) => {
            if !change_program(world) {
                return;
            }
        }
        _ => return,
    }
    world.driver.faults += 1;
}

/// The clocks of one controller or of all say something else of a sudden, and some of them start with that.
fn bad_clocks(world: &mut World) {
    let jump = 1 + world.random.below(JUMP_MOST_MS);
    let (began, how) = match world.random.below(4) {
        0 => (EPOCH_MS, "right".to_owned()),
        1 => (EPOCH_MS - jump, format!("{jump} ms behind")),
        _ => (EPOCH_MS + jump, format!("{jump} ms ahead")),
    };
    let (one, starts) = (world.any_controller(), world.random.chance(300));
    let all = world.random.chance(300);
    world.tell(&format!("the clock of {} is {how}", if all { "all".to_owned() } else { format!("controller {one}") }));
    let ids: Vec<RaftId> = world.controllers.keys().copied().filter(|id| all || *id == one).collect();
    for id in ids {
        if let Some(controller) = world.controllers.get_mut(&id) {
            controller.clocks.began = began;
        }
        if starts {
            fail(world, id);
        }
    }
}

/// Some are away for so long that their tasks count as lost.
fn time_away(world: &mut World) -> u64 {
    let most = if world.random.chance(250) { 400_000 } else { 60_000 };
    world.random.below(most)
}

fn bad_controller(world: &mut World) {
    let leader = world.controllers.iter().find(|(_, one)| one.leads_now().is_some()).map(|(id, _)| *id);
    let any = world.any_controller();
    let id = leader.filter(|_| world.random.chance(500)).unwrap_or(any);
    if world.random.chance(100) {
        world.tell("all controllers lose power");
        let all: Vec<u64> = world.controllers.keys().copied().collect();
        for id in all {
            fail(world, id);
        }
        return;
    }
    world.tell(&format!("controller {id} crashes"));
    fail(world, id);
}

pub(crate) fn fail(world: &mut World, id: u64) {
    let survive = usize::try_from(world.random.below(3)).unwrap_or(0);
    world.crash(id, survive);
    let delay = 100 + world.random.below(15_000);
    world.start_after(delay, id);
}

fn bad_network(world: &mut World) {
    let agents = (0..world.agents.len()).map(agent_node);
    let clients = (0..world.clients.len()).map(client_node);
    let edges = (0..world.driver.edges.len()).map(edge_node);
    let all: Vec<Node> = world.controllers.keys().copied().chain(agents).chain(clients).chain(edges).collect();
    let share = 100 + world.random.below(500);
    let side: BTreeSet<Node> = all.iter().copied().filter(|_| world.random.chance(share)).collect();
    let one_way = world.random.chance(300);
    let how = if one_way { "aren't heard by the others" } else { "are cut off" };
    world.tell(&format!("machines {side:?} {how}"));
    world.network.heal();
    world.network.cut(&all, &side, one_way);
}

/// The machines of one zone fail, or every other one.
fn bad_zone(world: &mut World) {
    let zone = usize::try_from(world.random.below(4)).unwrap_or(0);
    let all = 0..world.agents.len();
    let lost: Vec<usize> = if zone < ZONES {
        world.tell(&format!("zone {zone} is lost"));
        if world.driver.plan.edition > 2 {
            let lies_there = |id: &RaftId| usize::try_from(*id).is_ok_and(|id| id % ZONES == zone);
            let controllers: Vec<RaftId> = world.controllers.keys().copied().filter(lies_there).collect();
            controllers.into_iter().for_each(|id| fail(world, id));
        }
        all.filter(|at| world.agents[*at].zone == format!("zone-{zone}")).collect()
    } else {
        world.tell("many machines are lost");
        all.filter(|_| world.random.chance(500)).collect()
    };
    for at in lost {
        bad_agent(world, at, true);
    }
}

/// A machine gets its notice.
fn reclaim(world: &mut World) {
    let at = usize::try_from(world.random.below(world.driver.plan.agents)).unwrap_or(0);
    let name = world.agents[at].name.clone();
    world.tell(&format!("the machine of agent {name} is reclaimed: two minutes of notice"));
    world.driver.drained.insert(name.clone());
    world.driver.instance_changes.push_back(InstanceChange::Drain(name));
    world.schedule(NOTICE_MS, Event::Reclaimed(at));
}

/// Somebody deregisters the instance of a machine that goes on, whatever it runs.
pub(crate) fn dismiss(world: &mut World, at: usize) {
    let name = world.agents[at].name.clone();
    world.tell(&format!("the instance of agent {name} is deregistered by force"));
    world.driver.dismissed.entry(name.clone()).or_insert(world.now);
    world.driver.instance_changes.push_back(InstanceChange::Deregister(name));
}

/// The controllers refuse an agent. Returns whether its instance was deregistered by force, which explains that.
pub(crate) fn is_dismissed(world: &mut World, at: usize, refused: &Refused) -> bool {
    let name = world.agents[at].name.clone();
    let Some(since) = world.driver.dismissed.get(&name).copied() else { return false };
    if refused.deregistered {
        world.tell(&format!("agent {name} hears that its instance was deregistered"));
        world.leave(at);
        return true;
    }
    if world.now < since + REMEMBERED_LEAST_MS {
        return false;
    }
    // It was away for so long that nobody remembers its instance: whoever runs the machine has to see to it.
    world.lose(at, true);
    world.succeed(at);
    true
}

/// Its time is over: it is gone for good, and another one comes.
pub(crate) fn reclaimed(world: &mut World, at: usize) {
    world.lose(at, true);
    let name = world.agents[at].name.clone();
    world.driver.instance_changes.push_back(InstanceChange::Deregister(name));
    world.succeed(at);
}

fn bad_agent(world: &mut World, at: usize, whole: bool) {
    if world.agents[at].is_destroyed {
        return;
    }
    let what = if whole { "the machine of agent" } else { "agent" };
    world.tell(&format!("{what} {} fails", world.agents[at].name));
    world.lose(at, whole);
    let away = time_away(world);
    if world.driver.plan.edition > 2 && !whole {
        forget(world, at);
    }
    world.start_agent_after(100 + away, at);
}

/// What an agent that was killed has left in its journal: not what it had queued, and nothing at all where that is damaged.
fn forget(world: &mut World, at: usize) {
    world.agents[at].queued_survive = world.random.below(3);
    if world.random.chance(100) {
        world.tell(&format!("the journal of agent {} is damaged", world.agents[at].name));
        world.agents[at].lose_journal();
    }
}

/// All faults end: what is down starts, what is cut is whole.
pub(crate) fn heal(world: &mut World) {
    world.tell("all faults end");
    world.driver.plan = world.driver.plan.healed();
    world.conditions = world.driver.plan.conditions();
    world.network.heal();
    world.no_images_until = 0;
    world.all_go_on();
    let all: Vec<u64> = world.controllers.keys().copied().collect();
    for id in all {
        if let Some(controller) = world.controllers.get_mut(&id) {
            controller.paused_until = 0;
            controller.clocks.began = EPOCH_MS;
            controller.key_file = vec![RIGHT_KEY];
        }
        if world.controllers.get_mut(&id).is_some_and(Controller::upgrade) {
            world.crash(id, 0);
        }
        world.start(id);
    }
    for at in 0..world.agents.len() {
        world.start_agent(at);
    }
}
