//! The controller as services see it.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use drydock_kit::authorization::Permission;
use drydock_kit::blobs::Blob;
use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_peers::link::client;
use drydock_proto::agent::log_query::Query;
use drydock_proto::agent::{ContainerSample, LogAnswer, LogEvent};
use drydock_proto::raft::Measurements;
use drydock_requests::Request;
use drydock_service_io::host::answers::Answer;
use drydock_service_io::host::blobs::{BlobError, BlobStream, Kept};
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::clock::Clock;
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::host::leadership::Leadership;
use drydock_service_io::host::settings::BootstrapSettings;
use drydock_service_io::host::vault::Vault;
use drydock_service_io::host::view::{Version, View};
use drydock_service_io::{Host, Services};
use drydock_state::command::SCHEMA;
use drydock_state::{Command, InstanceKey, Outcome};
use futures_util::StreamExt as _;
use futures_util::future::join_all;

use super::context::Freshness;
use crate::core::Core;
use crate::limits::{SHARE_DELIVERY_MAX, SHARE_MAX};
use crate::membership::upgrade::refusal;

#[tonic::async_trait]
impl Host for Core {
    fn shared(&self) -> Arc<dyn Host> {
        self.arc()
    }

    async fn await_repairs(&self) {
        self.await_repair_attempt().await;
    }

    fn services(&self) -> &Services {
        &self.services
    }

    fn view(&self) -> &View {
        &self.view
    }

    fn clock(&self) -> &Clock {
        &self.clock
    }

    fn vault(&self) -> &Vault {
        &self.vault
    }

    fn home(&self) -> &Scope {
        &self.scope
    }

    fn settings(&self) -> &BootstrapSettings {
        &self.settings
    }

    fn aws_url(&self) -> Option<&str> {
        self.https_only().map(|port| port.url.as_str()).or(self.aws_url.as_deref())
    }

    fn seed(&self) -> u128 {
        self.seeds.next()
    }

    fn leadership(&self) -> Leadership {
        self.leaderships.now()
    }

    fn is_closed(&self) -> bool {
        Self::is_closed(self)
    }

    fn takes_part(&self) -> Result<(), ApiError> {
        Self::takes_part(self)
    }

    fn authorize(&self, caller: &Caller, permission: &Permission) -> Result<(), AwsError> {
        Self::authorize(self, &mut caller.clone(), permission)
    }

    async fn read_strong(&self) -> Result<Arc<Version>, ApiError> {
        Self::read_strong(self).await
    }

    async fn catch_up(&self) {
        Self::catch_up(self).await;
    }

    async fn read(&self, request: Request, caller: &Caller) -> Result<Answer, ApiError> {
        Self::read(self, request, caller, Freshness { strong: true, min_index: 0 }).await
    }

    async fn write(&self, request: Request, caller: &Caller) -> Result<Answer, ApiError> {
        Self::write(self, request, caller).await
    }

    async fn dry_run(&self, request: &Request, caller: &Caller) -> Result<(), ApiError> {
        let version = Self::read_strong(self).await?;
        let stamp = self.stamp(self.leaderships.now().term);
        let command = self.decide(request, caller, stamp.seed).await?;
        refusal(&version, &stamp, caller, &command, SCHEMA).map_or(Ok(()), |error| Err(error.into()))
    }

    async fn propose(&self, caller: Caller, command: Command) -> Result<Outcome, ApiError> {
        let stamp = self.stamp(self.leaderships.now().term);
        Ok(self.propose_for(stamp, caller, command).await?.outcome)
    }

    fn earlier_outcome(&self, caller: &Caller) -> Option<Outcome> {
        let earlier = caller.invocation.is_retry.then(|| self.invocations.find(caller.invocation.number))??;
        Some(earlier.outcome)
    }

    async fn tell_leader(&self, caller: &Caller, method: &'static str, body: Vec<u8>) -> Result<(), ApiError> {
        self.send_to_leader(caller, method, body).await
    }

    async fn store_blob(&self, bytes: Bytes) -> Result<Kept, BlobError> {
        let incoming = self.blobs.begin().await?.with(bytes).await?;
        self.keep_blob(incoming, None).await
    }

    async fn confirm_blob(&self, kept: Kept) -> Result<(), BlobError> {
        Self::confirm_blob(self, kept).await
    }

    async fn stream_blobs(&self, blobs: &[Blob], range: std::ops::Range<u64>) -> Result<BlobStream, BlobError> {
        Ok(self.read_blobs(blobs, range).await?.boxed())
    }

    async fn broadcast(&self, measurements: &Measurements) {
        let members = self.directory.now();
        let channels = members.by_id.keys().filter(|id| **id != self.me).filter_map(|id| self.links.channel(*id));
        let send = |channel| {
            let measurements = measurements.clone();
            tokio::time::timeout(SHARE_DELIVERY_MAX, async move { drop(client(channel).share(measurements).await) })
        };
        // A slow controller still gets the measurements after the caller has stopped waiting.
        drop(tokio::time::timeout(SHARE_MAX, tokio::spawn(join_all(channels.map(send)))).await);
    }

    fn request_samples(&self, pause: Duration) {
        if let Some(leader) = self.leader.load_full() {
            leader.samplers.ask(&leader.sessions, pause);
        }
    }

    fn take_samples(&self) -> Vec<ContainerSample> {
        self.leader.load_full().map_or_else(Vec::new, |leader| leader.samplers.take())
    }

    async fn ask_about_logs(
        &self,
        instance: InstanceKey,
        group_arn: &str,
        query: Query,
        events: Vec<LogEvent>,
    ) -> Result<LogAnswer, ApiError> {
        let leader =
            self.leader.load_full().ok_or_else(|| ApiError::Unavailable("the leader is starting; retry".to_owned()))?;
        leader.log_queries.ask(&leader.sessions, instance, group_arn, query, events).await
    }
}
