//! Bodies on their way between a client and another cloud, part by part: no more of them is held than is under way. Each wait
//! for the next part has a bound, and what is signed is compared before its end is let through. Knows neither side.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use ctutils::CtEq as _;
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use sha2::{Digest as _, Sha256};
use tokio::time::Sleep;

use crate::limits::{AWS_BODY_MAX, FALLBACK_ANSWER_MAX, FALLBACK_BODY_BYTES_MAX};

/// Why a body didn't get through.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Interrupted {
    /// Its sender was silent for too long.
    #[error("The body didn't come in time.")]
    Late,
    /// Its sender went away, or what it sent is no body.
    #[error("The body ended before it was whole.")]
    CutOff,
    /// It is longer than [`FALLBACK_BODY_BYTES_MAX`].
    #[error("The body is too large.")]
    TooLarge,
    /// It isn't what was signed.
    #[error("The provided 'x-amz-content-sha256' header does not match what was computed.")]
    NotAsSigned,
}

/// A body whose next part must come within a while of being asked for.
#[derive(Debug)]
struct Prompt {
    body: Body,
    patience: Duration,
    waiting: Option<Pin<Box<Sleep>>>,
}

impl Prompt {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Interrupted>>> {
        if let Poll::Ready(part) = Pin::new(&mut self.body).poll_frame(cx) {
            self.waiting = None;
            return Poll::Ready(part.map(|part| part.map_err(|_| Interrupted::CutOff)));
        }
        let patience = self.patience;
        ready!(self.waiting.get_or_insert_with(|| Box::pin(tokio::time::sleep(patience))).as_mut().poll(cx));
        Poll::Ready(Some(Err(Interrupted::Late)))
    }
}

/// What a client sends.
#[derive(Debug)]
pub struct Upload {
    parts: Prompt,
    length: u64,
    signed: Option<Signed>,
    has_ended: bool,
}

/// A digest that is to come out, and the part that waits for it.
#[derive(Debug)]
struct Signed {
    digest: Vec<u8>,
    hash: Sha256,
    last: Option<Bytes>,
}

impl Upload {
    /// `digest`: what a client signed for it, in hexadecimal digits. Other texts say that it signed none.
    pub fn of(body: Body, digest: Option<&str>) -> Self {
        let digest = digest
            .filter(|digits| digits.len() == 2 * Sha256::output_size())
            .and_then(|digits| hex::decode(digits).ok());
        Self {
            parts: Prompt { body, patience: AWS_BODY_MAX, waiting: None },
            length: 0,
            signed: digest.map(|digest| Signed { digest, hash: Sha256::new(), last: None }),
            has_ended: false,
        }
    }

    /// Whether it has no parts, and something was signed: nobody asks such a one for its end.
    pub fn is_missing(&self) -> bool {
        self.parts.body.is_end_stream() && self.signed.as_ref().is_some_and(|signed| !signed.is_as_signed())
    }

    /// The next part, but the last one only when all were as signed.
    fn take(&mut self, part: Option<Frame<Bytes>>) -> Result<Option<Frame<Bytes>>, Interrupted> {
        let Some(part) = part else {
            self.has_ended = true;
            let Some(mut signed) = self.signed.take() else { return Ok(None) };
            let last = signed.last.take();
            return if signed.is_as_signed() { Ok(last.map(Frame::data)) } else { Err(Interrupted::NotAsSigned) };
        };
        let length = part.data_ref().map_or(0, Bytes::len);
        self.length = self.length.saturating_add(u64::try_from(length).unwrap_or(u64::MAX));
        if self.length > FALLBACK_BODY_BYTES_MAX {
            return Err(Interrupted::TooLarge);
        }
        match (&mut self.signed, part.into_data()) {
            (Some(signed), Ok(data)) => {
                signed.hash.update(&data);
                // An empty part is passed over.
                Ok(Some(Frame::data(signed.last.replace(data).unwrap_or_default())))
            }
            (_, Ok(data)) => Ok(Some(Frame::data(data))),
            (_, Err(trailers)) => Ok(Some(trailers)),
        }
    }
}

impl Signed {
    fn is_as_signed(&self) -> bool {
        self.hash.clone().finalize().as_slice().ct_eq(self.digest.as_slice()).to_bool()
    }
}

impl HttpBody for Upload {
    type Data = Bytes;
    type Error = Interrupted;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Interrupted>>> {
        let this = self.get_mut();
        if this.has_ended {
            return Poll::Ready(None);
        }
        let part = ready!(this.parts.poll(cx)).transpose();
        Poll::Ready(part.and_then(|part| this.take(part)).transpose())
    }

    fn is_end_stream(&self) -> bool {
        self.has_ended
            || (self.signed.as_ref().is_none_or(|signed| signed.last.is_none()) && self.parts.body.is_end_stream())
    }

    fn size_hint(&self) -> SizeHint {
        self.parts.body.size_hint()
    }
}

/// What another cloud answers, with what must last as long as that takes.
#[derive(Debug)]
pub(crate) struct Download<T> {
    parts: Prompt,
    _with: T,
}

impl<T> Download<T> {
    pub(crate) fn of(body: Body, with: T) -> Self {
        Self { parts: Prompt { body, patience: FALLBACK_ANSWER_MAX, waiting: None }, _with: with }
    }
}

impl<T: Unpin> HttpBody for Download<T> {
    type Data = Bytes;
    type Error = Interrupted;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Interrupted>>> {
        self.get_mut().parts.poll(cx)
    }

    // How long it is, its headers say: an answer to HEAD has a length and no parts.
}
