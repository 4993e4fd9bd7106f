//! Objects and image layers survive what the log survives: the replacement of every controller, damaged files, and the loss of all disks
//! after a backup.

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context as _, Result, ensure};
use drydock_tests::cluster::{Cluster, Member, Options, READY_MAX};
use drydock_tests::http::Connection;
use drydock_tests::process::Run;
use drydock_tests::{releases, wait};
use serde_json::json;

use crate::buckets::{SIGNED, ask, s3, sha256};
use crate::full_disks::Mounted;
use crate::pushes::ecr;

const LAYER_BYTES: usize = 2_000_000;

fn file(member: &Member, bytes: &[u8]) -> PathBuf {
    member.data_dir.join("blobs").join(sha256(bytes))
}

fn layer(number: u8) -> Vec<u8> {
    vec![number; LAYER_BYTES]
}

/// Stores an object that holds its own key. Returns whether that was acknowledged.
async fn put(address: &str, key: &str) -> bool {
    let length = key.len();
    let request =
        format!("PUT /shop/{key} HTTP/1.1\r\nHost: {address}\r\n{SIGNED}\r\nContent-Length: {length}\r\n\r\n{key}");
    let answer = async { Connection::dial(address).await?.call(request.as_bytes()).await };
    answer.await.is_ok_and(|answer| answer.status == 200)
}

async fn read_back(member: &Member, keys: &[String], layers: u8) -> Result<()> {
    for key in keys {
        let answer = s3(member, &format!("GET /shop/{key}"), &[], b"").await?;
        ensure!(answer.body == key.as_bytes(), "{key}: {}", String::from_utf8_lossy(&answer.body));
    }
    for bytes in (0..layers).map(layer) {
        let answer = ask(member, &format!("GET /v2/web/blobs/sha256:{}", sha256(&bytes)), &[], b"").await?;
        ensure!(answer.body == bytes, "a layer: {}", answer.status);
    }
    Ok(())
}

/// Waits until three controllers vote and `drydock status` exits with 0.
async fn healthy(cluster: &Cluster) -> Result<()> {
    let api = cluster.apis()?.remove(0);
    let is_healthy = async || {
        let all = api.status().await?.controllers;
        ensure!(all.len() == 3 && all.iter().all(|one| one.votes && one.reachable), "{all:#?}");
        cluster.command(&["status"])?.ok().map(drop)
    };
    wait::holds("the cluster is healthy", READY_MAX * 4, is_healthy).await.map(drop)
}

/// "Replacing a lost disk" of docs/operations/clusters.md, for each controller in turn.
async fn replace_all(cluster: &mut Cluster, acknowledged: &Mutex<Vec<String>>) -> Result<()> {
    for at in 0..3 {
        let before = acknowledged.lock().ok().context("the keys")?.clone();
        cluster.controllers[at].stop().await?;
        std::fs::remove_dir_all(&cluster.controllers[at].data_dir)?;
        cluster.leader().await?;
        cluster.command(&["controller", "remove", &cluster.controllers[at].name])?.ok()?;
        cluster.controllers[at].start()?;
        healthy(cluster).await?;
        let lacking = before.iter().filter(|key| !file(&cluster.controllers[at], key.as_bytes()).exists()).count();
        ensure!(lacking == 0, "a new controller votes without {lacking} of {} objects", before.len());
    }
    Ok(())
}

async fn nothing_acknowledged_is_lost(objects: usize, layers: u8) -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let addresses: Vec<String> = cluster.controllers.iter().map(|one| one.aws_address.clone()).collect();
    assert_eq!(s3(&cluster.controllers[0], "PUT /shop", &[], b"").await?.status, 200);
    ecr(&cluster.controllers[0], "CreateRepository", json!({ "repositoryName": "web" })).await?;
    for bytes in (0..layers).map(layer) {
        let push = format!("POST /v2/web/blobs/uploads/?digest=sha256:{}", sha256(&bytes));
        assert_eq!(ask(&cluster.controllers[0], &push, &[], &bytes).await?.status, 201);
    }
    let keys: Vec<String> = (0..objects).map(|number| format!("before-{number}")).collect();
    for key in &keys {
        assert!(put(&addresses[0], key).await, "{key}");
    }

    let (acknowledged, is_done) = (Mutex::new(keys), AtomicBool::new(false));
    let uploads = async {
        for number in (0_usize..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
            let key = format!("during-{number}");
            if put(&addresses[number % 3], &key).await {
                acknowledged.lock().into_iter().for_each(|mut keys| keys.push(key.clone()));
            }
            wait::for_load(std::time::Duration::from_millis(20)).await;
        }
    };
    let replaced = async {
        let replaced = replace_all(&mut cluster, &acknowledged).await;
        is_done.store(true, Ordering::Relaxed);
        replaced
    };
    tokio::join!(uploads, replaced).1?;
    let keys = acknowledged.into_inner()?;
    assert!(keys.len() > objects, "no upload was acknowledged meanwhile");
    read_back(&cluster.controllers[0], &keys, layers).await?;

    let backup = cluster.folder().join("backup").display().to_string();
    let said = cluster.command(&["controller", "backup", &backup])?.ok()?;
    assert!(said.contains("blobs (objects, image layers or snapshots)"), "{said}");
    for member in &mut cluster.controllers {
        assert_eq!(member.data_dir.metadata()?.permissions().mode() & 0o777, 0o700);
        member.kill()?;
        std::fs::remove_dir_all(&member.data_dir)?;
    }
    let folder = cluster.controllers[0].data_dir.clone();
    cluster.command(&["controller", "restore", "--data-dir", &folder.display().to_string(), &backup])?.ok()?;
    assert_eq!(folder.metadata()?.permissions().mode() & 0o777, 0o700);
    cluster.controllers[0].start()?;
    cluster.leader().await?;
    read_back(&cluster.controllers[0], &keys, layers).await?;
    println!("{} objects and {layers} layers, none lost", keys.len());
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn blobs_survive_the_replacement_of_all_controllers_and_a_restore() -> Result<()> {
    nothing_acknowledged_is_lost(100, 2).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn two_thousand_objects_and_200_mb_of_layers_survive_too() -> Result<()> {
    nothing_acknowledged_is_lost(2_000, 100).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn damaged_files_are_repaired_or_reported_and_never_served() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let (state, damaged) = (b"{\"serial\": 7}", b"{\"serial\": 9}");
    let files: Vec<PathBuf> = cluster.controllers.iter().map(|member| file(member, state)).collect();
    let all_intact = async || {
        let intact = async || {
            for file in &files {
                ensure!(std::fs::read(file)? != damaged, "{file:?}");
            }
            Ok(())
        };
        wait::holds("all copies are intact", READY_MAX, intact).await
    };
    for (first, body) in [("PUT /shop", &b""[..]), ("PUT /shop/state", state)] {
        assert_eq!(s3(&cluster.controllers[0], first, &[], body).await?.status, 200);
    }
    all_intact().await?;
    std::fs::write(&files[1], damaged)?;
    assert_eq!(s3(&cluster.controllers[1], "GET /shop/state", &[], b"").await?.body, state);

    // Nobody reads this copy: the background verification finds it.
    cluster.controllers[2].stop().await?;
    std::fs::write(&files[2], damaged)?;
    cluster.leader().await?;
    // With a controller down, a damaged copy isn't the second of a majority.
    std::fs::write(&files[1], damaged)?;
    assert_eq!(s3(&cluster.controllers[0], "PUT /shop/state", &[], state).await?.status, 200);
    assert_ne!(std::fs::read(&files[1])?, damaged);
    cluster.controllers[2].start()?;
    all_intact().await?;

    cluster.leader().await?;
    files.iter().try_for_each(|file| std::fs::write(file, damaged))?;
    assert_eq!(s3(&cluster.controllers[0], "GET /shop/state", &[], b"").await?.status, 503);
    wait::holds("the status reports the loss", READY_MAX, async || {
        let status = cluster.command(&["status"])?;
        ensure!(status.code == 1 && status.stderr.matches("is missing 1 blob").count() == 3, "{status:?}");
        Ok(())
    })
    .await?;
    let listed = cluster.command(&["controller", "list", "--wide"])?.stdout;
    assert!(
        listed.contains("MISSING BLOBS") && listed.lines().filter(|row| row.ends_with(" 1")).count() == 3,
        "{listed}"
    );
    let metrics = String::from_utf8(ask(&cluster.controllers[0], "GET /metrics", &[], b"").await?.body)?;
    assert!(metrics.contains("drydock_blobs_missing 1\n") && metrics.contains("drydock_blobs_damaged_total 1\n"));
    let [backup, folder] = ["backup", "restored"].map(|name| cluster.folder().join(name).display().to_string());
    let made = cluster.command(&["controller", "backup", &backup])?;
    assert!(made.code == 1 && made.stderr.contains("the backup lacks 1 blob"), "{made:?}");
    let restored = cluster.command(&["controller", "restore", "--data-dir", &folder, &backup])?;
    assert!(restored.code == 0 && restored.stderr.contains("lacks 1 blob"), "{restored:?}");
    let recovered = cluster.command(&["controller", "recover", "--data-dir", &folder])?;
    assert!(recovered.stderr.contains("lacks 1 blob"), "{recovered:?}");

    assert_eq!(s3(&cluster.controllers[0], "PUT /shop/state", &[], state).await?.status, 200);
    healthy(&cluster).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_damaged_layer_is_reported_as_missing_and_a_push_heals_it() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let (member, bytes) = (&cluster.controllers[0], layer(0));
    ecr(member, "CreateRepository", json!({ "repositoryName": "web" })).await?;
    let push = format!("POST /v2/web/blobs/uploads/?digest=sha256:{}", sha256(&bytes));
    assert_eq!(ask(member, &push, &[], &bytes).await?.status, 201);
    std::fs::write(file(member, &bytes), layer(1))?;
    let head = ask(member, &format!("HEAD /v2/web/blobs/sha256:{}", sha256(&bytes)), &[], b"").await?;
    assert_eq!(head.status, 404, "a client pushes only the layers that HEAD doesn't find");
    assert_eq!(ask(member, &push, &[], &bytes).await?.status, 201);
    read_back(member, &[], 1).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs releases"]
async fn a_backup_of_each_earlier_release_restores() -> Result<()> {
    for release in releases::all()? {
        let folder = tempfile::tempdir()?;
        let program = release.unpack(folder.path())?;
        let options = Options { controllers: 1, instances: 0, program: program.clone(), ..Options::default() };
        let mut cluster = Cluster::start(options).await?;
        cluster.command(&["cluster", "create", "shop"])?.ok()?;
        let [backup, data] = [folder.path().join("backup"), cluster.controllers[0].data_dir.clone()];
        let endpoint = &cluster.controllers[0].api_address;
        let made = Run::of(Command::new(program).args(["--endpoint", endpoint, "controller", "backup"]).arg(&backup))?;
        // The first release has no backups.
        if !made.stderr.contains("unrecognized subcommand") {
            made.ok()?;
            cluster.controllers[0].kill()?;
            std::fs::remove_dir_all(&data)?;
            Run::of(cluster.client(&["controller", "restore", "--data-dir"]).args([data, backup]))?.ok()?;
            cluster.controllers[0].program = drydock_tests::binary();
            cluster.controllers[0].start()?;
            crate::says(&cluster, &["cluster", "list"], &["shop"]).await?;
        }
        cluster.finish().await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs root"]
async fn a_controller_without_room_relays_reads_and_isn_t_left_with_too_few_copies() -> Result<()> {
    let mut cluster = Cluster::prepare(Options { instances: 0, ..Options::default() }).await?;
    let _disk = Mounted::at(&cluster.controllers[2].data_dir, 200)?;
    cluster.begin().await?;
    let bytes: Vec<u8> = (0..600_000_u32).map(|at| at.to_le_bytes()[1]).collect();
    for (first, body) in [("PUT /shop", &b""[..]), ("PUT /shop/a", &bytes)] {
        assert_eq!(s3(&cluster.controllers[0], first, &[], body).await?.status, 200);
    }
    let small = &cluster.controllers[2];
    assert!(s3(small, "GET /shop/a", &[], b"").await?.body == bytes);
    assert_eq!(s3(small, "GET /shop/a", &["Range: bytes=300000-300009"], b"").await?.body, bytes[300_000..300_010]);
    crate::says(&cluster, &["controller", "list", "--output", "json"], &["is missing 1 blob", "less than 256 MiB"])
        .await?;
    assert_eq!(cluster.command(&["status"])?.code, 1);

    cluster.command(&["controller", "remove", &cluster.controllers[0].name])?.ok()?;
    crate::membership::refusal(&mut cluster, 0).await?;
    cluster.leader().await?;
    let refused = cluster.command(&["controller", "remove", &cluster.controllers[1].name])?;
    assert!(refused.code != 0 && refused.stderr.contains("too few copies"), "{refused:?}");
    cluster.finish().await
}
