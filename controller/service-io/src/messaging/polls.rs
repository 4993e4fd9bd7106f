//! ReceiveMessage on the controller that was asked. A receive waits until that controller's replica has a message for it, and only then
//! becomes a write. The long polls of a queue stand in line, so one message wakes one of them, and a change of leader ends none.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use drydock_kit::proto::recorded;
use drydock_kit::table::Members;
use drydock_messaging::{Availability, QUEUE_KIND, Receive};
use drydock_model::error::AwsError;
use drydock_requests::Request;
use drydock_state::State;
use serde_json::json;
use tokio::sync::{Notify, Semaphore};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::Messaging;
use crate::Host;
use crate::host::answers::Answer;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::table_response;
use crate::limits::{LONG_POLL_PAUSE, LONG_POLLS_MAX};

/// A queue's region and name.
type QueueKey = (String, String);

#[derive(Debug)]
pub(super) struct Polls {
    lines: Mutex<BTreeMap<QueueKey, Arc<Line>>>,
    joined: Notify,
    room: Semaphore,
}

/// The long polls of one queue.
#[derive(Debug, Default)]
struct Line {
    /// Only the poll that holds this lock watches the queue. The lock is fair.
    front: tokio::sync::Mutex<()>,
    /// The messages that polls have left the line to receive.
    claimed: AtomicUsize,
    changed: Notify,
}

/// A poll's place in a line. The line is removed with its last place.
struct Place<'a> {
    polls: &'a Polls,
    key: QueueKey,
    line: Arc<Line>,
}

/// A number of messages that a poll is receiving.
struct Claim<'a>(&'a Line, usize);

impl Default for Polls {
    fn default() -> Self {
        Self { lines: Mutex::default(), joined: Notify::new(), room: Semaphore::new(LONG_POLLS_MAX) }
    }
}

impl Polls {
    fn lines(&self) -> MutexGuard<'_, BTreeMap<QueueKey, Arc<Line>>> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn join(&self, key: QueueKey) -> Place<'_> {
        let line = Arc::clone(self.lines().entry(key.clone()).or_default());
        self.joined.notify_one();
        Place { polls: self, key, line }
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let mut lines = self.polls.lines();
        // The reference is given up under the lock, so that two places that leave together don't each count the other.
        if Arc::strong_count(&std::mem::take(&mut self.line)) == 2 {
            lines.remove(&self.key);
        }
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.0.claimed.fetch_sub(self.1, Ordering::SeqCst);
        self.0.changed.notify_one();
    }
}

impl Messaging {
    /// Wakes the lines whose queues have changed. Costs nothing while no long poll waits.
    pub(super) async fn watch_queues(&self, host: &dyn Host) {
        let (polls, mut applied) = (&self.polls, host.view().subscribe());
        loop {
            polls.joined.notified().await;
            let mut seen = host.view().now().state.all_documents();
            polls.lines().values().for_each(|line| line.changed.notify_one());
            while !polls.lines().is_empty() {
                // The view lives as long as the host.
                drop(applied.changed().await);
                let state = &host.view().now().state;
                let documents = state.all_documents();
                for key in documents.changed_since(&seen).filter(|key| *key.kind == *QUEUE_KIND) {
                    let region = state.scope(key.scope).map(|scope| scope.region.clone()).unwrap_or_default();
                    polls.lines().get(&(region, key.name.to_string())).inspect(|line| line.changed.notify_one());
                }
                seen = documents;
            }
        }
    }

    pub(super) async fn receive(
        &self,
        host: &dyn Host,
        request: &Request,
        given: &Members,
        caller: &Caller,
        hangup: impl Future<Output = ()>,
    ) -> Result<Answer, ApiError> {
        host.takes_part()?;
        let is_ready = |receive: &Receive<'_>, state: &State| receive.availability(state, 0) == Availability::Now;
        match self.look(host, given, caller, |receive, state| (receive.has_attempt_id(), is_ready(receive, state))) {
            // The earlier attempt may be in the log of a leader that has just been lost, and a controller that has just started may
            // not know the queue yet.
            Ok((true, _)) | Err(_) => drop(host.read_strong().await?),
            Ok((_, true)) => {}
            Ok(_) => host.catch_up().await,
        }
        let (name, wait_ms, writes_at_once) = self.look(host, given, caller, |receive, state| {
            let at_once = (receive.wait_ms == 0 || receive.has_attempt_id()) && is_ready(receive, state);
            (receive.queue_name().to_owned(), receive.wait_ms, at_once)
        })?;
        let deadline = Instant::now() + Duration::from_millis(wait_ms);
        if writes_at_once && let Some(answer) = self.try_receive(host, request, caller).await? {
            return Ok(answer);
        }
        let (polls, mut hangup) = (&self.polls, pin!(hangup));
        if wait_ms > 0 {
            let full =
                |_| ApiError::Overloaded("Rate exceeded: too many long polls are waiting; retry later".to_owned());
            let _room = polls.room.try_acquire().map_err(full)?;
            let place = polls.join((caller.scope.region.clone(), name));
            loop {
                let _claim = tokio::select! {
                    biased;
                    () = &mut hangup => break,
                    () = sleep_until(deadline) => break,
                    claim = self.claim(host, &place.line, given, caller) => claim?,
                };
                if let Some(answer) = self.try_receive(host, request, caller).await? {
                    return Ok(answer);
                }
                sleep(LONG_POLL_PAUSE).await;
            }
        }
        Ok(host.answer(table_response(request, &json!({}))?))
    }

    /// Reads the request against this replica's newest state.
    fn look<T>(
        &self,
        host: &dyn Host,
        given: &Members,
        caller: &Caller,
        look: impl FnOnce(&Receive<'_>, &State) -> T,
    ) -> Result<T, AwsError> {
        let state = &host.view().now().state;
        Ok(look(&Receive::new(state, &caller.scope, host.clock().now_ms(), given)?, state))
    }

    /// Waits in line until the queue has a message that no other poll of this controller is receiving.
    async fn claim<'a>(
        &self,
        host: &dyn Host,
        line: &'a Line,
        given: &Members,
        caller: &Caller,
    ) -> Result<Claim<'a>, AwsError> {
        let _front = line.front.lock().await;
        loop {
            let claimed = line.claimed.load(Ordering::SeqCst);
            match self
                .look(host, given, caller, |receive, state| (receive.availability(state, claimed), receive.max))?
            {
                (Availability::Now, max) => {
                    line.claimed.fetch_add(max, Ordering::SeqCst);
                    return Ok(Claim(line, max));
                }
                (Availability::After(ms), _) => drop(timeout(Duration::from_millis(ms), line.changed.notified()).await),
                (Availability::Never, _) => line.changed.notified().await,
            }
        }
    }

    /// Writes the receive. Returns `None` if it got no message, for example because another controller's client was faster.
    async fn try_receive(
        &self,
        host: &dyn Host,
        request: &Request,
        caller: &Caller,
    ) -> Result<Option<Answer>, ApiError> {
        let mut answer = self.write_in_slot(host, request.clone(), caller).await?;
        let has_messages = answer.response.message_mut::<recorded::Answer>().is_some_and(|found| found.json != "{}");
        Ok(has_messages.then_some(answer))
    }
}
