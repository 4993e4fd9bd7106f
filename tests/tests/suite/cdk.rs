//! Applications of the CDK, deployed by the real `cdk` command and by `drydock stack deploy --cdk`.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use drydock_model::zip;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::{Engine, busybox};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::isolated::Isolated;
use drydock_tests::process::Run;
use drydock_tests::{aws_port, engines, wait, workspace};
use serde_json::{Value, json};

use crate::buckets::s3;
use crate::pushes::{docker, ecr};

/// The `cdk` command, for the application in `tests/clients/cdk`.
struct Cdk {
    python: PathBuf,
    sandbox: Isolated,
}

impl Cdk {
    fn run(&self, arguments: &[&str]) -> Result<String> {
        let mut command = self.sandbox.command(self.python.with_file_name("cdk"));
        command.env("CDK_DISABLE_CLI_TELEMETRY", "true").env("CDK_DISABLE_VERSION_CHECK", "1");
        Run::of(command.arg("--no-notices").args(arguments))?.ok().with_context(|| format!("cdk {arguments:?}"))
    }

    /// Returns the folder of the cloud assembly.
    fn synthesize(&self, cluster: &Cluster, version: &str) -> Result<String> {
        // The CDK strips quotes that enclose the whole argument.
        let app = format!(
            "exec '{}' '{}'",
            self.python.display(),
            workspace::root().join("tests/clients/cdk/app.py").display()
        );
        let assembly = cluster.folder().join(format!("assembly-{version}")).display().to_string();
        self.run(&[
            "synth",
            "--quiet",
            "--app",
            &app,
            "--context",
            &format!("version={version}"),
            "--output",
            &assembly,
        ])?;
        Ok(assembly)
    }
}

/// Pushes the images `web:1` and `web:2`, and leaves them only in the registry.
async fn push_images(cluster: &Cluster, engine: &Engine) -> Result<()> {
    let created = ecr(&cluster.controllers[0], "CreateRepository", json!({ "repositoryName": "web" })).await?;
    let uri = created["repository"]["repositoryUri"].as_str().context("a URI")?;
    fs::write(cluster.folder().join("root.tar"), busybox()?)?;
    for version in ["1", "2"] {
        let image = format!("{uri}:{version}");
        docker(cluster, engine, &["import", "--change", &format!("ENV VERSION={version}"), "root.tar", &image])?;
        docker(cluster, engine, &["push", &image])?;
        docker(cluster, engine, &["rmi", &image])?;
    }
    Ok(())
}

/// Waits until the service's only task runs this image.
async fn await_image(address: &str, image: &str) -> Result<()> {
    let runs_image = async || {
        let listed = aws_port::done(address, "ListTasks", &json!({ "cluster": "shop" }))?;
        let described =
            aws_port::done(address, "DescribeTasks", &json!({ "cluster": "shop", "tasks": listed["taskArns"] }))?;
        let tasks = &described["tasks"];
        ensure!(
            tasks[1].is_null() && tasks[0]["lastStatus"] == "RUNNING" && tasks[0]["containers"][0]["image"] == image,
            "{tasks:#}"
        );
        Ok(())
    };
    wait::holds(&format!("the service runs {image}"), SETTLE_MAX, runs_image).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs cdk, docker, engines, namespaces"]
async fn the_cdk_command_deploys_hotswaps_and_destroys_an_app_with_providers() -> Result<()> {
    let image = engines::image()?;
    let python = PathBuf::from(drydock_tests::provided("DRYDOCK_TEST_CDK")?);
    let cluster = engines::cluster(&image, Options { controllers: 1, ..Options::default() }).await?;
    let address = &cluster.controllers[0].aws_address;
    let sandbox = Isolated::new(address)?;
    let cdk = Cdk { python, sandbox };
    let engine = Engine::reach()?;
    push_images(&cluster, &engine).await?;
    let (host, _) = address.split_once(':').context("a port")?;
    // In a hotswap, the CDK takes the domain from its endpoint.
    let repositories = ["amazonaws.com", host].map(|domain| format!("000000000000.dkr.ecr.us-east-1.{domain}/web"));

    let first = cdk.synthesize(&cluster, "1")?;
    let outputs_file = format!("{first}.json");
    cdk.run(&["bootstrap", "--app", &first])?;
    cdk.run(&["deploy", "--app", &first, "--require-approval", "never", "--outputs-file", &outputs_file])?;
    let outputs: Value = serde_json::from_slice(&fs::read(&outputs_file)?)?;
    assert_eq!(outputs["Shop"]["Greeting"], "hello 1");
    assert_eq!(outputs["Shop"]["Motto"], "deployed");
    await_image(address, &format!("{}:1", repositories[0])).await?;
    let shop = || aws_port::done(address, "DescribeClusters", &json!({ "clusters": ["shop"], "include": ["TAGS"] }));
    assert_eq!(shop()?["clusters"][0]["tags"], json!([{ "key": "team", "value": "shop" }]));
    crate::false_alarms::ensure_none(&mut cluster.client(&[]))?;

    let second = cdk.synthesize(&cluster, "2")?;
    cdk.run(&["deploy", "--app", &second, "--require-approval", "never", "--hotswap"])?;
    await_image(address, &format!("{}:2", repositories[1])).await?;

    // The hotswap has left out the custom resource, which Drydock's own command now updates.
    let updated = cluster.command(&["stack", "deploy", "--cdk", &second])?.ok()?;
    assert!(updated.contains("hello 2"), "{updated}");

    cdk.run(&["destroy", "--app", &second, "--force"])?;
    assert_ne!(shop()?["clusters"][0]["status"], "ACTIVE");
    cluster.finish().await?;
    repositories.iter().try_for_each(|repository| engine.remove_images(&format!("{repository}:sha256-")).map(drop))
}

#[tokio::test(flavor = "multi_thread")]
async fn stack_deploy_uploads_file_assets_without_a_bootstrap() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let assembly = cluster.folder().join("cdk.out");
    let asset = |path: &str, packaging: &str| {
        let destination = json!({ "bucketName": "assets-${AWS::Region}", "objectKey": path });
        json!({ "source": { "path": path, "packaging": packaging }, "destinations": { "here": destination } })
    };
    let layer = json!({ "Type": "AWS::Lambda::LayerVersion", "Properties": { "Content": { "S3Bucket": "assets-us-east-1", "S3Key": "tools" } } });
    let artifacts = json!({
        "Assets": { "type": "cdk:asset-manifest", "properties": { "file": "assets.json" } },
        "App": { "type": "aws:cloudformation:stack", "properties": { "templateFile": "app.json" }, "dependencies": ["Assets"] },
    });
    // It takes several messages.
    let large = "0123456789".repeat(250_000);
    fs::create_dir_all(assembly.join("tools"))?;
    for (name, content) in [
        ("manifest.json", json!({ "artifacts": artifacts }).to_string()),
        ("assets.json", json!({ "files": { "a": asset("tools", "zip"), "b": asset("large", "file") } }).to_string()),
        ("app.json", json!({ "Resources": { "Tools": layer } }).to_string()),
        ("tools/note", "text".to_owned()),
        ("large", large.clone()),
    ] {
        fs::write(assembly.join(name), content)?;
    }
    let deploy = || cluster.command(&["stack", "deploy", "--cdk", &assembly.display().to_string()])?.ok();
    deploy()?;
    let controller = &cluster.controllers[0];
    ensure!(
        s3(controller, "GET /assets-us-east-1/large", &[], b"").await?.body == large.as_bytes(),
        "the file has changed"
    );
    let version = aws_port::call_rest(
        &controller.aws_address,
        "us-east-1/lambda",
        "GET /2018-10-31/layers/Tools/versions/1",
        &Value::Null,
    )?;
    assert_eq!(version.json()?["Content"]["CodeSize"], zip::write(&[("note", 0o100_644, b"text")])?.len());

    // An asset that the cluster has isn't even read.
    fs::remove_file(assembly.join("large"))?;
    deploy()?;
    cluster.finish().await
}
