//! Adds a target group to an edge's table for each Cloud Map service that an API leads to.

use std::collections::BTreeMap;

use drydock_discovery::api_targets;
use drydock_proto::edge::{Table, TargetGroup};
use drydock_state::State;

/// The groups that one edge has, by name.
#[derive(Default)]
pub struct Registries {
    sent: BTreeMap<String, TargetGroup>,
}

impl Registries {
    /// Completes a whole table.
    pub fn add_all(&mut self, state: &State, table: &mut Table) {
        self.sent = api_targets::groups(state);
        table.target_groups.extend(self.sent.values().cloned());
    }

    /// Completes the change between two versions, or starts one if only instances differ.
    pub fn add_changes(&mut self, earlier: &State, now: &State, due: &mut Option<Table>) {
        let may_differ = match due {
            Some(table) => table.is_change,
            None => !self.sent.is_empty(),
        };
        if !may_differ || !api_targets::may_differ(earlier, now) {
            return;
        }
        let groups = api_targets::groups(now);
        if groups == self.sent {
            return;
        }
        let change = due.get_or_insert_with(|| Table { is_change: true, ..Table::default() });
        change.removed.extend(self.sent.keys().filter(|name| !groups.contains_key(*name)).cloned());
        let changed = groups.iter().filter(|(name, group)| self.sent.get(*name) != Some(*group));
        change.target_groups.extend(changed.map(|(_, group)| group.clone()));
        self.sent = groups;
    }
}
