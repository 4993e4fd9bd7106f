//! Plays the files in `transcripts`, for this crate and for the suite's `agreement`. A file has these lines:
//!
//! | line | meaning |
//! |---|---|
//! | `from LOG INDEX` | starts from the state before an entry of a recorded log |
//! | `from nothing` | starts from an empty cluster with two instances |
//! | `PACKAGE:OPERATION {JSON}` | a client's request, followed by ` -> POINTER …` if only these parts of the response matter |
//! | `controller PACKAGE:OPERATION {JSON}` | a request that doesn't pass the entrance |
//! | `wait SECONDS` | advances the clock, and runs the timers |
//! | `settle` | runs timers, reconcilers and agents for a minute |
//! | `show CATEGORY` | the components that `drydock status` gets |
//! | `show recorded`, `show gateways` | the warnings about resources without effect; the APIs as edges get them |
//! | `again` | whether the latest successful request would succeed a second time |
//!
//! In a request, `@Name@` stands for the latest text that a response had in a field of that name, and `{"json": X}` for X as a text.
//! Indented lines are results. `UPDATE_EXPECT=1` writes them; read the difference before you commit it.

pub(crate) mod cluster;
pub(crate) mod history;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use drydock_kit::Query;
use drydock_proto::edge::Gateway;
use drydock_services::ALL;
use drydock_state::query::catalog::Selection;
use drydock_state::query::component::{Category, Component};
use drydock_state::services::Services as _;
use drydock_world::{World, ask, ask_as_controller};
use serde_json::Value;

use super::TESTS_OF_SERVICES;

/// A request, with the world in which it makes sense.
pub(crate) struct Example {
    /// Where a person finds the request.
    pub(crate) origin: String,
    pub(crate) world: World,
    /// `PACKAGE:OPERATION`.
    pub(crate) operation: String,
    pub(crate) request: Value,
}

/// The resources as `drydock status` and the dashboard get them.
pub(crate) fn components(world: &World, category: Category) -> Vec<Component> {
    let query = Query::at(&world.state, &world.scope, world.now);
    let integrations = drydock_services::ALL.services().filter_map(|service| service.integration);
    integrations.flat_map(|integration| integration.components(&query, category)).collect()
}

pub(crate) static TRANSCRIPTS: LazyLock<BTreeMap<PathBuf, Transcript>> = LazyLock::new(|| {
    let folder = Path::new(TESTS_OF_SERVICES).join("generated/transcripts");
    let paths = folder.read_dir().unwrap().map(|file| file.unwrap().path());
    paths.map(|path| (path.clone(), Transcript::play(&path))).collect()
});

#[derive(Default)]
pub(crate) struct Transcript {
    /// The file with its actual results.
    pub(crate) text: String,
    pub(crate) succeeded: BTreeSet<String>,
    /// The values of the `@Name@` placeholders.
    variables: BTreeMap<String, String>,
    /// The requests that have succeeded.
    pub(crate) examples: Vec<Example>,
    /// The requests of clients that were refused.
    pub(crate) refused: Vec<Example>,
}

impl Transcript {
    fn play(path: &Path) -> Self {
        let script = read(path);
        let mut transcript = Self::default();
        let mut world = cluster::with_two_instances();
        for (number, line) in (1..).zip(script.lines()).filter(|(_, line)| !line.starts_with(' ')) {
            let origin = format!("{}:{number}", path.file_name().unwrap().display());
            transcript.text += &format!("{line}\n");
            let results = drydock_state::containment::catch(|| transcript.run(&mut world, line, &origin));
            for result in results.unwrap_or_else(|_| panic!("{origin} has panicked")) {
                transcript.text += &format!("    {}\n", result.replace('\n', "\\n").trim_end());
            }
            transcript.succeeded.append(&mut world.succeeded);
        }
        transcript
    }

    /// Carries out a line, and returns its results.
    fn run(&mut self, world: &mut World, line: &str, origin: &str) -> Vec<String> {
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["" | "#", ..] => {}
            ["from", "nothing"] => *world = cluster::with_two_instances(),
            ["from", log, index] => *world = history::moments(log)[&index.parse().unwrap()].world(),
            ["wait", seconds] => {
                world.now += seconds.parse::<u64>().unwrap() * 1_000;
                world.run_timers();
            }
            ["settle"] => (0..6).for_each(|_| cluster::tick(world)),
            ["again"] => {
                let Example { operation, request, .. } = self.examples.last().unwrap();
                let Err(refusal) = ask(&mut world.clone(), operation, request) else {
                    return vec!["succeeds".to_owned()];
                };
                self.refused.push(Example {
                    origin: origin.to_owned(),
                    world: world.clone(),
                    operation: operation.clone(),
                    request: request.clone(),
                });
                return vec![refusal];
            }
            ["show", "recorded"] => {
                let entries = ALL.recorded(&world.state, &world.scope, Selection::Described, usize::MAX);
                let summaries = entries.into_iter().map(|entry| entry.summary);
                return summaries
                    .map(|summary| format!("{} {}: {}", summary.kind, summary.name, summary.consequence))
                    .collect();
            }
            ["show", "gateways"] => {
                let gateways = world.state.documents::<Gateway>(&world.scope, "");
                return gateways.iter().map(|gateway| format!("{gateway:?}")).collect();
            }
            ["show", name] => {
                let category = Category::ALL.into_iter().find(|category| format!("{category:?}") == name).unwrap();
                return components(world, category).iter().map(describe).collect();
            }
            _ => return vec![self.call(world, line, origin).unwrap_or_else(|refusal| refusal)],
        }
        Vec::new()
    }

    fn call(&mut self, world: &mut World, line: &str, origin: &str) -> Result<String, String> {
        let is_of_client = !line.starts_with("controller ");
        let send = if is_of_client { ask } else { ask_as_controller };
        let (operation, rest) = line.trim_start_matches("controller ").split_once(' ').unwrap();
        let (request, pointers) = rest.split_at(rest.rfind('}').unwrap() + 1);
        let request = self.expand(serde_json::from_str(request).unwrap());
        let example =
            Example { origin: origin.to_owned(), world: world.clone(), operation: operation.to_owned(), request };
        let response = match send(world, operation, &example.request) {
            Ok(response) => response,
            Err(refusal) => {
                self.refused.extend(is_of_client.then_some(example));
                return Err(refusal);
            }
        };
        self.remember("", &response);
        self.examples.push(example);
        Ok(match pointers.strip_prefix(" -> ") {
            Some(pointers) => {
                pointers.split(' ').map(|pointer| select(&response, pointer)).collect::<Value>().to_string()
            }
            None => response.to_string(),
        })
    }

    fn expand(&self, value: Value) -> Value {
        match value {
            Value::String(text) if text.contains('@') => {
                self.variables.iter().fold(text, |text, (placeholder, value)| text.replace(placeholder, value)).into()
            }
            Value::Array(items) => items.into_iter().map(|item| self.expand(item)).collect(),
            Value::Object(mut fields) => match fields.remove("json") {
                Some(document) => self.expand(document).to_string().into(),
                None => fields.into_iter().map(|(name, field)| (name, self.expand(field))).collect(),
            },
            other => other,
        }
    }

    fn remember(&mut self, name: &str, value: &Value) {
        match value {
            Value::String(text) => drop(self.variables.insert(format!("@{name}@"), text.clone())),
            Value::Array(items) => items.iter().for_each(|item| self.remember(name, item)),
            Value::Object(fields) => fields.iter().for_each(|(name, field)| self.remember(name, field)),
            _ => {}
        }
    }
}

pub(crate) fn read(path: &Path) -> String {
    std::io::read_to_string(std::fs::File::open(path).unwrap()).unwrap()
}

/// The value at a JSON pointer, in which `*` stands for all items of a list.
fn select(value: &Value, pointer: &str) -> Value {
    match pointer.split_once("/*") {
        Some((list, rest)) => {
            drydock_kit::resources::items(&select(value, list)).iter().map(|item| select(item, rest)).collect()
        }
        None => value.pointer(pointer).cloned().unwrap_or(Value::Null),
    }
}

fn describe(component: &Component) -> String {
    let Component { kind, name, condition, status, summary, problem, facts, sends_to, listens, .. } = component;
    format!("{kind} {name}: {condition:?} | {status} | {summary} | {problem} | {facts:?} | {sends_to:?} | {listens:?}")
}
