//! Responses that precede the end of an upload reach the client, and announce that the connection closes.

use std::net::SocketAddr;

use anyhow::Result;
use drydock_edge::sidecar::Protocol;
use drydock_proto::elasticloadbalancingv2::ProtocolEnum::Http;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use crate::sidecar::proxy;
use crate::world::client::Client;
use crate::world::tables::forwards;
use crate::world::{World, address};

/// More than the sockets' buffers hold.
const UPLOAD_BYTES: usize = 32 * 1_024 * 1_024;

/// A target that refuses each upload after its beginning, and resets the connection.
async fn refusing_target() -> Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            if stream.read_exact(&mut vec![0; 100_000]).await.is_ok() {
                drop(stream.write_all(b"HTTP/1.1 413 Too Large\r\ncontent-length: 2\r\n\r\nno").await);
            }
        }
    });
    Ok(address)
}

#[tokio::test]
async fn a_client_can_finish_its_upload_and_read_the_refusal() -> Result<()> {
    let target = refusing_target().await?;
    let balancer = World::with(forwards(address(), 8_080, Http, &[target])).await?;
    let empty_balancer = World::with(forwards(address(), 8_080, Http, &[])).await?;
    let body = "x".repeat(UPLOAD_BYTES);
    for (place, header, status) in [
        (balancer.place().await?, "", 413),
        (balancer.place().await?, "content-length: many\r\n", 400),
        (empty_balancer.place().await?, "", 503),
        (empty_balancer.place().await?, "expect: 100-continue\r\n", 503),
        (proxy(Protocol::Http1, &[target]).await?.0, "", 413),
        (proxy(Protocol::Http1, &[]).await?.0, "", 503),
    ] {
        let mut client = Client::new(place).await?;
        client.send(&format!("PUT / HTTP/1.1\r\nhost: a\r\n{header}content-length: {UPLOAD_BYTES}\r\n\r\n")).await?;
        client.send(&body).await?;
        let response = client.answer().await?;
        assert_eq!((response.status, response.header("connection")), (status, Some("close")));
        assert_eq!(client.rest().await?, "");
    }
    Ok(())
}
