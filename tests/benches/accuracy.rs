//! How well rehearsals predict correct deployments on Docker. Five different services are each rehearsed and then deployed in every
//! round. Two of them have a spell of slow starts that ends one deployment before the first round.
//!
//! `cargo bench -p drydock-tests --bench accuracy -- [--rounds N]`
//!
//! `DRYDOCK_BIN` names another program. Measured deployments run one at a time, because a rehearsal can't know of other work on the machine.
#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

mod cleanup;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use drydock_proto::ecs::DesiredStatus;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::{Engine, IMAGE};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::process::Run;
use drydock_tests::{balancer, ports};
use serde_json::{Value, json};

const ROUNDS: usize = 4;
/// The start time during a spell. It is longer than a new target may take, so the load balancer's tasks are unhealthy at first.
const SLOW_SECONDS: u32 = 17;
/// The share of the real durations that must lie in their ranges.
const HITS_MIN_PERCENT: usize = 80;
/// The limit for each side of a range, as a percentage of its median.
const SIDE_MAX_PERCENT: f64 = 30.0;

struct Service {
    name: &'static str,
    tasks: u32,
    minimum_percent: u32,
    maximum_percent: u32,
    launch_type: &'static str,
    network_mode: &'static str,
    start_seconds: u32,
    has_load_balancer: bool,
    has_container_check: bool,
    has_slow_spell: bool,
}

const PLAIN: Service = Service {
    name: "plain",
    tasks: 2,
    minimum_percent: 100,
    maximum_percent: 200,
    launch_type: "EC2",
    network_mode: "bridge",
    start_seconds: 0,
    has_load_balancer: false,
    has_container_check: false,
    has_slow_spell: false,
};
const BALANCED: Service = Service { network_mode: "awsvpc", has_load_balancer: true, ..PLAIN };
const SERVICES: [Service; 5] = [
    Service { tasks: 4, minimum_percent: 50, maximum_percent: 100, ..PLAIN },
    Service { name: "worker", has_container_check: true, has_slow_spell: true, ..PLAIN },
    Service { name: "web", start_seconds: 2, has_slow_spell: true, ..BALANCED },
    Service { name: "api", tasks: 1, start_seconds: 1, has_container_check: true, ..BALANCED },
    Service { name: "fargate", tasks: 3, maximum_percent: 170, launch_type: "FARGATE", ..BALANCED },
];

/// A rehearsal and the deployment after it, in seconds.
struct Trial {
    low: f64,
    median: f64,
    high: f64,
    real: f64,
}

impl Trial {
    fn is_hit(&self) -> bool {
        (self.low..=self.high).contains(&self.real)
    }

    fn widest_side_percent(&self) -> f64 {
        (self.median - self.low).max(self.high - self.median) / self.median * 100.0
    }
}

fn rounds() -> Result<usize> {
    let arguments: Vec<String> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    match arguments.as_slice() {
        [] => Ok(ROUNDS),
        [flag, count] if flag == "--rounds" => {
            count.parse().ok().filter(|count| *count > 0).context("--rounds needs a positive number")
        }
        _ => bail!("usage: accuracy [--rounds N]"),
    }
}

fn run(cluster: &Cluster, line: &str) -> Result<Run> {
    Run::of(cluster.client(&line.split(' ').collect::<Vec<_>>()).current_dir(cluster.folder()))
}

fn run_with_file(cluster: &Cluster, line: &str, document: &Value) -> Result<String> {
    std::fs::write(cluster.folder().join("request.json"), document.to_string())?;
    run(cluster, &format!("{line} -f request.json"))?.ok()
}

impl Service {
    fn folder(&self, cluster: &Cluster) -> PathBuf {
        cluster.folder().join(self.name)
    }

    /// The delay is in a file, so that slow and quick tasks have the same definition.
    fn set_delay(&self, cluster: &Cluster, seconds: u32) -> Result<()> {
        std::fs::create_dir_all(self.folder(cluster))?;
        Ok(std::fs::write(self.folder(cluster).join("delay"), seconds.to_string())?)
    }

    fn definition(&self, cluster: &Cluster) -> Value {
        let delay = if self.has_slow_spell { "$(cat /data/delay)".to_owned() } else { self.start_seconds.to_string() };
        let script = format!("trap 'exit 0' TERM; sleep {delay}; echo ok >/index.html; busybox httpd -f -h / & wait");
        let mut container = json!({ "name": "app", "image": IMAGE, "command": ["sh", "-c", script] });
        let mut definition = json!({ "family": self.name, "networkMode": self.network_mode, "cpu": "256", "memory": "512",
            "requiresCompatibilities": [self.launch_type] });
        if self.has_load_balancer {
            container["portMappings"] = json!([{ "containerPort": 80 }]);
        }
        if self.has_container_check {
            container["healthCheck"] = json!({ "command": ["CMD", "cat", "/index.html"], "interval": 5, "retries": 5 });
        }
        if self.has_slow_spell {
            container["mountPoints"] = json!([{ "sourceVolume": "data", "containerPath": "/data", "readOnly": true }]);
            definition["volumes"] = json!([{ "name": "data", "host": { "sourcePath": self.folder(cluster) } }]);
        }
        definition["containerDefinitions"] = json!([container]);
        definition
    }

    /// Returns the group's ARN.
    fn create_target_group(&self, cluster: &Cluster) -> Result<String> {
        let name = self.name;
        let check = json!({ "Protocol": "HTTP", "Port": 80, "TargetType": "ip", "VpcId": "vpc-1",
            "HealthCheckIntervalSeconds": 5, "HealthCheckTimeoutSeconds": 2, "HealthyThresholdCount": 2 });
        let response = run_with_file(cluster, &format!("target-group create {name} -o json"), &check)?;
        let response: Value = serde_json::from_str(&response)?;
        run(cluster, &format!("target-group set {name} deregistration_delay.timeout_seconds=2"))?.ok()?;
        run(cluster, &format!("listener create site:{} --target-group {name}", ports::free()?))?.ok()?;
        Ok(response["TargetGroups"][0]["TargetGroupArn"].as_str().context("the target group has no ARN")?.to_owned())
    }

    fn create(&self, cluster: &Cluster) -> Result<()> {
        run_with_file(cluster, "task-definition register", &self.definition(cluster))?;
        let limits = json!({ "minimumHealthyPercent": self.minimum_percent, "maximumPercent": self.maximum_percent,
            "deploymentCircuitBreaker": { "enable": true, "rollback": true } });
        let mut request = json!({ "serviceName": self.name, "taskDefinition": self.name, "desiredCount": self.tasks,
            "launchType": self.launch_type, "deploymentConfiguration": limits, "healthCheckGracePeriodSeconds": 60 });
        if self.has_load_balancer {
            let group = self.create_target_group(cluster)?;
            request["loadBalancers"] =
                json!([{ "targetGroupArn": group, "containerName": "app", "containerPort": 80 }]);
            let public_ip = if self.launch_type == "FARGATE" { "ENABLED" } else { "DISABLED" };
            request["networkConfiguration"] =
                json!({ "awsvpcConfiguration": { "subnets": ["subnet-1", "subnet-2"], "assignPublicIp": public_ip } });
        }
        run_with_file(cluster, "service create --wait", &request).map(drop)
    }

    /// Returns the time that a user waits. Old tasks may stop later, and must not disturb the next measurement.
    async fn deploy(&self, cluster: &Cluster) -> Result<Duration> {
        let begun = Instant::now();
        run(cluster, &format!("service deploy {} --wait --timeout 3m", self.name))?.ok()?;
        let duration = begun.elapsed();
        let ecs = Ecs { apis: cluster.apis()? };
        let old_tasks = ecs.task_arns(Some(self.name), DesiredStatus::Stopped).await?;
        for task in &old_tasks {
            ecs.reaches(task, "STOPPED").await?;
        }
        Ok(duration)
    }

    /// Returns `None` if the rehearsal raises an alarm.
    async fn trial(&self, cluster: &Cluster) -> Result<Option<Trial>> {
        let rehearsal = run(cluster, &format!("simulate --deploy {} -o json", self.name))?;
        let document: Value = serde_json::from_str(&rehearsal.stdout).context(rehearsal.stderr)?;
        let real = self.deploy(cluster).await?.as_secs_f64();
        let verdict = &document["verdict"];
        if rehearsal.code != 0 || verdict["problems"] != json!([]) {
            println!("{:8} false alarm: {verdict}", self.name);
            return Ok(None);
        }
        let seconds = |field: &str| {
            let ms = verdict["durations"][0][field].as_f64();
            ms.map(|ms| ms / 1_000.0).ok_or_else(|| anyhow!("the rehearsal predicts no range: {verdict}"))
        };
        let trial = Trial { low: seconds("low")?, median: seconds("median")?, high: seconds("high")?, real };
        let Trial { low, median, high, .. } = trial;
        let remark = if trial.is_hit() { "" } else { "  outside" };
        println!("{:8} {low:6.1} {median:6.1} {high:6.1} {real:6.1}{remark}", self.name);
        Ok(Some(trial))
    }
}

/// Creates the services. Those without a spell have no past deployment, so their first rehearsal has little to learn from.
async fn prepare(cluster: &Cluster) -> Result<()> {
    run(cluster, "load-balancer create site --subnet subnet-1,subnet-2")?.ok()?;
    for service in &SERVICES {
        if !service.has_slow_spell {
            service.create(cluster)?;
            continue;
        }
        service.set_delay(cluster, SLOW_SECONDS)?;
        service.create(cluster)?;
        service.set_delay(cluster, service.start_seconds)?;
        // With this grace period, a rehearsal that repeats the spell behind the load balancer predicts a rollback.
        let update = json!({ "healthCheckGracePeriodSeconds": 10 });
        run_with_file(cluster, &format!("service update {}", service.name), &update)?;
        service.deploy(cluster).await?;
    }
    Ok(())
}

async fn measure(cluster: &Cluster, rounds: usize) -> Result<()> {
    prepare(cluster).await?;
    println!("seconds     low median   high   real");
    let deployments = rounds * SERVICES.len();
    let mut trials = Vec::new();
    for service in SERVICES.iter().cycle().take(deployments) {
        trials.extend(service.trial(cluster).await?);
    }
    let alarms = deployments - trials.len();
    let hits = trials.iter().filter(|trial| trial.is_hit()).count();
    let widest = trials.iter().map(Trial::widest_side_percent).fold(0.0, f64::max);
    let bias =
        trials.iter().map(|trial| trial.median).sum::<f64>() / trials.iter().map(|trial| trial.real).sum::<f64>();
    println!("{deployments} correct deployments: {alarms} alarms, {hits} in the predicted range");
    println!(
        "The widest side is {widest:.0} % of its median. The medians add up to {bias:.2} times the real durations."
    );
    ensure!(alarms == 0, "a correct deployment raised an alarm");
    ensure!(hits * 100 >= deployments * HITS_MIN_PERCENT, "fewer than {HITS_MIN_PERCENT} % are in their range");
    ensure!(widest <= SIDE_MAX_PERCENT, "a side of a range is wider than {SIDE_MAX_PERCENT} %");
    Ok(())
}

#[tokio::main]
async fn main() -> Result<()> {
    let rounds = rounds()?;
    let engine = Engine::reach().context("this benchmark needs a Docker engine")?;
    engine.need_image()?;
    let options = Options { runtime: "docker", healthy_after_ms: 2_000, alone: true, ..Options::default() };
    let cluster = Cluster::start(options).await?;
    let edge = balancer::start_edge(&cluster)?;
    let result = measure(&cluster, rounds).await;
    let removal = cleanup::remove_tasks(&cluster, &engine, &SERVICES.map(|service| service.name)).await;
    edge.kill()?;
    result.and(removal).and(cluster.finish().await)
}
