//! A container's log, line by line.

use bollard::Docker;
use bollard::container::LogOutput;
use bollard::query_parameters::LogsOptionsBuilder;
use drydock_engine::RuntimeError;
use futures_util::StreamExt as _;
use prost_types::Timestamp;
use tokio::sync::mpsc;

use super::error;
use crate::runtime::{LOG_LINE_BYTES_MAX, LOG_LINES_MAX, LogLine, LogQuery};

/// Where Docker cuts a line, in bytes: each piece is a message, with a time of its own.
const MESSAGE_BYTES_MAX: usize = 16 * 1024;

/// Reads in a task of its own, as fast as the lines are taken.
pub(crate) fn read(
    docker: Docker,
    runtime_id: String,
    query: LogQuery,
) -> mpsc::Receiver<Result<LogLine, RuntimeError>> {
    let (to, lines) = mpsc::channel(LOG_LINES_MAX);
    tokio::spawn(async move {
        // Docker takes whole seconds; what is between is left out here.
        let since = query.since.map_or(0, |since| i32::try_from(since / 1_000).unwrap_or(i32::MAX));
        let mut options =
            LogsOptionsBuilder::default().follow(query.follow).stdout(true).stderr(true).timestamps(true).since(since);
        if let Some(tail) = query.tail {
            options = options.tail(&tail.to_string());
        }
        let mut stream = docker.logs(&runtime_id, Some(options.build()));
        let mut joiner = Joiner::default();
        loop {
            let next = tokio::select! {
                next = stream.next() => next,
                () = to.closed() => return,
            };
            let lines = match next {
                None => joiner.rest().into_iter().map(Ok).collect(),
                Some(Err(ref cause)) => vec![Err(error(cause))],
                Some(Ok(ref output)) => joiner.take(output).into_iter().map(Ok).collect::<Vec<_>>(),
            };
            for line in lines {
                if line.as_ref().is_ok_and(|line| !is_wanted(line, query)) {
                    continue;
                }
                if to.send(line).await.is_err() {
                    return;
                }
            }
            if next.is_none() {
                return;
            }
        }
    });
    lines
}

fn is_wanted(line: &LogLine, query: LogQuery) -> bool {
    let at = drydock_engine::millis(line.time.as_ref());
    query.since.is_none_or(|since| at.is_none_or(|at| at >= since))
}

/// Makes lines of Docker's messages: it cuts a line every 16 KiB, and then a message has no line feed at its end.
#[derive(Debug, Default)]
struct Joiner {
    /// What has come of a line, by output.
    begun: [Option<(Option<Timestamp>, Vec<u8>)>; 2],
    /// What has come of a terminal's next message.
    terminal: Vec<u8>,
    /// A terminal puts a carriage return before each line feed. Any other carriage return is part of the line.
    has_terminal: bool,
}

impl Joiner {
    fn take(&mut self, output: &LogOutput) -> Vec<LogLine> {
        match output {
            LogOutput::StdErr { message } => self.join(true, message),
            LogOutput::StdOut { message } | LogOutput::StdIn { message } => self.join(false, message),
            LogOutput::Console { message } => {
                self.has_terminal = true;
                self.terminal.extend_from_slice(message);
                self.terminal_messages()
            }
        }
    }

    /// The output of a terminal comes without frames, one message behind the other: where each ends is seen from its length.
    fn terminal_messages(&mut self) -> Vec<LogLine> {
        let mut lines = Vec::new();
        loop {
            let (_, text) = timed(&self.terminal);
            let cut = self.terminal.len() - text.len() + MESSAGE_BYTES_MAX;
            let line_feed = self.terminal.iter().take(cut).position(|byte| *byte == b'\n');
            let end = line_feed.map_or(cut, |at| at + 1);
            if self.terminal.len() < end {
                return lines;
            }
            let message: Vec<u8> = self.terminal.drain(..end).collect();
            lines.extend(self.join(false, &message));
        }
    }

    fn join(&mut self, stderr: bool, bytes: &[u8]) -> Vec<LogLine> {
        let mut lines = Vec::new();
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let (time, text) = timed(part);
            let (_, line) = self.begun[usize::from(stderr)].get_or_insert((time, Vec::new()));
            line.extend_from_slice(text);
            if line.ends_with(b"\n") || line.len() >= LOG_LINE_BYTES_MAX {
                lines.extend(self.end(stderr));
            }
        }
        lines
    }

    fn end(&mut self, stderr: bool) -> Option<LogLine> {
        let (time, mut line) = self.begun[usize::from(stderr)].take()?;
        if line.ends_with(b"\n") {
            line.pop();
            while self.has_terminal && line.ends_with(b"\r") {
                line.pop();
            }
        }
        let message = String::from_utf8_lossy(&line).into_owned();
        Some(LogLine { time, stream: if stderr { "stderr" } else { "stdout" }, message })
    }

    /// What never got its end.
    fn rest(&mut self) -> Vec<LogLine> {
        let terminal = std::mem::take(&mut self.terminal);
        let mut lines = self.join(false, &terminal);
        lines.extend([false, true].into_iter().filter_map(|stderr| self.end(stderr)));
        lines
    }
}

/// Docker puts the time and a space before each message.
fn timed(message: &[u8]) -> (Option<Timestamp>, &[u8]) {
    let space = message.iter().position(|byte| *byte == b' ');
    let time = space.and_then(|space| std::str::from_utf8(message.get(..space)?).ok()?.parse().ok());
    match (time, space) {
        (Some(time), Some(space)) => (Some(time), message.get(space + 1..).unwrap_or_default()),
        _ => (None, message),
    }
}

#[cfg(test)]
mod tests {
    use bollard::container::LogOutput;

    use super::{Joiner, LOG_LINE_BYTES_MAX, MESSAGE_BYTES_MAX};

    fn check(messages: &[(bool, &str)], expected: &[(&str, i32, &str)]) {
        let mut joiner = Joiner::default();
        let mut lines = Vec::new();
        for (stderr, text) in messages {
            let message = text.as_bytes().to_vec().into();
            lines.extend(joiner.take(&match stderr {
                true => LogOutput::StdErr { message },
                false => LogOutput::StdOut { message },
            }));
        }
        lines.extend(joiner.rest());
        let found =
            lines.iter().map(|line| (line.stream, line.time.map_or(0, |time| time.nanos), line.message.as_str()));
        assert_eq!(found.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn times_are_taken_off_and_lines_are_whole() {
        let at = |nanos: u32, text: &str| format!("2026-01-23T17:57:58.{nanos:09}Z {text}");
        check(&[(false, &at(1, "hello  world\n"))], &[("stdout", 1, "hello  world")]);
        check(&[(false, "2026-01-23T17:57:58Z \n")], &[("stdout", 0, "")]);
        check(&[(true, "no time\r\n")], &[("stderr", 0, "no time\r")]);
        // A line in pieces, with one of the other output in between, and a last one without an end.
        let pieces = [at(1, "a long "), at(2, "quick\n"), at(3, "line\n"), at(4, "cut off")];
        check(
            &[(false, &pieces[0]), (true, &pieces[1]), (false, &pieces[2]), (false, &pieces[3])],
            &[("stderr", 2, "quick"), ("stdout", 1, "a long line"), ("stdout", 4, "cut off")],
        );
        let long = "x".repeat(LOG_LINE_BYTES_MAX);
        check(&[(false, &at(1, &long)), (false, &at(2, "y\n"))], &[("stdout", 1, &long), ("stdout", 2, "y")]);
    }

    /// As Docker sends it, and as a connection may cut it.
    #[test]
    fn a_terminal_s_long_lines_have_no_times_inside() {
        let at = |nanos: u32, text: &str| format!("2026-01-23T17:57:58.{nanos:09}Z {text}");
        let piece = "x".repeat(MESSAGE_BYTES_MAX);
        let sent = [
            at(1, "$ \r\n"),
            at(2, &piece),
            at(3, &piece),
            at(4, "end\r\n"),
            at(5, &piece),
            at(6, "\r\n"),
            at(7, "last"),
        ]
        .concat();
        let expected = [(1, "$ ".to_owned()), (2, format!("{piece}{piece}end")), (5, piece), (7, "last".to_owned())];
        for size in [100, 4_096, sent.len()] {
            let mut joiner = Joiner::default();
            let mut lines = Vec::new();
            for chunk in sent.as_bytes().chunks(size) {
                lines.extend(joiner.take(&LogOutput::Console { message: chunk.to_vec().into() }));
            }
            lines.extend(joiner.rest());
            let found = lines.into_iter().map(|line| (line.time.map_or(0, |time| time.nanos), line.message));
            assert!(found.eq(expected.clone()), "in pieces of {size}");
        }
    }
}
