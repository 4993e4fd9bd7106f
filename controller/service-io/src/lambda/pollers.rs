//! Polls the queues of event source mappings, as any client would, and invokes their functions. A new leader starts afresh, and the
//! messages of lost batches return when their visibility timeout ends. The mappings of streams get [`super::shard_readers`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use drydock_kit::Document as _;
use drydock_lambda::batches::{Batch, Source};
use drydock_lambda::proto::lambda::InvocationRequest;
use drydock_lambda::proto::state::LambdaMapping;
use drydock_lambda::streams;
use drydock_requests::Request;
use drydock_services::ALL;
use drydock_state::{DocumentKey, Documents, KindName};
use serde::Serialize;
use serde_json::{Value, json};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::incidents::joined;
use crate::limits::{MAPPINGS_PAUSE, POLLER_PAUSE};
use crate::{Client, Hooks as _, Host};

/// The longest long poll that SQS allows.
const WAIT_SECONDS: u32 = 20;
/// Entries of DeleteMessageBatch.
const DELETIONS_MAX: usize = 10;

/// The request of SQS's operation. It names the queue as SQS's table does.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct DeleteMessageBatch<'a> {
    queue_name: &'a str,
    entries: Vec<Deletion<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Deletion<'a> {
    id: String,
    receipt_handle: &'a str,
}

/// Keeps a poller for each mapping, until the leader's scope drops it.
pub(super) async fn run(host: &dyn Host) {
    let (mut applied, mut seen) = (host.view().subscribe(), Documents::default());
    let (mut pollers, mut tasks) = (BTreeMap::<DocumentKey, Arc<Notify>>::new(), JoinSet::new());
    loop {
        applied.mark_unchanged();
        {
            let state = &host.view().now().state;
            let documents = state.all_documents();
            for key in documents.changed_since(&seen) {
                for uuid in streams::readers(state, key) {
                    let reader =
                        DocumentKey { scope: key.scope, kind: KindName::Known(LambdaMapping::KIND), name: uuid.into() };
                    pollers.get(&reader).inspect(|changed| changed.notify_one());
                }
                if *key.kind != *LambdaMapping::KIND {
                    continue;
                }
                pollers.get(key).inspect(|changed| changed.notify_one());
                match state.document_row(key).and(state.scope(key.scope)) {
                    None => drop(pollers.remove(key)),
                    Some(_) if pollers.contains_key(key) => {}
                    Some(scope) => {
                        let caller = Caller::root((**scope).clone());
                        let changed = Arc::clone(pollers.entry(key.clone()).or_default());
                        let poller = Arc::new(Poller { host: host.shared(), caller, key: key.clone(), changed });
                        if streams::reads_stream(state, scope, &key.name) {
                            tasks.spawn(poller.read_stream());
                        } else {
                            tasks.spawn(poller.run());
                        }
                    }
                }
            }
            seen = documents;
        }
        while tasks.try_join_next().map(joined).is_some() {}
        // The view lives as long as the host.
        drop(applied.changed().await);
        sleep(MAPPINGS_PAUSE).await;
    }
}

pub(super) struct Poller {
    pub(super) host: Arc<dyn Host>,
    pub(super) caller: Caller,
    pub(super) key: DocumentKey,
    /// Ends a wait when the mapping or its stream has changed.
    pub(super) changed: Arc<Notify>,
}

impl Poller {
    /// Ends when the mapping is gone and its last batches are done.
    async fn run(self: Arc<Self>) {
        let mut batches = JoinSet::new();
        while self.host.view().now().state.document_row(&self.key).is_some() {
            while batches.try_join_next().map(joined).is_some() {}
            let source = Source::find(&self.host.view().now().state, &self.caller.scope, &self.key.name);
            match source.filter(|source| {
                source.concurrency > 0 && self.denial(&source.queue_arn, &source.function_arn).is_none()
            }) {
                None => drop(timeout(POLLER_PAUSE, self.changed.notified()).await),
                // Nothing is received that can't be started, because each receive counts towards the dead-letter queue.
                Some(source) if batches.len() >= source.concurrency => {
                    batches.join_next().await.into_iter().for_each(joined)
                }
                Some(source) => {
                    if let Some((batch, received)) = Box::pin(self.gather(&source)).await {
                        batches.spawn(Arc::clone(&self).process(source, batch, received));
                    }
                }
            }
        }
        batches.join_all().await;
    }

    pub(super) fn denial(&self, source_arn: &str, function_arn: &str) -> Option<String> {
        let state = &self.host.view().now().state;
        self.host.services().like_aws.denial(state, &self.caller.scope, source_arn, function_arn)
    }

    async fn call(
        &self,
        operation: &str,
        request: &Value,
        hangup: impl Future<Output = ()> + Send,
    ) -> Result<Value, ApiError> {
        let request = Request::by_name(&ALL, "sqs", operation, request)?;
        let client = Client { hangup: Box::pin(hangup), ..Client::plain(&self.caller) };
        let answer = self.host.services().messaging.serve_write(&*self.host, request, client).await?;
        Ok(answer.response.to_json().ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default())
    }

    /// Waits for a batch, and returns it with the time of its first receive.
    async fn gather(&self, source: &Source) -> Option<(Batch, Instant)> {
        let (mut batch, mut received) = (Batch::default(), None);
        while let Some(request) = source.receive(&batch, WAIT_SECONDS) {
            let closes = received.map(|at| at + Duration::from_millis(source.window_ms));
            if closes.is_some_and(|at| at <= Instant::now()) {
                break;
            }
            let hangup = async {
                match closes {
                    Some(at) => sleep_until(at).await,
                    None => self.changed.notified().await,
                }
            };
            match self.call("ReceiveMessage", &request, hangup).await {
                Ok(response) => self.delete(source, &source.add(&mut batch, &response)).await,
                Err(error) => {
                    tracing::debug!(%error, queue = source.queue, "a mapping can't receive");
                    sleep(POLLER_PAUSE).await;
                }
            }
            if batch.is_empty() {
                return None;
            }
            received.get_or_insert_with(Instant::now);
        }
        Some((batch, received?))
    }

    async fn process(self: Arc<Self>, source: Source, batch: Batch, received: Instant) {
        let response = loop {
            let request = InvocationRequest {
                function_name: Some(source.function_arn.clone()),
                payload: Some(batch.event()),
                trace_header: batch.trace_header(),
                ..InvocationRequest::default()
            };
            match Box::pin(super::invoke(&*self.host, request, &self.caller.scope)).await {
                Ok(response) => break response,
                Err(error) => {
                    sleep(POLLER_PAUSE).await;
                    if !error.is_throttled() || received.elapsed() >= Duration::from_millis(source.slack_ms) {
                        return tracing::warn!(%error, queue = source.queue, "a mapping can't invoke its function");
                    }
                }
            }
        };
        if response.function_error.is_none() {
            self.delete(&source, &source.processed(&batch, response.payload())).await;
        }
    }

    /// A message that can't be deleted is delivered again.
    async fn delete(&self, source: &Source, handles: &[String]) {
        for handles in handles.chunks(DELETIONS_MAX) {
            let entries =
                handles.iter().enumerate().map(|(at, handle)| Deletion { id: at.to_string(), receipt_handle: handle });
            let request = json!(DeleteMessageBatch { queue_name: &source.queue, entries: entries.collect() });
            if let Err(error) = self.call("DeleteMessageBatch", &request, std::future::pending()).await {
                tracing::warn!(%error, queue = source.queue, "a mapping can't delete its messages");
            }
        }
    }
}
