//! The log of what a command in a container says (rule 2.5): a log stream for each session, in the log group that
//! the task's cluster names. The session passes; a log that can't be written ends, and the session goes on.

use std::sync::Arc;

use drydock_proto::control::exec_output::Item;
use drydock_proto::logs::{CreateLogStreamRequest, InputLogEvent, PutLogEventsRequest};
use drydock_requests::{Request, logs};
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_state::query::SessionLog;
use futures_util::StreamExt as _;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use crate::control::execs::Outputs;
use crate::core::Core;
use crate::limits::{
    SESSION_LOG_BYTES_MAX, SESSION_LOG_DELAY, SESSION_LOG_EVENTS_MAX, SESSION_LOG_LINE_MAX, SESSION_LOG_PIECES_MAX,
};

/// Logs what comes out of a session, under its id.
pub(crate) fn keep(core: &Arc<Core>, log: SessionLog, session: String, outputs: Outputs) -> Outputs {
    let (says, heard) = mpsc::channel(SESSION_LOG_PIECES_MAX);
    let writer = Writer { core: Arc::clone(core), log, session };
    tokio::spawn(async move {
        let (group, session) = (writer.log.group.clone(), writer.session.clone());
        if let Err(error) = writer.write(heard).await {
            tracing::warn!(%error, group, session, "the rest of a session isn't logged");
        }
    });
    let outputs = outputs.then(move |output| {
        let says = says.clone();
        async move {
            if let Ok(Some(Item::Output(bytes) | Item::Errors(bytes))) = output.as_ref().map(|output| &output.item) {
                // Fails where the writer has given up.
                says.send(bytes.clone()).await.ok();
            }
            output
        }
    });
    outputs.boxed()
}

struct Writer {
    core: Arc<Core>,
    log: SessionLog,
    session: String,
}

impl Writer {
    async fn write(self, mut heard: mpsc::Receiver<Vec<u8>>) -> Result<(), ApiError> {
        let create = CreateLogStreamRequest {
            log_group_name: Some(self.log.group.clone()),
            log_stream_name: Some(self.session.clone()),
        };
        self.ask(logs::Request::CreateLogStream(Box::new(create))).await?;
        let mut lines = Lines::default();
        let mut goes_on = true;
        while goes_on {
            let mut until = None;
            while lines.bytes < SESSION_LOG_BYTES_MAX {
                let piece = match until {
                    None => Ok(heard.recv().await),
                    Some(until) => timeout_at(until, heard.recv()).await,
                };
                match piece {
                    Ok(Some(piece)) => lines.push(&piece),
                    Ok(None) => {
                        goes_on = false;
                        break;
                    }
                    Err(_) => break,
                }
                until = until.or_else(|| Some(Instant::now() + SESSION_LOG_DELAY));
            }
            for events in lines.take(!goes_on).chunks(SESSION_LOG_EVENTS_MAX) {
                self.put(events).await?;
            }
        }
        Ok(())
    }

    async fn put(&self, lines: &[String]) -> Result<(), ApiError> {
        let now = i64::try_from(self.core.clock.wall_ms()).ok();
        let event = |line: &String| InputLogEvent { timestamp: now, message: Some(line.clone()) };
        let put = PutLogEventsRequest {
            log_group_name: Some(self.log.group.clone()),
            log_stream_name: Some(self.session.clone()),
            log_events: lines.iter().map(event).collect(),
            ..PutLogEventsRequest::default()
        };
        self.ask(logs::Request::PutLogEvents(Box::new(put))).await
    }

    async fn ask(&self, request: logs::Request) -> Result<(), ApiError> {
        self.core.write(Request::Logs(request), &Caller::root(self.log.scope.clone())).await.map(drop)
    }
}

/// What was said, by lines: each is an event.
#[derive(Debug, Default)]
struct Lines {
    whole: Vec<String>,
    /// The line that goes on.
    rest: Vec<u8>,
    /// Of both.
    bytes: usize,
}

impl Lines {
    fn push(&mut self, piece: &[u8]) {
        self.bytes += piece.len();
        for line in piece.split_inclusive(|byte| *byte == b'\n') {
            for part in line.chunks(SESSION_LOG_LINE_MAX) {
                if self.rest.len() + part.len() > SESSION_LOG_LINE_MAX {
                    self.end_line();
                }
                self.rest.extend_from_slice(part);
            }
            if line.ends_with(b"\n") {
                self.end_line();
            }
        }
    }

    /// CloudWatch Logs takes no empty event.
    fn end_line(&mut self) {
        let line = String::from_utf8_lossy(&self.rest).trim_end_matches(['\r', '\n']).to_owned();
        self.rest.clear();
        self.whole.extend(Some(line).filter(|line| !line.is_empty()));
    }

    /// The lines that are whole; at the end also the last one.
    fn take(&mut self, at_end: bool) -> Vec<String> {
        if at_end {
            self.end_line();
        }
        self.bytes = self.rest.len();
        std::mem::take(&mut self.whole)
    }
}

#[cfg(test)]
mod tests {
    use drydock_model::requests::logs::put_events;
    use drydock_proto::logs::InputLogEvent;

    use super::Lines;

    #[test]
    fn a_line_is_an_event_however_it_comes() {
        let mut lines = Lines::default();
        lines.push(b"one\r\ntw");
        assert_eq!(lines.take(false), ["one"]);
        lines.push(b"o\n\n\xff\n# ");
        assert_eq!(lines.take(false), ["two", "\u{fffd}"]);
        assert_eq!(lines.take(true), ["# "]);
    }

    /// What isn't text grows when it is made some.
    #[test]
    fn whatever_is_said_fits_into_events() {
        let mut lines = Lines::default();
        for _ in 0..4 {
            lines.push(&[0xff; 65_536]);
        }
        let said = lines.take(true);
        let event = |line: &String| InputLogEvent { timestamp: Some(1), message: Some(line.clone()) };
        for some in said.chunks(2) {
            assert!(put_events(&some.iter().map(event).collect::<Vec<_>>(), 1, None).is_ok());
        }
        assert_eq!(said.iter().map(|line| line.chars().count()).sum::<usize>(), 4 * 65_536);
    }
}
