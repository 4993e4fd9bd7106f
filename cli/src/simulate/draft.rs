//! A scenario on its way to the stage: from a file, the command line and a live cluster, each of which may be missing. Reads files
//! and the cluster; changes nothing.

use std::path::Path;

use drydock_simulator::rehearsal::check::{Fault, check};
use drydock_simulator::rehearsal::pace::learn;
use drydock_simulator::rehearsal::scenario::Scenario;
use drydock_simulator::rehearsal::units::Span;
use drydock_simulator::rehearsal::{Materials, service_names};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::actions::{self, Actions, Next};
use super::aws::references;
use super::live::{self, Live, Subjects};
use super::origin::Origin;
use super::{adapt, images, materials, memory};
use crate::failure::Failure;
use crate::load::request::SCENARIO;
use crate::load::{Loaded, Source, load};

/// How long a rehearsal without a file lasts: the first of these in which everything is over.
pub(super) const LENGTHS: [Span; 4] = [Span(60_000), Span(360_000), Span(1_800_000), Span(7_200_000)];

/// What is to be rehearsed.
#[derive(Debug, Default)]
pub(super) struct Draft {
    pub(super) scenario: Scenario,
    pub(super) materials: Materials,
    /// The file, where there is one.
    pub(super) source: Option<Source>,
    /// The events that the command line adds to the file's, each with the words that it has there.
    pub(super) events: Vec<(String, Value)>,
    /// The file's deployments that flags have changed, by the index of their event.
    pub(super) changed_deploys: std::collections::BTreeMap<usize, Value>,
    /// What is expected of these, where the file expects nothing.
    pub(super) expect: Vec<Value>,
    /// Nobody says how long it lasts.
    pub(super) open_ended: bool,
    /// The services are those of a live cluster, so the file has no place for their faults.
    is_live: bool,
}

/// A deployment that the command line asks for: its words there, the service, and what that is to run.
pub(super) type Deployment = (String, String, Next);

/// Reads the files that `--deploy` names.
///
/// # Errors
/// One is wrong.
pub(super) fn deployments(actions: &Actions) -> Result<Vec<Deployment>, Failure> {
    let one = |given: &String| {
        let (service, what) = given.split_once('=').map_or((&**given, None), |(service, what)| (service, Some(what)));
        // No family has a dot or a slash.
        let is_file = |what: &str| {
            what == "-" || !what.starts_with("arn:") && what.contains(['.', '/']) || Path::new(what).is_file()
        };
        let next = match what {
            None => Next::Same,
            Some(file) if is_file(file) => Next::Read(Box::new(materials::definition(Path::new(file))?)),
            Some(name) => Next::Registered(name.to_owned()),
        };
        Ok((format!("--deploy {given}"), service.to_owned(), next))
    };
    actions.deploy.iter().map(one).collect()
}

impl Draft {
    /// What a file says, and the files that it names.
    pub(super) fn read(file: Option<&Path>, until: Option<Span>) -> Result<Self, Failure> {
        let mut draft = Self { open_ended: file.is_none() && until.is_none(), ..Self::default() };
        draft.scenario.until = LENGTHS[0];
        if let Some(file) = file {
            let Loaded { request, source, .. } = load::<Scenario>(file, SCENARIO)?;
            draft.materials = materials::read(&request, file, &source)?;
            (draft.scenario, draft.source) = (request, Some(source));
        }
        draft.scenario.until = until.unwrap_or(draft.scenario.until);
        Ok(draft)
    }

    /// Puts the cluster of the command on the stage, with its pace, and adds what the command line says.
    pub(super) async fn on_cluster(
        mut self,
        origin: Origin<'_>,
        actions: &Actions,
        mut deployments: Vec<Deployment>,
    ) -> Result<Self, Failure> {
        let whole_cluster = self.source.is_some() || !actions.lose.is_empty() || !actions.drain.is_empty();
        let live = live::read(origin, Subjects { services: actions.services(), whole_cluster }).await?;
        live.put_into(&mut self.scenario, &mut self.materials).map_err(Failure::Usage)?;
        for (_, _, next) in &mut deployments {
            if let Next::Registered(name) = next {
                *next = Next::Read(Box::new(live::definition(origin, name).await?));
            }
        }
        self = self.with(actions, deployments, Some(&live))?;
        let memory = memory::read(origin, &live, &self.materials).await?;
        learn(&memory, &mut self.scenario, &mut self.materials);
        if let Origin::Aws(aws) = origin {
            let hazards = references::hazards(aws, &self.scenario, &self.materials).await;
            self.scenario.hazards.extend(hazards);
            self.scenario.unchecked.extend(aws.unchecked());
        }
        images::ask(&live, &memory.tasks, &self.scenario, &mut self.materials).await;
        Ok(self)
    }

    /// Adds what the command line says, and checks all of it.
    pub(super) fn with(
        mut self,
        actions: &Actions,
        deployments: Vec<Deployment>,
        live: Option<&Live>,
    ) -> Result<Self, Failure> {
        for (words, service, next) in deployments {
            let definition = match next {
                Next::Same => None,
                Next::Read(request) => Some(*request),
                Next::Registered(_) => {
                    return Err(Failure::Usage(format!(
                        "{words}: there is no such file, and no cluster to ask (--from-cluster)"
                    )));
                }
            };
            let name = definition.is_some().then(|| words.clone());
            self.materials.definitions.extend(name.clone().zip(definition));
            self.events.push((words, actions::deployment(&service, name.as_deref())));
        }
        self.is_live = live.is_some();
        adapt::adapt(&mut self.scenario, &mut self.materials, live);
        for (service, count) in &actions.scale {
            let what = json!({ "service": service, "desired_count": count });
            self.events.push((format!("--scale {service}={count}"), actions::event("scale", &what)));
        }
        let drained = actions.drain.iter().map(|given| ("drain", given));
        for (action, given) in drained.chain(actions.lose.iter().map(|given| ("lose", given))) {
            let words = format!("--{action} {given}");
            let mut which =
                actions::which(given, &self.scenario, live).map_err(|why| Failure::Usage(format!("{words}: {why}")))?;
            if action == "lose" && actions.agent_only {
                which["agent_only"] = json!(true);
            }
            self.events.push((words, actions::event(action, &which)));
        }
        for (_, event) in &self.events {
            self.scenario.events.push(typed(event)?);
        }
        if !self.events.is_empty() && self.scenario.expect.is_empty() {
            self.expect = actions::expectations(&self.scenario, &service_names(&self.scenario, &self.materials), live);
            self.scenario.expect = self.expect.iter().map(typed).collect::<Result<_, _>>()?;
        }
        let faults = check(&self.scenario, &self.materials);
        if faults.is_empty() { Ok(self) } else { Err(self.wrong(&faults)) }
    }

    /// The name of the live cluster's service that a fault's path is about.
    fn live_service_at(&self, path: &str) -> Option<&str> {
        let (number, _) = path.strip_prefix("services[").filter(|_| self.is_live)?.split_once(']')?;
        self.scenario.services.get(number.parse::<usize>().ok()?)?.name.as_deref()
    }

    /// Faults with their places: in the file, or on the command line.
    pub(super) fn wrong(&self, faults: &[Fault]) -> Failure {
        let of_file = self.scenario.events.len() - self.events.len();
        let words = |fault: &Fault| {
            let (number, _) = fault.path.strip_prefix("events[")?.split_once(']')?;
            Some(&self.events.get(number.parse::<usize>().ok()?.checked_sub(of_file)?)?.0)
        };
        let (mut lines, mut placed) = (Vec::new(), Vec::new());
        for fault in faults {
            let Fault { path, message } = fault;
            if let Some(service) = self.live_service_at(path) {
                let prefix = format!("service {service}: ");
                lines.push(format!("{prefix}{}", message.strip_prefix(&prefix).unwrap_or(message)));
                continue;
            }
            match (words(fault), &self.source) {
                (Some(words), _) => lines.push(format!("{words}: {message}")),
                (None, Some(_)) => placed.push((path.as_str(), message.as_str())),
                (None, None) if path.is_empty() => lines.push(message.clone()),
                (None, None) => lines.push(format!("{path}: {message}")),
            }
        }
        lines
            .extend(self.source.as_ref().filter(|_| !placed.is_empty()).map(|source| source.wrong(placed).to_string()));
        Failure::Usage(lines.join("\n"))
    }
}

fn typed<T: DeserializeOwned>(value: &Value) -> Result<T, Failure> {
    T::deserialize(value).map_err(|error| Failure::Other(format!("{value} can't be part of a scenario: {error}")))
}
