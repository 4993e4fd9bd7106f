//! Clients' connections of Application Load Balancers: [`serve`] holds one until it ends, [`exchange`] carries out a request.

pub(crate) mod answer;
pub(crate) mod authorizers;
pub(crate) mod body;
mod distribution;
pub(crate) mod exchange;
mod framing;
mod functions;
mod gateway;
pub(crate) mod heads;
pub(crate) mod invoker;
pub(crate) mod raw_path;
pub(crate) mod record;
pub(crate) mod refreshes;
mod sign_in;
pub(crate) mod upgrade;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use drydock_routing::headers;
use drydock_tls::EarlyResponses;
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_rustls::server::TlsStream;

use crate::bursts::Batched;
use crate::edge::{Admitted, Edge};
use crate::limits::{CLIENT_BUFFER_BYTES, HEADER_LIST_BYTES_MAX, LAST_WORDS_MAX, REQUEST_BYTES_FREE, STREAMS_MAX};
use crate::metered::Metered;
use crate::patience::Watch;
use crate::ports::Port;
use crate::tls;
use heads::{Heads, Notes, Share};

/// With which clients begin that speak HTTP/2 without having asked.
const HTTP2_BEGINS: &[u8] = b"PRI ";
/// How often is looked whether a connection of HTTP/2 has been silent for too long, or is too old.
const HTTP2_LOOK: Duration = Duration::from_secs(1);
/// Pause between two looks at a first word that hasn't come as a whole.
const FIRST_WORD_LOOK: Duration = Duration::from_millis(10);

/// What is known of a connection with TLS.
#[derive(Debug)]
pub(crate) struct Encrypted {
    pub(crate) by: headers::Encryption,
    /// The server that the client asked for.
    pub(crate) name: String,
}

/// A client's connection, as its requests know it.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) edge: Arc<Edge>,
    pub(crate) port: Arc<Port>,
    pub(crate) address: SocketAddr,
    pub(crate) named: headers::Client,
    pub(crate) watch: Arc<Watch>,
    pub(crate) is_http2: bool,
    pub(crate) encrypted: Option<Encrypted>,
    /// Of its heads of HTTP/1, as they were sent.
    notes: Arc<Notes>,
    early_responses: Arc<EarlyResponses>,
    /// Requests under way.
    pub(crate) busy: AtomicU32,
    /// It is counted until the last who knows it is gone, such as a WebSocket.
    _admitted: Admitted,
}

/// A request that is under way on a client's connection.
#[derive(Debug)]
pub(crate) struct Busy {
    client: Arc<Client>,
    /// There was an answer, whether the client took it or not.
    is_answered: bool,
    /// Where its head is large.
    share: Option<Share>,
}

impl Busy {
    fn begin(client: &Arc<Client>) -> Self {
        client.busy.fetch_add(1, Ordering::Relaxed);
        Self { client: Arc::clone(client), is_answered: false, share: None }
    }

    /// Whether there is room for a request with these headers while it is under way.
    fn has_room(&mut self, headers: &http::HeaderMap) -> bool {
        let bytes = usize::try_from(record::bytes(headers)).unwrap_or_default().saturating_sub(REQUEST_BYTES_FREE);
        bytes == 0 || self.share.insert(Share::new(Arc::clone(&self.client.edge.head_bytes))).resize(bytes)
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.client.busy.fetch_sub(1, Ordering::Relaxed);
        if !self.is_answered {
            // The client went away before: 460, which nobody gets.
            self.client.port.listener.load().balancer.figures.elb_4xx.count();
        }
    }
}

/// Holds a connection until either side ends it, its time is over, or its listener is gone.
pub(crate) async fn serve(admitted: Admitted, port: Arc<Port>, mut stream: TcpStream, address: SocketAddr) {
    // Small answers mustn't wait; where it can't be set they do.
    let _ = stream.set_nodelay(true);
    let listener = port.listener.load_full();
    let idle = Duration::from_millis(listener.balancer.idle);
    let is_http2 = tokio::select! {
        is_http2 = speaks_http2(&stream) => is_http2,
        // It has never said anything.
        () = tokio::time::sleep(idle) => return say_too_late(&mut stream, &port).await,
        () = port.closing.cancelled() => return,
    };
    hold(admitted, port, stream, address, is_http2, None).await;
}

/// The same of a client with whom TLS was agreed on.
pub(crate) async fn serve_encrypted(
    admitted: Admitted,
    port: Arc<Port>,
    stream: TlsStream<drydock_tls::Stream>,
    address: SocketAddr,
) {
    let (socket, connection) = stream.get_ref();
    let _ = socket.socket().set_nodelay(true);
    let is_http2 = connection.alpn_protocol() == Some(b"h2");
    let name = connection.server_name().unwrap_or_default().to_owned();
    let encrypted = Encrypted { by: tls::agreed(connection), name };
    hold(admitted, port, stream, address, is_http2, Some(encrypted)).await;
}

async fn hold<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    admitted: Admitted,
    port: Arc<Port>,
    stream: S,
    address: SocketAddr,
    is_http2: bool,
    encrypted: Option<Encrypted>,
) {
    let listener = port.listener.load_full();
    let watch = Watch::new();
    let notes = Arc::<Notes>::default();
    let heads = (!is_http2).then(|| Heads::new(Arc::clone(&notes), Arc::clone(&admitted.edge.head_bytes)));
    let early_responses = Arc::<EarlyResponses>::default();
    let stream = Batched::new(early_responses.socket(stream));
    let metered = Metered { inner: stream, watch: Arc::clone(&watch), is_blocked: false, heads };
    let client = Client {
        edge: Arc::clone(&admitted.edge),
        port,
        address,
        named: headers::Client::new(address),
        watch: Arc::clone(&watch),
        is_http2,
        encrypted,
        notes,
        early_responses,
        busy: AtomicU32::new(0),
        _admitted: admitted,
    };
    if is_http2 {
        serve_http2(Arc::new(client), metered).await;
    } else {
        serve_http1(Arc::new(client), metered).await;
    }
    let bytes = watch.received.load(Ordering::Relaxed) + watch.sent.load(Ordering::Relaxed);
    listener.balancer.figures.processed_bytes.add(bytes);
}

/// Looks at a connection's first bytes and leaves them there.
async fn speaks_http2(stream: &TcpStream) -> bool {
    let mut first = [0; HTTP2_BEGINS.len()];
    loop {
        match stream.peek(&mut first).await {
            Ok(length) if length > 0 && length < first.len() && HTTP2_BEGINS.starts_with(&first[..length]) => {
                tokio::time::sleep(FIRST_WORD_LOOK).await;
            }
            Ok(length) => return first[..length] == *HTTP2_BEGINS,
            Err(_) => return false,
        }
    }
}

async fn serve_http1<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(client: Arc<Client>, stream: Metered<S>) {
    let service = {
        let client = Arc::clone(&client);
        service_fn(move |request| exchange::answer(Arc::clone(&client), request))
    };
    let mut builder = http1::Builder::new();
    // Silence is watched below, for all that a connection does.
    builder.header_read_timeout(None).max_buf_size(CLIENT_BUFFER_BYTES);
    // Header names keep their case, and those that the edge adds are written as AWS writes them.
    builder.preserve_header_case(true).title_case_headers(true);
    let mut connection = builder.serve_connection(TokioIo::new(stream), service).with_upgrades();
    let (watch, closing) = (&client.watch, &client.port.closing);
    let (mut is_last, mut unanswered) = (false, None);
    let mut timer = std::pin::pin!(tokio::time::sleep_until(client.silent_at()));
    loop {
        tokio::select! {
            biased;
            ended = &mut connection => {
                if let Err(error) = ended {
                    client.ended_badly(&error);
                }
                return;
            }
            () = timer.as_mut() => {
                if client.trickles(&mut unanswered) {
                    break;
                }
                if client.silent_at() > Instant::now() {
                    timer.as_mut().reset(client.silent_at());
                    continue;
                }
                if watch.is_over() {
                    // Nobody takes what there is.
                    return;
                }
                if client.busy.load(Ordering::Relaxed) == 0 {
                    break;
                }
                // Whoever waits for the target hears it with the next turn of this loop, and answers.
                watch.give_up();
                timer.as_mut().reset(Instant::now() + LAST_WORDS_MAX);
            }
            () = closing.cancelled(), if !is_last => {
                is_last = true;
                std::pin::Pin::new(&mut connection).graceful_shutdown();
            }
        }
    }
    // No request is under way. Who has begun one is told why it ends, but not in the middle of an earlier answer. An empty line behind a
    // body begins none.
    let has_said_nothing = watch.received.load(Ordering::Relaxed) == 0;
    if let Some(parts) = connection.into_parts()
        && (has_said_nothing
            || !parts.read_buf.trim_ascii().is_empty()
            || parts.io.inner().heads.as_ref().is_some_and(Heads::holds_one))
        && !parts.io.inner().is_blocked
    {
        say_too_late(&mut parts.io.into_inner(), &client.port).await;
    }
}

async fn say_too_late(stream: &mut (impl AsyncWrite + Unpin), port: &Port) {
    let answer = answer::too_late(&port.listener.load());
    let _ = tokio::time::timeout(LAST_WORDS_MAX, stream.write_all(answer.as_bytes())).await;
}

impl Client {
    /// When the connection will have been silent for too long.
    fn silent_at(&self) -> Instant {
        let idle = self.port.listener.load().balancer.idle;
        Instant::from_std(self.watch.ends(Duration::from_millis(idle)))
    }

    /// Whether it has had a whole idle time-out for the head of a request: bytes that trickle aren't silence. `unanswered` is what had
    /// been sent to it when it was first seen without a request, and when that was.
    fn trickles(&self, unanswered: &mut Option<(u64, Instant)>) -> bool {
        let sent = self.watch.sent.load(Ordering::Relaxed);
        let same = unanswered.filter(|(before, _)| *before == sent).unwrap_or_else(|| (sent, Instant::now()));
        *unanswered = (self.busy.load(Ordering::Relaxed) == 0).then_some(same);
        let idle = Duration::from_millis(self.port.listener.load().balancer.idle);
        unanswered.is_some_and(|(_, since)| since.elapsed() >= idle)
    }

    /// Its time is over: it gets one more answer.
    fn is_old(&self) -> bool {
        self.watch.age() >= Duration::from_millis(self.port.listener.load().balancer.keep_alive)
    }

    /// What the parser refuses has had its answer: it counts as one of the load balancer's.
    fn ended_badly(&self, error: &hyper::Error) {
        tracing::debug!(client = %self.address, %error, "a client's connection ended");
        if error.is_parse() {
            self.port.listener.load().balancer.figures.answered(http::StatusCode::BAD_REQUEST);
        }
    }
}

async fn serve_http2<S: AsyncRead + AsyncWrite + Unpin + Send + 'static>(client: Arc<Client>, stream: Metered<S>) {
    let service = {
        let client = Arc::clone(&client);
        service_fn(move |request| exchange::answer(Arc::clone(&client), request))
    };
    let mut builder = http2::Builder::new(TokioExecutor::new());
    builder.timer(TokioTimer::new()).max_concurrent_streams(STREAMS_MAX).max_header_list_size(HEADER_LIST_BYTES_MAX);
    let mut connection = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service));
    let mut is_last = false;
    let mut look = tokio::time::interval(HTTP2_LOOK);
    loop {
        tokio::select! {
            biased;
            _ = connection.as_mut() => return,
            _ = look.tick() => {
                // Requests that are under way look at the time themselves.
                if client.busy.load(Ordering::Relaxed) == 0 && client.silent_at() <= Instant::now() {
                    return;
                }
                if !is_last && client.is_old() {
                    is_last = true;
                    connection.as_mut().graceful_shutdown();
                }
            }
            () = client.port.closing.cancelled(), if !is_last => {
                is_last = true;
                connection.as_mut().graceful_shutdown();
            }
        }
    }
}
