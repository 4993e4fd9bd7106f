//! Carries out the invocations of Lambda functions. An invocation waits for an idle execution environment ([`waiting`]), and travels to
//! that environment's agent ([`agents`]). Only asynchronous events and the starts of environments enter the log. [`code`] prepares the writes of functions.

pub mod agents;
pub mod code;
mod downloads;
pub mod edges;
pub mod lifecycle;
pub mod overview;
mod pollers;
mod shard_readers;
mod spans;
mod unread_changes;
mod usage;
mod waiting;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::functions::{FunctionReply, Invocation, PAYLOAD_BYTES_MAX};
use drydock_kit::{Lineage, Query, refused};
use drydock_lambda::proto::lambda::{InvocationRequest, InvocationResponse, InvocationType, LogType};
use drydock_lambda::{Target, invalid, wording};
use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_model::lambda::{error_payload, invocation_seconds_max};
use drydock_model::traces;
use drydock_proto::agent::{FunctionCall, FunctionOutcome, FunctionResult};
use drydock_requests::{Request, Response};
use drydock_state::{Command, State};
use http::Uri;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use tokio::sync::Notify;
use waiting::{Turn, Waiter};

use crate::host::answers::{Answer, unexpected};
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::limits::{FUNCTION_CONTEXT_BYTES_MAX, TIMER_INVOCATIONS_PER_FUNCTION_MAX};
use crate::{Client, Hooks, Host, Lane, Link, LinkResponse};

/// One controller's invocations.
#[derive(Debug, Default)]
pub struct Functions {
    agents: agents::Agents,
    lines: waiting::Lines,
    usage: usage::Usage,
    unread_changes: unread_changes::UnreadChanges,
    downloading: tokio::sync::Mutex<()>,
    /// Wakes the invocations that wait, because an environment may have become available.
    changed: Notify,
}

#[tonic::async_trait]
impl Hooks for Functions {
    fn packages(&self) -> &'static [&'static str] {
        &["lambda"]
    }

    async fn serve_write(&self, host: &dyn Host, mut request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
        let scope = &client.caller.scope;
        let operation = request.name().1.to_owned();
        // The fields are read after the zip has left the request.
        let stored = code::store_code(host, &mut request, client.caller).await;
        let fields = fields_of(&request)?;
        let function = fields["FunctionName"].as_str().unwrap_or("");
        let written = async {
            let kept = stored?;
            self.unread_changes.check(host, scope, &operation, function)?;
            let mut answer = Box::pin(write(host, request, client)).await?;
            if let Some(kept) = kept {
                host.confirm_blob(kept).await.map_err(|error| code::unstored(&error))?;
            }
            if fields["DryRun"] != true {
                self.unread_changes.follow(scope, &operation, function);
                self.unread_changes.announce(scope, &operation, function, &mut answer.response);
            }
            Ok::<_, ApiError>(answer)
        };
        written.await.map_err(|error| reworded(&host.view().now().state, scope, &operation, &fields, error))
    }

    fn has_own_budget(&self, request: &Request) -> bool {
        request.message::<InvocationRequest>().is_some()
    }

    async fn prepare(&self, host: &dyn Host, request: &Request, _: &Caller) -> Result<Option<Request>, ApiError> {
        if matches!(request.name().1, "CreateFunction" | "UpdateFunctionConfiguration") {
            host.check_key()?;
        }
        Ok(None)
    }

    fn read(&self, host: &dyn Host, state: &State, scope: &Scope, request: &Request) -> Result<Response, ApiError> {
        let (_, operation) = request.name();
        let fields = fields_of(request)?;
        let mut response = host
            .read_state(state, scope, request)
            .map_err(|error| reworded(state, scope, operation, &fields, error))?;
        self.unread_changes.follow(scope, operation, fields["FunctionName"].as_str().unwrap_or(""));
        code::complete(host, state, scope, &mut response);
        Ok(response)
    }

    fn link(&self) -> Option<Link> {
        Some(downloads::link())
    }

    async fn follow_link(&self, host: &dyn Host, uri: &Uri, _: &[u8]) -> Result<Option<LinkResponse>, ApiError> {
        Ok(Some(LinkResponse::File(downloads::load(host, uri).await?)))
    }

    fn lane(&self, operation: &str, fields: &Value) -> Option<Lane> {
        let invocation = Invocation::of("lambda", operation, fields).filter(|invocation| !invocation.is_event)?;
        Some(Lane { name: invocation.function, width: TIMER_INVOCATIONS_PER_FUNCTION_MAX })
    }

    async fn serve_timer(
        &self,
        host: &dyn Host,
        request: &mut Request,
        caller: &Caller,
    ) -> Result<Option<Command>, ApiError> {
        let invocation = request.message_mut::<InvocationRequest>();
        let Some(invocation) = invocation.filter(|invocation| invocation.invocation_type() != InvocationType::Event)
        else {
            return code::store_code(host, request, caller).await.map(|_| None);
        };
        let response = invoke(host, std::mem::take(invocation), &caller.scope).await.map_err(|error| match error {
            ApiError::Aws(error) => error,
            other => refused(Origin::Machine, "ServiceException", other.to_string()),
        })?;
        Ok(Some(Command::Call(reply_of(response).into_call())))
    }

    async fn control(
        &self,
        host: &dyn Host,
        caller: &Caller,
        method: &str,
        body: &[u8],
    ) -> Option<Result<(), ApiError>> {
        let grow = async { waiting::grow_function(host, caller, prost::Message::decode(body)?).await };
        if method == waiting::GROW { Some(grow.await) } else { None }
    }

    async fn run(&self, host: &dyn Host) {
        self.usage.share(host).await;
    }

    async fn lead(&self, host: &dyn Host) {
        pollers::run(host).await;
    }
}

/// A request as JSON, without the payload of an invocation.
fn fields_of(request: &Request) -> Result<Value, ApiError> {
    match request.message::<InvocationRequest>() {
        Some(invocation) => Ok(json!({ "FunctionName": invocation.function_name, "Qualifier": invocation.qualifier })),
        None => request.fields().map_err(|_| unexpected(request.name().1)),
    }
}

fn reworded(state: &State, scope: &Scope, operation: &str, fields: &Value, error: ApiError) -> ApiError {
    match error {
        ApiError::Aws(error) => wording::reworded(&Query::new(state, scope), operation, fields, error).into(),
        other => other,
    }
}

/// The parts of a call that the request determines.
fn call_of(request: &mut InvocationRequest) -> Result<FunctionCall, AwsError> {
    let content = |message: String| refused(Aws, "InvalidRequestContentException", message);
    if request.durable_execution_name.is_some() || request.tenant_id.is_some() {
        return Err(invalid(Gap, "Drydock supports neither DurableExecutionName nor TenantId."));
    }
    let payload = request.payload.take().filter(|bytes| !bytes.is_empty()).unwrap_or_else(|| b"{}".to_vec());
    serde_json::from_slice::<IgnoredAny>(&payload)
        .map_err(|error| content(format!("Could not parse request body into json: {error}")))?;
    let client_context = request.client_context.as_deref().map(|encoded| {
        let decoded = STANDARD.decode(encoded).ok().filter(|_| encoded.len() <= FUNCTION_CONTEXT_BYTES_MAX);
        let object = decoded.and_then(|json| serde_json::from_slice(&json).ok()).map(serde_json::Value::Object);
        object.map(|object| object.to_string()).ok_or_else(|| {
            content(format!(
                "Client context must be a valid Base64-encoded JSON object of at most {FUNCTION_CONTEXT_BYTES_MAX} bytes."
            ))
        })
    });
    Ok(FunctionCall {
        payload,
        client_context: client_context.transpose()?.unwrap_or_default(),
        request_id: request.request_id().to_owned(),
        trace_id: request.trace_header.clone().filter(|header| traces::is_header(header)).unwrap_or_default(),
        wants_log: request.log_type() == LogType::Tail,
        ..FunctionCall::default()
    })
}

fn reply_of(response: InvocationResponse) -> FunctionReply {
    FunctionReply {
        is_error: response.function_error.is_some(),
        payload: response.payload.unwrap_or_default(),
        version: response.executed_version.unwrap_or_default(),
    }
}

fn response_of(result: FunctionResult, target: &Target) -> InvocationResponse {
    InvocationResponse {
        status_code: Some(200),
        function_error: (result.outcome() == FunctionOutcome::Failed).then(|| "Unhandled".to_owned()),
        log_result: (!result.log.is_empty()).then(|| STANDARD.encode(&result.log)),
        payload: Some(result.payload),
        executed_version: target.configuration.version.clone(),
        durable_execution_arn: None,
    }
}

/// Carries out a client's write, which may be an invocation.
async fn write(host: &dyn Host, mut request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
    let Client { caller, request_id, trace_header, .. } = client;
    if let Some(invocation) = request.message_mut::<InvocationRequest>() {
        invocation.request_id = request_id.map(str::to_owned);
        if let Some(header) = trace_header {
            invocation.trace_header = Some(header.to_owned());
        }
        if invocation.invocation_type() == InvocationType::Event {
            let call = call_of(invocation)?;
            if call.payload.len() > PAYLOAD_BYTES_MAX {
                let text = format!("An asynchronous event can have at most {PAYLOAD_BYTES_MAX} bytes.");
                return Err(refused(Aws, "RequestTooLargeException", text).into());
            }
            (invocation.payload, invocation.trace_header) = (Some(call.payload), Some(call.trace_id));
            return host.services().messaging.write_in_slot(host, request, caller).await;
        }
        let invocation = std::mem::take(invocation);
        let mut response = request.decode_response(&[]).map_err(|_| unexpected("Invoke"))?;
        *response.message_mut().ok_or_else(|| unexpected("Invoke"))? = invoke(host, invocation, &caller.scope).await?;
        return Ok(Answer { response, index: host.view().index() });
    }
    let mut answer = host.write(request, caller).await?;
    code::complete(host, &host.view().now().state, &caller.scope, &mut answer.response);
    Ok(answer)
}

/// Runs a function once. The function's own failure is a response.
///
/// # Errors
/// Lambda's exception; or the environment was lost while the function ran.
pub(crate) async fn invoke(
    host: &dyn Host,
    mut request: InvocationRequest,
    scope: &Scope,
) -> Result<InvocationResponse, ApiError> {
    host.takes_part()?;
    // After an update, no new invocation may reach the old code.
    host.catch_up().await;
    let mut call = call_of(&mut request)?;
    let dice = f64::from((host.seed() % 1_000_000) as u32) / 1e6;
    let find = || {
        let state = &host.view().now().state;
        let target = Target::find(state, scope, request.function_name(), request.qualifier.as_deref(), dice)?;
        target.check_state().map(|()| target)
    };
    let mut target = find()?;
    if request.invocation_type() == InvocationType::DryRun {
        return Ok(InvocationResponse { status_code: Some(204), ..InvocationResponse::default() });
    }
    if call.request_id.is_empty() {
        call.request_id = drydock_model::ids::hyphenated(host.seed());
    }
    let traced = spans::begin_trace(host, &mut call);
    // The function's SDK passes the header on, so a loop through the function's own code is recognised.
    if let Some(lineage) = Lineage::in_header(request.trace_header()) {
        call.trace_id = lineage.added_to(&call.trace_id);
    }
    let result = run_function(host, call, &mut target, scope, find).await;
    host.services().functions.usage.count(scope, &target, &result);
    spans::end_trace(host, traced, &target, result.as_ref().ok().map(|(result, _)| result));
    result.map(|(result, _)| response_of(result, &target))
}

/// Returns the result, and the number of the function's invocations that were under way. `find` looks for the target again.
async fn run_function(
    host: &dyn Host,
    mut call: FunctionCall,
    target: &mut Target,
    scope: &Scope,
    find: impl Fn() -> Result<Target, AwsError>,
) -> Result<(FunctionResult, usize), ApiError> {
    let mut waiter = Waiter::admit(host, scope, target, call.payload.len())?;
    loop {
        let result = match waiter.turn(target).await? {
            Turn::Outdated => None,
            Turn::Failed(why) => {
                let payload = error_payload("Sandbox.Failure", &format!("RequestId: {} Error: {why}", call.request_id));
                Some(FunctionResult { outcome: FunctionOutcome::Failed.into(), payload, ..FunctionResult::default() })
            }
            Turn::Ready(environment) => {
                call.patience_seconds = invocation_seconds_max(target.configuration.timeout().unsigned_abs());
                target.configuration.function_arn().clone_into(&mut call.function_arn);
                waiter.run(environment, target, call.clone()).await?
            }
        };
        match result {
            Some(result) => return Ok((result, waiter.concurrent)),
            None => *target = find()?,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_and_a_client_context_must_be_json() {
        let call = |payload: &str, context: Option<&str>| {
            let client_context = context.map(|text| STANDARD.encode(text));
            let mut request = InvocationRequest { payload: Some(payload.into()), client_context, ..Default::default() };
            call_of(&mut request).map(|call| (call.payload, call.client_context)).map_err(|error| error.name.as_str())
        };
        assert_eq!(call("", None), Ok((b"{}".to_vec(), String::new())));
        assert_eq!(call(" [1] ", Some("{\n\"custom\": {}}")), Ok((b" [1] ".to_vec(), r#"{"custom":{}}"#.to_owned())));
        let long = format!(r#"{{"a":"{}"}}"#, "x".repeat(FUNCTION_CONTEXT_BYTES_MAX));
        for (payload, context) in [("text", None), ("{} {}", None), ("{}", Some("[]")), ("{}", Some(&*long))] {
            assert_eq!(call(payload, context), Err("InvalidRequestContentException"), "{payload}");
        }
    }
}
