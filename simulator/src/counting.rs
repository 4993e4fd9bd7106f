//! How ECS counts a service's tasks, stated apart from the product's deciders, for whoever judges them.

use drydock_model::deployment::{self, ALL_TRAFFIC};
use drydock_model::status::HealthStatus;
use drydock_model::task_definition::has_health_check;
use drydock_proto::ecs::DeploymentStrategy;
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum as Health;
use drydock_state::row::{ServiceRow, TaskRow};
use drydock_state::{Millis, State};

/// As ECS counts it: by its health checks and those of its load balancers, or by its age where it has none.
pub fn is_healthy(state: &State, now: Millis, task: &TaskRow) -> bool {
    let definition = state.definition(&task.definition);
    let checked = definition.is_some_and(|row| {
        let containers = &row.document.container_definitions;
        containers.iter().any(|container| has_health_check(container) && container.essential != Some(false))
    });
    let revision = task.service.and_then(|owner| state.revision(owner.service.revision(owner.revision)));
    let led_to = revision.map_or(0, |row| row.document.load_balancers.len());
    let answering = task.targets.iter().filter(|target| target.health.state() == Health::Healthy).count();
    let aged = led_to > 0 || task.times.status_since + state.settings().healthy_after_ms <= now;
    task.is_running() && answering >= led_to && if checked { task.health == HealthStatus::Healthy } else { aged }
}

/// The deployment that has the production traffic, where one revision takes another one's place.
pub fn serving(state: &State, service: &ServiceRow) -> Option<u64> {
    let target = state.deployment(service.key.deployment(service.primary_deployment));
    let target = target.filter(|row| row.production_traffic == ALL_TRAFFIC).map(|row| row.key.number);
    target.or(service.completed_deployment)
}

/// Whether `minimumHealthyPercent` is of its count, and not of one task an instance.
pub fn has_minimum(service: &ServiceRow) -> bool {
    !service.is_daemon() && !service.has_task_sets()
}

/// Whether `maximumPercent` is, too: no second set of tasks is made beside the first.
pub fn has_maximum(service: &ServiceRow) -> bool {
    let rolls = |given| deployment::strategy(given) == DeploymentStrategy::Rolling;
    has_minimum(service) && service.document.deployment_configuration.as_ref().is_none_or(rolls)
}
