//! A task's requests in each mode of task roles, in an open and in a closed cluster.

use anyhow::{Context as _, Result};
use drydock_client::login::Login;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::Ecs;
use drydock_tls::TASK_TOKEN_PREFIX;
use serde_json::json;

use crate::trust_callers::Web;
use crate::{says, web};

const EXPLAIN: [&str; 3] = ["service", "explain", "site"];

/// Calls IAM about the role `app`.
pub(crate) fn iam(admin: &Web<'_>, form: &str) -> Result<()> {
    let response = admin.signed("iam", "/", &["-d", &format!("Version=2010-05-08&RoleName=app&{form}")])?;
    anyhow::ensure!(response.ends_with("200"), response);
    Ok(())
}

fn send(task: &Web<'_>, queue: &str) -> Result<String> {
    task.json(
        "sqs",
        "AmazonSQS.SendMessage",
        &json!({ "QueueUrl": format!("http://sqs/000000000000/{queue}"), "MessageBody": "hi" }).to_string(),
    )
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs curl"]
async fn a_missing_permission_is_reported_then_refused_and_then_granted() -> Result<()> {
    let mut cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    cluster.run("trust enable")?;
    says(&cluster, &["trust", "status"], &["Check the members"]).await?;
    let (ecs, mut definition, ann) =
        (Ecs { apis: cluster.apis()? }, web("site", "nginx"), cluster.user("ann", "--role operator")?);
    let admin = Web::of(&cluster, &ann)?;
    iam(
        &admin,
        &format!(
            "Action=CreateRole&AssumeRolePolicyDocument={}",
            json!({ "Statement": { "Effect": "Allow", "Principal": "*", "Action": "sts:AssumeRole" } })
        ),
    )?;
    for name in ["jobs", "other"] {
        admin.json("sqs", "AmazonSQS.CreateQueue", &json!({ "QueueName": name }).to_string())?;
    }
    definition["taskRoleArn"] = json!("arn:aws:iam::000000000000:role/app");
    ecs.create_service("site", &ecs.register(&definition).await?, 1).await?;
    ecs.stable("site").await?;
    let arn = ecs.tasks_of("site").await?[0].task_arn().to_owned();
    let task =
        Web { cluster: &cluster, key: "ASIA:any".to_owned(), session_token: format!("{TASK_TOKEN_PREFIX}{arn}") };

    assert!(send(&task, "jobs")?.ends_with("200"));
    says(&cluster, &EXPLAIN, &["sqs:SendMessage on arn:aws:sqs:us-east-1:000000000000:jobs", "only reports"]).await?;
    cluster.run("trust configure --task-roles off")?;
    assert!(!cluster.command(&EXPLAIN)?.ok()?.contains("sqs:"));
    cluster.run("trust configure --task-roles enforce")?;
    assert!(send(&task, "jobs")?.contains("no identity-based policy allows the sqs:SendMessage action"));
    let policy = json!({ "Statement": { "Effect": "Allow", "Action": ["sqs:Send*", "s3:PutObject"], "Resource": "arn:*:jobs*" } });
    iam(&admin, &format!("Action=PutRolePolicy&PolicyName=send&PolicyDocument={policy}"))?;
    assert!(!cluster.command(&EXPLAIN)?.ok()?.contains("sqs:"));
    assert!(send(&task, "jobs")?.ends_with("200") && send(&task, "other")?.ends_with("403"));
    let copy = task.signed("s3", "/jobs/copy", &["-XPUT", "-H", "x-amz-copy-source: private/key"])?;
    assert!(copy.replace("&quot;", "\"").contains(r#"s3:GetObject on resource: "arn:aws:s3:::private/key""#), "{copy}");

    cluster.run("trust configure --task-roles report")?;
    let Web { key, session_token, .. } = task;
    cluster.close().await?;
    let mut task = Web { cluster: &cluster, key, session_token };
    assert!(send(&task, "jobs")?.contains("InvalidSignature"));
    task.key = format!("ASIA:{}", Login::read(&cluster.agents[0].data_dir)?.tls.task_secret(&arn).context("a secret")?);
    assert!(send(&task, "other")?.ends_with("200"));
    assert!(task.json("ssm", "AmazonSSM.GetParameter", r#"{"Name": "key"}"#)?.contains("AccessDenied"));
    cluster.run(&format!("task stop {arn}"))?;
    Ecs { apis: cluster.apis()? }.reaches(&arn, "STOPPED").await?;
    assert!(send(&task, "jobs")?.contains("UnrecognizedClient"));
    cluster.finish().await
}
