//! Runs the queries of `examples/grafana` in a real Prometheus.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::balancer::{Balancer, start_edge};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::process::{Process, Run};
use drydock_tests::queues::Queue;
use drydock_tests::{aws_port, ports, scaling, wait, workspace};
use serde_json::{Value, json};

/// CloudWatch's metrics appear after a complete minute.
const WAIT: Duration = Duration::from_secs(240);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs curl, prometheus"]
async fn every_panel_has_data() -> Result<()> {
    let cluster = Cluster::start(Options { instances: 1, ..Options::default() }).await?;
    let (ecs, aws) = (Ecs { apis: cluster.apis()? }, &cluster.controllers[0].aws_address);
    let (balancer, edge) = (Balancer::make(&ecs.apis, 0).await?, start_edge(&cluster)?);
    let container = json!({ "name": "app", "image": "web", "cpu": 256, "memory": 512, "portMappings": [{ "containerPort": 80 }],
        "dockerLabels": { "drydock.sim/http-status": "500", "drydock.sim/check-status": "200" } });
    ecs.register(&json!({ "family": "web", "networkMode": "awsvpc", "containerDefinitions": [container] })).await?;
    let service = json!({ "serviceName": "web", "taskDefinition": "web", "desiredCount": 1, "loadBalancers": [balancer.of_service("app", 80, false)],
        "networkConfiguration": { "awsvpcConfiguration": { "subnets": ["subnet-1", "subnet-2"] } } });
    aws_port::done(aws, "CreateService", &service)?;
    Queue::create(aws, "jobs", &json!({})).await?;

    let read = |name| std::fs::read_to_string(workspace::root().join("examples/grafana").join(name));
    let mut configuration = read("prometheus.yml")?.replace("15s", "5s");
    for (port, controller) in [4566, 4576, 4586].iter().zip(&cluster.controllers) {
        configuration =
            configuration.replace(&format!("\"127.0.0.1:{port}\""), &format!("{:?}", controller.aws_address));
    }
    std::fs::write(cluster.folder().join("prometheus.yml"), configuration)?;
    let (address, mut command) = (format!("127.0.0.1:{}", ports::free()?), Command::new("prometheus"));
    command.current_dir(cluster.folder()).args(["--storage.tsdb.path=prometheus", "--web.listen-address", &address]);
    let prometheus = Process::start("prometheus", command, &cluster.folder().join("prometheus.log"))?;

    for panel in read("drydock.json")?.parse::<Value>()?["panels"].as_array().context("no panels")? {
        let query = format!(
            "query={}",
            panel["targets"][0]["expr"].as_str().context("no query")?.replace("$__rate_interval", "5m")
        );
        let has_data = async || {
            scaling::request(&balancer.address).await?;
            let url = format!("http://{address}/api/v1/query");
            let response: Value =
                Run::of(Command::new("curl").args(["-s", "--noproxy", "*", "--data-urlencode", &query, &url]))?
                    .ok()?
                    .parse()?;
            ensure!(response["data"]["result"][0]["value"].is_array(), "{response}");
            Ok(())
        };
        wait::holds(&query, WAIT, has_data).await?;
    }
    let is_reported = async || {
        scaling::request(&balancer.address).await?;
        crate::guests::first_page(aws).await?.find("got a 5xx response").map(drop).context("not yet")
    };
    wait::holds("Drydock's own dashboard reports the errors too", WAIT, is_reported).await?;
    prometheus.kill()?;
    edge.kill()?;
    cluster.finish().await
}
