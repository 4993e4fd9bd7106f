//! The proxy of Service Connect: it takes one task's connections to one endpoint, and spreads them, or their requests, over the tasks
//! that offer that endpoint. It shares the edge's connection pools and relay. The network helper supplies the targets and the sockets.

mod record;
mod requests;

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddrV4;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use drydock_proto::resolver::TrafficShift;
use drydock_routing::Live;
use drydock_routing::figures::{Figure, GroupFigures};
pub use drydock_routing::proxy_log::{Format, Protocol};
use drydock_routing::rotation::Rotation;
use drydock_routing::shift::Ticket;
use futures_util::future::BoxFuture;
use http::HeaderMap;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use crate::clock;
use crate::link::{self, Dial, Link};
use crate::metered::Metered;
use crate::patience::Watch;
use crate::relay::{End, both_ways};
pub use record::AccessLog;
use record::Record;

/// A request or a connection is tried this often: once, and twice more as on AWS.
const ATTEMPTS: usize = 3;
/// The wait for a connection to a task. The next task is tried after this.
const CONNECT_MAX: Duration = Duration::from_secs(4);
/// Pooled connections are closed after this time without a request.
const UNUSED_MAX: Duration = Duration::from_secs(55);
/// Stands for a timeout that is turned off.
const NEVER: Duration = Duration::from_secs(100 * 365 * 24 * 3_600);

/// An endpoint as it is now.
#[derive(Debug, Clone, PartialEq)]
pub struct Offer {
    /// What its tasks speak.
    pub protocol: Protocol,
    /// A connection is closed after this time without a byte. Zero is no limit.
    pub idle_timeout: Duration,
    /// A response must be complete within this time after its request. Zero is no limit.
    pub request_timeout: Duration,
    /// The tasks that take the traffic that isn't shifted, sorted.
    pub targets: Vec<SocketAddrV4>,
    /// The deployment that shifts traffic to other tasks.
    pub shift: Option<Shift>,
}

/// The new revision of a blue/green, linear or canary deployment.
#[derive(Debug, Clone, PartialEq)]
pub struct Shift {
    /// The traffic that it gets.
    pub traffic: TrafficShift,
    /// Its tasks, sorted.
    pub targets: Vec<SocketAddrV4>,
}

/// Where a proxy learns about its endpoint.
pub trait Endpoint: Send + Sync + 'static {
    /// `None` if no service offers the endpoint.
    fn offer(&self) -> Option<Offer>;
    /// Opens a connection as the calling task would.
    fn connect(&self, target: SocketAddrV4) -> BoxFuture<'static, io::Result<TcpStream>>;
    /// Is called when the request timeout has ended a request.
    fn note_timeout(&self, _timeout: Duration) {}
    /// The task's access log, if it has one.
    fn access_log(&self) -> Option<Arc<dyn AccessLog>> {
        None
    }
    /// How often a request or a connection is tried.
    fn attempts(&self) -> usize {
        ATTEMPTS
    }
}

/// What is counted of the traffic to an endpoint. Several proxies can share it.
#[derive(Debug, Default)]
pub struct Figures {
    /// The connections of clients.
    pub connections: Figure,
    /// The bytes of TCP connections and WebSockets, in both directions.
    pub bytes: Figure,
    /// The requests, the responses that clients got, and the attempts that got no connection.
    pub requests: GroupFigures,
}

/// One task's proxy for one endpoint.
pub struct Proxy {
    figures: Arc<Figures>,
    endpoint: Arc<dyn Endpoint>,
    targets: Mutex<Targets>,
    /// Starts at a random number, so that the first requests of all clients don't go to the same revision.
    next_ticket: AtomicU64,
}

#[derive(Default)]
struct Targets {
    rotation: Rotation<SocketAddrV4>,
    shifted_rotation: Rotation<SocketAddrV4>,
    pools: BTreeMap<SocketAddrV4, Arc<Live<Link>>>,
}

impl Targets {
    const fn rotation(&mut self, is_shifted: bool) -> &mut Rotation<SocketAddrV4> {
        if is_shifted { &mut self.shifted_rotation } else { &mut self.rotation }
    }
}

/// The task for one attempt.
struct Choice {
    target: SocketAddrV4,
    is_shifted: bool,
    pool: Arc<Live<Link>>,
}

impl std::fmt::Debug for Proxy {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Proxy").finish_non_exhaustive()
    }
}

const fn or_never(timeout: Duration) -> Duration {
    if timeout.is_zero() { NEVER } else { timeout }
}

impl Proxy {
    /// A proxy without connections.
    #[must_use]
    pub fn new(endpoint: impl Endpoint, figures: Arc<Figures>) -> Arc<Self> {
        let next_ticket = AtomicU64::new(clock::draw());
        Arc::new(Self { figures, endpoint: Arc::new(endpoint), targets: Mutex::default(), next_ticket })
    }

    /// Serves a client's connection until it ends. A connection that leads nowhere, or breaks off, is reset.
    pub async fn serve(self: Arc<Self>, mut client: TcpStream) {
        let Some(offer) = self.endpoint.offer() else { return drop(client.set_zero_linger()) };
        self.figures.connections.count();
        if offer.protocol != Protocol::Tcp {
            requests::serve(self, client, offer.protocol, or_never(offer.idle_timeout)).await;
        } else if self.copy(&mut client, &offer).await != Some(End::Done) {
            drop(client.set_zero_linger());
        }
    }

    /// Closes the pooled connections that are unused, or lead to tasks that have left.
    pub fn tidy(&self) {
        let mut present = Vec::new();
        if let Some(offer) = self.endpoint.offer() {
            present.extend(offer.targets);
            present.extend(offer.shift.into_iter().flat_map(|shift| shift.targets));
            present.sort_unstable();
        }
        self.targets().pools.retain(|target, pool| {
            pool.link.tidy(UNUSED_MAX);
            present.binary_search(target).is_ok()
        });
    }

    async fn copy(&self, client: &mut TcpStream, offer: &Offer) -> Option<End> {
        let record = self.endpoint.access_log().and_then(|log| Record::of_connection(log, client));
        let ticket = self.ticket();
        let mut tried = Vec::new();
        while tried.len() < self.endpoint.attempts() {
            let choice = self.choose(ticket, None, &mut tried)?;
            let connected = link::connect(&choice.pool).await;
            self.note(&choice, connected.is_ok());
            if let Ok(mut server) = connected {
                let watch = record.as_ref().map(|record| Arc::clone(&record.watch));
                let end = relay(client, &mut server, or_never(offer.idle_timeout), &self.figures.bytes, watch).await;
                if end != End::Done {
                    drop(server.socket().set_zero_linger());
                }
                return Some(end);
            }
        }
        None
    }

    fn targets(&self) -> MutexGuard<'_, Targets> {
        self.targets.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn ticket(&self) -> Ticket {
        Ticket::new(self.next_ticket.fetch_add(1, Ordering::Relaxed))
    }

    /// The task for the next attempt, which is added to those that were tried.
    fn choose(&self, ticket: Ticket, headers: Option<&HeaderMap>, tried: &mut Vec<SocketAddrV4>) -> Option<Choice> {
        let offer = self.endpoint.offer()?;
        let shift = offer.shift.filter(|shift| ticket.is_shifted(&shift.traffic, headers));
        let is_shifted = shift.is_some();
        let present = shift.map_or(offer.targets, |shift| shift.targets);
        let mut targets = self.targets();
        let target = targets.rotation(is_shifted).choose(&present, tried, clock::now())?;
        tried.push(target);
        let pool = targets.pools.entry(target).or_insert_with(|| {
            let endpoint = Arc::clone(&self.endpoint);
            let dial = Dial(Box::new(move || {
                let connecting = tokio::time::timeout(CONNECT_MAX, endpoint.connect(target));
                Box::pin(async { connecting.await? })
            }));
            Arc::new(Live::new(target.to_string(), None, Link::with_dial(dial)))
        });
        Some(Choice { target, is_shifted, pool: Arc::clone(pool) })
    }

    fn note(&self, choice: &Choice, is_connected: bool) {
        self.figures.requests.connection_errors.add((!is_connected).into());
        self.targets().rotation(choice.is_shifted).note(choice.target, is_connected, clock::now());
    }
}

/// Copies until the end. The `watch` of an access log's record counts each direction.
async fn relay(
    client: impl AsyncRead + AsyncWrite + Unpin,
    server: impl AsyncRead + AsyncWrite + Unpin,
    idle: Duration,
    bytes: &Figure,
    watch: Option<Arc<Watch>>,
) -> End {
    let Some(watch) = watch else { return both_ways(client, server, idle, bytes).await };
    both_ways(Metered { inner: client, watch, is_blocked: false, heads: None }, server, idle, bytes).await
}
