//! What an edge is told at its start, from a file or from flags.

use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::str::FromStr;

use serde::Deserialize;

/// Settings of one edge.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Config {
    /// Controllers, `host:port` each; any will do. At least one.
    pub controllers: Vec<String>,
    /// Where the last table is kept. One edge, one folder.
    pub data_dir: PathBuf,
    /// The zone whose node this edge is. It counts where load balancers don't cross zones. Default: it stands for the nodes of all.
    pub availability_zone: Option<String>,
    /// The name or address by which other machines reach this one, as its agents have it. Default: its host name.
    pub machine: Option<String>,
    /// Addresses of the machine at which load balancers answer, beside their own. Default: none.
    pub listen: Vec<Listen>,
    /// Where the edges of other machines reach the targets of this one; the port is the same on all. Default: nowhere.
    pub tunnel: Option<SocketAddr>,
    /// Where `/metrics` is. Default: nowhere.
    pub metrics: Option<SocketAddr>,
    /// Lets `metrics`, and the `tunnel` of an open cluster, listen beyond loopback. Neither then asks who is calling.
    pub insecure: bool,
    /// Folder for access logs, a file for each load balancer and day. Default: there are none.
    pub access_logs: Option<PathBuf>,
    /// As on AWS, a request fails if its target can't be reached or has just closed the connection. Default: the request is retried.
    pub never_resend: bool,
    /// The threads that serve traffic. Default: one for each processor.
    pub threads: Option<NonZeroUsize>,
    /// The Docker engine whose network helper opens ports that need root, as `unix:///…`. Default: such listeners get other ports.
    pub docker_host: Option<String>,
    /// For the first start in a closed cluster.
    #[serde(skip)]
    pub token: Option<drydock_tls::Token>,
}

/// `ADDRESS` or `NAME=ADDRESS`: where clients on other machines find load balancers.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Listen {
    /// The load balancer's name; `None`: all that are internet-facing.
    pub balancer: Option<String>,
    /// One of the machine's.
    pub address: IpAddr,
}

impl FromStr for Listen {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (balancer, address) = text.split_once('=').map_or((None, text), |(name, address)| (Some(name), address));
        let address: Option<IpAddr> = address.parse().ok().filter(|_| balancer != Some(""));
        match address {
            None => Err(format!("{text:?} is neither ADDRESS nor NAME=ADDRESS; listeners have their own ports")),
            Some(all) if all.is_unspecified() => Err(format!(
                "{all} would take the ports of the load balancers' own addresses: name one of the machine's"
            )),
            Some(address) => Ok(Self { balancer: balancer.map(str::to_owned), address }),
        }
    }
}

impl TryFrom<String> for Listen {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl Default for Config {
    fn default() -> Self {
        Self {
            controllers: Vec::new(),
            data_dir: PathBuf::from("drydock-data/edge"),
            availability_zone: None,
            machine: None,
            listen: Vec::new(),
            tunnel: None,
            metrics: None,
            insecure: false,
            access_logs: None,
            never_resend: false,
            threads: None,
            docker_host: None,
            token: None,
        }
    }
}

impl Config {
    /// What would fail later, said at once.
    ///
    /// # Errors
    /// The first setting that can't be, with what it takes.
    pub fn check(&self) -> Result<(), EdgeError> {
        if self.controllers.is_empty() {
            return Err(EdgeError::Config("controllers: give at least one host:port".to_owned()));
        }
        if let Some(bad) = self.controllers.iter().find(|one| one.rsplit_once(':').is_none()) {
            return Err(EdgeError::Config(format!("controllers: {bad:?} isn't host:port")));
        }
        if let Some(bad) = self.machine.as_ref().filter(|name| name.is_empty() || name.contains([' ', ':', '/'])) {
            return Err(EdgeError::Config(format!("machine: {bad:?} is no host name or IPv4 address")));
        }
        if self.tunnel.is_some_and(|at| at.port() == 0) {
            return Err(EdgeError::Config("tunnel: other edges must know its port, so it can't be 0".to_owned()));
        }
        if let Some(address) = self.unasked(self.metrics) {
            return Err(EdgeError::Config(format!(
                "metrics: anybody who reaches {address} could read them, because they need no key. Use a loopback address or, on a \
                 network that you trust, give --insecure (`insecure` in the file)"
            )));
        }
        Ok(())
    }

    /// Only the tunnel of a closed cluster is encrypted and admits nobody but edges.
    pub(crate) fn check_tunnel(&self, is_closed: bool) -> Result<(), EdgeError> {
        let Some(address) = self.unasked(self.tunnel).filter(|_| !is_closed) else { return Ok(()) };
        Err(EdgeError::Config(format!(
            "tunnel: this edge is no member of a closed cluster, so anybody who reaches {address} could connect to this machine's \
             targets. Join a closed cluster with a token or, on a network that you trust, give --insecure (`insecure` in the file)"
        )))
    }

    /// The address, if other machines reach it although the operator hasn't accepted that.
    fn unasked(&self, address: Option<SocketAddr>) -> Option<SocketAddr> {
        address.filter(|address| !self.insecure && !address.ip().is_loopback())
    }
}

/// Why an edge doesn't start.
#[derive(Debug, thiserror::Error)]
pub enum EdgeError {
    /// The credentials or the join token can't be used.
    #[error("{0}")]
    Credentials(std::io::Error),
    /// A setting is wrong.
    #[error("{0}")]
    Config(String),
    /// A folder can't be used.
    #[error("can't use the folder {path}: {source}")]
    Folder {
        /// Which.
        path: PathBuf,
        /// Why.
        source: std::io::Error,
    },
    /// A port of its own can't be had.
    #[error("can't listen on {address} for {what}: {source}")]
    Port {
        /// For what.
        what: &'static str,
        /// Where.
        address: SocketAddr,
        /// Why.
        source: std::io::Error,
    },
}
