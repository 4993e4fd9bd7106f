//! The functions that look at one row.

use std::borrow::Cow;
use std::ops::RangeInclusive;

use crate::limits::TEXT_BYTES_MAX;
use crate::value::{Value, integer};

type Arguments = [Option<Value>];
pub(crate) type Function = fn(&Arguments) -> Option<Value>;

/// Arguments of a function that takes any number of them. A call with more is refused.
const ARGUMENTS_MAX: usize = 64;

/// Each function's name in lower case, and its number of arguments.
pub(crate) const FUNCTIONS: &[(&str, RangeInclusive<usize>, Function)] = &[
    ("ispresent", 1..=1, |values| Some(Value::truth(text(values, 0).is_some()))),
    ("isempty", 1..=1, |values| Some(Value::truth(text(values, 0).is_none_or(|text| text.is_empty())))),
    ("isblank", 1..=1, |values| Some(Value::truth(text(values, 0).is_none_or(|text| text.trim().is_empty())))),
    ("coalesce", 1..=ARGUMENTS_MAX, |values| values.iter().flatten().next().cloned()),
    ("concat", 1..=ARGUMENTS_MAX, concat),
    ("strlen", 1..=1, |values| Value::finite(text(values, 0)?.chars().count() as f64)),
    ("toupper", 1..=1, |values| Some(Value::Text(text(values, 0)?.to_uppercase()))),
    ("tolower", 1..=1, |values| Some(Value::Text(text(values, 0)?.to_lowercase()))),
    ("trim", 1..=2, |values| Some(Value::Text(text(values, 0)?.trim_matches(padding(values)).into()))),
    ("ltrim", 1..=2, |values| Some(Value::Text(text(values, 0)?.trim_start_matches(padding(values)).into()))),
    ("rtrim", 1..=2, |values| Some(Value::Text(text(values, 0)?.trim_end_matches(padding(values)).into()))),
    ("substr", 2..=3, substring),
    ("replace", 3..=3, replace),
    ("strcontains", 2..=2, |values| Some(Value::truth(text(values, 0)?.contains(&*text(values, 1)?)))),
    ("abs", 1..=1, |values| Value::finite(number(values, 0)?.abs())),
    ("ceil", 1..=1, |values| Value::finite(number(values, 0)?.ceil())),
    ("floor", 1..=1, |values| Value::finite(number(values, 0)?.floor())),
    ("log", 1..=1, |values| Value::finite(number(values, 0)?.ln())),
    ("sqrt", 1..=1, |values| Value::finite(number(values, 0)?.sqrt())),
    ("greatest", 1..=ARGUMENTS_MAX, |values| values.iter().flatten().cloned().max_by(Value::order)),
    ("least", 1..=ARGUMENTS_MAX, |values| values.iter().flatten().cloned().min_by(Value::order)),
    ("frommillis", 1..=1, |values| number(values, 0).map(Value::Time)),
    ("tomillis", 1..=1, |values| number(values, 0).map(Value::Number)),
    // The parser puts `@timestamp` before the period.
    ("bin", 1..=1, |values| round_time(values, f64::floor)),
    ("datefloor", 2..=2, |values| round_time(values, f64::floor)),
    ("dateceil", 2..=2, |values| round_time(values, f64::ceil)),
];

fn text(values: &Arguments, index: usize) -> Option<Cow<'_, str>> {
    values.get(index)?.as_ref().map(Value::text)
}

fn number(values: &Arguments, index: usize) -> Option<f64> {
    values.get(index)?.as_ref()?.number()
}

/// The characters that `trim` removes: those of its second argument, or else white space.
fn padding(values: &Arguments) -> impl Fn(char) -> bool {
    let characters = text(values, 1);
    move |character| characters.as_ref().map_or_else(|| character.is_whitespace(), |all| all.contains(character))
}

fn concat(values: &Arguments) -> Option<Value> {
    let joined: String = values.iter().flatten().map(Value::text).collect();
    (joined.len() <= TEXT_BYTES_MAX).then_some(Value::Text(joined))
}

fn substring(values: &Arguments) -> Option<Value> {
    let count = |index| usize::try_from(integer(number(values, index)?)).ok();
    let length = if values.len() > 2 { count(2)? } else { usize::MAX };
    Some(Value::Text(text(values, 0)?.chars().skip(count(1)?).take(length).collect()))
}

fn replace(values: &Arguments) -> Option<Value> {
    let subject = text(values, 0)?;
    let old = text(values, 1)?;
    let new = text(values, 2)?;
    let growth = subject.matches(&*old).count().checked_mul(new.len().saturating_sub(old.len()))?;
    (subject.len() + growth <= TEXT_BYTES_MAX).then(|| Value::Text(subject.replace(&*old, &new)))
}

fn round_time(values: &Arguments, round: fn(f64) -> f64) -> Option<Value> {
    let period = number(values, 1).filter(|millis| *millis >= 1.0)?;
    Some(Value::Time(round(number(values, 0)? / period) * period))
}
