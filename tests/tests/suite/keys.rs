//! The key for secrets: one controller with another one writes nothing that the others can't read, and a new key is taken while
//! everything runs.

mod marks;
mod releases;
mod storage;

use anyhow::{Result, ensure};
use drydock_tests::cluster::{Cluster, Options, READY_MAX};
use drydock_tests::wait;
use serde_json::json;

use crate::says;

/// 32 bytes in base64 each.
const ANOTHER: &str = "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=\n";

#[tokio::test(flavor = "multi_thread")]
async fn a_controller_with_another_key_does_not_lead_and_a_new_key_needs_no_restart() -> Result<()> {
    let mut cluster = Cluster::prepare(Options { instances: 0, ..Options::default() }).await?;
    let (file, value) = (cluster.folder().join("another.key"), cluster.folder().join("value"));
    std::fs::copy(cluster.folder().join("secrets.key"), &file)?;
    cluster.controllers[2].configure(&json!({ "secrets_key": file }))?;
    cluster.begin().await?;
    std::fs::write(&value, "s3cret")?;
    let value = value.to_string_lossy().into_owned();
    let put = |cluster: &Cluster, name: &str| cluster.command(&["parameter", "put", name, "--file", &value])?.ok();
    put(&cluster, "before")?;
    wait::holds("all is well", READY_MAX, async || cluster.command(&["status"])?.ok().map(drop)).await?;

    let others = std::fs::read_to_string(cluster.folder().join("secrets.key"))?;
    std::fs::write(&file, format!("{ANOTHER}{others}"))?;
    cluster.leader().await?;
    says(&cluster, &["status"], &["controller-3 has another key for secrets than most"]).await?;
    ensure!(cluster.command(&["status"])?.code == 1, "a script hears of it");
    logs(&cluster, "this controller has another key for secrets").await?;
    another_than_the_third_leads(&mut cluster).await?;
    let refused =
        cluster.command(&["controller", "transfer", "controller-3"])?.ok().err().map(|error| error.to_string());
    ensure!(
        refused.as_ref().is_some_and(|why| why.contains("controller-3 can't lead: it has another key")),
        "{refused:?}"
    );
    put(&cluster, "after")?;
    assert_eq!(read(&cluster, 0, "after")?, read(&cluster, 1, "after")?);

    // Below its own, the others' key opens what they seal, and above it, it seals.
    std::fs::write(&file, format!("{others}{ANOTHER}"))?;
    wait::until("all is well", READY_MAX, async || cluster.command(&["status"])?.ok()).await?;
    // A transfer is given up after one election timeout, which a busy machine can exceed.
    let transfer = async || cluster.command(&["controller", "transfer", "controller-3"])?.ok().map(drop);
    wait::holds("the third controller leads", READY_MAX, transfer).await?;
    put(&cluster, "by-the-third")?;
    assert_eq!(read(&cluster, 0, "by-the-third")?, read(&cluster, 2, "before")?);

    // A leader whose key becomes another one hands over.
    std::fs::write(&file, format!("{ANOTHER}{others}"))?;
    another_than_the_third_leads(&mut cluster).await?;
    cluster.finish().await
}

/// The third controller's log comes to have this text.
async fn logs(cluster: &Cluster, text: &str) -> Result<()> {
    let said = wait::holds(text, READY_MAX, async || {
        ensure!(cluster.controllers[2].said().contains(text), "{}", cluster.controllers[2].said());
        Ok(())
    });
    said.await.map(drop)
}

async fn another_than_the_third_leads(cluster: &mut Cluster) -> Result<()> {
    wait::until("another one leads", READY_MAX, async || {
        let leader = cluster.leader().await?;
        ensure!(leader != 2, "controller-3 still does");
        Ok(())
    })
    .await?;
    Ok(())
}

/// What one controller tells of a parameter's value.
fn read(cluster: &Cluster, at: usize, name: &str) -> Result<String> {
    let endpoint = &cluster.controllers[at].api_address;
    cluster.command(&["--endpoint", endpoint, "parameter", "get", name])?.ok()
}
