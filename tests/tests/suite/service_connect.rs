//! Service Connect on Docker: the traffic of a canary deployment, and access logs.

use anyhow::{Context as _, Result, ensure};
use drydock_model::arn::short_name;
use drydock_proto::ecs::Task;
use drydock_tests::aws_port::{call_logs, done};
use drydock_tests::cluster::CLUSTER;
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::process::Process;
use drydock_tests::wait;
use serde_json::{Value, json};

use crate::discovery::{SERVE, Shop};

const GROUP: &str = "/ecs/proxies";
const IDLE: &str = "exec sleep 1000000";
const FETCH: &str = "busybox wget -qO-";
const TEST_HEADER: &str = "--header 'x-stage: next'";

fn client(access_log: &Value) -> Value {
    let options = json!({
        "awslogs-region": "us-east-1", "awslogs-group": GROUP, "awslogs-stream-prefix": "proxy", "awslogs-create-group": "true",
    });
    json!({ "serviceConnectConfiguration": {
        "enabled": true, "namespace": "shop.internal", "accessLogConfiguration": access_log,
        "logConfiguration": { "logDriver": "awslogs", "options": options },
    } })
}

fn server(name: &str, ingress_port: Option<u16>) -> Value {
    let rules = json!({ "header": { "name": "X-Stage", "value": { "exact": "next" } } });
    let mut request = client(&json!({ "format": "JSON" }));
    request["serviceConnectConfiguration"]["services"] = json!([{
        "portName": "web", "discoveryName": name, "ingressPortOverride": ingress_port, "timeout": { "perRequestTimeoutSeconds": 10 },
        "clientAliases": [{ "dnsName": name, "port": 80, "testTrafficRules": rules }],
    }]);
    request
}

/// Waits for a line of a task's access log, as GetLogEvents returns it.
async fn logged_line(shop: &Shop, task: &Task, part: &str) -> Result<String> {
    let address = &shop.cluster.controllers[0].aws_address;
    let streams = call_logs(address, "DescribeLogStreams", &json!({ "logGroupName": GROUP }))?.json()?;
    let mut names =
        streams["logStreams"].as_array().into_iter().flatten().filter_map(|stream| stream["logStreamName"].as_str());
    let name = names.find(|name| name.ends_with(short_name(task.task_arn()))).with_context(|| streams.to_string())?;
    let mut line = String::new();
    wait::holds(part, SETTLE_MAX, async || {
        let page =
            call_logs(address, "GetLogEvents", &json!({ "logGroupName": GROUP, "logStreamName": name }))?.json()?;
        let mut messages =
            page["events"].as_array().into_iter().flatten().filter_map(|event| event["message"].as_str());
        line = messages.find(|message| message.contains(part)).with_context(|| page.to_string())?.to_owned();
        Ok(())
    })
    .await?;
    Ok(line)
}

/// How many of ten requests the new revision answers. All must succeed.
fn new_responses(shop: &Shop, task: &Task, header: &str) -> Result<usize> {
    let output =
        shop.run(task, &format!("for n in $(busybox seq 10); do {FETCH} {header} http://api/ || exit; done"))?;
    Ok(output.matches("served").count())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn a_canary_gets_test_traffic_and_its_share_and_both_sides_log_requests() -> Result<()> {
    let shop = Shop::start(3).await?;
    let call = |operation: &str, request: Value| done(&shop.cluster.controllers[0].aws_address, operation, &request);
    let api = shop.service("api", SERVE, Some("sg-api"), server("api", None)).await?;
    let text_log = json!({ "format": "TEXT", "includeQueryParameters": "ENABLED" });
    let app = shop.service("app", IDLE, Some("sg-app"), client(&text_log)).await?;
    shop.sees(&app, &format!("{FETCH} http://api/"), "served").await?;

    shop.run(&app, &format!("{FETCH} http://api/index.html?token=1"))?;
    let client_line = logged_line(&shop, &app, "\"GET /index.html?token=1 HTTP/1.1\" 200 0 7 ").await?;
    let server_line: Value = serde_json::from_str(&logged_line(&shop, &api, "/index.html").await?)?;
    assert_eq!(server_line["path"], "/index.html");
    let api_address = api.containers[0].network_interfaces[0].private_ipv4_address();
    let expected_end = format!("{} \"api\" \"{api_address}:80\"", server_line["request_id"]);
    assert!(client_line.ends_with(&expected_end), "{client_line}\n{server_line}");
    let output = shop.cluster.command(&["logs", app.task_arn()])?.ok()?;
    assert!(output.contains(&format!("ecs-service-connect | {client_line}")), "{output}");
    let output = shop.cluster.command(&["logs", "app", "--container", "ecs-service-connect", "--tail", "1"])?.ok()?;
    assert!(output.contains(&client_line) && output.lines().count() == 1, "{output}");

    shop.run(&api, "echo old > /index.html")?;
    let canary = json!({
        "strategy": "CANARY", "canaryConfiguration": { "canaryPercent": 30, "canaryBakeTimeInMinutes": 600 },
        "lifecycleHooks": [{ "targetType": "PAUSE", "lifecycleStages": ["POST_TEST_TRAFFIC_SHIFT"] }],
    });
    let update =
        json!({ "cluster": CLUSTER, "service": "api", "forceNewDeployment": true, "deploymentConfiguration": canary });
    let deployment = call("UpdateService", update)?["service"]["currentServiceDeployment"].take();
    shop.sees(&app, &format!("{FETCH} {TEST_HEADER} http://api/"), "served").await?;
    assert_eq!(new_responses(&shop, &app, TEST_HEADER)?, 10);
    assert_eq!(new_responses(&shop, &app, "--header 'x-stage: other'")?, 0);

    let description = call("DescribeServiceDeployments", json!({ "serviceDeploymentArns": [deployment] }))?;
    let hook = &description["serviceDeployments"][0]["lifecycleHookDetails"][0]["hookId"];
    call(
        "ContinueServiceDeployment",
        json!({ "serviceDeploymentArn": deployment, "hookId": hook, "action": "CONTINUE" }),
    )?;
    shop.sees(&app, &format!("{FETCH} http://api/"), "served").await?;
    let share = new_responses(&shop, &app, "")?;
    assert!((2..=4).contains(&share), "{share} of 10");

    call("StopServiceDeployment", json!({ "serviceDeploymentArn": deployment, "stopType": "ROLLBACK" }))?;
    shop.sees(&app, &format!("{FETCH} {TEST_HEADER} http://api/"), "old").await?;
    assert_eq!(new_responses(&shop, &app, "")?, 0);
    shop.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn access_logs_cover_every_way_in_and_survive_restarts() -> Result<()> {
    let mut shop = Shop::start(4).await?;
    let api = shop.service("api", SERVE, Some("sg-api"), server("api", None)).await?;
    let side = shop.service("side", SERVE, Some("sg-side"), server("side", Some(8_000))).await?;
    let bridged = shop.service("bridged", SERVE, None, server("bridged", None)).await?;
    let app = shop.service("app", IDLE, Some("sg-app"), client(&Value::Null)).await?;
    for (name, task) in [("api", &api), ("side", &side), ("bridged", &bridged)] {
        shop.sees(&app, &format!("{FETCH} http://{name}/"), "served").await?;
        logged_line(&shop, task, &format!("\"authority\":\"{name}\"")).await?;
    }
    let api_address = api.containers[0].network_interfaces[0].private_ipv4_address();
    let direct_fetch = format!("{FETCH} http://{api_address}/");
    assert!(shop.run(&side, &format!("busybox timeout 2 {direct_fetch}")).is_err(), "its security group has no rule");

    shop.cluster.agents[0].kill()?;
    shop.run(&app, &format!("{FETCH} -U without-agent http://api/"))?;
    shop.cluster.start_all()?;
    shop.cluster.ready().await?;
    logged_line(&shop, &api, "without-agent").await?;

    // Without a helper, the port still answers.
    shop.cluster.agents[0].kill()?;
    shop.engine.kill(&shop.helpers()?[0])?;
    shop.sees(&app, &direct_fetch, "served").await?;
    shop.cluster.start_all()?;
    shop.cluster.ready().await?;

    let command = shop.cluster.client(&["logs", "--follow", "--container", "ecs-service-connect", api.task_arn()]);
    let follower = Process::start("logs", command, &shop.cluster.folder().join("follow.log"))?;
    for marker in ["next-helper", "while-following"] {
        wait::holds(marker, SETTLE_MAX, async || {
            shop.run(&app, &format!("{FETCH} -U {marker} http://api/"))?;
            ensure!(follower.output().contains(marker), "{}", follower.output());
            Ok(())
        })
        .await?;
    }
    assert_eq!(follower.output().matches("without-agent").count(), 1);
    shop.ecs.stop(api.task_arn(), "The log must end with its task.").await?;
    assert!(follower.ended(SETTLE_MAX).await?.success());
    shop.finish().await
}
