//! An application of SAM with local paths, deployed by the real `sam` command and by `drydock stack deploy`.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::balancer::start_edge;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::isolated::Isolated;
use drydock_tests::process::Run;
use drydock_tests::{aws_port, engines, wait, workspace};
use serde_json::{Value, json};

fn copy_app(cluster: &Cluster) -> Result<PathBuf> {
    let app = cluster.folder().join("app");
    crate::stacks::copy(&workspace::root().join("tests/templates/sam/app"), &app, ("", ""))?;
    Ok(app)
}

fn functions(cluster: &Cluster) -> Result<Value> {
    let address = &cluster.controllers[0].aws_address;
    let answer = aws_port::call_rest(address, "us-east-1/lambda", "GET /2015-03-31/functions", &Value::Null)?;
    Ok(answer.json()?["Functions"].take())
}

async fn await_greeting(aws_address: &str, expected: &str) -> Result<()> {
    let greets = async || {
        // Only the dashboard has the address of a REST API.
        let page = aws_port::get(aws_address, "/_drydock/functions")?.body;
        let (_, address) =
            page.split_once("/Prod").and_then(|(before, _)| before.rsplit_once("http://")).context("no stage")?;
        let answer = aws_port::get(address, "/Prod/hello/Ada")?;
        ensure!(answer.body == expected, "{answer:?}");
        Ok(())
    };
    wait::holds(&format!("the API says {expected}"), SETTLE_MAX, greets).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker, engines, namespaces, sam"]
async fn the_sam_command_deploys_updates_and_deletes_an_app() -> Result<()> {
    let environment = PathBuf::from(drydock_tests::provided("DRYDOCK_TEST_SAM")?);
    let image = engines::image()?;
    let cluster = engines::cluster(&image, Options { controllers: 1, ..Options::default() }).await?;
    let address = &cluster.controllers[0].aws_address;
    let sandbox = Isolated::new(address)?;
    let edge = start_edge(&cluster)?;
    let app = copy_app(&cluster)?;
    // The CLI has no switch for its search for updates, so its settings say that the last one was in the year 2100.
    fs::write(app.join("metadata.json"), r#"{"lastVersionCheck": 4102444800.0}"#)?;
    let sam = |arguments: &str| {
        let mut command = sandbox.command(environment.join("bin/sam"));
        command.env("SAM_CLI_TELEMETRY", "0").env("SAM_CLI_POLL_DELAY", "1").env("__SAM_CLI_APP_DIR", &app);
        command.current_dir(&app).args(arguments.split(' ')).args(["--stack-name", "shop", "--region", "us-east-1"]);
        Run::of(&mut command)?.ok()
    };
    // The parent template isn't used, because `sam delete` takes only AWS's own URLs for nested templates.
    let deploy = "deploy --template site.yaml --resolve-s3 --capabilities CAPABILITY_IAM";

    sam(deploy)?;
    await_greeting(address, "Hello, Ada").await?;
    crate::false_alarms::ensure_none(&mut cluster.client(&[]))?;
    fs::write(app.join("layer/greeting.txt"), "Welcome")?;
    sam(deploy)?;
    await_greeting(address, "Welcome, Ada").await?;
    sam("delete --no-prompts")?;
    assert_eq!(functions(&cluster)?, json!([]));
    drop(edge);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn stack_deploy_uploads_the_local_code_of_nested_applications() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let app = copy_app(&cluster)?;
    let template = app.join("template.yaml").display().to_string();
    let deploy = || cluster.command(&["stack", "deploy", "shop", "--file", &template]);
    deploy()?.ok()?;
    let first = functions(&cluster)?[0].take();

    fs::write(app.join("layer/greeting.txt"), "Welcome")?;
    deploy()?.ok()?;
    let second = functions(&cluster)?[0].take();
    assert_eq!(second["CodeSha256"], first["CodeSha256"]);
    assert_eq!(second["Layers"][0]["Arn"], "arn:aws:lambda:us-east-1:000000000000:layer:Words:2");

    fs::remove_dir_all(app.join("src"))?;
    let refusal = deploy()?;
    ensure!(refusal.code != 0 && refusal.stderr.contains("app/src"), "{}", refusal.stderr);
    cluster.finish().await
}
