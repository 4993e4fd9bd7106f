//! Capacity providers that were deleted. Like ECS's other resources, such a provider stays describable as INACTIVE for a while. It is a
//! document instead of a row, so that nothing which looks for a provider to use can find it.

use drydock_model::arn::Scope;
use drydock_proto::ecs;
pub use drydock_proto::state::DeletedCapacityProvider;

use crate::command::SCHEMA_FAIR_STORES;
use crate::query::Query;
use crate::row::CapacityProviderRow;
use crate::{Apply, ClockShift, Document, Keys, Millis};

/// Deleted providers that a region keeps. When there are more, the oldest is dropped.
const DELETED_PROVIDERS_MAX: usize = 1_000;

impl Document for DeletedCapacityProvider {
    const KIND: &'static str = "ecs:deleted-capacity-provider";
    const KEYS: Option<Keys<Self>> = Some(|deleted| vec![age_key(deleted.expires_at)]);

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.due(&mut self.expires_at);
    }
}

/// Sorts as the times do.
fn age_key(time: Millis) -> String {
    format!("{time:020}")
}

impl Query<'_> {
    /// The provider of this name as it was deleted, until its retention is over.
    pub(crate) fn deleted_provider(&self, name: &str) -> Option<ecs::CapacityProvider> {
        let deleted: DeletedCapacityProvider = self.state.document(self.scope, name)?;
        deleted.provider.filter(|_| self.now < deleted.expires_at)
    }
}

impl Apply<'_> {
    /// Removes a provider, whose row already has the status DELETE_COMPLETE.
    pub(crate) fn retire_provider(&mut self, row: &CapacityProviderRow) {
        self.state.remove_capacity_provider(&row.key);
        if self.schema < SCHEMA_FAIR_STORES {
            return;
        }
        let scope: &Scope = self.scope;
        let deleted = DeletedCapacityProvider {
            provider: Some(Query::new(self.state, scope).render_capacity_provider(row)),
            expires_at: self.now.saturating_add(self.state.settings().inactive_retention_ms),
        };
        self.put_document(scope, &row.key.name, &deleted);
        let excess =
            self.state.count_documents::<DeletedCapacityProvider>(scope, "").saturating_sub(DELETED_PROVIDERS_MAX);
        let by_age = self.state.keys_from::<DeletedCapacityProvider>(scope, "", "").enumerate();
        let outdated = by_age.take_while(|(place, (key, _))| *place < excess || **key <= *age_key(self.now));
        let names: Vec<String> = outdated.map(|(_, (_, name))| name.to_owned()).collect();
        for name in names {
            self.remove_document::<DeletedCapacityProvider>(scope, &name);
        }
    }
}
