//! Settings that contradict each other or AWS's platform, and that concern neither the network's paths nor permissions.

mod alarms;
mod containers;
mod managed_instances;
mod metrics;
mod references;
mod services;
mod task_requests;

pub use containers::{first_unprivileged_port, privileged_port};
pub(crate) use references::image_refusal;
pub(crate) use services::NO_ROOM;

use crate::{Account, Report, Rule, Unreadable};

pub(crate) const RULES: &[&Rule] = &[
    &references::MISSING_SECRET,
    &references::MISSING_LOG_GROUP,
    &references::MISSING_IMAGE,
    &references::ROTATED_PASSWORD,
    &containers::EXEC_READ_ONLY,
    &containers::PRIVILEGED_PORT,
    &services::ZONE_NOT_ENABLED,
    &services::HEALTH_CHECK_PORT,
    &services::SUBNET_TOO_SMALL,
    &NO_ROOM,
    &services::DETACHED_ALTERNATE,
    &services::LONG_TTL,
    &managed_instances::NO_INSTANCE_TYPE,
    &managed_instances::NO_COMMON_ZONE,
    &task_requests::TASK_REFUSED,
    &alarms::ALARM_WITHOUT_DATA,
    &alarms::METRIC_NOT_PUBLISHED,
];

pub(crate) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    for workload in account.workloads()? {
        containers::examine(workload, report);
        references::examine(account, workload, report);
    }
    services::examine(account, report)?;
    managed_instances::examine(account, report)?;
    task_requests::examine(account, report)?;
    alarms::examine(account, report)
}
