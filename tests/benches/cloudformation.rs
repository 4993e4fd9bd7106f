//! The time of `drydock stack deploy` for stacks of several sizes, beside the same calls made one after another by a client.
//!
//! `cargo bench -p drydock-tests --bench cloudformation`
#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::time::Instant;

use anyhow::{Result, ensure};
use drydock_tests::aws_port::call_in;
use drydock_tests::cluster::{Cluster, Options};
use serde_json::{Value, json};

const ROUNDS: usize = 5;

/// A service with two tasks and its task definition, and queues up to this number of resources. In a chain, each queue depends on
/// the previous queue.
fn template(size: usize, is_chain: bool) -> Value {
    let queue = |at: usize| {
        let needs = Vec::from_iter((is_chain && at > 2).then(|| format!("Queue{}", at - 1)));
        (format!("Queue{at}"), json!({ "Type": "AWS::SQS::Queue", "DependsOn": needs }))
    };
    let mut resources: Value = (2..size).map(queue).collect();
    let container = json!({ "Name": "web", "Image": "nginx", "Memory": 16, "Environment": [{ "Name": "QUEUE", "Value": { "Ref": "Queue2" } }] });
    resources["Definition"] =
        json!({ "Type": "AWS::ECS::TaskDefinition", "Properties": { "ContainerDefinitions": [container] } });
    resources["Service"] = json!({ "Type": "AWS::ECS::Service", "Properties": { "TaskDefinition": { "Ref": "Definition" }, "DesiredCount": 2 } });
    json!({ "Resources": resources })
}

#[tokio::main]
async fn main() -> Result<()> {
    let cluster = Cluster::start(Options { alone: true, ..Options::default() }).await?;
    let (file, address) = (cluster.folder().join("template.json"), &cluster.controllers[0].aws_address);
    for (is_chain, size) in [false, true].into_iter().flat_map(|is_chain| [40, 250, 500].map(|size| (is_chain, size))) {
        std::fs::write(&file, template(size, is_chain).to_string())?;
        let mut times = [Vec::new(), Vec::new()];
        for round in 0..ROUNDS {
            let begun = Instant::now();
            cluster.command(&["stack", "deploy", "measured", "--file", &file.display().to_string()])?.ok()?;
            times[0].push(begun.elapsed());
            cluster.run("stack delete measured")?;
            let begun = Instant::now();
            for at in 0..size {
                let response = call_in(
                    address,
                    &format!("eu-west-{}/sqs", round + 1),
                    "AmazonSQS.CreateQueue",
                    &json!({ "QueueName": format!("q-{is_chain}-{size}-{at}") }),
                )?;
                ensure!(response.status == 200, "{}", response.body);
            }
            times[1].push(begun.elapsed());
        }
        let [stack, calls] = times.map(|mut times| times.select_nth_unstable(ROUNDS / 2).1.as_secs_f64());
        let shape = if is_chain { "in a chain" } else { "side by side" };
        println!(
            "{size} resources {shape}: {stack:.2} s as a stack, {calls:.2} s as CreateQueue calls; ratio {:.1}",
            stack / calls
        );
    }
    cluster.finish().await
}
