//! Copies a task's connections to load balancers and machines, whose addresses are on the machine's loopback device.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, SocketAddrV4};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use drydock_proto::agent::DroppedPacket;
use drydock_proto::agent::observation::Fact;
use drydock_proto::control::DescribeEdgesRequest;
use drydock_proto::control::control_client::ControlClient;
use drydock_resolver::{RELAYED, Route};
use socket2::Type;
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;

use super::server::Shared;
use super::task_network::TaskNetwork;
use crate::endpoint::namespace::{ADDRESS, AWS_PORT};

const AWS_ENDPOINT: SocketAddrV4 = SocketAddrV4::new(ADDRESS, AWS_PORT);
/// The wait for a connection to the destination. The task's connection is reset after this.
const CONNECT_MAX: Duration = Duration::from_secs(10);
/// The wait for the controllers to say where a listener answers. Its own port is tried after this.
const PLACES_MAX: Duration = Duration::from_secs(3);

/// Where listeners answer on this machine, by ARN. An edge uses another port if it can't open a listener's own.
#[derive(Debug, Default)]
pub(super) struct Listeners(Mutex<BTreeMap<String, SocketAddr>>);

/// Relays a connection to the address `to`. A connection that leads nowhere, or isn't allowed, is reset.
pub(super) async fn serve(network: &TaskNetwork, mut stream: TcpStream, to: SocketAddrV4) -> io::Result<()> {
    let Ok(Ok(mut destination)) = timeout(CONNECT_MAX, connect(network, to)).await else {
        return stream.set_zero_linger();
    };
    destination.set_nodelay(true)?;
    tokio::io::copy_bidirectional(&mut stream, &mut destination).await.map(drop)
}

/// Connects to an address for a task. Other tasks see the connection as the task's own, so their security groups apply.
pub(super) async fn connect(network: &TaskNetwork, to: SocketAddrV4) -> io::Result<TcpStream> {
    let is_published = to.ip().is_loopback() && network.aws_port == Some(to.port());
    if !RELAYED.iter().any(|range| range.contains(*to.ip())) {
        return match dial(network, to).await {
            // A server in the task keeps its port.
            Err(_) if is_published => dial(network, AWS_ENDPOINT).await,
            outcome => outcome,
        };
    }
    let route = network.shared.copy.directory().route(&network.client, to);
    match (route, network.shared.machine.get()) {
        (Some(Route::Listener(arn)), _) => to_listener(&network.shared, &arn, to).await,
        (Some(Route::Machine(name)), Some(own)) if name == own.name => {
            TcpStream::connect((own.ports_address, to.port())).await
        }
        (Some(Route::Machine(name)), _) => TcpStream::connect((name, to.port())).await,
        (None, _) if is_published && !network.shared.copy.directory().has_listener(to) => {
            dial(network, AWS_ENDPOINT).await
        }
        (None, _) => {
            // The relay stands in for the packet filter of a load balancer.
            network.note(Fact::DroppedPacket(DroppedPacket {
                is_outgoing: true,
                is_udp: false,
                source: network.client.address.iter().map(ToString::to_string).collect(),
                destination: to.ip().to_string(),
                port: to.port().into(),
            }));
            Err(io::ErrorKind::ConnectionRefused.into())
        }
    }
}

async fn dial(network: &TaskNetwork, to: SocketAddrV4) -> io::Result<TcpStream> {
    TcpSocket::from_std_stream(network.socket(Type::STREAM).await?.into()).connect(to.into()).await
}

async fn to_listener(shared: &Shared, arn: &str, meant: SocketAddrV4) -> io::Result<TcpStream> {
    let places = || shared.listeners.0.lock().unwrap_or_else(PoisonError::into_inner);
    let known = places().get(arn).copied();
    if let Some(place) = known
        && let Ok(stream) = TcpStream::connect(place).await
    {
        return Ok(stream);
    }
    if let Ok(Some(found)) = timeout(PLACES_MAX, ask_places(shared)).await {
        *places() = found;
    }
    let place = places().get(arn).copied().unwrap_or(meant.into());
    TcpStream::connect(place).await
}

async fn ask_places(shared: &Shared) -> Option<BTreeMap<String, SocketAddr>> {
    let response =
        ControlClient::new(shared.copy.controller()?).describe_edges(DescribeEdgesRequest { own: false }).await;
    let mut edges = response.ok()?.into_inner().edges;
    // The edge of this machine comes last, and so has the last word. An agent and an edge may name their machine differently.
    edges.sort_by_key(|edge| shared.machine.get().is_some_and(|own| own.name == edge.machine));
    let places = edges.into_iter().flat_map(|edge| edge.listeners);
    Some(places.filter_map(|place| Some((place.listener_arn, place.address.parse().ok()?))).collect())
}
