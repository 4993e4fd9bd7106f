//! Invocations of the functions behind APIs and load balancers.

use drydock_elb::routing;
use drydock_lambda::proto::lambda::InvocationRequest;
use drydock_proto::edge::{InvokeFunctionRequest, InvokeFunctionResponse};
use serde_json::json;
use tonic::Status;

use crate::Host;

/// Runs a function once, if the request's source leads to it. The function's own failure is a response.
pub async fn invoke(host: &dyn Host, request: InvokeFunctionRequest) -> Result<InvokeFunctionResponse, Status> {
    let InvokeFunctionRequest { source_arn, function_arn, payload, request_id, trace_header } = request;
    let scope = routing::scope_of_function(&host.view().now().state, &source_arn, &function_arn);
    let scope = scope.ok_or_else(|| Status::permission_denied("no gateway or target group leads to this function"))?;
    let api_id = source_arn.rsplit(':').next().filter(|_| source_arn.contains(":execute-api:"));
    let is_url = source_arn.contains(":lambda:");
    let source = if is_url { &function_arn } else { api_id.unwrap_or(&source_arn) };
    if let Some(message) = host.services().like_aws.denial(&host.view().now().state, &scope, source, &function_arn) {
        return Ok(if is_url { forbidden() } else { failure(message) });
    }
    let request = InvocationRequest {
        function_name: Some(function_arn),
        payload: Some(payload),
        request_id: Some(request_id)
            .filter(|id| id.len() == 36 && id.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit())),
        trace_header: Some(trace_header),
        ..InvocationRequest::default()
    };
    Ok(match Box::pin(super::invoke(host, request, &scope)).await {
        Ok(response) => InvokeFunctionResponse {
            has_failed: response.function_error.is_some(),
            payload: response.payload.unwrap_or_default(),
            ..InvokeFunctionResponse::default()
        },
        Err(error) => InvokeFunctionResponse { is_throttled: error.is_throttled(), ..failure(error.to_string()) },
    })
}

/// Lambda's own response at a URL that the function's policy doesn't open, in the form of a function's response.
fn forbidden() -> InvokeFunctionResponse {
    let message = "Forbidden. For troubleshooting Function URL authorization issues, see: \
                   https://docs.aws.amazon.com/lambda/latest/dg/urls-auth.html";
    let response = json!({
        "statusCode": 403,
        "headers": { "content-type": "application/json", "x-amzn-ErrorType": "AccessDeniedException" },
        "body": json!({ "Message": message }).to_string(),
    });
    InvokeFunctionResponse { payload: response.to_string().into(), ..InvokeFunctionResponse::default() }
}

fn failure(message: String) -> InvokeFunctionResponse {
    InvokeFunctionResponse { payload: message.into(), has_failed: true, ..InvokeFunctionResponse::default() }
}
