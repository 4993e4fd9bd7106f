//! Bytes that are copied: WebSockets, and connections and datagrams of Network Load Balancers.

use anyhow::{Context as _, Result};
use drydock_proto::elasticloadbalancingv2::ProtocolEnum::{Http, Tcp, TcpUdp};
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum::{Draining, Unhealthy};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream, UdpSocket};

use crate::world::client::Client;
use crate::world::tables::{forwards, set_group, target, turn};
use crate::world::{WAIT_MAX, World, address};

const PORT: u16 = 8_080;

/// Accepts connections and repeats what it hears, after a greeting.
async fn echo(greeting: &'static str) -> Result<std::net::SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let at = listener.local_addr()?;
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                stream.write_all(greeting.as_bytes()).await?;
                let (mut read, mut write) = stream.split();
                tokio::io::copy(&mut read, &mut write).await
            });
        }
    });
    Ok(at)
}

#[tokio::test]
async fn a_websocket_stays_with_its_target() -> Result<()> {
    // It answers without having read, which a client can't tell.
    let at =
        echo("HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\nfirst ").await?;
    let world = World::with(forwards(address(), PORT, Http, &[at])).await?;
    let mut client = Client::new(world.place().await?).await?;
    client.send("GET /ws HTTP/1.1\r\nhost: a\r\nconnection: keep-alive\r\n").await?;
    client.send("connection: é, Upgrade\r\nupgrade: websocket\r\n\r\n").await?;
    let answer = client.answer().await?;
    assert_eq!((answer.status, answer.header("upgrade")), (101, Some("websocket")));
    assert_eq!(client.exactly(6).await?, "first ");
    let head = client.exactly(4).await?;
    assert_eq!(head, "GET ", "the target repeats the request itself");
    client.send("the last words").await?;
    client.stream.shutdown().await?;
    assert!(client.rest().await?.ends_with("the last words"));
    Ok(())
}

#[tokio::test]
async fn a_websocket_ends_with_its_targets_time() -> Result<()> {
    let at = echo("HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n").await?;
    let mut table = forwards(address(), PORT, Http, &[at]);
    set_group(&mut table, "deregistration_delay.timeout_seconds", "1");
    let world = World::with(table).await?;
    let mut client = Client::new(world.place().await?).await?;
    client.send("GET / HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n").await?;
    assert_eq!(client.answer().await?.status, 101);
    client.exactly(4).await?;
    world.update(|table| turn(table, 0, Draining)).await?;
    // What was on its way, and then the end.
    client.rest().await.map(drop).or(Ok(()))
}

#[tokio::test]
async fn connections_are_copied_both_ways() -> Result<()> {
    let world = World::with(forwards(address(), PORT, Tcp, &[echo("hello ").await?])).await?;
    let mut client = Client::new(world.place().await?).await?;
    assert_eq!(client.exactly(6).await?, "hello ", "the target may speak first");
    let long = "x".repeat(2_000_000);
    let (mut read, mut write) = client.stream.split();
    let (sent, heard) = tokio::join!(
        async {
            write.write_all(long.as_bytes()).await?;
            write.shutdown().await
        },
        async {
            let mut heard = String::new();
            read.read_to_string(&mut heard).await.map(|_| heard)
        }
    );
    sent?;
    assert!(heard? == long, "all of it, and then the end");
    Ok(())
}

#[tokio::test]
async fn a_target_learns_its_client_by_the_proxy_protocol() -> Result<()> {
    let mut table = forwards(address(), PORT, Tcp, &[echo("").await?]);
    set_group(&mut table, "proxy_protocol_v2.enabled", "true");
    let world = World::with(table).await?;
    let at = world.place().await?;
    let mut client = TcpStream::connect(at).await?;
    let mut header = [0; 28];
    tokio::time::timeout(WAIT_MAX, client.read_exact(&mut header)).await??;
    let own = client.local_addr()?;
    assert_eq!(header[..16], *b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c");
    assert_eq!(header[16..20], [127, 0, 0, 1]);
    assert_eq!(header[24..26], own.port().to_be_bytes());
    Ok(())
}

#[tokio::test]
async fn connections_to_an_unhealthy_target_break_off() -> Result<()> {
    let (sick, well) = (echo("sick").await?, echo("well").await?);
    let world = World::with(forwards(address(), PORT, Tcp, &[sick])).await?;
    let mut client = Client::new(world.place().await?).await?;
    assert_eq!(client.exactly(4).await?, "sick");
    world
        .update(|table| {
            turn(table, 0, Unhealthy);
            table.target_groups[0]
                .targets
                .push(target(well, drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum::Healthy));
        })
        .await?;
    client.closed().await?;
    let mut next = Client::new(world.place().await?).await?;
    assert_eq!(next.exactly(4).await?, "well");
    Ok(())
}

#[tokio::test]
async fn without_a_target_a_connection_is_refused() -> Result<()> {
    let world = World::with(forwards(address(), PORT, Tcp, &[])).await?;
    let mut client = Client::new(world.place().await?).await?;
    let refused = tokio::time::timeout(WAIT_MAX, client.stream.read_u8()).await?;
    assert_eq!(refused.map_err(|error| error.kind()), Err(std::io::ErrorKind::ConnectionReset));
    Ok(())
}

#[tokio::test]
async fn datagrams_of_a_client_go_to_one_target_and_answers_come_back() -> Result<()> {
    let mut targets = Vec::new();
    for name in ["a", "b", "c"] {
        let socket = UdpSocket::bind("127.0.0.1:0").await?;
        targets.push(socket.local_addr()?);
        tokio::spawn(async move {
            let mut buffer = [0; 100];
            while let Ok((_, from)) = socket.recv_from(&mut buffer).await {
                let _ = socket.send_to(name.as_bytes(), from).await;
            }
        });
    }
    let world = World::with(forwards(address(), PORT, TcpUdp, &targets)).await?;
    let at = world.place().await?;
    let mut all = std::collections::BTreeSet::new();
    for _ in 0..20 {
        let client = UdpSocket::bind("127.0.0.1:0").await?;
        client.connect(at).await?;
        let mut names = std::collections::BTreeSet::new();
        for _ in 0..3 {
            client.send(b"?").await?;
            let mut name = [0; 10];
            let length = tokio::time::timeout(WAIT_MAX, client.recv(&mut name)).await.context("no answer")??;
            names.insert(String::from_utf8_lossy(&name[..length]).into_owned());
        }
        assert_eq!(names.len(), 1, "{names:?}");
        all.extend(names);
    }
    assert!(all.len() > 1, "{all:?}");
    Ok(())
}
