//! The name server of a container in `host` mode that is kept away from AWS. Each container has a loopback address of its own, by which
//! the helper knows who asks.

use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use tokio::net::{TcpListener, UdpSocket};
use tokio::task::JoinSet;

use super::dns::{DNS_PORT, Resolver};
use super::protocol::Attachment;
use super::server::{ACCEPT_RETRY, Shared};
use super::task_network::{listen, machine_servers};

/// Reserved sockets are closed if their container hasn't started within this time.
const RESERVED_FOR: Duration = Duration::from_secs(60);
/// Connections of one container. Further ones wait until one ends.
const CONNECTIONS_MAX: usize = 64;

#[derive(Debug)]
struct Sockets {
    udp: Arc<UdpSocket>,
    tcp: TcpListener,
}

/// The sockets by their address. A reservation and an attachment share them.
#[derive(Debug, Default)]
pub(super) struct HostSockets(Mutex<BTreeMap<Ipv4Addr, Weak<Sockets>>>);

impl HostSockets {
    fn at(&self, address: Ipv4Addr) -> io::Result<Arc<Sockets>> {
        let mut open = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        open.retain(|_, sockets| sockets.strong_count() > 0);
        if let Some(sockets) = open.get(&address).and_then(Weak::upgrade) {
            return Ok(sockets);
        }
        let udp = std::net::UdpSocket::bind((address, DNS_PORT))?;
        udp.set_nonblocking(true)?;
        let tcp = TcpListener::from_std(listen((address, DNS_PORT))?)?;
        let sockets = Arc::new(Sockets { udp: Arc::new(UdpSocket::from_std(udp)?), tcp });
        open.insert(address, Arc::downgrade(&sockets));
        Ok(sockets)
    }

    pub(super) fn reserve(&self, address: Ipv4Addr) -> io::Result<()> {
        let sockets = self.at(address)?;
        tokio::spawn(async move {
            tokio::time::sleep(RESERVED_FOR).await;
            drop(sockets);
        });
        Ok(())
    }
}

/// The returned future serves the container until its process ends.
pub(super) fn open(
    attachment: &Attachment,
    address: Ipv4Addr,
    own_servers: Vec<Ipv4Addr>,
    shared: Arc<Shared>,
) -> io::Result<impl Future<Output = ()> + Send + use<>> {
    let (ended, sockets) = (attachment.process.watch()?, shared.host_sockets.at(address)?);
    let upstreams = if own_servers.is_empty() { machine_servers() } else { own_servers };
    let resolver = Arc::new(Resolver { upstreams, ..Resolver::of(attachment, shared) });
    Ok(async move {
        tokio::select! {
            () = resolver.serve_datagrams(Arc::clone(&sockets.udp)) => {}
            () = accept(&resolver, &sockets.tcp) => {}
            _ = ended.readable() => {}
        }
    })
}

async fn accept(resolver: &Arc<Resolver>, listener: &TcpListener) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            Some(_) = connections.join_next() => {}
            accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                Ok((stream, _)) => {
                    let resolver = Arc::clone(resolver);
                    connections.spawn(async move { resolver.serve_connection(stream).await });
                }
                Err(_) => tokio::time::sleep(ACCEPT_RETRY).await,
            },
        }
    }
}
