//! Spans on their way from edges, functions, workflows and X-Ray's clients to a collector.

use std::sync::{Arc, Mutex};

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::{call_in, call_rest};
use drydock_tests::balancer::start_edge;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::http::{Connection, json_request};
use drydock_tests::wait;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

const TRACE: &str = "5759e988bd862e3fe1be46a994272793";
const ROOT: &str = "Root=1-5759e988-bd862e3fe1be46a994272793";

/// Keeps each span of [`TRACE`], with the name of its service.
async fn collect(listener: TcpListener, spans: Arc<Mutex<Vec<Value>>>) -> Result<()> {
    loop {
        let (mut stream, mut bytes) = (listener.accept().await?.0, Vec::new());
        let request: Value = loop {
            ensure!(
                stream.read_buf(&mut bytes).await? > 0
                    && b"POST /v1/traces ".starts_with(&bytes[..bytes.len().min(16)])
            );
            if let Some(request) =
                String::from_utf8_lossy(&bytes).split_once("\r\n\r\n").and_then(|(_, body)| body.parse().ok())
            {
                break request;
            }
        };
        for resource in request["resourceSpans"].as_array().context("no resources")? {
            for mut span in resource["scopeSpans"][0]["spans"].as_array().context("no spans")?.clone() {
                span["service"] = resource["resource"]["attributes"][0]["value"]["stringValue"].clone();
                spans.lock().unwrap().extend((span["traceId"] == TRACE).then_some(span));
            }
        }
        stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await?;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_trace_leads_through_a_load_balancer_a_queue_and_a_workflow() -> Result<()> {
    let (listener, spans) = (TcpListener::bind("127.0.0.1:0").await?, Arc::default());
    let mut cluster = Cluster::prepare(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    cluster.controllers[0]
        .configure(&json!({ "traces": { "otlp_endpoint": format!("http://{}", listener.local_addr()?) } }))?;
    let collector = tokio::spawn(collect(listener, Arc::clone(&spans)));
    cluster.begin().await?;
    let (address, edge) = (&cluster.controllers[0].aws_address, start_edge(&cluster)?);
    let rest = |service: &str, line: &str, request: Value| {
        call_rest(address, &format!("us-east-1/{service}"), line, &request)?.json()
    };
    let role = "arn:aws:iam::000000000000:role/any";
    let function =
        json!({ "FunctionName": "echo", "Role": role, "PackageType": "Image", "Code": { "ImageUri": "echo" } });
    let function = rest("lambda", "POST /2015-03-31/functions", function)?["FunctionArn"].take();
    let balancer = drydock_tests::balancer::Balancer::make(&cluster.apis()?, 0).await?;

    // A load balancer without targets responds by itself.
    let request = format!("GET /a HTTP/1.1\r\nhost: a\r\ntraceparent: 00-{TRACE}-00000000000000c1-01\r\n\r\n");
    wait::holds("the edge serves the listener", SETTLE_MAX, async || {
        Connection::dial(&balancer.address).await?.call(request.as_bytes()).await.map(drop)
    })
    .await?;
    let segment =
        json!({ "trace_id": &ROOT[5..], "id": "00000000000000c1", "name": "client", "start_time": 1, "end_time": 2 });
    let put = rest("xray", "POST /TraceSegments", json!({ "TraceSegmentDocuments": [segment.to_string(), "{"] }))?;
    assert_eq!(put["UnprocessedTraceSegments"].as_array().map(Vec::len), Some(1), "{put}");

    call_in(address, "us-east-1/sqs", "AmazonSQS.CreateQueue", &json!({ "QueueName": "jobs" }))?;
    let mapping = json!({ "FunctionName": "echo", "EventSourceArn": "arn:aws:sqs:us-east-1:000000000000:jobs" });
    rest("lambda", "POST /2015-03-31/event-source-mappings", mapping)?;
    let definition =
        json!({ "StartAt": "Echo", "States": { "Echo": { "Type": "Task", "Resource": function, "End": true } } });
    let machine = json!({ "name": "flow", "definition": definition.to_string(), "roleArn": role });
    let machine = call_in(address, "us-east-1/states", "AWSStepFunctions.CreateStateMachine", &machine)?.json()?;
    for (service, target, request) in [
        ("sqs", "AmazonSQS.SendMessage", json!({ "QueueUrl": "jobs", "MessageBody": "job" })),
        ("states", "AWSStepFunctions.StartExecution", json!({ "stateMachineArn": machine["stateMachineArn"] })),
    ] {
        let request = String::from_utf8(json_request(service, "1.0", target, &request.to_string()))?;
        let request = request.replacen("\r\n", &format!("\r\nX-Amzn-Trace-Id: {ROOT};Parent=00000000000000c1\r\n"), 1);
        assert_eq!(Connection::dial(address).await?.call(request.as_bytes()).await?.status, 200);
    }

    wait::holds("the collector has all spans", SETTLE_MAX, async || {
        let spans = spans.lock().unwrap().clone();
        let label = |span: &Value| format!("{}/{}", span["service"], span["name"]).replace('"', "");
        let parent = |span: &Value| {
            spans.iter().find(|other| other["spanId"] == span["parentSpanId"]).map(label).unwrap_or_default()
        };
        let mut links: Vec<_> = spans.iter().map(|span| format!("{} > {}", parent(span), label(span))).collect();
        links.sort();
        let expected = [
            " > client/client",
            "client/client > echo/echo",
            "client/client > flow/flow",
            "client/client > web/GET",
            "flow/Echo > echo/echo",
            "flow/flow > flow/Echo",
        ];
        ensure!(links == expected && !collector.is_finished(), "{links:?}");
        Ok(())
    })
    .await?;
    drop(edge);
    cluster.finish().await
}
