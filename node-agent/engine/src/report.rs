//! What the controllers hear of a task: its folded state, the latest of which wins.

use drydock_model::status::{HealthStatus, StopCode, TaskStatus};
use drydock_proto::agent::Report;
use drydock_proto::ecs::{Attachment, HealthStatus as WireHealth, LaunchType};
use prost::Message as _;
use prost_types::Timestamp;

use crate::container::Known;
use crate::limits::{self, Millis};
use crate::network::given_address;
use crate::task::{Network, StopCause, Task, Times};

/// The status of an interface that nobody took away, and that is gone from the task.
const DETACHED: &str = "DETACHED";
/// The reason of a container that was killed for its use of memory, as runtimes report it and as ECS's agent spells it.
pub const OUT_OF_MEMORY: &str = "OutOfMemoryError: Container killed due to memory usage";
const OUT_OF_MEMORY_ON_FARGATE: &str = "OutOfMemoryError: container killed due to memory usage";

/// The last report of a task and how far it got.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReportState {
    last: Option<Last>,
    pub(crate) acked: bool,
    /// When the last was sent, in this session.
    pub(crate) sent_at: Option<Millis>,
    /// To be sent (again) from then on.
    pub(crate) due_at: Millis,
}

/// A report as it was made. Encoded, since most are kept for long and never looked at again.
#[derive(Debug, Clone)]
struct Last {
    sequence: u64,
    stopped: bool,
    /// Its interface was told as DETACHED.
    detached: bool,
    /// Without its sequence.
    content: Box<[u8]>,
}

impl Last {
    fn new(report: &Report) -> Self {
        let stopped = report.last_status == TaskStatus::Stopped.as_str();
        let detached = report.attachments.first().is_some_and(|last| last.status() == DETACHED);
        let content = match report.sequence {
            0 => report.encode_to_vec(),
            _ => Report { sequence: 0, ..report.clone() }.encode_to_vec(),
        };
        Self { sequence: report.sequence, stopped, detached, content: content.into() }
    }

    fn report(&self) -> Report {
        let content = Report::decode(&*self.content).unwrap_or_default();
        Report { sequence: self.sequence, ..content }
    }
}

impl ReportState {
    pub(crate) fn restore(report: &Report, acked: bool) -> Self {
        Self { last: Some(Last::new(report)), acked, sent_at: None, due_at: 0 }
    }

    /// A report with this content if that is news. Sequences are the agent's clock made to grow, so that an agent that lost
    /// its journal, or what wasn't synced of it, isn't taken for an older self. Where its clock went back as well, it is, and
    /// hears of it: [`acknowledge`](Self::acknowledge).
    pub(crate) fn renew(&mut self, mut content: Report, now: Millis) -> Option<Report> {
        let mut new = Last::new(&content);
        if let Some(last) = &self.last {
            // Nothing comes after STOPPED.
            if last.content == new.content || last.stopped {
                return None;
            }
            new.sequence = last.sequence;
        }
        new.sequence = now.max(new.sequence.saturating_add(1));
        content.sequence = new.sequence;
        self.acked = false;
        self.due_at = self.sent_at.map_or(now, |sent| now.max(sent + limits::REPORT_FOLD_MS));
        self.last = Some(new);
        Some(content)
    }

    /// When it is to be sent.
    pub(crate) fn deadline(&self) -> Option<Millis> {
        (self.last.is_some() && !self.acked).then_some(self.due_at)
    }

    /// The report if it is due; it is due again later, until it is acknowledged.
    pub(crate) fn take_due(&mut self, now: Millis) -> Option<Report> {
        if self.deadline()? > now {
            return None;
        }
        self.sent_at = Some(now);
        self.due_at = now + limits::REPORT_RESEND_MS;
        self.last.as_ref().map(Last::report)
    }

    /// The controllers have the report of this sequence: gives what is to be journaled then, and whether that is acknowledged.
    /// Where they took it for an old one, it goes again with the sequence from which on it is news; a little later, since of a
    /// restarted agent's containers it may tell what the journal knew, and they are being looked at.
    pub(crate) fn acknowledge(&mut self, sequence: u64, news_from: u64, now: Millis) -> Option<(Report, bool)> {
        let last = self.last.as_mut().filter(|last| !self.acked && last.sequence == sequence)?;
        self.acked = news_from <= sequence;
        if !self.acked {
            (last.sequence, self.due_at) = (news_from, now + limits::REPORT_FOLD_MS);
        }
        Some((last.report(), self.acked))
    }
}

/// The folded state of a task; its sequence is 0.
pub(crate) fn fold(task: &Task) -> Report {
    let mut containers: Vec<_> = task
        .containers
        .iter()
        .zip(&task.spec.containers)
        .map(|(container, definition)| container.report(definition))
        .collect();
    for container in &mut containers {
        container.network_interfaces.clone_from(&task.provided.interfaces);
        if container.reason == OUT_OF_MEMORY && task.spec.assigned.launch_type() == LaunchType::Fargate {
            OUT_OF_MEMORY_ON_FARGATE.clone_into(&mut container.reason);
        }
    }
    let mut report = Report {
        task_arn: task.arn().to_owned(),
        sequence: 0,
        last_status: task.status.as_str().to_owned(),
        containers,
        health_status: wire_health(task.health()).into(),
        pull_started_at: stamp(task.times.pull_started_at),
        pull_stopped_at: stamp(task.times.pull_stopped_at),
        started_at: stamp(task.times.started_at),
        stopping_at: stamp(task.times.stopping_at),
        execution_stopped_at: stamp(task.times.execution_stopped_at),
        stopped_at: stamp(task.times.stopped_at),
        deactivating_at: stamp(task.times.deactivating_at),
        attachments: attachment(task).into_iter().collect(),
        targets: task.target_reports(),
        ..Default::default()
    };
    if let Some(cause) = &task.cause {
        report.stop_code = i32::try_from(cause.code.code()).unwrap_or_default();
        report.stopped_reason.clone_from(&cause.reason);
    }
    report
}

/// Its network interface, where it has one, and how far that is (rule 2.5).
fn attachment(task: &Task) -> Option<Attachment> {
    let mut attachment = task.provided.attachment.clone();
    if attachment.id().is_empty() {
        return None;
    }
    let was_there = !task.provided.interfaces.is_empty();
    let was_detached = task.report.last.as_ref().is_some_and(|last| last.detached);
    let status = match task.network {
        // Its setting up was tried, and is over.
        Network::Up | Network::Releasing { .. } | Network::Left { .. } | Network::Released if !was_there => "FAILED",
        // One that couldn't be taken down in time isn't the task's any more.
        Network::Releasing { .. } | Network::Left { .. } if !task.is_stopped() => {
            if was_detached {
                DETACHED
            } else {
                "DETACHING"
            }
        }
        Network::Releasing { .. } | Network::Left { .. } | Network::Released => "DELETED",
        // Its namespace ended before it was to, and took the interface away from the containers.
        Network::Up if task.pause.known == Known::Stopped => DETACHED,
        _ if was_there => "ATTACHED",
        // It has its address, and waits for its share of the instance.
        Network::Wanted { since: None, .. } if given_address(&task.spec).is_some() => "CREATED",
        Network::NotNeeded | Network::Wanted { since: None, .. } => return Some(attachment),
        Network::Wanted { .. } | Network::Providing { .. } | Network::Up => "ATTACHING",
    };
    attachment.status = Some(status.to_owned());
    Some(attachment)
}

/// Why it stopped, as a report says it.
pub(crate) fn cause(report: &Report) -> Option<StopCause> {
    let code = StopCode::from_code(u32::try_from(report.stop_code).ok()?)?;
    Some(StopCause { code, reason: report.stopped_reason.clone() })
}

/// The moments that a report carries.
pub(crate) fn times(report: &Report) -> Times {
    Times {
        pull_started_at: millis(report.pull_started_at.as_ref()),
        pull_stopped_at: millis(report.pull_stopped_at.as_ref()),
        started_at: millis(report.started_at.as_ref()),
        deactivating_at: millis(report.deactivating_at.as_ref()),
        stopping_at: millis(report.stopping_at.as_ref()),
        execution_stopped_at: millis(report.execution_stopped_at.as_ref()),
        stopped_at: millis(report.stopped_at.as_ref()),
    }
}

fn wire_health(health: HealthStatus) -> WireHealth {
    match health {
        HealthStatus::Healthy => WireHealth::Healthy,
        HealthStatus::Unhealthy => WireHealth::Unhealthy,
        HealthStatus::Unknown => WireHealth::Unknown,
    }
}

fn stamp(at: Option<Millis>) -> Option<Timestamp> {
    at.map(timestamp)
}

/// Milliseconds since 1970 as protobuf has them.
#[must_use]
pub fn timestamp(at: Millis) -> Timestamp {
    let nanos = i32::try_from(at % 1_000 * 1_000_000).unwrap_or_default();
    Timestamp { seconds: i64::try_from(at / 1_000).unwrap_or(i64::MAX), nanos }
}

/// Protobuf's time as milliseconds since 1970; `None` before that.
#[must_use]
pub fn millis(at: Option<&Timestamp>) -> Option<Millis> {
    let at = at?;
    let seconds = u64::try_from(at.seconds).ok()?;
    Some(seconds.saturating_mul(1_000) + u64::try_from(at.nanos).unwrap_or_default() / 1_000_000)
}
