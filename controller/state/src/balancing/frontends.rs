//! The documents of the distributions and search domains that edges serve.

use std::net::Ipv4Addr;

use drydock_model::cidr::Cidr;
use drydock_model::security_group::{Ingress, Protocol, Source};
use drydock_proto::edge::Frontend;

use crate::row::TaskRow;
use crate::{Document, Keys};

/// The start of the names of search domains' workloads, which are also the groups of their tasks.
pub const SEARCH_WORKLOADS: &str = "opensearch/domain/";
/// The port of a search domain's engine.
pub const ENGINE_PORT: u16 = 9_200;

/// Under its ARN. Its key is its DNS name.
impl Document for Frontend {
    const KIND: &'static str = "edge:frontend";
    const KEYS: Option<Keys<Self>> = Some(|frontend| vec![frontend.dns_name.clone()]);
}

/// The rule that lets the machine's edge reach a search domain's engine. The domain's own groups apply before the edge.
pub(crate) fn ingress_of_engine(row: &TaskRow) -> Option<Ingress> {
    let [a, b, ..] = row.private_ipv4.filter(|_| row.group.starts_with(SEARCH_WORKLOADS))?.octets();
    let source = Source::Range(Cidr::around(Ipv4Addr::new(a, b, 0, 1), 32));
    Some(Ingress { protocol: Protocol::Tcp, ports: (ENGINE_PORT, ENGINE_PORT), source })
}
