//! CloudFormation's types for the filters and the recorded resources of CloudWatch Logs.

use drydock_kit::resources::{Exceptions, ResourceType, Run, Step, camel, items, text};
use serde_json::{Value, json};

const EXCEPTIONS: Exceptions =
    Exceptions { missing: "ResourceNotFoundException", in_use: "ResourceInUseException", ..Exceptions::NONE };

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::Logs::MetricFilter", |run| put_filter(run, "Metric"), |run| delete_filter(run, "Metric"))
        .named("FilterName", 512),
    ResourceType::new(
        "AWS::Logs::SubscriptionFilter",
        |run| put_filter(run, "Subscription"),
        |run| delete_filter(run, "Subscription"),
    ).modifier()
    .named("FilterName", 512),
    ResourceType::new("AWS::Logs::ResourcePolicy", put_log_policy, |run| {
        run.remove("logs:DeleteResourcePolicy", json!({ "policyName": run.id() }))
    }).modifier()
    .recorded(),
    ResourceType::new("AWS::Logs::QueryDefinition", put_query_definition, |run| {
        delete(run, "QueryDefinition", "queryDefinitionId")
    })
    .recorded(),
    ResourceType::new("AWS::Logs::AccountPolicy", put_account_policy, |run| {
        run.remove("logs:DeleteAccountPolicy", camel(&run.request("PolicyName PolicyType", Value::Null)))
    }).modifier()
    .recorded(),
    ResourceType::new("AWS::Logs::Transformer", put_transformer, |run| {
        delete(run, "Transformer", "logGroupIdentifier")
    })
    .recorded(),
    ResourceType::new("AWS::Logs::LogAnomalyDetector", put_detector, |run| {
        delete(run, "LogAnomalyDetector", "anomalyDetectorArn")
    }).defaults(|run| run.defaults_of("logs:CreateLogAnomalyDetector", "", json!({ "FilterPattern": "" })))
    .recorded(),
    ResourceType::new("AWS::Logs::Destination", put_destination, |run| delete(run, "Destination", "destinationName"))
        .recorded(),
    ResourceType::new("AWS::Logs::DeliverySource", put_delivery_source, |run| delete(run, "DeliverySource", "name"))
        .recorded(),
    ResourceType::new("AWS::Logs::DeliveryDestination", put_delivery_destination, |run| {
        delete(run, "DeliveryDestination", "name")
    })
    .recorded(),
    ResourceType::new("AWS::Logs::Delivery", put_delivery, |run| delete(run, "Delivery", "id")).defaults(|_| json!({ "FieldDelimiter": "", "RecordFields": [], "S3EnableHiveCompatiblePath": false, "S3SuffixPath": "" })).recorded(),
]);

fn delete(run: &Run<'_>, noun: &str, id_field: &str) -> Step {
    run.remove(&format!("logs:Delete{noun}"), json!({ id_field: run.id() }))
}

/// Reports the attribute `Arn`, and brings the tags up to date.
fn tag(run: &Run<'_>, arn: &Value) -> Step {
    run.set("Arn", arn.clone());
    run.retag(&json!({ "resourceArn": arn }), ["logs:TagResource", "tags"], ["logs:UntagResource", "tagKeys"], None)
}

fn put_log_policy(run: &Run<'_>) -> Step {
    run.call(
        "logs:PutResourcePolicy",
        run.request("PolicyName>policyName PolicyDocument>policyDocument$", Value::Null),
    )?;
    run.created(run.get("PolicyName").clone(), "");
    Ok(())
}

fn put_filter(run: &Run<'_>, kind: &str) -> Step {
    let mut request = camel(&run.request("*", json!({ "FilterName": run.name })));
    for transformation in request.get_mut("metricTransformations").and_then(Value::as_array_mut).into_iter().flatten() {
        if let Some(all) = transformation.get_mut("dimensions") {
            *all = items(all).iter().map(|pair| (text(&pair["key"]), pair["value"].clone())).collect();
        }
    }
    run.call(&format!("logs:Put{kind}Filter"), request)?;
    run.created(run.name, "");
    Ok(())
}

fn delete_filter(run: &Run<'_>, kind: &str) -> Step {
    run.remove(
        &format!("logs:Delete{kind}Filter"),
        run.request("LogGroupName>logGroupName", json!({ "filterName": run.name })),
    )
}

fn put_query_definition(run: &Run<'_>) -> Step {
    let id = (!run.is_new()).then(|| run.id());
    let response = run.call("logs:PutQueryDefinition", camel(&run.request("*", json!({ "QueryDefinitionId": id }))))?;
    run.created(response["queryDefinitionId"].clone(), "QueryDefinitionId");
    Ok(())
}

fn put_account_policy(run: &Run<'_>) -> Step {
    run.call("logs:PutAccountPolicy", camel(&run.request("PolicyDocument$ *", Value::Null)))?;
    let account = &run.query.scope.account;
    run.created(format!("{account}|{}|{}", text(run.get("PolicyType")), text(run.get("PolicyName"))), "");
    run.set("AccountId", account.clone());
    Ok(())
}

fn put_transformer(run: &Run<'_>) -> Step {
    run.call("logs:PutTransformer", camel(&run.request("*", Value::Null)))?;
    run.created(run.get("LogGroupIdentifier").clone(), "");
    Ok(())
}

fn put_detector(run: &Run<'_>) -> Step {
    if run.is_new() {
        let response = run.call("logs:CreateLogAnomalyDetector", camel(&run.request("*", Value::Null)))?;
        run.created(response["anomalyDetectorArn"].clone(), "AnomalyDetectorArn");
    } else {
        let request = run.request("*", json!({ "AnomalyDetectorArn": run.id(), "Enabled": true }));
        run.call("logs:UpdateLogAnomalyDetector", camel(&request))?;
    }
    let detector = run.read("logs:GetLogAnomalyDetector", &json!({ "anomalyDetectorArn": run.id() }), "")?;
    run.set("AnomalyDetectorStatus", detector["anomalyDetectorStatus"].clone());
    run.set("CreationTimeStamp", detector["creationTimeStamp"].clone());
    run.set("LastModifiedTimeStamp", detector["lastModifiedTimeStamp"].clone());
    Ok(())
}

fn put_destination(run: &Run<'_>) -> Step {
    let response =
        run.call("logs:PutDestination", camel(&run.request("DestinationName RoleArn TargetArn", Value::Null)))?;
    run.created(run.get("DestinationName").clone(), "");
    if run.has("DestinationPolicy") {
        let request = run.request("DestinationName DestinationPolicy>AccessPolicy$", Value::Null);
        run.call("logs:PutDestinationPolicy", camel(&request))?;
    }
    tag(run, &response["destination"]["arn"])
}

fn put_delivery_source(run: &Run<'_>) -> Step {
    const FIELDS: &str =
        "Name>name LogType>logType ResourceArn>resourceArn DeliverySourceConfiguration>deliverySourceConfiguration";
    let response = run.call("logs:PutDeliverySource", run.request(FIELDS, Value::Null))?;
    let source = &response["deliverySource"];
    run.created(source["name"].clone(), "");
    run.set("ResourceArns", source["resourceArns"].clone());
    run.set("Service", source["service"].clone());
    run.set("Status", source["status"].clone());
    tag(run, &source["arn"])
}

fn put_delivery_destination(run: &Run<'_>) -> Step {
    let target = run.has("DestinationResourceArn").then(|| run.request("DestinationResourceArn", Value::Null));
    let request =
        run.request("Name OutputFormat DeliveryDestinationType", json!({ "DeliveryDestinationConfiguration": target }));
    let response = run.call("logs:PutDeliveryDestination", camel(&request))?;
    run.created(run.get("Name").clone(), "");
    let mut policy = json!({ "deliveryDestinationName": run.id() });
    if let Some(document) = run.get("DeliveryDestinationPolicy").get("DeliveryDestinationPolicy") {
        policy["deliveryDestinationPolicy"] = text(document).into();
        run.call("logs:PutDeliveryDestinationPolicy", policy)?;
    } else if run.updated("DeliveryDestinationPolicy") {
        run.remove("logs:DeleteDeliveryDestinationPolicy", policy)?;
    }
    tag(run, &response["deliveryDestination"]["arn"])
}

fn put_delivery(run: &Run<'_>) -> Step {
    let paths = run.request("S3SuffixPath>suffixPath S3EnableHiveCompatiblePath>enableHiveCompatiblePath", Value::Null);
    let paths = (paths != json!({})).then_some(paths);
    let mut request = camel(&run.request("*", json!({ "s3DeliveryConfiguration": paths })));
    if run.is_new() {
        let response = run.call("logs:CreateDelivery", request)?;
        run.created(response["delivery"]["id"].clone(), "DeliveryId");
        run.set("DeliveryDestinationType", response["delivery"]["deliveryDestinationType"].clone());
    } else {
        request["id"] = run.id().into();
        run.call("logs:UpdateDeliveryConfiguration", request)?;
    }
    tag(run, &run.arn("logs", &format!("delivery:{}", run.id())).into())
}
