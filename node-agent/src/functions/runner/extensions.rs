//! Lambda's Extensions API for internal extensions, which are threads of the runtime. An environment is never frozen, so no invocation
//! has to wait for an extension.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use bytes::Bytes;
use drydock_proto::agent::FunctionCall;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::api::{accepted, refusal};

const IDENTIFIER: &str = "lambda-extension-identifier";
/// Lambda's limit for one function. Further registrations are refused.
const EXTENSIONS_MAX: usize = 10;
/// Events that wait for one extension. An extension that is further behind misses events.
const EVENTS_MAX: usize = 1_024;

/// The extensions of one runtime, by their identifiers. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Extensions(Arc<Mutex<BTreeMap<String, Extension>>>);

struct Extension {
    wants_invocations: bool,
    sender: mpsc::Sender<Value>,
    events: Arc<tokio::sync::Mutex<mpsc::Receiver<Value>>>,
}

#[derive(Deserialize)]
struct Registration {
    /// Go's client omits the list, or sends null.
    events: Option<Vec<String>>,
}

impl Extensions {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Extension>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn routes(&self) -> Router {
        Router::new()
            .route("/2020-01-01/extension/register", post(register))
            .route("/2020-01-01/extension/event/next", get(next))
            // The process exits after this call, and the runner reports that exit.
            .route("/2020-01-01/extension/exit/error", post(async |_: Bytes| accepted()))
            .with_state(self.clone())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lock().is_empty()
    }

    /// Sends the event `INVOKE` to the extensions that have registered for it.
    pub(super) fn announce(&self, call: &FunctionCall, deadline_ms: u128) {
        for extension in self.lock().values().filter(|extension| extension.wants_invocations) {
            drop(extension.sender.try_send(json!({
                "eventType": "INVOKE",
                "deadlineMs": u64::try_from(deadline_ms).unwrap_or(u64::MAX),
                "requestId": call.request_id,
                "invokedFunctionArn": call.function_arn,
                "tracing": { "type": "X-Amzn-Trace-Id", "value": call.trace_id },
            })));
        }
    }
}

async fn register(State(extensions): State<Extensions>, headers: HeaderMap, body: Bytes) -> Response {
    if headers.get("lambda-extension-name").is_none_or(|name| name.is_empty()) {
        return forbidden("Extension.InvalidExtensionName", "The header Lambda-Extension-Name is missing.");
    }
    let event_types = match serde_json::from_slice::<Registration>(&body) {
        Ok(registration) => registration.events.unwrap_or_default(),
        Err(error) => return forbidden("InvalidRequestFormat", &error.to_string()),
    };
    if event_types.iter().any(|event_type| event_type != "INVOKE") {
        return forbidden("Extension.InvalidEventType", "An internal extension can register only for INVOKE.");
    }
    let mut registered = extensions.lock();
    if registered.len() >= EXTENSIONS_MAX {
        return forbidden("Extension.TooManyExtensions", &format!("A function can have {EXTENSIONS_MAX} extensions."));
    }
    let identifier = format!("00000000-0000-4000-8000-{:012}", registered.len());
    let (sender, events) = mpsc::channel(EVENTS_MAX);
    let extension = Extension { wants_invocations: !event_types.is_empty(), sender, events: Arc::new(events.into()) };
    registered.insert(identifier.clone(), extension);
    // A function that is an image has no handler.
    let variable = |name: &str| std::env::var(name).unwrap_or_default();
    let function = json!({
        "functionName": variable("AWS_LAMBDA_FUNCTION_NAME"),
        "functionVersion": variable("AWS_LAMBDA_FUNCTION_VERSION"),
        "handler": variable("_HANDLER"),
    });
    ([(IDENTIFIER, identifier)], Json(function)).into_response()
}

async fn next(State(extensions): State<Extensions>, headers: HeaderMap) -> Response {
    let identifier = headers.get(IDENTIFIER).and_then(|value| value.to_str().ok());
    let events = identifier.and_then(|key| extensions.lock().get(key).map(|extension| Arc::clone(&extension.events)));
    let Some(events) = events else {
        return forbidden("Extension.UnknownExtensionIdentifier", "No extension has this identifier.");
    };
    let event = events.lock().await.recv().await;
    Json(event).into_response()
}

fn forbidden(error_type: &str, message: &str) -> Response {
    refusal(StatusCode::FORBIDDEN, error_type, message)
}
