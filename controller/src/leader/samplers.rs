//! Asks agents for the samples of their containers, and collects the responses for [`drydock_service_io::cloudwatch`].

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use drydock_proto::agent::controller_message::Message;
use drydock_proto::agent::{ContainerSample, SampleContainers};
use drydock_state::InstanceKey;
use tokio::time::Instant;

use super::sessions::registry::Sessions;
use crate::limits::WAITING_SAMPLES_MAX;

#[derive(Debug, Default)]
pub(crate) struct Samplers(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    /// The instances whose agents take samples, each with the number of its session.
    agents: BTreeMap<InstanceKey, u64>,
    asked: Option<Instant>,
    samples: Vec<ContainerSample>,
}

impl Samplers {
    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn join(&self, key: InstanceKey, session: u64) {
        self.lock().agents.insert(key, session);
    }

    /// A session has ended, perhaps after the next one has begun.
    pub(super) fn leave(&self, key: InstanceKey, session: u64) {
        let mut inner = self.lock();
        if inner.agents.get(&key) == Some(&session) {
            inner.agents.remove(&key);
        }
    }

    /// Asks, unless the agents were asked within `pause`.
    pub(crate) fn ask(&self, sessions: &Sessions, pause: Duration) {
        let mut inner = self.lock();
        if inner.asked.is_none_or(|asked| asked.elapsed() >= pause) {
            inner.asked = Some(Instant::now());
            for key in inner.agents.keys() {
                sessions.tell(*key, Message::SampleContainers(SampleContainers {}));
            }
        }
    }

    pub(super) fn note(&self, samples: &[ContainerSample]) {
        let mut inner = self.lock();
        if inner.samples.len() < WAITING_SAMPLES_MAX {
            inner.samples.extend_from_slice(samples);
        }
    }

    pub(crate) fn take(&self) -> Vec<ContainerSample> {
        std::mem::take(&mut self.lock().samples)
    }
}
