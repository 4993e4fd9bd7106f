//! CloudFormation on real processes: all resource types, whole stacks, the CDK's assemblies, and AWS's clients.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_clients::{Stack, client};
use drydock_tests::aws_port::call_in;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::{Process, Run};
use drydock_tests::stage::{self, Stage};
use drydock_tests::{wait, workspace};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::stack_answers::{NEXT, StandIns, URL, is_on_docker};
use crate::stacks::{Up, WAIT, copy, nothing_is_left};

/// A folder of `DRYDOCK_TEST_STACKS`, its stacks with their templates, and its image.
type Case = (&'static str, &'static [(&'static str, &'static str)], &'static str);

const CASES: [Case; 4] = [
    ("cfn-fargate-web", &[("web", "template.yaml")], "nginx:1.27"),
    ("cfn-autoscaled", &[("autoscaled", "template.yaml")], "public.ecr.aws/docker/library/python:3.12-slim"),
    ("cfn-ec2-cluster", &[("machines", "template.yaml")], "httpd:2.4"),
    ("cfn-exports", &[("shop-network", "network.yaml"), ("shop-web", "service.yaml")], "traefik/whoami:v1.10"),
];

fn template(name: &str) -> String {
    workspace::root().join("tests/templates").join(name).display().to_string()
}

fn secret(up: &Up, name: &str) -> Result<Value> {
    let response =
        call_in(&up.aws, "us-east-1/secretsmanager", "secretsmanager.GetSecretValue", &json!({ "SecretId": name }))?;
    Ok(response.json()?["SecretString"].take())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn every_type_is_created_updated_and_deleted_although_the_leader_dies() -> Result<()> {
    let (_stage, folder) = (Stage::share(false).await?, TempDir::with_prefix_in("types-", stage::scratch())?);
    let (up, running) = Up::start(folder.path(), &["--runtime", "simulated", "--engines=record"]).await?;
    let (file, mut command) = (template("every-type.yaml"), up.command());
    command.args(["stack", "deploy", "every", "--file", &file]);
    let log = folder.path().join("deploy.log");
    let deploying = Process::start("deploy", command, &log)?;
    let has_begun =
        async || deploying.output().contains("CREATE_COMPLETE").then_some(()).with_context(|| deploying.output());
    wait::holds("the first resource exists", WAIT, has_begun).await?;
    up.kill_leader()?;
    ensure!(deploying.ended(WAIT).await?.success(), "{}", std::fs::read_to_string(log)?);
    assert!(!up.drydock(&["stack", "events", "every"])?.contains("ignores"));
    assert!(up.drydock(&["stack", "drift", "every"])?.contains("match the template"));
    let login: Value = serde_json::from_str(secret(&up, "database")?.as_str().context("no secret")?)?;
    assert_eq!((login["password"].as_str().map(str::len), &login["port"]), (Some(32), &json!(5_432)));

    let next = ["every", "--file", &file, "--parameter", "Version=2"];
    assert!(
        up.drydock(&[&["stack", "diff"], &next[..]].concat())?
            .contains("ContainerDefinitions[0].Image: nginx:1 → nginx:2")
    );
    up.drydock(&[&["stack", "deploy"], &next[..]].concat())?;
    assert!(up.drydock(&["stack", "drift", "every"])?.contains("match the template"));
    assert_eq!([secret(&up, "given")?, secret(&up, "nested")?], ["never-in-the-clear-2"; 2]);
    let events = up.drydock(&["stack", "events", "every", "--output", "json"])?;
    assert!(!events.contains("never-in-the-clear") && !events.contains("_FAILED"), "{events}");

    up.drydock(&["stack", "delete", "every"])?;
    let left =
        call_in(&up.aws, "us-east-1/tagging", "ResourceGroupsTaggingAPI_20170126.GetResources", &json!({}))?.json()?;
    let tagged = left["ResourceTagMappingList"].as_array().context("no list")?;
    assert!(tagged.iter().all(|one| one["ResourceARN"].as_str().is_some_and(|arn| arn.contains(":kms:"))), "{left}");
    running.terminate(WAIT).await.map(drop)
}

async fn come_and_go(up: &Up, home: &Path, stacks: &[(&str, &str)], image: &str) -> Result<()> {
    for image in [image.to_owned(), format!("{image}{NEXT}")] {
        let mut outputs = json!({});
        for (name, file) in stacks {
            let file = home.join(file).display().to_string();
            let stack: Value =
                serde_json::from_str(&up.drydock(&["stack", "deploy", name, "--file", &file, "--output", "json"])?)?;
            for one in stack["Outputs"].as_array().into_iter().flatten() {
                outputs[one["OutputKey"].as_str().context("no key")?] = json!({ "value": one["OutputValue"] });
            }
        }
        wait::holds("the address answers", WAIT, async || URL.is_answered(up, &outputs, &image)).await?;
        let clusters: Value = drydock_tests::aws_port::done(&up.aws, "ListClusters", &json!({}))?["clusterArns"].take();
        let own =
            clusters.as_array().into_iter().flatten().filter_map(Value::as_str).find(|arn| !arn.ends_with("/default"));
        // A machine that joins after the deployment may still get a task, because the service rebalances its zones.
        let cluster = own.context("no cluster")?;
        let images = up.images(cluster)?;
        ensure!(images.iter().all(|(used, _)| *used == format!("\"{image}\"")), "{images:?}");
        let all_run =
            async || up.images(cluster)?.iter().all(|(_, runs)| *runs).then_some(()).context("a task is starting");
        wait::holds("all tasks run", WAIT, all_run).await?;
        crate::false_alarms::ensure_none(&mut up.command())?;
        copy(home, home, (&image, &format!("{image}{NEXT}")))?;
    }
    stacks.iter().rev().try_for_each(|(name, _)| up.drydock(&["stack", "delete", name]).map(drop))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs stacks"]
async fn whole_stacks_answer_update_and_leave_nothing() -> Result<()> {
    let source = PathBuf::from(drydock_tests::provided("DRYDOCK_TEST_STACKS")?);
    let _stage = if is_on_docker() { Stage::take().await? } else { Stage::share(false).await? };
    let _images = is_on_docker().then(|| StandIns::make(CASES.iter().map(|case| case.2))).transpose()?;
    let (folder, runtime) =
        (TempDir::with_prefix_in("templates-", stage::scratch())?, if is_on_docker() { "docker" } else { "simulated" });
    let (up, running) = Up::start(folder.path(), &["--controllers", "1", "--runtime", runtime]).await?;
    for (name, stacks, image) in CASES {
        let home = folder.path().join(name);
        copy(&source.join(name), &home, (NEXT, NEXT))?;
        come_and_go(&up, &home, stacks, image).await.context(name)?;
    }
    nothing_is_left(&up)?;
    running.terminate(WAIT).await.map(drop)
}

/// Writes a cloud assembly in which the stack `App` has an image asset and a nested stack, and needs the stack `Base`.
fn write_assembly(folder: &Path) -> Result<()> {
    let repository = "cdk-assets-${AWS::AccountId}-${AWS::Region}";
    let image = json!({ "Fn::Sub": format!("${{AWS::AccountId}}.dkr.ecr.${{AWS::Region}}.${{AWS::URLSuffix}}/{repository}:hash") });
    let stack = |name: &str, needs: &[&str]| {
        let properties = json!({ "templateFile": format!("{name}.template.json") });
        json!({ "type": "aws:cloudformation:stack", "environment": "aws://unknown-account/eu-west-1", "properties": properties, "dependencies": needs })
    };
    let assets = json!({ "type": "cdk:asset-manifest", "properties": { "file": "App.assets.json" } });
    let definition = json!({ "Family": { "Fn::ImportValue": "family" }, "ContainerDefinitions": [{ "Name": "web", "Memory": 64, "Image": image }] });
    let files = [
        (
            "manifest.json",
            json!({ "artifacts": { "App": stack("App", &["Base", "App.assets"]), "App.assets": assets, "Base": stack("Base", &[]) } }),
        ),
        (
            "App.assets.json",
            json!({
                "files": { "a": { "source": { "path": "Inner.nested.template.json", "packaging": "file" }, "destinations": { "d": { "objectKey": "inner.json" } } } },
                "dockerImages": { "hash": { "source": { "directory": "asset" }, "destinations": { "d": { "repositoryName": repository, "imageTag": "hash" } } } },
            }),
        ),
        (
            "Base.template.json",
            json!({
                "Resources": { "Queue": { "Type": "AWS::SQS::Queue" } }, "Outputs": { "Family": { "Value": "web", "Export": { "Name": "family" } } },
            }),
        ),
        (
            "App.template.json",
            json!({
                "Resources": { "Inner": { "Type": "AWS::CloudFormation::Stack", "Properties": { "TemplateURL": "https://s3.amazonaws.com/assets/inner.json" } } },
            }),
        ),
        (
            "Inner.nested.template.json",
            json!({ "Resources": { "Definition": { "Type": "AWS::ECS::TaskDefinition", "Properties": definition } } }),
        ),
    ];
    std::fs::create_dir_all(folder.join("asset"))?;
    std::fs::write(folder.join("asset/Dockerfile"), "FROM scratch\nCOPY Dockerfile /\n")?;
    files.iter().try_for_each(|(name, content)| Ok(std::fs::write(folder.join(name), content.to_string())?))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn a_cloud_assembly_is_deployed_in_order_and_its_image_is_pushed() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let (folder, address) = (cluster.folder().join("cdk.out"), &cluster.controllers[0].aws_address);
    write_assembly(&folder)?;
    let deployed = cluster.command(&["stack", "deploy", "App", "--cdk", &folder.display().to_string()])?.ok();
    let (repository, registry) = ("cdk-assets-000000000000-eu-west-1", "000000000000.dkr.ecr.eu-west-1.amazonaws.com");
    let names = [registry, &format!("{address}/eu-west-1")].map(|start| format!("{start}/{repository}:hash"));
    Run::of(Command::new("docker").args(["image", "rm"]).args(&names))?;
    deployed?;
    let target = "AmazonEC2ContainerRegistry_V20150921.ListImages";
    let images = call_in(address, "eu-west-1/ecr", target, &json!({ "repositoryName": repository }))?.json()?;
    assert_eq!(images["imageIds"][0]["imageTag"], "hash");
    assert!(cluster.run("--region eu-west-1 task-definition describe web --output json")?.contains(&names[0]));
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn the_wait_for_a_deployment_ends_at_its_timeout() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let file = cluster.folder().join("waits.yaml");
    let policy = "CreationPolicy: {ResourceSignal: {Timeout: PT12H}}";
    std::fs::write(&file, format!("Resources: {{Signal: {{Type: AWS::CloudFormation::WaitCondition, {policy}}}}}"))?;
    let arguments = ["stack", "deploy", "waits", "--file", &file.display().to_string(), "--timeout", "1s"];
    let ran = cluster.command(&arguments)?;
    assert!(ran.code == 4 && ran.stderr.contains("timed out while waiting for the stack waits"), "{}", ran.stderr);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs boto3, terraform"]
async fn boto3_and_terraform_deploy_stacks() -> Result<()> {
    let cluster = Cluster::start(Options { instances: 0, ..Options::default() }).await?;
    let (mut command, address) = (client("python3", cluster.folder()), &cluster.controllers[0].aws_address);
    command
        .arg(workspace::root().join("tests/clients/cloudformation.py"))
        .env("AWS_ENDPOINT_URL", format!("http://{address}"));
    Run::of(&mut command)?.ok()?;

    let home = cluster.folder().join("terraform");
    std::fs::create_dir(&home)?;
    std::fs::copy(template("stack.tf"), home.join("main.tf"))?;
    let stack = Stack::init(home, address)?;
    for delay in ["delay=1", "delay=2"] {
        stack.run(&["apply", "-auto-approve", "-var", delay])?;
    }
    stack.run(&["plan", "-detailed-exitcode", "-var", "delay=2"])?;
    stack.run(&["destroy", "-auto-approve", "-var", "delay=2"])?;
    assert!(!cluster.run("stack list")?.contains("by-terraform"));
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renamed_listener_is_refused_and_stays() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let file = cluster.folder().join("site.json").display().to_string();
    let deploy = |listener: &str| {
        let template = json!({ "Resources": {
            "Vpc": { "Type": "AWS::EC2::VPC", "Properties": { "CidrBlock": "10.9.0.0/16" } },
            "Subnet": { "Type": "AWS::EC2::Subnet", "Properties": { "VpcId": { "Ref": "Vpc" }, "CidrBlock": "10.9.0.0/24" } },
            "Balancer": { "Type": "AWS::ElasticLoadBalancingV2::LoadBalancer", "Properties": {
                "Type": "network", "Scheme": "internal", "Subnets": [{ "Ref": "Subnet" }],
            } },
            "Group": { "Type": "AWS::ElasticLoadBalancingV2::TargetGroup", "Properties": {
                "VpcId": { "Ref": "Vpc" }, "Port": 80, "Protocol": "TCP",
            } },
            listener: { "Type": "AWS::ElasticLoadBalancingV2::Listener", "Properties": {
                "LoadBalancerArn": { "Ref": "Balancer" }, "Port": 80, "Protocol": "TCP",
                "DefaultActions": [{ "Type": "forward", "TargetGroupArn": { "Ref": "Group" } }],
            } },
        } });
        std::fs::write(&file, template.to_string())?;
        cluster.command(&["stack", "deploy", "site", "--file", &file])
    };
    deploy("Listener")?.ok()?;
    let renamed = deploy("Renamed")?;
    assert!(cluster.run("stack drift site")?.contains("match the template"));
    assert!(
        renamed.code != 0 && format!("{renamed:?}").contains("already exists in stack site, as Listener"),
        "{renamed:?}"
    );
    cluster.finish().await
}
