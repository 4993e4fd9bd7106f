//! A task's requests in a closed cluster, decided by its role's policies, its resources' policies and the requests' condition keys.

use anyhow::{Context as _, Result, ensure};
use drydock_client::login::Login;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::Ecs;
use drydock_tls::TASK_TOKEN_PREFIX;
use serde_json::{Value, json};

use crate::boundary::audited;
use crate::task_roles::iam;
use crate::trust_callers::Web;
use crate::{says, web};

const ROLE: &str = "arn:aws:iam::000000000000:role/app";
const TABLE: &str = "arn:aws:dynamodb:us-east-1:000000000000:table/orders";
const STREAM: &str = "arn:aws:kinesis:us-east-1:000000000000:stream/changes";

struct Stage<'a> {
    admin: Web<'a>,
    task: Web<'a>,
    key: String,
    ciphertext: Value,
}

fn call(caller: &Web<'_>, operation: &str, request: &Value) -> Result<String> {
    let (service, name) = operation.split_once(':').context("a service")?;
    let (target, version) = match service {
        "dynamodb" => ("DynamoDB_20120810", 0),
        "kinesis" => ("Kinesis_20131202", 1),
        "tagging" => ("ResourceGroupsTaggingAPI_20170126", 1),
        _ => ("TrentService", 1),
    };
    let kind = format!("Content-Type: application/x-amz-json-1.{version}");
    caller.signed(
        service,
        "/",
        &["-H", &kind, "-H", &format!("X-Amz-Target: {target}.{name}"), "-d", &request.to_string()],
    )
}

fn done(response: Result<String>) -> Result<String> {
    let response = response?;
    let (body, status) = response.rsplit_once('\n').context("a status")?;
    ensure!(status.starts_with('2'), "{response}");
    Ok(body.to_owned())
}

fn statement(effect: &str, actions: &[&str], condition: &Value) -> Value {
    json!({ "Effect": effect, "Action": actions, "Resource": "*", "Condition": condition })
}

fn query(owner: &str) -> Value {
    json!({ "TableName": "orders", "KeyConditionExpression": "id = :o", "ExpressionAttributeValues": { ":o": { "S": owner } } })
}

impl<'a> Stage<'a> {
    async fn new(cluster: &'a Cluster) -> Result<Self> {
        let admin = Web::of(cluster, &cluster.user("ann", "--role operator")?)?;
        let trust = json!({ "Statement": { "Effect": "Allow", "Principal": "*", "Action": "sts:AssumeRole" } });
        iam(&admin, &format!("Action=CreateRole&AssumeRolePolicyDocument={trust}"))?;
        let table = json!({
            "TableName": "orders", "BillingMode": "PAY_PER_REQUEST", "KeySchema": [{ "AttributeName": "id", "KeyType": "HASH" }],
            "AttributeDefinitions": [{ "AttributeName": "id", "AttributeType": "S" }],
        });
        done(call(&admin, "dynamodb:CreateTable", &table))?;
        done(call(&admin, "kinesis:CreateStream", &json!({ "StreamName": "changes", "ShardCount": 1 })))?;
        done(admin.signed("s3", "/files", &["-XPUT"]))?;
        done(admin.signed("s3", "/files/report", &["-XPUT", "-H", "Content-Length: 0"]))?;
        let created: Value = done(call(&admin, "kms:CreateKey", &json!({})))?.parse()?;
        let key = created["KeyMetadata"]["Arn"].as_str().context("an ARN")?.to_owned();
        let request = json!({ "KeyId": key, "Plaintext": "aGk=", "EncryptionContext": { "tenant": "ann" } });
        let ciphertext = done(call(&admin, "kms:Encrypt", &request))?.parse::<Value>()?["CiphertextBlob"].take();

        let ecs = Ecs { apis: cluster.apis()? };
        let mut definition = web("site", "nginx");
        definition["taskRoleArn"] = ROLE.into();
        ecs.create_service("site", &ecs.register(&definition).await?, 1).await?;
        ecs.stable("site").await?;
        let arn = ecs.tasks_of("site").await?[0].task_arn().to_owned();
        let secret = Login::read(&cluster.agents[0].data_dir)?.tls.task_secret(&arn).context("a secret")?;
        let task = Web { cluster, key: format!("ASIA:{secret}"), session_token: format!("{TASK_TOKEN_PREFIX}{arn}") };
        Ok(Self { admin, task, key, ciphertext })
    }

    fn set_role(&self, statements: &[Value]) -> Result<()> {
        let policy = json!({ "Version": "2012-10-17", "Statement": statements });
        iam(&self.admin, &format!("Action=PutRolePolicy&PolicyName=own&PolicyDocument={policy}"))
    }

    /// Gives the key, the bucket and the table one policy, which trusts the account and has one statement for the role.
    async fn set_resources(&self, effect: &str, actions: &[&str]) -> Result<()> {
        let mut statements = [statement("Allow", &["*"], &json!({})), statement(effect, actions, &json!({}))];
        statements[0]["Principal"] = json!({ "AWS": "000000000000" });
        statements[1]["Principal"] = json!({ "AWS": ROLE });
        let policy = json!({ "Version": "2012-10-17", "Statement": statements }).to_string();
        done(call(&self.admin, "kms:PutKeyPolicy", &json!({ "KeyId": self.key, "Policy": policy })))?;
        done(call(&self.admin, "dynamodb:PutResourcePolicy", &json!({ "ResourceArn": TABLE, "Policy": policy })))?;
        self.admin
            .cluster
            .call_table("s3:PutBucketPolicy", json!({ "Bucket": "files", "Policy": policy }))
            .await
            .map(drop)
    }

    fn decrypt(&self, tenant: &str) -> Result<String> {
        call(
            &self.task,
            "kms:Decrypt",
            &json!({ "CiphertextBlob": self.ciphertext, "EncryptionContext": { "tenant": tenant } }),
        )
    }

    fn reads(&self) -> [(&'static str, Result<String>); 3] {
        [
            ("kms:Decrypt", self.decrypt("ann")),
            ("s3:GetObject", self.task.signed("s3", "/files/report", &[])),
            ("dynamodb:Query", call(&self.task, "dynamodb:Query", &query("ann"))),
        ]
    }

    /// The response must refuse an action for a reason, and the audit trail must have the refusal.
    async fn refused(&self, response: Result<String>, action: &str, reason: &str) -> Result<()> {
        let response = response?;
        ensure!(["AccessDenied", action, reason].iter().all(|part| response.contains(part)), "{action}: {response}");
        let name = action.split_once(':').context("a service")?.1;
        audited(self.task.cluster, &["AccessDenied", "assumed-role/app", &format!("\"{name}\"")]).await
    }

    async fn items_need_a_permission_and_the_roles_own_deny_wins(&self) -> Result<()> {
        let item = json!({ "id": { "S": "ann" } });
        let put = call(&self.task, "dynamodb:PutItem", &json!({ "TableName": "orders", "Item": item }));
        self.refused(put, "dynamodb:PutItem", "no identity-based policy").await?;
        self.set_role(&[statement("Allow", &["*"], &json!({})), statement("Deny", &["dynamodb:GetItem"], &json!({}))])?;
        let get = call(&self.task, "dynamodb:GetItem", &json!({ "TableName": "orders", "Key": item }));
        self.refused(get, "dynamodb:GetItem", "with an explicit deny in an identity-based policy").await
    }

    async fn a_resources_policy_denies_and_allows(&self) -> Result<()> {
        let actions = ["kms:Decrypt", "s3:GetObject", "dynamodb:Query"];
        self.set_role(&[statement("Allow", &["*"], &json!({}))])?;
        self.set_resources("Deny", &actions).await?;
        for (action, response) in self.reads() {
            self.refused(response, action, "with an explicit deny in a resource-based policy").await?;
        }
        says(self.task.cluster, &["service", "explain", "site"], &actions).await?;
        self.set_role(&[statement("Allow", &["sqs:*"], &json!({}))])?;
        self.set_resources("Allow", &actions).await?;
        for (_, response) in self.reads() {
            done(response)?;
        }
        let explanation = self.task.cluster.run("service explain site")?;
        ensure!(!actions.iter().any(|action| explanation.contains(action)), "{explanation}");
        self.set_resources("Allow", &["sqs:*"]).await
    }

    async fn condition_keys_count(&self) -> Result<()> {
        let owner = json!({ "ForAllValues:StringEquals": { "dynamodb:LeadingKeys": ["ann"] } });
        self.set_role(&[
            statement("Allow", &["s3:ListBucket"], &json!({ "StringLike": { "s3:prefix": "ann*" } })),
            statement("Allow", &["dynamodb:Query", "dynamodb:UpdateItem"], &owner),
            statement("Allow", &["kms:Decrypt"], &json!({ "StringEquals": { "kms:EncryptionContext:tenant": "ann" } })),
        ])?;
        let calls = |name: &str| {
            let update = json!({ "TableName": "orders", "Key": { "id": { "S": name } } });
            [
                ("s3:ListBucket", self.task.signed("s3", &format!("/files?list-type=2&prefix={name}"), &[])),
                ("dynamodb:Query", call(&self.task, "dynamodb:Query", &query(name))),
                ("dynamodb:UpdateItem", call(&self.task, "dynamodb:UpdateItem", &update)),
                ("kms:Decrypt", self.decrypt(name)),
            ]
        };
        for (_, response) in calls("ann") {
            done(response)?;
        }
        for (action, response) in calls("bob") {
            self.refused(response, action, "no identity-based policy").await?;
        }
        Ok(())
    }

    /// CloudWatch has another name in signatures than in actions.
    async fn the_tagging_api_needs_the_action_of_each_service(&self) -> Result<()> {
        let alarm = "arn:aws:cloudwatch:us-east-1:000000000000:alarm:busy";
        let definition = json!({
            "AlarmName": "busy", "Namespace": "shop", "MetricName": "orders", "Statistic": "Sum", "Period": 60,
            "EvaluationPeriods": 1, "Threshold": 1, "ComparisonOperator": "GreaterThanThreshold",
        });
        self.admin.cluster.call_table("cloudwatch:PutMetricAlarm", definition).await?;
        self.set_role(&[statement("Allow", &["*"], &json!({})), statement("Deny", &["cloudwatch:*"], &json!({}))])?;
        let request = json!({ "ResourceARNList": [alarm, STREAM], "Tags": { "team": "shop" } });
        let response = done(call(&self.task, "tagging:TagResources", &request))?;
        ensure!(response.contains("cloudwatch:TagResource") && !response.contains(STREAM), "{response}");
        audited(self.task.cluster, &["TagResources", STREAM]).await
    }

    async fn a_destination_needs_rights_on_its_stream(&self) -> Result<()> {
        let request = json!({ "TableName": "orders", "StreamArn": STREAM });
        let enable = || call(&self.task, "dynamodb:EnableKinesisStreamingDestination", &request);
        self.set_role(&[statement("Allow", &["dynamodb:*"], &json!({}))])?;
        self.refused(enable(), "kinesis:PutRecords", STREAM).await?;
        let actions = ["dynamodb:*", "kinesis:PutRecords", "kinesis:DescribeStream", "kinesis:ListStreams"];
        self.set_role(&[statement("Allow", &actions, &json!({}))])?;
        done(enable()).map(drop)
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs curl"]
async fn a_task_gets_the_outcomes_of_aws_and_each_refusal_is_audited() -> Result<()> {
    let mut cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    cluster.close().await?;
    cluster.run("trust configure --task-roles enforce")?;
    let stage = Stage::new(&cluster).await?;
    stage.items_need_a_permission_and_the_roles_own_deny_wins().await?;
    stage.a_resources_policy_denies_and_allows().await?;
    stage.condition_keys_count().await?;
    stage.a_destination_needs_rights_on_its_stream().await?;
    stage.the_tagging_api_needs_the_action_of_each_service().await?;
    cluster.finish().await
}
