//! The listening TCP sockets of a process's network namespace.
//!
//! The kernel is asked through netlink, which visits only the listeners. For /proc/net/tcp it walks its whole table of connections,
//! which takes about 10 ms however few there are. That file remains for kernels that were built without `tcp_diag`.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use drydock_proto::agent::ListeningSocket;

use super::processes::read;
use crate::kernel::{self, Netlink};
use crate::netlink;

// These numbers are those of `linux/sock_diag.h` and `linux/inet_diag.h`.
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const AF_INET: u8 = 2;
const AF_INET6: u8 = 10;
const IPPROTO_TCP: u8 = 6;
const TCP_LISTEN: u32 = 10;
const SOCKET_ID_BYTES: usize = 48;

/// Sockets by the target of the links to them in /proc.
type ByLink = BTreeMap<PathBuf, ListeningSocket>;

/// `process` is a folder in /proc. Blocks.
pub(super) fn of(process: &Path) -> io::Result<ByLink> {
    ask_kernel(process).or_else(|_| read_tables(process))
}

fn ask_kernel(process: &Path) -> io::Result<ByLink> {
    let namespace = File::open(process.join("ns/net"))?;
    // A thread that has entered another namespace must do nothing else.
    let asking = || kernel::enter_network(&namespace).and_then(|()| ask_in_own_namespace());
    let answer =
        std::thread::scope(|scope| std::thread::Builder::new().spawn_scoped(scope, asking).map(|it| it.join()));
    answer?.map_err(|_| io::Error::other("the thread in the container's namespace panicked"))?
}

fn ask_in_own_namespace() -> io::Result<ByLink> {
    let mut sockets = ByLink::new();
    for family in [AF_INET, AF_INET6] {
        let states = (1_u32 << TCP_LISTEN).to_ne_bytes();
        let request = [&[family, IPPROTO_TCP, 0, 0][..], &states, &[0; SOCKET_ID_BYTES]].concat();
        let messages = netlink::dump(Netlink::Sockets, SOCK_DIAG_BY_FAMILY, &request)?;
        sockets.extend(messages.iter().filter_map(|message| parse_message(message)));
    }
    Ok(sockets)
}

/// Reads a `struct inet_diag_msg`.
fn parse_message(message: &[u8]) -> Option<(PathBuf, ListeningSocket)> {
    fn bytes_at<const N: usize>(message: &[u8], offset: usize) -> Option<[u8; N]> {
        message.get(offset..)?.first_chunk().copied()
    }
    let port = u16::from_be_bytes(bytes_at(message, 4)?);
    let address = match *message.first()? {
        AF_INET => IpAddr::from(bytes_at::<4>(message, 8)?),
        _ => IpAddr::from(bytes_at::<16>(message, 8)?),
    };
    let uid = u32::from_ne_bytes(bytes_at(message, 64)?);
    let inode = u32::from_ne_bytes(bytes_at(message, 68)?);
    Some(entry(inode.into(), address, port, uid))
}

fn read_tables(process: &Path) -> io::Result<ByLink> {
    let ipv4 = read(&process.join("net/tcp"))?;
    // A kernel without IPv6 lacks the file.
    let ipv6 = read(&process.join("net/tcp6")).unwrap_or_default();
    Ok(ipv4.lines().chain(ipv6.lines()).filter_map(parse_line).collect())
}

/// Reads a line of /proc/net/tcp, if its socket listens.
fn parse_line(line: &str) -> Option<(PathBuf, ListeningSocket)> {
    const LISTEN: &str = "0A";
    let columns: Vec<&str> = line.split_whitespace().collect();
    let [_, local, _, LISTEN, _, _, _, uid, _, inode, ..] = columns[..] else { return None };
    let (address, port) = local.split_once(':')?;
    Some(entry(inode.parse().ok()?, parse_address(address)?, u16::from_str_radix(port, 16).ok()?, uid.parse().ok()?))
}

/// The kernel prints an address as words of 32 bits in the machine's byte order.
fn parse_address(hex: &str) -> Option<IpAddr> {
    let mut bytes = Vec::new();
    for start in (0..hex.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(hex.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }
    match <[u8; 4]>::try_from(bytes) {
        Ok(ipv4) => Some(ipv4.into()),
        Err(bytes) => <[u8; 16]>::try_from(bytes).ok().map(IpAddr::from),
    }
}

fn entry(inode: u64, address: IpAddr, port: u16, uid: u32) -> (PathBuf, ListeningSocket) {
    let address = address.to_canonical().to_string();
    (format!("socket:[{inode}]").into(), ListeningSocket { address, port: port.into(), uid, is_privileged: uid == 0 })
}

#[cfg(all(test, target_os = "linux"))]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use std::net::{TcpListener, TcpStream};
    use std::os::fd::AsRawFd;

    use super::*;

    fn link_to(socket: &impl AsRawFd) -> PathBuf {
        std::fs::read_link(format!("/proc/self/fd/{}", socket.as_raw_fd())).unwrap()
    }

    #[test]
    fn both_sources_find_listeners_and_leave_out_connections() {
        let uid = rustix::process::geteuid().as_raw();
        // The machine may lack IPv6.
        let listeners: Vec<_> = ["127.0.0.1:0", "[::1]:0"].into_iter().flat_map(TcpListener::bind).collect();
        let connection = TcpStream::connect(listeners[0].local_addr().unwrap()).unwrap();
        let mut sources = vec![read_tables(Path::new("/proc/self")).unwrap()];
        match ask_in_own_namespace() {
            Ok(sockets) => sources.push(sockets),
            // These are the errors of a kernel without `tcp_diag`.
            Err(error) => assert!(matches!(
                rustix::io::Errno::from_io_error(&error),
                Some(rustix::io::Errno::NOENT | rustix::io::Errno::PROTONOSUPPORT)
            )),
        }
        for sockets in sources {
            for listener in &listeners {
                let local = listener.local_addr().unwrap();
                let (address, port) = (local.ip().to_string(), local.port().into());
                assert_eq!(
                    sockets[&link_to(listener)],
                    ListeningSocket { address, port, uid, is_privileged: uid == 0 }
                );
            }
            assert!(!sockets.contains_key(&link_to(&connection)));
        }
    }
}
