//! Retries of AWS's clients. A write whose answer was lost with the leader is sent again, and without a token it would be carried out
//! twice, or refused since its own role or subnet "exists already". AWS's SDKs give all attempts of a call one id, which travels in
//! the log. Every replica remembers what came of the last such entries, so that the next leader answers a retry as the first attempt.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::http::HeaderMap;
use drydock_requests::Request;
use drydock_state::Outcome;
use sha2::{Digest as _, Sha256};

use crate::host::answers::Proposed;
use crate::host::caller::Caller;
use crate::limits::{INVOCATION_BYTES_MAX, INVOCATIONS_MAX};

/// The header with the id.
const ID: &str = "amz-sdk-invocation-id";
/// The header that counts attempts: `attempt=2; max=25`.
const ATTEMPT: &str = "amz-sdk-request";

/// One attempt of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Invocation {
    /// The same in all attempts; 0 where the client gives no id.
    pub number: u64,
    /// An earlier attempt may have been carried out.
    pub is_retry: bool,
}

impl Invocation {
    /// What the headers of a call say.
    pub fn of(headers: &HeaderMap) -> Self {
        let Some(id) = headers.get(ID) else { return Self::default() };
        let attempts = headers.get(ATTEMPT).and_then(|said| said.to_str().ok()).unwrap_or_default();
        Self { number: number(&[id.as_bytes()]), is_retry: !attempts.split(';').any(|part| part.trim() == "attempt=1") }
    }

    /// That of one write of a call. The write is part of its number: a client that uses an id twice gets no other call's answer.
    pub fn of_write(caller: &Caller, request: &Request) -> Self {
        if caller.invocation.number == 0 || request.encoded_len() > INVOCATION_BYTES_MAX {
            return Self::default();
        }
        let (call, region) = (caller.invocation.number.to_le_bytes(), caller.scope.region.as_bytes());
        let parts = [&call, caller.principal.as_bytes(), region, request.method().as_bytes(), &request.encode()];
        Self { number: number(&parts), ..caller.invocation }
    }
}

fn number(parts: &[&[u8]]) -> u64 {
    let digest = parts.iter().fold(Sha256::new(), |digest, part| digest.chain_update(part).chain_update([0]));
    digest.finalize().iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte))
}

/// What came of the last [`INVOCATIONS_MAX`] calls that changed something; clones share it.
#[derive(Debug, Clone, Default)]
pub struct Invocations(Arc<Mutex<Remembered>>);

#[derive(Debug, Default)]
struct Remembered {
    by_number: BTreeMap<u64, Proposed>,
    /// The oldest first.
    order: VecDeque<u64>,
}

impl Invocations {
    fn lock(&self) -> MutexGuard<'_, Remembered> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// An entry was applied. One that changed nothing may be tried again.
    pub fn note(&self, number: u64, index: u64, outcome: &Outcome) {
        if number == 0 || matches!(outcome, Outcome::Refused(_) | Outcome::Superseded | Outcome::Rebind(_)) {
            return;
        }
        let mut all = self.lock();
        if all.by_number.insert(number, Proposed { index, outcome: outcome.clone() }).is_none() {
            all.order.push_back(number);
        }
        if all.order.len() > INVOCATIONS_MAX
            && let Some(oldest) = all.order.pop_front()
        {
            all.by_number.remove(&oldest);
        }
    }

    /// What came of an earlier attempt.
    pub fn find(&self, number: u64) -> Option<Proposed> {
        self.lock().by_number.get(&number).cloned()
    }
}

#[cfg(test)]
mod tests {
    use drydock_state::Outcome;

    use super::{INVOCATIONS_MAX, Invocations};

    #[test]
    fn the_last_calls_that_changed_something_are_remembered() {
        let all = Invocations::default();
        let last = u64::try_from(INVOCATIONS_MAX).unwrap_or_default() + 1;
        (0..=last).for_each(|number| all.note(number, number + 10, &Outcome::Done));
        all.note(last + 1, 0, &Outcome::Superseded);
        let found = [0, 1, 2, last, last + 1].map(|number| all.find(number).map(|found| found.index));
        assert_eq!(found, [None, None, Some(12), Some(last + 10), None]);
    }
}
