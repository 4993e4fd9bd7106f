//! The network helper: one container for each agent, which runs this program with the capabilities to enter the tasks' network
//! namespaces. It answers their DNS queries, relays their connections to load balancers, and is their proxy for Service Connect, even
//! while the agent is away. It sets their packet filters, and connects them with the tasks on other machines. For an agent that isn't
//! root, it also opens the sockets of 169.254.170.2.
//!
//! [`client`] and [`container`] run in the agent, and the other files in the helper. The two talk over a Unix socket in the agent's data
//! folder ([`protocol`]). The helper ends by itself when it has neither an agent nor a task.

pub(crate) mod access_log;
mod client;
mod container;
mod copy;
mod dns;
mod drops;
mod filters;
mod host_resolver;
mod inbound;
mod low_ports;
mod overlay;
mod protocol;
mod relay;
mod server;
pub(crate) mod service_connect;
mod task_network;
mod task_routes;
mod traffic;
mod vxlan;

pub(crate) use client::Helper;
pub use container::{run_as_root, shared_libraries};
pub use low_ports::LowPorts;
pub(crate) use protocol::socket_in;
pub(crate) use protocol::{Filter, Hold, LABEL_HOLD, Process};
pub use server::run;
pub(crate) use task_network::name_servers;

/// The part of the agent's data folder that the helper sees. It has the helper's socket and a copy of the agent's credentials.
pub(crate) const FOLDER: &str = "helper";
