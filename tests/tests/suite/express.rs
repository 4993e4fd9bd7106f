//! Express services and gateways on Docker, under `drydock up --like-aws`, as a client on the machine reaches them.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::done;
use drydock_tests::docker::IMAGE;
use drydock_tests::process::Run;
use drydock_tests::stage::{self, Stage};
use drydock_tests::wait;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::containers::engine;
use crate::false_alarms;
use crate::stacks::{Up, WAIT};

const ARN: &str = "arn:aws:ecs:us-east-1:000000000000:service/default/shop";

/// A web server that passes its health check, and has `/page` if there is a text for it.
fn script(page: Option<&str>) -> String {
    let page = page.map_or_else(String::new, |text| format!("echo -n {text} >/www/page;"));
    format!("busybox mkdir /www; echo >/www/index.html; {page} echo listening; exec busybox httpd -f -p 8080 -h /www")
}

fn curl(arguments: &[&str]) -> Result<String> {
    Run::of(
        Command::new("curl").args(["--silent", "--show-error", "--max-time", "10", "--noproxy", "*"]).args(arguments),
    )?
    .ok()
}

fn describe(up: &Up) -> Result<Value> {
    Ok(done(&up.aws, "DescribeExpressGatewayService", &json!({ "serviceArn": ARN }))?["service"].take())
}

async fn answers(url: &str, expected: &str) -> Result<()> {
    let has_page = async || {
        let page = curl(&[url])?;
        ensure!(page == expected, "{url}: {page}");
        Ok(())
    };
    wait::holds("the service answers", WAIT, has_page).await.map(drop)
}

/// Runs a test, which gets the URL of the page of a service that answers.
async fn with_service(test: impl AsyncFnOnce(&Up, &str) -> Result<()>) -> Result<()> {
    let _engine = engine()?;
    let _stage = Stage::share(true).await?;
    let folder = TempDir::with_prefix_in("express-", stage::scratch())?;
    let flags = ["--like-aws", "--end-drains-early", "--runtime", "docker", "--controllers", "1", "--instances", "1"];
    let (up, running) = Up::start(folder.path(), &flags).await?;
    let steps = async {
        let creation = ["service", "create", "shop", "--image", IMAGE, "--port", "8080", "--timeout", "120s"];
        let printed = Run::of(up.command().args(creation).args(["--", "sh", "-c", &script(Some("one"))]))?.ok()?;
        let url = format!("{}/page", printed.trim());
        answers(&url, "one").await?;
        test(&up, &url).await
    };
    let result = steps.await;
    running.terminate(WAIT).await?;
    result
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs curl, docker"]
async fn an_express_service_answers_at_its_urls_until_it_is_deleted() -> Result<()> {
    with_service(async |up, url| {
        let service = describe(up)?;
        let endpoint =
            service["activeConfigurations"][0]["ingressPaths"][0]["endpoint"].as_str().context("no endpoint")?;
        let root = up.folder.with_file_name("root.pem").display().to_string();
        std::fs::write(&root, up.drydock(&["edge", "root-certificate"])?)?;
        let label = endpoint.split('.').next().context("no label")?;
        let pages = [
            curl(&["--cacert", &root, &format!("https://{endpoint}/page")])?,
            curl(&["--http2-prior-knowledge", url])?,
            curl(&[&format!("http://{}/_drydock/ecs/{label}/page", up.aws)])?,
        ];
        ensure!(pages == ["one"; 3], "{pages:?}");
        ensure!(curl(&[&format!("http://{endpoint}/page")])?.starts_with("No listener takes HTTP"));
        let task = up.drydock(&["task", "list", "--quiet"])?;
        let has_log = async || {
            ensure!(up.drydock(&["logs", task.trim()])?.contains("listening"));
            Ok(())
        };
        wait::holds("the log has the server's line", WAIT, has_log).await?;
        false_alarms::ensure_none(&mut up.command())?;

        done(&up.aws, "DeleteExpressGatewayService", &json!({ "serviceArn": ARN }))?;
        let is_gone = async || {
            let service = describe(up)?;
            ensure!(service["status"]["statusCode"] == "INACTIVE", "{service}");
            Ok(())
        };
        wait::holds("the service is deleted", WAIT, is_gone).await?;
        ensure!(curl(&[url])?.starts_with("No listener takes HTTP"));
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs curl, docker"]
async fn a_good_update_is_deployed_and_error_responses_roll_a_bad_one_back() -> Result<()> {
    with_service(async |up, url| {
        for (page, bake_minutes, expected) in [(Some("two"), 3, "SUCCESSFUL"), (None, 60, "ROLLBACK_SUCCESSFUL")] {
            // The bad revision bakes for as long as the alarm may need on a slow machine.
            let bake_time = json!({ "bakeTimeInMinutes": bake_minutes });
            done(&up.aws, "UpdateService", &json!({ "service": "shop", "deploymentConfiguration": bake_time }))?;
            let container = json!({ "image": IMAGE, "command": ["sh", "-c", script(page)] });
            done(&up.aws, "UpdateExpressGatewayService", &json!({ "serviceArn": ARN, "primaryContainer": container }))?;
            let lookup = json!({ "serviceDeploymentArns": [describe(up)?["currentDeployment"]] });
            let has_ended = async || {
                curl(&[url; 20])?;
                let deployment = done(&up.aws, "DescribeServiceDeployments", &lookup)?["serviceDeployments"][0].take();
                ensure!(deployment["status"] == expected, "{deployment}");
                Ok(())
            };
            wait::holds(expected, WAIT, has_ended).await?;
            answers(url, "two").await?;
        }
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs curl, docker"]
async fn a_gateway_sends_each_host_name_to_its_own_service() -> Result<()> {
    with_service(async |up, express_url| {
        up.drydock(&["gateway", "create", "front"])?;
        up.drydock(&["gateway", "associate", "front"])?;
        let subnets = describe(up)?["activeConfigurations"][0]["networkConfiguration"]["subnets"].take();
        let names = ["catalog", "orders"];
        for name in names {
            let container = json!({
                "name": "app", "image": IMAGE, "command": ["sh", "-c", script(Some(name))], "stopTimeout": 2,
                "portMappings": [{ "name": "http", "containerPort": 8080 }],
            });
            let definition = json!({
                "family": name, "requiresCompatibilities": ["FARGATE"], "networkMode": "awsvpc", "cpu": "256", "memory": "512",
                "containerDefinitions": [container],
            });
            done(&up.aws, "RegisterTaskDefinition", &definition)?;
            let service = json!({
                "serviceName": name, "taskDefinition": name, "desiredCount": 1, "launchType": "FARGATE",
                "networkConfiguration": { "awsvpcConfiguration": { "subnets": subnets, "assignPublicIp": "ENABLED" } },
                "gatewayConnectors": [{ "portName": "http", "healthCheck": { "healthCheckPath": "/" } }],
            });
            done(&up.aws, "CreateService", &service)?;
        }
        let routes = up.drydock(&["gateway", "describe", "front"])?;
        for name in names {
            let route = routes.lines().find(|line| line.starts_with(name));
            let url = route.and_then(|line| line.split_whitespace().last()).with_context(|| routes.clone())?;
            answers(&format!("{url}/page"), name).await?;
        }
        answers(express_url, "one").await?;
        false_alarms::ensure_none(&mut up.command())
    })
    .await
}
