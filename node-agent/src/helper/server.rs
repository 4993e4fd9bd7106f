//! The helper's process: takes the agent's requests, and ends when nobody needs it.

use std::collections::BTreeMap;
use std::fs::{File, Permissions};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinHandle;

use super::copy::DirectoryCopy;
use super::protocol::{self, Attachment, Machine, Process, Request};
use super::relay::Listeners;
use super::task_network::TaskNetwork;
use crate::endpoint::namespace::listen;
use crate::namespace::within;
use crate::netfilter;

/// The helper ends if its agent hasn't come within this time.
const AGENT_MAX: Duration = Duration::from_secs(30);
/// Bytes of a request. A longer request is refused.
const REQUEST_BYTES_MAX: u64 = 16 * 1_024 * 1_024;
/// After a failed accept, the next is tried then.
pub(super) const ACCEPT_RETRY: Duration = Duration::from_millis(200);

/// What all namespaces share.
#[derive(Debug, Default)]
pub(super) struct Shared {
    pub(super) copy: DirectoryCopy,
    pub(super) listeners: Listeners,
    pub(super) machine: OnceLock<Machine>,
    /// The tasks that serve namespaces, by container.
    served: Mutex<BTreeMap<String, (i64, JoinHandle<()>)>>,
}

/// The helper runs for as long as any clone of this exists.
type InUse = mpsc::Sender<()>;

/// Runs the helper, whose socket is in this folder, until it has neither an agent nor a task.
///
/// # Errors
/// The socket can't be opened, or no agent comes.
pub async fn run(folder: &Path) -> io::Result<()> {
    let files = getrlimit(Resource::Nofile);
    // With fewer files it serves fewer connections.
    let _ = setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files });
    let folder = File::open(folder)?;
    let path = protocol::socket_in(&folder);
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
        () = shared.copy.follow() => {}
        _ = users.recv() => {}
    }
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
            attach(attachment, shared, in_use.clone()).await?;
            shared.copy.first_update().await;
        }
        Request::Filter(Process { container, pid }, tables) => {
            within(&container, pid, move || tables.iter().try_for_each(netfilter::replace)).await?;
        }
        Request::Listen(Process { container, pid }) => return Ok(Some(listen(&container, pid).await?.into())),
    }
    Ok(None)
}

async fn attach(attachment: Attachment, shared: &Arc<Shared>, in_use: InUse) -> io::Result<()> {
    let Process { container, pid } = attachment.process.clone();
    let mut served = shared.served.lock().await;
    served.retain(|_, (_, serving)| !serving.is_finished());
    if served.get(&container).is_some_and(|(known, _)| *known == pid) {
        return Ok(());
    }
    let serving = TaskNetwork::open(attachment, Arc::clone(shared)).await?;
    let serving = tokio::spawn(async move {
        serving.await;
        drop(in_use);
    });
    served.insert(container, (pid, serving));
    Ok(())
}
