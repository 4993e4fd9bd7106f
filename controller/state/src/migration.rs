//! The state of a release before the previous one. `apply` replays its log with the rules of that release. A leader's first entry then
//! raises the schema to [`SCHEMA_RELEASED`], and until that entry nothing is served or decided. Code outside `apply` therefore never
//! meets an older schema.

use crate::State;
use crate::command::SCHEMA_RELEASED;

impl State {
    /// Whether the state is waiting for that entry.
    #[must_use]
    pub fn needs_migration(&self) -> bool {
        self.epoch() > 0 && self.schema() < SCHEMA_RELEASED
    }
}
