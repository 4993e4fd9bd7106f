//! `drydock service deploy --probe`, through a real edge in front of simulated tasks.

use anyhow::{Context as _, Result};
use drydock_tests::aws_port::done;
use drydock_tests::balancer::{Balancer, answers, start_edge};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::{Process, Run};
use serde_json::{Value, json};

fn register(cluster: &Cluster, labels: &Value) -> Result<()> {
    let container = json!({
        "name": "web", "image": "web", "memory": 64, "portMappings": [{ "containerPort": 80 }], "dockerLabels": labels,
    });
    let definition = json!({ "family": "web", "networkMode": "awsvpc", "containerDefinitions": [container] });
    done(&cluster.controllers[0].aws_address, "RegisterTaskDefinition", &definition).map(drop)
}

/// A cluster whose service `web` answers behind a load balancer, and its edge.
async fn start(drain_seconds: u32, labels: &Value) -> Result<(Cluster, Process)> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let balancer = Balancer::make(&cluster.apis()?, drain_seconds).await?;
    let edge = start_edge(&cluster)?;
    register(&cluster, labels)?;
    let service = json!({
        "serviceName": "web", "taskDefinition": "web", "desiredCount": 1,
        "loadBalancers": [balancer.of_service("web", 80, false)],
        "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-1", "subnet-2"] } },
    });
    done(&cluster.controllers[0].aws_address, "CreateService", &service)?;
    cluster.run("service scale web 1 --wait")?;
    answers(&balancer.address).await?;
    Ok((cluster, edge))
}

fn deploy(cluster: &Cluster) -> Result<Run> {
    cluster.command(&["service", "deploy", "web", "-t", "web", "--probe", "/", "--timeout", "2m", "-o", "json"])
}

fn report(run: &Run) -> Result<Value> {
    let mut output: Value = serde_json::from_str(&run.stdout).with_context(|| run.stderr.clone())?;
    Ok(output["probe"].take())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_probe_passes_a_good_deployment_and_counts_the_errors_of_a_bad_one() -> Result<()> {
    let (cluster, _edge) = start(3, &json!({})).await?;
    let good_run = deploy(&cluster)?;
    assert_eq!(good_run.code, 0, "{good_run:?}");
    assert_eq!(report(&good_run)?["failed"], 0);
    assert!(report(&good_run)?["sent"].as_u64() > Some(0));

    register(&cluster, &json!({ "drydock.sim/http-status": "404", "drydock.sim/check-status": "200" }))?;
    let bad_run = deploy(&cluster)?;
    assert_eq!(bad_run.code, 1, "{bad_run:?}");
    assert_eq!(report(&bad_run)?["failures"][0]["reason"], "the application responded with 404");

    register(&cluster, &json!({}))?;
    let refusal = deploy(&cluster)?;
    assert!(refusal.stderr.contains("Nothing was deployed"), "{refusal:?}");
    assert!(cluster.run("service list")?.contains("web:2"));
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn requests_that_outlast_the_drain_are_blamed_on_the_deregistration_delay() -> Result<()> {
    let (cluster, _edge) = start(1, &json!({ "drydock.sim/http-delay-ms": "4000" })).await?;
    let run = deploy(&cluster)?;
    assert_eq!(run.code, 1, "{run:?}");
    assert_eq!(report(&run)?["failures"][0]["status"], 502);
    assert!(run.stdout.contains("but the deregistration delay is 1 s"), "{run:?}");
    cluster.finish().await
}
