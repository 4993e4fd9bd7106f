//! Gathers the evidence for a check. Agents keep their own observations and are asked only when somebody checks, so a new leader has
//! lost nothing. Edges may be connected to any controller, so they send theirs unasked.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use drydock_model::observations::{AGE_MAX_MS, Ledger};
use drydock_proto::agent::controller_message::Message;
use drydock_proto::agent::observation::Fact;
use drydock_proto::agent::{Evidence, Gap, Observation, Observations, Observe, RegistryImage};
use drydock_service_io::storage::images;
use drydock_state::{InstanceKey, State};
use futures_util::StreamExt as _;
use prost::Message as _;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use super::Leader;
use crate::core::Core;
use crate::limits::{EVIDENCE_AGENTS_MAX, EVIDENCE_BYTES_MAX, EVIDENCE_IMAGES_AT_ONCE, EVIDENCE_MAX, EVIDENCE_REUSE};

/// The evidence of all regions, on any controller. Whatever is missing is named in its gaps.
pub(crate) async fn gather(core: &Core) -> Evidence {
    let reason = match timeout(EVIDENCE_MAX, Box::pin(core.membership("Evidence", &Observe {}))).await {
        Ok(Ok(evidence)) => return evidence,
        Ok(Err(error)) => format!("The leader didn't gather the observations: {error}."),
        Err(_) => "The leader didn't gather the observations in time.".to_owned(),
    };
    Evidence { gaps: vec![Gap { instance_id: String::new(), reason }], ..Evidence::default() }
}

/// The agents and edges that observe tasks.
#[derive(Debug, Default)]
pub(crate) struct Observers {
    agents: Mutex<BTreeMap<InstanceKey, Agent>>,
    has_response: Notify,
    from_edges: Mutex<Ledger>,
    /// Checks that come together share one round of questions.
    latest: tokio::sync::Mutex<Option<(Instant, Evidence)>>,
}

#[derive(Debug)]
struct Agent {
    session: u64,
    is_awaited: bool,
    /// It stands in if the next response is late.
    response: Option<(Instant, Observations)>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Observers {
    pub(super) fn join(&self, key: InstanceKey, session: u64) {
        lock(&self.agents).insert(key, Agent { session, is_awaited: false, response: None });
    }

    /// A session has ended, perhaps after the next one has begun.
    pub(super) fn leave(&self, key: InstanceKey, session: u64) {
        let mut agents = lock(&self.agents);
        if agents.get(&key).is_some_and(|agent| agent.session == session) {
            agents.remove(&key);
        }
    }

    /// Takes an agent's response. An agent speaks only for its own tasks.
    pub(super) fn note(&self, state: &State, key: InstanceKey, mut response: Observations) {
        let tasks = state.live_tasks_on(key).chain(state.stopped_tasks_on(key));
        let task_ids: BTreeSet<String> = tasks.map(|task| task.key.to_string()).collect();
        response.observations.retain(|observation| task_ids.contains(&observation.task_id));
        if let Some(agent) = lock(&self.agents).get_mut(&key) {
            agent.is_awaited = false;
            agent.response = Some((Instant::now(), response));
        }
        self.has_response.notify_one();
    }

    /// The agents' latest responses.
    fn collect(&self, state: &State) -> Evidence {
        let mut evidence = Evidence::default();
        let agents = lock(&self.agents);
        for instance in state.all_instances().filter(|instance| &*instance.info.runtime == "docker") {
            let gap = |reason: &str| Gap { instance_id: instance.key.to_string(), reason: reason.to_owned() };
            let Some(agent) = agents.get(&instance.key) else {
                evidence.gaps.push(gap("The agent isn't connected, or its release doesn't observe tasks."));
                continue;
            };
            if agent.is_awaited {
                evidence.gaps.push(gap("The agent didn't respond in time."));
            }
            let Some((received_at, response)) = &agent.response else { continue };
            let delay_ms = u64::try_from(received_at.elapsed().as_millis()).unwrap_or(u64::MAX);
            evidence.gaps.extend(response.gaps.iter().map(|reason| gap(reason)));
            evidence.observations.extend(response.observations.iter().map(|observation| Observation {
                age_ms: observation.age_ms.saturating_add(delay_ms),
                ..observation.clone()
            }));
        }
        evidence
    }
}

impl Leader {
    /// The clock for the edges' observations, which may be older than this leader.
    fn edge_time(&self) -> u64 {
        self.now() + AGE_MAX_MS
    }

    pub(crate) fn note_edge_observations(&self, report: Observations) {
        let mut ledger = lock(&self.observers.from_edges);
        for observation in report.observations {
            if let Some(fact @ Fact::IdleConnectionClosed(_)) = observation.fact {
                ledger.note(&observation.task_id, "", fact, self.edge_time().saturating_sub(observation.age_ms));
            }
        }
    }

    pub(crate) async fn evidence(&self, core: &Core) -> Evidence {
        let mut latest = self.observers.latest.lock().await;
        if let Some((_, evidence)) = latest.as_ref().filter(|(time, _)| time.elapsed() < EVIDENCE_REUSE) {
            return evidence.clone();
        }
        let mut images = BTreeMap::new();
        // Late agents become gaps, and agents also report the architectures of the images that they run.
        let _ = timeout(EVIDENCE_AGENTS_MAX, async { tokio::join!(self.ask_agents(), read_images(core, &mut images)) })
            .await;
        let mut evidence = Evidence { images, ..self.observers.collect(&core.view.now().state) };
        evidence.observations.extend(lock(&self.observers.from_edges).observations(self.edge_time()));
        shorten(&mut evidence);
        *latest = Some((Instant::now(), evidence.clone()));
        evidence
    }

    async fn ask_agents(&self) {
        for (key, agent) in lock(&self.observers.agents).iter_mut() {
            agent.is_awaited = true;
            self.sessions.tell(*key, Message::Observe(Observe {}));
        }
        while lock(&self.observers.agents).values().any(|agent| agent.is_awaited) {
            self.observers.has_response.notified().await;
        }
    }
}

/// Keeps the most recent observations that fit into a message between controllers.
fn shorten(evidence: &mut Evidence) {
    evidence.observations.sort_by_key(|observation| observation.age_ms);
    let mut bytes = 0;
    let first_excess = evidence.observations.iter().position(|observation| {
        bytes += observation.encoded_len();
        bytes > EVIDENCE_BYTES_MAX
    });
    if let Some(length) = first_excess {
        evidence.observations.truncate(length);
        let reason = "There are too many observations, so the oldest were left out.".to_owned();
        evidence.gaps.push(Gap { instance_id: String::new(), reason });
    }
}

/// Looks up the images of all tasks in the cluster's registry.
async fn read_images(core: &Core, found: &mut BTreeMap<String, RegistryImage>) {
    let read = |name: String| async move {
        let architectures = images::architectures(core.host(), &name).await?;
        Some((name, RegistryImage { architectures }))
    };
    let names = image_names(&core.view.now().state);
    let mut reads = futures_util::stream::iter(names).map(read).buffer_unordered(EVIDENCE_IMAGES_AT_ONCE);
    while let Some(image) = reads.next().await {
        found.extend(image);
    }
}

fn image_names(state: &State) -> BTreeSet<String> {
    let keys: BTreeSet<_> = state.all_tasks().map(|task| &task.definition).collect();
    let definitions = keys.into_iter().filter_map(|key| state.definition(key));
    let containers = definitions.flat_map(|definition| &definition.document.container_definitions);
    containers.map(|container| container.image().to_owned()).collect()
}
