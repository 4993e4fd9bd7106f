//! Controllers that aren't alike: the file of one has another key for secrets than the others', or its program is of the previous release.

use drydock_state::State;
use drydock_state::command::{SCHEMA, SCHEMA_RELEASED};

use crate::controller::{Controller, RIGHT_KEY};
use crate::world::World;

/// Entries that a controller may lack and yet be up to date.
const BEHIND_MOST: u64 = 8;

impl World {
    /// Somebody puts another key into a controller's file, takes it out, or puts the right one there again. The right one stays that of
    /// most. Whether anything changed.
    pub(crate) fn bad_key(&mut self) -> bool {
        let (id, other) = (self.any_controller(), if self.random.chance(500) { 1 } else { 2 });
        let has_none = self.random.chance(300);
        let is_odd = |one: &Controller| one.key_file != [RIGHT_KEY];
        let odd = self.controllers.iter().filter(|(at, one)| **at != id && is_odd(one)).count();
        let most = (self.controllers.len() - 1) / 2;
        let Some(controller) = self.controllers.get_mut(&id) else { return false };
        controller.key_file = match (is_odd(controller), odd < most) {
            (true, _) => vec![RIGHT_KEY],
            (false, true) if has_none => Vec::new(),
            (false, true) => vec![RIGHT_KEY + other],
            (false, false) => return false,
        };
        let file = controller.key_file.clone();
        self.tell(&format!("the file of controller {id} has the keys for secrets {file:?}"));
        true
    }

    /// What controllers are for: most can read whatever is encrypted.
    ///
    /// # Errors
    /// Most have another key.
    pub(crate) fn can_read(&self, state: &State) -> Result<(), String> {
        for sealed in state.sealed() {
            let key = sealed.as_bytes().first().copied().unwrap_or_default();
            let readers = self.controllers.values().filter(|one| one.key_file.contains(&key)).count();
            let all = self.controllers.len();
            if readers * 2 <= all {
                return Err(format!("{readers} of {all} controllers can read what is encrypted with the key {key}"));
            }
        }
        Ok(())
    }

    /// One machine gets the next release's program, or the earlier one's again, as docs/operations/clusters.md says it: once all others are up to
    /// date, and back only while another one is of the earlier release. Whether it did.
    pub(crate) fn change_program(&mut self) -> bool {
        let (id, frontier) = (self.any_controller(), self.ledger.frontier());
        let is_ready = |one: &Controller| one.is_up() && one.state().1 + BEHIND_MOST >= frontier;
        let begun = self.state().is_some_and(|state| state.epoch() > 0);
        if !begun || !self.is_replaced() || !self.controllers.values().all(is_ready) {
            return false;
        }
        let another = self.controllers.iter().any(|(other, one)| *other != id && one.reads < SCHEMA);
        let Some(controller) = self.controllers.get_mut(&id) else { return false };
        controller.program = match (controller.reads < SCHEMA, another) {
            (true, _) => SCHEMA,
            (false, true) => SCHEMA_RELEASED,
            (false, false) => return false,
        };
        let which = if controller.program == SCHEMA { "next" } else { "earlier" };
        self.tell(&format!("controller {id} is stopped, and gets the program of the {which} release"));
        self.fail(id);
        true
    }
}
