//! The processor time of rules and of a day's rehearsal, and the memory of metrics.

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use drydock_automation::metrics::Metrics;
use drydock_proto::agent::ContainerSample;
use drydock_proto::raft::Measurements;
use drydock_state::State;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::http::{Connection, json_request};
use drydock_tests::process::Run;
use drydock_tests::queues::Queue;
use drydock_tests::workspace;
use drydock_world::World;
use serde_json::{Value, json};
use tokio::task::JoinSet;

const EVENTS_A_SECOND: u32 = 1_000;
const SECONDS: u32 = 10;
const CLIENTS: u32 = 10;

async fn call(connection: &mut Connection, operation: &str, request: Value) -> Result<()> {
    let response = connection
        .call(&json_request("events", "1.1", &format!("AWSEvents.{operation}"), &request.to_string()))
        .await?;
    ensure!(response.status == 200, "{response:?}");
    Ok(())
}

/// Sends one client's share of the events. The clients take turns at even intervals.
async fn send(address: String, client: u32, batch: u32, rules: u32) -> Result<()> {
    let (mut connection, pause) = (Connection::dial(&address).await?, Duration::from_secs(1) * batch / EVENTS_A_SECOND);
    let mut ticks = tokio::time::interval_at((Instant::now() + pause * client).into(), pause * CLIENTS);
    for first in (0..SECONDS * EVENTS_A_SECOND / CLIENTS).step_by(batch as usize) {
        let detail = |number: u32| {
            json!({ "tenant": format!("t{}", (number * CLIENTS + client) % rules.max(1)), "total": 25 }).to_string()
        };
        let entries: Value = (first..first + batch)
            .map(|number| json!({ "Source": "shop", "DetailType": "order", "Detail": detail(number) }))
            .collect();
        ticks.tick().await;
        call(&mut connection, "PutEvents", json!({ "Entries": entries })).await?;
    }
    Ok(())
}

/// Each event matches one rule, which sends it to a queue. The runs without rules show what the requests alone cost.
pub(crate) async fn rules() -> Result<()> {
    for (rules, batch) in [(0, 10), (100, 10), (1_000, 10), (0, 1), (1_000, 1)] {
        let mut cluster = Cluster::start(Options { instances: 0, alone: true, ..Options::default() }).await?;
        let leader = cluster.leader().await?;
        let address = cluster.controllers[leader].aws_address.clone();
        let (mut queue, mut connection) =
            (Queue::create(&address, "orders", &json!({})).await?, Connection::dial(&address).await?);
        for name in (0..rules).map(|number| format!("t{number}")) {
            let pattern =
                json!({ "source": ["shop"], "detail": { "tenant": [name], "total": [{ "numeric": [">", 10] }] } });
            call(&mut connection, "PutRule", json!({ "Name": name, "EventPattern": pattern.to_string() })).await?;
            let targets = json!([{ "Id": "1", "Arn": "arn:aws:sqs:us-east-1:000000000000:orders" }]);
            call(&mut connection, "PutTargets", json!({ "Rule": name, "Targets": targets })).await?;
        }
        let (before, begun) = (cluster.controllers[leader].process()?.cpu_time()?, Instant::now());
        let clients: JoinSet<_> = (0..CLIENTS).map(|client| send(address.clone(), client, batch, rules)).collect();
        clients.join_all().await.into_iter().collect::<Result<()>>()?;
        let (used, took) = (cluster.controllers[leader].process()?.cpu_time()? - before, begun.elapsed());
        let attributes = queue.call("GetQueueAttributes", json!({ "AttributeNames": ["All"] })).await?;
        let delivered = attributes["Attributes"]["ApproximateNumberOfMessages"].as_str().unwrap_or_default();
        let cores = used.div_duration_f64(took);
        println!(
            "{rules} rules, {batch} events a request: {delivered} delivered in {took:.1?}; the leader used {cores:.3} cores (mark: 0.2, aim: 0.1)"
        );
        cluster.finish().await?;
    }
    Ok(())
}

/// 1,000 services of ten running tasks, with enhanced Container Insights.
fn large_state() -> Result<State> {
    let mut world = World::default();
    drydock_world::done(
        &mut world,
        "ecs:CreateCluster",
        json!({ "settings": [{ "name": "containerInsights", "value": "enhanced" }] }),
    );
    for number in 0..100 {
        let capacity = drydock_model::resources::Available { cpu: 32_768, memory_mib: 65_536, ..Default::default() };
        world.join(&format!("i{number}"), capacity, "eu-west-1a");
    }
    // The world's own `apply` checks the whole state after each entry.
    let apply = |world: &mut World, command| -> Result<()> {
        let bytes = drydock_state::codec::encode(&world.envelope(command))?;
        world.state.apply_bytes(world.state.applied_index() + 1, world.term, &bytes)?;
        world.log.push(bytes);
        Ok(())
    };
    for name in (0..1_000).map(|number| format!("service-{number}")) {
        apply(
            &mut world,
            drydock_state::Command::RegisterTaskDefinition(drydock_world::definition(&name, 256, 512).into()),
        )?;
        let request =
            serde_json::from_value(json!({ "serviceName": name, "taskDefinition": name, "desiredCount": 10 }))?;
        apply(&mut world, drydock_state::Command::CreateService(request))?;
        let dirty = [drydock_state::Key::Service(world.service(&name))].into();
        for _ in 0..3 {
            let commands = drydock_reconcile::step(&world.state, &dirty, world.now, 1, 100).commands();
            commands.into_iter().try_for_each(|command| apply(&mut world, command))?;
            for task in world.state.clone().live_tasks_of(world.service(&name)).filter(|task| task.is_pending()) {
                let report = world.report(task.key, drydock_model::status::TaskStatus::Running);
                apply(&mut world, drydock_state::Command::ReportStatuses(vec![report]))?;
            }
        }
    }
    ensure!(world.state.all_tasks().filter(|task| task.is_running()).count() == 10_000);
    Ok(world.state)
}

fn resident_mib() -> Result<u64> {
    let status = std::fs::read_to_string("/proc/self/status")?;
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).context("no RssAnon")?;
    Ok(line.trim_end_matches("kB").trim().parse::<u64>()? / 1_024)
}

/// Six hours of samples fill every pool that tasks use.
pub(crate) fn metrics() -> Result<()> {
    let state = large_state()?;
    let sample = |task: &std::sync::Arc<drydock_state::row::TaskRow>| ContainerSample {
        task_id: task.key.to_string(),
        container: "app".to_owned(),
        ..Default::default()
    };
    let mut measurements = Measurements { containers: state.all_tasks().map(sample).collect(), ..Default::default() };
    let (before, begun, mut metrics, mut peak) = (resident_mib()?, Instant::now(), Metrics::default(), 0);
    for at in (0..360 * 3).map(|number| state.now() + number * 20_000) {
        measurements.at = at;
        measurements.containers.iter_mut().for_each(|sample| (sample.at, sample.cpu_micros) = (at, at * 100));
        metrics.take(&state, &measurements);
        metrics.sample(&state, at);
        peak = peak.max(resident_mib()?.saturating_sub(before));
    }
    let (tasks, series, time) =
        (measurements.containers.len(), metrics.latest(&state, measurements.at).count(), begun.elapsed() / 360);
    println!(
        "{tasks} tasks: {series} metrics take at most {peak} MiB of resident memory (mark: 50), and {time:.0?} a minute"
    );
    Ok(())
}

pub(crate) fn day() -> Result<()> {
    let begun = Instant::now();
    Run::of(
        Command::new(drydock_tests::binary())
            .arg("simulate")
            .arg(workspace::root().join("examples/simulate/a-day.yaml")),
    )?
    .ok()?;
    println!("A day's rehearsal takes {:.2?} (mark: 5 s)", begun.elapsed());
    Ok(())
}
