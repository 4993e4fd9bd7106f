//! Finds the new events of a live tail. Agents can search only by timestamp, and events arrive late, so each search overlaps the
//! previous one and skips the events that it knows.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_kit::Origin::{self, Aws};
use drydock_kit::{AwsError, Scope, refused};
use drydock_model::requests::logs as requests;
use drydock_proto::logs::{
    FilterLogEventsRequest, FilteredLogEvent, LiveTailSessionLogEvent, LogGroupClass, StartLiveTailRequest,
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::Host;
use crate::host::errors::ApiError;
use crate::limits::{LIVE_TAIL_DELAY_MAX_MS, LIVE_TAIL_EVENTS_MAX, LIVE_TAIL_GROUPS_MAX, LIVE_TAILS_MAX};

/// Counts the live tails of a controller.
pub(super) struct Quota(Arc<Semaphore>);

impl Default for Quota {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(LIVE_TAILS_MAX)))
    }
}

pub struct LiveTail {
    scope: Scope,
    request: StartLiveTailRequest,
    started_at: i64,
    /// By the name of the group.
    cursors: BTreeMap<String, Cursor>,
    _permit: OwnedSemaphorePermit,
}

#[derive(Default)]
pub struct Update {
    pub events: Vec<LiveTailSessionLogEvent>,
    /// Some events may have been left out.
    pub is_sampled: bool,
}

#[derive(Default)]
struct Cursor {
    /// The earliest timestamp of the next search.
    from: i64,
    /// The timestamps of the events since then, by id.
    seen: BTreeMap<String, i64>,
}

impl Cursor {
    fn advance(&mut self, time: i64) {
        self.from = self.from.max(time);
        self.seen.retain(|_, timestamp| *timestamp >= self.from);
    }
}

impl LiveTail {
    pub fn start(host: &dyn Host, scope: &Scope, request: &StartLiveTailRequest) -> Result<Self, AwsError> {
        check(request)?;
        let version = host.view().now();
        let mut cursors = BTreeMap::new();
        for arn in &request.log_group_identifiers {
            let name = requests::by_arn(arn, scope)?;
            let group = version.state.log_group(scope, name).ok_or_else(|| requests::no_group(name))?;
            if group.class == LogGroupClass::InfrequentAccess {
                return Err(refused(
                    Aws,
                    "InvalidOperationException",
                    "This operation is only supported on the Standard log class.",
                ));
            }
            cursors.insert(name.to_owned(), Cursor::default());
        }
        let permit = Arc::clone(&host.services().logs.tails.0).try_acquire_owned();
        let permit = permit.map_err(|_| {
            refused(
                Origin::Quota,
                "LimitExceededException",
                format!("At most {LIVE_TAILS_MAX} live tails can run at once."),
            )
        })?;
        Ok(Self {
            scope: scope.clone(),
            request: request.clone(),
            started_at: host.clock().wall_ms().cast_signed(),
            cursors,
            _permit: permit,
        })
    }

    /// The events that have arrived since the last update.
    pub async fn update(&mut self, host: &dyn Host) -> Result<Update, ApiError> {
        let mut update = Update::default();
        let now = host.clock().wall_ms().cast_signed();
        for (group, cursor) in &mut self.cursors {
            cursor.advance(now - LIVE_TAIL_DELAY_MAX_MS);
            let search = FilterLogEventsRequest {
                log_group_name: Some(group.clone()),
                start_time: Some(cursor.from),
                filter_pattern: self.request.log_event_filter_pattern.clone(),
                ..FilterLogEventsRequest::default()
            };
            let page = super::search(host, &self.scope, search).await?;
            let known_count = cursor.seen.len();
            for event in &page.events {
                let is_new = cursor.seen.insert(event.event_id().to_owned(), event.timestamp()).is_none();
                if is_new
                    && event.ingestion_time() >= self.started_at
                    && has_stream(&self.request, event.log_stream_name())
                {
                    update.events.push(render(&self.scope, group, event));
                }
            }
            // After a full page, the overlap must shrink. If there was none, the group is too busy to follow.
            if let Some(last) = page.events.last().filter(|_| page.next_token.is_some()) {
                let is_behind = known_count <= page.events.len() / 2 || last.timestamp() <= cursor.from;
                cursor.advance(if is_behind { now } else { last.timestamp().min(now) });
                update.is_sampled |= is_behind;
            }
        }
        update.events.sort_by_key(LiveTailSessionLogEvent::timestamp);
        update.is_sampled |= update.events.len() > LIVE_TAIL_EVENTS_MAX;
        update.events.truncate(LIVE_TAIL_EVENTS_MAX);
        Ok(update)
    }
}

fn check(request: &StartLiveTailRequest) -> Result<(), AwsError> {
    let groups = &request.log_group_identifiers;
    let selections = [&request.log_stream_names, &request.log_stream_name_prefixes];
    let selection_count = selections.iter().filter(|names| !names.is_empty()).count();
    if !(1..=LIVE_TAIL_GROUPS_MAX).contains(&groups.len()) || groups.iter().any(|arn| arn.ends_with('*')) {
        let text = format!("logGroupIdentifiers must have 1 to {LIVE_TAIL_GROUPS_MAX} ARNs, without a final asterisk.");
        return Err(AwsError::invalid_parameter(Aws, text));
    }
    if selection_count > usize::from(groups.len() == 1) {
        let text = "Streams can be selected either by names or by prefixes, and only in a single log group.";
        return Err(AwsError::invalid_parameter(Aws, text));
    }
    selections.into_iter().try_for_each(|names| requests::streams(names, ""))?;
    requests::pattern(request.log_event_filter_pattern.as_ref())
}

fn has_stream(request: &StartLiveTailRequest, stream: &str) -> bool {
    let names = &request.log_stream_names;
    let prefixes = &request.log_stream_name_prefixes;
    (names.is_empty() && prefixes.is_empty())
        || names.iter().any(|name| name == stream)
        || prefixes.iter().any(|prefix| stream.starts_with(prefix))
}

fn render(scope: &Scope, group: &str, event: &FilteredLogEvent) -> LiveTailSessionLogEvent {
    LiveTailSessionLogEvent {
        log_stream_name: event.log_stream_name.clone(),
        log_group_identifier: Some(format!("{}:{group}", scope.account)),
        message: event.message.clone(),
        timestamp: event.timestamp,
        ingestion_time: event.ingestion_time,
    }
}
