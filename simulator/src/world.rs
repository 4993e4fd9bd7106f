//! The world: a queue of events, one clock, one generator, and all machines.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use drydock_consensus::core::{Input as RaftInput, PeerMessage};
use drydock_consensus::snapshot::ServeEnd;
use drydock_consensus::{Config, Membership, RaftId, SnapshotMeta};
use drydock_engine::{EffectId, JournalWrite, RuntimeOp};
use drydock_leader::Fate;
use drydock_leader::session::Input as SessionInput;
use drydock_linearizable::Register;
use drydock_proto::agent::agent_message::Message as Up;
use drydock_proto::agent::controller_message::Message as Down;
use drydock_state::{Command, Outcome, State};

use crate::agent::Agent;
use crate::applications::Application;
use crate::bugs::Bug;
use crate::checks::Ledger;
use crate::client::{Client, REGISTERS, setup};
use crate::controller::{Call, Controller, Out};
use crate::edge::{Edge, Sent};
use crate::errands::Errand;
use crate::faults::{Fault, Plan};
use crate::launcher::Launcher;
use crate::leader::Conn;
use crate::machine::{History, remember};
use crate::network::{Network, Node};
use crate::random::Random;
use crate::rehearsal::{Watch, scope};
use crate::replace::Replacement;
use crate::rest::Rest;
use crate::standing::Standing;
use crate::story::Story;

/// Milliseconds of virtual time.
pub(crate) type Time = u64;

/// Most that a late message is late, in milliseconds: elections come and go meanwhile.
const LATE_MOST_MS: Time = 20_000;
/// How often controllers ask each other what their clocks say, in milliseconds.
const CLOCKS_EVERY_MS: Time = 2_000;
/// Tasks that a controller writes into a snapshot in a millisecond.
const TASKS_WRITTEN_PER_MS: Time = 1_000;

/// What happens at a moment. Small, since very many are queued.
#[derive(Debug)]
pub(crate) enum Event {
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
    Bad,
    /// A machine that had its notice goes, and another one takes its place.
    Reclaimed(usize),
    /// An instance needn't be drained any more.
    Drained(String),
    /// The next step of replacing a controller.
    Replace,
    /// The leader samples the metrics.
    Sample,
    /// Clients come to an edge.
    Edge(usize),
    /// A request of theirs is over.
    Answered(Box<Sent>),
}

/// Everything.
pub struct World {
    pub(crate) plan: Plan,
    /// The controllers' settings of consensus.
    pub(crate) config: Config,
    pub(crate) random: Random,
    pub(crate) now: Time,
    queue: BTreeMap<(Time, u64), Event>,
    queued: u64,
    pub(crate) controllers: BTreeMap<RaftId, Controller>,
    pub(crate) agents: Vec<Agent>,
    pub(crate) journal_at: Vec<Time>,
    pub(crate) standing: Standing,
    /// When each controller is asked again, if nothing happens before.
    wakes: BTreeMap<RaftId, Time>,
    pub(crate) clients: Vec<Client>,
    /// By the numbers of their clients, which come after all others.
    pub(crate) applications: BTreeMap<usize, Application>,
    pub(crate) launcher: Launcher,
    pub(crate) edges: Vec<Edge>,
    /// What the first client makes before anything else is asked for.
    pub(crate) setup: Vec<Command>,
    /// What is to be done about machines.
    pub(crate) errands: VecDeque<Errand>,
    /// Agents whose instances are to be drained.
    pub(crate) drained: BTreeSet<String>,
    /// Agents whose instance was deregistered while they lived, and since when.
    pub(crate) dismissed: BTreeMap<String, Time>,
    pub(crate) replacement: Option<Replacement>,
    pub(crate) last_call: Call,
    pub(crate) highest_told: u64,
    pub(crate) network: Network,
    pub(crate) ledger: Ledger,
    /// Entries that needn't be applied by every replica.
    history: History,
    /// The last call for whose answer its client's patience is over.
    pub(crate) given_up: Call,
    /// Writes that a controller read only then.
    pub(crate) came_late: BTreeSet<Call>,
    /// What clients wrote and read.
    pub(crate) registers: [Register; REGISTERS],
    /// Until then no image can be pulled.
    pub(crate) no_images_until: Time,
    pub(crate) story: Story,
    pub(crate) violation: Option<String>,
    /// Faults that were injected.
    pub(crate) faults: u64,
    /// Requests that edges have sent to targets.
    pub(crate) requests: u64,
    /// Takes what is committed in the ledger's place, in a rehearsal.
    pub(crate) watch: Option<Watch>,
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

impl World {
    /// A world in which nothing has happened yet.
    ///
    /// # Errors
    /// The plan has no controllers.
    pub fn new(seed: u64, plan: Plan) -> Result<Self, String> {
        Self::starting_at(0, seed, plan)
    }

    /// Like [`Self::new`], at a later time than the epoch.
    pub(crate) fn starting_at(now: Time, seed: u64, plan: Plan) -> Result<Self, String> {
        let ids = 1..=plan.controllers;
        let addresses: Vec<String> = ids.clone().map(|id| format!("c{id}")).collect();
        let members = ids.clone().map(|id| (id, format!("c{id}").into_bytes()));
        let members = Membership::bootstrap(members).map_err(|error| error.to_string())?;
        let scope = scope();
        let controller = |id| (id, Controller::new(id, scope.clone(), addresses.clone(), members.clone(), plan.bug));
        let agent = |at: u64| {
            let room = (1_024 + 1_024 * u32::try_from(at % 3).unwrap_or(0), 8_192);
            let agent = Agent::new(format!("a{at}"), format!("zone-{}", at % 3), room, addresses.clone());
            agent.with_bug(plan.bug)
        };
        let mut world = Self {
            plan,
            config: config(),
            random: Random::new(seed),
            now,
            queue: BTreeMap::new(),
            queued: 0,
            controllers: ids.clone().map(controller).collect(),
            agents: (0..plan.agents).map(agent).collect(),
            journal_at: (0..plan.agents).map(|_| 0).collect(),
            standing: Standing::new(),
            wakes: BTreeMap::new(),
            clients: (0..plan.queue_clients + if plan.edition > 2 { 4 } else { 3 })
                .map(|_| Client::default())
                .collect(),
            applications: BTreeMap::new(),
            launcher: Launcher::default(),
            edges: Vec::new(),
            setup: setup(plan.edition),
            errands: VecDeque::new(),
            drained: BTreeSet::new(),
            dismissed: BTreeMap::new(),
            replacement: None,
            last_call: 0,
            highest_told: 0,
            network: Network::default(),
            ledger: Ledger::with_bug(plan.bug),
            history: History::new(),
            given_up: 0,
            came_late: BTreeSet::new(),
            registers: Default::default(),
            no_images_until: 0,
            story: Story::default(),
            violation: None,
            faults: 0,
            requests: 0,
            watch: None,
            rest: Rest::default(),
        };
        let has_releases = plan.edition > 5 && plan.bad_every > 0 && !plan.spares(Fault::Release);
        if has_releases && world.random.chance(500) {
            world.controllers.values_mut().for_each(Controller::released);
        }
        world.controllers.values_mut().for_each(|one| one.looks_back = plan.edition > 7);
        for id in ids {
            world.at(0, Event::Start(id));
        }
        for at in 0..world.agents.len() {
            world.at(100, Event::AgentStart(at));
        }
        for at in 0..world.clients.len() {
            world.at(1_000, Event::Think(at));
        }
        if plan.bad_every > 0 {
            world.at(5_000, Event::Bad);
        }
        Ok(world)
    }

    pub(crate) fn at(&mut self, delay: Time, event: Event) {
        self.queued += 1;
        self.queue.insert((self.now + delay, self.queued), event);
    }

    pub(crate) fn tell(&mut self, what: &str) {
        self.story.tell(self.now, what);
    }

    pub(crate) fn violate(&mut self, what: String) {
        self.tell(&format!("VIOLATION: {what}"));
        self.violation.get_or_insert(what);
    }

    /// What the checkers found, for whoever plays something else than a night. No time passes any more after it.
    pub(crate) fn sound(&self) -> Result<(), String> {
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
    pub(crate) fn state(&self) -> Option<&State> {
        self.controllers.values().max_by_key(|one| (one.leads_now(), one.state().1)).map(|one| one.state().0)
    }

    pub(crate) fn event(&mut self, event: Event) {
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
            Event::Bad => self.bad(),
            Event::Reclaimed(at) => self.reclaimed(at),
            Event::Drained(name) => drop(self.drained.remove(&name)),
            Event::Replace => self.replace(),
            Event::Sample => self.sample_metrics(),
            Event::Edge(at) => self.edge(at),
            Event::Answered(sent) => self.request_ends(&sent),
        }
    }

    pub(crate) fn lives(&self, id: RaftId, life: u64) -> bool {
        self.controllers.get(&id).is_some_and(|controller| controller.life == life && controller.is_up())
    }

    pub(crate) fn start(&mut self, id: RaftId) {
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
    pub(crate) fn crash(&mut self, id: RaftId, survive: usize) {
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
    pub(crate) fn with(&mut self, id: RaftId, change: impl FnOnce(&mut Controller)) {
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
                let delay = 1 + self.random.below(self.plan.sync_most);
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
            Out::Handled(payload) => self.ledger.activity.handled(&payload),
            Out::Applied(entry) => {
                self.story.mix(entry.index ^ entry.state.digest());
                if let Some(watch) = &mut self.watch {
                    if let Some(agreed) = watch.applied(self.now, &entry) {
                        self.controllers.values().for_each(|controller| controller.agree(&agreed));
                    }
                    return;
                }
                let readable = match entry.outcome {
                    Outcome::ParameterPut(_) => self.can_read(&entry.state),
                    _ => Ok(()),
                };
                match readable.and_then(|()| self.ledger.applied(id, self.now, &entry)) {
                    Ok(Some(agreed)) if self.plan.bug.is_none() => {
                        self.controllers.values().for_each(|one| one.agree(&agreed));
                        remember(&mut self.history, agreed);
                    }
                    Ok(_) => {}
                    Err(why) => self.violate(why),
                }
            }
            Out::Leads(term) => {
                self.tell(&format!("controller {id} leads term {term}"));
                let term = if self.has(Bug::TermOfAnother) { 1 } else { term };
                if let Err(why) = self.ledger.leads(term, id) {
                    self.violate(why);
                }
            }
            // A rehearsal's services may follow other rules than a night's.
            Out::Finding(_) if self.watch.is_some() => {}
            Out::Violation(why) | Out::Finding(why) => self.violate(format!("controller {id}: {why}")),
        }
    }

    fn send(&mut self, message: &PeerMessage) {
        let (from, to) = (message.from, message.to);
        if self.network.is_cut(from, to) || self.random.chance(self.plan.loss) {
            return;
        }
        // A switch that was full, a route that was long: older than what came after it.
        let late = self.plan.late > 0 && self.random.chance(self.plan.late);
        let late = if late { 1_000 + self.random.below(LATE_MOST_MS) } else { 0 };
        let copies = if self.random.chance(self.plan.doubled) { 2 } else { 1 };
        for _ in 0..copies {
            let delay = 1 + self.random.below(self.plan.delay_most);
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
        self.plan.bug == Some(bug)
    }
}
