//! What *Now* shows. It looks at every task once, for those that failed, and asks why only of few services.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_explain::failure::of_task;
use drydock_explain::findings::{is_failure, is_outside, resources};
use drydock_explain::short::name_of;
use drydock_model::status::InstanceStatus;
use drydock_proto::control::{ExplainServiceResponse, Finding, TaskFailure};
use drydock_state::ClusterId;
use drydock_state::query::{Node, Survey, timestamp};
use drydock_state::row::{ClusterRow, TaskRow};

use super::graph::Graph;
use super::metrics::Meter;
use super::traffic::Rules;
use super::{PageContext, Service, ended_at, has_failed};
use crate::address::{Address, region_in};
use crate::limits::{FAILURES_MAX, SERVICES_MAX};
use crate::page::Refusal;
use crate::parts::count;
use crate::screens::now::{Brief, Now, whose};
use crate::trouble::Status;

pub(super) fn now(sight: &PageContext<'_>, address: &Address) -> Result<Now, Refusal> {
    let (state, clusters) = (sight.state, sight.clusters(address)?);
    let failures = failures(sight, &clusters);
    let machines = clusters.iter().flat_map(|cluster| state.instances(cluster.id));
    let machines = machines.filter(|row| row.status != InstanceStatus::Inactive).count();
    let mut services = sight.services(&clusters);
    let mut graph = Graph::of(sight, &Survey::new(state, sight.scope));
    let (explained, unexplained) = sight.explained(&services, &graph.concerns);
    let all_services = count(services.len());
    let local_tasks = state.has_local_projects().then(|| running_tasks(sight, &services));
    graph
        .statuses
        .extend(services.iter().filter_map(|service| Some((service.1.key, status(sight, *service, &explained)?))));
    // A filter must not hide that another region is in trouble.
    let troubled = sight.explains.findings().iter().filter(|finding| is_failure(finding)).flat_map(resources);
    services.retain(|(_, row)| row.name.contains(&address.text));
    let ((applications, all_applications), mut rules) = (graph.applications(address, &services), Rules::default());
    services.sort_by_cached_key(|(_, row)| Reverse(sight.urgency(row, &graph.concerns).min(1)));
    let briefs = services.iter().take(SERVICES_MAX).map(|&(cluster, row)| Brief {
        region: sight.other_region(cluster),
        cluster: cluster.name.to_string(),
        name: row.name.to_string(),
        status: graph.status(Node::Service(row.key)),
        desired: state.scheduled_count(row),
        running: state.service_counts(row.key).running,
        images: sight.images(row),
        created_at: timestamp(row.created_at),
        route: rules.of_service(&sight.within(cluster.id), row).into_iter().next(),
        utilization: ["CPUUtilization", "MemoryUtilization"]
            .map(|metric| Meter::of_tasks(sight, (cluster, row)).latest(metric)),
    });
    Ok(Now {
        now: timestamp(sight.now),
        region: sight.scope.region.clone(),
        troubled_regions: troubled.map(|resource| resource.region.clone()).collect(),
        clusters: sight.cluster_names(address),
        explained,
        unexplained: count(unexplained),
        services: briefs.collect(),
        matching: services.len(),
        all_services,
        findings: sight.explains.findings().iter().filter(|finding| is_shown(finding, address)).cloned().collect(),
        applications,
        all_applications,
        running: clusters.iter().map(|cluster| state.cluster_counts(cluster.id).tasks.running).sum(),
        machines: count(machines),
        local_tasks,
        failures: failures.iter().take(FAILURES_MAX).map(|(task, all)| (failure(sight, task), *all)).collect(),
    })
}

/// The ARN of each running task's service, by the task's ARN.
fn running_tasks(sight: &PageContext<'_>, services: &[Service<'_>]) -> BTreeMap<String, String> {
    let mut tasks = BTreeMap::new();
    for (cluster, row) in services {
        let arns = sight.within(cluster.id).query().arns(cluster);
        for task in sight.state.live_tasks_of(row.key).filter(|task| !task.is_told_to_stop()) {
            tasks.insert(arns.task(task.key), arns.service(&row.name));
        }
    }
    tasks
}

fn is_shown(finding: &Finding, address: &Address) -> bool {
    let is_in_region =
        address.region.is_empty() || resources(finding).any(|resource| resource.region == address.region);
    is_in_region && (address.cluster.is_empty() || !is_outside(finding, name_of(&address.cluster)))
}

/// The badge of a service that was explained.
fn status(
    sight: &PageContext<'_>,
    (cluster, row): Service<'_>,
    explained: &[ExplainServiceResponse],
) -> Option<Status> {
    let is_own = |answer: &&ExplainServiceResponse| {
        whose(answer) == (&*cluster.name, &*row.name)
            && answer.service.iter().any(|one| region_in(one.service_arn()) == sight.state.region_of(cluster.id))
    };
    explained.iter().find(is_own).map(Status::of_service)
}

/// Of each group the task that failed last, and how many did; the newest first. So one that crashes all the time hides no other.
fn failures<'a>(sight: &PageContext<'a>, clusters: &[&Arc<ClusterRow>]) -> Vec<(&'a TaskRow, u32)> {
    let mut groups: BTreeMap<(ClusterId, &str), (&TaskRow, u32)> = BTreeMap::new();
    for task in clusters
        .iter()
        .flat_map(|cluster| sight.state.tasks(cluster.id))
        .filter(|task| has_failed(task) && !drydock_model::local::is_trial(&task.group))
    {
        let (last, all) = groups.entry((task.key.cluster, &*task.group)).or_insert((&**task, 0));
        *all += 1;
        if ended_at(task) > ended_at(last) {
            *last = task;
        }
    }
    let mut failures: Vec<_> = groups.into_values().collect();
    failures.sort_by_key(|(task, _)| Reverse(ended_at(task)));
    failures
}

fn failure(sight: &PageContext<'_>, task: &TaskRow) -> TaskFailure {
    let target = task.targets.iter().find(|target| target.is_unhealthy());
    let mut failure = of_task(&sight.within(task.key.cluster).query().render_task(task));
    failure.at = Some(timestamp(ended_at(task)));
    if let Some(target) = target {
        failure.container = target.container.to_string();
        target.health.description().clone_into(&mut failure.target_health);
    }
    failure
}
