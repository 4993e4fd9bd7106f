//! What a run deploys, out of the files that people name: all that can be wrong with them is said before anything starts.
//! Reads the files; asks nobody.

use std::collections::BTreeMap;
use std::path::Path;

use drydock_client::failure::Failure;
use drydock_client::load::request::{SERVICE, TASK_DEFINITION};
use drydock_client::load::{LoadError, Loaded, Source};
use drydock_client::output::words::name_of;
use drydock_client::service_flags::CreateFlags;
use drydock_model::requests::services as rules;
use drydock_proto::control::{DeclaredResource, FindingResource};
use drydock_proto::ecs::{
    ContainerDefinition, CpuArchitecture, CreateServiceRequest, DeploymentCircuitBreaker, DeploymentConfiguration,
    DeploymentControllerType, DeploymentStrategy, NetworkMode, RegisterTaskDefinitionRequest, ThresholdConfiguration,
    ThresholdType,
};
use drydock_stacks::read_request;
use drydock_stand_ins::adapt::{self, Change, Resource};

use super::Arguments;
use super::expected::Expected;

/// ECS's quota of target groups a service: each answer that is expected has one.
const ANSWERS_A_SERVICE_MAX: usize = 5;
/// Seconds between SIGTERM and SIGKILL where a container doesn't say: many programs ignore the first as process 1, and each
/// task of theirs would hold a deployment up for ECS's 30.
const STOP_TIMEOUT_S: i32 = 2;

/// All that is deployed.
#[derive(Debug)]
pub struct Plan {
    /// In the order of their files.
    pub definitions: Vec<Definition>,
    /// In the order of their files.
    pub services: Vec<Planned>,
    /// What was left out of the files, for people.
    pub notes: Vec<String>,
    /// The files, by the type of their resource and its name or family.
    files: BTreeMap<(&'static str, String), DeclaredResource>,
}

impl Plan {
    /// Gives a task definition or a service its file and line.
    pub fn place(&self, resource: &mut FindingResource) {
        let name = name_of(&resource.id).split(':').next().unwrap_or_default();
        let is_own = |(kind, own): &(&str, String)| *kind == resource.resource_type && own == name;
        if let Some((_, declaration)) = self.files.iter().find(|(key, _)| is_own(key)) {
            drydock_check::place(resource, declaration);
        }
    }
}

/// A task definition.
#[derive(Debug)]
pub struct Definition {
    /// As the file has it.
    pub request: RegisterTaskDefinitionRequest,
    /// With the images that are deployed after that, where it has one of them.
    pub changed: Option<RegisterTaskDefinitionRequest>,
}

/// A service.
#[derive(Debug)]
pub struct Planned {
    /// Its name.
    pub name: String,
    /// As the file has it, but for what isn't here.
    pub request: CreateServiceRequest,
    /// Its place in [`Plan::definitions`].
    pub definition: usize,
    /// What its tasks shall answer, each with the container that does.
    pub answers: Vec<(Expected, String)>,
}

impl Planned {
    /// Whether its tasks have addresses of their own.
    #[must_use]
    pub fn has_addresses(&self, plan: &Plan) -> bool {
        plan.definitions[self.definition].request.network_mode() == NetworkMode::Awsvpc
    }
}

/// Reads the files, with the images that containers get later, and what is expected of the services.
///
/// # Errors
/// A file can't be read or breaks a rule of ECS; or files, images and answers don't fit together.
pub fn read(arguments: &Arguments) -> Result<Plan, Failure> {
    let answers = &arguments.get;
    let mut plan = Plan { definitions: Vec::new(), services: Vec::new(), notes: Vec::new(), files: BTreeMap::new() };
    for file in &arguments.task_definition {
        let (loaded, mut request) = definition(read_request(file, TASK_DEFINITION)?, &arguments.start_image)?;
        plan.notes.extend(loaded.notes);
        plan.files.insert(("AWS::ECS::TaskDefinition", request.family().to_owned()), loaded.source.declaration());
        fit_to_one_machine(&mut request);
        let changes = adapt::adapt_definition(&mut request, &arguments.env, &mut |one| is_on_this_machine(&one));
        plan.notes.extend(changes.iter().map(|change| note(file, change)));
        plan.definitions.push(Definition { changed: with_images(&request, &arguments.image), request });
    }
    let definitions: Vec<_> = plan.definitions.iter().map(|definition| &definition.request).collect();
    check_containers("--image", &arguments.image, &definitions)?;
    check_containers("--start-image", &arguments.start_image, &definitions)?;
    for file in &arguments.service {
        let Loaded { request, notes, source } = read_request(file, SERVICE)?;
        plan.notes.extend(notes);
        check_service(&request, &source)?;
        let (mut request, mut changes) = completed(&request);
        // The target groups of --get have no alternates to which traffic could shift.
        if answers.iter().any(|answer| answer.service == request.service_name()) {
            changes.extend(adapt::make_rolling(&mut request));
        }
        add_breaker(&mut request, arguments.service.len() == 1);
        plan.notes.extend(changes.iter().map(|change| note(file, change)));
        let planned = planned(file, request, &plan.definitions, answers)?;
        if plan.services.iter().any(|other| other.name == planned.name) {
            return Err(Failure::Usage(format!(
                "{}: another file has a service {}, too",
                file.display(),
                planned.name
            )));
        }
        plan.files.insert(("AWS::ECS::Service", planned.name.clone()), source.declaration());
        plan.services.push(planned);
    }
    match answers.iter().find(|answer| !plan.services.iter().any(|service| service.name == answer.service)) {
        Some(answer) => Err(Failure::Usage(format!("--get: no file has a service {}", answer.service))),
        None => Ok(plan),
    }
}

/// Checks a task definition. Returns the file as it was read, and its request with these images.
pub(super) fn definition(
    loaded: Loaded<RegisterTaskDefinitionRequest>,
    images: &[(String, String)],
) -> Result<(Loaded<RegisterTaskDefinitionRequest>, RegisterTaskDefinitionRequest), Failure> {
    // The images come first, because the file may have a placeholder that isn't a valid name.
    let request = with_images(&loaded.request, images).unwrap_or_else(|| loaded.request.clone());
    adapt::check_definition(&request, &loaded.source)?;
    Ok((loaded, request))
}

/// Refuses an `option` whose images are for a container that no task definition has.
pub(super) fn check_containers(
    option: &str,
    images: &[(String, String)],
    definitions: &[&RegisterTaskDefinitionRequest],
) -> Result<(), Failure> {
    let names: Vec<&str> =
        definitions.iter().flat_map(|one| &one.container_definitions).map(ContainerDefinition::name).collect();
    let Some((name, _)) = images.iter().find(|(name, _)| !names.contains(&name.as_str())) else { return Ok(()) };
    Err(Failure::Usage(format!("{option}: no task definition has a container {name}, only: {}", names.join(", "))))
}

/// Whether a new cluster on this machine has the resource. It has nothing but the machine's processor.
pub(super) fn is_on_this_machine(resource: &Resource) -> bool {
    let own = if cfg!(target_arch = "aarch64") { CpuArchitecture::Arm64 } else { CpuArchitecture::X8664 };
    *resource == Resource::Architecture(own)
}

fn note(file: &Path, change: &Change) -> String {
    let remedy = change.remedy.as_ref().map(|remedy| format!("; {remedy}")).unwrap_or_default();
    format!("{}: {}{remedy}", file.display(), change.text)
}

/// Asks ECS's rules, which the controllers would ask later.
fn check_service(request: &CreateServiceRequest, source: &Source) -> Result<(), LoadError> {
    let Err(error) = rules::create_service(&completed(request).0) else { return Ok(()) };
    let refusal = |request: &_| rules::create_service(&completed(request).0).err();
    let placed = source.blame(error.name.as_str(), &error.message, refusal);
    Err(LoadError::Wrong(placed.unwrap_or_else(|| format!("{}: {error}", source.name()))))
}

/// As `service create` sends it where no flag is given, with a desiredCount, and without what isn't here; with what was left out.
fn completed(request: &CreateServiceRequest) -> (CreateServiceRequest, Vec<Change>) {
    let mut whole = request.clone();
    CreateFlags::default().merge(None, &mut whole);
    let changes = adapt::adapt_service(&mut whole, &mut |one| is_on_this_machine(&one));
    (whole, changes)
}

/// Fixed ports of the host become free ones: `drydock up` or another job may hold them, and each would limit a service to one task
/// an instance.
fn fit_to_one_machine(request: &mut RegisterTaskDefinitionRequest) {
    let is_bridge = request.network_mode.is_none() || request.network_mode() == NetworkMode::Bridge;
    for container in &mut request.container_definitions {
        container.stop_timeout.get_or_insert(STOP_TIMEOUT_S);
        for mapping in container.port_mappings.iter_mut().filter(|mapping| is_bridge && mapping.host_port() != 0) {
            mapping.host_port = Some(0);
        }
    }
}

/// The task definition with other images, if it has one of the containers.
fn with_images(
    request: &RegisterTaskDefinitionRequest,
    images: &[(String, String)],
) -> Option<RegisterTaskDefinitionRequest> {
    let mut changed = request.clone();
    let mut any = false;
    for container in &mut changed.container_definitions {
        if let Some((_, image)) = images.iter().find(|(name, _)| name == container.name()) {
            container.image = Some(image.clone());
            any = true;
        }
    }
    any.then_some(changed)
}

fn planned(
    file: &Path,
    request: CreateServiceRequest,
    definitions: &[Definition],
    answers: &[Expected],
) -> Result<Planned, Failure> {
    let shown = file.display();
    let wrong = |text: String| Failure::Usage(format!("{shown}: {text}"));
    // Revisions and ARNs are those of another cluster.
    let family = name_of(request.task_definition()).split(':').next().unwrap_or_default().to_owned();
    let definition = definitions.iter().position(|one| one.request.family() == family);
    let definition = definition
        .ok_or_else(|| wrong(format!("its task definition {family:?} is in no file that --task-definition names")))?;
    let name = request.service_name().to_owned();
    let containers = &definitions[definition].request.container_definitions;
    let mut own = Vec::new();
    for answer in answers.iter().filter(|answer| answer.service == name) {
        let container = containers.iter().find(|container| ports(container).any(|port| port == i32::from(answer.port)));
        let container = container.ok_or_else(|| {
            let all: Vec<String> = containers.iter().flat_map(ports).map(|port| port.to_string()).collect();
            let all = if all.is_empty() { "none".to_owned() } else { all.join(", ") };
            Failure::Usage(format!("--get: {name} has no port {}; portMappings of {family}: {all}", answer.port))
        })?;
        own.push((answer.clone(), container.name().to_owned()));
    }
    if own.len() > ANSWERS_A_SERVICE_MAX {
        return Err(Failure::Usage(format!("--get: at most {ANSWERS_A_SERVICE_MAX} checks per service")));
    }
    Ok(Planned { name, request, definition, answers: own })
}

fn ports(container: &ContainerDefinition) -> impl Iterator<Item = i32> {
    container.port_mappings.iter().filter_map(|mapping| mapping.container_port)
}

/// A deployment that can't succeed shall end by itself, where the file doesn't say otherwise. There is no need to go back.
/// The first failure tells enough of a service that is alone; tasks of several may fail until the others' run.
fn add_breaker(request: &mut CreateServiceRequest, is_alone: bool) {
    let by_ecs = request.deployment_controller.is_none_or(|by| by.r#type() == DeploymentControllerType::Ecs);
    let configuration = request.deployment_configuration.get_or_insert_with(DeploymentConfiguration::default);
    let rolls = configuration.strategy.is_none() || configuration.strategy() == DeploymentStrategy::Rolling;
    if by_ecs && rolls && configuration.deployment_circuit_breaker.is_none() {
        let first = ThresholdConfiguration { r#type: Some(ThresholdType::Count.into()), value: Some(1) };
        configuration.deployment_circuit_breaker = Some(DeploymentCircuitBreaker {
            enable: Some(true),
            rollback: Some(false),
            threshold_configuration: is_alone.then_some(first),
            ..Default::default()
        });
    }
}
