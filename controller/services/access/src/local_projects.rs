//! The projects of `drydock dev`. Their overrides are added to what agents are told, and to nothing that AWS's clients read.

use std::net::IpAddr;

use drydock_kit::{Apply, AwsError, State};
use drydock_model::{local, managed};
use drydock_proto::agent::AssignedTask;
use drydock_proto::control::{
    DeleteLocalProjectRequest, LocalOverride, LocalProject, LocalScale, ScaleLocalServiceRequest,
};
use drydock_proto::state::LocalProjectRow;
use drydock_state::Key;
use prost::Message as _;

use crate::outside::Policies;
use crate::proto::state::ProjectFactsRow;
use crate::{GLOBAL, agents, ensure};

/// The name of the write that stores a [`LocalProject`].
pub const PUT: &str = "access:PutLocalProject";
/// The same write for a project with fields that controllers of log schema 7 would drop.
pub const PUT_WITH_LIMITS: &str = "access:PutLocalProjectWithLimits";
/// The name of the write that changes a service's [`LocalScale`].
pub const SCALE: &str = "access:ScaleLocalService";
/// The name of the write that removes a [`LocalProject`].
pub const DELETE: &str = "access:DeleteLocalProject";
/// Further projects are refused.
const PROJECTS_MAX: usize = 50;
/// A larger project is refused.
const PROJECT_BYTES_MAX: usize = 64 * 1_024;
const NAME_BYTES_MAX: usize = 64;
/// A project's services that may be stopped or have extra tasks at a time. More are refused.
const SCALES_MAX: usize = 500;
/// A longer ARN is refused.
const ARN_BYTES_MAX: usize = 1_024;
/// ECS's limit on a service's tasks. A larger count is refused.
pub const COUNT_MAX: u32 = 5_000;
/// Docker's smallest memory limit. A smaller one is refused.
pub const MEMORY_MIB_MIN: u32 = 6;
/// The seconds that a target gets at least to answer a health check, because a laptop is often busy.
const CHECK_TIMEOUT_MIN_S: u32 = 30;

/// The name of the write that stores this project.
#[must_use]
pub fn write_for(project: &LocalProject) -> &'static str {
    let is_newer = |change: &LocalOverride| {
        change.count.is_some()
            || change.memory_mib.is_some()
            || !change.extra_hosts.is_empty()
            || change.mounts.iter().any(|mount| mount.is_relabelled)
    };
    if project.rules.iter().filter_map(|rule| rule.change.as_ref()).any(is_newer) { PUT_WITH_LIMITS } else { PUT }
}

/// Whether a text can be one of an override's extra hosts.
#[must_use]
pub fn is_host_entry(entry: &str) -> bool {
    entry.split_once(':').is_some_and(|(name, address)| {
        let is_name =
            !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
        is_name && (address == "host-gateway" || address.parse::<IpAddr>().is_ok())
    })
}

/// The checks that need no state.
///
/// # Errors
/// `InvalidParameterException` with the reason.
pub fn validate(project: &LocalProject) -> Result<(), AwsError> {
    ensure(project.encoded_len() <= PROJECT_BYTES_MAX, "A project's overrides can have at most 64 KiB.")?;
    // Clients use both as the names of folders.
    for name in [&project.name, &project.state_id] {
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        let is_valid = is_plain && (1..=NAME_BYTES_MAX).contains(&name.len());
        ensure(is_valid, "A project's name and state id must have 1 to 64 letters, digits and hyphens.")?;
    }
    for change in project.rules.iter().filter_map(|rule| rule.change.as_ref()) {
        ensure(change.count() <= COUNT_MAX, &format!("A service can have at most {COUNT_MAX} tasks."))?;
        let has_room = change.memory_mib.is_none_or(|mib| mib >= MEMORY_MIB_MIN);
        ensure(has_room, &format!("A container needs at least {MEMORY_MIB_MIN} MiB of memory."))?;
        for entry in &change.extra_hosts {
            ensure(
                is_host_entry(entry),
                &format!("The extra host {entry:?} must be NAME:ADDRESS or NAME:host-gateway."),
            )?;
        }
        for name in change.environment.keys() {
            ensure(!name.is_empty() && !name.contains('='), &format!("{name:?} isn't the name of a variable."))?;
        }
        let paths = change
            .mounts
            .iter()
            .flat_map(|mount| [Some(&mount.target), Some(&mount.source).filter(|path| !path.is_empty())]);
        for path in paths.flatten() {
            // Docker separates the parts of a bind mount by colons.
            let is_valid = path.starts_with('/') && !path.contains(':');
            ensure(is_valid, &format!("The mounted path {path:?} must be absolute and have no colon."))?;
        }
    }
    Ok(())
}

pub(crate) fn put(apply: &mut Apply<'_>, project: &LocalProject) -> Result<(), AwsError> {
    let others = apply.state.local_projects().iter().filter(|stored| stored.name != project.name).count();
    let refusal =
        format!("A cluster can have at most {PROJECTS_MAX} projects. Remove one with `drydock dev --destroy`.");
    ensure(others < PROJECTS_MAX, &refusal)?;
    let stored = apply.state.document::<LocalProjectRow>(&GLOBAL, &project.name).unwrap_or_default();
    let scales = stored.project.map(|project| project.scales).unwrap_or_default();
    let row = LocalProjectRow { project: Some(LocalProject { scales, ..project.clone() }), outside: stored.outside };
    rescheduling(apply, |apply| apply.put_document(&GLOBAL, &project.name, &row));
    Ok(())
}

pub(crate) fn scale(apply: &mut Apply<'_>, request: &ScaleLocalServiceRequest) -> Result<(), AwsError> {
    ensure(request.service_arn.len() <= ARN_BYTES_MAX, "The service's ARN is too long.")?;
    ensure(request.extra_tasks() <= COUNT_MAX, &format!("A service can have at most {COUNT_MAX} extra tasks."))?;
    let mut row = apply.state.document::<LocalProjectRow>(&GLOBAL, &request.project).unwrap_or_default();
    ensure(row.project.is_some(), "The cluster has no such project.")?;
    let scales = &mut row.project.get_or_insert_default().scales;
    let scale = scales.entry(request.service_arn.clone()).or_default();
    scale.is_stopped = request.is_stopped.unwrap_or(scale.is_stopped);
    scale.extra_tasks = request.extra_tasks.unwrap_or(scale.extra_tasks);
    scales.retain(|_, scale| *scale != LocalScale::default());
    ensure(scales.len() <= SCALES_MAX, &format!("A project can have at most {SCALES_MAX} stopped services."))?;
    rescheduling(apply, |apply| apply.put_document(&GLOBAL, &request.project, &row));
    Ok(())
}

/// Changes the projects, and wakes the services that are to run another number of tasks.
fn rescheduling(apply: &mut Apply<'_>, change: impl FnOnce(&mut Apply<'_>)) {
    let counts = |state: &State| -> Vec<_> {
        state.all_services().map(|service| (service.key, state.scheduled_count(service))).collect()
    };
    let before = counts(apply.state);
    change(apply);
    for (now, earlier) in counts(apply.state).into_iter().zip(before) {
        if now != earlier {
            apply.mark(Key::Service(now.0));
        }
    }
}

#[allow(clippy::unnecessary_wraps, reason = "all writes have this signature")]
pub(crate) fn delete(apply: &mut Apply<'_>, request: &DeleteLocalProjectRequest) -> Result<(), AwsError> {
    rescheduling(apply, |apply| {
        apply.remove_document::<LocalProjectRow>(&GLOBAL, &request.name);
    });
    apply.remove_document::<ProjectFactsRow>(&GLOBAL, &request.name);
    Ok(())
}

/// Adds the overrides to the tasks of projects, and takes away the waits that protect a production service's clients.
pub fn adapt_tasks(state: &State, assignments: &mut [AssignedTask]) {
    let projects = state.local_projects();
    if projects.is_empty() {
        return;
    }
    // Functions, builds and databases pull images too.
    let withholds_logins = Policies::of(state).withhold_registry_logins();
    for assignment in assignments.iter_mut() {
        assignment.withholds_registry_logins = withholds_logins;
    }
    for assignment in assignments.iter_mut().filter(|assignment| assignment.cluster != managed::CLUSTER) {
        let task = agents::task_of(state, &assignment.task_arn);
        let Some(definition) = task.and_then(|task| state.definition(&task.definition)) else { continue };
        let owners = local::owners(&projects, definition.document.family());
        if owners.is_empty() {
            continue;
        }
        let rules = owners.iter().flat_map(|project| &project.rules);
        let mut overrides = local::overrides(rules, &definition.document, local::service_of_group(&assignment.group));
        if local::is_trial(&assignment.group) {
            overrides = overrides.into_iter().map(|(name, change)| (name, local::for_trial(change))).collect();
        }
        assignment.image_digests.retain(|name, _| overrides.get(name).is_none_or(|change| change.image.is_empty()));
        assignment.local_overrides = overrides;
        // Even an empty override tells the agent to keep the container away from real accounts.
        for container in &definition.document.container_definitions {
            assignment.local_overrides.entry(container.name().to_owned()).or_default();
        }
        assignment.registry_drain_s = 0;
        for target in &mut assignment.targets {
            target.deregistration_delay_s = 0;
            target.is_awaited = true;
            if let Some(check) = &mut target.check {
                check.timeout_s = check.timeout_s.max(CHECK_TIMEOUT_MIN_S);
            }
        }
    }
}
