//! How 169.254.170.2:80 comes into a task's own network namespace: a thread enters it, gives the address to the loopback
//! device, opens a socket there and has the kernel lead the address's port 80 to it. The socket is then served by this
//! process, so that a connection's namespace says whose it is.
//!
//! The socket itself listens on a port that ECS keeps for its agent: on port 80 it would take that port from the task's
//! own containers. Needs root (CAP_SYS_ADMIN and CAP_NET_ADMIN) and the machine's own process ids.

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::{Command, Stdio};

use drydock_programs::Purpose;

use crate::namespace::within;
use crate::netfilter::{self, Chain, Match, Rule, Table, Verdict};
use crate::netlink::{self, Bytes, CREATE, REPLACE};

/// The address that AWS's SDKs and ECS's documentation have.
pub(crate) const ADDRESS: Ipv4Addr = drydock_model::published::TASK_ENDPOINT;
/// The port of [`ADDRESS`] for metadata. All other ports stand for the controllers' AWS port (`aws_port.rs`), because a URL may have any
/// number under which that port is published.
pub(super) const METADATA_PORT: u16 = 80;
/// The usual one of those ports.
pub(crate) const AWS_PORT: u16 = 4_566;
/// Where the socket listens in the namespace: one of the ports that ECS's agent keeps for itself (rule 2.4).
pub(crate) const PORT: u16 = 51_679;

/// Opens the socket in the network namespace of a container's process. What an earlier agent left there is taken over.
///
/// # Errors
/// The process is gone, or this one may not enter its namespace: why.
pub(crate) async fn listen(container_id: &str, pid: i64) -> io::Result<TcpListener> {
    within(container_id, pid, || {
        add_address()?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, PORT))?;
        listener.set_nonblocking(true)?;
        redirect()?;
        Ok(listener)
    })
    .await
}

/// Gives [`ADDRESS`] to the loopback device, which is the first of every namespace, by rtnetlink(7).
fn add_address() -> io::Result<()> {
    const RTM_NEWADDR: u16 = 20;
    const LOOPBACK_INDEX: u32 = 1;
    /// RT_SCOPE_HOST: it is never a source address of what leaves the namespace.
    const SCOPE_HOST: u8 = 254;
    const AF_INET: u8 = 2;
    const IFA_ADDRESS: u16 = 1;
    const IFA_LOCAL: u16 = 2;

    let mut body = Bytes([[AF_INET, 32, 0, SCOPE_HOST], LOOPBACK_INDEX.to_ne_bytes()].concat());
    body.attribute(IFA_LOCAL, &ADDRESS.octets()).attribute(IFA_ADDRESS, &ADDRESS.octets());
    netlink::request(RTM_NEWADDR, CREATE | REPLACE, &body)
}

/// Leads the ports of [`ADDRESS`] to [`PORT`], for what is sent in this namespace.
fn redirect() -> io::Result<()> {
    const TCP: u8 = 6;
    let matches = vec![Match::Destination(ADDRESS), Match::Protocol(TCP)];
    let rules = vec![Rule { matches, verdict: Verdict::Redirect(PORT) }];
    let table = Table { name: "drydock".into(), chain: Chain::OutputNat, sets: Vec::new(), rules };
    // A kernel without nf_tables has what iptables was made for.
    netfilter::replace(&table).or_else(|kernel| {
        by_iptables().map_err(|iptables| io::Error::other(format!("nf_tables: {kernel}; iptables: {iptables}")))
    })
}

fn by_iptables() -> io::Result<()> {
    let address = format!("{ADDRESS}/32");
    let port = PORT.to_string();
    let rule = ["-d", &address, "-p", "tcp", "-j", "REDIRECT", "--to-ports", &port];
    let there = run(program("iptables").args(["-w", "5", "-t", "nat", "-C", "OUTPUT"]).args(rule));
    match there {
        Ok(()) => Ok(()),
        Err(_) => run(program("iptables").args(["-w", "5", "-t", "nat", "-A", "OUTPUT"]).args(rule)),
    }
}

/// A program of the system's administrators, whose folders an agent that isn't started by one has not in its PATH.
fn program(name: &str) -> Command {
    const FOLDERS: [&str; 4] = ["/usr/sbin", "/sbin", "/usr/local/sbin", "/usr/bin"];
    let mut paths = FOLDERS.iter().map(|folder| Path::new(folder).join(name));
    drydock_programs::command(paths.find(|path| path.exists()).unwrap_or_else(|| name.into()), Purpose::System)
}

/// Runs a program of this thread's namespace; its first line of complaint is the error.
fn run(command: &mut Command) -> io::Result<()> {
    let ended = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).output()?;
    if ended.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&ended.stderr);
    Err(io::Error::other(said.lines().next().unwrap_or("it failed without a word").to_owned()))
}
