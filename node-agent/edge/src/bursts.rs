//! Under load, a thread first handles all messages that have arrived, and then sends their successors in one burst.
//!
//! Sending each message at once makes the kernel's network code and the edge's code evict each other from the processor's caches. A peer
//! on the same machine also falls asleep between two messages, and the sender pays for waking it. A message waits only for the tasks
//! that are ready to run, never for a timer or for further traffic.

#[cfg(test)]
mod tests;

use std::cell::{Cell, RefCell};
use std::io::{ErrorKind, IoSlice, Result};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll, Waker, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::gather;

/// Messages that a thread sends at once after it has been idle, so that light traffic pays nothing. Further messages join a burst.
const PROMPT_MESSAGES_MAX: u8 = 2;
/// Messages in a burst. The next message begins another burst.
const BURST_MESSAGES_MAX: usize = 64;
/// Bytes of a message that is copied for a burst. A larger message is sent at once.
const MESSAGE_BYTES_MAX: usize = 8 * 1_024;

/// The sockets that have a message for one burst, or `None` once that burst has been sent.
type Burst = Mutex<Option<Vec<Arc<dyn Queued>>>>;

thread_local! {
    static PROMPT_MESSAGES_LEFT: Cell<u8> = const { Cell::new(0) };
    static NEXT_BURST: RefCell<Weak<Burst>> = const { RefCell::new(Weak::new()) };
}

/// Notes that the current thread has run out of work. On a runtime that never calls this, every small message joins a burst.
pub(crate) fn note_idle_thread() {
    PROMPT_MESSAGES_LEFT.set(PROMPT_MESSAGES_MAX);
}

fn take_prompt_message() -> bool {
    let left = PROMPT_MESSAGES_LEFT.get();
    PROMPT_MESSAGES_LEFT.set(left.saturating_sub(1));
    left > 0
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn join_burst(socket: Arc<dyn Queued>) {
    if let Some(burst) = NEXT_BURST.with_borrow(Weak::upgrade)
        && let Some(sockets) = lock(&burst).as_mut()
        && sockets.len() < BURST_MESSAGES_MAX
    {
        sockets.push(socket);
        return;
    }
    let burst = Arc::new(Mutex::new(Some(vec![socket])));
    NEXT_BURST.set(Arc::downgrade(&burst));
    tokio::spawn(send_burst(burst));
}

async fn send_burst(burst: Arc<Burst>) {
    // Tokio may run a new task first. Waking itself moves the task to the end of the queue, whereas `yield_now` would wait for more input.
    let mut has_waited = false;
    std::future::poll_fn(|cx| {
        if std::mem::replace(&mut has_waited, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
    let sockets = lock(&burst).take();
    for socket in sockets.into_iter().flatten() {
        socket.send();
    }
}

trait Queued: Send + Sync {
    /// Tries once to send the message. If the socket is full or broken, its owner takes over.
    fn send(&self);
}

/// A socket whose vectored writes, which are hyper's messages, may leave with the next burst. It holds at most one message. Any other
/// write and a shutdown send that message first, so bytes keep their order and a slow peer still holds the writer back.
#[derive(Debug)]
pub(crate) struct Batched<S>(Arc<Mutex<Socket<S>>>);

#[derive(Debug)]
struct Socket<S> {
    stream: S,
    /// The bytes that the stream has yet to take. It is `None` once they have been flushed, too.
    unsent: Option<Vec<u8>>,
    /// The task that uses the socket, for as long as the message waits for its burst.
    owner: Option<Waker>,
}

impl<S> Batched<S> {
    pub(crate) fn new(stream: S) -> Self {
        Self(Arc::new(Mutex::new(Socket { stream, unsent: None, owner: None })))
    }
}

impl<S: AsyncWrite + Unpin> Socket<S> {
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<Result<()>> {
        let Some(unsent) = &mut self.unsent else { return Poll::Ready(Ok(())) };
        self.owner = None;
        while !unsent.is_empty() {
            let written = ready!(Pin::new(&mut self.stream).poll_write(cx, unsent.as_slice()))?;
            if written == 0 {
                return Poll::Ready(Err(ErrorKind::WriteZero.into()));
            }
            unsent.drain(..written);
        }
        ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
        self.unsent = None;
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin + Send> Queued for Mutex<Socket<S>> {
    fn send(&self) {
        let mut socket = lock(self);
        let Some(owner) = socket.owner.take() else { return };
        let sent = socket.poll_send(&mut Context::from_waker(&owner));
        if matches!(sent, Poll::Ready(Err(_))) {
            owner.wake();
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Batched<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let mut socket = lock(&self.0);
        if let Some(owner) = &mut socket.owner {
            // After an upgrade, another task has the socket.
            owner.clone_from(cx.waker());
        } else {
            // The owner may be waiting for the reply to a message that didn't fit. The next write or flush reports an error.
            drop(socket.poll_send(cx));
        }
        Pin::new(&mut socket.stream).poll_read(cx, buffer)
    }
}

impl<S: AsyncWrite + Unpin + Send + 'static> AsyncWrite for Batched<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        let mut socket = lock(&self.0);
        ready!(socket.poll_send(cx))?;
        Pin::new(&mut socket.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(self: Pin<&mut Self>, cx: &mut Context<'_>, slices: &[IoSlice<'_>]) -> Poll<Result<usize>> {
        let mut socket = lock(&self.0);
        ready!(socket.poll_send(cx))?;
        let length: usize = slices.iter().map(|slice| slice.len()).sum();
        if length > MESSAGE_BYTES_MAX || take_prompt_message() {
            return gather::poll_write(Pin::new(&mut socket.stream), cx, slices);
        }
        let mut message: Vec<u8> = Vec::with_capacity(length);
        for slice in slices {
            message.extend_from_slice(slice);
        }
        socket.unsent = Some(message);
        socket.owner = Some(cx.waker().clone());
        drop(socket);
        let shared = Arc::clone(&self.0);
        join_burst(shared);
        Poll::Ready(Ok(length))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        let mut socket = lock(&self.0);
        if socket.owner.is_some() {
            // The burst flushes the message. Waiting for that would cost another poll of the whole connection.
            return Poll::Ready(Ok(()));
        }
        ready!(socket.poll_send(cx))?;
        Pin::new(&mut socket.stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<()>> {
        let mut socket = lock(&self.0);
        ready!(socket.poll_send(cx))?;
        Pin::new(&mut socket.stream).poll_shutdown(cx)
    }
}
