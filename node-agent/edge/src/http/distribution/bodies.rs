//! The bodies that only distributions have: an object from a bucket, and a response that is copied for the cache while it passes.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use drydock_proto::edge::ObjectPart;
use drydock_routing::distribution::{Cache, Unstored};
use http::Response;
use http::header::CONTENT_LENGTH;
use hyper::body::{Body as _, Frame};
use tokio_stream::Stream as _;
use tonic::Streaming;

use crate::edge::Edge;
use crate::http::body::{Cut, Downward, What};
use crate::http::heads::Share;

type Polled = Poll<Option<Result<Frame<Bytes>, Cut>>>;

/// An object that a controller sends.
#[derive(Debug)]
pub(crate) struct Object {
    pub(super) parts: Streaming<ObjectPart>,
    /// Bytes that haven't arrived yet.
    pub(crate) remaining: u64,
}

impl Object {
    pub(crate) fn poll_frame(&mut self, cx: &mut Context<'_>) -> Polled {
        if self.remaining == 0 {
            return Poll::Ready(None);
        }
        let Some(Ok(part)) = ready!(Pin::new(&mut self.parts).poll_next(cx)) else {
            return Poll::Ready(Some(Err(Cut::Unread)));
        };
        self.remaining = self.remaining.saturating_sub(part.data.len() as u64);
        Poll::Ready(Some(Ok(Frame::data(part.data.into()))))
    }
}

/// An origin's body, with the copy that the cache gets if the body arrives whole.
#[derive(Debug)]
pub(crate) struct Copying {
    pub(crate) inner: Downward,
    /// `None` once the copy is stored or given up.
    copy: Option<Duplicate>,
}

#[derive(Debug)]
struct Duplicate {
    edge: Arc<Edge>,
    unstored: Unstored,
    body: Vec<u8>,
    /// The server asks for nothing after the last byte of a body whose length it knows.
    length: Option<usize>,
    share: Share,
}

impl Copying {
    pub(super) fn start(edge: &Arc<Edge>, unstored: Unstored, response: Response<Downward>) -> Response<Downward> {
        let length = response.headers().get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
        if length.is_some_and(|length| length > Cache::BODY_BYTES_MAX) {
            return response;
        }
        let share = Share::new(Arc::clone(&edge.copied_bytes));
        let copy = Some(Duplicate { edge: Arc::clone(edge), unstored, body: Vec::new(), length, share });
        response.map(|inner| {
            let mut copying = Self { inner, copy };
            copying.store_if_whole(false);
            Downward { what: What::Copying(Box::new(copying)), record: None, busy: None }
        })
    }

    /// The cache has the response before the viewer has its last byte, so the viewer's next request finds it.
    fn store_if_whole(&mut self, has_ended: bool) {
        let has_ended = has_ended || self.inner.is_end_stream();
        if let Some(copy) = self.copy.take_if(|copy| copy.length.map_or(has_ended, |length| length == copy.body.len()))
        {
            super::cache(&copy.edge).store(copy.unstored, copy.body);
        }
    }

    pub(crate) fn poll_frame(&mut self, cx: &mut Context<'_>) -> Polled {
        let frame = ready!(Pin::new(&mut self.inner).poll_frame(cx));
        match (&frame, &mut self.copy) {
            (Some(Ok(frame)), Some(copy)) => {
                copy.body.extend_from_slice(frame.data_ref().map_or(&[], |data| data));
                if copy.body.len() > Cache::BODY_BYTES_MAX || !copy.share.resize(copy.body.len()) {
                    self.copy = None;
                }
            }
            (Some(Err(_)), _) => self.copy = None,
            _ => {}
        }
        self.store_if_whole(frame.is_none());
        Poll::Ready(frame)
    }
}
