//! A target's connection as hyper sees it. For two rare cases that hyper can't handle, the first bytes differ from those on the
//! socket. Everything after them passes unchanged.

use std::io::{ErrorKind, IoSlice, Result};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, Bytes};
use drydock_tls::Stream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::bursts::Batched;

/// How the first bytes differ.
#[derive(Debug)]
pub(crate) enum Edit {
    /// hyper's first write begins with `masked`, and the target gets `raw` instead.
    Replace { masked: Vec<u8>, raw: Bytes },
    /// hyper's first write, a request that the target has already answered, is discarded. Then these bytes are replayed.
    Discard(Bytes),
    /// hyper reads these bytes first.
    Replay(Bytes),
}

/// The connection.
#[derive(Debug)]
pub(crate) struct Edited {
    pub(crate) stream: Batched<Stream>,
    pub(crate) edit: Option<Box<Edit>>,
}

impl AsyncRead for Edited {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        match self.edit.as_deref_mut() {
            // hyper takes an answer before its request for an error. The write wakes the task.
            Some(Edit::Discard(_)) => Poll::Pending,
            Some(Edit::Replay(bytes)) if !bytes.is_empty() => {
                buffer.put_slice(&bytes.split_to(bytes.len().min(buffer.remaining())));
                Poll::Ready(Ok(()))
            }
            _ => Pin::new(&mut self.stream).poll_read(cx, buffer),
        }
    }
}

impl AsyncWrite for Edited {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        let Self { stream, edit } = &mut *self;
        match edit.as_deref_mut() {
            Some(Edit::Replace { masked, raw }) => {
                if !bytes.starts_with(masked) {
                    return Poll::Ready(Err(ErrorKind::InvalidInput.into()));
                }
                while !raw.is_empty() {
                    match ready!(Pin::new(&mut *stream).poll_write(cx, raw))? {
                        0 => return Poll::Ready(Err(ErrorKind::WriteZero.into())),
                        written => raw.advance(written),
                    }
                }
                let replaced = masked.len();
                *edit = None;
                Poll::Ready(Ok(replaced))
            }
            Some(Edit::Discard(answer)) => {
                *edit = Some(Box::new(Edit::Replay(std::mem::take(answer))));
                cx.waker().wake_by_ref();
                Poll::Ready(Ok(bytes.len()))
            }
            Some(Edit::Replay(_)) | None => Pin::new(stream).poll_write(cx, bytes),
        }
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        match (&self.edit, slices.first()) {
            // hyper has the whole head of a request in its first slice.
            (Some(_), Some(first)) => self.poll_write(cx, first),
            _ => Pin::new(&mut self.stream).poll_write_vectored(cx, slices),
        }
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
