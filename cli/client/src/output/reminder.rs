//! Progress for a wait that has no moving display: a line on stderr now and then. A thread prints it, so work that blocks is covered too.

use std::io::Write as _;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant};

/// A shorter wait prints nothing.
const FIRST_AFTER: Duration = Duration::from_secs(5);
const REPEAT_EVERY: Duration = Duration::from_secs(10);

/// Says what the command is waiting for, until it is dropped.
#[derive(Debug)]
#[must_use]
pub struct Reminder {
    subjects: SyncSender<String>,
}

impl Reminder {
    /// The subject completes the words "waiting for".
    pub fn start(subject: impl Into<String>) -> Self {
        // Without stderr there is nobody to remind.
        Self::with_printer(subject.into(), FIRST_AFTER, |line| {
            drop(std::io::stderr().write_all(super::secrets::shown(&line).as_bytes()))
        })
    }

    fn with_printer(mut subject: String, first_after: Duration, print: impl Fn(String) + Send + 'static) -> Self {
        let (subjects, changes) = sync_channel(1);
        let start = Instant::now();
        std::thread::spawn(move || {
            let mut due = first_after;
            loop {
                match changes.recv_timeout(due.saturating_sub(start.elapsed())) {
                    Ok(next_subject) => subject = next_subject,
                    Err(RecvTimeoutError::Disconnected) => return,
                    Err(RecvTimeoutError::Timeout) => {
                        print(format!("waiting for {subject} ({} s)\n", start.elapsed().as_secs()));
                        due = start.elapsed() + REPEAT_EVERY;
                    }
                }
            }
        });
        Self { subjects }
    }

    /// Changes the subject of later lines. The change is dropped if the previous change is still pending, so call this with every poll.
    pub fn update(&self, subject: impl Into<String>) {
        drop(self.subjects.try_send(subject.into()));
    }
}

/// Runs a future with a [`Reminder`].
pub async fn waiting_for<T>(subject: impl Into<String>, work: impl Future<Output = T>) -> T {
    let _reminder = Reminder::start(subject);
    work.await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_wait_prints_a_line() {
        for (first_after, is_long) in [(Duration::ZERO, true), (Duration::from_secs(3_600), false)] {
            let (sender, lines) = std::sync::mpsc::channel();
            let reminder =
                Reminder::with_printer("a task".to_owned(), first_after, move |line| drop(sender.send(line)));
            if is_long {
                assert!(lines.recv().is_ok_and(|line| line.starts_with("waiting for a task (")));
            }
            drop(reminder);
            assert_eq!(lines.iter().count(), 0);
        }
    }
}
