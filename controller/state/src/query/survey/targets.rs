//! The targets of a service that get no requests, as its load balancers see them. A target whose checks pass can still be unused.

use std::collections::{BTreeMap, BTreeSet};

use drydock_model::status::DesiredStatus;
use drydock_proto::control::UnwellTargets;
use drydock_proto::elasticloadbalancingv2::{TargetHealth, TargetHealthStateEnum};

use super::Survey;
use crate::balancing::groups::{load_balancer_of, target_group};
use crate::balancing::health::{OTHER_ZONE, health};
use crate::row::ServiceRow;

/// The health of one task in each of its target groups, by the group's ARN.
type TaskTargets<'a> = Vec<(&'a str, TargetHealth)>;

impl Survey<'_> {
    /// The unhealthy and unused targets of the tasks that are meant to run, by target group and reason.
    #[must_use]
    pub fn unwell_targets(&self, service: &ServiceRow) -> Vec<UnwellTargets> {
        let tasks: Vec<TaskTargets<'_>> = self.targets_by_task(service).collect();
        let is_served = tasks.iter().any(|targets| are_healthy(targets));
        let mut served_groups = BTreeSet::new();
        let mut counts = BTreeMap::<_, u32>::new();
        for (group, health) in tasks.iter().flatten() {
            let state = match health.state() {
                TargetHealthStateEnum::Unhealthy => "unhealthy",
                // No listener needs to lead to the idle side of a blue/green deployment.
                TargetHealthStateEnum::Unused if !is_served || health.description() == OTHER_ZONE => "unused",
                TargetHealthStateEnum::Healthy => {
                    served_groups.insert(*group);
                    continue;
                }
                _ => continue,
            };
            *counts.entry((*group, state, health.description())).or_default() += 1;
        }
        let unwell = counts.into_iter().map(|((group, state, description), tasks)| UnwellTargets {
            tasks,
            target_group_arn: group.to_owned(),
            state: state.to_owned(),
            description: description.to_owned(),
            is_outage: !is_served && !served_groups.contains(group),
        });
        unwell.collect()
    }

    /// Whether a service has no healthy target, for another reason than that its tasks are still starting.
    #[must_use]
    pub fn lacks_healthy_target(&self, service: &ServiceRow) -> bool {
        // The first two conditions spare a healthy service the look at all of its tasks.
        self.revisions(service).iter().any(|revision| !revision.document.load_balancers.is_empty())
            && !self.targets_by_task(service).any(|targets| are_healthy(&targets))
            && self.unwell_targets(service).iter().any(|targets| targets.is_outage)
    }

    fn targets_by_task(&self, service: &ServiceRow) -> impl Iterator<Item = TaskTargets<'_>> {
        let state = self.state;
        let scope = state.cluster(service.key.cluster).and_then(|cluster| state.scope(cluster.scope));
        let mut load_balancers = BTreeMap::new();
        let staying = state.live_tasks_of(service.key).filter(|task| task.desired_status == DesiredStatus::Running);
        staying.filter(|task| !task.targets.is_empty()).map(move |task| {
            let zone = task.availability_zone.as_deref().unwrap_or_default();
            let mut targets = Vec::new();
            for target in task.targets.iter() {
                let group = &*target.group;
                let find = || load_balancer_of(state, scope?, &target_group(state, scope?, group)?);
                let load_balancer = load_balancers.entry(group).or_insert_with(find);
                targets.push((group, health(false, Some(&target.health), zone, load_balancer.as_ref())));
            }
            targets
        })
    }
}

fn are_healthy(targets: &[(&str, TargetHealth)]) -> bool {
    targets.iter().all(|(_, health)| health.state() == TargetHealthStateEnum::Healthy)
}
