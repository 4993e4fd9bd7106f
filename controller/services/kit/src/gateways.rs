//! The addresses of APIs and function URLs. Their services compile them to a [`Gateway`] within each write, and edges get that document.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use drydock_proto::edge::{Gateway, GatewayKind};

use crate::{Apply, State};

/// Gateways of a cluster. Further gateways are refused.
pub const GATEWAYS_MAX: u32 = 1_000;
/// The ports need no privileges, and are below those that systems give to clients.
const FIRST_PORT: u32 = 14_000;

/// A gateway without stages, at the lowest free port. `None` if the cluster has [`GATEWAYS_MAX`].
#[must_use]
pub fn new(apply: &Apply<'_>, kind: GatewayKind, arn: &str, id: &str) -> Option<Gateway> {
    let state: &State = apply.state;
    let keys = state.scopes().flat_map(|scope| state.keys_from::<Gateway>(scope, ":", ""));
    let taken: BTreeSet<u32> = keys.filter_map(|(port, _)| port.parse().ok()).collect();
    Some(Gateway {
        arn: arn.to_owned(),
        id: id.to_owned(),
        account: apply.scope.account.clone(),
        // No load balancer gets the last address of a network. Clusters on one machine usually have different networks.
        address: format!("127.31.{}.255", state.loopback_network()),
        port: (FIRST_PORT..FIRST_PORT + GATEWAYS_MAX).find(|port| !taken.contains(port))?,
        kind: kind.into(),
        ..Gateway::default()
    })
}

/// The gateway's URL, without a final slash.
#[must_use]
pub fn url(gateway: &Gateway) -> String {
    format!("http://{}:{}", gateway.address, gateway.port)
}

/// Whether an HTTP or HTTPS URL names `localhost` or an address in 127.0.0.0/8.
#[must_use]
pub fn is_loopback_url(url: &str) -> bool {
    let Some(("http" | "https", rest)) = url.split_once("://") else { return false };
    let authority = rest.split_once('/').map_or(rest, |(authority, _)| authority);
    let (host, port) = authority.split_once(':').unwrap_or((authority, "80"));
    port.parse::<u16>().is_ok() && (host == "localhost" || host.parse::<Ipv4Addr>().is_ok_and(|ip| ip.is_loopback()))
}
