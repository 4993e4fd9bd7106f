//! Where agents take the invocations of their Lambda functions.

use std::sync::Arc;

use drydock_proto::agent::function_order::Order;
use drydock_proto::agent::functions_server::Functions;
use drydock_proto::agent::{FunctionCallers, FunctionOrder, FunctionReport};
use drydock_service_io::host::caller::Rights;
use drydock_service_io::lambda::agents::Reports;
use futures_util::stream::{BoxStream, StreamExt as _};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use crate::access::guard;
use crate::core::Core;

/// The service.
pub(crate) struct FunctionsApi {
    pub(crate) core: Arc<Core>,
    /// Streams end when it is cancelled.
    pub(crate) stop: CancellationToken,
}

#[tonic::async_trait]
impl Functions for FunctionsApi {
    type ServeFunctionsStream = BoxStream<'static, Result<FunctionOrder, Status>>;

    async fn serve_functions(
        &self,
        request: Request<Streaming<FunctionReport>>,
    ) -> Result<Response<Self::ServeFunctionsStream>, Status> {
        self.core.takes_part()?;
        let instance = match guard::caller(&request)?.rights {
            Rights::Agent(_, member) => member.instance_key(),
            _ => None,
        };
        let (core, stop, mut incoming) = (Arc::clone(&self.core), self.stop.clone(), request.into_inner());
        let (to, orders) = mpsc::channel(1);
        tokio::spawn(async move {
            let mut reports = Reports::new(&core.services.functions, instance, to.clone());
            let read = async {
                while let Ok(Some(FunctionReport { report })) = incoming.message().await {
                    report.into_iter().for_each(|report| reports.take(report));
                }
            };
            // In a closed cluster, the agent must connect again as a member that is tied to its instance.
            let mut applied = core.view.subscribe();
            let closed = async { drop(applied.wait_for(|_| core.is_closed()).await) };
            tokio::select! {
                () = read => {}
                _ = send_callers(&core, &to) => {}
                () = closed, if instance.is_none() => {}
                () = to.closed() => {}
                () = stop.cancelled() => {}
            }
        });
        Ok(Response::new(ReceiverStream::new(orders).map(|order| Ok(FunctionOrder { order: Some(order) })).boxed()))
    }
}

/// Returns when nobody reads the stream any more.
async fn send_callers(core: &Core, to: &mpsc::Sender<Order>) -> Option<()> {
    let mut changes = core.directory.subscribe();
    loop {
        to.send(Order::Callers(FunctionCallers { addresses: core.directory.now().api_addresses() })).await.ok()?;
        changes.changed().await.ok()?;
    }
}
