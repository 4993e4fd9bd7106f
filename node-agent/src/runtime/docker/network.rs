//! The namespaces that a task's containers share: the pause container.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use bollard::models::{
    ContainerCreateBody, ContainerInspectResponse, EndpointIpamConfig, EndpointSettings, HostConfig, NetworkingConfig,
};
use bollard::query_parameters::{
    ListContainersOptionsBuilder, RemoveContainerOptionsBuilder, StopContainerOptionsBuilder,
};
use drydock_engine::{
    Address, FailureKind, PauseContainer, ProvidedNetwork, RuntimeError, TaskSpec, elastic_network_interface,
    given_address, given_network,
};
use drydock_proto::ecs::{ContainerDefinition, IpcMode, NetworkMode, PidMode};

use super::complaints::Complaint;
use super::{
    DockerRuntime, LABEL_CONTAINER, LABEL_INSTANCE, LABEL_TASK, LOST, Made, PAUSE, connection, create, error, failed,
    gate, gone_is_fine, of_machine, pause, public, vpc,
};

/// Docker's own network, for a task whose controllers gave it no address.
const DEFAULT_NETWORK: &str = "bridge";

/// Creates and starts a task's pause container, or finds it; says what address it has. Returns once nothing gets in that the
/// task's security groups don't let in.
pub(crate) async fn provide(runtime: &DockerRuntime, task: &Arc<TaskSpec>) -> Result<ProvidedNetwork, RuntimeError> {
    // Only a few settings of a task definition reach the pause container, so all other failures are the machine's.
    let blame = |error: RuntimeError| {
        if Complaint::BadNetworkSetting.is_in(&error.message) { error } else { of_machine(error) }
    };
    Box::pin(set_up(runtime, task)).await.map_err(blame)
}

async fn set_up(runtime: &DockerRuntime, task: &Arc<TaskSpec>) -> Result<ProvidedNetwork, RuntimeError> {
    let image = pause::ensure(&runtime.docker).await?;
    let address = given_address(task);
    let network = match &address {
        Some(address) => vpc::ensure(runtime, address).await?,
        None => DEFAULT_NETWORK.to_owned(),
    };
    if let Some(helper) = runtime.helper.clone().filter(|_| address.is_some()) {
        // The first task needs the helper as soon as its namespace exists. The helper logs why it can't start.
        tokio::spawn(async move { drop(helper.connect().await) });
    }
    let holding = Box::pin(hold(runtime, task, &image, &network, address.as_ref()));
    let (made, is_new) = runtime.lanes.run(!task.assigned.targets.is_empty(), holding).await?;
    let pause = Some(PauseContainer { runtime_id: made.id.clone(), is_new });
    if task.network_mode() != NetworkMode::Awsvpc {
        return Ok(ProvidedNetwork { pause, ..ProvidedNetwork::default() });
    }
    let seen = connection::inspect(&runtime.docker, &made.id, None).await.map_err(|cause| error(&cause))?;
    // One that was there may have a filter of before.
    guard(runtime, task, &seen, !made.is_new).await?;
    runtime.follow(&seen).await;
    if let Some(address) = address {
        vpc::check_route(&seen, &address)?;
        return Ok(ProvidedNetwork { pause, ..given_network(task, &address, public::of(&seen)) });
    }
    let networks = seen.network_settings.and_then(|settings| settings.networks).unwrap_or_default();
    // Podman has another name for its default network. The container is in no other.
    let endpoint = networks.values().next();
    let address = endpoint.and_then(|endpoint| endpoint.ip_address.clone()).filter(|address| !address.is_empty());
    let address = address.ok_or_else(|| failed("Docker gave the task no address"))?;
    let mac = endpoint.and_then(|endpoint| endpoint.mac_address.clone()).unwrap_or_default();
    Ok(ProvidedNetwork { pause, ..elastic_network_interface(task, &address, &mac) })
}

/// Has the pause container run, and says whether it didn't before. One that can't have its public address does without.
async fn hold(
    runtime: &DockerRuntime,
    task: &TaskSpec,
    image: &str,
    network: &str,
    address: Option<&Address>,
) -> Result<(Made, bool), RuntimeError> {
    let _cgroup = runtime.cgroups.hold(task);
    loop {
        let public = public::choose(runtime, task, address.map(|address| address.private_ipv4)).await?;
        let mut body = body(runtime, task, image.to_owned(), network, address);
        super::published::prepare_network(runtime, task, &mut body);
        super::aws_hold::prepare_pause(task, &mut body)?;
        if let Some(public) = public {
            public::publish(&mut body, task, public);
        }
        let made = match runtime.create_named(&create::name(task, PAUSE), task.task_arn(), body).await {
            Ok(made) => made,
            Err(error) => return Err(not_started(runtime, error, None).await),
        };
        let is_new = made.is_new || !runs(runtime, &made.id).await?;
        let Err(error) = runtime.start_known(&made.id).await else { return Ok((made, is_new)) };
        if let Some(address) = address
            && is_held(&error)
            && is_used_by_another_vpc(runtime, task, address).await?
        {
            // The container is bound to the address.
            runtime.remove_known(&made.id).await?;
            let message = format!("a task of another cluster on this Docker engine has {}", address.private_ipv4);
            return Err(RuntimeError { kind: FailureKind::AddressTaken, message });
        }
        let Some(public) = public.filter(|public| public::is_missing(*public, &error)) else {
            return Err(not_started(runtime, error, Some(&made.id)).await);
        };
        tracing::warn!(%error, task = task.task_arn(), %public, "the task has no public address");
        runtime.public.refuse(task.task_arn());
        runtime.remove_known(&made.id).await?;
    }
}

fn is_held(error: &RuntimeError) -> bool {
    Complaint::AddressHeld.is_in(&error.message)
}

async fn is_used_by_another_vpc(
    runtime: &DockerRuntime,
    task: &TaskSpec,
    address: &Address,
) -> Result<bool, RuntimeError> {
    let filters =
        HashMap::from([("label".to_owned(), vec![format!("{}={}", gate::LABEL_ADDRESS, address.private_ipv4)])]);
    let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
    let holders = connection::list(&runtime.docker, options).await.map_err(|cause| error(&cause))?;
    let mut vpcs = holders.iter().filter_map(|holder| holder.labels.as_ref()?.get(gate::LABEL_VPC));
    Ok(vpcs.any(|vpc| *vpc != task.assigned.vpc_id))
}

/// Whether a container that was there runs: one that has ended is started again, in another namespace.
async fn runs(runtime: &DockerRuntime, id: &str) -> Result<bool, RuntimeError> {
    let seen = connection::inspect(&runtime.docker, id, None).await.map_err(|cause| error(&cause))?;
    Ok(seen.state.and_then(|state| state.running).unwrap_or_default())
}

/// What failed may pass: the address is still held by a container that is about to go, or the network went with an agent.
async fn not_started(runtime: &DockerRuntime, error: RuntimeError, id: Option<&str>) -> RuntimeError {
    let is_passing = if is_held(&error) || error.message == LOST {
        true
    } else if Complaint::NetworkGone.is_in(&error.message) {
        // The container is bound to the one that is gone.
        vpc::forget(runtime).await;
        let options = RemoveContainerOptionsBuilder::default().force(true).build();
        match id {
            Some(id) => runtime.docker.remove_container(id, Some(options)).await.is_ok(),
            None => true,
        }
    } else {
        false
    };
    let kind = if is_passing { FailureKind::Unavailable } else { error.kind };
    RuntimeError { kind, ..error }
}

/// Lets in what the task's security groups let in; everything, where they have no rules.
async fn guard(
    runtime: &DockerRuntime,
    task: &TaskSpec,
    seen: &ContainerInspectResponse,
    may_be_closed: bool,
) -> Result<(), RuntimeError> {
    let pid = seen.state.as_ref().and_then(|state| state.pid).filter(|pid| *pid > 0);
    let (Some(id), Some(pid)) = (seen.id.as_deref(), pid) else {
        return Err(failed("the task's pause container doesn't run"));
    };
    if task.assigned.ingress.is_some() {
        return runtime.gate.guard(&runtime.docker, task, (id, pid), vpc::moved_gateway(seen)).await;
    }
    if may_be_closed && let Err(error) = runtime.gate.open(task.task_arn(), (id, pid)).await {
        // Whoever can't open a filter couldn't close one.
        tracing::debug!(%error, task = task.task_arn(), "no filter of a security group was removed");
    }
    Ok(())
}

/// Lets in what the security groups of a running task let in now.
pub(crate) async fn admit(runtime: &DockerRuntime, task: &TaskSpec) -> Result<(), RuntimeError> {
    let name = create::name(task, PAUSE);
    let seen = connection::inspect(&runtime.docker, &name, None).await.map_err(|cause| error(&cause))?;
    guard(runtime, task, &seen, true).await
}

fn body(
    runtime: &DockerRuntime,
    task: &TaskSpec,
    image: String,
    network: &str,
    address: Option<&Address>,
) -> ContainerCreateBody {
    let awsvpc = task.network_mode() == NetworkMode::Awsvpc;
    // Docker takes names and addresses from who owns the namespace.
    let all = |of: &dyn Fn(&ContainerDefinition) -> Vec<String>| -> Option<Vec<String>> {
        let unique: BTreeSet<String> = task.containers.iter().flat_map(of).collect();
        (awsvpc && !unique.is_empty()).then(|| unique.into_iter().collect())
    };
    let mut sysctls: HashMap<String, String> = task
        .containers
        .iter()
        .flat_map(|container| create::sysctls(container, true))
        .filter(|(name, _)| awsvpc && name.starts_with("net."))
        .collect();
    super::fargate::restrict_ports(task, &mut sysctls);
    let mut labels = create::labels(task, PAUSE, &runtime.instance);
    labels.extend(address.into_iter().flat_map(|address| gate::labels(task, address.private_ipv4)));
    let endpoint = address.map(|address| EndpointSettings {
        ipam_config: Some(EndpointIpamConfig {
            ipv4_address: Some(address.private_ipv4.to_string()),
            ..Default::default()
        }),
        mac_address: Some(address.mac_address.clone()),
        ..Default::default()
    });
    let endpoints = endpoint.map(|endpoint| HashMap::from([(network.to_owned(), endpoint)]));
    ContainerCreateBody {
        image: Some(image),
        // That of its interface, as ECS's agent has it. All containers of the task have it, and Docker's hosts file tells its address.
        hostname: private_dns_name(task).filter(|_| awsvpc),
        entrypoint: Some(vec![pause::PROGRAM.to_owned()]),
        labels: Some(labels),
        networking_config: endpoints.map(|endpoints| NetworkingConfig { endpoints_config: Some(endpoints) }),
        host_config: Some(HostConfig {
            network_mode: Some(if awsvpc { network } else { "none" }.to_owned()),
            dns: all(&|container| container.dns_servers.clone()),
            dns_search: all(&|container| container.dns_search_domains.clone()),
            extra_hosts: all(&|container| create::extra_hosts(container, task)),
            sysctls: Some(sysctls),
            init: (task.definition.pid_mode() == PidMode::Task).then_some(true),
            ipc_mode: (task.definition.ipc_mode() == IpcMode::Task).then(|| "shareable".to_owned()),
            cgroup_parent: runtime.cgroups.provide(task),
            ..Default::default()
        }),
        ..Default::default()
    }
}

pub(super) fn private_dns_name(task: &TaskSpec) -> Option<String> {
    let details = &task.assigned.attachments.first()?.details;
    details.iter().find(|detail| detail.name() == "privateDnsName")?.value.clone()
}

/// Removes a task's pause container, wherever it is.
pub(crate) async fn release(runtime: &DockerRuntime, task_arn: &str) -> Result<(), RuntimeError> {
    runtime.gate.forget(task_arn);
    runtime.public.forget(task_arn);
    let label = |name: &str, value: &str| format!("{name}={value}");
    let labels =
        vec![label(LABEL_INSTANCE, &runtime.instance), label(LABEL_TASK, task_arn), label(LABEL_CONTAINER, PAUSE)];
    let filters = HashMap::from([("label".to_owned(), labels)]);
    let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
    let found = connection::list(&runtime.docker, options).await.map_err(|cause| error(&cause))?;
    for id in found.into_iter().filter_map(|one| one.id) {
        match runtime.remove_known(&id).await {
            // Podman keeps it as long as the others, which are kept for their logs. Its address is free once it has ended, and
            // it goes when the task is forgotten.
            Err(cause) if Complaint::HasDependents.is_in(&cause.message) => {
                let options = StopContainerOptionsBuilder::default().t(0).build();
                gone_is_fine(runtime.docker.stop_container(&id, Some(options)).await)?;
            }
            removed => removed?,
        }
    }
    Ok(())
}
