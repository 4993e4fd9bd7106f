//! The IAM actions and resources of Lambda.

use drydock_kit::authorization::Source::{self, Arns, Custom, Names};
use drydock_kit::authorization::{ApiRequest, Arn, Authorization, Row, on, with_plain_number};

pub(crate) const APIS: &[Authorization] = &[Authorization { action, ..Authorization::new("lambda", ROWS) }];

const FUNCTION: &[Source] = &[Custom(function)];

const ROWS: &[Row] = &[
    on("CreateCodeSigningConfig GetAccountSettings ListCodeSigningConfigs ListFunctions ListLayers", &[]),
    on("*LayerVersion*", &[Custom(layer)]),
    on(
        "DeleteEventSourceMapping GetEventSourceMapping UpdateEventSourceMapping",
        &[Names("event-source-mapping:", "UUID")],
    ),
    on("*CodeSigningConfig", &[Custom(function), Arns("CodeSigningConfigArn")]),
    on("ListTags TagResource UntagResource", &[Custom(tagged)]),
    on("*", FUNCTION),
];

fn action(operation: &str) -> &str {
    match operation {
        "Invoke" => "InvokeFunction",
        "GetLayerVersionByArn" => "GetLayerVersion",
        _ => operation,
    }
}

/// A request names a function by its name, its ARN or a partial ARN, and may name the qualifier separately.
fn function(request: &ApiRequest<'_>) -> Vec<String> {
    let Some(name) = request.text("FunctionName Resource") else { return Vec::new() };
    let name = name.split_once(":function:").map_or(name, |(_, name)| name);
    match request.text("Qualifier").filter(|_| !name.contains(':')) {
        Some(qualifier) => vec![request.arn("", &format!("function:{name}:{qualifier}"))],
        None => vec![request.arn("", &format!("function:{name}"))],
    }
}

/// A layer, or one of its versions.
fn layer(request: &ApiRequest<'_>) -> Vec<String> {
    let version = request.fields["VersionNumber"].as_i64().map_or_else(String::new, |number| format!(":{number}"));
    request.arns("layer:", "LayerName Arn").into_iter().map(|arn| with_plain_number(arn + &version)).collect()
}

fn tagged(request: &ApiRequest<'_>) -> Vec<String> {
    match request.text("Resource").and_then(Arn::parse) {
        Some(arn) => vec![request.arn("", arn.resource)],
        None => function(request),
    }
}
