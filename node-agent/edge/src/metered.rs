//! A client's socket, of which each byte is counted.

use std::io::{IoSlice, Result};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::http::heads::Heads;
use crate::patience::Watch;

/// The socket, or what TLS makes of it.
#[derive(Debug)]
pub(crate) struct Metered<S> {
    pub(crate) inner: S,
    pub(crate) watch: Arc<Watch>,
    /// Its last write has to wait: the client hasn't got all that is meant for it.
    pub(crate) is_blocked: bool,
    /// What is read goes through this, where the client speaks HTTP/1.
    pub(crate) heads: Option<Heads>,
}

fn count(watch: &Watch, counter: &AtomicU64, bytes: usize) {
    if bytes > 0 {
        counter.fetch_add(bytes as u64, Ordering::Relaxed);
        watch.touch();
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Metered<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let Self { inner, watch, heads, .. } = &mut *self;
        let mut read = |buffer: &mut ReadBuf<'_>| {
            let before = buffer.filled().len();
            let read = Pin::new(&mut *inner).poll_read(cx, buffer);
            count(watch, &watch.received, buffer.filled().len() - before);
            read
        };
        match heads {
            Some(heads) => heads.poll_read(buffer, read),
            None => read(buffer),
        }
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Metered<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        let written = Pin::new(&mut self.inner).poll_write(cx, bytes);
        self.is_blocked = written.is_pending();
        if let Poll::Ready(Ok(bytes)) = written {
            count(&self.watch, &self.watch.sent, bytes);
        }
        written
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        let written = Pin::new(&mut self.inner).poll_write_vectored(cx, slices);
        self.is_blocked = written.is_pending();
        if let Poll::Ready(Ok(bytes)) = written {
            count(&self.watch, &self.watch.sent, bytes);
        }
        written
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}
