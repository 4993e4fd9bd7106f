//! What queues and topics need from a controller: long polls, a bound on their share of the log, requests in several entries, and the
//! address by which a client reached the controller.

mod links;
mod polls;

use std::net::Ipv4Addr;

use drydock_kit::Origin::Gap;
use drydock_kit::proto::recorded::{self, WriteResourceRequest};
use drydock_kit::table::Members;
use drydock_messaging::{DENIED_ENDPOINTS, ORIGIN};
use drydock_model::arn::Scope;
use drydock_model::error::{AwsError, ExceptionName};
use drydock_model::published::{TASK_ENDPOINT, split_authority};
use drydock_requests::{Request, Response};
use drydock_services::ALL;
use drydock_state::State;
use http::Uri;
pub(crate) use links::FormerLinks;
use polls::Polls;
use serde_json::Value;
use tokio::sync::Semaphore;

use crate::host::answers::Answer;
use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::limits::{MESSAGE_SLOT_BYTES, MESSAGE_SLOT_WAIT_MAX, MESSAGE_SLOTS};
use crate::{Client, Hooks, Host, Link, LinkResponse};

/// One controller's waiting receives, and its slots for writes to queues and topics.
#[derive(Debug)]
pub(crate) struct Messaging {
    polls: Polls,
    slots: Semaphore,
}

impl Default for Messaging {
    fn default() -> Self {
        Self { polls: Polls::default(), slots: Semaphore::new(MESSAGE_SLOTS as usize) }
    }
}

fn of_messaging(request: &Request) -> Option<&WriteResourceRequest> {
    request.message::<WriteResourceRequest>().filter(|write| matches!(&*write.service, "sqs" | "sns"))
}

/// The start of a subscription's links, from which a queue's URL takes only the port. A link has a token, so it has TLS wherever the
/// port needs that. A task's agent adds TLS itself.
fn origin(address: Option<&str>, own_url: Option<&str>) -> Option<String> {
    let Some(address) = address else { return own_url.map(str::to_owned) };
    let is_of_task =
        split_authority(address).0.parse().is_ok_and(|ip: Ipv4Addr| ip == TASK_ENDPOINT || ip.is_loopback());
    let own_url = own_url.filter(|_| !is_of_task).and_then(|url| url.parse::<Uri>().ok());
    let scheme = own_url.as_ref().and_then(Uri::scheme_str).unwrap_or("http");
    Some(format!("{scheme}://{address}"))
}

fn fields(json: &str) -> Result<Members, AwsError> {
    serde_json::from_str(json)
        .map_err(|error| AwsError::new(Gap, ExceptionName::Own("SerializationException"), error.to_string()))
}

/// A Publish that names the subscribers that refuse its topic, if there are any. Only the leader evaluates policies.
fn with_denied_endpoints(host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, AwsError> {
    let state = &host.view().now().state;
    let publication = of_messaging(request).filter(|write| write.operation.starts_with("Publish"));
    let Some(write) = publication.filter(|_| state.settings().like_aws) else { return Ok(None) };
    let mut members = fields(&write.request)?;
    let mut topics = ["TopicArn", "TargetArn"].into_iter().filter_map(|name| members.get(name)?.as_str());
    let denied = topics.find_map(|topic| host.services().like_aws.denied_targets(state, &caller.scope, topic));
    let Some(denied) = denied else { return Ok(None) };
    members.insert(DENIED_ENDPOINTS.to_owned(), denied.into());
    Request::by_name(&ALL, &write.service, &write.operation, &members.into()).map(Some)
}

#[tonic::async_trait]
impl Hooks for Messaging {
    fn packages(&self) -> &'static [&'static str] {
        &["sqs", "sns"]
    }

    async fn serve_write(&self, host: &dyn Host, mut request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
        super::traces::inherit(&mut request, client.trace_header);
        self.write_message(host, request, client).await
    }

    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        let restricted = with_denied_endpoints(host, request, caller)?;
        if !matches!(request.name().1.trim_end_matches("Batch"), "SendMessage" | "Publish") {
            return Ok(restricted);
        }
        let last_part = super::parts::in_parts(host, restricted.as_ref().unwrap_or(request), caller).await?;
        Ok(last_part.or(restricted))
    }

    fn read(&self, host: &dyn Host, state: &State, scope: &Scope, request: &Request) -> Result<Response, ApiError> {
        let mut response = host.read_state(state, scope, request)?;
        if matches!(request.name(), ("sns", "ListSubscriptions" | "ListSubscriptionsByTopic"))
            && let Some(answer) = response.message_mut::<recorded::Answer>()
        {
            let mut listed = fields(&answer.json)?;
            drydock_messaging::hide_pending_arns(&mut listed);
            answer.json = Value::Object(listed).to_string();
        }
        Ok(response)
    }

    fn link(&self) -> Option<Link> {
        Some(links::link())
    }

    async fn follow_link(&self, host: &dyn Host, uri: &Uri, _: &[u8]) -> Result<Option<LinkResponse>, ApiError> {
        links::follow(host, uri).await.map(Some)
    }

    async fn run(&self, host: &dyn Host) {
        self.watch_queues(host).await;
    }
}

impl Messaging {
    async fn write_message(&self, host: &dyn Host, request: Request, client: Client<'_>) -> Result<Answer, ApiError> {
        let Client { caller, address, hangup, .. } = client;
        let Some(write) = of_messaging(&request) else { return host.write(request, caller).await };
        match (&*write.service, &*write.operation) {
            ("sqs", "ReceiveMessage") => {
                Box::pin(self.receive(host, &request, &fields(&write.request)?, caller, hangup)).await
            }
            ("sqs", "CreateQueue") | ("sns", "Subscribe") => {
                let mut given = fields(&write.request)?;
                given.insert(ORIGIN.to_owned(), Value::from(origin(address, host.aws_url())));
                host.write(Request::by_name(&ALL, &write.service, &write.operation, &given.into())?, caller).await
            }
            (_, name)
                if matches!(
                    name.trim_end_matches("Batch"),
                    "SendMessage" | "DeleteMessage" | "ChangeMessageVisibility" | "Publish"
                ) =>
            {
                self.write_in_slot(host, request, caller).await
            }
            _ => host.write(request, caller).await,
        }
    }

    /// Other writes wait behind no more messages than the slots hold, however many clients send.
    pub(super) async fn write_in_slot(
        &self,
        host: &dyn Host,
        request: Request,
        caller: &Caller,
    ) -> Result<Answer, ApiError> {
        let slots = u32::try_from(request.encoded_len().div_ceil(MESSAGE_SLOT_BYTES)).unwrap_or(u32::MAX);
        let slots = self.slots.acquire_many(slots.min(MESSAGE_SLOTS));
        let late = |_| ApiError::Overloaded("Rate exceeded: too many messages are under way; retry later".to_owned());
        let _slots = tokio::time::timeout(MESSAGE_SLOT_WAIT_MAX, slots).await.map_err(late)?;
        // These writes are safe to repeat, and remembering them for retries would soon evict the writes of all other services.
        host.write(request, &Caller::named(caller.scope.clone(), caller.principal.clone())).await
    }
}
