//! Finds services, task definitions and daemons by their names.

use drydock_client::balancers::is_arn;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::name_of;
use drydock_client::pages;
use drydock_proto::control::{DescribeEdgesRequest, ListenerPlace};
use drydock_proto::ecs::{DaemonSummary, DescribeTaskDefinitionRequest, ListDaemonsRequest, Service, TaskDefinition};

/// The beginning of the group of a daemon's tasks.
pub(crate) const DAEMON_GROUP_PREFIX: &str = "daemon:";

pub(crate) async fn find_service(context: &Context, name: &str) -> Result<Service, Failure> {
    let (services, failures) = pages::services(&context.client, &context.cluster, &[name.to_owned()]).await?;
    context.none_failed(&failures)?;
    let service = services.into_iter().find(|service| service.status() == "ACTIVE");
    service.ok_or_else(|| Failure::Missing { noun: "service".to_owned(), name: name.to_owned() })
}

/// The task definition of that name.
///
/// # Errors
/// Those of the call.
pub async fn found(context: &Context, name: String) -> Result<TaskDefinition, Failure> {
    let request = DescribeTaskDefinitionRequest { task_definition: Some(name), ..Default::default() };
    Ok(context.client.ask(Kind::Read, request).await?.task_definition.unwrap_or_default())
}

/// `family:revision`.
#[must_use]
pub fn short_name(definition: &TaskDefinition) -> String {
    format!("{}:{}", definition.family.as_deref().unwrap_or_default(), definition.revision.unwrap_or_default())
}

/// Whether the context's cluster has a daemon of this name.
pub(crate) async fn has_daemon(context: &Context, name: &str) -> Result<bool, Failure> {
    match daemon_arn(context, name).await {
        Err(Failure::Missing { .. }) => Ok(false),
        result => result.map(|_| true),
    }
}

pub(crate) async fn daemon_arn(context: &Context, daemon: &str) -> Result<String, Failure> {
    if is_arn(daemon) {
        return Ok(daemon.to_owned());
    }
    let mut arns = daemons(context).await?.into_iter().filter_map(|summary| summary.daemon_arn);
    arns.find(|arn| name_of(arn) == daemon).ok_or_else(|| Failure::Missing {
        noun: "daemon".to_owned(),
        name: format!("{daemon} in cluster {}", name_of(&context.cluster)),
    })
}

pub(crate) async fn daemons(context: &Context) -> Result<Vec<DaemonSummary>, Failure> {
    let cluster_arn = cluster_arn(context).await?;
    pages::all(async |next_token| {
        let request = ListDaemonsRequest { cluster_arn: Some(cluster_arn.clone()), next_token, ..Default::default() };
        let page = context.client.ask(Kind::Read, request).await?;
        Ok((page.daemon_summaries_list, page.next_token))
    })
    .await
}

/// The operations on daemons take only ARNs.
pub(crate) async fn cluster_arn(context: &Context) -> Result<String, Failure> {
    let (clusters, failures) = pages::clusters(&context.client, std::slice::from_ref(&context.cluster)).await?;
    context.none_failed(&failures)?;
    clusters.into_iter().find_map(|cluster| cluster.cluster_arn).ok_or_else(|| Failure::incomplete("cluster"))
}

/// Where the listeners answer.
pub(crate) async fn listener_places(context: &Context) -> Result<Vec<ListenerPlace>, Failure> {
    let response = context.client.ask(Kind::Read, DescribeEdgesRequest { own: false }).await?;
    Ok(response.edges.into_iter().flat_map(|edge| edge.listeners).collect())
}
