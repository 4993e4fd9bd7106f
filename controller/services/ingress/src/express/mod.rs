//! Express Mode's writes. An Express service is an ordinary ECS service whose requests are composed here.

pub(crate) mod automation;
pub(crate) mod definition;
pub(crate) mod description;
pub(crate) mod resources;

use std::sync::Arc;

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::Premise;
use drydock_kit::resources::ingress::{DEFAULT_HEALTH_CHECK_PATH, DEFAULT_SCALING};
use drydock_kit::{Apply, AwsError, ExceptionName, Millis, Query, SCHEMA_FAIR_STORES, Scope, State};
use drydock_model::arn::{EcsArn, Resource, check_scope};
use drydock_model::requests::clusters::DEFAULT_CLUSTER;
use drydock_model::status::ServiceStatus;
use drydock_model::{names, tags};
use drydock_proto::ecs::{self, AssignPublicIp, ResourceManagementType};
use drydock_state::row::{ClusterRow, RevisionRow, ServiceRow};
use drydock_state::{Command, Fail};

use self::definition::{Owner, TaskFields};
use crate::balancers::{self, Pool};
use crate::calls::{ManagedTags, fault};
use crate::proto::state::{ExpressSettings, ServiceIngress};
use crate::{check_enums, check_infrastructure_role, network, require};

const GRACE_PERIOD_MS: Millis = 300_000;
/// The wait with the canary's share of the traffic, and again with all traffic.
const BAKE_MINUTES: i32 = 3;
const FARGATE: &str = "FARGATE";
const NOT_FOUND: &str = "Service not found";

/// The pool for an Express service in these subnets.
pub(crate) fn pool(state: &State, scope: &Scope, subnets: &[String], tags: &[ecs::Tag]) -> Result<Pool, AwsError> {
    let is_public = network::are_public(state, subnets);
    Ok(Pool {
        // A gateway's name has no slash.
        name: format!("{}/{}", network::vpc_of(state, subnets)?, balancers::scheme(is_public)),
        gateway: String::new(),
        subnets: network::one_per_zone(state, scope, subnets),
        is_public,
        is_protected: false,
        options: ecs::HostSharedAlbConfiguration::default(),
        tags: ManagedTags::new(tags),
    })
}

/// The names of the cluster and of the service in an ARN.
fn parse_arn(scope: &Scope, arn: &str) -> Result<(String, String), AwsError> {
    let Ok(EcsArn { resource: Resource::Service(cluster, name), .. }) = arn.parse::<EcsArn>() else {
        return Err(AwsError::invalid_parameter(Aws, "serviceArn must be the ARN of a service."));
    };
    check_scope(scope, arn)?;
    Ok((cluster, name))
}

/// The Express service with an ARN, in any status. Its cluster may be INACTIVE, because a client may still wait for the service's end.
fn find(state: &State, scope: &Scope, arn: &str) -> Result<Option<Arc<ServiceRow>>, AwsError> {
    let (cluster, name) = parse_arn(scope, arn)?;
    let row = state.scope_id(scope).and_then(|scope| state.cluster_by_name(scope, &cluster));
    let service = state.service_by_name(row.ok_or_else(|| AwsError::cluster_not_found(&cluster))?.id, &name);
    Ok(service.filter(|service| service.document.resource_management_type() == ResourceManagementType::Ecs).cloned())
}

/// The service that an update or a deletion names. `missing` is the operation's refusal for an unknown service, and `former` is that of
/// earlier entries.
fn find_for_write(
    apply: &Apply<'_>,
    arn: &str,
    missing: AwsError,
    former: AwsError,
) -> Result<Arc<ServiceRow>, AwsError> {
    let (cluster, _) = parse_arn(apply.scope, arn)?;
    if apply.schema < SCHEMA_FAIR_STORES {
        return find(apply.state, apply.scope, arn).ok().flatten().ok_or(former);
    }
    Query::new(apply.state, apply.scope).cluster(Some(&cluster))?;
    let service = find(apply.state, apply.scope, arn)?.ok_or(missing)?;
    let has_resources = ServiceIngress::load(apply.state, apply.scope, service.key).is_some();
    if service.status == ServiceStatus::Inactive && !has_resources { Err(resource_not_found(arn)) } else { Ok(service) }
}

fn resource_not_found(arn: &str) -> AwsError {
    AwsError::invalid_parameter(Origin::missing(arn), format!("Resource not found: {arn:.1000}"))
}

/// The resources of a service that must be ACTIVE. Terraform tells the two refusals apart by their texts.
fn ingress_of_active(apply: &Apply<'_>, service: &ServiceRow) -> Result<ServiceIngress, AwsError> {
    let message = match (service.status, ServiceIngress::load(apply.state, apply.scope, service.key)) {
        (ServiceStatus::Active, ingress) => {
            return ingress.ok_or_else(|| fault("The Express service has no resources."));
        }
        (ServiceStatus::Inactive, None) => "Cannot perform this operation on a service in INACTIVE status.",
        _ => "Service is in DRAINING status.",
    };
    Err(AwsError::new(Aws, ExceptionName::ServiceNotActive, message))
}

pub(crate) fn create_express_gateway_service(
    apply: &mut Apply<'_>,
    request: &ecs::CreateExpressGatewayServiceRequest,
) -> Result<ecs::CreateExpressGatewayServiceResponse, Fail> {
    check_enums(request)?;
    check_infrastructure_role(apply.state, request.infrastructure_role_arn())?;
    tags::check(&request.tags)?;
    let service = apply.atomically(|apply| create(apply, request))?;
    let service = description::render(&Query::new(apply.state, apply.scope), &service);
    Ok(ecs::CreateExpressGatewayServiceResponse { service: Some(service) })
}

fn create(apply: &mut Apply<'_>, request: &ecs::CreateExpressGatewayServiceRequest) -> Result<Arc<ServiceRow>, Fail> {
    let scaling = automation::merged_scaling(apply.schema, DEFAULT_SCALING, request.scaling_target.as_ref())?;
    let cluster = cluster_or_default(apply, request.cluster())?;
    let name = match request.service_name() {
        "" => generated_name(apply, request),
        name => name.to_owned(),
    };
    names::check(ExceptionName::InvalidParameter, "serviceName", &name)?;
    let namesake =
        apply.state.service_by_name(cluster.id, &name).filter(|service| service.status == ServiceStatus::Active);
    require(
        namesake.is_none(),
        Aws,
        format!("A service named {name} already exists in the cluster {}.", cluster.name),
    )?;

    let mut settings = ExpressSettings {
        infrastructure_role_arn: request.infrastructure_role_arn().to_owned(),
        log_group: format!("/aws/ecs/{:.200}/{name}-{:.4}", cluster.name, apply.ids.hex32()),
        ..Default::default()
    };
    let owner = Owner { cluster: &cluster.name, service: &name, tags: &request.tags };
    let task_definition = definition::resolve(apply, &owner, &mut settings, None, &TaskFields::from(request))?;
    require(task_definition.is_some(), Aws, "Either primaryContainer or taskDefinitionArn must be specified.")?;
    let asked_network = request.network_configuration.clone().unwrap_or_default();
    let subnets = network::subnets_or_default(apply.state, apply.scope, &asked_network.subnets)?;
    let is_public = network::are_public(apply.state, &subnets);
    let vpc = ecs::AwsVpcConfiguration {
        subnets,
        security_groups: asked_network.security_groups,
        assign_public_ip: Some(if is_public { AssignPublicIp::Enabled } else { AssignPublicIp::Disabled }.into()),
    };
    let creation = ecs::CreateServiceRequest {
        task_definition,
        desired_count: scaling.min_task_count,
        network_configuration: Some(ecs::NetworkConfiguration { awsvpc_configuration: Some(vpc) }),
        gateway_connectors: vec![connector(request.health_check_path.as_deref().unwrap_or(DEFAULT_HEALTH_CHECK_PATH))?],
        tags: request.tags.clone(),
        ..service_defaults(apply.state, &cluster, &name)
    };
    let service = apply.create_express_service(&creation)?;

    let mut ingress = ingress_of_active(apply, &service)?;
    automation::set_scaling(apply, &ingress, &mut settings, scaling, Some(&ManagedTags::new(&request.tags)))?;
    ingress.express = Some(settings);
    ingress.save(apply);
    Ok(service)
}

fn cluster_or_default(apply: &mut Apply<'_>, name: &str) -> Result<Arc<ClusterRow>, Fail> {
    check_scope(apply.scope, name)?;
    let is_default = name.is_empty() || name == DEFAULT_CLUSTER;
    if is_default && Query::new(apply.state, apply.scope).cluster(None).is_err() {
        let capacity_providers = vec![FARGATE.to_owned(), "FARGATE_SPOT".to_owned()];
        let request = ecs::CreateClusterRequest { capacity_providers, ..Default::default() };
        apply.run(&Command::CreateCluster(Box::new(request)))?;
    }
    Ok(Arc::clone(Query::new(apply.state, apply.scope).cluster(Some(name))?))
}

/// The name of the image or of the task definition's family, with a random suffix.
fn generated_name(apply: &mut Apply<'_>, request: &ecs::CreateExpressGatewayServiceRequest) -> String {
    let source =
        request.primary_container.as_ref().map_or(request.task_definition_arn(), |container| container.image());
    let last_part = source.rsplit_once('/').map_or(source, |(_, last_part)| last_part);
    let stem: String =
        last_part.chars().take_while(|letter| letter.is_ascii_alphanumeric() || "-_".contains(*letter)).collect();
    format!("{stem:.200}-{:.8}", apply.ids.hex32())
}

/// The hidden connector keeps the health check path in the service's revision, so that a rollback restores the path.
fn connector(path: &str) -> Result<ecs::GatewayConnector, AwsError> {
    require(path.starts_with('/'), Aws, "healthCheckPath must start with a forward slash.")?;
    let check = ecs::GatewayConnectorHealthCheck { health_check_path: Some(path.to_owned()), ..Default::default() };
    Ok(ecs::GatewayConnector { health_check: Some(check), ..Default::default() })
}

fn health_check_path(revision: &RevisionRow) -> Option<String> {
    revision.document.gateway_connectors.first()?.health_check.as_ref()?.health_check_path.clone()
}

fn service_defaults(state: &State, cluster: &ClusterRow, name: &str) -> ecs::CreateServiceRequest {
    let alarm_names = vec![automation::alarm_name(&cluster.name, name)];
    let deployments = ecs::DeploymentConfiguration {
        strategy: Some(ecs::DeploymentStrategy::Canary.into()),
        canary_configuration: Some(ecs::CanaryConfiguration {
            canary_percent: Some(5.0),
            canary_bake_time_in_minutes: Some(BAKE_MINUTES),
        }),
        bake_time_in_minutes: Some(BAKE_MINUTES),
        deployment_circuit_breaker: Some(ecs::DeploymentCircuitBreaker {
            enable: Some(true),
            rollback: Some(true),
            ..Default::default()
        }),
        alarms: Some(ecs::DeploymentAlarms { alarm_names, enable: Some(true), rollback: Some(true) }),
        ..Default::default()
    };
    let strategy = vec![ecs::CapacityProviderStrategyItem {
        capacity_provider: Some(FARGATE.to_owned()),
        weight: Some(1),
        base: Some(1),
    }];
    // A cluster that lists only other capacity providers still has the launch type.
    let has_provider = state.capacity_for(cluster, None, &strategy).is_ok();
    ecs::CreateServiceRequest {
        cluster: Some(cluster.name.to_string()),
        service_name: Some(name.to_owned()),
        capacity_provider_strategy: if has_provider { strategy } else { Vec::new() },
        launch_type: (!has_provider).then_some(ecs::LaunchType::Fargate.into()),
        deployment_configuration: Some(deployments),
        health_check_grace_period_seconds: i32::try_from(state.settings().shortened(GRACE_PERIOD_MS) / 1_000).ok(),
        enable_ecs_managed_tags: Some(true),
        propagate_tags: Some(ecs::PropagateTags::Service.into()),
        ..Default::default()
    }
}

pub(crate) fn update_express_gateway_service(
    apply: &mut Apply<'_>,
    request: &ecs::UpdateExpressGatewayServiceRequest,
) -> Result<ecs::UpdateExpressGatewayServiceResponse, Fail> {
    check_enums(request)?;
    let arn = request.service_arn();
    let service = find_for_write(apply, arn, resource_not_found(arn), AwsError::service_not_found(arn))?;
    let service = apply.atomically(|apply| update(apply, &service, request))?;
    let described = description::render(&Query::new(apply.state, apply.scope), &service);
    let service = ecs::UpdatedExpressGatewayService {
        service_arn: described.service_arn,
        cluster: described.cluster,
        service_name: described.service_name,
        status: described.status,
        target_configuration: described.active_configurations.into_iter().next(),
        created_at: described.created_at,
        updated_at: described.updated_at,
    };
    Ok(ecs::UpdateExpressGatewayServiceResponse { service: Some(service) })
}

fn update(
    apply: &mut Apply<'_>,
    service: &ServiceRow,
    request: &ecs::UpdateExpressGatewayServiceRequest,
) -> Result<Arc<ServiceRow>, Fail> {
    let mut ingress = ingress_of_active(apply, service)?;
    let mut settings = ingress.express.take().ok_or_else(|| fault("The Express service has no settings."))?;
    let revision = ingress.target_revision(apply.state);
    let current =
        revision.and_then(|revision| apply.state.definition(&revision.definition)).map(|row| Arc::clone(&row.document));
    let owner = Owner { cluster: &ingress.cluster, service: &ingress.service, tags: &service.document.tags };
    let task_definition =
        definition::resolve(apply, &owner, &mut settings, current.as_deref(), &TaskFields::from(request))?;
    if let Some(asked) = &request.scaling_target {
        let scaling =
            automation::merged_scaling(apply.schema, settings.scaling.unwrap_or(DEFAULT_SCALING), Some(asked))?;
        automation::set_scaling(apply, &ingress, &mut settings, scaling, None)?;
    }
    ingress.express = Some(settings);
    ingress.save(apply);

    let network = request.network_configuration.as_ref().map(|asked| updated_network(apply, service, &ingress, asked));
    let change = ecs::UpdateServiceRequest {
        cluster: Some(ingress.cluster),
        service: Some(ingress.service),
        task_definition,
        network_configuration: network.transpose()?,
        gateway_connectors: request.health_check_path.as_deref().map(connector).transpose()?.into_iter().collect(),
        // Every update is a deployment, which also picks up a new image under the same tag.
        force_new_deployment: Some(true),
        ..Default::default()
    };
    apply.update_express_service(&change)
}

/// The service keeps its load balancer, so new subnets must suit it.
fn updated_network(
    apply: &Apply<'_>,
    service: &ServiceRow,
    ingress: &ServiceIngress,
    asked: &ecs::ExpressGatewayServiceNetworkConfiguration,
) -> Result<ecs::NetworkConfiguration, AwsError> {
    let current =
        service.document.network_configuration.as_ref().and_then(|network| network.awsvpc_configuration.clone());
    let mut vpc = current.ok_or_else(|| fault("The Express service has no network."))?;
    vpc.security_groups.clone_from(&asked.security_groups);
    if !asked.subnets.is_empty() && asked.subnets != vpc.subnets {
        vpc.subnets = network::subnets_or_default(apply.state, apply.scope, &asked.subnets)?;
        for route in &ingress.routes {
            let keeps_access = network::are_public(apply.state, &vpc.subnets) == route.is_public;
            require(keeps_access, Gap, "An Express service cannot move between public and private subnets.")?;
            let is_reachable = balancers::covers_zones(apply.state, apply.scope, &route.balancer_arn, &vpc.subnets)?;
            require(
                is_reachable,
                Origin::Given(Premise::Zones),
                "The subnets must be in the Availability Zones of the service's load balancer.",
            )?;
        }
    }
    Ok(ecs::NetworkConfiguration { awsvpc_configuration: Some(vpc) })
}

pub(crate) fn delete_express_gateway_service(
    apply: &mut Apply<'_>,
    request: &ecs::DeleteExpressGatewayServiceRequest,
) -> Result<ecs::DeleteExpressGatewayServiceResponse, Fail> {
    let arn = request.service_arn();
    let missing = AwsError::new(Origin::missing(arn), ExceptionName::ServiceNotFound, NOT_FOUND);
    let former = AwsError::invalid_parameter(
        Origin::missing(arn),
        "Resource not found: there is no Express service with this ARN.",
    );
    let service = find_for_write(apply, arn, missing, former)?;
    let ingress = ingress_of_active(apply, &service)?;
    let deletion =
        ecs::DeleteServiceRequest { cluster: Some(ingress.cluster), service: Some(ingress.service), force: Some(true) };
    apply.run(&Command::DeleteService(deletion))?;
    let query = Query::new(apply.state, apply.scope);
    let service = query.state.service(service.key).map(|service| description::render(&query, service));
    Ok(ecs::DeleteExpressGatewayServiceResponse { service })
}
