//! Every bound of the leader's parts, with its unit and with what happens there (ARCHITECTURE §2.11).

use drydock_state::Millis;

/// From this on a process stood still: others may have led and written meanwhile.
pub const STANDSTILL_MIN_MS: Millis = 2_000;
/// So long afterwards writes are refused: by then all that waited in the sockets has been read.
pub const STANDSTILL_BACKLOG_MS: Millis = 1_000;
/// The longest wait of TCP before it sends something again: connections from before a standstill are mistrusted no longer.
pub const RESENT_MS: Millis = 120_000;
/// Items of any one list in an agent's message. More ends the session.
pub const REPORT_LIST_MAX: usize = 256;
/// Bytes of a text of an agent that is kept. The rest is cut off.
pub const REPORT_TEXT_BYTES_MAX: usize = 1_024;
/// Bytes of one task's report. A larger one ends the session: with it no command could be made.
pub const REPORT_BYTES_MAX: usize = 128 * 1024;
/// Sessions with agents at once. One more is refused with `RESOURCE_EXHAUSTED`.
pub const SESSIONS_MAX: usize = 20_000;
/// Wait for the hello of an agent; then the session ends.
pub const SESSION_HELLO_MAX_MS: Millis = 10_000;
/// Heartbeats that an agent may miss before it counts as disconnected.
pub const HEARTBEATS_MISSED_MAX: u32 = 3;
/// Heartbeats of all agents together in a second; a larger fleet sends them more rarely.
pub const HEARTBEATS_PER_SECOND_MAX: u64 = 400;
/// How often silent agents are looked for.
pub const LIVENESS_INTERVAL_MS: Millis = 250;
/// Instances declared disconnected in one look. More wait for the next.
pub const DISCONNECTS_AT_ONCE_MAX: usize = 64;
/// After a change of the leader, agents have so many times the usual silence to come back.
pub const FAILOVER_GRACE_FACTOR: u64 = 2;
/// Bytes of one manifest or of its parts (a single larger task still goes alone).
pub const MANIFEST_PART_BYTES: usize = 1024 * 1024;
/// Tasks in one StopVerification. More ends the session.
pub const STOP_VERIFICATION_TASKS_MAX: usize = 1_000;
/// Wait for the others' reports before a command is made of those that are there.
pub const REPORTS_WINDOW_MS: Millis = 10;
/// Reports in one command. More go into the next.
pub const REPORTS_PER_COMMAND_MAX: usize = 1_000;
/// Approximate bytes of reports in one command. More go into the next.
pub const REPORTS_BYTES_PER_COMMAND_MAX: usize = 256 * 1024;
/// Reports that wait to be committed, of all agents. More are dropped unacknowledged: their agents send them again.
pub const REPORTS_WAITING_MAX: usize = 100_000;
/// Wait before something of the leader's own is proposed again that was refused for load, or came to nothing.
pub const RETRY_OVERLOADED_MS: Millis = 50;
/// Changes that one step of the reconcilers may decide; the rest waits for the next step.
pub const PLAN_CHANGES_PER_STEP: usize = 500;
/// Tasks of services that a step of the reconcilers looks at for each millisecond that it then rests: they take about an
/// eighth as long. What the step left over for its budget doesn't rest.
pub const LOOKED_AT_PER_MS: Millis = 250;
/// Longest such rest.
pub const REST_MAX_MS: Millis = 50;
/// Longest wait of the reconcilers without looking at the clock again, which somebody may have set.
pub const DEADLINE_WAIT_MAX_MS: Millis = 10_000;
/// Entries after which the digest of the state is put into the log.
pub const CHECKPOINT_EVERY_ENTRIES: u64 = 1_000;
/// Time after which the digest of the state is put into the log, if anything changed.
pub const CHECKPOINT_INTERVAL_MS: Millis = 10_000;
/// A clock that is off by more is wrong. A state's time that is off by more isn't let pass faster, but set, and what waits with it.
pub const CLOCK_OFF_MS: Millis = 60_000;
/// So long the controllers' clocks must have said the same before something is done by them that can't be undone: before then the
/// state's time isn't set back, and no log events are deleted for their age.
pub const CLOCK_STEADY_MS: Millis = 10 * 60_000;
/// A clock that tells less, the begin of 2024, was never set: it isn't asked.
pub const CLOCK_LEAST_MS: Millis = 1_704_067_200_000;
/// A leader that writes nothing for so long writes the time: less than [`CLOCK_OFF_MS`], so that whoever starts again soon, or leads
/// next, finds it nearly right and needn't set it.
pub const TIME_WRITTEN_EVERY_MS: Millis = 30_000;

/// Documents whose timers are asked in one turn. Other work runs before the next turn.
pub const TIMERS_PER_TURN: usize = 16;
/// The pause before the timers look at a changed state, so that a stream of writes doesn't wake them for every entry.
pub const TIMER_PAUSE_MS: u64 = 20;
/// The wait before a call is repeated for a document that hasn't changed. It doubles with each repetition.
pub const TIMER_RETRY_MS: u64 = 200;
/// The longest such wait.
pub const TIMER_RETRY_MAX_MS: u64 = 60_000;
/// A document whose timer has panicked is asked again when it changes, or after this time, because the cause may lie elsewhere.
pub const TIMER_PARKED_MS: u64 = 300_000;
