//! One seed from its faults to the quiet after them: first everything goes wrong, then nothing does any more, and by a
//! deadline all must be as the clients said.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

use drydock_engine::simulated::Row;
use drydock_leader::limits::{CLOCK_OFF_MS, CLOCK_STEADY_MS};
use drydock_linearizable::Register;
use drydock_model::status::{DesiredStatus, InstanceStatus, TaskStatus};
use drydock_reconcile::explain_service;
use drydock_simulator::EPOCH_MS;
use drydock_state::State;

use crate::applications::{rounds, start_applications, unfinished_round};
use crate::checks::services::FiredTimers;
use crate::driver::{Night, World};
use crate::edge::{open_edges, unserved_path};
use crate::faults::{Plan, heal};
use crate::replace::is_replaced;
use crate::workload::{REGISTERS, count, deploy, family, is_balanced, is_set_up, overlooked, services};

/// By then everything must be as it was asked for once all faults have ended, in milliseconds of virtual time. The longest
/// wait of the control plane is for a lost instance, and for tasks that stop.
const QUIET_WITHIN_MS: u64 = 600_000;
/// By then the state's time must be right, in milliseconds: it is set back only to clocks that have been steady.
const TIME_RIGHT_WITHIN_MS: u64 = CLOCK_STEADY_MS + 60_000;
/// So long after its deadline nothing of a task may be as it was, in milliseconds.
const OVERDUE_MS: u64 = 30_000;
/// So long it must stay so, in milliseconds.
const QUIET_FOR_MS: u64 = 20_000;
/// How often is looked whether it is.
const LOOK_EVERY_MS: u64 = 1_000;

/// Behind it stands what a night still lacks at its end.
pub(crate) const NOT_QUIET: &str = " after the faults: ";
/// Entries that a controller may lack without being behind.
const ON_THEIR_WAY_MOST: u64 = 8;

/// What a night came to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Figures {
    /// Milliseconds of virtual time.
    pub virtual_ms: u64,
    /// Faults that were injected, lost and doubled messages apart.
    pub faults: u64,
    /// Entries that were committed.
    pub commits: u64,
    /// Calls of clients that were answered.
    pub calls: u64,
    /// Requests that load balancers sent to tasks.
    pub requests: u64,
    /// Steps by which LINEAR and CANARY deployments shifted a part of their traffic.
    pub steps: u64,
    /// Messages that were sent, received and deleted.
    pub messages: u64,
    /// Rounds that applications have played.
    pub rounds: u64,
    /// The timers that fired before the faults ended.
    pub timers: FiredTimers,
    /// Milliseconds from the end of the faults until all was as it was asked for.
    pub quiet_after_ms: u64,
    /// A hash over every event that is told, and how many there were.
    pub trace: (u64, u64),
}

impl Figures {
    /// Adds those of another night.
    pub(crate) fn add(&mut self, other: &Self) {
        self.virtual_ms += other.virtual_ms;
        self.faults += other.faults;
        self.commits += other.commits;
        self.calls += other.calls;
        self.requests += other.requests;
        self.steps += other.steps;
        self.messages += other.messages;
        self.rounds += other.rounds;
        self.timers.merge(other.timers);
        self.quiet_after_ms = self.quiet_after_ms.max(other.quiet_after_ms);
        self.trace = (self.trace.0 ^ other.trace.0, self.trace.1 + other.trace.1);
    }
}

/// Something that must never be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// Which seed shows it.
    pub seed: u64,
    /// What it is.
    pub what: String,
    /// The last events, one a line.
    pub story: String,
}

impl std::fmt::Display for Violation {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{}seed {}: {}", self.story, self.seed, self.what)
    }
}

impl std::error::Error for Violation {}

/// Runs a seed: `bad_ms` of virtual time with faults, then the quiet.
///
/// # Errors
/// What was violated.
pub fn night(seed: u64, plan: Plan, bad_ms: u64) -> Result<Figures, Box<Violation>> {
    told(seed, plan, bad_ms).map(|(figures, _)| figures)
}

/// The same, with the last events of a night that ended well, one a line.
///
/// # Errors
/// What was violated.
pub fn told(seed: u64, plan: Plan, bad_ms: u64) -> Result<(Figures, String), Box<Violation>> {
    let violation = |what: String, story: String| Box::new(Violation { seed, what, story });
    let mut world = Night::begin(seed, plan).map_err(|why| violation(why, String::new()))?;
    if plan.edition > 6 {
        open_edges(&mut world);
    }
    world.run_all_services();
    world.controllers.values_mut().for_each(|controller| controller.has_entrance = true);
    if plan.edition > Plan::WITHOUT_APPLICATIONS {
        start_applications(&mut world);
    }
    // What panics is as wrong as anything else, and has a seed, too.
    let lived = catch_unwind(AssertUnwindSafe(|| live(&mut world, bad_ms)));
    let (quiet_after_ms, timers) = lived.unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("without a word");
        world.violate(format!("it panicked: {text}"));
        (0, FiredTimers::default())
    });
    if let Some(what) = world.violation.take() {
        return Err(violation(what, world.story.text()));
    }
    let figures = Figures {
        virtual_ms: world.now,
        faults: world.driver.faults,
        commits: u64::try_from(world.driver.ledger.commits()).unwrap_or(u64::MAX),
        calls: world.clients.iter().fold(0, |sum, client| sum + u64::try_from(client.answered).unwrap_or(0)),
        requests: world.driver.requests,
        steps: world.driver.ledger.steps(),
        messages: world.driver.ledger.messages(),
        rounds: rounds(&world),
        timers,
        quiet_after_ms,
        trace: world.story.digest(),
    };
    Ok((figures, world.story.text()))
}

/// The states of a night without faults, whose clients deploy, scale and stop at random: so many, with a pause between them.
///
/// # Errors
/// What was violated.
pub fn calm_states(seed: u64, count: usize, every_ms: u64) -> Result<Vec<State>, String> {
    let (mut world, mut states) = (Night::begin(seed, Plan::calm())?, Vec::new());
    for _ in 0..count {
        world.run(every_ms);
        states.extend(world.state().cloned());
    }
    world.sound().map(|()| states)
}

/// Lets the night pass. Gives how long it took until all was quiet, and the timers that fired before the faults ended.
fn live(world: &mut World, bad_ms: u64) -> (u64, FiredTimers) {
    world.run(bad_ms);
    let timers = world.driver.ledger.activity.timers;
    heal(world);
    let quiet_after_ms = settle(world);
    let registers = world.driver.registers.iter().try_for_each(Register::check);
    let registers = registers.map_err(|why| format!("not linearizable: {why}"));
    if let Err(why) = registers.and(world.driver.ledger.kept()) {
        world.violate(why);
    }
    (quiet_after_ms, timers)
}

/// Asks for what is to be in the end, and waits until it is.
fn settle(world: &mut World) -> u64 {
    world.driver.is_ending = true;
    let healed = world.now;
    while !is_time_right(world) && world.violation.is_none() {
        if world.now - healed >= TIME_RIGHT_WITHIN_MS {
            world.violate(format!("nobody leads with the right time within {TIME_RIGHT_WITHIN_MS} ms"));
        }
        world.run(LOOK_EVERY_MS);
    }
    let begun = world.now;
    // What is under way is answered first.
    let patience = |world: &World| world.now - begun < QUIET_WITHIN_MS && world.violation.is_none();
    let is_there = |world: &World| is_set_up(world) && is_balanced(world);
    let idle = |world: &World| world.clients.iter().all(|one| one.asked.is_none()) && is_there(world);
    while patience(world) && !idle(world) {
        world.run(LOOK_EVERY_MS);
    }
    // And tries that nobody waits for any more come to their end.
    world.run(5_000);
    for &(name, daemon) in services(world.driver.plan.edition) {
        let last = [Some(deploy(name, &family(name, 0, world.driver.plan.edition))), (!daemon).then(|| count(name, 3))];
        for command in last.into_iter().flatten() {
            world.ask(0, Some(command));
            while patience(world) && world.clients[0].asked.is_some() {
                world.run(LOOK_EVERY_MS / 10);
            }
        }
    }
    // What was written last is still to be read.
    for register in 0..REGISTERS {
        world.ask_about(0, Some(register), None);
        while patience(world) && world.clients[0].asked.is_some() {
            world.run(LOOK_EVERY_MS / 10);
        }
    }
    let (mut quiet_since, mut last) = (None, "a client has no answer".to_owned());
    while patience(world) {
        if let Some(why) = unrest(world) {
            (quiet_since, last) = (None, why);
        } else if world.now - *quiet_since.get_or_insert(world.now) >= QUIET_FOR_MS {
            return world.now - begun - QUIET_FOR_MS;
        }
        world.run(LOOK_EVERY_MS);
    }
    if world.violation.is_none() {
        world.violate(format!("not quiet within {QUIET_WITHIN_MS} ms{NOT_QUIET}{last}"));
    }
    0
}

/// Whether somebody leads whose time is the world's.
fn is_time_right(world: &World) -> bool {
    let leader = world.controllers.values().find(|one| one.leads_now().is_some());
    leader.is_some_and(|one| one.time(world.now).abs_diff(EPOCH_MS + world.now) < CLOCK_OFF_MS)
}

/// What isn't yet as it was asked for.
fn unrest(world: &World) -> Option<String> {
    let indices: BTreeSet<u64> = world.controllers.values().map(|one| one.state().1).collect();
    if indices.first().is_none_or(|least| least + ON_THEIR_WAY_MOST < world.driver.ledger.frontier()) {
        return Some(format!("controllers have applied {indices:?} of {}", world.driver.ledger.frontier()));
    }
    if !is_replaced(world) {
        return Some("a lost controller has no successor yet".to_owned());
    }
    if !world.driver.instance_changes.is_empty() || overlooked(world).is_some() {
        return Some(format!("to be done: {:?}, {:?}", world.driver.instance_changes, overlooked(world)));
    }
    let Some(leader) = world.controllers.values().find(|one| one.leads_now().is_some()) else {
        return Some("nobody leads".to_owned());
    };
    let state = leader.state().0;
    let path = unserved_path(world).map(|path| format!("no task gets the requests for {path}"));
    let unserved = unserved(world, state).or(path).or_else(|| unfinished_round(world));
    unserved.or_else(|| difference(world, state)).or_else(|| overdue(world, state))
}

fn unserved(world: &World, state: &State) -> Option<String> {
    for &(name, daemon) in services(world.driver.plan.edition) {
        let Some(service) = state.all_services().find(|row| &*row.name == name) else {
            return Some(format!("service {name} isn't there"));
        };
        let wanted = if daemon { world.agents.iter().filter(|agent| !agent.is_launched()).count() } else { 3 };
        let tasks: Vec<_> = state.live_tasks_of(service.key).collect();
        let run = tasks.iter().filter(|row| row.last_status == TaskStatus::Running);
        let run = run.filter(|row| row.desired_status == DesiredStatus::Running).count();
        if (run, tasks.len()) != (wanted, wanted) {
            let explained = explain_service(state, service.key, state.now());
            let all = tasks.len();
            return Some(format!(
                "service {name} has {run} of {wanted} tasks RUNNING, and {all} in all: {explained:?}"
            ));
        }
        let last = family(name, 0, world.driver.plan.edition);
        if let Some(old) = tasks.iter().find(|row| *row.definition.family != *last) {
            return Some(format!("service {name} still has a task of {}", old.definition.family));
        }
        if !service.progress.steady || !state.deployments(service.key).all(|deployment| deployment.is_final()) {
            let explained = explain_service(state, service.key, state.now());
            return Some(format!("service {name} isn't in steady state: {explained:?}"));
        }
    }
    None
}

/// Whether the agents run what the state says, and nothing else.
fn difference(world: &World, state: &State) -> Option<String> {
    for agent in world.agents.iter().filter(|agent| !agent.is_destroyed) {
        let Some(engine) = agent.engine() else { return Some(format!("agent {} is down", agent.name)) };
        let registered = state.all_instances().filter(|row| row.status != InstanceStatus::Inactive);
        let Some(row) = registered.into_iter().find(|row| *row.info.token == *agent.name) else {
            return Some(format!("agent {} isn't registered", agent.name));
        };
        let told: BTreeSet<String> = state.live_tasks_on(row.key).map(|task| format!("{:032x}", task.key.id)).collect();
        let alive = engine.statuses().filter(|(_, status)| *status != TaskStatus::Stopped);
        let alive: BTreeSet<String> = alive.map(|(arn, _)| drydock_model::arn::short_name(arn).to_owned()).collect();
        if told != alive {
            return Some(format!("agent {} runs {alive:?} and should run {told:?}", agent.name));
        }
        let task = |row: &Row| drydock_model::arn::short_name(&row.task_arn).to_owned();
        if let Some(left) = agent.table.rows().map(task).find(|task| !told.contains(task)) {
            let known = engine.statuses().find(|(arn, _)| drydock_model::arn::short_name(arn) == left);
            let known = known.map_or("which it doesn't know".to_owned(), |(_, status)| format!("{status} there"));
            return Some(format!("agent {} still has a container of task {left}, {known}", agent.name));
        }
        // Each application deletes its volumes within its round.
        if let Some(volume) = agent.table.ebs_volumes().next() {
            return Some(format!("a volume has leaked on a disk: agent {} still has {volume}", agent.name));
        }
    }
    None
}

/// What should have been seen to long ago: whatever has a deadline.
fn overdue(world: &World, state: &State) -> Option<String> {
    let (at, key) = state.deadlines().next()?;
    let late = (EPOCH_MS + world.now).checked_sub(at + OVERDUE_MS)?;
    Some(format!("{key:?} should have been seen to {late} ms ago, and more"))
}
