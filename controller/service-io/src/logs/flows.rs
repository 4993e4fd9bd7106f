//! Feeds metric filters and subscriptions on the leader. It asks each agent which readers have events waiting, and then reads, handles
//! and acknowledges their pages. The backlog stays on the agents' disks, and a page that wasn't acknowledged is read again.
//! Embedded metrics are read in the same way, but only after an agent has announced them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use drydock_kit::{Millis, Scope, State};
use drydock_logs::failures;
use drydock_logs::filters::{MetricFilters, Reader, ReaderKind, Subscription, embedded};
use drydock_model::arn::short_name;
use drydock_model::awslogs::EMBEDDED_METRICS_MARK;
use drydock_model::requests::logs::of_arn;
use drydock_proto::agent::log_query::Query;
use drydock_proto::agent::{
    AcknowledgeLogs, AnnounceLogMetricsRequest, FindUnreadLogs, LogAnswer, LogReader, ReadUnreadLogs,
};
use drydock_state::{Command, InstanceKey};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::{calls, loops, subscriptions};
use crate::Host;
use crate::host::answers::unexpected;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::host::incidents::joined;

/// The time between two questions to an agent, and the least that `--fast` leaves of it.
const POLL_MS: Millis = 1_000;
const POLL_MIN_MS: Millis = 200;
/// The pause after an agent or a destination has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// Pages in the leader's memory, each of at most 2 MiB. Other readers wait.
const PAGES_MAX: usize = 8;
/// Agents that are asked at a time, and the readers in one question. The others follow.
const QUESTIONS_MAX: usize = 64;
const READERS_ASKED_MAX: usize = 200;
/// Hints that wait. Further events are found by the next question or announcement.
const HINTS_MAX: usize = 64;
/// PutLogEvents waits at most this long for its group's subscriptions.
const HINT_WAIT_MAX: Duration = Duration::from_millis(250);

/// Says that an agent has just stored events for these readers. `done` is dropped when they have been fed.
struct Hint {
    readers: Vec<Reader>,
    instance: InstanceKey,
    done: Option<Arc<oneshot::Sender<()>>>,
}

/// The way into the leader's loop.
#[derive(Default)]
pub(super) struct Flows(Mutex<Option<mpsc::Sender<Hint>>>);

impl Flows {
    fn hints(&self) -> MutexGuard<'_, Option<mpsc::Sender<Hint>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Delivers the events of a PutLogEvents at once. On AWS, they are in the stream by the time that the client looks.
    pub(super) async fn hurry(&self, state: &State, scope: &Scope, group: &str, instance: InstanceKey) {
        let readers = Reader::subscriptions(state, scope, group);
        if readers.is_empty() {
            return;
        }
        let (done, finished) = oneshot::channel();
        if self.send(Hint { readers, instance, done: Some(Arc::new(done)) }) {
            let _ = timeout(HINT_WAIT_MAX, finished).await;
        }
    }

    /// As for filters, an agent is asked only about the groups of which the state says that it keeps a stream. It announces the
    /// others again, by when the state may know of a new stream.
    pub(super) fn take_announcement(&self, state: &State, announcement: &AnnounceLogMetricsRequest) {
        let Ok(id) = u128::from_str_radix(short_name(&announcement.container_instance_arn), 16) else { return };
        let mut by_instance = BTreeMap::<InstanceKey, Vec<Reader>>::new();
        for (scope, name) in announcement.group_arns.iter().filter_map(|arn| of_arn(arn)) {
            let Some(group) = state.log_group(&scope, name) else { continue };
            let mut instances = state.log_streams(&group.key, "").filter_map(|stream| stream.instance);
            if let Some(instance) = instances.find(|instance| instance.id == id) {
                let reader = Reader { scope, group: name.to_owned(), kind: ReaderKind::EmbeddedMetrics };
                by_instance.entry(instance).or_default().push(reader);
            }
        }
        for (instance, readers) in by_instance {
            self.send(Hint { readers, instance, done: None });
        }
    }

    /// Returns whether the leader's loop has taken the hint.
    fn send(&self, hint: Hint) -> bool {
        self.hints().as_ref().is_some_and(|hints| hints.try_send(hint).is_ok())
    }

    /// Runs until the leader's scope drops it.
    pub(super) async fn run(&self, host: &dyn Host) {
        let (sender, mut hints) = mpsc::channel(HINTS_MAX);
        *self.hints() = Some(sender);
        let feeder = Arc::new(Feeder {
            host: host.shared(),
            pages: Semaphore::new(PAGES_MAX),
            questions: Semaphore::new(QUESTIONS_MAX),
            guard: loops::Guard::default(),
        });
        let mut work = Work::default();
        let mut round = Box::pin(next_round(host));
        loop {
            tokio::select! {
                readers = &mut round => {
                    work.ask(&feeder, readers);
                    round = Box::pin(next_round(host));
                }
                Some(hint) = hints.recv() => work.feed(&feeder, hint.instance, hint.readers, hint.done.as_ref()),
                Some(result) = work.questions.join_next() => {
                    let (instance, readers) = joined(result);
                    work.asked.remove(&instance);
                    work.feed(&feeder, instance, readers, None);
                }
                Some(result) = work.feeds.join_next() => {
                    work.fed.remove(&joined(result));
                }
            }
        }
    }
}

/// Waits for the next poll, and returns the readers by the agents that have streams of their groups. Without any, it waits for a write.
async fn next_round(host: &dyn Host) -> BTreeMap<InstanceKey, Vec<Reader>> {
    let mut applied = host.view().subscribe();
    loop {
        let pause = host.view().now().state.settings().shortened(POLL_MS).max(POLL_MIN_MS);
        sleep(Duration::from_millis(pause)).await;
        applied.mark_unchanged();
        let readers = readers_by_instance(&host.view().now().state);
        if !readers.is_empty() {
            return readers;
        }
        // The view lives as long as the host.
        drop(applied.changed().await);
    }
}

fn readers_by_instance(state: &State) -> BTreeMap<InstanceKey, Vec<Reader>> {
    let mut by_instance = BTreeMap::<InstanceKey, Vec<Reader>>::new();
    for reader in Reader::all(state) {
        let Some(group) = state.log_group(&reader.scope, &reader.group) else { continue };
        let instances: BTreeSet<InstanceKey> =
            state.log_streams(&group.key, "").filter_map(|stream| stream.instance).collect();
        for instance in instances.into_iter().filter(|instance| state.keeps_logs(*instance)) {
            by_instance.entry(instance).or_default().push(reader.clone());
        }
    }
    by_instance
}

/// The tasks that run: at most one question for each agent, and one feed for each reader and agent.
#[derive(Default)]
struct Work {
    questions: JoinSet<(InstanceKey, Vec<Reader>)>,
    asked: BTreeSet<InstanceKey>,
    feeds: JoinSet<(InstanceKey, Reader)>,
    fed: BTreeSet<(InstanceKey, Reader)>,
}

impl Work {
    fn ask(&mut self, feeder: &Arc<Feeder>, by_instance: BTreeMap<InstanceKey, Vec<Reader>>) {
        for (instance, readers) in by_instance {
            if !self.asked.insert(instance) {
                continue;
            }
            let feeder = Arc::clone(feeder);
            self.questions.spawn(async move {
                match feeder.find_unread(instance, &readers).await {
                    Ok(unread) => (instance, unread),
                    // The agent is away, or is of an earlier release. Either way, its events wait on its disk.
                    Err(error) => {
                        tracing::debug!(%error, "log filters wait for an agent");
                        feeder.report_old_agent(instance, &readers, &error).await;
                        sleep(RETRY_PAUSE).await;
                        (instance, Vec::new())
                    }
                }
            });
        }
    }

    fn feed(
        &mut self,
        feeder: &Arc<Feeder>,
        instance: InstanceKey,
        readers: Vec<Reader>,
        done: Option<&Arc<oneshot::Sender<()>>>,
    ) {
        for reader in readers {
            if !self.fed.insert((instance, reader.clone())) {
                continue;
            }
            let feeder = Arc::clone(feeder);
            let done = done.cloned();
            self.feeds.spawn(async move {
                let result = Box::pin(feeder.feed(instance, &reader)).await;
                drop(done);
                if let Err(error) = result {
                    tracing::debug!(%error, group = reader.group, "log events will be read again");
                    sleep(RETRY_PAUSE).await;
                }
                (instance, reader)
            });
        }
    }
}

struct Feeder {
    host: Arc<dyn Host>,
    pages: Semaphore,
    questions: Semaphore,
    guard: loops::Guard,
}

impl Feeder {
    async fn find_unread(&self, instance: InstanceKey, readers: &[Reader]) -> Result<Vec<Reader>, ApiError> {
        let _slot = self.questions.acquire().await;
        let mut unread = Vec::new();
        for part in readers.chunks(READERS_ASKED_MAX) {
            let readers =
                part.iter().map(|reader| LogReader { group_arn: reader.group_arn(), name: reader.name() }).collect();
            let answer = self
                .host
                .ask_about_logs(instance, "", Query::FindUnread(FindUnreadLogs { readers }), Vec::new())
                .await?;
            unread.extend(answer.unread.iter().filter_map(|index| part.get(*index as usize)).cloned());
        }
        Ok(unread)
    }

    /// Says in `status` if the agent is too old. One reader stands for all, so that many filters cause only one notice.
    async fn report_old_agent(&self, instance: InstanceKey, readers: &[Reader], error: &ApiError) {
        let Some(reader) = readers.first() else { return };
        let call = failures::report_old_agent(
            &drydock_kit::Query::at(&self.host.view().now().state, &reader.scope, self.host.clock().now_ms()),
            reader,
            &instance.to_string(),
            &error.to_string(),
        );
        if let Some(call) = call {
            // If the entry is lost, the next question leads here again.
            drop(self.host.propose(Caller::root(reader.scope.clone()), Command::Call(call)).await);
        }
    }

    /// Handles a reader's pages on one agent until there are no more.
    async fn feed(&self, instance: InstanceKey, reader: &Reader) -> Result<(), ApiError> {
        loop {
            let _slot = self.pages.acquire().await;
            let has_more = match reader.kind {
                ReaderKind::MetricFilters => self.feed_metrics(instance, reader).await?,
                ReaderKind::Subscription(_) => self.feed_subscription(instance, reader).await?,
                ReaderKind::EmbeddedMetrics => self.feed_embedded_metrics(instance, reader).await?,
            };
            if !has_more {
                return Ok(());
            }
        }
    }

    async fn read(
        &self,
        instance: InstanceKey,
        reader: &Reader,
        patterns: Vec<String>,
        since: Millis,
    ) -> Result<LogAnswer, ApiError> {
        let read = ReadUnreadLogs { reader: reader.name(), patterns, since, now: self.host.clock().now_ms() };
        self.host.ask_about_logs(instance, &reader.group_arn(), Query::ReadUnread(read), Vec::new()).await
    }

    async fn acknowledge(
        &self,
        instance: InstanceKey,
        reader: &Reader,
        positions: BTreeMap<String, u64>,
    ) -> Result<(), ApiError> {
        let query = Query::Acknowledge(AcknowledgeLogs { reader: reader.name(), positions });
        self.host.ask_about_logs(instance, &reader.group_arn(), query, Vec::new()).await.map(drop)
    }

    async fn feed_metrics(&self, instance: InstanceKey, reader: &Reader) -> Result<bool, ApiError> {
        let host = &*self.host;
        let filters = MetricFilters::find(&host.view().now().state, reader);
        let Some(since) = filters.since() else { return Ok(false) };
        let page = self.read(instance, reader, filters.patterns(), since).await?;
        let current = MetricFilters::find(&host.view().now().state, reader);
        if current.patterns() != filters.patterns() {
            // The agent has left out events that a new filter may want.
            return Ok(true);
        }
        let now = host.clock().now_ms();
        let (requests, page) = calls::compute(move || (current.publish(&page, now), page)).await;
        for (filter, request) in requests {
            if let Some(refusal) = self.publish(&reader.scope, &request).await? {
                let message = format!("A metric filter of {} has lost values: {refusal}", reader.group_arn());
                calls::report(host, &reader.scope, &filter, failures::DELIVERY, &message).await;
            }
        }
        self.acknowledge(instance, reader, page.positions).await?;
        Ok(page.more)
    }

    async fn feed_embedded_metrics(&self, instance: InstanceKey, reader: &Reader) -> Result<bool, ApiError> {
        let host = &*self.host;
        let LogAnswer { events, positions, more, .. } =
            self.read(instance, reader, vec![EMBEDDED_METRICS_MARK.to_owned()], 0).await?;
        let (version, own, now) = (host.view().now(), reader.clone(), host.clock().now_ms());
        let embedded::Extract { requests, mut flaw } =
            calls::compute(move || embedded::extract(&version.state, &own, &events, now)).await;
        for request in requests {
            flaw = self.publish(&reader.scope, &request).await?.or(flaw);
        }
        if let Some(flaw) = flaw {
            let flaw = flaw.trim_end_matches('.');
            let message = format!("The embedded metrics of {} have lost values: {flaw}.", reader.group_arn());
            calls::report(host, &reader.scope, &embedded::resource(&reader.group), failures::DELIVERY, &message).await;
        }
        self.acknowledge(instance, reader, positions).await?;
        Ok(more)
    }

    /// Calls PutMetricData with this JSON. Returns CloudWatch's message if it refuses, because a retry would be refused too.
    async fn publish(&self, scope: &Scope, request: &str) -> Result<Option<String>, ApiError> {
        let fields = serde_json::from_str(request).map_err(|_| unexpected("PutMetricData"))?;
        match self.host.call(&Caller::root(scope.clone()), "cloudwatch", "PutMetricData", fields).await {
            Err(ApiError::Aws(error)) => Ok(Some(error.message)),
            result => result.map(|_| None),
        }
    }

    async fn feed_subscription(&self, instance: InstanceKey, reader: &Reader) -> Result<bool, ApiError> {
        let host = &*self.host;
        let Some(subscription) = Subscription::find(&host.view().now().state, reader) else { return Ok(false) };
        let page = self.read(instance, reader, vec![subscription.pattern().to_owned()], subscription.since).await?;
        let (payloads, subscription, page) =
            calls::compute(move || (subscription.payloads(&page.events), subscription, page)).await;
        if !payloads.is_empty() && self.guard.admits(host, reader, &subscription).await {
            let mut delivered = 0;
            for payload in payloads {
                if let Err(error) = subscriptions::deliver(host, &reader.scope, &subscription, &payload.request).await {
                    // The retry must not repeat the payloads that have arrived.
                    self.acknowledge(instance, reader, positions_after(&page, delivered)).await?;
                    return Err(error);
                }
                delivered += payload.events;
            }
        }
        self.acknowledge(instance, reader, page.positions).await?;
        Ok(page.more)
    }
}

/// The position in each stream after the first `count` events of a page.
fn positions_after(page: &LogAnswer, count: usize) -> BTreeMap<String, u64> {
    let events = page.events.iter().zip(&page.event_positions).take(count);
    events.map(|(event, position)| (event.stream.clone(), position.saturating_add(1))).collect()
}
