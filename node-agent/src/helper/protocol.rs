//! What an agent asks of its helper. Each request has a connection of its own, and is one line of JSON. The response is a line of text,
//! which may carry an open file. Both sides are the same build, so the format is free to change, except that [`Request::Session`] from
//! another build must fail.

use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut, Write as _};
use std::mem::MaybeUninit;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::{AsFd, AsRawFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, SendAncillaryBuffer, SendAncillaryMessage};
use rustix::process::Pid;
use serde::{Deserialize, Serialize};
use tokio::net::unix::pipe::Receiver;

use super::service_connect::Membership;
use crate::evidence::processes::Surveyed;
use crate::kernel::{RECEIVE_CLOEXEC, SEND_NOSIGNAL};
use crate::netfilter::Table;

/// The wait for a response. The helper is taken for broken after this.
const RESPONSE_MAX: Duration = Duration::from_secs(10);
/// Bytes of a response. A longer error message is cut.
const RESPONSE_BYTES_MAX: usize = 4_096;

/// The process that holds a network namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Process {
    /// The id of its container.
    pub(crate) container: String,
    pub(crate) pid: i64,
}

impl Process {
    /// A descriptor that becomes readable when the process ends. Tokio's type for pipes can wait for that without unsafe code.
    pub(super) fn watch(&self) -> io::Result<Receiver> {
        let pid = i32::try_from(self.pid).ok().and_then(Pid::from_raw).ok_or(io::ErrorKind::InvalidInput)?;
        Receiver::from_owned_fd_unchecked(crate::kernel::watch_process(pid)?)
    }
}

/// The packet filter tables of a task's namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Filter {
    pub(crate) process: Process,
    pub(crate) vpc_id: String,
    pub(crate) tables: Vec<Table>,
}

impl Filter {
    /// The security groups that its rules name.
    pub(super) fn groups(&self) -> impl Iterator<Item = &String> {
        self.tables.iter().flat_map(|table| &table.sets).map(|(group, _)| group)
    }
}

/// The label with a container's [`Hold`] in JSON. Containers outlive their agent, so later builds must be able to read it.
pub(crate) const LABEL_HOLD: &str = "drydock.aws-hold";

/// How all DNS queries of a container reach the helper, so that it can keep the container away from AWS. `own_servers` are the
/// `dnsServers` whose place another address has taken.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Hold {
    /// The helper redirects the queries for the container's usual name servers.
    Usual,
    /// The container starts before the helper can enter its namespace. Its name server is therefore an address that nobody has.
    Bridge { own_servers: Vec<Ipv4Addr> },
    /// The machine's packet filter isn't changed, so the container's name server is a loopback address at which the helper listens.
    Host { address: Ipv4Addr, own_servers: Vec<Ipv4Addr> },
}

/// A namespace to serve, and the task that it belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Attachment {
    pub(super) process: Process,
    pub(super) task_id: String,
    pub(super) region: String,
    pub(super) vpc_id: String,
    pub(super) address: Option<Ipv4Addr>,
    /// The machine's address in the task's VPC, if that VPC overlaps the machine's routes.
    pub(super) moved_gateway: Option<Ipv4Addr>,
    pub(super) groups: Vec<String>,
    /// The container has `dnsServers`, for which the directory doesn't answer.
    pub(super) has_own_servers: bool,
    pub(super) hold: Option<Hold>,
    /// The number under which the AWS port is published on the user's machine.
    pub(super) aws_port: Option<u16>,
    pub(super) service_connect: Option<Membership>,
}

/// The agent's machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Machine {
    /// As other machines know it.
    pub(super) name: String,
    /// Where the ports of its tasks in bridge mode are published.
    pub(super) ports_address: IpAddr,
    /// The user has given a Docker network that spans the machines.
    pub(super) has_own_network: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    /// The agent keeps this connection open for as long as it runs.
    Session { build: String, machine: Machine },
    /// Serves a namespace until its process ends. Idempotent.
    Attach { attachment: Attachment, controllers: Vec<String> },
    /// Opens the sockets of a [`Hold::Host`] ahead of its attachment, so that the container's first queries wait there.
    Reserve(Ipv4Addr),
    /// Replaces packet filter tables of a namespace. A repeated filter was given to an earlier helper.
    Filter { filter: Filter, is_repeated: bool },
    /// Opens the socket of 169.254.170.2 in a namespace, and returns that socket.
    Listen(Process),
    /// Opens a TCP connection from a namespace, and returns its socket.
    Dial { process: Process, host: String, port: u16 },
    /// Opens a load balancer's port on the machine, and returns its socket.
    Bind { address: SocketAddr, is_udp: bool },
    /// Notes the ports and the memory of containers.
    Survey(Vec<Surveyed>),
    /// Returns a file with the helper's observations, which are too long for a line.
    Observations,
    /// Returns a file with the waiting lines of Service Connect's access logs, if there are any, and forgets these lines.
    AccessLogs,
    /// The agent is about to remove the helper, which cleans up the machine's network first.
    Leave,
}

/// The path of the socket in an open folder. The folder's own path may be too long for the address of a socket.
pub(crate) fn socket_in(folder: &File) -> PathBuf {
    format!("/proc/self/fd/{}/socket", folder.as_raw_fd()).into()
}

/// Sends a request and blocks until the response comes. Returns the connection, and the socket that came with the response.
pub(super) fn ask(folder: &Path, request: &Request) -> io::Result<(UnixStream, Option<OwnedFd>)> {
    let mut stream = UnixStream::connect(socket_in(&File::open(folder)?))?;
    stream.set_read_timeout(Some(RESPONSE_MAX))?;
    stream.set_write_timeout(Some(RESPONSE_MAX))?;
    stream.write_all(&[serde_json::to_vec(request)?, vec![b'\n']].concat())?;
    let (mut line, mut space) = ([0; RESPONSE_BYTES_MAX], [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))]);
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let received = rustix::net::recvmsg(&stream, &mut [IoSliceMut::new(&mut line)], &mut control, RECEIVE_CLOEXEC)?;
    let socket = control.drain().find_map(|message| match message {
        RecvAncillaryMessage::ScmRights(mut sockets) => sockets.next(),
        _ => None,
    });
    match line.get(..received.bytes).unwrap_or_default() {
        b"\n" => Ok((stream, socket)),
        [] => Err(io::Error::other("the network helper has ended")),
        problem => Err(io::Error::other(String::from_utf8_lossy(problem).trim_end().to_owned())),
    }
}

/// Sends a response: an empty line, or the text of an error.
pub(super) fn respond(stream: impl AsFd, result: &io::Result<Option<OwnedFd>>) -> io::Result<()> {
    let line = result.as_ref().map_or_else(|error| format!("{error}\n"), |_| "\n".to_owned());
    let sockets: Vec<_> = result.iter().flatten().map(AsFd::as_fd).collect();
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if !sockets.is_empty() {
        control.push(SendAncillaryMessage::ScmRights(&sockets));
    }
    rustix::net::sendmsg(stream, &[IoSlice::new(line.as_bytes())], &mut control, SEND_NOSIGNAL)?;
    Ok(())
}

/// Tells builds of this program apart.
pub(super) fn build() -> String {
    let found = std::fs::metadata("/proc/self/exe").ok();
    format!("{:?}", found.map(|found| (found.len(), found.modified().ok())))
}
