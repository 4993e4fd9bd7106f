//! Networks of tasks, where a Docker engine is reachable and its containers' networks may be entered: the tasks of a service have
//! addresses of their subnets, and who reaches their ports is what `drydock names put` says, while they run and while their
//! agent is away.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::{Engine, IMAGE};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::wait;
use serde_json::json;

/// What isn't let in isn't answered at all.
const SILENCE: Duration = Duration::from_millis(700);

fn answers(address: &str, port: u16) -> Result<bool> {
    Ok(TcpStream::connect_timeout(&SocketAddr::new(address.parse()?, port), SILENCE).is_ok())
}

async fn answers_soon(address: &str, port: u16, expected: bool) -> Result<()> {
    wait::holds("a port answers, or doesn't any more", SETTLE_MAX, async || {
        ensure!(answers(address, port)? == expected, "{address}:{port} answers: {}", !expected);
        Ok(())
    })
    .await
    .map(drop)
}

fn address(task: &ecs::Task) -> Result<String> {
    let details = task.attachments.first().map(|attachment| attachment.details.as_slice()).unwrap_or_default();
    let detail = details.iter().find(|detail| detail.name() == "privateIPv4Address").context("an address")?;
    let shown = task.containers.first().and_then(|container| container.network_interfaces.first());
    ensure!(shown.map(ecs::NetworkInterface::private_ipv4_address) == Some(detail.value()), "{task:?}");
    Ok(detail.value().to_owned())
}

/// Stopped containers are kept for their logs.
fn clean_up(engine: &Engine, task: &ecs::Task) -> Result<()> {
    for container in engine.containers(&[format!("com.amazonaws.ecs.task-arn={}", task.task_arn())])? {
        engine.remove(container["Id"].as_str().unwrap_or_default())?;
    }
    Ok(())
}

fn run(definition: &str, group: &str) -> ecs::RunTaskRequest {
    let vpc = ecs::AwsVpcConfiguration {
        subnets: vec!["subnet-b".into()],
        security_groups: vec![group.into()],
        ..Default::default()
    };
    ecs::RunTaskRequest {
        cluster: Some(drydock_tests::cluster::CLUSTER.into()),
        task_definition: Some(definition.into()),
        network_configuration: Some(ecs::NetworkConfiguration { awsvpc_configuration: Some(vpc) }),
        ..Default::default()
    }
}

// rule: 2.5/security-groups, 2.5/own-address
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker, root"]
async fn tasks_have_addresses_and_are_reached_as_their_security_groups_say() -> Result<()> {
    let engine = Engine::reach()?;
    engine.need_image()?;
    let options = Options { controllers: 1, instances: 2, runtime: "docker", ..Options::default() };
    let mut cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    // Others may test on the same engine.
    let vpc = format!("10.{}", 20 + std::process::id() % 60);
    let file = cluster.folder().join("names.yaml");
    let path = file.to_str().context("a path")?.to_owned();
    let put = |cluster: &Cluster, rules: &str| -> Result<()> {
        let subnets = format!(
            "subnets:\n- {{ id: subnet-a, availabilityZone: us-east-1a, cidr: {vpc}.0.0/28 }}\n\
             - {{ id: subnet-b, availabilityZone: us-east-1a, cidr: {vpc}.16.0/20 }}\n"
        );
        std::fs::write(&file, format!("{subnets}securityGroupRules: [{rules}]\n"))?;
        let ran = cluster.command(&["names", "put", "--file", &path])?;
        ensure!(ran.code == 0, "{}", ran.stderr);
        Ok(())
    };
    put(&cluster, "{ groupId: sg-db, ipProtocol: tcp, fromPort: 80, toPort: 80, referencedGroupId: sg-app }")?;
    let definition = |family: &str, script: &str| {
        json!({ "family": family, "networkMode": "awsvpc", "containerDefinitions": [{
            "name": "main", "image": IMAGE, "command": ["sh", "-c", script], "memory": 32, "stopTimeout": 2 }] })
    };
    ecs.register(&definition("db", "busybox nc -ll -p 80 -e true & exec sleep 1000000")).await?;
    let mut db = run("db", "sg-db");
    db.network_configuration.as_mut().and_then(|all| all.awsvpc_configuration.as_mut()).context("a VPC")?.subnets =
        vec!["subnet-a".into()];
    db.count = Some(2);
    let servers = ecs.run_as(db).await?;
    let mut addresses = Vec::new();
    for task in &servers {
        let task = ecs.reaches(task.task_arn(), "RUNNING").await?;
        addresses.push(address(&task)?);
    }
    ensure!(addresses[0] != addresses[1] && addresses.iter().all(|one| one.starts_with(&format!("{vpc}.0."))));

    let ask = format!(
        "for i in 1 2 3 4 5; do busybox nc -w 1 {} 80 < /dev/null && exit 0; sleep 0.1; done; exit 1",
        addresses[0]
    );
    ecs.register(&definition("ask", &ask)).await?;
    let asks = async |group: &str| -> Result<Option<i32>> {
        let task = ecs.run_as(run("ask", group)).await?.remove(0);
        let code = ecs.reaches(task.task_arn(), "STOPPED").await?.containers[0].exit_code;
        clean_up(&engine, &task)?;
        Ok(code)
    };
    assert_eq!((asks("sg-app").await?, asks("sg-web").await?), (Some(0), Some(1)));
    assert!(!answers(&addresses[0], 80)?, "the machine is in no group");

    put(&cluster, "{ groupId: sg-db, cidrIpv4: 0.0.0.0/0 }")?;
    for address in &addresses {
        answers_soon(address, 80, true).await?;
    }
    // What changes while an agent is away is there once it is back.
    for agent in &mut cluster.agents {
        agent.kill()?;
    }
    put(&cluster, "{ groupId: sg-db, cidrIpv4: 192.0.2.0/24 }")?;
    assert!(answers(&addresses[0], 80)?, "nobody is there to change it");
    cluster.start_all()?;
    for address in &addresses {
        answers_soon(address, 80, false).await?;
    }
    for task in &servers {
        ecs.stop(task.task_arn(), "").await?;
        ecs.reaches(task.task_arn(), "STOPPED").await?;
        clean_up(&engine, task)?;
    }
    cluster.finish().await
}
