//! The bounded memory in which agents, their helpers, edges and the leader keep observations of tasks.

use std::collections::BTreeMap;
use std::mem::discriminant;

use drydock_proto::agent::Observation;
use drydock_proto::agent::observation::Fact;

/// An observation is forgotten when it hasn't recurred for this long. ECS lists a stopped task for the same time.
pub const AGE_MAX_MS: u64 = 60 * 60 * 1_000;
/// Facts of one kind about one task. A further fact replaces the one that was seen least often, so a port scan displaces little.
pub const FACTS_OF_A_KIND_MAX: usize = 32;
/// A further task replaces the one with the oldest observations.
pub const TASKS_MAX: usize = 1_024;

/// Observations by the id of their task. Times are milliseconds on any clock that doesn't go back.
#[derive(Debug, Default)]
pub struct Ledger(BTreeMap<String, Vec<Entry>>);

#[derive(Debug)]
struct Entry {
    container: String,
    fact: Fact,
    count: u64,
    first_at: u64,
    last_at: u64,
}

/// Whether a fact is another occurrence of an earlier one, or a newer measurement of the same thing.
fn repeats(earlier: &Fact, later: &Fact) -> bool {
    match (earlier, later) {
        (Fact::IdleConnectionClosed(earlier), Fact::IdleConnectionClosed(later)) => {
            earlier.target_group_arn == later.target_group_arn
        }
        (Fact::Listening(_), Fact::Listening(_))
        | (Fact::MemoryAtLimit(_), Fact::MemoryAtLimit(_))
        | (Fact::Profile(_), Fact::Profile(_))
        | (Fact::Image(_), Fact::Image(_)) => true,
        _ => earlier == later,
    }
}

impl Ledger {
    /// Records one occurrence of a fact. `container` is empty if the fact concerns the whole task.
    pub fn note(&mut self, task_id: &str, container: &str, fact: Fact, now: u64) {
        if self.0.len() >= TASKS_MAX && !self.0.contains_key(task_id) {
            self.forget_oldest_task();
        }
        let entries = self.0.entry(task_id.to_owned()).or_default();
        if let Some(entry) =
            entries.iter_mut().find(|entry| entry.container == container && repeats(&entry.fact, &fact))
        {
            entry.fact = fact;
            entry.count += 1;
            entry.last_at = entry.last_at.max(now);
            return;
        }
        let same_kind =
            entries.iter().enumerate().filter(|(_, entry)| discriminant(&entry.fact) == discriminant(&fact));
        if same_kind.clone().count() >= FACTS_OF_A_KIND_MAX
            && let Some((rarest, _)) = same_kind.min_by_key(|(_, entry)| (entry.count, entry.last_at))
        {
            entries.remove(rarest);
        }
        entries.push(Entry { container: container.to_owned(), fact, count: 1, first_at: now, last_at: now });
    }

    fn forget_oldest_task(&mut self) {
        let oldest = self.0.iter().min_by_key(|(_, entries)| entries.iter().map(|entry| entry.last_at).max());
        if let Some(task_id) = oldest.map(|(task_id, _)| task_id.clone()) {
            self.0.remove(&task_id);
        }
    }

    /// Forgets the facts about a task that are no longer true. `is_outdated` gets the container's name and the fact.
    pub fn retract(&mut self, task_id: &str, is_outdated: impl Fn(&str, &Fact) -> bool) {
        if let Some(entries) = self.0.get_mut(task_id) {
            entries.retain(|entry| !is_outdated(&entry.container, &entry.fact));
        }
    }

    /// Forgets what is too old, and lists the rest, the most recent first.
    pub fn observations(&mut self, now: u64) -> Vec<Observation> {
        let mut observations = Vec::new();
        self.0.retain(|task_id, entries| {
            entries.retain(|entry| now.saturating_sub(entry.last_at) < AGE_MAX_MS);
            observations.extend(entries.iter().map(|entry| Observation {
                task_id: task_id.clone(),
                container: entry.container.clone(),
                count: entry.count,
                age_ms: now.saturating_sub(entry.last_at),
                span_ms: entry.last_at - entry.first_at,
                fact: Some(entry.fact.clone()),
            }));
            !entries.is_empty()
        });
        observations.sort_by_key(|observation| observation.age_ms);
        observations
    }
}
