//! A request that is refused before its body is read: the client can send the whole body, gets the response, and can use the
//! connection again unless the response says otherwise.

use anyhow::{Context as _, Result, ensure};
use drydock_tests::balancer::{self, Balancer};
use drydock_tests::cluster::{Cluster, Options, READY_MAX};
use drydock_tests::http::Connection;
use drydock_tests::wait;

use crate::buckets::SIGNED;

/// More than the sockets' buffers hold.
const LARGE_BYTES: usize = 16 * 1_024 * 1_024;
const NEXT_REQUEST: &[u8] = b"GET /_drydock/health HTTP/1.1\r\nHost: localhost\r\n\r\n";

/// Sends every kind of body after `head`.
async fn is_refused_cleanly(address: &str, head: &str, status: u16, next_status: u16) -> Result<()> {
    for length in [5, 100_000, LARGE_BYTES, 0] {
        let content = "x".repeat(length);
        let chunk = if length == 0 { String::new() } else { format!("{length:x}\r\n{content}\r\n") };
        let framings = [
            (format!("Content-Length: {length}"), content),
            ("Transfer-Encoding: chunked".to_owned(), chunk + "0\r\n\r\n"),
        ];
        for (framing, body) in framings {
            // A client may send its body without waiting for 100 Continue.
            for (expect, body) in [("Expect: 100-continue\r\n", ""), ("Expect: 100-continue\r\n", &*body), ("", &*body)]
            {
                let head = format!("{head}\r\nHost: localhost\r\n{framing}\r\n{expect}\r\n");
                let exchange = async {
                    let mut connection = Connection::dial(address).await?;
                    connection.send(format!("{head}{body}").as_bytes()).await?;
                    let response = connection.call(b"").await?;
                    ensure!(response.status == status, "{}", response.head);
                    if response.header("connection") == Some("close") {
                        ensure!(!expect.is_empty() || length > 5, "a small body costs the connection");
                    } else {
                        ensure!(connection.call(NEXT_REQUEST).await?.status == next_status, "the next request fails");
                    }
                    Ok(())
                };
                tokio::time::timeout(READY_MAX, exchange).await.context(head.clone())?.context(head.clone())?;
            }
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_refusal_damages_a_connection_to_the_aws_port() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    for (head, status) in [
        (&*format!("PUT /missing/key HTTP/1.1\r\n{SIGNED}"), 404),
        (&format!("POST / HTTP/1.1\r\n{}", SIGNED.replace("/s3/", "/glacier/")), 400),
        ("PATCH /v2/missing/blobs/uploads/1 HTTP/1.1", 404),
        ("POST /metrics HTTP/1.1", 405),
        ("PUT /_drydock/nothing HTTP/1.1", 400),
        ("POST / HTTP/1.1\r\nSec-Fetch-Site: cross-site", 403),
    ] {
        is_refused_cleanly(&cluster.controllers[0].aws_address, head, status, 200).await?;
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn no_refusal_damages_a_connection_to_a_load_balancer() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let targets = drydock_proto::elasticloadbalancingv2::TargetTypeEnum::Instance;
    let balancer = Balancer::make_for(&cluster.apis()?, 1, targets).await?;
    let edge = balancer::start_edge(&cluster)?;
    wait::until("the listener is open", READY_MAX, async || Connection::dial(&balancer.address).await).await?;
    is_refused_cleanly(&balancer.address, "PUT / HTTP/1.1", 503, 503).await?;
    edge.terminate(READY_MAX).await?;
    cluster.finish().await
}
