//! What a leader has to do for deployments of CodeDeploy: ask for each step that is due, and ask the functions of their events.

use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_model::functions::Function;
use drydock_proto::state::{CodeDeployAnswer, CodeDeployStep};
use prost::Message as _;
use serde_json::Value;

use crate::command::{Call, Command};
use crate::key::Millis;
use crate::services::codedeploy;
use crate::tables::State;

/// A function that was asked and hasn't answered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Question {
    /// Region and account.
    pub scope: Scope,
    /// The deployment's id.
    pub deployment: String,
    /// The function's name or ARN, or an HTTP address that stands for it.
    pub function: String,
    /// The question's own id.
    pub execution: String,
}

fn command(scope: &Scope, deployment: &str, answer: Option<CodeDeployAnswer>) -> Command {
    let Scope { region, account } = scope.clone();
    let step = CodeDeployStep { region, account, deployment: deployment.to_owned(), answer };
    Command::Call(Call { operation: codedeploy::STEP.to_owned(), request: step.encode_to_vec() })
}

/// Steps that are asked for in one turn. Each is a proposal of its own, and the reconcilers decide nothing else before all are applied.
/// They look again right after, and find the others.
pub const STEPS_MAX: usize = 20;

/// Steps that are due, one for each deployment, of at most [`STEPS_MAX`] deployments.
#[must_use]
pub fn due(state: &State, now: Millis) -> Vec<Command> {
    codedeploy::due(state, now).take(STEPS_MAX).map(|(scope, id)| command(scope, &id, None)).collect()
}

/// When to look again though nothing changes.
#[must_use]
pub fn wakes_at(state: &State, now: Millis) -> Option<Millis> {
    codedeploy::wakes_at(state, now)
}

/// The questions that are open.
#[must_use]
pub fn questions(state: &State) -> Vec<Question> {
    let question = |(scope, deployment, hook): (&Scope, String, _)| {
        let drydock_proto::state::CodeDeployHook { function, execution, .. } = hook;
        Question { scope: scope.clone(), deployment, function, execution }
    };
    codedeploy::asked(state).map(question).collect()
}

impl Question {
    /// What the function is given.
    #[must_use]
    pub fn event(&self) -> Value {
        codedeploy::event_of(&self.deployment, &self.execution)
    }

    /// Where it is.
    ///
    /// # Errors
    /// It is neither a function nor an address.
    pub fn place(&self) -> Result<Function<'_>, AwsError> {
        codedeploy::place(&self.function)
    }

    /// The command that notes what it has said, or why it said nothing.
    #[must_use]
    pub fn answered(&self, said: Result<(), String>) -> Command {
        let answer = CodeDeployAnswer {
            execution: self.execution.clone(),
            succeeded: said.is_ok(),
            failure: said.err().unwrap_or_default(),
        };
        command(&self.scope, &self.deployment, Some(answer))
    }
}
