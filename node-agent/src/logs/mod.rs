//! CloudWatch Logs, as far as it is here: what containers with the log driver `awslogs` write becomes log events on this
//! agent's disk, and the controllers ask for them. They know which streams there are; the events never leave the agent but
//! for an answer.

mod announce;
mod answer;
mod collect;
mod fold;
mod frames;
#[cfg(test)]
mod laws;
mod options;
mod page;
pub(crate) mod proxy;
mod readers;
mod review;
mod store;
mod stream;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use drydock_engine::{ContainerSpec, Engine, Input, Observation, ObservedState, Outcome, RuntimeError};
use drydock_proto::agent::LogQuery;
use tokio::task::{JoinHandle, JoinSet};

use crate::clock::Clock;
use crate::config::LogsConfig;
use crate::error::AgentError;
use crate::runtime::{ContainerRuntime, LogLine};
use answer::Answers;
use proxy::{ProxyLogs, ProxyOutput};
use store::{Bounds, Store};
pub(crate) use stream::About;
use stream::Stream;

/// A container isn't removed before its output is taken, or this has passed.
const LAST_LINES_MAX: Duration = Duration::from_secs(10);
const MIB: u64 = 1_024 * 1_024;

/// What this agent does for `awslogs`.
#[derive(Debug)]
pub(crate) struct Awslogs {
    /// `None` where nothing is kept.
    store: Option<Arc<Store>>,
    /// Whether the containers' runtime sends their lines to AWS itself.
    sent_to_aws: bool,
    clock: Clock,
    /// By the runtime's id of the container.
    collecting: BTreeMap<String, Collecting>,
    proxies: Option<ProxyLogs>,
    answers: Answers,
    /// The loops that call the controller of the current session. Dropping the set ends them.
    calls: JoinSet<()>,
}

#[derive(Debug)]
struct Collecting {
    task: JoinHandle<()>,
    /// Which start of the container it is for.
    started_at: Option<u64>,
}

/// The output of containers that may be gone.
#[derive(Debug, Clone)]
pub(crate) struct KeptOutput(Vec<Stream>);

impl KeptOutput {
    /// That of one container; `None` where nothing is kept of it.
    pub(crate) fn of(&self, container: &str) -> Option<Self> {
        let streams = self.0.iter().filter(|stream| stream.about.container == container);
        let streams: Vec<Stream> = streams.cloned().collect();
        (!streams.is_empty()).then_some(Self(streams))
    }

    /// Its newest lines, by time, each with its container.
    pub(crate) async fn lines(self) -> Vec<(String, LogLine)> {
        tokio::task::spawn_blocking(move || answer::lines(&self.0)).await.unwrap_or_default()
    }
}

/// What an input says of a container that has been started.
#[derive(Debug)]
pub(crate) struct Seen {
    runtime_id: String,
    started_at: Option<u64>,
    runs: bool,
}

impl Awslogs {
    /// Opens what is kept in the agent's folder; without one, nothing is.
    pub(crate) fn open(
        folder: Option<&Path>,
        config: &LogsConfig,
        sent_to_aws: bool,
        clock: Clock,
    ) -> Result<Self, AgentError> {
        let bounds =
            Bounds { stream: config.stream_mib.saturating_mul(MIB), total: config.total_mib.saturating_mul(MIB) };
        let store = match folder.map(|folder| folder.join("logs")) {
            Some(path) => Some(Arc::new(Store::open(&path, bounds).map_err(AgentError::disk(&path))?)),
            None => None,
        };
        let answers = Answers::new(store.clone(), clock);
        let proxies = store.clone().zip(folder).map(|(store, folder)| ProxyLogs::start(store, folder, clock));
        Ok(Self { store, sent_to_aws, clock, collecting: BTreeMap::new(), proxies, answers, calls: JoinSet::new() })
    }

    /// Reads the access logs of Service Connect. `None` if this agent keeps no logs.
    pub(crate) fn proxy_output(&self) -> Option<ProxyOutput> {
        self.proxies.as_ref().map(ProxyLogs::output)
    }

    /// Why a container that is to be created could never start, for the sake of its log.
    pub(crate) fn refusal(&self, spec: &ContainerSpec) -> Option<RuntimeError> {
        if self.sent_to_aws { None } else { options::refusal(spec) }
    }

    /// The started containers that an input tells of.
    pub(crate) fn seen(input: &Input) -> Vec<Seen> {
        let seen = |observation: &Observation| Seen {
            runtime_id: observation.runtime_id.clone(),
            started_at: observation.started_at,
            runs: observation.state == ObservedState::Running,
        };
        let started = |one: &&Observation| one.state != ObservedState::Created && one.started_at.is_some();
        match input {
            Input::Done { result: Ok(Outcome::Observed(one)), .. } => {
                Some(one).filter(started).map(seen).into_iter().collect()
            }
            Input::Done { result: Ok(Outcome::Listed(all)), .. } => {
                all.iter().map(|listed| &listed.observation).filter(started).map(seen).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Takes the output of containers that have been started.
    pub(crate) fn collect<R: ContainerRuntime>(&mut self, seen: Vec<Seen>, engine: &Engine, runtime: &Arc<R>) {
        if let Some(proxies) = &self.proxies {
            seen.iter().for_each(|container| proxies.note(container, engine));
        }
        let Some(store) = self.store.as_ref().filter(|_| !self.sent_to_aws) else { return };
        for Seen { runtime_id, started_at, runs } in seen {
            let earlier = self.collecting.get(&runtime_id);
            let is_taken = |one: &Collecting| !one.task.is_finished() || (one.started_at == started_at && !runs);
            if earlier.is_some_and(is_taken) {
                continue;
            }
            let Some(spec) = engine.container(&runtime_id) else { continue };
            let Some(Ok(wanted)) = options::wanted(&spec, &runtime_id) else { continue };
            let taking = collect::run(Arc::clone(runtime), Arc::clone(store), runtime_id.clone(), wanted, self.clock);
            self.collecting.insert(runtime_id, Collecting { task: tokio::spawn(taking), started_at });
        }
    }

    /// Waits until the output of a container is taken that is to be removed.
    pub(crate) fn last_lines(&mut self, runtime_id: &str) -> impl Future<Output = ()> + Send + use<> {
        if let Some(proxies) = &self.proxies {
            proxies.forget(runtime_id);
        }
        let collecting = self.collecting.remove(runtime_id);
        async move {
            if let Some(mut collecting) = collecting
                && tokio::time::timeout(LAST_LINES_MAX, &mut collecting.task).await.is_err()
            {
                tracing::warn!("a container is removed before its log was read to the end");
                collecting.task.abort();
            }
        }
    }

    /// What is kept of a task's output; `None` where nothing is.
    pub(crate) fn of_task(&self, task_arn: &str, container: Option<&str>) -> Option<KeptOutput> {
        let mut streams = self.store.as_ref()?.of_task(task_arn);
        streams.retain(|stream| container.is_none_or(|name| name == stream.about.container));
        (!streams.is_empty()).then_some(KeptOutput(streams))
    }

    /// A session began: from now on this controller is told, and asked what may go.
    pub(crate) fn session(&mut self, controller: &str, instance_arn: &str) {
        self.calls = JoinSet::new();
        if let Some(store) = &self.store {
            self.calls.spawn(review::run(Arc::clone(store), controller.to_owned(), self.clock));
            self.calls.spawn(announce::run(Arc::clone(store), controller.to_owned(), instance_arn.to_owned()));
        }
    }

    /// Answers a controller.
    pub(crate) fn answer(&self, controller: &str, query: LogQuery) {
        tokio::spawn(self.answers.clone().answer(controller.to_owned(), query));
    }
}

impl Drop for Awslogs {
    fn drop(&mut self) {
        self.collecting.values().for_each(|one| one.task.abort());
    }
}
