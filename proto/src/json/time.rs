//! Times as JSON has them: epoch seconds on the AWS wire, ISO 8601 where people read.

use std::cell::Cell;
use std::fmt;

use prost_types::Timestamp;
use serde::de::{Deserializer, Error, Visitor};
use serde::ser::Serializer;

/// How times are written by the serializers of this thread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum TimeFormat {
    /// Seconds since 1970 as a number with milliseconds: AWS JSON 1.1.
    #[default]
    EpochSeconds,
    /// `2026-01-23T17:57:58.123Z`: what the AWS CLI prints and EventBridge carries.
    Iso8601,
}

thread_local! {
    static TIME_FORMAT: Cell<TimeFormat> = const { Cell::new(TimeFormat::EpochSeconds) };
}

/// Runs `write` with times written in `format` on this thread.
pub fn with_times<T>(format: TimeFormat, write: impl FnOnce() -> T) -> T {
    let before = TIME_FORMAT.replace(format);
    let out = write();
    TIME_FORMAT.set(before);
    out
}

/// Writes a time in the format that [`with_times`] chose.
pub(super) fn write<S: Serializer>(time: &Timestamp, out: S) -> Result<S::Ok, S::Error> {
    match TIME_FORMAT.get() {
        TimeFormat::Iso8601 => out.serialize_str(&time.to_string()),
        TimeFormat::EpochSeconds =>
        {
            #[allow(clippy::cast_precision_loss, reason = "exact to the millisecond until the year 287396")]
            out.serialize_f64(millis(time) as f64 / 1_000.0)
        }
    }
}

/// Appends the JSON that [`write`] gives. Printing a usual time as two integers is several times as fast as printing a float.
pub(super) fn append(time: &Timestamp, out: &mut Vec<u8>) -> serde_json::Result<()> {
    let is_usual = TIME_FORMAT.get() == TimeFormat::EpochSeconds && time.seconds <= SECONDS_MAX;
    let Some(millis) = u64::try_from(millis(time)).ok().filter(|_| is_usual) else {
        return write(time, &mut serde_json::Serializer::new(out));
    };
    serde_json::to_writer(&mut *out, &(millis / 1_000))?;
    let digits = [100, 10, 1].map(|unit| b'0' + (millis / unit % 10) as u8);
    // A float has no trailing zeros, but at least one digit after its point.
    let last = digits.iter().rposition(|digit| *digit != b'0').unwrap_or(0);
    out.push(b'.');
    out.extend_from_slice(&digits[..=last]);
    Ok(())
}

/// Protobuf puts no bound on a time.
fn millis(time: &Timestamp) -> i64 {
    time.seconds.saturating_mul(1_000).saturating_add(i64::from(time.nanos) / 1_000_000)
}

/// Reads a time in either format.
pub(super) fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Timestamp, D::Error> {
    from.deserialize_any(TimeVisitor)
}

/// Seconds from 1970 to the end of the year 9999, which is the last that ISO 8601 writes in four digits. Later times, and
/// those as far before 1970, are refused: nobody may count on more when times are added up.
const SECONDS_MAX: i64 = 253_402_300_799;

fn bounded<E: Error>(time: Timestamp) -> Result<Timestamp, E> {
    match (-SECONDS_MAX..=SECONDS_MAX).contains(&time.seconds) {
        true => Ok(time),
        false => Err(E::custom("this time is out of range")),
    }
}

struct TimeVisitor;

impl Visitor<'_> for TimeVisitor {
    type Value = Timestamp;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a time as epoch seconds or ISO 8601")
    }

    fn visit_i64<E: Error>(self, seconds: i64) -> Result<Self::Value, E> {
        bounded(Timestamp { seconds, nanos: 0 })
    }

    fn visit_u64<E: Error>(self, seconds: u64) -> Result<Self::Value, E> {
        let seconds = i64::try_from(seconds).map_err(|_| E::custom("this time is out of range"))?;
        self.visit_i64(seconds)
    }

    fn visit_f64<E: Error>(self, seconds: f64) -> Result<Self::Value, E> {
        #[allow(clippy::cast_possible_truncation, reason = "saturates, and is bounded below")]
        let millis = (seconds * 1_000.0).round() as i64;
        #[allow(clippy::cast_possible_truncation, reason = "less than 1,000,000,000")]
        let nanos = (millis.rem_euclid(1_000) * 1_000_000) as i32;
        bounded(Timestamp { seconds: millis.div_euclid(1_000), nanos })
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        let time = text.parse().map_err(|_| E::custom(format_args!("`{text}` isn't a time in ISO 8601")))?;
        bounded(time)
    }
}
