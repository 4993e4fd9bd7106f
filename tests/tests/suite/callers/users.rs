//! The other users of a machine, and the deployers of a closed cluster.

use std::process::Command;

use anyhow::{Context as _, Result};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::process::Run;
use serde_json::{Value, json};

use super::tasks::{ECS, REFUSED, ways_to_the_machine, with_host_volume};
use crate::trust_callers::Web;
use crate::web;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs curl, root"]
async fn another_user_of_the_machine_is_refused_on_every_port() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let member = &cluster.controllers[0];
    let config: Value = serde_json::from_slice(&std::fs::read(&member.config)?)?;
    let peer_address = config["peer"]["listen"].as_str().context("no address")?;
    let grpc = ["--http2-prior-knowledge", "-XPOST", "-H", "Content-Type: application/grpc"];
    for (address, path, options) in [
        (&*member.aws_address, "/metrics", &[][..]),
        (&member.aws_address, "/v2/", &[]),
        (&member.aws_address, "/", &["-H", "Accept: text/html"]),
        (&member.api_address, "/drydock.control.v1.Control/Status", &grpc),
        (peer_address, "/drydock.raft.v1.Peer/Identify", &grpc),
    ] {
        for (user, is_refused) in [("65534", true), ("0", false)] {
            let mut curl = Command::new("setpriv");
            curl.args(["--reuid", user, "curl", "-qsSi", "--noproxy", "*"]).args(options);
            let said = Run::of(curl.arg(format!("http://{address}{path}")))?.stdout;
            assert!(said.starts_with("HTTP/"), "{path}: {said}");
            assert_eq!(said.contains("DRYDOCK_ALLOW_USERS=65534"), is_refused, "{user} {path}: {said}");
        }
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs curl"]
async fn a_deployer_gives_no_container_its_machine() -> Result<()> {
    let mut cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.create_service("monitor", &ecs.register(&with_host_volume("monitor")).await?, 1).await?;
    ecs.stable("monitor").await?;
    let monitor = ecs.tasks_of("monitor").await?.remove(0);
    cluster.close().await?;
    let deployer = Web::of(&cluster, &cluster.user("dan", "--role deployer --may-exec")?)?;
    let operator = Web::of(&cluster, &cluster.user("olga", "--role operator")?)?;
    for (service, target, request) in ways_to_the_machine(monitor.task_arn()) {
        let said = deployer.json(service, &target, &request.to_string())?;
        assert!(said.contains(REFUSED), "{target} {request}: {said}");
        assert!(!operator.json(service, &target, &request.to_string())?.contains(REFUSED), "{target} {request}");
    }
    for (operation, request) in [
        ("RegisterTaskDefinition", web("site", "nginx")),
        ("RunTask", json!({ "taskDefinition": "site" })),
        ("UpdateService", json!({ "service": "monitor", "desiredCount": 0 })),
    ] {
        let said = deployer.json("ecs", &format!("{ECS}.{operation}"), &request.to_string())?;
        assert!(said.ends_with("200"), "{operation}: {said}");
    }
    cluster.finish().await
}
