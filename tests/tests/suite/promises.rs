//! Calls and data of earlier releases that must keep working, and the way back to those releases.

use anyhow::Result;
use drydock_tests::aws_port::done;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Run;
use drydock_tests::releases;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::says;

fn single() -> Options {
    Options { controllers: 1, instances: 0, ..Options::default() }
}

/// One controller of release 0.3.0.
async fn of_third_release() -> Result<Cluster> {
    let release = releases::named("dccfcb3")?;
    let mut cluster = Cluster::prepare(single()).await?;
    cluster.controllers[0].program = release.unpack(cluster.folder())?;
    cluster.begin().await?;
    Ok(cluster)
}

async fn restart_with_this_release(cluster: &mut Cluster) -> Result<()> {
    cluster.controllers[0].stop().await?;
    cluster.controllers[0].program = drydock_tests::binary();
    cluster.controllers[0].start()?;
    cluster.ready().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs releases"]
async fn a_folder_and_a_backup_that_have_lost_an_agent_hash_open() -> Result<()> {
    let mut cluster = of_third_release().await?;
    let address = cluster.controllers[0].aws_address.clone();
    let resources = ["CPU", "MEMORY"].map(|name| json!({ "name": name, "type": "INTEGER", "integerValue": 1024 }));
    done(
        &address,
        "RegisterContainerInstance",
        &json!({ "versionInfo": { "agentHash": "4023248" }, "totalResources": resources }),
    )?;
    let instances = cluster.run("container-instance list --quiet")?;
    let backup = cluster.folder().join("backup");
    Run::of(cluster.client(&["controller", "backup"]).arg(&backup))?.ok()?;
    let mut large = crate::web("large", "nginx");
    large["containerDefinitions"][0]["command"] = json!(["x".repeat(60_000)]);
    while cluster.apis()?[0].status().await?.controllers[0].snapshot_index <= 1 {
        done(&address, "RegisterTaskDefinition", &large)?;
    }
    // The log behind the snapshot then has a digest that covers the hash.
    (0..1_100).try_for_each(|_| done(&address, "CreateCluster", &json!({})).map(drop))?;
    restart_with_this_release(&mut cluster).await?;
    assert_eq!(cluster.run("container-instance list --quiet")?, instances);

    cluster.controllers[0].stop().await?;
    let data = cluster.controllers[0].data_dir.clone();
    std::fs::remove_dir_all(&data)?;
    Run::of(cluster.client(&["controller", "restore", "--data-dir"]).args([data, backup]))?.ok()?;
    cluster.controllers[0].start()?;
    says(&cluster, &["container-instance", "list", "--quiet"], &[&instances]).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs releases"]
async fn two_releases_found_a_cluster_whichever_wins_the_election() -> Result<()> {
    let release = releases::previous()?;
    for old in 0..2 {
        let mut cluster = Cluster::prepare(Options { controllers: 2, ..single() }).await?;
        cluster.controllers[old].program = release.unpack(cluster.folder())?;
        cluster.begin().await?;
        for member in &cluster.controllers {
            done(&member.aws_address, "CreateCluster", &json!({ "clusterName": member.name }))?;
        }
        cluster.finish().await?;
    }
    Ok(())
}

/// Returns the address of a relay that changes a byte in the middle of each long piece of the responses. They are encrypted, so no
/// byte's place can be known, but HTTP/2's own bytes, many of which are zero, are spared.
async fn damaging_relay(target: &str) -> Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?.to_string();
    let target = target.to_owned();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let (mut requests, mut to_client) = client.into_split();
            let (mut responses, mut to_server) = TcpStream::connect(&target).await.unwrap().into_split();
            tokio::spawn(async move { tokio::io::copy(&mut requests, &mut to_server).await });
            tokio::spawn(async move {
                let mut buffer = vec![0; 65_536];
                while let Ok(length @ 1..) = responses.read(&mut buffer).await {
                    let is_payload = |run: &[u8]| !run.contains(&0);
                    if let Some(at) = buffer[..length].windows(64).skip(2_000).position(is_payload) {
                        buffer[2_000 + at + 32] ^= 1;
                    }
                    drop(to_client.write_all(&buffer[..length]).await);
                }
            });
        }
    });
    Ok(address)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_would_not_restore_does_not_replace_the_previous_one() -> Result<()> {
    let cluster = Cluster::start(single()).await?;
    let member = &cluster.controllers[0];
    assert_eq!(crate::buckets::s3(member, "PUT /shop", &[], b"").await?.status, 200);
    assert_eq!(crate::buckets::s3(member, "PUT /shop/a", &[], &[b'a'; 100_000]).await?.status, 200);
    let backup = cluster.folder().join("backup");
    Run::of(cluster.client(&["controller", "backup"]).arg(&backup))?.ok()?;
    let good = std::fs::read(&backup)?;

    let endpoint = damaging_relay(&member.api_address).await?;
    let ran = Run::of(cluster.client(&["--endpoint", &endpoint, "controller", "backup"]).arg(&backup))?;
    assert!(ran.code == 1 && ran.stderr.contains("the verification has failed"), "{ran:?}");
    assert!(std::fs::read(&backup)? == good);
    cluster.finish().await
}
