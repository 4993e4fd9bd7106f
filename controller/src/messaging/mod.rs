//! What queues and topics need from a controller: long polls, a bound on their share of the log, requests in several entries, and the
//! address by which a client reached the controller.

mod polls;

use std::sync::Arc;

use drydock_kit::proto::recorded::{ReadResourceRequest, WriteResourceRequest};
use drydock_kit::table::Members;
use drydock_messaging::{ORIGIN, parts};
use drydock_model::error::{AwsError, ExceptionName};
use drydock_requests::{Request, answer};
use drydock_services::ALL;
use drydock_state::command::{SCHEMA, SCHEMA_STRICTER};
use drydock_state::{Command, Outcome};
use polls::Polls;
use prost::Message as _;
use serde_json::Value;
use tokio::sync::Semaphore;

use crate::api::errors::ApiError;
use crate::caller::Caller;
use crate::core::Core;
use crate::limits::{MESSAGE_SLOT_BYTES, MESSAGE_SLOT_WAIT_MAX, MESSAGE_SLOTS};
use crate::upgrade::refusal;
use crate::write::Answer;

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

fn fields(json: &str) -> Result<Members, AwsError> {
    serde_json::from_str(json)
        .map_err(|error| AwsError::new(ExceptionName::Own("SerializationException"), error.to_string()))
}

/// Release 0.2.0 took PurgeQueue as a read over gRPC, because its queues were always empty.
///
/// # Errors
/// The request isn't JSON.
pub(crate) fn with_purge_as_write(request: Request) -> Result<Request, AwsError> {
    match request.message::<ReadResourceRequest>().filter(|read| read.operation == "PurgeQueue") {
        Some(read) => Request::by_name(&ALL, &read.service, &read.operation, &fields(&read.request)?.into()),
        None => Ok(request),
    }
}

impl Core {
    /// Carries out a client's write to a queue or a topic. For the arguments, see [`Core::write_for_client`].
    ///
    /// # Errors
    /// See [`Core::write`].
    pub(crate) async fn write_to_messaging(
        self: &Arc<Self>,
        request: Request,
        caller: &Caller,
        host: Option<&str>,
        hangup: impl Future<Output = ()>,
    ) -> Result<Answer, ApiError> {
        let Some(write) = of_messaging(&request) else { return self.write(request, caller).await };
        // Until an upgrade is finished, all queues are empty, and entries must mean the same to the previous release.
        let is_upgraded = self.next_schema() >= SCHEMA_STRICTER;
        match (&*write.service, &*write.operation) {
            ("sqs", "ReceiveMessage") => {
                Box::pin(self.receive(&request, &fields(&write.request)?, caller, hangup)).await
            }
            ("sqs", "PurgeQueue") if !is_upgraded && self.read_strong().await?.state.schema() < SCHEMA_STRICTER => {
                Box::pin(self.ask_table(caller, "sqs", "GetQueueUrl", fields(&write.request)?.into())).await?;
                self.empty_response(&request, caller)
            }
            ("sqs", "CreateQueue") | ("sns", "Subscribe") if is_upgraded => {
                let mut given = fields(&write.request)?;
                let origin = host.map(|host| format!("http://{host}")).or_else(|| self.aws_url.clone());
                given.insert(ORIGIN.to_owned(), Value::from(origin));
                self.write(Request::by_name(&ALL, &write.service, &write.operation, &given.into())?, caller).await
            }
            (_, name)
                if matches!(
                    name.trim_end_matches("Batch"),
                    "SendMessage" | "DeleteMessage" | "ChangeMessageVisibility" | "Publish"
                ) =>
            {
                self.write_in_slot(request, caller).await
            }
            _ => self.write(request, caller).await,
        }
    }

    /// Other writes wait behind no more messages than the slots hold, however many clients send.
    pub(crate) async fn write_in_slot(self: &Arc<Self>, request: Request, caller: &Caller) -> Result<Answer, ApiError> {
        let slots = u32::try_from(request.encoded_len().div_ceil(MESSAGE_SLOT_BYTES)).unwrap_or(u32::MAX);
        let slots = self.messaging.slots.acquire_many(slots.min(MESSAGE_SLOTS));
        let late = |_| ApiError::Overloaded("Rate exceeded: too many messages are under way; retry later".to_owned());
        let _slots = tokio::time::timeout(MESSAGE_SLOT_WAIT_MAX, slots).await.map_err(late)?;
        // These writes are safe to repeat, and remembering them for retries would soon evict the writes of all other services.
        self.write(request, &Caller::named(caller.scope.clone(), caller.principal.clone())).await
    }

    pub(crate) fn empty_response(&self, request: &Request, caller: &Caller) -> Result<Answer, ApiError> {
        let (version, empty) = (self.view.now(), drydock_kit::proto::recorded::Answer { json: "{}".to_owned() });
        let response =
            answer::written(&version.state, &caller.scope, request, Outcome::Answered(empty.encode_to_vec()))?;
        Ok(Answer { response, index: version.index })
    }

    /// Fails if the newest state would refuse a write. Writes nothing.
    pub(crate) async fn dry_run(&self, request: &Request, caller: &Caller) -> Result<(), ApiError> {
        let (version, stamp) = (self.read_strong().await?, self.stamp(self.leaderships.now().term));
        let command = self.decide(request, caller, stamp.seed).await?;
        refusal(&version, &stamp, caller, &command, SCHEMA).map_or(Ok(()), |error| Err(error.into()))
    }

    /// On the leader, writes the parts of a message that is too large for one entry. Returns the request that completes the write.
    pub(crate) async fn in_parts(
        &self,
        request: &Request,
        caller: &Caller,
        term: u64,
    ) -> Result<Option<Request>, ApiError> {
        let carries_messages = |write: &&WriteResourceRequest| {
            matches!(write.operation.trim_end_matches("Batch"), "SendMessage" | "Publish")
        };
        let split =
            of_messaging(request).filter(carries_messages).and_then(|write| parts::split(write, self.seeds.next()));
        let Some((parts, last)) = split else { return Ok(None) };
        // The parts of a refused request would take the room of other requests until they expire.
        self.dry_run(request, caller).await?;
        for part in parts {
            let caller = Caller::named(caller.scope.clone(), caller.principal.clone());
            if let Outcome::Refused(error) =
                self.propose_for(self.stamp(term), caller, Command::Call(part)).await?.outcome
            {
                return Err(error.into());
            }
        }
        Ok(Some(Request::by_name(&ALL, "sqs", parts::ASSEMBLE, &last)?))
    }
}
