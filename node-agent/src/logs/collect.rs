//! Takes a container's output from its runtime into its log stream: as long as it writes, and once more where the agent or
//! Docker was away. Where to go on is what the stream says.

use std::sync::Arc;
use std::time::Duration;

use drydock_engine::{FailureKind, RuntimeError};
use drydock_proto::agent::StoredLogEvent;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::fold::{Fold, Line};
use super::options::Wanted;
use super::store::{Name, Store};
use crate::clock::Clock;
use crate::runtime::{ContainerRuntime, LOG_LINES_MAX, LogLine, LogQuery};

/// An event of several lines is over when so much time has passed since its first: that of Docker's driver.
const EVENT_OPEN_MAX: Duration = Duration::from_secs(5);
/// Before the output is asked for again, or the disk.
const RETRY: Duration = Duration::from_secs(1);
/// Lines of stdout and stderr may be out of order by less than this: so much is read again.
const OVERLAP_MS: u64 = 2_000;

/// How a read of the output ended.
enum Ended {
    /// With the container's last line.
    Whole,
    /// Before it: it is read again.
    Broken(String),
}

/// Takes the output until the container has ended, or is gone.
pub(super) async fn run<R: ContainerRuntime>(
    runtime: Arc<R>,
    store: Arc<Store>,
    runtime_id: String,
    wanted: Wanted,
    clock: Clock,
) {
    let name = (wanted.about.group_arn.clone(), wanted.about.stream.clone());
    let wanted = Arc::new(wanted);
    let mut told = false;
    loop {
        let (kept, about) = (Arc::clone(&store), Arc::clone(&wanted));
        let begun = tokio::task::spawn_blocking(move || kept.begin(&about.about, clock.now())).await;
        let Ok(taken) = begun else { return };
        let fold = Fold::after(wanted.begins.clone(), taken);
        match read(|query| runtime.logs(&runtime_id, query), &store, &name, fold, clock).await {
            Ended::Whole => break,
            Ended::Broken(why) => {
                if !std::mem::replace(&mut told, true) {
                    tracing::warn!(stream = name.1, why, "a container's log can't be taken: it is tried again");
                }
                tokio::time::sleep(RETRY).await;
            }
        }
    }
    let _ = tokio::task::spawn_blocking(move || store.end(&name)).await;
}

type Lines = mpsc::Receiver<Result<LogLine, RuntimeError>>;

/// The lines that a fold may still lack.
fn rest_of(fold: &Fold, follow: bool) -> LogQuery {
    let taken = fold.taken();
    let latest = taken.stdout_at.max(taken.stderr_at) / 1_000_000;
    LogQuery { follow, tail: None, since: (latest > 0).then(|| latest.saturating_sub(OVERLAP_MS)) }
}

async fn read(
    open: impl Fn(LogQuery) -> Lines,
    store: &Arc<Store>,
    name: &Name,
    mut fold: Fold,
    clock: Clock,
) -> Ended {
    let mut lines = open(rest_of(&fold, true));
    let mut is_following = true;
    let mut batch = Vec::with_capacity(LOG_LINES_MAX);
    loop {
        batch.clear();
        let open_until = fold.open_since().map(|since| clock.instant(since) + EVENT_OPEN_MAX);
        let (events, ended) = tokio::select! {
            count = lines.recv_many(&mut batch, LOG_LINES_MAX) => match count {
                // Docker writes a last line without a line feed only as it closes the log, and version 20.10 usually ends a followed
                // log before that line. The file has it by then, so the end is read once more.
                0 if is_following => {
                    is_following = false;
                    fold.rewind();
                    lines = open(rest_of(&fold, false));
                    continue;
                }
                0 => (fold.close(), Some(Ended::Whole)),
                _ => taken_of(&mut fold, &mut batch, clock.now()),
            },
            () = until(open_until) => (fold.close(), None),
        };
        if let Err(error) = keep(store, name, events).await {
            return match error.kind() {
                // The stream was deleted: its container's lines are lost from then on.
                std::io::ErrorKind::NotFound => drain(lines).await,
                _ => Ended::Broken(error.to_string()),
            };
        }
        if let Some(ended) = ended {
            return ended;
        }
    }
}

fn taken_of(
    fold: &mut Fold,
    batch: &mut Vec<Result<LogLine, RuntimeError>>,
    now: u64,
) -> (Vec<StoredLogEvent>, Option<Ended>) {
    let mut events = Vec::new();
    for line in batch.drain(..) {
        match line {
            Ok(line) => events.extend(fold.take(as_line(line, now), now)),
            Err(RuntimeError { kind: FailureKind::NotFound, .. }) => {
                events.extend(fold.close());
                return (events, Some(Ended::Whole));
            }
            Err(error) => return (events, Some(Ended::Broken(error.to_string()))),
        }
    }
    (events, None)
}

fn as_line(line: LogLine, now: u64) -> Line {
    let nanos = |time: prost_types::Timestamp| {
        let (seconds, nanos) = (u64::try_from(time.seconds).ok()?, u64::try_from(time.nanos).ok()?);
        seconds.checked_mul(1_000_000_000)?.checked_add(nanos)
    };
    let at = line.time.and_then(nanos).unwrap_or_else(|| now.saturating_mul(1_000_000));
    Line { at, stderr: line.stream == "stderr", text: line.message }
}

async fn keep(store: &Arc<Store>, name: &Name, events: Vec<StoredLogEvent>) -> std::io::Result<()> {
    if events.is_empty() {
        return Ok(());
    }
    let (store, name) = (Arc::clone(store), name.clone());
    let kept = tokio::task::spawn_blocking(move || store.append(&name, &events)).await;
    kept.unwrap_or_else(|error| Err(std::io::Error::other(error)))
}

async fn drain(mut lines: Lines) -> Ended {
    while lines.recv().await.is_some() {}
    Ended::Whole
}

async fn until(moment: Option<Instant>) {
    match moment {
        Some(moment) => tokio::time::sleep_until(moment).await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use regex::Regex;

    use super::super::answer;
    use super::super::store::Bounds;
    use super::super::stream::About;
    use super::{Arc, Clock, Ended, Fold, LogLine, LogQuery, Store, mpsc, read};

    /// The events of a container that has written three lines at one time, of which a follower gets only two.
    async fn events(begins: Option<&str>) -> Vec<String> {
        let open = |query: LogQuery| {
            let (to, lines) = mpsc::channel(3);
            for text in ["* one", "* two", "last"].into_iter().take(if query.follow { 2 } else { 3 }) {
                let time = Some(drydock_engine::timestamp(10_000));
                to.try_send(Ok(LogLine { time, stream: "stdout", message: text.to_owned() })).unwrap();
            }
            lines
        };
        let folder = tempfile::tempdir().unwrap();
        let store = Arc::new(Store::open(folder.path(), Bounds { stream: u64::MAX, total: u64::MAX }).unwrap());
        let about = About { group_arn: "g".into(), stream: "s".into(), task_arn: "t".into(), container: "app".into() };
        let fold = Fold::after(begins.map(|begins| Regex::new(begins).unwrap()), store.begin(&about, 5));
        let ended = read(open, &store, &(about.group_arn, about.stream), fold, Clock::start()).await;
        assert!(matches!(ended, Ended::Whole));
        answer::lines(&store.of_task("t")).into_iter().map(|(_, line)| line.message.trim_end().to_owned()).collect()
    }

    #[tokio::test]
    async fn a_last_line_that_the_follower_misses_is_kept_once() {
        assert_eq!(events(None).await, ["* one", "* two", "last"]);
        assert_eq!(events(Some(r"^\*")).await, ["* one", "* two\nlast"]);
    }
}
