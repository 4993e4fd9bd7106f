//! Requests to the kernel's network stack in the calling thread's namespace. The numbers are those of `linux/netlink.h`.

use std::io;
use std::os::fd::OwnedFd;

use rustix::net::{RecvFlags, recv};

pub(crate) use crate::kernel::index_of;
use crate::kernel::{self, Netlink};

const REQUEST: u16 = 0x1;
pub(crate) const ACKNOWLEDGE: u16 = 0x4;
pub(crate) const REPLACE: u16 = 0x100;
pub(crate) const CREATE: u16 = 0x400;
const DUMP: u16 = 0x300;

// The kinds of message that end a response.
const ERROR: u16 = 2;
const DONE: u16 = 3;

const HEADER_BYTES: usize = 16;
/// A dump is cut off after about this many objects, because a container decides how many there are.
const DUMPED_MAX: usize = 2_048;

/// The body of a message: a header and attributes, each padded to four bytes.
#[derive(Default)]
pub(crate) struct Bytes(pub(crate) Vec<u8>);

impl Bytes {
    pub(crate) fn attribute(&mut self, kind: u16, value: &[u8]) -> &mut Self {
        let length = u16::try_from(value.len() + 4).unwrap_or(u16::MAX);
        self.0.extend(length.to_ne_bytes());
        self.0.extend(kind.to_ne_bytes());
        self.0.extend(value);
        self.0.resize(self.0.len().next_multiple_of(4), 0);
        self
    }

    pub(crate) fn text(&mut self, kind: u16, value: &str) -> &mut Self {
        self.attribute(kind, &[value.as_bytes(), &[0]].concat())
    }

    pub(crate) fn nested(&mut self, kind: u16, fill: impl FnOnce(&mut Self)) -> &mut Self {
        const NESTED: u16 = 0x8000;
        let mut inner = Self::default();
        fill(&mut inner);
        self.attribute(kind | NESTED, &inner.0)
    }
}

/// The value of an attribute in the body of a message.
pub(crate) fn find_attribute(mut attributes: &[u8], kind: u16) -> Option<&[u8]> {
    loop {
        let length = usize::from(u16::from_ne_bytes(*attributes.first_chunk()?));
        let value = attributes.get(4..length)?;
        if attributes.get(2..4)? == kind.to_ne_bytes() {
            return Some(value);
        }
        attributes = attributes.get(length.next_multiple_of(4)..)?;
    }
}

/// A request with its header.
pub(crate) fn message(kind: u16, flags: u16, sequence: u32, body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(16 + body.len()).unwrap_or(u32::MAX).to_ne_bytes();
    [&length[..], &kind.to_ne_bytes(), &(REQUEST | flags).to_ne_bytes(), &sequence.to_ne_bytes(), &[0; 4], body]
        .concat()
}

/// Sends one request about devices, addresses or routes.
pub(crate) fn request(kind: u16, flags: u16, body: &Bytes) -> io::Result<()> {
    send(Netlink::Routing, &message(kind, flags | ACKNOWLEDGE, 1, &body.0), 1)
}

/// Sends requests, of which the one with the sequence `last` must ask for an acknowledgement.
///
/// # Errors
/// The kernel's error for the first request that has failed.
pub(crate) fn send(protocol: Netlink, messages: &[u8], last: u32) -> io::Result<()> {
    open_with(protocol, messages, last).map(drop)
}

/// Like [`send`], but keeps the socket open.
pub(crate) fn open_with(protocol: Netlink, messages: &[u8], last: u32) -> io::Result<OwnedFd> {
    let socket = kernel::send_netlink(protocol, messages)?;
    // The kernel has carried out and answered every request when the call returns.
    let mut done = false;
    let mut answer = vec![0_u8; 64 * 1_024];
    loop {
        match recv(&socket, &mut answer, RecvFlags::DONTWAIT) {
            Ok((received, _)) => done |= judge(answer.get(..received).unwrap_or_default(), last)?,
            Err(rustix::io::Errno::AGAIN) if done => return Ok(socket),
            Err(rustix::io::Errno::AGAIN) => return Err(io::Error::other("the kernel didn't acknowledge the request")),
            Err(error) => return Err(error.into()),
        }
    }
}

/// Asks for a list of objects, and returns the body of each object's message.
pub(crate) fn dump(protocol: Netlink, kind: u16, request: &[u8]) -> io::Result<Vec<Vec<u8>>> {
    let socket = kernel::send_netlink(protocol, &message(kind, DUMP, 1, request))?;
    let (mut buffer, mut bodies) = (vec![0_u8; 64 * 1_024], Vec::new());
    while bodies.len() < DUMPED_MAX {
        // The kernel writes the next part while it hands out this one, so there is never anything to wait for.
        let (received, _) = recv(&socket, &mut buffer, RecvFlags::DONTWAIT)?;
        for response in responses(buffer.get(..received).unwrap_or_default()) {
            if matches!(response.kind, ERROR | DONE) {
                return response.result().map(|()| bodies);
            }
            bodies.push(response.body.to_vec());
        }
    }
    Ok(bodies)
}

/// Whether the message of that sequence is acknowledged among these answers.
fn judge(answers: &[u8], last: u32) -> io::Result<bool> {
    let mut done = false;
    for response in responses(answers).filter(|response| response.kind == ERROR) {
        response.result()?;
        done |= response.sequence == last;
    }
    Ok(done)
}

/// A message from the kernel.
struct Response<'a> {
    kind: u16,
    sequence: u32,
    body: &'a [u8],
}

impl Response<'_> {
    /// The outcome in a message that ends a response.
    fn result(&self) -> io::Result<()> {
        match self.body.first_chunk().copied().map(i32::from_ne_bytes) {
            None | Some(0) => Ok(()),
            Some(code) => Err(io::Error::from_raw_os_error(code.saturating_neg())),
        }
    }
}

/// Splits a datagram into its messages. The last one is shorter than it says if the buffer was too small for it.
fn responses(mut datagram: &[u8]) -> impl Iterator<Item = Response<'_>> {
    std::iter::from_fn(move || {
        let length = usize::try_from(u32::from_ne_bytes(*datagram.first_chunk()?)).ok()?.max(HEADER_BYTES);
        let kind = u16::from_ne_bytes(*datagram.get(4..)?.first_chunk()?);
        let sequence = u32::from_ne_bytes(*datagram.get(8..)?.first_chunk()?);
        let body = datagram.get(HEADER_BYTES..length.min(datagram.len()))?;
        datagram = datagram.get(length.next_multiple_of(4)..).unwrap_or_default();
        Some(Response { kind, sequence, body })
    })
}
