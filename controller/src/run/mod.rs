//! A controller's life: opens its disk, joins its peers, serves, and stops cleanly.

pub(crate) mod error;
mod listeners;

use std::pin::Pin;
use std::sync::Arc;

use drydock_bodies::BodyFile;
use drydock_consensus::log_store::Vigil;
use drydock_consensus::{
    Cipher, Fatal, Handle, Identity, Membership, Node, NodeOptions, OnSync, RaftId, Start, StoreKind, TransferError,
};
use drydock_data_folder::audit::Audit;
use drydock_data_folder::disk::Disk;
use drydock_model::arn::Scope;
use drydock_peers::members::{Directory, encode_context};
use drydock_peers::{Credentials, Dismissed, Links, from_hex, hex};
use drydock_proto::control::AddControllerRequest;
use drydock_service_io::Services;
use drydock_service_io::host::clock::Clock;
use drydock_service_io::host::leadership::Leaderships;
use drydock_service_io::host::opaque::Opaque;
use drydock_service_io::host::settings::ConfigError;
use drydock_service_io::host::view::View;
use drydock_state::Outcome;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::access::{Access, own_certificate};
use crate::blobs::{Blobs, upkeep};
use crate::config::{Config, LogStoreKind};
use crate::control::edges::Edges;
use crate::control::execs::Execs;
use crate::core::Core;
use crate::keys::Keeper;
use crate::leader;
use crate::limits::{DISK_LOOK, JOIN_RETRY, RUNTIME_BLOCKING_THREADS_MAX, RUNTIME_WORKERS, STOP_GRACE};
use crate::membership::identity::{self, Seeds};
use crate::membership::joining::{self, NotTaken};
use crate::membership::peer_port::PeerService;
use crate::membership::{changes, foreign, founding, recovery};
use crate::metrics::Metrics;
use crate::ports::aws::plain_http::HttpsOnly;
use crate::ports::aws::session::tickets::Tickets;
use crate::ports::aws::shared::SharedPort;
use crate::ports::server::{serve_clients, serve_peers};
use crate::replica::events::EventRing;
use crate::replica::machine::{DirtyFeed, Machine, empty_state};
use crate::replica::repairs::Repairs;
use crate::requests::forward::Forwarded;
use crate::requests::propose::Admission;
use crate::run::error::RunError;
pub use crate::run::listeners::Listeners;
use crate::run::listeners::Reserved;

/// A runtime that fits a controller: few threads, so that an idle one is small.
///
/// # Errors
/// The system refuses a thread.
pub fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(RUNTIME_WORKERS)
        .max_blocking_threads(RUNTIME_BLOCKING_THREADS_MAX)
        .enable_all()
        .build()
}

/// Runs a controller until `shutdown`, then stops it cleanly: leadership is handed over, agents are told where to go,
/// requests under way end.
///
/// # Errors
/// It didn't start, or can't go on: say so and exit with a failure.
pub async fn run(config: Config, shutdown: impl Future<Output = ()> + Send) -> Result<(), RunError> {
    config.check()?;
    let listeners = Listeners::bind(&config)?;
    run_on(config, listeners, shutdown).await
}

/// As [`run`], on sockets that are bound already.
///
/// # Errors
/// As [`run`].
pub async fn run_on(
    config: Config,
    listeners: Listeners,
    shutdown: impl Future<Output = ()> + Send,
) -> Result<(), RunError> {
    served(config, listeners, std::pin::pin!(shutdown)).await
}

/// A future without a type of its own, and nothing generic: so a controller is compiled once and here, for speed, and not
/// again in each crate that runs one.
fn served<'a>(config: Config, listeners: Listeners, mut shutdown: Shutdown<'a>) -> Served<'a> {
    Box::pin(async move {
        config.check()?;
        drydock_tls::open_files::raise(crate::limits::FILES_WANTED);
        let (mut config, mut listeners) = (config, listeners);
        let address = config.api.listen;
        listeners.settle(&mut config).map_err(|source| RunError::Listen { port: "API", address, source })?;
        loop {
            let starting = async {
                prepare(&config).await?;
                start(&config, &listeners).await
            };
            let running = tokio::select! {
                started = starting => started?,
                () = &mut shutdown => return Ok(()),
            };
            let (id, fingerprint, mut reserved) = (running.core.me, running.core.fingerprint, listeners.reserve());
            let end = running.serve(listeners, &mut reserved, shutdown.as_mut(), &config).await?;
            let End::LeftOut(by) = end else { return Ok(()) };
            config = tokio::select! {
                joins = joining::join_instead(id, by, fingerprint, config) => joins?,
                () = &mut shutdown => return Ok(()),
            };
            listeners = reserved.into_listeners(&config)?;
        }
    })
}

type Shutdown<'a> = Pin<&'a mut (dyn Future<Output = ()> + Send + 'a)>;
type Served<'a> = Pin<Box<dyn Future<Output = Result<(), RunError>> + Send + 'a>>;

/// How a controller ended without a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    /// It was told to.
    Stopped,
    /// The cluster runs without it, as that member says, and nobody has written anything to the one in its folder.
    LeftOut(RaftId),
}

/// How others reach this controller.
#[derive(Debug, Clone)]
struct Addresses {
    api: String,
    peer: String,
    /// URL of the AWS port.
    aws: Option<String>,
}

impl Addresses {
    fn announcement(&self, id: RaftId, name: &str) -> AddControllerRequest {
        AddControllerRequest { id, name: name.into(), api_address: self.api.clone(), peer_address: self.peer.clone() }
    }

    fn of(config: &Config, listeners: &Listeners) -> Result<Self, RunError> {
        let bound = |socket: &TcpListener, port, address| {
            socket.local_addr().map_err(|source| RunError::Listen { port, address, source })
        };
        let api = bound(&listeners.api, "API", config.api.listen)?;
        let peer = bound(&listeners.peer, "peer", config.peer.listen)?;
        let aws = listeners.aws_address();
        let aws = aws.map_err(|source| RunError::Listen { port: "AWS", address: config.api.listen, source })?;
        let advertised = config.api.advertise.as_deref().and_then(|address| Some(address.rsplit_once(':')?.0));
        Ok(Self {
            // One that listens everywhere is reached by the name under which its API is.
            aws: aws.map(|address| match advertised.filter(|_| address.ip().is_unspecified()) {
                Some(host) => format!("http://{host}:{}/", address.port()),
                None => format!("http://{address}/"),
            }),
            api: config.api.advertise.clone().unwrap_or_else(|| api.to_string()),
            peer: config.peer.advertise.clone().unwrap_or_else(|| peer.to_string()),
        })
    }
}

/// Prepares the data folder and the credentials.
async fn prepare(config: &Config) -> Result<(), RunError> {
    let unusable = |source| RunError::DataDir { path: config.data_dir.clone(), source };
    std::fs::create_dir_all(&config.data_dir).map_err(unusable)?;
    let is_new = identity::kept(config)?.is_none();
    if !is_new || config.trust.init || config.join.is_some() || !config.initial.is_empty() {
        drydock_tls::make_private(&config.data_dir).map_err(unusable)?;
    }
    own_certificate::prepare(config, is_new).await.map_err(RunError::Credentials)
}

/// Who this controller is, and how its disk is to be opened.
async fn first_or_again(config: &Config, addresses: &Addresses) -> Result<(Identity, Start), RunError> {
    if let Some(kept) = identity::kept(config)? {
        let own = config.initial.iter().find(|member| member.name == config.name).and_then(|member| member.id);
        // One that joined later, or goes on from a lost cluster, has an id that nobody gave it.
        let is_given = config.initial.iter().any(|member| member.id == Some(kept.raft_id));
        if let Some(expected) = own.filter(|id| is_given && *id != kept.raft_id) {
            return Err(RunError::Foreign { path: config.data_dir.clone(), found: kept.raft_id, expected });
        }
        return Ok((kept, Start::Restart));
    }
    let marker = identity::random()?;
    if let Some(address) = &config.join {
        let fingerprint = fingerprint_of(address, config).await?;
        let certified = drydock_tls::PROCESS.name().and_then(|name| name.id.parse().ok());
        return Ok((
            Identity { fingerprint, raft_id: certified.unwrap_or(identity::random_id()?), marker },
            Start::Join,
        ));
    }
    if config.trust.init {
        let (raft_id, context) =
            (identity::random_id()?, encode_context(&config.name, &addresses.api, &addresses.peer));
        return Ok((Identity { fingerprint: identity::random()?, raft_id, marker }, bootstrap([(raft_id, context)])?));
    }
    if config.initial.is_empty() {
        return Err(RunError::NoCluster { path: config.data_dir.clone() });
    }
    let initial = identity::initial_ids(&config.initial);
    let fingerprint = identity::initial_fingerprint(&initial);
    let own = initial.iter().find(|(_, member)| member.name == config.name).map(|(id, _)| *id);
    let raft_id = own.ok_or_else(|| ConfigError("`initial` doesn't name this controller".to_owned()))?;
    let contexts = initial.iter().map(|(id, m)| (*id, encode_context(&m.name, &m.api_address, &m.peer_address)));
    Ok((Identity { fingerprint, raft_id, marker }, bootstrap(contexts)?))
}

fn bootstrap(members: impl IntoIterator<Item = (RaftId, Vec<u8>)>) -> Result<Start, ConfigError> {
    Membership::bootstrap(members).map(Start::Bootstrap).map_err(|error| ConfigError(error.to_string()))
}

/// Asks the cluster to join for its fingerprint, until it answers.
async fn fingerprint_of(address: &str, config: &Config) -> Result<u128, RunError> {
    loop {
        match changes::look_up(address).await {
            Ok(status) => {
                let theirs = format!("{} {}", status.region, status.account_id);
                let ours = format!("{} {}", config.region, config.account_id);
                if theirs != ours {
                    return Err(RunError::OtherScope { address: address.to_owned(), theirs, ours });
                }
                if let Some(fingerprint) = from_hex(&status.fingerprint) {
                    return Ok(fingerprint);
                }
                tracing::warn!(address, "the cluster to join reports no fingerprint");
            }
            Err(status) if status.code() == tonic::Code::Unauthenticated => {
                return Err(RunError::NotTaken { address: address.to_owned(), reason: status.message().to_owned() });
            }
            Err(status) => {
                tracing::info!(address, reason = status.message(), "the cluster to join can't be reached yet")
            }
        }
        tokio::time::sleep(JOIN_RETRY).await;
    }
}

/// A controller whose consensus runs; nothing is served yet.
struct Running {
    core: Arc<Core>,
    node: Node,
    peer_service: PeerService,
    /// Whether it makes the cluster that `initial` describes.
    founds: bool,
    /// Whom it may ask to be let in, and as what.
    announcement: (Vec<String>, AddControllerRequest),
    vigil: Vigil,
    /// The consensus thread can't end while it waits for a peer's copy of a body.
    repairs_end: DropGuard,
    fatal: oneshot::Receiver<Fatal>,
}

pub(crate) const fn store_of(kind: LogStoreKind) -> StoreKind {
    match kind {
        LogStoreKind::RaftEngine => StoreKind::RaftEngine,
        LogStoreKind::Sled => StoreKind::Sled,
    }
}

/// The leader promotes learners itself, once they have the blobs.
fn consensus_config(config: &Config) -> drydock_consensus::Config {
    let timing = if config.one_machine { drydock_consensus::Config::on_one_machine() } else { Default::default() };
    drydock_consensus::Config { auto_promote: false, ..timing }
}

/// Refuses the disk of a member that the others know by another name.
fn check_name(directory: &Directory, id: RaftId, config: &Config) -> Result<(), RunError> {
    match directory.now().by_id.get(&id) {
        Some(own) if own.name != config.name => {
            let (path, found, expected) = (config.data_dir.clone(), own.name.clone(), config.name.clone());
            Err(RunError::ForeignName { path, found, expected })
        }
        _ => Ok(()),
    }
}

async fn start(config: &Config, listeners: &Listeners) -> Result<Running, RunError> {
    let addresses = Addresses::of(config, listeners)?;
    let (identity, start) = first_or_again(config, &addresses).await?;
    // A closed cluster has by now told a joining controller that it lacks a token, and the log is still untouched.
    config.check_exposure(drydock_tls::PROCESS.is_required())?;
    let (keys, vault) = Keeper::open(config, start != Start::Restart)?;
    let founds = matches!(start, Start::Bootstrap(_));
    let member = addresses.announcement(identity.raft_id, &config.name);
    let (directory, metrics, store) = (Directory::new(member.clone()), Metrics::new(), store_of(config.log_store));
    metrics.incidents.include(keys.rescue.clone());
    let links = Links::new(directory.clone(), config.one_machine, tokio::runtime::Handle::current());
    let (view, events) = (View::new(empty_state(), 0), EventRing::new(0));
    let (leaderships, dirty, audit) = (Leaderships::new(), DirtyFeed::default(), Audit::start(&config.data_dir));
    links.let_speak(!founds);
    let (told, raft) = ((leaderships.clone(), directory.clone(), dirty.clone()), metrics.raft.clone());
    // Under a key that lies beside them, items would be no more private, and all would be lost with that one file.
    let bodies = BodyFile::within(&config.data_dir).with_cipher(&keys.cipher).in_plain_text(!keys.is_given);
    let repairs = Repairs::new(bodies, &config.name, &identity, directory.clone());
    let machine =
        Machine::new(view.clone(), events.clone(), told, metrics.clone(), Arc::clone(&audit), Arc::clone(&repairs));
    let (on_sync, invocations) = (OnSync::new(move |took| raft.synced(took)), machine.invocations.clone());
    let options = node_options(config, identity, start, keys.cipher.clone(), on_sync)?;
    let (node, handle, fatal) = start_node(options, machine, links.clone(), &repairs.file).await?;
    let repairs_end = repairs.stop.clone().drop_guard();
    let (vigil, forwarded) = (Vigil::begin(&config.data_dir, store)?, Forwarded::default());
    // Before anything is sent: two controllers under one id would vote twice.
    check_name(&directory, node.id(), config)?;
    let (credentials, unreachable) = (Credentials::new(node.identity(), addresses.peer.clone()), handle.clone());
    tracing::info!(name = config.name, id = node.id(), api = addresses.api, peer = addresses.peer, "controller starts");
    links.begin(credentials.clone(), move |peer, is_down| unreachable.unreachable(peer, is_down));
    let seeds = Seeds::new()?;
    let core = Arc::new_cyclic(|this| Core {
        this: this.clone(),
        me: credentials.id,
        one_machine: config.one_machine,
        name: config.name.clone(),
        finishes_upgrade: Opaque::new(Default::default()),
        fingerprint: credentials.fingerprint,
        scope: Scope { region: config.region.clone(), account: config.account_id.clone() },
        https_only: config.aws.as_ref().and_then(|port| HttpsOnly::of(port, addresses.aws.as_ref()?)),
        aws_url: addresses.aws,
        shared_port: config.aws.as_ref().and_then(|port| SharedPort::new(port, &addresses.api)),
        hands_on: config.aws.as_ref().is_some_and(|port| port.other_clouds().next().is_some()),
        public_names: Arc::new(config.known_names()),
        settings: config.settings.clone(),
        handle: Opaque::new(handle.clone()),
        view,
        events: Opaque::new(events),
        leaderships,
        directory: Opaque::new(directory.clone()),
        links: Opaque::new(links.clone()),
        dirty: Opaque::new(dirty),
        admission: Admission::default(),
        invocations: Opaque::new(invocations),
        held: Arc::default(),
        seeds,
        clock: Clock::new(config.clocks.clone()),
        standstill: Default::default(),
        disk: Disk::of(&config.data_dir),
        repairs: Opaque::new(repairs),
        blobs: Opaque::new(Blobs::open(&config.data_dir, &keys.cipher)),
        uploads: Opaque::new(Default::default()),
        vault: Opaque::new(vault),
        keys: Opaque::new(keys),
        access: Opaque::new(Access::new(config)),
        audit,
        metrics: Opaque::new(metrics),
        checks: Opaque::new(Default::default()),
        execs: Opaque::new(Execs::default()),
        activities: Opaque::new(Default::default()),
        services: Opaque::new(Services::new(&config.traces, &config.data_dir)),
        edges: Opaque::new(Edges::default()),
        tickets: Tickets::default(),
        leader: Opaque::new(arc_swap::ArcSwapOption::empty()),
    });
    forwarded.begin(Arc::clone(&core));
    let doors = joining::doors(config, !directory.now().by_id.is_empty());
    let peer_service = PeerService { links, directory, handle, forwarded, stop: CancellationToken::new() };
    Ok(Running { core, node, peer_service, founds, announcement: (doors, member), vigil, repairs_end, fatal })
}

/// Reads the whole state from the disk, and so not on a worker of the runtime. The receiver gets the reason if the node can't go on.
async fn start_node(
    options: NodeOptions,
    machine: Machine,
    peers: Links,
    bodies: &BodyFile,
) -> Result<(Node, Handle<Outcome>, oneshot::Receiver<Fatal>), RunError> {
    let (tell_fatal, fatal) = oneshot::channel();
    let started = tokio::task::spawn_blocking(move || {
        Node::start(options, machine, peers, move |fatal| drop(tell_fatal.send(fatal)))
    });
    let started = started.await.map_err(|error| RunError::Panicked(error.to_string()))?;
    let (node, handle) = bodies.fault().map_or(started, |fault| Err(fault.into()))?;
    Ok((node, handle, fatal))
}

fn node_options(
    config: &Config,
    identity: Identity,
    start: Start,
    cipher: Cipher,
    on_sync: OnSync,
) -> Result<NodeOptions, RunError> {
    Ok(NodeOptions {
        data_dir: config.data_dir.clone(),
        store: store_of(config.log_store),
        identity,
        expected_marker: None,
        start,
        config: consensus_config(config),
        seed: u64::from_le_bytes(identity::random_id()?.to_le_bytes()),
        on_sync,
        cipher,
    })
}

impl Running {
    async fn serve(
        self,
        listeners: Listeners,
        reserved: &mut Reserved,
        mut shutdown: Shutdown<'_>,
        config: &Config,
    ) -> Result<End, RunError> {
        let Self { core, node, peer_service, founds, announcement, vigil, repairs_end, mut fatal } = self;
        let (named, path) = (foreign::Named::of(config), &config.data_dir);
        let (stop_leading, stop_api, stop_peers) =
            (CancellationToken::new(), CancellationToken::new(), peer_service.stop.clone());
        let mut ports = JoinSet::new();
        ports.spawn(serve_clients(Arc::clone(&core), listeners.api, listeners.aws, stop_api.clone()));
        ports.spawn(serve_peers(peer_service, listeners.peer, Arc::clone(&core)));
        let leading = tokio::spawn(leader::follow(Arc::clone(&core), stop_leading.clone()));
        let mut announcing = tokio::spawn(joining::announce(Arc::clone(&core), announcement.0, announcement.1));
        let end = tokio::select! {
            () = &mut shutdown => Ok(End::Stopped),
            fatal = &mut fatal => Err(fatal.map_or_else(
                |_| RunError::Panicked("the consensus thread".to_owned()),
                RunError::Fatal,
            )),
            port = ports.join_next() => Err(port_ended(port)),
            refused = not_taken(&mut announcing) => Err(refused),
            why = core.links.dismissed() => match why {
                (Dismissed::Removed, by) if is_unused(&core, config) => Ok(End::LeftOut(by)),
                (Dismissed::Removed, _) => Err(RunError::Removed { id: core.me }),
                (Dismissed::OtherDisk, _) => Err(RunError::OtherDisk { name: core.name.clone(), path: path.clone() }),
            },
            stranger = foreign::found(&core, &named) => Err(RunError::OtherCluster {
                path: path.clone(),
                ours: hex(core.fingerprint),
                address: stranger.address,
                theirs: hex(stranger.fingerprint),
            }),
            address = foreign::twin(&core, &named) => Err(RunError::Twin { path: path.clone(), address }),
            lost = disk_lost(vigil, &core.repairs.file) => Err(lost),
            never = founding::begin(&core, config), if founds => match never {},
            never = Box::pin(own_certificate::keep(&core, config)) => match never {},
            never = core.watch() => match never {},
            never = Box::pin(upkeep::run(&core)) => match never {},
            never = Box::pin(crate::blobs::bodies::run(&core, path)) => match never {},
        };
        drop(repairs_end);
        // A failed file also ends the thread that has needed it, with a less precise reason.
        let end = core.repairs.file.fault().map_or(end, |fault| Err(Fatal::from(fault).into()));
        announcing.abort();
        if !matches!(end, Ok(End::LeftOut(_))) {
            reserved.release();
        }
        if end.is_ok() {
            hand_over(&core).await;
        }
        // Agents are told where to go while the port is still open.
        stop_leading.cancel();
        if let Err(error) = leading.await {
            tracing::error!(%error, "the leader's scope panicked");
        }
        stop_api.cancel();
        let ended = tokio::time::timeout(STOP_GRACE, ports.join_next()).await;
        if ended.is_err() {
            tracing::info!("some requests didn't end in time");
        }
        core.handle.stop();
        let joined = tokio::task::spawn_blocking(move || node.join());
        let _ = joined.await;
        stop_peers.cancel();
        core.links.close();
        if tokio::time::timeout(STOP_GRACE, ports.join_next()).await.is_err() {
            tracing::info!("some peers didn't end in time");
        }
        ports.shutdown().await;
        core.audit.close();
        tracing::info!(name = core.name, "controller stopped");
        end
    }
}

/// Completes once the files of the log are gone, or the file of bodies has failed. Looks on a thread that may block: the disk may not
/// answer at all.
async fn disk_lost(mut vigil: Vigil, bodies: &BodyFile) -> RunError {
    loop {
        drydock_service_io::host::rounds::pause(DISK_LOOK).await;
        if let Some(fault) = bodies.fault() {
            return Fatal::from(fault).into();
        }
        let looked = tokio::task::spawn_blocking(move || vigil.look().map(|()| vigil)).await;
        vigil = match looked {
            Ok(Ok(vigil)) => vigil,
            Ok(Err(error)) => return error.into(),
            Err(error) => return RunError::Panicked(error.to_string()),
        };
    }
}

/// Whether this controller has founded the cluster of `initial` in its own folder, and nothing has come of that.
fn is_unused(core: &Core, config: &Config) -> bool {
    config.join.is_none() && !config.initial.is_empty() && recovery::is_unwritten(&core.view.now().state)
}

/// Completes with the reason why the cluster doesn't take this controller; never where it does.
async fn not_taken(announcing: &mut tokio::task::JoinHandle<Result<(), NotTaken>>) -> RunError {
    match announcing.await {
        Ok(Err(NotTaken { address, reason })) => RunError::NotTaken { address, reason },
        Ok(Ok(())) | Err(_) => std::future::pending().await,
    }
}

fn port_ended(port: Option<Result<(), tokio::task::JoinError>>) -> RunError {
    match port {
        Some(Err(error)) => RunError::Panicked(error.to_string()),
        Some(Ok(())) | None => RunError::Panicked("a listener stopped unexpectedly".to_owned()),
    }
}

/// Gives leadership away before anything stops: the others needn't wait for an election timeout.
async fn hand_over(core: &Core) {
    if core.leaderships.now().role != drydock_consensus::Role::Leader {
        return;
    }
    let (tell, told) = oneshot::channel();
    core.handle.transfer(None, move |done| drop(tell.send(done)));
    match tokio::time::timeout(STOP_GRACE, told).await {
        Ok(Ok(Ok(to))) => tracing::info!(to, "leadership was handed over"),
        Ok(Ok(Err(TransferError::NoCandidate))) | Err(_) | Ok(Err(_)) => {}
        Ok(Ok(Err(error))) => tracing::info!(%error, "leadership was not handed over"),
    }
}
