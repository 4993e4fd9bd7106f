//! Filters, as all of EC2's Describe operations have them: each must hold, by any of its values, in which `*` stands for anything and
//! `?` for one character.

use drydock_model::error::EcsError;
use drydock_proto::ec2::{Filter, Tag};

use super::invalid;

/// The names of a filter, and the values of a thing that it looks at.
pub(crate) type Field<T> = (&'static [&'static str], fn(&T) -> Vec<String>);

/// A member's text, or none.
pub(super) fn text(member: Option<&String>) -> Vec<String> {
    member.into_iter().cloned().collect()
}

/// The texts of a member of several things.
pub(super) fn texts<T>(things: &[T], member: fn(&T) -> &str) -> Vec<String> {
    things.iter().map(member).filter(|text| !text.is_empty()).map(str::to_owned).collect()
}

/// What a filter looks at.
enum Look<'a, T> {
    Field(fn(&T) -> Vec<String>),
    TagKey,
    TagValue,
    /// The value of the tag with this key.
    Tag(&'a str),
}

impl<'a, T> Look<'a, T> {
    fn of(name: &'a str, fields: &[Field<T>]) -> Result<Self, EcsError> {
        if let Some(key) = name.strip_prefix("tag:") {
            return Ok(Self::Tag(key));
        }
        let field = fields.iter().find(|(names, _)| names.contains(&name));
        match (name, field) {
            (_, Some((_, values))) => Ok(Self::Field(*values)),
            ("tag-key", None) => Ok(Self::TagKey),
            ("tag-value", None) => Ok(Self::TagValue),
            _ => Err(invalid(format!("The filter '{name}' is invalid"))),
        }
    }

    fn values(&self, thing: &T, tags: &[Tag]) -> Vec<String> {
        match self {
            Self::Field(values) => values(thing),
            Self::TagKey => texts(tags, Tag::key),
            Self::TagValue => tags.iter().map(|tag| tag.value().to_owned()).collect(),
            Self::Tag(key) => tags.iter().filter(|tag| tag.key() == *key).map(|tag| tag.value().to_owned()).collect(),
        }
    }
}

/// Those things that all filters let through.
///
/// # Errors
/// `InvalidParameterValue`: there is no such filter.
pub(crate) fn select<T>(
    all: Vec<T>,
    filters: &[Filter],
    fields: &[Field<T>],
    tags: fn(&T) -> &[Tag],
) -> Result<Vec<T>, EcsError> {
    let found = filters.iter().map(|filter| Ok((filter, Look::of(filter.name(), fields)?)));
    let found = found.collect::<Result<Vec<_>, EcsError>>()?;
    let holds = |thing: &T| {
        found.iter().all(|(filter, look)| {
            let values = look.values(thing, tags(thing));
            filter.values.iter().any(|pattern| values.iter().any(|value| fits(pattern, value)))
        })
    };
    Ok(all.into_iter().filter(holds).collect())
}

/// Whether a text is as a pattern says; a `\` takes the meaning of the character after it.
fn fits(pattern: &str, text: &str) -> bool {
    let mut wanted: Vec<(char, bool)> = Vec::new();
    let mut letters = pattern.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => wanted.push((letters.next().unwrap_or('\\'), false)),
            letter => wanted.push((letter, matches!(letter, '*' | '?'))),
        }
    }
    // After each character of the text: how much of the pattern may have been used up by then.
    let mut reached = vec![false; wanted.len() + 1];
    reached[0] = true;
    let skip_stars = |reached: &mut Vec<bool>| {
        for (at, wanted) in wanted.iter().enumerate() {
            if reached[at] && *wanted == ('*', true) {
                reached[at + 1] = true;
            }
        }
    };
    skip_stars(&mut reached);
    for letter in text.chars() {
        let mut next = vec![false; wanted.len() + 1];
        for (at, (wanted, is_wild)) in wanted.iter().enumerate() {
            match (reached[at], is_wild, wanted) {
                (true, true, '*') => next[at] = true,
                (true, true, _) => next[at + 1] = true,
                (true, false, wanted) if *wanted == letter => next[at + 1] = true,
                _ => {}
            }
        }
        skip_stars(&mut next);
        reached = next;
    }
    reached.last() == Some(&true)
}
