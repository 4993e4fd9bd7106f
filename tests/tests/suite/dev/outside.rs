//! `drydock dev` holds its deliveries to other machines, and names the outside hosts of containers and functions.

use std::fs;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Result, ensure};
use drydock_proto::control::local_projects_client::LocalProjectsClient;
use drydock_proto::control::{OutsidePolicy, PutOutsidePolicyRequest};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::http::{Connection, aws_request};
use drydock_tests::process::Run;
use drydock_tests::wait;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

const WAIT_MAX: Duration = Duration::from_secs(90);
/// Drydock takes this for another machine's name, but the C library reads it as 127.0.0.1, without a lookup.
const ELSEWHERE: &str = "127.1";
/// Its containers are simulated, so nothing contacts the hosts in their settings.
const TEMPLATE: &str = "
Resources:
  Topic:
    Type: AWS::SNS::Topic
    DeletionPolicy: Retain
    Properties:
      TopicName: alarms
      Subscription: [{Protocol: http, Endpoint: 'http://DECOY/hunter2'}]
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      ContainerDefinitions:
        - Name: app
          Image: app
          Memory: 64
          Environment:
            - {Name: DATABASE, Value: 'postgres://shop:hunter2@db.invalid/shop'}
            - {Name: MAIL_HOST, Value: replaced.invalid}
          LogConfiguration: {LogDriver: awsfirelens, Options: {Name: http, Host: logs.invalid, URI: /hunter2}}
        - {Name: router, Image: router, Memory: 64, FirelensConfiguration: {Type: fluentbit}}
  Service:
    Type: AWS::ECS::Service
    Properties: {ServiceName: web, TaskDefinition: !Ref Definition, DesiredCount: 0}
  Function:
    Type: AWS::Lambda::Function
    Properties:
      FunctionName: notify
      Runtime: python3.12
      Handler: index.handler
      Role: arn:aws:iam::000000000000:role/notify
      Code: {ZipFile: pass}
      Environment: {Variables: {CHAT: 'https://chat.invalid/hunter2'}}
";

struct Project {
    cluster: Cluster,
    decoy_port: u16,
    request_lines: Arc<Mutex<String>>,
}

impl Project {
    async fn new() -> Result<Self> {
        let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
        let decoy = TcpListener::bind("127.0.0.1:0").await?;
        let project = Self { cluster, decoy_port: decoy.local_addr()?.port(), request_lines: Arc::default() };
        let request_lines = Arc::clone(&project.request_lines);
        tokio::spawn(async move {
            while let Ok((stream, _)) = decoy.accept().await {
                let mut stream = BufReader::new(stream);
                let mut line = String::new();
                // The controller may have been killed in between.
                drop(stream.read_line(&mut line).await);
                request_lines.lock().unwrap().push_str(&line);
                drop(stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await);
            }
        });
        let template = TEMPLATE.replace("DECOY", &format!("{ELSEWHERE}:{}", project.decoy_port));
        fs::write(project.cluster.folder().join("stack.yaml"), template)?;
        Ok(project)
    }

    fn dev(&self, flag: &str, settings: &str) -> Result<String> {
        let folder = self.cluster.folder();
        let usual = "name: shop\ncloudformation: stack.yaml\nservices: {web: {environment: [MAIL_HOST=localhost]}}\n";
        fs::write(folder.join("drydock.yaml"), format!("{usual}{settings}"))?;
        Run::of(self.cluster.client(&["dev", flag]).current_dir(folder).env("HOME", folder))?.ok()
    }

    async fn call(&self, operation: &str, request: Value) -> Result<Value> {
        self.cluster.call_table(operation, request).await
    }

    fn has_received(&self, path: &str) -> bool {
        self.request_lines.lock().unwrap().contains(path)
    }

    async fn receives(&self, path: &str) -> Result<()> {
        let arrival = wait::holds(path, WAIT_MAX, async || {
            ensure!(self.has_received(path));
            Ok(())
        });
        arrival.await.map(drop)
    }

    /// The outbox works in order, so afterwards it has considered all earlier deliveries.
    async fn deliver_to(&self, host: &str, path: &str) -> Result<()> {
        let topic = self.call("sns:CreateTopic", json!({ "Name": "other" })).await?;
        let url = format!("http://{host}:{}{path}", self.decoy_port);
        self.call("sns:Subscribe", json!({ "TopicArn": topic["TopicArn"], "Protocol": "http", "Endpoint": url }))
            .await?;
        self.receives(path).await
    }

    async fn status_says(&self, text: &str) -> Result<()> {
        let shown = wait::holds(text, WAIT_MAX, async || {
            let status = self.cluster.command(&["status"])?;
            let output = status.stdout + &status.stderr;
            ensure!(status.code == 0 && output.contains(text) && !output.contains("hunter2"), "{output}");
            Ok(())
        });
        shown.await.map(drop)
    }
}

#[tokio::test]
async fn a_webhook_is_held_through_a_restart_until_the_project_allows_its_host() -> Result<()> {
    let mut project = Project::new().await?;
    project.deliver_to(ELSEWHERE, "/without-a-project").await?;
    let output = project.dev("--once", "")?;
    project.cluster.controllers[0].kill()?;
    project.cluster.start_all()?;
    project.cluster.ready().await?;
    project.deliver_to("127.0.0.1", "/on-this-machine").await?;
    assert!(!project.has_received("/hunter2"), "the webhook was called");

    let hold = "the SNS topic alarms to 127.1 is held";
    project.status_says(hold).await?;
    for text in [
        hold,
        "db.invalid is configured for the container app of web (the variable DATABASE)",
        "logs.invalid is configured for the container app of web (the log option Host)",
        "chat.invalid is configured for the function notify (the variable CHAT)",
    ] {
        assert_eq!(output.matches(text).count(), 1, "{text}: {output}");
    }
    assert!(!output.contains("hunter2") && !output.contains("replaced.invalid"), "{output}");

    assert!(!project.dev("--once", "outside: {allow: 127.1}")?.contains(hold));
    project.receives("/hunter2").await?;
    project.cluster.finish().await
}

#[tokio::test]
#[ignore = "full"]
async fn removing_a_project_ends_the_hold_without_sending_what_was_held() -> Result<()> {
    let project = Project::new().await?;
    project.dev("--once", "")?;
    project.dev("--destroy", "")?;
    project.deliver_to(ELSEWHERE, "/without-a-project").await?;
    assert!(!project.has_received("/hunter2"), "the webhook was called");
    project.cluster.finish().await
}

#[tokio::test]
#[ignore = "full"]
async fn firehose_and_lifecycle_hooks_wait_for_their_host() -> Result<()> {
    let project = Project::new().await?;
    project.dev("--once", "")?;
    let url = format!("http://{ELSEWHERE}:{}", project.decoy_port);
    let role = "arn:aws:iam::000000000000:role/search";
    let destination = json!({
        "RoleARN": role, "DomainARN": "arn:aws:es:us-east-1:000000000000:domain/search", "IndexName": "orders",
        "RetryOptions": { "DurationInSeconds": 0 },
        "BufferingHints": { "IntervalInSeconds": 0, "SizeInMBs": 1 },
        "S3Configuration": { "RoleARN": role, "BucketARN": "arn:aws:s3:::failures" },
    });
    project.call("s3:CreateBucket", json!({ "Bucket": "failures" })).await?;
    let stream = json!({
        "DeliveryStreamName": "search", "AmazonopensearchserviceDestinationConfiguration": destination,
        "Tags": [{ "Key": "drydock:opensearch-url", "Value": url }],
    });
    project.call("firehose:CreateDeliveryStream", stream).await?;
    project.call("firehose:PutRecord", json!({ "DeliveryStreamName": "search", "Record": { "Data": "e30=" } })).await?;

    let hook = json!({ "hookTargetArn": format!("{url}/hook"), "lifecycleStages": ["PRE_SCALE_UP"] });
    let update = json!({
        "service": "web", "forceNewDeployment": true,
        "deploymentConfiguration": { "strategy": "BLUE_GREEN", "lifecycleHooks": [hook] },
    });
    let mut connection = Connection::dial(&project.cluster.controllers[0].aws_address).await?;
    let response = connection.call(&aws_request("UpdateService", &update.to_string())).await?;
    assert_eq!(response.status, 200, "{}", String::from_utf8_lossy(&response.body));

    project.status_says("the Firehose stream search to 127.1 is held").await?;
    project.status_says("a lifecycle hook to 127.1 is held").await?;
    assert!(!project.has_received("/"));
    // The decoy's empty response fails the deployment, so only the policy is changed.
    let policy = Some(OutsidePolicy { allowed_hosts: vec![ELSEWHERE.into()], ..Default::default() });
    let request = PutOutsidePolicyRequest { project: "shop".into(), policy };
    let address = format!("http://{}", project.cluster.controllers[0].api_address);
    LocalProjectsClient::connect(address).await?.put_outside_policy(request).await?;
    project.receives("/_bulk").await?;
    project.receives("/hook").await?;
    project.cluster.finish().await
}

#[tokio::test]
async fn a_closed_cluster_refuses_a_project_with_local_users() -> Result<()> {
    let mut project = Project::new().await?;
    project.cluster.close().await?;
    let refusal = format!("{:#}", project.dev("--once", "users: {ann: {email: ann@shop.test}}").unwrap_err());
    assert!(refusal.contains("a closed cluster has no local sign-in"), "{refusal}");
    project.cluster.finish().await
}
