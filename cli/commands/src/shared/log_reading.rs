//! The lines of one task, read over as many streams as it takes: none is lost or comes twice.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use drydock_client::client::{Client, ControlApi, Kind, refused};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::pages;
use drydock_proto::control::{GetLogsRequest, LogLine};
use drydock_proto::ecs::{Task, TaskStopCode};
use prost_types::Timestamp;
use tonic::Code;

/// Breaks in a row, without a line between, after which following ends.
const BREAKS_MAX: u32 = 20;
/// Wait before a broken stream is opened again.
const REOPEN_PAUSE: Duration = Duration::from_millis(500);
/// For this long a controller is looked for that can open the stream.
pub(crate) const RECONNECT_PATIENCE: Duration = Duration::from_secs(60);
/// The longest wait before the log of a running task is opened again.
const REOPEN_PAUSE_MAX: Duration = Duration::from_secs(5);
/// The wait between the end of a stream and the question whether its task has stopped.
const REPORT_DELAY: Duration = Duration::from_millis(200);

/// A task's output as it is read.
#[derive(Debug)]
pub(crate) struct Reading {
    client: Client,
    request: GetLogsRequest,
    seen: Seen,
    created_at: SystemTime,
}

impl Reading {
    pub(crate) fn new(context: &Context, request: GetLogsRequest) -> Self {
        Self { client: context.client.clone(), request, seen: Seen::default(), created_at: SystemTime::now() }
    }

    /// Continues from the last line until the containers have stopped, and returns the task unless ECS has forgotten it.
    ///
    /// # Errors
    /// The log can't be read, no controller can be reached for a minute, or `take` fails.
    pub(crate) async fn follow_to_end(
        &mut self,
        mut take: impl FnMut(LogLine) -> Result<(), Failure>,
    ) -> Result<Option<Task>, Failure> {
        self.request.follow = true;
        if self.request.tail == Some(0) {
            // Without a last line to continue from, each new stream would skip the lines since the previous stream.
            self.request.since = Some(self.created_at.into());
            self.request.tail = None;
        }
        let client = self.client.patient(RECONNECT_PATIENCE);
        let mut pause = REOPEN_PAUSE;
        loop {
            let outcome = self.run(async |line| take(line)).await;
            if let Err(failure @ (Failure::OutputClosed | Failure::System { .. } | Failure::Ecs { .. })) = outcome {
                return Err(failure);
            }
            // The agent's report of a container's exit follows the end of its log.
            tokio::time::sleep(REPORT_DELAY).await;
            let (mut tasks, _) =
                pages::tasks(&client, &self.request.cluster, std::slice::from_ref(&self.request.task)).await?;
            let Some(task) = tasks.pop() else { return outcome.map(|()| None) };
            let name = &self.request.container;
            let mut containers = task.containers.iter().filter(|container| name.is_empty() || container.name() == name);
            let has_stopped =
                task.last_status() == "STOPPED" || containers.all(|container| container.last_status() == "STOPPED");
            match outcome {
                Err(Failure::Refused { .. }) if task.stop_code() == TaskStopCode::TaskFailedToStart => {
                    return Err(Failure::Other(format!("the task failed to start: {}", task.stopped_reason())));
                }
                Err(failure @ Failure::Refused { .. }) => return Err(failure),
                outcome if has_stopped => return outcome.map(|()| Some(task)),
                // A stream also ends when its agent or the leader goes away.
                _ => tokio::time::sleep(pause).await,
            }
            pause = (pause * 2).min(REOPEN_PAUSE_MAX);
        }
    }

    /// Gives each line, until there is none to come.
    ///
    /// # Errors
    /// Refused, the stream breaks again and again, or what takes the lines fails.
    pub(crate) async fn run(
        &mut self,
        mut take: impl AsyncFnMut(LogLine) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let mut breaks = 0;
        loop {
            let since = self.seen.since();
            let tail = self.request.tail.filter(|_| since.is_none());
            let request = GetLogsRequest { tail, since: since.or(self.request.since), ..self.request.clone() };
            let call = async |mut control: ControlApi, request| control.get_logs(request).await;
            let client =
                if self.request.follow { self.client.patient(RECONNECT_PATIENCE) } else { self.client.clone() };
            let mut stream = client.open(Kind::Read, request, call).await?;
            let broken = loop {
                match stream.message().await {
                    Ok(Some(line)) => {
                        if self.seen.is_new(&line) {
                            breaks = 0;
                            take(line).await?;
                        }
                    }
                    Ok(None) => return Ok(()),
                    Err(status) => break status,
                }
            };
            let lost = matches!(
                broken.code(),
                Code::Unavailable | Code::Unknown | Code::Cancelled | Code::Internal | Code::Aborted
            );
            if !lost {
                return Err(refused(&broken));
            }
            breaks += 1;
            if !self.request.follow || breaks > BREAKS_MAX {
                return Err(Failure::Unavailable(format!("the stream of lines broke: {}", broken.message())));
            }
            tokio::time::sleep(REOPEN_PAUSE).await;
        }
    }
}

/// Which lines were printed, so that a stream opened again repeats none: by container the time of the last line, and
/// how many lines have that very time.
#[derive(Debug, Default)]
struct Seen {
    last: BTreeMap<String, (i64, i32, usize)>,
    /// Of the stream that is read: lines by container at the time of `last`.
    again: BTreeMap<String, usize>,
}

impl Seen {
    /// Whether the line is new; remembers it.
    fn is_new(&mut self, line: &LogLine) -> bool {
        let time = line.time.as_ref().map_or((0, 0), |time| (time.seconds, time.nanos));
        // Docker reads stdout and stderr separately, so only the times within one of them are in order.
        let key = format!("{} {}", line.container, line.stream);
        let last = self.last.entry(key.clone()).or_insert((time.0, time.1, 0));
        let again = self.again.entry(key).or_insert(0);
        match time.cmp(&(last.0, last.1)) {
            std::cmp::Ordering::Less => false,
            std::cmp::Ordering::Equal => {
                *again += 1;
                let new = *again > last.2;
                last.2 = last.2.max(*again);
                new
            }
            std::cmp::Ordering::Greater => {
                *last = (time.0, time.1, 1);
                *again = 1;
                true
            }
        }
    }

    /// Where a stream must start to miss nothing: the container that is furthest behind. `None`: at the beginning.
    fn since(&mut self) -> Option<Timestamp> {
        self.again.clear();
        let earliest = self.last.values().map(|(seconds, nanos, _)| (*seconds, *nanos)).min();
        earliest.map(|(seconds, nanos)| Timestamp { seconds, nanos })
    }
}

#[cfg(test)]
mod tests {
    use drydock_proto::control::LogLine;
    use prost_types::Timestamp;

    use super::Seen;

    fn line(container: &str, seconds: i64, message: &str) -> LogLine {
        let time = Some(Timestamp { seconds, nanos: 0 });
        LogLine { container: container.into(), time, stream: "stdout".into(), message: message.into() }
    }

    #[test]
    fn a_line_of_stderr_may_be_older_than_the_last_line_of_stdout() {
        let mut seen = Seen::default();
        assert!(seen.is_new(&line("a", 2, "output")));
        assert!(seen.is_new(&LogLine { stream: "stderr".into(), ..line("a", 1, "error") }));
    }

    /// The second stream starts at the earliest last time (inclusive) and repeats what both containers had there.
    #[test]
    fn a_stream_opened_again_repeats_no_line_and_misses_none() {
        let all = [
            line("a", 1, "a1"),
            line("b", 1, "b1"),
            line("b", 1, "b2"),
            line("a", 2, "a2"),
            line("b", 1, "b3"),
            line("a", 2, "a3"),
            line("b", 3, "b4"),
        ];
        for cut in 0..=all.len() {
            let mut seen = Seen::default();
            let mut printed: Vec<&str> =
                all[..cut].iter().filter(|l| seen.is_new(l)).map(|l| l.message.as_str()).collect();
            let since = seen.since().map_or(0, |time| time.seconds);
            let again = all.iter().filter(|l| l.time.as_ref().is_some_and(|time| time.seconds >= since));
            printed.extend(again.filter(|l| seen.is_new(l)).map(|l| l.message.as_str()));
            printed.sort_unstable();
            assert_eq!(printed, ["a1", "a2", "a3", "b1", "b2", "b3", "b4"], "cut at {cut}");
        }
    }
}
