//! The pure core of the tasks' resolver. It keeps a copy of the controllers' [`Directory`], answers DNS queries from that copy, and says
//! where a task's connections to load balancers and machines lead. The network helper has the sockets, and supplies the randomness.
#![forbid(unsafe_code)]

mod directory;
mod endpoints;
mod lookup;
mod message;
mod outcome;
mod relay;

use std::net::Ipv4Addr;

pub use directory::Directory;
pub use hickory_proto::rr::{Name, Record, RecordType};
pub use lookup::{Ending, Resolution};
pub use message::{Forward, QUERY_BYTES_MAX, Reply, Transport, pass_on};
pub use outcome::Outcome;
pub use relay::{RELAYED, Route};

/// The task that asks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Client {
    /// Its region. If this is empty, the client sees the zones of all regions.
    pub region: String,
    /// Its VPC. A task in bridge mode has none, and sees the zones of all VPCs.
    pub vpc_id: String,
    /// Its address in the VPC.
    pub address: Option<Ipv4Addr>,
    /// Its security groups, as rules name them.
    pub groups: Vec<String>,
}

impl Client {
    /// Whether the client is in this VPC, as far as both are known.
    fn is_in(&self, vpc_id: &str) -> bool {
        vpc_id.is_empty() || self.vpc_id.is_empty() || self.vpc_id == vpc_id
    }
}
