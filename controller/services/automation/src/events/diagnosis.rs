//! Explains the mistake in an event pattern in EventBridge's words, and with its place. The kit's own messages can't do that, because
//! they are results of released log entries.

use drydock_kit::pattern::{Flaw, Mistake, Pattern, Within};
use drydock_policy::range::Malformed;

/// How far AWS has read when it reports a mistake.
enum Place {
    /// The message names no place.
    Nowhere,
    /// The token's content is wrong, so all of it was read.
    Content,
    /// The token's type is wrong, so only the first character of a string was read.
    Type,
}

/// The first mistake in a pattern. `None` if there is none, or if AWS's response to it isn't known.
pub(super) fn mistake(text: &str) -> Option<String> {
    let mistake = Pattern::check(text).err()?;
    let span = mistake.span(text)?;
    let token = &text[span.clone()];
    let (mut message, place) = wording(&mistake, token)?;
    match place {
        Place::Nowhere => {}
        Place::Type if token.starts_with('"') => message += &source(text, span.start + 1),
        Place::Type | Place::Content => message += &source(text, span.end),
    }
    // AWS names the place twice for the items of a list.
    if mistake.within == Within::ExclusionList {
        message += &source(text, span.end);
    }
    Some(message)
}

fn source(text: &str, offset: usize) -> String {
    let before = &text[..offset];
    let line = before.matches('\n').count() + 1;
    let column = before.chars().rev().take_while(|letter| *letter != '\n').count() + 1;
    format!("\n at [Source: (String)\"{text}\"; line: {line}, column: {column}]")
}

fn wording(mistake: &Mistake, token: &str) -> Option<(String, Place)> {
    use Place::{Content, Nowhere, Type};
    let is_excluded = matches!(mistake.within, Within::Exclusion | Within::ExclusionList);
    Some(match &mistake.flaw {
        Flaw::NotObject | Flaw::FieldType(_) | Flaw::ExistsType => (mistake.to_string(), Type),
        Flaw::EmptyArray | Flaw::NestedArray | Flaw::EmptyAffix => (mistake.to_string(), Content),
        Flaw::TooComplex => (mistake.to_string(), Nowhere),
        Flaw::EmptyObject => ("Empty objects are not allowed".to_owned(), Content),
        Flaw::AlternativeType if token == "[" => {
            ("Match value must be String, number, true, false, or null".to_owned(), Content)
        }
        Flaw::NoOperator => ("Match expression name not found".to_owned(), Content),
        Flaw::SecondOperator => ("Only one key allowed in match expression".to_owned(), Type),
        Flaw::ExclusionType(_) if mistake.within == Within::Exclusion => {
            ("Value of anything-but must be an array or single string/number value.".to_owned(), Content)
        }
        Flaw::ExclusionType(operator) => (wrong_exclusion(operator.as_deref()), Content),
        Flaw::UnknownOperator(name) | Flaw::TextType(name) if is_excluded => (wrong_exclusion(Some(name)), Content),
        Flaw::UnknownOperator(name) => match &mistake.within {
            Within::Affix(affix) => (format!("Unsupported {affix} pattern: {name}"), Type),
            _ => (mistake.to_string(), Type),
        },
        Flaw::TextType(name) => (format!("{name} match pattern must be a string"), Type),
        Flaw::NumericType => ("Value of numeric must be an array.".to_owned(), Type),
        Flaw::Comparison => (format!("Bad numeric range operator: {}", token.trim_matches('"')), Content),
        Flaw::BoundType(comparison) => (format!("Value of {comparison} must be numeric"), Type),
        Flaw::CidrType => ("prefix match pattern must be a string".to_owned(), Type),
        Flaw::Cidr(Malformed::NoSlash) => ("Malformed CIDR, one '/' required".to_owned(), Nowhere),
        Flaw::Cidr(Malformed::Bits) => ("Malformed CIDR, mask bits must be an integer".to_owned(), Nowhere),
        Flaw::Cidr(Malformed::Address(address)) => (format!("Nonstandard IP address: {address}"), Nowhere),
        Flaw::ConsecutiveStars(offset) => (format!("{mistake} at pos {offset}"), Content),
        Flaw::NotJson
        | Flaw::OneAlternative
        | Flaw::AlternativeType
        | Flaw::Bounds
        | Flaw::Cidr(Malformed::TooManyBits)
        | Flaw::Escape
        | Flaw::MixedExclusions => return None,
    })
}

/// The message for a value of `anything-but` that its inner operator doesn't take.
fn wrong_exclusion(operator: Option<&str>) -> String {
    let message = match operator {
        None => "Inside anything but list, start|null|boolean is not supported.",
        Some("equals-ignore-case") => {
            "Inside anything-but/equals-ignore-case list, number|start|null|boolean is not supported."
        }
        Some("prefix" | "suffix") => "prefix/suffix match pattern must be a string",
        Some("wildcard") => "wildcard match pattern must be a string",
        Some(other) => return format!("Unsupported anything-but pattern: {other}"),
    };
    message.to_owned()
}
