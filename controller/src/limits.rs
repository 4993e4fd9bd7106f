//! Every bound of the controller's shell, with its unit and with what happens there (ARCHITECTURE §2.11). Those of what a leader
//! decides are in `drydock_leader::limits`.

use std::time::Duration;

pub use drydock_aws_http::limits::*;
pub use drydock_data_folder::limits::*;
pub use drydock_peers::limits::*;
pub use drydock_service_io::limits::*;
pub use drydock_storage_api::limits::*;
pub use drydock_wire::limits::*;

// --- Configuration ---------------------------------------------------------------------------------------------

/// Controllers that a new cluster may start with. More is refused at start.
pub const MEMBERS_INITIAL_MAX: usize = 9;
/// Bytes of a controller's name or host. A longer one is refused.
pub const NAME_BYTES_MAX: usize = 255;

/// Connections to a port that wait to be accepted; the system may keep fewer (`somaxconn`). At the bound it lets clients try
/// again, the longer the later: they wait for seconds, or find theirs reset.
pub const UNACCEPTED_MAX: u32 = 16_384;

/// Times at which a controller looks at its file of keys for secrets, and asks the others for the ids of theirs and for what their
/// clocks say.
pub const PEERS_LOOK: Duration = Duration::from_secs(2);
/// The same interval while all controllers respond and share one machine, and therefore one clock.
pub const ONE_MACHINE_PEERS_LOOK: Duration = Duration::from_secs(10);
/// On one machine, the leader looks for silent agents once in this many milliseconds.
pub const ONE_MACHINE_LIVENESS_MS: u64 = 1_000;

/// How often a follower's clock takes over the state's time.
pub const STATE_TIME_LOOK: Duration = Duration::from_millis(500);

/// A controller whose log or disk has made no progress for this long is unhealthy.
pub const STALL_MIN: Duration = Duration::from_secs(5);

/// Times at which a controller looks whether it stood still.
pub const STANDSTILL_LOOK: Duration = Duration::from_millis(500);

/// New connections that are told from old ones after a standstill. Writes on further ones are refused as long as on those.
pub const STANDSTILL_CLIENTS_MAX: usize = 100_000;

// --- Peers -----------------------------------------------------------------------------------------------------

const _: () = assert!(DATA_REQUEST_BYTES_MAX / 3 * 4 < PEER_MESSAGE_BYTES_MAX);
const _: () = assert!(drydock_consensus::config::PEER_MESSAGE_BYTES_MAX <= DATA_REQUEST_BYTES_MAX);
/// The interval and the timeout of pings on connections that peers have dialled. They watch those themselves: these pings only clear away what a peer that is gone
/// has left.
pub const PEER_SERVED_KEEPALIVE: Duration = Duration::from_secs(10);
/// Wait for the hello on a new stream; then the stream is closed.
pub const PEER_HELLO_MAX: Duration = Duration::from_secs(2);
/// Bytes of snapshot in one message.
pub const SNAPSHOT_PART_BYTES: usize = 1024 * 1024;
/// Parts of a snapshot read ahead of a slow receiver. The file is read no faster than that.
pub const SNAPSHOT_PARTS_AHEAD_MAX: usize = 2;

/// Wait for the next part of a blob from a peer; then another one is asked.
pub const BLOB_PART_MAX: Duration = Duration::from_secs(10);
/// Wait for a peer to have fetched a new blob; then it doesn't count towards the majority.
pub const BLOB_KEEP_MAX: Duration = Duration::from_secs(8 * 60);
/// Times that a peer is asked to keep a blob; then the same.
pub const BLOB_TRIES_MAX: usize = 4;
/// A blob stays for this long after it was written, and after the state last referred to it: a write or a read may be under way.
pub const BLOB_GRACE: Duration = Duration::from_secs(10 * 60);
const _: () = assert!(BLOB_KEEP_MAX.as_secs() + FORWARD_MAX.as_secs() < BLOB_GRACE.as_secs());
/// Between two looks at which blobs are lacking or unwanted.
pub const BLOBS_LOOK: Duration = Duration::from_secs(30);
/// A controller that has been copying blobs for this long reports the rest as missing.
pub const BLOBS_LATE: Duration = Duration::from_secs(2);
/// Missing blobs that are fetched at the same time. The others wait.
pub const BLOB_FETCHES_MAX: usize = 4;
/// The pause after each part that the background verification reads, which limits it to 10 MiB or 40 files a second.
pub const BLOB_SCRUB_PAUSE: Duration = Duration::from_millis(25);
/// The pause between two rounds of the background verification.
pub const BLOB_SCRUB_REST: Duration = Duration::from_secs(24 * 60 * 60);
/// How long the leader waits for a controller's list of missing blobs. After that, the controller counts as holding none.
pub const BLOB_AUDIT_MAX: Duration = Duration::from_secs(4);
/// The shortest pause between two checks for missing blobs.
pub const BLOB_AUDIT_PAUSE_MIN: Duration = Duration::from_millis(100);
/// Digests in one message of such a list.
pub const BLOB_DIGESTS_PER_MESSAGE: usize = 10_000;
/// For so long a password of the registry is taken, in milliseconds, as on AWS.
pub const REGISTRY_LOGIN_MS: u64 = 12 * 3_600_000;

// --- Logs ------------------------------------------------------------------------------------------------------

/// Logs read at once. One more is refused with `RESOURCE_EXHAUSTED`.
pub const LOG_READS_MAX: usize = 1_000;
/// Chunks of a log that wait for a slow client. Then the agent waits.
pub const LOG_CHUNKS_AHEAD_MAX: usize = 4;
/// Bytes of one line of a log. A longer line comes in parts.
pub const LOG_LINE_BYTES_MAX: usize = 256 * 1024;
/// Wait for the agent to begin to push a log; then the read fails with `UNAVAILABLE`.
pub const LOG_START_MAX: Duration = Duration::from_secs(10);

/// Questions to agents about log streams that wait for an answer. One more is refused with `RESOURCE_EXHAUSTED`.
pub const LOG_QUERIES_MAX: usize = 1_000;
/// Wait for an agent's answer about its log streams, less than [`FORWARD_MAX`]. Then its events are left out, or the request
/// fails.
pub const LOG_ANSWER_MAX: Duration = Duration::from_secs(10);

/// The pause between two updates.
pub const LIVE_TAIL_PAUSE: Duration = Duration::from_secs(1);
/// A live tail ends with `SessionTimeoutException` after this, as on AWS.
pub const LIVE_TAIL_DURATION_MAX: Duration = Duration::from_secs(3 * 60 * 60);

// --- Commands in containers -------------------------------------------------------------------------------------

/// Sessions of ECS Exec at once: ECS's quota for one container, here for all. One more is refused with ECS's
/// `ClientException`.
pub const EXECS_MAX: usize = 1_000;
/// Pieces of input that wait for a command. Then its client waits.
pub const EXEC_INPUTS_MAX: usize = 4;
/// Wait for the client's first message, and for the agent to begin: then the command fails with
/// `TargetNotConnectedException`.
pub const EXEC_START_MAX: Duration = Duration::from_secs(5);

/// Pieces of a session's output that wait to be logged, of at most 64 KiB each. Then the command waits.
pub const SESSION_LOG_PIECES_MAX: usize = 16;
/// What a session says within so long is logged at once.
pub const SESSION_LOG_DELAY: Duration = Duration::from_secs(1);
/// Bytes of one event of a session. Made text they may be three times as many, and an event has at most 1 MiB.
pub const SESSION_LOG_LINE_MAX: usize = 64 * 1024;
/// Bytes of a session's output that are logged at once at the latest.
pub const SESSION_LOG_BYTES_MAX: usize = 128 * 1024;
/// Events of a session that are logged at once: their bytes and what each counts beside them fit into one PutLogEvents.
pub const SESSION_LOG_EVENTS_MAX: usize = 10_000;

/// Sessions that ExecuteCommand gave and nobody came for yet. One more is refused with `ThrottlingException`.
pub const SESSION_TICKETS_MAX: usize = 1_000;
/// A session that nobody came for so long is forgotten, in milliseconds.
pub const SESSION_TICKET_MS: u64 = 5 * 60 * 1_000;
/// Bytes of one message of a session's client. A larger one ends the session.
pub const SESSION_MESSAGE_BYTES_MAX: usize = 256 * 1024;
/// Bytes of input of such a session that wait for a command that doesn't read. What comes then isn't acknowledged, so that the
/// client sends it again.
pub const SESSION_INPUT_BYTES_MAX: usize = 1024 * 1024;
/// Connections that a session forwards at once. One more is closed.
pub const SESSION_CONNECTIONS_MAX: usize = 128;
/// Bytes that wait for the destinations of these connections. The session ends beyond this.
pub const SESSION_FORWARDED_BYTES_MAX: usize = 32 << 20;
/// A session that has forwarded nothing for this long ends, as on AWS.
pub const SESSION_IDLE_MAX: Duration = Duration::from_secs(20 * 60);
/// Messages of such a session that are read while one is sent to its client. Then it reads first.
pub const SESSION_INBOX_MAX: usize = 256;
/// How often is looked whether a message must be sent again.
pub const SESSION_LOOK: Duration = Duration::from_millis(250);
/// Wait at the end for the client to take all output; then the session ends all the same.
pub const SESSION_SETTLE_MAX: Duration = Duration::from_secs(10);

// --- Events ----------------------------------------------------------------------------------------------------

/// Bytes of events kept for those who watch. The oldest go first; a watcher that needs them is told to list anew.
pub const EVENT_RING_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Entries handed to a watcher at a time.
pub const WATCH_ENTRIES_MAX: usize = 256;
/// A watcher to whom nothing was sent for this long is told how far the log is.
pub const WATCH_PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// Watchers at once, and streams of any other kind. One more is refused with `RESOURCE_EXHAUSTED`.
pub const WATCHERS_MAX: usize = 1_000;

// --- Requests --------------------------------------------------------------------------------------------------

/// Writes under way at once. One more is refused with `RESOURCE_EXHAUSTED` and a hint when to retry.
pub const REQUESTS_IN_FLIGHT_MAX: usize = 4_000;
/// Bytes of writes under way at once (a single larger one still goes alone). At the bound as above.
pub const REQUEST_BYTES_IN_FLIGHT_MAX: usize = 16 * 1024 * 1024;

// --- Agents ----------------------------------------------------------------------------------------------------

/// Messages that wait for one agent. A log read is refused, an acknowledgement left out (the agent reports again), a
/// manifest or delta waits up to [`SESSION_STALL_MAX`].
pub const SESSION_MESSAGES_AHEAD_MAX: usize = 64;
/// An agent that takes no message for this long loses its session.
pub const SESSION_STALL_MAX: Duration = Duration::from_secs(30);

// --- Reads and forwarding --------------------------------------------------------------------------------------

/// Wait for a state that was confirmed to be applied here, too.
pub const READ_INDEX_WAIT_MAX: Duration = Duration::from_secs(5);
/// How long a follower waits for the leader's newest entry before it answers a read on the AWS port from its own state.
pub const CATCH_UP_WAIT_MAX: Duration = Duration::from_secs(2);
/// Wait for the entry of `drydock-min-index`; then the read fails with `UNAVAILABLE`.
pub const MIN_INDEX_WAIT_MAX: Duration = Duration::from_secs(5);
/// After a forwarded write, wait for it to be applied here, too, so that the same client reads its own write from the
/// same controller. Then the client is answered anyway.
pub const OWN_WRITE_WAIT_MAX: Duration = Duration::from_millis(500);
/// Wait of a write for a leader to be known, and for what was surely not written to be tried again. Then it fails with
/// `UNAVAILABLE`.
pub const LEADER_WAIT_MAX: Duration = Duration::from_secs(2);
/// Wait between two turns to place a write, where the leader is known and yet refuses.
pub const LEADER_RETRY: Duration = Duration::from_millis(20);
/// Wait for the leader's answer to a forwarded write; then its fate isn't known.
pub const FORWARD_MAX: Duration = Duration::from_secs(15);
/// The same once another one leads: what the old one still committed is answered by then, if it is answered at all.
pub const FORWARD_GRACE: Duration = Duration::from_millis(500);
/// Between two looks at whether drains can end early.
pub const DRAINS_LOOK: Duration = Duration::from_millis(250);
/// Between two looks at which edges there are, while nothing drains.
pub const DRAINS_IDLE_LOOK: Duration = Duration::from_secs(5);
/// For so long after an edge was last heard of, no drain ends early; then it counts as gone.
pub const EDGE_MISSED: Duration = Duration::from_secs(5 * 60);
/// Drains that one look ends; the others wait for the next.
pub const DRAINS_MAX: usize = 1_000;
/// A check waits this long for the leader's evidence, and then goes on without it.
pub const EVIDENCE_MAX: Duration = Duration::from_secs(3);
/// The leader waits this long for the agents' observations. A later agent is listed as not checked.
pub const EVIDENCE_AGENTS_MAX: Duration = Duration::from_secs(2);
/// Checks within this time get the same evidence.
pub const EVIDENCE_REUSE: Duration = Duration::from_millis(500);
/// Bytes of the observations for one check. The oldest are left out.
pub const EVIDENCE_BYTES_MAX: usize = 3 * 1_024 * 1_024;
/// Images whose manifests a check reads at a time.
pub const EVIDENCE_IMAGES_AT_ONCE: usize = 16;
/// An agent is asked what its containers use at most so often.
pub const USAGE_PAUSE: Duration = Duration::from_secs(3);
/// An older answer isn't shown.
pub const USAGE_AGE_MAX: Duration = Duration::from_secs(30);
/// Turns of a RunTask whose instances were taken by others in the meantime. Then the client is told to retry.
pub const REBIND_MAX: usize = 5;

// --- The control plane itself ----------------------------------------------------------------------------------

/// Wait for another controller to tell its status; then it is shown as unreachable.
pub const STATUS_PEER_MAX: Duration = Duration::from_millis(500);

/// Findings in a response of Check. The others are counted.
pub const FINDINGS_MAX: usize = 1_000;
/// The same in bytes, below gRPC's usual limit of 4 MiB.
pub const FINDINGS_BYTES_MAX: usize = 3 << 20;
/// The services in a check's coverage, which must fit into gRPC's usual 4 MiB beside its findings. Further services are counted.
pub const COVERAGE_BYTES_MAX: usize = 768 << 10;
/// Findings in an explanation. The least serious are left out.
pub const EXPLAINED_FINDINGS_MAX: usize = 50;
/// While the state is unchanged, a check is reused for this long. Then the agents are asked for their observations again.
pub const CHECK_FRESH: Duration = Duration::from_millis(500);
/// The same for callers that poll.
pub const CHECK_POLLED_FRESH: Duration = Duration::from_secs(10);
/// While the state is unchanged, the models run again only after this time, because recorded denials expire.
pub const CHECK_MODELS_KEPT_MS: u64 = 3_600_000;
/// Callers that poll get the same check for so many times its cost, even if the state has changed.
pub const CHECK_REST_FACTOR: u32 = 10;
/// The shortest such rest.
pub const CHECK_REST_MIN: Duration = Duration::from_secs(1);
/// Explanations get new checks until so much rest is owed, and then the latest check.
pub const CHECK_BURST: Duration = Duration::from_secs(10);
/// Pages and explanations wait this long for observations, and then use the earlier observations.
pub const CHECK_EVIDENCE_WAIT_MAX: Duration = Duration::from_millis(1_500);

/// Backups made at once. One more is refused with `RESOURCE_EXHAUSTED`.
pub const BACKUPS_MAX: usize = 2;
/// Parts of a backup, of about [`drydock_state::CHUNK_BYTES`], that wait for a slow client. Then no more are made.
pub const BACKUP_PARTS_AHEAD_MAX: usize = 2;
/// A client that takes nothing of its backup for this long loses it: the state of then would be held for it.
pub const BACKUP_STALL_MAX: Duration = Duration::from_secs(60);
/// Wait for a change of the membership or of the leader; then it isn't known whether it took place.
pub const MEMBERSHIP_MAX: Duration = Duration::from_secs(10);
/// Like [`UNREACHED_MIN`], for a new controller that the others have taken and don't reach.
pub const JOINER_UNREACHED_MIN: Duration = Duration::from_secs(10);
/// Wait of a controller that founds a cluster for another one that listens, and doesn't say whether it has one without it.
pub const FOUNDING_ASK_MAX: Duration = Duration::from_secs(5);
/// Time after which that wait is worth a line in the log.
pub const FOUNDING_TOLD_MIN: Duration = Duration::from_millis(500);
/// Wait before it asks again.
pub const FOUNDING_ASK_EVERY: Duration = Duration::from_millis(50);
/// Wait before a new controller asks again to be added.
pub const JOIN_RETRY: Duration = Duration::from_millis(500);
/// How often is looked whether the disk's files are still there.
pub const DISK_LOOK: Duration = Duration::from_secs(1);
/// Wait for the first message of an edge.
pub const EDGE_HELLO_MAX: Duration = Duration::from_secs(5);
/// Entries of the directory in one message to a resolver. Further entries follow in the next message.
pub const DIRECTORY_ENTRIES_MAX: usize = 2_000;
/// Time between two updates for an edge or a resolver: what changes meanwhile is in the next one.
pub const EDGE_TABLE_PAUSE: Duration = Duration::from_millis(50);
/// Time without a leader after which edges are sent to another controller.
pub const EDGE_LEADERLESS_MAX: Duration = Duration::from_secs(10);
/// How often a controller without a leader asks who its peers are.
pub const FOREIGN_LOOK: Duration = Duration::from_millis(500);
/// Time without a leader before that: an election takes less.
pub const FOREIGN_LEADERLESS_MIN: Duration = Duration::from_secs(2);
/// Wait for the answer.
pub const FOREIGN_ASK_MAX: Duration = Duration::from_secs(1);

/// Invocations that the leader's timers have under way, in total and for one function. Further invocations wait.
pub const TIMER_INVOCATIONS_MAX: usize = 512;

/// Files that the process asks to have open: enough for [`drydock_leader::limits::SESSIONS_MAX`] and [`AWS_CONNECTIONS_MAX`] together.
pub const FILES_WANTED: u64 = 65_536;
/// Open pages of the dashboard that one controller keeps current. One more is told so, and tries again.
pub const DASHBOARD_STREAMS_MAX: usize = 32;
/// Least time between two renderings of an open page.
pub const DASHBOARD_PAUSE_MIN: Duration = Duration::from_millis(500);
/// After a rendering a page rests for so many times as long as that took: it has a fortieth of a core at most.
pub const DASHBOARD_REST_FACTOR: u32 = 40;
/// What a request for log lines counts as there. Its time is mostly spent waiting, so it isn't measured.
pub const DASHBOARD_LOG_COST: Duration = Duration::from_millis(2);
/// Bytes a second that an open page is sent. After a larger change the next one waits.
pub const DASHBOARD_BYTES_A_SECOND: u32 = 16_000;
/// An open page hears something at least this often while it rests; its script waits five times as long.
pub const DASHBOARD_BEAT: Duration = Duration::from_secs(2);
/// A page waits so long for log lines; then it says that they didn't come.
pub const DASHBOARD_LOG_MAX: Duration = Duration::from_secs(2);
/// Logs that a page reads at once, so that it leaves agents room for other readers. Further logs wait.
pub const DASHBOARD_LOG_READS_MAX: usize = 24;
/// A rehearsal from the dashboard is stopped after this time.
pub const DASHBOARD_REHEARSAL_MAX: Duration = Duration::from_secs(60);
/// Bytes of one answer: 100 described tasks with all they have are well below.
pub const API_RESPONSE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Requests and streams at once on one connection. More wait on the client's side.
pub const API_CONCURRENT_STREAMS_MAX: u32 = 2_000;
/// HTTP/2 flow-control window of a stream, in bytes; a connection has four of these.
pub const API_WINDOW_BYTES: u32 = 256 * 1024;
/// With at least this many writes in progress, a gRPC connection gathers responses before it sends them.
pub const GATHERED_WRITES_MIN: usize = 8;
/// A ping goes out on a connection this often.
pub const API_KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// A connection without an answer to a ping for this long is closed.
pub const API_KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);
/// As [`API_CONCURRENT_STREAMS_MAX`], for a peer.
pub const PEER_CONCURRENT_STREAMS_MAX: u32 = 8_000;
/// Requests under way at a clean stop have so long to end; then their connections are closed.
pub const STOP_GRACE: Duration = Duration::from_secs(2);
/// The pause after a gRPC port couldn't accept a connection, as when the process is out of files.
pub const GRPC_ACCEPT_RETRY: Duration = Duration::from_millis(10);
/// Worker threads of the runtime: one for each core of a small machine.
pub const RUNTIME_WORKERS: usize = 2;
/// Threads for what may block (opening disks, reading snapshots). More work waits.
pub const RUNTIME_BLOCKING_THREADS_MAX: usize = 16;
/// The time that a request waits for the other controllers to receive its measurements.
pub const SHARE_MAX: Duration = Duration::from_millis(400);
/// After this time, a controller that hasn't received the measurements goes without them.
pub const SHARE_DELIVERY_MAX: Duration = Duration::from_secs(10);
/// Samples that wait on the leader to be shared. Further samples are dropped.
pub const WAITING_SAMPLES_MAX: usize = 400_000;
/// See [`PROBLEMS_OF_A_KIND_MAX`].
pub const PROBLEMS_MAX: usize = 100;
/// How often a controller checks its own certificate, and whether the callers of open connections still have access.
pub const ACCESS_CHECK_EVERY: Duration = Duration::from_secs(1);
/// How long a controller decides about access after a majority has confirmed its state. Then callers get `UNAVAILABLE`.
pub const ACCESS_LEASE: Duration = Duration::from_secs(10);
/// How long a request waits for such a confirmation. Then it fails with `UNAVAILABLE`.
pub const ACCESS_LEASE_WAIT_MAX: Duration = Duration::from_secs(2);
/// Members' certificates are valid from this long before they are signed, for machines whose clocks are behind.
pub const CERTIFICATE_BACKDATING: Duration = Duration::from_secs(86_400);
/// Missing permissions that a controller records at one time. Others are recorded at a later request.
pub const DENIAL_WRITES_MAX: usize = 8;
/// Missing permissions in one explanation. Others are left out.
pub const MISSING_PERMISSIONS_SHOWN_MAX: usize = 20;
/// The blobs that one agent has looked up and may read. The oldest are forgotten.
pub const AGENT_BLOBS_MAX: usize = 2_048;
/// A login to the dashboard lasts this long.
pub const DASHBOARD_LOGIN_MS: u64 = 12 * 3_600_000;
/// Characters of an action or of the resources in the audit trail. The rest is cut off.
pub const AUDIT_TEXT_CHARS_MAX: usize = 1_024;
/// Bytes of the condition keys in the record of a missing permission. Further keys count as unknown when the record is judged again.
pub const DENIAL_KEYS_BYTES_MAX: usize = 2_048;
/// Events in one response. A larger limit is refused.
pub const AUDIT_EVENTS_MAX: u32 = 10_000;
/// The timeout for another controller's part of the audit trail.
pub const AUDIT_LOOKUP_MAX: Duration = Duration::from_secs(8);
