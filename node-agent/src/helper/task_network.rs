//! The helper's part in one network namespace: sockets on the loopback address, and the rules that lead DNS queries and connections to
//! load balancers there. The sockets use high ports, so even port 53 remains free for the task.

use std::fs::OpenOptions;
use std::io::{self, Read as _};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;
use std::os::unix::fs::OpenOptionsExt as _;
use std::sync::Arc;

use drydock_model::cidr::Cidr;
use drydock_proto::agent::observation::Fact;
use drydock_resolver::{Client, RELAYED};
use futures_util::future::{OptionFuture, join_all};
use socket2::{Domain, Socket, Type};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::task::JoinSet;

use super::dns::{DNS_PORT, Resolver};
use super::protocol::{Attachment, Hold, Process};
use super::server::{ACCEPT_RETRY, Shared};
use super::service_connect::{Membership, NAMES, Proxies};
use super::{drops, inbound, relay};
use crate::kernel;
use crate::namespace::within;
use crate::netfilter::{self, Chain, Match, Rule, Table, Verdict};

/// The ports for DNS over UDP, one for each resolver, unless the task has taken them. The kernel goes on redirecting a client's socket to
/// the port that it was first redirected to, so the next helper needs the same ports.
const UDP_PORTS: [u16; 2] = [61_753, 61_754];
/// Marks the helper's own traffic, which the rules leave alone.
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
    pub(super) task_id: String,
    resolvers: Vec<Redirected>,
    /// See [`Attachment::aws_port`].
    pub(super) aws_port: Option<u16>,
    process: Process,
    proxies: Option<Proxies>,
}

/// A resolver, and the name servers whose queries it gets.
#[derive(Debug)]
struct Redirected {
    servers: Vec<Ipv4Addr>,
    resolver: Arc<Resolver>,
}

/// The resolver that answers from the directory and, if the task has name servers of its own and is kept away from AWS, another one in
/// front of those.
fn resolvers(attachment: &Attachment, client: &Client, shared: &Arc<Shared>) -> Vec<Redirected> {
    let (listed, of_machine) = (name_servers(&resolv_conf_of(&attachment.process)), machine_servers());
    let of_vpc = client.address.map(|own| Ipv4Addr::from_bits(Cidr::around(own, 32).vpc().first().to_bits() + 2));
    // On EC2, the machine's own name server may have that address, and Docker forwards the helper's queries to it.
    let mut servers = Vec::from_iter(of_vpc.filter(|server| !of_machine.contains(server)));
    let base = || Resolver::of(attachment, Arc::clone(shared));
    let in_task = |upstreams| Resolver { upstreams, namespace: Some(attachment.process.clone()), ..base() };
    // A task's own servers may include the VPC's resolver, so they can't also be that resolver's upstreams.
    let on_machine = Resolver { upstreams: of_machine, ..base() };
    let (private, own) = match (&attachment.hold, attachment.has_own_servers) {
        (Some(Hold::Bridge { own_servers }), _) if own_servers.is_empty() => {
            servers.extend(&listed);
            (on_machine, None)
        }
        (Some(Hold::Bridge { own_servers }), _) => (on_machine, Some(in_task(own_servers.clone()))),
        (Some(_), true) => (on_machine, Some(in_task(listed.clone()))),
        (None, true) => (on_machine, None),
        (_, false) => {
            servers.extend(&listed);
            (in_task(listed.clone()), None)
        }
    };
    let private = Redirected { servers, resolver: Arc::new(Resolver { client: Some(client.clone()), ..private }) };
    [private].into_iter().chain(own.map(|own| Redirected { servers: listed, resolver: Arc::new(own) })).collect()
}

impl TaskNetwork {
    /// Opens the sockets and sets the rules. The returned future serves them until the namespace's process ends.
    pub(super) async fn open(
        attachment: Attachment,
        shared: Arc<Shared>,
    ) -> io::Result<impl Future<Output = ()> + Send> {
        let Attachment { process, task_id, region, vpc_id, address, groups, hold, service_connect, aws_port, .. } =
            attachment.clone();
        let (ended, client) = (process.watch()?, Client { region, vpc_id, address, groups });
        let resolvers = resolvers(&attachment, &client, &shared);
        let servers: Vec<Vec<Ipv4Addr>> = resolvers.iter().map(|one| one.servers.clone()).collect();
        let relayed: Vec<Cidr> = RELAYED.into_iter().chain(service_connect.as_ref().map(|_| NAMES)).collect();
        let open_sockets = move || {
            let sockets = bind(&servers, &relayed, aws_port)?;
            // A client that repeats an early query from the same socket would never be redirected.
            if matches!(hold, Some(Hold::Bridge { .. }))
                && let Err(error) = netfilter::forget_unanswered_flows()
            {
                tracing::warn!(%error, "a container's first lookup may fail");
            }
            Ok((sockets, drops::subscribe()))
        };
        let ((udp, tcp), drop_log) = within(&process.container, process.pid, open_sockets).await?;
        let udp: Vec<UdpSocket> = udp.into_iter().map(UdpSocket::from_std).collect::<io::Result<_>>()?;
        let mut listeners = vec![(TcpListener::from_std(tcp)?, None)];
        if let Some(membership) = &service_connect {
            for (listener, inner) in inbound_listeners(&process, membership).await {
                listeners.push((TcpListener::from_std(listener)?, Some(inner)));
            }
        }
        let proxies = service_connect.map(Proxies::new);
        let network = Arc::new(Self { shared, client, task_id, resolvers, aws_port, process, proxies });
        Ok(async move {
            let tidying = OptionFuture::from(network.proxies.as_ref().map(Proxies::tidy));
            let mut datagrams = Vec::new();
            for (one, socket) in network.resolvers.iter().zip(udp) {
                datagrams.push(one.resolver.serve_datagrams(Arc::new(socket)));
            }
            tokio::select! {
                _ = join_all(datagrams) => {}
                _ = join_all(listeners.iter().map(|(listener, inner)| network.accept(listener, *inner))) => {}
                () = network.note_drops(drop_log) => {}
                Some(()) = tidying => {}
                _ = ended.readable() => {}
            }
        })
    }

    /// Records a fact about the task.
    pub(super) fn note(&self, fact: Fact) {
        self.shared.witness.note(&self.task_id, "", fact);
    }

    /// Never returns, because the task needs its other sockets even if this one fails.
    async fn note_drops(&self, socket: io::Result<OwnedFd>) {
        let following = async { drops::follow(socket?, |packet| self.note(Fact::DroppedPacket(packet))).await };
        if let Err(error) = following.await {
            drops::note_failure(&error);
        }
        std::future::pending().await
    }

    /// Takes the task's own connections, or those of other tasks to an ingress port that leads to the container port `inner`.
    async fn accept(self: &Arc<Self>, listener: &TcpListener, inner: Option<u16>) {
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                Some(_) = connections.join_next() => {}
                accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                    Ok((stream, _)) => drop(connections.spawn(Arc::clone(self).connection(stream, inner))),
                    Err(_) => tokio::time::sleep(ACCEPT_RETRY).await,
                },
            }
        }
    }

    async fn connection(self: Arc<Self>, stream: TcpStream, inner: Option<u16>) -> io::Result<()> {
        stream.set_nodelay(true)?;
        if let Some(port) = inner {
            if let Some(proxy) = self.proxies.as_ref().and_then(|proxies| proxies.inbound(&self, port)) {
                proxy.serve(stream).await;
                return Ok(());
            }
            return relay::serve(&self, stream, SocketAddrV4::new(Ipv4Addr::LOCALHOST, port)).await;
        }
        let meant: SocketAddrV4 = kernel::original_destination(&stream)?;
        let is_published = *meant.ip() == Ipv4Addr::LOCALHOST && self.aws_port == Some(meant.port());
        if is_published || RELAYED.iter().any(|range| range.contains(*meant.ip())) {
            return relay::serve(&self, stream, meant).await;
        }
        if !NAMES.contains(*meant.ip()) {
            let Some(asked) = self.resolvers.iter().find(|one| one.servers.contains(meant.ip())) else {
                return stream.set_zero_linger();
            };
            return asked.resolver.serve_connection(stream).await;
        }
        let Some(proxy) = self.proxies.as_ref().and_then(|proxies| proxies.find(&self, meant)) else {
            return stream.set_zero_linger();
        };
        proxy.serve(stream).await;
        Ok(())
    }

    /// A socket in the task's namespace, whose traffic the rules leave alone.
    pub(super) async fn socket(&self, kind: Type) -> io::Result<Socket> {
        socket_within(&self.process, kind).await
    }
}

/// The sockets for connections from other tasks, each with the container port that it leads to.
async fn inbound_listeners(process: &Process, membership: &Membership) -> Vec<(std::net::TcpListener, u16)> {
    let mut listeners = Vec::new();
    for &(outer, inner) in &membership.ingress_ports {
        match within(&process.container, process.pid, move || listen((Ipv4Addr::UNSPECIFIED, outer))).await {
            Ok(listener) => listeners.push((listener, inner)),
            Err(error) => tracing::warn!(%error, port = outer, "an ingressPortOverride can't be opened"),
        }
    }
    let ports = membership.intercepted_ports();
    if !ports.is_empty() {
        match within(&process.container, process.pid, move || inbound::intercept(&ports)).await {
            Ok(interceptors) => listeners.extend(interceptors),
            Err(error) => tracing::warn!(%error, "incoming requests can't be logged; the kernel may lack nft_tproxy"),
        }
    }
    listeners
}

/// A socket in the namespace of a process, whose traffic the rules leave alone.
pub(super) async fn socket_within(process: &Process, kind: Type) -> io::Result<Socket> {
    let socket = within(&process.container, process.pid, move || new_socket(kind)).await?;
    kernel::set_mark(&socket, MARK)?;
    Ok(socket)
}

pub(super) fn new_socket(kind: Type) -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, kind, None)?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

pub(super) fn listen(address: (Ipv4Addr, u16)) -> io::Result<std::net::TcpListener> {
    let listener = std::net::TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

/// A container controls the file, so reading it is bounded and never waits.
fn read_resolv_conf(path: &str) -> String {
    let mut text = String::new();
    let nonblocking = rustix::fs::OFlags::NONBLOCK.bits().cast_signed();
    let file = OpenOptions::new().read(true).custom_flags(nonblocking).open(path);
    // Without the file there are no servers.
    drop(file.and_then(|file| file.take(RESOLV_CONF_BYTES_MAX).read_to_string(&mut text)));
    text
}

fn resolv_conf_of(process: &Process) -> String {
    let task_root = format!("/proc/{}/root", process.pid);
    format!("{task_root}/etc/resolv.conf")
}

pub(super) fn search_domains(process: &Process) -> Vec<String> {
    let text = read_resolv_conf(&resolv_conf_of(process)).to_ascii_lowercase();
    let domains = text.lines().filter_map(|line| line.strip_prefix("search")).flat_map(str::split_whitespace);
    domains.map(|domain| domain.trim_end_matches('.').to_owned()).collect()
}

/// The name servers of the helper's own namespace.
pub(super) fn machine_servers() -> Vec<Ipv4Addr> {
    name_servers("/etc/resolv.conf")
}

/// The IPv4 name servers of a resolv.conf.
pub(crate) fn name_servers(path: &str) -> Vec<Ipv4Addr> {
    read_resolv_conf(path).lines().filter_map(|line| line.strip_prefix("nameserver")?.trim().parse().ok()).collect()
}

/// Opens the sockets in the calling thread's namespace, and leads the traffic for these name servers and these ranges to them. Each list
/// of servers gets a UDP socket.
fn bind(
    servers: &[Vec<Ipv4Addr>],
    relayed: &[Cidr],
    aws_port: Option<u16>,
) -> io::Result<(Vec<std::net::UdpSocket>, std::net::TcpListener)> {
    const TCP: u8 = 6;
    const UDP: u8 = 17;
    let any_port = (Ipv4Addr::LOCALHOST, 0);
    let tcp = listen(any_port)?;
    let tcp_port = tcp.local_addr()?.port();
    let redirect = |matches, port| Rule { matches, verdict: Verdict::Redirect(port) };
    let mut rules = vec![Rule { matches: vec![Match::Mark(MARK)], verdict: Verdict::Accept }];
    let mut udp_sockets = Vec::new();
    for (servers, usual_port) in servers.iter().zip(UDP_PORTS) {
        let udp = std::net::UdpSocket::bind((Ipv4Addr::LOCALHOST, usual_port))
            .or_else(|_| std::net::UdpSocket::bind(any_port))?;
        udp.set_nonblocking(true)?;
        for (protocol, port) in [(UDP, udp.local_addr()?.port()), (TCP, tcp_port)] {
            let query =
                |server| vec![Match::Destination(server), Match::Protocol(protocol), Match::Ports(DNS_PORT, DNS_PORT)];
            rules.extend(servers.iter().map(|server| redirect(query(*server), port)));
        }
        udp_sockets.push(udp);
    }
    rules.extend(relayed.iter().map(|range| redirect(vec![Match::Towards(*range), Match::Protocol(TCP)], tcp_port)));
    if let Some(port) = aws_port {
        rules.push(redirect(
            vec![Match::Destination(Ipv4Addr::LOCALHOST), Match::Protocol(TCP), Match::Ports(port, port)],
            tcp_port,
        ));
    }
    netfilter::replace(&Table { name: "drydock-helper".into(), chain: Chain::OutputNat, sets: Vec::new(), rules })?;
    Ok((udp_sockets, tcp))
}
