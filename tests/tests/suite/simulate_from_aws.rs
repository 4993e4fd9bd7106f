//! `drydock simulate --from-aws` with the real AWS CLI, against Drydock's AWS port and moto's.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use anyhow::{Result, ensure};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::isolated::Isolated;
use drydock_tests::moto::{self, Moto};
use drydock_tests::process::Run;
use drydock_tests::stage::{self, Stage};
use drydock_tests::{ports, workspace};
use tempfile::TempDir;

use crate::stacks::Up;

/// Records each operation, and runs the next `aws` in PATH.
const RECORDER: &str = "#!/bin/sh\necho \"$2\" >>calls\nPATH=${PATH#*:}\nexec aws \"$@\"\n";
/// Each of these settings would break a reader that didn't override it.
const CONFIGURATION: &str = "[default]\noutput = table\ncli_pager = false\ncli_auto_prompt = on\n";

fn expect_parts(text: &str, parts: &[&str]) -> Result<()> {
    for part in parts {
        ensure!(text.contains(part), "{part:?} is missing from:\n{text}");
    }
    Ok(())
}

fn rehearse_on(address: &str) -> Result<()> {
    let isolated = Isolated::new(address)?;
    let script = workspace::root().join("tests/clients/rehearsed_account.py");
    Run::of(isolated.command("python3").arg(script).arg(ports::free()?.to_string()))?.ok()?;
    let scratch = TempDir::with_prefix_in("from-aws-", stage::scratch())?;
    let folder = scratch.path();
    fs::write(folder.join("config"), CONFIGURATION)?;
    fs::write(folder.join("aws"), RECORDER)?;
    fs::set_permissions(folder.join("aws"), fs::Permissions::from_mode(0o755))?;
    let simulate = |arguments: &str, code: i32| -> Result<String> {
        // Python's version managers put their own folder first in PATH, so it is set inside the namespace.
        let mut command = isolated.command("env");
        command.arg(format!("PATH={}:{}", folder.display(), std::env::var("PATH")?));
        command.arg(drydock_tests::binary()).args(["simulate", "--seeds", "1"]).args(arguments.split(' '));
        let run = Run::of(command.current_dir(folder).env("AWS_CONFIG_FILE", folder.join("config")))?;
        let text = run.stdout + &run.stderr;
        ensure!(run.code == code && !text.contains("hunter2"), "{arguments} exited with {}:\n{text}", run.code);
        Ok(text)
    };

    simulate("--from-aws --cluster shop --deploy web --write good.yaml --report good.html -o json", 0)?;
    let scenario = fs::read_to_string(folder.join("good.yaml"))?;
    let copied =
        ["deregistration_delay_seconds: 47", "interval_seconds: 11", "idle-0", "idle-9", "the auto scaling of web"];
    expect_parts(&scenario, &copied)?;
    ensure!(!scenario.contains("`aws ") && !scenario.contains("zones of subnets"), "a part wasn't read:\n{scenario}");
    simulate("good.yaml", 0)?;

    let verdict = simulate("--from-aws --cluster shop --deploy web=web:2 --write bad.json", 4)?;
    expect_parts(&verdict, &["doesn't exist"])?;
    let causes = ["the secret arn:", "the parameter /web/keyx", "the log group /ecs/webx", "web:2 isn't in ECR"];
    expect_parts(&fs::read_to_string(folder.join("bad.json"))?, &causes)?;

    let calls = fs::read_to_string(folder.join("calls"))?;
    expect_parts(&calls, &["list-services", "describe-secret", "describe-parameters"])?;
    ensure!(calls.lines().all(|call| call.starts_with("describe-") || call.starts_with("list-")), "{calls}");
    for entry in fs::read_dir(folder)? {
        let file = entry?.path();
        ensure!(!fs::read_to_string(&file)?.contains("hunter2"), "{} holds a value", file.display());
    }
    Ok(())
}

#[tokio::test]
#[ignore = "full; needs aws, boto3, namespaces"]
async fn a_cluster_is_read_from_drydocks_aws_port() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let folder = TempDir::with_prefix_in("from-aws-", stage::scratch())?;
    let (up, running) =
        Up::start(folder.path(), &["--runtime", "simulated", "--controllers", "1", "--instances", "2"]).await?;
    rehearse_on(&up.aws)?;
    running.terminate(SETTLE_MAX).await?;
    Ok(())
}

#[tokio::test]
#[ignore = "full; needs aws, boto3, moto, namespaces"]
async fn a_cluster_is_read_from_moto() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let version = moto::installed().expect("moto is installed");
    let moto = Moto::start(version).await?;
    rehearse_on(&moto.address)?;
    moto.finish()
}
