//! Sums up the managed instances of a rehearsal, by provider and type. Pure.

use std::collections::BTreeMap;

use drydock_rehearsal::units::{Dollars, Span};
use drydock_rehearsal::{ManagedInstance, Record};

/// The instances of one provider that have one type.
pub(super) struct Pool<'a> {
    pub(super) provider: &'a str,
    pub(super) instance_type: &'a str,
    instances: Vec<&'a ManagedInstance>,
}

impl Pool<'_> {
    pub(super) fn count_at(&self, at: Span) -> usize {
        self.instances.iter().filter(|instance| instance.exists_at(at)).count()
    }

    /// `general, c5.large: 5 instances, at most 4 at a time and 1 at the end, cost $0.12`.
    pub(super) fn summary(&self, end: Span) -> String {
        let total = self.instances.len();
        let noun = if total == 1 { "instance" } else { "instances" };
        let peak = self.instances.iter().map(|instance| self.count_at(instance.launched)).fold(0, usize::max);
        let cost = Dollars(self.instances.iter().map(|instance| instance.cost.0).fold(0, u64::saturating_add));
        format!(
            "{}, {}: {total} {noun}, at most {peak} at a time and {} at the end, cost {}",
            self.provider,
            self.instance_type,
            self.count_at(end),
            cost.rounded()
        )
    }
}

pub(super) fn pools(record: &Record) -> Vec<Pool<'_>> {
    let mut pools: BTreeMap<(&str, &str), Vec<&ManagedInstance>> = BTreeMap::new();
    for instance in &record.managed_instances {
        pools.entry((instance.provider.as_str(), instance.instance_type.as_str())).or_default().push(instance);
    }
    pools
        .into_iter()
        .map(|((provider, instance_type), instances)| Pool { provider, instance_type, instances })
        .collect()
}
