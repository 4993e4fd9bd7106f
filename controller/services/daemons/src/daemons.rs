//! CreateDaemon, UpdateDaemon and DeleteDaemon. Each begins a deployment, which the daemon's timer carries out.
//!
//! Stacks and workflows store the refusals of their calls, so entries before [`SCHEMA_FAIR_STORES`] keep their former refusals.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::{Apply, AwsError, ExceptionName, Query, SCHEMA_FAIR_STORES, refused, timestamp};
use drydock_model::arn::check_scope;
use drydock_model::capacity::{FARGATE, FARGATE_SPOT};
use drydock_model::requests::check_client_token;
use drydock_model::resources::needs;
use drydock_model::{names, tags, wire};
use drydock_proto::ecs::{self, DaemonStatus};
use drydock_state::CapacityProviderKey;
use drydock_state::row::ClusterRow;

use crate::documents::not_found;
use crate::limits::{DAEMONS_MAX, PROVIDERS_MAX, TOKEN_CHARS_MAX};
use crate::{Daemon, Definition, Metadata, Revision, arns, deployments};

pub(crate) fn create_daemon(
    apply: &mut Apply<'_>,
    request: &ecs::CreateDaemonRequest,
) -> Result<ecs::CreateDaemonResponse, AwsError> {
    wire::json_len(request)?;
    names::check(ExceptionName::InvalidParameter, "daemonName", request.daemon_name())?;
    tags::check(&request.tags)?;
    check_client_token(request.client_token.as_deref(), TOKEN_CHARS_MAX)?;
    check_scope(apply.scope, request.cluster_arn())?;
    let query = Query::new(apply.state, apply.scope);
    let mut daemon = Daemon {
        cluster: query.cluster(request.cluster_arn.as_deref())?.name.to_string(),
        name: request.daemon_name().to_owned(),
        created_at: apply.now,
        ..Daemon::default()
    };
    if let Some(response) = earlier_response(&query, request)? {
        return Ok(response);
    }
    check_vacancy(&query, &daemon)?;
    let settings = ecs::UpdateDaemonRequest {
        daemon_arn: None,
        daemon_task_definition_arn: request.daemon_task_definition_arn.clone(),
        capacity_provider_arns: request.capacity_provider_arns.clone(),
        deployment_configuration: None,
        propagate_tags: request.propagate_tags,
        enable_ecs_managed_tags: request.enable_ecs_managed_tags,
        enable_execute_command: request.enable_execute_command,
        critical: request.critical,
    };
    let configuration = deployments::configuration(request.deployment_configuration.as_ref())?;
    let revision = new_revision(apply, &daemon, &settings)?;

    // A deleted daemon of the same name may have left its history.
    daemon.remove(apply);
    deployments::begin(apply, &mut daemon, Some(revision), configuration);
    let response = ecs::CreateDaemonResponse {
        daemon_arn: Some(daemon.arn(apply.scope)),
        status: Some(daemon.status().into()),
        created_at: Some(timestamp(daemon.created_at)),
        deployment_arn: daemon.deployment_arn(),
    };
    let metadata =
        Metadata { tags: request.tags.clone(), request: Some(request.clone()), response: Some(response.clone()) };
    apply.put_document(apply.scope, &daemon.path(), &metadata);
    Ok(response)
}

/// The response to an earlier request with the same client token.
fn earlier_response(
    query: &Query<'_>,
    request: &ecs::CreateDaemonRequest,
) -> Result<Option<ecs::CreateDaemonResponse>, AwsError> {
    match query.state.documents_by::<Metadata>(query.scope, request.client_token()).pop() {
        None => Ok(None),
        Some((_, metadata)) if metadata.request.as_ref() == Some(request) => Ok(metadata.response),
        Some(_) => Err(AwsError::invalid_parameter(Aws, "The clientToken was already used with different parameters.")),
    }
}

fn check_vacancy(query: &Query<'_>, daemon: &Daemon) -> Result<(), AwsError> {
    let neighbours = Daemon::of_cluster(query.state, query.scope, &daemon.cluster);
    let name = &daemon.name;
    let (origin, message) = match neighbours.iter().find(|neighbour| neighbour.name == *name).map(Daemon::status) {
        Some(DaemonStatus::Active) => (Aws, format!("The daemon {name} already exists in the cluster.")),
        Some(_) => (Aws, format!("The daemon {name} is still being deleted.")),
        None if neighbours.len() >= DAEMONS_MAX => (Gap, format!("A cluster has at most {DAEMONS_MAX} daemons.")),
        None => return Ok(()),
    };
    Err(AwsError::invalid_parameter(origin, message))
}

/// The daemon that an update or a deletion names. Unlike reads, these writes look the cluster up first.
fn find_for_write(apply: &Apply<'_>, arn: &str) -> Result<Option<Daemon>, AwsError> {
    let query = Query::new(apply.state, apply.scope);
    if apply.schema < SCHEMA_FAIR_STORES {
        return Daemon::find(&query, arn).map(Some);
    }
    query.cluster(Some(arns::cluster_of(arns::path(query.scope, arns::DAEMON, arn)?)))?;
    Daemon::load(&query, arn)
}

pub(crate) fn update_daemon(
    apply: &mut Apply<'_>,
    request: &ecs::UpdateDaemonRequest,
) -> Result<ecs::UpdateDaemonResponse, AwsError> {
    wire::json_len(request)?;
    let arn = request.daemon_arn();
    let mut daemon = find_for_write(apply, arn)?
        .ok_or_else(|| AwsError::invalid_parameter(Origin::missing(arn), "Daemon service not found"))?;
    if daemon.status() != DaemonStatus::Active {
        return Err(if apply.schema < SCHEMA_FAIR_STORES {
            refused(Aws, "DaemonNotActiveException", "Daemon was not ACTIVE.")
        } else {
            AwsError::invalid_parameter(Aws, format!("{arn} deletion is in progress"))
        });
    }
    let configuration = deployments::configuration(request.deployment_configuration.as_ref())?;
    let revision = new_revision(apply, &daemon, request)?;
    deployments::begin(apply, &mut daemon, Some(revision), configuration);
    Ok(ecs::UpdateDaemonResponse {
        daemon_arn: Some(daemon.arn(apply.scope)),
        status: Some(daemon.status().into()),
        created_at: Some(timestamp(daemon.created_at)),
        updated_at: Some(timestamp(daemon.updated_at)),
        deployment_arn: daemon.deployment_arn(),
    })
}

/// A repeated call returns the deployment of the first call.
pub(crate) fn delete_daemon(
    apply: &mut Apply<'_>,
    request: &ecs::DeleteDaemonRequest,
) -> Result<ecs::DeleteDaemonResponse, AwsError> {
    let arn = request.daemon_arn();
    let mut daemon =
        find_for_write(apply, arn)?.ok_or_else(|| not_found(arn, format!("Daemon service not found: {arn:.1000}")))?;
    if daemon.status() == DaemonStatus::Active {
        // A deletion can't be rolled back, so it needs no alarms and no bake time.
        let configuration = ecs::DaemonDeploymentConfiguration {
            drain_percent: daemon.deployment.as_ref().map(|deployment| deployment.drain_percent()),
            alarms: None,
            bake_time_in_minutes: Some(0),
        };
        deployments::begin(apply, &mut daemon, None, configuration);
    } else if apply.schema < SCHEMA_FAIR_STORES {
        let message = "The daemon can't be deleted while a deployment deletion is ongoing.";
        return Err(AwsError::invalid_parameter(Aws, message));
    }
    Ok(ecs::DeleteDaemonResponse {
        daemon_arn: Some(daemon.arn(apply.scope)),
        status: Some(daemon.status().into()),
        created_at: Some(timestamp(daemon.created_at)),
        updated_at: Some(timestamp(daemon.updated_at)),
        deployment_arn: daemon.deployment_arn(),
    })
}

/// Validates the settings of a revision. Nothing is stored yet.
fn new_revision(
    apply: &mut Apply<'_>,
    daemon: &Daemon,
    settings: &ecs::UpdateDaemonRequest,
) -> Result<Revision, AwsError> {
    let query = Query::new(apply.state, apply.scope);
    let reference = names::required(
        ExceptionName::InvalidParameter,
        "daemonTaskDefinitionArn",
        &settings.daemon_task_definition_arn,
    )?;
    let definition = Definition::find(&query, reference)?;
    let is_current = daemon.target.as_ref().is_some_and(|target| target.definition_arn == definition.arn());
    let is_usable = is_current || definition.status() == ecs::DaemonTaskDefinitionStatus::Active;
    let Some(runnable) = definition.runnable.as_ref().filter(|_| is_usable) else {
        return Err(AwsError::client(Aws, "The daemon task definition is not ACTIVE."));
    };
    let providers = provider_names(apply, daemon, &settings.capacity_provider_arns)?;
    let size = needs(runnable, &ecs::TaskOverride::default());
    let images = runnable.container_definitions.iter().map(|container| ecs::DaemonContainerImage {
        container_name: container.name.clone(),
        image_digest: container.image().split_once('@').map(|(_, digest)| digest.to_owned()),
        image: container.image.clone(),
    });
    Ok(Revision {
        arn: arns::arn(apply.scope, arns::REVISION, &daemon.path_of(&apply.ids.uuid())),
        definition_arn: definition.arn().to_owned(),
        providers,
        created_at: apply.now,
        images: images.collect(),
        propagates_tags: settings.propagate_tags() == ecs::DaemonPropagateTags::Daemon,
        enable_ecs_managed_tags: settings.enable_ecs_managed_tags(),
        enable_execute_command: settings.enable_execute_command(),
        is_critical: settings.critical != Some(false),
        cpu: size.cpu,
        memory_mib: size.memory_mib,
    })
}

fn provider_names(apply: &Apply<'_>, daemon: &Daemon, references: &[String]) -> Result<Vec<String>, AwsError> {
    if !(1..=PROVIDERS_MAX).contains(&references.len()) {
        return Err(AwsError::invalid_parameter(
            if references.is_empty() { Aws } else { Gap },
            format!("capacityProviderArns must have 1 to {PROVIDERS_MAX} items."),
        ));
    }
    let query = Query::new(apply.state, apply.scope);
    let cluster = query.cluster(Some(&daemon.cluster))?;
    let mut providers = Vec::new();
    for reference in references {
        let name = arns::name(query.scope, arns::PROVIDER, reference)?.to_owned();
        if apply.schema >= SCHEMA_FAIR_STORES && has_other_type(&query, cluster, &name) {
            let message = "All capacity providers must be of MANAGED_INSTANCES type for Daemon services";
            return Err(AwsError::invalid_parameter(Aws, message));
        }
        if query.state.managed_provider(cluster.id, &name).is_none() {
            return Err(AwsError::invalid_parameter(
                Origin::missing(&name),
                format!(
                    "The cluster {} has no Managed Instances capacity provider '{name:.300}'. Daemons run only on Managed Instances.",
                    cluster.name
                ),
            ));
        }
        if !providers.contains(&name) {
            providers.push(name);
        }
    }
    Ok(providers)
}

/// Whether a capacity provider exists, and belongs to Fargate or to an Auto Scaling group.
fn has_other_type(query: &Query<'_>, cluster: &ClusterRow, name: &str) -> bool {
    let provider = query.state.capacity_provider(&CapacityProviderKey { scope: cluster.scope, name: name.into() });
    [FARGATE, FARGATE_SPOT].contains(&name)
        || provider.is_some_and(|provider| provider.document.managed_instances_provider.is_none())
}
