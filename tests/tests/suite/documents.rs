//! The commands that README.md and the pages of docs/ show, run as written, one after the other, in the root of the tree, with an
//! empty home. `drydock` and `cargo run --` are the program that was just built; `up` gets a folder and
//! ports of its own, and everything else is told these ports as a user would tell them, by the environment.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use drydock_tests::console::{NOT_RUN, PAGES_RUN, PAGES_WITH_SNIPPETS, commands};
use drydock_tests::process::{Process, Run};
use drydock_tests::stage::{self, Stage};
use drydock_tests::{ports, wait, workspace};
use tempfile::TempDir;

use crate::false_alarms;

/// What the README writes for the program in a clone that hasn't installed it.
const FROM_SOURCE: &str = "cargo run --";
/// Time in which `up` must say that it is ready, and a command that follows something must show something.
const ANSWER_MAX: Duration = Duration::from_secs(60);

/// Ports that `up` takes for three controllers from `--api-port` on.
const PORTS_OF_UP: u32 = 30;
/// `up --api-port P` serves AWS's clients at P + 2.
const AWS_AFTER_API: u16 = 2;

/// What `aws ecs wait` waits for, as AWS's clients have it, but for the time between two looks: a second, not fifteen.
const WAITERS: &str = r#"{"version": 2, "waiters": {
    "ServicesStable": {"operation": "DescribeServices", "delay": 1, "maxAttempts": 300, "acceptors": [
        {"matcher": "pathAny", "argument": "failures[].reason", "expected": "MISSING", "state": "failure"},
        {"matcher": "pathAny", "argument": "services[].status", "expected": "INACTIVE", "state": "failure"},
        {"matcher": "path", "expected": true, "state": "success",
         "argument": "length(services[?!(length(deployments) == `1` && runningCount == desiredCount)]) == `0`"}]},
    "ServicesInactive": {"operation": "DescribeServices", "delay": 1, "maxAttempts": 300, "acceptors": [
        {"matcher": "pathAny", "argument": "services[].status", "expected": "INACTIVE", "state": "success"}]}}}"#;

/// Pages that break a service on purpose to show a rollback, each with that service.
const BROKEN_ON_PURPOSE: [(&str, &str); 2] = [("docs/guides/tutorial.md", "api"), ("docs/guides/aws.md", "front")];

/// The reference's capacity provider is for a group that no agent joins, and the page says that `drydock check` reports it.
const PROVIDER_WITHOUT_GROUP: (&str, &str) = ("docs/reference/cli.md", "spare");

/// A snippet's lines that begin like this are skipped. Logs and responses arrive later than a script asks for them, and the
/// cluster has no Docker engine.
const SKIPPED_IN_SNIPPETS: [&str; 4] =
    ["aws logs filter-log-events ", "curl ", "docker ", "aws ecr get-login-password | docker "];

/// A shell in which the commands of one page are run.
struct Shell {
    folder: TempDir,
    path: String,
    endpoint: String,
    port: u16,
    up: Option<Process>,
    /// What the page exports, for the commands after it.
    exports: String,
}

impl Shell {
    fn new() -> Result<Self> {
        let folder = TempDir::with_prefix_in("documents-", stage::scratch())?;
        std::fs::create_dir(folder.path().join("home"))?;
        let waiters = folder.path().join("models/ecs/2014-11-13");
        std::fs::create_dir_all(&waiters)?;
        std::fs::write(waiters.join("waiters-2.json"), WAITERS)?;
        let bin = folder.path().join("bin");
        std::fs::create_dir(&bin)?;
        std::os::unix::fs::symlink(drydock_tests::binary(), bin.join("drydock"))?;
        let port = ports::free_row(PORTS_OF_UP)?;
        let endpoint: Vec<String> = (0..3).map(|at| format!("127.0.0.1:{}", port + at * 10)).collect();
        let path = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap_or_default());
        Ok(Self { folder, path, endpoint: endpoint.join(","), port, up: None, exports: String::new() })
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new("sh");
        command.arg("-c").arg(format!("{}{line}", self.exports)).current_dir(workspace::root()).env_clear();
        command.env("PATH", &self.path).env("HOME", self.folder.path().join("home"));
        command.env("DRYDOCK_ENDPOINT", &self.endpoint).env("AWS_EC2_METADATA_DISABLED", "true");
        // Version 1 of the AWS CLI ignores AWS_ENDPOINT_URL for SQS. Such a request must fail at the test's own port, and never leave.
        command.env("HTTPS_PROXY", format!("http://127.0.0.1:{}", self.port)).env("NO_PROXY", "127.0.0.1,localhost");
        command.env("AWS_PAGER", "").env("AWS_DATA_PATH", self.folder.path().join("models"));
        command
    }

    async fn run(&mut self, line: &str) -> Result<()> {
        let line = line.replace(FROM_SOURCE, "drydock");
        if line.starts_with("export ") {
            let endpoint = format!("127.0.0.1:{}", self.port + AWS_AFTER_API);
            self.exports += &format!("{}; ", line.replace("127.0.0.1:4566", &endpoint));
            return Ok(());
        }
        let logs = self.folder.path().to_path_buf();
        if line.starts_with("drydock up") && !line.contains("--once") {
            self.end_up().await?;
            let data = self.folder.path().join("data");
            // Tasks count as healthy after a second instead of ECS's 40: every `--wait` waits for that.
            let place = format!("--api-port {} --data-dir {}", self.port, data.display());
            // Simulated: the examples' images needn't be had here (`containers` is for Docker, and .ci/run).
            let line = format!("exec {line} {place} --healthy-after 1s --runtime simulated");
            // Of this one alone: what an earlier one said would tell that it is ready.
            let log = logs.join("up.log");
            if log.exists() {
                std::fs::remove_file(&log)?;
            }
            let up = Process::start("up", self.command(&line), &log)?;
            self.up = Some(up);
            return self.ready().await;
        }
        if line.contains("--follow") {
            let line = format!("exec {line}");
            let follower = Process::start("follower", self.command(&line), &logs.join("follow.log"))?;
            wait::holds(&line, ANSWER_MAX, async || {
                ensure!(!follower.output().is_empty(), "shows nothing");
                Ok(())
            })
            .await?;
            return follower.kill();
        }
        let run = Run::of(&mut self.command(&line))?;
        run.ok().map(|_| ())
    }

    async fn ready(&mut self) -> Result<()> {
        let up = self.up.as_mut().context("up was started")?;
        wait::holds("up is ready", ANSWER_MAX, async || {
            ensure!(up.output().contains("Ctrl-C"), "{}", up.output());
            Ok(())
        })
        .await?;
        Ok(())
    }

    fn drydock(&self) -> Command {
        let mut command = Command::new(drydock_tests::binary());
        command.env_clear().env("DRYDOCK_ENDPOINT", &self.endpoint);
        command
    }

    async fn end_up(&mut self) -> Result<()> {
        let Some(up) = self.up.take() else { return Ok(()) };
        let status = up.terminate(ANSWER_MAX).await?;
        ensure!(status.success(), "up ended with {status}");
        Ok(())
    }
}

/// Runs what a page shows.
async fn run_page(page: &str) -> Result<()> {
    let text = std::fs::read_to_string(workspace::root().join(page))?;
    let mut shell = Shell::new()?;
    for line in commands(&text) {
        if NOT_RUN.iter().any(|(beginning, _)| line.starts_with(beginning)) {
            continue;
        }
        println!("{page}: $ {line}");
        shell.run(&line).await.with_context(|| format!("{page}: $ {line}"))?;
    }
    if shell.up.is_some() {
        false_alarms::ensure_none_except(&mut shell.drydock(), |failure| {
            let resource = (page, failure.resource_name.as_str());
            if failure.is_failing_here {
                BROKEN_ON_PURPOSE.contains(&resource)
            } else {
                resource == PROVIDER_WITHOUT_GROUP && failure.finding["name"] == "refused-on-aws"
            }
        })
        .with_context(|| page.to_owned())?;
    }
    shell.end_up().await?;
    let left: Vec<_> = std::fs::read_dir(Path::new(&shell.folder.path().join("home")))?.collect();
    println!("{page}: {} entries left in HOME", left.len());
    Ok(())
}

/// Runs all the pages at once, each on a thread of its own: most of the time they wait for a service to be stable.
async fn run_pages(pages: &[&str]) -> Result<()> {
    let _stage = Stage::take().await?;
    let run = |page| tokio::runtime::Runtime::new()?.block_on(run_page(page));
    std::thread::scope(|scope| {
        let threads: Vec<_> = pages.iter().map(|page| scope.spawn(move || run(page))).collect();
        threads.into_iter().try_for_each(|page| page.join().map_err(|_| anyhow!("a page's thread panicked"))?)
    })
}

#[tokio::test]
#[ignore = "needs aws, curl"]
async fn every_command_of_the_readme_works() -> Result<()> {
    run_pages(&["README.md"]).await
}

#[tokio::test]
#[ignore = "full; needs aws, curl"]
async fn every_command_of_the_other_pages_works() -> Result<()> {
    run_pages(&PAGES_RUN.into_iter().filter(|page| *page != "README.md").collect::<Vec<_>>()).await
}

#[tokio::test]
#[ignore = "full; needs aws"]
async fn the_snippets_that_open_the_pages_would_work_on_aws() -> Result<()> {
    let _stage = Stage::take().await?;
    let mut shell = Shell::new()?;
    shell.run("drydock up --controllers 1 --fast --example web").await?;
    shell.run("export AWS_ENDPOINT_URL=http://127.0.0.1:4566 AWS_DEFAULT_REGION=us-east-1").await?;
    shell.run("export AWS_ACCESS_KEY_ID=any AWS_SECRET_ACCESS_KEY=any").await?;
    // Some snippets write files, so they don't run in the source tree.
    std::os::unix::fs::symlink(workspace::root().join("examples"), shell.folder.path().join("examples"))?;
    let endpoint = format!("127.0.0.1:{}", shell.port + AWS_AFTER_API);
    for page in PAGES_WITH_SNIPPETS {
        let text = std::fs::read_to_string(workspace::root().join(format!("docs/services/{page}.md")))?;
        let snippet = text.split("```sh\n").nth(1).and_then(|rest| rest.split("```").next()).context(page)?;
        let lines = snippet.lines().filter(|line| !SKIPPED_IN_SNIPPETS.iter().any(|start| line.starts_with(start)));
        let script = lines.collect::<Vec<_>>().join("\n").replace("127.0.0.1:4566", &endpoint);
        Run::of(shell.command(&format!("set -e\n{script}")).current_dir(shell.folder.path()))?.ok().context(page)?;
    }
    false_alarms::ensure_none(&mut shell.drydock())?;
    shell.end_up().await
}
