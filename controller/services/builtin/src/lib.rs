//! The facts of the APIs whose operations the state implements itself: ECS, the parameters of Systems Manager, Secrets Manager and
//! the groups of CloudWatch Logs.

mod authorization;
mod restrictions;
pub mod secret_rules;
pub mod session_target;
mod stored;
mod tagged;

use drydock_kit::{SCHEMA_CALLS, Service};

/// The built-in APIs. Their writes are commands of the log, so this service has no operations.
pub static SERVICE: Service = Service {
    restrictions: &[
        &restrictions::PROVIDER_OF_TASK,
        &restrictions::EXTERNAL_COUNT,
        &restrictions::DELETED_DEFINITION,
        &restrictions::ATTRIBUTE_VALUE,
        &restrictions::REPORTED_CONTAINER,
    ],
    advisories: &[
        &restrictions::IDENTITY_DOCUMENT,
        &restrictions::DOUBTED_SERVICE,
        &restrictions::DOUBTED_DELETION,
        &restrictions::DOUBTED_DEFINITION,
        &restrictions::DOUBTED_PROTECTION,
    ],
    stored: stored::KINDS,
    stored_in_tasks: stored::IN_TASKS,
    taggable: tagged::TAGGABLE,
    authorization: authorization::APIS,
    ..Service::new(&[], &[], |_| SCHEMA_CALLS)
};
