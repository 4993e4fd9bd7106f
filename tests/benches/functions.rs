//! The time of a warm invocation beside a request to a Python HTTP server behind a load balancer, and the time of a cold invocation beside
//! RunTask.
//!
//! `DRYDOCK_TEST_ENGINES=IMAGE cargo bench -p drydock-tests --bench functions -- [warm] [cold]`
#![allow(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_model::zip;
use drydock_tests::aws_port::{call_rest, done};
use drydock_tests::balancer::{Balancer, answers, start_edge};
use drydock_tests::cluster::{Cluster, Options, READY_MAX};
use drydock_tests::http::Connection;
use drydock_tests::{engines, wait};
use serde_json::{Value, json};

const WARM_ROUNDS: usize = 21;
const REQUESTS: u32 = 100;
const COLD_ROUNDS: usize = 11;
const HANDLER: &str = "def handle(event, context): return event";
/// Like the function, the server parses the request, and writes to its log for each request.
const SERVER: &str = r#"
import http.server, json
class Echo(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm, wbufsize = "HTTP/1.1", True, -1
    def do_POST(self):
        body = json.dumps(json.loads(self.rfile.read(int(self.headers.get("content-length", 0))) or "0")).encode()
        self.send_response(200)
        self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(body)
    do_GET = do_POST
http.server.ThreadingHTTPServer(("", 80), Echo).serve_forever()
"#;

fn median(mut times: Vec<Duration>) -> Duration {
    let middle = times.len() / 2;
    *times.select_nth_unstable(middle).1
}

/// An invocation with 1 KiB, which the server and the API take as well.
fn request(headers: &str) -> Vec<u8> {
    let body = json!({ "text": "x".repeat(1_024) }).to_string();
    let key = "AWS4-HMAC-SHA256 Credential=any/20261126/us-east-1/lambda/aws4_request, SignedHeaders=host, Signature=0";
    let line =
        "POST /2015-03-31/functions/echo/invocations HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json";
    format!("{line}\r\nauthorization: {key}\r\n{headers}content-length: {}\r\n\r\n{body}", body.len()).into_bytes()
}

async fn warm(sides: &[(&str, &str)]) -> Result<()> {
    let (request, mut times) = (request(""), vec![Vec::new(); sides.len()]);
    for _ in 0..WARM_ROUNDS {
        for ((_, address), times) in sides.iter().zip(&mut times) {
            let (mut connection, begun) = (Connection::dial(address).await?, Instant::now());
            for _ in 0..REQUESTS {
                let answer = connection.call(&request).await?;
                ensure!(answer.status == 200 && answer.body.len() > 1_024, "{answer:?}");
            }
            times.push(begun.elapsed() / REQUESTS);
        }
    }
    let medians: Vec<Duration> = times.into_iter().map(median).collect();
    for ((name, _), time) in sides.iter().zip(&medians) {
        println!("{name:40}{time:>10.2?}  {:.2} times the server's time", time.div_duration_f64(medians[0]));
    }
    Ok(())
}

async fn reaches(address: &str, cluster: &str, task: &Value, status: &str) -> Result<()> {
    let reached = wait::timed("the task has its status", READY_MAX, async || {
        let described = done(address, "DescribeTasks", &json!({ "cluster": cluster, "tasks": [task] }))?;
        (described["tasks"][0]["lastStatus"] == status).then_some(()).context("not yet")
    });
    reached.await.map(drop)
}

/// The time that the runtime takes from its start to its first request, without Drydock's runner and its container.
fn runtime_start(image: &str) -> Result<Duration> {
    const TIMER: &str = "import os, socket, subprocess, time
api = socket.create_server(('127.0.0.1', 9001))
begun = time.monotonic()
subprocess.Popen('/var/runtime/bootstrap', stdout=subprocess.DEVNULL, env=os.environ | {'AWS_LAMBDA_RUNTIME_API': '127.0.0.1:9001', '_HANDLER': 'json.dumps'})
api.accept()
print(time.monotonic() - begun, flush=True)
os._exit(0)";
    let mut docker = std::process::Command::new("docker");
    docker.args(["run", "--rm", "--read-only", "--network", "none", image, "python3", "-c", TIMER]);
    Ok(Duration::from_secs_f64(drydock_tests::process::Run::of(&mut docker)?.ok()?.trim().parse()?))
}

async fn cold(address: &str, image: &str, network: &Value) -> Result<()> {
    let mut times = [const { Vec::new() }; 3];
    for round in 0..COLD_ROUNDS {
        let environments = done(address, "ListTasks", &json!({ "cluster": "drydock-managed" }))?["taskArns"].take();
        let update = json!({ "Description": round.to_string() });
        call_rest(address, "us-east-1/lambda", "PUT /2015-03-31/functions/echo/configuration", &update)?;
        for task in environments.as_array().into_iter().flatten() {
            reaches(address, "drydock-managed", task, "STOPPED").await?;
        }
        wait::for_load(Duration::from_secs(1)).await;
        let (mut connection, begun) = (Connection::dial(address).await?, Instant::now());
        let answer = connection.call(&request("x-amz-log-type: Tail\r\n")).await?;
        times[0].push(begun.elapsed());
        let log = String::from_utf8(STANDARD.decode(answer.header("x-amz-log-result").context("no log")?)?)?;
        ensure!(log.contains("Init Duration"), "the invocation wasn't cold: {log}");

        wait::for_load(Duration::from_secs(1)).await;
        let (run, begun) = (json!({ "taskDefinition": "idle", "networkConfiguration": network }), Instant::now());
        let task = done(address, "RunTask", &run)?["tasks"][0]["taskArn"].take();
        reaches(address, "default", &task, "RUNNING").await?;
        times[1].push(begun.elapsed());
        done(address, "StopTask", &json!({ "task": task }))?;
        reaches(address, "default", &task, "STOPPED").await?;
        times[2].push(runtime_start(image)?);
    }
    let [cold, task, runtime] = times.map(median);
    let ratio = cold.div_duration_f64(task + runtime);
    println!(
        "A cold invocation: {cold:.2?}. RunTask to RUNNING: {task:.0?}. The runtime's start: {runtime:.0?}. Ratio: {ratio:.2}"
    );
    Ok(())
}

/// Starts the Python server behind a load balancer. Returns that load balancer's address.
async fn serve(cluster: &Cluster, image: &str, network: &Value) -> Result<String> {
    let (address, balancer) = (&cluster.controllers[0].aws_address, Balancer::make(&cluster.apis()?, 0).await?);
    let options = json!({ "awslogs-group": "server", "awslogs-region": "us-east-1", "awslogs-create-group": "true" });
    for (family, command) in [("server", json!(["python3", "-c", SERVER])), ("idle", json!(["sleep", "600"]))] {
        let container = json!({
            "name": "web", "image": image, "memory": 128, "command": command, "portMappings": [{ "containerPort": 80 }],
            "linuxParameters": { "initProcessEnabled": true }, "logConfiguration": { "logDriver": "awslogs", "options": options },
        });
        let definition = json!({ "family": family, "networkMode": "awsvpc", "containerDefinitions": [container] });
        done(address, "RegisterTaskDefinition", &definition)?;
    }
    let service = json!({
        "serviceName": "server", "taskDefinition": "server", "desiredCount": 1, "networkConfiguration": network,
        "loadBalancers": [balancer.of_service("web", 80, false)],
    });
    done(address, "CreateService", &service)?;
    answers(&balancer.address).await.map(|()| balancer.address)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let image = engines::image()?;
    let mut cluster = engines::cluster(&image, Options { alone: true, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let [leader, follower] = [leader, (leader + 1) % 3].map(|at| &cluster.controllers[at].aws_address);
    let (edge, network) = (start_edge(&cluster)?, json!({ "awsvpcConfiguration": { "subnets": ["subnet-1"] } }));
    let server = serve(&cluster, &image, &network).await?;
    let function = json!({
        "FunctionName": "echo", "Role": "arn:aws:iam::000000000000:role/echo", "Runtime": "python3.13", "Handler": "app.handle",
        "Code": { "ZipFile": STANDARD.encode(zip::write(&[("app.py", 0o100_644, HANDLER.as_bytes())])?) },
    });
    let function = call_rest(leader, "us-east-1/lambda", "POST /2015-03-31/functions", &function)?.json()?;
    let api = json!({ "name": "echo", "protocolType": "HTTP", "target": function["FunctionArn"] });
    let api = call_rest(leader, "us-east-1/apigateway", "POST /v2/apis", &api)?.json()?;
    let api = api["apiEndpoint"].as_str().with_context(|| api.to_string())?.trim_start_matches("http://");
    answers(api).await?;
    let sides = [
        ("The server behind a load balancer", &*server),
        ("Invoke at the leader", leader),
        ("Invoke at a follower", follower),
        ("The function behind an HTTP API", api),
    ];
    let is_left_out = |part: &str, other: &str| {
        std::env::args().any(|word| word == other) && std::env::args().all(|word| word != part)
    };
    if !is_left_out("warm", "cold") {
        warm(&sides).await?;
    }
    if !is_left_out("cold", "warm") {
        cold(leader, &image, &network).await?;
    }
    edge.kill()?;
    cluster.finish().await
}
