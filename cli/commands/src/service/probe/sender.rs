//! Sends requests at a fixed rate. Like real users, it doesn't wait for one response before the next request.

use std::time::{Duration, Instant};

use drydock_client::failure::Failure;
use drydock_edge::probe::{Destination, connections_max};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::sync::watch;
use tokio::task::{JoinError, JoinHandle};
use tokio::time::MissedTickBehavior;

use super::report::Tally;

/// Requests in flight. Further requests are skipped and counted.
const IN_FLIGHT_MAX: usize = 1_000;

/// A stream of requests, which ends when it is dropped.
pub(super) struct Sender {
    is_sending: watch::Sender<bool>,
    task: JoinHandle<Tally>,
}

impl Sender {
    pub(super) fn start(destination: Destination, rate: u32, timeout: Duration) -> Self {
        let (is_sending, receiver) = watch::channel(true);
        Self { is_sending, task: tokio::spawn(send(destination, rate, timeout, receiver)) }
    }

    /// Sends no more, and waits for the requests in flight unless the interruption comes first.
    pub(super) async fn finish(self, interruption: impl Future<Output = ()>) -> Result<Tally, Failure> {
        let Self { is_sending, mut task } = self;
        let aborted = |error: JoinError| Failure::Other(format!("the probe was aborted: {error}"));
        is_sending.send_replace(false);
        tokio::select! {
            tally = &mut task => return tally.map_err(aborted),
            () = interruption => drop(is_sending),
        }
        task.await.map_err(aborted)
    }
}

async fn send(destination: Destination, rate: u32, timeout: Duration, mut control: watch::Receiver<bool>) -> Tally {
    let in_flight_max = IN_FLIGHT_MAX.min(connections_max());
    let start = Instant::now();
    let mut ticks = tokio::time::interval(Duration::from_secs(1) / rate);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let destination = &destination;
    let mut in_flight = FuturesUnordered::new();
    let mut tally = Tally::default();
    let mut is_sending = true;
    while is_sending || !in_flight.is_empty() {
        tokio::select! {
            _ = ticks.tick(), if is_sending => {
                if in_flight.len() >= in_flight_max {
                    tally.skipped += 1;
                    continue;
                }
                let sent_at = start.elapsed();
                in_flight.push(async move { (sent_at, destination.get(timeout).await) });
            }
            Some((sent_at, outcome)) = in_flight.next() => tally.add(sent_at..start.elapsed(), outcome),
            change = control.changed() => match change {
                Ok(()) => is_sending = *control.borrow(),
                Err(_) => break,
            },
        }
    }
    tally.unfinished = in_flight.len();
    tally
}
