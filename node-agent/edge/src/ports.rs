//! Where listeners answer: each at its load balancer's address and its own port, or at another port of that address where its own can't be
//! had; and at the addresses that [`crate::outside`] gives it. Sockets open and close as the table says.

use std::collections::BTreeMap;
use std::io::{Error, ErrorKind, Result};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use arc_swap::{ArcSwap, ArcSwapOption};
use drydock_proto::edge::Place;
use drydock_proto::elasticloadbalancingv2::ProtocolEnum as Protocol;
use drydock_routing::{Listener, Routes};
use drydock_tls::Stream;
use rustls::ServerConfig;
use tokio::net::{TcpListener, TcpSocket, TcpStream, UdpSocket};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::config::Listen;
use crate::edge::{Admitted, Edge};
use crate::limits::{ACCEPT_PAUSE, BACKLOG, HANDSHAKE_MAX};
use crate::link::Link;
use crate::low_ports::{self, PortOpener};
use crate::outside::{self, Claim};
use crate::tls::terms::terms;
use crate::{http, tcp, udp};

/// Port 80 that can't be had is looked for at 8080, and so on.
const OTHER_PORTS: u16 = 8_000;

/// An open listener, as its connections know it.
#[derive(Debug)]
pub(crate) struct Port {
    /// Of the newest table.
    pub(crate) listener: ArcSwap<Listener<Link>>,
    /// By what clients are met who speak TLS.
    terms: ArcSwapOption<ServerConfig>,
    /// The listener is gone: requests under way end, and nothing follows them.
    pub(crate) closing: CancellationToken,
}

#[derive(Debug)]
struct Open {
    port: Arc<Port>,
    wanted: Wanted,
    place: Place,
    /// Its own port was taken, and may become free.
    tries_on: bool,
    /// Why it can't speak TLS.
    fault: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Wanted {
    address: Option<IpAddr>,
    port: u16,
    protocol: Protocol,
}

/// All listeners of an edge.
#[derive(Debug)]
pub(crate) struct Ports {
    edge: Arc<Edge>,
    listen: Vec<Listen>,
    /// By the listener's ARN and an address of `listen`; first without one, at its load balancer's own.
    open: BTreeMap<(String, Option<IpAddr>), Open>,
    /// Listeners whose port of such an address is another one's.
    displaced: Vec<Place>,
    connections: TaskTracker,
    opener: Option<Arc<dyn PortOpener>>,
    /// The requests to the opener, each with its listener.
    low_ports: JoinSet<(Arc<Port>, Result<Vec<Socket>>)>,
}

/// What a listener takes.
#[derive(Debug)]
pub(crate) enum Socket {
    Tcp(TcpListener),
    Udp(UdpSocket),
}

impl Ports {
    pub(crate) fn new(edge: Arc<Edge>, listen: Vec<Listen>, opener: Option<Arc<dyn PortOpener>>) -> Self {
        Self {
            edge,
            listen,
            open: BTreeMap::new(),
            displaced: Vec::new(),
            connections: TaskTracker::new(),
            opener,
            low_ports: JoinSet::new(),
        }
    }

    /// Opens and closes sockets, and gives the others their new rules.
    pub(crate) fn update(&mut self, routes: &Routes<Link>) {
        let (claims, displaced) = outside::share_out(&self.listen, routes);
        self.displaced = displaced;
        let own = routes.listeners.values().map(|listener| (None, listener));
        let all = own.chain(claims.into_iter().map(|Claim { address, listener }| (Some(address), listener)));
        let all: BTreeMap<_, _> = all.map(|(at, listener)| ((listener.arn.clone(), at), listener)).collect();
        self.open.retain(|key, open| {
            let stays = all.get(key).is_some_and(|listener| Wanted::of(listener, key.1) == open.wanted);
            if !stays {
                open.port.closing.cancel();
                tracing::info!(listener = key.0, at = open.place.address, "a listener is closed");
            }
            stays
        });
        for (key, listener) in all {
            match self.open.get_mut(&key) {
                Some(open) => open.renew(listener),
                None => {
                    let open = self.begin(listener, key.1);
                    self.open.insert(key, open);
                }
            }
        }
    }

    /// Tries the ports that were taken; whether one was had.
    pub(crate) fn try_on(&mut self) -> bool {
        let mut any = false;
        for open in self.open.values_mut().filter(|open| open.tries_on) {
            let Some(address) = open.wanted.address else { continue };
            let at = SocketAddr::new(address, open.wanted.port);
            if let Ok(sockets) = bind(at, open.wanted.protocol) {
                tracing::info!(listener = open.place.listener_arn, %at, "a listener has its own port now");
                take(&self.edge, &open.port, sockets, &self.connections);
                (open.place.address, open.place.reason) = (at.to_string(), String::new());
                open.tries_on = false;
                any = true;
            }
        }
        any
    }

    /// Completes when the opener has responded for a listener. The listener's other port stays open, because users may know it.
    pub(crate) async fn take_low_port(&mut self) {
        let Some(response) = self.low_ports.join_next().await else { return std::future::pending().await };
        let Ok((port, outcome)) = response else { return };
        let Some(open) = self.open.values_mut().find(|open| Arc::ptr_eq(&open.port, &port)) else { return };
        let Some(address) = open.wanted.address else { return };
        match outcome {
            Ok(sockets) => {
                take(&self.edge, &port, sockets, &self.connections);
                open.place.address = SocketAddr::new(address, open.wanted.port).to_string();
            }
            Err(error) => {
                open.place.reason =
                    format!("port {} needs root, and the network helper can't open it: {error}", open.wanted.port)
            }
        }
    }

    /// Where each listener answers.
    pub(crate) fn places(&self) -> Vec<Place> {
        self.open.values().map(Open::place).chain(self.displaced.iter().cloned()).collect()
    }

    /// See [`drydock_routing::Site::moved`].
    pub(crate) fn moved(&self) -> BTreeMap<String, String> {
        let own = self.open.iter().filter(|((_, outside), _)| outside.is_none());
        own.filter_map(|(_, open)| {
            let wanted = SocketAddr::new(open.wanted.address?, open.wanted.port).to_string();
            (wanted != open.place.address).then(|| (wanted, open.place.address.clone()))
        })
        .collect()
    }

    /// Closes all; completes when the last connection has ended.
    pub(crate) async fn close(mut self) {
        self.update(&Routes::default());
        self.connections.close();
        self.connections.wait().await;
    }

    /// Where it answers, too, as far as these can be had.
    fn open_others(&self, listener: &Listener<Link>, port: &Arc<Port>) {
        for address in &listener.balancer.addresses {
            let at = SocketAddr::new(*address, listener.port);
            match bind(at, listener.protocol) {
                Ok(sockets) => take(&self.edge, port, sockets, &self.connections),
                Err(error) => tracing::warn!(listener = listener.arn, %at, %error, "an address can't be opened"),
            }
        }
    }

    fn begin(&mut self, listener: &Arc<Listener<Link>>, outside: Option<IpAddr>) -> Open {
        let port = Arc::new(Port {
            listener: ArcSwap::new(Arc::clone(listener)),
            terms: ArcSwapOption::default(),
            closing: CancellationToken::new(),
        });
        let wanted = Wanted::of(listener, outside);
        let (address, reason, tries_on) = match wanted.open() {
            Ok((at, sockets, mut refused)) => {
                take(&self.edge, &port, sockets, &self.connections);
                if outside.is_none() {
                    self.open_others(listener, &port);
                }
                if let Some(opener) = self.opener.clone().filter(|_| outside.is_none())
                    && refused.take_if(|error| error.kind() == ErrorKind::PermissionDenied).is_some()
                {
                    let address = SocketAddr::new(at.ip(), wanted.port);
                    let port = Arc::clone(&port);
                    self.low_ports
                        .spawn(async move { (port, low_ports::open(&*opener, address, wanted.protocol).await) });
                }
                let tries_on = refused.as_ref().is_some_and(|error| error.kind() == ErrorKind::AddrInUse);
                (at.to_string(), refused.map(|error| wanted.explain(&error)).unwrap_or_default(), tries_on)
            }
            Err(reason) => (String::new(), reason, false),
        };
        let arn = &listener.arn;
        match &*reason {
            "" => tracing::info!(listener = arn, at = address, "a listener is open"),
            why if address.is_empty() => tracing::warn!(listener = arn, why, "a listener can't be opened"),
            why => tracing::warn!(listener = arn, at = address, why, "a listener is open at another port"),
        }
        let place = Place { listener_arn: arn.clone(), address, reason };
        let open = Open { port, wanted, place, tries_on, fault: String::new() };
        open.secured(listener)
    }
}

impl Open {
    /// It has other rules, and maybe other certificates.
    fn renew(&mut self, listener: &Arc<Listener<Link>>) {
        let before = self.port.listener.swap(Arc::clone(listener));
        if before.secured != listener.secured {
            self.secure(listener);
        }
    }

    fn secured(mut self, listener: &Listener<Link>) -> Self {
        self.secure(listener);
        self
    }

    /// Clients are met by the certificates that it has now. Without any that can be used their connections are closed.
    fn secure(&mut self, listener: &Listener<Link>) {
        let made = listener.secured.as_ref().map(terms).transpose();
        self.fault = made.as_ref().err().cloned().unwrap_or_default();
        if !self.fault.is_empty() {
            tracing::warn!(listener = listener.arn, why = self.fault, "a listener can't speak TLS");
        }
        self.port.terms.store(made.ok().flatten());
    }

    /// Where it answers, and all that is wrong with that.
    fn place(&self) -> Place {
        let reasons = [&*self.place.reason, &*self.fault].into_iter().filter(|reason| !reason.is_empty());
        Place { reason: reasons.collect::<Vec<_>>().join("; "), ..self.place.clone() }
    }
}

impl Wanted {
    fn of(listener: &Listener<Link>, outside: Option<IpAddr>) -> Self {
        Self { address: outside.or(listener.balancer.address), port: listener.port, protocol: listener.protocol }
    }

    /// Opens its sockets, with where, and why not at its own port.
    fn open(self) -> std::result::Result<(SocketAddr, Vec<Socket>, Option<Error>), String> {
        if matches!(self.protocol, Protocol::Unspecified | Protocol::Geneve | Protocol::Quic | Protocol::TcpQuic) {
            return Err(format!("{} isn't served", self.protocol.as_str_name().trim_start_matches("PROTOCOL_ENUM_")));
        }
        let address = self.address.ok_or("the load balancer's name is no address")?;
        let refused = match bind(SocketAddr::new(address, self.port), self.protocol) {
            Ok(sockets) => return Ok((SocketAddr::new(address, self.port), sockets, None)),
            Err(error) => error,
        };
        for port in [self.port.checked_add(OTHER_PORTS).filter(|_| self.port < 1_024), Some(0)].into_iter().flatten() {
            if let Ok(sockets) = bind(SocketAddr::new(address, port), self.protocol)
                && let Some(Ok(at)) = sockets.first().map(Socket::address)
            {
                return Ok((at, sockets, Some(refused)));
            }
        }
        Err(self.explain(&refused))
    }

    /// Why a port can't be had, and what one can do.
    fn explain(self, error: &Error) -> String {
        let port = self.port;
        let address = self.address.map(|address| address.to_string()).unwrap_or_default();
        match error.kind() {
            ErrorKind::PermissionDenied => format!(
                "port {port} needs root; `sudo sysctl net.ipv4.ip_unprivileged_port_start={port}` opens the port to \
                 all programs"
            ),
            ErrorKind::AddrInUse => {
                format!("port {port} of {address} is taken; `ss -ltnp 'sport = :{port}'` says by whom")
            }
            ErrorKind::AddrNotAvailable if self.address.is_some_and(|address| !address.is_loopback()) => {
                format!("this machine has no address {address}")
            }
            ErrorKind::AddrNotAvailable => {
                format!("this machine has no address {address}; on macOS `sudo ifconfig lo0 alias {address}` adds it")
            }
            _ => format!("port {port} of {address}: {error}"),
        }
    }
}

impl Socket {
    fn address(&self) -> Result<SocketAddr> {
        match self {
            Self::Tcp(socket) => socket.local_addr(),
            Self::Udp(socket) => socket.local_addr(),
        }
    }
}

/// The sockets of a protocol, at the same port.
fn bind(at: SocketAddr, protocol: Protocol) -> Result<Vec<Socket>> {
    let mut at = at;
    let mut sockets = Vec::new();
    if protocol != Protocol::Udp {
        let socket = if at.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        // Connections of an edge that has just ended don't hold the port.
        socket.set_reuseaddr(true)?;
        socket.bind(at)?;
        let socket = socket.listen(BACKLOG)?;
        at = socket.local_addr()?;
        sockets.push(Socket::Tcp(socket));
    }
    if matches!(protocol, Protocol::Udp | Protocol::TcpUdp) {
        let socket = std::net::UdpSocket::bind(at)?;
        socket.set_nonblocking(true)?;
        sockets.push(Socket::Udp(UdpSocket::from_std(socket)?));
    }
    Ok(sockets)
}

fn take(edge: &Arc<Edge>, port: &Arc<Port>, sockets: Vec<Socket>, connections: &TaskTracker) {
    for socket in sockets {
        let (edge, port) = (Arc::clone(edge), Arc::clone(port));
        match socket {
            Socket::Tcp(socket) => {
                connections.spawn(accept(edge, port, socket, connections.clone()));
            }
            Socket::Udp(socket) => {
                connections.spawn(udp::serve(edge, port, socket));
            }
        }
    }
}

async fn accept(edge: Arc<Edge>, port: Arc<Port>, socket: TcpListener, connections: TaskTracker) {
    loop {
        let accepted = tokio::select! {
            accepted = socket.accept() => accepted,
            () = port.closing.cancelled() => return,
        };
        match accepted {
            Ok((stream, client)) => begin(&edge, &port, stream, client, &connections),
            Err(error) => {
                tracing::warn!(%error, "no connection can be accepted");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

fn begin(edge: &Arc<Edge>, port: &Arc<Port>, stream: TcpStream, client: SocketAddr, connections: &TaskTracker) {
    let listener = port.listener.load();
    let Some(admitted) = edge.admit(&listener.balancer) else { return };
    let port = Arc::clone(port);
    match listener.protocol {
        Protocol::Http => connections.spawn(http::serve(admitted, port, stream, client)),
        Protocol::Https | Protocol::Tls => connections.spawn(meet(admitted, port, stream, client)),
        _ => connections.spawn(tcp::serve(admitted, port, Stream::Plain(stream), client)),
    };
}

/// Agrees with a client on how to speak, and lets it go on.
async fn meet(admitted: Admitted, port: Arc<Port>, stream: TcpStream, client: SocketAddr) {
    let Some(terms) = port.terms.load_full() else { return };
    let met = tokio::select! {
        met = tokio::time::timeout(HANDSHAKE_MAX, TlsAcceptor::from(terms).accept(Stream::Plain(stream))) => met,
        () = port.closing.cancelled() => return,
    };
    let listener = port.listener.load_full();
    let Ok(Ok(stream)) = met else { return listener.balancer.figures.tls_errors.count() };
    if listener.protocol == Protocol::Https {
        http::serve_encrypted(admitted, port, stream, client).await;
    } else {
        tcp::serve(admitted, port, Stream::Tls(Box::new(stream.into())), client).await;
    }
}
