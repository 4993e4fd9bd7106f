//! A leader that stood still: what its clients gave up long ago mustn't undo what others have acknowledged since.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use drydock_proto::control::{Names, PutNamesRequest};
use drydock_proto::ecs;
use drydock_tests::cluster::{Cluster, Options, READY_MAX};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::{aws_port, http, wait};
use rustix::process::Signal;
use serde_json::json;

use crate::web;

/// Longer than a controller may stand still without noticing. For as long again it mistrusts old connections.
const STILL: Duration = Duration::from_secs(6);

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_stood_still_undoes_no_newer_write() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&web("web", "nginx:1")).await?;
    ecs.create_service("web", "web:1", 1).await?;
    let leader = cluster.leader().await?;
    let frozen = cluster.controllers[leader].aws_address.clone();
    let mut open = http::Connection::dial(&frozen).await?;
    let mut open_for_ec2 = http::Connection::dial(&frozen).await?;
    // All but the last byte of a request is there before it stands still, and of another one meanwhile.
    let slow = http::aws_request("UpdateService", &json!({ "service": "web", "desiredCount": 9 }).to_string());
    let (begin, end) = slow.split_at(slow.len() - 1);
    let mut begun = [TcpStream::connect(&frozen)?, TcpStream::connect(&frozen)?];
    begun[0].write_all(begin)?;
    aws_port::done(&frozen, "ListClusters", &json!({}))?;
    let process = cluster.controllers[leader].process()?;
    process.signal(Signal::STOP)?;
    begun[1].write_all(begin)?;
    let since = Instant::now();

    // The system takes the connection and the request; the client leaves without an answer.
    aws_port::ask_and_leave(&frozen, "UpdateService", &json!({ "service": "web", "desiredCount": 6 }))?;
    // Nor is one carried out whose client still waits, by gRPC: that client is to ask again.
    let mut waiting = ecs.apis[leader].ecs.clone();
    let late = ecs::UpdateServiceRequest {
        service: Some("web".to_owned()),
        desired_count: Some(7),
        ..ecs::UpdateServiceRequest::default()
    };
    let late = tokio::spawn(async move { waiting.update_service(late).await });
    let mut waiting = ecs.apis[leader].control.clone();
    let names = PutNamesRequest { names: Some(Names::default()) };
    let late_names = tokio::spawn(async move { waiting.put_names(names).await });
    let others: Vec<_> =
        ecs.apis.iter().filter(|api| api.address != cluster.controllers[leader].api_address).cloned().collect();
    let others = Ecs { apis: others };
    let newer = ecs::UpdateServiceRequest { desired_count: Some(12), ..Default::default() };
    others.update_service("web", newer).await?;
    wait::holds("it stands still", READY_MAX, async || {
        ensure!(since.elapsed() >= STILL, "{:?}", since.elapsed());
        Ok(())
    })
    .await?;

    let process = cluster.controllers[leader].process()?;
    process.signal(Signal::CONT)?;
    for answer in [late.await?.map(drop), late_names.await?.map(drop)] {
        let refused = answer.expect_err("it waited while something newer was written");
        assert_eq!(refused.code(), tonic::Code::Unavailable, "{refused}");
    }
    wait::holds("it says so", READY_MAX, async || {
        ensure!(cluster.controllers[leader].said().contains("this process stood still"), "it doesn't");
        Ok(())
    })
    .await?;
    cluster.leader().await?;
    // Where its machine was paused, the client's system sends a request again when new connections are served already.
    wait::holds("it takes writes", READY_MAX, async || aws_port::done(&frozen, "CreateCluster", &json!({})).map(drop))
        .await?;
    let resent = json!({ "service": "web", "desiredCount": 8 }).to_string();
    let answer = open.call(&http::aws_request("UpdateService", &resent)).await?;
    assert_eq!((answer.status, answer.header("connection")), (503, Some("close")));
    let signed = "Authorization: AWS4-HMAC-SHA256 Credential=any/20261126/us-east-1/ec2/aws4_request";
    let form = format!("POST / HTTP/1.1\r\nHost: {frozen}\r\n{signed}\r\nContent-Length: 16\r\n\r\nAction=CreateVpc");
    let refusal = String::from_utf8(open_for_ec2.call(form.as_bytes()).await?.body)?;
    assert!(refusal.contains("<Code>") && refusal.contains("stood still"), "EC2's clients read only XML: {refusal}");
    for mut connection in begun {
        let mut status = [0; 12];
        connection.write_all(end)?;
        connection.read_exact(&mut status)?;
        assert_eq!(String::from_utf8_lossy(&status), "HTTP/1.1 503");
    }
    // Written through the one that woke: whatever it had read before is done by then.
    ecs.update_service("web", ecs::UpdateServiceRequest::default()).await?;
    assert_eq!(ecs.service("web").await?.desired_count(), 12);
    cluster.finish().await
}
