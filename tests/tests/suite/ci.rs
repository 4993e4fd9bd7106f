//! `drydock ci` with clusters of its own, simulated: verdict, exit code and files of good and broken deployments, and that nothing is
//! left of any.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::process::{Process, Run};
use drydock_tests::stage::{self, Stage};
use drydock_tests::{wait, workspace};
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;

/// Far longer than a run takes.
const RUN_MAX: Duration = Duration::from_secs(120);
/// How `drydock ci` ends where something doesn't hold that is expected, and where somebody interrupts it.
const FAILED: i32 = 4;
const INTERRUPTED: i32 = 130;

/// A folder with a project's files, in which a run also has its own.
struct Project {
    folder: TempDir,
}

impl Project {
    /// One service of two tasks, with these labels.
    fn new(labels: &Value) -> Result<Self> {
        let folder = TempDir::with_prefix_in("ci-", stage::scratch())?;
        std::fs::create_dir(folder.path().join("tmp"))?;
        let app = json!({ "name": "app", "image": "shop:1", "memory": 64, "dockerLabels": labels,
            "portMappings": [{ "containerPort": 8080, "hostPort": 0 }] });
        let definition = json!({ "family": "web", "containerDefinitions": [app] });
        let breaker =
            json!({ "enable": true, "rollback": false, "thresholdConfiguration": { "type": "COUNT", "value": 1 } });
        let service = json!({ "serviceName": "shop_web", "taskDefinition": "web:7", "desiredCount": 2, "launchType": "EC2",
            "healthCheckGracePeriodSeconds": 0, "deploymentConfiguration": { "deploymentCircuitBreaker": breaker } });
        std::fs::write(folder.path().join("web.json"), definition.to_string())?;
        std::fs::write(folder.path().join("service.json"), service.to_string())?;
        Ok(Self { folder })
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn read(&self, name: &str) -> Result<String> {
        std::fs::read_to_string(self.file(name)).with_context(|| name.to_owned())
    }

    fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.folder.path()).env_clear().env("TMPDIR", self.file("tmp"));
        command
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("GITHUB_STEP_SUMMARY", self.file("page.md"));
        command
    }

    fn ci(&self, arguments: &[&str]) -> Command {
        let mut command = self.command(drydock_tests::binary());
        command.args(["ci", "--runtime", "simulated", "--task-definition", "web.json", "--service", "service.json"]);
        command.args(["--junit", "junit.xml"]).args(arguments);
        command
    }

    /// Neither a process nor a file.
    fn nothing_is_left(&self) -> Result<()> {
        let tmp = self.file("tmp");
        ensure!(std::fs::read_dir(&tmp)?.next().is_none(), "files are left in {}", tmp.display());
        let name = tmp.to_string_lossy().into_owned();
        let names_it = |process: &Path| {
            let line = std::fs::read(process.join("cmdline")).unwrap_or_default();
            String::from_utf8_lossy(&line).contains(&name)
        };
        let left = std::fs::read_dir("/proc")?.flatten().find(|process| names_it(&process.path()));
        ensure!(left.is_none(), "{left:?} is left");
        Ok(())
    }
}

fn holds(text: &str, parts: &[&str]) -> Result<()> {
    let missing = parts.iter().find(|part| !text.contains(**part));
    ensure!(missing.is_none(), "no {missing:?} in:\n{text}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_good_deployment_passes() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let project = Project::new(&json!({}))?;
    let ran = Run::of(&mut project.ci(&["--image", "app=shop:2", "--get", "shop_web:8080/health=200"]))?;
    ensure!(ran.code == 0, "{ran:?}");
    let verdict = "passed: 3 of 3 checks passed after ";
    holds(&ran.stdout, &["passed  shop_web: its tasks are healthy", "registered web:2", verdict])?;
    let counts = "tests=\"3\" failures=\"0\" errors=\"0\" skipped=\"0\"";
    let case = "classname=\"shop_web\" name=\"GET :8080/health is answered with 200\"";
    holds(&project.read("junit.xml")?, &[counts, case])?;
    holds(&project.read("page.md")?, &[verdict, "| passed | shop\\_web | its tasks are healthy |"])?;
    project.nothing_is_left()
}

/// Files as they are written for an account on AWS, and for larger machines than this one.
#[tokio::test(flavor = "multi_thread")]
async fn what_needs_an_account_is_replaced_or_left_out() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let project = Project::new(&json!({}))?;
    let app = json!({ "name": "app", "image": "<IMAGE>", "secrets": [{ "name": "TOKEN", "valueFrom": "/prod/token" }],
        "environmentFiles": [{ "type": "s3", "value": "arn:aws:s3:::config/app.env" }] });
    let definition = json!({ "family": "web", "containerDefinitions": [app], "executionRoleArn": "ecsTaskExecutionRole",
        "networkMode": "awsvpc", "requiresCompatibilities": ["FARGATE"], "cpu": "16384", "memory": "122880" });
    let service = json!({ "serviceName": "shop", "taskDefinition": "web", "desiredCount": 2,
        "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-1"] } },
        "capacityProviderStrategy": [{ "capacityProvider": "FARGATE_SPOT", "weight": 1 }],
        "serviceConnectConfiguration": { "enabled": true, "namespace": "prod" } });
    std::fs::write(project.file("web.json"), definition.to_string())?;
    std::fs::write(project.file("service.json"), service.to_string())?;
    let ran = Run::of(&mut project.ci(&["--start-image", "app=shop:1", "--summary", "reports/new/page.md"]))?;
    ensure!(ran.code == 0, "{ran:?}");
    holds(&ran.stdout, &["the secret TOKEN of app", "launchType FARGATE", "left out serviceConnectConfiguration"])?;
    holds(&project.read("reports/new/page.md")?, &["passed: 1 of 1 checks passed"])
}

/// What `aws ecs describe-…` wrote of an application in another region and cluster.
#[tokio::test(flavor = "multi_thread")]
async fn the_described_files_of_an_application_are_deployed() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let project = Project::new(&json!({}))?;
    let described = workspace::root().join("tests/described");
    std::fs::copy(described.join("task-definition.json"), project.file("web.json"))?;
    std::fs::copy(described.join("service.json"), project.file("service.json"))?;
    let ran = Run::of(&mut project.ci(&["--env", "A=b", "--image", "api=shop:2", "--get", "api:8080/health"]))?;
    ensure!(ran.code == 0, "{ran:?}");
    holds(&ran.stdout, &["api creates its log group /ecs/shop", "left out serviceRegistries", "passed: 3 of 3 checks"])
}

/// More tasks than a run has instances.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn tasks_with_a_fixed_port_find_room() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let project = Project::new(&json!({}))?;
    std::fs::write(project.file("web.json"), project.read("web.json")?.replace("\"hostPort\":0", "\"hostPort\":80"))?;
    std::fs::write(project.file("service.json"), r#"{"serviceName":"shop","taskDefinition":"web","desiredCount":4}"#)?;
    Run::of(&mut project.ci(&[]))?.ok().map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn the_first_failed_task_ends_the_run_of_one_service() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let project = Project::new(&json!({ "drydock.sim/http-status": "404", "drydock.sim/stop-ms": "600000" }))?;
    let service = json!({ "serviceName": "shop", "taskDefinition": "web", "healthCheckGracePeriodSeconds": 0 });
    std::fs::write(project.file("service.json"), service.to_string())?;
    let ran = Run::of(&mut project.ci(&["--get", "shop:8080/health=200"]))?;
    ensure!(ran.code == FAILED && !ran.stdout.contains("never ran"), "{ran:?}");
    holds(&ran.stderr, &["circuit breaker: 0 of 1 failures"])?;
    holds(&ran.stdout, &["FAILED: ECS deployment circuit breaker", "these codes: [404]"])
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_simulated_container_without_a_label_responds_to_a_get_with_200() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let project = Project::new(&json!({}))?;
    let ran = Run::of(&mut project.ci(&["--get", "shop_web:8080/health=404"]))?;
    ensure!(ran.code == FAILED, "{ran:?}");
    holds(&ran.stdout, &["these codes: [200]"])
}

/// The old image serves, and the new one answers otherwise than it should.
#[tokio::test(flavor = "multi_thread")]
async fn a_broken_deployment_fails_with_its_reason() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let project = Project::new(&json!({ "drydock.sim/http-status": "404", "drydock.sim/log-every-ms": "100" }))?;
    let get = ["--image", "app=shop:2", "--get", "shop_web:8080/health=200", "--summary", "own.md"];
    let ran = Run::of(project.ci(&get).env("GITHUB_ACTIONS", "true"))?;
    ensure!(ran.code == FAILED, "{ran:?}");
    let token = ran.stdout.lines().next().and_then(|line| line.strip_prefix("::stop-commands::"));
    let is_guarded = token.is_some_and(|token| ran.stdout.ends_with(&format!("\n::{token}::\n")));
    ensure!(is_guarded, "GitHub's runner would obey the container's log: {ran:?}");
    let why = ["Health checks failed with these codes: [404]", "The last lines of its log:", "app: line"];
    holds(
        &ran.stdout,
        &["FAILED  shop_web: its new image takes the place of the old one", "failed: 1 of 3 checks passed"],
    )?;
    holds(&ran.stdout, &why)?;
    let cause = format!("a task failed: failed the health check of target group ci-0-0: {}", why[0]);
    ensure!(!ran.stdout.contains("Try:"), "the cluster is gone, and what one could type: {}", ran.stdout);
    holds(
        &project.read("junit.xml")?,
        &["failures=\"2\" errors=\"0\" skipped=\"0\"", &format!("<failure message=\"{cause}\">")],
    )?;
    holds(&project.read("junit.xml")?, &why)?;
    holds(
        &project.read("own.md")?,
        &[
            "| **failed** | shop\\_web |",
            "| **failed** | shop\\_web | GET :8080/health",
            &format!("```text\n{cause}\nservice shop_web: "),
        ],
    )?;
    holds(&project.read("own.md")?, &why)?;
    ensure!(!project.file("page.md").exists(), "--summary names another file");
    project.nothing_is_left()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_port_on_which_nothing_answers_is_named() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let project = Project::new(&json!({ "drydock.sim/healthy-after-ms": "600000" }))?;
    let ran = Run::of(&mut project.ci(&["--get", "shop_web:8080/health=200"]))?;
    ensure!(ran.code == FAILED, "{ran:?}");
    holds(&project.read("junit.xml")?, &["<failure message=\"container app sent no HTTP response on port 8080: "])
}

/// To ECS, a task behind a load balancer is healthy from its first answer on.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_task_that_answers_and_then_crashes_fails_the_run() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let project = Project::new(&json!({ "drydock.sim/run-for-ms": "15000", "drydock.sim/exit-code": "7" }))?;
    let ran = Run::of(&mut project.ci(&["--get", "shop_web:8080/health=200", "--healthy-after", "90s"]))?;
    ensure!(ran.code == FAILED, "{ran:?}");
    holds(&ran.stdout, &["exited with code 7"])
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn an_interrupted_run_leaves_nothing() -> Result<()> {
    let _stage = Stage::share(false).await?;
    let project = Project::new(&json!({ "drydock.sim/stop-ms": "600000" }))?;
    let run = Process::start("ci", project.ci(&["--healthy-after", "1h"]), &project.file("ci.log"))?;
    wait::holds("its tasks run", RUN_MAX, async || holds(&run.output(), &["2 running"])).await?;
    run.signal(Signal::INT)?;
    assert_eq!(run.ended(RUN_MAX).await?.code(), Some(INTERRUPTED));
    project.nothing_is_left()
}

/// What the composite action makes of its inputs.
#[test]
fn the_action_passes_its_inputs_on() -> Result<()> {
    let action = std::fs::read_to_string(workspace::root().join("examples/github-action/action.yml"))?;
    let (_, script) = action.split_once("      run: |\n").context("a script")?;
    let project = Project::new(&json!({}))?;
    let mut shell = project.command("bash");
    shell.args(["-euo", "pipefail", "-c", script]).env("PROGRAM", "echo");
    shell
        .env("TASK_DEFINITIONS", "web.json\n")
        .env("SERVICES", "a b.json\n$(c).json")
        .env("IMAGES", "")
        .env("GETS", "");
    shell.env("WITHIN", "3m").env("RUNTIME", "auto").env("JUNIT", "").env("HEALTHY_AFTER", "5s");
    shell.env("START_IMAGES", "app=shop:1").env("VARIABLES", "A=b c");
    let expected = "ci --within=3m --healthy-after=5s --runtime=auto --task-definition=web.json \
                    --service=a b.json --service=$(c).json --start-image=app=shop:1 --env=A=b c\n";
    assert_eq!(Run::of(&mut shell)?.ok()?, expected);
    Ok(())
}
