//! `drydock up` as the main process of a container.
//!
//! Docker isolates its networks from each other, so a cluster on one of them couldn't reach its tasks. The user's container is therefore
//! only a [`front`]. It starts its own image again on the engine's network, and relays its ports to that inner container through a socket
//! in their shared volume ([`relay`]). The inner container also outlives a front that is killed, for long enough to remove the tasks.

pub(crate) mod detached;
pub(super) mod front;
pub mod health;
pub mod images;
pub(super) mod launcher;
pub mod logins;
mod names;
mod neighbours;
mod relay;
mod socket;

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::time::Duration;

use bollard::models::ContainerInspectResponse;
use drydock_client::failure::Failure;
use drydock_client::local_cluster::AWS_PORT_DEFAULT;
use drydock_controller::config::Published;
use drydock_node_agent::leftovers::INNER_VARIABLE;
use drydock_node_agent::runtime::docker::{own_container, user};
use serde::{Deserialize, Serialize};

use super::console::Console;
use super::layout::Layout;
use super::{Arguments, Runtime};

/// Drydock's image sets this, for containers whose first process is an init program.
const IMAGE_VARIABLE: &str = "DRYDOCK_IN_IMAGE";
/// The exit code of an inner container whose stored ports are in use on the engine's network.
pub(super) const EXIT_PORTS_TAKEN: u8 = 75;
/// The time that `docker stop` allows by default, in seconds.
const STOP_TIMEOUT_S: u64 = 10;
/// The part of that time that is kept for removing the remaining containers and stopping the controllers.
const CLEAN_UP_S: u64 = 6;

/// What the user's container looks like from outside.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Outside {
    /// Its port is 0 if the AWS port isn't published.
    pub(super) published: Published,
    /// The address at which tasks' ports are opened.
    pub(super) ports_address: IpAddr,
    /// The time that agents get to stop their tasks.
    pub(super) agent_grace: Duration,
}

/// Where the cluster runs.
#[derive(Debug, Clone)]
pub(super) enum Site {
    /// On the network of its clients.
    Machine,
    /// In the user's container, which has no inner container.
    Container(Outside),
    /// In the inner container.
    Inner(Outside),
}

impl Site {
    /// Tells the front, or the container's health check, that the cluster is ready.
    pub(super) fn admit_clients(&self, data_dir: &Path, layout: &Layout, console: &Console) -> Result<(), Failure> {
        if let Self::Inner(_) = self {
            return relay::open(data_dir, layout)
                .map_err(Failure::system("can't open a socket in the data folder; use a Docker volume"));
        }
        if let Some(first) = layout.controllers.first() {
            health::announce((layout.listen, first.aws_port).into(), console);
        }
        Ok(())
    }

    pub(super) fn outside(&self) -> Option<&Outside> {
        match self {
            Self::Machine => None,
            Self::Container(outside) | Self::Inner(outside) => Some(outside),
        }
    }
}

/// A development container or a CI job that runs `drydock up` among other programs doesn't count, because its clients are inside too.
pub(super) fn is_main_process() -> bool {
    (std::process::id() == 1 || std::env::var_os(IMAGE_VARIABLE).is_some()) && own_container::id().is_some()
}

/// Recognizes a container's own network without asking Docker: its device is one end of a pair, and Docker's bridge isn't there.
fn has_own_network() -> bool {
    let number = |name: &str| std::fs::read_to_string(format!("/sys/class/net/eth0/{name}")).ok();
    number("ifindex") != number("iflink") && !Path::new("/sys/class/net/docker0").exists()
}

/// The AWS port inside the user's container.
pub(super) fn aws_port(arguments: &Arguments) -> u16 {
    arguments.aws_port.filter(|port| *port != 0).unwrap_or(AWS_PORT_DEFAULT)
}

/// Finds out where this process runs. With a front, the cluster should run in an inner container instead.
pub(super) async fn locate(arguments: &Arguments, data_dir: &Path) -> Result<(Site, Option<front::Front>), Failure> {
    if let Ok(text) = std::env::var(INNER_VARIABLE) {
        let outside =
            serde_json::from_str(&text).map_err(|error| Failure::Usage(format!("{INNER_VARIABLE}: {error}")))?;
        return Ok((Site::Inner(outside), None));
    }
    let Some(id) = own_container::id().filter(|_| is_main_process()) else { return Ok((Site::Machine, None)) };
    let inspection = match user::engine().await {
        Ok(docker) => docker.inspect_container(&id, None).await.ok().map(|details| (docker, details)),
        // `up` explains that when it chooses the runtime.
        Err(_) => None,
    };
    let Some((docker, details)) = inspection else {
        let outside = describe(&ContainerInspectResponse::default(), aws_port(arguments), None);
        return Ok((if has_own_network() { Site::Container(outside) } else { Site::Machine }, None));
    };
    let network = details.host_config.as_ref().and_then(|host| host.network_mode.as_deref());
    if network == Some("host") {
        return Ok((Site::Machine, None));
    }
    let outside = describe(&details, aws_port(arguments), arguments.listen);
    let front = (arguments.runtime != Runtime::Simulated).then(|| front::Front::new(docker, &id, details, data_dir));
    Ok((Site::Container(outside), front))
}

fn describe(details: &ContainerInspectResponse, aws_port: u16, listen: Option<IpAddr>) -> Outside {
    let ports = details.network_settings.as_ref().and_then(|settings| settings.ports.as_ref());
    let bindings = ports.and_then(|ports| ports.get(&format!("{aws_port}/tcp"))).into_iter().flatten().flatten();
    let mut sockets: Vec<(Ipv4Addr, u16)> = Vec::new();
    for binding in bindings {
        // Podman leaves the address empty. Docker may give IPv6 another random port.
        let address =
            binding.host_ip.as_deref().filter(|address| !address.is_empty()).unwrap_or("0.0.0.0").parse().ok();
        sockets.extend(address.zip(binding.host_port.as_deref().and_then(|port| port.parse().ok())));
    }
    // Further numbers are those of listeners. Only the request has the order of the command line, and it lacks a random port's number.
    let requests = details
        .host_config
        .as_ref()
        .and_then(|host| host.port_bindings.as_ref()?.get(&format!("{aws_port}/tcp"))?.as_ref());
    let position = |port: u16| requests?.iter().position(|request| request.host_port == Some(port.to_string()));
    let main = sockets.iter().min_by_key(|(_, port)| (*port != aws_port, matches!(port, 80 | 443), position(*port)));
    let (address, port) = main.copied().unwrap_or((Ipv4Addr::LOCALHOST, 0));
    let has_listener_ports = sockets.iter().any(|(_, other)| *other != port || matches!(other, 80 | 443));
    let stop_timeout = details.config.as_ref().and_then(|config| u64::try_from(config.stop_timeout?).ok());
    let wants_open_ports = listen.is_some_and(|listen| !listen.is_loopback());
    Outside {
        published: Published { port, in_container: true, has_listener_ports, aliases: names::aliases(details) },
        ports_address: if wants_open_ports { address } else { Ipv4Addr::LOCALHOST }.into(),
        agent_grace: Duration::from_secs(stop_timeout.unwrap_or(STOP_TIMEOUT_S).max(STOP_TIMEOUT_S) - CLEAN_UP_S),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use serde_json::json;

    use super::describe;

    #[test]
    fn the_published_port_and_the_address_of_tasks_ports_follow_dockers_bindings() {
        for (bindings, listen, expected) in [
            (&[][..], "0.0.0.0", (0, false, "127.0.0.1")),
            (&[("127.0.0.1", "5000")], "0.0.0.0", (5_000, false, "127.0.0.1")),
            (&[("0.0.0.0", "32768"), ("::", "32769")], "", (32_768, false, "127.0.0.1")),
            (&[("", "80"), ("", "5000"), ("", "8080")], "", (5_000, true, "127.0.0.1")),
            (&[("", "5000")], "0.0.0.0", (5_000, false, "0.0.0.0")),
            (&[("127.0.0.1", "4566"), ("127.0.0.1", "8080")], "", (4_566, true, "127.0.0.1")),
            (&[("127.0.0.1", "5000"), ("127.0.0.1", "80")], "", (5_000, true, "127.0.0.1")),
        ] {
            let list: Vec<_> =
                bindings.iter().map(|(address, port)| json!({ "HostIp": address, "HostPort": port })).collect();
            let details =
                serde_json::from_value(json!({ "HostConfig": { "PortBindings": { "4566/tcp": list } }, "NetworkSettings": { "Ports": { "4566/tcp": list } } })).unwrap();
            let outside = describe(&details, 4_566, listen.parse().ok());
            let address = outside.ports_address.to_string();
            assert_eq!(
                (outside.published.port, outside.published.has_listener_ports, &*address),
                expected,
                "{bindings:?}"
            );
        }
    }
}
