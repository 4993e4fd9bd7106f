//! The names on the front's networks: its own, and those of its siblings. The inner container needs the latter for addresses such as
//! `--fallback-endpoint http://moto:5000`, but only containers on a network can ask Docker's resolver.

use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bollard::models::{ContainerInspectResponse, EndpointSettings};
use tokio::net::UdpSocket;
use tokio::sync::Semaphore;

const DOCKER_RESOLVER: (Ipv4Addr, u16) = (Ipv4Addr::new(127, 0, 0, 11), 53);
/// Queries in progress. Further queries wait.
const QUERIES_MAX: usize = 64;
/// The wait for Docker's resolver. Then the query is dropped.
const QUERY_MAX: Duration = Duration::from_secs(5);
const MESSAGE_BYTES_MAX: usize = 4_096;

fn networks(details: &ContainerInspectResponse) -> impl Iterator<Item = &EndpointSettings> {
    details.network_settings.iter().flat_map(|settings| &settings.networks).flat_map(|networks| networks.values())
}

/// The names and addresses by which siblings reach a container.
pub(super) fn aliases(details: &ContainerInspectResponse) -> Vec<String> {
    let names = networks(details).flat_map(|network| network.aliases.iter().flatten().chain(&network.ip_address));
    let names = names.chain(&details.name).map(|name| name.trim_start_matches('/').to_ascii_lowercase());
    names.filter(|name| !name.is_empty()).collect::<BTreeSet<_>>().into_iter().collect()
}

/// This container's entries from `--add-host` and `--link`, in Docker's form.
pub(super) fn extra_hosts() -> io::Result<Vec<String>> {
    let mut hosts = Vec::new();
    for line in std::fs::read_to_string("/etc/hosts")?.lines() {
        let mut words = line.split_whitespace().take_while(|word| !word.starts_with('#'));
        let address = words.next().and_then(|word| word.parse::<Ipv4Addr>().ok());
        if let Some(address) = address.filter(|address| !address.is_loopback()) {
            hosts.extend(words.map(|name| format!("{name}:{address}")));
        }
    }
    Ok(hosts)
}

/// Starts to relay queries to Docker's resolver, and returns the relay's address. `None` on a network without that resolver.
pub(super) async fn serve(details: &ContainerInspectResponse) -> io::Result<Option<String>> {
    let has_resolver = std::fs::read_to_string("/etc/resolv.conf")?.contains(&DOCKER_RESOLVER.0.to_string());
    let address = networks(details).find_map(|network| network.ip_address.as_deref()?.parse::<Ipv4Addr>().ok());
    let Some(address) = address.filter(|_| has_resolver) else { return Ok(None) };
    let socket = Arc::new(UdpSocket::bind((address, DOCKER_RESOLVER.1)).await?);
    let slots = Arc::new(Semaphore::new(QUERIES_MAX));
    tokio::spawn(async move {
        while let Ok(slot) = Arc::clone(&slots).acquire_owned().await {
            let mut query = Vec::with_capacity(MESSAGE_BYTES_MAX);
            let Ok((_, client)) = socket.recv_buf_from(&mut query).await else { continue };
            let socket = Arc::clone(&socket);
            tokio::spawn(async move {
                let _slot = slot;
                tokio::time::timeout(QUERY_MAX, relay(&socket, client, &query)).await
            });
        }
    });
    Ok(Some(address.to_string()))
}

async fn relay(socket: &UdpSocket, client: SocketAddr, query: &[u8]) -> io::Result<()> {
    let resolver = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    resolver.connect(DOCKER_RESOLVER).await?;
    resolver.send(query).await?;
    let mut response = Vec::with_capacity(MESSAGE_BYTES_MAX);
    resolver.recv_buf(&mut response).await?;
    socket.send_to(&response, client).await.map(drop)
}
