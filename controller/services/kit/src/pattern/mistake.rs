//! Why a text isn't a pattern. The messages here are results of released log entries, so they must not change.

use std::fmt;
use std::ops::Range;

use drydock_policy::range::Malformed;
use serde::de::IgnoredAny;

/// The first mistake in a pattern.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mistake {
    /// What is wrong.
    pub flaw: Flaw,
    /// The operand that contains the mistake.
    pub within: Within,
    /// The index of the offending token.
    token: usize,
}

/// The operands that have operators or lists of their own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Within {
    /// None of them.
    Pattern,
    /// The object after this operator, which is `prefix` or `suffix`.
    Affix(String),
    /// The single value of `anything-but`.
    Exclusion,
    /// The list of `anything-but`.
    ExclusionList,
}

/// The kinds of mistakes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Flaw {
    /// The text isn't JSON.
    NotJson,
    /// The whole pattern isn't an object.
    NotObject,
    /// A pattern has no fields.
    EmptyObject,
    /// A field has no conditions.
    EmptyArray,
    /// The field with this name is a scalar.
    FieldType(String),
    /// `$or` has a single alternative.
    OneAlternative,
    /// An alternative of `$or` isn't an object.
    AlternativeType,
    /// A condition is an array.
    NestedArray,
    /// A condition is an empty object.
    NoOperator,
    /// A condition has several operators.
    SecondOperator,
    /// No operator with this name is allowed in its place.
    UnknownOperator(String),
    /// The operand of `exists` isn't a boolean.
    ExistsType,
    /// The operand of this operator isn't a string.
    TextType(String),
    /// The operand of `numeric` isn't an array.
    NumericType,
    /// A comparison of `numeric` is unknown or out of order.
    Comparison,
    /// No number follows this comparison.
    BoundType(String),
    /// The bounds of `numeric` are missing, repeated or contradictory.
    Bounds,
    /// The operand of `cidr` isn't a string.
    CidrType,
    /// The operand of `cidr` isn't a range.
    Cidr(Malformed),
    /// A wildcard has a second star at this offset in bytes.
    ConsecutiveStars(usize),
    /// A backslash in a wildcard precedes an ordinary character.
    Escape,
    /// A value of `anything-but` has a type that doesn't fit this inner operator, if there is one.
    ExclusionType(Option<String>),
    /// The list of `anything-but` is empty, or has both strings and numbers.
    MixedExclusions,
    /// `anything-but` excludes an empty prefix or suffix. Only [`super::Pattern::check`] refuses that.
    EmptyAffix,
    /// A wildcard is too complex for AWS. Only [`super::Pattern::check`] refuses that.
    TooComplex,
}

impl Flaw {
    pub(super) const fn at(self, token: usize) -> Mistake {
        Mistake { flaw: self, within: Within::Pattern, token }
    }
}

impl Mistake {
    pub(super) fn inside(self, within: Within) -> Self {
        Self { within, ..self }
    }

    /// The bytes of the offending token in the text that was parsed. `None` if the text has no such token.
    #[must_use]
    pub fn span(&self, text: &str) -> Option<Range<usize>> {
        (0..=self.token).try_fold(0..0, |previous, _| {
            let rest = text[previous.end..].trim_start_matches([' ', '\t', '\r', '\n', ',', ':']);
            let start = text.len() - rest.len();
            if rest.starts_with(['{', '}', '[', ']']) {
                return Some(start..start + 1);
            }
            let mut scalars = serde_json::Deserializer::from_str(rest).into_iter::<IgnoredAny>();
            scalars.next()?.ok()?;
            Some(start..start + scalars.byte_offset())
        })
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Within::Affix(name) = &self.within {
            return write!(out, "{name} match pattern must be a string");
        }
        let message = match &self.flaw {
            Flaw::FieldType(name) => return write!(out, "\"{name:.256}\" must be an object or an array"),
            Flaw::UnknownOperator(name) => return write!(out, "Unrecognized match type {name:.256}"),
            Flaw::TextType(name) => return write!(out, "{name} match pattern must be a string"),
            Flaw::NotJson => "failed to parse JSON.",
            Flaw::NotObject => "Filter is not an object",
            Flaw::EmptyObject | Flaw::AlternativeType => "Nested patterns must be objects that are not empty",
            Flaw::EmptyArray => "Empty arrays are not allowed",
            Flaw::OneAlternative => "$or must have at least two objects",
            Flaw::NestedArray => "Match value must be String, number, true, false, or null",
            Flaw::NoOperator | Flaw::SecondOperator => "Only one key allowed in match expression",
            Flaw::ExistsType => "exists match pattern must be either true or false.",
            Flaw::NumericType | Flaw::Comparison | Flaw::BoundType(_) | Flaw::Bounds => "Bad numeric range",
            Flaw::CidrType | Flaw::Cidr(_) => "Malformed CIDR",
            Flaw::ConsecutiveStars(_) => "Consecutive wildcard characters",
            Flaw::Escape => "Invalid escape character",
            Flaw::ExclusionType(_) | Flaw::MixedExclusions => {
                "The values of anything-but must be either all numbers or all strings"
            }
            Flaw::EmptyAffix => "Null prefix/suffix not allowed",
            Flaw::TooComplex => {
                "Rule is too complex - try using fewer wildcard characters or fewer repeating character sequences after a wildcard character"
            }
        };
        out.write_str(message)
    }
}
