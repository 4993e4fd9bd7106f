//! Answers to controllers: pages of streams, searches, figures; and events that applications put themselves. Each answer
//! goes by a call of its own, so that bulk never delays the session.

use std::sync::Arc;

use drydock_model::filter_pattern::FilterPattern;
use drydock_proto::agent::log_query::Query;
use drydock_proto::agent::{
    FetchLogEventsRequest, LogAnswer, LogEvent, LogQuery, LogReader, LogStreamFigures, ReadLogStream, ReadUnreadLogs,
    SearchLogStreams, StoredLogEvent,
};
use tokio::sync::{Mutex, Semaphore};
use tonic::transport::Channel;

use super::page::{Range, search, search_back};
use super::store::Store;
use super::stream::{About, Stream};
use crate::clock::Clock;
use crate::runtime::LogLine;
use crate::session;

/// Answers that are made at a time; more wait for their turn.
const ANSWERS_MAX: usize = 4;
/// Lines of a task that `drydock logs` gets once its containers are gone; of more the newest.
const TASK_LINES_MAX: usize = 50_000;

/// What answers need; clones share it.
#[derive(Debug, Clone)]
pub(super) struct Answers {
    store: Option<Arc<Store>>,
    clock: Clock,
    turns: Arc<Semaphore>,
    /// The connection to the controller that asked last.
    channel: Arc<Mutex<Option<(String, Channel)>>>,
}

impl Answers {
    pub(super) fn new(store: Option<Arc<Store>>, clock: Clock) -> Self {
        Self { store, clock, turns: Arc::new(Semaphore::new(ANSWERS_MAX)), channel: Arc::default() }
    }

    /// Answers a query, to the controller that asked.
    pub(super) async fn answer(self, controller: String, query: LogQuery) {
        let Ok(_turn) = self.turns.acquire().await else { return };
        let query_id = query.query_id.clone();
        let told = async {
            let channel = self.channel(&controller).await?;
            let answer = self.made(&channel, query).await;
            let answer = answer.unwrap_or_else(|error| LogAnswer { error, ..LogAnswer::default() });
            let answer = LogAnswer { query_id, ..answer };
            let sent = session::client(channel).answer_log_query(answer).await;
            sent.map_err(|status| status.to_string())
        };
        if let Err(error) = told.await {
            tracing::debug!(error, "a controller didn't take what it asked of the logs");
            *self.channel.lock().await = None;
        }
    }

    async fn channel(&self, controller: &str) -> Result<Channel, String> {
        let mut known = self.channel.lock().await;
        if let Some((address, channel)) = &*known
            && address == controller
        {
            return Ok(channel.clone());
        }
        let channel = session::connect(controller).await?;
        *known = Some((controller.to_owned(), channel.clone()));
        Ok(channel)
    }

    async fn made(&self, channel: &Channel, query: LogQuery) -> Result<LogAnswer, String> {
        let store = self.store.clone().ok_or("this container instance is fully simulated and keeps no logs")?;
        let LogQuery { query_id, group_arn, query } = query;
        let query = query.ok_or("a newer controller asks what this agent doesn't know")?;
        let events = match &query {
            Query::Take(_) => {
                let fetched =
                    session::client(channel.clone()).fetch_log_events(FetchLogEventsRequest { query_id }).await;
                fetched.map_err(|status| status.to_string())?.into_inner().events
            }
            _ => Vec::new(),
        };
        let now = self.clock.now();
        let made = tokio::task::spawn_blocking(move || match query {
            Query::Read(read) => Ok(page(&store, group_arn, &read)),
            Query::Search(wanted) => found(&store, &group_arn, &wanted, false),
            Query::SearchBack(wanted) => found(&store, &group_arn, &wanted, true),
            Query::List(_) => Ok(figures(&store, &group_arn)),
            Query::Take(take) => put(&store, group_arn, take.stream, events, now),
            Query::FindUnread(find) => Ok(find_unread(&store, &find.readers)),
            Query::ReadUnread(read) => read_unread(&store, &group_arn, &read, now),
            Query::Acknowledge(done) => {
                let stored = store.acknowledge(&group_arn, &done.reader, done.positions);
                stored.map(|()| LogAnswer::default()).map_err(|error| error.to_string())
            }
        });
        made.await.map_err(|error| error.to_string())?
    }
}

fn page(store: &Store, group_arn: String, read: &ReadLogStream) -> LogAnswer {
    let at = read.position.unwrap_or_default();
    let Some(stream) = store.stream(&(group_arn, read.stream.clone())) else {
        // Nothing was written yet, or all of it had to go.
        return LogAnswer { begins_at: at, ends_at: at, ..LogAnswer::default() };
    };
    let range = Range { start: read.start_time, end: read.end_time };
    let limit = usize::try_from(read.limit).unwrap_or(usize::MAX);
    let page = if read.backwards {
        stream.backwards(range, read.position, limit)
    } else {
        stream.forwards(range, read.position, limit)
    };
    let events = page.events.into_iter().map(|placed| stream.event(placed)).collect();
    LogAnswer { events, begins_at: page.begins_at, ends_at: page.ends_at, ..LogAnswer::default() }
}

fn found(store: &Store, group_arn: &str, wanted: &SearchLogStreams, newest_first: bool) -> Result<LogAnswer, String> {
    let pattern = FilterPattern::parse(&wanted.pattern).map_err(|error| error.to_string())?;
    let mut streams = store.streams(group_arn);
    streams.retain(|stream| match wanted.streams.as_slice() {
        [] => stream.about.stream.starts_with(&wanted.stream_prefix),
        named => named.contains(&stream.about.stream),
    });
    let range = Range { start: wanted.start_time, end: wanted.end_time };
    let limit = usize::try_from(wanted.limit).unwrap_or(usize::MAX);
    let matches = |text: &str| pattern.matches(text);
    let (events, more) = if newest_first {
        search_back(&streams, range, &wanted.after_event_id, limit, matches)
    } else {
        search(&streams, range, &wanted.after_event_id, limit, matches)
    };
    Ok(LogAnswer { events, more, ..LogAnswer::default() })
}

fn find_unread(store: &Store, readers: &[LogReader]) -> LogAnswer {
    let unread = (0_u32..).zip(readers).filter(|(_, reader)| !store.unread(&reader.group_arn, &reader.name).is_empty());
    LogAnswer { unread: unread.map(|(index, _)| index).collect(), ..LogAnswer::default() }
}

fn read_unread(store: &Store, group_arn: &str, read: &ReadUnreadLogs, now: u64) -> Result<LogAnswer, String> {
    let patterns: Result<Vec<_>, _> = read.patterns.iter().map(|pattern| FilterPattern::parse(pattern)).collect();
    let patterns = patterns.map_err(|error| error.to_string())?;
    Ok(super::readers::next_page(store.unread(group_arn, &read.reader), read, &patterns, now))
}

fn figures(store: &Store, group_arn: &str) -> LogAnswer {
    let figures = |stream: Stream| {
        let has_events = stream.next > 0;
        LogStreamFigures {
            first_event_at: stream.parts.front().map(|part| part.from),
            last_event_at: has_events.then_some(stream.latest),
            last_ingestion_at: has_events.then_some(stream.ingested_at),
            bytes: stream.parts.iter().map(|part| part.bytes).sum(),
            stream: stream.about.stream,
        }
    };
    LogAnswer { streams: store.streams(group_arn).into_iter().map(figures).collect(), ..LogAnswer::default() }
}

/// Keeps events of an application. They are on disk when it is answered, as those of containers are.
fn put(store: &Store, group_arn: String, stream: String, events: Vec<LogEvent>, now: u64) -> Result<LogAnswer, String> {
    let about = About { group_arn, stream, task_arn: String::new(), container: String::new() };
    let stored = |event: LogEvent| StoredLogEvent {
        timestamp: event.timestamp,
        ingestion_time: now,
        message: event.message,
        ..StoredLogEvent::default()
    };
    let kept = store.put(&about, events.into_iter().map(stored).collect(), now);
    kept.map(|()| LogAnswer::default()).map_err(|error| error.to_string())
}

/// The output of a task's containers, by time, from their streams.
pub(super) fn lines(streams: &[Stream]) -> Vec<(String, LogLine)> {
    let mut all = Vec::new();
    for stream in streams {
        let mut before = None;
        let mut taken = 0;
        loop {
            let page = stream.backwards(Range::default(), before, TASK_LINES_MAX - taken);
            taken += page.events.len();
            before = Some(page.begins_at);
            let over = page.events.is_empty() || taken >= TASK_LINES_MAX;
            all.extend(
                page.events
                    .into_iter()
                    .map(|placed| (placed.order, placed.position, &stream.about.container, placed.event)),
            );
            if over {
                break;
            }
        }
    }
    all.sort_by(|one, other| (one.0, one.2, one.1).cmp(&(other.0, other.2, other.1)));
    all.into_iter().map(|(_, _, container, event)| (container.clone(), line(&event))).collect()
}

/// An event as `drydock logs` shows it.
pub(super) fn line(event: &StoredLogEvent) -> LogLine {
    LogLine {
        time: Some(drydock_engine::timestamp(event.timestamp)),
        stream: if event.stderr { "stderr" } else { "stdout" },
        message: event.message.trim_end_matches('\n').to_owned(),
    }
}
