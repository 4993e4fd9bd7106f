//! Parses expressions by the precedence of their operators.

use std::cmp::Ordering;

use super::{Parsed, Parser, QueryError, check_bound};
use crate::aggregates::{Accumulator, Aggregate};
use crate::expression::{Expression, Operator};
use crate::functions::FUNCTIONS;
use crate::limits::{DEPTH_MAX, OPERATORS_MAX};
use crate::plan::{End, Slot, TIMESTAMP};
use crate::value::Value;

const COMPARISON: u8 = 3;
const POWER: u8 = 6;
const MINUS: Operator = Operator::Arithmetic(|left, right| left - right);
/// Each sign with its precedence. A sign stands before the signs that it starts with.
const OPERATORS: &[(&str, u8, Operator)] = &[
    ("or", 1, Operator::Or),
    ("and", 2, Operator::And),
    ("==", COMPARISON, Operator::Equal),
    ("=", COMPARISON, Operator::Equal),
    ("!=", COMPARISON, Operator::Unequal),
    ("<=", COMPARISON, Operator::Compare(Ordering::is_le)),
    (">=", COMPARISON, Operator::Compare(Ordering::is_ge)),
    ("<", COMPARISON, Operator::Compare(Ordering::is_lt)),
    (">", COMPARISON, Operator::Compare(Ordering::is_gt)),
    ("+", 4, Operator::Arithmetic(|left, right| left + right)),
    ("-", 4, MINUS),
    ("*", 5, Operator::Arithmetic(|left, right| left * right)),
    ("/", 5, Operator::Arithmetic(|left, right| left / right)),
    ("%", 5, Operator::Arithmetic(|left, right| left % right)),
    ("^", POWER, Operator::Arithmetic(f64::powf)),
];
/// AWS derives these fields from Lambda's logs. An empty result would look as if nothing had matched.
const DERIVED_FIELDS: &str =
    "@billedDuration @duration @initDuration @maxMemoryUsed @memorySize @requestId @type @xraySegmentId @xrayTraceId";

/// A number, or a period such as `5m` in milliseconds. As on AWS, a period is capped at the next larger unit.
fn quantity(word: &str) -> Parsed<f64> {
    if let Some(number) = word.parse::<f64>().ok().filter(|number| number.is_finite()) {
        return Ok(number);
    }
    let (digits, unit) = word.split_at(word.trim_end_matches(char::is_alphabetic).len());
    let count: u32 = digits.parse().map_err(|_| QueryError::Malformed(format!("{word} isn't a number.")))?;
    let singular = if unit.len() > 2 { unit.trim_end_matches('s') } else { unit };
    let (unit_ms, cap) = match singular {
        "ms" | "msec" | "millisecond" => (1.0, 1_000),
        "s" | "sec" | "second" => (1_000.0, 60),
        "m" | "min" | "minute" => (60_000.0, 60),
        "h" | "hr" | "hour" => (3_600_000.0, 24),
        "d" | "day" => (86_400_000.0, u32::MAX),
        _ => return Err(QueryError::Unsupported(format!("the time unit {unit}"))),
    };
    Ok(f64::from(count.min(cap)) * unit_ms)
}

impl Parser<'_> {
    pub(super) fn expression(&mut self) -> Parsed<Expression> {
        self.expression_from(0)
    }

    /// An expression whose operators have at least this precedence.
    fn expression_from(&mut self, lowest: u8) -> Parsed<Expression> {
        self.depth += 1;
        check_bound(self.depth, DEPTH_MAX, "levels of nesting")?;
        let mut left = self.operand()?;
        loop {
            let mut lookahead = self.scanner;
            if lowest <= COMPARISON && ["not", "like", "=~", "in"].iter().any(|token| lookahead.accept(token)) {
                left = self.membership(left)?;
            } else {
                let next =
                    OPERATORS.iter().find(|(sign, precedence, _)| *precedence >= lowest && self.scanner.accept(sign));
                let Some((_, precedence, operator)) = next else { break };
                left = Expression::Binary(*operator, Box::new(left), Box::new(self.expression_from(precedence + 1)?));
            }
            self.operators += 1;
            check_bound(self.operators, OPERATORS_MAX, "operators")?;
        }
        self.depth -= 1;
        Ok(left)
    }

    /// `like` and `in`, with or without `not`.
    fn membership(&mut self, subject: Expression) -> Parsed<Expression> {
        let is_negated = self.scanner.accept("not");
        let test = if self.scanner.accept("in") {
            self.scanner.require("[")?;
            let items = self.list(Self::expression)?;
            self.scanner.require("]")?;
            Expression::In(Box::new(subject), items)
        } else {
            if !self.scanner.accept("=~") {
                self.scanner.require("like")?;
            }
            let pattern = match self.scanner.string()? {
                Some(substring) => regex::escape(&substring),
                None => self.scanner.delimited('/')?.ok_or_else(|| self.scanner.expected("a pattern"))?,
            };
            Expression::Like(Box::new(subject), self.pattern(&pattern)?)
        };
        Ok(if is_negated { Expression::Not(Box::new(test)) } else { test })
    }

    fn operand(&mut self) -> Parsed<Expression> {
        if self.scanner.accept("not") || self.scanner.accept("!") {
            return Ok(Expression::Not(Box::new(self.expression_from(COMPARISON)?)));
        }
        if self.scanner.accept("-") {
            let zero = Expression::Constant(Value::Number(0.0));
            return Ok(Expression::Binary(MINUS, Box::new(zero), Box::new(self.expression_from(POWER)?)));
        }
        if self.scanner.accept("(") {
            let inner = self.expression()?;
            self.scanner.require(")")?;
            return Ok(inner);
        }
        if let Some(text) = self.scanner.string()? {
            return Ok(Expression::Constant(Value::Text(text)));
        }
        if let Some(slot) = self.earlier_call() {
            return Ok(Expression::Field(slot));
        }
        let is_number = self.scanner.rest().starts_with(|character: char| character.is_ascii_digit());
        let name = self.scanner.name()?;
        if is_number {
            return Ok(Expression::Constant(Value::Number(quantity(&name)?)));
        }
        if self.scanner.accept("(") {
            let call = self.call(&name)?;
            self.scanner.require(")")?;
            return Ok(call);
        }
        if DERIVED_FIELDS.split(' ').any(|field| field == name) && !self.query.fields.contains(&name) {
            return Err(QueryError::Unsupported(format!("the field {name}")));
        }
        self.slot(&name).map(Expression::Field)
    }

    /// After `stats`, a call such as `bin(5m)` means the column with that name.
    fn earlier_call(&mut self) -> Option<Slot> {
        let follows_stats = self.query.stages.iter().any(|stage| matches!(stage.end, End::Stats { .. }));
        if !follows_stats || self.aggregates.is_some() {
            return None;
        }
        self.query.columns.iter().copied().find(|slot| {
            let name = &self.query.fields[*slot];
            name.ends_with(')') && self.scanner.accept(name)
        })
    }

    /// The arguments of a call.
    fn call(&mut self, name: &str) -> Parsed<Expression> {
        let key = name.to_ascii_lowercase();
        if let Some(accumulator) = Accumulator::named(&key) {
            return self.aggregate(&key, accumulator);
        }
        let Some((_, counts, function)) = FUNCTIONS.iter().find(|(known, ..)| *known == key) else {
            return Err(QueryError::Unsupported(format!("the function {name}")));
        };
        let mut arguments = self.list(Self::expression)?;
        if !counts.contains(&arguments.len()) {
            return Err(QueryError::Malformed(format!("The function {name} has the wrong number of arguments.")));
        }
        if key == "bin" {
            arguments.insert(0, Expression::Field(TIMESTAMP));
        }
        Ok(Expression::Call(*function, arguments))
    }

    fn aggregate(&mut self, name: &str, mut initial: Accumulator) -> Parsed<Expression> {
        // Taking the list also refuses an aggregate within this one's argument.
        let Some(mut calls) = self.aggregates.take() else {
            return Err(QueryError::Malformed(format!("The function {name} can only be used directly in stats.")));
        };
        let counts_rows = name == "count" && (self.scanner.accept("*") || self.scanner.rest().starts_with(')'));
        let argument = if counts_rows { Expression::Constant(Value::truth(true)) } else { self.expression()? };
        if let Accumulator::Percentile { percent, .. } = &mut initial
            && name != "median"
        {
            self.scanner.require(",")?;
            let error = self.scanner.expected("a percentage");
            let number = self.scanner.word().and_then(|word| word.parse::<f64>().ok());
            *percent = number.filter(|number| (0.0..=100.0).contains(number)).ok_or(error)?;
        }
        let slot = self.slot("")?;
        calls.push(Aggregate { slot, argument, initial });
        self.aggregates = Some(calls);
        Ok(Expression::Field(slot))
    }
}
