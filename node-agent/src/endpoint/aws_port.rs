//! The controllers' AWS port for tasks. It is on an address of the machine that tasks can't reach, so
//! they find it at 169.254.170.2, and their connections are copied from there. Functions can also use TLS.
//! The controller is told whose each connection is, because an open cluster takes any key.

use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use drydock_engine::TaskSpec;
use drydock_model::arn::short_name;
use drydock_proto::agent::Welcome;
use drydock_proto::ecs::NetworkMode;
use drydock_tls::{PROCESS, Role, Stream, introduction, starts_with_tls};
use tokio::net::TcpStream;

use super::host_tasks;
use super::namespace::{ADDRESS, AWS_PORT, METADATA_PORT};
use crate::functions::Environments;
use crate::kernel;

/// The port for tasks in the host's network if the controller isn't on loopback. ECS reserves it for its agent, whereas a controller on
/// this machine may have the AWS port's own number at all addresses.
const RELAY_PORT: u16 = 51_679;
/// Wait for a connection to the controller; then the task's is closed.
const CONNECT_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct AwsPort {
    /// Empty while tasks aren't to reach the port.
    url: Mutex<String>,
    /// The port hands other services on to another cloud, so it is also for tasks with credentials of their own.
    is_for_all: AtomicBool,
    /// The cluster wants tasks without credentials to get some for this port.
    is_default: AtomicBool,
    /// They have the certificates for HTTPS.
    functions: OnceLock<Arc<Environments>>,
}

impl AwsPort {
    /// As the controller of a new session says. The loopback of another machine can't be reached.
    pub(crate) fn is_at(&self, controller: &str, welcome: &Welcome) {
        let (for_all, by_default) = (welcome.aws_url_for_tasks.as_str(), welcome.default_aws_url.as_str());
        self.is_for_all.store(!for_all.is_empty(), Ordering::Relaxed);
        self.is_default.store(!by_default.is_empty(), Ordering::Relaxed);
        let url = if for_all.is_empty() { by_default } else { for_all };
        let is_loopback = |address: &str| ["127.", "[::1]", "localhost:"].iter().any(|own| address.starts_with(own));
        let url = if is_loopback(url.trim_start_matches("http://")) && !is_loopback(controller) { "" } else { url };
        url.clone_into(&mut self.url.lock().unwrap_or_else(PoisonError::into_inner));
    }

    pub(crate) fn serve_https_to(&self, functions: &Arc<Environments>) {
        self.functions.get_or_init(|| Arc::clone(functions));
    }

    pub(crate) fn is_for_all(&self) -> bool {
        self.is_for_all.load(Ordering::Relaxed)
    }

    pub(crate) fn is_default(&self) -> bool {
        self.is_default.load(Ordering::Relaxed)
    }

    fn url(&self) -> Option<String> {
        Some(self.url.lock().unwrap_or_else(PoisonError::into_inner).clone()).filter(|url| !url.is_empty())
    }

    /// What the containers of a task are told. Only root or the helper can open a socket in a namespace of their own.
    pub(crate) fn url_for(&self, task: &TaskSpec, has_helper: bool) -> Option<String> {
        let url = self.url()?;
        match task.network_mode() {
            NetworkMode::None => None,
            NetworkMode::Host => Some(match authority(&url).and_then(|text| text.parse::<SocketAddr>().ok()) {
                Some(port) if port.ip().is_loopback() => {
                    format!("http://{}:{}", host_tasks::address_of(task.task_arn()), port.port())
                }
                // The agent adds TLS, which the task's SDK couldn't verify.
                _ if PROCESS.name().is_some() => {
                    format!("http://{}:{RELAY_PORT}", host_tasks::address_of(task.task_arn()))
                }
                // The whole network reaches such a port, so the agent's word would add nothing.
                _ => url,
            }),
            _ => (has_helper || rustix::process::geteuid().is_root()).then(|| format!("http://{ADDRESS}:{AWS_PORT}")),
        }
    }

    /// Whether a connection in a task's namespace was made to it, before the kernel led it to our socket.
    pub(super) fn is_meant_by(stream: &TcpStream) -> bool {
        kernel::original_destination(stream).is_ok_and(|meant| *meant.ip() == ADDRESS && meant.port() != METADATA_PORT)
    }

    /// Serves a task's connection. A function may use TLS on any port, because some providers keep the port of their URL but
    /// ignore its scheme.
    pub(super) async fn serve(&self, socket: TcpStream, task_arn: &str) -> Option<()> {
        socket.set_nodelay(true).ok()?;
        let server = self.functions.get().and_then(|functions| functions.https(short_name(task_arn)));
        let stream = match server {
            Some(server) if starts_with_tls(&socket).await => server.accept(socket).await.ok()?,
            _ => Stream::Plain(socket),
        };
        self.relay(stream, task_arn).await
    }

    /// Copies bytes both ways until one side ends. What fails closes the connection, and AWS's clients try again.
    async fn relay(&self, mut stream: Stream<TcpStream>, task_arn: &str) -> Option<()> {
        let url = self.url()?;
        let connecting = Box::pin(dial(authority(&url)?, task_arn));
        let mut controller = tokio::time::timeout(CONNECT_MAX, connecting).await.ok()?.ok()?;
        tokio::io::copy_bidirectional(&mut stream, &mut controller).await.ok().map(drop)
    }
}

fn authority(url: &str) -> Option<&str> {
    Some(url.strip_prefix("http://")?.trim_end_matches('/'))
}

/// A closed cluster knows a task by its signature, and needs no introduction.
async fn dial(address: &str, task_arn: &str) -> io::Result<Stream> {
    if !PROCESS.is_required() {
        let mut socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        if introduction::send(&mut socket, task_arn).await? {
            return PROCESS.dial_on(socket, Role::Controller).await;
        }
    }
    PROCESS.dial(address, Role::Controller).await
}
