//! The operations of CloudWatch Logs that need the agents: events rest with them, and here is known with whom. The leader's
//! business, since agents hold their sessions with it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_model::error::Origin::Aws;
use drydock_model::pagination::Page;
use drydock_model::requests::logs as requests;
use drydock_proto::agent::log_query::Query;
use drydock_proto::agent::{
    ListLogStreams, LogAnswer, LogEvent, LogStreamFigures, ReadLogStream, SearchLogStreams, TakeLogEvents,
};
use drydock_proto::logs::{
    DescribeLogGroupsRequest, DescribeLogGroupsResponse, DescribeLogStreamsRequest, DescribeLogStreamsResponse,
    FilterLogEventsRequest, FilterLogEventsResponse, FilteredLogEvent, GetLogEventsRequest, GetLogEventsResponse,
    LogStream, OrderBy, OutputLogEvent, PutLogEventsRequest, PutLogEventsResponse, SearchedLogStream,
};
use drydock_requests::logs::{Request, Response};
use drydock_state::command::LogChange;
use drydock_state::query::{LOGS_PAGE_MAX, Query as StateQuery};
use drydock_state::row::{LogGroupRow, LogStreamRow};
use drydock_state::{Command, InstanceKey, State};
use futures_util::future::join_all;

use crate::Host;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::limits::LOG_PLACES_TRIED_MAX;

/// Bytes of the messages in one answer, each with [`EVENT_OVERHEAD`].
const PAGE_BYTES_MAX: usize = 1_048_576;
/// What an event counts beside its message.
const EVENT_OVERHEAD: usize = 26;

/// Wait for an agent that is asked how much it keeps of a group. Then what it has isn't counted.
const SIZES_MAX: Duration = Duration::from_secs(2);

/// One question of a client, on the state as it is now.
struct Asking<'a> {
    host: &'a dyn Host,
    state: Arc<crate::host::view::Version>,
    scope: &'a Scope,
}

/// Answers what needs agents, as the leader; `None` for other requests.
///
/// # Errors
/// CloudWatch Logs' exception; [`ApiError::Unavailable`] where the agent that has the events can't be asked.
pub(super) async fn serve(host: &dyn Host, request: &Request, caller: &Caller) -> Option<Result<Response, ApiError>> {
    let asking = Asking { host, state: host.view().now(), scope: &caller.scope };
    Some(match request {
        Request::GetLogEvents(request) => {
            asking.get(request).await.map(|answer| Response::GetLogEvents(Box::new(answer)))
        }
        Request::FilterLogEvents(request) => {
            asking.filter(request).await.map(|answer| Response::FilterLogEvents(Box::new(answer)))
        }
        Request::DescribeLogStreams(request) => {
            asking.describe(request).await.map(|answer| Response::DescribeLogStreams(Box::new(answer)))
        }
        Request::DescribeLogGroups(request) => {
            asking.groups(request).await.map(|answer| Response::DescribeLogGroups(Box::new(answer)))
        }
        Request::PutLogEvents(request) => {
            asking.put(request, caller).await.map(|answer| Response::PutLogEvents(Box::new(answer)))
        }
        _ => return None,
    })
}

fn number(number: u64) -> Option<i64> {
    i64::try_from(number).ok()
}

impl Asking<'_> {
    fn state(&self) -> &State {
        &self.state.state
    }

    fn group(&self, name: &str) -> Result<&Arc<LogGroupRow>, AwsError> {
        self.state().log_group(self.scope, name).ok_or_else(|| requests::no_group(name))
    }

    async fn ask(&self, instance: InstanceKey, group: &str, query: Query) -> Result<LogAnswer, ApiError> {
        let arn = requests::arn(self.scope, group);
        self.host.ask_about_logs(instance, &arn, query, Vec::new()).await
    }

    /// Asks all instances at once; those that don't answer are told apart.
    async fn ask_all(
        &self,
        instances: BTreeSet<InstanceKey>,
        group: &str,
        query: &Query,
    ) -> (Vec<LogAnswer>, BTreeSet<InstanceKey>) {
        let asked = instances.iter().map(|instance| self.ask(*instance, group, query.clone()));
        let (mut answers, mut silent) = (Vec::new(), BTreeSet::new());
        for (instance, answer) in instances.iter().zip(join_all(asked).await) {
            match answer {
                Ok(answer) => answers.push(answer),
                Err(error) => {
                    tracing::debug!(%error, "logs are read without an instance");
                    silent.insert(*instance);
                }
            }
        }
        (answers, silent)
    }

    async fn get(&self, request: &GetLogEventsRequest) -> Result<GetLogEventsResponse, ApiError> {
        let (name, identifier) = (request.log_group_name.as_ref(), request.log_group_identifier.as_ref());
        let group = self.group(requests::named(name, identifier, self.scope)?)?;
        let name = requests::stream_name(request.log_stream_name.as_ref())?;
        let stream = self.state().log_stream(&group.key, name).ok_or_else(|| requests::no_stream(name))?;
        let place = request.next_token.as_deref().map(requests::StreamPosition::parse).transpose()?;
        let start = requests::time(request.start_time, "startTime")?.unwrap_or(0);
        let query = ReadLogStream {
            stream: name.to_owned(),
            start_time: start.max(group.keep_from(self.host.clock().wall_ms())),
            end_time: requests::time(request.end_time, "endTime")?,
            position: place.map(|place| place.position),
            backwards: place.map_or(!request.start_from_head(), |place| place.backwards),
            limit: requests::limit(request.limit)?,
        };
        let answer = match stream.instance {
            Some(instance) => self.ask(instance, &group.key.name, Query::Read(query)).await?,
            None => LogAnswer::default(),
        };
        let event = |event: LogEvent| OutputLogEvent {
            timestamp: number(event.timestamp),
            message: Some(event.message),
            ingestion_time: number(event.ingestion_time),
        };
        let token = |backwards, position| Some(requests::StreamPosition { backwards, position }.token());
        Ok(GetLogEventsResponse {
            events: answer.events.into_iter().map(event).collect(),
            next_forward_token: token(false, answer.ends_at),
            next_backward_token: token(true, answer.begins_at),
        })
    }

    async fn filter(&self, request: &FilterLogEventsRequest) -> Result<FilterLogEventsResponse, ApiError> {
        let (name, identifier) = (request.log_group_name.as_ref(), request.log_group_identifier.as_ref());
        let group = self.group(requests::named(name, identifier, self.scope)?)?;
        requests::pattern(request.filter_pattern.as_ref())?;
        let prefix = request.log_stream_name_prefix.as_deref().unwrap_or_default();
        requests::streams(&request.log_stream_names, prefix)?;
        let named = request.log_stream_names.iter().map(|name| {
            let name = requests::stream_name(Some(name))?;
            self.state().log_stream(&group.key, name).ok_or_else(|| requests::no_stream(name))
        });
        let mut streams: Vec<&Arc<LogStreamRow>> = named.collect::<Result<_, _>>()?;
        if streams.is_empty() {
            streams = self.state().log_streams(&group.key, prefix).collect();
        }
        let limit = requests::limit(request.limit)?;
        let (page, newest_first) = search_page(request, &group.key.name)?;
        let start = requests::time(request.start_time, "startTime")?.unwrap_or(0);
        // Of that very millisecond, too, other than GetLogEvents.
        let end = requests::time(request.end_time, "endTime")?.map(|end| end.saturating_add(1));
        let search = SearchLogStreams {
            streams: request.log_stream_names.clone(),
            stream_prefix: prefix.to_owned(),
            start_time: start.max(group.keep_from(self.host.clock().wall_ms())),
            end_time: end,
            pattern: request.filter_pattern.clone().unwrap_or_default(),
            after_event_id: page.after.clone().unwrap_or_default(),
            limit,
        };
        let query = if newest_first { Query::SearchBack(search) } else { Query::Search(search) };
        let instances = streams.iter().filter_map(|stream| stream.instance).collect();
        let (answers, silent) = self.ask_all(instances, &group.key.name, &query).await;
        let (events, more) = merged(answers, usize::try_from(limit).unwrap_or(usize::MAX), newest_first);
        let next_token = events.last().filter(|_| more).map(|last| page.token(&last.event_id));
        // Those whose instance can't be asked are named: AWS has a word for that.
        let missed = streams.iter().filter(|stream| stream.instance.is_some_and(|instance| silent.contains(&instance)));
        let searched_log_streams = missed
            .map(|stream| SearchedLogStream {
                log_stream_name: Some(stream.key.name.to_string()),
                searched_completely: Some(false),
            })
            .collect();
        let event = |event: LogEvent| FilteredLogEvent {
            log_stream_name: Some(event.stream),
            timestamp: number(event.timestamp),
            message: Some(event.message),
            ingestion_time: number(event.ingestion_time),
            event_id: Some(event.event_id),
        };
        // An agent keeps the events of a deleted stream until its next review.
        let is_current = |event: &LogEvent| self.state().log_stream(&group.key, &event.stream).is_some();
        let events = events.into_iter().filter(is_current).map(event).collect();
        Ok(FilterLogEventsResponse { events, searched_log_streams, next_token })
    }

    async fn describe(&self, request: &DescribeLogStreamsRequest) -> Result<DescribeLogStreamsResponse, ApiError> {
        let (name, identifier) = (request.log_group_name.as_ref(), request.log_group_identifier.as_ref());
        let group = self.group(requests::named(name, identifier, self.scope)?)?;
        let prefix = request.log_stream_name_prefix.as_deref().unwrap_or_default();
        let by_time = request.order_by() == OrderBy::LastEventTime;
        if by_time && !prefix.is_empty() {
            let text = "Cannot order by LastEventTime with a logStreamNamePrefix.";
            return Err(AwsError::invalid_parameter(Aws, text).into());
        }
        let descending = request.descending();
        let list = format!("DescribeLogStreams {} {prefix} {by_time} {descending}", group.key.name);
        let page = Page::new(list, request.next_token.as_deref(), request.limit, LOGS_PAGE_MAX, LOGS_PAGE_MAX)?;
        let mut rows: Vec<&Arc<LogStreamRow>> = self.state().log_streams(&group.key, prefix).collect();
        if !by_time {
            rows = behind(rows, &page, descending, |row| row.key.name.to_string());
            // Of the others nothing need be known.
            rows.truncate(page.limit + 1);
        }
        let instances = rows.iter().filter_map(|row| row.instance).collect();
        let (answers, _) = self.ask_all(instances, &group.key.name, &Query::List(ListLogStreams {})).await;
        let figures: BTreeMap<String, LogStreamFigures> =
            answers.into_iter().flat_map(|answer| answer.streams).map(|one| (one.stream.clone(), one)).collect();
        let key = |row: &&Arc<LogStreamRow>| {
            let last = figures.get(&*row.key.name).and_then(|figures| figures.last_event_at).unwrap_or(0);
            if by_time { format!("{last:016}{}", row.key.name) } else { row.key.name.to_string() }
        };
        if by_time {
            rows = behind(rows, &page, descending, |row| key(&row));
        }
        let (rows, next_token) = page.cut(rows, key);
        let log_streams = rows.into_iter().map(|row| self.render(row, figures.get(&*row.key.name))).collect();
        Ok(DescribeLogStreamsResponse { log_streams, next_token })
    }

    /// The groups, each with what the agents keep of it. As in AWS that may be told late: one that is away isn't waited for.
    async fn groups(&self, request: &DescribeLogGroupsRequest) -> Result<DescribeLogGroupsResponse, ApiError> {
        let mut answer = StateQuery::new(self.state(), self.scope).describe_log_groups(request)?;
        if request.log_group_name_pattern.is_some() {
            // A search by pattern returns fewer fields.
            answer.log_groups.iter_mut().for_each(|group| group.deletion_protection_enabled = None);
            return Ok(answer);
        }
        let sizes = answer.log_groups.iter().map(|group| self.stored_bytes(group.log_group_name()));
        let sizes = join_all(sizes).await;
        for (group, bytes) in answer.log_groups.iter_mut().zip(sizes) {
            group.stored_bytes = number(bytes);
        }
        Ok(answer)
    }

    async fn stored_bytes(&self, name: &str) -> u64 {
        let Ok(group) = self.group(name) else { return 0 };
        let mut streams: BTreeMap<InstanceKey, BTreeSet<&str>> = BTreeMap::new();
        for row in self.state().log_streams(&group.key, "") {
            if let Some(instance) = row.instance {
                streams.entry(instance).or_default().insert(&row.key.name);
            }
        }
        let asked = streams.iter().map(|(instance, streams)| async move {
            let answer = self.ask(*instance, name, Query::List(ListLogStreams {}));
            let answer = tokio::time::timeout(SIZES_MAX, answer).await;
            let kept = answer.into_iter().flatten().flat_map(|answer| answer.streams);
            kept.filter(|one| streams.contains(one.stream.as_str())).map(|one| one.bytes).sum::<u64>()
        });
        join_all(asked).await.into_iter().sum()
    }

    fn render(&self, row: &LogStreamRow, figures: Option<&LogStreamFigures>) -> LogStream {
        let arn = requests::arn(self.scope, &row.key.group.name);
        LogStream {
            log_stream_name: Some(row.key.name.to_string()),
            creation_time: number(row.created_at),
            first_event_timestamp: figures.and_then(|figures| figures.first_event_at).and_then(number),
            last_event_timestamp: figures.and_then(|figures| figures.last_event_at).and_then(number),
            last_ingestion_time: figures.and_then(|figures| figures.last_ingestion_at).and_then(number),
            arn: Some(format!("{arn}:log-stream:{}", row.key.name)),
            // CloudWatch Logs tells the bytes of groups alone.
            stored_bytes: Some(0),
            ..LogStream::default()
        }
    }

    async fn put(&self, request: &PutLogEventsRequest, caller: &Caller) -> Result<PutLogEventsResponse, ApiError> {
        let group = self.group(requests::group_name(request.log_group_name.as_ref())?)?;
        let name = requests::stream_name(request.log_stream_name.as_ref())?;
        let stream = self.state().log_stream(&group.key, name).ok_or_else(|| requests::no_stream(name))?;
        let now = number(self.host.clock().wall_ms()).unwrap_or(i64::MAX);
        let (taken, rejected_log_events_info) = requests::put_events(&request.log_events, now, group.retention_days)?;
        // AWS no longer checks tokens, but older clients still read the next one.
        let next_sequence_token = Some(format!("49{now:054}"));
        let answer =
            PutLogEventsResponse { next_sequence_token, rejected_log_events_info, ..PutLogEventsResponse::default() };
        let event = |event: &drydock_proto::logs::InputLogEvent| LogEvent {
            timestamp: u64::try_from(event.timestamp()).unwrap_or(0),
            message: event.message().to_owned(),
            ..LogEvent::default()
        };
        let events: Vec<LogEvent> = request.log_events.get(taken).unwrap_or_default().iter().map(event).collect();
        if events.is_empty() {
            return Ok(answer);
        }
        let (arn, mut refused) = (requests::arn(self.scope, &group.key.name), None);
        for instance in self.places(stream) {
            let take = Query::Take(TakeLogEvents { stream: name.to_owned() });
            match self.host.ask_about_logs(instance, &arn, take, events.clone()).await {
                Ok(_) => {
                    if stream.instance != Some(instance) {
                        let group = group.key.name.to_string();
                        let stream = name.to_owned();
                        let place = Command::Logs(LogChange::Place { group, stream, instance });
                        self.host.propose(caller.clone(), place).await?;
                    }
                    self.host.services().logs.flows.hurry(self.state(), self.scope, &group.key.name, instance).await;
                    return Ok(answer);
                }
                Err(error) => refused = Some(error),
            }
        }
        Err(refused.unwrap_or_else(|| {
            ApiError::Unavailable("no container instance is connected that could keep the events; retry".to_owned())
        }))
    }

    /// Where a stream's events may be kept: where they are; for the first ones, with any agent that is connected.
    fn places(&self, stream: &LogStreamRow) -> Vec<InstanceKey> {
        let state = self.state();
        if let Some(instance) = stream.instance.filter(|key| state.keeps_logs(*key)) {
            return vec![instance];
        }
        let all: Vec<InstanceKey> = state
            .all_instances()
            .filter(|row| row.agent_connected && state.keeps_logs(row.key))
            .map(|row| row.key)
            .collect();
        // The streams of a group begin with different ones.
        let first = stream.key.name.bytes().fold(0_usize, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
        let count = all.len().max(1);
        (0..all.len().min(LOG_PLACES_TRIED_MAX))
            .filter_map(|at| all.get((first % count + at) % count).copied())
            .collect()
    }
}

/// The rows in the order that is asked for, from behind the page's key on.
fn behind<'a>(
    mut rows: Vec<&'a Arc<LogStreamRow>>,
    page: &Page,
    descending: bool,
    key: impl Fn(&Arc<LogStreamRow>) -> String,
) -> Vec<&'a Arc<LogStreamRow>> {
    rows.sort_by_cached_key(|row| key(row));
    if descending {
        rows.reverse();
    }
    if let Some(after) = &page.after {
        rows.retain(|row| if descending { key(row) < *after } else { key(row) > *after });
    }
    rows
}

/// Where a search goes on, and whether it goes from the newest event to the oldest. A token keeps its direction, whatever the request
/// says.
fn search_page(request: &FilterLogEventsRequest, group: &str) -> Result<(Page, bool), AwsError> {
    let prefix = request.log_stream_name_prefix.as_deref().unwrap_or_default();
    let page = |newest_first: bool| {
        let back = if newest_first { " back" } else { "" };
        let list = format!(
            "FilterLogEvents{back} {group} {:?} {prefix} {:?}",
            request.log_stream_names, request.filter_pattern
        );
        Page::new(list, request.next_token.as_deref(), None, 1, 1).map(|page| (page, newest_first))
    };
    let newest_first = requests::is_newest_first(request)?;
    let found = page(newest_first).or_else(|_| page(!newest_first));
    found.map_err(|_| AwsError::invalid_parameter(Aws, "The specified nextToken is invalid."))
}

/// The first events of all answers in the order of the search, and whether there are more.
fn merged(answers: Vec<LogAnswer>, limit: usize, newest_first: bool) -> (Vec<LogEvent>, bool) {
    let mut more = answers.iter().any(|answer| answer.more);
    // What an agent has beyond its answer comes after it: nothing later than the first of these ends is sure to be next.
    let order = |one: &str, other: &str| if newest_first { other.cmp(one) } else { one.cmp(other) };
    let ends = answers.iter().filter(|answer| answer.more).filter_map(|answer| answer.events.last());
    let sure = ends.map(|last| last.event_id.clone()).min_by(|one, other| order(one, other));
    let mut events: Vec<LogEvent> = answers.into_iter().flat_map(|answer| answer.events).collect();
    events.sort_by(|one, other| order(&one.event_id, &other.event_id));
    let mut bytes = 0;
    let fits = events.iter().take(limit).take_while(|event| {
        bytes += event.message.len() + EVENT_OVERHEAD;
        bytes <= PAGE_BYTES_MAX && sure.as_ref().is_none_or(|sure| order(&event.event_id, sure).is_le())
    });
    let room = fits.count().max(1);
    if events.len() > room {
        events.truncate(room);
        more = true;
    }
    (events, more)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use drydock_proto::agent::{LogAnswer, LogEvent};

    use super::{FilterLogEventsRequest, merged, search_page};

    fn answer(ids: &[&str], more: bool) -> LogAnswer {
        let event = |id: &&str| LogEvent { event_id: (*id).to_owned(), ..LogEvent::default() };
        LogAnswer { events: ids.iter().map(event).collect(), more, ..LogAnswer::default() }
    }

    fn check(answers: Vec<LogAnswer>, limit: usize, expected: &[&str], more: bool) {
        let (events, found) = merged(answers, limit, false);
        let ids: Vec<&str> = events.iter().map(|event| event.event_id.as_str()).collect();
        assert_eq!((ids.as_slice(), found), (expected, more));
    }

    #[test]
    fn the_newest_may_come_first() {
        for (answers, expected) in [
            (vec![answer(&["4", "1"], false), answer(&["3", "2"], false)], &["4", "3", "2", "1"][..]),
            (vec![answer(&["9", "1"], false), answer(&["5", "4"], true)], &["9", "5", "4"]),
        ] {
            let (events, _) = merged(answers, 10, true);
            assert!(events.iter().map(|event| event.event_id.as_str()).eq(expected.iter().copied()), "{events:?}");
        }
    }

    #[test]
    fn a_token_keeps_its_direction() {
        let ask =
            |start_from_head, next_token| FilterLogEventsRequest { start_from_head, next_token, ..Default::default() };
        for newest_first in [false, true] {
            let (page, found) = search_page(&ask(Some(!newest_first), None), "g").unwrap();
            assert_eq!((page.after.as_deref(), found), (None, newest_first));
            for start_from_head in [None, Some(true), Some(false)] {
                let (next, found) = search_page(&ask(start_from_head, Some(page.token("7"))), "g").unwrap();
                assert_eq!((next.after.as_deref(), found), (Some("7"), newest_first));
            }
            assert!(search_page(&ask(None, Some(page.token("7"))), "other").is_err());
        }
    }

    /// Whatever comes next is behind the last event of the page, so that the next page misses none.
    #[test]
    fn no_event_is_passed_over_where_an_agent_has_more() {
        check(vec![answer(&["1", "4"], false), answer(&["2", "3"], false)], 10, &["1", "2", "3", "4"], false);
        check(vec![answer(&["1", "4"], false), answer(&["2", "3"], false)], 3, &["1", "2", "3"], true);
        check(vec![answer(&["1", "9"], false), answer(&["2", "3"], true)], 10, &["1", "2", "3"], true);
        check(vec![answer(&["1", "2"], true), answer(&[], false)], 2, &["1", "2"], true);
        check(Vec::new(), 10, &[], false);
    }
}
