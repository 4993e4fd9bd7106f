//! Gateway responses, which are only stored. Every API has each type, and a type that wasn't customized follows its class's default.

use drydock_kit::AwsError;
use drydock_kit::table::rows::{items, set, text};
use drydock_kit::table::{Answered, Members, Records};
use serde_json::json;

use super::{GATEWAY_RESPONSE, patch_rules};
use crate::publishing::API;
use crate::{find, has, patches};

/// Each type with its status. The defaults of the two classes have no status.
const TYPES: [(&str, Option<&str>); 21] = [
    ("ACCESS_DENIED", Some("403")),
    ("API_CONFIGURATION_ERROR", Some("500")),
    ("AUTHORIZER_CONFIGURATION_ERROR", Some("500")),
    ("AUTHORIZER_FAILURE", Some("500")),
    ("BAD_REQUEST_BODY", Some("400")),
    ("BAD_REQUEST_PARAMETERS", Some("400")),
    ("DEFAULT_4XX", None),
    ("DEFAULT_5XX", None),
    ("EXPIRED_TOKEN", Some("403")),
    ("INTEGRATION_FAILURE", Some("504")),
    ("INTEGRATION_TIMEOUT", Some("504")),
    ("INVALID_API_KEY", Some("403")),
    ("INVALID_SIGNATURE", Some("403")),
    ("MISSING_AUTHENTICATION_TOKEN", Some("403")),
    ("QUOTA_EXCEEDED", Some("429")),
    ("REQUEST_TOO_LARGE", Some("413")),
    ("RESOURCE_NOT_FOUND", Some("404")),
    ("THROTTLED", Some("429")),
    ("UNAUTHORIZED", Some("401")),
    ("UNSUPPORTED_MEDIA_TYPE", Some("415")),
    ("WAF_FILTERED", Some("403")),
];
const TEMPLATE: &str = r#"{"message":$context.error.messageString}"#;

fn status(response_type: &str) -> Option<&'static str> {
    TYPES.iter().find(|(known, _)| *known == response_type)?.1
}

#[allow(clippy::unnecessary_wraps, reason = "the signature of a kind's function")]
pub(super) fn complete(_: &Records<'_>, response: &mut Members) -> Result<(), AwsError> {
    if let Some(status) = status(text(response, "responseType")) {
        response.entry("statusCode").or_insert_with(|| status.into());
    }
    if !has(response, "responseTemplates") {
        response.insert("responseTemplates".to_owned(), json!({ "application/json": TEMPLATE }));
    }
    Ok(())
}

fn effective(records: &Records<'_>, api: &str, response_type: &str) -> Answered {
    let stored = |response_type: &str| {
        find(records, GATEWAY_RESPONSE, json!({ "restApiId": api, "responseType": response_type })).ok()
    };
    if let Some(response) = stored(response_type) {
        return Ok(response);
    }
    let inherited = status(response_type).and_then(|status| stored(&format!("DEFAULT_{status:.1}XX")));
    let mut response = inherited.unwrap_or_else(|| set(json!({ "restApiId": api, "responseParameters": {} })));
    response.extend(set(json!({ "responseType": response_type, "defaultResponse": true })));
    complete(records, &mut response)?;
    Ok(response)
}

pub(super) fn get(records: &Records<'_>, request: &Members) -> Answered {
    records.named(records.kind(API), request)?;
    effective(records, text(request, "restApiId"), text(request, "responseType"))
}

/// As on AWS, this list has no pages.
pub(super) fn list(records: &Records<'_>, request: &Members) -> Answered {
    records.named(records.kind(API), request)?;
    let responses =
        TYPES.iter().map(|(response_type, _)| effective(records, text(request, "restApiId"), response_type));
    let responses: Vec<Members> = responses.collect::<Result<_, _>>()?;
    Ok(set(json!({ "items": responses })))
}

/// Replaces a request's patches with the whole response that they yield.
pub(super) fn patch(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    let mut response = get(records, request)?;
    patch_rules::check_gateway_response(items(request, "patchOperations"), &response)?;
    let fields = "statusCode responseParameters responseTemplates";
    let changes = patches::changed_fields(records.state, response.clone().into(), GATEWAY_RESPONSE, fields, request)?;
    response.extend(changes);
    response.remove("defaultResponse");
    *request = response;
    Ok(())
}
