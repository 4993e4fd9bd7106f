//! The clusters, backups and commands of release 0.5.0, which encrypted none of them and needed no key.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use drydock_tests::cluster::{Cluster, Member, Options, READY_MAX};
use drydock_tests::process::Run;
use drydock_tests::{releases, wait};
use serde_json::json;

use super::marks;
use super::storage::{common_key, restore, without_key};

const RELEASE: &str = "57737d3c";

async fn restart(cluster: &mut Cluster, at: usize, program: &Path) -> Result<()> {
    cluster.controllers[at].stop().await?;
    cluster.controllers[at].program = program.to_owned();
    cluster.controllers[at].start()?;
    cluster.leader().await.map(drop)
}

async fn healthy(cluster: &Cluster) -> Result<()> {
    wait::holds("all is well", READY_MAX, async || cluster.command(&["status"])?.ok().map(drop)).await.map(drop)
}

fn back_up(program: &Path, member: &Member, file: &Path) -> Result<Run> {
    Run::of(
        Command::new(program).env_clear().args(["--endpoint", &member.api_address, "controller", "backup"]).arg(file),
    )
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs releases"]
async fn a_cluster_without_a_key_gets_one_when_all_are_upgraded_and_encrypts_when_none_can_return() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (old, new) = (releases::named(RELEASE)?.unpack(folder.path())?, drydock_tests::binary());
    let mut cluster = without_key(Options { program: old.clone(), ..Options::default() }).await?;
    for at in 0..3 {
        assert!(cluster.controllers.iter().all(|member| !member.data_dir.join("secrets.key").exists()));
        restart(&mut cluster, at, &new).await?;
        let name = cluster.controllers[at].name.clone();
        wait::holds("it leads", READY_MAX, async || {
            cluster.command(&["controller", "transfer", &name])?.ok().map(drop)
        })
        .await?;
        healthy(&cluster).await?;
    }
    let key = common_key(&cluster).await?;
    restart(&mut cluster, 0, &old).await?;
    healthy(&cluster).await?;
    restart(&mut cluster, 0, &new).await?;
    wait::holds("the upgrade ends", READY_MAX, async || {
        cluster.command(&["controller", "finish-upgrade"])?.ok().map(drop)
    })
    .await?;
    wait::holds("all encrypt", READY_MAX, async || {
        ensure!(cluster.controllers.iter().all(|member| member.data_dir.join("encryption.json").exists()));
        Ok(())
    })
    .await?;
    marks::store(&cluster.controllers[1].aws_address).await?;
    let stored = marks::read(&cluster, 1)?;
    // Its folder now has both forms.
    restart(&mut cluster, 1, &new).await?;
    assert!(marks::read(&cluster, 1)? == stored && common_key(&cluster).await? == key);
    assert_eq!(marks::revealing_besides_bodies(cluster.folder())?, Vec::<PathBuf>::new());
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs releases"]
async fn no_key_is_made_for_secrets_whose_key_is_lost() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let program = releases::named(RELEASE)?.unpack(folder.path())?;
    let mut cluster = Cluster::start(Options { controllers: 1, instances: 0, program, ..Options::default() }).await?;
    marks::store(&cluster.controllers[0].aws_address).await?;
    let stored = marks::read(&cluster, 0)?;
    cluster.controllers[0].configure(&json!({ "secrets_key": null }))?;
    restart(&mut cluster, 0, &drydock_tests::binary()).await?;
    let (member, file) = (&cluster.controllers[0], cluster.controllers[0].data_dir.join("secrets.key"));
    wait::holds("it names the key", READY_MAX, async || {
        ensure!(member.said().contains("the cluster's secrets need the key"));
        Ok(())
    })
    .await?;
    assert!(!file.exists());
    std::fs::copy(cluster.folder().join("secrets.key"), file)?;
    assert!(wait::until("it has its key", READY_MAX, async || marks::read(&cluster, 0)).await?.0 == stored);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs releases"]
async fn an_old_backup_restores_all_its_data_and_the_old_command_makes_an_encrypted_one() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (old, new) = (releases::named(RELEASE)?.unpack(folder.path())?, drydock_tests::binary());
    let mut cluster =
        Cluster::start(Options { controllers: 1, instances: 0, program: old.clone(), ..Options::default() }).await?;
    marks::store(&cluster.controllers[0].aws_address).await?;
    let (stored, backup) = (marks::read(&cluster, 0)?, folder.path().join("backup"));
    // Each release's command with the other's controller.
    for (command, is_encrypted) in [(&new, false), (&old, true)] {
        back_up(command, &cluster.controllers[0], &backup)?.ok()?;
        assert_eq!(marks::revealing(&backup)?.is_empty(), is_encrypted);
        cluster.controllers[0].stop().await?;
        std::fs::remove_dir_all(&cluster.controllers[0].data_dir)?;
        restore(&cluster, &backup, None)?.ok()?;
        cluster.controllers[0].program.clone_from(&new);
        cluster.controllers[0].start()?;
        cluster.leader().await?;
        assert!(marks::read(&cluster, 0)? == stored);
    }
    cluster.finish().await
}
