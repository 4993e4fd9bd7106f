//! Events for people: one line a change. ECS sends one whenever anything of a task changes, most of which nobody asks for.

use std::collections::BTreeMap;

use drydock_model::reasons::{ServiceEvent, StopReason};
use drydock_proto::control::event::Detail;
use drydock_proto::control::{Event, ServiceAction, TaskStateChange};
use drydock_proto::ecs::{Container, ContainerInstance, TaskStopCode};

use crate::failure::in_short;
use crate::fit;
use crate::short::{name_of, quoted, short_id};

/// EventBridge's `detail-type` of events about instances.
pub const INSTANCE_CHANGE: &str = "ECS Container Instance State Change";
/// Things whose last line is remembered; of more all are forgotten, and a line may come twice.
const REMEMBERED_MAX: usize = 10_000;

/// ECS's reason where a circuit breaker ended a deployment: what it did follows.
const BREAKER: &str = "ECS deployment circuit breaker: ";
/// Characters that a name keeps at least, where a line has no room for all of it.
const NAME_MIN: usize = 16;

/// A change as it is told. What stands first is short, and is told as a whole on any terminal.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Told {
    /// What changed, and how it stands now: `task 0123456789ab  STOPPED`.
    what: String,
    /// Why, where that is known.
    why: String,
    /// The service or the family that it is of.
    of: String,
}

impl Told {
    /// The same for somebody who has asked for one service, and knows whose it is.
    #[must_use]
    pub fn unnamed(self) -> Self {
        Self { of: String::new(), ..self }
    }

    /// On one line of at most `room` characters: the reason is cut at its end, the name in its middle.
    #[must_use]
    pub fn line(&self, room: usize) -> String {
        let length = |text: &str| text.chars().count();
        let gap = |text: &str| if text.is_empty() { 0 } else { GAP.len() };
        let left = room.saturating_sub(length(&self.what) + gap(&self.why) + gap(&self.of));
        let width = left.saturating_sub(length(&self.of).min(NAME_MIN)).max(1);
        // An exit code that is cut short would read as another code, so a word makes room for it.
        let is_tight = length(&self.why) > width;
        let why = fit::end(&if is_tight { self.why.replace(" with code ", " with ") } else { self.why.clone() }, width);
        let of = fit::middle(&self.of, left.saturating_sub(length(&why)).max(1));
        let parts = [self.what.as_str(), &why, &of];
        fit::end(&parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(GAP), room)
    }
}

/// Between the parts of a line.
const GAP: &str = "  ";

/// Tells events, each change once.
#[derive(Debug, Clone, Default)]
pub struct Teller {
    /// What was said last of each thing.
    last: BTreeMap<String, Told>,
}

impl Teller {
    /// Takes note of how an instance stands: each placement sends an event about it, which says nothing new.
    pub fn knows(&mut self, instance: &ContainerInstance) {
        let arn = instance.container_instance_arn();
        let told = of_instance(arn, instance.status(), instance.agent_connected());
        self.last.insert(format!("{INSTANCE_CHANGE} {arn}"), told);
    }

    /// The event without its time; `None` where it says nothing new.
    #[must_use]
    pub fn tell(&mut self, event: &Event) -> Option<Told> {
        // The same comes as a change of the deployment, with its reason.
        let is_told_twice = |action: &ServiceAction| action.event_name.starts_with("SERVICE_DEPLOYMENT_");
        if matches!(&event.detail, Some(Detail::ServiceAction(action)) if is_told_twice(action)) {
            return None;
        }
        let resource = event.resources.first().map_or("-", String::as_str);
        let (of, told) = (format!("{} {resource}", event.detail_type), told(event, name_of(resource)));
        if self.last.get(&of) == Some(&told) {
            return None;
        }
        if self.last.len() >= REMEMBERED_MAX {
            self.last.clear();
        }
        self.last.insert(of, told.clone());
        Some(told)
    }
}

/// An event about something with a name.
fn told(event: &Event, name: &str) -> Told {
    let of_service = |what: &str, why: &str| Told { what: what.to_owned(), why: why.to_owned(), of: name.to_owned() };
    match &event.detail {
        Some(Detail::Task(task)) => of_task(task),
        Some(Detail::ContainerInstance(one)) => {
            of_instance(&one.container_instance_arn, &one.status, one.agent_connected)
        }
        Some(Detail::ServiceAction(action)) => {
            of_service(&action.event_name, action.reason.as_deref().unwrap_or_default())
        }
        Some(Detail::DeploymentStateChange(change)) => {
            // `ECS deployment ecs-svc/123 completed.` says no more than the name.
            let reason = Some(&*change.reason).filter(|reason| !reason.starts_with("ECS deployment ecs-svc/"));
            let reason = reason.map(|reason| quoted(reason.strip_prefix(BREAKER).unwrap_or(reason)));
            let reason = reason.and_then(|reason| reason.split(" to deploymentId ").next());
            of_service(&change.event_name, reason.unwrap_or_default())
        }
        Some(Detail::ScalingDecision(decision)) => of_service(
            &format!("desired size {}", decision.desired_size),
            &format!(
                "{} needed, {} there, reservation {} %",
                decision.needed, decision.running, decision.reservation_percent
            ),
        ),
        None => Told { what: event.detail_type.clone(), ..Told::default() },
    }
}

fn of_instance(arn: &str, status: &str, is_connected: bool) -> Told {
    let agent = if is_connected { "connected" } else { "disconnected" };
    Told { what: format!("instance {}  {status}, agent {agent}", short_id(arn)), ..Told::default() }
}

fn of_task(task: &TaskStateChange) -> Told {
    let group = task.group.as_deref().unwrap_or_default();
    let of = group.strip_prefix("service:").or_else(|| group.strip_prefix("family:")).unwrap_or(group).to_owned();
    let status = task.last_status.as_str();
    let mut what = format!("task {}  {status}", short_id(&task.task_arn));
    if status == "STOPPED" {
        let why = in_short(task.stopped_reason.as_deref().unwrap_or_default(), &task.containers);
        // What its service wanted needs no reason.
        let wanted =
            task.stop_code() == TaskStopCode::ServiceSchedulerInitiated && StopReason::of(&why) == StopReason::Scaling;
        return Told { what, why: if wanted { String::new() } else { why }, of };
    }
    if task.desired_status == "STOPPED" && matches!(status, "PENDING" | "ACTIVATING" | "RUNNING") {
        what.push_str(", told to stop");
        let why = in_short(task.stopped_reason.as_deref().unwrap_or_default(), &task.containers);
        if !why.is_empty() && StopReason::of(&why) != StopReason::Scaling {
            return Told { what, why, of };
        }
    }
    // Which container it is that goes on, where they don't all stand alike.
    let same = task.containers.iter().all(|one| one.last_status == task.containers[0].last_status);
    let status_of = |one: &Container| format!("{} {}", one.name(), one.last_status());
    let why = if same && matches!(status, "PROVISIONING" | "PENDING") {
        // What is being deployed.
        name_of(&task.task_definition_arn).to_owned()
    } else if same || status == "RUNNING" {
        String::new()
    } else {
        task.containers.iter().map(status_of).collect::<Vec<_>>().join(", ")
    };
    Told { what, why, of }
}

/// Whether an event of a service tells of tasks that start and stop as they should: of many tasks these are many.
#[must_use]
pub fn is_routine(message: &str) -> bool {
    matches!(ServiceEvent::of(message), ServiceEvent::Started | ServiceEvent::Stopped | ServiceEvent::StoppedPending)
}
