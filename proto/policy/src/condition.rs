//! The `Condition` of a statement, as it is written.

use std::cmp::Ordering;

use serde_json::Value;

use crate::Flaw;
use crate::document::one_or_many;

/// One operator with one key.
#[derive(Debug, Clone)]
pub(crate) struct Condition {
    pub(crate) key: String,
    /// `None` if IAM has no such operator.
    pub(crate) operator: Option<Operator>,
    pub(crate) values: Vec<String>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Operator {
    pub(crate) quantifier: Option<Quantifier>,
    pub(crate) comparison: Comparison,
    pub(crate) is_negated: bool,
    /// The name ends with `IfExists`.
    pub(crate) is_optional: bool,
}

/// How many of a key's values must pass the comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Quantifier {
    All,
    Any,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Comparison {
    Equal,
    EqualIgnoringCase,
    Like,
    Arn,
    Number(fn(Ordering) -> bool),
    Date(fn(Ordering) -> bool),
    Address,
    Null,
}

impl Operator {
    fn parse(written: &str) -> Option<Self> {
        let (quantifier, name) = match written.split_once(':') {
            None => (None, written),
            Some(("ForAllValues", name)) => (Some(Quantifier::All), name),
            Some(("ForAnyValue", name)) => (Some(Quantifier::Any), name),
            Some(_) => return None,
        };
        let required = name.strip_suffix("IfExists");
        let name = required.unwrap_or(name);
        let comparison = match name {
            "StringEquals" | "StringNotEquals" | "BinaryEquals" => Comparison::Equal,
            "StringEqualsIgnoreCase" | "StringNotEqualsIgnoreCase" | "Bool" => Comparison::EqualIgnoringCase,
            "StringLike" | "StringNotLike" => Comparison::Like,
            "ArnEquals" | "ArnLike" | "ArnNotEquals" | "ArnNotLike" => Comparison::Arn,
            "IpAddress" | "NotIpAddress" => Comparison::Address,
            "Null" if required.is_none() => Comparison::Null,
            _ => match name.strip_prefix("Numeric") {
                Some(name) => Comparison::Number(relation(name)?),
                None => Comparison::Date(relation(name.strip_prefix("Date")?)?),
            },
        };
        Some(Self { quantifier, comparison, is_negated: name.contains("Not"), is_optional: required.is_some() })
    }

    /// Whether the condition holds for a request that doesn't have the key. This doesn't apply to `Null`.
    pub(crate) const fn holds_without_key(self) -> bool {
        match self.quantifier {
            None => self.is_optional || self.is_negated,
            Some(Quantifier::Any) => self.is_optional,
            Some(Quantifier::All) => true,
        }
    }
}

fn relation(name: &str) -> Option<fn(Ordering) -> bool> {
    Some(match name {
        "Equals" | "NotEquals" => Ordering::is_eq,
        "LessThan" => Ordering::is_lt,
        "LessThanEquals" => Ordering::is_le,
        "GreaterThan" => Ordering::is_gt,
        "GreaterThanEquals" => Ordering::is_ge,
        _ => return None,
    })
}

impl Condition {
    /// The parts of a statement's `Condition`, all of which must hold. A part that can't be read has no operator.
    pub(crate) fn parse_all(block: &Value, flaws: &mut Vec<Flaw>) -> Vec<Self> {
        let Some(operators) = block.as_object() else {
            flaws.push(Flaw::Malformed("Condition"));
            return Vec::new();
        };
        let mut conditions = Vec::new();
        for (name, keys) in operators {
            let operator = Operator::parse(name);
            if operator.is_none() {
                flaws.push(Flaw::UnknownOperator(name.clone()));
            }
            let Some(keys) = keys.as_object() else {
                flaws.push(Flaw::Malformed("Condition"));
                conditions.push(Self { key: name.clone(), operator: None, values: Vec::new() });
                continue;
            };
            for (key, values) in keys {
                let values = one_or_many(values).iter().map(|value| value_text(value, flaws)).collect();
                conditions.push(Self { key: key.clone(), operator, values });
            }
        }
        conditions
    }
}

/// Numbers and Booleans need no quotes.
fn value_text(value: &Value, flaws: &mut Vec<Flaw>) -> String {
    if !(value.is_string() || value.is_number() || value.is_boolean()) {
        flaws.push(Flaw::Malformed("Condition"));
    }
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
