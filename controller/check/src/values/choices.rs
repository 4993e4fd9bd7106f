//! Tells a mistake in a value from a value that AWS has added since Drydock's lists were written.

use serde::Deserialize;

/// Shorter words differ too little to tell, as `SNS` and `SQS` do.
const WORD_BYTES_MIN: usize = 5;

/// Whether a service takes a value with other capitals.
#[derive(Deserialize, Clone, Copy, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub(super) enum Case {
    Any,
    Strict,
    Unknown,
}

/// How a value compares with a list.
pub(super) enum Choice<'a> {
    Listed,
    /// Only its capitals differ from this value, and the service may not mind.
    OtherCase(&'a str),
    /// It is a mistake for this value.
    Mistaken(&'a str),
    /// It is wrong or new.
    Unlisted,
}

pub(super) fn compare<'a>(given: &str, case: Case, known: &'a [String]) -> Choice<'a> {
    if known.iter().any(|value| value == given) {
        return Choice::Listed;
    }
    if let Some(value) = known.iter().find(|value| value.eq_ignore_ascii_case(given)) {
        return match case {
            Case::Any => Choice::Listed,
            Case::Strict => Choice::Mistaken(value),
            Case::Unknown => Choice::OtherCase(value),
        };
    }
    let given = words(given);
    let known = Vec::from_iter(known.iter().map(|value| (value, words(value))));
    // A family of instances can get a size that other families have.
    let is_known = |word: &String| known.iter().any(|(_, words)| words.contains(word));
    let is_intended = |words: &[String]| {
        let differences = Vec::from_iter(given.iter().zip(words).filter(|(one, other)| one != other));
        given.len() == words.len()
            && match differences[..] {
                [] => true,
                [(given, word)] => is_typo(given.as_bytes(), word.as_bytes()) && !is_known(given),
                _ => false,
            }
    };
    known.iter().find(|(_, words)| is_intended(words)).map_or(Choice::Unlisted, |(value, _)| Choice::Mistaken(value))
}

fn words(value: &str) -> Vec<String> {
    value.split(['.', '-', '_', ' ']).map(str::to_ascii_lowercase).collect()
}

/// Whether two words are one typing error apart. New values often differ from old ones in a digit, in a letter beside a digit, in a
/// plural, or in a prefix such as the `x` of `xlarge`.
fn is_typo(given: &[u8], known: &[u8]) -> bool {
    if given.iter().chain(known).any(u8::is_ascii_digit) || given.len().min(known.len()) < WORD_BYTES_MIN {
        return false;
    }
    let start = given.iter().zip(known).take_while(|(one, other)| one == other).count();
    let (given, known) = (&given[start..], &known[start..]);
    let end = given.iter().rev().zip(known.iter().rev()).take_while(|(one, other)| one == other).count();
    match (&given[..given.len() - end], &known[..known.len() - end]) {
        (b"s", []) | ([], b"s") if end == 0 => false,
        ([_], []) | ([], [_]) => start > 0,
        ([_], [_]) => true,
        ([first, second], [third, fourth]) => first == fourth && second == third,
        _ => false,
    }
}
