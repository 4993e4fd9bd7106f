//! Datagrams of Network Load Balancers. Those of one client go to one target, and what that one answers goes back, until neither has said
//! anything for two minutes.

use std::cell::RefCell;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use drydock_routing::Chance;
use futures_util::FutureExt as _;
use tokio::net::UdpSocket;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_util::task::TaskTracker;

use crate::edge::Edge;
use crate::patience::{Patience, Watch};
use crate::ports::Port;
use crate::tcp::number_of;
use crate::{clock, tunnel};

/// Without a datagram for so long, a client is a new one.
const FLOW_IDLE: Duration = Duration::from_secs(120);
/// Clients of one listener at once; datagrams of one more are lost.
const FLOWS_MAX: usize = 4_096;
/// Datagrams of one client that may wait for a tunnel; more are lost.
const QUEUED_MAX: usize = 256;
/// The same in bytes, of all clients of a listener.
const QUEUED_BYTES_MAX: usize = 8 * 1024 * 1024;
/// The largest datagram.
const DATAGRAM_BYTES: usize = 65_535;

thread_local! {
    static BUFFER: RefCell<Vec<u8>> = RefCell::new(vec![0; DATAGRAM_BYTES]);
}

/// The way of one client's datagrams.
struct Flow {
    target: Target,
    watch: Arc<Watch>,
}

enum Target {
    Here(Arc<UdpSocket>),
    /// Through the edge of another machine.
    There(mpsc::Sender<Queued>),
}

/// A datagram that waits for a tunnel, with its share of [`QUEUED_BYTES_MAX`].
struct Queued {
    bytes: Vec<u8>,
    _room: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Queued {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Target {
    /// `None`: it is lost, as datagrams may be.
    async fn send(&self, datagram: &[u8], room: &Arc<Semaphore>) -> Option<()> {
        match self {
            Self::Here(socket) => socket.send(datagram).await.ok().map(drop),
            Self::There(tunnel) => {
                let room = Arc::clone(room).try_acquire_many_owned(u32::try_from(datagram.len()).ok()?).ok()?;
                tunnel.try_send(Queued { bytes: datagram.to_vec(), _room: room }).ok()
            }
        }
    }
}

/// Whoever sends next begins anew, however this way ended.
struct Over(Arc<Watch>);

impl Drop for Over {
    fn drop(&mut self) {
        self.0.give_up();
    }
}

/// Passes datagrams on until the listener is gone.
pub(crate) async fn serve(edge: Arc<Edge>, port: Arc<Port>, socket: UdpSocket) {
    let socket = Arc::new(socket);
    let mut flows: HashMap<SocketAddr, Flow> = HashMap::new();
    let (answers, room) = (TaskTracker::new(), Arc::new(Semaphore::new(QUEUED_BYTES_MAX)));
    let mut buffer = vec![0; DATAGRAM_BYTES];
    loop {
        let received = tokio::select! {
            received = socket.recv_from(&mut buffer) => received,
            () = port.closing.cancelled() => break,
        };
        // An error is of an answer that nobody took.
        let Ok((length, client)) = received else { continue };
        if flows.get(&client).is_none_or(|flow| flow.watch.is_over()) {
            flows.retain(|_, flow| !flow.watch.is_over());
            let Some(flow) = begin(&edge, &port, &socket, client, &answers).await.filter(|_| flows.len() < FLOWS_MAX)
            else {
                continue;
            };
            flows.insert(client, flow);
        }
        if let Some(flow) = flows.get(&client) {
            flow.watch.touch();
            flow.target.send(&buffer[..length], &room).await;
            port.listener.load().balancer.figures.processed_bytes.add(length as u64);
        }
    }
}

async fn begin(
    edge: &Arc<Edge>,
    port: &Arc<Port>,
    socket: &Arc<UdpSocket>,
    client: SocketAddr,
    answers: &TaskTracker,
) -> Option<Flow> {
    let listener = port.listener.load_full();
    let live = {
        let chance = Chance { now: clock::now(), zone: edge.zone.as_deref(), draw: &clock::draw };
        let flow = number_of(client) ^ u64::from(client.port());
        Arc::clone(&listener.decide_flow(flow, number_of(client), &chance)?.target.live)
    };
    let mut patience = Patience::own(FLOW_IDLE);
    let watch = Arc::clone(&patience.watch);
    let (socket, heard) = (Arc::clone(socket), Arc::clone(&watch));
    let answer = move |datagram: &[u8]| {
        if socket.try_send_to(datagram, client).is_ok() {
            heard.touch();
        }
    };
    let (target, answering) = match live.tunnel.clone() {
        Some(way) => {
            let (to, sent) = mpsc::channel(QUEUED_MAX);
            (Target::There(to), async move { drop(tunnel::datagrams(&way, sent, answer).await) }.boxed())
        }
        None => {
            let target = Arc::new(connected(&live.address).await.ok()?);
            let answering = Arc::clone(&target);
            let answering = async move {
                while answering.readable().await.is_ok() {
                    receive(&answering, &answer);
                }
            };
            (Target::Here(target), answering.boxed())
        }
    };
    listener.balancer.figures.new_connections.count();
    let (port, under_way) = (Arc::clone(port), live.begin());
    let task = answers.spawn(async move {
        let _under_way = under_way;
        let _over = Over(Arc::clone(&patience.watch));
        tokio::select! {
            () = answering => {}
            () = patience.over() => {}
            () = port.closing.cancelled() => {}
        }
    });
    live.link.keep(task.abort_handle());
    Some(Flow { target, watch })
}

/// A socket that sends to a target, and hears nobody else.
pub(crate) async fn connected(address: &str) -> std::io::Result<UdpSocket> {
    let any: SocketAddr = if address.starts_with('[') { ([0; 16], 0).into() } else { ([0; 4], 0).into() };
    let socket = UdpSocket::bind(any).await?;
    socket.connect(address).await?;
    Ok(socket)
}

/// Looks at the datagram that waits. `None`: there is none, or nobody is at the target's address at present.
pub(crate) fn receive<T>(target: &UdpSocket, look: impl FnOnce(&[u8]) -> T) -> Option<T> {
    BUFFER.with_borrow_mut(|buffer| target.try_recv(buffer).ok().map(|length| look(&buffer[..length])))
}
