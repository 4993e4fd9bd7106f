//! The weights and the limits with which tasks and containers compete for the processors. No IO.

use bollard::models::HostConfig;
use drydock_engine::{ContainerSpec, TaskSpec};
use drydock_model::lambda::Launch;
use drydock_model::{local, managed};
use drydock_proto::ecs::ContainerDefinition;

/// The kernel's range of CPU shares.
pub(super) const CPU_SHARES_MIN: i64 = 2;
pub(super) const CPU_SHARES_MAX: i64 = 262_144;
pub(super) const CPU_UNITS_A_VCPU: i64 = 1_024;
/// Fargate's smallest size. It stands in for a missing size wherever ECS's two shares would starve a task.
const UNSIZED_SHARES_MIN: i64 = 256;
/// On AWS, a function with this much memory gets one vCPU.
const FUNCTION_MIB_A_VCPU: i64 = 1_769;

/// Whether a task belongs to `drydock dev`, where a quick start matters more than Fargate's limits. A rehearsal's trial
/// keeps those limits.
pub(super) fn is_relaxed(task: &TaskSpec) -> bool {
    !task.assigned.local_overrides.is_empty() && !local::is_trial(&task.assigned.group)
}

/// The CPU units that a task can't exceed.
pub(super) fn limit(task: &TaskSpec) -> Option<u64> {
    task.cpu_units().filter(|_| !is_relaxed(task))
}

/// A container's weight beside the other containers of its task (rule 2.1).
pub(super) fn shares_within_task(container: &ContainerDefinition) -> i64 {
    i64::from(container.cpu()).max(CPU_SHARES_MIN)
}

/// The CPU units of the task, or those that a function's memory stands for.
fn size(task: &TaskSpec) -> Option<i64> {
    if task.assigned.cluster == managed::CLUSTER
        && let Some(function) = task.containers.iter().find_map(Launch::of)
    {
        return Some(i64::from(function.memory_mib) * CPU_UNITS_A_VCPU / FUNCTION_MIB_A_VCPU);
    }
    task.cpu_units().map(|units| i64::try_from(units).unwrap_or(CPU_SHARES_MAX))
}

fn shares_or_at_least(task: &TaskSpec, unsized_min: i64) -> i64 {
    let reserved: i64 = task.containers.iter().map(shares_within_task).sum();
    size(task).unwrap_or(reserved.max(unsized_min)).clamp(CPU_SHARES_MIN, CPU_SHARES_MAX)
}

/// The weight of a task's cgroup beside those of other tasks. As on ECS, an ordinary task that reserves nothing gets only spare time.
pub(super) fn shares_of_task(task: &TaskSpec) -> i64 {
    let is_protected = is_relaxed(task) || task.assigned.cluster == managed::CLUSTER;
    shares_or_at_least(task, if is_protected { UNSIZED_SHARES_MIN } else { CPU_SHARES_MIN })
}

/// Puts a container into its task's cgroup, or else gives it a weight that can compete with all containers of the engine.
pub(super) fn place(spec: &ContainerSpec, cgroup: Option<String>, host: &mut HostConfig) {
    if cgroup.is_none() {
        host.cpu_shares = Some(shares_without_cgroup(spec));
    }
    host.cgroup_parent = cgroup;
}

/// In a cgroup, any container has the task's whole weight while the others are idle, as they mostly are. So the largest container gets
/// that weight, and the others get their proportion of it, but at least an even part.
fn shares_without_cgroup(spec: &ContainerSpec) -> i64 {
    let containers = &spec.task.containers;
    let whole = shares_or_at_least(&spec.task, UNSIZED_SHARES_MIN);
    let own = shares_within_task(spec.definition());
    let largest = containers.iter().map(shares_within_task).fold(own, i64::max);
    let even_part = whole / i64::try_from(containers.len()).unwrap_or(i64::MAX);
    (whole * own / largest).max(even_part).max(CPU_SHARES_MIN)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use drydock_proto::agent::AssignedTask;
    use drydock_proto::ecs::{KeyValuePair, TaskDefinition};

    use super::*;

    fn task(assigned: AssignedTask, size: Option<&str>, reservations: &[i32]) -> Arc<TaskSpec> {
        let container = |cpu: &i32| ContainerDefinition { cpu: Some(*cpu), ..Default::default() };
        let definition = TaskDefinition {
            cpu: size.map(str::to_owned),
            container_definitions: reservations.iter().map(container).collect(),
            ..Default::default()
        };
        Arc::new(TaskSpec::new(assigned, Arc::new(definition)))
    }

    #[test]
    fn without_a_cgroup_containers_get_the_weight_of_their_task() {
        let rows: [(Option<&str>, &[i32], &[i64]); 7] = [
            (Some("256"), &[0], &[256]),
            (Some("128"), &[10], &[128]),
            (Some("1 vCPU"), &[0, 0], &[1_024, 1_024]),
            (Some("1024"), &[400, 300, 0], &[1_024, 768, 341]),
            (None, &[0], &[256]),
            (None, &[300], &[300]),
            (None, &[300_000], &[262_144]),
        ];
        for (size, reservations, expected) in rows {
            let task = task(AssignedTask::default(), size, reservations);
            for (index, shares) in expected.iter().enumerate() {
                let mut host = HostConfig::default();
                place(&task.container(index), Some("/task".into()), &mut host);
                assert_eq!((host.cpu_shares, host.cgroup_parent.as_deref()), (None, Some("/task")));
                place(&task.container(index), None, &mut host);
                assert_eq!(host.cpu_shares, Some(*shares), "{size:?} {reservations:?}");
            }
        }
    }

    #[test]
    fn a_function_has_the_weight_of_its_memory_but_a_user_cannot_claim_to_be_one() {
        let launch = serde_json::to_string(&Launch { memory_mib: 3_538, ..Launch::default() }).ok();
        let variable = KeyValuePair { name: Some(drydock_model::lambda::LAUNCH.into()), value: launch };
        let container = ContainerDefinition { environment: vec![variable], ..Default::default() };
        let definition = Arc::new(TaskDefinition { container_definitions: vec![container], ..Default::default() });
        for (cluster, shares) in [(managed::CLUSTER, 2_048), ("default", 2)] {
            let assigned = AssignedTask { cluster: cluster.into(), ..Default::default() };
            assert_eq!(shares_of_task(&TaskSpec::new(assigned, Arc::clone(&definition))), shares);
        }
    }

    #[test]
    fn a_project_loses_its_limit_but_keeps_its_weight() {
        let plain = AssignedTask::default();
        let local = AssignedTask { local_overrides: [Default::default()].into(), ..Default::default() };
        let build = AssignedTask { cluster: managed::CLUSTER.into(), ..Default::default() };
        for (assigned, size, expected) in [
            (&plain, Some("512"), (512, Some(512))),
            (&local, Some("512"), (512, None)),
            (&plain, None, (2, None)),
            (&local, None, (256, None)),
            (&build, None, (256, None)),
        ] {
            let task = task(assigned.clone(), size, &[0]);
            assert_eq!((shares_of_task(&task), limit(&task)), expected, "{assigned:?}");
        }
    }
}
