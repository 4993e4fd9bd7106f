//! Whether a condition holds for a request.

use std::net::IpAddr;

use super::context::Fact;
use super::patterns::Pattern;
use super::{Request, Truth};
use crate::condition::{Comparison, Condition, Operator, Quantifier};
use crate::range;

/// Digits after the point of a number. The comparison of a longer number is undecided.
const FRACTION_DIGITS_MAX: usize = 9;

impl Condition {
    pub(super) fn holds(&self, request: &Request<'_>, has_variables: bool) -> Truth {
        let Some(operator) = self.operator else { return Truth::Maybe };
        let passes = |actual: &str| self.passes(operator, actual, request, has_variables);
        let values = match (request.fact(&self.key), operator.comparison) {
            (Fact::Unknown, _) => return Truth::Maybe,
            (Fact::Absent, Comparison::Null) => return passes("true"),
            (Fact::Values(_), Comparison::Null) => return passes("false"),
            (Fact::Absent, _) => return operator.holds_without_key().into(),
            (Fact::Values(values), _) => values,
        };
        let results = || values.iter().map(|value| passes(value));
        match operator.quantifier {
            // IAM's guide counts an empty text as an empty set.
            Some(Quantifier::All) if values == [""] => Truth::Yes,
            Some(Quantifier::All) => Truth::all(results()),
            Some(Quantifier::Any) => Truth::any(results()),
            // The guide demands a quantifier for several values, and doesn't say what happens without one.
            None => results().reduce(|one, other| if one == other { one } else { Truth::Maybe }).unwrap_or_default(),
        }
    }

    /// Compares one of the request's values with all values of the condition.
    fn passes(&self, operator: Operator, actual: &str, request: &Request<'_>, has_variables: bool) -> Truth {
        let results = self.values.iter().map(|wanted| {
            let Some(pattern) = Pattern::new(wanted, has_variables, request) else { return Truth::No };
            let order = |parse: fn(&str) -> Option<i128>| Some(parse(actual)?.cmp(&parse(wanted)?));
            let truth = |result: Option<bool>| result.map_or(Truth::Maybe, Truth::from);
            match operator.comparison {
                Comparison::Equal => pattern.equals(actual, request.context),
                Comparison::EqualIgnoringCase | Comparison::Null => {
                    pattern.equals_ignoring_case(actual, request.context)
                }
                Comparison::Like => pattern.matches(actual, request.context),
                Comparison::Arn => pattern.matches_arn(actual, request.context),
                Comparison::Number(holds) => truth(order(fixed_point).map(holds)),
                Comparison::Date(holds) => truth(order(epoch_seconds).map(holds)),
                Comparison::Address => truth(is_in_range(actual, wanted)),
            }
        });
        Truth::any(results).negated_if(operator.is_negated)
    }
}

fn fixed_point(number: &str) -> Option<i128> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if whole.is_empty() || fraction.len() > FRACTION_DIGITS_MAX {
        return None;
    }
    format!("{whole}{fraction:0<FRACTION_DIGITS_MAX$}").parse().ok()
}

fn epoch_seconds(date: &str) -> Option<i128> {
    if let Ok(seconds) = date.parse() {
        return Some(seconds);
    }
    let time: jiff::Timestamp = date.parse().or_else(|_| format!("{date}T00:00:00Z").parse()).ok()?;
    Some(time.as_second().into())
}

fn is_in_range(address: &str, range: &str) -> Option<bool> {
    Some(range::parse_or_address(range)?.contains(&address.parse::<IpAddr>().ok()?))
}
