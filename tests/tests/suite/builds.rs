//! Builds on Docker, the deployment of their images, and the Terraform resources around them.

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_clients::{Stack, Tool};
use drydock_tests::aws_port::{call_in, call_rest, done};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::{self, Engine};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::{engines, wait, workspace};
use serde_json::{Value, json};

use crate::stacks::copy;
use crate::task_roles::iam;
use crate::trust_callers::Web;

/// Makes the source of the second build, whose own buildspec writes the images for a deployment.
const FIRST: &str = r#"version: 0.2
phases:
  build:
    commands:
      - |
        cat >buildspec.yml <<'END'
        version: 0.2
        env: {parameter-store: {TAG: /shop/tag}}
        phases:
          build:
            commands:
              - printf '[{"name":"web","imageUri":"shop:%s"}]' "$TAG-$CODEBUILD_BUILD_NUMBER" >imagedefinitions.json
              - echo "checking $TAG" && false
        artifacts: {files: [imagedefinitions.json]}
        END
artifacts: {files: ["**/*"]}
"#;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn a_build_runs_the_buildspec_of_its_source_and_its_images_are_deployed() -> Result<()> {
    let engine = Engine::reach()?;
    engine.need_image()?;
    let options = Options { controllers: 1, docker_host: Some(engine.host()), ..Options::default() };
    let cluster = engines::cluster(docker::IMAGE, options).await?;
    let address = &cluster.controllers[0].aws_address;
    let call = |service: &str, target: &str, request: Value| {
        let answer = call_in(address, &format!("us-east-1/{service}"), target, &request)?;
        ensure!(answer.status == 200, "{answer:?}");
        answer.json()
    };
    let codebuild =
        |operation: &str, request: Value| call("codebuild", &format!("CodeBuild_20161006.{operation}"), request);
    let build = async |mut request: Value| {
        request["projectName"] = "shop".into();
        let id = codebuild("StartBuild", request)?["build"]["id"].take();
        let ended = wait::until("the build ends", SETTLE_MAX, async || {
            let build = codebuild("BatchGetBuilds", json!({ "ids": [id] }))?["builds"][0].take();
            ensure!(build["buildComplete"] == true, "{build}");
            Ok(build)
        });
        ended.await.map(|(build, _)| build)
    };
    call_rest(address, "us-east-1/s3", "PUT /builds", &Value::Null)?;
    call("ssm", "AmazonSSM.PutParameter", json!({ "Name": "/shop/tag", "Value": "v7", "Type": "SecureString" }))?;
    let project = json!({
        "name": "shop", "serviceRole": "arn:aws:iam::000000000000:role/build", "source": { "type": "NO_SOURCE", "buildspec": FIRST },
        "artifacts": { "type": "S3", "location": "builds", "name": "the source.zip", "packaging": "ZIP" },
        "environment": { "type": "LINUX_CONTAINER", "computeType": "BUILD_GENERAL1_SMALL", "image": docker::IMAGE },
    });
    codebuild("CreateProject", project)?;
    let first = build(json!({})).await?;
    assert_eq!(first["buildStatus"], "SUCCEEDED", "{first}");
    let overrides = json!({
        "sourceTypeOverride": "S3", "sourceLocationOverride": "builds/the source.zip", "buildspecOverride": "buildspec.yml",
        "artifactsOverride": { "type": "S3", "location": "builds" },
    });
    let second = build(overrides).await?;
    let failed =
        second["phases"].as_array().context("no phases")?.iter().filter(|phase| phase["phaseStatus"] == "FAILED");
    assert_eq!(failed.map(|phase| &phase["phaseType"]).collect::<Vec<_>>(), ["BUILD"], "{second}");
    wait::holds("the log has the output with its parameter masked", SETTLE_MAX, async || {
        let stream = json!({ "logGroupName": "/aws/codebuild/shop", "logStreamName": second["logs"]["streamName"] });
        let events = call("logs", "Logs_20140328.GetLogEvents", stream)?.to_string();
        events.contains("checking ***").then_some(()).context(events)
    })
    .await?;

    let mut definition = crate::web("web", "shop:old");
    definition["tags"] = json!([{ "key": "team", "value": "shop" }]);
    done(address, "RegisterTaskDefinition", &definition)?;
    done(address, "CreateService", &json!({ "serviceName": "web", "taskDefinition": "web", "desiredCount": 0 }))?;
    let images = call_rest(address, "us-east-1/s3", "GET /builds/shop/imagedefinitions.json", &Value::Null)?.body;
    let file = cluster.folder().join("imagedefinitions.json");
    let deploy = |text: &str| {
        std::fs::write(&file, text)?;
        cluster.command(&["service", "deploy", "web", "--images", &file.to_string_lossy()])
    };
    assert!(deploy(&images.replace("web", "app"))?.stderr.contains("the service's containers are: web"));
    assert!(deploy(&images)?.ok()?.contains("web:2"));
    let deployed = done(address, "DescribeTaskDefinition", &json!({ "taskDefinition": "web:2", "include": ["TAGS"] }))?;
    assert_eq!(
        (&deployed["taskDefinition"]["containerDefinitions"][0]["image"], &deployed["tags"]),
        (&json!("shop:v7-2"), &definition["tags"])
    );
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs curl, docker"]
async fn a_build_in_a_closed_cluster_has_only_the_permissions_of_its_role() -> Result<()> {
    let engine = Engine::reach()?;
    engine.need_image()?;
    let options = Options { controllers: 1, docker_host: Some(engine.host()), ..Options::default() };
    let mut cluster = engines::cluster(docker::IMAGE, options).await?;
    cluster.close().await?;
    let ann = Web::of(&cluster, &cluster.user("ann", "--role operator")?)?;
    let body = |response: String| response.strip_suffix("\n200").map(str::to_owned).context(response);
    let codebuild = |operation: &str, request: Value| -> Result<Value> {
        Ok(body(ann.json("codebuild", &format!("CodeBuild_20161006.{operation}"), &request.to_string())?)?.parse()?)
    };
    let build = async || {
        let id = codebuild("StartBuild", json!({ "projectName": "shop" }))?["build"]["id"].take();
        let ended = wait::until("the build ends", SETTLE_MAX, async || {
            let build = codebuild("BatchGetBuilds", json!({ "ids": [id] }))?["builds"][0].take();
            ensure!(build["buildComplete"] == true, "{build}");
            Ok(build)
        });
        ended.await.map(|(build, _)| build)
    };
    let trust = json!({ "Statement": { "Effect": "Allow", "Principal": "*", "Action": "sts:AssumeRole" } });
    iam(&ann, &format!("Action=CreateRole&AssumeRolePolicyDocument={trust}"))?;
    body(ann.signed("s3", "/builds", &["-XPUT"])?)?;
    body(ann.json("ssm", "AmazonSSM.PutParameter", r#"{ "Name": "tag", "Value": "v7", "Type": "SecureString" }"#)?)?;
    let buildspec = "version: 0.2\nenv: { parameter-store: { TAG: tag } }
phases: { build: { commands: [echo $TAG >tag, touch 'a b+ü'] } }\nartifacts: { files: ['*'] }";
    let project = json!({
        "name": "shop", "serviceRole": "arn:aws:iam::000000000000:role/app", "source": { "type": "NO_SOURCE", "buildspec": buildspec },
        "artifacts": { "type": "S3", "location": "builds" },
        "environment": { "type": "LINUX_CONTAINER", "computeType": "BUILD_GENERAL1_SMALL", "image": docker::IMAGE },
    });
    codebuild("CreateProject", project)?;

    assert_eq!(build().await?["buildStatus"], "FAILED");
    wait::holds("the log names the missing permission", SETTLE_MAX, async || {
        let events =
            ann.json("logs", "Logs_20140328.FilterLogEvents", r#"{ "logGroupName": "/aws/codebuild/shop" }"#)?;
        events.contains("ssm:GetParameter").then_some(()).context(events)
    })
    .await?;
    let policy =
        json!({ "Statement": { "Effect": "Allow", "Action": ["ssm:GetParameter", "s3:PutObject"], "Resource": "*" } });
    iam(&ann, &format!("Action=PutRolePolicy&PolicyName=build&PolicyDocument={policy}"))?;
    let allowed = build().await?;
    assert_eq!(allowed["buildStatus"], "SUCCEEDED", "{allowed}");
    assert_eq!(body(ann.signed("s3", "/builds/shop/tag", &[])?)?, "v7\n");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs terraform"]
async fn a_pipeline_and_the_settings_of_x_ray_apply_with_an_empty_second_plan() -> Result<()> {
    let tool = Tool::terraform()?;
    let cluster = Cluster::start(Options { controllers: 1, ..Options::default() }).await?;
    let home = cluster.folder().join("stack");
    copy(&workspace::root().join("tests/clients/builds"), &home, ("", ""))?;
    let stack = Stack::init_with(tool, home, &cluster.controllers[0].aws_address)?;
    for revision in ["revision=1", "revision=2"] {
        stack.run(&["apply", "-auto-approve", "-var", revision])?;
        stack.run(&["plan", "-detailed-exitcode", "-var", revision])?;
    }
    stack.run(&["destroy", "-auto-approve"])?;
    cluster.finish().await
}
