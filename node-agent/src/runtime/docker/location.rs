//! Where an engine runs its containers, as seen from this process. That decides whether a load balancer here can reach a task.

use bollard::Docker;
use bollard::errors::Error;
use bollard::models::SystemInfo;
use bollard::query_parameters::InspectNetworkOptions;
use drydock_model::cidr::Cidr;

use super::{connection, own_container, routes, vpc};

/// The place of an engine's container networks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Location {
    /// This process reaches containers at their own addresses.
    Here,
    /// This process is itself in a container on the engine's bridge, so the ports that it opens aren't the machine's.
    AroundThisContainer,
    /// They are in a network namespace of the engine's user, which a container can join.
    Rootless,
    /// The engine has a socket here but a network of its own, like Docker Desktop and Colima.
    VirtualMachine,
    /// The engine is reached by TCP.
    Remote,
}

/// What is known about an engine.
#[derive(Debug, Clone, Copy, Default)]
pub struct Engine {
    /// Otherwise it is Docker's.
    pub is_podman: bool,
    /// It runs in a user namespace.
    pub is_rootless: bool,
    /// It is reached by a Unix socket.
    has_socket: bool,
    /// Its paths are this machine's, as far as its kernel and its name tell.
    pub is_on_this_machine: bool,
    /// This process has a route to Docker's default bridge, or to any of Podman's.
    has_route: bool,
    /// This process sends through the default bridge's router.
    is_default_router: bool,
    /// This process runs in a container.
    is_seen_from_container: bool,
}

pub(crate) fn is_rootless(info: &SystemInfo) -> bool {
    info.security_options.iter().flatten().any(|option| option.contains("name=rootless"))
}

pub(crate) fn has_this_kernel(info: &SystemInfo) -> bool {
    let kernel = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    info.kernel_version.as_deref() == Some(kernel.trim())
}

impl Engine {
    /// Asks the engine that the `docker` command would use.
    ///
    /// # Errors
    /// The engine's.
    pub async fn inspect(docker: &Docker) -> Result<Self, Error> {
        let (info, bridge) =
            tokio::join!(docker.info(), docker.inspect_network("bridge", None::<InspectNetworkOptions>));
        let info = info?;
        // An engine may be configured to have no default bridge.
        let subnets = bridge.ok().and_then(|network| network.ipam?.config).unwrap_or_default();
        let ranges: Vec<Cidr> = subnets.iter().filter_map(|subnet| subnet.subnet.as_deref()?.parse().ok()).collect();
        // In WSL2, Docker Desktop has the same kernel as the user's distribution.
        let is_desktop = info.operating_system.as_deref().is_some_and(|system| system.contains("Docker Desktop"));
        let is_podman = connection::is_podman(&info);
        Ok(Self {
            is_podman,
            is_rootless: is_rootless(&info),
            has_socket: connection::is_local(None),
            is_on_this_machine: has_this_kernel(&info) && !is_desktop,
            has_route: routes::all()
                .iter()
                .any(|route| ranges.contains(&route.range) || (is_podman && route.device.starts_with("podman"))),
            is_default_router: ranges.iter().any(|range| vpc::is_default_router(&range.router().to_string())),
            is_seen_from_container: own_container::id().is_some(),
        })
    }

    /// Where its containers are.
    #[must_use]
    pub const fn location(self) -> Location {
        match self {
            Self { is_default_router: true, .. } => Location::AroundThisContainer,
            Self { has_socket: false, .. } => Location::Remote,
            // The route may belong to another engine, because all Dockers give their bridge the same range.
            Self { is_rootless: true, is_seen_from_container: false, .. }
            | Self { is_rootless: true, has_route: false, .. } => Location::Rootless,
            // Podman creates a bridge only while a container uses it.
            Self { has_route: true, .. } | Self { is_podman: true, is_on_this_machine: true, .. } => Location::Here,
            _ => Location::VirtualMachine,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Engine, Location};

    #[test]
    fn each_kind_of_engine_has_its_location() {
        let desktop = Engine { has_socket: true, ..Engine::default() };
        let docker = Engine { is_on_this_machine: true, has_route: true, ..desktop };
        let rootless = Engine { is_rootless: true, ..docker };
        let podman = Engine { is_podman: true, has_route: false, ..docker };
        for (engine, expected) in [
            (docker, Location::Here),
            (Engine { has_route: false, ..docker }, Location::VirtualMachine),
            (Engine { has_socket: false, ..docker }, Location::Remote),
            (Engine { is_default_router: true, ..docker }, Location::AroundThisContainer),
            (desktop, Location::VirtualMachine),
            (rootless, Location::Rootless),
            (Engine { has_route: false, ..rootless }, Location::Rootless),
            (Engine { is_seen_from_container: true, ..rootless }, Location::Here),
            (podman, Location::Here),
            (Engine { is_on_this_machine: false, ..podman }, Location::VirtualMachine),
            (Engine { is_rootless: true, is_seen_from_container: true, ..podman }, Location::Rootless),
        ] {
            assert_eq!(engine.location(), expected, "{engine:?}");
        }
    }
}
