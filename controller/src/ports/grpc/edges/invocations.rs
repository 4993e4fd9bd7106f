//! The rpcs by which edges invoke functions.

use std::sync::Arc;

use drydock_proto::edge::{InvokeFunctionRequest, InvokeFunctionResponse};
use drydock_service_io::lambda;
use futures_util::stream::{BoxStream, StreamExt as _, try_unfold};
use tokio_util::sync::CancellationToken;
use tonic::{Status, Streaming};

use crate::access::connections::Remote;
use crate::core::Core;

/// A stream on which an edge sends one invocation at a time.
pub(super) struct InvocationStream {
    pub(super) core: Arc<Core>,
    pub(super) remote: Arc<Remote>,
    pub(super) requests: Streaming<InvokeFunctionRequest>,
    pub(super) stop: CancellationToken,
}

impl InvocationStream {
    pub(super) fn responses(self) -> BoxStream<'static, Result<InvokeFunctionResponse, Status>> {
        try_unfold(Box::new(self), Self::respond).boxed()
    }

    async fn respond(mut self: Box<Self>) -> Result<Option<(InvokeFunctionResponse, Box<Self>)>, Status> {
        let request = tokio::select! {
            biased;
            () = self.stop.cancelled() => return Err(Status::aborted("the controller is stopping")),
            request = self.requests.message() => request?,
        };
        let Some(request) = request else { return Ok(None) };
        // The guard has seen only the start of the stream. The edge's next attempt passes the guard again.
        if !self.core.has_lease() || self.remote.is_revoked(&self.core) {
            return Err(Status::aborted("the edge must be admitted again"));
        }
        let response = invoke(&self.core, request).await?;
        Ok(Some((response, self)))
    }
}

/// Runs a function once, and refers the edge to the leader.
pub(super) async fn invoke(core: &Core, request: InvokeFunctionRequest) -> Result<InvokeFunctionResponse, Status> {
    let response = lambda::edges::invoke(core.host(), request).await?;
    Ok(InvokeFunctionResponse { leader_address: leader_address(core), ..response })
}

/// The leader's API address, if another controller leads.
fn leader_address(core: &Core) -> Option<String> {
    let leader = core.leaderships.now().leader.filter(|leader| *leader != core.me)?;
    core.directory.now().by_id.get(&leader).map(|member| member.api_address.clone())
}
