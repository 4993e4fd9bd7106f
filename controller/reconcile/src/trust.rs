//! Under the setting `like_aws`, no task is launched with a role that ECS can't assume.

use drydock_model::error::AwsError;
use drydock_model::outside::unusable_role;
use drydock_proto::ecs::TaskOverride;
use drydock_state::State;
use drydock_state::row::DefinitionRow;

/// ECS's error, if the trust policy of the task role or the execution role is certain to refuse the task.
pub(crate) fn refusal(view: &State, definition: &DefinitionRow, overrides: Option<&TaskOverride>) -> Option<AwsError> {
    if !view.settings().like_aws {
        return None;
    }
    let scope = view.scope(definition.key.scope)?;
    let document = &definition.document;
    let task_role =
        overrides.and_then(|overrides| overrides.task_role_arn.as_deref()).or(document.task_role_arn.as_deref());
    let execution_role = overrides
        .and_then(|overrides| overrides.execution_role_arn.as_deref())
        .or(document.execution_role_arn.as_deref());
    let distrusts =
        |role: &&str| view.ask(|service| service.distrusts(view, scope, role, "ecs-tasks.amazonaws.com")) == Some(true);
    task_role.into_iter().chain(execution_role).find(distrusts).map(unusable_role)
}
