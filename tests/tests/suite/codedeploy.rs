//! CodeDeploy moves the traffic of a service from one target group to the other, as `aws ecs deploy` asks for it.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_proto::ecs;
use drydock_tests::aws_clients::client;
use drydock_tests::aws_port::call_in;
use drydock_tests::balancer::{Balancer, Load, answers, start_edge};
use drydock_tests::client::{Api, anywhere};
use drydock_tests::cluster::{CLUSTER, Cluster, Options, STOP_MAX};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::process::Run;
use serde_json::{Value, json};

const APPSPEC: &str = "version: 0.0\nResources:\n  - TargetService:\n      Type: AWS::ECS::Service\n      Properties:\n        \
                       TaskDefinition: <TASK_DEFINITION>\n        LoadBalancerInfo:\n          ContainerName: web\n          \
                       ContainerPort: 80\n";
const CLIENTS: usize = 8;
/// Answers before and after the deployment.
const ANSWERS_EACH: u64 = 200;

/// The AWS CLI, with one controller as all of AWS.
fn aws(cluster: &Cluster, arguments: &[&str]) -> Result<Value> {
    let mut command: Command = client("aws", cluster.folder());
    command.env("AWS_ENDPOINT_URL", format!("http://{}", cluster.controllers[1].aws_address)).args(arguments);
    let ran = Run::of(&mut command)?;
    ensure!(ran.code == 0, "aws {arguments:?}: {}{}", ran.stdout, ran.stderr);
    Ok(serde_json::from_str(&ran.stdout).unwrap_or(Value::String(ran.stdout)))
}

fn definition(body: &str) -> Value {
    json!({
        "family": "web", "networkMode": "awsvpc",
        "containerDefinitions": [{
            "name": "web", "image": "web:1", "cpu": 64, "memory": 64, "portMappings": [{"containerPort": 80}],
            "dockerLabels": {"drydock.sim/http-body": body}
        }]
    })
}

async fn create(ecs: &Ecs, balancer: ecs::LoadBalancer) -> Result<()> {
    let definition = ecs.register(&definition("blue")).await?;
    let vpc = json!({"awsvpcConfiguration": {"subnets": ["subnet-1", "subnet-2"]}});
    let request = ecs::CreateServiceRequest {
        cluster: Some(CLUSTER.to_owned()),
        service_name: Some("web".to_owned()),
        task_definition: Some(definition),
        desired_count: Some(2),
        load_balancers: vec![balancer],
        network_configuration: Some(serde_json::from_value(vpc)?),
        deployment_controller: Some(serde_json::from_value(json!({"type": "CODE_DEPLOY"}))?),
        ..Default::default()
    };
    let create = async |mut api: Api| Ok(api.ecs.create_service(request.clone()).await?);
    anywhere(&ecs.apis, SETTLE_MAX, create).await.map(drop)
}

/// The application and the deployment group that `aws ecs deploy` looks for.
fn prepare(cluster: &Cluster, balancer: &Balancer) -> Result<()> {
    let (application, group) = (format!("AppECS-{CLUSTER}-web"), format!("DgpECS-{CLUSTER}-web"));
    aws(cluster, &["deploy", "create-application", "--application-name", &application, "--compute-platform", "ECS"])?;
    let (listener, _) = balancer.rule.rsplit_once('/').context("a rule's ARN")?;
    let request = json!({
        "applicationName": application, "deploymentGroupName": group,
        "serviceRoleArn": "arn:aws:iam::000000000000:role/codedeploy",
        "deploymentStyle": {"deploymentType": "BLUE_GREEN", "deploymentOption": "WITH_TRAFFIC_CONTROL"},
        "blueGreenDeploymentConfiguration": {
            "deploymentReadyOption": {"actionOnTimeout": "CONTINUE_DEPLOYMENT"},
            "terminateBlueInstancesOnDeploymentSuccess": {"action": "TERMINATE", "terminationWaitTimeInMinutes": 0}
        },
        "ecsServices": [{"serviceName": "web", "clusterName": CLUSTER}],
        "loadBalancerInfo": {"targetGroupPairInfoList": [{
            "targetGroups": [{"name": "blue"}, {"name": "green"}],
            "prodTrafficRoute": {"listenerArns": [listener.replace(":listener-rule/", ":listener/")]}
        }]}
    });
    aws(cluster, &["deploy", "create-deployment-group", "--cli-input-json", &request.to_string()]).map(drop)
}

/// Begins a deployment whose AppSpec is an object of S3.
fn deploy_from_s3(cluster: &Cluster, definition: &str) -> Result<()> {
    let (address, application) = (&cluster.controllers[1].aws_address, format!("AppECS-{CLUSTER}-web"));
    let deploy = |operation: &str, request: &Value| {
        call_in(address, "us-east-1/codedeploy", &format!("CodeDeploy_20141006.{operation}"), request)?.json()
    };
    let revision =
        json!({"revisionType": "S3", "s3Location": {"bucket": "revisions", "key": "spec", "bundleType": "YAML"}});
    let request = json!({"applicationName": application, "deploymentGroupName": format!("DgpECS-{CLUSTER}-web"), "revision": revision});
    assert_eq!(deploy("CreateDeployment", &request)?["__type"], "InvalidRevisionException");
    std::fs::write(cluster.folder().join("spec"), APPSPEC.replace("<TASK_DEFINITION>", definition))?;
    aws(cluster, &["s3", "mb", "s3://revisions"])?;
    aws(cluster, &["s3", "cp", "spec", "s3://revisions/spec"])?;
    let created = deploy("CreateDeployment", &request)?;
    ensure!(created["deploymentId"].is_string(), "{created}");
    assert_eq!(deploy("GetDeployment", &created)?["deploymentInfo"]["revision"], revision);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs aws"]
async fn aws_ecs_deploy_moves_traffic_without_a_failure() -> Result<()> {
    let cluster = Cluster::start(Options { healthy_after_ms: 200, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let balancer = Balancer::make(&ecs.apis, 2).await?;
    let edge = start_edge(&cluster)?;
    create(&ecs, balancer.of_service("web", 80, false)).await?;
    answers(&balancer.address).await?;
    prepare(&cluster, &balancer)?;

    let load = Load::begin(&balancer.address, CLIENTS);
    load.goes_on(ANSWERS_EACH).await?;
    let file = |name: &str, text: String| -> Result<String> {
        let path = cluster.folder().join(name);
        std::fs::write(&path, text)?;
        Ok(path.to_string_lossy().into_owned())
    };
    let definition = file("definition.json", definition("green").to_string())?;
    let spec = file("appspec.yaml", APPSPEC.to_owned())?;
    let named = ["--cluster", CLUSTER, "--service", "web"];
    let files = ["--task-definition", &definition, "--codedeploy-appspec", &spec];
    let deployed = tokio::task::block_in_place(|| aws(&cluster, &[&["ecs", "deploy"][..], &named, &files].concat()))?;
    println!("{deployed}");
    load.goes_on(ANSWERS_EACH).await?;
    let seen = load.end().await?;
    assert!(["blue", "green"].iter().all(|text| seen.texts.contains_key(*text)), "{:?}", seen.texts);

    // From now on all is green.
    let load = Load::begin(&balancer.address, CLIENTS);
    load.goes_on(ANSWERS_EACH).await?;
    let seen = load.end().await?;
    assert_eq!(seen.texts.keys().collect::<Vec<_>>(), ["green"]);
    let service = ecs.service("web").await?;
    assert!(service.task_definition().ends_with(":2"), "{service:?}");
    deploy_from_s3(&cluster, service.task_definition())?;
    edge.terminate(STOP_MAX).await?;
    cluster.finish().await
}
