//! What the AWS port knows about the other end of a connection, whatever the requests on it claim.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::http::Extensions;

/// The ARN of the task whose connection an agent relays. It is an extension of that connection's requests.
#[derive(Debug, Clone)]
pub struct CallingTask(pub Arc<str>);

/// Marks the requests of a load balancer or a delivery, whose address a stack has chosen. They count as those of another site's page.
#[derive(Debug, Clone, Copy)]
pub struct Relayed;

/// The other end of a connection.
#[derive(Debug, Clone)]
pub struct Client {
    /// Of its socket.
    pub address: SocketAddr,
    /// Present if an agent relays the connection.
    pub task: Option<CallingTask>,
    /// Whether its requests are [`Relayed`].
    pub is_relayed: bool,
}

impl Client {
    /// Adds the facts to a request.
    pub fn mark(&self, extensions: &mut Extensions) {
        extensions.insert(self.address);
        if self.is_relayed {
            extensions.insert(Relayed);
        }
        if let Some(task) = &self.task {
            extensions.insert(task.clone());
        }
    }
}
