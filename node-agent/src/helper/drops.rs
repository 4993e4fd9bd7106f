//! Receives the headers of the packets that a namespace's filters drop. The numbers are those of `linux/netfilter/nfnetlink_log.h`.

use std::io;
use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;
use std::sync::OnceLock;

use drydock_proto::agent::DroppedPacket;
use rustix::io::Errno;
use tokio::net::UdpSocket;

use crate::kernel::Netlink;
use crate::netfilter::{self, DROPS_GROUP, Table};
use crate::netlink::{self, ACKNOWLEDGE, Bytes};

/// The longest IPv4 header, and a TCP header.
const COPIED_BYTES: u32 = 80;
/// Bytes of a message about one packet.
const MESSAGE_BYTES_MAX: usize = 1_024;
/// The headers of netlink and of netfilter, which come before the attributes.
const HEADER_BYTES: usize = 20;

/// Why this kernel doesn't report drops.
static FAILURE: OnceLock<String> = OnceLock::new();

/// Remembers that some drops won't be seen.
pub(super) fn note_failure(error: &io::Error) {
    FAILURE.get_or_init(|| format!("The kernel doesn't log dropped packets: {error}."));
}

/// A sentence that says why drops aren't seen, if they aren't.
pub(super) fn gap() -> Option<String> {
    FAILURE.get().cloned()
}

/// Replaces a filter table, with logging if the kernel allows it. Security groups must hold in any case.
pub(super) fn replace_table(table: &Table) -> io::Result<()> {
    netfilter::replace_and_log(table).or_else(|error| netfilter::replace(table).inspect(|()| note_failure(&error)))
}

/// Subscribes to the drops in the calling thread's namespace.
pub(super) fn subscribe() -> io::Result<OwnedFd> {
    const CONFIGURE: u16 = (4 << 8) | 1;
    const COMMAND: u16 = 1;
    const MODE: u16 = 2;
    const PACKETS_IN_A_MESSAGE: u16 = 5;
    const BIND: [u8; 1] = [1];
    const COPY_PACKET: [u8; 2] = [2, 0];
    let mut body = Bytes([[0, 0], DROPS_GROUP.to_be_bytes()].concat());
    body.attribute(COMMAND, &BIND);
    body.attribute(MODE, &[&COPIED_BYTES.to_be_bytes()[..], &COPY_PACKET].concat());
    body.attribute(PACKETS_IN_A_MESSAGE, &1_u32.to_be_bytes());
    netlink::open_with(Netlink::Netfilter, &netlink::message(CONFIGURE, ACKNOWLEDGE, 1, &body.0), 1)
}

/// Passes on each dropped attempt to connect, and returns only with an error.
pub(super) async fn follow(socket: OwnedFd, note: impl Fn(DroppedPacket)) -> io::Result<()> {
    // Tokio's type for UDP can receive any datagrams without unsafe code.
    let socket = std::net::UdpSocket::from(socket);
    socket.set_nonblocking(true)?;
    let socket = UdpSocket::from_std(socket)?;
    let mut message = vec![0_u8; MESSAGE_BYTES_MAX];
    loop {
        let length = match socket.recv(&mut message).await {
            // Some messages were lost, and the next ones will come.
            Err(error) if Errno::from_io_error(&error) == Some(Errno::NOBUFS) => continue,
            result => result?,
        };
        if let Some(packet) = message.get(HEADER_BYTES..length).and_then(parse) {
            note(packet);
        }
    }
}

/// `None` unless the packet begins a connection over IPv4. Stray packets of closed connections are dropped too, and mean nothing.
fn parse(attributes: &[u8]) -> Option<DroppedPacket> {
    const OUTGOING_DEVICE: u16 = 5;
    const PAYLOAD: u16 = 9;
    const TCP: u8 = 6;
    const UDP: u8 = 17;
    const SYN: u8 = 0x02;
    const ACK: u8 = 0x10;
    let packet = netlink::find_attribute(attributes, PAYLOAD)?;
    let version_and_length = packet.first().filter(|byte| **byte >> 4 == 4)?;
    let segment = packet.get(usize::from(version_and_length & 0xF) * 4..)?;
    let is_udp = match *packet.get(9)? {
        UDP => true,
        TCP if segment.get(13)? & (SYN | ACK) == SYN => false,
        _ => return None,
    };
    let address = |offset: usize| Some(Ipv4Addr::from(*packet.get(offset..)?.first_chunk::<4>()?));
    let destination = address(16).filter(|address| !address.is_multicast() && !address.is_broadcast())?;
    Some(DroppedPacket {
        is_outgoing: netlink::find_attribute(attributes, OUTGOING_DEVICE).is_some(),
        is_udp,
        source: address(12)?.to_string(),
        destination: destination.to_string(),
        port: u16::from_be_bytes(*segment.get(2..)?.first_chunk()?).into(),
    })
}
