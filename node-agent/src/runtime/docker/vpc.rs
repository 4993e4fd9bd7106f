//! The Docker network that carries a VPC: one for the whole range, since Docker lets nothing from one of its networks into
//! another, and subnets of a VPC reach each other. All agents of an engine share it, those of other control planes too;
//! whoever needs it first makes it, and the last that leaves takes it away.

use std::collections::{BTreeSet, HashMap};
use std::net::Ipv4Addr;
use std::time::Duration;

use bollard::Docker;
use bollard::models::{Ipam, IpamConfig, NetworkCreateRequest};
use bollard::query_parameters::{InspectNetworkOptions, ListNetworksOptionsBuilder};
use drydock_engine::{FailureKind, RuntimeError};
use drydock_model::cidr::Cidr;
use tokio::sync::Mutex;

use super::{DockerRuntime, error, failed};

/// The range of a network that agents made, by which these networks are found.
pub const LABEL_VPC_CIDR: &str = "drydock.vpc-cidr";

/// How often an agent retries while a Docker network holds the range, and the pause before each retry.
const RETRIES: u32 = 100;
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Where Linux tells its IPv4 routes.
const ROUTES: &str = "/proc/net/route";

/// Ranges whose networks are known to be there.
pub(crate) type Known = Mutex<BTreeSet<Cidr>>;

/// The name of the network that a subnet's tasks are in; it is made where there is none.
pub(crate) async fn ensure(runtime: &DockerRuntime, subnet: Cidr) -> Result<String, RuntimeError> {
    if let Some(own) = &runtime.settings.awsvpc_network {
        return Ok(own.clone());
    }
    let range = subnet.vpc();
    let name = name(range);
    // Held while one is made: the others of this agent wait for it instead of making it, too.
    let mut known = runtime.vpcs.lock().await;
    if !known.contains(&range) {
        find_or_make(runtime, range, &name).await?;
        known.insert(range);
    }
    Ok(name)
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
    let is_lasting =
        |route: &Route| route.range.overlaps(range) && (route.range != range || !route.device.starts_with("br-"));
    let mut retries = if routes().iter().any(is_lasting) { 0 } else { RETRIES };
    while !is_there(runtime, name).await? {
        match make(runtime, range, name).await {
            Err(error) if error.kind == FailureKind::Failed && retries > 0 => retries -= 1,
            result => return result,
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    Ok(())
}

async fn make(runtime: &DockerRuntime, range: Cidr, name: &str) -> Result<(), RuntimeError> {
    if let Some(taken) = routes().into_iter().find(|route| route.range.overlaps(range)) {
        return Err(conflict(range, &format!("a route of this machine, {} by {}", taken.range, taken.device)));
    }
    let config =
        IpamConfig { subnet: Some(range.to_string()), gateway: Some(range.router().to_string()), ..Default::default() };
    let request = NetworkCreateRequest {
        name: name.to_owned(),
        driver: Some("bridge".to_owned()),
        ipam: Some(Ipam { config: Some(vec![config]), ..Default::default() }),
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

/// Where a machine sends packets.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Route {
    /// To these addresses.
    range: Cidr,
    /// By this device.
    device: String,
}

/// The routes of this machine, but for those to everywhere else. None where it isn't a Linux that tells them.
fn routes() -> Vec<Route> {
    read_routes(&std::fs::read_to_string(ROUTES).unwrap_or_default())
}

/// Whether this machine has a route to a range.
pub(crate) fn is_routed(range: Cidr) -> bool {
    device_of(range).is_some()
}

/// The device of this machine's route to a range. For a VPC, that is the bridge of its Docker network.
pub(crate) fn device_of(range: Cidr) -> Option<String> {
    routes().into_iter().find(|route| route.range == range).map(|route| route.device)
}

/// Whether this machine sends by this router what it has no other route for.
pub(crate) fn is_default_router(router: &str) -> bool {
    let own = read_default_router(&std::fs::read_to_string(ROUTES).unwrap_or_default());
    own.is_some_and(|own| router.parse() == Ok(own))
}

/// The third column of the line without a destination.
fn read_default_router(text: &str) -> Option<Ipv4Addr> {
    text.lines().skip(1).find_map(|line| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        (number(columns.get(7)?)? == 0).then_some(number(columns.get(2)?)?.into())
    })
}

/// Numbers are hexadecimal, in the machine's byte order.
fn number(text: &str) -> Option<u32> {
    u32::from_str_radix(text, 16).ok().map(|bits| u32::from_be_bytes(bits.to_ne_bytes()))
}

/// Lines of device, destination, and mask in the eighth column.
fn read_routes(text: &str) -> Vec<Route> {
    let route = |line: &str| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        let (first, mask) = (number(columns.get(1)?)?, number(columns.get(7)?)?);
        let prefix = u8::try_from(mask.leading_ones()).ok().filter(|prefix| *prefix > 0)?;
        Some(Route { range: Cidr::around(first.into(), prefix), device: (*columns.first()?).to_owned() })
    };
    text.lines().skip(1).filter_map(route).collect()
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
    let taken: Vec<Cidr> = theirs.chain(routes().into_iter().map(|route| route.range)).collect();
    let is_free = |range: &&Cidr| ours.contains(range) || !taken.iter().any(|taken| taken.overlaps(**range));
    Ok(candidates.iter().find(is_free).copied())
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::{name, read_default_router, read_routes};

    #[test]
    fn routes_are_read_but_for_the_default_one() {
        let text = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n\
                    eth0\t00000000\t010200C0\t0003\t0\t0\t0\t00000000\t0\t0\t0\n\
                    docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0\n\
                    eth0\t000200C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n\nodd\n";
        let found: Vec<String> =
            read_routes(text).into_iter().map(|route| format!("{} {}", route.device, route.range)).collect();
        assert_eq!(found, ["docker0 172.17.0.0/16", "eth0 192.0.2.0/24"]);
        assert_eq!(read_default_router(text), Some([192, 0, 2, 1].into()));
        assert_eq!(name("172.31.0.0/16".parse().unwrap()), "drydock-vpc-172.31.0.0-16");
    }
}
