//! Fixed ports of tasks, for all agents of one `up`: on machines of their own several instances have the same port, and here they
//! share one machine. This process listens on each port that a container is to have, and passes what comes to the containers that
//! have it, in turn. One that doesn't take a connection is passed over: while a deployment goes on, whoever connects is answered
//! by a task that can.
//!
//! Agents tell where their containers are (`drydock_node_agent::runtime::docker::forwards`). What one has told holds while it is
//! away: its containers run on, and so do their ports.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use drydock_client::failure::Failure;
use drydock_node_agent::runtime::docker::forwards::{Forwarding, Refused, Update};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream, UdpSocket, UnixListener, UnixStream};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::{AbortHandle, JoinHandle};

/// Bytes of an update that are read: of some 10,000 ports.
const UPDATE_BYTES_MAX: u64 = 4 * 1024 * 1024;
/// Wait for an agent to say all of it.
const UPDATE_MAX: Duration = Duration::from_secs(5);
/// Connections of one port at a time; others wait in the kernel.
const CONNECTIONS_MAX: usize = 4_096;
/// Wait for a container to take a connection: first a moment for each, since one that has just gone never answers, then patiently.
const CONNECT_MAX: [Duration; 2] = [Duration::from_millis(200), Duration::from_secs(5)];
/// Between two tries to take a connection, where the process has too many files open.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);
/// Clients of one UDP port at a time; what others send is lost.
const UDP_CLIENTS_MAX: usize = 1_024;
/// Datagrams of one client that wait for being passed on; more are lost.
const UDP_WAITING_MAX: usize = 64;
/// A UDP client that was silent for so long may get another container, as with Docker's own proxy.
const UDP_SILENCE_MAX: Duration = Duration::from_secs(90);
/// Bytes of the largest datagram.
const DATAGRAM_MAX: usize = 65_536;

/// Where it listens, and whether for UDP.
type Port = (SocketAddr, bool);

/// Listens until it is dropped.
#[derive(Debug)]
pub struct Forwarder {
    socket: String,
    serving: AbortHandle,
}

impl Forwarder {
    /// Begins to listen to agents.
    ///
    /// # Errors
    /// There is no randomness for a name, or no socket can be had.
    pub fn start() -> Result<Self, Failure> {
        let doing = || Failure::system("can't listen to agents");
        let random = getrandom::u64().map_err(|error| Failure::Other(format!("no randomness for a name: {error}")))?;
        let socket = format!("drydock/ports/{random:016x}");
        let listener = UnixListener::bind(format!("\0{socket}")).map_err(doing())?;
        let serving = tokio::spawn(serve(listener)).abort_handle();
        Ok(Self { socket, serving })
    }

    /// The name of the abstract socket where agents tell their forwardings.
    #[must_use]
    pub fn socket(&self) -> &str {
        &self.socket
    }
}

impl Drop for Forwarder {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

async fn serve(listener: UnixListener) {
    let mut table = Table::default();
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_RETRY).await;
            continue;
        };
        // Other users of the machine reach the socket, too.
        let own = rustix::process::geteuid().as_raw();
        if stream.peer_cred().is_ok_and(|peer| peer.uid() == own) {
            // An agent that breaks off says all of it again with the next change.
            let _ = tokio::time::timeout(UPDATE_MAX, answer(stream, &mut table)).await;
        }
    }
}

async fn answer(mut stream: UnixStream, table: &mut Table) -> io::Result<()> {
    let mut bytes = Vec::new();
    (&mut stream).take(UPDATE_BYTES_MAX).read_to_end(&mut bytes).await?;
    let refused = table.update(serde_json::from_slice(&bytes)?).await;
    stream.write_all(&serde_json::to_vec(&refused)?).await
}

/// What all agents have told, and what is listened on for it.
#[derive(Debug, Default)]
struct Table {
    /// By agent and container.
    told: BTreeMap<String, BTreeMap<String, Vec<Forwarding>>>,
    open: BTreeMap<Port, Open>,
}

/// A port that is listened on.
#[derive(Debug)]
struct Open {
    containers: Arc<Containers>,
    serving: JoinHandle<()>,
}

impl Table {
    /// Takes an update over; gives all ports that can't be listened on.
    async fn update(&mut self, update: Update) -> Vec<Refused> {
        let told = self.told.entry(update.agent).or_default();
        if update.whole {
            told.clear();
        }
        let mut new: BTreeMap<String, Vec<Forwarding>> = BTreeMap::new();
        for one in update.forwardings {
            new.entry(one.container.clone()).or_default().push(one);
        }
        told.extend(new);
        let mut wanted: BTreeMap<Port, Vec<SocketAddr>> = BTreeMap::new();
        for one in self.told.values().flat_map(BTreeMap::values).flatten() {
            wanted.entry((one.listen, one.udp)).or_default().extend(one.to);
        }
        let unwanted: Vec<Port> = self.open.keys().filter(|port| !wanted.contains_key(port)).copied().collect();
        for open in unwanted.iter().filter_map(|port| self.open.remove(port)) {
            open.serving.abort();
            // Its port is free once it has ended: somebody may want it at once.
            let _ = open.serving.await;
        }
        let mut refused = Vec::new();
        for (port, containers) in wanted {
            let open = match self.open.entry(port) {
                Entry::Occupied(there) => Ok(there.into_mut()),
                Entry::Vacant(place) => open(port).map(|open| place.insert(open)),
            };
            match open {
                Ok(open) => *open.containers.locked() = containers,
                Err(error) => refused.push(Refused { listen: port.0, udp: port.1, why: error.to_string() }),
            }
        }
        refused
    }
}

fn open((listen, udp): Port) -> io::Result<Open> {
    let containers = Arc::new(Containers::default());
    let own = Arc::clone(&containers);
    let serving = if udp {
        let socket = std::net::UdpSocket::bind(listen)?;
        socket.set_nonblocking(true)?;
        tokio::spawn(pass_datagrams(Arc::new(UdpSocket::from_std(socket)?), own))
    } else {
        let listener = std::net::TcpListener::bind(listen)?;
        listener.set_nonblocking(true)?;
        tokio::spawn(pass_connections(TcpListener::from_std(listener)?, own))
    };
    Ok(Open { containers, serving })
}

/// Where the containers of a port are.
#[derive(Debug, Default)]
struct Containers {
    all: Mutex<Vec<SocketAddr>>,
    turn: AtomicUsize,
}

impl Containers {
    fn locked(&self) -> MutexGuard<'_, Vec<SocketAddr>> {
        self.all.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// All of them, each time with another one first.
    fn in_turn(&self) -> Vec<SocketAddr> {
        let mut all = self.locked().clone();
        let turn = self.turn.fetch_add(1, Ordering::Relaxed);
        let first = turn.checked_rem(all.len()).unwrap_or_default();
        all.rotate_left(first);
        all
    }

    /// A connection to the next one that takes it.
    async fn connect(&self) -> Option<TcpStream> {
        for patience in CONNECT_MAX {
            for container in self.in_turn() {
                if let Ok(Ok(stream)) = tokio::time::timeout(patience, TcpStream::connect(container)).await {
                    return Some(stream);
                }
            }
        }
        None
    }
}

async fn pass_connections(listener: TcpListener, containers: Arc<Containers>) {
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let Ok(place) = Arc::clone(&places).acquire_owned().await else { return };
        let Ok((mut client, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_RETRY).await;
            continue;
        };
        let containers = Arc::clone(&containers);
        // It outlives the listener: a task that stops may end what it has begun.
        tokio::spawn(async move {
            if let Some(mut container) = containers.connect().await {
                let _ = (client.set_nodelay(true), container.set_nodelay(true));
                // How it ended both sides have seen.
                let _ = copy_bidirectional(&mut client, &mut container).await;
            }
            drop(place);
        });
    }
}

/// What a UDP client sends goes to one container as long as that is there.
struct Conversation {
    container: SocketAddr,
    to: mpsc::Sender<Vec<u8>>,
}

async fn pass_datagrams(socket: Arc<UdpSocket>, containers: Arc<Containers>) {
    let mut clients: HashMap<SocketAddr, Conversation> = HashMap::new();
    let mut buffer = vec![0; DATAGRAM_MAX];
    loop {
        // An error is an earlier datagram's, whose client has gone.
        let Ok((length, client)) = socket.recv_from(&mut buffer).await else { continue };
        let goes_on = |one: &Conversation| !one.to.is_closed() && containers.locked().contains(&one.container);
        if !clients.get(&client).is_some_and(goes_on) {
            clients.retain(|_, one| goes_on(one));
            let container = containers.in_turn().first().copied().filter(|_| clients.len() < UDP_CLIENTS_MAX);
            let Some(container) = container else { continue };
            let (to, waiting) = mpsc::channel(UDP_WAITING_MAX);
            let socket = Arc::downgrade(&socket);
            tokio::spawn(async move {
                // Where nobody is there the next datagram goes to the next container.
                let _ = converse(socket, client, container, waiting).await;
            });
            clients.insert(client, Conversation { container, to });
        }
        if let Some(one) = clients.get(&client) {
            // Where too many wait it is lost, as datagrams may be.
            let _ = one.to.try_send(buffer[..length].to_vec());
        }
    }
}

/// Passes datagrams between a client and a container until both have been silent, or the port is closed.
async fn converse(
    socket: Weak<UdpSocket>,
    client: SocketAddr,
    container: SocketAddr,
    mut waiting: mpsc::Receiver<Vec<u8>>,
) -> io::Result<()> {
    let any: IpAddr = if container.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let own = UdpSocket::bind(SocketAddr::new(any, 0)).await?;
    own.connect(container).await?;
    let mut buffer = vec![0; DATAGRAM_MAX];
    loop {
        tokio::select! {
            datagram = waiting.recv() => match datagram {
                Some(datagram) => drop(own.send(&datagram).await?),
                None => return Ok(()),
            },
            length = own.recv(&mut buffer) => match socket.upgrade() {
                Some(socket) => drop(socket.send_to(&buffer[..length?], client).await?),
                None => return Ok(()),
            },
            () = tokio::time::sleep(UDP_SILENCE_MAX) => return Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::net::{Ipv4Addr, SocketAddr};

    use drydock_node_agent::runtime::docker::forwards::{Forwarding, Update, exchange};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::{TcpListener, TcpStream, UdpSocket};

    use super::Forwarder;

    const ANY: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 0);

    fn free_port() -> SocketAddr {
        std::net::TcpListener::bind(ANY).unwrap().local_addr().unwrap()
    }

    /// Something that tells each client its name.
    async fn container(name: &'static str) -> SocketAddr {
        let listener = TcpListener::bind(ANY).await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                client.write_all(name.as_bytes()).await.unwrap();
            }
        });
        address
    }

    /// Who answers there; nobody where it is empty.
    async fn ask(address: SocketAddr) -> String {
        let mut name = String::new();
        if let Ok(mut stream) = TcpStream::connect(address).await {
            let _ = stream.read_to_string(&mut name).await;
        }
        name
    }

    fn update(agent: &str, whole: bool, forwardings: &[(&str, SocketAddr, Option<SocketAddr>)]) -> Update {
        let forwarding = |(container, listen, to): &(&str, SocketAddr, Option<SocketAddr>)| Forwarding {
            container: (*container).to_owned(),
            listen: *listen,
            udp: false,
            to: *to,
        };
        Update { agent: agent.to_owned(), whole, forwardings: forwardings.iter().map(forwarding).collect() }
    }

    #[tokio::test]
    async fn containers_of_several_agents_share_a_port() {
        let forwarder = Forwarder::start().unwrap();
        let tell = async |update: Update| exchange(forwarder.socket(), &update).await.unwrap();
        let (port, gone) = (free_port(), free_port());
        let (old, new) = (container("old").await, container("new").await);
        assert_eq!(tell(update("1", true, &[("a", port, Some(old))])).await, []);
        assert_eq!(ask(port).await, "old");
        // The other one starts: nobody is sent there.
        assert_eq!(tell(update("2", true, &[("b", port, None)])).await, []);
        assert_eq!([ask(port).await, ask(port).await], ["old", "old"]);
        tell(update("2", true, &[("b", port, Some(new))])).await;
        let mut both = [ask(port).await, ask(port).await];
        both.sort();
        assert_eq!(both, ["new", "old"]);
        // The first doesn't listen any more, and its agent hasn't said so.
        tell(update("1", true, &[("a", port, Some(gone))])).await;
        assert_eq!([ask(port).await, ask(port).await], ["new", "new"]);
        // An agent that has just started knows one of its containers, and forgets none.
        tell(update("2", false, &[("c", port, None)])).await;
        assert_eq!(ask(port).await, "new");
        tell(update("1", true, &[])).await;
        tell(update("2", true, &[])).await;
        assert_eq!(ask(port).await, "");
        // At once free for others, and refused while they have it.
        let other = TcpListener::bind(port).await.unwrap();
        let refused = tell(update("1", true, &[("d", port, None)])).await;
        assert_eq!(refused.iter().map(|one| one.listen).collect::<Vec<_>>(), [port]);
        drop(other);
        assert_eq!(tell(update("1", true, &[("d", port, Some(new))])).await, []);
        assert_eq!(ask(port).await, "new");
    }

    #[tokio::test]
    async fn a_udp_client_stays_with_its_container_as_long_as_that_is_there() {
        let forwarder = Forwarder::start().unwrap();
        let (first, second) = (UdpSocket::bind(ANY).await.unwrap(), UdpSocket::bind(ANY).await.unwrap());
        let port = free_port();
        let tell = async |sockets: &[&UdpSocket]| {
            let all: Vec<_> = sockets.iter().map(|one| ("c", port, one.local_addr().ok())).collect();
            let mut update = update("1", true, &all);
            update.forwardings.iter_mut().for_each(|one| one.udp = true);
            assert_eq!(exchange(forwarder.socket(), &update).await.unwrap(), []);
        };
        let client = UdpSocket::bind(ANY).await.unwrap();
        client.connect(port).await.unwrap();
        let pass = async |container: &UdpSocket| {
            let mut buffer = [0; 16];
            client.send(b"ping").await.unwrap();
            let (length, from) = container.recv_from(&mut buffer).await.unwrap();
            assert_eq!(&buffer[..length], b"ping");
            container.send_to(b"pong", from).await.unwrap();
            let length = client.recv(&mut buffer).await.unwrap();
            assert_eq!(&buffer[..length], b"pong");
        };
        tell(&[&first]).await;
        pass(&first).await;
        tell(&[&second, &first]).await;
        pass(&first).await;
        tell(&[&second]).await;
        pass(&second).await;
    }
}
