//! The endpoints of Service Connect, and the tasks behind them.

use std::net::SocketAddrV4;

use drydock_proto::resolver::{Endpoint, Instance};

use crate::Directory;

impl Directory {
    /// The endpoints that have a name, in any namespace.
    pub fn endpoints(&self, name: &str) -> impl Iterator<Item = &Endpoint> + use<'_> {
        self.endpoints.all(name)
    }

    /// The addresses of an endpoint's healthy tasks, sorted. If no task is healthy, all count as healthy.
    #[must_use]
    pub fn targets(&self, endpoint: &Endpoint) -> Vec<SocketAddrV4> {
        let all = self.instances.all(&format!("{}/{}", endpoint.namespace_id, endpoint.discovery_name));
        let has_healthy = all.clone().any(|instance| instance.is_healthy);
        let address = |one: &Instance| Some(SocketAddrV4::new(one.ipv4.parse().ok()?, u16::try_from(one.port).ok()?));
        let mut targets: Vec<_> = all.filter(|one| one.is_healthy || !has_healthy).filter_map(address).collect();
        targets.sort_unstable();
        targets
    }
}
