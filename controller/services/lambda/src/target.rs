//! The version of a function that an invocation runs.

use std::sync::Arc;

use drydock_kit::{AwsError, Scope, State};
use drydock_state::row::TaskRow;

use crate::names::Name;
use crate::proto::lambda::FunctionConfiguration;
use crate::proto::state::{FunctionDemand, LambdaFunction};
use crate::{conflict, pool};

/// One version of a function, as a version of the state has it.
#[derive(Debug, Clone)]
pub struct Target {
    /// The settings that all versions share.
    pub function: LambdaFunction,
    /// The version's configuration. Its ARN has the qualifier that the client named.
    pub configuration: FunctionConfiguration,
}

impl Target {
    /// The version that a name and a qualifier lead to. `dice` is at least 0 and below 1, and chooses between an alias's two versions.
    ///
    /// # Errors
    /// Lambda's exception: the name is malformed, or leads to nothing.
    pub fn find(
        state: &State,
        scope: &Scope,
        name: &str,
        qualifier: Option<&str>,
        dice: f64,
    ) -> Result<Self, AwsError> {
        let name = Name::parse(scope, name, qualifier)?;
        let alias = name.alias(state);
        let second = alias.as_ref().and_then(|alias| alias.second()).filter(|(_, weight)| dice < *weight);
        let version = second.map_or(name, |(version, _)| name.with(version)).version(state)?;
        Ok(Self { function: name.function(state)?, configuration: version.described(name) })
    }

    /// Refuses a function that has no code.
    ///
    /// # Errors
    /// `ResourceConflictException`.
    pub fn check_state(&self) -> Result<(), AwsError> {
        let Some(reason) = &self.configuration.state_reason else { return Ok(()) };
        Err(conflict(format!(
            "The operation cannot be performed at this time. The function is in the state Failed. {reason}"
        )))
    }

    /// Whether the version is still as it was when it was found.
    #[must_use]
    pub fn is_current(&self, state: &State, scope: &Scope) -> bool {
        self.demand(0).version(state, scope).is_some()
    }

    /// The most invocations that may run at the same time, if the function has such a limit.
    #[must_use]
    pub fn reserved_concurrency(&self) -> Option<usize> {
        self.function.reserved_concurrency.map(|count| count as usize)
    }

    /// The tasks of this version that may get invocations, oldest first. Some may still be starting.
    #[must_use]
    pub fn environments(&self, state: &State, scope: &Scope) -> Vec<Arc<TaskRow>> {
        pool::usable(state, scope, &self.function.name, self.configuration.revision_id())
    }

    /// A request for this many environments in total.
    #[must_use]
    pub fn demand(&self, wanted: usize) -> FunctionDemand {
        FunctionDemand {
            name: self.function.name.clone(),
            version: self.configuration.version().to_owned(),
            revision: self.configuration.revision_id().to_owned(),
            wanted: wanted.try_into().unwrap_or(u32::MAX),
            ..FunctionDemand::default()
        }
    }
}
