//! The world: a queue of events, one clock, one generator, and all machines.

use std::collections::{BTreeMap, BTreeSet};

use drydock_consensus::core::{Input as RaftInput, PeerMessage};
use drydock_consensus::snapshot::ServeEnd;
use drydock_consensus::{Config, Membership, RaftId, SnapshotMeta};
use drydock_engine::{EffectId, JournalWrite, RuntimeOp};
use drydock_leader::Fate;
use drydock_leader::session::Input as SessionInput;
use drydock_proto::agent::agent_message::Message as Up;
use drydock_proto::agent::controller_message::Message as Down;
use drydock_state::{Command, State};

use crate::agent::Agent;
use crate::bugs::Bug;
use crate::client::Client;
use crate::controller::{Call, Controller, Out};
use crate::driver::Driver;
use crate::launcher::Launcher;
use crate::leader::Conn;
use crate::machine::{Agreed, History, remember};
use crate::network::{Network, Node};
use crate::random::Random;
use crate::rest::Rest;
use crate::scope;
use crate::standing::Standing;
use crate::story::Story;

/// Milliseconds of virtual time.
pub type Time = u64;

/// Most that a late message is late, in milliseconds: elections come and go meanwhile.
const LATE_MOST_MS: Time = 20_000;
/// How often controllers ask each other what their clocks say, in milliseconds.
const CLOCKS_EVERY_MS: Time = 2_000;
/// Tasks that a controller writes into a snapshot in a millisecond.
const TASKS_WRITTEN_PER_MS: Time = 1_000;

/// What happens at a moment. Small, since very many are queued.
#[derive(Debug)]
pub(crate) enum Event<E> {
    Peer(Box<PeerMessage>),
    Tick(RaftId, u64),
    /// A controller asks the others what their clocks say.
    Clocks(RaftId, u64),
    Synced(RaftId, u64),
    Wake(RaftId, u64),
    Start(RaftId),
    SnapshotMade(RaftId, u64),
    SnapshotFetched(RaftId, u64, RaftId, Box<SnapshotMeta>),
    Up(Conn, Box<Up>),
    Down(Conn, Box<Down>),
    AgentLearns(Conn),
    ControllerLearns(Conn),
    NoWelcome(usize, Conn),
    Dial(usize, u64),
    AgentTick(usize, u64),
    AgentStart(usize),
    /// The boot time of one of the launcher's machines is over.
    Boot(usize),
    /// A process that stood still until now goes on.
    GoesOn(Node, Time),
    /// A stream has come to its controller.
    Opened(Conn),
    Op(usize, u64, EffectId, Box<RuntimeOp>),
    Journaled(usize, u64, EffectId, Vec<JournalWrite>),
    Call(Call, RaftId, Box<Option<Command>>),
    /// With what a read found.
    Answer(Call, Box<Fate>, u64),
    Think(usize),
    Late(Call),
    /// The leader samples the metrics.
    Sample,
    Driver(E),
}

/// How well the network and the disks work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Conditions {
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
}

impl Conditions {
    /// Everything works.
    pub const CALM: Self = Self { loss: 0, doubled: 0, broken: 0, delay_most: 5, late: 0, sync_most: 2 };
}

/// All machines, and the [`Driver`] that gives them their work.
pub struct World<D: Driver> {
    /// Whoever plays in this world.
    pub driver: D,
    /// They may change at any time.
    pub conditions: Conditions,
    /// The settings of consensus for the controllers that start from now on.
    pub config: Config,
    /// The only source of chance.
    pub random: Random,
    /// Milliseconds since [`crate::EPOCH_MS`].
    pub now: Time,
    queue: BTreeMap<(Time, u64), Event<D::Event>>,
    queued: u64,
    pub(crate) bug: Option<Bug>,
    /// Whether they run or not.
    pub controllers: BTreeMap<RaftId, Controller>,
    /// Those of the first controllers, which new agents are given.
    pub addresses: Vec<String>,
    /// Add one with [`Self::add_agent`].
    pub agents: Vec<Agent>,
    pub(crate) journal_at: Vec<Time>,
    /// Whether the operations and writes that an agent has begun end without it after its crash.
    pub work_outlives_agents: bool,
    pub(crate) standing: Standing<D::Event>,
    /// When each controller is asked again, if nothing happens before.
    wakes: BTreeMap<RaftId, Time>,
    /// Add one with [`Self::add_client`].
    pub clients: Vec<Client>,
    /// Idle until [`Self::start_launcher`].
    pub launcher: Launcher,
    pub(crate) last_call: Call,
    pub(crate) highest_told: u64,
    /// Between all machines and clients.
    pub network: Network,
    /// Who has led each term.
    leaders: BTreeMap<u64, RaftId>,
    /// Which machine runs each task.
    pub(crate) owners: BTreeMap<String, String>,
    /// Entries that needn't be applied by every replica.
    history: History,
    /// The last call for whose answer its client's patience is over.
    pub(crate) given_up: Call,
    /// Writes that a controller read only then.
    pub(crate) came_late: BTreeSet<Call>,
    /// Until then no image can be pulled.
    pub no_images_until: Time,
    /// What has been told.
    pub story: Story,
    /// The first thing that must never be.
    pub violation: Option<String>,
    pub(crate) rest: Rest,
}

/// Snapshots so often that every night has some.
fn config() -> Config {
    Config {
        snapshot_every_entries: 200,
        snapshot_log_factor: 1,
        trailing_entries: 30,
        entry_cache_bytes: 64 * 1024,
        ..Config::default()
    }
}

impl<D: Driver> World<D> {
    /// A world whose controllers are about to start, and that has no agents or clients yet.
    ///
    /// # Errors
    /// It has no controllers.
    pub fn new(driver: D, now: Time, seed: u64, controllers: u64, bug: Option<Bug>) -> Result<Self, String> {
        let ids = 1..=controllers;
        let addresses: Vec<String> = ids.clone().map(|id| format!("c{id}")).collect();
        let members = ids.clone().map(|id| (id, format!("c{id}").into_bytes()));
        let members = Membership::bootstrap(members).map_err(|error| error.to_string())?;
        let controller = |id| (id, Controller::new(id, scope(), addresses.clone(), members.clone(), bug));
        let mut world = Self {
            driver,
            conditions: Conditions::CALM,
            config: config(),
            random: Random::new(seed),
            now,
            queue: BTreeMap::new(),
            queued: 0,
            bug,
            controllers: ids.clone().map(controller).collect(),
            addresses,
            agents: Vec::new(),
            journal_at: Vec::new(),
            work_outlives_agents: true,
            standing: Standing::new(),
            wakes: BTreeMap::new(),
            clients: Vec::new(),
            launcher: Launcher::default(),
            last_call: 0,
            highest_told: 0,
            network: Network::default(),
            leaders: BTreeMap::new(),
            owners: BTreeMap::new(),
            history: History::new(),
            given_up: 0,
            came_late: BTreeSet::new(),
            no_images_until: 0,
            story: Story::default(),
            violation: None,
            rest: Rest::default(),
        };
        for id in ids {
            world.start_after(0, id);
        }
        Ok(world)
    }

    /// Gives the driver an event of its own after a delay.
    pub fn schedule(&mut self, delay: Time, event: D::Event) {
        self.at(delay, Event::Driver(event));
    }

    /// Starts a controller after a delay, unless it runs by then.
    pub fn start_after(&mut self, delay: Time, id: RaftId) {
        self.at(delay, Event::Start(id));
    }

    /// One of the controllers.
    pub fn any_controller(&mut self) -> RaftId {
        let all = u64::try_from(self.controllers.len()).unwrap_or(1);
        let at = usize::try_from(self.random.below(all)).unwrap_or_default();
        self.controllers.keys().nth(at).copied().unwrap_or_default()
    }

    /// Lets the controllers that run take an entry over, instead of applying it.
    pub(crate) fn share(&self, agreed: &Agreed) {
        self.controllers.values().for_each(|controller| controller.agree(agreed));
    }

    /// Lets all controllers take an entry over, also those that read their logs again later.
    pub fn agree(&mut self, agreed: Agreed) {
        self.share(&agreed);
        remember(&mut self.history, agreed);
    }

    pub(crate) fn at(&mut self, delay: Time, event: Event<D::Event>) {
        self.queued += 1;
        self.queue.insert((self.now + delay, self.queued), event);
    }

    /// Adds a line to the story.
    pub fn tell(&mut self, what: &str) {
        self.story.tell(self.now, what);
    }

    /// Something has happened that must never be. The world stops.
    pub fn violate(&mut self, what: String) {
        self.tell(&format!("VIOLATION: {what}"));
        self.violation.get_or_insert(what);
    }

    /// No time passes any more after a violation.
    ///
    /// # Errors
    /// The violation.
    pub fn sound(&self) -> Result<(), String> {
        let told = |why: &String| Err(format!("the simulator found a fault in the control plane: {why}"));
        self.violation.as_ref().map_or(Ok(()), told)
    }

    /// Lets so many milliseconds pass, or fewer where something is violated.
    pub fn run(&mut self, time: Time) {
        let until = self.now + time;
        while self.violation.is_none()
            && let Some(entry) = self.queue.first_entry().filter(|entry| entry.key().0 <= until)
        {
            let ((at, _), event) = entry.remove_entry();
            self.now = at;
            self.event(event);
        }
        self.now = until;
    }

    /// The state of the controller that leads, or of the furthest one.
    pub fn state(&self) -> Option<&State> {
        self.controllers.values().max_by_key(|one| (one.leads_now(), one.state().1)).map(|one| one.state().0)
    }

    pub(crate) fn event(&mut self, event: Event<D::Event>) {
        let Some(event) = self.unless_missed(event) else { return };
        match event {
            Event::Peer(message) => {
                let (from, to) = (message.from, message.to);
                let reads = self.controllers.get(&from).map(|one| one.reads);
                self.with(to, |controller| {
                    reads.into_iter().for_each(|reads| controller.greeted(from, reads));
                    controller.input(RaftInput::Step(*message));
                });
            }
            Event::Tick(id, life) => {
                if self.lives(id, life) && !self.pauses_ticks(id, life) {
                    // Clocks run up to a tenth too slow or too fast, each its own way.
                    self.at(45 + (id * 7) % 11, Event::Tick(id, life));
                    let now = self.now;
                    self.with(id, |controller| controller.tick(now));
                }
            }
            Event::Clocks(id, life) => {
                if self.lives(id, life) {
                    self.at(CLOCKS_EVERY_MS, Event::Clocks(id, life));
                    self.compare_clocks(id);
                }
            }
            Event::Synced(id, life) if self.lives(id, life) => self.synced(id),
            Event::Wake(id, life) => {
                // One that a sooner one took the place of is void.
                if self.wakes.get(&id) == Some(&self.now) {
                    self.wakes.remove(&id);
                    if self.lives(id, life) {
                        self.with(id, |_| {});
                    }
                }
            }
            Event::Start(id) => self.start(id),
            Event::SnapshotMade(id, life) if self.lives(id, life) => {
                let made = self.controllers.get_mut(&id).map_or(Ok(()), Controller::snapshot_made);
                match made {
                    Ok(()) => self.with(id, |_| {}),
                    Err(why) => self.violate(format!("controller {id} can't write a snapshot: {why}")),
                }
            }
            Event::SnapshotFetched(id, life, from, meta) if self.lives(id, life) => self.fetched(id, from, *meta),
            Event::Synced(..) | Event::SnapshotMade(..) | Event::SnapshotFetched(..) => {}
            Event::Up(conn, message) => self.up(conn, *message),
            Event::Down(conn, message) => self.down(conn, *message),
            Event::AgentLearns(conn) => {
                self.agent_learns(conn, None);
                self.network.learned(conn);
            }
            Event::ControllerLearns(conn) => self.controller_learns(conn),
            Event::NoWelcome(at, conn) => {
                if self.agents[at].line.as_ref().is_some_and(|line| line.conn == conn && line.pulse.is_none()) {
                    self.agent_learns(conn, None);
                }
            }
            Event::Dial(at, life) if self.agents[at].life == life => self.dial(at),
            Event::AgentTick(at, life) if self.agents[at].life == life => self.agent_tick(at),
            Event::AgentStart(at) => self.start_agent(at),
            Event::Boot(place) => self.boot(place),
            Event::Dial(..) | Event::AgentTick(..) => {}
            Event::Op(at, life, id, op) => self.operated((at, life), id, op),
            Event::Journaled(at, life, id, writes) => self.journaled((at, life), id, writes),
            Event::GoesOn(node, until) => self.goes_on(node, until),
            Event::Opened(conn) => self.opened(conn),
            Event::Call(call, to, command) => self.called(call, to, *command),
            Event::Answer(call, fate, found) => self.answered(call, *fate, found),
            Event::Think(at) => self.think(at),
            Event::Late(call) => self.late(call),
            Event::Sample => self.sample_metrics(),
            Event::Driver(event) => D::event(self, event),
        }
    }

    pub(crate) fn lives(&self, id: RaftId, life: u64) -> bool {
        self.controllers.get(&id).is_some_and(|controller| controller.life == life && controller.is_up())
    }

    /// Starts a controller, unless it runs.
    pub fn start(&mut self, id: RaftId) {
        let seed = self.random.draw();
        let Some(controller) = self.controllers.get_mut(&id).filter(|controller| !controller.is_up()) else { return };
        let started = controller.start(self.config.clone(), seed, self.history.clone());
        let life = controller.life;
        match started {
            Ok(()) => {
                self.tell(&format!("controller {id} starts"));
                let first = self.random.below(50);
                self.at(first, Event::Tick(id, life));
                self.at(first, Event::Clocks(id, life));
                self.with(id, |_| {});
            }
            Err(why) => self.violate(format!("controller {id} can't start: {why}")),
        }
    }

    fn compare_clocks(&mut self, id: RaftId) {
        let answers = |other: &RaftId| {
            let apart = self.network.is_cut(id, *other) || self.network.is_cut(*other, id);
            *other != id && !apart && !self.standing.contains_key(other)
        };
        let others = || self.controllers.iter().filter(|(other, one)| answers(other) && one.is_up());
        let told: Vec<_> = others().map(|(_, one)| one.clocks.wall(self.now)).collect();
        let keys: Vec<_> = others().map(|(other, one)| (*other, one.keys())).collect();
        let (now, voters) = (self.now, self.controllers.len());
        if let Some(controller) = self.controllers.get_mut(&id) {
            controller.look(told.into_iter(), voters, now);
            controller.compare_keys(keys);
        }
    }

    fn synced(&mut self, id: RaftId) {
        let now = self.now;
        let Some(controller) = self.controllers.get_mut(&id) else { return };
        match controller.synced(now) {
            Ok(None) => self.with(id, |_| {}),
            Ok(Some(fatal)) => self.violate(format!("controller {id}: {fatal}")),
            // What can't be synced ends the process.
            Err(why) => {
                self.tell(&format!("controller {id} ends: {why}"));
                self.crash(id, 0);
                self.at(500, Event::Start(id));
            }
        }
    }

    /// A controller's process ends, and with it its streams.
    pub fn crash(&mut self, id: RaftId, survive: usize) {
        self.resume_ticks();
        if let Some(controller) = self.controllers.get_mut(&id) {
            controller.crash(survive);
        }
        let conns: Vec<Conn> =
            self.network.streams.iter().filter(|(_, stream)| stream.controller == id).map(|(conn, _)| conn).collect();
        for conn in conns {
            self.hang_up(conn);
        }
        self.go_on(id);
    }

    /// Changes a controller, and does what it then wants.
    pub fn with(&mut self, id: RaftId, change: impl FnOnce(&mut Controller)) {
        let Some(controller) = self.controllers.get_mut(&id).filter(|controller| controller.is_up()) else { return };
        change(controller);
        loop {
            let now = self.now;
            let Some(controller) = self.controllers.get_mut(&id) else { return };
            let outs = controller.turn(now);
            for out in outs {
                self.carry_out(id, out);
            }
            if !self.pump(id) {
                break;
            }
        }
        let (now, Some(controller)) = (self.now, self.controllers.get_mut(&id)) else { return };
        if let Some(at) = controller.wake_at.take() {
            let (at, life) = (at.max(now + 1), controller.life);
            if self.wakes.get(&id).is_none_or(|wake| at < *wake || *wake <= now) {
                self.wakes.insert(id, at);
                self.at(at - now, Event::Wake(id, life));
            }
        }
    }

    /// Gives a leader what waits in the streams of sessions that listen.
    fn pump(&mut self, id: RaftId) -> bool {
        let now = self.now;
        let Some(controller) = self.controllers.get_mut(&id) else { return false };
        if controller.paused_until > now {
            return false;
        }
        let mut any = false;
        for conn in self.network.unheard(id) {
            while controller.listens(conn)
                && let Some(message) = self.network.take(conn)
            {
                controller.session(conn, SessionInput::Message(Box::new(message)), now);
                any = true;
            }
        }
        any
    }

    fn carry_out(&mut self, id: RaftId, out: Out) {
        let life = self.controllers.get(&id).map_or(0, |controller| controller.life);
        match out {
            Out::Peer(message) => self.send(&message),
            Out::Sync => {
                self.resume_ticks();
                let delay = 1 + self.random.below(self.conditions.sync_most);
                self.at(delay, Event::Synced(id, life));
            }
            Out::Fetch(from, meta) => {
                let delay = 20 + self.random.below(200);
                self.at(delay, Event::SnapshotFetched(id, life, from, Box::new(meta)));
            }
            Out::SnapshotMade => {
                let tasks = self.state().map_or(0, State::task_count);
                let delay = 5 + self.random.below(100) + Time::try_from(tasks).unwrap_or(0) / TASKS_WRITTEN_PER_MS;
                self.at(delay, Event::SnapshotMade(id, life));
            }
            Out::Down(conn, message) => self.send_down(conn, message),
            Out::Close(conn) => self.hang_up(conn),
            Out::Answer(call, fate) => self.send_answer(id, call, fate),
            Out::Prepared(call, command) => self.prepared(call, *command),
            Out::Handled(payload) => self.driver.handled(&payload),
            Out::Applied(entry) => {
                self.story.mix(entry.index ^ entry.state.digest());
                D::applied(self, id, &entry);
            }
            Out::Leads(term) => {
                self.tell(&format!("controller {id} leads term {term}"));
                let term = if self.has(Bug::TermOfAnother) { 1 } else { term };
                if let Some(other) = self.leaders.insert(term, id).filter(|other| *other != id) {
                    self.violate(format!("controllers {other} and {id} both lead term {term}"));
                }
            }
            Out::Finding(_) if !D::HEEDS_FINDINGS => {}
            Out::Violation(why) | Out::Finding(why) => self.violate(format!("controller {id}: {why}")),
        }
    }

    fn send(&mut self, message: &PeerMessage) {
        let (from, to) = (message.from, message.to);
        if self.network.is_cut(from, to) || self.random.chance(self.conditions.loss) {
            return;
        }
        // A switch that was full, a route that was long: older than what came after it.
        let late = self.conditions.late > 0 && self.random.chance(self.conditions.late);
        let late = if late { 1_000 + self.random.below(LATE_MOST_MS) } else { 0 };
        let copies = if self.random.chance(self.conditions.doubled) { 2 } else { 1 };
        for _ in 0..copies {
            let delay = 1 + self.random.below(self.conditions.delay_most);
            self.at(late + delay, Event::Peer(Box::new(message.clone())));
        }
    }

    fn fetched(&mut self, id: RaftId, from: RaftId, meta: SnapshotMeta) {
        let reachable = !self.network.is_cut(from, id) && !self.network.is_cut(id, from);
        let giver = self.controllers.get(&from).filter(|giver| reachable && giver.is_up());
        let file = giver.and_then(|giver| giver.files.get(&(meta.term, meta.index)).cloned());
        let file = file.filter(|(found, _)| found.same_file(&meta));
        let ok = file.is_some();
        let key = (meta.term, meta.index);
        self.with(id, |controller| {
            controller.files.extend(file.map(|file| (key, file)));
            controller.input(RaftInput::SnapshotFetched { meta, ok });
        });
        let end = if ok { ServeEnd::Complete } else { ServeEnd::Aborted };
        if reachable {
            self.with(from, |controller| controller.input(RaftInput::SnapshotServed { to: id, end }));
        }
    }

    /// Whether this bug is planted.
    pub(crate) fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }
}
