//! The controllers' AWS port for tasks, where it hands other services on to another cloud. It is on an address of the machine that
//! tasks can't reach, so they find it at 169.254.170.2:4566, and their connections are copied from there.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use drydock_engine::TaskSpec;
use drydock_proto::ecs::NetworkMode;
use tokio::net::TcpStream;

use super::namespace::{ADDRESS, AWS_PORT};

/// Wait for a connection to the controller; then the task's is closed.
const CONNECT_MAX: Duration = Duration::from_secs(5);

/// Where it is; empty while tasks aren't to reach it.
#[derive(Debug, Default)]
pub(crate) struct AwsPort(Mutex<String>);

impl AwsPort {
    /// As the controller of a new session says. The loopback of another machine can't be reached.
    pub(crate) fn is_at(&self, controller: &str, url: &str) {
        let is_loopback = |address: &str| ["127.", "[::1]", "localhost:"].iter().any(|own| address.starts_with(own));
        let url = if is_loopback(url.trim_start_matches("http://")) && !is_loopback(controller) { "" } else { url };
        url.clone_into(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner));
    }

    fn url(&self) -> Option<String> {
        Some(self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()).filter(|url| !url.is_empty())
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
        let connecting = TcpStream::connect(url.strip_prefix("http://")?.trim_end_matches('/'));
        let mut controller = tokio::time::timeout(CONNECT_MAX, connecting).await.ok()?.ok()?;
        controller.set_nodelay(true).and(stream.set_nodelay(true)).ok()?;
        tokio::io::copy_bidirectional(&mut stream, &mut controller).await.ok().map(drop)
    }
}
