//! Datagrams of Network Load Balancers. Those of one client go to one target, and what that one answers goes back, until neither has said
//! anything for two minutes.

use std::cell::RefCell;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use drydock_routing::Chance;
use tokio::net::UdpSocket;
use tokio_util::task::TaskTracker;

use crate::clock;
use crate::edge::Edge;
use crate::patience::{Patience, Watch};
use crate::ports::Port;
use crate::tcp::number_of;

/// Without a datagram for so long, a client is a new one.
const FLOW_IDLE: Duration = Duration::from_secs(120);
/// Clients of one listener at once; datagrams of one more are lost.
const FLOWS_MAX: usize = 4_096;
/// The largest datagram.
const DATAGRAM_BYTES: usize = 65_535;

thread_local! {
    static BUFFER: RefCell<Vec<u8>> = RefCell::new(vec![0; DATAGRAM_BYTES]);
}

/// The way of one client's datagrams.
struct Flow {
    target: Arc<UdpSocket>,
    watch: Arc<Watch>,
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
    let answers = TaskTracker::new();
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
            // Datagrams may be lost.
            let _ = flow.target.send(&buffer[..length]).await;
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
    if live.tunnel.is_some() {
        // Its address would be somebody else's on this machine.
        return None;
    }
    let any: SocketAddr = if client.is_ipv4() { ([0; 4], 0).into() } else { ([0; 16], 0).into() };
    let target = Arc::new(UdpSocket::bind(any).await.ok()?);
    target.connect(&live.address).await.ok()?;
    listener.balancer.figures.new_connections.count();
    let mut patience = Patience::own(FLOW_IDLE);
    let flow = Flow { target: Arc::clone(&target), watch: Arc::clone(&patience.watch) };
    let (socket, port) = (Arc::clone(socket), Arc::clone(port));
    let under_way = live.begin();
    let task = answers.spawn(async move {
        let _under_way = under_way;
        let _over = Over(Arc::clone(&patience.watch));
        loop {
            let readable = tokio::select! {
                readable = target.readable() => readable,
                () = patience.over() => return,
                () = port.closing.cancelled() => return,
            };
            if readable.is_err() {
                return;
            }
            // An error says that nobody is there at present, or that there was nothing to read.
            let passed = BUFFER.with_borrow_mut(|buffer| {
                let length = target.try_recv(buffer)?;
                socket.try_send_to(&buffer[..length], client)
            });
            if passed.is_ok() {
                patience.watch.touch();
            }
        }
    });
    live.link.keep(task.abort_handle());
    Some(flow)
}
