//! Resources that are only recorded: by boto3 through all controllers, over a restart of all of them, and in `drydock status`; and by
//! Terraform and OpenTofu.

use std::process::Command;

use anyhow::{Result, ensure};
use drydock_tests::aws_clients::{Stack, Tool, client};
use drydock_tests::cluster::{Cluster, Member, Options, READY_MAX};
use drydock_tests::process::Run;
use drydock_tests::{aws_port, wait, workspace};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs boto3"]
async fn boto3_reads_back_what_is_recorded() -> Result<()> {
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

    // The script leaves a key of an unsupported spec, which is only recorded, and a namespace, which is not.
    cluster.controllers.iter_mut().try_for_each(Member::kill)?;
    cluster.start_all()?;
    // A controller reports its own state, and may know the leader before it has applied the whole log.
    wait::holds("the resources are back", READY_MAX, async || {
        let status = cluster.command(&["status"])?;
        ensure!(status.stdout.contains("1 resource is only recorded"), "{}{}", status.stdout, status.stderr);
        Ok(())
    })
    .await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn followers_list_what_the_leader_has_just_acknowledged() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let call = |at: usize, operation: &str, request| {
        let address = &cluster.controllers[at % 3].aws_address;
        aws_port::call_in(address, "us-east-1/events", &format!("AWSEvents.{operation}"), &request)?.json()
    };
    for round in 0..100 {
        let description = round.to_string();
        call(
            leader,
            "PutRule",
            json!({ "Name": "r", "Description": description, "ScheduleExpression": "rate(1 day)" }),
        )?;
        let listed = call(leader + 1 + round % 2, "ListRules", json!({}))?;
        assert_eq!(listed["Rules"][0]["Description"], description, "{listed}");
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs terraform"]
async fn terraform_applies_changes_and_destroys_recorded_resources() -> Result<()> {
    come_and_go(Tool::terraform()?).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs opentofu"]
async fn opentofu_and_provider_6_do_so_too() -> Result<()> {
    come_and_go(Tool::opentofu()?).await
}

async fn come_and_go(tool: Tool) -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let home = cluster.folder().join("stack");
    std::fs::create_dir(&home)?;
    for file in ["main.tf", "account.tf"] {
        std::fs::copy(workspace::root().join("tests/clients/recorded").join(file), home.join(file))?;
    }
    let stack = Stack::init_with(tool, home, &cluster.controllers[0].aws_address)?;
    for edition in ["-var=edition=first", "-var=edition=second"] {
        stack.run(&["apply", "-auto-approve", edition])?;
        stack.run(&["plan", "-detailed-exitcode", edition])?;
    }
    stack.run(&["destroy", "-auto-approve"])?;
    let status = cluster.command(&["status"])?;
    ensure!(!status.stdout.contains("only recorded"), "{}", status.stdout);
    cluster.finish().await
}
