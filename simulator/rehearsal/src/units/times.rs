//! The times that a stage of a task may take: `2s`, `2s-4s` or `[2s, 2s, 9s-10s]`.

use std::fmt;

use serde::de::{self, IntoDeserializer as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Span, SpanRange};

/// The most entries of a list. A longer list is refused, because every simulated container reads it.
const ENTRIES_MAX: usize = 100;

/// A list of times and ranges, of which each task draws one. An entry that is repeated is drawn more often. It is never empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Times(Vec<SpanRange>);

impl Times {
    /// A list of single times, or `None` if there are none.
    #[must_use]
    pub fn of(times: impl IntoIterator<Item = Span>) -> Option<Self> {
        let mut entries: Vec<SpanRange> = times.into_iter().map(|time| SpanRange(time, time)).collect();
        let first = *entries.first()?;
        if entries.iter().all(|entry| *entry == first) {
            entries.truncate(1);
        }
        Some(Self(entries))
    }

    /// The range from the shortest to the longest time that can be drawn.
    #[must_use]
    pub fn bounds(&self) -> SpanRange {
        let widen = |bounds: SpanRange, entry: &SpanRange| SpanRange(bounds.0.min(entry.0), bounds.1.max(entry.1));
        self.0.iter().fold(self.0[0], widen)
    }

    /// The value of a simulated container's knob.
    #[must_use]
    pub fn knob(&self) -> String {
        self.0.iter().copied().map(SpanRange::knob).collect::<Vec<_>>().join(",")
    }
}

impl From<SpanRange> for Times {
    fn from(range: SpanRange) -> Self {
        Self(vec![range])
    }
}

impl From<Span> for Times {
    fn from(time: Span) -> Self {
        SpanRange(time, time).into()
    }
}

impl Serialize for Times {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0.as_slice() {
            [entry] => entry.serialize(serializer),
            entries => entries.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Times {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(TimesVisitor)
    }
}

/// Passes numbers on as text, so that they get the advice to add a unit.
struct TimesVisitor;

impl<'de> Visitor<'de> for TimesVisitor {
    type Value = Times;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a time such as 90s, a range such as 2s-4s, or a list of these")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Times, E> {
        SpanRange::deserialize(text.into_deserializer()).map(Times::from)
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<Times, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Times, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<Times, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Times, A::Error> {
        let mut entries = Vec::new();
        while let Some(entry) = list.next_element()? {
            entries.push(entry);
        }
        if !(1..=ENTRIES_MAX).contains(&entries.len()) {
            return Err(de::Error::custom(format!("a list of times needs 1 to {ENTRIES_MAX} entries")));
        }
        Ok(Times(entries))
    }
}
