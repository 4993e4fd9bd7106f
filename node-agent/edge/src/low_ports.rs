//! Gets the sockets of privileged ports from another process.

use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;

use drydock_proto::elasticloadbalancingv2::ProtocolEnum as Protocol;
use futures_util::future::BoxFuture;

use crate::ports::Socket;

/// A process that may open the ports that the edge may not.
pub trait PortOpener: Debug + Send + Sync {
    /// Returns a listening TCP socket or a bound UDP socket.
    fn open(&self, address: SocketAddr, is_udp: bool) -> BoxFuture<'_, io::Result<OwnedFd>>;
}

pub(crate) async fn open(opener: &dyn PortOpener, address: SocketAddr, protocol: Protocol) -> io::Result<Vec<Socket>> {
    let mut sockets = Vec::new();
    if protocol != Protocol::Udp {
        let socket = std::net::TcpListener::from(opener.open(address, false).await?);
        socket.set_nonblocking(true)?;
        sockets.push(Socket::Tcp(socket.try_into()?));
    }
    if matches!(protocol, Protocol::Udp | Protocol::TcpUdp) {
        let socket = std::net::UdpSocket::from(opener.open(address, true).await?);
        socket.set_nonblocking(true)?;
        sockets.push(Socket::Udp(socket.try_into()?));
    }
    Ok(sockets)
}
