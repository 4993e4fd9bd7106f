//! Compose's scalars: text that may be written as a number, sizes and durations.

use serde::Deserialize;
use serde_json::Value;

const MIB: f64 = 1_048_576.0;

/// A string, a number or a boolean, as text.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "Value")]
pub(super) struct Text(pub(super) String);

impl From<Value> for Text {
    fn from(value: Value) -> Self {
        match value {
            Value::String(text) => Self(text),
            other => Self(other.to_string()),
        }
    }
}

/// A size such as `512m`, rounded up. It is 0 if there is no limit.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(try_from = "Text")]
pub(super) struct Mebibytes(pub(super) u32);

impl TryFrom<Text> for Mebibytes {
    type Error = String;

    fn try_from(Text(text): Text) -> Result<Self, String> {
        let complaint = || format!("{text} isn't a size");
        let (number, unit) = split_number(&text).ok_or_else(complaint)?;
        let bytes = match unit.trim().to_ascii_lowercase().trim_end_matches(['i', 'b']) {
            "" => number,
            "k" => number * 1_024.0,
            "m" => number * MIB,
            "g" => number * 1_024.0 * MIB,
            _ => return Err(complaint()),
        };
        Ok(Self(round_up(bytes / MIB)))
    }
}

/// A number of processors in ECS's units, of which a processor has 1,024. It is 0 if there is no limit.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(try_from = "Text")]
pub(super) struct CpuUnits(pub(super) u32);

impl TryFrom<Text> for CpuUnits {
    type Error = String;

    fn try_from(Text(text): Text) -> Result<Self, String> {
        let processors: f64 = text.parse().map_err(|_| format!("{text} isn't a number of processors"))?;
        Ok(Self(round_up(processors * 1_024.0)))
    }
}

/// A duration such as `1m30s`, rounded up.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(try_from = "Text")]
pub(super) struct Seconds(pub(super) u32);

impl TryFrom<Text> for Seconds {
    type Error = String;

    fn try_from(Text(text): Text) -> Result<Self, String> {
        let complaint = || format!("{text} isn't a duration");
        let mut seconds = 0.0;
        let mut rest = text.as_str();
        while !rest.is_empty() {
            let (number, tail) = split_number(rest).ok_or_else(complaint)?;
            rest = tail.trim_start_matches(char::is_alphabetic);
            seconds += match &tail[..tail.len() - rest.len()] {
                "h" => number * 3_600.0,
                "m" => number * 60.0,
                "s" | "" => number,
                "ms" => number / 1e3,
                "us" | "µs" => number / 1e6,
                "ns" => number / 1e9,
                _ => return Err(complaint()),
            };
        }
        Ok(Self(round_up(seconds)))
    }
}

fn split_number(text: &str) -> Option<(f64, &str)> {
    let end = text.find(|letter| !matches!(letter, '0'..='9' | '.' | '-')).unwrap_or(text.len());
    Some((text[..end].parse().ok()?, &text[end..]))
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the cast saturates, and -1 means no limit"
)]
fn round_up(number: f64) -> u32 {
    number.ceil() as u32
}
