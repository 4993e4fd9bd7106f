//! Plays the files in `transcripts`, which pin the responses of nearly all operations. A file has these lines:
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

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use drydock_proto::edge::Gateway;
use drydock_services::ALL;
use drydock_state::query::catalog::Selection;
use drydock_state::services::Services as _;
use drydock_world::{World, ask, ask_as_controller};
use serde_json::Value;

use super::{Category, Example, history};
use crate::stacks::Cloud;

/// The operations that succeed in no transcript, each with the reason.
const UNCOVERED: &[(&str, &str)] = &[
    ("apigateway:ImportApiKeys", "it is always refused"),
    ("cloudformation:CloseCustomRequest", "only a timer calls it"),
    ("cloudwatch:GetMetricData", "metrics are outside the state"),
    ("cloudwatch:GetMetricStatistics", "metrics are outside the state"),
    ("cloudwatch:ListMetrics", "metrics are outside the state"),
    ("cloudwatch:PutMetricData", "metrics are outside the state"),
    ("codedeploy:CreateDeployment", "a controller must read the AppSpec"),
    ("dynamodb:BatchExecuteStatement", "the engine is outside the state"),
    ("dynamodb:BatchGetItem", "the engine is outside the state"),
    ("dynamodb:BatchWriteItem", "the engine is outside the state"),
    ("dynamodb:ExecuteStatement", "the engine is outside the state"),
    ("dynamodb:ExecuteTransaction", "the engine is outside the state"),
    ("dynamodb:Query", "the engine is outside the state"),
    ("dynamodb:Scan", "the engine is outside the state"),
    ("dynamodb:TransactGetItems", "the engine is outside the state"),
    ("dynamodb:TransactWriteItems", "the engine is outside the state"),
    ("dynamodb:UpdateItem", "the engine is outside the state"),
    ("events:Activate", "it needs data of release 0.2.0"),
    ("events:AnnounceEvent", "it runs inside other entries"),
    ("iam:DeleteLoginProfile", "it is always refused"),
    ("rds:AdoptVolume", "it needs a host with Docker, which the tests of databases play"),
    ("resourcegroupstaggingapi:TagResources", "a controller must divide it"),
    ("resourcegroupstaggingapi:UntagResources", "a controller must divide it"),
    ("sqs:DiscardPart", "only a timer calls it"),
    ("ssm:LabelParameterVersion", "a controller must seal the parameter"),
    ("ssm:UnlabelParameterVersion", "a controller must seal the parameter"),
    ("xray:BatchGetTraces", "traces are outside the state"),
    ("xray:GetSamplingTargets", "traces are outside the state"),
    ("xray:GetServiceGraph", "traces are outside the state"),
    ("xray:GetTraceSummaries", "traces are outside the state"),
    ("xray:PutTelemetryRecords", "traces are outside the state"),
    ("xray:PutTraceSegments", "traces are outside the state"),
];

pub(super) static TRANSCRIPTS: LazyLock<BTreeMap<PathBuf, Transcript>> = LazyLock::new(|| {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/generated/transcripts");
    let paths = folder.read_dir().unwrap().map(|file| file.unwrap().path());
    paths.map(|path| (path.clone(), Transcript::play(&path))).collect()
});

#[derive(Default)]
pub(super) struct Transcript {
    /// The file with its actual results.
    text: String,
    succeeded: BTreeSet<String>,
    /// The values of the `@Name@` placeholders.
    variables: BTreeMap<String, String>,
    /// The requests that have succeeded.
    pub(super) examples: Vec<Example>,
}

impl Transcript {
    fn play(path: &Path) -> Self {
        let script = read(path);
        let mut transcript = Self::default();
        let mut cloud = Cloud::new();
        for (number, line) in (1..).zip(script.lines()).filter(|(_, line)| !line.starts_with(' ')) {
            let origin = format!("{}:{number}", path.file_name().unwrap().display());
            transcript.text += &format!("{line}\n");
            let results = drydock_state::containment::catch(|| transcript.run(&mut cloud, line, &origin));
            for result in results.unwrap_or_else(|_| panic!("{origin} has panicked")) {
                transcript.text += &format!("    {}\n", result.replace('\n', "\\n").trim_end());
            }
            transcript.succeeded.append(&mut cloud.world.succeeded);
        }
        transcript
    }

    /// Carries out a line, and returns its results.
    fn run(&mut self, cloud: &mut Cloud, line: &str, origin: &str) -> Vec<String> {
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["" | "#", ..] => {}
            ["from", "nothing"] => {
                *cloud = Cloud::new();
            }
            ["from", log, index] => cloud.world = history::moments(log)[&index.parse().unwrap()].world(),
            ["wait", seconds] => {
                cloud.world.now += seconds.parse::<u64>().unwrap() * 1_000;
                cloud.world.run_timers();
            }
            ["settle"] => (0..6).for_each(|_| cloud.tick()),
            ["again"] => {
                let Example { operation, request, .. } = self.examples.last().unwrap();
                return vec![
                    ask(&mut cloud.world.clone(), operation, request).err().unwrap_or_else(|| "succeeds".to_owned()),
                ];
            }
            ["show", "recorded"] => {
                let entries = ALL.recorded(&cloud.world.state, &cloud.world.scope, Selection::Described, usize::MAX);
                let summaries = entries.into_iter().map(|entry| entry.summary);
                return summaries
                    .map(|summary| format!("{} {}: {}", summary.kind, summary.name, summary.consequence))
                    .collect();
            }
            ["show", "gateways"] => {
                let gateways = cloud.world.state.documents::<Gateway>(&cloud.world.scope, "");
                return gateways.iter().map(|gateway| format!("{gateway:?}")).collect();
            }
            ["show", name] => {
                let category = Category::ALL.into_iter().find(|category| format!("{category:?}") == name).unwrap();
                return super::components(&cloud.world, category).iter().map(describe).collect();
            }
            _ => return vec![self.call(&mut cloud.world, line, origin).unwrap_or_else(|refusal| refusal)],
        }
        Vec::new()
    }

    fn call(&mut self, world: &mut World, line: &str, origin: &str) -> Result<String, String> {
        let send = if line.starts_with("controller ") { ask_as_controller } else { ask };
        let (operation, rest) = line.trim_start_matches("controller ").split_once(' ').unwrap();
        let (request, pointers) = rest.split_at(rest.rfind('}').unwrap() + 1);
        let request = self.expand(serde_json::from_str(request).unwrap());
        let before = world.clone();
        let response = send(world, operation, &request)?;
        self.remember("", &response);
        self.examples.push(Example {
            origin: origin.to_owned(),
            world: before,
            operation: operation.to_owned(),
            request,
        });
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

fn read(path: &Path) -> String {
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

fn describe(component: &super::Component) -> String {
    let super::Component { kind, name, condition, status, summary, problem, facts, sends_to, listens, .. } = component;
    format!("{kind} {name}: {condition:?} | {status} | {summary} | {problem} | {facts:?} | {sends_to:?} | {listens:?}")
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the variable only decides how a difference is reported")]
fn responses_are_those_of_the_transcripts() {
    for (path, transcript) in &*TRANSCRIPTS {
        // The comparison of whole files prints each file three times, which buries the line that differs.
        if std::env::var("UPDATE_EXPECT").is_err() {
            for (number, (actual, expected)) in (1..).zip(transcript.text.lines().zip(read(path).lines())) {
                assert_eq!(actual, expected, "{}:{number}; UPDATE_EXPECT=1 accepts the left side", path.display());
            }
        }
        expect_test::expect_file![path].assert_eq(&transcript.text);
    }
}

#[test]
fn nearly_every_operation_succeeds_in_a_transcript() {
    // The two rpcs of this package only carry the operations of tables.
    let rpcs = ALL.rpcs().filter(|rpc| rpc.package != "recorded");
    let mut operations: BTreeSet<String> = rpcs.map(|rpc| format!("{}:{}", rpc.package, rpc.name)).collect();
    for table in ALL.tables() {
        operations.extend(table.operations.iter().map(|operation| format!("{}:{}", table.name, operation.name)));
    }
    let succeeded = TRANSCRIPTS.values().flat_map(|transcript| transcript.succeeded.clone()).collect();
    let missing: Vec<&str> = operations.difference(&succeeded).map(String::as_str).collect();
    let excused: Vec<&str> = UNCOVERED.iter().map(|(name, _)| *name).collect();
    assert_eq!(missing, excused, "of {} operations; add a new operation to its transcript", operations.len());
    assert!(missing.len() * 20 <= operations.len(), "at least 95 % of the operations must succeed");
}
