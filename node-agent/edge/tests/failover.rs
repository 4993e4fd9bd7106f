//! Requests and connections whose first target can't be reached.

use std::net::SocketAddr;

use anyhow::Result;
use drydock_proto::elasticloadbalancingv2::ProtocolEnum::{Http, Tcp};
use tokio::net::{TcpSocket, TcpStream};

use crate::world::client::{Client, get};
use crate::world::server::Target;
use crate::world::tables::forwards;
use crate::world::{World, address};

const PORT: u16 = 8_080;

/// A socket that doesn't listen. Its port refuses connections, and no other test can take the port.
fn refusing() -> Result<(TcpSocket, SocketAddr)> {
    let socket = TcpSocket::new_v4()?;
    socket.bind("127.0.0.1:0".parse()?)?;
    let at = socket.local_addr()?;
    Ok((socket, at))
}

#[tokio::test]
async fn a_refused_request_goes_to_another_target_with_its_body() -> Result<()> {
    let ((_first, first), (_second, second), healthy) = (refusing()?, refusing()?, Target::named("healthy").await?);
    let world = World::with(forwards(address(), PORT, Http, &[first, second, healthy.at])).await?;
    let mut client = Client::new(world.place().await?).await?;
    for _ in 0..3 {
        client.send("POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 5\r\n\r\norder").await?;
        assert_eq!(client.answer().await?.body, "healthy");
    }
    let requests = healthy.requests();
    assert!(requests.len() == 3 && requests.iter().all(|request| request.ends_with("order")), "{requests:?}");
    Ok(())
}

#[tokio::test]
async fn a_request_for_a_silent_address_goes_to_another_target() -> Result<()> {
    // With its backlog full, a socket ignores further connections, as a lost machine does.
    let ((socket, silent), healthy) = (refusing()?, Target::named("healthy").await?);
    let (_listener, _waiting) = (socket.listen(0)?, TcpStream::connect(silent).await?);
    let world = World::with(forwards(address(), PORT, Http, &[silent, healthy.at])).await?;
    for _ in 0..2 {
        assert_eq!(get(world.place().await?, "/").await?.body, "healthy");
    }
    Ok(())
}

#[tokio::test]
async fn a_refused_connection_of_a_network_load_balancer_goes_to_another_target() -> Result<()> {
    let ((_socket, refuses), healthy) = (refusing()?, Target::named("healthy").await?);
    let world = World::with(forwards(address(), PORT, Tcp, &[refuses, healthy.at])).await?;
    for _ in 0..20 {
        assert_eq!(get(world.place().await?, "/").await?.body, "healthy");
    }
    Ok(())
}

#[tokio::test]
async fn with_never_resend_a_refused_request_gets_502() -> Result<()> {
    let ((_socket, refuses), healthy) = (refusing()?, Target::named("healthy").await?);
    let mut world = World::without_edge(forwards(address(), PORT, Http, &[refuses, healthy.at])).await?;
    world.config.never_resend = true;
    world.start();
    let at = world.place().await?;
    let mut statuses = [get(at, "/").await?.status, get(at, "/").await?.status];
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 502]);
    Ok(())
}
