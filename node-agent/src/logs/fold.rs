//! Folds the lines of a container into log events, as Docker's awslogs driver does it: each line is an event, unless a
//! pattern says how events begin. Knows for each event how far the output is taken with it. Pure.

use drydock_proto::agent::{LogProgress, StoredLogEvent};
use regex::Regex;

use crate::runtime::LOG_LINE_BYTES_MAX;

/// Bytes of one event's message; a longer one is split.
const EVENT_BYTES_MAX: usize = LOG_LINE_BYTES_MAX;

/// A line of a container, without its line feed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Line {
    /// Nanoseconds since 1970.
    pub(super) at: u64,
    pub(super) stderr: bool,
    pub(super) text: String,
}

/// Folds one container's output.
#[derive(Debug, Default)]
pub(super) struct Fold {
    /// How an event begins; without it each line is one.
    begins: Option<Regex>,
    /// An event that may get more lines.
    open: Option<StoredLogEvent>,
    /// How far the output is taken.
    taken: LogProgress,
    /// How far it was taken when this fold began: lines up to there come again.
    known: LogProgress,
    /// How many lines of that very time came again, of stdout and of stderr.
    again: [u32; 2],
}

/// The part of a progress that is of one of the two outputs: the time of its last line, and how many have it.
fn of(progress: &mut LogProgress, stderr: bool) -> (&mut u64, &mut u32) {
    if stderr {
        (&mut progress.stderr_at, &mut progress.stderr_lines)
    } else {
        (&mut progress.stdout_at, &mut progress.stdout_lines)
    }
}

impl Fold {
    /// Goes on where the output was taken to.
    pub(super) fn after(begins: Option<Regex>, taken: LogProgress) -> Self {
        Self { begins, taken, known: taken, ..Self::default() }
    }

    /// The output is read again, so the lines that were taken may come once more. An open event stays open.
    pub(super) fn rewind(&mut self) {
        (self.known, self.again) = (self.taken, [0; 2]);
    }

    /// How far the output is taken.
    pub(super) fn taken(&self) -> LogProgress {
        self.taken
    }

    /// Whether a line was taken before.
    fn is_known(&mut self, line: &Line) -> bool {
        let (at, lines) = of(&mut self.known, line.stderr);
        let again = &mut self.again[usize::from(line.stderr)];
        match line.at.cmp(at) {
            std::cmp::Ordering::Less => true,
            std::cmp::Ordering::Equal => {
                *again += 1;
                *again <= *lines
            }
            std::cmp::Ordering::Greater => {
                // From here on all are new, also where the machine's clock is set back.
                (*at, *lines) = (0, 0);
                false
            }
        }
    }

    /// Takes a line at a time, in milliseconds since 1970; gives the events that are over with it.
    pub(super) fn take(&mut self, line: Line, now: u64) -> Vec<StoredLogEvent> {
        if self.is_known(&line) {
            return Vec::new();
        }
        let (at, lines) = of(&mut self.taken, line.stderr);
        (*at, *lines) = (line.at, if *at == line.at { *lines + 1 } else { 1 });
        let begins = self.begins.as_ref().is_none_or(|begins| begins.is_match(&line.text));
        let mut event = StoredLogEvent {
            timestamp: line.at / 1_000_000,
            ingestion_time: now,
            message: line.text,
            stderr: line.stderr,
            taken: Some(self.taken),
        };
        if self.begins.is_none() {
            return split(event);
        }
        event.message.push('\n');
        match &mut self.open {
            Some(open) if !begins && open.message.len() + event.message.len() <= EVENT_BYTES_MAX => {
                open.message.push_str(&event.message);
                open.taken = event.taken;
                Vec::new()
            }
            open => open.replace(event).map(split).unwrap_or_default(),
        }
    }

    /// When the open event's first line came.
    pub(super) fn open_since(&self) -> Option<u64> {
        self.open.as_ref().map(|open| open.ingestion_time)
    }

    /// No more lines come to the open event.
    pub(super) fn close(&mut self) -> Vec<StoredLogEvent> {
        self.open.take().map(split).unwrap_or_default()
    }
}

/// Events of at most [`EVENT_BYTES_MAX`]. CloudWatch Logs has no empty ones: an empty line is none.
///
/// Only the last part says that the lines are taken, so that the parts are good together or not at all.
fn split(event: StoredLogEvent) -> Vec<StoredLogEvent> {
    if (1..=EVENT_BYTES_MAX).contains(&event.message.len()) {
        return vec![event];
    }
    let (mut rest, mut parts) = (event.message.as_str(), Vec::new());
    while !rest.is_empty() {
        let (part, more) = rest.split_at(rest.floor_char_boundary(EVENT_BYTES_MAX));
        let taken = event.taken.filter(|_| more.is_empty());
        parts.push(StoredLogEvent { message: part.to_owned(), taken, ..event });
        rest = more;
    }
    parts
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use regex::Regex;

    use super::{EVENT_BYTES_MAX, Fold, Line, LogProgress};

    /// Lines as `time text`, with `!` before those of stderr; events with their times, parts of their lines by `|`.
    fn check(begins: Option<&str>, lines: &[&str], expected: &[&str]) {
        let mut fold = Fold::after(begins.map(|begins| Regex::new(begins).unwrap()), LogProgress::default());
        let mut events = Vec::new();
        for line in lines {
            let (stderr, line) = line.strip_prefix('!').map_or((false, *line), |line| (true, line));
            let (at, text) = line.split_once(' ').unwrap();
            let at = at.parse::<u64>().unwrap() * 1_000_000;
            events.extend(fold.take(Line { at, stderr, text: text.to_owned() }, 5));
        }
        events.extend(fold.close());
        let found: Vec<String> =
            events.iter().map(|event| format!("{} {}", event.timestamp, event.message.replace('\n', "|"))).collect();
        assert_eq!(found, expected);
    }

    // rule: 2.6/awslogs-delivery
    #[test]
    fn lines_become_events() {
        check(None, &["1 a", "2 ", "!3 b c"], &["1 a", "3 b c"]);
        let trace = ["1 INFO up", "2 ERROR no", "!3   at f", "4   at g", "5 INFO on"];
        check(Some("^(INFO|ERROR)"), &trace, &["1 INFO up|", "2 ERROR no|  at f|  at g|", "5 INFO on|"]);
        check(Some("^INFO"), &["1 early", "2 INFO up"], &["1 early|", "2 INFO up|"]);
        let (long, part) = ("x".repeat(EVENT_BYTES_MAX + 1), "x".repeat(EVENT_BYTES_MAX));
        check(None, &[&format!("1 {long}")], &[&format!("1 {part}"), "1 x"]);
    }
}
