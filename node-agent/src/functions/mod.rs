//! The execution environments of Lambda functions. The first process of each is this program as its [`runner`], which connects to a
//! socket in a folder of its own. The agent passes invocations from the controllers (`callers.rs`) to these sockets, one at a time.

mod callers;
pub mod certificates;
mod files;
mod frames;
pub mod runner;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use drydock_engine::RuntimeError;
use drydock_model::lambda::Code;
use drydock_proto::agent::{FunctionCall, FunctionOutcome, FunctionResult, Welcome};
use drydock_tls::HttpsServer;
use files::Files;
pub(crate) use files::{Prepared, unpack};
use frames::Connection;
use tokio::net::UnixListener;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use crate::helper::socket_in;

/// Where a container has the folder with its socket.
pub(crate) const SOCKET_FOLDER: &str = "/var/drydock/agent";
/// The pause after a runner has connected, so that a function can't flood the controllers with reports.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The connection of each runner, by its task's id. An invocation holds the connection's lock.
type Runners = watch::Sender<BTreeMap<String, Arc<tokio::sync::Mutex<Connection>>>>;

/// One agent's environments.
#[derive(Debug)]
pub(crate) struct Environments {
    files: Files,
    runners: Runners,
    callers: callers::Wanted,
    open: Mutex<BTreeMap<String, Open>>,
    _streams: AbortOnDropHandle<()>,
}

/// A task whose socket is open.
#[derive(Debug)]
struct Open {
    /// The names of the folders that its container mounts.
    uses: String,
    https: HttpsServer,
    _listening: AbortOnDropHandle<()>,
}

impl Environments {
    /// Nothing is written to the folder before the first function runs.
    pub(crate) fn new(folder: PathBuf) -> Arc<Self> {
        let (runners, callers) = (Runners::default(), callers::Wanted::default());
        let streams = AbortOnDropHandle::new(tokio::spawn(callers::keep_streams(callers.clone(), runners.clone())));
        Arc::new(Self { files: Files::new(folder), runners, callers, open: Mutex::default(), _streams: streams })
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Open>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes the controllers of a new session.
    pub(crate) fn session(&self, controller: &str, welcome: &Welcome) {
        self.callers.send_modify(|wanted| {
            wanted.of_session = Some(controller.to_owned());
            wanted.members = welcome.controllers.clone().unwrap_or_default().addresses;
        });
    }

    /// Copies the runner and unpacks the code and the layers, unless they are there.
    pub(crate) async fn prepare(&self, code: Option<&Code>, layers: &[Code]) -> Result<Prepared, RuntimeError> {
        let controller = self.callers.borrow().of_session.clone();
        self.files.prepare(code, layers, controller.as_deref()).await
    }

    /// Opens a task's socket, unless it is open. Returns the socket's folder. `uses` is from [`Prepared::names`].
    pub(crate) fn listen(&self, task_id: &str, uses: &str) -> io::Result<PathBuf> {
        let (mut open, folder) = (self.lock(), self.files.task_folder(task_id)?);
        if !open.contains_key(task_id) {
            let https = certificates::server_in(&folder)?;
            let accepting = accept(bind(&folder)?, task_id.to_owned(), self.runners.clone());
            let listening = AbortOnDropHandle::new(tokio::spawn(accepting));
            open.insert(task_id.to_owned(), Open { uses: uses.to_owned(), https, _listening: listening });
            self.callers.send_modify(|wanted| wanted.has_environments = true);
        }
        Ok(folder)
    }

    /// The server for a task's HTTPS connections, if the task is an environment.
    pub(crate) fn https(&self, task_id: &str) -> Option<HttpsServer> {
        self.lock().get(task_id).map(|open| open.https.clone())
    }

    /// Closes the socket of a task that has stopped, and removes the files that no environment needs.
    pub(crate) async fn release(&self, task_id: &str) {
        if self.lock().remove(task_id).is_none() {
            return;
        }
        self.runners.send_if_modified(|runners| runners.remove(task_id).is_some());
        let in_use = || {
            let open = self.lock();
            self.callers.send_modify(|wanted| wanted.has_environments = !open.is_empty());
            let uses = open.values().flat_map(|task| task.uses.split(' ').map(str::to_owned));
            uses.chain(open.keys().map(|id| files::task_name(id))).collect::<BTreeSet<_>>()
        };
        self.files.sweep(in_use).await;
    }
}

fn bind(folder: &Path) -> io::Result<UnixListener> {
    let opened = std::fs::File::open(folder)?;
    let socket = socket_in(&opened);
    // The socket of the agent's previous run may be there.
    drop(std::fs::remove_file(&socket));
    let listener = UnixListener::bind(&socket)?;
    // An image may run as any user. Other users of the machine can't reach the folder.
    std::fs::set_permissions(&socket, std::fs::Permissions::from_mode(0o666)).map(|()| listener)
}

async fn accept(listener: UnixListener, task_id: String, runners: Runners) {
    loop {
        if let Ok(stream) = listener.accept().await.and_then(|(stream, _)| Connection::new(stream)) {
            runners.send_modify(|runners| drop(runners.insert(task_id.clone(), Arc::new(stream.into()))));
        }
        tokio::time::sleep(ACCEPT_PAUSE).await;
    }
}

/// Passes an invocation to its runner, unless that runner is busy.
async fn invoke(runners: &Runners, call: FunctionCall) -> FunctionResult {
    let ended = |outcome: FunctionOutcome| FunctionResult { outcome: outcome.into(), ..FunctionResult::default() };
    let (runner, mut failure) = (runners.borrow().get(&call.task_id).cloned(), FunctionOutcome::Refused);
    let result = match runner.as_ref().and_then(|runner| Some((runner, runner.try_lock().ok()?))) {
        None => ended(failure),
        Some((runner, mut stream)) => {
            let exchange = async {
                stream.write(&call).await?;
                stream.read_acceptance().await?;
                failure = FunctionOutcome::Unspecified;
                stream.read::<FunctionResult>().await
            };
            let result = tokio::time::timeout(Duration::from_secs(call.patience_seconds.into()), exchange).await;
            result.ok().and_then(Result::ok).unwrap_or_else(|| {
                // A runner that still lives connects again.
                runners.send_if_modified(|all| {
                    all.get(&call.task_id).is_some_and(|known| Arc::ptr_eq(known, runner))
                        && all.remove(&call.task_id).is_some()
                });
                ended(failure)
            })
        }
    };
    FunctionResult { request_id: call.request_id, ..result }
}
