//! The state of a release before the previous one. `apply` replays its log with the rules of that release. A leader's first entry then
//! raises the schema to [`SCHEMA_RELEASED`], and until that entry nothing is served or decided. Code outside `apply` therefore never
//! meets an older schema.

use crate::State;
use crate::command::SCHEMA_RELEASED;
use crate::command::{Command, SCHEMA_CALLS};

impl State {
    /// Whether the state is waiting for that entry.
    #[must_use]
    pub fn needs_migration(&self) -> bool {
        self.epoch() > 0 && self.schema() < SCHEMA_RELEASED
    }
}

impl State {
    /// The first schema that has the command.
    #[must_use]
    pub fn schema_of(&self, command: &Command) -> u32 {
        command.since(&|operation| self.other_services().map_or(SCHEMA_CALLS, |services| services.since(operation)))
    }
}
