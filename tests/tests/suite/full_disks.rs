//! An agent whose disk is full: what runs there goes on, new tasks go elsewhere, and come back once there is room. Its data folder is a
//! small file system of its own. The same for a controller.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::wait;

use crate::buckets::expect;
use crate::{identities, says, web};

/// Of the agent's file system.
const MIB: usize = 32;

/// A file system in memory with its size in MiB, until it is dropped.
pub(crate) struct Mounted(PathBuf, usize);

impl Mounted {
    pub(crate) fn at(folder: &Path, mib: usize) -> Result<Self> {
        std::fs::create_dir_all(folder)?;
        let size = format!("size={mib}m");
        let ran = Command::new("mount").args(["-t", "tmpfs", "-o", &size, "drydock-tests"]).arg(folder).output();
        anyhow::ensure!(ran?.status.success(), "a small file system needs the right to mount one");
        Ok(Self(folder.to_owned(), mib))
    }

    /// Takes all room that is left.
    pub(crate) fn fill(&self) -> Result<PathBuf> {
        let path = self.0.join("filled");
        let mut file = std::fs::File::create(&path)?;
        let piece = [1_u8; 4_096];
        let error = (0..=self.1 * 256).find_map(|_| file.write_all(&piece).err()).context("it never ends")?;
        ensure!(error.kind() == std::io::ErrorKind::StorageFull, "{error}");
        Ok(path)
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        // Its process may not have ended yet.
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).output();
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root"]
async fn no_new_tasks_come_to_a_full_disk_and_those_there_go_on() -> Result<()> {
    let mut cluster = Cluster::prepare(Options { controllers: 1, instances: 2, ..Options::default() }).await?;
    let disk = Mounted::at(&cluster.agents[0].data_dir, MIB)?;
    cluster.begin().await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&web("web", "nginx:1")).await?;
    ecs.create_service("web", "web:1", 4).await?;
    ecs.stable("web").await?;
    let before = ecs.tasks_of("web").await?;
    let places = |tasks: &[drydock_proto::ecs::Task]| -> std::collections::BTreeSet<String> {
        tasks.iter().map(|task| task.container_instance_arn().to_owned()).collect()
    };
    assert_eq!(places(&before).len(), 2, "both have some");

    let filled = disk.fill()?;
    says(&cluster, &["container-instance", "list"], &["disk-full"]).await?;
    assert!(cluster.agents[0].said().contains("the disk is full: no new tasks come here"));
    let new = ecs.run("web:1", 4).await?;
    assert_eq!(places(&new).len(), 1, "one went to the full disk: {new:?}");
    for task in &new {
        ecs.reaches(task.task_arn(), "RUNNING").await?;
    }
    let after = ecs.tasks_of("web").await?;
    assert_eq!(identities(&after), identities(&before), "what ran there was touched");
    // Their end is told, though the journal can't have it yet.
    let there =
        before.iter().find(|task| !places(&new).contains(task.container_instance_arn())).context("a task there")?;
    ecs.stop(there.task_arn(), "enough").await?;
    ecs.reaches(there.task_arn(), "STOPPED").await?;

    std::fs::remove_file(filled)?;
    wait::holds("the disk has room again", SETTLE_MAX, async || {
        let list = cluster.command(&["container-instance", "list"])?.ok()?;
        ensure!(!list.contains("disk-full") && !list.contains("disconnected"), "{list}");
        Ok(())
    })
    .await?;
    let again = places(&ecs.run("web:1", 4).await?);
    assert!(again.contains(there.container_instance_arn()), "new tasks don't come again: {again:?}");
    ensure!(cluster.agents[0].process()?.is_running(), "{}", cluster.agents[0].said());
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs root"]
async fn a_controller_with_a_full_disk_stops_leading_and_lets_clients_retry_their_uploads() -> Result<()> {
    let mut cluster = Cluster::prepare(Options { instances: 0, ..Options::default() }).await?;
    let disk = Mounted::at(&cluster.controllers[0].data_dir, 150)?;
    cluster.begin().await?;
    let name = cluster.controllers[0].name.clone();
    wait::until("it leads", SETTLE_MAX, async || cluster.run(&format!("controller transfer {name}"))).await?;
    std::fs::write(disk.0.join("filled"), vec![1; 100 * 1_024 * 1_024])?;
    wait::holds("another controller leads", SETTLE_MAX, async || {
        ensure!(cluster.leader().await? != 0);
        Ok(())
    })
    .await?;
    says(&cluster, &["controller", "transfer", &name], &["has a full disk"]).await?;
    expect(&cluster.controllers[0], ("PUT /shop", &[], ""), 200, "").await?;
    let refusal = expect(&cluster.controllers[0], ("PUT /shop/a", &[], "a"), 503, "InsufficientStorage").await?;
    assert!(refusal.contains("connection: close"), "{refusal}");
    expect(&cluster.controllers[1], ("PUT /shop/a", &[], "a"), 200, "").await?;
    cluster.finish().await
}
