//! The network helper: one container for each agent, which runs this program with the capabilities to enter the tasks' network
//! namespaces. It answers their DNS queries, relays their connections to load balancers, and is their proxy for Service Connect, even
//! while the agent is away. For an agent that isn't root, it also sets the packet filters and opens the sockets of 169.254.170.2.
//!
//! [`client`] and [`container`] run in the agent, and the other files in the helper. The two talk over a Unix socket in the agent's data
//! folder ([`protocol`]). The helper ends by itself when it has neither an agent nor a task.

mod client;
mod container;
mod copy;
mod dns;
mod protocol;
mod relay;
mod server;
pub(crate) mod service_connect;
mod task_network;

pub(crate) use client::Helper;
pub use container::shared_libraries;
pub(crate) use protocol::Process;
pub use server::run;
