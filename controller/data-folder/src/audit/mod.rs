//! The audit trail. Every controller records the writes of clients and automation as it applies them. Requests that never enter the log are recorded by
//! the controller that was asked. A thread of its own writes the files, so a slow disk delays no request.

mod files;
mod lines;

use std::collections::HashSet;
use std::path::Path;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use drydock_proto::state::AuditedEnvelope;
use drydock_state::{Applied, Outcome};
use prost::Message as _;

use self::files::Files;
pub use self::files::{merge, search};
pub use self::lines::Facts;
use self::lines::Lines;
use crate::limits::{AUDIT_PAUSE, AUDIT_REFUSALS_MAX, AUDIT_WAITING_MAX};

#[derive(Debug, Default)]
struct Queue {
    events: Lines,
    dropped: u64,
    /// The minute of `refusals`.
    minute: u64,
    /// The refusals that were recorded in that minute.
    refusals: HashSet<Vec<u8>>,
    is_closed: bool,
}

/// One controller's trail.
#[derive(Debug)]
pub struct Audit {
    queue: Mutex<Queue>,
    has_events: Condvar,
    files: Mutex<Files>,
    /// The buffer that takes turns with the queue's.
    writing: Mutex<Lines>,
    /// The last entry that was decoded. The next one reuses the memory of its strings.
    decoded: Mutex<AuditedEnvelope>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Audit {
    /// Starts the thread, which runs until [`Self::close`].
    pub fn start(data_dir: &Path) -> Arc<Self> {
        let audit = Arc::new(Self {
            queue: Mutex::default(),
            has_events: Condvar::new(),
            files: Files::within(data_dir).into(),
            writing: Mutex::default(),
            decoded: Mutex::default(),
        });
        let own = Arc::clone(&audit);
        std::thread::spawn(move || {
            let is_idle = |queue: &mut Queue| queue.events.count() == 0 && !queue.is_closed;
            while own.has_events.wait_while(lock(&own.queue), is_idle).is_ok_and(|queue| !queue.is_closed) {
                own.flush();
                std::thread::sleep(AUDIT_PAUSE);
            }
        });
        audit
    }

    /// Writes the waiting events. Blocks.
    pub fn flush(&self) {
        let mut events = lock(&self.writing);
        let mut queue = lock(&self.queue);
        std::mem::swap(&mut queue.events, &mut *events);
        let dropped = std::mem::take(&mut queue.dropped);
        drop(queue);
        if dropped > 0 {
            tracing::warn!(dropped, "the audit trail lacks events, because too many arrived at once");
        }
        lock(&self.files).append(&mut events);
        events.clear();
    }

    /// Writes the waiting events, and ends the thread. Blocks.
    pub fn close(&self) {
        self.flush();
        lock(&self.queue).is_closed = true;
        self.has_events.notify_one();
    }

    /// Records a request, unless too many wait or it repeats a refusal.
    pub fn push(&self, request: &AuditedEnvelope, facts: Facts<'_>) {
        let mut queue = lock(&self.queue);
        let minute = request.now_ms / 60_000;
        let is_refusal = facts.log_index.is_none() && facts.error_code.is_some();
        if is_refusal && std::mem::replace(&mut queue.minute, minute) != minute {
            queue.refusals.clear();
        }
        if queue.events.count() >= AUDIT_WAITING_MAX || (is_refusal && queue.refusals.len() >= AUDIT_REFUSALS_MAX) {
            queue.dropped += 1;
            return;
        }
        // A member without valid credentials asks again and again.
        if is_refusal && !queue.refusals.insert(AuditedEnvelope { now_ms: 0, ..request.clone() }.encode_to_vec()) {
            return;
        }
        queue.events.push(request, facts);
        if queue.events.count() == 1 {
            self.has_events.notify_one();
        }
    }

    /// Records an entry of the log, if a request of a client or of automation caused it.
    pub fn applied(&self, index: u64, payload: &[u8], applied: &Applied) {
        let error_code = match &applied.outcome {
            Outcome::Superseded | Outcome::Stale | Outcome::Rebind(_) => return,
            Outcome::Refused(error) => Some(error.name.as_str()),
            _ => applied.refused_call.as_deref(),
        };
        let mut request = lock(&self.decoded);
        if decode_audited(payload, &mut request) {
            let id = u128::from(request.now_ms) << 64 | u128::from(index);
            self.push(&request, Facts { id, error_code, log_index: Some(index), duration_seconds: None });
        }
    }
}

/// Replaces `request` with that of an entry, and returns whether the entry names an action.
fn decode_audited(payload: &[u8], request: &mut AuditedEnvelope) -> bool {
    // Clearing the envelope would free the origin's strings.
    let mut origin = request.origin.take().unwrap_or_default();
    origin.clear();
    request.clear();
    request.origin = Some(origin);
    request.merge(payload).is_ok() && request.origin.as_ref().is_some_and(|origin| !origin.action.is_empty())
}

#[cfg(test)]
mod tests {
    use drydock_proto::control::Origin;
    use prost::Message as _;

    use super::{AuditedEnvelope, decode_audited};

    #[test]
    fn an_entry_inherits_nothing_from_the_entry_before() {
        let entry = |caller: &str, key: &str| AuditedEnvelope {
            caller: caller.into(),
            origin: Some(Origin { action: "ecs:RunTask".into(), access_key_id: key.into(), ..Origin::default() }),
            ..AuditedEnvelope::default()
        };
        let mut request = entry("ann", "AKIA1");
        assert!(decode_audited(&entry("", "").encode_to_vec(), &mut request));
        assert_eq!(request, entry("", ""));
        let upkeep = AuditedEnvelope { origin: None, ..entry("controller", "") };
        assert!(!decode_audited(&upkeep.encode_to_vec(), &mut request));
    }
}
