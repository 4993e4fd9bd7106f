//! The bounds of the services' hooks. The controller's own `limits` include them.

use std::time::Duration;

/// Agents that are asked to keep a new stream's events, one after the other. Then the request fails.
pub const LOG_PLACES_TRIED_MAX: usize = 3;

/// Log groups of one query of Logs Insights, as on AWS. A query with more is refused.
pub const INSIGHTS_GROUPS_MAX: usize = 50;

/// Queries that read events at once. Further queries stay `Scheduled`.
pub const INSIGHTS_RUNNING_MAX: usize = 4;

/// Queries that are scheduled or running. One more is refused with `LimitExceededException`.
pub const INSIGHTS_UNFINISHED_MAX: usize = 100;

/// Queries that the leader remembers. It then forgets the oldest finished query.
pub const INSIGHTS_KEPT_MAX: usize = 1_000;

/// The same for the bytes of their results.
pub const INSIGHTS_KEPT_BYTES_MAX: usize = 128 << 20;

/// Rows in one response of GetQueryResults, as on AWS.
pub const INSIGHTS_PAGE_MAX: usize = 10_000;

/// A query ends with the status `Timeout` after this, as on AWS.
pub const INSIGHTS_DURATION_MAX: Duration = Duration::from_secs(60 * 60);

/// Live tails on one controller: AWS's quota. One more is refused with `LimitExceededException`.
pub const LIVE_TAILS_MAX: usize = 15;

/// Log groups of one live tail, as on AWS. A request with more is refused.
pub const LIVE_TAIL_GROUPS_MAX: usize = 10;

/// Events in one update, as on AWS. The other events are left out, and the update is marked as sampled.
pub const LIVE_TAIL_EVENTS_MAX: usize = 500;

/// A live tail misses an event that arrives more milliseconds after its timestamp than this.
pub const LIVE_TAIL_DELAY_MAX_MS: i64 = 30_000;

// --- Queues and topics -----------------------------------------------------------------------------------------

/// Slots for the writes to queues and topics that one controller's clients have under way. Further writes wait for a slot.
pub const MESSAGE_SLOTS: u32 = 128;

/// A write takes one slot for each of this many bytes.
pub const MESSAGE_SLOT_BYTES: usize = 8 * 1024;

/// A write that has waited this long for its slots is throttled.
pub const MESSAGE_SLOT_WAIT_MAX: Duration = Duration::from_secs(10);

/// Long polls that wait at one controller. Further long polls are throttled.
pub const LONG_POLLS_MAX: usize = 5_000;

/// How long a worker's poll waits for an activity's task.
pub const ACTIVITY_POLL: Duration = Duration::from_secs(60);

/// The shortest time between two looks of such a poll at the state.
pub const ACTIVITY_POLL_PAUSE: Duration = Duration::from_millis(50);

/// Such polls that wait at one controller. Further polls are throttled.
pub const ACTIVITY_POLLS_MAX: usize = 1_000;

/// The pause after a long poll's write found no message. This controller's clock may be ahead of the leader's.
pub const LONG_POLL_PAUSE: Duration = Duration::from_millis(10);

/// Requests to HTTP endpoints that the leader makes at once. Further requests wait.
pub const OUTBOX_ATTEMPTS_MAX: usize = 128;

/// The same limit for one subscription, so that a slow endpoint doesn't hold up the other endpoints.
pub const OUTBOX_ATTEMPTS_PER_OWNER_MAX: usize = 8;

/// An attempt without a response in this time has failed.
pub const OUTBOX_RESPONSE_MAX: Duration = Duration::from_secs(15);

/// The shortest time between two looks at the outbox.
pub const OUTBOX_PAUSE: Duration = Duration::from_millis(20);

/// Bytes of an image's configuration. A check doesn't read a larger one.
pub const IMAGE_CONFIG_BYTES_MAX: u64 = 1_024 * 1_024;

/// Calls of AWS's clients whose outcomes are kept for their retries. A retry of an older one is carried out anew.
pub const INVOCATIONS_MAX: usize = 4_096;

/// Of a larger request the outcome isn't kept, since it may be as large.
pub const INVOCATION_BYTES_MAX: usize = 32 * 1024;

// --- Lambda functions ------------------------------------------------------------------------------------------

/// Bytes of a zip in a request. A larger zip must come from S3.
pub const FUNCTION_ZIP_BYTES_MAX: usize = 52_428_800;

/// Bytes of an image's name. A longer name is refused.
pub const FUNCTION_IMAGE_BYTES_MAX: usize = 1_024;

/// Bytes of an invocation's client context, in base64. A longer context is refused.
pub const FUNCTION_CONTEXT_BYTES_MAX: usize = 3_583;

/// Invocations of one function that run or wait on one controller. Further invocations are throttled.
pub const FUNCTION_CALLS_MAX: usize = 1_000;

/// An invocation is throttled after this wait, unless the first environment of its version is starting.
pub const FUNCTION_WAIT_MAX: Duration = Duration::from_secs(30);

/// How often the first invocation in a line looks at the state, and asks for another environment.
pub const FUNCTION_LOOK: Duration = Duration::from_millis(20);

/// An environment that has refused a call counts as busy for this long.
pub const FUNCTION_REFUSED_PAUSE: Duration = Duration::from_millis(100);

/// After this wait, an invocation may take the room of other versions' idle environments.
pub const FUNCTION_URGENT: Duration = Duration::from_secs(1);

/// See `TIMER_INVOCATIONS_MAX`.
pub const TIMER_INVOCATIONS_PER_FUNCTION_MAX: usize = 32;

/// A queue's poller waits this long after an error, after a throttled invocation, and while its queue or its function is missing.
pub const POLLER_PAUSE: Duration = Duration::from_secs(1);

/// The shortest time between two looks at the event source mappings.
pub const MAPPINGS_PAUSE: Duration = Duration::from_millis(20);

/// A controller shares the usage of functions at most this often.
pub const FUNCTION_USAGE_PAUSE: Duration = Duration::from_millis(500);

/// Bytes of the events of all invocations that run or wait on one controller. Further invocations are throttled.
pub const FUNCTION_EVENT_BYTES_MAX: usize = 256 * 1024 * 1024;

// --- The API's port --------------------------------------------------------------------------------------------

/// Bytes of one request. A larger one is refused with `OUT_OF_RANGE`, unread.
pub const API_MESSAGE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Bytes of a file with the key for secrets that are read.
pub const SECRETS_KEY_FILE_BYTES_MAX: u64 = 64 * 1024;

/// Samples of containers in one message between controllers. More go in further messages.
pub const SHARED_SAMPLES_MAX: usize = 2_000;

/// The wait before a result is proposed again that couldn't be written.
pub const WRITE_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// The pause before the leader looks for CodeDeploy's hooks in a changed state.
pub const HOOKS_PAUSE: Duration = Duration::from_millis(100);

/// The wait before a loop that has panicked starts again.
pub const PANIC_PAUSE: Duration = Duration::from_secs(2);

/// The problems of one kind that a controller names, and those of all kinds in `status`. The others are left out.
pub const PROBLEMS_OF_A_KIND_MAX: usize = 20;

/// Log events of rules that are on their way to agents at one time. Others wait.
pub const TIMER_LOG_CALLS_MAX: usize = 16;

/// Bytes of the spans that wait for the collector. Further spans are dropped and counted.
pub const SPAN_BYTES_MAX: usize = 16 * 1_024 * 1_024;

/// The memory for recent traces in a controller. Beyond it, the oldest traces are forgotten.
pub const TRACES_BYTES_MAX: usize = 32 * 1_024 * 1_024;

/// The spans and the memory of one trace. Further spans are dropped, and the trace is marked.
pub const TRACE_SPANS_MAX: usize = 2_000;
pub const TRACE_BYTES_MAX: usize = 4 * 1_024 * 1_024;

/// Bytes of the spans in one request to the collector, before they become JSON.
pub const SPAN_BATCH_BYTES_MAX: usize = 512 * 1_024;

/// Spans are collected for this long, and then sent together.
pub const SPAN_PAUSE: Duration = Duration::from_millis(200);

/// The timeout for the collector's response. The spans of that request are then dropped.
pub const COLLECTOR_RESPONSE_MAX: Duration = Duration::from_secs(10);

/// Bytes of an X-Ray segment, as on AWS. A larger segment is refused.
pub const SEGMENT_BYTES_MAX: usize = 64 * 1_024;
