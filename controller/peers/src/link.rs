//! The way to one peer: a task that holds one open stream of raft messages to it, and dials again whenever it is lost.
//! Messages wait in the [`PeerQueue`]; raft is told when they can't be sent.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use drydock_consensus::RaftId;
use drydock_proto::raft::PeerHello;
use drydock_proto::raft::peer_client::PeerClient;
use drydock_tls::PROCESS;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::transport::{Channel, Endpoint};

use crate::limits::{
    ONE_MACHINE_KEEPALIVE, PEER_CONNECT_MAX, PEER_KEEPALIVE_INTERVAL, PEER_KEEPALIVE_TIMEOUT, PEER_MESSAGE_BYTES_MAX,
    PEER_REDIAL_MAX, PEER_REDIAL_MIN, PEER_REFUSED_WAIT, PEER_WINDOW_BYTES, UNREACHED_MIN,
};
use crate::queue::PeerQueue;
use crate::{DISMISSED_KEY, Dismissed, Unreachable};

/// The way to one peer. Dropping it ends its task and its stream.
#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) queue: PeerQueue,
    /// Dialled by whatever isn't a raft message; connects by itself when it is used.
    pub(crate) channel: Channel,
    pub(crate) address: String,
    connected: Arc<AtomicBool>,
    redial: Arc<Notify>,
    stop: CancellationToken,
}

/// What the task of a link needs.
struct Dialler {
    id: RaftId,
    address: String,
    endpoint: Endpoint,
    hello: PeerHello,
    queue: PeerQueue,
    connected: Arc<AtomicBool>,
    redial: Arc<Notify>,
    unreachable: Unreachable,
    dismissed: watch::Sender<Option<(Dismissed, RaftId)>>,
}

/// Connects to another controller's API port.
pub async fn connect_to_api(address: &str) -> Result<Channel, tonic::Status> {
    let unavailable = |error| tonic::Status::unavailable(with_causes(&error));
    let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(unavailable)?;
    PROCESS.connect(&endpoint.connect_timeout(PEER_CONNECT_MAX)).await.map_err(unavailable)
}

/// Connects to another controller's peer port.
pub async fn connect(address: &str) -> Result<Channel, tonic::transport::Error> {
    PROCESS.connect(&endpoint(address)?).await
}

/// The settings of a connection to a peer port.
pub fn endpoint(address: &str) -> Result<Endpoint, tonic::transport::Error> {
    Ok(Endpoint::from_shared(format!("http://{address}"))?
        .connect_timeout(PEER_CONNECT_MAX)
        .http2_keep_alive_interval(PEER_KEEPALIVE_INTERVAL)
        .keep_alive_timeout(PEER_KEEPALIVE_TIMEOUT)
        .initial_stream_window_size(PEER_WINDOW_BYTES)
        .initial_connection_window_size(PEER_WINDOW_BYTES))
}

/// A client of a peer's port with the peers' bound on messages.
pub fn client(channel: Channel) -> PeerClient<Channel> {
    PeerClient::new(channel)
        .max_decoding_message_size(PEER_MESSAGE_BYTES_MAX)
        .max_encoding_message_size(PEER_MESSAGE_BYTES_MAX)
}

impl Link {
    /// Starts to dial. `unreachable` is called when the stream is lost or can't be opened, `dismissed` is set when the
    /// peer refuses this controller for good.
    pub(crate) fn open(
        id: RaftId,
        address: &str,
        hello: PeerHello,
        unreachable: Unreachable,
        dismissed: watch::Sender<Option<(Dismissed, RaftId)>>,
        one_machine: bool,
        runtime: &tokio::runtime::Handle,
    ) -> Result<Self, tonic::transport::Error> {
        let mut endpoint = endpoint(address)?;
        if one_machine {
            endpoint =
                endpoint.http2_keep_alive_interval(ONE_MACHINE_KEEPALIVE).keep_alive_timeout(ONE_MACHINE_KEEPALIVE);
        }
        let link = Self {
            queue: PeerQueue::default(),
            // A channel spawns its worker on the current runtime.
            channel: {
                let _guard = runtime.enter();
                PROCESS.connect_lazy(&endpoint)
            },
            address: address.to_owned(),
            connected: Arc::default(),
            redial: Arc::default(),
            stop: CancellationToken::new(),
        };
        let dialler = Dialler {
            id,
            address: address.to_owned(),
            endpoint,
            hello,
            queue: link.queue.clone(),
            connected: Arc::clone(&link.connected),
            redial: Arc::clone(&link.redial),
            unreachable,
            dismissed,
        };
        let stop = link.stop.clone();
        runtime.spawn(async move {
            tokio::select! {
                () = stop.cancelled() => {}
                () = dialler.run() => {}
            }
        });
        Ok(link)
    }

    /// Whether a stream to the peer is open.
    pub(crate) fn connected(&self) -> bool {
        self.connected.load(Ordering::Relaxed)
    }

    /// The peer is known to be there: don't wait for the next turn to dial.
    pub(crate) fn redial(&self) {
        if !self.connected() {
            self.redial.notify_one();
        }
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.queue.close();
        self.stop.cancel();
    }
}

/// Why a stream ended.
enum Lost {
    /// The peer isn't there, or went away.
    Unreachable(String),
    /// Nobody listens on the peer's port.
    Down(String),
    /// The peer is there and wants nothing of us.
    Refused(String),
}

/// Since when a peer can't be reached.
#[derive(Default)]
struct Away {
    since: Option<Instant>,
    told: bool,
}

impl Away {
    /// Whether to say so now: once, and not of a restart.
    fn is_news(&mut self) -> bool {
        let since = *self.since.get_or_insert_with(Instant::now);
        let is_news = !self.told && since.elapsed() >= UNREACHED_MIN;
        self.told |= is_news;
        is_news
    }
}

impl Dialler {
    async fn run(self) {
        let mut wait = PEER_REDIAL_MIN;
        let mut refused = String::new();
        let mut away = Away::default();
        loop {
            let lost = self.hold().await;
            let connected = self.connected.swap(false, Ordering::Relaxed);
            self.queue.clear();
            (self.unreachable)(self.id, matches!(lost, Lost::Down(_)));
            match lost {
                Lost::Refused(reason) => {
                    // Waited first: a link to a former member, opened before the log was replayed, is closed by then.
                    tokio::time::sleep(PEER_REFUSED_WAIT).await;
                    // Said once: it stays so until somebody does something about it.
                    if refused != reason {
                        tracing::warn!(peer = self.id, address = self.address, reason, "peer refuses us");
                        refused = reason;
                    }
                }
                Lost::Unreachable(reason) | Lost::Down(reason) => {
                    tracing::debug!(peer = self.id, address = self.address, reason, "peer is not reachable");
                    if connected {
                        wait = PEER_REDIAL_MIN;
                        away = Away::default();
                    }
                    if away.is_news() {
                        tracing::warn!(peer = self.id, address = self.address, reason, "a controller can't be reached");
                    }
                    self.pause(&mut wait).await;
                }
            }
        }
    }

    /// Opens a stream and stays until it ends; tells why it did.
    async fn hold(&self) -> Lost {
        let channel = match PROCESS.connect(&self.endpoint).await {
            Ok(channel) => channel,
            Err(error) if is_connection_refused(&error) => return Lost::Down(with_causes(&error)),
            Err(error) => return Lost::Unreachable(with_causes(&error)),
        };
        self.connected.store(true, Ordering::Relaxed);
        tracing::debug!(peer = self.id, address = self.address, "peer is connected");
        match client(channel).messages(self.queue.stream(self.hello.clone())).await {
            Ok(_) => Lost::Unreachable("the peer closed the stream".to_owned()),
            Err(status) if status.code() == tonic::Code::PermissionDenied => {
                let why = status.metadata().get(DISMISSED_KEY).and_then(|value| Dismissed::of(value.as_bytes()));
                if let Some(why) = why {
                    self.dismissed.send_replace(Some((why, self.id)));
                }
                Lost::Refused(status.message().to_owned())
            }
            Err(status) => Lost::Unreachable(status.to_string()),
        }
    }

    /// Waits before the next turn, shorter if the peer is heard of.
    async fn pause(&self, wait: &mut Duration) {
        tokio::select! {
            () = tokio::time::sleep(*wait) => *wait = (*wait * 2).min(PEER_REDIAL_MAX),
            () = self.redial.notified() => *wait = PEER_REDIAL_MIN,
        }
    }
}

fn is_connection_refused(error: &(dyn std::error::Error + 'static)) -> bool {
    let mut causes = std::iter::successors(Some(error), |error| error.source());
    causes.any(|cause| {
        cause.downcast_ref::<io::Error>().is_some_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
    })
}

/// An error with what lies under it: tonic's own text stops at "transport error".
pub fn with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(inner) = cause {
        text = format!("{text}: {inner}");
        cause = inner.source();
    }
    text
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::{connect, io, is_connection_refused};

    #[tokio::test]
    async fn only_a_closed_port_shows_that_a_peer_is_down() {
        // The port is bound, so no other test can take it, but nobody listens on it.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        assert!(is_connection_refused(&connect(&socket.local_addr().unwrap().to_string()).await.unwrap_err()));
        assert!(!is_connection_refused(&io::Error::from(io::ErrorKind::TimedOut)));
    }
}
