//! The requests to ECS that AWS refuses, or may refuse.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::{Advisory, AwsError, Basis, Query, Restriction};
use drydock_model::arn::short_name;
use drydock_model::capacity::is_fargate;
use drydock_model::doubts::{Doubtful as _, REBALANCED_TASK_SETS};
use drydock_model::requests::{agent, services};
use drydock_proto::ecs;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub(crate) static PROVIDER_OF_TASK: Restriction = Restriction::new(&["ecs:RunTask"],
|_, _| {
        Err(AwsError::invalid_parameter(
            Aws,
            "The specified capacity provider strategy cannot contain a capacity provider that is not associated with the \
             cluster. Associate the capacity provider with the cluster or specify a valid capacity provider and try again.",
        ))
    }).only_if(|query, request| typed(request).is_some_and(|request| has_unlisted_provider(query, &request)));

pub(crate) static EXTERNAL_COUNT: Restriction = Restriction::new(&["ecs:CreateService"], |_, _| {
    Err(services::no_desired_count())
})
.only_if(|_, request| request["deploymentController"]["type"] == "EXTERNAL" && request["desiredCount"].is_null());

pub(crate) static DELETED_DEFINITION: Restriction = Restriction::new(&["ecs:DeregisterTaskDefinition"], |_, _| {
    Err(AwsError::client(Aws, "The task definition is in the process of being deleted."))
})
.only_if(|query, request| {
    let definition = typed(request).and_then(|request| query.describe_task_definition(&request).ok()?.task_definition);
    definition.is_some_and(|definition| definition.status() == ecs::TaskDefinitionStatus::DeleteInProgress)
});

pub(crate) static IDENTITY_DOCUMENT: Advisory = Advisory {
    name: "ecs-identity-document",
    operations: &["ecs:RegisterContainerInstance"],
    resource_type: "AWS::API::Operation",
    resource: |_, request| {
        let request: ecs::RegisterContainerInstanceRequest = typed(request)?;
        request.instance_identity_document().is_empty().then(|| "RegisterContainerInstance".to_owned())
    },
    judge: |_, _| {
        Err(AwsError::invalid_parameter(Aws, "The identity document and identity document signature were not valid."))
    },
    basis: Basis::Lenient,
    ..Advisory::INFERRED
};

pub(crate) static ATTRIBUTE_VALUE: Restriction = Restriction::new(
    &["ecs:DeleteAttributes"],
    // The grammar is AWS's.
    |_, _| Err(AwsError::invalid_parameter(Aws, "Attribute values are not an accepted for this request")),
)
.only_if(|_, request| {
    typed::<ecs::DeleteAttributesRequest>(request)
        .is_some_and(|request| request.attributes.iter().any(|one| !one.value().is_empty()))
});

pub(crate) static REPORTED_CONTAINER: Restriction =
    Restriction::new(&["ecs:SubmitTaskStateChange"], |query, request| {
        unknown_container(query, request).map_or(Ok(()), Err)
    });

pub(crate) static DOUBTED_SERVICE: Advisory = Advisory {
    name: "ecs-doubted-service",
    operations: &["ecs:CreateService", "ecs:UpdateService"],
    resource_type: "AWS::ECS::Service",
    resource: |query, request| doubt_about_service(query, request).map(|(service, _)| service),
    judge: |query, request| doubted(doubt_about_service(query, request).map(|(_, doubt)| doubt)),
    ..Advisory::INFERRED
};

pub(crate) static DOUBTED_DELETION: Advisory = Advisory {
    name: "ecs-doubted-deletion",
    operations: &["ecs:DeleteService"],
    resource_type: "AWS::ECS::Service",
    resource: |query, request| {
        let request: ecs::DeleteServiceRequest = typed(request)?;
        let service = query.service(query.cluster(request.cluster.as_deref()).ok()?, request.service()).ok()?;
        let has_task_sets = service.is_external() && !query.render_service(service).task_sets.is_empty();
        (has_task_sets && !request.force()).then(|| service.name.to_string())
    },
    judge: |_, _| doubted(Some("A service that still has task sets is deleted without force.")),
    ..Advisory::INFERRED
};

pub(crate) static DOUBTED_DEFINITION: Advisory = Advisory {
    name: "ecs-doubted-definition",
    operations: &["ecs:RegisterTaskDefinition"],
    resource_type: "AWS::ECS::TaskDefinition",
    resource: |_, request| {
        let request: ecs::RegisterTaskDefinitionRequest = typed(request)?;
        request.doubt().and(request.family)
    },
    judge: |_, request| {
        doubted(typed::<ecs::RegisterTaskDefinitionRequest>(request).and_then(|request| request.doubt()))
    },
    ..Advisory::INFERRED
};

pub(crate) static DOUBTED_PROTECTION: Advisory = Advisory {
    name: "ecs-doubted-protection",
    operations: &["ecs:UpdateTaskProtection"],
    resource_type: "AWS::API::Operation",
    resource: |_, request| {
        typed::<ecs::UpdateTaskProtectionRequest>(request)?.doubt().map(|_| "UpdateTaskProtection".to_owned())
    },
    judge: |_, request| doubted(typed::<ecs::UpdateTaskProtectionRequest>(request).and_then(|request| request.doubt())),
    ..Advisory::INFERRED
};

fn doubted(doubt: Option<&str>) -> Result<(), AwsError> {
    doubt.map_or(Ok(()), |doubt| Err(AwsError::invalid_parameter(Gap, doubt)))
}

/// The service's name, and the doubt about its creation or update.
fn doubt_about_service(query: &Query<'_>, request: &Value) -> Option<(String, &'static str)> {
    if request.get("serviceName").is_some() {
        let request: ecs::CreateServiceRequest = typed(request)?;
        return Some((request.service_name().to_owned(), request.doubt()?));
    }
    let request: ecs::UpdateServiceRequest = typed(request)?;
    let service = query.service(query.cluster(request.cluster.as_deref()).ok()?, request.service()).ok()?;
    let rebalances = request.availability_zone_rebalancing() == ecs::AvailabilityZoneRebalancing::Enabled;
    let keeps_task_sets = service.has_task_sets() && request.deployment_controller.is_none();
    let doubt = request.doubt().or((rebalances && keeps_task_sets).then_some(REBALANCED_TASK_SETS))?;
    Some((service.name.to_string(), doubt))
}

/// The entrance has read the same request, so this doesn't fail.
fn typed<R: DeserializeOwned>(request: &Value) -> Option<R> {
    R::deserialize(request).ok()
}

/// Whether the task asks for a provider of Fargate that the cluster doesn't list. Services aren't judged, because templates that are
/// tested on AWS use these providers in a cluster that lists none.
fn has_unlisted_provider(query: &Query<'_>, request: &ecs::RunTaskRequest) -> bool {
    let Ok(cluster) = query.cluster(request.cluster.as_deref()) else { return false };
    let mut providers = request.capacity_provider_strategy.iter().map(|item| short_name(item.capacity_provider()));
    let is_listed = |name: &str| cluster.document.capacity_providers.iter().any(|listed| listed == name);
    providers.any(|name| is_fargate(name) && !is_listed(name))
}

fn unknown_container(query: &Query<'_>, request: &Value) -> Option<AwsError> {
    let request: ecs::SubmitTaskStateChangeRequest = typed(request)?;
    let tasks = vec![request.task().to_owned()];
    let description = ecs::DescribeTasksRequest { cluster: request.cluster.clone(), tasks, ..Default::default() };
    let task = query.describe_tasks(&description).ok()?.tasks.pop()?;
    let mut names = request.containers.iter().map(ecs::ContainerStateChange::container_name);
    let unknown = names.find(|name| !task.containers.iter().any(|container| container.name() == *name))?;
    // A report about a Fargate task is denied before its containers are looked at.
    (task.launch_type() != ecs::LaunchType::Fargate).then(|| agent::no_container(unknown, request.task()))
}
