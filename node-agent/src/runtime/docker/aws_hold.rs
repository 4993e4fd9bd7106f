//! Leads all DNS queries of a task to the network helper while the cluster has a project of `drydock dev`. An SDK that ignores
//! `AWS_ENDPOINT_URL` then gets no address for AWS, from the container's first moment on.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::net::Ipv4Addr;
use std::sync::Arc;

use bollard::models::ContainerCreateBody;
use bollard::query_parameters::InspectNetworkOptions;
use drydock_engine::{ContainerSpec, RuntimeError, TaskSpec};
use drydock_model::cidr::Cidr;
use drydock_proto::ecs::NetworkMode;

use super::{DockerRuntime, error, failed, machine_fault};
use crate::helper::{Helper, Hold, LABEL_HOLD};

/// The name servers of containers in `host` mode. The range is so large that two containers hardly ever get the same address.
const HOST_SERVERS: Cidr = Cidr::around(Ipv4Addr::new(127, 64, 0, 0), 10);

/// Completes the request for a task's pause container.
pub(super) fn prepare_pause(task: &TaskSpec, body: &mut ContainerCreateBody) -> Result<(), RuntimeError> {
    let is_held = task.assigned.holds_aws_calls && task.network_mode() == NetworkMode::Awsvpc;
    if is_held { label(body, &Hold::Usual) } else { Ok(()) }
}

/// Completes the request for any other container.
pub(super) async fn prepare(
    runtime: &DockerRuntime,
    spec: &ContainerSpec,
    body: &mut ContainerCreateBody,
) -> Result<(), RuntimeError> {
    let Some(helper) = helper_for(runtime, spec).await else { return Ok(()) };
    let own_servers = spec.definition().dns_servers.iter().filter_map(|server| server.parse().ok()).collect();
    let (server, hold) = if spec.task.network_mode() == NetworkMode::Host {
        let address = reserve(runtime, helper, spec).await?;
        (address, Hold::Host { address, own_servers })
    } else {
        let Some(address) = unused_bridge_address(runtime).await? else { return label(body, &Hold::Usual) };
        (address, Hold::Bridge { own_servers })
    };
    body.host_config.get_or_insert_default().dns = Some(vec![server.to_string()]);
    label(body, &hold)
}

/// A container may start long after its creation, and again after it has exited.
pub(super) async fn before_start(runtime: &DockerRuntime, spec: &ContainerSpec) -> Result<(), RuntimeError> {
    match helper_for(runtime, spec).await {
        Some(helper) if spec.task.network_mode() == NetworkMode::Host => reserve(runtime, helper, spec).await.map(drop),
        _ => Ok(()),
    }
}

/// `None` unless the container is held and has name servers of its own. A helper that can't start has logged why.
async fn helper_for<'a>(runtime: &'a DockerRuntime, spec: &ContainerSpec) -> Option<&'a Arc<Helper>> {
    let has_resolver = !matches!(spec.task.network_mode(), NetworkMode::Awsvpc | NetworkMode::None);
    let helper = runtime.helper.as_ref().filter(|_| spec.task.assigned.holds_aws_calls && has_resolver)?;
    helper.connect().await.ok().map(|()| helper)
}

fn label(body: &mut ContainerCreateBody, hold: &Hold) -> Result<(), RuntimeError> {
    let value = serde_json::to_string(hold).map_err(|cause| failed(cause.to_string()))?;
    body.labels.get_or_insert_default().insert(LABEL_HOLD.to_owned(), value);
    Ok(())
}

/// Has the helper open the name server of a container in `host` mode, and returns its address.
async fn reserve(
    runtime: &DockerRuntime,
    helper: &Arc<Helper>,
    spec: &ContainerSpec,
) -> Result<Ipv4Addr, RuntimeError> {
    let refusal = |cause: &str| {
        machine_fault(format!(
            "a task in host mode can't be kept away from AWS, because {cause}. Use another network mode, or let tasks reach all hosts \
             with `outside: {{allow: \"*\"}}` in drydock.yaml"
        ))
    };
    if runtime.container.as_ref().is_some_and(|own| own.network_mode() != "host") {
        return Err(refusal("the agent's container isn't in the machine's network"));
    }
    let digest = BuildHasherDefault::<DefaultHasher>::default().hash_one((spec.task.task_arn(), spec.name()));
    let (first, last) = (HOST_SERVERS.first().to_bits(), HOST_SERVERS.last().to_bits());
    let address = Ipv4Addr::from_bits(first + u32::try_from(digest % u64::from(last - first)).unwrap_or_default());
    let reserved = helper.reserve(address).await;
    reserved.map(|()| address).map_err(|cause| refusal(&format!("port 53 of {address} can't be opened: {cause}")))
}

/// The last address of the default bridge, which the engine gives out last. A query for it waits in vain for ARP, and is repeated once
/// the helper is there, whereas a refused query would fail the lookup. `None` if the engine shows no IPv4 range.
async fn unused_bridge_address(runtime: &DockerRuntime) -> Result<Option<Ipv4Addr>, RuntimeError> {
    let bridge = runtime.docker.inspect_network("bridge", None::<InspectNetworkOptions>).await;
    let ranges = bridge.map_err(|cause| error(&cause))?.ipam.and_then(|ipam| ipam.config);
    let range = ranges.into_iter().flatten().find_map(|range| {
        let (address, prefix) = range.subnet.as_deref()?.split_once('/')?;
        Some(Cidr::around(address.parse().ok()?, prefix.parse().ok()?))
    });
    Ok(range.map(|range| Ipv4Addr::from_bits(range.last().to_bits() - 1)))
}
