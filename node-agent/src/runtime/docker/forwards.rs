//! Fixed ports of the host where several agents share one Docker engine, as those of `drydock up` do. Docker gives a port to one
//! container; but tasks on different instances may have the same. So whoever started the agents listens for all of them, and each
//! agent tells it where its containers are: all of them again whenever one has changed.
//!
//! One exchange is a connection to an abstract socket: an [`Update`] up, a list of [`Refused`] back, both JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use bollard::models::ContainerInspectResponse;
use drydock_engine::{ObservedState, RuntimeError};
use drydock_proto::ecs::{ContainerDefinition, PortMapping};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;

use super::{DockerRuntime, connection, error, failed, observe, of_machine, ports};
use crate::config::DockerConfig;

/// Ports of a container that are forwarded to it: `8080/tcp=127.0.0.1:80,…`.
pub(crate) const LABEL_FORWARDED: &str = "drydock.forwarded-ports";
/// Wait for whoever listens: he may have been stopped, and his ports with him.
const ANSWER_MAX: Duration = Duration::from_secs(5);
/// Bytes of an answer that are read.
const ANSWER_BYTES_MAX: u64 = 1024 * 1024;

/// A port of the host that leads to a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Forwarding {
    /// Docker's id of the container.
    pub container: String,
    /// Where to listen.
    pub listen: SocketAddr,
    /// UDP, else TCP.
    pub udp: bool,
    /// Where the container is; unset while it starts.
    pub to: Option<SocketAddr>,
}

/// What an agent tells.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    /// Which agent: the same after a restart.
    pub agent: String,
    /// It has no others. An agent that has just started doesn't know yet.
    pub whole: bool,
    /// Its forwardings.
    pub forwardings: Vec<Forwarding>,
}

/// A port that can't be listened on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refused {
    /// The place.
    pub listen: SocketAddr,
    /// UDP, else TCP.
    pub udp: bool,
    /// The operating system's reason.
    pub why: String,
}

/// The mappings of a container that are forwarded, as Docker writes ports.
pub(crate) fn fixed<'a>(
    definition: &'a ContainerDefinition,
    settings: &DockerConfig,
) -> impl Iterator<Item = (String, u16)> + use<'a> {
    let forwards = settings.port_forwarder.is_some();
    let host_port =
        move |mapping: &PortMapping| u16::try_from(mapping.host_port()).ok().filter(|port| forwards && *port > 0);
    ports::single(definition).filter_map(move |(port, mapping)| Some((port, host_port(mapping)?)))
}

/// The value of [`LABEL_FORWARDED`]; `None` where nothing is forwarded.
pub(crate) fn label(definition: &ContainerDefinition, settings: &DockerConfig) -> Option<String> {
    let ip: IpAddr = settings.bind_ip.parse().ok()?;
    let all: Vec<String> = fixed(definition, settings)
        .map(|(port, host_port)| format!("{port}={}", SocketAddr::new(ip, host_port)))
        .collect();
    (!all.is_empty()).then(|| all.join(","))
}

/// What a label says: ports of the container with where they are on the host.
pub(crate) fn read(label: &str) -> impl Iterator<Item = (&str, SocketAddr)> {
    label.split(',').filter_map(|one| one.split_once('=')).filter_map(|(port, at)| Some((port, at.parse().ok()?)))
}

/// What this agent has told, or is about to.
#[derive(Debug, Default)]
pub(crate) struct Forwards {
    known: Mutex<Known>,
    /// One update after another, each with all that is known by then.
    turn: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct Known {
    by_container: BTreeMap<String, Vec<Forwarding>>,
    /// Containers that are being stopped: they end what they have begun, and get nothing new.
    leaving: BTreeSet<String>,
    /// All containers have been listed.
    whole: bool,
}

impl Forwards {
    fn known(&self) -> std::sync::MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether that is new.
    fn set(&self, container: &str, mut forwardings: Vec<Forwarding>) -> bool {
        let mut known = self.known();
        if forwardings.is_empty() {
            known.leaving.remove(container);
            return known.by_container.remove(container).is_some();
        }
        if known.leaving.contains(container) {
            forwardings.iter_mut().for_each(|one| one.to = None);
        }
        let old = known.by_container.insert(container.to_owned(), forwardings);
        old.as_ref() != known.by_container.get(container)
    }
}

/// Has the ports of a container that is about to start listened on.
///
/// # Errors
/// Somebody else has one, or Docker's.
pub(crate) async fn claim(runtime: &DockerRuntime, runtime_id: &str) -> Result<(), RuntimeError> {
    if runtime.settings.port_forwarder.is_none() {
        return Ok(());
    }
    let seen = connection::inspect(&runtime.docker, runtime_id, None).await.map_err(|cause| error(&cause))?;
    let wanted = forwardings(&seen);
    runtime.wanted_ports.forwards.known().leaving.remove(runtime_id);
    if !runtime.wanted_ports.forwards.set(runtime_id, wanted.clone()) {
        return Ok(());
    }
    let refused =
        tell(runtime).await.map_err(|cause| of_machine(failed(format!("ports can't be forwarded: {cause}"))))?;
    let taken = refused.iter().find(|one| wanted.iter().any(|own| (own.listen, own.udp) == (one.listen, one.udp)));
    let Some(Refused { listen, why, .. }) = taken else { return Ok(()) };
    forget(runtime, runtime_id);
    // Docker's own words.
    Err(of_machine(failed(format!("Bind for {listen} failed: port is already allocated: {why}"))))
}

/// The container is about to be stopped: whoever connects from now on is answered by another one.
pub(crate) async fn leave(runtime: &DockerRuntime, runtime_id: &str) {
    let forwards = &runtime.wanted_ports.forwards;
    let own = {
        let mut known = forwards.known();
        let own = known.by_container.get(runtime_id).cloned();
        if own.is_some() {
            known.leaving.insert(runtime_id.to_owned());
        }
        own
    };
    if own.is_some_and(|own| forwards.set(runtime_id, own)) {
        told(tell(runtime).await);
    }
}

/// Follows what was seen of a container.
pub(crate) async fn follow(runtime: &DockerRuntime, seen: &ContainerInspectResponse) {
    let (Some(_), Some(id)) = (&runtime.settings.port_forwarder, &seen.id) else { return };
    let forwardings = match observe::observation(seen).state {
        // It may be starting: then it has claimed them.
        ObservedState::Created => return,
        ObservedState::Running => forwardings(seen),
        ObservedState::Exited { .. } => Vec::new(),
    };
    if runtime.wanted_ports.forwards.set(id, forwardings) {
        told(tell(runtime).await);
    }
}

/// All containers of this agent have been seen.
pub(crate) async fn listed(runtime: &DockerRuntime) {
    let was_whole = std::mem::replace(&mut runtime.wanted_ports.forwards.known().whole, true);
    if runtime.settings.port_forwarder.is_some() && !was_whole {
        told(tell(runtime).await);
    }
}

/// The container is to be removed, or gone.
pub(crate) fn forget(runtime: &DockerRuntime, runtime_id: &str) {
    if runtime.wanted_ports.forwards.set(runtime_id, Vec::new()) {
        let runtime = runtime.without_endpoint();
        tokio::spawn(async move { told(tell(&runtime).await) });
    }
}

fn told(answer: io::Result<Vec<Refused>>) {
    match answer {
        Ok(refused) => refused.iter().for_each(|one| tracing::warn!(?one, "a port isn't forwarded")),
        Err(error) => tracing::warn!(%error, "ports aren't forwarded"),
    }
}

async fn tell(runtime: &DockerRuntime) -> io::Result<Vec<Refused>> {
    let Some(socket) = &runtime.settings.port_forwarder else { return Ok(Vec::new()) };
    let forwards = &runtime.wanted_ports.forwards;
    let _turn = forwards.turn.lock().await;
    let update = {
        let known = forwards.known();
        let forwardings = known.by_container.values().flatten().cloned().collect();
        Update { agent: runtime.place.clone(), whole: known.whole, forwardings }
    };
    tokio::time::timeout(ANSWER_MAX, exchange(socket, &update)).await.unwrap_or_else(|late| Err(late.into()))
}

/// Tells an update to who listens at an abstract socket.
///
/// # Errors
/// Nobody does, or he answers something else.
pub async fn exchange(socket: &str, update: &Update) -> io::Result<Vec<Refused>> {
    let mut stream = UnixStream::connect(format!("\0{socket}")).await?;
    stream.write_all(&serde_json::to_vec(update)?).await?;
    stream.shutdown().await?;
    let mut answer = Vec::new();
    stream.take(ANSWER_BYTES_MAX).read_to_end(&mut answer).await?;
    Ok(serde_json::from_slice(&answer)?)
}

fn forwardings(seen: &ContainerInspectResponse) -> Vec<Forwarding> {
    let labels = seen.config.as_ref().and_then(|config| config.labels.as_ref());
    let label = labels.and_then(|labels| labels.get(LABEL_FORWARDED)).map(String::as_str).unwrap_or_default();
    let networks = seen.network_settings.as_ref().and_then(|settings| settings.networks.as_ref());
    let mut addresses = networks.into_iter().flatten().filter_map(|(_, one)| one.ip_address.as_deref()?.parse().ok());
    let address: Option<IpAddr> = addresses.next();
    let forwarding = |(port, listen): (&str, SocketAddr)| {
        let (number, protocol) = port.split_once('/')?;
        Some(Forwarding {
            container: seen.id.clone()?,
            listen,
            udp: protocol == "udp",
            to: address.map(|ip| Some(SocketAddr::new(ip, number.parse().ok()?))).unwrap_or_default(),
        })
    };
    read(label).filter_map(forwarding).collect()
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use serde_json::json;

    use super::{fixed, forwardings, label};
    use crate::config::DockerConfig;

    #[test]
    fn fixed_ports_lead_to_where_the_container_is() {
        let mappings = json!([{"containerPort": 80, "hostPort": 8_080}, {"containerPort": 80, "hostPort": 0},
            {"containerPort": 53, "hostPort": 53, "protocol": "udp"}, {"containerPortRange": "100-101"}]);
        let definition = serde_json::from_value(json!({"name": "app", "portMappings": mappings})).unwrap();
        assert_eq!(label(&definition, &DockerConfig::default()), None, "Docker publishes them");
        for (bind_ip, expected) in
            [("127.0.0.1", "80/tcp=127.0.0.1:8080,53/udp=127.0.0.1:53"), ("::", "80/tcp=[::]:8080,53/udp=[::]:53")]
        {
            let settings =
                DockerConfig { bind_ip: bind_ip.into(), port_forwarder: Some("x".into()), ..DockerConfig::default() };
            let label = label(&definition, &settings).unwrap();
            assert_eq!(label, expected);
            assert_eq!(fixed(&definition, &settings).count(), 2);
            for (address, to) in [("172.17.0.5", Some(["172.17.0.5:80", "172.17.0.5:53"])), ("", None)] {
                let seen = json!({"Id": "c", "Config": {"Labels": {"drydock.forwarded-ports": label}},
                    "NetworkSettings": {"Networks": {"bridge": {"IPAddress": address}}}});
                let found = forwardings(&serde_json::from_value(seen).unwrap());
                let found: Vec<_> = found.iter().map(|one| one.to.map(|to| to.to_string())).collect();
                assert_eq!(found, to.map_or([None, None], |to| to.map(|to| Some(to.to_owned()))), "{address}");
            }
        }
    }
}
