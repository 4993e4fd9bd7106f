//! Applies edits to a file. Every line keeps its number, so Terraform's errors fit the user's file.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde_json::Value;

use crate::json::{self, Group};
use crate::syntax::Span;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Change {
    /// Leaves out a block or an argument.
    Remove,
    /// Puts these texts before and after an expression.
    Wrap(String, String),
    /// Replaces an argument's whole value by this expression, in which `drydock_value` is the original value.
    MapValue(String),
    /// The same for a part of an expression. It may be inside a string of JSON, so the expression must have no quotes.
    MapPart(String),
    Replace(String),
}

pub(crate) type Edit = (Span, Change);

/// A string literal of HCL.
#[must_use]
pub fn quoted(text: &str) -> String {
    Value::from(text).to_string().replace("${", "\\u0024{").replace("%{", "\\u0025{")
}

#[derive(Debug)]
pub(crate) struct File {
    pub(crate) name: String,
    pub(crate) text: String,
    /// The offset of the text in its module.
    pub(crate) base: usize,
    pub(crate) groups: Vec<Group>,
    line_ends: Vec<usize>,
}

impl File {
    pub(crate) fn new(name: String, text: String, base: usize) -> Self {
        let line_ends = text.match_indices('\n').map(|(offset, _)| base + offset).collect();
        Self { name, text, base, groups: Vec::new(), line_ends }
    }

    pub(crate) fn is_json(&self) -> bool {
        self.name.ends_with(".json")
    }

    pub(crate) fn span(&self) -> Span {
        self.base..self.base + self.text.len()
    }

    pub(crate) fn line(&self, offset: usize) -> usize {
        1 + self.line_ends.partition_point(|end| *end < offset)
    }

    pub(crate) fn source(&self, span: Span) -> &str {
        self.text.get(span.start.saturating_sub(self.base)..span.end.saturating_sub(self.base)).unwrap_or("")
    }

    /// The whole text after those of a module's edits that concern it.
    pub(crate) fn edited(&self, edits: &[Edit]) -> String {
        if !self.is_json() {
            return self.edited_part(self.span(), edits);
        }
        let removed: BTreeSet<usize> =
            edits.iter().filter(|(_, change)| *change == Change::Remove).map(|(span, _)| span.start).collect();
        let emptied =
            self.groups.iter().filter(|(_, blocks)| blocks.iter().all(|block| removed.contains(&block.start)));
        let edits: Vec<Edit> = emptied.map(|(span, _)| (span.clone(), Change::Remove)).chain(edits.to_vec()).collect();
        json::without_spare_commas(&self.edited_part(self.span(), &edits))
    }

    /// An argument's edited value, in HCL.
    pub(crate) fn expression(&self, span: Span, edits: &[Edit]) -> String {
        self.as_hcl(self.edited_part(span, edits))
    }

    fn as_hcl(&self, value: String) -> String {
        let parsed = self.is_json().then(|| serde_json::from_str(&value).ok()).flatten();
        parsed.map_or(value, |parsed| json::as_hcl(&parsed))
    }

    fn edited_part(&self, span: Span, edits: &[Edit]) -> String {
        let is_inside = |(inner, _): &&Edit| span.start <= inner.start && inner.end <= span.end && !inner.is_empty();
        let mut edits: Vec<&Edit> = edits.iter().filter(is_inside).collect();
        edits.sort_by_key(|(span, change)| (span.start, Reverse(span.end), change));
        edits.dedup();
        self.apply(span, &edits)
    }

    /// Each edit precedes those inside it.
    fn apply(&self, span: Span, mut edits: &[&Edit]) -> String {
        let mut result = String::new();
        let mut offset = span.start;
        while let [(part, change), later @ ..] = edits {
            let inner;
            (inner, edits) = later.split_at(later.partition_point(|(next, _)| next.start < part.end));
            let mapped = |value: String, mapping| format!("[for drydock_value in [{value}] : {mapping}][0]");
            let replacement = match change {
                Change::Remove => String::new(),
                Change::Wrap(before, after) => {
                    [before, &self.apply(part.clone(), inner), after].map(String::as_str).concat()
                }
                Change::Replace(text) => text.clone(),
                Change::MapValue(mapping) if self.is_json() => {
                    let value = self.as_hcl(self.apply(part.clone(), inner));
                    Value::from(format!("${{{}}}", mapped(value, mapping))).to_string()
                }
                Change::MapValue(mapping) | Change::MapPart(mapping) => {
                    mapped(self.apply(part.clone(), inner), mapping)
                }
            };
            let lost_lines =
                (self.line(part.end) - self.line(part.start)).saturating_sub(replacement.matches('\n').count());
            result.extend([self.source(offset..part.start), &replacement, &"\n".repeat(lost_lines)]);
            offset = part.end;
        }
        result + self.source(offset..span.end)
    }
}
