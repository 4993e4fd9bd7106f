//! Applications that use the services beside ECS, since the eleventh edition of the nights. Each has a client of its own, and plays one
//! round of its script after another. When the faults have ended, each must finish the round that it has begun.

mod databases;
mod deployments;
mod events;
mod fleet;
mod ingress;
mod pipelines;
mod script;
mod stacks;
mod tables;
mod upkeep;
mod volumes;
mod workflows;

use std::collections::VecDeque;

use drydock_model::managed::{CAPABILITY, DUMPS_CAPABILITY};
use drydock_proto::agent::Serves;
use drydock_simulator::agent::Kind;
use drydock_simulator::{Random, Time};
use drydock_state::command::SCHEMA;
use drydock_state::{Command, Outcome};
use serde_json::{Value, json};

use self::script::{Round, Step, Verdict, View};
use crate::checks::{TASK_CPU, TASK_MEMORY_MIB};
use crate::driver::World;
use crate::faults::{Plan, ZONES};
use crate::workload::subnet;

type Script = fn(&mut Round);

const SCRIPTS: [(&str, Script); 12] = [
    ("stack", stacks::stack),
    ("set", stacks::stack_set),
    ("workflow", workflows::workflow),
    ("instance", databases::instance),
    ("cluster", databases::cluster),
    ("events", events::events),
    ("deployment", deployments::deployment),
    ("scaling", upkeep::scaling),
    ("schedule", upkeep::schedule),
    ("queues", upkeep::queues),
    ("images", upkeep::images),
    ("machines", upkeep::machines),
];

/// The scripts that the twelfth edition adds.
const LATER_SCRIPTS: [(&str, Script); 6] = [
    ("fleet", fleet::fleet),
    ("volumes", volumes::volumes),
    ("ingress", ingress::ingress),
    ("pipeline", pipelines::pipeline),
    ("key", pipelines::key),
    ("table", tables::table),
];

const ROLE: &str = "arn:aws:iam::000000000000:role/application";

fn subnets() -> Vec<String> {
    (0..ZONES).map(subnet).collect()
}

/// A container of the size that all tasks of a night have.
fn container() -> Value {
    json!({ "name": "app", "image": "app:1", "cpu": TASK_CPU, "memory": TASK_MEMORY_MIB })
}

/// A machine that also runs databases and builds.
fn host_kind() -> Kind {
    let attributes = [CAPABILITY, DUMPS_CAPABILITY].map(|name| (name.to_owned(), "true".to_owned()));
    Kind { attributes: attributes.into(), serves: Serves::Unspecified, ..Kind::default() }
}

/// What an application wants the world to do.
enum Action {
    Write(Box<Command>),
    DestroyMachine,
    Wait,
}

pub(crate) struct Application {
    name: &'static str,
    script: Script,
    /// The number of rounds that have begun.
    rounds: u64,
    /// The rest of the current round.
    steps: VecDeque<Step>,
    step_began_at: Time,
    /// Why the current step isn't over.
    obstacle: String,
}

impl Application {
    /// Takes the outcome of the latest write, and continues until the next write or until a step has to wait.
    fn advance(
        &mut self,
        view: &View<'_>,
        mut outcome: Option<Outcome>,
        now: Time,
        is_ending: bool,
    ) -> Result<Action, String> {
        while let Some(step) = self.steps.front() {
            let verdict = match (step, outcome.take()) {
                (Step::Write(write), None) if !write.is_needed(view)? => Verdict::Done,
                (Step::Write(write), None) => return Ok(Action::Write(Box::new(write.command(view)?))),
                (Step::DestroyMachine, _) if is_ending => Verdict::Done,
                (Step::DestroyMachine, _) => {
                    self.steps.pop_front();
                    return Ok(Action::DestroyMachine);
                }
                (Step::Write(write), Some(outcome)) => write.judge(&outcome)?,
                (Step::Check(check), _) => check(view)?,
                (Step::Pause(ms), _) if is_ending || now >= self.step_began_at + ms => Verdict::Done,
                (Step::Pause(_), _) => Verdict::Wait("it pauses".to_owned()),
            };
            if let Verdict::Wait(obstacle) = verdict {
                self.obstacle = obstacle;
                break;
            }
            self.steps.pop_front();
            self.step_began_at = now;
            "a write has no response".clone_into(&mut self.obstacle);
        }
        Ok(Action::Wait)
    }
}

pub(crate) fn start_applications(world: &mut World) {
    world.start_sampling();
    world.agents = std::mem::take(&mut world.agents).into_iter().map(|agent| agent.of_kind(host_kind())).collect();
    let has_fleets = world.driver.plan.edition > Plan::WITHOUT_FLEETS;
    let only_application = world.driver.plan.only_application;
    let scripts = SCRIPTS.into_iter().chain(LATER_SCRIPTS.into_iter().filter(|_| has_fleets));
    for (name, script) in scripts.filter(|(name, _)| only_application.is_none_or(|only| only == *name)) {
        let application =
            Application { name, script, rounds: 0, steps: VecDeque::new(), step_began_at: 0, obstacle: String::new() };
        let client = world.add_client();
        world.driver.applications.insert(client, application);
        world.think_after(1_000, client);
    }
    if has_fleets {
        world.start_launcher(fleet::machine_kind(), [(fleet::NAME.to_owned(), fleet::BOOT_TIME)].into());
    }
}

/// The client of an application has no call under way.
pub(crate) fn run_application(world: &mut World, client: usize, pause: Time) {
    let Some(application) = world.driver.applications.get_mut(&client) else { return };
    let state = world.driver.ledger.state();
    let is_ending = world.driver.is_ending;
    // The subnets are the last part of the first client's setup that applications need.
    let can_begin = state.schema() == SCHEMA && !state.names().subnets.is_empty();
    if application.steps.is_empty() && can_begin && !is_ending {
        application.rounds += 1;
        let mut round = Round::new(application.name, application.rounds, Random::new(world.random.draw()));
        (application.script)(&mut round);
        application.steps = round.into_steps();
    }
    let view =
        View { state, activity: &world.driver.ledger.activity, agents: &world.agents, launcher: &world.launcher };
    match application.advance(&view, world.clients[client].outcome.take(), world.now, is_ending) {
        Ok(Action::Wait) => world.think_after(pause, client),
        Ok(Action::Write(command)) => world.ask(client, Some(*command)),
        Ok(Action::DestroyMachine) => {
            if let Some(agent) = world.any_launched_agent() {
                world.tell(&format!("the machine of agent {} fails for good", world.agents[agent].name));
                world.destroy(agent);
            }
            world.think_after(pause, client);
        }
        Err(problem) => {
            let violation = format!("{problem} (round {} of {})", application.rounds, application.name);
            world.violate(violation);
        }
    }
}

/// Why an application hasn't finished its round.
pub(crate) fn unfinished_round(world: &World) -> Option<String> {
    let application = world.driver.applications.values().find(|application| !application.steps.is_empty())?;
    Some(format!("{} (round {} of {})", application.obstacle, application.rounds, application.name))
}

/// The rounds that applications have begun.
pub(crate) fn rounds(world: &World) -> u64 {
    world.driver.applications.values().map(|application| application.rounds).sum()
}
