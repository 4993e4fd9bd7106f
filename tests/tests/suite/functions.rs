//! Lambda functions on real processes. The gate's tests have simulated environments. The others run AWS's runtime client for Python, and a
//! shell script, on Docker.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_model::zip;
use drydock_tests::aws_clients::{Stack, Tool, client};
use drydock_tests::aws_port::{self, Answer, call_rest};
use drydock_tests::balancer::start_edge;
use drydock_tests::cluster::{Cluster, Member, Options};
use drydock_tests::docker::{self, Engine};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::process::Run;
use drydock_tests::{engines, wait, workspace};
use serde_json::{Value, json};

use crate::stacks::copy;

/// A runtime that responds with the time at which it started, its variable and the event.
const SHELL_RUNTIME: &str = r#"api=http://$AWS_LAMBDA_RUNTIME_API/2018-06-01/runtime/invocation started=$(date +%s)
while wget -S -O /tmp/event "$api/next" 2>/tmp/head; do
    id=$(sed -n 's/.*aws-request-id: //p' /tmp/head)
    wget -q -O /dev/null --post-data "[$started, \"$WORD\", $(cat /tmp/event)]" "$api/$id/response"
done"#;

/// Calls Lambda. `path` follows `functions`.
fn ask(controller: &Member, method: &str, path: &str, body: &Value) -> Result<Answer> {
    let version = if path.ends_with("concurrency") { "2017-10-31" } else { "2015-03-31" };
    let line = format!("{method} /{version}/functions{path}");
    call_rest(&controller.aws_address, "us-east-1/lambda", &line, body)
}

fn create(controller: &Member, name: &str, mut request: Value) -> Result<Answer> {
    (request["FunctionName"], request["Role"]) = (name.into(), "arn:aws:iam::000000000000:role/function".into());
    ask(controller, "POST", "", &request)
}

/// Creates a function and reads it, as a waiter does.
fn create_ready(controller: &Member, name: &str, request: Value) -> Result<()> {
    create(controller, name, request)?;
    let function = ask(controller, "GET", &format!("/{name}"), &Value::Null)?.json()?;
    ensure!(function["Configuration"]["State"] == "Active", "{function}");
    Ok(())
}

fn invoke(controller: &Member, name: &str, event: &Value) -> Result<Value> {
    let answer = ask(controller, "POST", &format!("/{name}/invocations"), event)?;
    ensure!(answer.status == 200, "{answer:?}");
    answer.json()
}

/// The bytes of a whole response, which needn't be text.
fn download(controller: &Member, path: &str) -> Result<Vec<u8>> {
    let mut connection = TcpStream::connect(&controller.aws_address)?;
    write!(connection, "GET /{path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut response = Vec::new();
    connection.read_to_end(&mut response)?;
    Ok(response)
}

fn applied(controller: &Member) -> Result<u64> {
    let page = aws_port::get(&controller.aws_address, "/metrics")?.body;
    Ok(page.lines().find_map(|line| line.strip_prefix("drydock_raft_applied_index ")).unwrap().parse()?)
}

#[tokio::test(flavor = "multi_thread")]
async fn warm_invocations_use_one_task_and_write_nothing() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 1, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let (leader, follower) = (&cluster.controllers[leader], &cluster.controllers[(leader + 1) % 3]);
    let with_zip = |bytes: &[u8]| {
        let (code, environment) =
            (json!({ "ZipFile": STANDARD.encode(bytes) }), json!({ "Variables": { "KEY": "hunter2" } }));
        json!({ "Runtime": "python3.13", "Handler": "a.b", "Code": code, "Environment": environment })
    };
    assert!(create(follower, "echo", with_zip(b"no zip"))?.body.contains("Could not unzip"));
    let created = create(leader, "echo", with_zip(&zip::write(&[("a.py", 0o100_644, b"")])?))?;
    assert_eq!((created.status, &created.json()?["Environment"]["Variables"]["KEY"]), (201, &json!("hunter2")));
    assert!(ask(leader, "GET", "/echo", &Value::Null)?.body.contains("hunter2"));
    let location = ask(leader, "GET", "/echo", &Value::Null)?.json()?["Code"]["Location"].take();
    let path = location.as_str().and_then(|url| url.splitn(4, '/').nth(3)).context("no URL for the code")?;
    assert!(download(leader, path)?.ends_with(&zip::write(&[("a.py", 0o100_644, b"")])?));
    assert!(aws_port::get(&leader.aws_address, &format!("/{path}AAAA"))?.body.contains("AccessDenied"));
    assert_eq!(Run::of(Command::new("grep").args(["-rlF", "hunter2"]).arg(cluster.folder()))?.stdout, "");

    assert_eq!(invoke(leader, "echo", &json!("cold"))?, "cold");
    let before = applied(leader)?;
    let has_caught_up = async || {
        cluster.controllers.iter().try_for_each(|one| (applied(one)? >= before).then_some(()).context("not yet"))
    };
    wait::holds("the followers know the function", SETTLE_MAX, has_caught_up).await?;
    for number in 0..100 {
        assert_eq!(invoke(&cluster.controllers[number % 3], "echo", &json!(number))?, number);
    }
    ensure!(applied(leader)? < before + 10, "only the leader's own entries were written");
    let tasks = aws_port::done(&follower.aws_address, "ListTasks", &json!({ "cluster": "drydock-managed" }))?;
    assert_eq!(tasks["taskArns"].as_array().map(Vec::len), Some(1));

    ask(leader, "PUT", "/echo/concurrency", &json!({ "ReservedConcurrentExecutions": 0 }))?;
    let status =
        |name: &str| ask(leader, "POST", &format!("/{name}/invocations"), &json!({})).map(|answer| answer.status);
    assert_eq!((status("echo")?, status("absent")?), (429, 404));
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_api_a_queue_and_a_workflow_invoke_a_function() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 1, ..Options::default() }).await?;
    let leader = cluster.leader().await?;
    let (survivor, edge) = (cluster.controllers[(leader + 1) % 3].aws_address.clone(), start_edge(&cluster)?);
    let image = json!({ "PackageType": "Image", "Code": { "ImageUri": "echo" } });
    let function = create(&cluster.controllers[leader], "echo", image)?.json()?["FunctionArn"].take();
    let api = json!({ "name": "echo", "protocolType": "HTTP", "target": function, "routeKey": "GET /pets/{id}" });
    let api = call_rest(&survivor, "us-east-1/apigateway", "POST /v2/apis", &api)?.json()?;
    let address = api["apiEndpoint"].as_str().with_context(|| api.to_string())?.trim_start_matches("http://");
    let responds = async || {
        let answer = aws_port::get(address, "/pets/7")?;
        ensure!(answer.status == 200 && answer.json()?["pathParameters"]["id"] == "7", "{answer:?}");
        Ok(())
    };
    wait::holds("the API responds", SETTLE_MAX, responds).await?;
    assert_eq!(aws_port::get(address, "/shops")?.status, 404);

    let sqs = |operation: &str, mut request: Value| {
        request[if operation == "CreateQueue" { "QueueName" } else { "QueueUrl" }] = "jobs".into();
        aws_port::call_in(&survivor, "us-east-1/sqs", &format!("AmazonSQS.{operation}"), &request)?.json()
    };
    sqs("CreateQueue", json!({}))?;
    let mapping = json!({ "FunctionName": "echo", "EventSourceArn": "arn:aws:sqs:us-east-1:000000000000:jobs" });
    let mapping = call_rest(&survivor, "us-east-1/lambda", "POST /2015-03-31/event-source-mappings", &mapping)?;
    assert_eq!(mapping.status, 202, "{mapping:?}");
    cluster.controllers[leader].kill()?;
    cluster.controllers[leader].start()?;
    cluster.ready().await?;
    assert!(sqs("SendMessage", json!({ "MessageBody": "job" }))?["MessageId"].is_string());
    wait::holds("the new leader's poller deletes the message", SETTLE_MAX, async || {
        let counts = sqs("GetQueueAttributes", json!({ "AttributeNames": ["All"] }))?["Attributes"].take();
        ensure!(
            counts["ApproximateNumberOfMessages"] == "0" && counts["ApproximateNumberOfMessagesNotVisible"] == "0",
            "{counts}"
        );
        Ok(())
    })
    .await?;
    wait::holds("the API still responds", SETTLE_MAX, responds).await?;

    let states = |operation: &str, request: Value| {
        let target = format!("AWSStepFunctions.{operation}");
        aws_port::call_in(&survivor, "us-east-1/states", &target, &request)?.json()
    };
    let activity = states("CreateActivity", json!({ "name": "approve" }))?["activityArn"].take();
    let steps = json!({
        "Echo": { "Type": "Task", "Resource": function, "Next": "Approve" }, "Approve": { "Type": "Task", "Resource": activity, "End": true },
    });
    let definition = json!({ "StartAt": "Echo", "States": steps }).to_string();
    let machine = json!({ "name": "m", "definition": definition, "roleArn": "arn:aws:iam::000000000000:role/m" });
    let machine = states("CreateStateMachine", machine)?["stateMachineArn"].take();
    let execution =
        states("StartExecution", json!({ "stateMachineArn": machine, "input": "[7]" }))?["executionArn"].take();
    let task = states("GetActivityTask", json!({ "activityArn": activity }))?;
    assert_eq!(task["input"], "[7]", "{task}");
    states("SendTaskSuccess", json!({ "taskToken": task["taskToken"], "output": "8" }))?;
    wait::holds("the execution succeeds", SETTLE_MAX, async || {
        let described = states("DescribeExecution", json!({ "executionArn": execution }))?;
        (described["output"] == "8").then_some(()).with_context(|| described.to_string())
    })
    .await?;
    assert!(aws_port::get(&survivor, "/_drydock/workflows")?.body.contains("Task, succeeded"));
    drop(edge);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, docker, engines, terraform"]
async fn the_serverless_example_works_through_all_of_its_callers() -> Result<()> {
    let image = engines::image()?;
    let tool = Tool::terraform()?;
    let cluster = engines::cluster(&image, Options::default()).await?;
    let (home, address) = (cluster.folder().join("stack"), &cluster.controllers[0].aws_address);
    let edge = start_edge(&cluster)?;
    copy(&workspace::root().join("examples/serverless"), &home, ("", ""))?;
    std::fs::write(home.join("app.zip"), zip::write(&[("app.py", 0o100_644, &std::fs::read(home.join("app.py"))?)])?)?;
    let stack = Stack::init_with(tool, home, address)?;
    std::fs::write(stack.home.join("terraform.tfvars"), format!("image = {image:?}\n"))?;
    stack.run(&["apply", "-auto-approve"])?;
    stack.run(&["plan", "-detailed-exitcode"])?;
    crate::false_alarms::ensure_none(&mut cluster.client(&[]))?;
    let script = workspace::root().join("tests/clients/functions/callers.py");
    let outputs = stack.run(&["output", "-json"])?;
    Run::of(client("python3", &stack.home).arg(script).args([format!("http://{address}"), outputs]))?.ok()?;
    drop(edge);
    stack.run(&["destroy", "-auto-approve"])?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, docker, engines, terraform"]
async fn a_python_function_from_terraform_behaves_as_on_aws() -> Result<()> {
    let image = engines::image()?;
    let tool = Tool::terraform()?;
    let cluster = engines::cluster(&image, Options::default()).await?;
    let (home, address) = (cluster.folder().join("stack"), &cluster.controllers[0].aws_address);
    copy(&workspace::root().join("tests/clients/functions"), &home, ("", ""))?;
    std::fs::write(
        home.join("handler.zip"),
        zip::write(&[("handler.py", 0o100_644, &std::fs::read(home.join("handler.py"))?)])?,
    )?;
    let stack = Stack::init_with(tool, home, address)?;
    stack.run(&["apply", "-auto-approve"])?;
    stack.run(&["plan", "-detailed-exitcode"])?;
    let (edge, endpoints) =
        (start_edge(&cluster)?, cluster.controllers.iter().map(|one| format!("http://{}", one.aws_address)));
    Run::of(client("python3", &stack.home).arg("client.py").args(endpoints))?.ok()?;
    drop(edge);

    // The function lets the first stage pass, and raises an exception at the second stage.
    let ecs = |operation: &str, request: Value| {
        aws_port::call_in(
            address,
            "eu-west-1/ecs",
            &format!("AmazonEC2ContainerServiceV20141113.{operation}"),
            &request,
        )?
        .json()
    };
    let target = "arn:aws:lambda:eu-west-1:000000000000:function:orders:live";
    let hooks = json!([{ "hookTargetArn": target, "lifecycleStages": ["PRE_SCALE_UP", "POST_SCALE_UP"] }]);
    let configuration = json!({ "strategy": "BLUE_GREEN", "lifecycleHooks": hooks });
    ecs("CreateCluster", json!({ "clusterName": "shop" }))?;
    ecs("RegisterTaskDefinition", crate::web("web", &image))?;
    let request = json!({ "cluster": "shop", "serviceName": "web", "taskDefinition": "web", "desiredCount": 0, "deploymentConfiguration": configuration });
    ecs("CreateService", request)?;
    wait::holds("the hook fails the deployment", SETTLE_MAX, async || {
        let listed = ecs("DescribeServices", json!({ "cluster": "shop", "services": ["web"] }))?.to_string();
        ensure!(listed.contains("orders:live failed: ") && listed.contains("KeyError"), "{listed}");
        Ok(())
    })
    .await?;
    stack.run(&["destroy", "-auto-approve"])?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn a_warm_image_survives_its_agent_and_the_loss_of_a_majority() -> Result<()> {
    let engine = Engine::reach()?;
    engine.need_image()?;
    let mut cluster =
        engines::cluster(docker::IMAGE, Options { docker_host: Some(engine.host()), ..Options::default() }).await?;
    let image = |name: &str| {
        json!({
            "PackageType": "Image", "Code": { "ImageUri": name }, "Timeout": 60, "Environment": { "Variables": { "WORD": "a $b" } },
            "ImageConfig": { "EntryPoint": ["sh", "-c"], "Command": [SHELL_RUNTIME] },
        })
    };
    let leader = cluster.leader().await?;
    create_ready(&cluster.controllers[leader], "lacking", image("127.0.0.1:1/absent"))?;
    let failure = invoke(&cluster.controllers[leader], "lacking", &json!({}))?;
    assert!(failure["errorType"] == "Sandbox.Failure" && failure.to_string().contains("CannotPull"), "{failure}");

    create_ready(&cluster.controllers[leader], "shell", image(docker::IMAGE))?;
    let first = invoke(&cluster.controllers[leader], "shell", &json!(7))?;
    assert_eq!((&first[1], &first[2]), (&json!("a $b"), &json!(7)), "{first}");
    cluster.agents[0].kill()?;
    cluster.agents[0].start()?;
    cluster.ready().await?;
    let leader = cluster.leader().await?;
    let survivor = (leader + 1) % 3;
    assert_eq!(invoke(&cluster.controllers[survivor], "shell", &json!(7))?, first);
    for lost in [leader, (leader + 2) % 3] {
        cluster.controllers[lost].kill()?;
    }
    assert_eq!(invoke(&cluster.controllers[survivor], "shell", &json!(7))?, first);
    cluster.start_all()?;
    cluster.ready().await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn two_hundred_cold_starts_lose_no_invocation_and_no_log_line() -> Result<()> {
    let engine = Engine::reach()?;
    engine.need_image()?;
    let options = Options { controllers: 1, docker_host: Some(engine.host()), ..Options::default() };
    let cluster = engines::cluster(docker::IMAGE, options).await?;
    let controller = &cluster.controllers[0];
    // Each deletion stops an environment right after its only invocation.
    let cold_start = |number: usize| {
        let name = format!("f{number}");
        let function = json!({
            "PackageType": "Image", "Code": { "ImageUri": docker::IMAGE }, "Timeout": 60, "LoggingConfig": { "LogGroup": "cold" },
            "ImageConfig": { "EntryPoint": ["sh", "-c"], "Command": [format!("echo initializing\n{SHELL_RUNTIME}")] },
        });
        create_ready(controller, &name, function)?;
        let result = invoke(controller, &name, &json!(number))?;
        ensure!(result[2] == number, "{result}");
        ask(controller, "DELETE", &format!("/{name}"), &Value::Null).map(drop)
    };
    std::thread::scope(|scope| {
        let threads = [0, 1, 2, 3].map(|first| scope.spawn(move || (first..200).step_by(4).try_for_each(cold_start)));
        threads.into_iter().try_for_each(|thread| thread.join().unwrap())
    })?;
    wait::holds("the log has every line", SETTLE_MAX, async || {
        let (mut request, mut lines) = (json!({ "logGroupName": "cold" }), String::new());
        while lines.is_empty() || request["nextToken"].is_string() {
            let mut page = aws_port::call_logs(&controller.aws_address, "FilterLogEvents", &request)?.json()?;
            (lines, request["nextToken"]) = (lines + &page.to_string(), page["nextToken"].take());
        }
        let counts = ["initializing", "START RequestId", "END RequestId", "Init Duration"]
            .map(|line| lines.matches(line).count());
        ensure!(counts == [200; 4], "{counts:?}");
        Ok(())
    })
    .await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_killed_log_router_fails_a_state_unless_the_state_has_a_token() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let address = &cluster.controllers[0].aws_address;
    let container = |name: &str, label: &str, value: &str| json!({ "name": name, "image": name, "memory": 64, "essential": name == "job", "dockerLabels": { format!("drydock.sim/{label}"): value } });
    let containers = [container("job", "run-for-ms", "100"), container("log_router", "stop-exit-code", "137")];
    aws_port::done(address, "RegisterTaskDefinition", &json!({ "family": "job", "containerDefinitions": containers }))?;
    let states = |operation: &str, request: Value| {
        aws_port::call_in(address, "us-east-1/states", &format!("AWSStepFunctions.{operation}"), &request)?.json()
    };
    let start = |wait: &str, overrides: Value| {
        let parameters = json!({ "TaskDefinition": "job", "Group": wait, "Overrides": overrides });
        let state = json!({ "Type": "Task", "Resource": format!("arn:aws:states:::ecs:runTask.{wait}"), "Parameters": parameters, "End": true });
        let definition = json!({ "StartAt": "Run", "States": { "Run": state } }).to_string();
        let machine = states(
            "CreateStateMachine",
            json!({ "name": wait, "definition": definition, "roleArn": "arn:aws:iam::000000000000:role/m" }),
        )?;
        states("StartExecution", json!({ "stateMachineArn": machine["stateMachineArn"] }))
            .map(|started| json!({ "executionArn": started["executionArn"] }))
    };
    let ended = async |execution: Value| {
        let ended = wait::until("the execution ends", SETTLE_MAX, async || {
            Some(states("DescribeExecution", execution.clone())?)
                .filter(|own| own["status"] != "RUNNING")
                .context("it runs")
        });
        ended.await.map(|(own, _)| own)
    };
    let failed = ended(start("sync", json!({}))?).await?;
    assert_eq!(failed["error"], "States.TaskFailed", "{failed}");
    let cause: Value = failed["cause"].as_str().context("no cause")?.parse()?;
    let explained = cluster.command(&["task", "explain", cause["TaskArn"].as_str().context("no task")?])?.ok()?;
    assert!(explained.lines().any(|line| line.contains("log_router") && line.contains("137")), "{explained}");

    let variable = json!({ "Name": "TOKEN", "Value.$": "$$.Task.Token" });
    let execution =
        start("waitForTaskToken", json!({ "ContainerOverrides": [{ "Name": "job", "Environment": [variable] }] }))?;
    let (token, _) = wait::until("the task with the token stops", SETTLE_MAX, async || {
        let stopped = aws_port::done(address, "ListTasks", &json!({ "desiredStatus": "STOPPED" }))?;
        let tasks = aws_port::done(address, "DescribeTasks", &json!({ "tasks": stopped["taskArns"] }))?["tasks"].take();
        let own = tasks
            .as_array()
            .into_iter()
            .flatten()
            .find(|task| task["group"] != "sync" && task["lastStatus"] == "STOPPED");
        Ok(own.context("not yet")?["overrides"]["containerOverrides"][0]["environment"][0]["value"].clone())
    })
    .await?;
    states("SendTaskSuccess", json!({ "taskToken": token, "output": "1" }))?;
    assert_eq!(ended(execution).await?["status"], "SUCCEEDED");
    cluster.finish().await
}
