//! AWS's clients send a write again whose answer they didn't get. It is carried out once, whoever leads by then.

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::attempt_iam;
use drydock_tests::cluster::{Cluster, Member, Options};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::wait;
use rustix::process::Signal;
use serde_json::json;
use tokio::runtime::Handle;

use crate::buckets::{ask, s3};

const DYNAMODB: [&str; 2] = [
    "Content-Type: application/x-amz-json-1.0",
    "Authorization: AWS4-HMAC-SHA256 Credential=any/20261126/us-east-1/dynamodb/aws4_request",
];

fn create_role(name: &str) -> String {
    let trust =
        r#"{"Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"Service":"ecs.amazonaws.com"}}]}"#;
    format!("Action=CreateRole&Version=2010-05-08&RoleName={name}&AssumeRolePolicyDocument={trust}")
}

/// The id of the role that an attempt is answered with, or else its error's code.
async fn attempt(address: &str, invocation: &str, number: u32, name: &str) -> Result<String> {
    let answered = wait::until("somebody leads", SETTLE_MAX, async || {
        let answer = attempt_iam(address, invocation, number, &create_role(name))?;
        ensure!(answer.status < 500, "{}", answer.body);
        Ok(answer.body)
    });
    let body = answered.await?.0;
    let (_, rest) = body.split_once("<RoleId>").or_else(|| body.split_once("<Code>")).context(body.clone())?;
    Ok(rest.split('<').next().unwrap_or_default().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_gets_the_answer_that_was_lost_with_the_leader() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let [first, second] = [1, 2].map(|next| cluster.controllers[(leader + next) % 3].aws_address.clone());
    let made = attempt(&first, "one", 1, "web").await?;
    ensure!(made.starts_with("AROA"), "{made}");
    cluster.controllers[leader].kill()?;
    for address in [&first, &second] {
        assert_eq!(attempt(address, "one", 2, "web").await?, made);
    }
    assert_eq!(attempt(&first, "another", 2, "web").await?, "EntityAlreadyExists");
    let other = attempt(&first, "one", 2, "worker").await?;
    ensure!(other.starts_with("AROA") && other != made, "another request with the same id: {other}");
    // Two attempts that are under way together both get the role, whichever of them creates it.
    for round in 0..20 {
        let name = format!("racer-{round}");
        let race = |address: &String| {
            let (address, name) = (address.clone(), name.clone());
            tokio::task::spawn_blocking(move || Handle::current().block_on(attempt(&address, &name, 2, &name)))
        };
        let (one, other) = (race(&first), race(&second));
        assert_eq!(one.await??, other.await??);
    }
    cluster.controllers[leader].start()?;
    cluster.ready().await?;
    cluster.finish().await
}

/// The statuses with which a client's attempt takes Terraform's two kinds of lock: an item of DynamoDB and an object of S3.
async fn lock(member: &Member, client: &str, attempt: u32) -> Result<[u16; 2]> {
    let retry = [format!("Amz-Sdk-Invocation-Id: {client}"), format!("Amz-Sdk-Request: attempt={attempt}; max=25")];
    let item = json!({ "TableName": "locks", "Item": { "LockID": { "S": "shop" }, "Who": { "S": client } },
        "ConditionExpression": "attribute_not_exists(LockID)" });
    let answered = wait::until("somebody leads", SETTLE_MAX, async || {
        let headers = [&*retry[0], &retry[1], "X-Amz-Target: DynamoDB_20120810.PutItem", DYNAMODB[0], DYNAMODB[1]];
        let item = ask(member, "POST /", &headers, item.to_string().as_bytes()).await?.status;
        let headers = [&*retry[0], &retry[1], "If-None-Match: *"];
        let object = s3(member, "PUT /shop/state.tflock", &headers, client.as_bytes()).await?.status;
        ensure!(item < 500 && object < 500, "{item} {object}");
        Ok([item, object])
    });
    Ok(answered.await?.0)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_lock_belongs_to_the_client_whose_answer_was_lost_with_a_cut_off_leader() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let other = (leader + 1) % 3;
    let table = json!({ "TableName": "locks", "KeySchema": [{ "AttributeName": "LockID", "KeyType": "HASH" }],
        "AttributeDefinitions": [{ "AttributeName": "LockID", "AttributeType": "S" }], "BillingMode": "PAY_PER_REQUEST" });
    let headers = ["X-Amz-Target: DynamoDB_20120810.CreateTable", DYNAMODB[0], DYNAMODB[1]];
    assert_eq!(ask(&cluster.controllers[leader], "POST /", &headers, table.to_string().as_bytes()).await?.status, 200);
    assert_eq!(s3(&cluster.controllers[leader], "PUT /shop", &[], b"").await?.status, 200);
    assert_eq!(lock(&cluster.controllers[leader], "ann", 1).await?, [200, 200]);

    // A stopped process is silent without closing its connections, as a machine behind a partition is.
    cluster.controllers[leader].process()?.signal(Signal::STOP)?;
    assert_eq!(lock(&cluster.controllers[other], "bob", 2).await?, [400, 412]);
    assert_eq!(lock(&cluster.controllers[other], "ann", 2).await?, [200, 200]);
    cluster.controllers[leader].process()?.signal(Signal::CONT)?;
    cluster.leader().await?;
    assert_eq!(lock(&cluster.controllers[leader], "ann", 3).await?, [200, 200]);
    cluster.finish().await
}
