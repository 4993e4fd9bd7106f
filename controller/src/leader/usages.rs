//! What the containers of instances use. Agents measure only when asked, and are asked only while somebody looks; nothing of it
//! enters the log.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use drydock_proto::agent::controller_message::Message;
use drydock_proto::agent::{MeasureUsage, Usage, Usages, UsagesWanted};
use drydock_state::InstanceKey;
use tokio::time::Instant;

use super::sessions::registry::Sessions;
use crate::limits::{USAGE_AGE_MAX, USAGE_PAUSE};

/// The instances whose agents measure, by id.
#[derive(Debug, Default)]
pub(crate) struct Meters(Mutex<BTreeMap<String, Meter>>);

#[derive(Debug)]
struct Meter {
    key: InstanceKey,
    /// The number of its agent's session.
    session: u64,
    asked: Option<Instant>,
    last: Option<(Instant, Usage)>,
}

impl Meters {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Meter>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// An agent that measures has a session.
    pub(super) fn join(&self, key: InstanceKey, session: u64) {
        self.lock().insert(key.to_string(), Meter { key, session, asked: None, last: None });
    }

    /// A session has ended, perhaps after the next one has begun.
    pub(super) fn leave(&self, key: InstanceKey, session: u64) {
        let (mut all, id) = (self.lock(), key.to_string());
        if all.get(&id).is_some_and(|meter| meter.session == session) {
            all.remove(&id);
        }
    }

    /// It has answered.
    pub(super) fn note(&self, key: InstanceKey, usage: Usage) {
        if let Some(meter) = self.lock().get_mut(&key.to_string()) {
            meter.last = Some((Instant::now(), usage));
        }
    }

    /// The last answers, at once; asks for the next.
    pub(crate) fn read(&self, sessions: &Sessions, wanted: UsagesWanted) -> Usages {
        let (mut all, mut usages) = (self.lock(), Usages::default());
        for id in wanted.ids {
            let Some(meter) = all.get_mut(&id) else { continue };
            if meter.asked.is_none_or(|asked| asked.elapsed() >= USAGE_PAUSE) {
                meter.asked = Some(Instant::now());
                sessions.tell(meter.key, Message::MeasureUsage(MeasureUsage {}));
            }
            match meter.last.filter(|(at, _)| at.elapsed() < USAGE_AGE_MAX) {
                Some((_, usage)) => usages.of.extend([(id, usage)]),
                None => usages.pending.push(id),
            }
        }
        usages
    }
}
