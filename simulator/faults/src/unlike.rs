//! Controllers that aren't alike: the file of one has another key for secrets than the others', or its program is of the previous release.

use drydock_simulator::controller::{Controller, RIGHT_KEY};
use drydock_state::State;
use drydock_state::command::{SCHEMA, SCHEMA_RELEASED};

use crate::driver::World;
use crate::faults::fail;
use crate::replace::is_replaced;

/// Entries that a controller may lack and yet be up to date.
const BEHIND_MOST: u64 = 8;

/// Somebody puts another key into a controller's file, takes it out, or puts the right one there again. The right one stays that of
/// most. Whether anything changed.
pub(crate) fn bad_key(world: &mut World) -> bool {
    let (id, other) = (world.any_controller(), if world.random.chance(500) { 1 } else { 2 });
    let has_none = world.random.chance(300);
    let is_odd = |one: &Controller| one.key_file != [RIGHT_KEY];
    let odd = world.controllers.iter().filter(|(at, one)| **at != id && is_odd(one)).count();
    let most = (world.controllers.len() - 1) / 2;
    let Some(controller) = world.controllers.get_mut(&id) else { return false };
    controller.key_file = match (is_odd(controller), odd < most) {
        (true, _) => vec![RIGHT_KEY],
        (false, true) if has_none => Vec::new(),
        (false, true) => vec![RIGHT_KEY + other],
        (false, false) => return false,
    };
    let file = controller.key_file.clone();
    world.tell(&format!("the file of controller {id} has the keys for secrets {file:?}"));
    true
}

/// What controllers are for: most can read whatever is encrypted.
///
/// # Errors
/// Most have another key.
pub(crate) fn can_read(world: &World, state: &State) -> Result<(), String> {
    for sealed in state.sealed() {
        let key = sealed.as_bytes().first().copied().unwrap_or_default();
        let readers = world.controllers.values().filter(|one| one.key_file.contains(&key)).count();
        let all = world.controllers.len();
        if readers * 2 <= all {
            return Err(format!("{readers} of {all} controllers can read what is encrypted with the key {key}"));
        }
    }
    Ok(())
}

/// One machine gets the next release's program, or the earlier one's again, as docs/operations/clusters.md says it: once all others are up to
/// date, and back only while another one is of the earlier release. Whether it did.
pub(crate) fn change_program(world: &mut World) -> bool {
    let (id, frontier) = (world.any_controller(), world.driver.ledger.frontier());
    let is_ready = |one: &Controller| one.is_up() && one.state().1 + BEHIND_MOST >= frontier;
    let begun = world.state().is_some_and(|state| state.epoch() > 0);
    if !begun || !is_replaced(world) || !world.controllers.values().all(is_ready) {
        return false;
    }
    let another = world.controllers.iter().any(|(other, one)| *other != id && one.reads < SCHEMA);
    let Some(controller) = world.controllers.get_mut(&id) else { return false };
    controller.program = match (controller.reads < SCHEMA, another) {
        (true, _) => SCHEMA,
        (false, true) => SCHEMA_RELEASED,
        (false, false) => return false,
    };
    let which = if controller.program == SCHEMA { "next" } else { "earlier" };
    world.tell(&format!("controller {id} is stopped, and gets the program of the {which} release"));
    fail(world, id);
    true
}
