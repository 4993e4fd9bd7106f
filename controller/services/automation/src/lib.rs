//! CloudWatch, Application Auto Scaling, EventBridge and Scheduler. These services share a crate because each acts on the others within
//! one entry of the log.
//!
//! Metrics and time zones stay outside the log. The leader's timers read them, and the entries carry the results: an alarm's new state, a
//! desired count, or a due time.

mod activation;
mod authorization;
mod calendar;
mod cloudwatch;
mod events;
mod history;
pub mod metrics;
mod overview;
mod resource;
mod resource_types;
mod scaling;
mod scheduler;
mod stored;
mod timetable;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::taggable::Taggable;
use drydock_kit::{
    Apply, Call, DocumentKind, Integration, Next, Query, Reading, SCHEMA_STRICTER, Scope, Service, ServiceProblem,
    State, Timer, apply_message,
};
use drydock_state::Event;
use drydock_state::query::component::{Category, Component};
use drydock_state::services::Alarm;
pub use events::task_request;
use proto::state::{
    AlarmWatch, Ancestry, HistoryItem, Invocation, InvocationBacklog, Scaler, Timetable, Trigger, UncheckedDelivery,
};
pub use scaling::{explain, scaling_times, wake_request};

/// The four services.
pub static SERVICE: Service = Service {
    tables: &[&scaling::TABLE, &cloudwatch::TABLE, &events::TABLE, &scheduler::TABLE],
    internal: &[
        (cloudwatch::TRANSITION, |apply, request| apply_message(apply, request, cloudwatch::take_transition)),
        (scaling::STEP, |apply, request| apply_message(apply, request, scaling::take_step)),
        (timetable::FIRE, |apply, request| apply_message(apply, request, timetable::fire)),
    ],
    kinds: &[
        DocumentKind::of::<AlarmWatch>(),
        DocumentKind::of::<HistoryItem>(),
        DocumentKind::of::<Scaler>(),
        DocumentKind::of::<drydock_proto::edge::OnDemand>(),
        DocumentKind::of::<Timetable>(),
        DocumentKind::of::<Trigger>(),
        DocumentKind::of::<Invocation>(),
        DocumentKind::of::<InvocationBacklog>(),
        DocumentKind::of::<Ancestry>(),
        DocumentKind::of::<UncheckedDelivery>(),
    ],
    timers: &[
        Timer::of::<AlarmWatch>(),
        Timer::of::<Scaler>(),
        Timer::of::<Timetable>(),
        Timer::of::<Invocation>(),
        Timer::of::<UncheckedDelivery>(),
    ],
    integration: Some(&Automation),
    restrictions: &[
        &events::BUS_POLICY,
        &events::MISSING_BUS,
        &events::PATTERN,
        &cloudwatch::DASHBOARD_NAME,
        &scaling::FILTERS,
        &scaling::SYSTEM_TAGS,
        &scaling::TARGET_FILTERS,
        &scaling::ZONE_SPELLING,
    ],
    described: activation::DESCRIBED,
    resource_types: &[resource_types::TYPES],
    stored: stored::KINDS,
    taggable: &[
        Taggable::table("application-autoscaling", &scaling::TABLE),
        Taggable { has_short_arns: true, ..Taggable::table("cloudwatch", &cloudwatch::TABLE) },
        Taggable::table("events", &events::TABLE),
        Taggable::table("scheduler", &scheduler::TABLE),
    ],
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_STRICTER)
};

struct Automation;

impl Integration for Automation {
    fn components(&self, query: &Query<'_>, category: Category) -> Vec<Component> {
        if category == Category::Schedule { overview::components(query) } else { Vec::new() }
    }

    fn problems(&self, query: &Query<'_>) -> Vec<ServiceProblem> {
        events::problems(query)
    }

    fn alarm(&self, state: &State, scope: &Scope, name: &str) -> Option<Alarm> {
        cloudwatch::for_deployments(state, scope, name)
    }

    fn measure(&self, query: &Query<'_>, report: &mut dyn FnMut(Reading<'_>)) {
        events::measure(query, report);
    }

    fn events_emitted(&self, apply: &mut Apply<'_>, emitted: &[Event]) {
        events::publish_from_ecs(apply, emitted);
    }
}

/// A timer's request for one of the internal writes.
fn write(path: &str, request: &impl prost::Message) -> Next {
    Next::Write(Call { operation: path.to_owned(), request: request.encode_to_vec() })
}
