//! The helper's part in one network namespace: sockets on the loopback address, and the rules that lead DNS queries and connections to
//! load balancers there. The sockets use ports that the kernel chooses, so they take no port from the task, not even 53.

use std::fs::OpenOptions;
use std::io::{self, Read as _};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::unix::fs::OpenOptionsExt as _;
use std::sync::Arc;

use drydock_model::cidr::Cidr;
use drydock_resolver::{Client, RELAYED};
use rustix::process::{Pid, PidfdFlags, pidfd_open};
use socket2::{Domain, Socket, Type};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::task::JoinSet;

use super::protocol::{Attachment, Process};
use super::server::{ACCEPT_RETRY, Shared};
use super::{dns, relay};
use crate::namespace::within;
use crate::netfilter::{self, Chain, Match, Rule, Table, Verdict};

pub(super) const DNS_PORT: u16 = 53;
/// Marks the helper's own queries to other resolvers, which the rules leave alone.
const MARK: u32 = 0x4452;
/// Connections of one namespace. Further ones wait until one ends.
const CONNECTIONS_MAX: usize = 4_096;
/// Bytes of a resolv.conf that are read.
const RESOLV_CONF_BYTES_MAX: u64 = 4_096;

/// One namespace.
#[derive(Debug)]
pub(super) struct TaskNetwork {
    pub(super) shared: Arc<Shared>,
    pub(super) client: Client,
    /// The resolvers for names that the directory doesn't have.
    pub(super) upstreams: Vec<Ipv4Addr>,
    /// The namespace from which they are asked, unless that is the helper's own.
    asks_from: Option<Process>,
}

impl TaskNetwork {
    /// Opens the sockets and sets the rules. The returned future serves them until the namespace's process ends.
    pub(super) async fn open(
        attachment: Attachment,
        shared: Arc<Shared>,
    ) -> io::Result<impl Future<Output = ()> + Send> {
        let Attachment { process, region, vpc_id, address, groups, has_own_servers } = attachment;
        let pid = i32::try_from(process.pid).ok().and_then(Pid::from_raw).ok_or(io::ErrorKind::InvalidInput)?;
        let ended = AsyncFd::with_interest(pidfd_open(pid, PidfdFlags::NONBLOCK)?, Interest::READABLE)?;
        // A task's own servers may include the VPC's resolver, so they can't also be that resolver's upstreams.
        let root = if has_own_servers { String::new() } else { format!("/proc/{}/root", process.pid) };
        let upstreams = name_servers(&format!("{root}/etc/resolv.conf"));
        let of_vpc = address.map(|address| Ipv4Addr::from_bits(Cidr::around(address, 32).vpc().first().to_bits() + 2));
        let servers: Vec<Ipv4Addr> = upstreams.iter().copied().filter(|_| !has_own_servers).chain(of_vpc).collect();
        let (udp, tcp) = within(&process.container, process.pid, move || bind(&servers)).await?;
        let (udp, tcp) = (UdpSocket::from_std(udp)?, TcpListener::from_std(tcp)?);
        let (client, asks_from) = (Client { region, vpc_id, address, groups }, (!has_own_servers).then_some(process));
        let network = Arc::new(Self { shared, client, upstreams, asks_from });
        Ok(async move {
            tokio::select! {
                () = dns::serve_datagrams(&network, udp) => {}
                () = network.accept(tcp) => {}
                _ = ended.readable() => {}
            }
        })
    }

    async fn accept(self: &Arc<Self>, listener: TcpListener) {
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                Some(_) = connections.join_next() => {}
                accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                    Ok((stream, _)) => drop(connections.spawn(Arc::clone(self).connection(stream))),
                    Err(_) => tokio::time::sleep(ACCEPT_RETRY).await,
                },
            }
        }
    }

    async fn connection(self: Arc<Self>, stream: TcpStream) -> io::Result<()> {
        let meant: SocketAddrV4 = rustix::net::sockopt::ip_original_dst(&stream)?;
        stream.set_nodelay(true)?;
        if RELAYED.iter().any(|range| range.contains(*meant.ip())) {
            return relay::serve(&self, stream, meant).await;
        }
        dns::serve_connection(&self, stream).await
    }

    /// A socket for asking the upstreams. It is made in the task's namespace, so that they answer as they would answer the task.
    pub(super) async fn upstream_socket(&self, kind: Type) -> io::Result<Socket> {
        let make = move || Socket::new(Domain::IPV4, kind.nonblocking(), None);
        let Some(process) = &self.asks_from else { return make() };
        let socket = within(&process.container, process.pid, make).await?;
        socket.set_mark(MARK)?;
        Ok(socket)
    }
}

/// The IPv4 name servers of a resolv.conf. A container controls the file, so reading it is bounded and never waits.
fn name_servers(path: &str) -> Vec<Ipv4Addr> {
    let mut text = String::new();
    let nonblocking = rustix::fs::OFlags::NONBLOCK.bits().cast_signed();
    let file = OpenOptions::new().read(true).custom_flags(nonblocking).open(path);
    // Without the file there are no servers.
    drop(file.and_then(|file| file.take(RESOLV_CONF_BYTES_MAX).read_to_string(&mut text)));
    text.lines().filter_map(|line| line.strip_prefix("nameserver")?.trim().parse().ok()).collect()
}

/// Opens the sockets in the calling thread's namespace, and leads the traffic for these name servers and for [`RELAYED`] to them.
fn bind(servers: &[Ipv4Addr]) -> io::Result<(std::net::UdpSocket, std::net::TcpListener)> {
    const TCP: u8 = 6;
    const UDP: u8 = 17;
    let any_port = (Ipv4Addr::LOCALHOST, 0);
    let (udp, tcp) = (std::net::UdpSocket::bind(any_port)?, std::net::TcpListener::bind(any_port)?);
    udp.set_nonblocking(true)?;
    tcp.set_nonblocking(true)?;
    let ports = [(UDP, udp.local_addr()?.port()), (TCP, tcp.local_addr()?.port())];
    let redirect = |matches, port| Rule { matches, verdict: Verdict::Redirect(port) };
    let mut rules = vec![Rule { matches: vec![Match::Mark(MARK)], verdict: Verdict::Accept }];
    for (protocol, port) in ports {
        let query =
            |server| vec![Match::Destination(server), Match::Protocol(protocol), Match::Ports(DNS_PORT, DNS_PORT)];
        rules.extend(servers.iter().map(|server| redirect(query(*server), port)));
    }
    rules.extend(RELAYED.map(|range| redirect(vec![Match::Towards(range), Match::Protocol(TCP)], ports[1].1)));
    netfilter::replace(&Table { name: "drydock-helper".into(), chain: Chain::OutputNat, sets: Vec::new(), rules })?;
    Ok((udp, tcp))
}
