//! Fixed ports of the host where `drydock up` runs several instances on one Docker engine: a service keeps its port through a
//! deployment and while its agents are away, and two of its tasks have the same.

use std::collections::BTreeSet;
use std::io::Read as _;
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs;
use drydock_tests::client::Api;
use drydock_tests::docker::IMAGE;
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::process::Process;
use drydock_tests::stage::{self, Stage};
use drydock_tests::{ports, wait};
use rustix::process::{Signal, kill_process};
use serde_json::json;
use tempfile::TempDir;

use crate::clean::{pids, up};
use crate::containers::engine;

/// A client gives up after that.
const PATIENCE: Duration = Duration::from_secs(5);

/// The name of the container that answers.
fn ask(port: u16) -> Result<String> {
    let mut stream = TcpStream::connect(("localhost", port))?;
    stream.set_read_timeout(Some(PATIENCE))?;
    let mut name = String::new();
    stream.read_to_string(&mut name)?;
    ensure!(!name.trim().is_empty(), "the connection was closed");
    Ok(name.trim().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn a_fixed_port_answers_before_during_and_after_a_deployment() -> Result<()> {
    let engine = engine()?;
    let _stage = Stage::take().await?;
    let folder = TempDir::with_prefix_in("ports-", stage::scratch())?;
    // The controller's peers have the port after its API's.
    let (api, port) = (ports::free_row(2)?, ports::free()?);
    let text = api.to_string();
    let arguments = ["--runtime", "docker", "--controllers", "1", "--fast", "--aws-port", "0", "--api-port", &text];
    let running = Process::start("up", up(folder.path(), &arguments), &folder.path().with_extension("log"))?;
    wait::holds("up is ready", SETTLE_MAX, async || {
        ensure!(running.output().contains("Ctrl-C"), "{}", running.output());
        Ok(())
    })
    .await?;
    let ecs = Ecs { apis: vec![Api::new(&format!("127.0.0.1:{api}"))?] };
    ecs.register(&json!({ "family": "fixed", "networkMode": "bridge", "containerDefinitions": [{
        "name": "web", "image": IMAGE, "memory": 32, "stopTimeout": 2,
        "command": ["sh", "-c", "exec busybox nc -ll -p 8080 -e busybox hostname"],
        "portMappings": [{ "containerPort": 8080, "hostPort": port }]
    }] }))
    .await?;
    ecs.create_service("web", "fixed", 1).await?;
    ecs.stable("web").await?;
    wait::holds("the port answers", SETTLE_MAX, async || ask(port).map(drop)).await?;

    let ended = AtomicBool::new(false);
    let (asked, changed) = std::thread::scope(|scope| {
        let asking = scope.spawn(|| {
            let mut names = BTreeSet::new();
            while !ended.load(Ordering::Relaxed) {
                names.insert(ask(port)?);
            }
            Ok::<_, anyhow::Error>(names)
        });
        let changing = tokio::runtime::Handle::current();
        let changed = tokio::task::block_in_place(|| {
            changing.block_on(async {
                let anew = ecs::UpdateServiceRequest { force_new_deployment: Some(true), ..Default::default() };
                ecs.update_service("web", anew).await?;
                ecs.stable("web").await
            })
        });
        ended.store(true, Ordering::Relaxed);
        (asking.join(), changed)
    });
    changed?;
    let names = asked.map_err(|_| anyhow::anyhow!("the client panicked"))?.context("during the deployment")?;
    assert_eq!(names.len(), 2, "the old task and the new one have answered");

    let two = ecs::UpdateServiceRequest { desired_count: Some(2), ..Default::default() };
    ecs.update_service("web", two).await?;
    ecs.stable("web").await?;
    wait::holds("both tasks answer", SETTLE_MAX, async || {
        let names = [ask(port)?, ask(port)?];
        ensure!(names[0] != names[1], "{names:?}");
        Ok(())
    })
    .await?;
    for task in ecs.tasks_of("web").await? {
        let binding = task.containers[0].network_bindings.first().context("a binding")?;
        assert_eq!((binding.bind_ip(), binding.host_port()), ("127.0.0.1", i32::from(port)));
    }

    for agent in pids(folder.path())?.into_iter().rev().take(3) {
        kill_process(agent, Signal::KILL)?;
    }
    ask(port).context("while the agents are away")?;
    ensure!(running.terminate(SETTLE_MAX).await?.success(), "up failed");
    assert!(TcpStream::connect(("127.0.0.1", port)).is_err(), "the port outlives its tasks");
    // Agents that are killed just before the end can't remove theirs.
    let left = engine.containers(&["com.amazonaws.ecs.task-definition-family=fixed".to_owned()])?;
    assert!(left.is_empty(), "{left:?}");
    Ok(())
}
