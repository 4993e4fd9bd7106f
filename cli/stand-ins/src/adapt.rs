//! Adapts task definitions and services that were written for an AWS account to a cluster that lacks the account's resources.
//! `drydock ci`, rehearsals and the pytest plugin all use it, and differ only in which resources exist. No IO.

use drydock_client::load::{LoadError, Source};
use drydock_model::awslogs::Awslogs;
use drydock_model::capacity::is_fargate;
use drydock_model::deployment::strategy;
use drydock_model::error::AwsError;
use drydock_model::requests::deployment_configuration::has_function;
use drydock_model::requests::services::drop_empty;
use drydock_model::requests::task_sets::is_code_deploy;
use drydock_model::task_definition::validate_registration;
use drydock_proto::ecs::{
    AssignPublicIp, ContainerDefinition, CpuArchitecture, CreateServiceRequest, DeploymentStrategy, KeyValuePair,
    LaunchType, LogDriver, RegisterTaskDefinitionRequest,
};

use crate::task_needs::Needs;

/// Something outside a request that the request refers to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    /// A parameter or a secret, as `valueFrom` names it.
    Secret(String),
    /// A log group.
    LogGroup {
        /// Its region.
        region: String,
        /// Its name.
        name: String,
    },
    /// An object in S3, by ARN.
    Object(String),
    /// An access point of EFS, by id.
    AccessPoint(String),
    /// Machines with this kind of processor.
    Architecture(CpuArchitecture),
    /// A target group, by ARN.
    TargetGroup(String),
    /// The Lambda function of a lifecycle hook.
    Function(String),
    /// A Cloud Map service, by ARN.
    Registry(String),
    /// A Cloud Map namespace, by name or ARN.
    Namespace(String),
    /// A CloudWatch alarm, by name.
    Alarm(String),
    /// A capacity provider that is associated with the service's cluster.
    CapacityProvider(String),
    /// The default capacity provider strategy of the service's cluster.
    DefaultStrategy,
    /// A gateway that is associated with the service's cluster.
    Gateway,
}

/// Says whether a resource exists. If it always says no, it is asked about every resource that could matter.
pub type Exists<'a> = &'a mut dyn FnMut(Resource) -> bool;

/// One change to a request, for people.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// What was changed.
    pub text: String,
    /// How an option of `drydock ci` can make up for it.
    pub remedy: Option<String>,
}

impl From<String> for Change {
    fn from(text: String) -> Self {
        Self { text, remedy: None }
    }
}

/// Checks a task definition against ECS's rules, ignoring the features that [`adapt_definition`] always leaves out.
///
/// # Errors
/// The rule that it breaks, with the place in the file.
pub fn check_definition(request: &RegisterTaskDefinitionRequest, source: &Source) -> Result<(), LoadError> {
    fn refusal(request: &RegisterTaskDefinitionRequest) -> Option<AwsError> {
        let mut supported = request.clone();
        adapt_definition(&mut supported, &[], &mut |_| true);
        validate_registration(&supported).err()
    }
    let Some(error) = refusal(request) else { return Ok(()) };
    let placed = source.blame(error.name.as_str(), &error.message, refusal);
    Err(LoadError::Wrong(placed.unwrap_or_else(|| format!("{}: {error}", source.name()))))
}

/// Replaces or removes what a task definition needs and doesn't exist, and sets `variables` in every container.
pub fn adapt_definition(
    request: &mut RegisterTaskDefinitionRequest,
    variables: &[(String, String)],
    exists: Exists<'_>,
) -> Vec<Change> {
    let mut changes = Vec::new();
    let original = request.container_definitions.clone();
    let needs = Needs::of(&original);
    for container in &mut request.container_definitions {
        adapt_variables(container, variables, &needs, exists, &mut changes);
        adapt_logging(container, &needs, exists, &mut changes);
        let name = container.name().to_owned();
        let credentials = &mut container.repository_credentials;
        if credentials.take_if(|one| !exists(Resource::Secret(one.credentials_parameter().to_owned()))).is_some() {
            let text = format!("left out repositoryCredentials of {name}: images are pulled with your docker login");
            changes.push(text.into());
        }
    }
    adapt_volumes(request, exists, &mut changes);
    if let Some(platform) = &mut request.runtime_platform
        && platform.cpu_architecture() != CpuArchitecture::Unspecified
        && !exists(Resource::Architecture(platform.cpu_architecture()))
    {
        platform.cpu_architecture = None;
        changes.push("left out runtimePlatform.cpuArchitecture: no machine here has that processor".to_owned().into());
    }
    refresh_empty_lists(request);
    changes
}

fn adapt_variables(
    container: &mut ContainerDefinition,
    variables: &[(String, String)],
    needs: &Needs<'_>,
    exists: Exists<'_>,
    changes: &mut Vec<Change>,
) {
    let name = container.name().to_owned();
    container.secrets.retain(|secret| !variables.iter().any(|(given, _)| given == secret.name()));
    let missing = container.secrets.extract_if(.., |secret| !exists(Resource::Secret(secret.value_from().to_owned())));
    for secret in missing.collect::<Vec<_>>() {
        let (secret, value) = (secret.name(), needs.plain_text(secret.value_from()));
        let text = format!("the secret {secret} of {name} is {value:?}");
        changes.push(Change { text, remedy: Some(format!("--env {secret}=VALUE sets another")) });
        set(container, secret, &value);
    }
    variables.iter().for_each(|(name, value)| set(container, name, value));
    if removes(&mut container.environment_files, |file| !exists(Resource::Object(file.value().to_owned()))) {
        let text = format!("left out environmentFiles of {name} that aren't here");
        changes.push(Change { text, remedy: Some("--env sets variables".to_owned()) });
    }
}

fn set(container: &mut ContainerDefinition, name: &str, value: &str) {
    container.environment.retain(|variable| variable.name() != name);
    container.environment.push(KeyValuePair { name: Some(name.to_owned()), value: Some(value.to_owned()) });
}

fn adapt_logging(
    container: &mut ContainerDefinition,
    needs: &Needs<'_>,
    exists: Exists<'_>,
    changes: &mut Vec<Change>,
) {
    let name = container.name().to_owned();
    if let Some(router) = &mut container.firelens_configuration
        && router.options.get("config-file-type").is_some_and(|kind| kind == "s3")
        && !exists(Resource::Object(router.options.get("config-file-value").cloned().unwrap_or_default()))
    {
        router.options.retain(|option, _| !option.starts_with("config-file-"));
        changes.push(format!("left out the FireLens configuration file of {name}, which is in S3").into());
    }
    let group = Awslogs::of(container).filter(|log| !log.creates_group);
    let group = group.map(|log| (log.region.to_owned(), log.group.to_owned()));
    let Some(log) = &mut container.log_configuration else { return };
    if let Some((region, group)) = group
        && !exists(Resource::LogGroup { region, name: group.clone() })
    {
        log.options.insert("awslogs-create-group".to_owned(), "true".to_owned());
        changes.push(format!("{name} creates its log group {group}").into());
    }
    let missing = log.secret_options.extract_if(.., |secret| !exists(Resource::Secret(secret.value_from().to_owned())));
    let missing: Vec<_> = missing.collect();
    if log.log_driver() == LogDriver::Awsfirelens {
        for secret in missing {
            let value = needs.plain_text(secret.value_from());
            changes.push(format!("the log option {} of {name} is {value:?}", secret.name()).into());
            log.options.insert(secret.name().to_owned(), value);
        }
    } else if !missing.is_empty() {
        // Docker's own drivers connect before the container starts, and a made-up token would be refused.
        container.log_configuration = None;
        changes.push(format!("left out logConfiguration of {name}, whose secretOptions aren't here").into());
    }
}

fn adapt_volumes(request: &mut RegisterTaskDefinitionRequest, exists: Exists<'_>, changes: &mut Vec<Change>) {
    for volume in &mut request.volumes {
        let name = volume.name().to_owned();
        if let Some(access) = volume.efs_volume_configuration.as_mut().and_then(|efs| efs.authorization_config.as_mut())
            && access
                .access_point_id
                .take_if(|id| !id.is_empty() && !exists(Resource::AccessPoint(id.clone())))
                .is_some()
        {
            changes.push(format!("the volume {name} mounts its file system without the access point").into());
        }
    }
}

/// A request remembers which lists its file had as `[]`, and is refused if one of them has been filled or removed since.
pub fn refresh_empty_lists(request: &mut RegisterTaskDefinitionRequest) {
    let again = serde_json::to_value(&*request).and_then(serde_json::from_value::<RegisterTaskDefinitionRequest>);
    request.given_empty = again.map(|again| again.given_empty).unwrap_or_default();
    // The console writes `"tags": []`, which ECS refuses and deployment tools leave out.
    request.given_empty.retain(|list| list != "tags[]");
}

/// Whether a service is meant for Fargate. One that leaves this to its cluster shows it by settings that only Fargate has.
#[must_use]
pub fn is_on_fargate(request: &CreateServiceRequest) -> bool {
    if let Some(first) = request.capacity_provider_strategy.first() {
        return is_fargate(first.capacity_provider());
    }
    if request.launch_type.is_some() {
        return request.launch_type() == LaunchType::Fargate;
    }
    let network = request.network_configuration.as_ref().and_then(|network| network.awsvpc_configuration.as_ref());
    !request.platform_version().is_empty()
        || network.is_some_and(|vpc| vpc.assign_public_ip() == AssignPublicIp::Enabled)
}

/// Replaces or removes what a service needs and doesn't exist. The caller chooses its cluster and its task definition.
pub fn adapt_service(request: &mut CreateServiceRequest, exists: Exists<'_>) -> Vec<Change> {
    let mut changes = Vec::new();
    drop_empty(request);
    adapt_capacity(request, exists, &mut changes);
    adapt_deployment(request, exists, &mut changes);
    if removes(&mut request.service_registries, |one| !exists(Resource::Registry(one.registry_arn().to_owned()))) {
        changes.push("left out serviceRegistries, whose Cloud Map service isn't here".to_owned().into());
    }
    let connect = &mut request.service_connect_configuration;
    if connect.take_if(|one| one.enabled() && !exists(Resource::Namespace(one.namespace().to_owned()))).is_some() {
        changes.push("left out serviceConnectConfiguration, whose namespace isn't here".to_owned().into());
    }
    let alarms = request.deployment_configuration.as_mut().map(|configuration| &mut configuration.alarms);
    let mut has_any = |names: &[String]| names.iter().any(|name| exists(Resource::Alarm(name.clone())));
    if alarms.and_then(|alarms| alarms.take_if(|one| one.enable() && !has_any(&one.alarm_names))).is_some() {
        changes.push("left out deploymentConfiguration.alarms, whose alarms aren't here".to_owned().into());
    }
    if removes(&mut request.vpc_lattice_configurations, |_| true) {
        changes.push(unsupported("vpcLatticeConfigurations"));
    }
    if removes(&mut request.gateway_connectors, |_| !exists(Resource::Gateway)) {
        changes.push("left out gatewayConnectors, because the cluster has no gateway".to_owned().into());
        if request.load_balancers.is_empty() {
            changes.extend(make_rolling(request));
        }
    }
    changes
}

fn adapt_capacity(request: &mut CreateServiceRequest, exists: Exists<'_>, changes: &mut Vec<Change>) {
    let on_fargate = is_on_fargate(request);
    let providers = request.capacity_provider_strategy.iter().map(|item| item.capacity_provider().to_owned());
    let missing = providers.filter(|name| !exists(Resource::CapacityProvider(name.clone()))).count();
    let relies_on_default = request.launch_type.is_none() && request.capacity_provider_strategy.is_empty();
    let replaced = if missing > 0 {
        "capacityProviderStrategy"
    } else if relies_on_default && on_fargate && !exists(Resource::DefaultStrategy) {
        "the cluster's default capacity provider strategy"
    } else {
        return;
    };
    let (launch_type, name) = if on_fargate { (LaunchType::Fargate, "FARGATE") } else { (LaunchType::Ec2, "EC2") };
    request.capacity_provider_strategy.clear();
    request.launch_type = Some(launch_type.into());
    changes.push(format!("launchType {name} takes the place of {replaced}").into());
}

fn adapt_deployment(request: &mut CreateServiceRequest, exists: Exists<'_>, changes: &mut Vec<Change>) {
    let hooks = request.deployment_configuration.as_mut().and_then(|one| one.lifecycle_hooks.as_mut());
    if let Some(hooks) = hooks
        && removes(&mut hooks.items, |hook| {
            has_function(hook) && !exists(Resource::Function(hook.hook_target_arn().to_owned()))
        })
    {
        changes.push("left out lifecycleHooks whose Lambda functions aren't here".to_owned().into());
    }
    // A Classic Load Balancer has no target group.
    let mut is_missing = |arn: &str| arn.is_empty() || !exists(Resource::TargetGroup(arn.to_owned()));
    if !removes(&mut request.load_balancers, |balancer| is_missing(balancer.target_group_arn())) {
        return;
    }
    let text = "left out loadBalancers whose target groups aren't here".to_owned();
    changes.push(Change { text, remedy: Some("--get sends requests to the tasks".to_owned()) });
    if request.load_balancers.is_empty() {
        // ECS takes a role only together with load balancers.
        request.role = None;
        changes.extend(make_rolling(request));
    }
}

/// Replaces a deployment that shifts traffic between target groups with a rolling one.
pub fn make_rolling(request: &mut CreateServiceRequest) -> Option<Change> {
    if request.deployment_controller.take_if(|controller| is_code_deploy(Some(controller))).is_some() {
        return Some("a rolling deployment takes the place of CodeDeploy's".to_owned().into());
    }
    let configuration = request.deployment_configuration.as_mut()?;
    let replaced = strategy(configuration);
    if replaced == DeploymentStrategy::Rolling {
        return None;
    }
    configuration.set_strategy(DeploymentStrategy::Rolling);
    configuration.bake_time_in_minutes = None;
    configuration.lifecycle_hooks = None;
    configuration.linear_configuration = None;
    configuration.canary_configuration = None;
    let replaced = replaced.as_str_name().trim_start_matches("DEPLOYMENT_STRATEGY_");
    Some(format!("a rolling deployment takes the place of {replaced}").into())
}

/// Removes the items that match, and says whether there were any.
fn removes<T>(items: &mut Vec<T>, mut matches: impl FnMut(&T) -> bool) -> bool {
    items.extract_if(.., |item| matches(item)).count() > 0
}

fn unsupported(field: &str) -> Change {
    format!("left out {field}, which Drydock doesn't support").into()
}
