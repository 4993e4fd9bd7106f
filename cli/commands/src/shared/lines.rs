//! What commands say about a service that they have changed.

use drydock_client::context::Context;
use drydock_client::output::Room;
use drydock_client::output::words::{name_of, text};
use drydock_proto::ecs::Service;

/// What was done, and how the service stands: in fewer words where a line of the terminal has no room for all.
#[must_use]
pub fn service_line(done: &str, service: Option<&Service>, room: Room) -> String {
    let Some(service) = service else { return done.to_owned() };
    // One that somebody deploys by task sets has none of its own.
    let definition = service.task_definition.as_deref().map(name_of).filter(|name| !name.is_empty());
    let (name, running, desired) = (service.service_name(), service.running_count(), service.desired_count());
    let line = format!(
        "{done} service {name}: {}, {desired} desired, {running} running{}",
        text(service.status.as_deref()),
        definition.map(|name| format!(", {name}")).unwrap_or_default(),
    );
    match room {
        Room::Columns(columns) if line.chars().count() > columns => {
            format!("{done} {name}: {running} of {desired} tasks running")
        }
        _ => line,
    }
}

/// The service's counts are still those of the old tasks, and would look like a success.
pub(crate) fn started_deploying(context: &Context, name: &str, service: Option<&Service>) -> String {
    let definition = service.map_or("", |service| name_of(service.task_definition()));
    context.typed(&format!(
        "started deploying {definition} to service {name}; `drydock service explain {name}` shows the progress"
    ))
}
