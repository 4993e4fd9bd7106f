//! Kinesis's SubscribeToShard, whose response is a stream of events. Each event is one read that continues from the previous event.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use drydock_aws_http::event_stream::{self, Encoded};
use drydock_kit::proto::recorded::ReadResourceRequest;
use drydock_kit::table::read_by_name;
use drydock_kit::{AwsError, Origin, Query, Scope, refused};
use drydock_protocols::{Model, Protocol};
use drydock_requests::Request;
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::damage::unrepaired;
use drydock_state::damage::reading;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_stream::wrappers::ReceiverStream;

use super::Port;
use crate::access::grant::Grant;
use crate::core::Core;

pub(super) const OPERATION: (&str, &str) = ("kinesis", "SubscribeToShard");
const EVENT: &str = "SubscribeToShardEvent";
/// A subscription ends after this time, as on AWS, and its client subscribes again.
const DURATION_MAX: Duration = Duration::from_secs(300);
/// A subscription without new records gets an empty event this often.
const HEARTBEAT: Duration = Duration::from_secs(5);
/// The least time between two reads, however often the state changes.
const PAUSE: Duration = Duration::from_millis(50);

struct Subscription {
    core: Arc<Core>,
    scope: Scope,
    request: Value,
    protocol: Protocol,
    model: &'static Model<'static>,
}

fn fault(error: &dyn std::error::Error) -> AwsError {
    refused(Origin::Machine, "InternalFailureException", error.to_string())
}

pub(super) fn respond(
    port: &Port,
    request: &Request,
    caller: &Caller,
    protocol: Protocol,
    model: &'static Model<'static>,
) -> Result<Response, AwsError> {
    let json = request.message::<ReadResourceRequest>().map_or("{}", |read| &read.request);
    let request = serde_json::from_str(json).map_err(|error| fault(&error))?;
    let core = Arc::clone(&port.core);
    let mut subscription =
        Subscription { core: Arc::clone(&core), scope: caller.scope.clone(), request, protocol, model };
    let first = subscription.read()?;
    let grant = Grant::of(&core, caller);
    let stop = port.stop.clone();
    let (client, messages) = mpsc::channel(1);
    tokio::spawn(async move {
        let result = tokio::select! {
            result = subscription.follow(first, &client) => result,
            () = client.closed() => Ok(()),
            () = stop.cancelled() => Ok(()),
            () = grant.ended(&core) => Ok(()),
            () = sleep(DURATION_MAX) => Ok(()),
        };
        if let Err(error) = result {
            let exception = error.name.as_str();
            let refusal = protocol.refuse(model, &json!({ "__type": exception, "message": error.message }), 400, "");
            drop(
                client
                    .send(event_stream::message("exception", exception, protocol.content_type(), &refusal.body))
                    .await,
            );
        }
    });
    Ok(([(CONTENT_TYPE, event_stream::CONTENT)], Body::from_stream(ReceiverStream::new(messages))).into_response())
}

impl Subscription {
    fn read(&mut self) -> Result<Value, AwsError> {
        let version = self.core.view.now();
        let query = Query::at(&version.state, &self.scope, self.core.clock.now_ms());
        let response = reading(|| read_by_name(&query, OPERATION.0, OPERATION.1, &self.request.to_string()));
        let mut response = Value::Object(response.map_err(|_| fault(&unrepaired()))??);
        let event = response["EventStream"][EVENT].take();
        self.request["StartingPosition"] =
            json!({ "Type": "AT_SEQUENCE_NUMBER", "SequenceNumber": event["ContinuationSequenceNumber"] });
        Ok(event)
    }

    /// The caller notices a client that has left.
    async fn send(&self, name: &str, event: Value, client: &mpsc::Sender<Encoded>) -> Result<(), AwsError> {
        let Ok(room) = client.reserve().await else { return Ok(()) };
        let payload = self.protocol.event(self.model, name, &event).map_err(|error| fault(&error))?;
        room.send(event_stream::message("event", name, self.protocol.content_type(), &payload));
        Ok(())
    }

    /// Sends events until the shard ends.
    async fn follow(&mut self, mut event: Value, client: &mpsc::Sender<Encoded>) -> Result<(), AwsError> {
        self.send("initial-response", json!({}), client).await?;
        let mut applied = self.core.view.subscribe();
        let mut heartbeat_at = Instant::now();
        while event.get("ContinuationSequenceNumber").is_some() {
            if event["Records"].get(0).is_some() || heartbeat_at <= Instant::now() {
                self.send(EVENT, event, client).await?;
                heartbeat_at = Instant::now() + HEARTBEAT;
            } else {
                drop(timeout_at(heartbeat_at, applied.changed()).await);
            }
            sleep(PAUSE).await;
            applied.mark_unchanged();
            event = self.read()?;
        }
        self.send(EVENT, event, client).await
    }
}
