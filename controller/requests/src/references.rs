//! What requests refer to by ARN or by a cluster's name: whatever can be of no use in this region and account is refused before
//! anything is looked for, by reads and writes alike, in ECS's words.
//!
//! ECS judges every request in one order: its form, the region and account of its ARNs, its cluster, the resource in that cluster, the
//! resource's status, and last the resources of other services.

use drydock_model::arn::{EcsArn, Resource, Scope, check_scope, short_name};
use drydock_model::error::AwsError;
use drydock_model::error::Origin::Gap;
use drydock_model::managed;
use drydock_model::requests::capacity_providers;
use drydock_model::requests::clusters::check_reference;
use drydock_proto::ecs::{AttachmentStateChange, Attribute, CapacityProviderStrategyItem};
use drydock_state::query::Query;

use crate::Request;

/// Refuses a request that refers to another region or account, or to a cluster by what can't be a name.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check(request: &Request, scope: &Scope) -> Result<(), AwsError> {
    let References { cluster, others } = of(request);
    let providers = providers(request);
    let all = cluster.into_iter().chain(others).chain(within(request)).chain(providers.iter().copied());
    all.into_iter().try_for_each(|text| check_scope(scope, text))?;
    cluster.map_or(Ok(()), check_reference)?;
    check_unreserved(request, cluster)?;
    // Else it would be taken for the provider that has its name.
    providers.into_iter().find(|name| is_something_else(name)).map_or(Ok(()), |name| Err(no_provider(request, name)))
}

/// Whether a request names a cluster that isn't ACTIVE. It will be refused for that before anything else is looked up.
pub(crate) fn names_unusable_cluster(query: &Query<'_>, request: &Request) -> bool {
    of(request).cluster.is_some_and(|name| !name.is_empty() && query.cluster(Some(name)).is_err())
}

/// Providers exist outside of clusters, but a request that names a cluster is still refused for that cluster first.
pub(crate) fn look_up_cluster_of_provider(query: &Query<'_>, request: &Request) -> Result<(), AwsError> {
    let is_about_provider = matches!(request, Request::CreateCapacityProvider(_) | Request::UpdateCapacityProvider(_));
    match of(request).cluster {
        Some(name) if is_about_provider && !name.is_empty() => query.cluster(Some(name)).map(drop),
        _ => Ok(()),
    }
}

/// Clients can read managed tasks and run commands in them, but can't change their cluster or their family.
fn check_unreserved(request: &Request, cluster: Option<&str>) -> Result<(), AwsError> {
    let changed = match request {
        Request::CreateCluster(request) => request.cluster_name.as_deref(),
        Request::RegisterTaskDefinition(request) => request.family.as_deref(),
        Request::ExecuteCommand(_) => None,
        _ => cluster.filter(|_| request.is_write()),
    };
    if changed.map(short_name) == Some(managed::CLUSTER) {
        let text =
            format!("The name {} is reserved for the tasks of databases, caches and functions.", managed::CLUSTER);
        return Err(AwsError::invalid_parameter(Gap, text));
    }
    Ok(())
}

/// Whether it is an ARN, and no capacity provider's.
fn is_something_else(text: &str) -> bool {
    text.starts_with("arn:") && !matches!(text.parse(), Ok(EcsArn { resource: Resource::CapacityProvider(_), .. }))
}

/// The refusal of a capacity provider that isn't there.
fn no_provider(request: &Request, name: &str) -> AwsError {
    match request {
        Request::UpdateCapacityProvider(_) => capacity_providers::none_to_update(name),
        Request::DeleteCapacityProvider(_) => capacity_providers::none_to_delete(name),
        _ => capacity_providers::none_to_use(name),
    }
}

/// What one request refers to.
#[derive(Default)]
struct References<'a> {
    /// The cluster in which it looks for the others.
    cluster: Option<&'a str>,
    others: Vec<&'a str>,
}

/// Takes the members of each request that name something: `OPERATION: cluster, TEXTS; LISTS`.
macro_rules! references {
    ($asked:expr; $($operation:ident: $($cluster:ident)?, $($text:ident)*; $($list:ident)*,)+) => {
        match $asked {
            $(Request::$operation(request) => {
                let others: &[Vec<&str>] = &[
                    $(request.$text.as_deref().into_iter().collect(),)*
                    $(request.$list.iter().map(String::as_str).collect(),)*
                ];
                References { cluster: None$(.or(request.$cluster.as_deref()))?, others: others.concat() }
            })+
            _ => References::default(),
        }
    };
}

/// Tags are another matter: TagResource and its like take nothing but ARNs, and say so themselves where one is of no use.
fn of(request: &Request) -> References<'_> {
    references! { request;
        DeleteCluster: cluster, ; ,
        UpdateCluster: cluster, ; ,
        UpdateClusterSettings: cluster, ; ,
        PutClusterCapacityProviders: cluster, ; ,
        CreateCapacityProvider: cluster, ; ,
        UpdateCapacityProvider: cluster, ; ,
        DescribeCapacityProviders: cluster, ; capacity_providers,
        DeregisterTaskDefinition: , task_definition; ,
        DeleteTaskDefinitions: , ; task_definitions,
        DescribeTaskDefinition: , task_definition; ,
        RunTask: cluster, task_definition; ,
        StartTask: cluster, task_definition; container_instances,
        StopTask: cluster, task; ,
        DescribeClusters: , ; clusters,
        DescribeTasks: cluster, ; tasks,
        ListTasks: cluster, container_instance service_name; ,
        ExecuteCommand: cluster, task; ,
        GetTaskProtection: cluster, ; tasks,
        UpdateTaskProtection: cluster, ; tasks,
        CreateService: cluster, task_definition; ,
        UpdateService: cluster, service task_definition; ,
        DeleteService: cluster, service; ,
        DescribeServices: cluster, ; services,
        ListServices: cluster, ; ,
        ListServiceDeployments: cluster, service; ,
        DescribeServiceDeployments: , ; service_deployment_arns,
        DescribeServiceRevisions: , ; service_revision_arns,
        StopServiceDeployment: , service_deployment_arn; ,
        ContinueServiceDeployment: , service_deployment_arn; ,
        CreateTaskSet: cluster, service task_definition; ,
        UpdateTaskSet: cluster, service task_set; ,
        DeleteTaskSet: cluster, service task_set; ,
        DescribeTaskSets: cluster, service; task_sets,
        UpdateServicePrimaryTaskSet: cluster, service primary_task_set; ,
        RegisterContainerInstance: cluster, container_instance_arn; ,
        DeregisterContainerInstance: cluster, container_instance; ,
        DescribeContainerInstances: cluster, ; container_instances,
        ListContainerInstances: cluster, ; ,
        UpdateContainerInstancesState: cluster, ; container_instances,
        UpdateContainerAgent: cluster, container_instance; ,
        DiscoverPollEndpoint: cluster, container_instance; ,
        ListAttributes: cluster, ; ,
        SubmitTaskStateChange: cluster, task; ,
        SubmitContainerStateChange: cluster, task; ,
        SubmitAttachmentStateChanges: cluster, ; ,
        PutAttributes: cluster, ; ,
        DeleteAttributes: cluster, ; ,
    }
}

/// What the structures of a request's lists refer to.
fn within(request: &Request) -> Vec<&str> {
    fn targets(all: &[Attribute]) -> Vec<&str> {
        all.iter().map(Attribute::target_id).collect()
    }
    fn attachments(all: &[AttachmentStateChange]) -> Vec<&str> {
        all.iter().map(AttachmentStateChange::attachment_arn).collect()
    }
    match request {
        Request::PutAttributes(request) => targets(&request.attributes),
        Request::DeleteAttributes(request) => targets(&request.attributes),
        Request::SubmitTaskStateChange(request) => attachments(&request.attachments),
        Request::SubmitAttachmentStateChanges(request) => attachments(&request.attachments),
        _ => Vec::new(),
    }
}

/// The capacity providers that a request changes or uses.
fn providers(request: &Request) -> Vec<&str> {
    let (named, strategy): (&[String], &[CapacityProviderStrategyItem]) = match request {
        Request::UpdateCapacityProvider(request) => return vec![request.name()],
        Request::DeleteCapacityProvider(request) => return vec![request.capacity_provider()],
        Request::CreateCluster(request) => (&request.capacity_providers, &request.default_capacity_provider_strategy),
        Request::PutClusterCapacityProviders(request) => {
            (&request.capacity_providers, &request.default_capacity_provider_strategy)
        }
        Request::RunTask(request) => (&[], &request.capacity_provider_strategy),
        Request::CreateService(request) => (&[], &request.capacity_provider_strategy),
        Request::CreateTaskSet(request) => (&[], &request.capacity_provider_strategy),
        Request::UpdateService(request) => {
            (&[], request.capacity_provider_strategy.as_ref().map(|list| &list.items[..]).unwrap_or_default())
        }
        _ => (&[], &[]),
    };
    let used = strategy.iter().map(CapacityProviderStrategyItem::capacity_provider);
    named.iter().map(String::as_str).chain(used).collect()
}
