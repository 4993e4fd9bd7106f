//! `drydock up` finishes the upgrade of its data folder, and keeps a way back.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use drydock_tests::process::{Process, Run};
use drydock_tests::{releases, wait};

use crate::stacks::{Up, WAIT};

const OPTIONS: [&str; 6] = ["--runtime", "simulated", "--controllers", "1", "--instances", "1"];

/// Runs one command against the `up` of an earlier release.
async fn with_earlier(program: &Path, data: &Path, words: &[&str]) -> Result<String> {
    let mut up = Command::new(program);
    up.env_clear()
        .args(["up", "--fast", "--api-port", "0", "--aws-port", "0"])
        .args(OPTIONS)
        .arg("--data-dir")
        .arg(data);
    let running = Process::start("up", up, &data.with_extension(format!("{}.log", words[1])))?;
    let is_ready = async || {
        ensure!(running.output().contains("Ctrl-C"), "{}", running.output());
        Ok(())
    };
    wait::holds("the earlier release is ready", WAIT, is_ready).await?;
    let layout: serde_json::Value = std::fs::read_to_string(data.join("up.json"))?.parse()?;
    let endpoint = format!("127.0.0.1:{}", layout["controllers"][0]["api_port"]);
    let output = Run::of(Command::new(program).env_clear().args(["--endpoint", &endpoint]).args(words))?.ok()?;
    running.terminate(WAIT).await?;
    Ok(output)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs releases"]
async fn the_first_start_finishes_the_upgrade_and_the_earlier_release_opens_the_copy() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let earlier = releases::named("57737d3c")?.unpack(folder.path())?;
    let data = folder.path().join("data");
    with_earlier(&earlier, &data, &["cluster", "create", "before"]).await?;

    let (up, running) = Up::start(folder.path(), &OPTIONS).await?;
    up.drydock(&["cluster", "create", "after"])?;
    let status: serde_json::Value = up.drydock(&["status", "--output", "json"])?.parse()?;
    let plane = &status["controlPlane"];
    assert!(plane["canGoBack"] != true && plane["likeAws"] == true, "{plane}");
    assert!(up.drydock(&["cluster", "list"])?.contains("before"));
    running.terminate(WAIT).await?;

    let copy = data.join(format!("before-schema-{}", plane["logSchema"]));
    let listed = with_earlier(&earlier, &copy, &["cluster", "list"]).await?;
    assert!(listed.contains("before") && !listed.contains("after"), "{listed}");

    std::fs::remove_dir_all(&copy)?;
    Up::start(folder.path(), &OPTIONS).await?.1.terminate(WAIT).await?;
    assert!(!copy.exists(), "an upgraded folder was copied");
    Ok(())
}
