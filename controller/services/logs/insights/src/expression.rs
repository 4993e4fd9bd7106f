//! Expressions, and their values for a row.

use std::cmp::Ordering;

use regex::Regex;

use crate::functions::Function;
use crate::plan::Slot;
use crate::value::Value;

#[derive(Debug)]
pub(crate) enum Expression {
    Constant(Value),
    Field(Slot),
    Not(Box<Self>),
    Binary(Operator, Box<Self>, Box<Self>),
    Like(Box<Self>, Regex),
    In(Box<Self>, Vec<Self>),
    Call(Function, Vec<Self>),
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Operator {
    Or,
    And,
    Equal,
    Unequal,
    Compare(fn(Ordering) -> bool),
    Arithmetic(fn(f64, f64) -> f64),
}

impl Expression {
    pub(crate) fn holds(&self, row: &[Option<Value>]) -> bool {
        self.evaluate(row).is_some_and(|value| value.number().is_some_and(|number| number != 0.0))
    }

    /// A comparison with an absent field is false, and a calculation with an absent field has no value.
    pub(crate) fn evaluate(&self, row: &[Option<Value>]) -> Option<Value> {
        match self {
            Self::Constant(value) => Some(value.clone()),
            Self::Field(slot) => row[*slot].clone(),
            Self::Not(inner) => Some(Value::truth(!inner.holds(row))),
            Self::Binary(operator, left, right) => operator.apply(left, right, row),
            Self::Like(subject, pattern) => {
                Some(Value::truth(subject.evaluate(row).is_some_and(|value| pattern.is_match(&value.text()))))
            }
            Self::In(subject, items) => {
                let mut values = items.iter().filter_map(|item| item.evaluate(row));
                Some(Value::truth(
                    subject.evaluate(row).is_some_and(|subject| values.any(|value| value.equals(&subject))),
                ))
            }
            Self::Call(function, arguments) => {
                let values: Vec<_> = arguments.iter().map(|argument| argument.evaluate(row)).collect();
                function(&values)
            }
        }
    }
}

impl Operator {
    fn apply(self, left: &Expression, right: &Expression, row: &[Option<Value>]) -> Option<Value> {
        let operands = || left.evaluate(row).zip(right.evaluate(row));
        let are_equal = || operands().is_some_and(|(left, right)| left.equals(&right));
        let is_true = match self {
            Self::Or => left.holds(row) || right.holds(row),
            Self::And => left.holds(row) && right.holds(row),
            Self::Equal => are_equal(),
            Self::Unequal => !are_equal(),
            Self::Compare(accepts) => operands().is_some_and(|(left, right)| {
                left.number().is_some() == right.number().is_some() && accepts(left.order(&right))
            }),
            Self::Arithmetic(calculate) => {
                let (left, right) = operands()?;
                return Value::finite(calculate(left.number()?, right.number()?));
            }
        };
        Some(Value::truth(is_true))
    }
}
