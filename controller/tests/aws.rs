//! The AWS wire over real sockets: what goes over it byte for byte, for those that no client library would send.
#![allow(clippy::unwrap_used, clippy::expect_used, missing_docs)]

use crate::support::{Cluster, Member, eventually};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Endpoint;
use tonic::{Code, Request};

/// One answer.
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) head: String,
    pub(crate) body: String,
}

impl Answer {
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap()
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        let mut lines = self.head.lines().filter_map(|line| line.split_once(": "));
        lines.find(|(found, _)| found.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }
}

/// Sends what is given, and nothing else.
pub(crate) async fn raw(member: &Member, request: &[u8]) -> Answer {
    let mut connection = TcpStream::connect(&member.aws).await.unwrap();
    connection.write_all(request).await.unwrap();
    let mut bytes = Vec::new();
    connection.read_to_end(&mut bytes).await.unwrap();
    let text = String::from_utf8_lossy(&bytes);
    let (head, body) = text.split_once("\r\n\r\n").unwrap_or_else(|| panic!("no answer: {text:?}"));
    let status = head.split(' ').nth(1).and_then(|code| code.parse().ok()).unwrap();
    Answer { status, head: head.to_owned(), body: body.to_owned() }
}

fn request(region: &str, operation: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    format!(
        "POST / HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Type: application/x-amz-json-1.1\r\n\
         X-Amz-Target: AmazonEC2ContainerServiceV20141113.{operation}\r\n\
         Authorization: AWS4-HMAC-SHA256 Credential=AKID/20261126/{region}/ecs/aws4_request, SignedHeaders=host, Signature=0\r\n\
         Content-Length: {length}\r\n\r\n{body}"
    )
    .into_bytes()
}

async fn call(member: &Member, operation: &str, body: &Value) -> Answer {
    raw(member, &request("us-east-1", operation, &body.to_string())).await
}

/// A write that goes on through the election of the start.
async fn write(member: &Member, operation: &str, body: Value) -> Value {
    let answer = eventually("it is written", || async {
        let answer = call(member, operation, &body).await;
        (answer.status != 503).then_some(answer)
    })
    .await;
    assert_eq!(answer.status, 200, "{}", answer.body);
    answer.json()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_controller_answers_as_aws_does() {
    let cluster = Cluster::start(3).await;
    for (at, member) in cluster.members.iter().enumerate() {
        let name = format!("c{at}");
        let created = write(member, "CreateCluster", json!({ "clusterName": name })).await;
        assert_eq!(created["cluster"]["status"], "ACTIVE", "{created}");
        // Whoever stays with one controller reads what it wrote.
        let answer = call(member, "ListClusters", &json!({})).await;
        assert_eq!((answer.status, answer.header("content-type")), (200, Some("application/x-amz-json-1.1")));
        let id = answer.header("x-amzn-requestid").unwrap();
        assert_eq!((id.len(), id.matches('-').count()), (36, 4), "{id}");
        let arns = answer.json()["clusterArns"].as_array().unwrap().len();
        assert_eq!(arns, at + 1);
    }
    let member = &cluster.members[0];
    let definition = json!({
        "family": "web", "containerDefinitions": [{ "name": "app", "image": "i", "memory": 64 }],
    });
    let registered = write(member, "RegisterTaskDefinition", definition).await;
    assert!(registered["taskDefinition"]["registeredAt"].is_f64(), "seconds since 1970: {registered}");
    // What is not there is a failure and no exception; what AWS fills in is filled in.
    let found = call(member, "DescribeClusters", &json!({ "clusters": ["c0", "nowhere"] })).await.json();
    assert_eq!(found["failures"][0]["reason"], "MISSING", "{found}");
    assert_eq!(found["clusters"][0]["registeredContainerInstancesCount"], 0, "{found}");
    // A client without anything to say may send nothing.
    let empty = raw(member, &request("us-east-1", "ListServices", "")).await;
    assert_eq!(empty.json()["__type"], "ClusterNotFoundException", "{}", empty.body);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn regions_lie_side_by_side() {
    let cluster = Cluster::start(3).await;
    write(&cluster.members[0], "CreateCluster", json!({ "clusterName": "here" })).await;
    // Also through a controller that doesn't lead.
    for (member, region) in cluster.members.iter().zip(["eu-west-1", "eu-west-2", "eu-west-3"]) {
        let created = raw(member, &request(region, "CreateCluster", r#"{"clusterName":"there"}"#)).await;
        let arn = format!("arn:aws:ecs:{region}:000000000000:cluster/there");
        assert_eq!(created.json()["cluster"]["clusterArn"], *arn, "{}", created.body);
        let list = raw(member, &request(region, "ListClusters", "{}")).await;
        assert_eq!(list.json()["clusterArns"], json!([arn]), "{}", list.body);
    }
    let list = call(&cluster.members[0], "ListClusters", &json!({})).await;
    assert_eq!(list.json()["clusterArns"], json!(["arn:aws:ecs:us-east-1:000000000000:cluster/here"]));
    cluster.stop().await;
}

/// The bodies that a client gets are ECS's; nothing is changed by a request that is refused.
// rule: 2.5/real-agent, 2.6/autoscaling
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_wrong_is_said_as_aws_says_it() {
    let cluster = Cluster::start(1).await;
    let member = &cluster.members[0];
    write(member, "CreateCluster", json!({})).await;
    let huge = format!(r#"{{"clusterName":"{}"}}"#, "x".repeat(5 * 1024 * 1024));
    let table = [
        (
            "DescribeServices",
            r#"{"cluster":"nowhere","services":["a"]}"#,
            400,
            "ClusterNotFoundException",
            "Cluster not found.",
        ),
        ("CreateCluster", r#"{"clusterName":"no blanks"}"#, 400, "InvalidParameterException", ""),
        (
            "CreateCluster",
            r#"{"clusterName":7}"#,
            400,
            "SerializationException",
            "NUMBER_VALUE cannot be converted to String",
        ),
        ("CreateCluster", "{", 400, "SerializationException", ""),
        ("CreateCluster", "{} {}", 400, "SerializationException", "trailing"),
        ("RunTask", r#"{"launchType":"MOON"}"#, 400, "InvalidParameterException", "launch type should be one of"),
        ("CreateCluster", &huge, 413, "RequestEntityTooLargeException", ""),
        ("ExecuteCommand", "{}", 400, "InvalidParameterException", "Task can not be blank."),
        ("LaunchRocket", "{}", 400, "UnknownOperationException", ""),
    ];
    for (operation, body, status, exception, part) in table {
        let answer = raw(member, &request("us-east-1", operation, body)).await;
        let shown: String = body.chars().take(60).collect();
        assert_eq!(answer.status, status, "{operation} {shown}: {}", answer.body);
        assert_eq!(answer.json()["__type"], exception, "{operation} {shown}");
        assert_eq!(answer.header("x-amzn-errortype"), Some(exception), "{operation} {shown}");
        assert!(answer.json()["message"].as_str().unwrap().contains(part), "{operation} {shown}: {}", answer.body);
        assert!(answer.header("x-amzn-requestid").is_some());
    }
    // AWS's text doesn't say which member it is about: a header does.
    let mistyped = request("us-east-1", "RegisterTaskDefinition", r#"{"containerDefinitions":[{"cpu":"1"}]}"#);
    let mistyped = raw(member, &mistyped).await;
    assert_eq!(mistyped.json()["message"], "STRING_VALUE cannot be converted to Integer");
    assert_eq!(mistyped.header("x-drydock-member"), Some("containerDefinitions[0].cpu"));
    // A connection that ends before its body does.
    let mut short = request("us-east-1", "CreateCluster", r#"{"clusterName":"short"}"#);
    short.truncate(short.len() - 4);
    let mut connection = TcpStream::connect(&member.aws).await.unwrap();
    connection.write_all(&short).await.unwrap();
    connection.shutdown().await.unwrap();
    let mut answer = String::new();
    connection.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 400 ") && answer.contains("SerializationException"), "{answer}");
    let scope = raw(member, &request("Not A Region", "ListClusters", "{}")).await;
    assert_eq!(scope.json()["__type"], "InvalidSignatureException");
    let of_another =
        |target: &str| format!("POST / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n{target}Content-Length: 0\r\n\r\n");
    for target in ["X-Amz-Target: AmazonAthena.CreateWorkGroup\r\n", "X-Amz-Target: ListClusters\r\n", ""] {
        let answer = raw(member, of_another(target).as_bytes()).await;
        assert_eq!((answer.status, &answer.json()["__type"]), (400, &json!("UnknownOperationException")), "{target}");
    }
    let agent = "GET /ws?clusterArn=c&seqNum=1 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n".to_owned();
    let scaling = "X-Amz-Target: AnyScaleFrontendService.RegisterScalableTarget\r\n";
    for (request, exception, part) in [
        (of_another(scaling), "ValidationException", "'serviceNamespace'"),
        (agent, "UnsupportedFeatureException", "drydock agent"),
    ] {
        let refused = raw(member, request.as_bytes()).await;
        assert_eq!((refused.status, &refused.json()["__type"]), (400, &json!(exception)), "{request}");
        assert!(refused.json()["message"].as_str().unwrap().contains(part), "{}", refused.body);
    }
    let other = raw(member, b"GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").await;
    assert_eq!(other.json()["__type"], "UnknownOperationException");
    let mistyped =
        raw(member, b"POST /_drydock/rest HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 0\r\n\r\n").await;
    let said = mistyped.json()["message"].as_str().unwrap().to_owned();
    assert!(said.contains("POST /_drydock/rest"), "{said}");
    let health = raw(member, b"GET /_drydock/health HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").await;
    assert_eq!((health.status, &health.json()["services"]["ecs"]), (200, &json!("available")));
    let list = call(member, "ListClusters", &json!({})).await.json();
    assert_eq!(list["clusterArns"].as_array().map(Vec::len), Some(1), "{list}");
    cluster.stop().await;
}

/// Answers and refusals are in the form of the protocol in which was asked.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_are_answered_in_the_protocol_that_they_speak() {
    let cluster = Cluster::start(1).await;
    let member = &cluster.members[0];
    let post = |path: &str, content: &str, body: &str| {
        let length = body.len();
        format!(
            "POST {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Type: {content}\r\nContent-Length: {length}\r\n\r\n{body}"
        )
    };
    let form = "application/x-www-form-urlencoded; charset=utf-8";
    let answer = raw(member, post("/", form, "Action=GetCallerIdentity&Version=2011-06-15").as_bytes()).await;
    let id = answer.header("x-amzn-requestid").unwrap();
    let xml = format!(
        "<GetCallerIdentityResponse xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\"><GetCallerIdentityResult>\
         <UserId>000000000000</UserId><Account>000000000000</Account><Arn>arn:aws:iam::000000000000:root</Arn>\
         </GetCallerIdentityResult><ResponseMetadata><RequestId>{id}</RequestId></ResponseMetadata>\
         </GetCallerIdentityResponse>"
    );
    assert_eq!((answer.status, answer.header("content-type"), &answer.body), (200, Some("text/xml"), &xml));
    for (body, code, text) in [
        (
            "Action=AssumeRoot&Version=2011-06-15",
            "InvalidAction",
            "Could not find operation AssumeRoot for version 2011-06-15",
        ),
        ("Action=%3Ca%3E&Version=1", "InvalidAction", "Could not find operation &lt;a&gt; for version 1"),
        ("Version=1", "MissingAction", "The request is missing an action."),
        ("Action=GetCallerIdentity&a=%ff", "MalformedQueryString", "A parameter isn't UTF-8."),
    ] {
        let refused = raw(member, post("/", form, body).as_bytes()).await;
        let error = format!("<Error><Type>Sender</Type><Code>{code}</Code><Message>{text}</Message></Error>");
        assert!(refused.status == 400 && refused.body.contains(&error), "{body}: {} {}", refused.status, refused.body);
    }
    // What CloudWatch's newer clients send: they read nothing but CBOR.
    let path = "/service/GraniteServiceVersion20100801/operation/PutMetricStream";
    let refused = raw(member, post(path, "application/cbor", "").as_bytes()).await;
    assert_eq!((refused.status, refused.header("content-type")), (400, Some("application/cbor")));
    assert_eq!(refused.header("smithy-protocol"), Some("rpc-v2-cbor"));
    assert!(refused.body.contains("UnknownOperationException"), "{}", refused.body);
    let older = "application/x-amz-json-1.0\r\nX-Amz-Target: AmazonAthena.CreateWorkGroup";
    let refused = raw(member, post("/", older, "{}").as_bytes()).await;
    assert_eq!((refused.status, refused.header("content-type")), (400, Some("application/x-amz-json-1.0")));
    cluster.stop().await;
}

// rule: 2.2/text-not-idempotent
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn create_service_answers_from_its_own_write_and_can_be_repeated_at_once() {
    let cluster = Cluster::start(3).await;
    let member = &cluster.members[0];
    write(member, "CreateCluster", json!({})).await;
    let container = json!([{"name": "app", "image": "app:1", "memory": 8}]);
    write(member, "RegisterTaskDefinition", json!({"family": "web", "containerDefinitions": container})).await;
    let mut service = json!({"serviceName": "web", "taskDefinition": "web", "desiredCount": 2});
    let created = call(member, "CreateService", &service).await;
    assert!(created.status == 200 && !created.body.contains("unable to place"), "{}", created.body);
    let ask = || call(member, "CreateService", &service);
    let (one, other) = tokio::join!(ask(), ask());
    assert_eq!((one.status, other.status), (200, 200));
    service["desiredCount"] = json!(3);
    assert!(call(member, "CreateService", &service).await.body.contains("Creation of service was not idempotent."));
}

/// The same token with another request: ARNs of what the first one made go with the refusal, whoever leads.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_conflict_names_what_it_is_about() {
    let cluster = Cluster::start(3).await;
    let all = &cluster.members;
    write(&all[0], "CreateCluster", json!({})).await;
    let definition = json!({
        "family": "job", "containerDefinitions": [{ "name": "app", "image": "i", "memory": 64 }],
    });
    write(&all[0], "RegisterTaskDefinition", definition).await;
    // Its tasks wait for instances that never come.
    let group = "arn:aws:autoscaling:us-east-1:000000000000:autoScalingGroup:x:autoScalingGroupName/mine";
    let provider = json!({
        "name": "mine",
        "autoScalingGroupProvider": { "autoScalingGroupArn": group, "managedScaling": { "status": "ENABLED" } },
    });
    write(&all[0], "CreateCapacityProvider", provider).await;
    let provider =
        json!({ "cluster": "default", "capacityProviders": ["mine"], "defaultCapacityProviderStrategy": [] });
    write(&all[0], "PutClusterCapacityProviders", provider).await;
    let run = |count: u32| {
        json!({
            "taskDefinition": "job", "count": count, "clientToken": "one",
            "capacityProviderStrategy": [{ "capacityProvider": "mine", "weight": 1 }],
        })
    };
    let first = write(&all[0], "RunTask", run(1)).await;
    let arn = first["tasks"][0]["taskArn"].clone();
    assert!(arn.is_string(), "{first}");
    for member in all {
        assert_eq!(write(member, "RunTask", run(1)).await["tasks"][0]["taskArn"], arn, "the same again is the same");
        let refused = call(member, "RunTask", &run(2)).await;
        assert_eq!(refused.status, 400, "{}", refused.body);
        assert_eq!(refused.json()["__type"], "ConflictException", "{}", refused.body);
        assert_eq!(refused.json()["resourceIds"], json!([arn]), "{}", refused.body);
    }
    cluster.stop().await;
}

/// A client that acts as an agent: it registers, is given tasks, and says what becomes of them.
// rule: 2.1/agent-reports-ends
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_acts_as_an_agent() {
    let cluster = Cluster::start(3).await;
    let all = &cluster.members;
    let turn = |at: usize| &all[at % all.len()];
    let document = json!({ "instanceId": "i-1", "availabilityZone": "us-east-1b", "instanceType": "m5.large" });
    let registration = json!({
        "instanceIdentityDocument": document.to_string(),
        "instanceIdentityDocumentSignature": "any",
        "totalResources": [
            { "name": "CPU", "type": "INTEGER", "integerValue": 2048 },
            { "name": "MEMORY", "type": "INTEGER", "integerValue": 4096 },
        ],
        "versionInfo": { "agentVersion": "1.97.1", "agentHash": "abc", "dockerVersion": "DockerVersion: 25.0.8" },
    });
    let registered = write(turn(0), "RegisterContainerInstance", registration.clone()).await;
    let instance = &registered["containerInstance"];
    let arn = instance["containerInstanceArn"].as_str().unwrap();
    assert_eq!((&instance["ec2InstanceId"], &instance["agentConnected"]), (&json!("i-1"), &json!(true)), "{instance}");
    assert_eq!(instance["versionInfo"], registration["versionInfo"]);
    // The same again is the same, and not its namesake.
    let mut again = registration.clone();
    again["containerInstanceArn"] = json!(arn);
    let again = write(turn(1), "RegisterContainerInstance", again).await;
    assert_eq!(again["containerInstance"]["containerInstanceArn"], *arn);
    let endpoint = call(turn(1), "DiscoverPollEndpoint", &json!({ "containerInstance": arn })).await.json();
    assert_eq!(endpoint["endpoint"], format!("http://{}/", turn(1).aws), "{endpoint}");

    let definition = json!({
        "family": "net", "networkMode": "awsvpc", "containerDefinitions": [{ "name": "app", "image": "i", "memory": 64 }],
    });
    write(turn(2), "RegisterTaskDefinition", definition).await;
    let network = json!({ "awsvpcConfiguration": { "subnets": ["subnet-1"] } });
    let run = json!({ "taskDefinition": "net", "launchType": "EC2", "networkConfiguration": network });
    let ran = write(turn(0), "RunTask", run).await;
    let task = ran["tasks"][0]["taskArn"].as_str().unwrap_or_else(|| panic!("{ran}"));
    assert_eq!(ran["tasks"][0]["containerInstanceArn"], *arn, "{ran}");
    // What one controller answered, another one shows a moment later.
    let given = eventually("its agent is given the task", || async {
        let given = call(turn(1), "ListTasks", &json!({ "containerInstance": arn })).await.json();
        given["taskArns"].as_array().filter(|arns| !arns.is_empty()).cloned()
    });
    assert_eq!(given.await, [json!(task)]);
    let shown = async || call(turn(0), "DescribeTasks", &json!({ "tasks": [task] })).await.json()["tasks"][0].clone();
    let interface = shown().await["attachments"][0]["id"].as_str().unwrap().to_owned();
    let attachment = format!("arn:aws:ecs:us-east-1:000000000000:attachment/{interface}");
    let attached = json!({ "attachments": [{ "attachmentArn": attachment, "status": "ATTACHED" }] });
    let told = write(turn(0), "SubmitAttachmentStateChanges", attached).await;
    assert_eq!(told["acknowledgment"], "ACK");
    assert_eq!(shown().await["attachments"][0]["status"], "ATTACHED");
    let running = json!({ "task": task, "containerName": "app", "status": "RUNNING", "runtimeId": "r1" });
    write(turn(0), "SubmitContainerStateChange", running).await;
    let running = json!({ "task": task, "status": "RUNNING", "pullStartedAt": 1, "pullStoppedAt": 2 });
    write(turn(0), "SubmitTaskStateChange", running).await;
    let now = shown().await;
    assert_eq!(
        (&now["lastStatus"], &now["containers"][0]["lastStatus"]),
        (&json!("RUNNING"), &json!("RUNNING")),
        "{now}"
    );
    assert_eq!((&now["containers"][0]["runtimeId"], &now["startedAt"].is_f64()), (&json!("r1"), &true), "{now}");

    // Told to stop, it is its agent's to end.
    write(turn(0), "StopTask", json!({ "task": task, "reason": "enough" })).await;
    assert_eq!(shown().await["desiredStatus"], "STOPPED");
    let containers = json!([{ "containerName": "app", "status": "STOPPED", "exitCode": 143, "reason": "killed" }]);
    let stopped = json!({ "task": task, "status": "STOPPED", "reason": "late", "containers": containers });
    write(turn(0), "SubmitTaskStateChange", stopped).await;
    let end = shown().await;
    assert_eq!((&end["lastStatus"], &end["stoppedReason"]), (&json!("STOPPED"), &json!("enough")), "{end}");
    assert_eq!((&end["containers"][0]["exitCode"], &end["stopCode"]), (&json!(143), &json!("UserInitiated")), "{end}");

    let table = [
        ("SubmitTaskStateChange", json!({ "task": "0".repeat(32), "status": "RUNNING" }), "InvalidParameterException"),
        ("SubmitTaskStateChange", json!({ "task": task, "status": "FLYING" }), "InvalidParameterException"),
        ("RegisterContainerInstance", json!({ "instanceIdentityDocument": "{" }), "InvalidParameterException"),
        ("RegisterContainerInstance", json!({ "containerInstanceArn": "0".repeat(32) }), "ClientException"),
        ("UpdateContainerAgent", json!({ "containerInstance": arn }), "NoUpdateAvailableException"),
        ("ListServicesByNamespace", json!({ "namespace": "shop" }), "NamespaceNotFoundException"),
        ("ExecuteCommand", json!({ "task": task, "command": "sh", "interactive": true }), "InvalidParameterException"),
    ];
    for (operation, body, exception) in table {
        let refused = call(turn(0), operation, &body).await;
        assert_eq!(
            (refused.status, &refused.json()["__type"]),
            (400, &json!(exception)),
            "{operation}: {}",
            refused.body
        );
    }
    let bare = write(turn(0), "RegisterContainerInstance", json!({})).await;
    let bare = json!({ "containerInstance": bare["containerInstance"]["containerInstanceArn"] });
    let refused = call(turn(0), "UpdateContainerAgent", &bare).await;
    assert_eq!(refused.json()["__type"], "MissingVersionException", "{}", refused.body);
    cluster.stop().await;
}

/// All that requests made is gone, of every region and through every controller; revisions begin at 1 again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reset_leaves_nothing() {
    let cluster = Cluster::start(3).await;
    let definition = json!({
        "family": "web", "containerDefinitions": [{ "name": "app", "image": "i", "memory": 64 }],
    });
    for (member, path) in cluster.members.iter().zip(["/_drydock/reset", "/_localstack/state/reset", "/moto-api/reset"])
    {
        write(member, "CreateCluster", json!({ "clusterName": "mine" })).await;
        write(member, "RegisterContainerInstance", json!({ "cluster": "mine" })).await;
        let registered = write(member, "RegisterTaskDefinition", definition.clone()).await;
        assert_eq!(registered["taskDefinition"]["revision"], 1, "{registered}");
        let ran = write(member, "RunTask", json!({ "cluster": "mine", "taskDefinition": "web" })).await;
        assert_eq!(ran["failures"], json!([]), "{ran}");
        let there = raw(member, &request("eu-west-1", "CreateCluster", "{}")).await;
        assert_eq!(there.status, 200, "{}", there.body);
        let reset = format!("POST {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
        let reset = raw(member, reset.as_bytes()).await;
        assert_eq!((reset.status, reset.json()), (200, json!({ "status": "ok" })), "{path}");
        for region in ["us-east-1", "eu-west-1"] {
            let clusters = raw(member, &request(region, "ListClusters", "{}")).await;
            assert_eq!(clusters.json()["clusterArns"], json!([]), "{region}");
        }
        let families = call(member, "ListTaskDefinitionFamilies", &json!({})).await.json();
        assert_eq!(families["families"], json!([]), "{families}");
    }
    cluster.stop().await;
}

/// The table of all buckets is the unit tests'. Here each call that is let in is one that a slow machine may make as slowly as it
/// likes, short of half a second.
// rule: 2.2/throttling, 2.7/token-buckets, 2.7/launch-rate-fargate
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn beyond_aws_s_token_buckets_requests_are_throttled() {
    let cluster = Cluster::start_with(1, |config| config.aws.as_mut().unwrap().throttling = true).await;
    let member = &cluster.members[0];
    write(member, "CreateCluster", json!({})).await;
    let throttled = async |operation: &'static str, body: Value| {
        for calls in 1..1_000 {
            let answer = call(member, operation, &body).await;
            if answer.json()["__type"] == "ThrottlingException" {
                assert_eq!(answer.status, 400, "{}", answer.body);
                return (calls, answer.json()["message"].clone());
            }
        }
        panic!("{operation} is never throttled");
    };
    // Ten tasks each: the eleventh has none left.
    let fargate = json!({ "taskDefinition": "none", "launchType": "FARGATE", "count": 10 });
    let (calls, said) = throttled("RunTask", fargate).await;
    assert!(calls > 10, "the burst is let in: {calls}");
    assert_eq!(said, "Rate exceeded.", "Fargate's own words");
    let ec2 = call(member, "RunTask", &json!({ "taskDefinition": "none" })).await;
    assert_eq!(ec2.json()["message"], "TaskDefinition not found.", "{}", ec2.body);

    let (calls, said) = throttled("DeleteTaskDefinitions", json!({ "taskDefinitions": ["none:1"] })).await;
    assert!(calls > 5, "the burst is let in: {calls}");
    assert_eq!(said, "Rate exceeded");
    // Another operation, and the same in another region, have buckets of their own.
    assert_eq!(call(member, "ListTaskDefinitions", &json!({})).await.status, 200);
    let there = raw(member, &request("eu-west-1", "DeleteTaskDefinitions", r#"{"taskDefinitions":["none:1"]}"#)).await;
    assert_ne!(there.json()["__type"], "ThrottlingException", "{}", there.body);
    cluster.stop().await;
}

/// Whatever the path, and on the ports of gRPC, too. Whose which headers are is the model's table.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_page_of_others_is_heard() {
    let cluster = Cluster::start_with(1, |config| config.public_names.push("ecs.example.com".to_owned())).await;
    let member = &cluster.members[0];
    write(member, "CreateCluster", json!({ "clusterName": "kept" })).await;
    let session = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: x";
    let paths = [
        "POST /_drydock/reset",
        "POST /_localstack/state/reset",
        "POST /moto-api/reset",
        "POST /",
        "GET /_drydock/health",
        "GET /_localstack/health",
        "GET /metrics",
        "GET /v1/data-channel/x",
        "PUT /metrics",
        "GET /nowhere",
    ];
    for path in paths {
        for (says, status) in [
            ("Host: x\r\nOrigin: https://evil.test", 403),
            ("Host: x\r\nOrigin: null", 403),
            ("Host: x\r\nSec-Fetch-Site: same-site", 403),
            ("Host: evil.test:4566", 421),
        ] {
            let text = format!("{path} HTTP/1.1\r\n{says}\r\n{session}\r\nContent-Length: 0\r\n\r\n");
            // Even where it asks for another protocol the answer is one, and the connection goes on.
            let refused = first(member, text.as_bytes()).await;
            assert!(refused.starts_with(&format!("HTTP/1.1 {status} ")), "{path} {says}: {refused}");
        }
    }
    // The target of a proxy's request counts, not its header. Who is refused may send all that he has to say.
    let large = format!("Host: evil.test\r\nContent-Length: 9000000\r\n\r\n{}", "x".repeat(9_000_000));
    for (target, rest, status) in [
        ("GET http://127.0.0.1:4566/_drydock/health", "Host: evil.test\r\n\r\n", 200),
        ("GET http://evil.test/_drydock/health", "Host: 127.0.0.1\r\n\r\n", 421),
        ("GET /_drydock/health", "Host: ECS.example.com:80\r\n\r\n", 200),
        ("GET /_drydock/health", "Host: 127.0.0.1:1\r\nOrigin: http://127.0.0.1:1\r\n\r\n", 200),
        ("GET /_drydock/health", "\r\n", 200),
        ("POST /", &large, 421),
    ] {
        let answer = raw(member, format!("{target} HTTP/1.1\r\nConnection: close\r\n{rest}").as_bytes()).await;
        assert_eq!(answer.status, status, "{target}: {}", answer.body);
        if status == 421 {
            assert_eq!(answer.json()["__type"], "AccessDeniedException");
            assert!(answer.body.contains("--public-name evil.test"), "{}", answer.body);
        }
    }
    assert_eq!(call(member, "ListClusters", &json!({})).await.json()["clusterArns"].as_array().map(Vec::len), Some(1));

    // Controllers, agents and clients have any name for each other there; a page of another origin has none.
    let peer = member.config.peer.listen.to_string();
    for address in [&member.api, &peer] {
        for (origin, expected) in [
            (None, Code::Unimplemented),
            (Some("http://ctl1.example.org:7700"), Code::Unknown),
            (Some("https://evil.test"), Code::PermissionDenied),
        ] {
            let dial = Endpoint::from_shared(format!("http://{address}")).unwrap();
            let dial = dial.origin("http://ctl1.example.org:7700".parse().unwrap());
            let mut client = Grpc::new(dial.connect().await.unwrap());
            client.ready().await.unwrap();
            let mut request = Request::new(());
            if let Some(origin) = origin {
                request.metadata_mut().insert("origin", origin.parse().unwrap());
            }
            let path = PathAndQuery::from_static("/drydock.Nothing/Nothing");
            let codec = tonic_prost::ProstCodec::<(), ()>::default();
            let refused = client.unary(request, path, codec).await.unwrap_err();
            assert_eq!(refused.code(), expected, "{address} {origin:?}: {refused}");
        }
    }
    cluster.stop().await;
}

/// What comes first of an answer, on a connection that stays open.
async fn first(member: &Member, request: &[u8]) -> String {
    let mut connection = TcpStream::connect(&member.aws).await.unwrap();
    connection.write_all(request).await.unwrap();
    let mut bytes = [0; 4_096];
    let length = connection.read(&mut bytes).await.unwrap();
    String::from_utf8_lossy(&bytes[..length]).into_owned()
}
