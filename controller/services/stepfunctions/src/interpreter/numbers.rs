//! The durations and limits that a state has in a field, or reads from a path.

use drydock_kit::Millis;
use drydock_kit::resources::text;
use serde_json::Value;

use super::SECONDS_MAX;
use crate::paths::Environment;
use crate::{Failure, strict_time_of, time_of};

/// A longer wait fails the execution.
const WAIT_MS_MAX: Millis = ((1 << 31) - 1) * 1_000;

/// The seconds in the field `name`, or at the path in the field whose name has `Path` at the end.
pub(super) fn seconds(
    environment: &Environment,
    body: &Value,
    name: &str,
    input: &Value,
) -> Result<Option<u64>, Failure> {
    let Some(path) = body[format!("{name}Path")].as_str() else {
        return Ok(body[name].as_u64().map(|seconds| seconds.min(SECONDS_MAX)));
    };
    let value =
        if name == "Seconds" { of_wait(environment, name, path, input)? } else { environment.follow(path, input)? };
    if value.is_null() {
        return Ok(None);
    }
    let value = text(&value);
    let problem = match value.parse::<i64>().map(u64::try_from) {
        Ok(Ok(seconds)) => return Ok(Some(seconds.min(SECONDS_MAX))),
        Ok(Err(_)) => "references a negative value",
        Err(_) => "cannot be parsed as a long value",
    };
    Err(Failure::runtime(format!("The {name}Path parameter {problem}: {path} == {value}")))
}

/// A Wait state has its own message for a missing value.
fn of_wait(environment: &Environment, name: &str, path: &str, input: &Value) -> Result<Value, Failure> {
    let missing = || Failure::runtime(format!("The {name}Path parameter does not reference an input value: {path}"));
    environment.lookup(path, input)?.ok_or_else(missing)
}

pub(super) fn end_of_wait(
    environment: &Environment,
    body: &Value,
    input: &Value,
    now: Millis,
) -> Result<Millis, Failure> {
    if let Some(seconds) = seconds(environment, body, "Seconds", input)? {
        return Ok(now + seconds * 1_000);
    }
    let time = match body["TimestampPath"].as_str() {
        Some(path) => {
            let value = of_wait(environment, "Timestamp", path, input)?;
            let problem = "does not reference a valid ISO-8601 extended offset date-time format string";
            strict_time_of(&value)
                .ok_or_else(|| format!("The TimestampPath parameter {problem}: {path} == {}", text(&value)))
        }
        None => {
            time_of(&body["Timestamp"]).ok_or_else(|| "The Wait state has neither seconds nor a timestamp.".to_owned())
        }
    };
    // A time before 1970 has passed like any other.
    let end = Millis::try_from(time.map_err(Failure::runtime)?).unwrap_or(0);
    if end > now + WAIT_MS_MAX { Err(Failure::runtime("Wait state delay is too long.")) } else { Ok(end) }
}

/// A Map state's own limit for its iterations at a time, if it has one.
pub(super) fn concurrency(environment: &Environment, body: &Value, input: &Value) -> Result<Option<u64>, Failure> {
    let limit = match body["MaxConcurrencyPath"].as_str() {
        Some(path) => {
            let value = text(&environment.follow(path, input)?);
            let limit = value.parse::<i64>().map_err(|_| {
                Failure::runtime(format!(
                    "The MaxConcurrencyPath field refers to value \"{value}\" which is not a valid integer: {path}"
                ))
            })?;
            u64::try_from(limit).ok()
        }
        None => body["MaxConcurrency"].as_u64(),
    };
    Ok(limit.filter(|limit| *limit > 0))
}
