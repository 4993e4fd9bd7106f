//! A connection of HTTP/1 to a target. No task of its own drives it: the request that has it does, with its own. So a request takes one task
//! in place of two that wake each other, which is a good part of what a proxy costs. An idle connection is looked at when it is taken.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use drydock_routing::limits::ANSWER_HEADERS_BYTES_MAX;
use drydock_tls::{Hearing, Stream};
use futures_util::FutureExt as _;
use http::{Method, Request, Response};
use hyper::body::{Body as _, Frame, Incoming};
use hyper::client::conn::TrySendError;
use hyper::client::conn::http1::{Builder, Connection, SendRequest};
use hyper_util::rt::TokioIo;

use crate::bursts::Batched;
use crate::edited::{Edit, Edited};
use crate::http::body::Upward;
use crate::http::raw_path::RawPath;
use crate::limits::ANSWER_HEADER_LINES_MAX;
use crate::link::Failed;
use crate::patience::Patience;

/// The connection.
#[derive(Debug)]
pub(crate) struct Wire {
    sender: SendRequest<Upward>,
    driven: Driven,
    /// It takes no further request.
    is_spent: bool,
    /// The same socket, for whoever ends it from outside. It closes with this.
    _socket: Arc<std::net::TcpStream>,
}

/// What reads and writes.
#[derive(Debug)]
struct Driven {
    /// `None` once it has been taken apart or dropped.
    connection: Option<Connection<TokioIo<Hearing<Edited>>, Upward>>,
    has_ended: bool,
}

/// The head of an answer, or why there is none.
type Answered = Result<Response<Incoming>, TrySendError<Request<Upward>>>;

impl Driven {
    /// Begins to speak HTTP/1. An answer may have so many header lines; by default, 100.
    fn begin(stream: Edited, header_lines: Option<usize>) -> Option<(SendRequest<Upward>, Self)> {
        let mut builder = Builder::new();
        builder.max_buf_size(ANSWER_HEADERS_BYTES_MAX).preserve_header_case(true).title_case_headers(true);
        if let Some(lines) = header_lines {
            builder.max_headers(lines);
        }
        // HTTP/1 has no handshake to wait for.
        let (sender, connection) = builder.handshake(TokioIo::new(Hearing::new(stream))).now_or_never()?.ok()?;
        Some((sender, Self { connection: Some(connection), has_ended: false }))
    }

    /// Reads and writes what can be. Only the socket wakes whoever called: all else that happens here is done by this call.
    fn poll(&mut self, cx: &mut Context<'_>) {
        // How it ended is told to whoever waits for an answer. The socket stays open until it is dropped, so that an answer that hyper
        // gave up on can still be read.
        self.has_ended = self.has_ended
            || self.connection.as_mut().is_none_or(|connection| connection.poll_without_shutdown(cx).is_ready());
    }

    /// Drives the connection until the head of the answer has come, or the patience is over.
    fn poll_answer(
        &mut self,
        mut answer: Pin<&mut impl Future<Output = Answered>>,
        patience: &mut Patience,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Answered, Failed>> {
        self.poll(cx);
        let mut answered = answer.as_mut().poll(&mut nobody());
        if answered.is_pending() && self.has_ended {
            // The target had closed the idle connection. hyper hands the unsent request back only when it is dropped.
            self.connection = None;
            answered = answer.poll(&mut nobody());
        }
        match answered {
            Poll::Ready(answer) => Poll::Ready(Ok(answer)),
            Poll::Pending => patience.poll_over(cx).map(|()| Err(Failed::Silent)),
        }
    }

    /// Takes the stream away from hyper, with the bytes that hyper has read but not used.
    fn take(&mut self) -> Option<(Bytes, Edited)> {
        let parts = self.connection.take()?.into_parts();
        Some((parts.read_buf, parts.io.into_inner().into_inner()))
    }
}

/// A context in which nobody is woken.
fn nobody() -> Context<'static> {
    Context::from_waker(Waker::noop())
}

impl Wire {
    /// Makes one of a socket, with another handle of it; `None` where that can't be had.
    pub(crate) fn open(stream: Stream) -> Option<(Self, Arc<std::net::TcpStream>)> {
        let socket = Arc::new(std::net::TcpStream::from(rustix::io::fcntl_dupfd_cloexec(stream.socket(), 0).ok()?));
        let (sender, driven) = Driven::begin(Edited { stream: Batched::new(stream), edit: None }, None)?;
        Some((Self { sender, driven, is_spent: false, _socket: Arc::clone(&socket) }, socket))
    }

    /// Whether it can take a request now. Whoever had it before isn't woken by it any more.
    pub(crate) fn is_ready(&mut self) -> bool {
        self.driven.poll(&mut nobody());
        !self.is_spent && !self.driven.has_ended && self.sender.is_ready()
    }

    /// Sends a request and waits for the head of its answer, or until the patience is over. Who gives up before must drop it.
    pub(crate) async fn send(&mut self, request: Request<Upward>, patience: &mut Patience) -> Result<Answered, Failed> {
        if let Some(raw_path) = request.extensions().get::<RawPath>() {
            self.restore_path(&request, raw_path).ok_or(Failed::Broken)?;
        }
        let method = request.method().clone();
        let answered = {
            let Self { sender, driven, .. } = self;
            let mut answer = pin!(sender.try_send_request(request));
            std::future::poll_fn(|cx| driven.poll_answer(answer.as_mut(), patience, cx)).await?
        };
        if !answered.as_ref().is_err_and(|error| error.error().is_parse_too_large()) {
            return Ok(answered);
        }
        Box::pin(self.parse_again(method, patience)).await
    }

    /// Makes sure that the target gets the path of the next request as the client sent it. hyper gives no access to a stream that it
    /// uses, so it begins anew. The connection is idle, so nothing is lost by that.
    fn restore_path(&mut self, request: &Request<Upward>, raw_path: &RawPath) -> Option<()> {
        let masked = format!("{} {}", request.method(), request.uri()).into_bytes();
        let raw = [request.method().as_str().as_bytes(), b" ", &raw_path.0].concat().into();
        let (_, Edited { stream, .. }) = self.driven.take()?;
        let edit = Some(Box::new(Edit::Replace { masked, raw }));
        (self.sender, self.driven) = Driven::begin(Edited { stream, edit }, None)?;
        Some(())
    }

    /// Parses an answer with more than 100 header lines. Room for more lines would slow down every answer, so hyper gets it only now,
    /// and begins anew with a request that never leaves.
    async fn parse_again(&mut self, method: Method, patience: &mut Patience) -> Result<Answered, Failed> {
        // The target may lack the end of the request's body.
        self.is_spent = true;
        let (answer, Edited { stream, .. }) = self.driven.take().ok_or(Failed::Broken)?;
        let stream = Edited { stream, edit: Some(Box::new(Edit::Discard(answer))) };
        (self.sender, self.driven) = Driven::begin(stream, Some(ANSWER_HEADER_LINES_MAX)).ok_or(Failed::Broken)?;
        let mut request = Request::new(Upward::new(None, &patience.watch));
        // The method tells hyper whether the answer has a body.
        *request.method_mut() = method;
        let Self { sender, driven, .. } = self;
        let mut answer = pin!(sender.try_send_request(request));
        let answered = std::future::poll_fn(|cx| driven.poll_answer(answer.as_mut(), patience, cx)).await?;
        // An error must not hand this request to the caller, who would send it again.
        answered.map(Ok).map_err(|_| Failed::Broken)
    }

    /// The next piece of an answer's body.
    pub(crate) fn poll_frame(
        &mut self,
        body: &mut Incoming,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        if let Poll::Ready(frame) = Pin::new(&mut *body).poll_frame(&mut nobody()) {
            return Poll::Ready(frame);
        }
        self.driven.poll(cx);
        Pin::new(body).poll_frame(&mut nobody())
    }

    /// The socket after an answer of 101, with what was read of what followed it.
    pub(crate) async fn upgraded(mut self) -> Option<(Bytes, Edited)> {
        std::future::poll_fn(|cx| {
            self.driven.poll(cx);
            if self.driven.has_ended { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
        self.driven.take()
    }
}
