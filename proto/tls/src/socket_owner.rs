//! Asks Linux who owns a TCP socket, by sock_diag(7). The kernel finds the socket in its hash table, so the time doesn't grow with the
//! number of sockets. The numbers and layouts are those of `linux/netlink.h` and `linux/inet_diag.h`.

use std::io;
use std::net::{IpAddr, SocketAddr};

use rustix::io::Errno;
use rustix::net::netlink::{SOCK_DIAG, SocketAddrNetlink};
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType};

use crate::local_users::Client;
use crate::relayed::MARK;

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLMSG_ERROR: u16 = 2;
const NLM_F_REQUEST: u16 = 1;
const AF_INET: u8 = 2;
const AF_INET6: u8 = 10;
const TCP: u8 = 6;
const TCP_LISTEN: u8 = 10;
const INET_DIAG_TOS: u8 = 5;
const INET_DIAG_TCLASS: u8 = 6;
/// With this device, the kernel also finds a socket that is bound to it.
const LOOPBACK_INDEX: u32 = 1;

const HEADER_BYTES: usize = 16;
const REQUEST_BYTES: u32 = 72;
// The places of fields in `inet_diag_msg`.
const STATE_AT: usize = 1;
const USER_AT: usize = 64;
const INODE_AT: usize = 68;
const ATTRIBUTES_AT: usize = 72;

/// The socket that has the address `client` and is connected to `server`.
pub(crate) fn look_up(client: SocketAddr, server: SocketAddr) -> io::Result<Client> {
    let unavailable = |error: Errno| io::Error::other(format!("the kernel doesn't offer sock_diag ({error})"));
    let mut buffer = [0; 1_024];
    let length = exchange(&request(client, server), &mut buffer).map_err(unavailable)?;
    let (header, body) = buffer[..length].split_at_checked(HEADER_BYTES).ok_or(io::ErrorKind::InvalidData)?;
    let word = |at: usize| body.get(at..).and_then(<[u8]>::first_chunk::<4>).copied().ok_or(io::ErrorKind::InvalidData);
    let absent = || io::Error::other("the client has no open socket on this machine, or the kernel lacks tcp_diag");
    if header[4..6] == NLMSG_ERROR.to_ne_bytes() {
        let error = io::Error::from_raw_os_error(i32::from_ne_bytes(word(0)?).saturating_neg());
        return Err(if error.kind() == io::ErrorKind::NotFound { absent() } else { error });
    }
    // The kernel falls back on a listener with the client's port, and it names root for a socket that its process has closed.
    if body.get(STATE_AT) == Some(&TCP_LISTEN) || word(INODE_AT)? == [0; 4] {
        return Err(absent());
    }
    let is_relayed = has_mark(body.get(ATTRIBUTES_AT..).unwrap_or_default());
    Ok(Client { user: u32::from_ne_bytes(word(USER_AT)?), is_relayed })
}

/// Each attribute has its length, its kind and its value, and is padded to four bytes.
fn has_mark(mut attributes: &[u8]) -> bool {
    while let [length_0, length_1, kind_0, kind_1, value, ..] = *attributes {
        let kind = u16::from_ne_bytes([kind_0, kind_1]);
        // TCP keeps the two lowest bits for itself.
        if [INET_DIAG_TOS, INET_DIAG_TCLASS].map(u16::from).contains(&kind) && value & !0b11 == MARK {
            return true;
        }
        let length = usize::from(u16::from_ne_bytes([length_0, length_1])).max(4);
        attributes = attributes.get(length.next_multiple_of(4)..).unwrap_or_default();
    }
    false
}

fn exchange(request: &[u8], response: &mut [u8]) -> Result<usize, Errno> {
    let socket =
        rustix::net::socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, Some(SOCK_DIAG))?;
    rustix::net::sendto(&socket, request, SendFlags::empty(), &SocketAddrNetlink::new(0, 0))?;
    // The kernel has responded when the call returns.
    rustix::net::recv(&socket, response, RecvFlags::DONTWAIT).map(|(length, _)| length)
}

/// A header and an `inet_diag_req_v2`. A connection between mapped addresses is in the table of IPv4.
fn request(client: SocketAddr, server: SocketAddr) -> Vec<u8> {
    let octets = |address: SocketAddr| match address.ip().to_canonical() {
        IpAddr::V4(address) => [&address.octets()[..], &[0; 12]].concat(),
        IpAddr::V6(address) => address.octets().to_vec(),
    };
    let family = if client.ip().to_canonical().is_ipv4() { AF_INET } else { AF_INET6 };
    let wanted_attributes = (1 << (INET_DIAG_TOS - 1)) | (1 << (INET_DIAG_TCLASS - 1));
    let (sequence_and_port, all_states, no_cookie) = ([0; 8], [0xff; 4], [0xff; 8]);
    [
        &REQUEST_BYTES.to_ne_bytes()[..],
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &NLM_F_REQUEST.to_ne_bytes(),
        &sequence_and_port,
        &[family, TCP, wanted_attributes, 0],
        &all_states,
        &client.port().to_be_bytes(),
        &server.port().to_be_bytes(),
        &octets(client),
        &octets(server),
        &LOOPBACK_INDEX.to_ne_bytes(),
        &no_cookie,
    ]
    .concat()
}
