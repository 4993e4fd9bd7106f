//! The clusters that a command covers if it looks everywhere: all of them, unless `--cluster` or `--region` narrows the search.

use drydock_client::client::ecs_failure;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::name_of;
use drydock_client::{control, ids, locate, pages};
use drydock_model::arn::{EcsArn, Resource};
use drydock_model::managed;
use drydock_proto::control::{LocateRequest, Location, StatusResponse};
use drydock_proto::ecs::Cluster;

/// Whether the user's options allow a place.
pub(crate) fn includes(context: &Context, place: &Location) -> bool {
    let has_cluster = !context.cluster_is_named || name_of(&context.cluster) == place.cluster;
    has_cluster && context.client.region().is_none_or(|region| region == place.region)
}

/// A context that names the place's region, even if that is the controllers' own.
pub(crate) fn enter(context: &Context, place: &Location) -> Result<Context, Failure> {
    context.at(place, "")
}

/// The region and the cluster in the ARN of a task or a service.
pub(crate) fn of_arn(arn: &str) -> Option<Location> {
    let EcsArn { scope, resource: Resource::Task(cluster, _) | Resource::Service(cluster, _) } = arn.parse().ok()?
    else {
        return None;
    };
    Some(Location { region: scope.region, cluster, ..Location::default() })
}

/// The users' clusters. A named cluster must exist.
pub(crate) async fn clusters(context: &Context) -> Result<Vec<Location>, Failure> {
    let control_plane = control::status(context).await?;
    let found = clusters_in(context, &control_plane.region, &regions(context, &control_plane)).await?;
    let places: Vec<_> = found.into_iter().map(|(place, _)| place).filter(|place| includes(context, place)).collect();
    if places.is_empty() && context.cluster_is_named && context.cluster != managed::CLUSTER {
        return Err(ecs_failure("ClusterNotFoundException", "Cluster not found.".to_owned()));
    }
    Ok(places)
}

/// The clusters in which functions, databases and builds run. `--cluster` doesn't apply to them.
pub(crate) async fn managed_clusters(context: &Context) -> Result<Vec<Location>, Failure> {
    let request = LocateRequest { cluster: managed::CLUSTER.to_owned(), ..LocateRequest::default() };
    let mut places = locate::ask(context, request).await?.clusters;
    places.retain(|place| !place.deleted && context.client.region().is_none_or(|region| region == place.region));
    Ok(places)
}

/// The context of the only cluster that has a task, which is named by its ARN, its id or a prefix. The context's own cluster comes
/// first, and is also the result if there is no such task.
pub(crate) async fn of_task(context: &Context, task: &str) -> Result<Context, Failure> {
    if task.contains(':') {
        let place = of_arn(task).filter(|place| includes(context, place));
        let Some(place) = place else { return Ok(context.clone()) };
        // Controllers of an earlier release name no region.
        let home = locate::ask(context, LocateRequest::default()).await?.region;
        return if home.is_empty() { Ok(context.clone()) } else { context.at(&place, &home) };
    }
    if context.cluster_is_named || !(ids::is_whole(task) || ids::is_prefix(task)) {
        return Ok(context.clone());
    }
    let found = locate::ask(context, LocateRequest::default()).await?;
    let region = context.client.region().unwrap_or(&found.region);
    let is_other =
        |place: &&Location| includes(context, place) && (place.region != region || place.cluster != context.cluster);
    let others: Vec<_> = found.clusters.iter().filter(is_other).collect();
    if others.is_empty() || has_task(context, task).await? {
        return Ok(context.clone());
    }
    let mut matches = Vec::new();
    for place in others {
        if has_task(&enter(context, place)?, task).await? {
            matches.push(place);
        }
    }
    match matches[..] {
        [] => Ok(context.clone()),
        [place] => {
            context.screen.note(&format!("note: using cluster {} in {}", place.cluster, place.region));
            context.at(place, &found.region)
        }
        _ => Err(Failure::Usage(format!(
            "several clusters have a task whose id starts with {task}: use a longer prefix"
        ))),
    }
}

async fn has_task(context: &Context, task: &str) -> Result<bool, Failure> {
    let lookup = if ids::is_prefix(task) {
        ids::task(context, task).await.map(|id| id != task)
    } else {
        pages::tasks(&context.client, &context.cluster, &[task.to_owned()]).await.map(|(tasks, _)| !tasks.is_empty())
    };
    Ok(unless_deleted(lookup.or_else(Failure::unless_denied))? == Some(true))
}

/// The clusters of these regions. `home` is the region of the controllers.
pub(crate) async fn clusters_in(
    context: &Context,
    home: &str,
    regions: &[String],
) -> Result<Vec<(Location, Cluster)>, Failure> {
    let mut all = Vec::new();
    for region in regions {
        let place = Location { region: region.clone(), ..Location::default() };
        let client = context.at(&place, home)?.client;
        let arns = pages::cluster_arns(&client).await?;
        for cluster in pages::clusters(&client, &arns).await?.0 {
            all.push((Location { cluster: cluster.cluster_name().to_owned(), ..place.clone() }, cluster));
        }
    }
    Ok(all)
}

/// `--region`, or else all regions that have clusters.
pub(crate) fn regions(context: &Context, control_plane: &StatusResponse) -> Vec<String> {
    match context.client.region() {
        Some(region) => vec![region.to_owned()],
        None => [&control_plane.region].into_iter().chain(&control_plane.other_regions).cloned().collect(),
    }
}

/// `None` if the cluster was deleted after it had been listed.
pub(crate) fn unless_deleted<T>(read: Result<T, Failure>) -> Result<Option<T>, Failure> {
    match read {
        Err(Failure::Ecs { exception, .. }) if exception == "ClusterNotFoundException" => Ok(None),
        read => read.map(Some),
    }
}
