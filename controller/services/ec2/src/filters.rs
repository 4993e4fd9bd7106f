//! Filters, as all of EC2's Describe operations have them: each must hold, by any of its values, in which `*` stands for anything and
//! `?` for one character.

use std::collections::BTreeMap;

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::{AwsError, refused};

use crate::invalid;
use crate::proto::ec2::{Filter, Tag};

/// Filters of a request, values of all its filters together, and characters of a value. These are EC2's limits.
const FILTERS_MAX: usize = 50;
const VALUES_MAX: usize = 200;
const VALUE_CHARS_MAX: usize = 255;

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

/// Whether AWS has a filter that operations here may lack, so that its refusal isn't the user's mistake.
pub(crate) fn is_rare(name: &str) -> bool {
    include_str!("rare_filters.txt").lines().skip(1).any(|known| known == name)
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
    fn of(name: &'a str, fields: &[Field<T>]) -> Result<Self, AwsError> {
        if let Some(key) = name.strip_prefix("tag:") {
            return Ok(Self::Tag(key));
        }
        let field = fields.iter().find(|(names, _)| names.contains(&name));
        match (name, field) {
            (_, Some((_, values))) => Ok(Self::Field(*values)),
            ("tag-key", None) => Ok(Self::TagKey),
            ("tag-value", None) => Ok(Self::TagValue),
            _ if is_rare(name) => Err(refused(
                Gap,
                "UnsupportedOperation",
                format!("Drydock doesn't support the filter '{name}' in this operation."),
            )),
            _ => Err(invalid(Gap, format!("The filter '{name}' is invalid"))),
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
/// `InvalidParameterValue`: there is no such filter. `FilterLimitExceeded`: the filters are too many or too long.
pub(crate) fn select<T>(
    all: Vec<T>,
    filters: &[Filter],
    fields: &[Field<T>],
    tags: fn(&T) -> &[Tag],
) -> Result<Vec<T>, AwsError> {
    check_limits(filters)?;
    let found = filters.iter().map(|filter| Ok((matcher(filter), Look::of(filter.name(), fields)?)));
    let found = found.collect::<Result<Vec<_>, AwsError>>()?;
    let holds = |thing: &T| found.iter().all(|(matches, look)| matches(&look.values(thing, tags(thing))));
    Ok(all.into_iter().filter(holds).collect())
}

pub(crate) fn check_limits(filters: &[Filter]) -> Result<(), AwsError> {
    let mut values = filters.iter().flat_map(|filter| &filter.values);
    let text = if filters.len() > FILTERS_MAX {
        format!("The maximum number of filters specified on a single call is {FILTERS_MAX}")
    } else if values.clone().count() > VALUES_MAX {
        format!("The maximum number of filter values specified on a single call is {VALUES_MAX}")
    } else if values.any(|value| value.chars().nth(VALUE_CHARS_MAX).is_some()) {
        format!("The maximum length for a filter value is {VALUE_CHARS_MAX} characters")
    } else {
        return Ok(());
    };
    Err(refused(Aws, "FilterLimitExceeded", text))
}

/// Tests values against a filter that has passed [`check_limits`].
pub(crate) fn matcher(filter: &Filter) -> impl Fn(&[String]) -> bool {
    let patterns: Vec<Pattern> = filter.values.iter().map(|value| Pattern::of(value)).collect();
    move |values: &[String]| values.iter().any(|value| patterns.iter().any(|pattern| pattern.matches(value)))
}

/// A set of positions in a pattern, of which there is one more than it has characters.
type Positions = [u128; 2];
const _: () = assert!(VALUE_CHARS_MAX < 256);

/// A filter's value. Matching follows all positions at once, as bits, so it takes one step for each character of the text.
/// `drydock_policy::wildcard` backtracks, which is too slow for [`VALUES_MAX`] long patterns against every tag of a region.
struct Pattern {
    /// The positions that each literal character leads to.
    literals: BTreeMap<char, Positions>,
    /// The positions that a `?` leads to.
    any: Positions,
    /// The positions at which a `*` stands.
    stars: Positions,
    end: usize,
}

impl Pattern {
    /// A `\` takes the special meaning from the character after it.
    fn of(text: &str) -> Self {
        let mut pattern = Self { literals: BTreeMap::new(), any: [0; 2], stars: [0; 2], end: 0 };
        let mut letters = text.chars();
        while let Some(letter) = letters.next() {
            pattern.end += usize::from(letter != '*');
            let positions = match letter {
                '*' => &mut pattern.stars,
                '?' => &mut pattern.any,
                '\\' => pattern.literals.entry(letters.next().unwrap_or('\\')).or_default(),
                letter => pattern.literals.entry(letter).or_default(),
            };
            positions[pattern.end / 128] |= 1 << (pattern.end % 128);
        }
        pattern
    }

    fn matches(&self, text: &str) -> bool {
        let mut reached: Positions = [1, 0];
        for letter in text.chars() {
            let literal = self.literals.get(&letter).copied().unwrap_or_default();
            let next = [reached[0] << 1, (reached[1] << 1) | (reached[0] >> 127)];
            reached = [0, 1].map(|at| (next[at] & (literal[at] | self.any[at])) | (reached[at] & self.stars[at]));
            if reached == [0; 2] {
                return false;
            }
        }
        (reached[self.end / 128] >> (self.end % 128)) & 1 == 1
    }
}
