//! The values of fields. Text that looks like a number counts as that number.

use std::borrow::Cow;
use std::cmp::Ordering;

/// The values of a query's fields, by slot.
pub(crate) type Row = Vec<Option<Value>>;

#[derive(Debug, Clone)]
pub(crate) enum Value {
    Text(String),
    /// Also a truth value, as 1 or 0.
    Number(f64),
    /// Milliseconds since 1970.
    Time(f64),
}

/// Rounds toward zero, and saturates.
#[allow(clippy::cast_possible_truncation, reason = "truncation is the purpose")]
pub(crate) fn integer(number: f64) -> i64 {
    number as i64
}

/// The approximate memory of a row, in bytes.
pub(crate) fn row_size(row: &[Option<Value>]) -> usize {
    size_of::<Row>() + row.iter().map(|value| value.as_ref().map_or(size_of::<Value>(), Value::size)).sum::<usize>()
}

impl Value {
    pub(crate) fn truth(is_true: bool) -> Self {
        Self::Number(f64::from(u8::from(is_true)))
    }

    /// A division by zero, for example, has no value.
    pub(crate) fn finite(number: f64) -> Option<Self> {
        number.is_finite().then_some(Self::Number(number))
    }

    pub(crate) fn number(&self) -> Option<f64> {
        match self {
            Self::Text(text) => text.parse::<f64>().ok().filter(|number| number.is_finite()),
            Self::Number(number) | Self::Time(number) => Some(*number),
        }
    }

    pub(crate) fn text(&self) -> Cow<'_, str> {
        match self {
            Self::Text(text) => text.as_str().into(),
            // AWS shows four decimal places.
            Self::Number(number) => {
                format!("{number:.4}").trim_end_matches('0').trim_end_matches('.').to_owned().into()
            }
            Self::Time(millis) => match jiff::Timestamp::from_millisecond(integer(*millis)) {
                Ok(time) => time.strftime("%Y-%m-%d %H:%M:%S%.3f").to_string().into(),
                Err(_) => millis.to_string().into(),
            },
        }
    }

    /// A total order, in which numbers precede other text.
    pub(crate) fn order(&self, other: &Self) -> Ordering {
        match (self.number(), other.number()) {
            (Some(left), Some(right)) => left.total_cmp(&right),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (None, None) => self.text().cmp(&other.text()),
        }
    }

    /// Two texts are compared exactly, because long ids lose digits as numbers.
    pub(crate) fn equals(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Text(left), Self::Text(right)) => left == right,
            _ => self.number() == other.number(),
        }
    }

    pub(crate) fn size(&self) -> usize {
        size_of::<Self>() + if let Self::Text(text) = self { text.len() } else { 0 }
    }
}
