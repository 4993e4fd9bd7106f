//! The boundary around the services in real processes: automation has only the rights that it was given, and the mistakes that an
//! earlier release has stored stay where they are.

use anyhow::{Context as _, Result, ensure};
use drydock_client::login::Login;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::Ecs;
use drydock_tests::{aws_port, releases, wait};
use drydock_tls::TASK_TOKEN_PREFIX;
use serde_json::{Value, json};

use crate::task_roles::iam;
use crate::trust_callers::Web;
use crate::{SETTLE_MAX, says, web};

const ROLE: &str = "arn:aws:iam::000000000000:role/app";
const QUEUE: &str = "arn:aws:sqs:us-east-1:000000000000:jobs";
const MACHINES: &str = "arn:aws:states:us-east-1:000000000000:stateMachine";

fn sender() -> Value {
    let parameters = json!({ "QueueUrl": "jobs", "MessageBody": "hi" });
    let state = json!({ "Type": "Task", "Resource": "arn:aws:states:::sqs:sendMessage", "Parameters": parameters, "End": true });
    json!({ "StartAt": "A", "States": { "A": state } })
}

#[track_caller]
fn accepted(response: Result<String>) {
    let response = response.unwrap();
    assert!(response.ends_with("200"), "{response}");
}

/// Waits for one event of the audit trail that has all these parts.
pub(crate) async fn audited(cluster: &Cluster, parts: &[&str]) -> Result<()> {
    let is_recorded = async || {
        let trail: Value = cluster.run("audit --output json")?.parse()?;
        let mut events = trail["Records"].as_array().context("a list")?.iter().map(Value::to_string);
        ensure!(events.any(|event| parts.iter().all(|part| event.contains(part))), "{trail}");
        Ok(())
    };
    wait::holds(&parts.join(" "), SETTLE_MAX, is_recorded).await.map(drop)
}

/// Closes the cluster, and returns a task whose role may set up automation, pass itself and create topics.
async fn tenant(cluster: &mut Cluster) -> Result<Web<'_>> {
    cluster.close().await?;
    cluster.run("trust configure --task-roles enforce")?;
    let admin = Web::of(cluster, &cluster.user("ann", "--role operator")?)?;
    let trust = json!({ "Statement": { "Effect": "Allow", "Principal": "*", "Action": "sts:AssumeRole" } });
    iam(&admin, &format!("Action=CreateRole&AssumeRolePolicyDocument={trust}"))?;
    let policy = json!({ "Statement": [
        { "Effect": "Allow", "Action": ["scheduler:CreateSchedule", "states:*", "events:Put*", "sns:*"], "Resource": "*" },
        { "Effect": "Allow", "Action": "cloudformation:CreateStack", "Resource": "arn:aws:cloudformation:*:*:stack/tenant-*" },
        { "Effect": "Allow", "Action": "iam:PassRole", "Resource": ROLE },
        { "Effect": "Deny", "Action": "sqs:*", "Resource": "*" },
    ] });
    iam(&admin, &format!("Action=PutRolePolicy&PolicyName=own&PolicyDocument={policy}"))?;
    accepted(admin.json(
        "secretsmanager",
        "secretsmanager.CreateSecret",
        r#"{"Name":"key","SecretString":"hidden","ClientRequestToken":"00000000-0000-4000-8000-000000000000"}"#,
    ));
    cluster.call_table("sqs:CreateQueue", json!({ "QueueName": "jobs" })).await?;

    let ecs = Ecs { apis: cluster.apis()? };
    let mut definition = web("site", "nginx");
    definition["taskRoleArn"] = ROLE.into();
    ecs.create_service("site", &ecs.register(&definition).await?, 1).await?;
    ecs.stable("site").await?;
    let arn = ecs.tasks_of("site").await?[0].task_arn().to_owned();
    let secret = Login::read(&cluster.agents[0].data_dir)?.tls.task_secret(&arn).context("a secret")?;
    Ok(Web { cluster, key: format!("ASIA:{secret}"), session_token: format!("{TASK_TOKEN_PREFIX}{arn}") })
}

fn schedule(task: &Web<'_>, name: &str, role: &str, action: &str, input: &Value) -> Result<String> {
    let target =
        json!({ "Arn": format!("arn:aws:scheduler:::aws-sdk:{action}"), "RoleArn": role, "Input": input.to_string() });
    let request =
        json!({ "ScheduleExpression": "rate(1 hour)", "FlexibleTimeWindow": { "Mode": "OFF" }, "Target": target });
    task.signed(
        "scheduler",
        &format!("/schedules/{name}"),
        &["-H", "Content-Type: application/json", "-d", &request.to_string()],
    )
}

fn stack(task: &Web<'_>, name: &str, kind: &str, properties: &Value) -> Result<String> {
    let template = json!({ "Resources": { "Only": { "Type": kind, "Properties": properties } } });
    let form =
        format!("Action=CreateStack&Version=2010-05-15&StackName={name}&Capabilities.member.1=CAPABILITY_NAMED_IAM");
    task.signed("cloudformation", "/", &["-d", &format!("{form}&TemplateBody={template}")])
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs curl"]
async fn a_task_gains_no_rights_through_schedules_stacks_workflows_or_rules() -> Result<()> {
    let mut cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let task = tenant(&mut cluster).await?;
    let everything = json!({ "Statement": { "Effect": "Allow", "Action": "*", "Resource": "*" } });
    let grant = json!({ "RoleName": "app", "PolicyName": "all", "PolicyDocument": everything.to_string() });
    let refusal = schedule(&task, "borrow", "arn:aws:iam::000000000000:role/admin", "iam:putRolePolicy", &grant)?;
    assert!(refusal.contains("not authorized to perform: iam:PassRole"), "{refusal}");
    accepted(schedule(&task, "grant", ROLE, "iam:putRolePolicy", &grant));
    accepted(schedule(&task, "delete", ROLE, "ecs:deleteService", &json!({ "Service": "site", "Force": true })));
    accepted(schedule(&task, "allowed", ROLE, "sns:createTopic", &json!({ "Name": "news" })));

    let grant = json!({ "RoleName": "app", "PolicyName": "all", "PolicyDocument": everything });
    accepted(stack(&task, "tenant-grant", "AWS::IAM::RolePolicy", &grant));
    accepted(stack(
        &task,
        "tenant-leak",
        "AWS::SNS::Topic",
        &json!({ "DisplayName": "{{resolve:secretsmanager:key}}" }),
    ));

    let machine = json!({ "name": "sender", "roleArn": ROLE, "definition": sender().to_string() });
    for (service, target, request) in [
        ("states", "AWSStepFunctions.CreateStateMachine", machine),
        ("states", "AWSStepFunctions.StartExecution", json!({ "stateMachineArn": format!("{MACHINES}:sender") })),
        ("events", "AWSEvents.PutRule", json!({ "Name": "relay", "EventPattern": r#"{"source":["shop"]}"# })),
        ("events", "AWSEvents.PutTargets", json!({ "Rule": "relay", "Targets": [{ "Id": "q", "Arn": QUEUE }] })),
        (
            "events",
            "AWSEvents.PutEvents",
            json!({ "Entries": [{ "Source": "shop", "DetailType": "a", "Detail": "{}" }] }),
        ),
    ] {
        accepted(task.json(service, target, &request.to_string()));
    }

    for [action, resource, source] in [
        ["PassRole", "role/admin", "127.0."],
        ["PutRolePolicy", ROLE, "assumed-role/app/grant"],
        ["DeleteService", "service/default/site", "scheduler.amazonaws.com"],
        ["PutRolePolicy", ROLE, "cloudformation.amazonaws.com"],
        ["GetSecretValue", "secret:key", "cloudformation.amazonaws.com"],
        ["SendMessage", QUEUE, "states.amazonaws.com"],
        ["SendMessage", QUEUE, "events.amazonaws.com"],
    ] {
        audited(task.cluster, &[action, resource, source, "AccessDenied"]).await?;
    }
    audited(task.cluster, &["CreateTopic", ":news", "assumed-role/app/allowed", "logIndex"]).await?;
    says(task.cluster, &["status"], &["rule relay has called sqs:SendMessage", "Drydock refuses that"]).await?;
    assert!(
        task.json("secretsmanager", "secretsmanager.GetSecretValue", r#"{"SecretId":"key"}"#)?.contains("AccessDenied")
    );
    assert_eq!(cluster.call_table("sqs:ReceiveMessage", json!({ "QueueUrl": "jobs" })).await?, json!({}));
    a_queue_can_invite_a_rule(&cluster).await?;
    let internal = cluster.call_table("events:AnnounceEvent", json!({})).await.unwrap_err();
    assert!(internal.to_string().contains("no operation named AnnounceEvent"), "{internal}");
    cluster.finish().await
}

/// The queue's own policy lets the rule `relay` deliver, although the rule's creator may not.
async fn a_queue_can_invite_a_rule(cluster: &Cluster) -> Result<()> {
    let policy = json!({ "Statement": [{
        "Effect": "Allow", "Principal": { "Service": "events.amazonaws.com" }, "Action": "sqs:SendMessage", "Resource": QUEUE,
        "Condition": { "ArnEquals": { "aws:SourceArn": "arn:aws:events:us-east-1:000000000000:rule/relay" } },
    }] });
    for (policy, is_invited) in [(policy.to_string().replace("relay", "other"), false), (policy.to_string(), true)] {
        cluster
            .call_table("sqs:SetQueueAttributes", json!({ "QueueUrl": "jobs", "Attributes": { "Policy": policy } }))
            .await?;
        assert_ne!(cluster.command(&["status"])?.stderr.contains("rule relay has called"), is_invited);
    }
    cluster
        .call_table("events:PutEvents", json!({ "Entries": [{ "Source": "shop", "DetailType": "a", "Detail": "{}" }] }))
        .await?;
    let received =
        cluster.call_table("sqs:ReceiveMessage", json!({ "QueueUrl": "jobs", "WaitTimeSeconds": 20 })).await?;
    assert!(received["Messages"][0]["Body"].is_string(), "{received}");
    Ok(())
}

/// Runs the state machine `sender`, and returns its final status.
async fn send(cluster: &Cluster) -> Result<Value> {
    let execution = cluster
        .call_table("stepfunctions:StartExecution", json!({ "stateMachineArn": format!("{MACHINES}:sender") }))
        .await?;
    let ended = wait::until("the execution ends", SETTLE_MAX, async || {
        let status = cluster.call_table("stepfunctions:DescribeExecution", execution.clone()).await?["status"].take();
        ensure!(status != "RUNNING");
        Ok(status)
    });
    Ok(ended.await?.0)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs releases"]
async fn the_automation_of_an_earlier_release_keeps_running_and_its_mistakes_are_contained() -> Result<()> {
    let release = releases::named("dccfcb3")?;
    let folder = tempfile::tempdir()?;
    let options =
        Options { controllers: 1, instances: 0, program: release.unpack(folder.path())?, ..Options::default() };
    let mut cluster = Cluster::start(options).await?;
    cluster.run("trust configure --task-roles enforce")?;
    cluster.call_table("sqs:CreateQueue", json!({ "QueueName": "jobs" })).await?;
    let group = json!({ "DBParameterGroupName": "odd", "DBParameterGroupFamily": "postgres17", "Description": 1 });
    cluster.call_table("rds:CreateDBParameterGroup", group).await?;
    for (name, definition) in [("sender", sender().to_string().into()), ("malformed", sender())] {
        cluster
            .call_table(
                "stepfunctions:CreateStateMachine",
                json!({ "name": name, "roleArn": ROLE, "definition": definition }),
            )
            .await?;
    }
    let request = json!({ "stateMachineArn": format!("{MACHINES}:malformed"), "name": "stuck" });
    let stuck = cluster.call_table("stepfunctions:StartExecution", request).await?;

    cluster.controllers[0].kill()?;
    cluster.controllers[0].program = drydock_tests::binary();
    cluster.controllers[0].start()?;
    cluster.ready().await?;
    assert_eq!(send(&cluster).await?, "SUCCEEDED");
    says(
        &cluster,
        &["status", "-o", "json"],
        &["malformed:stuck", "sender has called sqs:SendMessage", "it keeps running"],
    )
    .await?;
    assert_eq!(cluster.command(&["status"])?.code, 1);
    let address = &cluster.controllers[0].aws_address;
    assert!(aws_port::get(address, "/metrics")?.body.contains(r#"drydock_service_problems{kind="parked"} 1"#));
    assert!(aws_port::page(address, "/")?.body.contains("malformed:stuck"));
    let groups = aws_port::call_query(address, "rds", "Action=DescribeDBParameterGroups&Version=2014-10-31")?;
    assert!(groups.body.contains(">odd<"), "{groups:?}");
    cluster.call_table("stepfunctions:StopExecution", stuck).await?;
    wait::until("the fault is gone", SETTLE_MAX, async || cluster.run("status")).await?;

    cluster.run("controller finish-upgrade")?;
    assert_eq!(send(&cluster).await?, "SUCCEEDED");
    cluster.run("trust configure --earlier-automation include")?;
    assert_eq!(send(&cluster).await?, "FAILED");
    // `finish` would object to the panic in the log.
    cluster.controllers[0].stop().await
}
