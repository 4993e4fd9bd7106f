//! Delivers the buffers of Firehose streams on the leader. A batch is checkpointed after all its objects and documents were written, so
//! a new leader repeats a batch rather than losing it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use drydock_kit::shards::Positions;
use drydock_kit::{Millis, Scope, State};
use drydock_lambda::proto::lambda::InvocationRequest;
use drydock_logs::failures;
use drydock_logs::firehose::{self, Batch, Indexing, Object, Plan, Search, Transformer};
use drydock_logs::proto::state::FirehoseProgress;
use drydock_proto::logs::{InputLogEvent, PutLogEventsRequest};
use drydock_requests::Request;
use drydock_state::Command;
use serde_json::json;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::calls;
use crate::host::answers::Answer;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::incidents::joined;
use crate::http::Purpose;
use crate::storage::objects::{HeadBucket, NewObject, write_object};
use crate::{Client, Hooks, Host, holds, http};

/// Batches in the leader's memory. Other streams wait.
const BATCHES_MAX: usize = 4;
/// The retries among them, so that destinations that hang leave room for the others.
const RETRIES_MAX: usize = 2;
/// The pause that lets one look at the buffers serve many entries.
const LOOK_PAUSE: Duration = Duration::from_millis(200);
/// The first and the longest pause between two attempts. `--fast` shortens the longest.
const RETRY_MIN_MS: Millis = 250;
const RETRY_MAX_MS: Millis = 30_000;
/// The time and the bytes of OpenSearch's response. Beyond them the request has failed.
const BULK_WAIT_MAX: Duration = Duration::from_secs(30);
const BULK_RESPONSE_BYTES_MAX: usize = 16 * 1_024 * 1_024;

pub(crate) struct Firehose;

fn carries_records(request: &Request) -> bool {
    matches!(request.name().1, "PutRecord" | "PutRecordBatch")
}

#[tonic::async_trait]
impl Hooks for Firehose {
    fn packages(&self) -> &'static [&'static str] {
        &["firehose"]
    }

    async fn serve_write(&self, host: &dyn Host, request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
        if carries_records(&request) {
            return host.services().messaging.write_in_slot(host, request, client.caller).await;
        }
        host.write(request, client.caller).await
    }

    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        if carries_records(request) { crate::parts::in_parts(host, request, caller).await } else { Ok(None) }
    }

    async fn lead(&self, host: &dyn Host) {
        deliver_all(host).await;
    }
}

/// The streams in which records wait, each with the time at which they are due.
fn buffers(state: &State) -> Vec<(Millis, Scope, FirehoseProgress)> {
    let mut found = Vec::new();
    for scope in state.scopes() {
        for progress in state.documents::<FirehoseProgress>(scope, "") {
            found.extend(firehose::due_at(state, scope, &progress).map(|at| (at, Scope::clone(scope), progress)));
        }
    }
    found
}

struct Slots {
    batches: Semaphore,
    retries: Semaphore,
}

async fn deliver_all(host: &dyn Host) {
    let mut applied = host.view().subscribe();
    let slots = Arc::new(Slots { batches: Semaphore::new(BATCHES_MAX), retries: Semaphore::new(RETRIES_MAX) });
    let mut deliveries = JoinSet::<String>::new();
    let mut busy_streams = BTreeSet::<String>::new();
    loop {
        applied.mark_unchanged();
        let now = host.clock().now_ms();
        let mut wait = Duration::MAX;
        for (due_at, scope, progress) in buffers(&host.view().now().state) {
            if due_at > now {
                wait = wait.min(Duration::from_millis(due_at - now));
            } else if busy_streams.insert(progress.id.clone()) {
                deliveries.spawn(Box::pin(Delivery::new(host.shared(), scope, progress).run(Arc::clone(&slots))));
            }
        }
        tokio::select! {
            Some(id) = deliveries.join_next() => {
                busy_streams.remove(&joined(id));
            }
            _ = timeout(wait, applied.changed()) => sleep(LOOK_PAUSE).await,
        }
    }
}

/// One batch on its way. Between attempts it holds no records, so failing streams take no room from the others.
struct Delivery {
    host: Arc<dyn Host>,
    scope: Scope,
    progress: FirehoseProgress,
    /// Where the batch ends, once it was read.
    ends: Option<Positions>,
    indexing: Indexing,
    /// The checksums of the objects that were stored, by key. A retry must not repeat their versions and notifications.
    stored: BTreeMap<String, u32>,
    /// The time in the reports of failed records, which a retry keeps.
    failed_at: Option<Millis>,
    attempts: u32,
    started: Instant,
}

impl Delivery {
    fn new(host: Arc<dyn Host>, scope: Scope, progress: FirehoseProgress) -> Self {
        Self {
            host,
            scope,
            progress,
            ends: None,
            indexing: Indexing::default(),
            stored: BTreeMap::new(),
            failed_at: None,
            attempts: 0,
            started: Instant::now(),
        }
    }

    /// The stream's current plan. `None` if the stream is gone, or if the batch is no longer its next one.
    fn plan(&self) -> Option<Arc<Plan>> {
        let state = &self.host.view().now().state;
        firehose::progress(state, &self.scope, &self.progress.name).filter(|current| *current == self.progress)?;
        Plan::find(state, &self.scope, &self.progress.name)?.ok().map(Arc::new)
    }

    /// Returns the stream's id when the batch is delivered or has expired.
    async fn run(mut self, slots: Arc<Slots>) -> String {
        let mut pause = RETRY_MIN_MS;
        loop {
            self.await_release().await;
            let retry_slot = if self.attempts > 0 { Some(slots.retries.acquire().await) } else { None };
            let slot = slots.batches.acquire().await;
            let Some(plan) = self.plan() else { break };
            self.attempts += 1;
            let Err(problem) = Box::pin(self.attempt(&plan)).await else { break };
            drop((slot, retry_slot));
            self.report(&plan, "DeliveryFailed", &format!("has failed to deliver, and retries: {problem}")).await;
            sleep(Duration::from_millis(pause)).await;
            let longest = self.host.view().now().state.settings().shortened(RETRY_MAX_MS);
            pause = (pause * 2).min(longest.max(RETRY_MIN_MS));
        }
        self.progress.id
    }

    /// A held batch takes no slot, and the hold doesn't count towards its time for retries.
    async fn await_release(&mut self) {
        let sender = format!("the Firehose stream {}", self.progress.name);
        if holds::await_release(&*self.host, &sender, || self.plan()?.search.as_ref()?.bulk_url().ok()).await {
            self.started = Instant::now();
        }
    }

    async fn attempt(&mut self, plan: &Arc<Plan>) -> Result<(), String> {
        let mut batch = self.read(plan).await.map_err(|error| error.to_string())?;
        self.ends = Some(batch.reached.positions.clone());
        if let Some(transformer) = &plan.transformer {
            for range in batch.invocations(transformer) {
                self.transform(plan, transformer, &mut batch, range).await;
            }
        }
        if let Some(search) = &plan.search {
            self.index(search, &mut batch).await?;
        }
        let now = *self.failed_at.get_or_insert(self.host.clock().now_ms());
        let shared_plan = Arc::clone(plan);
        let (objects, batch) = calls::compute(move || (batch.objects(&shared_plan, now), batch)).await;
        for object in objects {
            let checksum = crc32fast::hash(&object.body);
            if self.stored.get(&object.key) == Some(&checksum) {
                continue;
            }
            let key = object.key.clone();
            let bucket = object.bucket.clone();
            self.store(plan, object)
                .await
                .map_err(|error| format!("the bucket {bucket} refused an object: {error}"))?;
            self.stored.insert(key, checksum);
        }
        self.host.insist(&Caller::root(self.scope.clone()), &Command::Call(batch.checkpoint())).await;
        // The failure's message may quote the record, so only the bucket has it.
        let first_code = batch.failures().next().map(|failure| failure.code);
        if let Some(code) = first_code {
            self.report(plan, code, &format!("has written failed records to its bucket's error prefix ({code})."))
                .await;
        }
        Ok(())
    }

    async fn read(&self, plan: &Arc<Plan>) -> Result<Batch, ApiError> {
        if let Some(role) = &plan.source_role {
            let permission = drydock_kit::authorization::Permission::on("kinesis:GetRecords", &self.progress.source);
            self.host.authorize(&Caller::acting_for(self.scope.clone(), plan.actor(role)), &permission)?;
        }
        let version = self.host.view().now();
        let plan = Arc::clone(plan);
        let scope = self.scope.clone();
        let progress = self.progress.clone();
        let ends = self.ends.clone();
        Ok(calls::compute(move || Batch::take(&version.state, &scope, &plan, &progress, ends.as_ref())).await)
    }

    async fn transform(&self, plan: &Plan, transformer: &Transformer, batch: &mut Batch, range: Range<usize>) {
        let host = &*self.host;
        let function = json!({ "FunctionName": transformer.function });
        if let Err(error) =
            calls::authorize(host, &self.scope, &plan.actor(&transformer.role), ("lambda", "Invoke"), &function)
        {
            return batch.fail_invocation(range, "Lambda.InvokeAccessDenied", &error.to_string(), 1);
        }
        for attempt in 1_u32.. {
            let event = batch.event(plan, range.clone(), &drydock_model::ids::hyphenated(host.seed()));
            let request = InvocationRequest {
                function_name: Some(transformer.function.clone()),
                payload: Some(event.into_bytes()),
                ..InvocationRequest::default()
            };
            let problem = match Box::pin(crate::lambda::invoke(host, request, &self.scope)).await {
                Ok(response) if response.function_error.is_none() => return batch.transform(range, response.payload()),
                Ok(response) => String::from_utf8_lossy(response.payload()).into_owned(),
                Err(error) => error.to_string(),
            };
            if attempt > transformer.retries {
                return batch.fail_invocation(range, "Lambda.FunctionError", &problem, attempt);
            }
            sleep(Duration::from_millis(RETRY_MIN_MS * u64::from(attempt))).await;
        }
    }

    /// Fails while documents remain and the time for retries hasn't passed.
    async fn index(&mut self, search: &Search, batch: &mut Batch) -> Result<(), String> {
        match self.send_documents(search, batch).await {
            Err(problem) if self.started.elapsed() >= Duration::from_millis(search.retry_ms) => {
                Indexing::give_up(search, batch, &problem, self.attempts);
                Ok(())
            }
            result => result,
        }
    }

    async fn send_documents(&mut self, search: &Search, batch: &mut Batch) -> Result<(), String> {
        for range in self.indexing.begin(search, batch) {
            let url = search.bulk_url()?;
            let body = Indexing::request(search, batch, range.clone());
            let response = timeout(BULK_WAIT_MAX, post_bulk(&*self.host, &url, body))
                .await
                .unwrap_or_else(|_| Err("didn't respond in time".to_owned()));
            let settled = response.and_then(|response| self.indexing.settle(search, batch, range, &response));
            // The address isn't named, because it may hold a password.
            settled.map_err(|problem| format!("OpenSearch {problem}"))?;
        }
        Ok(())
    }

    async fn store(&self, plan: &Plan, object: Object) -> Result<(), ApiError> {
        let host = &*self.host;
        let fields = NewObject {
            bucket: &object.bucket,
            key: &object.key,
            content_type: Some("application/octet-stream"),
            content_encoding: object.is_gzip.then_some("gzip"),
            if_none_match: None,
        };
        // The controllers' own region has all buckets.
        let caller =
            calls::authorize(host, host.home(), &plan.actor(&object.role), ("s3", "PutObject"), &json!(fields))?;
        // Retries for a missing bucket must not fill the disks with blobs.
        host.call_typed(&caller, &HeadBucket { bucket: &object.bucket }).await?;
        write_object(host, &caller, fields, object.body.into()).await
    }

    /// Shows a failure in `status`, and in the stream's own log. `predicate` completes a sentence about the stream.
    async fn report(&self, plan: &Plan, code: &str, predicate: &str) {
        let host = &*self.host;
        let message = format!("The Firehose stream {} {predicate}", plan.arn);
        let is_news = calls::report(host, &self.scope, &plan.key, failures::DELIVERY, &message).await;
        let Some((group, stream)) = plan.error_log.as_ref().filter(|_| is_news) else { return };
        let line = json!({ "deliveryStreamARN": plan.arn, "errorCode": code, "message": message });
        let event =
            InputLogEvent { timestamp: Some(host.clock().wall_ms().cast_signed()), message: Some(line.to_string()) };
        let request = json!(PutLogEventsRequest {
            log_group_name: Some(group.clone()),
            log_stream_name: Some(stream.clone()),
            log_events: vec![event],
            ..Default::default()
        });
        if let Err(error) =
            calls::write(host, &self.scope, &plan.actor(&plan.role), ("logs", "PutLogEvents"), &request).await
        {
            tracing::debug!(%error, "a Firehose stream can't write its error log");
        }
    }
}

/// A redirection is a failure, so that only the address that the user has named is ever contacted.
async fn post_bulk(host: &dyn Host, url: &str, body: String) -> Result<bytes::Bytes, String> {
    let (response, _connection) =
        http::post(Purpose::Delivery(host), url, &[("content-type", "application/x-ndjson")], body).await?;
    if !response.status().is_success() {
        return Err(format!("responded with {}", response.status()));
    }
    let body = axum::body::to_bytes(Body::new(response.into_body()), BULK_RESPONSE_BYTES_MAX).await;
    body.map_err(|error| format!("broke off: {error}"))
}
