//! Settings that contradict each other or AWS's platform, and that concern neither the network's paths nor permissions.

mod alarms;
mod certificates;
mod containers;
mod data_stores;
mod distributions;
mod encryption;
mod events;
mod first_deployment;
mod fleets;
mod instances;
mod listeners;
mod managed_instances;
mod metrics;
mod placement;
mod references;
mod registrations;
mod scaling;
mod services;
mod task_requests;

pub use containers::{first_unprivileged_port, privileged_port};
pub(crate) use references::{image_refusal, pull_failure};
pub(crate) use services::NO_ROOM;

use crate::{Account, Report, Rule, Unreadable};

pub(crate) const RULES: &[&Rule] = &[
    &references::MISSING_SECRET,
    &references::MISSING_LOG_GROUP,
    &references::MISSING_IMAGE,
    &references::ROTATED_PASSWORD,
    &references::PARTIAL_ARN,
    &containers::EXEC_READ_ONLY,
    &containers::PRIVILEGED_PORT,
    &containers::HEALTH_CHECK_FORM,
    &containers::S3_FILES,
    &containers::NOTHING_WRITABLE,
    &listeners::SHADOWED,
    &listeners::MIXED_PROTOCOLS,
    &distributions::BAD_ORIGIN,
    &distributions::CERTIFICATE_ELSEWHERE,
    &distributions::ORIGIN_NAME,
    &services::ZONE_NOT_ENABLED,
    &services::HEALTH_CHECK_PORT,
    &services::SUBNET_TOO_SMALL,
    &NO_ROOM,
    &services::DETACHED_ALTERNATE,
    &services::LONG_TTL,
    &registrations::ROLE_NOT_ALLOWED,
    &registrations::TOO_MANY_GROUPS,
    &registrations::REGISTRY_PORT,
    &registrations::DUPLICATE_ALIAS,
    &placement::NO_FITTING_INSTANCE,
    &instances::IMAGE_ARCHITECTURE,
    &instances::LOG_DRIVER,
    &encryption::UNSUPPORTED_ENCRYPTION,
    &encryption::UNENCRYPTED_SESSIONS,
    &data_stores::GENERATED_PASSWORD,
    &data_stores::RETIRED_CLASS,
    &data_stores::LONE_FAILOVER,
    &data_stores::NO_INSIGHTS,
    &certificates::NOT_VALIDATED,
    &events::NEVER_MATCHES,
    &managed_instances::NO_INSTANCE_TYPE,
    &managed_instances::NO_COMMON_ZONE,
    &task_requests::TASK_REFUSED,
    &scaling::NO_STEP,
    &alarms::ALARM_WITHOUT_DATA,
    &alarms::METRIC_NOT_PUBLISHED,
];

pub(crate) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    for workload in account.workloads()? {
        containers::examine(workload, report);
        references::examine(account, workload, report);
    }
    services::examine(account, report)?;
    registrations::examine(account, report)?;
    listeners::examine(account, report)?;
    distributions::examine(account, report)?;
    let fleets = fleets::Fleets::read(account)?;
    placement::examine(account, &fleets, report)?;
    instances::examine(account, &fleets, report)?;
    encryption::examine(account, report)?;
    data_stores::examine(account, report)?;
    certificates::examine(account, report);
    events::examine(account, report)?;
    managed_instances::examine(account, report)?;
    task_requests::examine(account, report)?;
    scaling::examine(account, report)?;
    alarms::examine(account, report)
}
