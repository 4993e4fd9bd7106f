//! A lifecycle hook of a deployment, from when its stage is reached (rule 2.3).

use std::sync::Arc;

use drydock_proto::ecs;

use crate::key::Millis;

/// Stages at which hooks stand. Codes are those of the ECS enum.
pub type HookStage = ecs::DeploymentLifecycleHookStage;

/// How far a hook is. Codes are those of the ECS enum.
pub type HookStatus = ecs::DeploymentLifecycleHookStatus;

/// What becomes of a deployment at a hook. Codes are those of the ECS enum.
pub type HookAction = ecs::DeploymentLifecycleHookAction;

/// A hook that a deployment has come to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HookRow {
    /// Random; [`Self::hook_id`] tells it.
    pub id: u128,
    /// Where it stands.
    pub stage: HookStage,
    /// AWAITING_ACTION or IN_PROGRESS until somebody acts, its function has answered or its time is over.
    pub status: HookStatus,
    /// When its time is over.
    pub expires_at: Millis,
    /// What happens then.
    pub timeout_action: HookAction,
    /// The function that it asks; `None` for a PAUSE hook.
    pub function: Option<HookFunction>,
}

/// What a hook of type AWS_LAMBDA asks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HookFunction {
    /// `hookTargetArn`.
    pub target: Arc<str>,
    /// `hookDetails` as JSON: those of the configuration, or those that the function gave with its last answer.
    pub details: Option<Arc<str>>,
    /// When it is asked, or asked again.
    pub due_at: Millis,
    /// Why the hook has failed, for people.
    pub failure: Option<Arc<str>>,
}

impl HookRow {
    /// `ecs-pause-…`: what ContinueServiceDeployment takes.
    #[must_use]
    pub fn hook_id(&self) -> String {
        let kind = if self.function.is_some() { "lambda" } else { "pause" };
        format!("ecs-{kind}-{:032x}", self.id)
    }

    /// Whether the deployment waits for somebody to act on it.
    #[must_use]
    pub fn awaits(&self) -> bool {
        self.status == HookStatus::AwaitingAction
    }

    /// Whether the deployment waits for it, whoever ends that.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.awaits() || self.status == HookStatus::InProgress
    }
}
