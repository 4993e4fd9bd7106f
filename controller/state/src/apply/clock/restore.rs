//! A state that founds a new cluster, from a backup or from one controller's folder. The lost cluster may have gone on after this state,
//! and clients keep the numbers that it gave out as checkpoints. Those numbers are unknown, so counters skip as many as the time allows.

use std::collections::BTreeSet;

use drydock_model::arn::Scope;
use drydock_model::ids::Ids;
use drydock_model::lineage::Lineage;

use crate::apply::{Apply, Registrations};
use crate::containment::OnPanic;
use crate::key::Millis;
use crate::outcome::Halt;
use crate::tables::State;
use crate::texts::Texts;

/// More entries than any cluster writes in a millisecond.
const ENTRIES_PER_MS: u64 = 1_000;
/// The lost cluster is taken to have run at least this long, even if this machine's clock says otherwise.
const LOST_MIN_MS: Millis = 1_000;

impl State {
    /// Moves the log's index and the services' sequence numbers beyond all that a cluster can have reached from this state by the time
    /// `now`. The index orders ECS's events and S3's notifications. No log entry does this, so the state must not have replicas yet.
    ///
    /// # Errors
    /// The index can't grow.
    pub fn skip_lost_numbers(&mut self, now: Millis) -> Result<(), Halt> {
        let now = now.max(self.now() + LOST_MIN_MS);
        let skipped = (now - self.now()).saturating_mul(ENTRIES_PER_MS);
        self.skip(self.applied_index().saturating_add(skipped), self.counters.applied_term)?;
        let scopes: Vec<Scope> = self.scopes().map(|scope| Scope::clone(scope)).collect();
        for scope in &scopes {
            let mut apply = Apply {
                index: self.applied_index(),
                now: self.now(),
                schema: self.schema(),
                state: self,
                ids: Ids::new(0),
                scope,
                caller: "",
                fan_out: 0,
                lineage: Lineage::default(),
                on_panic: OnPanic::Halt,
                panics: Vec::new(),
                refused_call: None,
                texts: Texts::default(),
                events: Vec::new(),
                dirty: BTreeSet::new(),
                registrations: Registrations::default(),
            };
            for service in apply.state.integrations() {
                service.restored(&mut apply, now);
            }
        }
        Ok(())
    }
}
