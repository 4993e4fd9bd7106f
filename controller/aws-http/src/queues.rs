//! The ways in which SQS differs from other services on the wire.

use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri};
use axum::response::Response;
use drydock_kit::Origin::Aws;
use drydock_kit::refused;
use drydock_protocols::{Model, Protocol};
use drydock_wire::scope;

use crate::failure::Failure;
use crate::header;

/// The name by which requests to SQS are signed.
pub const SQS: &str = "sqs";

/// Whether a program sends a presigned request to a queue's URL. Any page can make a browser fetch a URL, but it can't hide that the
/// client is a browser.
pub(crate) fn is_presigned(uri: &Uri, headers: &HeaderMap) -> bool {
    let is_program = header(headers, "user-agent").is_some_and(|client| !client.starts_with("Mozilla/"));
    // Browsers tell such a host where a request comes from, so the guard against other origins applies too.
    let host = header(headers, "host").and_then(|host| host.split(':').next());
    is_program
        && host.is_some_and(|host| host.ends_with(".localhost"))
        && scope::signed_for(uri, headers).as_deref() == Some(SQS)
}

/// Refuses a GET of a queue's URL whose action isn't about one queue.
pub fn check_action(action: &str, is_known: bool) -> Result<(), Failure> {
    if is_known && !matches!(action, "CreateQueue" | "ListQueues") {
        return Ok(());
    }
    Err(refused(Aws, "InvalidAction", format!("The action {action:.128} is not valid for this endpoint.")).into())
}

/// In JSON, every error also has the code and the status that it has in the query protocol.
pub(crate) fn refusal(failure: Failure, protocol: Protocol, model: &Model<'_>, id: &str) -> Response {
    let exception = failure.exception().to_owned();
    let failure = if protocol == Protocol::Query && exception == "QueueDoesNotExist" {
        refused(Aws, "QueueDoesNotExist", "The specified queue does not exist for this wsdl version.").into()
    } else {
        failure
    };
    let mut response = failure.told(protocol, model, id);
    match exception.as_str() {
        "PurgeQueueInProgress" => *response.status_mut() = StatusCode::FORBIDDEN,
        "ResourceNotFoundException" => *response.status_mut() = StatusCode::NOT_FOUND,
        _ => {}
    }
    if protocol != Protocol::Query
        && response.status().is_client_error()
        && let Ok(code) = HeaderValue::try_from(format!("{exception};Sender"))
    {
        response.headers_mut().entry("x-amzn-query-error").or_insert(code);
    }
    response
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderMap, HeaderValue, Uri};

    #[test]
    fn a_page_cannot_reach_a_queue_with_a_link() {
        let uri = Uri::from_static(
            "/000000000000/q?Action=DeleteQueue&X-Amz-Credential=a/20270101/us-east-1/sqs/aws4_request",
        );
        for (client, host, expected) in [
            ("curl/8", "sqs.us-east-1.localhost:4566", true),
            ("Mozilla/5.0", "sqs.us-east-1.localhost:4566", false),
            ("curl/8", "sqs.us-east-1.internal:4566", false),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("user-agent", HeaderValue::from_static(client));
            headers.insert("host", HeaderValue::from_static(host));
            assert_eq!(super::is_presigned(&uri, &headers), expected, "{client} {host}");
        }
    }
}
