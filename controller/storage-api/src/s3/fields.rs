//! The fields of requests and responses in which S3 departs from its model, or which only the port can write.

use aws_smithy_types::date_time::{DateTime, Format};
use axum::http::Uri;
use drydock_aws_http::failure::Failure;
use drydock_aws_http::header;
use drydock_kit::Query;
use drydock_model::error::ExceptionName;
use drydock_protocols::{Misfit, Model};
use drydock_requests::entrance::Rejection;
use drydock_service_io::storage::buckets;
use drydock_wire::s3::metadata;
use serde_json::{Map, Value, json};

use super::Call;
use crate::Port;

/// The query without the numbers that are empty, which S3 treats as absent.
pub(super) fn query(sent: &str) -> String {
    let is_empty_number =
        |pair: &str| matches!(pair, "max-keys=" | "max-parts=" | "max-uploads=" | "part-number-marker=");
    sent.split('&').filter(|pair| !is_empty_number(pair)).collect::<Vec<_>>().join("&")
}

/// Checks the document of a request against the model.
pub(super) fn checked(port: &dyn Port, model: &Model<'_>, operation: &str, document: &[u8]) -> Result<Value, Failure> {
    // Almost every request fits as it is, and then is parsed only once.
    if let Ok(fields) = model.held(operation, document) {
        return Ok(fields);
    }
    let mut sent: Map<String, Value> =
        serde_json::from_slice(document).map_err(|error| Failure::internal(error.to_string()))?;
    for name in ["ChecksumMode", "ChecksumAlgorithm"] {
        if let Some(Value::String(word)) = sent.get_mut(name) {
            word.make_ascii_uppercase();
        }
    }
    if let Some(Value::Object(tagging)) = sent.get_mut("Tagging") {
        tagging.entry("TagSet").or_insert_with(|| json!([]));
    }
    // The service judges the mode together with its date.
    let lock_mode = sent.remove("ObjectLockMode");
    let sent = Value::Object(sent);
    let mut fields =
        model.held(operation, sent.to_string().as_bytes()).map_err(|misfit| refusal(port, operation, misfit, &sent))?;
    if let Some(mode) = lock_mode {
        fields["ObjectLockMode"] = mode;
    }
    Ok(fields)
}

fn refusal(port: &dyn Port, operation: &str, misfit: Misfit, sent: &Value) -> Failure {
    let version = port.host().view().now();
    match buckets::misfit(&Query::new(&version.state, port.host().home()), operation, sent, &misfit.path) {
        Some(error) => error.into(),
        None => Rejection::misfit(misfit, ExceptionName::Own("InvalidArgument")).into(),
    }
}

/// No object is encrypted with a customer's key, and such a key must not enter the log with a request that ignores or refuses it.
pub(super) fn refuse_customer_keys(request: &Value) -> Result<(), Failure> {
    if request.as_object().is_some_and(|fields| fields.keys().any(|name| name.contains("SSECustomer"))) {
        return Err(super::unsupported("Drydock doesn't support encryption with customer-provided keys (SSE-C)."));
    }
    Ok(())
}

fn http_date(seconds: &Value) -> Option<String> {
    DateTime::from_secs(seconds.as_i64()?).fmt(Format::HttpDate).ok()
}

/// Completes the service's response with the fields that depend on HTTP.
pub(super) fn complete(call: &Call<'_>, response: &mut Value) {
    if let Some(date) = http_date(&response["Expiry"]["Time"]) {
        let rule = response["Expiry"]["Rule"].as_str().unwrap_or_default().replace('"', "%22");
        response["Expiration"] = json!(format!("expiry-date=\"{date}\", rule-id=\"{rule}\""));
    }
    if let Some(date) = http_date(&response["RestoredUntil"]) {
        response["Restore"] = json!(format!("ongoing-request=\"false\", expiry-date=\"{date}\""));
    }
    if let Some(Value::Object(entries)) = response.get_mut("Metadata") {
        for value in entries.values_mut() {
            if let Some(normalized) = value.as_str().and_then(metadata::normalized) {
                *value = Value::String(normalized);
            }
        }
    }
    match call.operation {
        "UploadPartCopy" => response["CopySourceVersionId"] = call.members["CopySourceVersionId"].clone(),
        "CompleteMultipartUpload" => response["Location"] = json!(own_url(call)),
        _ => {}
    }
}

/// The URL of the request without its query, as the client has escaped it.
pub(super) fn own_url(call: &Call<'_>) -> String {
    let headers = &call.head.headers;
    let endpoint = call.port.host().aws_url().and_then(|url| url.parse::<Uri>().ok());
    let parts = endpoint.as_ref().and_then(|url| Some((url.scheme_str()?, url.authority()?.as_str())));
    let (scheme, host) = parts.unwrap_or(("http", "localhost"));
    let scheme = if header(headers, "x-forwarded-proto") == Some("https") { "https" } else { scheme };
    format!("{scheme}://{}{}", header(headers, "host").unwrap_or(host), call.head.uri.path())
}
