//! A process whose machine has a wrong clock, by Debian's libfaketime. The controller's own tests have
//! more cases, with clocks that they set.

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use drydock_tests::aws_port::{call_in, done};
use drydock_tests::cluster::{Cluster, Options, READY_MAX};
use drydock_tests::wait;
use serde_json::{Value, json};

use crate::web;

const DAYS_AHEAD: u32 = 40;

/// Seconds since 1970 that a new task definition is stamped with.
fn stamp(address: &str) -> Result<f64> {
    let answer = done(address, "RegisterTaskDefinition", &web("web", "nginx:1"))?;
    Ok(answer["taskDefinition"]["registeredAt"].as_f64().unwrap_or_default())
}

fn of_secrets(address: &str, operation: &str, request: &Value) -> Result<()> {
    let answer = call_in(address, "us-east-1/secretsmanager", &format!("secretsmanager.{operation}"), request)?;
    ensure!(answer.status == 200, "{operation}: {}", answer.body);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs faketime"]
async fn a_start_with_a_clock_that_is_weeks_ahead_purges_no_secret() -> Result<()> {
    let library = PathBuf::from(format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH));
    let mut cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let address = cluster.controllers[0].aws_address.clone();
    of_secrets(&address, "CreateSecret", &json!({ "Name": "db" }))?;
    of_secrets(&address, "DeleteSecret", &json!({ "SecretId": "db", "RecoveryWindowInDays": 30 }))?;
    let wrong_from = stamp(&address)? + f64::from((DAYS_AHEAD - 1) * 86_400);

    let (right, wrong) = (drydock_tests::binary(), cluster.folder().join("with-a-wrong-clock"));
    let settings = format!("LD_PRELOAD='{}' FAKETIME=+{DAYS_AHEAD}d FAKETIME_DONT_FAKE_MONOTONIC=1", library.display());
    std::fs::write(&wrong, format!("#!/bin/sh\n{settings} exec '{}' \"$@\"\n", right.display()))?;
    std::fs::set_permissions(&wrong, std::fs::Permissions::from_mode(0o755))?;
    cluster.controllers[0].stop().await?;
    cluster.controllers[0].program = wrong;
    // A child that another thread has just forked may still hold the script open.
    wait::holds("it starts", READY_MAX, async || cluster.controllers[0].start()).await?;
    wait::holds("it believes its clock", READY_MAX, async || {
        ensure!(stamp(&address)? > wrong_from, "not yet");
        Ok(())
    })
    .await?;

    cluster.controllers[0].stop().await?;
    cluster.controllers[0].program = right;
    cluster.controllers[0].start()?;
    cluster.leader().await?;
    of_secrets(&address, "RestoreSecret", &json!({ "SecretId": "db" }))?;
    cluster.finish().await
}
