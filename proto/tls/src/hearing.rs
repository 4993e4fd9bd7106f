//! A socket whose peer is heard out though it reads no more: who refuses a body answers before its end, and closes. What is written
//! then is forgotten. Touches that socket only.

use std::io;
use std::io::ErrorKind::{BrokenPipe, ConnectionReset};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A socket, and whether its peer still reads.
#[derive(Debug)]
pub struct Hearing<S> {
    socket: S,
    is_read: bool,
}

impl<S: Unpin> Hearing<S> {
    /// Wraps the socket of an HTTP client.
    pub fn new(socket: S) -> Self {
        Self { socket, is_read: true }
    }

    /// Unwraps the socket.
    pub fn into_inner(self) -> S {
        self.socket
    }

    /// `instead`: what is said where the peer has closed.
    fn write<T>(&mut self, instead: T, write: impl FnOnce(Pin<&mut S>) -> Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if !self.is_read {
            return Poll::Ready(Ok(instead));
        }
        match ready!(write(Pin::new(&mut self.socket))) {
            Err(error) if matches!(error.kind(), BrokenPipe | ConnectionReset) => {
                self.is_read = false;
                Poll::Ready(Ok(instead))
            }
            written => Poll::Ready(written),
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Hearing<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_read(cx, into)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Hearing<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, from: &[u8]) -> Poll<io::Result<usize>> {
        self.write(from.len(), |socket| socket.poll_write(cx, from))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let length = from.iter().map(|part| part.len()).sum();
        self.write(length, |socket| socket.poll_write_vectored(cx, from))
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.write((), |socket| socket.poll_flush(cx))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.write((), |socket| socket.poll_shutdown(cx))
    }
}
