//! The day on which two disks of three are gone, and backups: one controller goes on with all that was acknowledged, and the tasks
//! notice nothing. Also how a machine comes back whose controller was replaced.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs::{DesiredStatus, UpdateServiceRequest};
use drydock_tests::client::Api;
use drydock_tests::cluster::{Cluster, Options, READY_MAX};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::wait;
use drydock_tests::writers::Writers;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::membership::{copy, refusal};
use crate::{identities, says, web};

/// Acknowledged writes that a test begins with.
const WRITES: usize = 200;

async fn written(writers: &Writers, enough: usize) -> Result<()> {
    wait::holds("clients write", READY_MAX, async || {
        ensure!(writers.count() >= enough, "{} of {enough} writes", writers.count());
        Ok(())
    })
    .await
    .map(drop)
}

fn text(path: &Path) -> Result<&str> {
    path.to_str().context("a path")
}

/// Waits until all controllers that run vote, and none else does.
async fn voters(cluster: &Cluster, count: usize) -> Result<()> {
    let api = cluster.apis()?.remove(0);
    wait::holds("the controllers vote", READY_MAX, async || {
        let all = api.status().await?.controllers;
        ensure!(all.len() == count && all.iter().all(|one| one.votes && one.reachable), "{all:#?}");
        Ok(())
    })
    .await
    .map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_three_disks_is_enough_to_go_on() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 1, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&web("site", "nginx:1")).await?;
    ecs.create_service("stays", "site:1", 2).await?;
    ecs.stable("stays").await?;
    let tasks = identities(&ecs.tasks_of("stays").await?);
    let mut writers = Writers::start(&cluster.addresses(), 4);
    written(&writers, WRITES).await?;
    writers.finish().await?;
    let left = (cluster.leader().await? + 1) % 3;
    wait::holds("the one that will be left has everything", READY_MAX, async || {
        let applied: Vec<u64> = ecs.apis[0].status().await?.controllers.iter().map(|one| one.applied_index).collect();
        ensure!(applied.iter().all(|index| *index == applied[0]), "{applied:?}");
        Ok(())
    })
    .await?;
    let lost: Vec<usize> = (0..3).filter(|at| *at != left).collect();
    let old = cluster.folder().join("old");
    for at in &lost {
        cluster.controllers[*at].kill()?;
    }
    copy(&cluster.controllers[lost[1]].data_dir, &old)?;
    for at in &lost {
        std::fs::remove_dir_all(&cluster.controllers[*at].data_dir)?;
    }

    let folder = cluster.controllers[left].data_dir.clone();
    let recover = ["controller", "recover", "--data-dir", text(&folder)?, "--force"];
    let refused = cluster.command(&recover)?;
    assert!(refused.code == 1 && refused.stderr.contains("a controller runs on"), "{refused:?}");
    cluster.controllers[left].kill()?;
    let asked = cluster.command(&recover[..4])?;
    assert!(asked.code == 1 && asked.stderr.contains("nothing is done yet"), "{asked:?}");
    let others = lost.iter().all(|at| asked.stdout.contains(&cluster.controllers[*at].name));
    assert!(others && asked.stdout.contains("the last write in it is of 20"), "{asked:?}");
    assert!(asked.stdout.contains("can't be identified"), "{asked:?}");
    cluster.command(&recover)?.ok()?;

    cluster.controllers[left].start()?;
    cluster.ready().await?;
    println!("{} acknowledged writes, none lost", writers.check(&cluster.apis()?).await?);
    let ecs = Ecs { apis: cluster.apis()? };
    assert_eq!(identities(&ecs.tasks_of("stays").await?), tasks, "a container was replaced");
    let more = UpdateServiceRequest { desired_count: Some(3), ..Default::default() };
    ecs.update_service("stays", more).await?;
    ecs.stable("stays").await?;

    // One that comes back with its old disk is told what to do; with an empty folder it joins, by the file that it always had.
    let back = lost[1];
    std::fs::rename(&old, &cluster.controllers[back].data_dir)?;
    cluster.controllers[back].start()?;
    let said = refusal(&mut cluster, back).await?;
    assert!(said.contains("recovered without it") && said.contains("empty data folder"), "{said}");
    std::fs::remove_dir_all(&cluster.controllers[back].data_dir)?;
    cluster.start_all()?;
    voters(&cluster, 3).await?;
    writers.check(&cluster.apis()?).await?;
    assert!(tasks.is_subset(&identities(&ecs.tasks_of("stays").await?)), "a container was replaced");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_made_while_clients_write_and_restored_elsewhere() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let value = cluster.folder().join("value");
    std::fs::write(&value, "s3cret")?;
    cluster.command(&["parameter", "put", "before", "--file", text(&value)?])?.ok()?;
    let mut writers = Writers::start(&cluster.addresses(), 4);
    written(&writers, WRITES).await?;
    let before = writers.acknowledged();
    let backup = cluster.folder().join("backup");
    let said = cluster.command(&["controller", "backup", text(&backup)?])?.ok()?;
    assert!(said.contains("only the key for secrets"), "{said}");
    let piped = cluster.client(&["controller", "backup", "-"]).output()?;
    ensure!(piped.status.success() && piped.stdout.starts_with(b"DRYBACK1"), "{piped:?}");
    written(&writers, writers.count() + WRITES).await?;
    writers.finish().await?;

    let key = cluster.folder().join("secrets.key");
    let elsewhere = cluster.add_controller()?;
    elsewhere.configure(&json!({ "join": Value::Null }))?;
    let folder = elsewhere.data_dir.clone();
    let restore = |file: &Path, key: &Path| {
        let arguments =
            ["controller", "restore", "--data-dir", text(&folder)?, "--secrets-key", text(key)?, text(file)?];
        cluster.command(&arguments)
    };
    let bytes = std::fs::read(&backup)?;
    let other = cluster.folder().join("other");
    for (content, why) in [(&bytes[..bytes.len() - 1], "cut off"), (b"something else", "doesn't begin as a backup")] {
        std::fs::write(&other, content)?;
        let refused = restore(&other, &key)?;
        assert!(refused.code == 1 && refused.stderr.contains(why), "{refused:?}");
    }
    std::fs::write(&other, "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=\n")?;
    let refused = restore(&backup, &other)?;
    assert!(refused.code == 1 && refused.stderr.contains("needs the key for secrets"), "{refused:?}");
    restore(&backup, &key)?.ok()?;
    let refused = restore(&backup, &key)?;
    assert!(refused.code == 1 && refused.stderr.contains("already"), "{refused:?}");

    cluster.controllers[3].start()?;
    let restored = Api::new(&cluster.controllers[3].api_address)?;
    println!("{} acknowledged writes, none lost", before.check(std::slice::from_ref(&restored)).await?);
    let get = ["--endpoint", &restored.address, "parameter", "get", "before"];
    assert!(cluster.command(&get)?.ok()?.contains("s3cret"));
    let all = restored.status().await?.controllers;
    assert!(all.len() == 1 && all[0].name == cluster.controllers[3].name, "{all:?}");
    cluster.finish().await
}

/// Agents report again what the restored state doesn't know: it has them as they were when the backup was made.
#[tokio::test(flavor = "multi_thread")]
async fn tasks_that_have_stopped_since_the_backup_are_replaced() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 1, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(&web("site", "nginx:1")).await?;
    ecs.create_service("web", "site:1", 3).await?;
    ecs.stable("web").await?;
    let before: BTreeSet<String> = ecs.task_arns(Some("web"), DesiredStatus::Running).await?.into_iter().collect();
    let backup = cluster.folder().join("backup");
    cluster.command(&["controller", "backup", text(&backup)?])?.ok()?;
    let fewer = UpdateServiceRequest { desired_count: Some(1), ..Default::default() };
    ecs.update_service("web", fewer).await?;
    ecs.stable("web").await?;
    wait::holds("the others have stopped", READY_MAX, async || {
        let stopped = ecs.task_arns(Some("web"), DesiredStatus::Stopped).await?;
        let tasks = ecs.tasks(&stopped).await?;
        ensure!(tasks.len() == 2 && tasks.iter().all(|task| task.last_status() == "STOPPED"), "{tasks:?}");
        Ok(())
    })
    .await?;
    let stays = ecs.task_arns(Some("web"), DesiredStatus::Running).await?;

    for member in &mut cluster.controllers {
        member.kill()?;
        std::fs::remove_dir_all(&member.data_dir)?;
    }
    let (folder, key) = (cluster.controllers[0].data_dir.clone(), cluster.folder().join("secrets.key"));
    let restore = ["controller", "restore", "--data-dir", text(&folder)?, "--secrets-key", text(&key)?, text(&backup)?];
    cluster.command(&restore)?.ok()?;
    cluster.controllers[0].start()?;
    let restored = Ecs { apis: vec![Api::new(&cluster.controllers[0].api_address)?] };
    wait::holds("three run, of which one has stayed", READY_MAX, async || {
        let service = restored.service("web").await?;
        let running = restored.task_arns(Some("web"), DesiredStatus::Running).await?;
        let known = running.iter().filter(|task| before.contains(*task)).collect::<Vec<_>>();
        ensure!(service.running_count() == 3 && running.len() == 3 && known == [&stays[0]], "{running:?}, {stays:?}");
        Ok(())
    })
    .await?;
    cluster.finish().await
}

/// They would be most of those that their files name.
#[tokio::test(flavor = "multi_thread")]
async fn two_that_lost_their_disks_make_no_cluster_beside_the_one_that_is_left() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    cluster.command(&["cluster", "create", "before"])?.ok()?;
    for at in [1, 2] {
        cluster.controllers[at].kill()?;
    }
    cluster.controllers[0].kill()?;
    let folder = cluster.controllers[0].data_dir.clone();
    cluster.command(&["controller", "recover", "--data-dir", text(&folder)?, "--force"])?.ok()?;
    cluster.controllers[0].start()?;
    cluster.ready().await?;
    // It listens, and is too busy to answer.
    cluster.controllers[0].process()?.signal(Signal::STOP)?;
    for at in [1, 2] {
        std::fs::remove_dir_all(&cluster.controllers[at].data_dir)?;
        cluster.controllers[at].start()?;
    }
    for at in [1, 2] {
        wait::holds("it waits for the others' word", READY_MAX, async || {
            ensure!(
                cluster.controllers[at].said().contains("hasn't said yet whether its cluster goes on"),
                "it doesn't"
            );
            Ok(())
        })
        .await?;
    }
    cluster.controllers[0].process()?.signal(Signal::CONT)?;
    voters(&cluster, 3).await?;
    cluster.command(&["cluster", "describe", "before"])?.ok()?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_controller_whose_disk_was_replaced_needs_no_other_file() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let three = cluster.controllers[2].name.clone();
    let lost = Api::new(&cluster.controllers[2].api_address)?.status().await?.controller_id;
    cluster.controllers[2].kill()?;
    std::fs::remove_dir_all(&cluster.controllers[2].data_dir)?;
    cluster.command(&["controller", "remove", &three])?.ok()?;
    cluster.controllers[2].start()?;
    voters(&cluster, 3).await?;
    // The machine boots again.
    cluster.controllers[2].stop().await?;
    cluster.controllers[2].start()?;
    cluster.leader().await?;
    voters(&cluster, 3).await?;
    drydock_tests::aws_port::done(&cluster.controllers[2].aws_address, "ListClusters", &json!({}))?;
    // Who starts again looks for none that was removed.
    cluster.controllers[0].stop().await?;
    cluster.controllers[0].start()?;
    cluster.leader().await?;
    voters(&cluster, 3).await?;
    let said = cluster.controllers[0].said();
    assert!(!said.contains(&format!("peer={lost}")), "{said}");

    // One that nobody can reach: by its word, by the leader's, and by the list.
    let four = cluster.add_controller()?;
    let nowhere = format!("127.0.0.1:{}", drydock_tests::ports::free()?);
    let listen = drydock_tests::ports::free()?;
    four.configure(&json!({ "peer": { "listen": format!("127.0.0.1:{listen}"), "advertise": nowhere } }))?;
    four.start()?;
    wait::holds("both sides say so", READY_MAX, async || {
        let (joins, leads) = (cluster.controllers[3].said(), cluster.controllers[..3].iter().map(|one| one.said()));
        ensure!(joins.contains("none of the others reaches it"), "{joins}");
        let told: Vec<String> = leads.filter(|said| said.contains("a controller can't be reached")).collect();
        ensure!(told.iter().any(|said| said.contains(&nowhere)), "{told:?}");
        Ok(())
    })
    .await?;
    says(&cluster, &["controller", "list"], &["unreachable learner"]).await?;
    cluster.finish().await
}
