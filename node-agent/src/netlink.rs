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

/// Whether the message of that sequence is acknowledged among these answers.
fn judge(mut answers: &[u8], last: u32) -> io::Result<bool> {
    const ERROR: u16 = 2;
    let word = |bytes: &[u8], at: usize| bytes.get(at..at + 4).and_then(|four| four.try_into().ok());
    let mut done = false;
    while let Some(length) = word(answers, 0).map(u32::from_ne_bytes) {
        let kind = answers.get(4..6).and_then(|two| two.try_into().ok()).map(u16::from_ne_bytes);
        let code = word(answers, 16).map(i32::from_ne_bytes).unwrap_or_default();
        if kind == Some(ERROR) && code != 0 {
            return Err(io::Error::from_raw_os_error(-code));
        }
        done |= kind == Some(ERROR) && word(answers, 8).map(u32::from_ne_bytes) == Some(last);
        let length = usize::try_from(length).unwrap_or(usize::MAX).max(16).next_multiple_of(4);
        answers = answers.get(length..).unwrap_or_default();
    }
    Ok(done)
}
