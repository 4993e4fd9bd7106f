//! The Docker network that carries a VPC: one for the whole range, since Docker lets nothing from one of its networks into
//! another, and subnets of a VPC reach each other. All agents of an engine share it, those of other control planes too;
//! whoever needs it first makes it, and the last that leaves takes it away.
//!
//! Usually Docker routes the whole range to the network's bridge, which has the VPC's first address. If a local network or a VPN overlaps
//! the range, the bridge gets another address, and the network helper routes only the tasks' addresses to it.

use std::collections::{BTreeSet, HashMap};
use std::net::Ipv4Addr;
use std::time::Duration;

use bollard::Docker;
use bollard::models::{ContainerInspectResponse, Ipam, IpamConfig, NetworkCreateRequest};
use bollard::query_parameters::{InspectNetworkOptions, ListNetworksOptionsBuilder};
use drydock_engine::{Address, FailureKind, RuntimeError};
use drydock_model::cidr::Cidr;
use tokio::sync::Mutex;

use super::routes::{self, Overlap, Route, overlapping_bridge};
use super::{DockerRuntime, error, failed};
use crate::netlink::index_of;

/// The range of a network that agents made, by which these networks are found.
pub const LABEL_VPC_CIDR: &str = "drydock.vpc-cidr";

/// How often an agent retries while a Docker network holds the range, and the pause before each retry.
const RETRIES: u32 = 100;
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Ranges whose networks are known to be there.
pub(crate) type Known = Mutex<BTreeSet<Cidr>>;

/// The name of the network for a task's address; it is made where there is none.
pub(crate) async fn ensure(runtime: &DockerRuntime, address: &Address) -> Result<String, RuntimeError> {
    if let Some(own) = &runtime.settings.awsvpc_network {
        return Ok(own.clone());
    }
    let range = address.subnet.vpc();
    let name = name(range);
    // Held while one is made: the others of this agent wait for it instead of making it, too.
    let mut known = runtime.vpcs.lock().await;
    if !known.contains(&range) {
        find_or_make(runtime, range, &name).await?;
        known.insert(range);
    }
    let task = address.private_ipv4;
    if index_of(&overlapping_bridge(range)).is_ok()
        && let Some(user) = Overlap::with(range).user_of(task)
    {
        return Err(failed(format!(
            "the task's address {task} is in use on this machine, by {user}: run the task in another subnet than {}",
            address.subnet
        )));
    }
    Ok(name)
}

/// The machine's address in a pause container's VPC, if that VPC overlaps the machine's routes.
pub(crate) fn moved_gateway(seen: &ContainerInspectResponse) -> Option<Ipv4Addr> {
    seen.network_settings.as_ref()?.networks.as_ref()?.iter().find_map(|(network, endpoint)| {
        let gateway: Ipv4Addr = endpoint.gateway.as_deref()?.parse().ok()?;
        let range = Cidr::around(gateway, 32).vpc();
        (*network == name(range) && gateway != range.router()).then_some(gateway)
    })
}

/// Fails if a task needs a route from the network helper, and has none.
pub(super) fn check_route(seen: &ContainerInspectResponse, address: &Address) -> Result<(), RuntimeError> {
    if moved_gateway(seen).is_none() || is_routed(Cidr::around(address.private_ipv4, 32)) {
        return Ok(());
    }
    Err(conflict(
        address.subnet.vpc(),
        "a route, and the network helper can't add the task's route (see the agent's log)",
    ))
}

/// It was there, and isn't any more: another agent left, or somebody removed it.
pub(crate) async fn forget(runtime: &DockerRuntime) {
    runtime.vpcs.lock().await.clear();
}

fn name(range: Cidr) -> String {
    format!("drydock-vpc-{}-{}", range.first(), range.prefix())
}

async fn is_there(runtime: &DockerRuntime, name: &str) -> Result<bool, RuntimeError> {
    match runtime.docker.inspect_network(name, None::<InspectNetworkOptions>).await.map_err(|cause| error(&cause)) {
        Ok(_) => Ok(true),
        Err(RuntimeError { kind: FailureKind::NotFound, .. }) => Ok(false),
        Err(error) => Err(error),
    }
}

/// While another agent creates or removes the network, Docker doesn't show the network, but its range and its route are taken.
async fn find_or_make(runtime: &DockerRuntime, range: Cidr, name: &str) -> Result<(), RuntimeError> {
    let mut retries = RETRIES;
    while !is_there(runtime, name).await? {
        let overlap = Overlap::with(range);
        let is_docker = |route: &Route| route.range == range && route.device.starts_with("br-");
        let in_use = |route: &Route| conflict(range, &format!("a route, {} on {}", route.range, route.device));
        let made = match overlap.routes.first() {
            None => make(runtime, range, name, None).await,
            Some(route) if overlap.routes.iter().any(is_docker) => Err(in_use(route)),
            Some(route) => {
                let gateway = overlap.gateway().filter(|_| runtime.helper.is_some()).ok_or_else(|| in_use(route))?;
                make(runtime, range, name, Some(gateway)).await
            }
        };
        match made {
            Err(error) if error.kind == FailureKind::Failed && retries > 0 => retries -= 1,
            result => return result,
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    Ok(())
}

async fn make(
    runtime: &DockerRuntime,
    range: Cidr,
    name: &str,
    moved_gateway: Option<Ipv4Addr>,
) -> Result<(), RuntimeError> {
    let gateway = moved_gateway.unwrap_or(range.router());
    let config =
        IpamConfig { subnet: Some(range.to_string()), gateway: Some(gateway.to_string()), ..Default::default() };
    let without_route = HashMap::from([
        ("com.docker.network.bridge.name".to_owned(), overlapping_bridge(range)),
        ("com.docker.network.bridge.inhibit_ipv4".to_owned(), "true".to_owned()),
    ]);
    let request = NetworkCreateRequest {
        name: name.to_owned(),
        driver: Some("bridge".to_owned()),
        ipam: Some(Ipam { config: Some(vec![config]), ..Default::default() }),
        options: moved_gateway.map(|_| without_route),
        labels: Some(HashMap::from([(LABEL_VPC_CIDR.to_owned(), range.to_string())])),
        ..Default::default()
    };
    let Err(cause) = runtime.docker.create_network(request).await else { return Ok(()) };
    let cause = error(&cause);
    if cause.kind == FailureKind::Unavailable {
        return Err(cause);
    }
    Err(conflict(range, &format!("a network of Docker's ({})", cause.message)))
}

fn conflict(range: Cidr, with: &str) -> RuntimeError {
    failed(format!(
        "the VPC's range {range} is in use on this machine, by {with}: describe the subnet with another cidr, or choose \
         another vpcCidr (drydock names put)"
    ))
}

/// Removes the networks that nobody uses any more, and names them. Docker keeps those that have containers; whoever needs one
/// again makes it again.
pub(crate) async fn leave(docker: &Docker) -> Vec<String> {
    let filters = HashMap::from([("label".to_owned(), vec![LABEL_VPC_CIDR.to_owned()])]);
    let options = ListNetworksOptionsBuilder::default().filters(&filters).build();
    let networks = docker.list_networks(Some(options)).await.unwrap_or_default();
    let mut left = Vec::new();
    for name in networks.into_iter().filter_map(|network| network.name) {
        match docker.remove_network(&name).await {
            Ok(()) => left.push(name),
            Err(error) => tracing::debug!(%error, name, "the network stays: others use it"),
        }
    }
    left
}

/// Whether this machine has a route to exactly this range.
pub(crate) fn is_routed(range: Cidr) -> bool {
    routes::all().iter().any(|route| route.range == range)
}

/// The bridge of a VPC's Docker network.
pub(crate) fn device_of(range: Cidr) -> Option<String> {
    let bridge = overlapping_bridge(range);
    if index_of(&bridge).is_ok() {
        return Some(bridge);
    }
    routes::all().into_iter().find(|route| route.range == range).map(|route| route.device)
}

/// Whether this machine sends by this router what it has no other route for.
pub(crate) fn is_default_router(router: &str) -> bool {
    let default = routes::all().into_iter().find(|route| route.range.prefix() == 0);
    default.and_then(|route| route.router).is_some_and(|address| router.parse() == Ok(address))
}

/// The first of the ranges that nothing on this machine uses: no route, and no network of Docker's but those that agents
/// made.
///
/// # Errors
/// Docker can't be asked.
pub async fn free_range(docker: &Docker, candidates: &[Cidr]) -> Result<Option<Cidr>, RuntimeError> {
    let networks = docker.list_networks(None::<bollard::query_parameters::ListNetworksOptions>).await;
    let networks = networks.map_err(|cause| error(&cause))?;
    let own = |network: &bollard::models::Network| {
        network.labels.as_ref().and_then(|labels| labels.get(LABEL_VPC_CIDR)).and_then(|range| range.parse().ok())
    };
    let ours: BTreeSet<Cidr> = networks.iter().filter_map(own).collect();
    let theirs = networks.iter().filter(|network| own(network).is_none());
    let theirs = theirs.filter_map(|network| network.ipam.as_ref()?.config.as_ref());
    let theirs = theirs.flatten().filter_map(|config| config.subnet.as_deref()?.parse().ok());
    let taken: Vec<Cidr> = theirs.collect();
    let routes = routes::all();
    let is_taken =
        |range: Cidr| taken.iter().any(|taken| taken.overlaps(range)) || routes.iter().any(|route| route.claims(range));
    Ok(candidates.iter().copied().find(|range| ours.contains(range) || !is_taken(*range)))
}
