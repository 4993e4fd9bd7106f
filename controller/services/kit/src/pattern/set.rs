//! Matches a document against many patterns. Each pattern is filed under the rarest string that it requires, so a document is only
//! compared with the patterns whose strings it has, and with the patterns that require no string.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{Condition, Pattern, Term, dots};

/// Patterns, each with a value.
#[derive(Debug)]
pub struct PatternSet<T> {
    entries: Vec<(Pattern, T)>,
    index: Node,
    unfiled: Vec<usize>,
}

/// The patterns that are filed under a field or under its children.
#[derive(Debug, Default)]
struct Node {
    by_string: BTreeMap<String, Vec<usize>>,
    children: BTreeMap<String, Self>,
}

/// The path of a field, and the strings of which the field must have one.
type Requirement<'a> = (Vec<&'a str>, Vec<&'a str>);

impl<T> PatternSet<T> {
    /// Files the patterns, which must all have been parsed in the same way.
    #[must_use]
    pub fn new(entries: Vec<(Pattern, T)>) -> Self {
        let all: Vec<_> = entries.iter().map(|(pattern, _)| requirements(pattern, &[])).collect();
        let mut uses = BTreeMap::<&Requirement<'_>, usize>::new();
        all.iter().flatten().for_each(|requirement| *uses.entry(requirement).or_default() += 1);
        let (mut index, mut unfiled) = (Node::default(), Vec::new());
        for (at, required) in all.iter().enumerate() {
            let Some((path, strings)) = required.iter().min_by_key(|requirement| uses.get(requirement)) else {
                unfiled.push(at);
                continue;
            };
            let node = path.iter().fold(&mut index, |node, name| node.children.entry((*name).to_owned()).or_default());
            strings.iter().for_each(|string| node.by_string.entry((*string).to_owned()).or_default().push(at));
        }
        Self { entries, index, unfiled }
    }

    /// Whether the set has no patterns.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The values of the patterns that match, in their original order.
    #[must_use]
    pub fn matching(&self, document: &Value) -> Vec<&T> {
        let joins_dots = self.entries.first().is_some_and(|(pattern, _)| pattern.joins_dots);
        let nested = joins_dots.then(|| dots::nested_document(document));
        let document = nested.as_deref().unwrap_or(document);
        let mut lists = BTreeSet::from([self.unfiled.as_slice()]);
        self.index.collect(document, &mut lists);
        let mut candidates: Vec<usize> = lists.into_iter().flatten().copied().collect();
        candidates.sort_unstable();
        candidates.dedup();
        let entries = candidates.into_iter().map(|at| &self.entries[at]);
        entries.filter(|(pattern, _)| pattern.holds(document)).map(|(_, value)| value).collect()
    }
}

impl Node {
    fn collect<'a>(&'a self, value: &Value, lists: &mut BTreeSet<&'a [usize]>) {
        match value {
            Value::String(string) => lists.extend(self.by_string.get(string).map(Vec::as_slice)),
            Value::Array(items) => items.iter().for_each(|item| self.collect(item, lists)),
            Value::Object(fields) => {
                for (name, field) in fields {
                    // See `dots::branch` for names that end with a dot.
                    let child = self.children.get(name).or_else(|| self.children.get(name.strip_suffix('.')?));
                    child.into_iter().for_each(|child| child.collect(field, lists));
                }
            }
            _ => {}
        }
    }
}

fn requirements<'a>(pattern: &'a Pattern, parent: &[&'a str]) -> Vec<Requirement<'a>> {
    let string = |condition: &'a Condition| if let Condition::Equal(value) = condition { value.as_str() } else { None };
    let of_term = |term: &'a Term| match term {
        Term::Field(name, conditions) => {
            let strings: Option<Vec<_>> = conditions.iter().map(string).collect();
            strings.map(|strings| ([parent, &[name]].concat(), strings)).into_iter().collect()
        }
        Term::Nested(name, pattern) => requirements(pattern, &[parent, &[name]].concat()),
        Term::Or(_) => Vec::new(),
    };
    pattern.terms.iter().flat_map(of_term).collect()
}
