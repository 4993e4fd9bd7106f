//! A long downtime during an upgrade. Only the new schema can store that streams' records haven't aged meanwhile, and keeping those
//! records matters more than the way back to the release before.

use drydock_controller_hooks::host::caller::Caller;
use drydock_kit::{Millis, SCHEMA_FAIR_STORES, shards};

use crate::core::Core;
use crate::membership::upgrade::Cause;

/// For this long after its start, a leader waits to learn the releases of the other controllers. It then sets the clock anyway.
const PEERS_WAIT_MS: Millis = 120_000;

/// Ends the upgrade if setting the clock would otherwise lose records. Returns whether the clock may be set now; the reconciler raises
/// the schema first.
pub(super) fn prepare(core: &Core, to: Millis) -> bool {
    if core.next_schema() >= SCHEMA_FAIR_STORES
        || !shards::downtime_would_lose_records(&core.view.now().state, core.clock.now_ms(), to)
    {
        return true;
    }
    if core.can_finish_upgrade() {
        let caller = Caller::named(core.scope.clone(), "controller".to_owned());
        core.begin_what_is_new(Cause::Write(&caller, "SetClock"));
        return true;
    }
    let has_old_member = core.directory.now().by_id.keys().any(|id| core.links.is_before(*id, SCHEMA_FAIR_STORES));
    has_old_member || core.clock.running() >= PEERS_WAIT_MS
}
