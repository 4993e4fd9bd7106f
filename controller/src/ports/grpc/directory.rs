//! Where resolvers get the directory: the whole of it first, and then the entries that change.

use std::sync::Arc;

use drydock_discovery::directory::changes;
use drydock_proto::resolver::directory_server::Directory;
use drydock_proto::resolver::{ReportTrafficResponse, Traffic, Update, WatchRequest};
use drydock_service_io::host::view::Version;
use drydock_service_io::like_aws::PrivateZones;
use drydock_state::State;
use futures_util::stream::{BoxStream, StreamExt as _};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use super::edges::leaderless;
use crate::core::Core;
use crate::limits::{DIRECTORY_ENTRIES_MAX, EDGE_TABLE_PAUSE};

/// The service.
pub(crate) struct DirectoryApi {
    pub(crate) core: Arc<Core>,
    /// Streams end when it is cancelled.
    pub(crate) stop: CancellationToken,
}

#[tonic::async_trait]
impl Directory for DirectoryApi {
    type WatchStream = BoxStream<'static, Result<Update, Status>>;

    async fn watch(&self, _: Request<WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        self.core.takes_part()?;
        // A controller that has just started, or is cut off from the others, may have an old state.
        self.core.read_strong().await?;
        let (core, stop, (to, updates)) = (Arc::clone(&self.core), self.stop.clone(), mpsc::channel(1));
        tokio::spawn(async move {
            tokio::select! {
                _ = send_updates(&core, &to) => {}
                () = to.closed() => {}
                () = leaderless(&core) => {}
                () = stop.cancelled() => {}
            }
        });
        Ok(Response::new(ReceiverStream::new(updates).boxed()))
    }

    async fn report_traffic(&self, request: Request<Traffic>) -> Result<Response<ReportTrafficResponse>, Status> {
        for endpoint in &request.get_ref().endpoints {
            self.core.metrics.service_connect.add(endpoint);
        }
        Ok(Response::new(ReportTrafficResponse {}))
    }
}

/// Returns when nobody reads the stream any more.
async fn send_updates(core: &Core, to: &mpsc::Sender<Result<Update, Status>>) -> Option<()> {
    let mut applied = core.view.subscribe();
    let (mut sent, mut sent_controllers) = (Arc::new(Version::new(State::default(), 0)), None);
    let mut private_zones = PrivateZones::default();
    loop {
        applied.mark_unchanged();
        let (earlier, now) = (sent, core.view.now());
        sent = Arc::clone(&now);
        // The first difference is the whole directory, which can take longer than other requests may wait for a worker.
        let difference = tokio::task::spawn_blocking(move || {
            let mut entries = changes(&earlier.state, &now.state);
            entries.extend(drydock_services::search_domain_changes(&earlier.state, &now.state));
            entries.extend(drydock_access::outside::directory_changes(&earlier.state, &now.state));
            entries
        });
        let mut changed = difference.await.ok()?;
        private_zones.filter(&core.services.like_aws, &sent.state, &core.scope.account, &mut changed);
        let controllers: Vec<String> = core.directory.now().by_id.values().map(|one| one.api_address.clone()).collect();
        let mut more = !changed.is_empty() || sent_controllers.as_ref() != Some(&controllers);
        let mut rest = changed.into_iter();
        while more {
            let entries = rest.by_ref().take(DIRECTORY_ENTRIES_MAX).collect();
            more = rest.len() > 0;
            to.send(Ok(Update { entries, more, controllers: controllers.clone() })).await.ok()?;
        }
        sent_controllers = Some(controllers);
        tokio::time::sleep(EDGE_TABLE_PAUSE).await;
        applied.changed().await.ok()?;
    }
}
