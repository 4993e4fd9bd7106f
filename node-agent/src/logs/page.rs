//! Reading: pages of a stream, forwards and backwards, and the next events of many streams by time. Reads files that may
//! go on growing or be dropped meanwhile; what is dropped isn't there.

use std::fs;

use drydock_engine::limits::Millis;
use drydock_proto::agent::{LogEvent, StoredLogEvent, StoredLogHead};

use super::frames::Frames;
use super::stream::Stream;

/// Bytes of an answer's messages, each with [`EVENT_OVERHEAD`]: those of CloudWatch Logs.
pub(super) const PAGE_BYTES_MAX: usize = 1_048_576;
/// What an event counts beside its message.
const EVENT_OVERHEAD: usize = 26;

/// An event with its place.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Placed {
    pub(crate) position: u64,
    /// The time by which it is found: no earlier than that of the event before it.
    pub(crate) order: Millis,
    pub(crate) event: StoredLogEvent,
}

/// Which times are wanted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Range {
    /// Inclusive.
    pub(crate) start: Millis,
    /// Exclusive.
    pub(crate) end: Option<Millis>,
}

impl Range {
    fn has(self, at: Millis) -> bool {
        at >= self.start && self.end.is_none_or(|end| at < end)
    }
}

/// A page of one stream.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Page {
    /// Oldest first.
    pub(crate) events: Vec<Placed>,
    /// Where it begins and ends in the stream: the page before ends at the one, the page after begins at the other.
    pub(crate) begins_at: u64,
    pub(crate) ends_at: u64,
}

pub(super) fn weight(event: &StoredLogEvent) -> usize {
    event.message.len() + EVENT_OVERHEAD
}

impl Stream {
    /// The events of one of its files. One that was dropped meanwhile has none.
    pub(super) fn part(&self, at: usize) -> Vec<Placed> {
        let Some(part) = self.parts.get(at) else { return Vec::new() };
        let Ok(mut bytes) = fs::read(part.path(&self.folder)) else { return Vec::new() };
        // What came after this moment isn't counted in the stream yet.
        bytes.truncate(usize::try_from(part.bytes).unwrap_or(usize::MAX));
        let mut frames = Frames::of(&bytes);
        if frames.read::<StoredLogHead>().is_none() {
            return Vec::new();
        }
        let (mut position, mut order, mut out) = (part.position, part.from, Vec::new());
        while let Some(event) = frames.read::<StoredLogEvent>() {
            order = order.max(event.timestamp);
            out.push(Placed { position, order, event });
            position += 1;
        }
        out
    }

    /// The first file that can have an event of a time.
    fn part_at(&self, start: Millis) -> usize {
        self.parts.partition_point(|part| part.from < start).saturating_sub(1)
    }

    /// The next events from a place on, or from the beginning.
    pub(crate) fn forwards(&self, range: Range, from: Option<u64>, limit: usize) -> Page {
        let mut page = Page::default();
        let mut bytes = 0;
        let by_place =
            from.map_or(0, |from| self.parts.partition_point(|part| part.position <= from).saturating_sub(1));
        let first = by_place.max(self.part_at(range.start));
        let end = from.unwrap_or(self.next);
        (page.begins_at, page.ends_at) = (end, end);
        for at in first..self.parts.len() {
            for placed in self.part(at) {
                if from.is_some_and(|from| placed.position < from) || !range.has(placed.event.timestamp) {
                    continue;
                }
                bytes += weight(&placed.event);
                if page.events.len() >= limit || (bytes > PAGE_BYTES_MAX && !page.events.is_empty()) {
                    return page;
                }
                if page.events.is_empty() {
                    page.begins_at = placed.position;
                }
                page.ends_at = placed.position + 1;
                page.events.push(placed);
            }
        }
        page
    }

    /// The last events before a place, or before the end.
    pub(crate) fn backwards(&self, range: Range, before: Option<u64>, limit: usize) -> Page {
        let end = before.unwrap_or(self.next);
        let mut page = Page { events: Vec::new(), begins_at: end, ends_at: end };
        let mut bytes = 0;
        let last = self.parts.partition_point(|part| part.position < end);
        'parts: for at in (0..last).rev() {
            for placed in self.part(at).into_iter().rev() {
                if placed.position >= end || !range.has(placed.event.timestamp) {
                    continue;
                }
                bytes += weight(&placed.event);
                if page.events.len() >= limit || (bytes > PAGE_BYTES_MAX && !page.events.is_empty()) {
                    break 'parts;
                }
                if page.events.is_empty() {
                    page.ends_at = placed.position + 1;
                }
                page.begins_at = placed.position;
                page.events.push(placed);
            }
            if self.parts.get(at).is_some_and(|part| part.from < range.start) {
                break;
            }
        }
        page.events.reverse();
        page
    }

    /// An event's id: 56 digits that sort as events do, by time, then stream, then place.
    fn event_id(&self, placed: &Placed) -> String {
        format!("{:016}{:020}{:020}", placed.order, self.id, placed.position)
    }

    pub(crate) fn event(&self, placed: Placed) -> LogEvent {
        let event_id = self.event_id(&placed);
        let StoredLogEvent { timestamp, ingestion_time, message, .. } = placed.event;
        LogEvent { stream: self.about.stream.clone(), timestamp, ingestion_time, message, event_id }
    }
}

/// The next events of many streams, by time, and whether there are more.
pub(crate) fn search(
    streams: &[Stream],
    range: Range,
    after: &str,
    limit: usize,
    matches: impl Fn(&str) -> bool,
) -> (Vec<LogEvent>, bool) {
    let since = time_of(after).unwrap_or(0).max(range.start);
    let mut found = Found { events: Vec::new(), limit, more: false, newest_first: false };
    for stream in streams.iter().filter(|stream| stream.next > 0 && stream.latest >= since) {
        for at in stream.part_at(since)..stream.parts.len() {
            let from = stream.parts.get(at).map_or(0, |part| part.from);
            if found.is_beyond(from) {
                found.more = true;
                break;
            }
            found.add(stream, at, range, |event| *event.event_id > *after && matches(&event.message));
        }
    }
    found.settle();
    (found.events, found.more)
}

/// The same from the newest event on, or from the one before `before`.
pub(crate) fn search_back(
    streams: &[Stream],
    range: Range,
    before: &str,
    limit: usize,
    matches: impl Fn(&str) -> bool,
) -> (Vec<LogEvent>, bool) {
    let until = time_of(before).unwrap_or(Millis::MAX);
    let mut found = Found { events: Vec::new(), limit, more: false, newest_first: true };
    for stream in streams.iter().filter(|stream| stream.next > 0) {
        // What a file has is no later than the first event of the next.
        let mut to = stream.latest;
        for (at, part) in stream.parts.iter().enumerate().rev() {
            let latest = std::mem::replace(&mut to, part.from);
            if latest < range.start {
                break;
            }
            if part.from > until {
                continue;
            }
            if found.is_beyond(latest) {
                found.more = true;
                break;
            }
            let is_next = |event: &LogEvent| before.is_empty() || *event.event_id < *before;
            found.add(stream, at, range, |event| is_next(event) && matches(&event.message));
        }
    }
    found.settle();
    (found.events, found.more)
}

/// The first digits of an event's id are its time.
fn time_of(event_id: &str) -> Option<Millis> {
    event_id.get(..16)?.parse().ok()
}

/// The first events of those that were looked at, in the order of the search.
struct Found {
    events: Vec<LogEvent>,
    limit: usize,
    more: bool,
    newest_first: bool,
}

impl Found {
    /// Whether everything from a time on comes after all that there is room for.
    fn is_beyond(&self, time: Millis) -> bool {
        let full = self.events.len() >= self.limit || self.more;
        let last = self.events.last().and_then(|event| time_of(&event.event_id));
        full && last.is_some_and(|last| if self.newest_first { time < last } else { time > last })
    }

    /// Adds what is wanted of one of a stream's files.
    fn add(&mut self, stream: &Stream, at: usize, range: Range, is_wanted: impl Fn(&LogEvent) -> bool) {
        let events = stream.part(at).into_iter().filter(|placed| range.has(placed.event.timestamp));
        self.events.extend(events.map(|placed| stream.event(placed)).filter(is_wanted));
        self.settle();
    }

    /// Sorts them and leaves out what there is no room for.
    fn settle(&mut self) {
        self.events.sort_by(|one, other| one.event_id.cmp(&other.event_id));
        if self.newest_first {
            self.events.reverse();
        }
        let mut bytes = 0;
        let room = self.events.iter().take(self.limit).take_while(|event| {
            bytes += event.message.len() + EVENT_OVERHEAD;
            bytes <= PAGE_BYTES_MAX
        });
        let room = room.count().max(1);
        if self.events.len() > room {
            self.events.truncate(room);
            self.more = true;
        }
    }
}
