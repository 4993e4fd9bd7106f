//! Scale-in protection of tasks: GetTaskProtection, UpdateTaskProtection (rule 2.3).

use drydock_proto::ecs::{GetTaskProtectionRequest, UpdateTaskProtectionRequest};

use super::identifiers::{self, Kind};
use super::{listed, required, well_formed};
use crate::error::AwsError;
use crate::error::Origin::Aws;

/// Tasks that UpdateTaskProtection takes.
pub const UPDATE_MAX: usize = 10;
/// Tasks that GetTaskProtection takes: what ECS's model says today, ten times what it said at first.
pub const GET_MAX: usize = 100;
/// Minutes that protection lasts where none are given.
pub const EXPIRES_DEFAULT_MINUTES: u32 = 120;
/// The longest protection, in minutes: 48 hours.
pub const EXPIRES_MAX_MINUTES: i32 = 2_880;

/// GetTaskProtection.
///
/// # Errors
/// `InvalidParameterException`.
pub fn get_task_protection(request: &GetTaskProtectionRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    required("cluster", &request.cluster)?;
    listed("Tasks", &request.tasks, 1, GET_MAX)?;
    identifiers::check_all(Kind::ChangedTask, request.cluster.as_deref(), &request.tasks)
}

/// UpdateTaskProtection. Returns how many minutes the tasks are to be protected from now on, `None` where protection is to
/// end.
///
/// # Errors
/// `InvalidParameterException`.
pub fn update_task_protection(request: &UpdateTaskProtectionRequest) -> Result<Option<u32>, AwsError> {
    well_formed(request)?;
    required("cluster", &request.cluster)?;
    listed("Tasks", &request.tasks, 1, UPDATE_MAX)?;
    identifiers::check_all(Kind::ChangedTask, request.cluster.as_deref(), &request.tasks)?;
    let Some(enabled) = request.protection_enabled else {
        return Err(AwsError::invalid_parameter(Aws, "protectionEnabled must be specified."));
    };
    match request.expires_in_minutes {
        Some(..=0) => Err(AwsError::invalid_parameter(Aws, "expiresInMinutes must be at least 1")),
        Some(minutes) if minutes > EXPIRES_MAX_MINUTES => {
            Err(AwsError::invalid_parameter(Aws, format!("expiresInMinutes must be at most {EXPIRES_MAX_MINUTES}")))
        }
        given => Ok(enabled.then(|| given.map_or(EXPIRES_DEFAULT_MINUTES, i32::unsigned_abs))),
    }
}
