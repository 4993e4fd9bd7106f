//! Connections to one target. They are shared by all clients, and kept while the target is in the table; when it leaves, those that are idle
//! close at once, and those in use when its time is over. One of HTTP/1 is driven by the request that has it: see [`Wire`].

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use drydock_routing::group::{Live, UnderWay, Version};
use drydock_tls::Stream;
use futures_util::future::BoxFuture;
use http::{Method, Request, Response};
use hyper::body::{Body as _, Incoming};
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpStream;
use tokio::task::AbortHandle;

use crate::http::body::Upward;
use crate::keep_alive::IdleTimes;
use crate::limits::{ANSWER_HEADER_LIST_BYTES_MAX, CONNECT_MAX, IDLE_CONNECTIONS_MAX};
use crate::patience::Patience;
use crate::simulated::Simulated;
use crate::tls::targets::{self, Over};
use crate::tunnel;
use crate::wire::Wire;

/// A target that has answered just now doesn't close the connection, or its answer would have said so. After this it may.
const SURELY_OPEN: Duration = Duration::from_millis(50);

/// A target's connections.
#[derive(Debug, Default)]
pub(crate) struct Link {
    idle: Mutex<Vec<Idle>>,
    idle_times: Mutex<IdleTimes>,
    /// For targets that speak HTTP/2: one connection has many requests.
    shared: tokio::sync::Mutex<Option<http2::SendRequest<Upward>>>,
    /// What else goes on with this target.
    tasks: Mutex<Vec<AbortHandle>>,
    /// By which connections can be ended that somebody uses.
    sockets: Mutex<Vec<Weak<std::net::TcpStream>>>,
    /// How often all was ended.
    cuts: AtomicU32,
    dial: Option<Dial>,
}

/// Opens the connections to a target that isn't reached from this process's own network.
pub(crate) struct Dial(pub(crate) Box<dyn Fn() -> BoxFuture<'static, std::io::Result<TcpStream>> + Send + Sync>);

impl std::fmt::Debug for Dial {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("Dial")
    }
}

#[derive(Debug)]
struct Idle {
    wire: Box<Wire>,
    since: Instant,
}

/// Why there is no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Failed {
    #[error("the target can't be reached")]
    Unreachable,
    #[error("no connection to the target stood in time")]
    Unconnected,
    #[error("the target closed the connection, or sent an invalid response")]
    Broken,
    #[error("the target was silent for too long")]
    Silent,
}

/// Why a request has no response.
pub(crate) struct Failure {
    pub(crate) why: Failed,
    /// The request, if no connection could be made for it.
    pub(crate) unsent: Option<Box<Request<Upward>>>,
}

impl From<Failed> for Failure {
    fn from(why: Failed) -> Self {
        Self { why, unsent: None }
    }
}

/// Waits for a new connection, and gives the request back if there is none.
async fn opened<T>(
    opening: impl Future<Output = Result<T, Failed>>,
    way: Way,
    request: Request<Upward>,
) -> Result<(T, Request<Upward>), Failure> {
    match tokio::time::timeout(way.connect_max, opening).await.unwrap_or(Err(Failed::Unconnected)) {
        Ok(connection) => Ok((connection, request)),
        Err(why) => Err(Failure { why, unsent: Some(Box::new(request)) }),
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A connection to a target.
pub(crate) async fn connect(live: &Live<Link>) -> Result<Stream, Failed> {
    let address = live.address.as_str();
    let opened = async {
        if let Some(Dial(dial)) = &live.link.dial {
            return dial().await.map(Stream::Plain);
        }
        match (&live.tunnel, Simulated::at(address)) {
            (Some(way), _) => Box::pin(tunnel::connect(way)).await,
            (None, Some(simulated)) => simulated.connect().await.map(Stream::Plain),
            (None, None) => drydock_tls::relayed::connect(address).await.map(Stream::Plain),
        }
    };
    match tokio::time::timeout(CONNECT_MAX, opened).await {
        Ok(Ok(stream)) => {
            // Without it small answers wait for each other; where it can't be set they do.
            let _ = stream.socket().set_nodelay(true);
            Ok(stream)
        }
        Ok(Err(error)) => {
            tracing::debug!(address, %error, "a target can't be reached");
            Err(Failed::Unreachable)
        }
        Err(_) => Err(Failed::Unconnected),
    }
}

/// How a target is spoken to.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Way {
    pub(crate) version: Version,
    pub(crate) is_encrypted: bool,
    /// A request that has left may be sent once more.
    pub(crate) resends: bool,
    /// The timeout for a new connection, including its handshakes.
    pub(crate) connect_max: Duration,
}

/// Begins TLS on a new connection to a target.
pub(crate) async fn encrypted(stream: Stream, over: Over) -> Result<Stream, Failed> {
    tokio::time::timeout(CONNECT_MAX, targets::encrypt(stream, over)).await.unwrap_or(Err(Failed::Unconnected))
}

async fn connect_by(live: &Live<Link>, way: Way) -> Result<Stream, Failed> {
    let stream = connect(live).await?;
    match way {
        // No process stands behind it that could have a certificate.
        _ if Simulated::at(&live.address).is_some() => Ok(stream),
        Way { is_encrypted: false, .. } => Ok(stream),
        Way { version: Version::Http1, .. } => encrypted(stream, Over::Http1).await,
        Way { .. } => encrypted(stream, Over::Http2).await,
    }
}

impl Link {
    pub(crate) fn with_dial(dial: Dial) -> Self {
        Self { dial: Some(dial), ..Self::default() }
    }

    /// The connection that was used last: the others may end. Whether this one has ended is found out by using it.
    fn take(&self) -> Option<Idle> {
        lock(&self.idle).pop()
    }

    fn put(&self, wire: Box<Wire>) {
        let mut idle = lock(&self.idle);
        if idle.len() < IDLE_CONNECTIONS_MAX {
            idle.push(Idle { wire, since: Instant::now() });
        }
    }

    /// Closes what nobody has used for so long, and what the target has closed.
    pub(crate) fn tidy(&self, unused: Duration) {
        lock(&self.idle).retain_mut(|idle| idle.since.elapsed() < unused && idle.wire.is_ready());
        lock(&self.tasks).retain(|task| !task.is_finished());
        lock(&self.sockets).retain(|socket| socket.strong_count() > 0);
    }

    /// Drops the idle connections that the target has closed. If it has closed one since the previous call, returns that one's idle time.
    pub(crate) fn closed_by_target(&self) -> Option<Duration> {
        let mut times = lock(&self.idle_times);
        lock(&self.idle).retain_mut(|idle| {
            let is_open = idle.wire.is_ready();
            times.note(idle.since.elapsed(), is_open);
            is_open
        });
        times.take_closed()
    }

    /// Closes all that is idle.
    pub(crate) fn drain(&self) {
        self.tidy(Duration::ZERO);
    }

    /// Ends all that goes on with this target: it is gone. Requests under way fail.
    pub(crate) fn cut(&self) {
        self.cuts.fetch_add(1, Ordering::Relaxed);
        self.drain();
        lock(&self.tasks).drain(..).for_each(|task| task.abort());
        for socket in lock(&self.sockets).drain(..).filter_map(|socket| socket.upgrade()) {
            // One that has ended needs no end.
            let _ = socket.shutdown(std::net::Shutdown::Both);
        }
    }

    /// Ends with the target.
    pub(crate) fn keep(&self, task: AbortHandle) {
        lock(&self.tasks).push(task);
    }

    async fn open(&self, live: &Live<Self>, way: Way) -> Result<Box<Wire>, Failed> {
        let (wire, socket) = Wire::open(connect_by(live, way).await?).ok_or(Failed::Broken)?;
        lock(&self.sockets).push(Arc::downgrade(&socket));
        Ok(Box::new(wire))
    }

    async fn share(&self, live: &Live<Self>, way: Way) -> Result<http2::SendRequest<Upward>, Failed> {
        // Those who come while it is being opened wait for the same one.
        let mut shared = self.shared.lock().await;
        if let Some(sender) = shared.as_ref().filter(|sender| !sender.is_closed()) {
            return Ok(sender.clone());
        }
        let stream = connect_by(live, way).await?;
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder.max_header_list_size(ANSWER_HEADER_LIST_BYTES_MAX);
        let (sender, connection) = builder.handshake(TokioIo::new(stream)).await.map_err(|_| Failed::Broken)?;
        let task = tokio::spawn(async move { drop(connection.await) });
        self.keep(task.abort_handle());
        *shared = Some(sender.clone());
        Ok(sender)
    }
}

/// A connection that a request has.
#[derive(Debug)]
pub(crate) struct Lease {
    /// `None`: one that others use, too.
    pub(crate) wire: Option<Box<Wire>>,
    /// It ends with this answer.
    pub(crate) is_last: bool,
    under_way: UnderWay<Link>,
}

impl Lease {
    /// For the next request, if it can have one.
    pub(crate) fn give_back(self) {
        if let Some(mut wire) = self.wire.filter(|_| !self.is_last)
            && wire.is_ready()
        {
            self.under_way.0.link.put(wire);
        }
    }
}

/// Sends a request to a target and waits for the head of its answer.
///
/// A target may close an idle connection in the moment in which a request is sent on it. Then the request goes out once more, on a new
/// connection: if no byte of it was sent, or if it can be repeated and has no body. (It is copied for that, which isn't free.)
pub(crate) async fn send(
    under_way: UnderWay<Link>,
    way: Way,
    mut request: Request<Upward>,
    patience: &mut Patience,
) -> Result<(Response<Incoming>, Lease), Failure> {
    // What is rare is boxed: the future of each request would be as large as all of it.
    if way.version != Version::Http1 {
        return Box::pin(send_http2(under_way, way, request, patience)).await;
    }
    if let Some(Idle { mut wire, since }) = under_way.0.link.take() {
        let cuts = under_way.0.link.cuts.load(Ordering::Relaxed);
        let copy = if !way.resends || since.elapsed() < SURELY_OPEN { None } else { repeated(&request) };
        match wire.send(request, patience).await? {
            Ok(answer) => return Ok((answer, Lease { wire: Some(wire), is_last: false, under_way })),
            // It wasn't the target who ended it.
            Err(_) if under_way.0.link.cuts.load(Ordering::Relaxed) != cuts => return Err(Failed::Broken.into()),
            Err(mut error) => {
                let was_closed = error.error().is_incomplete_message() || error.error().is_closed();
                let copy = copy.filter(|_| was_closed || is_reset(error.error())).map(|copy| *copy);
                let unsent = error.take_message();
                if unsent.is_some() {
                    lock(&under_way.0.link.idle_times).note(since.elapsed(), false);
                }
                request = unsent.or(copy).ok_or(Failed::Broken)?;
            }
        }
    }
    Box::pin(send_anew(under_way, way, request, patience)).await
}

/// On a new connection.
async fn send_anew(
    under_way: UnderWay<Link>,
    way: Way,
    request: Request<Upward>,
    patience: &mut Patience,
) -> Result<(Response<Incoming>, Lease), Failure> {
    let (mut wire, request) = opened(under_way.0.link.open(&under_way.0, way), way, request).await?;
    match wire.send(request, patience).await? {
        Ok(answer) => Ok((answer, Lease { wire: Some(wire), is_last: false, under_way })),
        Err(error) => {
            tracing::debug!(address = under_way.0.address, error = %error.error(), "a target gave no answer");
            Err(Failed::Broken.into())
        }
    }
}

/// On the connection that all requests of HTTP/2 share.
async fn send_http2(
    under_way: UnderWay<Link>,
    way: Way,
    request: Request<Upward>,
    patience: &mut Patience,
) -> Result<(Response<Incoming>, Lease), Failure> {
    let (link, live) = (&under_way.0.link, &under_way.0);
    let (mut sender, request) = opened(link.share(live, way), way, request).await?;
    let answer = match unless_over(sender.try_send_request(request), patience).await? {
        Ok(answer) => answer,
        Err(mut error) => {
            // The connection ended before.
            let again = error.take_message().ok_or(Failed::Broken)?;
            let (mut sender, again) = opened(link.share(live, way), way, again).await?;
            unless_over(sender.send_request(again), patience).await?.map_err(|_| Failed::Broken)?
        }
    };
    Ok((answer, Lease { wire: None, is_last: false, under_way }))
}

async fn unless_over<T>(answer: impl Future<Output = T>, patience: &mut Patience) -> Result<T, Failed> {
    tokio::select! {
        biased;
        answer = answer => Ok(answer),
        () = patience.over() => Err(Failed::Silent),
    }
}

fn is_reset(error: &hyper::Error) -> bool {
    let source = std::error::Error::source(error).and_then(|source| source.downcast_ref::<std::io::Error>());
    source.is_some_and(|error| {
        matches!(error.kind(), std::io::ErrorKind::ConnectionReset | std::io::ErrorKind::BrokenPipe)
    })
}

/// The same request once more, where that does no harm.
fn repeated(request: &Request<Upward>) -> Option<Box<Request<Upward>>> {
    let is_idempotent =
        matches!(*request.method(), Method::GET | Method::HEAD | Method::OPTIONS | Method::PUT | Method::DELETE);
    if !is_idempotent || !request.body().is_end_stream() {
        return None;
    }
    let mut again = Box::new(Request::new(Upward::new(None, &request.body().watch)));
    *again.method_mut() = request.method().clone();
    *again.uri_mut() = request.uri().clone();
    *again.headers_mut() = request.headers().clone();
    *again.extensions_mut() = request.extensions().clone();
    Some(again)
}
