//! Values that several commands take from flags and files.

use drydock_client::failure::Failure;
use drydock_client::flags;
use drydock_client::load::{Rules, Source};
use drydock_client::output::words::now;
use drydock_proto::ecs::KeyValuePair;
use prost_types::Timestamp;

pub(crate) fn variable(text: &str) -> Result<KeyValuePair, String> {
    let (name, value) = match text.split_once('=') {
        Some(("", _)) => return Err("the variable needs a name".to_owned()),
        Some((name, value)) => (name, value.to_owned()),
        None => (text, std::env::var(text).map_err(|error| format!("{error}; write NAME=VALUE"))?),
    };
    Ok(KeyValuePair { name: Some(name.to_owned()), value: Some(value) })
}

/// With the place in the file, where it is about a value of one.
pub(crate) fn placed<T: serde::de::DeserializeOwned>(
    failure: Failure,
    source: Option<&Source>,
    rules: Rules<T>,
) -> Failure {
    match source {
        Some(source) => failure.placed(source, rules),
        None => failure,
    }
}

/// Flags win over a file.
pub(crate) fn replace<T>(list: &mut Vec<T>, given: Vec<T>) {
    if !given.is_empty() {
        *list = given;
    }
}

/// Reads how long ago, or a moment.
pub(crate) fn since(text: &str) -> Result<Timestamp, String> {
    if let Ok(ago) = flags::duration(text) {
        return Ok(Timestamp { seconds: now() - i64::try_from(ago.as_secs()).unwrap_or_default(), nanos: 0 });
    }
    let wrong = || "write how long ago (90s, 10m, 2h, 1d), or a moment (2026-01-23T17:57:58Z)".to_owned();
    text.parse().map_err(|_| wrong())
}
