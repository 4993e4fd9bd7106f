//! Reads the stream of one event source mapping on the leader. Each shard has at most one batch under way.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use drydock_kit::Query;
use drydock_lambda::proto::lambda::InvocationRequest;
use drydock_lambda::streams::{Attempt, Batch, Plan, Retries, Trigger};
use drydock_model::ids;
use drydock_state::Command;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep, sleep_until};

use super::pollers::Poller;
use crate::host::errors::ApiError;
use crate::limits::POLLER_PAUSE;
use crate::storage::objects::{NewObject, write_object};

/// Batches that one mapping has under way. Further shards wait for their turn.
const BATCHES_MAX: usize = 16;
/// A shard that waits is examined this often, because its batch may have filled.
const WAIT_MAX: Duration = Duration::from_millis(500);

/// A shard with unread records, between two batches.
struct Reader {
    retries: Retries,
    due: Instant,
}

impl Poller {
    /// Ends when the mapping is gone. Without unread records, it waits until the stream or the mapping changes.
    pub(super) async fn read_stream(self: Arc<Self>) {
        let mut resting = BTreeMap::<u32, Reader>::new();
        let mut busy = BTreeSet::new();
        let mut batches = FuturesUnordered::new();
        while self.host.view().now().state.document_row(&self.key).is_some() {
            let mut wake_at = Some(Instant::now() + POLLER_PAUSE);
            if let Some(trigger) = self.allowed_trigger(&busy).await {
                for (number, plan, retries) in self.plan_batches(&trigger, &mut resting, &busy) {
                    busy.insert(number);
                    batches.push(Box::pin(self.run_batch(Arc::clone(&trigger), number, plan, retries)));
                }
                wake_at = resting.values().map(|reader| reader.due).min().filter(|_| busy.len() < BATCHES_MAX);
            }
            tokio::select! {
                Some((number, reader)) = batches.next() => {
                    busy.remove(&number);
                    resting.insert(number, reader);
                }
                () = self.changed.notified() => {}
                () = sleep_until(wake_at.unwrap_or_else(Instant::now)), if wake_at.is_some() => {}
            }
        }
        while batches.next().await.is_some() {}
    }

    /// The mapping, if it can work now. If its role may not read the stream, the denial becomes its `LastProcessingResult`.
    async fn allowed_trigger(&self, busy: &BTreeSet<u32>) -> Option<Arc<Trigger>> {
        let trigger = Trigger::find(&self.host.view().now().state, &self.caller.scope, &self.key.name)?;
        let Some(denial) = self.denial(trigger.mapping.event_source_arn(), trigger.mapping.function_arn()) else {
            return Some(Arc::new(trigger));
        };
        let report = trigger.report_problem(&self.host.view().now().state, &self.caller.scope, &denial);
        // Another checkpoint could invalidate that of a batch under way.
        if busy.is_empty()
            && let Some(checkpoint) = report
        {
            self.host.insist(&self.caller, &Command::Call(checkpoint.to_call())).await;
        }
        None
    }

    /// The batches that can start, for the shards that have waited longest. Each says whether the function gets it.
    fn plan_batches(
        &self,
        trigger: &Trigger,
        resting: &mut BTreeMap<u32, Reader>,
        busy: &BTreeSet<u32>,
    ) -> Vec<(u32, (Batch, bool), Retries)> {
        let version = self.host.view().now();
        let query = Query::at(&version.state, &self.caller.scope, self.host.clock().now_ms());
        let now = Instant::now();
        let mut known = std::mem::take(resting);
        let mut shards = trigger.unread(query.state, query.scope);
        shards.retain(|(shard, _)| !busy.contains(&shard.number));
        shards.sort_by_key(|(shard, _)| known.get(&shard.number).map_or(now, |reader| reader.due));
        let mut planned = Vec::new();
        for (shard, from) in shards {
            let number = shard.number;
            let mut reader = known.remove(&number).unwrap_or_else(|| Reader { retries: Retries::default(), due: now });
            if reader.due > now || busy.len() + planned.len() >= BATCHES_MAX {
                resting.insert(number, reader);
                continue;
            }
            match trigger.plan(&query, shard, from, &mut reader.retries) {
                Plan::Wait(wait_ms) => {
                    reader.due = now + Duration::from_millis(wait_ms).min(WAIT_MAX);
                    resting.insert(number, reader);
                }
                Plan::Invoke(batch) => planned.push((number, (batch, true), reader.retries)),
                Plan::Pass(batch) => planned.push((number, (batch, false), reader.retries)),
            }
        }
        planned
    }

    async fn run_batch(
        &self,
        trigger: Arc<Trigger>,
        number: u32,
        (batch, invokes): (Batch, bool),
        mut retries: Retries,
    ) -> (u32, Reader) {
        // As on AWS, an attempt that didn't reach the function isn't counted.
        if let Err(error) = Box::pin(self.attempt(&trigger, batch, invokes, &mut retries)).await {
            tracing::debug!(%error, stream = trigger.mapping.event_source_arn(), "a mapping will repeat a batch");
            sleep(POLLER_PAUSE).await;
        }
        (number, Reader { retries, due: Instant::now() })
    }

    async fn attempt(
        &self,
        trigger: &Trigger,
        mut batch: Batch,
        invokes: bool,
        retries: &mut Retries,
    ) -> Result<(), ApiError> {
        let host = &*self.host;
        let mut attempt = Attempt { request_id: ids::hyphenated(host.seed()), reply: None };
        if invokes {
            let request = InvocationRequest {
                function_name: trigger.mapping.function_arn.clone(),
                payload: Some(batch.event().into_bytes()),
                request_id: Some(attempt.request_id.clone()),
                trace_header: batch.trace_header(),
                ..InvocationRequest::default()
            };
            attempt.reply = Some(super::reply_of(Box::pin(super::invoke(host, request, &self.caller.scope)).await?));
        }
        let mut checkpoint = {
            let version = host.view().now();
            trigger.conclude(
                &Query::at(&version.state, &self.caller.scope, host.clock().now_ms()),
                &mut batch,
                &attempt,
                retries,
            )
        };
        if let Some([bucket, key, content]) = trigger.failure_object(&batch, &checkpoint) {
            let object = NewObject { bucket: &bucket, key: &key, ..NewObject::default() };
            match Box::pin(write_object(host, &self.caller, object, content.into())).await {
                Ok(()) => checkpoint.failure = None,
                // The checkpoint counts the loss.
                Err(ApiError::Aws(_)) => {}
                Err(error) => return Err(error),
            }
        }
        host.insist(&self.caller, &Command::Call(checkpoint.to_call())).await;
        Ok(())
    }
}
