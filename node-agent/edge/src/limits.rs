//! Bounds of an edge, each with its unit and what happens there. Those that AWS has are in `drydock_routing::limits`.

use std::time::Duration;

use drydock_routing::limits::ANSWER_HEADERS_BYTES_MAX;

/// Connections of clients at once, of all listeners. One more is closed at once, and counted as rejected.
pub(crate) const CONNECTIONS_MAX: usize = 20_000;
/// Bytes that a client's connection may hold of a request before they are read, and of an answer before it takes them. Then the other
/// side waits. More than the largest head.
pub(crate) const CLIENT_BUFFER_BYTES: usize = 128 * 1_024;
/// Bytes of a request's headers in HTTP/2, as that counts them. Twice AWS's limit, so that what is above it is still read and refused in
/// AWS's words; more get 431.
pub(crate) const HEADER_LIST_BYTES_MAX: u32 = 128 * 1_024;
/// The same of an answer's, which is AWS's limit; more get the client 502.
pub(crate) const ANSWER_HEADER_LIST_BYTES_MAX: u32 = 32 * 1_024;
/// Header lines of a request; more get 400. As many as hyper has on its stack: room for more costs each request a tenth more time.
pub(crate) const HEADER_LINES_MAX: usize = 100;
/// Header lines of an answer that is parsed a second time because it has more than 100. No more fit into AWS's limit on bytes.
pub(crate) const ANSWER_HEADER_LINES_MAX: usize = ANSWER_HEADERS_BYTES_MAX / "a:\r\n".len();
/// Bytes that every connection may hold of a head that isn't whole yet.
pub(crate) const HEAD_BYTES_FREE: usize = 4 * 1_024;
/// The same of a request that is under way.
pub(crate) const REQUEST_BYTES_FREE: usize = 16 * 1_024;
/// Bytes that all heads together hold beyond those; then a client that needs more gets 503.
pub(crate) const HEADS_BYTES_MAX: usize = 64 * 1_024 * 1_024;
/// A connection to a target must stand within this; else the client gets 504.
pub(crate) const CONNECT_MAX: Duration = Duration::from_secs(10);
/// The timeouts of the attempts that share [`CONNECT_MAX`]. Two seconds allow for one lost packet.
pub(crate) const CONNECT_ATTEMPTS: [Duration; 3] =
    [Duration::from_secs(2), Duration::from_secs(2), Duration::from_secs(6)];
/// A client and the edge must have agreed on TLS within this; else the connection is closed.
pub(crate) const HANDSHAKE_MAX: Duration = Duration::from_secs(10);
/// Idle connections that are kept for each target; one more is closed.
pub(crate) const IDLE_CONNECTIONS_MAX: usize = 256;
/// Requests of one client's HTTP/2 connection at once; more wait for the client's own turn.
pub(crate) const STREAMS_MAX: u32 = 128;
/// A connection that is over its idle time with an answer begun gets so long to take the rest.
pub(crate) const LAST_WORDS_MAX: Duration = Duration::from_secs(1);
/// Bytes that are copied at once between two connections. Idle ones hold none.
pub(crate) const COPY_BYTES: usize = 32 * 1_024;
/// Requests under way may end within this when the edge is stopped; then their connections are closed.
pub(crate) const STOP_MAX: Duration = Duration::from_secs(10);
/// Clients that wait to be accepted; one more tries again.
pub(crate) const BACKLOG: u32 = 4_096;
/// Wait after the system refused to accept a connection, most often as there are too many files.
pub(crate) const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// How often idle connections to targets are looked through, and ports that were taken are tried again.
pub(crate) const TIDY_EVERY: Duration = Duration::from_secs(5);
/// Requests and connections that wait for sleeping services. One more is treated as if its service didn't start on demand.
pub(crate) const HELD_MAX: usize = 1_000;
/// A request waits this long for a sleeping service, or until shortly before its idle timeout. It then gets 503.
pub(crate) const HOLD_MAX: Duration = Duration::from_secs(300);
/// Bytes of a request's body, and of a response, for the function of a target group. A larger request gets 413, and a larger response 502.
pub(crate) const BALANCER_FUNCTION_BYTES_MAX: usize = 1_024 * 1_024;
