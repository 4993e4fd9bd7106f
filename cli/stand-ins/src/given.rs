//! The values that the user has set in `drydock.yaml`.

use std::collections::BTreeMap;

use serde_json::Value;

/// Values by their sources.
#[derive(Debug, Clone, Default)]
pub(crate) struct Given(pub(crate) BTreeMap<String, Value>);

impl Given {
    /// The value of a source, which may be a field of an object that the user has set as a whole.
    pub(crate) fn get(&self, source: &str) -> Option<&Value> {
        self.0.get(source).or_else(|| {
            source.rmatch_indices('.').find_map(|(at, _)| {
                source[at + 1..].split('.').try_fold(self.0.get(&source[..at])?, |value, field| value.get(field))
            })
        })
    }

    /// The fields of a source that are set one by one.
    pub(crate) fn fields<'a>(&'a self, source: &'a str) -> impl Iterator<Item = (&'a str, &'a Value)> {
        self.0.iter().filter_map(move |(key, value)| Some((key.strip_prefix(source)?.strip_prefix('.')?, value)))
    }

    /// Whether the source or one of its fields is set.
    pub(crate) fn touches(&self, source: &str) -> bool {
        self.get(source).is_some() || self.fields(source).next().is_some()
    }
}
