//! What *Now* shows. It looks at every task once, for those that failed, and asks why only of few services.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_model::status::InstanceStatus;
use drydock_proto::control::{ExplainServiceResponse, TaskFailure};
use drydock_state::query::component::Condition;
use drydock_state::query::{Node, Survey, timestamp};
use drydock_state::row::{ClusterRow, TaskRow};
use drydock_state::{ClusterId, ServiceKey};
use drydock_words::failure::of_task;

use super::graph::Graph;
use super::metrics::Meter;
use super::traffic::Rules;
use super::{Concerns, PageContext, Service, ended_at, has_failed};
use crate::address::{Address, region_in};
use crate::limits::{FAILURE_COUNTS_MS, FAILURES_MAX, SERVICES_MAX};
use crate::page::Refusal;
use crate::parts::count;
use crate::screens::now::{Brief, Now, whose};
use crate::trouble::Status;

pub(super) fn now(sight: &PageContext<'_>, address: &Address) -> Result<Now, Refusal> {
    let mut now = filtered(sight, address)?;
    let is_filtered = !address.region.is_empty() || !address.cluster.is_empty();
    // A filter must not hide that another region is in trouble.
    now.troubled_regions = match is_filtered && !sight.state.other_regions(sight.scope).is_empty() {
        true => filtered(sight, &Address::default())?.regions_in_trouble(),
        false => now.regions_in_trouble(),
    };
    Ok(now)
}

fn filtered(sight: &PageContext<'_>, address: &Address) -> Result<Now, Refusal> {
    let (state, clusters) = (sight.state, sight.clusters(address)?);
    let failures = failures(sight, &clusters);
    let recent = failures.iter().filter(|(task, _)| sight.now.saturating_sub(ended_at(task)) < FAILURE_COUNTS_MS);
    let mut failing: BTreeSet<ServiceKey> = recent.filter_map(|(task, _)| Some(task.service?.service)).collect();
    let machines = clusters.iter().flat_map(|cluster| state.instances(cluster.id));
    let machines: Vec<_> = machines.filter(|row| row.status != InstanceStatus::Inactive).collect();
    // What registered over ECS's API never has a session.
    let silent: Vec<_> = machines.iter().filter(|row| !row.agent_connected && !row.is_registered_by_api()).collect();
    failing.extend(
        silent.iter().flat_map(|row| state.live_tasks_on(row.key)).filter_map(|task| Some(task.service?.service)),
    );
    let mut services = sight.services(&clusters);
    let survey = Survey::new(state, sight.scope);
    failing.extend(services.iter().filter(|(_, row)| survey.lacks_healthy_target(row)).map(|(_, row)| row.key));
    let warned = services.iter().filter(|(_, row)| survey.has_warnings(row)).map(|(_, row)| row.key).collect();
    let concerns = Concerns { failing, warned };
    let (explained, unexplained) = sight.explained(&services, &concerns);
    let all_services = count(services.len());
    let mut graph = Graph::of(sight, &survey);
    graph.statuses = services
        .iter()
        .filter_map(|one| Some((one.1.key, status(sight, &survey, *one, &concerns, &explained)?)))
        .collect();
    let failing = graph.failing(address, &services);
    services.retain(|(_, row)| row.name.contains(&address.text));
    let ((applications, all_applications), mut rules) = (graph.applications(address, &services), Rules::default());
    services.sort_by_cached_key(|(_, row)| Reverse(sight.urgency(row, &concerns).min(1)));
    let briefs = services.iter().take(SERVICES_MAX).map(|&(cluster, row)| Brief {
        region: sight.other_region(cluster),
        cluster: cluster.name.to_string(),
        name: row.name.to_string(),
        status: graph.status(Node::Service(row.key)),
        desired: row.desired_count,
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
        troubled_regions: BTreeSet::new(),
        clusters: sight.cluster_names(address),
        explained,
        unexplained: count(unexplained),
        services: briefs.collect(),
        matching: services.len(),
        all_services,
        failing,
        applications,
        all_applications,
        running: clusters.iter().map(|cluster| state.cluster_counts(cluster.id).tasks.running).sum(),
        waiting: clusters.iter().map(|cluster| state.waiting_count(cluster.id)).sum(),
        machines: count(machines.len()),
        disconnected: count(silent.len()),
        failures: failures.iter().take(FAILURES_MAX).map(|(task, all)| (failure(sight, task), *all)).collect(),
    })
}

/// The badge of a service that deserves a look. Beyond the services that were explained, the concerns decide.
fn status(
    sight: &PageContext<'_>,
    survey: &Survey<'_>,
    (cluster, row): Service<'_>,
    concerns: &Concerns,
    explained: &[ExplainServiceResponse],
) -> Option<Status> {
    let is_own = |answer: &&ExplainServiceResponse| {
        whose(answer) == (&*cluster.name, &*row.name)
            && answer.service.iter().any(|one| region_in(one.service_arn()) == sight.state.region_of(cluster.id))
    };
    match explained.iter().find(is_own) {
        Some(answer) => Some(Status::of_service(answer)),
        None if concerns.failing.contains(&row.key) || row.progress.start_failures > 0 => {
            Some(Status::new(Condition::Failing, "failing"))
        }
        None if !concerns.warned.contains(&row.key) => None,
        None if survey.missing_rules(row).is_empty() => Some(Status::new(Condition::Warning, "warning")),
        None => Some(Status::new(Condition::Failing, "blocked")),
    }
}

/// Of each group the task that failed last, and how many did; the newest first. So one that crashes all the time hides no other.
fn failures<'a>(sight: &PageContext<'a>, clusters: &[&Arc<ClusterRow>]) -> Vec<(&'a TaskRow, u32)> {
    let mut groups: BTreeMap<(ClusterId, &str), (&TaskRow, u32)> = BTreeMap::new();
    for task in clusters.iter().flat_map(|cluster| sight.state.tasks(cluster.id)).filter(|task| has_failed(task)) {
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
        failure.missing_rules = Survey::new(sight.state, sight.scope).missing_rules_of_task(task);
    }
    failure
}
