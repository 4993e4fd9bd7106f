//! Many clients at once, some of them slow.

use anyhow::Result;
use drydock_proto::elasticloadbalancingv2::ProtocolEnum::Http;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use crate::world::client::{Client, get};
use crate::world::server::{Reply, Target, ok};
use crate::world::tables::{forwards, set};
use crate::world::{WAIT_MAX, World, address};

const PORT: u16 = 8_080;
/// With both ends of each and the target's, as many as files can be open in a process.
const CLIENTS: usize = 300;

#[tokio::test]
async fn a_crowd_is_served_over_few_connections() -> Result<()> {
    let target = Target::start(|request, _| ok(request.split(' ').nth(1).expect("a path"))).await?;
    let world = World::with(forwards(address(), PORT, Http, &[target.at])).await?;
    let at = world.place().await?;
    let mut clients = Vec::new();
    for _ in 0..CLIENTS {
        clients.push(Client::new(at).await?);
    }
    for (number, client) in clients.iter_mut().enumerate() {
        assert_eq!(client.get(&format!("/{number}"), &[]).await?.body, format!("/{number}"));
    }
    assert_eq!(target.connections(), 1, "they came one after the other");
    Ok(())
}

#[tokio::test]
async fn a_client_that_does_not_read_holds_its_target_back() -> Result<()> {
    const BODY_BYTES: usize = 64 * 1_024 * 1_024;
    let target = Target::start(|request, _| match request.starts_with("GET /large") {
        true => {
            let mut answer = format!("HTTP/1.1 200 OK\r\ncontent-length: {BODY_BYTES}\r\n\r\n").into_bytes();
            answer.resize(answer.len() + BODY_BYTES, b'x');
            Reply::Keep(answer)
        }
        false => ok("small"),
    })
    .await?;
    let world = World::with(forwards(address(), PORT, Http, &[target.at])).await?;
    let at = world.place().await?;
    let mut slow = Client::new(at).await?;
    slow.send("GET /large HTTP/1.1\r\nhost: a\r\n\r\n").await?;
    slow.stream.readable().await?;
    assert_eq!(get(at, "/small").await?.body, "small", "others needn't wait");
    assert_eq!(slow.answer().await?.body.len(), BODY_BYTES);
    Ok(())
}

#[tokio::test]
async fn a_body_without_end_is_taken_no_faster_than_its_target_reads() -> Result<()> {
    const CHUNK_BYTES: usize = 64 * 1_024;
    /// Far more than the system's buffers of both connections hold.
    const TAKEN_MAX: usize = 64 * 1_024 * 1_024;
    let deaf = TcpListener::bind("127.0.0.1:0").await?;
    let mut table = forwards(address(), PORT, Http, &[deaf.local_addr()?]);
    set(&mut table, "idle_timeout.timeout_seconds", "1");
    let world = World::with(table).await?;
    let mut client = Client::new(world.place().await?).await?;
    client.send("POST / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n").await?;
    let chunk = format!("{CHUNK_BYTES:x}\r\n{}\r\n", "x".repeat(CHUNK_BYTES));
    let (mut from, mut to) = client.stream.split();
    let mut taken = 0;
    let sends = async {
        while taken < TAKEN_MAX && to.write_all(chunk.as_bytes()).await.is_ok() {
            taken += CHUNK_BYTES;
        }
    };
    // It ends with an answer, or with the connection.
    let ends = async {
        tokio::select! {
            biased;
            _ = from.read_u8() => {}
            () = sends => {}
        }
    };
    tokio::time::timeout(WAIT_MAX, ends).await?;
    assert!(taken < TAKEN_MAX, "the edge takes what nobody reads");
    let (mut forwarded, _) = tokio::time::timeout(WAIT_MAX, deaf.accept()).await??;
    assert_eq!(forwarded.read_u8().await?, b'P', "the request was on its way");
    Ok(())
}
