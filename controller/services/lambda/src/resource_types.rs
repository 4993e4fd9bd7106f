//! CloudFormation's `AWS::Lambda::*`.

use drydock_kit::resources::{ResourceType, Run, Step, Stop, entries, items, text};
use serde_json::{Value, json};

use crate::names::Name;
use crate::versions;

const CONFIGURATION: &str = "Role Handler Runtime Description Timeout MemorySize VpcConfig Environment DeadLetterConfig \
                             TracingConfig ImageConfig EphemeralStorage SnapStart LoggingConfig";

pub(crate) const TYPES: &[ResourceType] = &[
    ResourceType::new("AWS::Lambda::Function", put_function, delete_function).named("FunctionName", 64),
    ResourceType::new("AWS::Lambda::Version", put_version, delete_function),
    ResourceType::new("AWS::Lambda::Alias", put_alias, |run| {
        run.remove("lambda:DeleteAlias", run.request("FunctionName Name", Value::Null))
    }),
    ResourceType::new("AWS::Lambda::Permission", put_permission, |run| {
        run.remove("lambda:RemovePermission", run.request("FunctionName", json!({ "StatementId": run.id() })))
    }),
    ResourceType::new("AWS::Lambda::EventSourceMapping", put_mapping, |run| {
        run.remove("lambda:DeleteEventSourceMapping", json!({ "UUID": run.id() }))
    }),
    ResourceType::new("AWS::Lambda::EventInvokeConfig", put_event_settings, |run| {
        run.remove("lambda:DeleteFunctionEventInvokeConfig", run.request("FunctionName Qualifier", Value::Null))
    }),
    ResourceType::new("AWS::Lambda::Url", put_url, |run| {
        run.remove("lambda:DeleteFunctionUrlConfig", json!({ "FunctionName": run.id() }))
    }),
];

/// Deletes a function or a version, whose id is its name or its ARN.
fn delete_function(run: &Run<'_>) -> Step {
    run.remove("lambda:DeleteFunction", json!({ "FunctionName": run.id() }))
}

/// The fields of UpdateFunctionCode. The CDK's own helper functions name assets that are never uploaded, so the code may be missing.
fn code(run: &Run<'_>) -> Value {
    let mut fields = json!({ "mayLackCode": true });
    for (name, value) in entries(run.get("Code")) {
        fields[if name == "ZipFile" { "inlineCode" } else { name }] = value.clone();
    }
    fields["inlineFile"] = if text(run.get("Runtime")).starts_with("python") { "index.py" } else { "index.js" }.into();
    fields["FunctionName"] = run.name.into();
    run.request("Architectures", fields)
}

/// A template may give numbers and booleans as the values of variables.
fn with_texts(mut request: Value) -> Value {
    if let Some(Value::Object(variables)) = request.pointer_mut("/Environment/Variables") {
        variables.values_mut().for_each(|value| *value = text(value).into());
    }
    request
}

fn put_function(run: &Run<'_>) -> Step {
    let (fields, arn) =
        (format!("{CONFIGURATION} KmsKeyArn>KMSKeyArn"), run.arn("lambda", &format!("function:{}", run.name)));
    if run.is_new() {
        let mut request = with_texts(run.request(&format!("{fields} PackageType"), code(run)));
        request["Code"] = entries(run.get("Code"))
            .filter(|(name, _)| *name != "ZipFile")
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect();
        run.call("lambda:CreateFunction", request)?;
        run.created(run.name, "");
        run.set("Arn", arn.clone());
    }
    if run.updated(&format!("{CONFIGURATION} KmsKeyArn")) {
        // A property that the template has dropped goes back to its default.
        let defaults = json!({
            "FunctionName": run.name, "Description": "", "Timeout": 3, "MemorySize": 128, "VpcConfig": {}, "Environment": {},
            "DeadLetterConfig": {}, "TracingConfig": { "Mode": "PassThrough" }, "ImageConfig": {}, "KMSKeyArn": "",
            "EphemeralStorage": { "Size": 512 }, "SnapStart": {}, "LoggingConfig": {},
        });
        run.call("lambda:UpdateFunctionConfiguration", with_texts(run.request(&fields, defaults)))?;
    }
    if run.updated("Code Architectures") {
        run.call("lambda:UpdateFunctionCode", code(run))?;
    }
    if run.changed("ReservedConcurrentExecutions") {
        let operation = if run.has("ReservedConcurrentExecutions") {
            "lambda:PutFunctionConcurrency"
        } else {
            "lambda:DeleteFunctionConcurrency"
        };
        run.call(operation, run.request("ReservedConcurrentExecutions", json!({ "FunctionName": run.name })))?;
    }
    let version = Name::unqualified(run.query.scope, run.name)?.version(run.query.state);
    if let Some(reason) = version.ok().and_then(|version| version.configuration?.state_reason) {
        run.remark(format!("The function can't be invoked. {reason}"));
    }
    retag(run, &arn.into())
}

fn retag(run: &Run<'_>, arn: &Value) -> Step {
    run.retag(&json!({ "Resource": arn }), ["lambda:TagResource", "Tags"], ["lambda:UntagResource", "TagKeys"], None)
}

fn put_mapping(run: &Run<'_>) -> Step {
    let queue = text(run.get("EventSourceArn"));
    if queue.split(':').nth(2) != Some("sqs") {
        drop(run.request("*", json!({ "Tags": run.tags() })));
        run.created(run.name, "Id EventSourceMappingArn");
        run.remark("Recorded only: Drydock reads only SQS queues, so this mapping has no effect.");
        return Ok(());
    }
    let fields = "FunctionName Enabled BatchSize MaximumBatchingWindowInSeconds FilterCriteria ScalingConfig FunctionResponseTypes";
    let defaults = json!({
        "UUID": run.id(), "Enabled": true, "BatchSize": 10, "MaximumBatchingWindowInSeconds": 0, "FilterCriteria": {},
        "ScalingConfig": {}, "FunctionResponseTypes": [],
    });
    let mut mapping = match run.is_new() {
        true => run.call("lambda:CreateEventSourceMapping", run.request(fields, json!({ "EventSourceArn": queue })))?,
        false => run.call("lambda:UpdateEventSourceMapping", run.request(fields, defaults))?,
    };
    run.created(mapping["UUID"].take(), "Id");
    run.set("EventSourceMappingArn", mapping["EventSourceMappingArn"].clone());
    retag(run, &mapping["EventSourceMappingArn"])
}

fn put_event_settings(run: &Run<'_>) -> Step {
    let mut settings = run.call("lambda:PutFunctionEventInvokeConfig", run.request("*", Value::Null))?;
    run.created(settings["FunctionArn"].take(), "");
    Ok(())
}

fn put_url(run: &Run<'_>) -> Step {
    let operation = if run.is_new() { "lambda:CreateFunctionUrlConfig" } else { "lambda:UpdateFunctionUrlConfig" };
    let fields = "TargetFunctionArn>FunctionName Qualifier AuthType Cors InvokeMode";
    let mut url = run.call(operation, run.request(fields, json!({ "Cors": {} })))?;
    run.created(url["FunctionArn"].take(), "FunctionArn");
    run.set("FunctionUrl", url["FunctionUrl"].take());
    Ok(())
}

fn put_version(run: &Run<'_>) -> Step {
    let request = run.request("FunctionName CodeSha256 Description", Value::Null);
    if !run.is_new() {
        return Ok(());
    }
    let function = text(run.get("FunctionName"));
    // Two resources must not share a version, because the deletion of either would remove it.
    if let Some(last) =
        versions::unchanged(run.query.state, Name::unqualified(run.query.scope, &function)?).filter(|_| run.is_first)
    {
        return Err(Stop::failed(format!(
            "A version for this Lambda function exists ( {} ). Modify the function to create a new version.",
            last.version()
        )));
    }
    let mut published = run.call("lambda:PublishVersion", request)?;
    run.created(published["FunctionArn"].take(), "FunctionArn");
    run.set("Version", published["Version"].take());
    Ok(())
}

fn put_alias(run: &Run<'_>) -> Step {
    let weights = items(&run.get("RoutingConfig")["AdditionalVersionWeights"]).iter();
    let weights: Value = weights.map(|one| (text(&one["FunctionVersion"]), one["FunctionWeight"].clone())).collect();
    let fixed = json!({ "Description": "", "RoutingConfig": { "AdditionalVersionWeights": weights } });
    let operation = if run.is_new() { "lambda:CreateAlias" } else { "lambda:UpdateAlias" };
    let mut alias = run.call(operation, run.request("FunctionName Name FunctionVersion Description", fixed))?;
    run.created(alias["AliasArn"].take(), "AliasArn");
    Ok(())
}

fn put_permission(run: &Run<'_>) -> Step {
    // The end of a generated name is its random part.
    let id = run.name.get(run.name.len().saturating_sub(100)..).unwrap_or(run.name);
    let request = run.request("*", json!({ "StatementId": id }));
    if run.is_new() {
        run.call("lambda:AddPermission", request)?;
        run.created(id, "Id");
    }
    Ok(())
}
