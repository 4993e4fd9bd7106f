//! Patterns of JSON properties: `{ $.a.b[0] = "text*" && ($.n >= 5 || $.c IS TRUE) }`.

use std::cmp::Ordering;

use drydock_policy::wildcard::consists_of;
use regex::Regex;
use serde_json::Value;

use super::decimal::decimal;
use super::{InvalidPattern, compiled, quote};

/// Parentheses within each other.
const DEPTH_MAX: usize = 16;

/// Comparisons, the longer first.
const COMPARISONS: [(&str, Comparison); 6] = [
    ("!=", Comparison::NotEqual),
    (">=", Comparison::AtLeast),
    ("<=", Comparison::AtMost),
    ("=", Comparison::Equal),
    (">", Comparison::More),
    ("<", Comparison::Less),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparison {
    Equal,
    NotEqual,
    AtLeast,
    AtMost,
    More,
    Less,
}

/// What must be true of an event's JSON.
#[derive(Debug)]
pub(super) enum Condition {
    Any(Vec<Condition>),
    All(Vec<Condition>),
    Compared(Vec<Step>, Comparison, Wanted),
    Is(Vec<Step>, Value),
    Missing(Vec<Step>),
}

/// One step into JSON.
#[derive(Debug)]
pub(super) enum Step {
    Member(String),
    Element(usize),
    Elements,
    Members,
}

#[derive(Debug)]
pub(super) enum Wanted {
    Number(i128),
    Text(Text),
}

#[derive(Debug)]
pub(super) enum Text {
    Expression(Regex),
    /// The parts between the stars.
    Wildcard(Vec<String>),
}

impl Text {
    fn is_match(&self, found: &str) -> bool {
        match self {
            Self::Expression(expression) => expression.is_match(found),
            Self::Wildcard(parts) => consists_of(found, parts),
        }
    }
}

impl Wanted {
    fn compare(&self, comparison: Comparison, found: &Value) -> bool {
        match (self, found) {
            (Self::Number(wanted), Value::Number(found)) => {
                decimal(&found.to_string()).is_some_and(|found| comparison.holds(found.cmp(wanted)))
            }
            (Self::Text(wanted), Value::String(found)) => wanted.is_match(found) == (comparison == Comparison::Equal),
            // `$.id = 7` also takes `"7"`, and `$.id = 7*` takes 71.
            (Self::Number(wanted), Value::String(found)) => {
                decimal(found).is_some_and(|found| comparison.holds(found.cmp(wanted)))
            }
            (Self::Text(wanted), Value::Number(found)) => {
                wanted.is_match(&found.to_string()) == (comparison == Comparison::Equal)
            }
            _ => false,
        }
    }
}

impl Comparison {
    fn holds(self, ordering: Ordering) -> bool {
        match self {
            Self::Equal => ordering.is_eq(),
            Self::NotEqual => ordering.is_ne(),
            Self::AtLeast => ordering.is_ge(),
            Self::AtMost => ordering.is_le(),
            Self::More => ordering.is_gt(),
            Self::Less => ordering.is_lt(),
        }
    }
}

fn any_at(value: &Value, steps: &[Step], test: &dyn Fn(&Value) -> bool) -> bool {
    let Some((step, rest)) = steps.split_first() else { return test(value) };
    match step {
        Step::Member(name) => value.get(name).is_some_and(|value| any_at(value, rest, test)),
        Step::Element(at) => value.get(at).is_some_and(|value| any_at(value, rest, test)),
        Step::Elements => value.as_array().is_some_and(|all| all.iter().any(|value| any_at(value, rest, test))),
        Step::Members => value.as_object().is_some_and(|all| all.values().any(|value| any_at(value, rest, test))),
    }
}

/// The value at a path without wildcards.
pub(super) fn value_at<'a>(value: &'a Value, steps: &[Step]) -> Option<&'a Value> {
    steps.iter().try_fold(value, |value, step| match step {
        Step::Member(name) => value.get(name),
        Step::Element(at) => value.get(at),
        Step::Elements | Step::Members => None,
    })
}

impl Condition {
    pub(super) fn holds(&self, value: &Value) -> bool {
        match self {
            Self::Any(conditions) => conditions.iter().any(|condition| condition.holds(value)),
            Self::All(conditions) => conditions.iter().all(|condition| condition.holds(value)),
            Self::Compared(steps, comparison, wanted) => {
                any_at(value, steps, &|found| wanted.compare(*comparison, found))
            }
            Self::Is(steps, wanted) => any_at(value, steps, &|found| found == wanted),
            Self::Missing(steps) => value.is_object() && !any_at(value, steps, &|_| true),
        }
    }
}

pub(super) fn parse(pattern: &str) -> Result<Condition, InvalidPattern> {
    let inner = pattern.strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
    let mut reader = Reader::of_json(inner.ok_or_else(|| InvalidPattern::new("a brace isn't closed"))?);
    let condition = reader.any()?;
    reader.end().map(|()| condition)
}

/// Reads `$.member[0]`, or a space-delimited field's `$name`.
pub(super) fn selector(text: &str) -> Result<Vec<Step>, InvalidPattern> {
    let field = text.strip_prefix('$').filter(|name| !name.starts_with(['.', '[']));
    let mut reader = field.map_or_else(|| Reader::of_json(text), Reader::of_fields);
    let steps = reader.steps()?;
    reader.end().map(|()| steps)
}

/// The name of a space-delimited field at the start of a text, and the rest.
fn field_name(text: &str) -> (&str, &str) {
    let text = text.trim_start();
    text.split_at(text.find(|letter: char| !(letter.is_alphanumeric() || "_-.".contains(letter))).unwrap_or(text.len()))
}

pub(super) struct Reader<'a> {
    rest: &'a str,
    depth: usize,
    /// The conditions are about space-delimited fields instead of JSON properties.
    has_fields: bool,
}

impl<'a> Reader<'a> {
    const fn of_json(rest: &'a str) -> Self {
        Self { rest, depth: 0, has_fields: false }
    }

    pub(super) const fn of_fields(rest: &'a str) -> Self {
        Self { rest, depth: 0, has_fields: true }
    }

    pub(super) fn end(&self) -> Result<(), InvalidPattern> {
        if self.rest.trim().is_empty() { Ok(()) } else { Err(self.wrong("the end")) }
    }

    /// The name of a space-delimited field, and its condition.
    pub(super) fn field(&mut self) -> Result<(String, Option<Condition>), InvalidPattern> {
        let (name, rest) = field_name(self.rest);
        if matches!(rest.trim_start().chars().next(), None | Some(',')) {
            self.rest = rest;
            return Ok((name.to_owned(), None));
        }
        let (name, _) =
            field_name(self.rest.trim_start_matches(|letter: char| letter == '(' || letter.is_whitespace()));
        Ok((name.to_owned(), Some(self.any()?)))
    }

    fn wrong(&self, wanted: &str) -> InvalidPattern {
        let found: String = self.rest.trim_start().chars().take(20).collect();
        InvalidPattern::new(format!("expected {wanted} at {found:?}"))
    }

    pub(super) fn eat(&mut self, token: &str) -> bool {
        let parts = self.rest.trim_start().split_at_checked(token.len());
        let rest = parts.filter(|(start, _)| start.eq_ignore_ascii_case(token)).map(|(_, rest)| rest);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn any(&mut self) -> Result<Condition, InvalidPattern> {
        let mut conditions = vec![self.all()?];
        while self.eat("||") {
            conditions.push(self.all()?);
        }
        Ok(Condition::Any(conditions))
    }

    fn all(&mut self) -> Result<Condition, InvalidPattern> {
        let mut conditions = vec![self.one()?];
        while self.eat("&&") {
            conditions.push(self.one()?);
        }
        Ok(Condition::All(conditions))
    }

    fn one(&mut self) -> Result<Condition, InvalidPattern> {
        if self.eat("(") {
            self.depth += 1;
            if self.depth > DEPTH_MAX {
                return Err(InvalidPattern::new(format!("more than {DEPTH_MAX} parentheses within each other")));
            }
            let inner = self.any()?;
            self.depth -= 1;
            return if self.eat(")") { Ok(inner) } else { Err(self.wrong("a closing parenthesis")) };
        }
        let steps = self.steps()?;
        if self.eat("NOT EXISTS") {
            return Ok(Condition::Missing(steps));
        }
        if self.eat("IS") {
            let values = [("TRUE", Value::Bool(true)), ("FALSE", Value::Bool(false)), ("NULL", Value::Null)];
            let found = values.into_iter().find(|(word, _)| self.eat(word));
            return found
                .map(|(_, value)| Condition::Is(steps, value))
                .ok_or_else(|| self.wrong("TRUE, FALSE or NULL"));
        }
        let comparison = COMPARISONS.into_iter().find(|(sign, _)| self.eat(sign)).map(|(_, comparison)| comparison);
        let comparison = comparison.ok_or_else(|| self.wrong("a comparison"))?;
        let wanted = self.wanted()?;
        if matches!(wanted, Wanted::Text(_)) && !matches!(comparison, Comparison::Equal | Comparison::NotEqual) {
            return Err(InvalidPattern::new("only numbers are less or more"));
        }
        Ok(Condition::Compared(steps, comparison, wanted))
    }

    /// `$.member[0].member`
    fn steps(&mut self) -> Result<Vec<Step>, InvalidPattern> {
        if self.has_fields {
            let (name, rest) = field_name(self.rest);
            self.rest = rest;
            return if name.is_empty() {
                Err(self.wrong("a field's name"))
            } else {
                Ok(vec![Step::Member(name.to_owned())])
            };
        }
        if !self.eat("$") {
            return Err(self.wrong("a property ($.name)"));
        }
        let mut steps = Vec::new();
        loop {
            if let Some(rest) = self.rest.strip_prefix(".*") {
                steps.push(Step::Members);
                self.rest = rest;
            } else if let Some(rest) = self.rest.strip_prefix(".['").or_else(|| self.rest.strip_prefix("['")) {
                let (name, rest) = rest.split_once("']").ok_or_else(|| self.wrong("a property's name"))?;
                steps.push(Step::Member(name.to_owned()));
                self.rest = rest;
            } else if let Some(rest) = self.rest.strip_prefix('.') {
                let end =
                    rest.find(|one: char| !(one.is_alphanumeric() || "_-@:/".contains(one))).unwrap_or(rest.len());
                let (name, rest) = rest.split_at(end);
                if name.is_empty() {
                    return Err(self.wrong("a property's name"));
                }
                steps.push(Step::Member(name.to_owned()));
                self.rest = rest;
            } else if let Some(rest) = self.rest.strip_prefix('[') {
                let (index, rest) = rest.split_once(']').ok_or_else(|| self.wrong("an index"))?;
                steps.push(match index.trim() {
                    "*" => Step::Elements,
                    index => Step::Element(index.parse().map_err(|_| self.wrong("an index"))?),
                });
                self.rest = rest;
            } else {
                return if steps.is_empty() { Err(self.wrong("a property ($.name)")) } else { Ok(steps) };
            }
        }
    }

    fn wanted(&mut self) -> Result<Wanted, InvalidPattern> {
        let rest = self.rest.trim_start();
        if let Some(quoted) = rest.strip_prefix('"') {
            let (text, rest) = quote(quoted)?;
            self.rest = rest;
            return Ok(with_wildcards(&text));
        }
        if let Some((expression, rest)) = rest.strip_prefix('%').and_then(|rest| rest.split_once('%')) {
            self.rest = rest;
            return compiled(expression).map(Text::Expression).map(Wanted::Text);
        }
        let separators = if self.has_fields { "()&|," } else { "()&|" };
        let end = rest.find(|one: char| one.is_whitespace() || separators.contains(one)).unwrap_or(rest.len());
        let (word, rest) = rest.split_at(end);
        if word.is_empty() {
            return Err(self.wrong("a value"));
        }
        self.rest = rest;
        Ok(decimal(word).map_or_else(|| with_wildcards(word), Wanted::Number))
    }
}

/// A text in which `*` stands for anything.
fn with_wildcards(text: &str) -> Wanted {
    Wanted::Text(Text::Wildcard(text.split('*').map(str::to_owned).collect()))
}
