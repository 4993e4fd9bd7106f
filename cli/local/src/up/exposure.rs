//! How clients and tasks reach a cluster of `up`, and what its processes are told about that.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_client::local_cluster::AWS_PORT_DEFAULT;
use drydock_controller::config::{AwsPort, Published};
use drydock_node_agent::functions::certificates::{self, ROOT_FILE, SERVER_FILE};
use serde_json::{Value, json};

use super::Arguments;
use super::container::{self, Site};
use super::layout::{CONTROLLERS_MAX, ControllerPlace, Layout, PORTS_A_CONTROLLER, Wishes};

/// The addresses of one run. Unlike the [`Layout`], they aren't stored.
#[derive(Debug, Clone)]
pub(super) struct Exposure {
    pub(super) published: Published,
    /// The address of the AWS ports.
    aws_address: IpAddr,
    /// The address at which tasks' ports are opened.
    pub(super) ports_address: IpAddr,
    /// The folder with the AWS port's certificate, if tasks reach S3 by HTTPS.
    certificates: Option<PathBuf>,
    /// The engine whose helper opens privileged ports for the edge.
    pub(super) low_ports_engine: Option<String>,
}

/// In a container, the command line describes the container's own ports.
pub(super) fn adapt_wishes(wishes: Wishes, site: &Site, arguments: &Arguments, is_new: bool) -> Wishes {
    match site {
        Site::Machine => wishes,
        Site::Container(_) => Wishes { aws_port: Some(container::aws_port(arguments)), listen: None, ..wishes },
        Site::Inner(_) => Wishes { api_port: is_new.then(free_api_port), aws_port: Some(0), listen: None, ..wishes },
    }
}

/// The controllers keep their ports, so these must lie below the range from which Docker and the kernel hand out others. The result is 0,
/// which means any free ports, if none are found there.
fn free_api_port() -> u16 {
    const FIRST: u32 = 20_000;
    const COUNT: u32 = 12_000;
    const ATTEMPTS: usize = 20;
    let is_free = |first: &u16| {
        (*first..first + CONTROLLERS_MAX * PORTS_A_CONTROLLER)
            .all(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok())
    };
    let mut candidates = (0..ATTEMPTS).filter_map(|_| u16::try_from(FIRST + getrandom::u32().ok()? % COUNT).ok());
    candidates.find(is_free).unwrap_or(0)
}

/// A stored address of 0.0.0.0 was meant for a container's network, and must not open the cluster on the engine's.
pub(super) fn adapt_layout(layout: &mut Layout, site: &Site, arguments: &Arguments) {
    match (site, arguments.listen) {
        (Site::Inner(_), _) if layout.listen.is_unspecified() => layout.listen = Ipv4Addr::LOCALHOST.into(),
        (Site::Container(_), Some(address)) if address.is_unspecified() => layout.listen = address,
        _ => {}
    }
}

impl Exposure {
    /// For clients on the cluster's own network.
    pub(super) fn of(layout: &Layout) -> Self {
        let port = layout.controllers.first().map_or(AWS_PORT_DEFAULT, |first| first.aws_port);
        Self {
            published: Published { port, ..Published::default() },
            aws_address: layout.listen,
            ports_address: layout.listen,
            certificates: None,
            low_ports_engine: None,
        }
    }

    pub(super) fn at(site: &Site, layout: &Layout, arguments: &Arguments, data_dir: &Path) -> Result<Self, Failure> {
        let mut exposure = Self::of(layout);
        if let Some(outside) = site.outside() {
            // Without a published port, the engine's machine still reaches an inner container's own port.
            let port = if outside.published.port == 0 { exposure.published.port } else { outside.published.port };
            exposure.published = Published { port, ..outside.published.clone() };
            exposure.ports_address = outside.ports_address;
        }
        if matches!(site, Site::Container(_)) && !arguments.listen.is_some_and(|address| address.is_loopback()) {
            exposure.aws_address = Ipv4Addr::UNSPECIFIED.into();
        }
        if arguments.s3_https {
            let folder = data_dir.join("https");
            let creation = std::fs::create_dir_all(&folder).and_then(|()| certificates::server_in(&folder));
            creation.map_err(Failure::system(format!("can't create a certificate in {}", folder.display())))?;
            exposure.certificates = Some(folder);
        }
        Ok(exposure)
    }

    /// Whether a controller listens beyond loopback. The user has asked for that with `--listen`, or by running `up` in a container.
    pub(super) const fn leaves_loopback(&self, layout: &Layout) -> bool {
        !self.aws_address.is_loopback() || !layout.listen.is_loopback()
    }

    /// The published port on the user's machine, if the cluster runs in a container.
    pub(super) fn only_address(&self) -> Option<String> {
        self.published.in_container.then(|| format!("127.0.0.1:{}", self.published.port))
    }

    pub(super) fn aws_port(&self, place: &ControllerPlace) -> AwsPort {
        // With `--listen`, a machine's load balancers stay on loopback.
        let is_shared = self.published.in_container || self.aws_address.is_loopback();
        AwsPort {
            reset: true,
            published: is_shared.then(|| self.published.clone()),
            certificate: self.certificates.as_ref().map(|folder| folder.join(SERVER_FILE)),
            ..AwsPort::at(SocketAddr::new(self.aws_address, place.aws_port))
        }
    }

    /// An agent's `docker.published`.
    pub(super) fn for_agents(&self) -> Value {
        let names: Vec<&String> =
            self.published.aliases.iter().filter(|alias| alias.parse::<IpAddr>().is_err()).collect();
        json!({
            // In a task, port 80 of the endpoint has the task's metadata.
            "port": if self.published.port == 80 { AWS_PORT_DEFAULT } else { self.published.port },
            "aliases": names,
            "s3_root_certificate": self.certificates.as_ref().map(|folder| folder.join(ROOT_FILE)),
        })
    }
}
