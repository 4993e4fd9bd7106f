//! What `drydock status` shows of each cluster, in both of its forms.

use std::collections::BTreeMap;

use drydock_client::client::Client;
use drydock_client::failure::Failure;
use drydock_client::output::words::{age, instant};
use drydock_client::pages;
use drydock_proto::control::StatusResponse;
use drydock_proto::ecs::{Cluster, ContainerInstance, DesiredStatus, ListTasksRequest};
use serde::Serialize;

/// Instances of a cluster that are listed; the others are counted.
pub(crate) const INSTANCES_SHOWN_MAX: usize = 50;
/// Tasks of a cluster whose status is looked up one by one; of a larger cluster its own counts are shown.
const TASKS_COUNTED_MAX: usize = 2_000;

/// One cluster.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ClusterOverview {
    /// As DescribeClusters gives it.
    pub cluster: Cluster,
    /// As DescribeContainerInstances gives them.
    pub container_instances: Vec<ContainerInstance>,
    /// Tasks by lastStatus; those that ECS has forgotten aren't among them.
    pub tasks_by_status: BTreeMap<String, usize>,
}

pub(crate) async fn overview(client: &Client, cluster: Cluster) -> Result<ClusterOverview, Failure> {
    let name = cluster.cluster_name.clone().unwrap_or_default();
    let ids = pages::instance_arns(client, &name, None, None).await?;
    let (container_instances, _) = pages::instances(client, &name, &ids).await?;
    let mut arns = Vec::new();
    for status in [DesiredStatus::Running, DesiredStatus::Stopped] {
        let request =
            ListTasksRequest { cluster: Some(name.clone()), desired_status: Some(status.into()), ..Default::default() };
        arns.extend(pages::task_arns(client, request).await?);
    }
    let mut tasks_by_status = BTreeMap::new();
    if arns.len() <= TASKS_COUNTED_MAX {
        for task in pages::tasks(client, &name, &arns).await?.0 {
            *tasks_by_status.entry(task.last_status.unwrap_or_default()).or_insert(0) += 1;
        }
    } else {
        for (status, count) in [("RUNNING", cluster.running_tasks_count), ("PENDING", cluster.pending_tasks_count)] {
            tasks_by_status.insert(status.to_owned(), count.and_then(|n| usize::try_from(n).ok()).unwrap_or_default());
        }
    }
    Ok(ClusterOverview { cluster, container_instances, tasks_by_status })
}

/// What there is beside the clusters that are shown, a line each.
pub(crate) fn notes(status: &StatusResponse) -> Vec<String> {
    let other = |region: &String| format!("{region} has clusters; `drydock status --region {region}` shows only those");
    let upgrade = status.can_go_back.then(|| {
        "you can downgrade to the previous release until you run `drydock controller finish-upgrade` or use a new feature".to_owned()
    });
    let open = status
        .exposed
        .then(|| "the cluster is open to anybody who reaches its ports: see `drydock trust --help`".to_owned());
    status.other_regions.iter().map(other).chain(recorded(status)).chain(upgrade).chain(open).collect()
}

/// How wrong the times of new things are, where that is more than a minute.
pub(crate) fn stamped(ahead_ms: i64) -> String {
    let seconds = i64::try_from(ahead_ms.unsigned_abs() / 1_000).unwrap_or(i64::MAX);
    let how = if ahead_ms < 0 { "behind" } else { "ahead" };
    if seconds < 60 { String::new() } else { format!(", time {} {how}", age(seconds, Some(&instant(0)))) }
}

/// What looks like AWS and does nothing, where there is some.
pub(crate) fn recorded(status: &StatusResponse) -> Option<String> {
    let (count, noun) = match status.recorded_resources {
        0 => return None,
        1 => (1, "resource is"),
        more => (more, "resources are"),
    };
    Some(format!("{count} {noun} only recorded, without any effect: see `drydock status --wide`"))
}
