//! The edge: the proxy that takes the traffic of load balancers, on each machine that shall. `drydock_routing` decides, this crate has the
//! sockets. The way of a request: [`ports`] accepts it, [`http`] reads it and asks for a decision, [`link`] sends it to its target, on another
//! machine through a [`tunnel`]. The way of a table: [`session`] gets it from a controller, [`serving`] puts it in place.
//!
//! It needs a controller only for what is new: without one it goes on with its last table, which it also keeps in a file.

mod access_log;
mod admission;
mod bursts;
mod checks;
mod clock;
pub mod config;
mod edge;
mod edited;
mod failover;
mod gather;
mod http;
mod keep_alive;
mod kept;
mod limits;
mod link;
mod low_ports;
mod metered;
mod metrics;
mod outside;
mod patience;
mod ports;
pub mod probe;
mod proxy_protocol;
mod relay;
mod serving;
mod session;
pub mod sidecar;
mod simulated;
mod spans;
mod tcp;
mod tls;
mod traffic;
mod tunnel;
mod udp;
mod waiting_room;
mod wire;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use drydock_proto::edge::Hello;
use drydock_routing::Site;
use drydock_tls::{Enrolment, PROCESS, Role};
use futures_util::future::{OptionFuture, join};
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{mpsc, watch};
use tokio_util::task::AbortOnDropHandle;

use crate::config::{Config, EdgeError};
use crate::edge::Edge;
use crate::kept::Kept;
use crate::limits::{CONNECTIONS_MAX, STOP_MAX};
pub use crate::low_ports::PortOpener;
use crate::ports::Ports;
use crate::serving::{News, Serving};
pub use crate::tls::targets::encrypt_check;
use crate::tunnel::Entrance;

/// Where the edges of other machines are looked for by one that has no tunnel of its own.
const TUNNEL_PORT: u16 = 7_704;
/// News that may wait to be taken in; then whoever has more waits.
const NEWS_MAX: usize = 64;
/// For so long a new edge waits for a controller's table before it begins with that of its last run, whose targets may be gone.
const FIRST_TABLE_MAX: Duration = Duration::from_secs(1);

/// A runtime with [`Config::threads`]. One thread gets the cheaper scheduler, which shares no work between threads.
///
/// # Errors
/// The system lacks the resources.
pub fn runtime(threads: Option<std::num::NonZeroUsize>) -> std::io::Result<Runtime> {
    let threads = threads.or_else(|| std::thread::available_parallelism().ok()).map_or(1, std::num::NonZeroUsize::get);
    let mut builder = if threads == 1 { Builder::new_current_thread() } else { Builder::new_multi_thread() };
    builder.worker_threads(threads).on_thread_unpark(bursts::note_idle_thread).enable_all().build()
}

/// Runs an edge until `shutdown` completes. Requests that are under way then may end.
///
/// # Errors
/// It can't start: a setting, a folder or a port of its own.
pub async fn run(config: Config, shutdown: impl Future<Output = ()>) -> Result<(), EdgeError> {
    run_with(config, None, shutdown).await
}

/// Like [`run`], with a way to open privileged ports.
///
/// # Errors
/// As [`run`].
pub async fn run_with(
    mut config: Config,
    opener: Option<Arc<dyn PortOpener>>,
    shutdown: impl Future<Output = ()>,
) -> Result<(), EdgeError> {
    config.check()?;
    let folder = |path: &std::path::Path| {
        let path = path.to_owned();
        move |source| EdgeError::Folder { path, source }
    };
    let kept = Kept::within(&config.data_dir).map_err(folder(&config.data_dir))?;
    let connections_max = CONNECTIONS_MAX.min(claim_files() / 3);
    let logs = config.access_logs.as_deref();
    let edge = Edge::new(&config, connections_max);
    let edge = edge.map_err(folder(logs.unwrap_or(&config.data_dir)))?;
    let machine = config.machine.take().unwrap_or_else(host_name);
    let mut shutdown = std::pin::pin!(shutdown);
    PROCESS.open(&config.data_dir).map_err(EdgeError::Credentials)?;
    let (credentials, controllers) = (PROCESS.clone(), config.controllers.clone());
    let enrolment =
        Enrolment { credentials, role: Role::Edge, name: machine.clone(), instance_token: String::new(), controllers };
    tokio::select! {
        joined = enrolment.join(config.token.as_ref()) => joined.map_err(EdgeError::Credentials)?,
        () = &mut shutdown => return Ok(()),
    }
    config.check_tunnel(PROCESS.is_required())?;
    config.controllers = PROCESS.controllers(&config.controllers);
    let _renewal = AbortOnDropHandle::new(tokio::spawn(enrolment.keep_renewed()));
    let hello = Hello {
        edge_id: format!("{:016x}", clock::draw()),
        machine: machine.clone(),
        takes_changes: true,
        version: env!("CARGO_PKG_VERSION").to_owned(),
    };
    if let Some(address) = config.metrics {
        let listener = TcpListener::bind(address).await;
        let listener = listener.map_err(|source| EdgeError::Port { what: "metrics", address, source })?;
        tokio::spawn(metrics::serve(edge.clone(), listener));
    }
    let mut entrance = None;
    if let Some(address) = config.tunnel {
        let listener = TcpListener::bind(address).await;
        let listener = listener.map_err(|source| EdgeError::Port { what: "other edges", address, source })?;
        entrance = Some(Entrance::open(edge.clone(), machine.clone(), listener, connections_max));
    }
    let (to, mut news) = mpsc::channel(NEWS_MAX);
    let (report, reported) = watch::channel(serving::Report::default());
    let session = tokio::spawn(session::run(edge.clone(), config.controllers, hello, to.clone(), reported));
    let first = tokio::select! {
        first = first_table(&mut news, &kept) => first,
        () = &mut shutdown => return Ok(()),
    };
    if let Some(first) = first {
        // There's room: what came first has been taken out.
        let _ = to.try_send(first);
    }
    let site = Site { machine, tunnel_port: config.tunnel.map_or(TUNNEL_PORT, |at| at.port()), ..Site::default() };
    let ports = Ports::new(Arc::clone(&edge), config.listen, opener);
    let serving = Serving::new(edge, site, ports, kept, to, report);
    let ports = serving.run(news, shutdown).await;
    session.abort();
    let tunnels = OptionFuture::from(entrance.map(Entrance::close));
    if tokio::time::timeout(STOP_MAX, join(ports.close(), tunnels)).await.is_err() {
        tracing::info!("some connections didn't end in time");
    }
    Ok(())
}

/// A controller's, or where none comes soon that of an earlier run.
async fn first_table(news: &mut mpsc::Receiver<News>, kept: &Kept) -> Option<News> {
    if let Ok(first) = tokio::time::timeout(FIRST_TABLE_MAX, news.recv()).await {
        return first;
    }
    match kept.read() {
        Ok(table) => {
            let table = table?;
            admission::follow(&table);
            tracing::info!(
                number = table.number,
                "no controller responds yet: serving the routing table of the last run"
            );
            Some(News::Table(Box::new(table)))
        }
        Err(error) => {
            tracing::warn!(%error, "the table of the last run can't be read");
            None
        }
    }
}

fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// Raises the limit of open files, and returns it.
fn claim_files() -> usize {
    /// A client's connection takes one file, and the connection to its target takes two.
    const FILES_WANTED: u64 = 65_536;
    drydock_tls::open_files::raise(FILES_WANTED);
    drydock_tls::open_files::granted(u64::MAX)
}
