//! Ports of the machine that lead to a container: in bridge mode by Docker, which gives single ones; for a range, which it
//! doesn't know, some in a row are looked for, by listening on them for a moment. In host mode they are the container's own, and
//! nobody else may have them when it starts.

use std::collections::{BTreeMap, HashMap};
use std::io::ErrorKind;
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::os::unix::net::UnixListener;
use std::sync::{Mutex, PoisonError};

use bollard::models::{ContainerCreateBody, ContainerStateStatusEnum, PortBinding};
use bollard::query_parameters::{ListContainersOptionsBuilder, RemoveContainerOptionsBuilder};
use drydock_engine::{ContainerSpec, DYNAMIC_PORTS, PortRange, RuntimeError};
use drydock_proto::ecs::{ContainerDefinition, PortMapping, TransportProtocol};

use super::complaints::Complaint;
use super::{DockerRuntime, LABEL_HOST_PORTS, LABEL_PORT_RANGES, LABEL_TASK, connection, error, failed, forwards};
use crate::config::DockerConfig;

/// Starts of a container whose range of ports somebody else was faster to take; then it fails.
const RANGE_TRIES: u32 = 5;

type Bindings = HashMap<String, Option<Vec<PortBinding>>>;

/// `80/tcp` with its mapping, but for ranges.
pub(crate) fn single(definition: &ContainerDefinition) -> impl Iterator<Item = (String, &PortMapping)> {
    definition.port_mappings.iter().filter(|mapping| mapping.container_port_range.is_none()).map(|mapping| {
        let protocol = if mapping.protocol() == TransportProtocol::Udp { "udp" } else { "tcp" };
        (format!("{}/{protocol}", mapping.container_port()), mapping)
    })
}

fn docker_port(port: u16, udp: bool) -> String {
    format!("{port}/{}", if udp { "udp" } else { "tcp" })
}

/// Each port of the ranges.
pub(crate) fn ranged(definition: &ContainerDefinition) -> impl Iterator<Item = String> {
    PortRange::of(definition).flat_map(|range| range.ports().map(move |port| docker_port(port, range.udp)))
}

/// Ports of the host that are to lead to a container in bridge mode.
///
/// # Errors
/// There aren't as many free ones in a row as a range asks for.
pub(crate) fn bindings(spec: &ContainerSpec, settings: &DockerConfig) -> Result<Bindings, RuntimeError> {
    let mut out = Bindings::new();
    for (port, mapping) in single(spec.definition()) {
        let host_port = mapping.host_port.filter(|port| *port != 0).map(|port| port.to_string());
        if host_port.is_some() && settings.port_forwarder.is_some() {
            continue;
        }
        out.entry(port).or_default().get_or_insert_default().push(binding(settings, host_port));
    }
    for range in PortRange::of(spec.definition()) {
        // Where it begins differs from task to task, so that two rarely choose the same.
        place(&mut out, settings, range, start_of_search(spec))?;
    }
    Ok(out)
}

fn binding(settings: &DockerConfig, host_port: Option<String>) -> PortBinding {
    PortBinding { host_ip: Some(settings.bind_ip.clone()), host_port }
}

/// Gives a range the first free ports in a row from `start` on.
fn place(out: &mut Bindings, settings: &DockerConfig, range: PortRange, start: u16) -> Result<(), RuntimeError> {
    let first = range.place(start, |port| is_free(&settings.bind_ip, port, range.udp));
    let first = first.ok_or_else(|| failed(format!("no {range} ports of the instance in a row are free")))?;
    for (port, host) in range.ports().zip(first..) {
        out.insert(docker_port(port, range.udp), Some(vec![binding(settings, Some(host.to_string()))]));
    }
    Ok(())
}

fn start_of_search(spec: &ContainerSpec) -> u16 {
    let digits = spec.task.task_id().get(..4).and_then(|digits| u16::from_str_radix(digits, 16).ok());
    let count = DYNAMIC_PORTS.end() - DYNAMIC_PORTS.start();
    DYNAMIC_PORTS.start() + digits.unwrap_or_default() % count
}

/// Whether nobody on this machine listens there. Docker sees it again when the container starts.
fn is_free(ip: &str, port: u16, udp: bool) -> bool {
    if udp { UdpSocket::bind((ip, port)).is_ok() } else { TcpListener::bind((ip, port)).is_ok() }
}

/// Ports that containers in host mode listen on, by their ids: as their labels say.
#[derive(Debug, Default)]
pub(crate) struct Wanted {
    by_container: Mutex<BTreeMap<String, Vec<String>>>,
    /// Those that lead to containers in bridge mode, where somebody else listens on them.
    pub(crate) forwards: forwards::Forwards,
}

impl Wanted {
    fn locked(&self) -> std::sync::MutexGuard<'_, BTreeMap<String, Vec<String>>> {
        self.by_container.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn see(&self, runtime_id: Option<&str>, labels: Option<&HashMap<String, String>>) {
        let ports = labels.and_then(|labels| labels.get(LABEL_HOST_PORTS));
        if let (Some(id), Some(ports)) = (runtime_id, ports) {
            self.locked().entry(id.to_owned()).or_insert_with(|| ports.split(',').map(str::to_owned).collect());
        }
    }
}

/// The container is to be removed, or gone.
pub(crate) fn forget(runtime: &DockerRuntime, runtime_id: &str) {
    runtime.wanted_ports.locked().remove(runtime_id);
    forwards::forget(runtime, runtime_id);
}

/// Starts a container, unless somebody has its ports. Returns its id, which is another one where it was made again.
pub(crate) async fn start(runtime: &DockerRuntime, runtime_id: &str) -> Result<String, RuntimeError> {
    forwards::claim(runtime, runtime_id).await?;
    let started = start_claimed(runtime, runtime_id).await;
    if started.is_err() {
        forwards::forget(runtime, runtime_id);
    }
    started
}

async fn start_claimed(runtime: &DockerRuntime, runtime_id: &str) -> Result<String, RuntimeError> {
    let has_host_ports = runtime.wanted_ports.locked().contains_key(runtime_id);
    if has_host_ports && runs(runtime, runtime_id).await? {
        // An earlier try did it, whose answer was lost: the ports are held by this very container.
        return Ok(runtime_id.to_owned());
    }
    // Held until it runs: from then on others see it.
    let _claims = claim(runtime, runtime_id).await?;
    let mut id = runtime_id.to_owned();
    for attempt in 1.. {
        let Err(cause) = runtime.start_known(&id).await else { break };
        let again =
            if attempt < RANGE_TRIES { Box::pin(with_other_ports(runtime, &id, &cause.message)).await? } else { None };
        id = again.ok_or(cause)?;
    }
    Ok(id)
}

async fn runs(runtime: &DockerRuntime, runtime_id: &str) -> Result<bool, RuntimeError> {
    let seen = connection::inspect(&runtime.docker, runtime_id, None).await.map_err(|cause| error(&cause))?;
    Ok(seen.state.and_then(|state| state.running).unwrap_or_default())
}

/// The ports of a container in host mode, for the moment of its start. Two that start at once on one machine would both find a
/// port free, and the kernel lets both have it where both say that they share it.
async fn claim(runtime: &DockerRuntime, runtime_id: &str) -> Result<Vec<UnixListener>, RuntimeError> {
    let Some(ports) = runtime.wanted_ports.locked().get(runtime_id).cloned() else { return Ok(Vec::new()) };
    let taken = |port: &str, by: &str| failed(format!("port {port} of the host is already allocated, by {by}"));
    let mut claims = Vec::new();
    if runtime.is_local() {
        for port in &ports {
            // A name that the kernel gives once, and that goes with whoever has it.
            match crate::kernel::bind_abstract(&format!("drydock/host-port/{port}")) {
                Ok(claim) => claims.push(claim),
                Err(cause) if cause.kind() == ErrorKind::AddrInUse => {
                    return Err(taken(port, "a container that is being started"));
                }
                Err(cause) => return Err(failed(format!("port {port} of the host can't be claimed: {cause}"))),
            }
            if is_held(port) {
                return Err(taken(port, "a process of the machine"));
            }
        }
    }
    let filters = HashMap::from([("label".to_owned(), vec![LABEL_HOST_PORTS.to_owned()])]);
    let options = ListContainersOptionsBuilder::default().filters(&filters).build();
    let running = connection::list(&runtime.docker, options).await.map_err(|cause| error(&cause))?;
    for other in running.into_iter().filter(|other| other.id.as_deref() != Some(runtime_id)) {
        let labels = other.labels.unwrap_or_default();
        let theirs = labels.get(LABEL_HOST_PORTS).map(String::as_str).unwrap_or_default();
        if let Some(port) = theirs.split(',').find(|theirs| ports.iter().any(|port| port == theirs)) {
            let task = labels.get(LABEL_TASK).map(String::as_str).unwrap_or_default();
            return Err(taken(port, &format!("a container of {task}")));
        }
    }
    Ok(claims)
}

/// Whether somebody has a port (`80/tcp`) for all of the machine's addresses. One that he has for some of them alone may be had
/// for others, which the container knows.
fn is_held(port: &str) -> bool {
    /// One of the loopback device that nobody uses by itself.
    const PROBE: Ipv4Addr = Ipv4Addr::new(127, 113, 97, 5);
    let (number, protocol) = port.split_once('/').unwrap_or((port, "tcp"));
    let Ok(number) = number.parse::<u16>() else { return false };
    let tried = match protocol {
        "udp" => UdpSocket::bind((PROBE, number)).map(drop),
        _ => TcpListener::bind((PROBE, number)).map(drop),
    };
    tried.is_err_and(|cause| cause.kind() == ErrorKind::AddrInUse)
}

/// The ports of a range were free when they were looked for, and one of them isn't any more: makes the container again, with
/// others. `None` where that isn't what happened.
async fn with_other_ports(
    runtime: &DockerRuntime,
    runtime_id: &str,
    message: &str,
) -> Result<Option<String>, RuntimeError> {
    if !Complaint::PortTaken.is_in(message) {
        return Ok(None);
    }
    let seen = connection::inspect(&runtime.docker, runtime_id, None).await.map_err(|cause| error(&cause))?;
    // One that ran has files of its own.
    let is_new = seen.state.and_then(|state| state.status) == Some(ContainerStateStatusEnum::CREATED);
    let (Some(name), Some(config), Some(mut host), true) = (seen.name, seen.config, seen.host_config, is_new) else {
        return Ok(None);
    };
    let labels = config.labels.clone().unwrap_or_default();
    let ranges = labels.get(LABEL_PORT_RANGES).map(String::as_str).unwrap_or_default();
    let bindings = host.port_bindings.get_or_insert_default();
    let mut moved = false;
    for range in ranges.split(',').filter_map(|range| range.parse::<PortRange>().ok()) {
        let given = |port| bindings.get(&docker_port(port, range.udp))?.as_ref()?.first()?.host_port.clone();
        let hosts: Vec<String> = range.ports().filter_map(given).collect();
        if hosts.iter().any(|port| names(message, port)) {
            let last = hosts.last().and_then(|port| port.parse::<u16>().ok()).unwrap_or_default();
            place(bindings, &runtime.settings, range, last.saturating_add(1))?;
            moved = true;
        }
    }
    // What Docker tells of a container has the form of what it is made by.
    let body = serde_json::to_value(config).and_then(serde_json::from_value::<ContainerCreateBody>);
    let Ok(body) = body else { return Ok(None) };
    if !moved {
        return Ok(None);
    }
    runtime.forget(runtime_id);
    let options = RemoveContainerOptionsBuilder::default().v(true).build();
    runtime.docker.remove_container(runtime_id, Some(options)).await.map_err(|cause| error(&cause))?;
    let task_arn = labels.get(LABEL_TASK).cloned().unwrap_or_default();
    // Its name for itself was Docker's id.
    let hostname = body.hostname.filter(|own| !runtime_id.starts_with(own.as_str()));
    let body = ContainerCreateBody { host_config: Some(host), hostname, ..body };
    runtime.create_named(name.trim_start_matches('/'), &task_arn, body).await.map(|made| Some(made.id))
}

/// Whether Docker's complaint is about this port: `0.0.0.0:PORT`.
fn names(message: &str, port: &str) -> bool {
    let place = format!(":{port}");
    message.split(&place).skip(1).any(|rest| !rest.starts_with(|next: char| next.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::names;

    #[test]
    fn a_complaint_names_a_port() {
        let text = "Bind for 0.0.0.0:32769 failed: port is already allocated";
        assert!(names(text, "32769"));
        assert!(!names(text, "3276") && !names(text, "32768"));
        assert!(names("listen tcp4 0.0.0.0:40000: bind: address already in use", "40000"));
    }
}
