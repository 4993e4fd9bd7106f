//! What a deployment remembers about a stack, so that two versions of the stack can be compared.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_cloudformation::dry::{self, Gaps, Guess};
use drydock_cloudformation::proto::state::PlannedResource;
use drydock_kit::resources::{Failure, entries};
use drydock_services::ALL;
use serde_json::Value;

use super::branches::Branches;
use super::refusals::Blame;
use super::stack::StackRun;

/// The maps are by logical ids, unless they say otherwise.
#[derive(Debug, Clone, Default)]
pub(super) struct Record {
    /// The evaluated properties, also of the resources that couldn't be created. They have the types of their schema if they fit it.
    pub(super) properties: BTreeMap<String, Value>,
    /// The last refusal of each resource, without secrets.
    pub(super) refusals: BTreeMap<String, (Blame, String)>,
    /// What the handlers of an update have failed with.
    pub(super) failures: BTreeMap<String, Vec<Failure>>,
    /// The values of the exports, by their names.
    pub(super) exports: BTreeMap<String, String>,
    pub(super) imports: BTreeSet<String>,
    /// The resources that the template declares, but that have a mistake.
    pub(super) broken: BTreeSet<String>,
    pub(super) is_compiled: bool,
    pub(super) branches: Arc<Branches>,
    guesses: BTreeMap<String, Vec<Guess>>,
    /// A macro, or a guess of the parent stack, may change anything.
    is_guessed: bool,
}

impl Record {
    pub(super) fn new(gaps: &Gaps, is_compiled: bool, is_guessed: bool) -> Self {
        Self {
            broken: gaps.broken.keys().cloned().collect(),
            guesses: gaps.guessed.iter().map(|(name, one)| (name.clone(), one.guesses.clone())).collect(),
            is_compiled,
            is_guessed,
            ..Self::default()
        }
    }

    /// Whether a resource's existence, or one of these properties, rests on a condition that isn't known.
    pub(super) fn is_guessed(&self, logical_id: &str, properties: &[String]) -> bool {
        let mut guesses = self.guesses.get(logical_id).into_iter().flatten();
        self.is_guessed
            || guesses.any(|guess| match &guess.path[..] {
                [] | [_] => true,
                [_, name, ..] => properties.contains(name),
            })
    }
}

/// How the properties of a resource differ between two versions.
pub(super) enum Difference {
    None,
    InPlace(Vec<String>),
    /// These properties need a new resource.
    Replacing(Vec<String>),
}

impl Difference {
    pub(super) fn between(type_name: &str, before: &Value, after: &Value) -> Self {
        let names = entries(before).chain(entries(after)).map(|(name, _)| name);
        let changed: BTreeSet<&String> = names.filter(|name| before[name] != after[name]).collect();
        let kind = dry::resource_type(&ALL, type_name);
        match kind.map(|kind| dry::replacing(kind, before, after)).filter(|causes| !causes.is_empty()) {
            Some(causes) => Self::Replacing(causes),
            None if changed.is_empty() => Self::None,
            None => Self::InPlace(changed.into_iter().cloned().collect()),
        }
    }
}

impl StackRun<'_> {
    /// A resource whose properties can't be evaluated gets no entry, and its creation reports the reason.
    pub(super) fn record_properties(&mut self, planned: &PlannedResource) {
        let declared = serde_json::from_str(&planned.properties).ok();
        let Some(evaluated) = declared.and_then(|declared| self.evaluate(&declared).ok()) else { return };
        // One property at a time, because an unknown number must not keep the others from being converted.
        let convert = |(name, value): (&String, &Value)| (name.clone(), dry::convert(&planned.r#type, name, value));
        self.record.properties.insert(planned.logical_id.clone(), entries(&evaluated).map(convert).collect());
    }
}
