//! Resources that are only recorded: by boto3 through all controllers, over a restart of all of them, and in `drydock status`.

use std::process::Command;

use anyhow::{Result, ensure};
use drydock_tests::aws_clients::client;
use drydock_tests::cluster::{Cluster, Member, Options};
use drydock_tests::process::Run;
use drydock_tests::workspace;

#[tokio::test(flavor = "multi_thread")]
async fn boto3_reads_back_what_is_recorded() -> Result<()> {
    let there = Command::new("python3").args(["-c", "import boto3"]).output();
    if !there.is_ok_and(|output| output.status.success()) {
        drydock_tests::skipped("boto3 isn't installed");
        return Ok(());
    }
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let mut command = client("python3", cluster.folder());
    command.arg(workspace::root().join("tests/clients/recorded.py")).env("PYTHONDONTWRITEBYTECODE", "1");
    command.args(cluster.controllers.iter().map(|one| format!("http://{}", one.aws_address)));
    let ran = Run::of(&mut command)?;
    ensure!(ran.code == 0, "{}{}", ran.stdout, ran.stderr);
    for controller in &cluster.controllers {
        let found = Run::of(Command::new("grep").args(["-rl", "s3cret"]).arg(&controller.data_dir))?;
        assert_eq!(found.stdout, "", "{}", controller.name);
    }

    // The script leaves a key and a namespace.
    cluster.controllers.iter_mut().try_for_each(Member::kill)?;
    cluster.start_all()?;
    cluster.leader().await?;
    let status = cluster.command(&["status"])?;
    ensure!(status.stdout.contains("2 resources are only recorded"), "{}{}", status.stdout, status.stderr);
    cluster.finish().await
}
