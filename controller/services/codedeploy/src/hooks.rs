//! The lifecycle hooks whose functions the leader has to call, and the commands that record their answers.

use drydock_kit::{AwsError, Scope, State};
use drydock_model::functions::Function;
use drydock_state::command::{Call, Command};
use prost::Message as _;
use serde_json::Value;

use crate::proto::state::{CodeDeployAnswer, CodeDeployStep};
use crate::{STEP, functions};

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

/// The write that takes a deployment's next step, or records an answer.
pub(crate) fn step(scope: &Scope, deployment: &str, answer: Option<CodeDeployAnswer>) -> Call {
    let Scope { region, account } = scope.clone();
    let step = CodeDeployStep { region, account, deployment: deployment.to_owned(), answer };
    Call { operation: STEP.to_owned(), request: step.encode_to_vec() }
}

/// The questions that are open.
#[must_use]
pub fn questions(state: &State) -> Vec<Question> {
    let question = |(scope, deployment, hook): (&Scope, String, _)| {
        let crate::proto::state::CodeDeployHook { function, execution, .. } = hook;
        Question { scope: scope.clone(), deployment, function, execution }
    };
    functions::asked(state).map(question).collect()
}

impl Question {
    /// What the function is given.
    #[must_use]
    pub fn event(&self) -> Value {
        functions::event_of(&self.deployment, &self.execution)
    }

    /// Where it is.
    ///
    /// # Errors
    /// It is neither a function nor an address.
    pub fn place(&self) -> Result<Function<'_>, AwsError> {
        functions::place(&self.function)
    }

    /// The command that notes what it has said, or why it said nothing.
    #[must_use]
    pub fn answered(&self, said: Result<(), String>) -> Command {
        let answer = CodeDeployAnswer {
            execution: self.execution.clone(),
            succeeded: said.is_ok(),
            failure: said.err().unwrap_or_default(),
        };
        Command::Call(step(&self.scope, &self.deployment, Some(answer)))
    }
}
