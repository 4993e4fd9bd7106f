//! A rehearsal from a live cluster names a mistake in its first line, and passes once the mistake is corrected.

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::call_in;
use drydock_tests::process::Run;
use drydock_tests::stage::{self, Stage};
use drydock_tests::{docker, wait};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{FINDING_MAX, SERVER, Site, scripted_server};
use crate::stacks::Up;

/// Saves a family's latest revision with a change to its container, and returns the argument for `--deploy`.
fn revision(up: &Up, family: &str, change: &Value) -> Result<String> {
    let described = up.drydock(&["task-definition", "describe", family, "--output", "json"])?;
    let mut definition = serde_json::from_str::<Value>(&described)?["taskDefinition"].take();
    definition["executionRoleArn"] = json!("arn:aws:iam::000000000000:role/execution");
    for (name, value) in change.as_object().context("the change isn't an object")? {
        definition["containerDefinitions"][0][name] = value.clone();
    }
    let file = up.folder.with_file_name("revision.json");
    std::fs::write(&file, json!({ "taskDefinition": definition }).to_string())?;
    Ok(format!("{family}={}", file.display()))
}

/// Rehearses, checks the exit code and the first line, and returns that line.
fn verdict(up: &Up, arguments: &[&str], code: i32, texts: &[&str]) -> Result<String> {
    let run = Run::of(up.command().args(["simulate", "--seeds", "1", "--no-timeline"]).args(arguments))?;
    let line = run.stdout.lines().next().with_context(|| run.stderr.clone())?;
    let is_expected = run.code == code && texts.iter().all(|text| line.contains(text));
    ensure!(is_expected, "expected {code} and {texts:?}, got {}: {}{}", run.code, run.stdout, run.stderr);
    Ok(line.to_owned())
}

/// Creates the secret `database` with the key `password`, and returns its ARN.
fn create_secret(up: &Up) -> Result<String> {
    let request = json!({ "Name": "database", "SecretString": r#"{"password":"made-up"}"#, "ClientRequestToken": "0".repeat(32) });
    let response = call_in(&up.aws, "us-east-1/secretsmanager", "secretsmanager.CreateSecret", &request)?.json()?;
    Ok(response["ARN"].as_str().with_context(|| response.to_string())?.to_owned())
}

fn with_secret(reference: &str) -> Value {
    json!({ "secrets": [{ "name": "PASSWORD", "valueFrom": reference }] })
}

fn with_log_group(name: &str) -> Value {
    let options = json!({ "awslogs-group": name, "awslogs-region": "us-east-1", "awslogs-stream-prefix": "app" });
    json!({ "logConfiguration": { "logDriver": "awslogs", "options": options } })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_key_rolls_back_only_the_new_revision_and_changes_nothing() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let folder = TempDir::with_prefix_in("rehearsals-", stage::scratch())?;
    let flags = ["--controllers", "1", "--runtime", "simulated", "--example", "web"];
    let (up, running) = Up::start(folder.path(), &flags).await?;
    let result = rehearse_a_missing_key(&up);
    result.and(running.terminate(FINDING_MAX).await.map(drop))
}

fn rehearse_a_missing_key(up: &Up) -> Result<()> {
    let secret = create_secret(up)?;
    up.drydock(&["service", "update", "web", "--circuit-breaker", "rollback"])?;
    let revisions = up.drydock(&["task-definition", "list", "--output", "json"])?;
    let saved = up.folder.with_file_name("saved.yaml").display().to_string();
    let wrong = revision(up, "web", &with_secret(&format!("{secret}:pasword::")))?;
    let texts = ["roll back", "secret database has no key pasword", "valueFrom"];
    verdict(up, &["--deploy", &wrong, "--write", &saved], 4, &texts)?;
    verdict(up, &[&saved], 4, &texts)?;

    let correct = revision(up, "web", &with_secret(&format!("{secret}:password::")))?;
    let output = up.drydock(&["simulate", "--seeds", "1", "--no-timeline", "--deploy", &correct])?;
    ensure!(output.contains("SIGTERM (the containers are simulated)"), "{output}");
    ensure!(up.drydock(&["task-definition", "list", "--output", "json"])? == revisions);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn seven_common_mistakes_are_named_and_their_corrections_pass() -> Result<()> {
    let mut site = Site::start("10.183", "1").await?;
    let result = async {
        deploy_application(&mut site).await?;
        rehearse_definitions(&site)?;
        rehearse_signals(&site.up).await?;
        rehearse_settings(&site.up).await
    };
    result.await.and(site.stop().await)
}

/// `slow` starts in 25 s and responds in 3 s. `app` needs 58 MiB and caches a larger file. `deaf` ignores SIGTERM.
async fn deploy_application(site: &mut Site) -> Result<()> {
    let script = r#"case $request in *slow*) sleep 3;; esac; busybox printf "HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n"; sleep 1"#;
    let url = site.balanced("slow", &format!("sleep 25; {}", scripted_server(script)))?;
    site.properties("slow")["HealthCheckGracePeriodSeconds"] = json!(3_600);
    site.properties("slowTargets")["HealthyThresholdCount"] = json!(2);
    let fill = "busybox dd if=/dev/zero bs=1M";
    let visits = format!("while sleep 1; do busybox wget -qO- {url}/slow; done");
    site.service("app", "Open", &format!("{fill} of=/dev/shm/heap count=58; {fill} of=/cached count=80; {visits}"));
    site.service("deaf", "Open", SERVER)["LinuxParameters"] = json!({});
    for name in ["slow", "app"] {
        site.properties(name)["DeploymentConfiguration"] =
            json!({ "DeploymentCircuitBreaker": { "Enable": true, "Rollback": true } });
    }
    site.add("Logs", "Logs::LogGroup", json!({ "LogGroupName": "app" }));
    ensure!(site.deploy()?.ended(FINDING_MAX * 2).await?.success());
    Ok(())
}

fn rehearse_definitions(site: &Site) -> Result<()> {
    let up = &site.up;
    let secret = create_secret(up)?;
    let architecture = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
    let image = site.push("app", &docker::busybox()?, json!({ "architecture": architecture, "config": {} }))?;
    for (mistake, cause, correction) in [
        (json!({ "image": format!("{image}:typo") }), "app:typo", json!({ "image": image })),
        (json!({ "image": format!("{image}-typo") }), "app-typo", json!({ "image": image })),
        (json!({ "memory": 24 }), "memory limit of 24 MiB", json!({ "memory": 96 })),
        (with_secret(&secret.replace("database", "typo")), "secret typo", with_secret(&secret)),
        (with_log_group("typo"), "log group typo doesn't exist", with_log_group("app")),
    ] {
        verdict(up, &["--deploy", &revision(up, "app", &mistake)?], 4, &["roll back", cause])?;
        let line = verdict(up, &["--deploy", &revision(up, "app", &correction)?], 0, &[])?;
        ensure!(!line.contains("memory") && !line.contains("SIGTERM"), "{line}");
    }
    Ok(())
}

async fn rehearse_signals(up: &Up) -> Result<()> {
    // Some kernels don't show what a process waits for, and then only a stop reveals the mistake.
    up.drydock(&["service", "deploy", "deaf", "--wait"])?;
    let is_named = async || verdict(up, &["--deploy", "deaf"], 0, &["SIGTERM", "initProcessEnabled"]).map(drop);
    wait::holds("the ignored signal is named", FINDING_MAX, is_named).await?;
    let correction = revision(up, "deaf", &json!({ "linuxParameters": { "initProcessEnabled": true } }))?;
    let line = verdict(up, &["--deploy", &correction], 0, &[])?;
    ensure!(!line.contains("SIGTERM"), "{line}");
    Ok(())
}

async fn rehearse_settings(up: &Up) -> Result<()> {
    let short_delay = ["--deploy", "slow", "--deregistration-delay", "1"];
    let is_named = async || verdict(up, &short_delay, 4, &["deregistration delay"]).map(drop);
    wait::holds("a slow request has been observed", FINDING_MAX, is_named).await?;
    verdict(up, &["--deploy", "slow", "--health-check-grace-period", "5"], 4, &["roll back", "grace period"])?;
    verdict(up, &["--deploy", "slow"], 0, &[]).map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_fargate_task_in_a_zone_without_an_instance_raises_no_alarm() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let folder = TempDir::with_prefix_in("rehearsals-", stage::scratch())?;
    let template = folder.path().join("template.yaml").display().to_string();
    std::fs::write(&template, include_str!("other_zone.yaml"))?;
    let flags = ["--controllers", "1", "--instances", "1", "--runtime", "simulated"];
    let (up, running) = Up::start(folder.path(), &flags).await?;
    let deployment = up.drydock(&["stack", "deploy", "web", "-f", &template]);
    let result = deployment.and_then(|_| verdict(&up, &["--deploy", "web"], 0, &["would complete"]));
    result.and(running.terminate(FINDING_MAX).await.map(drop))
}
