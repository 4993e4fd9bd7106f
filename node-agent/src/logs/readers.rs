//! The readers of log groups: the metric filters, subscriptions and embedded metrics that the leader feeds. A stream's folder has the
//! position of each reader, so neither lines nor positions enter the controllers' log, and a new leader continues where the last one
//! stopped.

use std::{fs, io};

use drydock_model::awslogs::{EMBEDDED_METRICS_MARK, EMBEDDED_METRICS_READER};
use drydock_model::filter_pattern::{FilterPattern, Message};
use drydock_proto::agent::{LogAnswer, ReadUnreadLogs, StoredLogEvent, StoredLogReader, StoredLogReaders};

use super::frames::{self, Frames};
use super::page::{PAGE_BYTES_MAX, weight};
use super::stream::Stream;

const FILE: &str = "readers";
/// The readers that a stream remembers. One more replaces the reader that has been idle for longest.
const READERS_MAX: usize = 16;
/// Events in one page. The rest are left for the next page.
const PAGE_EVENTS_MAX: usize = 5_000;
/// Files that are read for one page.
const PAGE_FILES_MAX: usize = 16;
/// Streams in one page.
const PAGE_STREAMS_MAX: usize = 200;
/// The time that a query is assumed to take to the agent.
const QUERY_DELAY_MS: u64 = 500;

impl Stream {
    /// Reads the positions from disk. Without an intact file, the readers get the stream's events again.
    pub(super) fn load_readers(&mut self) {
        let Ok(bytes) = fs::read(self.folder.join(FILE)) else { return };
        let Some(stored) = Frames::of(&bytes).read::<StoredLogReaders>() else { return };
        self.readers = stored.readers;
        // A power failure may have taken the last events, whose positions are then used again.
        for reader in &mut self.readers {
            reader.position = reader.position.min(self.next);
        }
        // Only a stream that has had a record has this reader. The position of its last record isn't stored.
        if self.readers.iter().any(|reader| reader.name == EMBEDDED_METRICS_READER) {
            self.metrics_end = self.next;
        }
    }

    /// Looks at events that were just appended from `start` on. Returns whether one may be a record in the embedded metric format.
    pub(super) fn note_embedded_metrics(&mut self, start: u64, events: &[StoredLogEvent]) -> bool {
        let mut placed = (start..).zip(events);
        let Some((first, _)) = placed.find(|(_, event)| event.message.contains(EMBEDDED_METRICS_MARK)) else {
            return false;
        };
        // A reader that has caught up skips the ordinary events in between.
        if !self.has_unread(EMBEDDED_METRICS_READER)
            && let Err(error) = self.acknowledge(EMBEDDED_METRICS_READER, first)
        {
            tracing::warn!(%error, "embedded metrics may be lost if the agent restarts");
        }
        self.metrics_end = self.next;
        true
    }

    fn position_of(&self, reader: &str) -> u64 {
        self.readers.iter().find(|known| known.name == reader).map_or(0, |known| known.position)
    }

    pub(super) fn has_unread(&self, reader: &str) -> bool {
        let end = if reader == EMBEDDED_METRICS_READER { self.metrics_end } else { self.next };
        self.position_of(reader) < end
    }

    /// Notes that a reader is done with the events before `position`.
    pub(super) fn acknowledge(&mut self, reader: &str, position: u64) -> io::Result<()> {
        let position = position.max(self.position_of(reader)).min(self.next);
        self.readers.retain(|known| known.name != reader);
        self.readers.insert(0, StoredLogReader { name: reader.to_owned(), position });
        self.readers.truncate(READERS_MAX);
        let mut bytes = Vec::new();
        frames::push(&StoredLogReaders { readers: self.readers.clone() }, &mut bytes);
        let unfinished = self.folder.join(FILE).with_extension("new");
        fs::write(&unfinished, bytes)?;
        fs::rename(unfinished, self.folder.join(FILE))
    }
}

/// The next events of a reader that match one of its patterns, stream by stream, and the counts of the other events.
pub(super) fn next_page(
    mut streams: Vec<Stream>,
    read: &ReadUnreadLogs,
    patterns: &[FilterPattern],
    now: u64,
) -> LogAnswer {
    // An agent's clock stands still while a laptop sleeps, and new events must not look older than their filter. The query's own
    // delay hides a part of the lag.
    let visible_lag = read.now.saturating_sub(now);
    let lag = visible_lag + visible_lag.min(QUERY_DELAY_MS);
    // The smallest backlog comes first, so that one busy stream doesn't hold up the others.
    streams.sort_by_key(|stream| stream.next.saturating_sub(stream.position_of(&read.reader)));
    let mut page = LogAnswer { more: true, ..LogAnswer::default() };
    let mut bytes = 0;
    let mut files = 0;
    for stream in streams.iter().take(PAGE_STREAMS_MAX) {
        if stream.ingested_at + lag < read.since {
            page.positions.insert(stream.about.stream.clone(), stream.next);
            continue;
        }
        let start = stream.position_of(&read.reader);
        let first_file = stream.parts.partition_point(|part| part.position <= start).saturating_sub(1);
        for file in first_file..stream.parts.len() {
            files += 1;
            for mut placed in stream.part(file).into_iter().filter(|placed| placed.position >= start) {
                let entries = page.events.len() + page.unmatched.len();
                if bytes >= PAGE_BYTES_MAX || entries >= PAGE_EVENTS_MAX || files > PAGE_FILES_MAX {
                    page.positions.insert(stream.about.stream.clone(), placed.position);
                    return page;
                }
                placed.event.ingestion_time += lag;
                if placed.event.ingestion_time < read.since {
                    continue;
                }
                if matches_any(patterns, &placed.event.message) {
                    bytes += weight(&placed.event) + stream.about.stream.len();
                    page.event_positions.push(placed.position);
                    page.events.push(stream.event(placed));
                } else {
                    *page.unmatched.entry(placed.event.timestamp / 1_000).or_default() += 1;
                }
            }
        }
        page.positions.insert(stream.about.stream.clone(), stream.next);
    }
    LogAnswer { more: streams.len() > PAGE_STREAMS_MAX, ..page }
}

fn matches_any(patterns: &[FilterPattern], text: &str) -> bool {
    let message = Message::new(text);
    patterns.iter().any(|pattern| pattern.find(&message).is_some())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::logs::About;
    use crate::logs::store::{Bounds, Store};

    fn open(folder: &Path) -> Store {
        Store::open(folder, Bounds { stream: 1 << 30, total: 1 << 30 }).unwrap()
    }

    fn put(store: &Store, stream: &str, now: u64, messages: &[&str]) {
        let about =
            About { group_arn: "g".into(), stream: stream.into(), task_arn: String::new(), container: String::new() };
        let event = |message: &&str| StoredLogEvent {
            timestamp: now,
            ingestion_time: now,
            message: (*message).to_owned(),
            ..StoredLogEvent::default()
        };
        store.put(&about, messages.iter().map(event).collect(), now).unwrap();
    }

    fn read(store: &Store, name: &str) -> LogAnswer {
        // The agent's clock is a minute behind.
        let query = ReadUnreadLogs { reader: name.into(), patterns: Vec::new(), since: 62_000, now: 65_000 };
        next_page(store.unread("g", name), &query, &[FilterPattern::parse("error").unwrap()], 5_000)
    }

    fn messages(page: &LogAnswer) -> Vec<&str> {
        page.events.iter().map(|event| event.message.as_str()).collect()
    }

    #[test]
    fn a_page_is_repeated_until_it_is_acknowledged_and_a_restart_keeps_the_position() {
        let folder = tempfile::tempdir().unwrap();
        let store = open(folder.path());
        put(&store, "a", 1_000, &["error before the filter"]);
        put(&store, "a", 2_000, &["error 1", "fine", "fine"]);
        let page = read(&store, "first");
        assert_eq!(messages(&page), ["error 1"]);
        assert_eq!(page.unmatched.get(&2), Some(&2));
        assert_eq!(read(&store, "first"), page);
        store.acknowledge("g", "first", page.positions).unwrap();

        let store = open(folder.path());
        put(&store, "a", 3_000, &["error 2"]);
        assert_eq!(messages(&read(&store, "first")), ["error 2"]);
        assert_eq!(messages(&read(&store, "second")), ["error 1", "error 2"]);
    }

    #[test]
    fn only_a_stream_with_a_record_waits_for_the_reader_of_embedded_metrics_also_after_a_restart() {
        let folder = tempfile::tempdir().unwrap();
        let waiting = |store: &Store| store.unread_groups(EMBEDDED_METRICS_READER);
        let store = open(folder.path());
        put(&store, "a", 2_000, &["error before"]);
        assert!(waiting(&store).is_empty() && waiting(&open(folder.path())).is_empty());

        let record = r#"{"_aws":{"CloudWatchMetrics":[]},"level":"error"}"#;
        put(&store, "a", 2_000, &["error just before", record, "fine"]);
        assert_eq!(waiting(&store), ["g"]);
        let store = open(folder.path());
        let page = read(&store, EMBEDDED_METRICS_READER);
        assert_eq!(messages(&page), [record]);

        store.acknowledge("g", EMBEDDED_METRICS_READER, page.positions).unwrap();
        put(&store, "a", 3_000, &["error after"]);
        assert!(waiting(&store).is_empty());
    }

    #[test]
    fn a_backlog_comes_in_bounded_pages_without_holding_up_other_streams() {
        let folder = tempfile::tempdir().unwrap();
        let store = open(folder.path());
        put(&store, "busy", 2_000, &vec!["error"; PAGE_EVENTS_MAX + 7]);
        put(&store, "quiet", 2_000, &["rare error"]);
        let page = read(&store, "reader");
        assert_eq!((page.events.len(), page.more, messages(&page)[0]), (PAGE_EVENTS_MAX, true, "rare error"));
        store.acknowledge("g", "reader", page.positions).unwrap();
        let page = read(&store, "reader");
        assert_eq!((page.events.len(), page.more), (8, false));
    }
}
