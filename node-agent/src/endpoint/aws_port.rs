//! The controllers' AWS port for tasks. It is on an address of the machine that tasks can't reach, so
//! they find it at 169.254.170.2:4566, and their connections are copied from there.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use drydock_engine::TaskSpec;
use drydock_proto::agent::Welcome;
use drydock_proto::ecs::NetworkMode;
use drydock_tls::{PROCESS, Role};
use tokio::net::TcpStream;

use super::namespace::{ADDRESS, AWS_PORT};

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
            NetworkMode::Host => Some(url),
            _ => (has_helper || rustix::process::geteuid().is_root()).then(|| format!("http://{ADDRESS}:{AWS_PORT}")),
        }
    }

    /// Whether a connection in a task's namespace was made to it, before the kernel led it to our socket.
    pub(super) fn is_meant_by(stream: &TcpStream) -> bool {
        rustix::net::sockopt::ip_original_dst(stream).is_ok_and(|meant| meant.port() == AWS_PORT)
    }

    /// Copies bytes both ways until one side ends. What fails closes the connection, and AWS's clients try again.
    pub(super) async fn relay(&self, mut stream: TcpStream) -> Option<()> {
        let url = self.url()?;
        let connecting = PROCESS.dial(url.strip_prefix("http://")?.trim_end_matches('/'), Role::Controller);
        let mut controller = tokio::time::timeout(CONNECT_MAX, connecting).await.ok()?.ok()?;
        stream.set_nodelay(true).ok()?;
        tokio::io::copy_bidirectional(&mut stream, &mut controller).await.ok().map(drop)
    }
}
