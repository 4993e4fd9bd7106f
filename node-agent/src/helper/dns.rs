//! A container's DNS queries, over UDP and TCP. The directory answers its own names, and the others go to the resolvers that the task
//! would have asked without the helper. AWS's own hosts get no address while a project of `drydock dev` objects to them.

use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use drydock_proto::agent::observation::Fact;
use drydock_proto::agent::{FailedLookup, HeldLookup};
use drydock_resolver::{Client, Forward, Outcome, QUERY_BYTES_MAX, Reply, Transport, pass_on};
use socket2::Type;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream, UdpSocket};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::protocol::{Attachment, Process};
use super::server::{ACCEPT_RETRY, Shared};
use super::task_network::{new_socket, search_domains, socket_within};

pub(super) const DNS_PORT: u16 = 53;
/// Queries of one namespace that wait for an upstream. Further ones get SERVFAIL.
const FORWARDS_MAX: usize = 256;
/// The wait for one upstream. The next upstream is asked after this.
const UPSTREAM_MAX: Duration = Duration::from_secs(4);
/// A connection is closed if its next query and the response take longer than this.
const EXCHANGE_MAX: Duration = Duration::from_secs(30);
/// Bytes of an upstream's datagram. Clients don't ask for larger ones.
const DATAGRAM_BYTES_MAX: usize = 4_096;

/// One name server of a container.
#[derive(Debug)]
pub(super) struct Resolver {
    pub(super) shared: Arc<Shared>,
    pub(super) task_id: String,
    pub(super) search_domains: Vec<String>,
    /// The cluster had a project when the container was created.
    pub(super) is_held: bool,
    /// Without a client, the directory answers no name.
    pub(super) client: Option<Client>,
    /// The resolvers for names that the directory doesn't have.
    pub(super) upstreams: Vec<Ipv4Addr>,
    /// The namespace from which they are asked, unless it is the helper's own. There, they answer as they would answer the task.
    pub(super) namespace: Option<Process>,
}

impl Resolver {
    /// A resolver that has neither a client nor upstreams yet.
    pub(super) fn of(attachment: &Attachment, shared: Arc<Shared>) -> Self {
        Self {
            shared,
            task_id: attachment.task_id.clone(),
            search_domains: search_domains(&attachment.process),
            is_held: attachment.hold.is_some(),
            client: None,
            upstreams: Vec::new(),
            namespace: None,
        }
    }

    fn reply(&self, query: &[u8], transport: Transport) -> Reply {
        // Each `RandomState` has other keys, and making one needs no system call.
        let seed = usize::try_from(RandomState::new().hash_one(()) >> 32).unwrap_or_default();
        let reply = match &self.client {
            Some(client) => self.shared.copy.directory().reply(client, query, transport, seed),
            None => pass_on(query, transport),
        };
        match reply {
            Reply::Forward(forward) => self.unless_held(forward),
            Reply::Send(response) => {
                self.note_outcome(&response, true);
                Reply::Send(response)
            }
            Reply::Ignore => Reply::Ignore,
        }
    }

    fn unless_held(&self, forward: Box<Forward>) -> Reply {
        let copy = &self.shared.copy;
        // A new helper that reaches no controller doesn't know what the projects allow.
        let is_held = |host: &String| match copy.controller() {
            Some(_) => copy.directory().holds(host),
            None => self.is_held,
        };
        let Some(host) = forward.aws_host(&self.search_domains).filter(is_held) else { return Reply::Forward(forward) };
        self.shared.witness.note(&self.task_id, "", Fact::HeldLookup(HeldLookup { host }));
        Reply::Send(forward.deny())
    }

    /// Remembers a name that has no address, until the task gets one.
    fn note_outcome(&self, response: &[u8], is_private: bool) {
        let witness = &self.shared.witness;
        match self.client.as_ref().and_then(|_| Outcome::of(response, &self.search_domains)) {
            Some(Outcome::Failed(name)) => {
                witness.note(&self.task_id, "", Fact::FailedLookup(FailedLookup { name, is_private }));
            }
            Some(Outcome::Resolved(name)) => {
                let is_outdated =
                    |_: &str, fact: &Fact| matches!(fact, Fact::FailedLookup(lookup) if lookup.name == name);
                witness.retract(&self.task_id, is_outdated);
            }
            None => {}
        }
    }

    /// Serves a socket for ever. A datagram that can't be sent is lost, and its client asks again.
    pub(super) async fn serve_datagrams(self: &Arc<Self>, socket: Arc<UdpSocket>) {
        let mut forwards = JoinSet::new();
        // The extra byte shows that a query is too long.
        let mut buffer = vec![0; QUERY_BYTES_MAX + 1];
        loop {
            let Ok((length, client)) = socket.recv_from(&mut buffer).await else {
                tokio::time::sleep(ACCEPT_RETRY).await;
                continue;
            };
            while forwards.try_join_next().is_some() {}
            let response = match self.reply(&buffer[..length], Transport::Udp) {
                Reply::Ignore => continue,
                Reply::Send(response) => response,
                Reply::Forward(forward) if forwards.len() >= FORWARDS_MAX => forward.complete(None),
                Reply::Forward(forward) => {
                    let (resolver, socket) = (Arc::clone(self), Arc::clone(&socket));
                    forwards.spawn(async move {
                        socket.send_to(&resolver.ask(*forward, Transport::Udp).await, client).await
                    });
                    continue;
                }
            };
            drop(socket.send_to(&response, client).await);
        }
    }

    /// Answers the queries of a connection, one after the other.
    pub(super) async fn serve_connection(&self, mut stream: TcpStream) -> io::Result<()> {
        loop {
            let exchange = async {
                let response = match self.reply(&receive(&mut stream).await?, Transport::Tcp) {
                    Reply::Ignore => return Err(io::ErrorKind::InvalidData.into()),
                    Reply::Send(response) => response,
                    Reply::Forward(forward) => self.ask(*forward, Transport::Tcp).await,
                };
                send(&mut stream, &response).await
            };
            timeout(EXCHANGE_MAX, exchange).await??;
        }
    }

    /// The response to a query that the first upstream to answer has completed.
    async fn ask(&self, forward: Forward, transport: Transport) -> Vec<u8> {
        let mut from_upstream = None;
        for upstream in &self.upstreams {
            if let Ok(Ok(response)) = timeout(UPSTREAM_MAX, self.exchange(*upstream, &forward.query, transport)).await {
                from_upstream = Some(response);
                break;
            }
        }
        let response = forward.complete(from_upstream);
        self.note_outcome(&response, false);
        response
    }

    async fn exchange(&self, upstream: Ipv4Addr, query: &[u8], transport: Transport) -> io::Result<Vec<u8>> {
        let upstream = SocketAddr::from((upstream, DNS_PORT));
        let kind = if transport == Transport::Tcp { Type::STREAM } else { Type::DGRAM };
        let socket = match &self.namespace {
            Some(process) => socket_within(process, kind).await?,
            None => new_socket(kind)?,
        };
        if transport == Transport::Tcp {
            let mut stream = TcpSocket::from_std_stream(socket.into()).connect(upstream).await?;
            send(&mut stream, query).await?;
            return receive(&mut stream).await;
        }
        let socket = UdpSocket::from_std(socket.into())?;
        socket.connect(upstream).await?;
        socket.send(query).await?;
        let mut response = vec![0; DATAGRAM_BYTES_MAX];
        loop {
            let length = socket.recv(&mut response).await?;
            // The first two bytes are the query's id.
            if response[..length].get(..2) == query.get(..2) {
                response.truncate(length);
                return Ok(response);
            }
        }
    }
}

async fn receive(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut message = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut message).await?;
    Ok(message)
}

async fn send(stream: &mut TcpStream, message: &[u8]) -> io::Result<()> {
    let length = u16::try_from(message.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes(), message].concat()).await
}
