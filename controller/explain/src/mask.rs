//! The one mechanism that keeps sensitive values out of findings, errors and progress. Each source of secrets adds its values to a
//! [`Mask`], which finds them in any text: whole or cut off, escaped or encoded, and in any case.

mod findings;
mod spellings;

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

use serde_json::Value;

use crate::secrets::{likely_secrets, looks_random};

/// What stands in the place of a sensitive value.
pub const MASKED: &str = "****";
/// A shorter word or number is only masked between quotes, because any report is full of them.
const WORD_BYTES_MIN: usize = 4;
/// A shorter word or number isn't masked inside another one.
const PLAIN_BYTES_MIN: usize = 8;
/// The same for any other value.
const MIXED_BYTES_MIN: usize = 6;
/// A shorter line, start or piece of a value isn't recognized.
const PIECE_BYTES_MIN: usize = 8;
/// A shorter start of a value is only recognized if an ellipsis follows it.
const START_BYTES_MIN: usize = 12;
const QUOTES: [(char, char); 4] = [('"', '"'), ('\'', '\''), ('`', '`'), ('(', ')')];

/// A set of sensitive values.
#[derive(Clone, Default)]
pub struct Mask {
    values: BTreeSet<String>,
    /// The forms in which a text can have the values, in lower case.
    spellings: BTreeSet<String>,
}

impl fmt::Debug for Mask {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "a mask of {} values", self.values.len())
    }
}

impl<T: AsRef<str>> Extend<T> for Mask {
    fn extend<I: IntoIterator<Item = T>>(&mut self, values: I) {
        values.into_iter().for_each(|value| self.add(value.as_ref()));
    }
}

impl Mask {
    /// A mask that hides nothing.
    #[must_use]
    pub const fn new() -> Self {
        Self { values: BTreeSet::new(), spellings: BTreeSet::new() }
    }

    /// Adds a value, and those of its parts that an application would take out of it.
    pub fn add(&mut self, value: &str) {
        let value = value.trim();
        let is_keyword = ["", "true", "false", "null"].iter().any(|word| value.eq_ignore_ascii_case(word));
        let is_punctuation = value.len() < WORD_BYTES_MIN && !value.contains(char::is_alphanumeric);
        if is_keyword || is_punctuation || !self.values.insert(value.to_owned()) {
            return;
        }
        let mut parts = vec![value.to_owned()];
        match serde_json::from_str(value) {
            Ok(document @ (Value::Object(_) | Value::Array(_))) => parts.extend(likely_secrets("", &document)),
            _ => parts
                .extend(value.lines().map(str::trim).filter(|line| line.len() >= PIECE_BYTES_MIN).map(String::from)),
        }
        parts.extend(password_in_url(value).map(String::from));
        self.spellings.extend(parts.iter().flat_map(|part| spellings::of(part)));
    }

    /// The values that were added.
    pub fn values(&self) -> impl Iterator<Item = &str> {
        self.values.iter().map(String::as_str)
    }

    /// The text with [`MASKED`] in the place of each value.
    #[must_use]
    pub fn hide(&self, text: &str) -> String {
        if self.values.is_empty() {
            return text.to_owned();
        }
        // This keeps the offsets.
        let lower = text.to_ascii_lowercase();
        let mut found: Vec<Range<usize>> = self.pieces(text).collect();
        for spelling in &self.spellings {
            found.extend(wholes(&lower, spelling).chain(starts(&lower, spelling)));
        }
        found.sort_by_key(|range| range.start);
        let (mut hidden, mut end) = (String::new(), 0);
        for range in found {
            if range.start >= end {
                hidden.extend([&text[end..range.start], MASKED]);
            }
            end = end.max(range.end);
        }
        hidden + &text[end..]
    }

    /// The words that look random and are part of a value. They remain when a value is split, or loses its start.
    fn pieces<'a>(&'a self, text: &'a str) -> impl Iterator<Item = Range<usize>> {
        let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && !"-_+".contains(letter));
        let words = words.filter(|word| word.len() >= PIECE_BYTES_MIN && looks_random(word));
        let known: BTreeSet<&str> = words.filter(|word| self.values.iter().any(|value| value.contains(word))).collect();
        known.into_iter().flat_map(move |word| text.match_indices(word).map(|(start, word)| start..start + word.len()))
    }
}

fn password_in_url(value: &str) -> Option<&str> {
    let (login, _) = value.split_once("://")?.1.rsplit_once('@')?;
    let (user, password) = login.split_once(':')?;
    (!user.contains('/')).then_some(password)
}

fn wholes<'a>(text: &'a str, spelling: &'a str) -> impl Iterator<Item = Range<usize>> {
    let is_plain = spelling.chars().all(char::is_alphabetic) || spelling.chars().all(char::is_numeric);
    let inner_bytes_min = if is_plain { PLAIN_BYTES_MIN } else { MIXED_BYTES_MIN };
    let places = text.match_indices(spelling).map(|(start, found)| start..start + found.len());
    places.filter(move |place| {
        let (before, after) = (&text[..place.start], &text[place.end..]);
        if is_plain && spelling.len() < WORD_BYTES_MIN {
            return QUOTES.iter().any(|(opening, closing)| before.ends_with(*opening) && after.starts_with(*closing));
        }
        let is_word = !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric);
        is_word || spelling.len() >= inner_bytes_min
    })
}

/// The places at which a value was cut off. Another text with the same start goes on with a letter or a digit.
fn starts<'a>(text: &'a str, spelling: &'a str) -> impl Iterator<Item = Range<usize>> {
    let head = (spelling.len() > PIECE_BYTES_MIN).then(|| &spelling[..spelling.ceil_char_boundary(PIECE_BYTES_MIN)]);
    head.into_iter().flat_map(move |head| text.match_indices(head)).filter_map(move |(start, _)| {
        let common = text[start..].chars().zip(spelling.chars()).take_while(|(own, other)| own == other);
        let length: usize = common.map(|(letter, _)| letter.len_utf8()).sum();
        let (kept, after) = text[start..].split_at(length);
        let kept = kept.trim_end();
        let has_ellipsis =
            ["…", "..."].iter().any(|ellipsis| after.trim_start_matches([' ', '"']).starts_with(ellipsis));
        // The ARNs of an account share their starts, and policies continue those with wildcards.
        let is_common = spelling.starts_with("arn:") && !kept.ends_with(char::is_alphanumeric);
        let has_ended = kept.len() >= START_BYTES_MIN && !after.starts_with(char::is_alphanumeric) && !is_common;
        (has_ellipsis || has_ended).then_some(start..start + kept.len())
    })
}
