//! `up -d`, `ps`, `logs`, `run`, `status` and `down`, with real processes and simulated containers.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::process::{Process, Run};
use drydock_tests::wait;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

const UP: &str = "up -d --runtime simulated --controllers 1 --instances 1 --api-port 0 --fast";

/// A user's home folder, without Docker.
struct Home(tempfile::TempDir);

impl Home {
    fn path(&self) -> &Path {
        self.0.path()
    }

    fn data(&self) -> PathBuf {
        self.path().join("drydock/up")
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(Options::default().program);
        command.args(line.split(' ')).current_dir(self.path()).env_clear();
        command.env("XDG_DATA_HOME", self.path()).env("DOCKER_HOST", "unix:///nonexistent");
        if let Ok(layout) = std::fs::read(self.data().join("up.json")) {
            let layout: Value = serde_json::from_slice(&layout).unwrap();
            command.env("DRYDOCK_ENDPOINT", format!("127.0.0.1:{}", layout["controllers"][0]["api_port"]));
        }
        command
    }

    #[track_caller]
    fn expect(&self, line: &str, code: i32, text: &str) -> String {
        let run = Run::of(&mut self.command(line)).unwrap();
        assert!(run.code == code && (run.stdout.contains(text) || run.stderr.contains(text)), "{line}: {run:?}");
        run.stdout
    }

    fn spawn(&self, name: &str, line: &str) -> Result<Process> {
        Process::start(name, self.command(line), &self.path().join(name))
    }
}

impl Drop for Home {
    fn drop(&mut self) {
        // A failed test must not leave its cluster running.
        drop(self.command("down").output());
    }
}

fn definition(family: &str, labels: &Value) -> Value {
    json!({
        "family": family, "networkMode": "awsvpc", "cpu": "256", "memory": "512", "requiresCompatibilities": ["FARGATE"],
        "containerDefinitions": [{ "name": "app", "image": family, "dockerLabels": labels }],
    })
}

async fn prints(process: &Process, text: &str) -> Result<()> {
    let has_printed = async || {
        ensure!(process.output().contains(text), "{}", process.output());
        Ok(())
    };
    wait::holds(text, SETTLE_MAX, has_printed).await.map(drop)
}

#[tokio::test]
async fn a_cluster_in_the_background_serves_the_daily_commands() -> Result<()> {
    let home = Home(tempfile::tempdir()?);
    home.expect("up -d --controllers 9", 2, "--controllers must be");
    home.expect(&format!("{UP} --example web"), 0, "until `drydock down`");
    home.expect(UP, 0, "already running");
    assert!(home.expect("status", 0, "default  us-east-1  http://").starts_with("SERVICE"));
    let follower = home.spawn("logs", "logs -f --tail 1")?;
    prints(&follower, " | web: ").await?;

    home.expect("cluster create shop --region eu-west-1", 0, "shop");
    for (name, run_time) in [("job", "1"), ("slow", "3600000")] {
        let labels = json!({ "drydock.sim/run-for-ms": run_time, "drydock.sim/exit-code": "7" });
        std::fs::write(home.path().join("task.json"), definition(name, &labels).to_string())?;
        home.expect("task-definition register -f task.json --region eu-west-1", 0, name);
        let settings = "--desired-count 0 --launch-type FARGATE --subnet subnet-1 --cluster shop --region eu-west-1";
        home.expect(&format!("service create {name} -t {name} {settings}"), 0, name);
    }
    assert_eq!(home.expect("run job -e A=b -- migrate --all", 7, "exits with code 7"), "app: started from job\n");
    home.expect("run job --container db -- true", 2, "one of: app");
    home.expect("run web -- true", 1, "simulates its containers");
    prints(&follower, " | app: started from job").await?;
    follower.kill()?;
    assert!(home.expect("logs web family:job", 0, "\nrun:job ").starts_with("web     "));
    home.expect("logs web wbe", 1, "or task wbe");

    let slow = home.spawn("run", "run slow -e A=b -- sleep 3600")?;
    prints(&slow, "started from slow").await?;
    let rows: Vec<Value> = serde_json::from_str(&home.expect("ps -o json", 0, "http://"))?;
    let row = rows.iter().find(|row| row["name"] == "run:slow" && row["region"] == "eu-west-1").context("no row")?;
    let id = row["taskId"].as_str().context("no id")?;
    slow.signal(Signal::INT)?;
    assert_eq!(slow.ended(SETTLE_MAX).await?.code(), Some(130));
    home.expect(&format!("task explain {id:.8}"), 0, "drydock run was interrupted");
    let described: Value = serde_json::from_str(&home.expect(&format!("task describe {id} -o json"), 0, "STOPPED"))?;
    let expected =
        json!({ "name": "app", "command": ["sleep", "3600"], "environment": [{ "name": "A", "value": "b" }] });
    assert_eq!(described["tasks"][0]["overrides"]["containerOverrides"][0], expected);

    home.expect("down", 0, "data is kept");
    home.expect(UP, 0, "ready after");
    home.expect("ps", 0, "slow");
    home.expect("down -v", 0, "removed");
    assert!(!home.data().exists());
    home.expect("down -v", 0, "there is no cluster");
    Ok(())
}

#[tokio::test]
#[ignore = "full"]
async fn down_stops_a_foreground_cluster_and_never_a_stranger() -> Result<()> {
    let home = Home(tempfile::tempdir()?);
    let foreground = home.spawn("up", &UP.replace(" -d", ""))?;
    prints(&foreground, "Ctrl-C stops").await?;
    home.expect("down", 0, "stopping the cluster");
    assert!(foreground.ended(SETTLE_MAX).await?.success());

    let starts = [home.spawn("first", UP)?, home.spawn("second", UP)?];
    for start in starts {
        assert!(start.ended(SETTLE_MAX).await?.success());
    }
    let lock = home.data().join("up.lock");
    let signature = std::fs::read_to_string(&lock)?;
    let id = signature.split([' ', ')']).find_map(|word| word.parse::<i32>().ok()).context("no process")?;
    kill_process(Pid::from_raw(id).context("no process")?, Signal::KILL)?;
    // This test stands in for a process that has got the same id.
    std::fs::write(&lock, signature.replacen(&id.to_string(), &std::process::id().to_string(), 1))?;
    std::fs::write(home.data().join("notes.txt"), "")?;
    home.expect("down -v", 0, "kept the folder");
    assert_eq!(std::fs::read_dir(home.data())?.count(), 1);
    Ok(())
}

#[tokio::test]
#[ignore = "full"]
async fn following_logs_loses_and_repeats_no_line_in_a_failover() -> Result<()> {
    let mut cluster = Cluster::start(Options { controllers: 3, instances: 1, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let container =
        json!({ "name": "app", "image": "app", "memory": 64, "dockerLabels": { "drydock.sim/log-every-ms": "100" } });
    ecs.register(&json!({ "family": "talk", "containerDefinitions": [container] })).await?;
    ecs.create_service("early", "talk", 1).await?;
    let log = cluster.folder().join("follow.log");
    let follower = Process::start("logs", cluster.client(&["logs", "-f"]), &log)?;
    prints(&follower, "app: line ").await?;
    let leader = cluster.leader().await?;
    cluster.controllers[leader].kill()?;
    cluster.command(&["service", "create", "late", "-t", "talk", "--desired-count", "1"])?.ok()?;
    prints(&follower, "\nlate ").await?;
    let numbers = || -> Result<Vec<usize>> {
        let text = std::fs::read_to_string(&log)?;
        let lines = text.lines().filter(|line| line.starts_with("early "));
        Ok(lines.filter_map(|line| line.split_once("app: line ")?.1.parse().ok()).collect())
    };
    let count = numbers()?.len();
    let continues = async || Some(numbers()?).filter(|numbers| numbers.len() > count + 10).context("no new lines");
    let (numbers, _) = wait::until("the first log continues", SETTLE_MAX, continues).await?;
    assert_eq!(numbers, Vec::from_iter(1..=numbers.len()));
    follower.kill()?;
    cluster.finish().await
}
