//! A socket whose peer must go on reading: one that takes nothing for a while is given up, since an answer in memory waits
//! for it. Touches that socket only.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Sleep;

/// A socket; a write that makes no progress for `bound` fails with [`io::ErrorKind::TimedOut`].
#[derive(Debug)]
pub(crate) struct Stalling {
    socket: Socket,
    bound: Duration,
    waiting: Option<Pin<Box<Sleep>>>,
}

/// A connection's socket, which the connection's requests can watch.
#[derive(Debug, Clone)]
pub struct Socket(Arc<Mutex<TcpStream>>);

impl Socket {
    fn lock(&self) -> Pin<MutexGuard<'_, TcpStream>> {
        Pin::new(self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Completes when the client has closed its side. Await it only in the connection's own task, after the request's body.
    pub async fn hangup(socket: Option<&Self>) {
        std::future::poll_fn(|cx| {
            let mut next = [0];
            match socket.map(|socket| socket.lock().poll_peek(cx, &mut ReadBuf::new(&mut next))) {
                Some(Poll::Ready(Ok(0) | Err(_))) => Poll::Ready(()),
                // A TLS client says goodbye with an alert, which TLS 1.3 sends as a record of data.
                Some(Poll::Ready(Ok(_))) if matches!(next, [0x15 | 0x17]) => Poll::Ready(()),
                _ => Poll::Pending,
            }
        })
        .await;
    }
}

impl Stalling {
    pub(crate) fn new(stream: TcpStream, bound: Duration) -> Self {
        Self { socket: Socket(Arc::new(Mutex::new(stream))), bound, waiting: None }
    }

    pub(crate) fn socket(&self) -> Socket {
        self.socket.clone()
    }

    /// Passes on what a write gave; where that is nothing, waits no longer than the bound.
    fn bounded<T>(&mut self, cx: &mut Context<'_>, polled: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if polled.is_ready() {
            self.waiting = None;
            return polled;
        }
        let bound = self.bound;
        let waiting = self.waiting.get_or_insert_with(|| Box::pin(tokio::time::sleep(bound)));
        ready!(waiting.as_mut().poll(cx));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl AsyncRead for Stalling {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.socket.lock().as_mut().poll_read(cx, into)
    }
}

impl AsyncWrite for Stalling {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, from: &[u8]) -> Poll<io::Result<usize>> {
        let polled = self.socket.lock().as_mut().poll_write(cx, from);
        self.bounded(cx, polled)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        from: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let polled = self.socket.lock().as_mut().poll_write_vectored(cx, from);
        self.bounded(cx, polled)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.lock().is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.socket.lock().as_mut().poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.socket.lock().as_mut().poll_shutdown(cx)
    }
}
