//! Stands in for the X-Ray daemon: takes the datagrams of the function's SDK, so that their segments can go with the next result.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex, PoisonError};

use tokio::io::Interest;
use tokio_util::task::AbortOnDropHandle;

/// Bytes of the segments that wait for a result. Further segments are dropped.
const WAITING_BYTES_MAX: usize = 1 << 20;
/// The bytes that a segment needs in a result, beyond its text.
const FRAMING_BYTES: usize = 8;

#[derive(Default)]
struct Waiting {
    segments: Vec<String>,
    bytes: usize,
    buffer: Vec<u8>,
}

struct Inbox {
    socket: UdpSocket,
    waiting: Mutex<Waiting>,
}

pub(super) struct Daemon {
    pub(super) address: SocketAddr,
    inbox: Arc<Inbox>,
    _reading: AbortOnDropHandle<()>,
}

impl Inbox {
    fn read_one(&self) -> io::Result<()> {
        let Waiting { segments, bytes, buffer } = &mut *self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        buffer.resize(u16::MAX.into(), 0);
        let length = self.socket.recv(buffer)?;
        // The first line names the format.
        if let Some((_, segment)) = String::from_utf8_lossy(&buffer[..length]).split_once('\n')
            && *bytes < WAITING_BYTES_MAX
        {
            *bytes += segment.len() + FRAMING_BYTES;
            segments.push(segment.to_owned());
        }
        Ok(())
    }
}

impl Daemon {
    pub(super) fn open(address: &str) -> io::Result<Self> {
        let socket = UdpSocket::bind(address)?;
        socket.set_nonblocking(true)?;
        // Tokio only watches the socket, because its own reads would miss a datagram that it hasn't noticed yet.
        let (address, watched) = (socket.local_addr()?, tokio::net::UdpSocket::from_std(socket.try_clone()?)?);
        let inbox = Arc::new(Inbox { socket, waiting: Mutex::default() });
        let own = Arc::clone(&inbox);
        let reading = async move { while watched.async_io(Interest::READABLE, || own.read_one()).await.is_ok() {} };
        Ok(Self { address, inbox, _reading: AbortOnDropHandle::new(tokio::spawn(reading)) })
    }

    /// The segments so far, unless they need more than `room` bytes. They then wait for a smaller result.
    pub(super) fn take(&self, room: usize) -> Vec<String> {
        // A function may send without a pause, so this loop needs a bound.
        drop((0..1_000).try_for_each(|_| self.inbox.read_one()));
        let mut waiting = self.inbox.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        if waiting.bytes > room {
            return Vec::new();
        }
        waiting.bytes = 0;
        std::mem::take(&mut waiting.segments)
    }
}
