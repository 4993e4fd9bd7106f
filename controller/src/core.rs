//! What all parts of a controller share.

use std::convert::Infallible;
use std::sync::{Arc, Weak};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use drydock_aws_http::held::PortCounters;
use drydock_consensus::{Handle, RaftId, ReadError};
use drydock_data_folder::audit::Audit;
use drydock_data_folder::disk::Disk;
use drydock_model::arn::Scope;
use drydock_model::browsers::PublicNames;
use drydock_peers::Links;
use drydock_peers::members::Directory;
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::clock::Clock;
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::host::invocations::Invocations;
use drydock_service_io::host::leadership::Leaderships;
use drydock_service_io::host::opaque::Opaque;
use drydock_service_io::host::settings::BootstrapSettings;
use drydock_service_io::host::vault::Vault;
use drydock_service_io::host::view::{Version, View};
use drydock_service_io::{Host, Services};
use drydock_state::Outcome;
use drydock_storage_api::registry::Uploads;
use futures_util::future::join_all;
use tokio::sync::oneshot;
use tokio_util::task::AbortOnDropHandle;

use crate::access::Access;
use crate::blobs::Blobs;
use crate::control::edges::Edges;
use crate::control::execs::Execs;
use crate::control::findings::Checks;
use crate::keys::Keeper;
use crate::leader::Leader;
use crate::limits::{LEADER_WAIT_MAX, READ_INDEX_WAIT_MAX, STALL_MIN};
use crate::membership::identity::Seeds;
use crate::membership::peer_watch;
use crate::metrics::Metrics;
use crate::ports::aws::session::tickets::Tickets;
use crate::replica::events::EventRing;
use crate::replica::machine::DirtyFeed;
use crate::replica::repairs::Repairs;
use crate::requests::propose::Admission;
use crate::requests::standstill::Standstill;

/// One running controller.
pub(crate) struct Core {
    /// See [`Self::arc`].
    pub(crate) this: Weak<Self>,
    pub(crate) me: RaftId,
    /// See [`crate::Config::one_machine`].
    pub(crate) one_machine: bool,
    pub(crate) name: String,
    pub(crate) fingerprint: u128,
    /// Region and account of its API.
    pub(crate) scope: Scope,
    /// URL of its AWS port, where it has one.
    pub(crate) aws_url: Option<String>,
    /// See [`Self::https_only`].
    pub(crate) https_only: Option<crate::ports::aws::plain_http::HttpsOnly>,
    /// Present if gRPC and applications share that port.
    pub(crate) shared_port: Option<crate::ports::aws::shared::SharedPort>,
    /// That port hands other services on to another cloud: then tasks are told where it is.
    pub(crate) hands_on: bool,
    /// Who has asked it for what is new in this release, after all controllers had it.
    pub(crate) finishes_upgrade: Opaque<ArcSwapOption<Caller>>,
    /// Under which names its ports answer.
    pub(crate) public_names: Arc<PublicNames>,
    /// For a new cluster.
    pub(crate) settings: BootstrapSettings,
    pub(crate) handle: Opaque<Handle<Outcome>>,
    pub(crate) view: View,
    pub(crate) events: Opaque<EventRing>,
    pub(crate) leaderships: Leaderships,
    pub(crate) directory: Opaque<Directory>,
    pub(crate) links: Opaque<Links>,
    pub(crate) dirty: Opaque<DirtyFeed>,
    pub(crate) admission: Admission,
    pub(crate) invocations: Opaque<Invocations>,
    /// What the AWS wire holds.
    pub(crate) held: Arc<PortCounters>,
    pub(crate) seeds: Seeds,
    pub(crate) clock: Clock,
    pub(crate) standstill: Standstill,
    /// That of the data folder.
    pub(crate) disk: Disk,
    pub(crate) repairs: Opaque<Arc<Repairs>>,
    /// The bytes of images and objects.
    pub(crate) blobs: Opaque<Blobs>,
    /// Layers that are being pushed.
    pub(crate) uploads: Opaque<Uploads>,
    /// Opens what parameters and secrets hold.
    pub(crate) vault: Opaque<Vault>,
    pub(crate) keys: Opaque<Keeper>,
    pub(crate) access: Opaque<Access>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) metrics: Opaque<Metrics>,
    pub(crate) services: Opaque<Services>,
    pub(crate) checks: Opaque<Checks>,
    pub(crate) execs: Opaque<Execs>,
    pub(crate) activities: Opaque<crate::control::activity::Activities>,
    pub(crate) edges: Opaque<Edges>,
    pub(crate) tickets: Tickets,
    /// The leader's scope, while this controller leads.
    pub(crate) leader: Opaque<ArcSwapOption<Leader>>,
}

impl Core {
    /// Another reference to this controller, for a task of its own.
    #[allow(clippy::expect_used, reason = "a controller exists only inside its Arc")]
    pub(crate) fn arc(&self) -> Arc<Self> {
        self.this.upgrade().expect("the controller is borrowed, so it is alive")
    }

    /// This controller as services see it.
    pub(crate) fn host(&self) -> &dyn Host {
        self
    }

    async fn run_services(&self) -> Infallible {
        let loops =
            self.services.all().map(|hooks| self.metrics.incidents.keep_running(hooks.packages(), || hooks.run(self)));
        join_all(loops).await;
        std::future::pending().await
    }

    /// What it looks at all the time beside its work; never ends.
    pub(crate) async fn watch(&self) -> Infallible {
        // On a task of its own, because a long step of another loop is no standstill of the process.
        let core = self.arc();
        let _heartbeat = AbortOnDropHandle::new(tokio::spawn(async move { core.standstill.watch(&core.clock).await }));
        tokio::select! {
            never = peer_watch::watch(self) => never,
            never = crate::membership::clock_watch::follow_state(self) => never,
            never = self.run_services() => never,
            never = Box::pin(self.keep_lease()) => never,
            never = self.disk.watch() => never,
        }
    }

    /// Whether this controller takes part: one that is still joining, or was removed, knows nothing that anybody should
    /// act on.
    ///
    /// # Errors
    /// [`ApiError::Unavailable`] where it doesn't: clients ask the next one.
    pub(crate) fn takes_part(&self) -> Result<(), ApiError> {
        if self.repairs.needs_snapshot() {
            return Err(ApiError::Unavailable(format!(
                "controller {:?} is replacing its damaged data; retry",
                self.name
            )));
        }
        if self.directory.now().by_id.contains_key(&self.me) {
            return Ok(());
        }
        Err(ApiError::Unavailable(format!("controller {:?} is not (yet) a member of the control plane", self.name)))
    }

    /// A version of the state that has seen every write that was acknowledged before this call.
    ///
    /// # Errors
    /// No leader confirmed it in time, or too many reads wait.
    pub(crate) async fn read_strong(&self) -> Result<Arc<Version>, ApiError> {
        // Clients take a longer silence for a controller that is frozen.
        if self.leaderships.find(self.me, LEADER_WAIT_MAX).await.is_none() {
            return Err(ApiError::Unavailable("no controller leads at present; retry".to_owned()));
        }
        let (tell, mut told) = oneshot::channel();
        self.handle.read_index(move |result| drop(tell.send(result)));
        // Consensus has a timeout of its own, but its thread can't keep that while it hangs.
        let index = loop {
            match tokio::time::timeout(STALL_MIN.saturating_sub(self.handle.busy_for()), &mut told).await {
                Ok(result) => break result.unwrap_or(Err(ReadError::Stopped))?,
                Err(_) if self.handle.busy_for() < STALL_MIN => {}
                Err(_) => {
                    return Err(ApiError::Unavailable(format!("controller {} makes no progress; retry", self.name)));
                }
            }
        };
        self.read_at_least(index, READ_INDEX_WAIT_MAX).await
    }

    /// A version of the state that has seen entry `index`.
    ///
    /// # Errors
    /// [`ApiError::Unavailable`] where it isn't here within `patience`.
    pub(crate) async fn read_at_least(&self, index: u64, patience: Duration) -> Result<Arc<Version>, ApiError> {
        let version = self.view.at_least(index, patience).await;
        version.ok_or_else(|| {
            ApiError::Unavailable(format!(
                "this controller has applied entry {} and not yet entry {index}; retry, or ask another one",
                self.view.index()
            ))
        })
    }
}
