//! The helper's process: takes the agent's requests, and ends when nobody needs it.

use std::collections::BTreeMap;
use std::fs::{File, Permissions};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileExt as _, PermissionsExt as _};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use drydock_proto::agent::Observations;
use futures_util::future::Either;
use prost::Message as _;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinHandle;

use super::access_log::Backlog;
use super::copy::DirectoryCopy;
use super::drops;
use super::filters::{Changed, Filters};
use super::host_resolver::{self, HostSockets};
use super::overlay::Overlay;
use super::protocol::{self, Attachment, Hold, Machine, Process, Request};
use super::relay::Listeners;
use super::task_network::TaskNetwork;
use super::task_routes::TaskRoute;
use super::traffic::Counted;
use crate::endpoint::namespace::listen;
use crate::evidence::{Witness, processes};

/// The helper ends if its agent hasn't come within this time.
const AGENT_MAX: Duration = Duration::from_secs(30);
/// Bytes of a request. A longer request is refused.
const REQUEST_BYTES_MAX: u64 = 16 * 1_024 * 1_024;
/// After a failed accept, the next is tried then.
pub(super) const ACCEPT_RETRY: Duration = Duration::from_millis(200);
/// How often the helper looks for devices that have gone, and tries again what it couldn't write.
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// What all namespaces share.
#[derive(Debug, Default)]
pub(super) struct Shared {
    pub(super) copy: DirectoryCopy,
    pub(super) listeners: Listeners,
    pub(super) machine: OnceLock<Machine>,
    pub(super) counted: Counted,
    pub(super) access_logs: Backlog,
    pub(super) witness: Witness,
    pub(super) host_sockets: HostSockets,
    /// The tasks that serve namespaces, by container.
    served: Mutex<BTreeMap<String, (i64, JoinHandle<()>)>>,
    filters: Mutex<Filters>,
    overlay: Mutex<Overlay>,
}

impl Shared {
    /// Brings the filters and the overlay up to the directory. `joining` is the address of a new task on this machine.
    async fn update(&self, joining: Option<Ipv4Addr>) {
        let Some(machine) = self.machine.get() else { return };
        let mut overlay = self.overlay.lock().await;
        let is_new = joining.filter(|_| !machine.has_own_network).is_some_and(|task| overlay.join(task));
        // Without a directory, the entries of an earlier helper are the best that there are.
        if self.copy.controller().is_none() {
            return;
        }
        let changed: Option<Changed> = self.copy.take_changed().map(|all| {
            let tasks = all.iter().filter_map(|one| one.ipv4.parse().ok()).collect();
            (tasks, all.into_iter().flat_map(|one| one.security_groups).collect())
        });
        self.filters.lock().await.update(&self.copy, changed.as_ref()).await;
        overlay.update(&self.copy, &machine.name, changed.filter(|_| !is_new).map(|(tasks, _)| tasks)).await;
    }

    /// Never returns.
    async fn keep_up(&self) {
        loop {
            let _ = tokio::time::timeout(CHECK_EVERY, self.copy.has_changed.notified()).await;
            self.update(None).await;
        }
    }
}

/// The helper runs for as long as any clone of this exists.
type InUse = mpsc::Sender<()>;

/// Runs the helper, whose socket is in this folder, until it has neither an agent nor a task.
///
/// # Errors
/// The socket can't be opened, or no agent comes.
pub async fn run(folder: &Path) -> io::Result<()> {
    drydock_tls::open_files::raise(u64::MAX);
    let opened = File::open(folder)?;
    let path = protocol::socket_in(&opened);
    // An earlier helper may have left its socket.
    drop(std::fs::remove_file(&path));
    let listener = UnixListener::bind(&path)?;
    // The agent may be any user. Only that user can enter the folder.
    std::fs::set_permissions(&path, Permissions::from_mode(0o666))?;
    let (shared, (in_use, mut users)) = (Arc::new(Shared::default()), mpsc::channel(1));
    let others = in_use.downgrade();
    let (first, _) = tokio::time::timeout(AGENT_MAX, listener.accept()).await??;
    tokio::spawn(serve(first, Arc::clone(&shared), in_use));
    let accepting = async {
        loop {
            match (listener.accept().await, others.upgrade()) {
                (Ok((stream, _)), Some(in_use)) => drop(tokio::spawn(serve(stream, Arc::clone(&shared), in_use))),
                _ => tokio::time::sleep(ACCEPT_RETRY).await,
            }
        }
    };
    tokio::select! {
        () = accepting => {}
        () = shared.copy.follow(folder) => {}
        () = shared.keep_up() => {}
        () = shared.counted.report(&shared.copy) => {}
        _ = users.recv() => {}
    }
    shared.overlay.lock().await.leave();
    Ok(())
}

/// Answers one request, and waits until the agent closes the connection.
async fn serve(mut stream: UnixStream, shared: Arc<Shared>, in_use: InUse) -> io::Result<()> {
    let mut line = Vec::new();
    BufReader::new((&mut stream).take(REQUEST_BYTES_MAX)).read_until(b'\n', &mut line).await?;
    let result = carry_out(serde_json::from_slice(&line)?, &shared, &in_use).await;
    protocol::respond(&stream, &result)?;
    drop(result);
    stream.read(&mut [0]).await.map(drop)
}

async fn carry_out(request: Request, shared: &Arc<Shared>, in_use: &InUse) -> io::Result<Option<OwnedFd>> {
    match request {
        Request::Session { build, machine } => {
            if build != protocol::build() || *shared.machine.get_or_init(|| machine.clone()) != machine {
                return Err(io::Error::other("the helper has another build or other settings than the agent"));
            }
        }
        Request::Attach { attachment, controllers } => {
            shared.copy.hear_of(controllers);
            let address = attachment.address;
            attach(attachment, shared, in_use.clone()).await?;
            shared.copy.first_update().await;
            shared.update(address).await;
        }
        Request::Reserve(address) => shared.host_sockets.reserve(address)?,
        Request::Filter { filter, is_repeated } => {
            shared.filters.lock().await.put(&shared.copy, filter, is_repeated).await?
        }
        Request::Survey(containers) => {
            let shared = Arc::clone(shared);
            tokio::task::spawn_blocking(move || processes::survey(&containers, &shared.witness)).await??;
        }
        Request::Observations => {
            let response =
                Observations { observations: shared.witness.observations(), gaps: Vec::from_iter(drops::gap()) };
            let file = crate::kernel::memory_file("observations")?;
            file.write_all_at(&response.encode_to_vec(), 0)?;
            return Ok(Some(file.into()));
        }
        Request::AccessLogs => {
            let batches = shared.access_logs.take();
            if !batches.is_empty() {
                let bytes = tokio::task::spawn_blocking(move || serde_json::to_vec(&batches)).await??;
                let file = crate::kernel::memory_file("access-logs")?;
                file.write_all_at(&bytes, 0)?;
                return Ok(Some(file.into()));
            }
        }
        Request::Dial { process, host, port } => {
            return Ok(Some(crate::dial::dial(&process, host, port).await?.into()));
        }
        Request::Bind { address, is_udp } => return super::low_ports::bind(address, is_udp).map(Some),
        Request::Leave => shared.overlay.lock().await.leave(),
        Request::Listen(Process { container, pid }) => return Ok(Some(listen(&container, pid).await?.into())),
    }
    Ok(None)
}

async fn attach(attachment: Attachment, shared: &Arc<Shared>, in_use: InUse) -> io::Result<()> {
    let process = attachment.process.clone();
    let Process { container, pid } = process.clone();
    let mut served = shared.served.lock().await;
    served.retain(|_, (_, serving)| !serving.is_finished());
    if served.get(&container).is_some_and(|(known, _)| *known == pid) {
        return Ok(());
    }
    let serving = match &attachment.hold {
        Some(Hold::Host { address, own_servers }) => {
            Either::Left(host_resolver::open(&attachment, *address, own_servers.clone(), Arc::clone(shared))?)
        }
        _ => Either::Right(TaskNetwork::open(attachment.clone(), Arc::clone(shared)).await?),
    };
    let route = TaskRoute::add(&attachment).await?;
    let (own, ended) = (Arc::clone(shared), process);
    let serving = tokio::spawn(async move {
        // Queries wait in their sockets meanwhile, instead of being answered from an empty directory.
        own.copy.first_update().await;
        serving.await;
        if let Some(route) = route {
            route.remove();
        }
        own.filters.lock().await.forget(&ended);
        drop(in_use);
    });
    served.insert(container, (pid, serving));
    Ok(())
}
