//! Applications that use the services beside ECS, since the eleventh edition of the nights. Each has a client of its own, and plays one
//! round of its script after another. When the faults have ended, each must finish the round that it has begun.

mod databases;
mod deployments;
mod events;
mod script;
mod stacks;
mod upkeep;
mod workflows;

use std::collections::VecDeque;

use drydock_model::managed::{CAPABILITY, DUMPS_CAPABILITY};
use drydock_proto::agent::Serves;
use drydock_state::command::SCHEMA;
use drydock_state::{Command, Outcome};
use serde_json::{Value, json};

pub(crate) use self::events::UNRELIABLE_FUNCTION;
use self::script::{Round, Step, Verdict, View};
use crate::agent::Kind;
use crate::checks::{TASK_CPU, TASK_MEMORY_MIB};
use crate::client::Client;
use crate::random::Random;
use crate::rehearsal::scope;
use crate::world::{Event, Time, World};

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

const ROLE: &str = "arn:aws:iam::000000000000:role/application";

fn arn(service: &str, resource: &str) -> String {
    let scope = scope();
    format!("arn:aws:{service}:{}:{}:{resource}", scope.region, scope.account)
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
    ) -> Result<Option<Command>, String> {
        while let Some(step) = self.steps.front() {
            let verdict = match (step, outcome.take()) {
                (Step::Write(write), None) => return write.command(view).map(Some),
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
        Ok(None)
    }
}

impl World {
    pub(crate) fn start_applications(&mut self) {
        self.at(0, Event::Sample);
        self.agents = std::mem::take(&mut self.agents).into_iter().map(|agent| agent.of_kind(host_kind())).collect();
        for (name, script) in SCRIPTS {
            let application = Application {
                name,
                script,
                rounds: 0,
                steps: VecDeque::new(),
                step_began_at: 0,
                obstacle: String::new(),
            };
            let client = self.clients.len();
            self.applications.insert(client, application);
            self.clients.push(Client::default());
            self.at(1_000, Event::Think(client));
        }
    }

    /// The client of an application has no call under way.
    pub(crate) fn run_application(&mut self, client: usize, pause: Time) {
        let Some(application) = self.applications.get_mut(&client) else { return };
        let state = self.ledger.state();
        let is_ending = self.clients[client].rests;
        // The subnets are the last part of the first client's setup that applications need.
        let can_begin = state.schema() == SCHEMA && !state.names().subnets.is_empty();
        if application.steps.is_empty() && can_begin && !is_ending {
            application.rounds += 1;
            let mut round = Round::new(application.name, application.rounds, Random::new(self.random.draw()));
            (application.script)(&mut round);
            application.steps = round.into_steps();
        }
        let view = View { state, activity: &self.ledger.activity };
        match application.advance(&view, self.clients[client].outcome.take(), self.now, is_ending) {
            Ok(None) => self.at(pause, Event::Think(client)),
            Ok(command) => self.ask(client, command),
            Err(problem) => {
                let violation = format!("{problem} (round {} of {})", application.rounds, application.name);
                self.violate(violation);
            }
        }
    }

    /// Why an application hasn't finished its round.
    pub(crate) fn unfinished_round(&self) -> Option<String> {
        let application = self.applications.values().find(|application| !application.steps.is_empty())?;
        Some(format!("{} (round {} of {})", application.obstacle, application.rounds, application.name))
    }

    /// The rounds that applications have begun.
    pub(crate) fn rounds(&self) -> u64 {
        self.applications.values().map(|application| application.rounds).sum()
    }
}
