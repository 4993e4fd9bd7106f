//! Rehearsals: the user's scenario on the simulator's stage. What decides, places, rolls and fails over is the control plane
//! itself; pretended are the machines, the containers and the time.
//!
//! - [`scenario`] is the file's shape, [`check`] what in it doesn't fit together, [`estimate`] how much it takes.
//! - [`rehearse`] runs it: a director carries out the script, an observer looks at every committed state.
//! - [`Record`] is what came of it: lines, samples for plots, deployments, verdicts. [`futures`] compares those of many seeds.
//! - [`pace`] learns what images do from the tasks of a live cluster.
//!
//! One seed and one scenario give one record, byte for byte.
#![forbid(unsafe_code)]
#![deny(clippy::float_arithmetic, clippy::disallowed_types, clippy::disallowed_methods)]

mod behaviour;
pub mod check;
mod counts;
mod director;
pub mod estimate;
pub mod facts;
mod fleet;
pub mod futures;
mod notes;
mod observer;
pub mod pace;
pub mod prices;
mod providers;
pub mod rate;
mod record;
pub mod scenario;
mod script;
mod summary;
mod symptoms;
pub mod tuning;
pub mod units;
mod users;
mod verdict;

use std::collections::BTreeMap;

use drydock_model::requests::deployment_configuration::has_function;
use drydock_proto::ecs::{
    ContainerDefinition, CreateServiceRequest, DeploymentConfiguration, RegisterDaemonTaskDefinitionRequest,
    RegisterTaskDefinitionRequest,
};
pub use drydock_simulator::scope;
use drydock_state::State;
use drydock_state::row::ServiceRow;
pub use providers::complete_providers;
pub use record::{
    Costs, DeploymentRecord, Failure, Kind, Line, ManagedInstance, Record, Requested, Sample, ServiceSample, Summary,
    Unsteady, Verdict, ZoneSample,
};
use scenario::{Image, Scenario, Service};
use units::Span;

/// Longest rehearsal, in milliseconds: a week.
pub const UNTIL_MAX_MS: u64 = 7 * 24 * 3_600_000;
/// Most instances of a scenario, those that join later included: ECS's own quota of a cluster.
pub const INSTANCES_MAX: u32 = 5_000;
/// Managed Instances providers of a scenario, and also its daemons. A scenario with more is refused.
pub const PROVIDERS_MAX: usize = 20;
/// Managed instances that a rehearsal launches in all. It fails after more.
pub const LAUNCHES_MAX: usize = 10_000;
/// Most tasks that a scenario asks a service for: ECS's own quota.
pub const TASKS_MAX: u32 = 5_000;
/// Most tasks that all services of a scenario ask for together: as many as five services of ECS's own quota.
pub const ALL_TASKS_MAX: u32 = 25_000;
/// Requests a second to a service.
pub const REQUESTS_MAX: u64 = 1_000_000;
/// Lines of the record; what is beyond is counted, and not told. Verdicts are about all that happened.
pub const LINES_MAX: usize = 20_000;
/// Samples of the record, at most: the time between two follows from it, and is a second at least.
pub const SAMPLES_MAX: u64 = 600;
/// The cluster of a rehearsal.
pub const CLUSTER: &str = "default";
/// The attribute of a target group that says how long its targets drain.
pub const DEREGISTRATION_DELAY: &str = "deregistration_delay.timeout_seconds";
/// The attribute that names an instance's processor. An instance without it is x86.
pub const ARCHITECTURE: &str = "ecs.cpu-architecture";
/// Its value on ARM.
pub const ARM64: &str = "arm64";

/// What a scenario's files hold, by the names that it gives them.
#[derive(Debug, Clone, Default)]
pub struct Materials {
    /// Task definitions.
    pub definitions: BTreeMap<String, RegisterTaskDefinitionRequest>,
    /// Daemon task definitions.
    pub daemon_definitions: BTreeMap<String, RegisterDaemonTaskDefinitionRequest>,
    /// CreateServices.
    pub services: BTreeMap<String, CreateServiceRequest>,
    /// Zones of subnets, as a live cluster has them. What the scenario says of one wins.
    pub subnets: BTreeMap<String, String>,
    /// What was learnt of images from a live cluster. What the scenario says of them wins.
    pub images: Vec<Image>,
    /// What was learnt and what wasn't, for the timeline.
    pub notes: Vec<String>,
}

impl Materials {
    /// Whether a container of any definition has such an image.
    pub(crate) fn have(&self, image: &Image) -> bool {
        let stage = image.stage();
        let is_of_daemon = self.daemon_definitions.values().any(|definition| {
            definition.container_definitions.iter().any(|container| {
                let container = ContainerDefinition {
                    name: container.name.clone(),
                    image: container.image.clone(),
                    ..Default::default()
                };
                stage.is_for(definition.family(), &container)
            })
        });
        is_of_daemon
            || self.definitions.values().any(|definition| {
                definition.container_definitions.iter().any(|container| stage.is_for(definition.family(), container))
            })
    }
}

/// A look at a service whose deployment is under way.
#[derive(Debug)]
pub struct Look<'a> {
    /// Since the beginning.
    pub at: Span,
    /// By the cluster's clock, in milliseconds since 1970.
    pub now_ms: u64,
    /// All that there is.
    pub state: &'a State,
    /// The service.
    pub service: &'a ServiceRow,
    /// Number of the deployment: 1 is that of the service's creation.
    pub deployment: u64,
}

/// Runs a scenario that [`check::check`] found nothing wrong with. `spectator` looks at each service whose deployment is
/// under way, at each sample.
///
/// # Errors
/// The scenario can't be played: a request is refused before it begins, or what is to be steady then doesn't get so. Its place
/// is empty where nothing in the scenario is to blame by itself.
pub fn rehearse(
    scenario: &Scenario,
    materials: &Materials,
    seed: u64,
    spectator: &mut dyn FnMut(&Look<'_>),
) -> Result<Record, check::Fault> {
    let mut director = director::Director::new(scenario, materials, seed, spectator)?;
    director.prepare()?;
    director.play()
}

/// Where a scenario says what the CreateService of its service at `path` holds.
pub(crate) fn request_path(path: &str, service: &Service) -> String {
    let member = match (&service.request, &service.file) {
        (Some(_), _) => ".request",
        (None, Some(_)) => ".file",
        (None, None) => "",
    };
    format!("{path}{member}")
}

/// What the services of a scenario are called.
#[must_use]
pub fn service_names(scenario: &Scenario, materials: &Materials) -> Vec<String> {
    scenario.services.iter().filter_map(|service| request_of(service, materials).service_name).collect()
}

/// The CreateService of a scenario's service, without its task definition.
#[must_use]
pub fn request_of(service: &Service, materials: &Materials) -> CreateServiceRequest {
    let file = service.file.as_ref().and_then(|file| materials.services.get(file)).cloned();
    let mut request = service.request.clone().or(file).unwrap_or_default();
    if let Some(name) = &service.name {
        request.service_name = Some(name.clone());
    }
    if let Some(desired) = service.desired_count {
        request.desired_count = i32::try_from(desired).ok();
    }
    skip_functions(request.deployment_configuration.as_mut());
    request
}

/// Nobody answers for a Lambda function in a rehearsal: a deployment goes on as if it had said SUCCEEDED.
pub(crate) fn skip_functions(configuration: Option<&mut DeploymentConfiguration>) {
    if let Some(hooks) = configuration.and_then(|given| given.lifecycle_hooks.as_mut()) {
        hooks.items.retain(|hook| !has_function(hook));
    }
}
