//! The calls on Linux.

use std::fs::{File, Metadata};
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::os::fd::{AsFd, OwnedFd};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::path::Path;

use rustix::fs::{CWD, FileType, MemfdFlags, Mode, OFlags, ResolveFlags};
use rustix::net::netlink::{NETFILTER, SOCK_DIAG, SocketAddrNetlink};
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, sockopt};
use rustix::process::{Pid, PidfdFlags};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use socket2::Socket;

use super::Netlink;

pub(crate) const RECEIVE_CLOEXEC: RecvFlags = RecvFlags::CMSG_CLOEXEC;
pub(crate) const SEND_NOSIGNAL: SendFlags = SendFlags::NOSIGNAL;

pub(crate) fn enter_network(namespace: &File) -> io::Result<()> {
    Ok(move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?)
}

/// Sends requests on a new socket, and returns that socket with the responses in it.
pub(crate) fn send_netlink(part: Netlink, messages: &[u8]) -> io::Result<OwnedFd> {
    let protocol = match part {
        Netlink::Routing => None,
        Netlink::Netfilter => Some(NETFILTER),
        Netlink::Sockets => Some(SOCK_DIAG),
    };
    let socket = rustix::net::socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, protocol)?;
    // The kernel counts more than the bytes themselves.
    let room = messages.len().saturating_mul(2).max(64 * 1_024);
    sockopt::set_socket_send_buffer_size_force(&socket, room)
        .or_else(|_| sockopt::set_socket_send_buffer_size(&socket, room))?;
    rustix::net::sendto(&socket, messages, SendFlags::empty(), &SocketAddrNetlink::new(0, 0))?;
    Ok(socket)
}

/// The index of a network device.
pub(crate) fn index_of(name: &str) -> io::Result<u32> {
    Ok(rustix::net::netdevice::name_to_index(UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?, name)?)
}

/// Where a connection was going before the packet filter redirected it.
pub(crate) fn original_destination(socket: impl AsFd) -> io::Result<SocketAddrV4> {
    Ok(sockopt::ip_original_dst(socket)?)
}

pub(crate) fn set_mark(socket: &Socket, mark: u32) -> io::Result<()> {
    socket.set_mark(mark)
}

/// Lets a listener take connections that are meant for another address.
pub(crate) fn set_transparent(socket: &Socket) -> io::Result<()> {
    socket.set_ip_transparent_v4(true)
}

pub(crate) fn bind_abstract(name: &str) -> io::Result<UnixListener> {
    UnixListener::bind_addr(&SocketAddr::from_abstract_name(name)?)
}

/// A descriptor that becomes readable when the process ends.
pub(crate) fn watch_process(pid: Pid) -> io::Result<OwnedFd> {
    Ok(rustix::process::pidfd_open(pid, PidfdFlags::NONBLOCK)?)
}

pub(crate) fn memory_file(name: &str) -> io::Result<File> {
    Ok(rustix::fs::memfd_create(name, MemfdFlags::CLOEXEC)?.into())
}

/// Opens a file whose links can't lead out of `root`.
pub(crate) fn open_in_root(root: &File, path: &str, flags: OFlags) -> io::Result<File> {
    Ok(rustix::fs::openat2(root, path, flags, Mode::empty(), ResolveFlags::IN_ROOT)?.into())
}

/// Creates a pipe, a socket or a device like the original, without any permissions.
pub(crate) fn copy_node(original: &Metadata, target: &Path) -> io::Result<()> {
    Ok(rustix::fs::mknodat(CWD, target, FileType::from_raw_mode(original.mode()), Mode::empty(), original.rdev())?)
}

pub(crate) fn sync_file_system(file: &File) -> io::Result<()> {
    Ok(rustix::fs::syncfs(file)?)
}
