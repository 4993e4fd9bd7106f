//! The ways in which tasks start. The rules examine each way once, however many tasks it has started.

use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_kit::{Query, State};
use drydock_model::arn::short_name;
use drydock_model::status::ServiceStatus;
use drydock_proto::control::FindingResource;
use drydock_proto::ecs::{
    AwsVpcConfiguration, CapacityProviderStrategyItem, DescribeTaskDefinitionRequest, LaunchType, RunTaskRequest,
    TaskDefinition, TaskManagedEbsVolumeConfiguration, TaskOverride, TaskVolumeConfiguration,
};
use drydock_services::{DaemonInEffect, daemons_in_effect};
use drydock_state::DefinitionKey;
use drydock_state::row::{ClusterRow, DefinitionRow, RevisionRow, ServiceRow, TaskLaunch, TaskRow};

use crate::account::{Account, Unreadable};

pub(crate) const DAEMON_TYPE: &str = "AWS::ECS::Daemon";
pub(crate) const DAEMON_DEFINITION_TYPE: &str = "AWS::ECS::DaemonTaskDefinition";

/// What starts the tasks of a [`Workload`].
#[derive(Debug, Clone, Copy)]
pub enum Starter<'a> {
    /// A service, with a revision that it is meant to run.
    Service(&'a ServiceRow, &'a RevisionRow),
    /// RunTask or StartTask has started this task.
    Task(&'a TaskRow),
    /// A rule, a schedule or a workflow, which is the workload's resource.
    Automation,
    /// A daemon, which is the workload's resource.
    Daemon,
}

/// A task definition with the settings under which it runs.
#[derive(Debug, Clone)]
pub struct Workload<'a> {
    /// The service, the daemon or the automation. For a standalone task, it is the task definition.
    pub resource: FindingResource,
    /// What starts the tasks.
    pub starter: Starter<'a>,
    /// Where they start.
    pub cluster: &'a ClusterRow,
    /// What they run.
    pub definition: Arc<TaskDefinition>,
    /// The same task definition, as a finding names it.
    pub definition_resource: FindingResource,
    /// FARGATE also stands for Fargate's capacity providers.
    pub launch_type: LaunchType,
    /// Only Fargate has one. `None` means the latest.
    pub platform_version: Option<String>,
    /// Only the network mode `awsvpc` has one.
    pub network: Option<AwsVpcConfiguration>,
    /// Services have none.
    pub overrides: Option<TaskOverride>,
    /// Whether ECS Exec is enabled.
    pub has_exec: bool,
    /// The names of the capacity providers. The list is empty if the launch type alone decides.
    pub providers: Vec<String>,
    /// The EBS volume that each task gets.
    pub ebs_volume: Option<TaskManagedEbsVolumeConfiguration>,
}

impl<'a> Workload<'a> {
    /// The workload of one task, which may belong to a service. `None` if its cluster or its definition is gone.
    #[must_use]
    pub fn of_task(account: &Account<'a>, task: &'a TaskRow) -> Option<Self> {
        let state = account.query.state;
        let cluster = state.cluster(task.key.cluster)?;
        let definition = state.definition(&task.definition)?;
        let mut workload = Self::new(account, Starter::Task(task), cluster, definition);
        workload.providers.extend(task.capacity_provider.as_deref().map(str::to_owned));
        if let Some(name) = task.daemon() {
            let arn = daemon_arn(&account.query, cluster, name);
            workload.resource = account.resource(DAEMON_TYPE, &arn, name);
            workload.definition_resource = daemon_definition(account, &workload.definition_resource.id);
        }
        Some(workload.launched_as(&task.launch))
    }

    /// A daemon is examined even while its capacity providers have no instance.
    fn of_daemon(account: &Account<'a>, daemon: DaemonInEffect) -> Option<Self> {
        let cluster = account.query.cluster(Some(&daemon.cluster)).ok()?;
        Some(Self {
            resource: account.resource(DAEMON_TYPE, &daemon.arn, &daemon.name),
            starter: Starter::Daemon,
            cluster,
            definition: Arc::new(daemon.definition),
            definition_resource: daemon_definition(account, &daemon.definition_arn),
            launch_type: LaunchType::ManagedInstances,
            platform_version: None,
            network: None,
            overrides: None,
            has_exec: daemon.enable_execute_command,
            providers: daemon.providers,
            ebs_volume: None,
        })
    }

    /// The workload of a service's revision. `None` if its cluster or its definition is gone.
    #[must_use]
    pub fn of_revision(account: &Account<'a>, service: &'a ServiceRow, revision: &'a RevisionRow) -> Option<Self> {
        let state = account.query.state;
        let cluster = state.cluster(service.key.cluster)?;
        let definition = state.definition(&revision.definition)?;
        let arn = account.query.arns(cluster).service(&service.name);
        let mut workload = Self::new(account, Starter::Service(service, revision), cluster, definition);
        workload.resource = account.resource("AWS::ECS::Service", &arn, &service.name);
        workload.providers = provider_names(&revision.document.capacity_provider_strategy);
        Some(workload.launched_as(&revision.launch))
    }

    /// The workload of a request that automation makes. `None` if its cluster or its definition isn't known.
    #[must_use]
    pub fn of_request(account: &Account<'a>, owner: &FindingResource, request: &RunTaskRequest) -> Option<Self> {
        let cluster = account.query.cluster(Some(request.cluster.as_deref()?)).ok()?;
        let definition = find_definition(account, request.task_definition())?;
        let providers = match request.capacity_provider_strategy.as_slice() {
            [] if request.launch_type.is_none() => provider_names(&cluster.document.default_capacity_provider_strategy),
            strategy => provider_names(strategy),
        };
        Some(Self {
            resource: owner.clone(),
            launch_type: launch_type(account, request, cluster, &providers),
            providers,
            ebs_volume: ebs_volume(&request.volume_configurations),
            platform_version: request.platform_version.clone().filter(|version| version != "LATEST"),
            network: request.network_configuration.as_ref().and_then(|network| network.awsvpc_configuration.clone()),
            overrides: request.overrides.clone(),
            has_exec: request.enable_execute_command(),
            ..Self::new(account, Starter::Automation, cluster, definition)
        })
    }

    /// The revision of the service that starts the tasks, if a service does.
    pub(crate) fn revision(&self, state: &'a State) -> Option<&'a RevisionRow> {
        match self.starter {
            Starter::Service(_, revision) => Some(revision),
            Starter::Task(task) => {
                let owner = task.service?;
                state.revision(owner.service.revision(owner.revision)).map(|row| &**row)
            }
            Starter::Automation | Starter::Daemon => None,
        }
    }

    fn new(account: &Account<'a>, starter: Starter<'a>, cluster: &'a ClusterRow, row: &'a DefinitionRow) -> Self {
        let arn = account.query.arns(cluster).definition(&row.key);
        let definition_resource = account.resource("AWS::ECS::TaskDefinition", &arn, &row.key.family);
        Self {
            resource: definition_resource.clone(),
            starter,
            cluster,
            definition: Arc::clone(&row.document),
            definition_resource,
            launch_type: LaunchType::Ec2,
            platform_version: None,
            network: None,
            overrides: None,
            has_exec: false,
            providers: Vec::new(),
            ebs_volume: None,
        }
    }

    fn launched_as(self, launch: &TaskLaunch) -> Self {
        Self {
            launch_type: launch.launch_type,
            platform_version: launch.platform_version.as_deref().map(str::to_owned),
            network: launch.network_configuration.as_ref().and_then(|network| network.awsvpc_configuration.clone()),
            overrides: launch.overrides.clone(),
            has_exec: launch.enable_execute_command,
            ebs_volume: ebs_volume(&launch.volume_configurations),
            ..self
        }
    }

    /// Whether the tasks may run on a group of instances of their cluster, which may belong to a capacity provider.
    pub(crate) fn may_use(&self, provider: Option<&str>, is_managed: bool) -> bool {
        if self.providers.is_empty() {
            return is_managed == (self.launch_type == LaunchType::ManagedInstances);
        }
        self.providers.iter().any(|name| Some(name.as_str()) == provider)
    }

    /// The name or the ARN of the execution role.
    #[must_use]
    pub fn execution_role(&self) -> Option<&str> {
        let overridden = self.overrides.as_ref().and_then(|overrides| overrides.execution_role_arn.as_deref());
        overridden.or(self.definition.execution_role_arn.as_deref()).filter(|role| !role.is_empty())
    }

    /// The name or the ARN of the task role.
    #[must_use]
    pub fn task_role(&self) -> Option<&str> {
        let overridden = self.overrides.as_ref().and_then(|overrides| overrides.task_role_arn.as_deref());
        overridden.or(self.definition.task_role_arn.as_deref()).filter(|role| !role.is_empty())
    }
}

/// The task definition that RunTask would choose for a family, a revision or an ARN.
pub(crate) fn find_definition<'a>(account: &Account<'a>, name: &str) -> Option<&'a DefinitionRow> {
    let request = DescribeTaskDefinitionRequest { task_definition: Some(name.to_owned()), ..Default::default() };
    let described = account.query.describe_task_definition(&request).ok()?.task_definition?;
    let state = account.query.state;
    let key = DefinitionKey {
        scope: state.scope_id(account.query.scope)?,
        family: described.family().into(),
        revision: described.revision().try_into().ok()?,
    };
    state.definition(&key).map(|row| &**row)
}

fn launch_type(
    account: &Account<'_>,
    request: &RunTaskRequest,
    cluster: &ClusterRow,
    providers: &[String],
) -> LaunchType {
    match providers.first().map(String::as_str) {
        _ if request.launch_type.is_some() => request.launch_type(),
        Some("FARGATE" | "FARGATE_SPOT") => LaunchType::Fargate,
        Some(name) if account.query.state.managed_provider(cluster.id, name).is_some() => LaunchType::ManagedInstances,
        _ => LaunchType::Ec2,
    }
}

fn provider_names(strategy: &[CapacityProviderStrategyItem]) -> Vec<String> {
    strategy.iter().map(|item| short_name(item.capacity_provider()).to_owned()).collect()
}

fn ebs_volume(configurations: &[TaskVolumeConfiguration]) -> Option<TaskManagedEbsVolumeConfiguration> {
    configurations.iter().find_map(|volume| volume.managed_ebs_volume.clone())
}

pub(crate) fn daemon_arn(query: &Query<'_>, cluster: &ClusterRow, name: &str) -> String {
    query.arns(cluster).service(name).replacen(":service/", ":daemon/", 1)
}

fn daemon_definition(account: &Account<'_>, arn: &str) -> FindingResource {
    let name = short_name(arn);
    account.resource(DAEMON_DEFINITION_TYPE, arn, name.split_once(':').map_or(name, |(family, _)| family))
}

pub(crate) fn all<'a>(account: &Account<'a>) -> Result<Vec<Workload<'a>>, Unreadable> {
    let state = account.query.state;
    let mut workloads = Vec::new();
    let clusters = state.scope_id(account.query.scope).into_iter().flat_map(|scope| state.clusters(scope, None));
    for cluster in clusters.filter(|cluster| cluster.is_listed()) {
        for service in state.services(cluster.id, None).filter(|service| service.status == ServiceStatus::Active) {
            workloads.extend(of_service(account, service));
        }
        if !account.is_configuration_only {
            workloads.extend(standalone(account, cluster));
        }
    }
    for daemon in daemons_in_effect(state, account.query.scope) {
        workloads.extend(Workload::of_daemon(account, daemon));
    }
    for (owner, request) in account.automation()?.task_requests() {
        workloads.extend(Workload::of_request(account, owner, request));
    }
    Ok(workloads)
}

fn of_service<'a>(account: &Account<'a>, service: &'a ServiceRow) -> Vec<Workload<'a>> {
    let state = account.query.state;
    let numbers: Vec<u64> = if service.has_task_sets() {
        state.task_sets(service.key).filter(|set| !set.draining).map(|set| set.revision).collect()
    } else {
        vec![service.target_revision]
    };
    let revisions = numbers.into_iter().filter_map(|number| state.revision(service.key.revision(number)));
    revisions.filter_map(|revision| Workload::of_revision(account, service, revision)).collect()
}

/// The newest standalone task of each family. A migration has usually stopped before anybody checks, so a stopped task
/// counts until its task definition is replaced or deregistered.
fn standalone<'a>(account: &Account<'a>, cluster: &ClusterRow) -> Vec<Workload<'a>> {
    let mut tasks: Vec<_> = account
        .query
        .state
        .tasks(cluster.id)
        .filter(|task| {
            task.service.is_none() && task.daemon().is_none() && !drydock_model::local::is_trial(&task.group)
        })
        .collect();
    tasks.sort_by_key(|task| std::cmp::Reverse(task.times.created_at));
    let mut families = BTreeSet::new();
    let newest = tasks.into_iter().filter(|task| families.insert(&task.definition.family));
    let is_current = |task: &TaskRow| {
        find_definition(account, &task.definition.family).is_some_and(|latest| latest.key == task.definition)
    };
    newest
        .filter(|task| !task.is_stopped() || is_current(task))
        .filter_map(|task| Workload::of_task(account, task))
        .collect()
}
