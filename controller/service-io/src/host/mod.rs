//! All that a service may ask of its controller. Consensus, the peers, the ports and the agents' sessions stay out of its reach.

pub mod answers;
pub mod blobs;
pub mod caller;
pub(crate) mod calls;
pub mod clock;
pub mod damage;
pub mod errors;
pub mod incidents;
pub mod invocations;
pub mod leadership;
pub mod opaque;
pub mod rounds;
pub mod settings;
pub mod vault;
pub mod view;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use drydock_kit::authorization::Permission;
use drydock_kit::blobs::Blob;
use drydock_kit::proto::recorded;
use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_proto::agent::log_query::Query;
use drydock_proto::agent::{ContainerSample, LogAnswer, LogEvent};
use drydock_proto::raft::Measurements;
use drydock_requests::{Request, Response, answer};
use drydock_services::ALL;
use drydock_state::{Command, InstanceKey, Outcome, State};
use futures_util::TryStreamExt as _;
use prost::Message as _;
use serde_json::Value;

use crate::Services;
use crate::host::answers::{Answer, unexpected};
use crate::host::blobs::{BlobError, BlobStream, Kept};
use crate::host::caller::Caller;
use crate::host::clock::Clock;
use crate::host::errors::ApiError;
use crate::host::leadership::Leadership;
use crate::host::settings::BootstrapSettings;
use crate::host::vault::Vault;
use crate::host::view::{Version, View};

#[tonic::async_trait]
pub trait Host: Send + Sync {
    /// The same controller, for a task of its own.
    fn shared(&self) -> Arc<dyn Host>;
    fn services(&self) -> &Services;
    fn view(&self) -> &View;
    fn clock(&self) -> &Clock;
    fn vault(&self) -> &Vault;
    /// The controllers' own region and account.
    fn home(&self) -> &Scope;
    fn settings(&self) -> &BootstrapSettings;
    fn aws_url(&self) -> Option<&str>;
    /// A new random number.
    fn seed(&self) -> u128;
    fn leadership(&self) -> Leadership;
    /// Whether the cluster admits only its members and users.
    fn is_closed(&self) -> bool;
    /// Fails while this controller isn't a member.
    fn takes_part(&self) -> Result<(), ApiError>;
    /// Checks a permission that a request needs beside its own.
    fn authorize(&self, caller: &Caller, permission: &Permission) -> Result<(), AwsError>;
    /// A version of the state that has every acknowledged write.
    async fn read_strong(&self) -> Result<Arc<Version>, ApiError>;
    /// Tries briefly to get such a version.
    async fn catch_up(&self);
    /// Waits for the end of an attempt to repair the damaged bodies that reads have met.
    async fn await_repairs(&self);
    /// Answers a read from such a version.
    async fn read(&self, request: Request, caller: &Caller) -> Result<Answer, ApiError>;
    /// Carries out a write, wherever the leader is.
    async fn write(&self, request: Request, caller: &Caller) -> Result<Answer, ApiError>;
    /// Fails if the newest state would refuse a write. Writes nothing.
    async fn dry_run(&self, request: &Request, caller: &Caller) -> Result<(), ApiError>;
    /// Proposes a command. It fails unless this controller leads.
    async fn propose(&self, caller: Caller, command: Command) -> Result<Outcome, ApiError>;
    /// If the caller repeats a call, the outcome of the attempt that was carried out.
    fn earlier_outcome(&self, caller: &Caller) -> Option<Outcome>;
    /// Has the leader run [`super::Hooks::control`].
    async fn tell_leader(&self, caller: &Caller, method: &'static str, body: Vec<u8>) -> Result<(), ApiError>;
    /// Stores bytes on a majority. The write that refers to them must be followed by [`Self::confirm_blob`].
    async fn store_blob(&self, bytes: Bytes) -> Result<Kept, BlobError>;
    async fn confirm_blob(&self, kept: Kept) -> Result<(), BlobError>;
    /// A range of the bytes that these blobs have one after the other.
    async fn stream_blobs(&self, blobs: &[Blob], range: Range<u64>) -> Result<BlobStream, BlobError>;
    /// Hands measurements to the other controllers, without retries.
    async fn broadcast(&self, measurements: &Measurements);
    /// On the leader, asks the agents to sample their containers, unless they were asked within `pause`.
    fn request_samples(&self, pause: Duration);
    /// The samples that have arrived since the last call.
    fn take_samples(&self) -> Vec<ContainerSample>;
    /// On the leader, asks an agent about the log streams of a group, or gives it `events`.
    async fn ask_about_logs(
        &self,
        instance: InstanceKey,
        group_arn: &str,
        query: Query,
        events: Vec<LogEvent>,
    ) -> Result<LogAnswer, ApiError>;
}

impl dyn Host + '_ {
    /// The bytes of these blobs, one after the other.
    pub(crate) async fn load_blobs(&self, blobs: &[Blob]) -> Result<Vec<u8>, BlobError> {
        let size = blobs.iter().map(|blob| blob.size).sum();
        let parts: Vec<Bytes> = self.stream_blobs(blobs, 0..size).await?.try_collect().await?;
        Ok(parts.concat())
    }

    /// Fails until the leader may use its key for secrets.
    pub(crate) fn check_key(&self) -> Result<(), ApiError> {
        let text = "no controller leads yet whose key for secrets is known to be that of the others";
        if self.vault().is_compared() { Ok(()) } else { Err(ApiError::Unavailable(text.to_owned())) }
    }

    /// The pure service's response to a read.
    pub(crate) fn read_state(&self, state: &State, scope: &Scope, request: &Request) -> Result<Response, ApiError> {
        Ok(answer::read(state, scope, self.clock().now_ms(), request, self.aws_url())?)
    }

    /// Calls an operation with a request in JSON, which may have fields that no client can give.
    pub async fn call(
        &self,
        caller: &Caller,
        package: &str,
        operation: &str,
        fields: Value,
    ) -> Result<Value, ApiError> {
        let request = Request::by_name(&ALL, package, operation, &fields)?;
        let answer = if request.is_write() { self.write(request, caller) } else { self.read(request, caller) };
        let document = answer.await?.response.to_json().and_then(|json| serde_json::from_slice(&json));
        document.map_err(|_| unexpected(operation))
    }

    /// The answer to a request that has written nothing.
    pub(crate) fn answer(&self, response: Response) -> Answer {
        Answer { response, index: self.view().index() }
    }

    /// Proposes a command until it is in the log.
    pub(crate) async fn insist(&self, caller: &Caller, command: &Command) {
        while self.propose(caller.clone(), command.clone()).await.is_err() {
            tokio::time::sleep(crate::limits::WRITE_AGAIN_AFTER).await;
        }
    }
}

/// The response to the request of a table.
pub(super) fn table_response(request: &Request, fields: &Value) -> Result<Response, ApiError> {
    let encoded = recorded::Answer { json: fields.to_string() }.encode_to_vec();
    request.decode_response(&encoded).map_err(|_| unexpected(request.name().1))
}
