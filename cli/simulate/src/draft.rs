//! A scenario on its way to the stage: from a file, the command line and a live cluster, each of which may be missing. Reads files
//! and the cluster; changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use drydock_client::failure::Failure;
use drydock_client::load::request::SCENARIO;
use drydock_client::load::{Loaded, Source, load};
use drydock_client::projects;
use drydock_proto::ecs::Service;
use drydock_rehearsal::check::{Fault, check};
use drydock_rehearsal::pace::learn;
use drydock_rehearsal::scenario::{Deploy, Scenario};
use drydock_rehearsal::units::Span;
use drydock_rehearsal::{Materials, service_names};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::actions::{self, Actions, Next};
use super::aws::references;
use super::ground::Ground;
use super::live::{self, Live, Subjects};
use super::origin::Origin;
use super::{adapt, evidence, materials, memory, settings, trial};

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
    pub(super) changed_deploys: BTreeMap<usize, Value>,
    /// What is expected of these, where the file expects nothing.
    pub(super) expect: Vec<Value>,
    /// The flags that have no effect, as clauses.
    pub(super) warnings: BTreeSet<String>,
    /// The services as a live cluster describes them.
    pub(super) described: Vec<Service>,
    /// Nobody says how long it lasts.
    pub(super) open_ended: bool,
    /// The services are those of a live cluster, so the file has no place for their faults.
    is_live: bool,
    /// The cluster is on AWS, so `--write` omits the values of variables.
    pub(super) is_from_aws: bool,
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
        let streams_in_file = self.scenario.requests.len();
        self = self.with(actions, deployments, Some(&live))?;
        let mut ground = Ground::default();
        if let Origin::Drydock(context) = origin {
            ground.projects = projects::list(&context.client).await?;
            if actions.trial {
                ground.trials = Box::pin(trial::run_all(context, &live, &self.scenario, &self.materials)).await?;
            }
        }
        let mut memory = memory::read(origin, &live, &self.materials).await?;
        ground.correct(&mut memory);
        learn(&memory, &mut self.scenario, &mut self.materials);
        if let Origin::Aws(aws) = origin {
            let hazards = references::hazards(aws, &self.scenario, &self.materials).await;
            self.scenario.hazards.extend(hazards);
            self.scenario.unchecked.extend(aws.unchecked());
        }
        // An observed rate replaces the default that --request-time has brought along.
        let added_streams = self.scenario.requests.iter_mut().skip(streams_in_file);
        let rates: Vec<_> = added_streams
            .map(|stream| std::mem::replace(&mut stream.a_second, actions.settings.request_rate))
            .collect();
        Box::pin(evidence::gather(origin, &live, &memory, &ground, &mut self.scenario, &mut self.materials)).await;
        for (stream, rate) in self.scenario.requests.iter_mut().skip(streams_in_file).zip(rates) {
            stream.a_second = stream.a_second.or(rate);
        }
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
        if let Some(service) = &actions.tune {
            self.deploy_tuned(service)?;
        }
        self.is_live = live.is_some();
        self.is_from_aws = live.is_some_and(|live| live.is_on_aws);
        self.described = live.map_or_else(Vec::new, |live| live.described.clone());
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
        settings::apply(&mut self, actions).map_err(Failure::Usage)?;
        if !self.events.is_empty() && self.scenario.expect.is_empty() {
            self.expect = actions::expectations(&self.scenario, &service_names(&self.scenario, &self.materials), live);
            self.scenario.expect = self.expect.iter().map(typed).collect::<Result<_, _>>()?;
        }
        let faults = check(&self.scenario, &self.materials);
        if faults.is_empty() { Ok(self) } else { Err(self.wrong(&faults)) }
    }

    /// Makes sure that the tuned service is deployed, and that the command line deploys no other service.
    fn deploy_tuned(&mut self, service: &str) -> Result<(), Failure> {
        if let Some((words, _)) = self.events.iter().find(|(_, event)| event["deploy"]["service"] != service) {
            return Err(Failure::Usage(format!("{words}: with --tune {service}, only {service} can be deployed")));
        }
        if self.events.is_empty() && self.scenario.deploys_of(service).next().is_none() {
            self.events.push((format!("--tune {service}"), actions::deployment(service, None)));
        }
        if self.open_ended {
            // The search has its own limits. This length is for --write.
            self.scenario.until = LENGTHS[2];
        }
        Ok(())
    }

    /// Replaces the deployment of an event, both in the scenario and in what --write saves.
    pub(super) fn replace_deploy(&mut self, index: usize, deploy: Deploy) {
        let in_file = self.scenario.events.len() - self.events.len();
        match index.checked_sub(in_file) {
            Some(position) => self.events[position].1["deploy"] = json!(deploy),
            None => {
                self.changed_deploys.insert(index, json!(deploy));
            }
        }
        self.scenario.events[index].deploy = Some(deploy);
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
            let index: usize = number.parse().ok()?;
            if self.changed_deploys.contains_key(&index) {
                return Some(format!("events[{index}] with the flags' settings"));
            }
            Some(self.events.get(index.checked_sub(of_file)?)?.0.clone())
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
