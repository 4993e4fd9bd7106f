//! What a task of an open cluster gets from the endpoint, whichever key it signs with.

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::{call_in, call_query};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::IMAGE;
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::http::{Connection, json_request};
use drydock_tests::process::Run;
use drydock_tests::wait;
use drydock_tls::{TASK_TOKEN_PREFIX, introduction, relayed};
use serde_json::{Value, json};
use tokio::net::TcpStream;

use crate::discovery::Shop;
use crate::web;

pub(super) const ECS: &str = "AmazonEC2ContainerServiceV20141113";
pub(super) const REFUSED: &str = "gives a container access to its machine";
const ROLE: &str = "arn:aws:iam::000000000000:role/app";
const NO_ROLE: &str = "the task has no role";

pub(super) fn with_host_volume(family: &str) -> Value {
    let mut definition = web(family, "nginx");
    definition["volumes"] = json!([{ "name": "data", "host": { "sourcePath": "/nonexistent" } }]);
    definition
}

/// Requests of a deployer, with their services and targets. The service `monitor` has a host volume, and runs this task.
pub(super) fn ways_to_the_machine(task_arn: &str) -> Vec<(&'static str, String, Value)> {
    let daemon =
        json!({ "family": "agent", "containerDefinitions": [{ "name": "a", "image": "a", "privileged": true }] });
    let of_ecs = [
        ("RegisterTaskDefinition", with_host_volume("own")),
        ("RegisterDaemonTaskDefinition", daemon),
        ("RunTask", json!({ "taskDefinition": "monitor" })),
        ("CreateService", json!({ "serviceName": "copy", "taskDefinition": "monitor:1", "desiredCount": 0 })),
        ("UpdateService", json!({ "service": "monitor", "forceNewDeployment": true })),
        ("ExecuteCommand", json!({ "task": task_arn, "command": "sh", "interactive": true })),
    ];
    let properties =
        json!({ "TaskDefinition": "monitor", "LoadBalancerInfo": { "ContainerName": "web", "ContainerPort": 80 } });
    let appspec = json!({ "version": 0.0, "Resources": [{ "TargetService": { "Type": "AWS::ECS::Service", "Properties": properties } }] });
    let revision = json!({ "revisionType": "AppSpecContent", "appSpecContent": { "content": appspec.to_string() } });
    let deployment = json!({ "applicationName": "shop", "deploymentGroupName": "web", "revision": revision });
    let of_ecs = of_ecs.into_iter().map(|(operation, request)| ("ecs", format!("{ECS}.{operation}"), request));
    of_ecs.chain([("codedeploy", "CodeDeploy_20141006.CreateDeployment".to_owned(), deployment)]).collect()
}

async fn said(stream: TcpStream, request: &[u8]) -> Result<String> {
    let answer = Connection::on(stream).call(request).await?;
    Ok(format!("{} {}", answer.status, String::from_utf8_lossy(&answer.body)))
}

/// Sends a request as a task's agent does.
async fn from_task(address: &str, task_arn: &str, request: &[u8]) -> Result<String> {
    let mut stream = TcpStream::connect(address).await?;
    ensure!(introduction::send(&mut stream, task_arn).await?, "the controller knows no introductions");
    said(stream, request).await
}

fn create_secret(address: &str) -> Result<()> {
    let secret = json!({ "Name": "db", "SecretString": "private-value" });
    let answer = call_in(address, "us-east-1/secretsmanager", "secretsmanager.CreateSecret", &secret)?;
    ensure!(answer.status == 200, "{answer:?}");
    Ok(())
}

fn create_stack(name: &str, resource: &Value, role: &str) -> String {
    let template = json!({ "Resources": { "Own": resource } }).to_string();
    let escaped: String = template.bytes().map(|byte| format!("%{byte:02X}")).collect();
    format!("Action=CreateStack&Version=2010-05-15&StackName={name}{role}&TemplateBody={escaped}")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_gets_neither_secrets_without_a_role_nor_the_machine_with_one() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let (address, ecs) = (&cluster.controllers[0].aws_address, Ecs { apis: cluster.apis()? });
    create_secret(address)?;
    ecs.create_service("monitor", &ecs.register(&with_host_volume("monitor")).await?, 1).await?;
    ecs.stable("monitor").await?;
    let plain = ecs.tasks_of("monitor").await?[0].task_arn().to_owned();
    let mut definition = web("app", "nginx");
    definition["taskRoleArn"] = json!(ROLE);
    let with_role = ecs.run(&ecs.register(&definition).await?, 1).await?[0].task_arn().to_owned();

    let secret = json_request("secretsmanager", "1.1", "secretsmanager.GetSecretValue", r#"{"SecretId":"db"}"#);
    let token = format!("X-Amz-Security-Token: {TASK_TOKEN_PREFIX}{with_role}\r\nHost:");
    let borrowed = String::from_utf8(secret.clone())?.replace("Host:", &token).into_bytes();
    let queue = json_request("sqs", "1.0", "AmazonSQS.CreateQueue", r#"{"QueueName":"jobs"}"#);
    let stop = json_request("ecs", "1.1", &format!("{ECS}.StopTask"), &json!({ "task": with_role }).to_string());
    let reset = b"POST /_drydock/reset HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n".to_vec();
    let page = b"GET / HTTP/1.1\r\nHost: localhost\r\nAccept: text/html\r\n\r\n".to_vec();
    let (gone, build) = (plain.replace("default", "other"), r#"{"projectName":"p","privilegedModeOverride":true}"#);
    for mode in ["off", "report"] {
        cluster.run(&format!("trust configure --task-roles {mode}"))?;
        for (task, request, expected) in [
            (&plain, &secret, NO_ROLE),
            (&plain, &borrowed, NO_ROLE),
            (&plain, &stop, NO_ROLE),
            (&plain, &queue, "200 "),
            (&gone, &queue, "no longer exists"),
            (&with_role, &secret, "private-value"),
            (&with_role, &reset, "no task may control"),
            (&with_role, &page, "403 "),
            (&with_role, &json_request("codebuild", "1.1", "CodeBuild_20161006.StartBuild", build), REFUSED),
        ] {
            let said = from_task(address, task, request).await?;
            assert!(said.contains(expected), "{mode} {}: {said}", String::from_utf8_lossy(request));
        }
    }
    for (service, target, request) in ways_to_the_machine(&plain) {
        let said = from_task(address, &with_role, &json_request(service, "1.1", &target, &request.to_string())).await?;
        assert!(said.contains(REFUSED), "{target} {request}: {said}");
    }
    // A subscription or a target can have the port's own address.
    let delivered = said(relayed::connect(address).await?, &secret).await?;
    assert!(delivered.contains("has none of its owner's rights"), "{delivered}");

    automation_of_a_task_is_barred_too(address, &with_role).await?;
    cluster.finish().await
}

/// The task's stack has a role of its own, and sets up a state machine with another role, which registers the definition.
async fn automation_of_a_task_is_barred_too(address: &str, task_arn: &str) -> Result<()> {
    let container = json!({ "Name": "a", "Image": "a", "Memory": 64, "Privileged": true });
    let register = json!({
        "Type": "Task", "Resource": "arn:aws:states:::aws-sdk:ecs:registerTaskDefinition", "End": true,
        "Parameters": { "Family": "own", "ContainerDefinitions": [container] },
    });
    let workflow = json!({ "StartAt": "Register", "States": { "Register": register } });
    let properties = |name| json!({ "StateMachineName": name, "RoleArn": ROLE, "Definition": workflow });
    let machine = |name| json!({ "Type": "AWS::StepFunctions::StateMachine", "Properties": properties(name) });
    let role = format!("&RoleARN={ROLE}");
    let form = create_stack("of-task", &machine("of-task"), &role);
    let request = format!(
        "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-www-form-urlencoded\r\n\
         Authorization: AWS4-HMAC-SHA256 Credential=any/20261126/us-east-1/cloudformation/aws4_request\r\n\
         Content-Length: {}\r\n\r\n{form}",
        form.len()
    );
    let created = from_task(address, task_arn, request.as_bytes()).await?;
    ensure!(created.starts_with("200 "), created);
    call_query(address, "cloudformation", &create_stack("of-owner", &machine("of-owner"), &role))?;

    let states = async |operation: &str, request: Value| {
        let request = json_request("states", "1.0", &format!("AWSStepFunctions.{operation}"), &request.to_string());
        said(TcpStream::connect(address).await?, &request).await
    };
    for (name, expected) in [("of-task", REFUSED), ("of-owner", "SUCCEEDED")] {
        let arn = |kind: &str| format!("arn:aws:states:us-east-1:000000000000:{kind}:{name}");
        wait::holds(name, SETTLE_MAX, async || {
            states("StartExecution", json!({ "stateMachineArn": arn("stateMachine"), "name": "one" })).await?;
            let execution = states("DescribeExecution", json!({ "executionArn": arn("execution") + ":one" })).await?;
            ensure!(execution.contains(expected), execution);
            Ok(())
        })
        .await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs docker"]
async fn the_endpoint_knows_a_container_in_every_network_mode() -> Result<()> {
    let mut shop = Shop::start(4).await?;
    create_secret(&shop.cluster.controllers[0].aws_address)?;
    let sleep = "exec sleep 1000000";
    let mut tasks = vec![shop.service("vpc", sleep, Some("sg-app"), json!({})).await?];
    tasks.push(shop.service("bridge", sleep, None, json!({})).await?);
    let container = json!({
        "name": "main", "image": IMAGE, "command": ["sh", "-c", sleep], "memory": 32, "stopTimeout": 2, "user": "4321",
    });
    shop.ecs.register(&json!({ "family": "host", "networkMode": "host", "containerDefinitions": [container] })).await?;
    let in_host_network = shop.ecs.run("host", 1).await?.pop().context("a task")?;
    tasks.push(shop.ecs.reaches(in_host_network.task_arn(), "RUNNING").await?);

    let unsigned = |target: &str, body: &str| {
        let request = format!(
            "POST / HTTP/1.0\\r\\nContent-Type: application/x-amz-json-1.1\\r\\nX-Amz-Target: {target}\\r\\n\
             Content-Length: {}\\r\\n\\r\\n{body}",
            body.len()
        );
        format!("printf '{request}' | busybox nc -w 5 $(echo ${{AWS_ENDPOINT_URL#http://}} | busybox tr : ' ')")
    };
    let secret = unsigned("secretsmanager.GetSecretValue", r#"{"SecretId":"db"}"#);
    for task in &tasks {
        shop.sees(task, &unsigned(&format!("{ECS}.ListClusters"), "{}"), "cluster/default").await?;
        let said = shop.run(task, &secret)?;
        assert!(said.contains(NO_ROLE), "{}: {said}", task.task_definition_arn());
    }

    shop.cluster.agents[0].kill()?;
    shop.cluster.start_all()?;
    shop.sees(&tasks[2], &secret, NO_ROLE).await?;
    if rustix::process::geteuid().is_root() {
        let mut stranger = std::process::Command::new("setpriv");
        stranger.args(["--reuid", "65534", "sh", "-c", &secret]);
        stranger.env("AWS_ENDPOINT_URL", shop.run(&tasks[2], "printf %s $AWS_ENDPOINT_URL")?);
        assert_eq!(Run::of(&mut stranger)?.stdout, "", "another user of the machine isn't the task");
    }
    shop.finish().await
}
