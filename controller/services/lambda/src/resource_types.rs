//! CloudFormation's `AWS::Lambda::*`.

use drydock_kit::Origin::Aws;
use drydock_kit::Query;
use drydock_kit::resources::{Exceptions, ResourceType, Run, Step, Stop, entries, items, text};
use drydock_kit::table::rows::set;
use serde_json::{Value, json};

use crate::names::Name;
use crate::proto::lambda::{CreateEventSourceMappingRequest, EventSourceMappingConfiguration, PackageType};
use crate::{layers, streams, versions};

const CONFIGURATION: &str = "Role Handler Runtime Description Timeout MemorySize VpcConfig Environment DeadLetterConfig \
                             TracingConfig ImageConfig EphemeralStorage SnapStart LoggingConfig";
const MAPPING: &str = "FunctionName Enabled BatchSize MaximumBatchingWindowInSeconds FilterCriteria ScalingConfig FunctionResponseTypes \
                       KmsKeyArn>KMSKeyArn MetricsConfig ProvisionedPollerConfig";
const STREAM_MAPPING: &str = "BisectBatchOnFunctionError DestinationConfig MaximumRecordAgeInSeconds MaximumRetryAttempts \
    ParallelizationFactor StartingPosition StartingPositionTimestamp TumblingWindowInSeconds";

const EXCEPTIONS: Exceptions = Exceptions {
    missing: "CodeSigningConfigNotFoundException ProvisionedConcurrencyConfigNotFoundException \
        ResourceNotFoundException",
    ..Exceptions::NONE
};

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::Lambda::Function", put_function, delete_function)
        .independent(&["Command", "Environment"])
        .defaults(function_defaults)
        .named("FunctionName", 64),
    ResourceType::new("AWS::Lambda::Version", put_version, delete_function),
    ResourceType::new("AWS::Lambda::Alias", put_alias, |run| {
        run.remove("lambda:DeleteAlias", run.request("FunctionName Name", Value::Null))
    }),
    ResourceType::new("AWS::Lambda::Permission", put_permission, |run| {
        run.remove("lambda:RemovePermission", run.request("FunctionName", json!({ "StatementId": run.id() })))
    })
    .modifier(),
    ResourceType::new("AWS::Lambda::EventSourceMapping", put_mapping, |run| {
        run.remove("lambda:DeleteEventSourceMapping", json!({ "UUID": run.id() }))
    })
    .defaults(mapping_defaults),
    ResourceType::new("AWS::Lambda::EventInvokeConfig", put_event_settings, |run| {
        run.remove("lambda:DeleteFunctionEventInvokeConfig", run.request("FunctionName Qualifier", Value::Null))
    }),
    ResourceType::new("AWS::Lambda::Url", put_url, |run| {
        run.remove("lambda:DeleteFunctionUrlConfig", json!({ "FunctionName": run.id() }))
    }),
    ResourceType::new("AWS::Lambda::LayerVersion", put_layer, |run| {
        run.remove("lambda:DeleteLayerVersion", layer_version(&run.id())?)
    }),
    ResourceType::new("AWS::Lambda::LayerVersionPermission", put_layer_permission, |run| {
        run.remove("lambda:RemoveLayerVersionPermission", layer_statement(run)?)
    })
    .modifier(),
    ResourceType::new("AWS::Lambda::CodeSigningConfig", put_signing_config, |run| {
        run.remove("lambda:DeleteCodeSigningConfig", json!({ "CodeSigningConfigArn": run.id() }))
    })
    .defaults(|_| json!({ "CodeSigningPolicies": {}, "Description": "" }))
    .recorded(),
]);

/// Deletes a function or a version, whose id is its name or its ARN.
fn delete_function(run: &Run<'_>) -> Step {
    run.remove("lambda:DeleteFunction", json!({ "FunctionName": run.id() }))
}

/// The fields of UpdateFunctionCode. Templates often name objects in their authors' buckets, so the code may be missing.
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

fn function_defaults(run: &Run<'_>) -> Value {
    let mut defaults = json!(crate::configuration::defaults(run.name, PackageType::Zip));
    for property in ["DeadLetterConfig", "Environment", "ImageConfig", "VpcConfig"] {
        defaults[property] = json!({});
    }
    defaults["KmsKeyArn"] = "".into();
    defaults["Layers"] = json!([]);
    defaults
}

fn put_function(run: &Run<'_>) -> Step {
    let properties = format!("{CONFIGURATION} Layers");
    let fields = format!("{properties} KmsKeyArn>KMSKeyArn");
    let arn = run.arn("lambda", &format!("function:{}", run.name));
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
    if run.updated(&format!("{properties} KmsKeyArn")) {
        run.call(
            "lambda:UpdateFunctionConfiguration",
            with_texts(run.request(&fields, json!({ "FunctionName": run.name }))),
        )?;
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
    put_safeguards(run)?;
    note_foreign_layers(run);
    let version = Name::unqualified(run.query.scope, run.name)?.version(run.query.state);
    if version.as_ref().is_ok_and(|version| version.transition_at(run.query.now).is_some()) {
        return Err(Stop::Wait(String::new()));
    }
    if let Some(reason) = version.ok().and_then(|version| version.configuration?.state_reason) {
        run.remark(format!("The function can't be invoked. {reason}"));
    }
    retag(run, &arn.into())
}

fn put_safeguards(run: &Run<'_>) -> Step {
    let function = json!({ "FunctionName": run.name });
    if run.changed("CodeSigningConfigArn") {
        let verb = if run.has("CodeSigningConfigArn") { "Put" } else { "Delete" };
        run.call(
            &format!("lambda:{verb}FunctionCodeSigningConfig"),
            run.request("CodeSigningConfigArn", function.clone()),
        )?;
    }
    if run.changed("RecursiveLoop") {
        let request = json!({ "FunctionName": run.name, "RecursiveLoop": run.or("RecursiveLoop", "Terminate") });
        run.call("lambda:PutFunctionRecursionConfig", request)?;
    }
    put_runtime_management(run, "RuntimeManagementConfig", function)
}

/// `request` names a function or a version.
fn put_runtime_management(run: &Run<'_>, property: &str, mut request: Value) -> Step {
    if run.changed(property) {
        for (field, value) in entries(&run.or(property, json!({ "UpdateRuntimeOn": "Auto" }))) {
            request[field] = value.clone();
        }
        run.call("lambda:PutRuntimeManagementConfig", request)?;
    }
    Ok(())
}

/// `request` names a version or an alias.
fn put_provisioned_concurrency(run: &Run<'_>, mut request: Value) -> Step {
    if !run.changed("ProvisionedConcurrencyConfig") {
        return Ok(());
    }
    // Templates switch the feature off with a count of zero.
    match run.get("ProvisionedConcurrencyConfig").get("ProvisionedConcurrentExecutions").filter(|count| **count != 0) {
        Some(count) => {
            request["ProvisionedConcurrentExecutions"] = count.clone();
            run.call("lambda:PutProvisionedConcurrencyConfig", request).map(drop)
        }
        None => run.remove("lambda:DeleteProvisionedConcurrencyConfig", request),
    }
}

fn note_foreign_layers(run: &Run<'_>) {
    let arns = items(run.get("Layers")).iter().map(text);
    let foreign: Vec<String> = arns.filter(|arn| layers::is_foreign(run.query.scope, arn)).collect();
    if !foreign.is_empty() {
        run.remark(format!("The function runs without these layers of other accounts: {}.", foreign.join(", ")));
    }
}

/// The fields by which requests name the version with this ARN.
fn layer_version(arn: &str) -> Step<Value> {
    let parts = arn.rsplit_once(':').and_then(|(layer, number)| Some((layer, number.parse::<i64>().ok()?)));
    let (layer, number) =
        parts.ok_or_else(|| Stop::failed(Aws, format!("{arn} isn't the ARN of a layer's version.")))?;
    Ok(json!({ "LayerName": layer, "VersionNumber": number }))
}

fn put_layer(run: &Run<'_>) -> Step {
    // Unlike other types, a layer is named after its logical id alone, and a replacement is its next version.
    let request = run.request("*", json!({ "LayerName": format!("{:.140}", run.logical_id), "mayLackCode": true }));
    if run.is_new() {
        run.created(run.call("lambda:PublishLayerVersion", request)?["LayerVersionArn"].take(), "LayerVersionArn");
    }
    let code = layers::find(run.query.state, run.query.scope, &run.id())?.code;
    if let Some(code) = code.filter(|code| !code.problem.is_empty()) {
        run.remark(format!("The layer has no files. {}", code.problem));
    }
    Ok(())
}

fn layer_statement(run: &Run<'_>) -> Step<Value> {
    let mut request = layer_version(&text(run.get("LayerVersionArn")))?;
    request["StatementId"] = statement_id(run).into();
    Ok(request)
}

fn put_layer_permission(run: &Run<'_>) -> Step {
    let request = run.request("Action Principal OrganizationId", layer_statement(run)?);
    if run.is_new() {
        run.call("lambda:AddLayerVersionPermission", request)?;
        run.created(format!("{}#{}", text(run.get("LayerVersionArn")), statement_id(run)), "Id");
    }
    Ok(())
}

fn put_signing_config(run: &Run<'_>) -> Step {
    let fields = "Description AllowedPublishers CodeSigningPolicies";
    if run.is_new() {
        let mut response = run.call("lambda:CreateCodeSigningConfig", run.request(fields, Value::Null))?;
        run.created(response["CodeSigningConfig"]["CodeSigningConfigArn"].take(), "CodeSigningConfigArn");
        run.set("CodeSigningConfigId", response["CodeSigningConfig"]["CodeSigningConfigId"].take());
    } else {
        run.call("lambda:UpdateCodeSigningConfig", run.request(fields, json!({ "CodeSigningConfigArn": run.id() })))?;
    }
    retag(run, &run.id().into())
}

fn retag(run: &Run<'_>, arn: &Value) -> Step {
    run.retag(&json!({ "Resource": arn }), ["lambda:TagResource", "Tags"], ["lambda:UntagResource", "TagKeys"], None)
}

/// Why a mapping is only recorded. Releases recorded all mappings of streams, and their stacks must neither fail nor start to invoke.
fn reason_to_record(run: &Run<'_>, source: &str) -> Option<&'static str> {
    if source.split(':').nth(2) == Some("sqs") {
        None
    } else if streams::stream_of(source).is_none() {
        Some("Drydock reads only SQS, Kinesis and DynamoDB")
    } else if !run.is_new() {
        (!text(&run.attribute("EventSourceMappingArn")).starts_with("arn:"))
            .then_some("only a replacement can start a recorded mapping")
    } else if run.or("TumblingWindowInSeconds", 0) != 0 {
        Some("Drydock doesn't support tumbling windows")
    } else {
        let Query { state, scope, .. } = run.query;
        let is_tolerated = run.is_first && !streams::exists(state, scope, source);
        is_tolerated.then_some("Drydock doesn't have the stream")
    }
}

fn mapping_defaults(run: &Run<'_>) -> Value {
    let mut mapping =
        EventSourceMappingConfiguration { batch_size: Some(crate::mappings::QUEUE_BATCH_SIZE), ..Default::default() };
    if streams::stream_of(&text(&run.properties["EventSourceArn"])).is_some() {
        streams::settings::create(&mut mapping, &CreateEventSourceMappingRequest::default());
    }
    let others = json!({
        "Enabled": true, "FilterCriteria": {}, "FunctionResponseTypes": [], "KmsKeyArn": "",
        "MaximumBatchingWindowInSeconds": 0, "MetricsConfig": {}, "ProvisionedPollerConfig": {}, "ScalingConfig": {},
    });
    set(json!(mapping)).into_iter().chain(set(others)).collect()
}

fn put_mapping(run: &Run<'_>) -> Step {
    let source = text(run.get("EventSourceArn"));
    if let Some(reason) = reason_to_record(run, &source) {
        drop(run.request("*", json!({ "Tags": run.tags() })));
        run.created(run.name, "Id EventSourceMappingArn");
        run.remark(format!("Recorded only: {reason}, so this mapping has no effect."));
        return Ok(());
    }
    let fields =
        if streams::stream_of(&source).is_some() { format!("{MAPPING} {STREAM_MAPPING}") } else { MAPPING.to_owned() };
    let mut mapping = match run.is_new() {
        true => {
            run.call("lambda:CreateEventSourceMapping", run.request(&fields, json!({ "EventSourceArn": source })))?
        }
        false => run.call("lambda:UpdateEventSourceMapping", run.request(&fields, json!({ "UUID": run.id() })))?,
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
        return Err(Stop::failed(
            Aws,
            format!(
                "A version for this Lambda function exists ( {} ). Modify the function to create a new version.",
                last.version()
            ),
        ));
    }
    let mut published = run.call("lambda:PublishVersion", request)?;
    run.created(published["FunctionArn"].take(), "FunctionArn");
    run.set("Version", published["Version"].take());
    let version = json!({ "FunctionName": function, "Qualifier": run.attribute("Version") });
    put_runtime_management(run, "RuntimePolicy", version.clone())?;
    put_provisioned_concurrency(run, version)
}

fn put_alias(run: &Run<'_>) -> Step {
    let weights = items(&run.get("RoutingConfig")["AdditionalVersionWeights"]).iter();
    let weights: Value = weights.map(|one| (text(&one["FunctionVersion"]), one["FunctionWeight"].clone())).collect();
    let fixed = json!({ "Description": "", "RoutingConfig": { "AdditionalVersionWeights": weights } });
    let operation = if run.is_new() { "lambda:CreateAlias" } else { "lambda:UpdateAlias" };
    let mut alias = run.call(operation, run.request("FunctionName Name FunctionVersion Description", fixed))?;
    run.created(alias["AliasArn"].take(), "AliasArn");
    put_provisioned_concurrency(run, run.request("FunctionName Name>Qualifier", Value::Null))
}

fn statement_id<'a>(run: &Run<'a>) -> &'a str {
    // The end of a generated name is its random part.
    run.name.get(run.name.len().saturating_sub(100)..).unwrap_or(run.name)
}

fn put_permission(run: &Run<'_>) -> Step {
    let id = statement_id(run);
    let request = run.request("*", json!({ "StatementId": id }));
    if run.is_new() {
        run.call("lambda:AddPermission", request)?;
        run.created(id, "Id");
    }
    Ok(())
}
