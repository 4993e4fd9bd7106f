//! The bounds of the links between controllers, each with its unit and with what happens there.

use std::time::Duration;

/// Raft messages that wait for one peer. One more: it is dropped and raft is told that the peer is unreachable.
pub const PEER_QUEUE_MESSAGES_MAX: usize = 1_024;
/// Bytes of raft messages that wait for one peer (a single larger message still goes alone). At the bound as above.
pub const PEER_QUEUE_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Bytes of one message on the peers' port, in either direction. A larger one ends the stream. It holds a forwarded request of 16 MiB
/// in Base64.
pub const PEER_MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024 / 3 * 4 + 64 * 1024;
/// First wait before a lost peer is dialled again; it doubles up to [`PEER_REDIAL_MAX`]. Kept short, since a leader
/// that can't reach a restarted peer starves it into an election.
pub const PEER_REDIAL_MIN: Duration = Duration::from_millis(20);
/// Longest wait before a lost peer is dialled again.
pub const PEER_REDIAL_MAX: Duration = Duration::from_millis(400);
/// Wait before a peer is dialled again that refuses this controller (another cluster's, or another disk's): only an
/// operator changes that.
pub const PEER_REFUSED_WAIT: Duration = Duration::from_secs(2);
/// Wait for a TCP connection to a peer; then it counts as lost.
pub const PEER_CONNECT_MAX: Duration = Duration::from_millis(800);
/// A ping goes out this often on a connection to a peer that has a call open. Raft notices a silent peer by itself, so pings only replace
/// a connection that would be slow to wake when the peer is back.
pub const PEER_KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);
/// A connection without an answer to a ping for this long is closed, which fails the writes that it carries. A ping waits behind large
/// requests and for a busy processor, so this is much longer than an election.
pub const PEER_KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(4);
/// Replaces the pings' times between controllers on one machine, where the kernel closes the connections of a process that ends.
pub const ONE_MACHINE_KEEPALIVE: Duration = Duration::from_secs(60);
/// HTTP/2 flow-control window of a peer's stream and connection, in bytes.
pub const PEER_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
/// Wait for the next part of a snapshot; then the fetch has failed (and is resumed when it is offered again).
pub const SNAPSHOT_PART_MAX: Duration = Duration::from_secs(10);
/// Time after which a controller that can't be reached is worth a line in the log: a restart takes less.
pub const UNREACHED_MIN: Duration = Duration::from_secs(3);
