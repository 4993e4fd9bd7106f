//! The log lines that one page has, and what it asks for to keep them current. Logs are with the agents, not in the state: the
//! page says what it wants, and whoever serves it fetches that. Each request stands alone, so a change of leader loses nothing.

use std::collections::{BTreeMap, VecDeque};

use drydock_explain::failure::{LOG_LINES, has_log, to_blame};
use drydock_explain::fit;
use drydock_explain::short::instant;
use drydock_proto::control::{GetLogsRequest, LogLine, TaskFailure};
use drydock_proto::ecs::Task;
use drydock_proto::logs::{FilterLogEventsRequest, FilteredLogEvent};
use drydock_state::Millis;
use drydock_state::query::timestamp;

use crate::address::{cluster_in, region_in};
use crate::limits::{LOG_LINE_CHARS_MAX, LOG_LINES_MAX, LOG_LINES_SEARCHED_MAX, SEARCH_GROUP_HOURS};

/// Seconds before the newest line from which on a log is read again: the containers of a task don't write in step.
const OVERLAP_S: i64 = 2;
/// Seconds that an event may take to reach its log group. A later event appears only when the page is reloaded.
const INGESTION_S: i64 = 10;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    /// A function's lines are read from its group, because they outlive its tasks.
    Group { region: String, name: String },
    /// An empty container stands for all containers.
    Task { arn: String, container: String },
}

/// A request for lines.
#[derive(Debug)]
pub enum LogRequest {
    /// Each line of the response goes to [`Reading::push`].
    Task(GetLogsRequest),
    /// The events of the response go to [`Reading::push_events`].
    Group(FilterLogEventsRequest),
}

/// The end of a log.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Wish {
    source: Source,
    /// What lines must contain.
    text: String,
    lines: u32,
    /// No more lines will come.
    is_over: bool,
}

impl Wish {
    /// The lines of a task with a text; `None` where none of its containers has run.
    #[must_use]
    pub fn of(task: &Task, container: &str, text: &str) -> Option<Self> {
        let has_run = task.containers.iter().any(|container| !container.runtime_id().is_empty());
        has_run.then(|| Self {
            source: Source::Task { arn: task.task_arn().to_owned(), container: container.to_owned() },
            text: text.to_owned(),
            lines: LOG_LINES_MAX,
            is_over: task.last_status() == "STOPPED",
        })
    }

    /// The last words of the container that is to blame.
    #[must_use]
    pub fn of_failure(failure: &TaskFailure) -> Option<Self> {
        let container = to_blame(failure).filter(|_| has_log(failure))?;
        Some(Self { lines: LOG_LINES, ..Self::of(failure.task.as_ref()?, container.name(), "")? })
    }

    /// The last words of a container that runs.
    pub(crate) fn of_container(task: &str, container: &str) -> Self {
        let source = Source::Task { arn: task.to_owned(), container: container.to_owned() };
        Self { source, text: String::new(), lines: LOG_LINES, is_over: false }
    }

    /// The lines of a log group that contain a text.
    pub(crate) fn of_group(region: &str, name: &str, text: &str) -> Self {
        let source = Source::Group { region: region.to_owned(), name: name.to_owned() };
        Self { source, text: text.to_owned(), lines: LOG_LINES_MAX, is_over: false }
    }
}

/// What is known of one log.
#[derive(Debug, Clone, Default)]
pub(crate) struct Log {
    /// By time.
    pub(crate) lines: VecDeque<LogLine>,
    /// The second of the newest line that was read, with the text or without.
    newest: Option<i64>,
    /// Why the last reading failed.
    pub(crate) trouble: Option<String>,
    /// Why the last reading lacks some lines.
    pub(crate) gap: Option<String>,
}

/// One request for lines, and what has come of it.
#[derive(Debug)]
pub struct Reading {
    wish: Wish,
    since: Option<i64>,
    read: Log,
}

impl Reading {
    /// The region in which to ask.
    #[must_use]
    pub fn region(&self) -> &str {
        match &self.wish.source {
            Source::Task { arn, .. } => region_in(arn),
            Source::Group { region, .. } => region,
        }
    }

    /// What to ask.
    #[must_use]
    pub fn request(&self, now: Millis) -> LogRequest {
        let text = &self.wish.text;
        match &self.wish.source {
            Source::Task { arn, container } => LogRequest::Task(GetLogsRequest {
                cluster: cluster_in(arn).to_owned(),
                task: arn.clone(),
                container: container.clone(),
                follow: false,
                tail: Some(if text.is_empty() { self.wish.lines } else { LOG_LINES_SEARCHED_MAX }),
                since: self.since.map(instant),
            }),
            Source::Group { name, .. } => {
                let earliest = timestamp(now).seconds - SEARCH_GROUP_HOURS * 3_600;
                // In quotes, the text is one term and not a pattern.
                let term = format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
                LogRequest::Group(FilterLogEventsRequest {
                    log_group_name: Some(name.clone()),
                    filter_pattern: (!text.is_empty()).then_some(term),
                    start_time: Some(self.since.unwrap_or(earliest) * 1_000),
                    start_from_head: Some(false),
                    limit: Some(self.wish.lines.cast_signed()),
                    ..FilterLogEventsRequest::default()
                })
            }
        }
    }

    /// Takes a group's events, which come newest first. `now` is the time of the request.
    pub fn push_events(&mut self, events: &[FilteredLogEvent], now: Millis) {
        for event in events.iter().rev() {
            let time = Some(timestamp(event.timestamp().unsigned_abs()));
            self.push(LogLine { time, message: event.message().to_owned(), ..LogLine::default() });
        }
        // Even without a match, the next request must not search the whole group again.
        self.read.newest = Some(timestamp(now).seconds - INGESTION_S);
    }

    /// Keeps the lines, but says why some are missing.
    pub fn note_gap(&mut self, why: String) {
        self.read.gap = Some(why);
    }

    /// Takes a line of the answer.
    pub fn push(&mut self, mut line: LogLine) {
        self.read.newest = self.read.newest.max(line.time.map(|time| time.seconds));
        if line.message.contains(&self.wish.text) {
            line.message = fit::end(&line.message, LOG_LINE_CHARS_MAX);
            let at = self.read.lines.partition_point(|other| moment(other) <= moment(&line));
            self.read.lines.insert(at, line);
            self.read.keep(self.wish.lines);
        }
    }

    /// The answer didn't come, or not all of it.
    pub fn fail(&mut self, why: String) {
        self.read.trouble = Some(why);
    }
}

impl Log {
    fn keep(&mut self, lines: u32) {
        let over = self.lines.len().saturating_sub(usize::try_from(lines).unwrap_or(usize::MAX));
        self.lines.drain(..over);
    }
}

/// When a line was written, to sort by.
pub(crate) fn moment(line: &LogLine) -> (i64, i32) {
    line.time.map_or((0, 0), |time| (time.seconds, time.nanos))
}

/// The logs of one page.
#[derive(Debug, Default)]
pub struct Logs(BTreeMap<Wish, Log>);

impl Logs {
    /// What is to be read for these wishes; what none of them wants is forgotten.
    pub fn readings(&mut self, mut wishes: Vec<Wish>) -> Vec<Reading> {
        wishes.sort_unstable();
        wishes.dedup();
        self.0.retain(|wish, _| wishes.contains(wish));
        let reading = |wish: Wish| {
            let known = self.0.get(&wish);
            let is_whole = wish.is_over && known.is_some_and(|log| log.trouble.is_none());
            let since = known.and_then(|log| log.newest).map(|newest| newest.saturating_sub(OVERLAP_S));
            (!is_whole).then(|| Reading { wish, since, read: Log::default() })
        };
        wishes.into_iter().filter_map(reading).collect()
    }

    /// Takes what was read. Where that failed, the lines of before stay.
    pub fn take(&mut self, reading: Reading) {
        let Reading { wish, since, read } = reading;
        let lines = wish.lines;
        let log = self.0.entry(wish).or_default();
        log.trouble = read.trouble;
        // Nothing at all says nothing of the lines that were read again.
        if log.trouble.is_none() && read.newest.is_some() {
            log.lines.retain(|line| since.is_some_and(|since| moment(line).0 < since));
            log.lines.extend(read.lines);
            log.keep(lines);
            log.newest = read.newest;
            // When a gap closes, the log is read again from its start.
            if log.gap.is_some() && read.gap.is_none() {
                log.newest = None;
            }
            log.gap = read.gap;
        }
    }

    pub(crate) fn get(&self, wish: Option<&Wish>) -> Option<&Log> {
        self.0.get(wish?)
    }
}
