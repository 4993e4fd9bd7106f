//! Values that stand in for what a dry run doesn't know, such as imports and parameters without a value, and for the
//! resources that a stack has skipped.
//!
//! A placeholder is a letter followed by 17 hexadecimal digits, so it is a valid name, and its digits make a valid id of EC2. The digits
//! are a fixed mark, a digest of the value's source, and a digest that tells apart the values which derive from one source.

use drydock_kit::fidelity::STAND_IN_MARK as MARK;
use drydock_kit::{Origin, Premise};
use sha2::{Digest as _, Sha256};

const LETTER: char = 'x';
/// The mark and the digest of the source.
const SOURCE_DIGITS: usize = 14;
const DIGITS: usize = 17;

/// Whether the text is or contains an invented value. Nothing is known about what such a text names.
#[must_use]
pub fn is_placeholder(text: &str) -> bool {
    text.contains(MARK)
}

/// The origin of a refusal that is about an invented value, whatever rule the value has broken. Services don't know which values are
/// invented, so the mark is traced through their message. The message's own words play no part.
#[must_use]
pub fn origin_of(message: &str) -> Option<Origin> {
    // A message may cut a long value off inside its digits.
    is_placeholder(message).then(|| Origin::Given(Premise::Resource(digits(message).unwrap_or(MARK).into())))
}

/// Whether the text is one placeholder and nothing else, so that not even its form is known.
#[must_use]
pub fn is_bare(text: &str) -> bool {
    digits(text).is_some_and(|digits| text.strip_prefix(LETTER) == Some(digits))
}

/// The placeholder for a source, such as a parameter's name.
#[must_use]
pub fn of(source: &str) -> String {
    padded(MARK, source)
}

/// Another placeholder with the same source as the first one in `text`.
#[must_use]
pub fn derived(text: &str) -> Option<String> {
    source(text).map(|source| padded(source, text))
}

/// The digits of the first placeholder in a text.
#[must_use]
pub fn digits(text: &str) -> Option<&str> {
    let start = text.find(MARK)?;
    text.get(start..start + DIGITS).filter(|digits| digits.is_ascii())
}

/// The placeholders and dynamic references in a text, sorted. Two different texts may be equal on AWS unless they have the same ones.
#[must_use]
pub fn unknown_parts(text: &str) -> Vec<&str> {
    let placeholders = text.match_indices(MARK).filter_map(|(start, _)| digits(&text[start..]));
    let references = text.split(crate::deferred::REFERENCE).skip(1).filter_map(|rest| rest.split("}}").next());
    let mut parts: Vec<&str> = placeholders.chain(references).collect();
    parts.sort_unstable();
    parts
}

/// The digits that the first placeholder in a text shares with all others of its source.
#[must_use]
pub fn source(text: &str) -> Option<&str> {
    digits(text).map(|digits| &digits[..SOURCE_DIGITS])
}

fn padded(start: &str, seed: &str) -> String {
    let digest = hex::encode(Sha256::digest(seed));
    format!("{LETTER}{start}{}", &digest[..DIGITS - start.len()])
}
