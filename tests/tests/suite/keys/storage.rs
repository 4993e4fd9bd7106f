//! Controllers that are given no key agree on one, and encrypt their folders and their backups with it.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use drydock_tests::cluster::{Cluster, Options, READY_MAX};
use drydock_tests::process::Run;
use drydock_tests::wait;
use serde_json::json;

use super::{ANOTHER, marks};

/// A running cluster whose controllers' settings name no key.
pub(super) async fn without_key(options: Options) -> Result<Cluster> {
    let mut cluster = Cluster::prepare(Options { instances: 0, ..options }).await?;
    cluster.controllers.iter().try_for_each(|member| member.configure(&json!({ "secrets_key": null })))?;
    cluster.begin().await?;
    Ok(cluster)
}

/// Waits until all controllers have the same key file, and returns its contents.
pub(super) async fn common_key(cluster: &Cluster) -> Result<String> {
    let common = wait::until("all have the same key", READY_MAX, async || {
        let files =
            cluster.controllers.iter().map(|member| std::fs::read_to_string(member.data_dir.join("secrets.key")));
        let mut keys = files.collect::<Result<Vec<_>, _>>()?;
        keys.dedup();
        ensure!(keys.len() == 1, "there are {} different files", keys.len());
        Ok(keys.concat())
    });
    Ok(common.await?.0)
}

pub(super) fn restore(cluster: &Cluster, backup: &Path, key: Option<&Path>) -> Result<Run> {
    let mut command = cluster.client(&["controller", "restore", "--data-dir"]);
    command.arg(&cluster.controllers[0].data_dir).arg(backup);
    Run::of(command.args(key.into_iter().flat_map(|key| [Path::new("--secrets-key"), key])))
}

#[tokio::test(flavor = "multi_thread")]
async fn no_log_blob_or_backup_has_a_value_in_plain_text_and_a_restore_has_them_all() -> Result<()> {
    let mut cluster = without_key(Options { controllers: 2, ..Options::default() }).await?;
    marks::store(&cluster.controllers[0].aws_address).await?;
    let stored = marks::read(&cluster, 0)?;
    // It gets the data as a snapshot.
    let joiner = cluster.add_controller()?;
    joiner.configure(&json!({ "secrets_key": null }))?;
    joiner.start()?;
    let key = common_key(&cluster).await?;
    wait::holds("all three vote", READY_MAX, async || cluster.command(&["status"])?.ok().map(drop)).await?;
    assert!(marks::read(&cluster, 2)? == stored);

    let backup = cluster.folder().join("backup");
    let said = Run::of(cluster.client(&["controller", "backup"]).arg(&backup))?.ok()?;
    let id = cluster.apis()?[0].status().await?.controllers[0].secrets_keys.concat();
    assert!(
        said.contains(&format!("only the key for secrets {id} restores it")) && said.contains("/secrets.key on"),
        "{said}"
    );
    assert!(cluster.controllers.iter().any(|member| member.data_dir.join("secrets.key.has-backups").exists()));
    for member in &mut cluster.controllers {
        member.stop().await?;
    }
    assert_eq!(marks::revealing_besides_bodies(cluster.folder())?, Vec::<PathBuf>::new());

    let (data, copy) = (cluster.controllers[0].data_dir.clone(), cluster.folder().join("copy.key"));
    std::fs::remove_dir_all(&data)?;
    std::fs::write(&copy, ANOTHER)?;
    for given in [None, Some(&*copy), Some(&*copy.with_extension("missing"))] {
        let refused = restore(&cluster, &backup, given)?;
        assert!(
            refused.code == 1 && refused.stderr.contains(&format!("needs the key for secrets {id}")),
            "{refused:?}"
        );
        assert!(!data.exists());
    }
    std::fs::write(&copy, &key)?;
    let (bytes, cut) = (std::fs::read(&backup)?, backup.with_extension("cut"));
    std::fs::write(&cut, &bytes[..bytes.len() - 20])?;
    let refused = restore(&cluster, &cut, Some(&copy))?;
    assert!(refused.stderr.contains("cut off") && !data.exists(), "{refused:?}");
    restore(&cluster, &backup, Some(&copy))?.ok()?;
    assert_eq!(marks::revealing(&data)?, Vec::<PathBuf>::new());
    cluster.controllers[0].configure(&json!({ "secrets_key": copy }))?;
    cluster.controllers[0].start()?;
    cluster.leader().await?;
    assert!(marks::read(&cluster, 0)? == stored);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn with_its_key_elsewhere_a_folder_has_no_item_in_plain_text_either() -> Result<()> {
    let mut cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    marks::store(&cluster.controllers[0].aws_address).await?;
    let member = &mut cluster.controllers[0];
    wait::holds("the items are moved", READY_MAX, async || {
        ensure!(member.data_dir.join("snapshots/bodies.sqlite").metadata()?.len() > 1_000_000);
        Ok(())
    })
    .await?;
    member.stop().await?;
    assert_eq!(marks::revealing(&member.data_dir)?, Vec::<PathBuf>::new());
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_running_controller_saves_the_key_that_its_file_has_lost() -> Result<()> {
    let mut cluster = without_key(Options { controllers: 1, ..Options::default() }).await?;
    let (key, file) = (common_key(&cluster).await?, cluster.controllers[0].data_dir.join("secrets.key"));
    let copy = file.with_added_extension("rescued");
    for (turn, contents) in [None, Some("damaged"), Some(ANOTHER)].into_iter().enumerate() {
        contents.map_or_else(|| std::fs::remove_file(&file), |contents| std::fs::write(&file, contents))?;
        crate::says(&cluster, &["status"], &["won't start again", "secrets.key.rescued"]).await?;
        assert_eq!((cluster.command(&["status"])?.code, &std::fs::read_to_string(&copy)?), (1, &key));
        if turn == 2 {
            marks::store(&cluster.controllers[0].aws_address).await?;
        }
        std::fs::copy(&copy, &file)?;
        wait::holds("all is well", READY_MAX, async || cluster.command(&["status"])?.ok().map(drop)).await?;
    }
    cluster.controllers[0].kill()?;
    cluster.controllers[0].start()?;
    cluster.leader().await?;
    marks::read(&cluster, 0)?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_lost_key_is_named_and_never_replaced() -> Result<()> {
    let mut cluster = without_key(Options { controllers: 1, ..Options::default() }).await?;
    marks::store(&cluster.controllers[0].aws_address).await?;
    let stored = marks::read(&cluster, 0)?;
    cluster.controllers[0].stop().await?;
    let data = cluster.controllers[0].data_dir.clone();
    let (file, moved) = (data.join("secrets.key"), cluster.folder().join("moved.key"));
    std::fs::rename(&file, &moved)?;
    let recover = |cluster: &Cluster| {
        let mut command = cluster.client(&["controller", "recover", "--force", "--data-dir"]);
        command.arg(&data);
        command
    };
    for (contents, cause) in [(None, "doesn't exist"), (Some(ANOTHER), "has only")] {
        contents.map_or(Ok(()), |contents| std::fs::write(&file, contents))?;
        let member = &mut cluster.controllers[0];
        member.start()?;
        assert!(!member.take_process()?.ended(READY_MAX).await?.success());
        for said in [member.said(), Run::of(&mut recover(&cluster))?.stderr] {
            assert!(said.contains("is encrypted with the key for secrets") && said.contains(cause), "{said}");
        }
        assert_eq!(std::fs::read_to_string(&file).ok().as_deref(), contents);
    }
    Run::of(recover(&cluster).arg("--secrets-key").arg(&moved))?.ok()?;
    assert_eq!(marks::revealing_besides_bodies(&data)?, Vec::<PathBuf>::new());
    std::fs::rename(moved, file)?;
    cluster.controllers[0].start()?;
    cluster.leader().await?;
    assert!(marks::read(&cluster, 0)? == stored);
    cluster.finish().await
}
