//! Members that are slow instead of dead: a disk that hangs, a starved leader, and a follower that is cut off.

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use drydock_tests::aws_port::{self, call_in};
use drydock_tests::cluster::{Cluster, Member, Options, READY_MAX};
use drydock_tests::process::Run;
use drydock_tests::{wait, workspace};
use rustix::process::Signal;
use serde_json::{Value, json};

/// The member's disk hangs while this file exists.
fn switch(member: &Member) -> PathBuf {
    member.config.with_extension("hung")
}

async fn with_switchable_disks(controllers: usize, instances: usize) -> Result<Cluster> {
    let mut cluster = Cluster::prepare(Options { controllers, instances, ..Options::default() }).await?;
    let library = cluster.folder().join("hung_disk.so");
    let source = workspace::root().join("tests/tests/suite/hung_disk.c");
    Run::of(Command::new("cc").args(["-Wall", "-Werror", "-shared", "-fPIC", "-o"]).args([&library, &source]))?.ok()?;
    for member in cluster.controllers.iter_mut().chain(&mut cluster.agents) {
        let script = member.config.with_extension("sh");
        let settings = format!("LD_PRELOAD='{}' HUNG_DISK='{}'", library.display(), switch(member).display());
        std::fs::write(&script, format!("#!/bin/sh\n{settings} exec '{}' \"$@\"\n", member.program.display()))?;
        std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755))?;
        member.program = script;
        // A child that another thread has just forked may still hold the script open.
        wait::holds("it starts", READY_MAX, async || member.start()).await?;
    }
    wait::until("the cluster is healthy", READY_MAX, async || cluster.run("status")).await?;
    Ok(cluster)
}

/// Waits until `status`, asked at each controller, blames the member and lists one leader.
async fn is_blamed(cluster: &Cluster, member: &Member) -> Result<()> {
    for endpoint in cluster.addresses() {
        wait::holds("status names the member", READY_MAX, async || {
            let ran = cluster.command(&["--endpoint", &endpoint, "status", "--output", "json"])?;
            ensure!(
                ran.code == 1 && ran.stderr.contains(&format!("{} makes no progress", member.name)),
                "{} {}",
                ran.code,
                ran.stderr
            );
            let controllers = ran.stdout.parse::<Value>()?["controlPlane"]["controllers"].to_string();
            ensure!(controllers.matches("LEADER").count() == 1, "{controllers}");
            Ok(())
        })
        .await?;
    }
    assert_eq!(aws_port::get(&member.aws_address, "/_drydock/health")?.status, 503);
    std::fs::remove_file(switch(member))?;
    wait::until("the cluster is healthy again", READY_MAX, async || cluster.run("status")).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn status_fails_while_the_disk_of_an_idle_follower_hangs() -> Result<()> {
    let mut cluster = with_switchable_disks(3, 0).await?;
    let follower = (cluster.leader().await? + 1) % 3;
    std::fs::write(switch(&cluster.controllers[follower]), "")?;
    is_blamed(&cluster, &cluster.controllers[follower]).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn status_fails_while_a_leader_hangs_in_a_write() -> Result<()> {
    for controllers in [1, 3] {
        let mut cluster = with_switchable_disks(controllers, 0).await?;
        let leader = cluster.leader().await?;
        std::fs::write(switch(&cluster.controllers[leader]), "")?;
        let address = cluster.controllers[leader].aws_address.clone();
        let write = std::thread::spawn(move || drop(aws_port::call(&address, "CreateCluster", &json!({}))));
        is_blamed(&cluster, &cluster.controllers[leader]).await?;
        write.join().unwrap();
        cluster.finish().await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn status_fails_while_the_disk_of_an_agent_hangs() -> Result<()> {
    let mut cluster = with_switchable_disks(1, 1).await?;
    cluster.run("cluster create default")?;
    cluster.ready().await?;
    std::fs::write(switch(&cluster.agents[0]), "")?;
    // The agent's journal hangs too.
    let definition = crate::web("web", "nginx:1");
    aws_port::done(&cluster.controllers[0].aws_address, "RegisterTaskDefinition", &definition)?;
    aws_port::done(&cluster.controllers[0].aws_address, "RunTask", &json!({ "taskDefinition": "web" }))?;
    let blame = format!("({}) gets no new tasks, because its disk takes nothing", cluster.agents[0].name);
    for is_hung in [true, false] {
        wait::holds("status shows the disk's state", 2 * READY_MAX, async || {
            let ran = cluster.command(&["status"])?;
            ensure!(ran.stdout.contains("disk-error") == is_hung && ran.stderr.contains(&blame) == is_hung, "{ran:?}");
            ensure!(ran.code == i32::from(is_hung), "{ran:?}");
            Ok(())
        })
        .await?;
        if is_hung {
            std::fs::remove_file(switch(&cluster.agents[0]))?;
        }
    }
    cluster.finish().await
}

/// The pause must stay below a standstill, so the test needs the machine to itself.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_starved_leader_keeps_its_term_and_its_forwarded_writes() -> Result<()> {
    let mut cluster = Cluster::prepare(Options { instances: 0, alone: true, ..Options::default() }).await?;
    cluster.controllers.iter().try_for_each(|member| member.configure(&json!({ "one_machine": true })))?;
    cluster.begin().await?;
    let leader = cluster.leader().await?;
    let term = cluster.apis()?[leader].status().await?.term;
    for round in 0..3 {
        let follower = cluster.controllers[(leader + 1) % 3].aws_address.clone();
        cluster.controllers[leader].process()?.signal(Signal::STOP)?;
        let request = json!({ "clusterName": format!("round-{round}") });
        let write = std::thread::spawn(move || aws_port::done(&follower, "CreateCluster", &request));
        wait::for_load(Duration::from_millis(1_300)).await;
        cluster.controllers[leader].process()?.signal(Signal::CONT)?;
        write.join().unwrap()?;
    }
    assert_eq!(cluster.apis()?[leader].status().await?.term, term);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn large_writes_through_the_followers_lose_no_leader() -> Result<()> {
    let mut cluster = Cluster::prepare(Options { instances: 0, alone: true, ..Options::default() }).await?;
    cluster.controllers.iter().try_for_each(|member| member.configure(&json!({ "one_machine": true })))?;
    cluster.begin().await?;
    cluster.call_table("kinesis:CreateStream", json!({ "StreamName": "busy", "ShardCount": 32 })).await?;
    let leader = cluster.leader().await?;
    let records: Value =
        (0..10).map(|key| json!({ "PartitionKey": key.to_string(), "Data": "AAAA".repeat(330_000) })).collect();
    let request = &json!({ "StreamName": "busy", "Records": records });
    std::thread::scope(|scope| {
        for follower in [1, 2].map(|step| &cluster.controllers[(leader + step) % 3].aws_address) {
            scope.spawn(move || {
                for _ in 0..3 {
                    let answer =
                        call_in(follower, "us-east-1/kinesis", "Kinesis_20131202.PutRecords", request).unwrap();
                    assert!(answer.status == 200 || answer.body.contains("ThrottlingException"), "{answer:?}");
                }
            });
        }
    });
    assert_eq!(cluster.leader().await?, leader);
    cluster.finish().await
}

/// The signing scope, target and body of reads that name something missing.
fn reads_of_missing_things() -> [(&'static str, &'static str, Value); 5] {
    [
        ("us-east-1/kms", "TrentService.Encrypt", json!({ "KeyId": "alias/new", "Plaintext": "AAAA" })),
        ("us-east-1/sqs", "AmazonSQS.GetQueueUrl", json!({ "QueueName": "new" })),
        ("us-east-1/ssm", "AmazonSSM.GetParameter", json!({ "Name": "new" })),
        ("us-east-1/dynamodb", "DynamoDB_20120810.Scan", json!({ "TableName": "new" })),
        ("us-east-1/logs", "Logs_20140328.FilterLogEvents", json!({ "logGroupName": "new" })),
    ]
}

/// Kills all controllers but one, and returns that one's address.
fn cut_off(cluster: &mut Cluster, survivor: usize) -> Result<String> {
    let address = cluster.controllers[survivor].aws_address.clone();
    aws_port::done(&address, "CreateCluster", &json!({ "clusterName": "known" }))?;
    for step in [1, 2] {
        cluster.controllers[(survivor + step) % 3].kill()?;
    }
    Ok(address)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_follower_that_is_cut_off_does_not_deny_that_something_exists() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let follower = (cluster.leader().await? + 1) % 3;
    let address = cut_off(&mut cluster, follower)?;
    for (scope, target, request) in reads_of_missing_things() {
        let answer = call_in(&address, scope, target, &request)?;
        assert_eq!(answer.status, 503, "{target}: {}", answer.body);
    }
    aws_port::done(&address, "ListServices", &json!({ "cluster": "known" }))?;
    cluster.finish().await
}

/// The leader steps down during the first read, so each read gets a new cluster.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_leader_that_is_cut_off_does_not_deny_that_something_exists() -> Result<()> {
    for (scope, target, request) in reads_of_missing_things() {
        let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
        let leader = cluster.leader().await?;
        let address = cut_off(&mut cluster, leader)?;
        let answer = call_in(&address, scope, target, &request)?;
        assert_eq!(answer.status, 503, "{target}: {}", answer.body);
        cluster.finish().await?;
    }
    Ok(())
}
