//! Every acknowledged upload reaches its queue, although leaders are killed while clients upload.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Result, ensure};
use drydock_tests::cluster::{Cluster, Options, READY_MAX};
use drydock_tests::http::{Connection, json_request};
use drydock_tests::wait;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::buckets::{SIGNED, expect};

const CONFIGURATION: &str = "<NotificationConfiguration><QueueConfiguration><Queue>arn:aws:sqs:us-east-1:000000000000:q</Queue>\
                             <Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>";

async fn sqs(address: &str, operation: &str, request: &Value) -> Result<Value> {
    let request = json_request("sqs", "1.0", &format!("AmazonSQS.{operation}"), &request.to_string());
    let answer = Connection::dial(address).await?.call(&request).await?;
    ensure!(answer.status == 200, "{}", String::from_utf8_lossy(&answer.body));
    Ok(serde_json::from_slice(&answer.body)?)
}

/// Uploads each key once, so that no retry can make up for a lost notification.
async fn upload(address: String, client: usize, acknowledged: Arc<Mutex<BTreeSet<String>>>) {
    for number in 0..u32::MAX {
        let key = format!("{client}-{number}");
        let request = format!("PUT /shop/{key} HTTP/1.1\r\nHost: localhost\r\n{SIGNED}\r\nContent-Length: 1\r\n\r\nx");
        let answer = async { Connection::dial(&address).await?.call(request.as_bytes()).await }.await;
        if answer.is_ok_and(|answer| answer.status == 200) {
            acknowledged.lock().unwrap().insert(key);
        } else {
            wait::for_load(Duration::from_millis(50)).await;
        }
    }
}

async fn upload_while_leaders_are_killed(kills: usize) -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    sqs(&cluster.controllers[0].aws_address, "CreateQueue", &json!({ "QueueName": "q" })).await?;
    expect(&cluster.controllers[0], ("PUT /shop", &[], ""), 200, "").await?;
    expect(&cluster.controllers[0], ("PUT /shop?notification", &[], CONFIGURATION), 200, "").await?;
    let acknowledged = Arc::new(Mutex::new(BTreeSet::new()));
    let mut clients = JoinSet::new();
    for client in 0..6 {
        clients.spawn(upload(cluster.controllers[client % 3].aws_address.clone(), client, Arc::clone(&acknowledged)));
    }
    for round in 0..=kills {
        let leader = cluster.leader().await?;
        let before = acknowledged.lock().unwrap().len();
        wait::holds("uploads succeed", READY_MAX, async || {
            ensure!(acknowledged.lock().unwrap().len() > before + 20);
            Ok(())
        })
        .await?;
        if round < kills {
            cluster.controllers[leader].kill()?;
            cluster.controllers[leader].start()?;
        }
    }
    clients.shutdown().await;

    let leader = cluster.leader().await?;
    let mut missing = acknowledged.lock().unwrap().clone();
    let receive = json!({ "QueueUrl": "q", "MaxNumberOfMessages": 10, "VisibilityTimeout": 3_600 });
    while let Value::Array(messages) =
        &sqs(&cluster.controllers[leader].aws_address, "ReceiveMessage", &receive).await?["Messages"]
    {
        for message in messages {
            let body: Value = message["Body"].as_str().unwrap().parse()?;
            if let Some(key) = body["Records"][0]["s3"]["object"]["key"].as_str() {
                missing.remove(key);
            }
        }
    }
    ensure!(missing.is_empty(), "these uploads have lost their notifications: {missing:?}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn no_notification_is_lost_with_the_leader() -> Result<()> {
    upload_while_leaders_are_killed(1).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn no_notification_is_lost_with_ten_leaders() -> Result<()> {
    upload_while_leaders_are_killed(10).await
}
