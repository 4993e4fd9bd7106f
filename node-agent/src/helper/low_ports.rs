//! Opens the privileged ports of load balancers for an edge that isn't root. The edge gets a helper of its own, and only if it needs one.

use std::io;
use std::net::{IpAddr, SocketAddr, TcpListener, UdpSocket};
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::sync::Arc;

use drydock_edge::PortOpener;
use futures_util::future::BoxFuture;
use tokio::sync::OnceCell;

use super::Helper;
use crate::config::Config;
use crate::identity::random_hex;
use crate::runtime::docker::connect;

/// The edge's side.
#[derive(Debug)]
pub struct LowPorts {
    docker_host: String,
    data_dir: PathBuf,
    helper: OnceCell<Arc<Helper>>,
}

impl LowPorts {
    /// `None` if the edge's settings name no engine.
    #[must_use]
    pub fn of(config: &drydock_edge::config::Config) -> Option<Arc<dyn PortOpener>> {
        let docker_host = config.docker_host.clone()?;
        Some(Arc::new(Self { docker_host, data_dir: config.data_dir.clone(), helper: OnceCell::new() }))
    }

    async fn new_helper(&self) -> io::Result<Arc<Helper>> {
        let docker = connect(Some(&self.docker_host)).await.map_err(io::Error::other)?;
        let config = Config { program: Some(std::env::current_exe()?), ..Config::default() };
        let helper = Helper::new(&config, docker, &random_hex().map_err(io::Error::other)?, &self.data_dir);
        helper.ok_or_else(|| io::Error::other("the edge's data folder has no absolute path"))
    }
}

impl PortOpener for LowPorts {
    fn open(&self, address: SocketAddr, is_udp: bool) -> BoxFuture<'_, io::Result<OwnedFd>> {
        Box::pin(async move { self.helper.get_or_try_init(|| self.new_helper()).await?.bind(address, is_udp).await })
    }
}

/// The helper's side.
pub(super) fn bind(address: SocketAddr, is_udp: bool) -> io::Result<OwnedFd> {
    if !matches!(address.ip(), IpAddr::V4(address) if address.octets().starts_with(&[127, 31])) {
        return Err(io::Error::other("the network helper opens only the addresses of load balancers"));
    }
    Ok(if is_udp { UdpSocket::bind(address)?.into() } else { TcpListener::bind(address)?.into() })
}
