//! The parts of state machines that need a controller: relayed calls, objects and logs.

use anyhow::{Result, ensure};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::{aws_port, wait};
use serde_json::{Value, json};

/// A definition that makes the calls in their order, and keeps each result under the name of its action.
fn chain(calls: &[(&str, Value)]) -> Value {
    let mut states = json!({ calls.len().to_string(): { "Type": "Succeed" } });
    for (index, (resource, parameters)) in calls.iter().enumerate() {
        let action = resource.rsplit(':').next().unwrap_or(resource);
        states[index.to_string()] = json!({
            "Type": "Task", "Resource": format!("arn:aws:states:::{resource}"), "Parameters": parameters,
            "ResultPath": format!("$.{action}"), "Next": (index + 1).to_string(),
        });
    }
    json!({ "StartAt": "0", "States": states })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_travels_through_a_parameter_an_item_and_an_object_into_the_log() -> Result<()> {
    let cluster = Cluster::start(Options { controllers: 1, instances: 1, ..Options::default() }).await?;
    let address = &cluster.controllers[0].aws_address;
    aws_port::call_logs(address, "CreateLogGroup", &json!({ "logGroupName": "flow" }))?;
    aws_port::call_rest(address, "us-east-1/s3", "PUT /results", &Value::Null)?;
    let table = json!({
        "TableName": "orders", "BillingMode": "PAY_PER_REQUEST", "KeySchema": [{ "AttributeName": "id", "KeyType": "HASH" }],
        "AttributeDefinitions": [{ "AttributeName": "id", "AttributeType": "S" }],
    });
    let key = json!({ "id": { "S": "1" } });
    let update = json!({
        "TableName": "orders", "Key": key, "UpdateExpression": "SET colour = :colour",
        "ExpressionAttributeValues": { ":colour": { "S.$": "$.getParameter.Parameter.Value" } },
    });
    let definition = chain(&[
        ("aws-sdk:ssm:putParameter", json!({ "Name": "colour", "Type": "String", "Value": "teal" })),
        ("aws-sdk:ssm:getParameter", json!({ "Name": "colour" })),
        ("aws-sdk:dynamodb:createTable", table),
        ("dynamodb:updateItem", update),
        ("dynamodb:getItem", json!({ "TableName": "orders", "Key": key })),
        ("aws-sdk:s3:putObject", json!({ "Bucket": "results", "Key": "a", "Body.$": "$.getItem.Item.colour" })),
        ("aws-sdk:s3:getObject", json!({ "Bucket": "results", "Key": "a" })),
    ]);
    let destination =
        json!({ "cloudWatchLogsLogGroup": { "logGroupArn": "arn:aws:logs:us-east-1:000000000000:log-group:flow:*" } });
    let machine = json!({
        "name": "m", "type": "EXPRESS", "roleArn": "arn:aws:iam::000000000000:role/m", "definition": definition.to_string(),
        "loggingConfiguration": { "level": "ALL", "includeExecutionData": true, "destinations": [destination] },
    });
    let machine = cluster.call_table("stepfunctions:CreateStateMachine", machine).await?;
    let execution =
        aws_port::call_in(address, "us-east-1/states", "AWSStepFunctions.StartSyncExecution", &machine)?.json()?;
    let Some(output) = execution["output"].as_str() else { anyhow::bail!("{execution}") };
    assert_eq!(output.parse::<Value>()?["getObject"]["Body"], r#"{"S":"teal"}"#);

    let search = json!({ "logGroupName": "flow", "filterPattern": "ExecutionSucceeded teal" });
    wait::until("the log has the end", SETTLE_MAX, async || {
        let found = aws_port::call_logs(address, "FilterLogEvents", &search)?.json()?;
        ensure!(found["events"].as_array().is_some_and(|events| events.len() == 1), "{found}");
        Ok(())
    })
    .await?;
    Ok(())
}
