//! The constraints of AWS's schemas on values, which `proto/from_cfn_constraints.py` writes.
//!
//! Each line of `constraints.txt` has a name and a list of [`Constraint`]s in JSON, all of which must hold. The name is that of a resource
//! type, or of a part that other lines refer to.

use std::collections::BTreeMap;
use std::sync::{LazyLock, OnceLock};

use regex::Regex;
use serde::Deserialize;
use serde_json::Number;

use super::choices::Case;

/// Further values are left out of a sentence.
const LISTED_VALUES_MAX: usize = 12;

/// Most of these are keywords of JSON Schema. A constraint holds for a value of a type that it isn't about.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Constraint {
    /// The constraints of another line.
    Ref(String),
    Properties(BTreeMap<String, Vec<Self>>),
    PropertyNames(Vec<Self>),
    Required(String),
    Items(Vec<Self>),
    Contains(Vec<Self>),
    MinItems(usize),
    MaxItems(usize),
    MaxUniqueItems(usize),
    UniqueItems,
    /// No two items have the same value in this field.
    UniqueKey(String),
    Not(Vec<Self>),
    AnyOf(Vec<Vec<Self>>),
    /// A condition, and what must hold under it.
    If(Vec<Self>, Vec<Self>),
    /// One of these values, to which AWS adds none.
    Is(Vec<String>),
    /// One of these values, or a newer one.
    Listed(Case, Vec<String>),
    /// None of these values, which AWS has deprecated.
    Retired(Vec<String>),
    Pattern(Pattern),
    Address(Address),
    /// An id of EC2 with this prefix.
    Id(String),
    MinLength(usize),
    MaxLength(usize),
    Minimum(Number),
    Maximum(Number),
    MultipleOf(Number),
}

/// A regular expression that is compiled when it is first needed.
#[derive(Deserialize)]
#[serde(transparent)]
pub(super) struct Pattern {
    source: String,
    #[serde(skip)]
    compiled: OnceLock<Option<Regex>>,
}

impl Pattern {
    /// Whether the text contains a match. Java's `$`, which the schemas mean, also matches before a final line break.
    pub(super) fn is_found_in(&self, text: &str) -> Option<bool> {
        let regex = self.compiled.get_or_init(|| Regex::new(&self.source).ok()).as_ref()?;
        Some(regex.is_match(text.strip_suffix('\n').unwrap_or(text)))
    }
}

#[derive(Deserialize, Clone, Copy)]
#[serde(rename_all = "camelCase")]
pub(super) enum Address {
    Ipv4,
    Ipv6,
    Ipv4Range,
    Ipv6Range,
}

/// A line's text, which is parsed when it is first needed.
type Line = (&'static str, OnceLock<Vec<Constraint>>);

static LINES: LazyLock<BTreeMap<&str, Line>> = LazyLock::new(|| {
    let lines = include_str!("constraints.txt").lines().skip(1).filter_map(|line| line.split_once(' '));
    lines.map(|(name, json)| (name, (json, OnceLock::new()))).collect()
});

/// The constraints of a line. A type without a line has none.
pub(super) fn of(name: &str) -> &'static [Constraint] {
    LINES.get(name).map_or(&[], |(json, parsed)| parsed.get_or_init(|| serde_json::from_str(json).unwrap_or_default()))
}

/// Values as a part of a sentence.
pub(super) fn alternatives(values: &[String]) -> String {
    match values {
        _ if values.len() > LISTED_VALUES_MAX => format!("{}, …", values[..LISTED_VALUES_MAX].join(", ")),
        [others @ .., last] if !others.is_empty() => format!("{} or {last}", others.join(", ")),
        _ => values.concat(),
    }
}

/// The path of a property or an item.
pub(super) fn below(path: &str, step: impl std::fmt::Display) -> String {
    if path.is_empty() { step.to_string() } else { format!("{path}.{step}") }
}

/// A clause that says that the constraints hold at a path, such as `Protocol is HTTP and SslPolicy is set`.
pub(super) fn clause(constraints: &[Constraint], path: &str) -> String {
    let is_described = |name: &String| {
        constraints.iter().any(|other| matches!(other, Constraint::Properties(all) if all.contains_key(name)))
    };
    let telling = constraints.iter().filter(|one| !matches!(one, Constraint::Required(name) if is_described(name)));
    telling.map(|constraint| constraint.clause(path)).collect::<Vec<_>>().join(" and ")
}

/// A clause that says that the constraints don't all hold at a path.
fn denial(constraints: &[Constraint], path: &str) -> String {
    match constraints {
        [Constraint::Required(name)] => format!("{} isn't set", below(path, name)),
        [Constraint::Required(one), Constraint::Required(other)] => {
            format!("{} and {} aren't both set", below(path, one), below(path, other))
        }
        [Constraint::Is(values)] => format!("{path} isn't {}", alternatives(values)),
        [Constraint::Pattern(pattern)] => format!("{path} doesn't match {}", pattern.source),
        _ => format!("it isn't true that {}", clause(constraints, path)),
    }
}

impl Constraint {
    /// A clause that says that the constraint holds at a path.
    pub(super) fn clause(&self, path: &str) -> String {
        match self {
            Self::Ref(name) => clause(of(name), path),
            Self::Properties(all) => {
                all.iter().map(|(name, inner)| clause(inner, &below(path, name))).collect::<Vec<_>>().join(" and ")
            }
            Self::PropertyNames(inner) => clause(inner, &format!("each key of {path}")),
            Self::Required(name) => format!("{} is set", below(path, name)),
            Self::Items(inner) => clause(inner, &below(path, "*")),
            Self::Contains(inner) => format!("{path} has an item where {}", clause(inner, "")),
            Self::MinItems(1) => format!("{path} is set"),
            Self::MinItems(count) => format!("{path} has at least {count} items"),
            Self::MaxItems(1) => format!("{path} has only one item"),
            Self::MaxItems(count) | Self::MaxUniqueItems(count) => format!("{path} has at most {count} items"),
            Self::UniqueItems => format!("the items of {path} differ"),
            Self::UniqueKey(name) => format!("the items of {path} differ in their {name}"),
            Self::Not(inner) => denial(inner, path),
            Self::AnyOf(branches) => branches.iter().map(|one| clause(one, path)).collect::<Vec<_>>().join(" or "),
            Self::If(condition, then) => format!("{} if {}", clause(then, path), clause(condition, path)),
            Self::Is(values) | Self::Listed(_, values) => format!("{path} is {}", alternatives(values)),
            Self::Retired(_) => format!("{path} isn't deprecated"),
            Self::Pattern(pattern) => format!("{path} matches {}", pattern.source),
            Self::Address(Address::Ipv4) => format!("{path} is an IPv4 address"),
            Self::Address(Address::Ipv6) => format!("{path} is an IPv6 address"),
            Self::Address(Address::Ipv4Range) => format!("{path} is an IPv4 range in CIDR notation"),
            Self::Address(Address::Ipv6Range) => format!("{path} is an IPv6 range in CIDR notation"),
            Self::Id(prefix) => format!("{path} is an id that starts with {prefix}-"),
            Self::MinLength(count) => format!("{path} has at least {count} characters"),
            Self::MaxLength(count) => format!("{path} has at most {count} characters"),
            Self::Minimum(bound) => format!("{path} is at least {bound}"),
            Self::Maximum(bound) => format!("{path} is at most {bound}"),
            Self::MultipleOf(step) => format!("{path} is a multiple of {step}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::{Constraint, LINES, Regex};
    use crate::values::choices::{Case, Choice, compare};

    /// The time grows with the square of a list's length, so only this many values of each list are tried.
    const SAMPLES_MAX: usize = 100;

    fn find<'a>(value: &'a Value, keyword: &str, found: &mut Vec<&'a Value>) {
        found.extend(value.get(keyword));
        let fields = value.as_object().into_iter().flat_map(|fields| fields.values());
        fields.chain(value.as_array().into_iter().flatten()).for_each(|inner| find(inner, keyword, found));
    }

    /// The different arguments of a keyword in all lines.
    fn arguments(keyword: &str) -> Vec<Value> {
        let lines: Value = LINES.values().map(|(json, _)| json.parse::<Value>().unwrap()).collect();
        let mut found = Vec::new();
        find(&lines, keyword, &mut found);
        found.sort_by_cached_key(ToString::to_string);
        found.dedup();
        found.into_iter().cloned().collect()
    }

    #[test]
    fn every_line_and_every_pattern_can_be_read() {
        for (name, (json, _)) in LINES.iter() {
            assert_eq!(serde_json::from_str::<Vec<Constraint>>(json).err().map(|why| why.to_string()), None, "{name}");
        }
        let errors = arguments("pattern").into_iter().filter_map(|source| Regex::new(source.as_str()?).err());
        assert_eq!(errors.map(|error| error.to_string()).collect::<Vec<_>>(), [""; 0]);
    }

    /// Each value was once new, so none may fail against the list without it.
    #[test]
    fn no_listed_value_is_taken_for_a_mistake_in_another() {
        let mut mistaken = Vec::new();
        for list in arguments("listed") {
            let (case, values): (Case, Vec<String>) = serde_json::from_value(list).unwrap();
            for value in values.iter().step_by(1 + values.len() / SAMPLES_MAX) {
                let others = Vec::from_iter(values.iter().filter(|other| !other.eq_ignore_ascii_case(value)).cloned());
                if let Choice::Mistaken(intended) = compare(value, case, &others) {
                    mistaken.push(format!("{value} for {intended}"));
                }
            }
        }
        assert_eq!(mistaken, [""; 0]);
    }
}
