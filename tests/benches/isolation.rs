//! What faulty automation costs everybody else.
//!
//! `cargo bench -p drydock-tests --bench isolation -- [map] [loops] [SECONDS]`
//!
//! - `map` compares the controller's processor time for a Map of 2,000 items with that for a Map of 200.
//! - `loops` keeps 60 endless executions running on three controllers beside a rule that triggers itself, for ten minutes unless
//!   SECONDS are given. Halfway, a controller is killed. It prints the peak memory, the delays of a schedule, and what `status` says.
#![allow(clippy::print_stdout, reason = "a benchmark prints")]

use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context as _, Result, ensure};
use drydock_kit::{millis, time_text};
use drydock_proto::ecs::DesiredStatus;
use drydock_tests::cluster::{Cluster, Member, Options};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::wait;
use serde_json::{Value, json};

const ROLE: &str = "arn:aws:iam::000000000000:role/any";
const ENDLESS_EXECUTIONS: usize = 60;
const WAIT_MAX: Duration = Duration::from_secs(300);

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).filter(|argument| argument != "--bench").collect();
    let wants = |part: &str| arguments.is_empty() || arguments.iter().any(|argument| argument == part);
    if wants("map") {
        map().await?;
    }
    if wants("loops") {
        let seconds = arguments.iter().find_map(|argument| argument.parse().ok()).unwrap_or(600);
        loops(Duration::from_secs(seconds)).await?;
    }
    Ok(())
}

async fn machine(cluster: &Cluster, name: &str, states: Value) -> Result<Value> {
    let definition = json!({ "StartAt": "A", "States": states }).to_string();
    let request = json!({ "name": name, "definition": definition, "roleArn": ROLE });
    Ok(cluster.call_table("stepfunctions:CreateStateMachine", request).await?["stateMachineArn"].take())
}

async fn start(cluster: &Cluster, machine: &Value, input: &Value) -> Result<Value> {
    cluster
        .call_table("stepfunctions:StartExecution", json!({ "stateMachineArn": machine, "input": input.to_string() }))
        .await
}

async fn count(cluster: &Cluster, machine: &Value, status: &str) -> Result<usize> {
    let request = json!({ "stateMachineArn": machine, "statusFilter": status });
    Ok(cluster.call_table("stepfunctions:ListExecutions", request).await?["executions"]
        .as_array()
        .context("a list")?
        .len())
}

async fn map() -> Result<()> {
    let mut cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    cluster.call_table("sqs:CreateQueue", json!({ "QueueName": "items" })).await?;
    let message = json!({ "QueueUrl": "items", "MessageBody.$": "$" });
    let task = json!({ "Type": "Task", "Resource": "arn:aws:states:::sqs:sendMessage", "Parameters": message, "ResultPath": null, "End": true });
    for (name, state) in [("Pass", json!({ "Type": "Pass", "End": true })), ("Task", task)] {
        let processor = json!({ "StartAt": "B", "States": { "B": state } });
        let machine =
            machine(&cluster, name, json!({ "A": { "Type": "Map", "ItemProcessor": processor, "End": true } })).await?;
        let small = cost_of_map(&mut cluster, &machine, 200).await?;
        let large = cost_of_map(&mut cluster, &machine, 2_000).await?;
        println!(
            "{name} states: {small:.1?} for 200 items, {large:.1?} for 2,000: {:.1} times",
            large.div_duration_f64(small)
        );
    }
    cluster.finish().await
}

/// The mean of as many executions as have 6,000 items together, because processor time is counted in coarse ticks.
async fn cost_of_map(cluster: &mut Cluster, machine: &Value, items: u32) -> Result<Duration> {
    let input: Value = (0..items).map(|id| json!({ "id": id, "name": format!("item {id}") })).collect();
    let runs = 6_000 / items;
    let before = cluster.controllers[0].process()?.cpu_time()?;
    for _ in 0..runs {
        start(cluster, machine, &input).await?;
    }
    let have_ended = async || (count(cluster, machine, "RUNNING").await? == 0).then_some(()).context("some still run");
    wait::holds("the executions end", WAIT_MAX, have_ended).await?;
    ensure!(count(cluster, machine, "FAILED").await? == 0);
    Ok((cluster.controllers[0].process()?.cpu_time()? - before) / runs)
}

async fn loops(duration: Duration) -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 1, ..Options::default() }).await?;
    cluster.run("trust configure --task-roles off")?;
    let ecs = Ecs { apis: cluster.apis()? };
    ecs.register(
        &json!({ "family": "job", "containerDefinitions": [{ "name": "app", "image": "app", "memory": 64 }] }),
    )
    .await?;
    let parameters = json!({ "data.$": "$.data", "round.$": "States.MathAdd($.round, 1)" });
    let choice = json!({ "Type": "Choice", "Choices": [{ "Variable": "$.round", "NumericLessThan": 0, "Next": "C" }], "Default": "A" });
    let states = json!({ "A": { "Type": "Pass", "Parameters": parameters, "Next": "B" }, "B": choice, "C": { "Type": "Succeed" } });
    let endless = machine(&cluster, "endless", states).await?;
    let trivial = machine(&cluster, "trivial", json!({ "A": { "Type": "Succeed" } })).await?;
    cluster
        .call_table("events:PutRule", json!({ "Name": "echo", "EventPattern": r#"{"source":["aws.states"]}"# }))
        .await?;
    let target = json!({ "Id": "machine", "Arn": trivial, "RoleArn": ROLE, "Input": "{}" });
    cluster.call_table("events:PutTargets", json!({ "Rule": "echo", "Targets": [target] })).await?;

    let input = json!({ "data": "x".repeat(20_000), "round": 0 });
    let mut delays = Vec::new();
    for is_second_half in [false, true] {
        if is_second_half {
            let leader = cluster.leader().await?;
            cluster.controllers[leader].kill()?;
            cluster.controllers[leader].start()?;
            cluster.ready().await?;
            wait::until("the controllers are back", WAIT_MAX, async || start(&cluster, &trivial, &json!({})).await)
                .await?;
        }
        let began = Instant::now();
        while began.elapsed() < duration / 2 {
            for _ in count(&cluster, &endless, "RUNNING").await?..ENDLESS_EXECUTIONS {
                start(&cluster, &endless, &input).await?;
            }
            delays.push(delay_of_schedule(&cluster, &ecs, delays.len()).await?);
        }
        let peaks = cluster.controllers.iter_mut().map(peak_mebibytes).collect::<Result<Vec<_>>>()?;
        println!("the controllers' peak memory: {peaks:?} MiB");
    }
    delays.sort_unstable();
    let longest = delays.last().context("no schedule has fired")?;
    println!(
        "{} scheduled tasks were {} ms late in the median, and {longest} ms at most",
        delays.len(),
        delays[delays.len() / 2]
    );
    println!("{}", cluster.command(&["status"])?.stderr);
    cluster.finish().await
}

/// The milliseconds from a schedule's time to the creation of its task.
async fn delay_of_schedule(cluster: &Cluster, ecs: &Ecs, number: usize) -> Result<u64> {
    let due = (SystemTime::UNIX_EPOCH.elapsed()?.as_secs() + 4) * 1_000;
    let cluster_arn = "arn:aws:ecs:us-east-1:000000000000:cluster/default";
    let schedule = json!({
        "Name": format!("once-{number}"), "ScheduleExpression": format!("at({:.19})", time_text(due, "")), "FlexibleTimeWindow": { "Mode": "OFF" },
        "Target": { "Arn": cluster_arn, "RoleArn": ROLE, "EcsParameters": { "TaskDefinitionArn": "job" } },
    });
    cluster.call_table("scheduler:CreateSchedule", schedule).await?;
    let has_started = async || ecs.task_arns(None, DesiredStatus::Running).await?.pop().context("no task");
    let (arn, _) = wait::until("the scheduled task starts", WAIT_MAX, has_started).await?;
    let task = ecs.stop(&arn, "measured").await?;
    Ok(millis(&task.created_at.context("a time")?).saturating_sub(due))
}

fn peak_mebibytes(controller: &mut Member) -> Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{}/status", controller.process()?.id()))?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).context("the controller has died")?;
    Ok(line.trim().trim_end_matches(" kB").parse::<u64>()? / 1_024)
}
