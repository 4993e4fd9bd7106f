//! CloudFormation's `AWS::CloudFront::*`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::resources::{Exceptions, ResourceType, Run, Step, Stop, items, text};
use drydock_kit::table::Members;
use serde_json::{Value, json};

use crate::table::counted;

/// The names that differ between a template and the API.
const RENAMED: [(&str, &str); 7] = [
    ("AcmCertificateArn", "ACMCertificateArn"),
    ("IPV6Enabled", "IsIPV6Enabled"),
    ("IamCertificateId", "IAMCertificateId"),
    ("Locations", "Items"),
    ("OriginCustomHeaders", "CustomHeaders"),
    ("OriginSSLProtocols", "OriginSslProtocols"),
    ("SslSupportMethod", "SSLSupportMethod"),
];

const EXCEPTIONS: Exceptions = Exceptions {
    missing: "EntityNotFound NoSuchCachePolicy NoSuchCloudFrontOriginAccessIdentity NoSuchDistribution NoSuchFunctionExists \
        NoSuchMonitoringSubscription NoSuchOriginAccessControl NoSuchOriginRequestPolicy NoSuchPublicKey NoSuchResource \
        NoSuchResponseHeadersPolicy",
    in_use: "CachePolicyInUse CannotDeleteEntityWhileInUse FunctionInUse OriginRequestPolicyInUse PublicKeyInUse \
        ResourceInUse ResponseHeadersPolicyInUse",
    existing: "",
};

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::CloudFront::Distribution", put, delete_distribution),
    ResourceType::new("AWS::CloudFront::OriginAccessControl", put, delete),
    ResourceType::new("AWS::CloudFront::CloudFrontOriginAccessIdentity", put, delete),
    ResourceType::new("AWS::CloudFront::CachePolicy", put, delete),
    ResourceType::new("AWS::CloudFront::OriginRequestPolicy", put, delete),
    ResourceType::new("AWS::CloudFront::ResponseHeadersPolicy", put, delete),
    ResourceType::new("AWS::CloudFront::VpcOrigin", put, delete),
    ResourceType::new("AWS::CloudFront::PublicKey", put, delete).recorded(),
    ResourceType::new("AWS::CloudFront::KeyGroup", put, delete).recorded(),
    ResourceType::new("AWS::CloudFront::Function", put_function, delete).named("Name", 64).recorded(),
    ResourceType::new("AWS::CloudFront::MonitoringSubscription", put_monitoring, |run| {
        run.remove("cloudfront:DeleteMonitoringSubscription", json!({ "DistributionId": run.id() }))
    })
    .modifier()
    .recorded(),
]);

/// The end of the type's name, which is also the end of its operations' names.
fn noun<'a>(run: &Run<'a>) -> &'a str {
    run.type_name.trim_start_matches("AWS::CloudFront::")
}

/// The fields of a structure that the API requires, but that a template may omit.
fn defaults(structure: &str) -> Value {
    match structure {
        "DistributionConfig" => json!({ "Comment": "", "Origins": [] }),
        "CustomOriginConfig" => json!({ "HTTPPort": 80, "HTTPSPort": 443 }),
        "VpcOriginEndpointConfig" => {
            json!({ "HTTPPort": 80, "HTTPSPort": 443, "OriginProtocolPolicy": "match-viewer" })
        }
        "S3OriginConfig" => json!({ "OriginAccessIdentity": "" }),
        "ForwardedValues" => json!({ "Cookies": { "Forward": "none" } }),
        "GeoRestriction" => json!({ "Locations": [] }),
        "Logging" => json!({ "Enabled": true }),
        "OriginShield" => json!({ "Enabled": false }),
        _ => Value::Null,
    }
}

/// The value of a template's field as the API takes it.
fn for_api(field: &str, value: &Value) -> Value {
    match value {
        Value::Array(list) => {
            let converted: Vec<Value> = list.iter().map(|item| for_api("", item)).collect();
            match field {
                "Items" | "ParameterDefinitions" => converted.into(),
                "TrustedSigners" | "TrustedKeyGroups" => {
                    json!({ "Enabled": !list.is_empty(), "Quantity": list.len(), "Items": list })
                }
                _ => counted(&converted),
            }
        }
        Value::Object(fields) => structure_for_api(field, fields).into(),
        Value::Number(code) if field == "ResponseCode" => code.to_string().into(),
        scalar => scalar.clone(),
    }
}

fn structure_for_api(name: &str, fields: &Members) -> Members {
    let mut structure = Members::new();
    for (field, value) in drydock_kit::resources::entries(&defaults(name)).chain(fields) {
        let field =
            RENAMED.iter().find(|(in_template, _)| in_template == field).map_or(field.as_str(), |(_, in_api)| *in_api);
        structure.insert(field.to_owned(), for_api(field, value));
    }
    if let Some(quantity) = structure.get("Items").map(|list| items(list).len()) {
        structure.insert("Quantity".to_owned(), quantity.into());
    }
    if let Some(cached) = structure.remove("CachedMethods")
        && let Some(Value::Object(allowed)) = structure.get_mut("AllowedMethods")
    {
        allowed.insert("CachedMethods".to_owned(), cached);
    }
    structure
}

/// The fields that name the resource, with the ETag that it had when the step began. The step's own calls change the ETag, and each
/// run of a handler must build the same requests.
fn versioned(run: &Run<'_>) -> Value {
    let (verb, mut request) = match noun(run) {
        "Function" => ("Describe", json!({ "Name": run.name })),
        _ => ("Get", json!({ "Id": run.id() })),
    };
    // The write itself reports a resource that is gone.
    if run.is_first
        && let Ok(etag) = run.read(&format!("cloudfront:{verb}{}", noun(run)), &request, "/ETag")
    {
        run.set("ETag", etag);
    }
    request["IfMatch"] = text(&run.attribute("ETag")).into();
    request
}

/// Creates or updates the resource with these fields.
fn store(run: &Run<'_>, fields: Members) -> Step<Value> {
    let (verb, mut request) = if run.is_new() { ("Create", json!({})) } else { ("Update", versioned(run)) };
    for (field, value) in fields {
        request[field] = value;
    }
    let operation = format!("cloudfront:{verb}{}", noun(run));
    if matches!(noun(run), "CloudFrontOriginAccessIdentity" | "Distribution" | "PublicKey") {
        return run.call(&operation, request);
    }
    // AWS's model has no `CallerReference` for the other types, and no `Quantity` for a key group, so `Run::call` would fail its audit.
    // The fields must stay, because leaders of different releases recognize each other's calls by their requests.
    match (run.journal)(&operation, &request) {
        Some((_, result)) => result.map_err(Stop::Failed),
        None => Err(Stop::Call(operation, request)),
    }
}

/// The resource's configuration under the name of its field.
fn configuration(run: &Run<'_>) -> Members {
    let property =
        if noun(run) == "VpcOrigin" { "VpcOriginEndpointConfig".to_owned() } else { format!("{}Config", noun(run)) };
    let mut config = drydock_kit::table::rows::set(for_api(&property, run.get(&property)));
    config.entry("CallerReference").or_insert(run.name.into());
    Members::from_iter([(property, config.into())])
}

fn put(run: &Run<'_>) -> Step {
    let response = store(run, configuration(run))?;
    let resource = &response[noun(run)];
    run.created(resource["Id"].clone(), "Id");
    for attribute in
        ["AccountId", "Arn", "CreatedTime", "DomainName", "LastModifiedTime", "S3CanonicalUserId", "Status"]
    {
        if let Some(value) = resource.get(attribute) {
            run.set(attribute, text(value));
        }
    }
    if let Some(arn) = resource.get("ARN").or_else(|| resource.get("Arn")) {
        retag(run, arn)?;
    }
    // A leader of an earlier release doesn't read the ETag before its next step.
    run.set("ETag", response["ETag"].clone());
    Ok(())
}

fn retag(run: &Run<'_>, arn: &Value) -> Step {
    let removed = run.removed_tags();
    if !removed.is_empty() {
        run.call("cloudfront:UntagResource", json!({ "Resource": arn, "TagKeys": { "Items": removed } }))?;
    }
    if run.changed("Tags") && !run.tags().is_empty() {
        run.call(
            "cloudfront:TagResource",
            json!({ "Resource": arn, "Tags": { "Items": run.tag_list(["Key", "Value"]) } }),
        )?;
    }
    Ok(())
}

fn delete(run: &Run<'_>) -> Step {
    run.remove(&format!("cloudfront:Delete{}", noun(run)), versioned(run))
}

fn delete_distribution(run: &Run<'_>) -> Step {
    let mut disabled = configuration(run);
    disabled["DistributionConfig"]["Enabled"] = false.into();
    let response = store(run, disabled)?;
    let Some(etag) = response.get("ETag") else { return Ok(()) };
    run.remove("cloudfront:DeleteDistribution", json!({ "Id": run.id(), "IfMatch": etag }))
}

fn put_function(run: &Run<'_>) -> Step {
    let mut fields = configuration(run);
    fields.insert("Name".to_owned(), run.name.into());
    fields.insert("FunctionCode".to_owned(), STANDARD.encode(text(run.get("FunctionCode"))).into());
    let mut response = store(run, fields)?;
    let arn = response["FunctionSummary"]["FunctionMetadata"]["FunctionARN"].clone();
    run.created(arn.clone(), "FunctionARN FunctionMetadata.FunctionARN");
    if run.get("AutoPublish") == true {
        response = run.call("cloudfront:PublishFunction", json!({ "Name": run.name, "IfMatch": response["ETag"] }))?;
    }
    run.set("Stage", response["FunctionSummary"]["FunctionMetadata"]["Stage"].clone());
    retag(run, &arn)
}

fn put_monitoring(run: &Run<'_>) -> Step {
    run.call("cloudfront:CreateMonitoringSubscription", run.request("*", Value::Null))?;
    run.created(run.get("DistributionId").clone(), "");
    Ok(())
}
