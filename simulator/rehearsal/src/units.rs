//! Times and money as people write them: `90s`, `1h30m`, `2s-4s`, `$0.0416`. No floats.

mod prediction;
mod times;

use std::fmt;

use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub use self::prediction::Prediction;
pub use self::times::Times;

/// Milliseconds in each unit of time, the longest first.
const UNITS: [(&str, u64); 4] = [("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];
/// Longest time that is read: 30 days.
const SPAN_MAX_MS: u64 = 30 * 24 * 3_600_000;
/// Nano-dollars of a dollar.
const NANO: u64 = 1_000_000_000;
/// Nano-dollars of a cent.
const CENT: u64 = NANO / 100;
/// Most dollars that are read.
const DOLLARS_MAX: u64 = 1_000_000;

/// A time: milliseconds, written as `250ms`, `90s`, `1h30m`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Span(pub u64);

/// A time, or any between two: `2s-4s`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SpanRange(pub Span, pub Span);

/// Money: nano-dollars, written as `$0.0416`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Dollars(pub u64);

impl Span {
    /// Reads one; `None` where it isn't one, or is longer than 30 days.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let mut rest = text.trim();
        let (mut sum, mut least) = (0_u64, u64::MAX);
        if rest.is_empty() {
            return None;
        }
        while !rest.is_empty() {
            let digits = rest.find(|c: char| !c.is_ascii_digit())?;
            let (number, tail) = rest.split_at(digits);
            let unit = tail.find(|c: char| c.is_ascii_digit()).unwrap_or(tail.len());
            let (unit, tail) = tail.split_at(unit);
            let (_, ms) = UNITS.into_iter().find(|(name, _)| *name == unit).filter(|(_, ms)| *ms < least)?;
            sum = number.parse::<u64>().ok()?.checked_mul(ms)?.checked_add(sum).filter(|sum| *sum <= SPAN_MAX_MS)?;
            (least, rest) = (ms, tail);
        }
        Some(Self(sum))
    }
}

impl Span {
    /// As [`Self::read`] takes it.
    #[must_use]
    pub fn written(self) -> String {
        let (unit, ms) =
            UNITS.into_iter().find(|(_, ms)| self.0 >= *ms && self.0.is_multiple_of(*ms)).unwrap_or(("s", 1_000));
        format!("{}{unit}", self.0 / ms)
    }
}

impl SpanRange {
    /// `0.4 to 0.9 s`, `20.1 s`, `25 ms`.
    pub(crate) fn in_words(self) -> String {
        let tenths = |time: Span| (time.0 + 50) / 100;
        let seconds = |time: Span| match (tenths(time) / 10, tenths(time) % 10) {
            (whole, 0) => whole.to_string(),
            (whole, tenth) => format!("{whole}.{tenth}"),
        };
        let (low, high, unit) = match self.1.0 {
            ..1_000 => (self.0.0.to_string(), self.1.0.to_string(), "ms"),
            _ => (seconds(self.0), seconds(self.1), "s"),
        };
        if low == high { format!("{low} {unit}") } else { format!("{low} to {high} {unit}") }
    }

    fn read(text: &str) -> Option<Self> {
        let (low, high) = text.split_once('-').unwrap_or((text, text));
        let range = Self(Span::read(low)?, Span::read(high)?);
        (range.0 <= range.1).then_some(range)
    }

    /// As the simulated runtime takes it.
    #[must_use]
    pub fn knob(self) -> String {
        format!("{}-{}", self.0.0, self.1.0)
    }
}

impl Dollars {
    /// Reads one; `None` where it isn't one, or is more than a million.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let text = text.trim().strip_prefix('$')?;
        let (whole, part) = text.split_once('.').unwrap_or((text, "0"));
        let digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        if !digits(whole) || !digits(part) || part.len() > 9 {
            return None;
        }
        let whole = whole.parse::<u64>().ok().filter(|whole| *whole <= DOLLARS_MAX)?;
        let part: u64 = format!("{part:0<9}").parse().ok()?;
        Some(Self(whole * NANO + part))
    }
}

impl Dollars {
    /// As money is told to people: cents, and two digits of what is less than one.
    #[must_use]
    pub fn rounded(self) -> Self {
        let digits = self.0.checked_ilog10().unwrap_or_default();
        let step = if self.0 < CENT { 10_u64.pow(digits.saturating_sub(1)) } else { CENT };
        Self(self.0.saturating_add(step / 2) / step * step)
    }
}

/// `$0.0416`, with as many places as it needs and two at least.
impl fmt::Display for Dollars {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let part = format!("{:09}", self.0 % NANO);
        let kept = part.trim_end_matches('0').len().max(2);
        write!(out, "${}.{}", self.0 / NANO, &part[..kept])
    }
}

/// `1:02:03.456` from the beginning on.
impl fmt::Display for Span {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (h, m, s) = (self.0 / 3_600_000, self.0 / 60_000 % 60, self.0 / 1_000 % 60);
        write!(out, "{h}:{m:02}:{s:02}.{:03}", self.0 % 1_000)
    }
}

/// Reads a text. A bare number is refused with the advice to add a unit, which the function appends or prepends.
struct WithUnit(fn(&dyn fmt::Display) -> String);

impl WithUnit {
    fn missing<E: de::Error>(&self, number: &dyn fmt::Display) -> E {
        E::custom(format!("{number} needs a unit, as in {}", self.0(number)))
    }
}

impl Visitor<'_> for WithUnit {
    type Value = String;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "a number with its unit, such as {}", self.0(&90))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<String, E> {
        match text.parse::<u64>() {
            Ok(number) => Err(self.missing(&number)),
            Err(_) => Ok(text.to_owned()),
        }
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<String, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<String, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<String, E> {
        self.visit_str(&number.to_string())
    }
}

macro_rules! read_from_text {
    ($($type:ty, $with_unit:literal, $takes:literal;)*) => {$(
        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                let text = from.deserialize_any(WithUnit(|number| format!($with_unit, number)))?;
                let wrong = || serde::de::Error::custom(format!("{text:?} isn't {}", $takes));
                Self::read(&text).ok_or_else(wrong)
            }
        }
    )*};
}

read_from_text! {
    Span, "{}s", "a time, such as 250ms, 90s or 1h30m, of 720h at most";
    SpanRange, "{}s", "a time, such as 90s, or a range of two, such as 2s-4s";
    Dollars, "${}", "an amount, such as $0.0416, with at most nine decimal places, up to a million dollars";
}

/// Milliseconds.
impl Serialize for Span {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_u64(self.0)
    }
}

/// As a scenario has it.
impl Serialize for SpanRange {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let (low, high) = (self.0.written(), self.1.written());
        to.serialize_str(&if low == high { low } else { format!("{low}-{high}") })
    }
}

/// A time as a scenario has it.
pub(super) fn span_as_written<S: Serializer>(time: &Option<Span>, to: S) -> Result<S::Ok, S::Error> {
    time.map(Span::written).serialize(to)
}

/// An amount as a scenario has it.
pub(super) fn as_written<S: Serializer>(amount: &Option<Dollars>, to: S) -> Result<S::Ok, S::Error> {
    amount.map(|amount| amount.to_string()).serialize(to)
}

/// Text, so that no reader rounds it.
impl Serialize for Dollars {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&drydock_model::billing::dollars(self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::{Dollars, Span, SpanRange};

    #[test]
    fn times() {
        for (text, expected) in [
            ("250ms", Some(250)),
            ("90s", Some(90_000)),
            ("1h30m", Some(5_400_000)),
            ("2m5s", Some(125_000)),
            ("0s", Some(0)),
            ("720h", Some(2_592_000_000)),
            ("721h", None),
            ("", None),
            ("90", None),
            ("s", None),
            ("5s2m", None),
            ("1s1s", None),
            ("-5s", None),
            ("1.5s", None),
            ("99999999999999999999s", None),
        ] {
            assert_eq!(Span::read(text).map(|span| span.0), expected, "{text}");
        }
        assert_eq!(SpanRange::read("2s-4s").map(SpanRange::knob).as_deref(), Some("2000-4000"));
        assert_eq!(SpanRange::read("4s-2s"), None);
        assert_eq!(
            [0, 250, 1_500, 90_000, 120_000].map(|ms| Span(ms).written()),
            ["0s", "250ms", "1500ms", "90s", "2m"]
        );
        assert_eq!(Span(3_723_456).to_string(), "1:02:03.456");
    }

    #[test]
    fn money() {
        for (text, expected) in [
            ("$0.0416", Some("$0.0416")),
            ("$12", Some("$12.00")),
            ("$0.000000001", Some("$0.000000001")),
            ("0.5", None),
            ("$", None),
            ("$1.", None),
            ("$1.0000000001", None),
            ("$-1", None),
            ("$1000001", None),
        ] {
            assert_eq!(Dollars::read(text).map(|dollars| dollars.to_string()).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn money_is_told_in_cents() {
        for (nano, expected) in [
            (0, "$0.00"),
            (7, "$0.000000007"),
            (5_554_125, "$0.0056"),
            (9_999_999, "$0.01"),
            (19_200_000, "$0.02"),
            (1_234_567_890, "$1.23"),
            (99_999_999_999, "$100.00"),
        ] {
            assert_eq!(Dollars(nano).rounded().to_string(), expected, "{nano}");
        }
    }
}
