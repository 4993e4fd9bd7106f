//! AWS's rules for tags. Services differ in which rules they enforce and in their exceptions, so each supplies its own refusals.

use std::collections::{BTreeMap, BTreeSet};

use crate::AwsError;

/// Tags of a resource.
pub const TAGS_MAX: usize = 50;
/// Characters of a key.
pub const KEY_CHARS_MAX: usize = 128;
/// Characters of a value.
pub const VALUE_CHARS_MAX: usize = 256;

/// A rule that tags break.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Problem {
    /// A request has the same key twice.
    Duplicate,
    /// The key is empty.
    EmptyKey,
    /// The key has more than [`KEY_CHARS_MAX`] characters.
    LongKey,
    /// The value has more than [`VALUE_CHARS_MAX`] characters.
    LongValue,
    /// The key starts with `aws:`, in any case.
    Reserved,
    /// The resource would have more than [`TAGS_MAX`] tags.
    TooMany,
}

/// The first rule that a single tag breaks.
#[must_use]
pub fn problem(key: &str, value: &str) -> Option<Problem> {
    let rules = [
        (key.is_empty(), Problem::EmptyKey),
        (key.chars().count() > KEY_CHARS_MAX, Problem::LongKey),
        (value.chars().count() > VALUE_CHARS_MAX, Problem::LongValue),
        (key.to_ascii_lowercase().starts_with("aws:"), Problem::Reserved),
    ];
    rules.into_iter().find_map(|(is_broken, problem)| is_broken.then_some(problem))
}

/// Adds tags to those of a resource. A new value replaces the old value in its place. `pair` gives a tag's key and value. `refuse` gives
/// the service's exception for a problem with a key, or `None` if the service doesn't enforce that rule.
///
/// # Errors
/// The first exception that `refuse` returns.
pub fn merge<T: Clone>(
    mut tags: Vec<T>,
    added: &[T],
    pair: fn(&T) -> (&str, &str),
    refuse: impl Fn(Problem, &str) -> Option<AwsError>,
) -> Result<Vec<T>, AwsError> {
    let mut seen = BTreeSet::new();
    let mut places: BTreeMap<String, usize> =
        tags.iter().enumerate().map(|(at, tag)| (pair(tag).0.to_owned(), at)).collect();
    for tag in added {
        let (key, value) = pair(tag);
        let mut problems = (!seen.insert(key)).then_some(Problem::Duplicate).into_iter().chain(problem(key, value));
        problems.find_map(|problem| refuse(problem, key)).map_or(Ok(()), Err)?;
        let place = *places.entry(key.to_owned()).or_insert(tags.len());
        match tags.get_mut(place) {
            Some(known) => known.clone_from(tag),
            None => tags.push(tag.clone()),
        }
    }
    refuse(Problem::TooMany, "").filter(|_| tags.len() > TAGS_MAX).map_or(Ok(tags), Err)
}
