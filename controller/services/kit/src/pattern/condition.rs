//! The conditions that a pattern can have for one field.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use drydock_policy::range::IpNet;
use drydock_policy::wildcard::consists_of;
use serde_json::Value;

#[derive(Debug)]
pub(super) enum Condition {
    Exists(bool),
    /// Equality with a string, a boolean or null.
    Equal(Value),
    /// The string consists of these parts, with any text between two parts.
    Parts {
        parts: Vec<String>,
        ignores_case: bool,
    },
    /// A range of [`millionths`].
    Numeric(RangeInclusive<i128>),
    Cidr(IpNet),
    AnythingBut(Vec<Self>),
}

impl Condition {
    /// Whether the condition holds for a field of a document. Objects and empty arrays count as absent.
    pub(super) fn holds(&self, field: Option<&Value>) -> bool {
        field.is_some_and(|value| self.accepts(value)) != matches!(self, Self::Exists(false))
    }

    fn accepts(&self, value: &Value) -> bool {
        match (self, value) {
            (_, Value::Array(items)) => items.iter().any(|item| self.accepts(item)),
            (_, Value::Object(_)) => false,
            (Self::Exists(_), _) => true,
            (Self::Equal(expected), _) => expected == value,
            (Self::Parts { parts, ignores_case: false }, Value::String(text)) => consists_of(text, parts),
            (Self::Parts { parts, .. }, Value::String(text)) => consists_of(&text.to_lowercase(), parts),
            (Self::Numeric(range), _) => number(value).is_some_and(|number| range.contains(&number)),
            (Self::Cidr(range), Value::String(text)) => {
                text.parse::<IpAddr>().is_ok_and(|address| range.contains(&address))
            }
            (Self::AnythingBut(excluded), _) => !excluded.iter().any(|condition| condition.accepts(value)),
            _ => false,
        }
    }

    pub(super) const fn comparisons(&self) -> usize {
        if let Self::AnythingBut(excluded) = self { excluded.len() } else { 1 }
    }
}

pub(super) fn number(value: &Value) -> Option<i128> {
    let number = value.as_number()?;
    number.as_i64().map(|whole| i128::from(whole) * 1_000_000).or_else(|| millionths(&number.to_string()))
}

/// A decimal number such as `-1.5e3` in millionths, or `None` if the text isn't a number. Further digits are cut off, and numbers
/// beyond the type's range saturate.
#[must_use]
pub fn millionths(text: &str) -> Option<i128> {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = || whole.bytes().chain(fraction.bytes());
    if digits().next().is_none() || !digits().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let length = (whole.len() + 6).saturating_add_signed(exponent.parse::<i16>().ok()?.into());
    let padded = digits().chain([b'0'; 40]).take(length);
    let value = padded.fold(0_i128, |value, digit| value.saturating_mul(10).saturating_add(i128::from(digit - b'0')));
    Some(if text.starts_with('-') { -value } else { value })
}
