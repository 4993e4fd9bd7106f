//! Connections that Drydock opens to an address that a stack has named, such as a target or a subscriber. Such an address can be one of the
//! cluster's own ports, which would take the connection for its owner's. The socket therefore has a mark that [`crate::local_users`] sees.

use std::io;
use std::net::SocketAddr;

use tokio::net::{TcpSocket, TcpStream, ToSocketAddrs, lookup_host};

/// The socket's traffic class, from the pool that RFC 2474 reserves for local use. It is the only setting of a socket that an
/// unprivileged process can both set and look up.
#[cfg(target_os = "linux")]
pub(crate) const MARK: u8 = 0b00_1011 << 2;

/// Like [`TcpStream::connect`], with the mark.
///
/// # Errors
/// No address of the name takes the connection.
pub async fn connect(address: impl ToSocketAddrs) -> io::Result<TcpStream> {
    let mut outcome = Err(io::Error::new(io::ErrorKind::InvalidInput, "the name has no address"));
    for mut address in lookup_host(address).await? {
        address.set_ip(address.ip().to_canonical());
        outcome = connect_to(address).await;
        if outcome.is_ok() {
            break;
        }
    }
    outcome
}

async fn connect_to(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    #[cfg(target_os = "linux")]
    match address {
        _ if !(address.ip().is_loopback() || address.ip().is_unspecified()) => {}
        SocketAddr::V4(_) => rustix::net::sockopt::set_ip_tos(&socket, MARK)?,
        SocketAddr::V6(_) => rustix::net::sockopt::set_ipv6_tclass(&socket, MARK.into())?,
    }
    socket.connect(address).await
}
