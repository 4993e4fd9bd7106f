//! Lets an HTTP/1 server respond before it has read a request's body, without damage to the connection.
//!
//! After such a response, the server can't tell whether the next bytes are the body or another request: a client that has sent
//! `Expect: 100-continue` may omit the body. So the response either waits for the rest of a small body, or announces that the
//! connection closes. Closing a socket with unread bytes resets the connection and can destroy the response, so the server closes
//! only its own direction at first, and discards what the client still sends.

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::body::{Body, Bytes, Frame, Incoming, SizeHint};
use hyper::header::{CONNECTION, EXPECT, HeaderValue};
use hyper::{Request, Response, StatusCode, Version};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::oneshot;
use tokio::time::{Instant, Sleep, sleep, timeout};

/// Bytes of an unwanted body that are read to keep the connection. After a longer body, the connection closes.
const DRAIN_BYTES_MAX: usize = 256 * 1_024;
/// How long a response waits for those bytes. Then it announces that the connection closes.
const DRAIN_MAX: Duration = Duration::from_millis(250);
/// How long a closing connection discards the client's bytes. Then the socket is closed.
const LINGER_MAX: Duration = Duration::from_secs(30);
/// The socket is closed earlier if the client is silent for this long.
const LINGER_SILENCE_MAX: Duration = Duration::from_secs(5);
/// Bytes that are discarded at a time.
const DISCARD_BYTES: usize = 16 * 1_024;

/// The state of one connection, which its socket and its requests share.
#[derive(Debug, Default)]
pub struct EarlyResponses {
    /// Bytes have arrived since the last request that was read completely.
    is_client_sending: AtomicBool,
    /// The connection carries HTTP/2 or a WebSocket, which may use one direction after the other has closed.
    has_left_http1: AtomicBool,
}

/// A request whose response must pass [`EarlyResponses::finish`].
#[derive(Debug)]
pub struct Unanswered {
    /// `None` if the request has no body.
    remainder: Option<oneshot::Receiver<Remainder>>,
    expects_continue: bool,
    is_http2: bool,
}

/// The part of a body that its handler didn't read.
#[derive(Debug)]
enum Remainder {
    Nothing,
    Unread(Incoming),
    Broken,
}

impl EarlyResponses {
    /// Wraps the connection's socket.
    pub fn socket<S>(self: &Arc<Self>, socket: S) -> Lingering<S> {
        Lingering { socket, connection: Arc::clone(self), closing: None }
    }

    /// Prepares a request for its handler.
    pub fn begin(request: Request<Incoming>) -> (Request<RequestBody>, Unanswered) {
        let is_http2 = request.version() == Version::HTTP_2;
        let is_watched = !is_http2 && !request.body().is_end_stream();
        let (report, remainder) = is_watched.then(oneshot::channel).unzip();
        let expects_continue = request.headers().contains_key(EXPECT);
        let request = request.map(|body| RequestBody { body: Some(body), report });
        (request, Unanswered { remainder, expects_continue, is_http2 })
    }

    /// Adds `Connection: close` to a response, unless the connection can take another request.
    pub async fn finish<B>(&self, request: Unanswered, response: &mut Response<B>) {
        if request.is_http2 || response.status() == StatusCode::SWITCHING_PROTOCOLS {
            self.has_left_http1.store(true, Ordering::Relaxed);
            return;
        }
        let close = HeaderValue::from_static("close");
        let is_reusable = match request.remainder.map(|mut remainder| remainder.try_recv()) {
            _ if response.headers().get(CONNECTION) == Some(&close) => false,
            // An empty body gets no 100 Continue, and botocore then misreads the next response on the connection.
            None => !request.expects_continue,
            Some(Ok(Remainder::Nothing)) => true,
            // Reading the body would ask the client to send it.
            Some(Ok(Remainder::Unread(_))) if request.expects_continue => false,
            Some(Ok(Remainder::Unread(body))) => Box::pin(timeout(DRAIN_MAX, drain(body))).await == Ok(true),
            // A proxy that still holds the body can't know whether its target will read all of it.
            Some(Ok(Remainder::Broken) | Err(_)) => false,
        };
        self.is_client_sending.store(!is_reusable, Ordering::Relaxed);
        if !is_reusable {
            response.headers_mut().insert(CONNECTION, close);
        }
    }

    fn must_linger(&self) -> bool {
        self.is_client_sending.load(Ordering::Relaxed) && !self.has_left_http1.load(Ordering::Relaxed)
    }
}

/// Discards a small body, and returns whether its end was reached.
async fn drain(mut body: Incoming) -> bool {
    let mut room = DRAIN_BYTES_MAX;
    while room > 0 && usize::try_from(body.size_hint().lower()).is_ok_and(|announced| announced <= room) {
        match poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)).await {
            Some(Ok(frame)) => room = room.saturating_sub(frame.data_ref().map_or(0, Bytes::len)),
            Some(Err(_)) => return false,
            None => return true,
        }
    }
    false
}

/// A request's body, which its handler may drop at any point. The default is empty, for requests that a server makes up.
#[derive(Debug, Default)]
pub struct RequestBody {
    /// A client's request has `None` only while this is dropped.
    body: Option<Incoming>,
    report: Option<oneshot::Sender<Remainder>>,
}

impl RequestBody {
    fn report(&mut self, remainder: Remainder) {
        if let Some(report) = self.report.take() {
            // Nobody listens once the response has begun.
            drop(report.send(remainder));
        }
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let Some(body) = &mut self.body else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(body).poll_frame(cx));
        match &frame {
            Some(Ok(frame)) if frame.is_data() && !self.is_end_stream() => {}
            Some(Ok(_)) | None => self.report(Remainder::Nothing),
            Some(Err(_)) => self.report(Remainder::Broken),
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map_or_else(|| SizeHint::with_exact(0), Body::size_hint)
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        if let Some(body) = self.body.take() {
            self.report(Remainder::Unread(body));
        }
    }
}

/// A socket whose shutdown waits until the client has stopped sending.
#[derive(Debug)]
pub struct Lingering<S> {
    socket: S,
    connection: Arc<EarlyResponses>,
    closing: Option<Closing>,
}

#[derive(Debug)]
struct Closing {
    deadline: Instant,
    silence: Pin<Box<Sleep>>,
}

impl<S: AsyncRead + Unpin> AsyncRead for Lingering<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.socket).poll_read(cx, buffer))?;
        // This also covers a head that hyper refuses by itself, which no handler sees.
        self.connection.is_client_sending.store(true, Ordering::Relaxed);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Lingering<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { socket, connection, closing } = &mut *self;
        if closing.is_none() {
            ready!(Pin::new(&mut *socket).poll_shutdown(cx))?;
        }
        if !connection.must_linger() {
            return Poll::Ready(Ok(()));
        }
        let closing = closing.get_or_insert_with(|| Closing {
            deadline: Instant::now() + LINGER_MAX,
            silence: Box::pin(sleep(LINGER_SILENCE_MAX)),
        });
        let mut discarded = [0; DISCARD_BYTES];
        while Instant::now() < closing.deadline {
            let mut buffer = ReadBuf::new(&mut discarded);
            match Pin::new(&mut *socket).poll_read(cx, &mut buffer) {
                Poll::Ready(Ok(())) if !buffer.filled().is_empty() => {
                    closing.silence.as_mut().reset(closing.deadline.min(Instant::now() + LINGER_SILENCE_MAX));
                }
                Poll::Ready(_) => break,
                Poll::Pending => return closing.silence.as_mut().poll(cx).map(Ok),
            }
        }
        Poll::Ready(Ok(()))
    }
}
