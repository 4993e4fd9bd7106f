//! A night as the driver of a world: what it keeps beside the machines, and who gets each of the world's calls.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

use drydock_consensus::RaftId;
use drydock_linearizable::Register;
use drydock_proto::agent::Refused;
use drydock_simulator::client::Asked;
use drydock_simulator::controller::Controller;
use drydock_simulator::machine::Entry;
use drydock_simulator::{Driver, Time};
use drydock_state::{Command, Outcome, State};

use crate::applications::Application;
use crate::checks::room::has_room;
use crate::checks::{Ledger, check_plan};
use crate::edge::{self, Edge, Sent};
use crate::faults::{self, Fault, Plan};
use crate::instance_changes::InstanceChange;
use crate::planted::Planted;
use crate::replace::{self, Replacement};
use crate::unlike::can_read;
use crate::workload::{self, REGISTERS};

/// The chance per mille that a new machine's agent never starts, while agents fail.
const NEVER_REGISTERS: u64 = 50;

pub(crate) type World = drydock_simulator::World<Night>;

/// What happens at a moment, beside the machines' own events.
pub(crate) enum Event {
    Bad,
    /// A machine that had its notice goes, and another one takes its place.
    Reclaimed(usize),
    /// An instance needn't be drained any more.
    Drained(String),
    /// The next step of replacing a controller.
    Replace,
    /// Clients come to an edge.
    Edge(usize),
    /// A request of theirs is over.
    Answered(Box<Sent>),
}

pub(crate) struct Night {
    pub(crate) plan: Plan,
    /// By the numbers of their clients, which come after all others.
    pub(crate) applications: BTreeMap<usize, Application>,
    pub(crate) edges: Vec<Edge>,
    /// What the first client makes before anything else is asked for.
    pub(crate) setup: Vec<Command>,
    /// Clients ask nothing new.
    pub(crate) is_ending: bool,
    /// The last task that each client ran: asked for again now and then, as if the answer had been lost.
    pub(crate) ran: BTreeMap<usize, Command>,
    /// What is to be done about machines.
    pub(crate) instance_changes: VecDeque<InstanceChange>,
    /// Agents whose instances are to be drained.
    pub(crate) drained: BTreeSet<String>,
    /// Agents whose instance was deregistered while they lived, and since when.
    pub(crate) dismissed: BTreeMap<String, Time>,
    pub(crate) replacement: Option<Replacement>,
    pub(crate) ledger: Ledger,
    /// What clients wrote and read.
    pub(crate) registers: [Register; REGISTERS],
    /// Faults that were injected.
    pub(crate) faults: u64,
    /// Requests that edges have sent to targets.
    pub(crate) requests: u64,
}

impl Night {
    /// The world of a plan, in which nothing has happened yet.
    pub(crate) fn begin(seed: u64, plan: Plan) -> Result<World, String> {
        let night = Self {
            plan,
            applications: BTreeMap::new(),
            edges: Vec::new(),
            setup: workload::setup(plan.edition),
            is_ending: false,
            ran: BTreeMap::new(),
            instance_changes: VecDeque::new(),
            drained: BTreeSet::new(),
            dismissed: BTreeMap::new(),
            replacement: None,
            ledger: Ledger::with_bug(plan.bug),
            registers: Default::default(),
            faults: 0,
            requests: 0,
        };
        let mut world = World::new(night, 0, seed, plan.controllers, plan.bug)?;
        world.conditions = plan.conditions();
        world.work_outlives_agents = plan.edition > 1;
        let has_releases = plan.edition > 5 && plan.bad_every > 0 && !plan.spares(Fault::Release);
        if has_releases && world.random.chance(500) {
            world.controllers.values_mut().for_each(Controller::released);
        }
        for controller in world.controllers.values_mut() {
            controller.looks_back = plan.edition > 7;
            controller.check_plan = Some(check_plan);
            controller.tampering = plan.bug.map(|bug| Rc::new(Planted(bug)) as _);
        }
        world.start_machines(plan.agents);
        for _ in 0..plan.queue_clients + if plan.edition > 2 { 4 } else { 3 } {
            let client = world.add_client();
            world.think_after(1_000, client);
        }
        if plan.bad_every > 0 {
            world.schedule(5_000, Event::Bad);
        }
        Ok(world)
    }
}

impl Driver for Night {
    type Event = Event;

    const HEEDS_FINDINGS: bool = true;

    fn event(world: &mut World, event: Event) {
        match event {
            Event::Bad => faults::bad(world),
            Event::Reclaimed(at) => faults::reclaimed(world, at),
            Event::Drained(name) => drop(world.driver.drained.remove(&name)),
            Event::Replace => replace::replace(world),
            Event::Edge(at) => edge::edge(world, at),
            Event::Answered(sent) => edge::request_ends(world, &sent),
        }
    }

    fn applied(world: &mut World, by: RaftId, entry: &Arc<Entry>) {
        let readable = match entry.outcome {
            Outcome::ParameterPut(_) => can_read(world, &entry.state),
            _ => Ok(()),
        };
        match readable.and_then(|()| world.driver.ledger.applied(by, world.now, entry)) {
            Ok(Some(agreed)) if world.driver.plan.bug.is_none() => world.agree(agreed),
            Ok(_) => {}
            Err(why) => world.violate(why),
        }
    }

    fn think(world: &mut World, client: usize) {
        workload::think(world, client);
    }

    /// Each try writes a value of its own: its name.
    fn sends(&mut self, asked: &mut Asked) {
        let Some(register) = asked.register.and_then(|register| self.registers.get_mut(register)) else { return };
        match &mut asked.command {
            Some(Command::TagResource(request)) => {
                register.write(asked.call);
                request.tags.iter_mut().for_each(|tag| tag.value = Some(asked.call.to_string()));
            }
            _ => register.read(asked.call),
        }
    }

    fn find(asked: &Asked, state: &State) -> u64 {
        asked.register.map_or(0, |register| workload::read(state, register))
    }

    fn succeeded(&mut self, client: usize, asked: Asked, entry: u64, found: u64, prepared: Option<Command>) {
        let register = asked.register.and_then(|register| self.registers.get_mut(register));
        match (asked.command, register) {
            (None, Some(register)) => register.seen(asked.call, found),
            (None, None) => {}
            (Some(command), register) => {
                if let Some(register) = register {
                    register.written(asked.call);
                }
                if matches!(command, Command::RunTask(_)) {
                    self.ran.insert(client, command.clone());
                }
                self.ledger.acknowledged(entry, prepared.unwrap_or(command));
            }
        }
    }

    fn handled(&mut self, payload: &str) {
        self.ledger.activity.handled(payload);
    }

    fn container_started(world: &World, agent: usize) -> Result<(), String> {
        let agent = &world.agents[agent];
        has_room(agent, agent.clock + world.now)
    }

    fn told_to_stop(world: &mut World, task: &str) -> Result<(), String> {
        world.driver.ledger.told_to_stop(task, world.now)
    }

    fn refused(world: &mut World, agent: usize, refused: &Refused) -> bool {
        faults::is_dismissed(world, agent, refused)
    }

    fn fails_to_boot(world: &mut World) -> bool {
        let plan = world.driver.plan;
        let fails = plan.bad_every > 0 && !plan.spares(Fault::Agent) && world.random.chance(NEVER_REGISTERS);
        world.driver.faults += u64::from(fails);
        fails
    }
}
