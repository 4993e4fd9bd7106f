//! Connections to targets on other machines. A task answers at an address that only its own machine knows, and its security groups let
//! only that machine in, so the edge there connects to it and copies the bytes. It leads nowhere but to the targets of its own table.
//!
//! A connection begins with one line. `target GROUP ID PORT` is answered by one byte once that target is connected. So is
//! `datagrams GROUP ID PORT`, after which each datagram is its length in two bytes and itself. `machine NAME` is
//! answered by a byte every second for as long as the edge of that name serves. Anything else is closed.

use std::collections::BTreeMap;
use std::io::{ErrorKind, Result};
use std::sync::Arc;
use std::time::Duration;

use drydock_routing::figures::Figure;
use drydock_routing::group::Tunnel;
use drydock_routing::{Live, Routes};
use drydock_tls::{Credentials, PROCESS, Role, Stream};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, ReadHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use crate::edge::Edge;
use crate::limits::{ACCEPT_PAUSE, CONNECT_MAX, HANDSHAKE_MAX};
use crate::link::{self, Link};
use crate::relay::{End, both_ways};
use crate::serving::News;
use crate::{admission, udp};

/// Bytes of the first line; a longer one is refused.
const LINE_BYTES_MAX: usize = 512;
/// The answer.
const YES: u8 = b'+';
/// How often an edge says that it serves, and one that doesn't answer is tried again.
const BEAT: Duration = Duration::from_secs(1);
/// An edge that has been silent for so long is taken for gone: its machine's targets get no requests until it answers again.
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// Who asks may have a newer table, so a target that isn't known is looked for again for so long; then the connection is closed.
const UNKNOWN_MAX: Duration = Duration::from_secs(2);
/// How often it is looked for meanwhile.
const UNKNOWN_POLL: Duration = Duration::from_millis(20);
/// A tunnel without a byte for so long is closed: its other end is gone, since no listener lets a connection be idle for longer.
const IDLE_MAX: Duration = Duration::from_secs(6_060);

async fn ask(machine: &str, port: u16, line: &str) -> Result<Stream> {
    let credentials = if admission::has_certificate(machine) { PROCESS.clone() } else { Credentials::default() };
    let mut stream = credentials.dial((machine, port), Role::Edge).await?;
    if !admission::admits(stream.peer().as_ref(), Some(machine)) {
        return Err(ErrorKind::PermissionDenied.into());
    }
    stream.write_all(line.as_bytes()).await?;
    if stream.read_u8().await? == YES { Ok(stream) } else { Err(ErrorKind::InvalidData.into()) }
}

/// A connection to a target on another machine.
///
/// # Errors
/// The edge there doesn't answer, doesn't know the target, or can't reach it.
pub(crate) async fn connect(way: &Tunnel) -> Result<Stream> {
    let target = &way.target;
    ask(&way.machine, way.port, &format!("target {} {} {}\n", target.group, target.id, target.port)).await
}

/// Carries one client's datagrams to a target on another machine, and gives its answers to `answer`, until either side ends.
pub(crate) async fn datagrams<T: AsRef<[u8]>>(
    way: &Tunnel,
    mut sent: mpsc::Receiver<T>,
    answer: impl Fn(&[u8]),
) -> Result<()> {
    let line = format!("datagrams {} {} {}\n", way.target.group, way.target.id, way.target.port);
    let stream = timeout(CONNECT_MAX, ask(&way.machine, way.port, &line)).await??;
    let (mut from, mut to) = tokio::io::split(stream);
    let sending = async {
        while let Some(datagram) = sent.recv().await {
            to.write_all(&framed(datagram.as_ref())).await?;
            to.flush().await?;
        }
        Ok(())
    };
    let answering = async {
        loop {
            answer(&read_datagram(&mut from).await?);
        }
    };
    tokio::select! {
        ended = sending => ended,
        ended = answering => ended,
    }
}

fn framed(datagram: &[u8]) -> Vec<u8> {
    [&u16::try_from(datagram.len()).unwrap_or(u16::MAX).to_be_bytes(), datagram].concat()
}

async fn read_datagram(from: &mut ReadHalf<Stream>) -> Result<Vec<u8>> {
    let mut datagram = vec![0; from.read_u16().await?.into()];
    from.read_exact(&mut datagram).await?;
    Ok(datagram)
}

/// The other end of [`datagrams`].
async fn pass_datagrams(mut stream: Stream, address: &str) -> Result<()> {
    let target = udp::connected(address).await?;
    stream.write_u8(YES).await?;
    let (mut from, mut to) = tokio::io::split(stream);
    let sending = async {
        loop {
            let datagram = timeout(IDLE_MAX, read_datagram(&mut from)).await??;
            // Datagrams may be lost.
            let _ = target.send(&datagram).await;
        }
    };
    let answering = async {
        loop {
            target.readable().await?;
            if let Some(frame) = udp::receive(&target, framed) {
                to.write_all(&frame).await?;
                to.flush().await?;
            }
        }
    };
    tokio::select! {
        ended = sending => ended,
        ended = answering => ended,
    }
}

/// Watches the edges of the machines that have targets.
#[derive(Debug)]
pub(crate) struct Neighbours {
    watched: BTreeMap<String, AbortOnDropHandle<()>>,
    news: mpsc::Sender<News>,
}

impl Neighbours {
    pub(crate) const fn new(news: mpsc::Sender<News>) -> Self {
        Self { watched: BTreeMap::new(), news }
    }

    /// Watches those that the table has.
    pub(crate) fn update(&mut self, routes: &Routes<Link>) {
        let targets = routes.groups.values().flat_map(|group| &group.targets);
        let ways = targets.filter_map(|target| target.live.tunnel.as_ref());
        let wanted: BTreeMap<&String, u16> = ways.map(|way| (&way.machine, way.port)).collect();
        self.watched.retain(|machine, _| wanted.contains_key(machine));
        for (machine, port) in wanted {
            let begin = || AbortOnDropHandle::new(tokio::spawn(watch(machine.clone(), port, self.news.clone())));
            self.watched.entry(machine.clone()).or_insert_with(begin);
        }
    }

    pub(crate) fn has(&self, machine: &str) -> bool {
        self.watched.contains_key(machine)
    }
}

async fn watch(machine: String, port: u16, news: mpsc::Sender<News>) {
    let (line, mut has_warned) = (format!("machine {machine}\n"), false);
    loop {
        if let Ok(Ok(mut stream)) = timeout(SILENCE_MAX, ask(&machine, port, &line)).await {
            tracing::info!(machine, "the edge of another machine answers");
            // Whoever takes news ends this task when it ends itself.
            let _ = news.send(News::Reached(machine.clone(), true)).await;
            while matches!(timeout(SILENCE_MAX, stream.read_u8()).await, Ok(Ok(YES))) {}
            let _ = news.send(News::Reached(machine.clone(), false)).await;
            has_warned = false;
        }
        if !std::mem::replace(&mut has_warned, true) {
            tracing::warn!(
                machine,
                port,
                "targets are out of reach: no edge with this --machine and a --tunnel answers"
            );
        }
        sleep(BEAT).await;
    }
}

/// Where the edges of other machines come in.
#[derive(Debug)]
pub(crate) struct Entrance {
    door: Arc<Door>,
    _accepting: AbortOnDropHandle<()>,
}

#[derive(Debug)]
struct Door {
    edge: Arc<Edge>,
    machine: String,
    /// Others are to use other machines.
    closing: CancellationToken,
    connections: TaskTracker,
}

impl Entrance {
    /// Takes so many connections at once; one more is closed.
    pub(crate) fn open(edge: Arc<Edge>, machine: String, listener: TcpListener, connections_max: usize) -> Self {
        let door = Arc::new(Door { edge, machine, closing: CancellationToken::new(), connections: TaskTracker::new() });
        let accepting = tokio::spawn(accept(Arc::clone(&door), listener, connections_max));
        Self { door, _accepting: AbortOnDropHandle::new(accepting) }
    }

    /// Sends the others away; completes when they have closed their last connection.
    pub(crate) async fn close(self) {
        self.door.closing.cancel();
        self.door.connections.close();
        self.door.connections.wait().await;
    }
}

async fn accept(door: Arc<Door>, listener: TcpListener, connections_max: usize) {
    let room = Arc::new(Semaphore::new(connections_max));
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Ok(place) = Arc::clone(&room).try_acquire_owned() else { continue };
        let own = Arc::clone(&door);
        door.connections.spawn(async move {
            own.admit(stream).await;
            drop(place);
        });
    }
}

impl Door {
    /// Whatever goes wrong closes the connection, which is all that the other edge needs to know.
    async fn admit(&self, socket: TcpStream) -> Option<()> {
        socket.set_nodelay(true).ok()?;
        let stream = PROCESS.accept(socket).await.ok()?;
        let peer = Some(stream.peer()).filter(|peer| admission::admits(peer.as_ref(), None))?;
        tokio::select! {
            served = self.serve(stream) => served,
            () = admission::revoked(peer) => None,
        }
    }

    async fn serve(&self, mut stream: Stream) -> Option<()> {
        let mut line = String::new();
        // Nothing follows the line before it is answered, so nothing is lost with the buffer.
        let mut reader = BufReader::with_capacity(LINE_BYTES_MAX, (&mut stream).take(LINE_BYTES_MAX as u64));
        timeout(HANDSHAKE_MAX, reader.read_line(&mut line)).await.ok()?.ok()?;
        let words: Vec<&str> = line.strip_suffix('\n')?.split(' ').collect();
        match words[..] {
            ["machine", name] if name == self.machine => self.closing.run_until_cancelled(beat(stream)).await?.ok(),
            ["target", group, id, port] => {
                let live = timeout(UNKNOWN_MAX, self.find(group, id, port.parse().ok()?)).await.ok()?;
                let mut target = link::connect(&live).await.ok()?;
                stream.write_u8(YES).await.ok()?;
                // The load balancer's bytes are counted where they came in.
                if both_ways(&mut stream, &mut target, IDLE_MAX, &Figure::default()).await != End::Done {
                    // Neither side is to take a part for the whole.
                    stream.socket().set_zero_linger().and(target.socket().set_zero_linger()).ok()?;
                }
                Some(())
            }
            ["datagrams", group, id, port] => {
                let live = timeout(UNKNOWN_MAX, self.find(group, id, port.parse().ok()?)).await.ok()?;
                self.closing.run_until_cancelled(pass_datagrams(stream, &live.address)).await?.ok()
            }
            _ => None,
        }
    }

    /// Completes when the table has such a target on this machine.
    async fn find(&self, group: &str, id: &str, port: u16) -> Arc<Live<Link>> {
        loop {
            let found = self.edge.routes.load().groups.get(group).and_then(|group| {
                let target = group.targets.iter().find(|target| target.id == id && target.port == port)?;
                target.is_placed_here.then(|| Arc::clone(&target.live))
            });
            match found {
                Some(live) => return live,
                None => sleep(UNKNOWN_POLL).await,
            }
        }
    }
}

async fn beat(mut stream: Stream) -> Result<()> {
    loop {
        stream.write_u8(YES).await?;
        sleep(BEAT).await;
    }
}
