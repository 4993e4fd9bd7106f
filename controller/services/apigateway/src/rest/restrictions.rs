//! The new APIs, methods, templates and links that AWS refuses, but that releases accepted.

use std::collections::BTreeSet;

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{entries, items, text};
use drydock_kit::table::rows::set;
use drydock_kit::{AwsError, Query, Restriction, Violations};
use serde_json::{Value, json};

use super::{RESOURCE, models, view};
use crate::{find, invalid, refuse_any};

pub(super) const ENDPOINT_TYPES: [&str; 3] = ["PRIVATE", "EDGE", "REGIONAL"];
pub(super) const ONLY_DUALSTACK: &str = "Only dualstack ipAddressType is supported for Private APIs.";
const COMPRESSION_BYTES_MAX: u32 = 10_485_760;

pub(crate) static NEW_API: Restriction = Restriction::new(&["apigateway:CreateRestApi"], judge_api);

pub(crate) static METHODS: Restriction = Restriction::new(&["apigateway:PutMethod"], judge_method);

pub(crate) static TEMPLATES: Restriction = Restriction::new(&["apigateway:PutIntegrationResponse"], |_, request| {
    match entries(&request["responseTemplates"]).find(|(content_type, _)| !content_type.contains('/')) {
        Some((content_type, _)) => {
            Err(invalid(Aws, validation_result(&format!("Invalid content type specified: {content_type}"))))
        }
        None => Ok(()),
    }
});

pub(crate) static NEW_LINK: Restriction = Restriction::new(&["apigateway:CreateVpcLink"], judge_link);

fn validation_result(error: &str) -> String {
    format!("Validation Result: warnings : [], errors : [{error:.300}]")
}

/// An empty size turns compression off.
pub(super) fn check_compression(size: &str) -> Result<(), AwsError> {
    if size.is_empty() || size.parse::<u32>().is_ok_and(|bytes| bytes <= COMPRESSION_BYTES_MAX) {
        return Ok(());
    }
    Err(invalid(Aws, format!("Invalid minimum compression size, must be between 0 and {COMPRESSION_BYTES_MAX}")))
}

fn judge_api(_: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let endpoint = &request["endpointConfiguration"];
    let types: Vec<&str> = items(&endpoint["types"]).iter().filter_map(Value::as_str).collect();
    let mut violations = Violations::default();
    if !types.iter().all(|name| ENDPOINT_TYPES.contains(name)) {
        let constraint = format!(
            "Member must satisfy constraint: [Member must satisfy enum value set: [{}]]",
            ENDPOINT_TYPES.join(", ")
        );
        violations.add(
            "createRestApiInput.endpointConfiguration.types",
            &format!("[{}]", types.join(", ")),
            &constraint,
        );
    }
    violations.finish("ValidationException")?;
    refuse_any(&[
        (request["description"] == "", Aws, "Description cannot be an empty string"),
        (endpoint["types"] == json!([]), Aws, "REGIONAL Configuration and EDGE Configuration cannot be both DISABLED."),
        (types.len() > 1, Aws, "Cannot create an api with multiple Endpoint Types."),
        (types == ["PRIVATE"] && endpoint["ipAddressType"] == "ipv4", Aws, ONLY_DUALSTACK),
    ])?;
    check_compression(&text(&request["minimumCompressionSize"]))
}

fn judge_method(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let records = view(query);
    if find(&records, RESOURCE, request.clone()).is_err() {
        return Ok(());
    }
    let mut names = BTreeSet::new();
    for (expression, _) in entries(&request["requestParameters"]) {
        let Some((place, name)) = expression.strip_prefix("method.request.").and_then(|rest| rest.split_once('.'))
        else {
            let problem = "Invalid mapping expression specified";
            return Err(invalid(Aws, format!("{problem}: {}", validation_result(&format!("{problem}: {expression}")))));
        };
        if matches!(place, "header" | "path" | "querystring") && !names.insert(name) {
            return Err(invalid(Aws, "Parameter names must be unique across querystring, header and path"));
        }
    }
    for (_, name) in entries(&request["requestModels"]) {
        models::get(&records, &set(json!({ "restApiId": request["restApiId"], "modelName": name })))
            .map_err(|_| invalid(Aws, format!("Invalid model identifier specified: {:.256}", text(name))))?;
    }
    Ok(())
}

fn judge_link(_: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    refuse_any(&[(request["name"] == "", Aws, "Name cannot be empty")])?;
    match items(&request["targetArns"]).iter().map(text).find(|arn| !arn.starts_with("arn:")) {
        Some(arn) => Err(invalid(Aws, format!("Invalid ARN. ARN is not well formed {arn:.256}"))),
        None => Ok(()),
    }
}
