//! Bodies on their way: a client's to its target, and the answer's back. Nothing is kept of them but the piece that is passed on, so that a
//! slow side holds the other one back.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use drydock_tls::RequestBody;
use hyper::body::{Body, Frame, Incoming, SizeHint};

use super::Busy;
use super::distribution::bodies::{Copying, Object};
use super::record::Record;
use crate::link::Lease;
use crate::patience::{Patience, Watch};

/// Why a body ends early. Its connection ends, too: the other side mustn't take a part for the whole.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Cut {
    #[error("the target was silent for too long")]
    Silent,
    #[error("the controller has sent only a part of the object")]
    Unread,
    #[error(transparent)]
    Broken(#[from] hyper::Error),
}

/// What a client sends.
#[derive(Debug)]
pub(crate) struct Upward {
    /// Without a stream, the body is `kept`.
    pub(crate) inner: Option<RequestBody>,
    pub(crate) kept: Bytes,
    pub(crate) watch: Arc<Watch>,
}

impl Upward {
    pub(crate) fn new(inner: Option<RequestBody>, watch: &Arc<Watch>) -> Self {
        Self { inner, kept: Bytes::new(), watch: Arc::clone(watch) }
    }
}

impl Body for Upward {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        let Some(inner) = &mut self.inner else {
            let kept = std::mem::take(&mut self.kept);
            return Poll::Ready((!kept.is_empty()).then(|| Ok(Frame::data(kept))));
        };
        let frame = Pin::new(inner).poll_frame(cx);
        self.watch.awaits_client.store(frame.is_pending(), Ordering::Relaxed);
        if let Poll::Ready(frame) = &frame {
            if matches!(frame, Some(Err(_))) {
                self.watch.client_broke.store(true, Ordering::Relaxed);
            }
            let data = frame.as_ref().and_then(|frame| frame.as_ref().ok()?.data_ref());
            if let Some(data) = data {
                self.watch.uploaded.fetch_add(data.len() as u64, Ordering::Relaxed);
                self.watch.touch();
            }
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.inner.as_ref().map_or_else(|| self.kept.is_empty(), Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.as_ref().map_or_else(|| SizeHint::with_exact(self.kept.len() as u64), Body::size_hint)
    }
}

/// What a client gets.
#[derive(Debug)]
pub(crate) struct Downward {
    pub(crate) what: What,
    pub(crate) record: Option<Record>,
    /// Its request is under way until all of it has been passed on.
    pub(crate) busy: Option<Busy>,
}

/// Whose answer it is.
#[derive(Debug)]
pub(crate) enum What {
    /// The load balancer's own.
    Own(Option<Bytes>),
    /// The target's.
    Target(Box<Answer>),
    /// A bucket's.
    Object(Box<Object>),
    /// An origin's, which the cache gets too.
    Copying(Box<Copying>),
}

/// A target's answer.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) inner: Incoming,
    pub(crate) lease: Option<Lease>,
    pub(crate) patience: Patience,
    /// All of it was read.
    pub(crate) is_whole: bool,
}

impl Body for Downward {
    type Data = Bytes;
    type Error = Cut;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Cut>>> {
        let Self { what, record, .. } = &mut *self;
        let answer = match what {
            What::Own(bytes) => return Poll::Ready(bytes.take().map(Frame::data).map(Ok)),
            What::Object(object) => return object.poll_frame(cx),
            What::Copying(copying) => return copying.poll_frame(cx),
            What::Target(answer) => answer,
        };
        let frame = ready!(answer.poll_frame(cx));
        if let (Some(record), Some(Ok(frame))) = (record, &frame) {
            record.passes(frame.data_ref().map_or(0, |data| data.len() as u64));
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        match &self.what {
            What::Own(bytes) => bytes.is_none(),
            What::Target(answer) => answer.inner.is_end_stream(),
            What::Object(object) => object.remaining == 0,
            What::Copying(copying) => copying.inner.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.what {
            What::Own(bytes) => SizeHint::with_exact(bytes.as_ref().map_or(0, |bytes| bytes.len() as u64)),
            What::Target(answer) => answer.inner.size_hint(),
            What::Object(object) => SizeHint::with_exact(object.remaining),
            What::Copying(copying) => copying.inner.size_hint(),
        }
    }
}

impl Answer {
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Cut>>> {
        let polled = match self.lease.as_mut().and_then(|lease| lease.wire.as_mut()) {
            Some(wire) => wire.poll_frame(&mut self.inner, cx),
            None => Pin::new(&mut self.inner).poll_frame(cx),
        };
        if polled.is_pending() {
            ready!(self.patience.poll_over(cx));
            return Poll::Ready(Some(Err(Cut::Silent)));
        }
        self.patience.passed();
        polled.map(|frame| {
            self.is_whole |= frame.is_none();
            frame.map(|frame| frame.map_err(Cut::from))
        })
    }
}

impl Drop for Answer {
    fn drop(&mut self) {
        // A connection on which something is left can't be used again, and closes with its lease.
        if let Some(lease) = self.lease.take().filter(|_| self.is_whole || self.inner.is_end_stream()) {
            lease.give_back();
        }
    }
}
