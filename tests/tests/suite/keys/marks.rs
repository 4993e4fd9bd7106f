//! Values that must never be in a file in plain text, one for each way in which something is stored, and the reads that return them.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::{Answer, call_in, call_query, call_rest, done};
use drydock_tests::cluster::{Cluster, READY_MAX};
use drydock_tests::wait;
use serde_json::{Value, json};

/// Every value begins with it.
const MARK: &str = "MARK-";
/// `MARK-record!` in base64.
const RECORD: &str = "TUFSSy1yZWNvcmQh";
/// Together they are large enough to be moved to the file of bodies.
const ITEMS: usize = 8;
const EXECUTION: &str = "arn:aws:states:us-east-1:000000000000:execution:shop:first";

/// A service's name in signatures, and the start of its `X-Amz-Target`.
type Service = (&'static str, &'static str);
const SECRETS: Service = ("secretsmanager", "secretsmanager");
const STATES: Service = ("states", "AWSStepFunctions");
const SQS: Service = ("sqs", "AmazonSQS");
const DYNAMODB: Service = ("dynamodb", "DynamoDB_20120810");
const KINESIS: Service = ("kinesis", "Kinesis_20131202");

fn body(answer: Result<Answer>) -> Result<String> {
    let answer = answer?;
    ensure!(answer.status < 300, "{}: {}", answer.status, answer.body);
    Ok(answer.body)
}

fn call(address: &str, (name, target): Service, operation: &str, request: &Value) -> Result<Value> {
    let answer = call_in(address, &format!("us-east-1/{name}"), &format!("{target}.{operation}"), request);
    Ok(body(answer).with_context(|| operation.to_owned())?.parse().unwrap_or_default())
}

fn rest(address: &str, service: &str, line: &str, request: &Value) -> Result<String> {
    body(call_rest(address, &format!("us-east-1/{service}"), line, request)).with_context(|| line.to_owned())
}

/// Stores all values.
pub(super) async fn store(address: &str) -> Result<()> {
    call(
        address,
        SECRETS,
        "CreateSecret",
        &json!({ "Name": "shop", "SecretString": "MARK-secret", "ClientRequestToken": "0".repeat(32) }),
    )?;
    rest(address, "apigateway", "POST /apikeys", &json!({ "name": "shop", "value": "MARK-key-0123456789012345" }))?;
    let container = json!({ "name": "app", "image": "app", "memory": 64, "environment": [{ "name": "A", "value": "MARK-variable" }] });
    done(address, "RegisterTaskDefinition", &json!({ "family": "shop", "containerDefinitions": [container] }))?;
    rest(address, "s3", "PUT /shop", &Value::Null)?;
    rest(address, "s3", "PUT /shop/object", &json!("MARK-object ".repeat(50_000)))?;
    let queue = call(address, SQS, "CreateQueue", &json!({ "QueueName": "shop" }))?;
    call(address, SQS, "SendMessage", &json!({ "QueueUrl": queue["QueueUrl"], "MessageBody": "MARK-message" }))?;
    call(address, KINESIS, "CreateStream", &json!({ "StreamName": "shop", "ShardCount": 1 }))?;
    let record = json!({ "StreamName": "shop", "PartitionKey": "a", "Data": RECORD });
    wait::holds("the stream takes a record", READY_MAX, async || {
        call(address, KINESIS, "PutRecord", &record).map(drop)
    })
    .await?;
    let table = json!({
        "TableName": "shop", "BillingMode": "PAY_PER_REQUEST", "KeySchema": [{ "AttributeName": "id", "KeyType": "HASH" }],
        "AttributeDefinitions": [{ "AttributeName": "id", "AttributeType": "N" }],
    });
    call(address, DYNAMODB, "CreateTable", &table)?;
    for number in 0..ITEMS {
        let item =
            json!({ "id": { "N": number.to_string() }, "text": { "S": format!("MARK-item{number}").repeat(30_000) } });
        call(address, DYNAMODB, "PutItem", &json!({ "TableName": "shop", "Item": item }))?;
    }
    let mail = "Action=SendEmail&Source=shop%40shop.test&Destination.ToAddresses.member.1=ann%40shop.test&Message.Subject.Data=Hello\
                &Message.Body.Text.Data=MARK-mail";
    body(call_query(address, "ses", mail))?;
    let resource = "arn:aws:states:::aws-sdk:secretsmanager:getSecretValue";
    let state = json!({ "Type": "Task", "Resource": resource, "Parameters": { "SecretId": "shop" }, "End": true });
    let definition = json!({ "StartAt": "read", "States": { "read": state } }).to_string();
    let machine = json!({ "name": "shop", "roleArn": "arn:aws:iam::000000000000:role/any", "definition": definition });
    let machine = call(address, STATES, "CreateStateMachine", &machine)?;
    call(
        address,
        STATES,
        "StartExecution",
        &json!({ "stateMachineArn": machine["stateMachineArn"], "name": "first" }),
    )?;
    let has_read = async || {
        let execution = call(address, STATES, "DescribeExecution", &json!({ "executionArn": EXECUTION }))?;
        ensure!(execution["status"] == "SUCCEEDED", "{execution}");
        Ok(())
    };
    wait::holds("the workflow has read the secret", READY_MAX, has_read).await.map(drop)
}

/// The responses of one controller that have the values. Reading changes none of them.
pub(super) fn read(cluster: &Cluster, at: usize) -> Result<Vec<String>> {
    let (address, api) = (&cluster.controllers[at].aws_address, &cluster.controllers[at].api_address);
    let queue = call(address, SQS, "GetQueueUrl", &json!({ "QueueName": "shop" }))?;
    let received =
        call(address, SQS, "ReceiveMessage", &json!({ "QueueUrl": queue["QueueUrl"], "VisibilityTimeout": 0 }))?;
    let start = json!({ "StreamName": "shop", "ShardId": "shardId-000000000000", "ShardIteratorType": "TRIM_HORIZON" });
    let records = call(address, KINESIS, "GetRecords", &call(address, KINESIS, "GetShardIterator", &start)?)?;
    let mut responses = vec![
        call(address, SECRETS, "GetSecretValue", &json!({ "SecretId": "shop" }))?.to_string(),
        rest(address, "apigateway", "GET /apikeys?includeValues=true", &Value::Null)?,
        done(address, "DescribeTaskDefinition", &json!({ "taskDefinition": "shop" }))?.to_string(),
        rest(address, "s3", "GET /shop/object", &Value::Null)?,
        format!("{} {}", received["Messages"][0]["MessageId"], received["Messages"][0]["Body"]),
        records["Records"].to_string().replace(RECORD, MARK),
        cluster.command(&["--endpoint", api, "mail", "show", "--output", "json"])?.ok()?,
        call(address, STATES, "DescribeExecution", &json!({ "executionArn": EXECUTION }))?.to_string(),
    ];
    for number in 0..ITEMS {
        let request = json!({ "TableName": "shop", "Key": { "id": { "N": number.to_string() } } });
        responses.push(call(address, DYNAMODB, "GetItem", &request)?.to_string());
    }
    if let Some(response) = responses.iter().find(|response| !response.contains(MARK)) {
        anyhow::bail!("a value is missing: {response}");
    }
    Ok(responses)
}

/// Like [`revealing`], for controllers whose key is in their own folder. They don't encrypt the file of records and items.
pub(super) fn revealing_besides_bodies(path: &Path) -> Result<Vec<PathBuf>> {
    Ok(revealing(path)?.into_iter().filter(|file| !file.ends_with("bodies.sqlite")).collect())
}

/// The files at or below a path that have a value in plain text.
pub(super) fn revealing(path: &Path) -> Result<Vec<PathBuf>> {
    if path.is_dir() {
        let below: Result<Vec<_>> = path.read_dir()?.map(|entry| revealing(&entry?.path())).collect();
        return Ok(below?.concat());
    }
    let bytes = std::fs::read(path)?;
    let text = String::from_utf8_lossy(&bytes);
    Ok(Vec::from_iter((text.contains(MARK) || text.contains(RECORD)).then(|| path.to_owned())))
}
