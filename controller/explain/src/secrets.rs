//! Tells secrets from ordinary settings, where a source has both and doesn't say which is which.

use serde_json::Value;

/// The value of a name with one of these is a secret, whatever it looks like.
const SECRET_WORDS: [&str; 8] =
    ["password", "passwd", "passphrase", "secret", "token", "credential", "private", "salt"];
/// The same for these ends of a name.
const SECRET_ENDS: [&str; 7] = ["pass", "_pw", "_pwd", "_pin", "apikey", "_key", "auth"];
/// A name with one of these ends only points to a secret, or describes it.
const REFERENCE_ENDS: [&str; 8] = ["arn", "_id", "name", "file", "path", "type", "length", "enabled"];
/// A longer run of letters or digits is no ordinary word or number.
const WORD_BYTES_MAX: usize = 11;
const NUMBER_BYTES_MAX: usize = 5;

/// Whether a variable, an attribute or a key has a name that announces a secret.
#[must_use]
pub fn names_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase().replace('-', "_");
    let ends_with = |ends: &[&str]| ends.iter().any(|end| name.ends_with(end));
    (SECRET_WORDS.iter().any(|word| name.contains(word)) || ends_with(&SECRET_ENDS)) && !ends_with(&REFERENCE_ENDS)
}

/// Whether a value may be a secret. Masking a region, a port or a word such as `production` would garble a report.
#[must_use]
pub fn is_likely_secret(name: &str, value: &str) -> bool {
    let is_word = value.len() <= WORD_BYTES_MAX && value.bytes().all(|byte| byte.is_ascii_lowercase());
    // Also a version, an address or a range of addresses.
    let is_number = |part: &str| part.len() <= NUMBER_BYTES_MAX && part.bytes().all(|byte| byte.is_ascii_digit());
    let is_numeric = value.split(['.', '/', ':']).all(is_number);
    names_secret(name) || !(is_word || is_numeric || is_region(value) || value.starts_with("arn:"))
}

/// Such as `eu-west-1`, or a zone such as `eu-west-1a`.
fn is_region(text: &str) -> bool {
    let Some((area, number)) = text.rsplit_once('-') else { return false };
    let is_area = area.find('-') == Some(2) && area.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-');
    is_area && number.len() <= 2 && number.starts_with(|first: char| first.is_ascii_digit())
}

/// Whether a word mixes letters with digits, or has capitals inside.
pub(crate) fn looks_random(word: &str) -> bool {
    let has = |is_of_kind: fn(&u8) -> bool| word.as_bytes().iter().any(is_of_kind);
    let has_inner_capital = word.bytes().skip(1).any(|byte| byte.is_ascii_uppercase());
    let is_mixed = has(u8::is_ascii_digit) && has(u8::is_ascii_alphabetic);
    (is_mixed || (has_inner_capital && has(u8::is_ascii_lowercase))) && !is_region(word)
}

/// The texts and numbers in a value, each with the key above it. `name` is the key of the value itself.
#[must_use]
pub fn leaves<'a>(name: &'a str, value: &'a Value) -> Vec<(&'a str, String)> {
    match value {
        Value::Null | Value::Bool(_) => Vec::new(),
        Value::Number(number) => vec![(name, number.to_string())],
        Value::String(text) => vec![(name, text.clone())],
        Value::Array(items) => items.iter().flat_map(|item| leaves(name, item)).collect(),
        Value::Object(fields) => fields.iter().flat_map(|(key, field)| leaves(key, field)).collect(),
    }
}

/// Those [`leaves`] that may be secrets.
#[must_use]
pub fn likely_secrets(name: &str, value: &Value) -> Vec<String> {
    leaves(name, value).into_iter().filter(|(key, text)| is_likely_secret(key, text)).map(|(_, text)| text).collect()
}
