//! The prefixes of objects, with their expressions: `logs/!{timestamp:yyyy-MM}/!{partitionKeyFromQuery:tenant}/`.

use std::collections::BTreeMap;

use drydock_kit::Millis;
use jiff::Timestamp;
use jiff::tz::TimeZone;

pub(super) const ERROR_TYPE: &str = "firehose:error-output-type";
pub(super) const RANDOM: &str = "firehose:random-string";
pub(super) const FROM_QUERY: &str = "partitionKeyFromQuery:";
pub(super) const FROM_FUNCTION: &str = "partitionKeyFromLambda:";
const TIMESTAMP: &str = "timestamp:";
const HOUR_FOLDERS: &str = "!{timestamp:yyyy/MM/dd/HH/}";
/// The letters of Java's DateTimeFormatter, and their counterparts in `strftime`.
const FORMATS: [(&str, &str); 19] = [
    ("yyyy", "%Y"),
    ("uuuu", "%Y"),
    ("YYYY", "%G"),
    ("yy", "%y"),
    ("MMMM", "%B"),
    ("MMM", "%b"),
    ("MM", "%m"),
    ("M", "%-m"),
    ("dd", "%d"),
    ("d", "%-d"),
    ("DDD", "%j"),
    ("EEE", "%a"),
    ("ww", "%V"),
    ("HH", "%H"),
    ("H", "%-H"),
    ("hh", "%I"),
    ("mm", "%M"),
    ("ss", "%S"),
    ("SSS", "%3f"),
];

/// The zone with this name, or UTC for an empty name.
pub(super) fn time_zone(name: &str) -> Option<TimeZone> {
    if name.is_empty() { Some(TimeZone::UTC) } else { TimeZone::get(name).ok() }
}

pub(super) fn format_time(format: &str, at: Millis, zone: &TimeZone) -> String {
    let time = Timestamp::from_millisecond(at.cast_signed()).unwrap_or(Timestamp::UNIX_EPOCH);
    time.to_zoned_datetime(zone.clone()).strftime(format).to_string()
}

/// `None` if the pattern has letters that [`FORMATS`] lacks.
fn to_strftime(pattern: &str) -> Option<String> {
    let mut format = String::new();
    let mut rest = pattern;
    while let Some(first) = rest.chars().next() {
        let (run, after) = match rest.strip_prefix('\'') {
            Some(quoted) => quoted.split_once('\'')?,
            None => rest.split_at(rest.len() - rest.trim_start_matches(first).len()),
        };
        if first.is_ascii_alphabetic() {
            format += FORMATS.iter().find(|(letters, _)| *letters == run)?.1;
        } else {
            format += &run.replace('%', "%%");
        }
        rest = after;
    }
    Some(format)
}

/// The expressions of a prefix. An unclosed expression is empty.
fn expressions(prefix: &str) -> impl Iterator<Item = &str> {
    prefix.split("!{").skip(1).map(|part| part.split_once('}').map_or("", |(expression, _)| expression))
}

fn is_partition_key(expression: &str) -> bool {
    expression.starts_with(FROM_QUERY) || expression.starts_with(FROM_FUNCTION)
}

pub(super) fn unknown_format(prefix: &str) -> Option<&str> {
    expressions(prefix)
        .filter_map(|expression| expression.strip_prefix(TIMESTAMP))
        .find(|pattern| to_strftime(pattern).is_none())
}

/// AWS's rules for the two prefixes of a bucket.
pub(super) fn check(prefix: &str, error_prefix: &str, is_partitioned: bool) -> Result<(), &'static str> {
    let is_common = |expression: &str| expression == RANDOM || expression.starts_with(TIMESTAMP);
    if !expressions(prefix).all(|expression| is_common(expression) || is_partition_key(expression)) {
        return Err("Prefix has an invalid expression.");
    }
    if !expressions(error_prefix).all(|expression| is_common(expression) || expression == ERROR_TYPE) {
        return Err("ErrorOutputPrefix has an invalid expression.");
    }
    if prefix.contains("!{") && error_prefix.is_empty() {
        return Err("ErrorOutputPrefix cannot be null or empty when Prefix contains expressions");
    }
    if error_prefix.contains("!{") && !error_prefix.contains(ERROR_TYPE) {
        return Err("ErrorOutputPrefix must contain at least one occurrence of !{firehose:error-output-type}");
    }
    if expressions(prefix).any(is_partition_key) != is_partitioned {
        return Err(
            "Prefix must have partition keys if dynamic partitioning is enabled, and can't have them otherwise.",
        );
    }
    Ok(())
}

/// The prefix with the folders that AWS appends unless the user has laid out the folders.
pub(super) fn for_records(prefix: &str) -> String {
    let has_layout = expressions(prefix).any(|expression| expression != RANDOM);
    if has_layout { prefix.to_owned() } else { format!("{prefix}{HOUR_FOLDERS}") }
}

/// Like [`for_records`], for failed records.
pub(super) fn for_errors(prefix: &str, error_prefix: &str) -> String {
    let start = if error_prefix.is_empty() { prefix } else { error_prefix };
    if start.contains("!{") { start.to_owned() } else { format!("{start}!{{{ERROR_TYPE}}}/{HOUR_FOLDERS}") }
}

/// The values of a prefix's timestamps, by expression.
pub(super) fn timestamps(prefix: &str, at: Millis, zone: &TimeZone) -> BTreeMap<String, String> {
    let values = expressions(prefix).filter_map(|expression| {
        let format = to_strftime(expression.strip_prefix(TIMESTAMP)?)?;
        Some((expression.to_owned(), format_time(&format, at, zone)))
    });
    values.collect()
}

/// Replaces each expression by its value in one of the maps. `None` if an expression has no value.
pub(super) fn fill(prefix: &str, values: &[&BTreeMap<String, String>]) -> Option<String> {
    let mut parts = prefix.split("!{");
    let mut filled = parts.next()?.to_owned();
    for part in parts {
        let (expression, literal) = part.split_once('}')?;
        filled.push_str(values.iter().find_map(|map| map.get(expression))?);
        filled.push_str(literal);
    }
    Some(filled)
}
