//! Whole Terraform stacks, as people write them, on `drydock up`: each applies while the leader is killed, plans nothing afterwards,
//! answers at its address, rolls out another image, and leaves nothing. They are in the folder `DRYDOCK_TEST_STACKS`, and share one
//! cluster, because Terraform mostly waits.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::{call_in, done};
use drydock_tests::process::{Process, Run};
use drydock_tests::stage::{self, Stage};
use drydock_tests::wait;
use rustix::process::{Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::Handle;

use crate::aws::{client, has_terraform, provider_mirror};
use crate::clean::{pids, up};

/// Eight of Terraform share the processors.
const WAIT: Duration = Duration::from_secs(420);

/// A stack's folder, the image that is changed, and what is asked at its `url`: text that is replaced in it, and the status.
type Stack = (&'static str, &'static str, &'static [(&'static str, &'static str, &'static str)]);

const ANSWERS: &[(&str, &str, &str)] = &[("", "", "200")];
const STACKS: [Stack; 8] = [
    ("tf-web-public", "nginx:1.27", ANSWERS),
    ("tf-api-private", "python:3.12-slim", ANSWERS),
    ("tf-paths-modules", "whoami:v1.10", &[("", "", "200"), ("catalog", "cart", "200"), ("catalog", "other", "404")]),
    ("tf-https", "nginx:1.27", &[("", "", "200"), ("https", "http", "301")]),
    ("tf-ec2-bridge", "httpd:2.4", ANSWERS),
    ("tf-queue-worker", "busybox:1.36", &[]),
    ("tf-nlb", "nginx:1.27", ANSWERS),
    ("tf-blue-green", "amazon-ecs-sample:latest", ANSWERS),
];

/// A cluster of `drydock up`.
#[derive(Clone)]
pub(super) struct Up {
    pub(super) folder: PathBuf,
    api: String,
    pub(super) aws: String,
}

impl Up {
    pub(super) async fn start(folder: &Path, more: &[&str]) -> Result<(Self, Process)> {
        let folder = folder.join("data");
        let mut command = up(&folder, &["--fast", "--api-port", "0", "--aws-port", "0"]);
        command.args(more);
        let running = Process::start("up", command, &folder.with_extension("log"))?;
        wait::holds("up is ready", WAIT, async || {
            ensure!(running.output().contains("Ctrl-C"), "{}", running.output());
            Ok(())
        })
        .await?;
        let output = running.output();
        let rows = output.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        let rows: Vec<Vec<&str>> = rows.filter(|row| row.len() == 4 && row[2].starts_with("http://")).collect();
        let api = rows.iter().map(|row| row[1]).collect::<Vec<_>>().join(",");
        // One that isn't killed, where there is a choice.
        let aws = rows.iter().min_by_key(|row| row[3] == "LEADER").context("no controller")?[2];
        Ok((Self { folder, api, aws: aws.trim_start_matches("http://").to_owned() }, running))
    }

    pub(super) fn drydock(&self, arguments: &[&str]) -> Result<String> {
        Run::of(Command::new(drydock_tests::binary()).args(["--endpoint", &self.api]).args(arguments))?.ok()
    }

    fn kill_leader(&self) -> Result<()> {
        let listed = self.drydock(&["controller", "list"])?;
        let leader = listed.lines().find(|line| line.contains("LEADER")).and_then(|line| line.split(' ').next());
        let found = pids(&self.folder.join(format!("{}.json", leader.context("nobody leads")?)))?;
        Ok(kill_process(*found.first().context("no such process")?, Signal::KILL)?)
    }

    /// The images of the tasks that aren't to stop in the cluster of an ARN, with whether each runs.
    fn images(&self, cluster: &str) -> Result<Vec<(String, bool)>> {
        let region = cluster.split(':').nth(3).context("no region")?;
        let there =
            |words: &[&str]| self.drydock(&[&["--region", region, "--cluster", cluster, "task"], words].concat());
        let ids = there(&["list", "--quiet"])?;
        let described = there(&["describe", "--output", "json"].into_iter().chain(ids.lines()).collect::<Vec<_>>())?;
        let tasks = serde_json::from_str::<Value>(&described)?["tasks"].take();
        let of = |task: &Value| (task["containers"][0]["image"].to_string(), task["lastStatus"] == "RUNNING");
        Ok(tasks.as_array().context("no tasks")?.iter().map(of).collect())
    }
}

/// Copies a folder, or one onto itself, with a text replaced in its files.
fn copy(from: &Path, to: &Path, (old, new): (&str, &str)) -> Result<()> {
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let (path, name) = entry.map(|entry| (entry.path(), entry.file_name()))?;
        if path.is_dir() && name != ".terraform" {
            copy(&path, &to.join(name), (old, new))?;
        } else if path.is_file() && !name.to_string_lossy().contains("tfstate") {
            std::fs::write(to.join(name), std::fs::read_to_string(&path)?.replace(old, new))?;
        }
    }
    Ok(())
}

fn terraform(up: &Up, home: &Path, arguments: &[&str]) -> Result<String> {
    let mut command = client("terraform", home);
    command.env("AWS_ENDPOINT_URL", format!("http://{}", up.aws)).env("CHECKPOINT_DISABLE", "1");
    command.env_remove("TF_CLI_CONFIG_FILE").env("TF_CLI_ARGS", "-no-color").args(arguments);
    let Run { code, stdout, stderr, .. } = Run::of(&mut command)?;
    // Its errors first: a plan is longer than what anybody reads.
    let last: Vec<&str> = stdout.lines().collect();
    let last = last[last.len().saturating_sub(40)..].join("\n");
    ensure!(code == 0, "terraform {arguments:?}: exit code {code}\n{stderr}\n…\n{last}");
    Ok(stdout)
}

fn state_of(home: &Path) -> Result<Value> {
    Ok(serde_json::from_slice(&std::fs::read(home.join("terraform.tfstate"))?)?)
}

/// The attributes of the first resource of a type.
fn resource<'a>(state: &'a Value, kind: &str) -> Option<&'a Value> {
    let found = state["resources"].as_array()?.iter().find(|one| one["type"] == kind)?;
    Some(&found["instances"][0]["attributes"])
}

/// Deploys the stack's task definition where that is CodeDeploy's work, and not Terraform's.
fn code_deploy(up: &Up, state: &Value) -> Result<()> {
    let Some(group) = resource(state, "aws_codedeploy_deployment_group") else { return Ok(()) };
    let definition =
        resource(state, "aws_ecs_task_definition").and_then(|one| one["arn"].as_str()).context("no definition")?;
    let properties =
        json!({"TaskDefinition": definition, "LoadBalancerInfo": {"ContainerName": "web", "ContainerPort": 80}});
    let spec = json!({"version": 0.0, "Resources": [{"TargetService": {"Type": "AWS::ECS::Service", "Properties": properties}}]});
    let request = json!({"applicationName": group["app_name"], "deploymentGroupName": group["deployment_group_name"],
        "revision": {"revisionType": "AppSpecContent", "appSpecContent": {"content": spec.to_string()}}});
    let scope = format!("{}/codedeploy", definition.split(':').nth(3).context("no region")?);
    let answer = call_in(&up.aws, &scope, "CodeDeploy_20141006.CreateDeployment", &request)?;
    ensure!(answer.status == 200, "{}", answer.body);
    Ok(())
}

async fn come_and_go(up: Up, source: PathBuf, (name, image, asks): Stack) -> Result<()> {
    let home = up.folder.with_file_name(name);
    copy(&source.join(name), &home, ("", ""))?;
    let mirror = format!("-plugin-dir={}", provider_mirror().context("no mirror")?.display());
    terraform(&up, &home, &["init", &mirror])?;
    terraform(&up, &home, &["apply", "-auto-approve"])?;
    terraform(&up, &home, &["plan", "-detailed-exitcode"])?;
    let state = state_of(&home)?;
    for (old, new, status) in asks {
        let url = state["outputs"]["url"]["value"].as_str().context("no url")?.replacen(old, new, 1);
        wait::holds(&url, WAIT, async || {
            let asked =
                ["--silent", "--insecure", "--noproxy", "*", "--output", "/dev/null", "--write-out", "%{http_code}"];
            let answer = Run::of(Command::new("curl").args(asked).arg(&url))?.stdout;
            ensure!(answer == *status, "{answer}");
            Ok(())
        })
        .await?;
    }
    let cluster = resource(&state, "aws_ecs_cluster").and_then(|one| one["arn"].as_str()).context("no cluster")?;
    copy(&home, &home, (image, &format!("{image}-next")))?;
    terraform(&up, &home, &["apply", "-auto-approve"])?;
    code_deploy(&up, &state_of(&home)?)?;
    wait::holds("the next image runs", WAIT, async || {
        let images = up.images(cluster)?;
        ensure!(images.iter().all(|(image, runs)| image.contains("-next") && *runs), "{images:?}");
        Ok(())
    })
    .await?;
    terraform(&up, &home, &["destroy", "-auto-approve"]).map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_stack_comes_and_goes() -> Result<()> {
    let Some(source) = std::env::var_os("DRYDOCK_TEST_STACKS").map(PathBuf::from).filter(|_| has_terraform()) else {
        drydock_tests::skipped("DRYDOCK_TEST_STACKS names no folder of stacks");
        return Ok(());
    };
    let runtime = std::env::var("DRYDOCK_TEST_STACKS_RUNTIME").unwrap_or_else(|_| "simulated".to_owned());
    let _stage = Stage::take().await?;
    let folder = TempDir::with_prefix_in("stacks-", stage::scratch())?;
    let (up, running) =
        Up::start(folder.path(), &["--runtime", &runtime, "--instance-cpu", "16384", "--instance-memory", "32768"])
            .await?;
    let begun = STACKS.map(|stack| {
        let (up, source) = (up.clone(), source.clone());
        (stack.0, tokio::task::spawn_blocking(move || Handle::current().block_on(come_and_go(up, source, stack))))
    });
    wait::holds("a stack has made its cluster", WAIT, async || {
        ensure!(done(&up.aws, "ListClusters", &json!({}))?["clusterArns"][1].is_string(), "none has");
        Ok(())
    })
    .await?;
    up.kill_leader()?;
    let mut failures = Vec::new();
    for (name, stack) in begun {
        failures.extend(stack.await?.err().map(|error| format!("{name}: {error:#}")));
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n"));

    let clusters = done(&up.aws, "ListClusters", &json!({}))?["clusterArns"].take();
    ensure!(clusters[1].is_null(), "{clusters}");
    let left =
        [up.drydock(&["status"])?, up.drydock(&["load-balancer", "list"])?, up.drydock(&["names", "show"])?].concat();
    ensure!(!["only recorded", "has clusters", " active ", " 10."].iter().any(|text| left.contains(text)), "{left}");
    running.terminate(WAIT).await.map(drop)
}
