//! Tags: at most 50 a resource, keys of 1 to 128 and values of up to 256 characters.

use std::collections::BTreeSet;

use drydock_proto::ecs::Tag;

use crate::error::AwsError;
use crate::error::Origin::Aws;
use crate::field::{At as _, each};

/// Tags of one resource.
pub const TAGS_MAX: usize = 50;
/// Characters of a key.
pub const KEY_CHARS_MAX: usize = 128;
/// Characters of a value.
pub const VALUE_CHARS_MAX: usize = 256;

/// Checks the tags of a request.
///
/// # Errors
/// `InvalidParameterException`: too many, a key or value out of bounds or with other characters than letters, digits,
/// spaces and `_.:/=+-@`, a key twice, or the prefix `aws:`, which is AWS's own.
pub fn check(tags: &[Tag]) -> Result<(), AwsError> {
    check_count(tags.len()).at("tags")?;
    let mut keys = BTreeSet::new();
    each("tags", tags, |tag| {
        let key = tag.key.as_deref().unwrap_or_default();
        check_key(key).at("key")?;
        check_text("value", tag.value.as_deref().unwrap_or_default(), 0, VALUE_CHARS_MAX).at("value")?;
        if !keys.insert(key) {
            return Err(AwsError::invalid_parameter(Aws, format!("Duplicate tag key '{key}'.")));
        }
        Ok(())
    })
}

/// Checks how many tags a resource has.
///
/// # Errors
/// `InvalidParameterException`: more than [`TAGS_MAX`].
pub fn check_count(count: usize) -> Result<(), AwsError> {
    if count > TAGS_MAX {
        return Err(AwsError::client(Aws, "Tag Limit Exceeded."));
    }
    Ok(())
}

/// Tags that a task gets of what it is made from, with its own over them (rule 2.6, `propagateTags`).
///
/// # Errors
/// `InvalidParameterException`: together they are more than [`TAGS_MAX`].
pub fn propagated(from: &[Tag], own: &[Tag]) -> Result<Vec<Tag>, AwsError> {
    let mut tags = from.to_vec();
    for tag in own {
        match tags.iter_mut().find(|known| known.key == tag.key) {
            Some(known) => known.value.clone_from(&tag.value),
            None => tags.push(tag.clone()),
        }
    }
    check_count(tags.len())?;
    Ok(tags)
}

/// Checks a tag's key.
///
/// # Errors
/// As [`check`].
pub fn check_key(key: &str) -> Result<(), AwsError> {
    check_text("key", key, 1, KEY_CHARS_MAX)
}

fn check_text(what: &str, text: &str, min: usize, max: usize) -> Result<(), AwsError> {
    let wrong = |why: String| Err(AwsError::invalid_parameter(Aws, format!("Invalid tag {what} '{text}': {why}")));
    if !(min..=max).contains(&text.chars().count()) {
        return wrong(format!("it must have {min} to {max} characters."));
    }
    if !has_valid_characters(text) {
        return Err(AwsError::invalid_parameter(
            Aws,
            "Some tags contain invalid characters. Valid characters: UTF-8 letters, spaces, numbers and _ . / = + - : @.",
        ));
    }
    if text.get(..4).is_some_and(|prefix| prefix.eq_ignore_ascii_case("aws:")) {
        return Err(AwsError::invalid_parameter(Aws, format!("Tag {what} must not start with aws:")));
    }
    Ok(())
}

fn has_valid_characters(text: &str) -> bool {
    // Every replica checks every tag. Without an early exit, the compiler can check many bytes at a time.
    let is_plain = text.bytes().fold(true, |is_plain, byte| is_plain & is_plain_byte(byte));
    is_plain || text.chars().all(|letter| letter.is_alphanumeric() || " _.:/=+-@".contains(letter))
}

/// Whether the byte is an ASCII letter, a digit, a space or one of `-./:_`.
fn is_plain_byte(byte: u8) -> bool {
    (byte | 0x20).is_ascii_lowercase() | (b'-'..=b':').contains(&byte) | (byte == b' ') | (byte == b'_')
}

#[cfg(test)]
mod tests {
    use drydock_proto::ecs::Tag;

    use super::{check, has_valid_characters};

    #[test]
    fn the_valid_ascii_characters_are_those_of_ecs() {
        let valid: String = ('\0'..='\x7f').filter(|letter| has_valid_characters(&format!("a{letter}z"))).collect();
        assert_eq!(valid, " +-./0123456789:=@ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz");
        assert!(!has_valid_characters("5 €"));
    }

    // rule: 2.7/tags
    #[test]
    fn tags() {
        let tags = |pairs: &[(&str, &str)]| -> Vec<Tag> {
            pairs.iter().map(|(k, v)| Tag { key: Some((*k).to_owned()), value: Some((*v).to_owned()) }).collect()
        };
        let long = "k".repeat(128);
        for (good, pairs) in [
            (true, vec![]),
            (true, vec![("team", "blue"), ("Team", "größe 1"), ("a.b:c/d=e+f-g@h_i", "")]),
            (true, vec![(long.as_str(), "x")]),
            (false, vec![("", "x")]),
            (false, vec![("k", "a\nb")]),
            (false, vec![("k", "1"), ("k", "2")]),
            (false, vec![("AWS:x", "1")]),
            (false, vec![("x", "aws:y")]),
            (false, vec![("x", "<y>")]),
        ] {
            assert_eq!(check(&tags(&pairs)).is_ok(), good, "{pairs:?}");
        }
        let many: Vec<Tag> =
            (0..51).map(|at| Tag { key: Some(format!("k{at}")), value: Some("v".to_owned()) }).collect();
        assert!(check(&many[..50]).is_ok() && check(&many).is_err());
    }
}
