//! The pattern language that SNS's filter policies share with EventBridge. All fields of a pattern must match, and a field matches if
//! any of its conditions holds for any of the document's values.

mod condition;
mod dots;
mod mistake;
mod parser;
mod set;
mod syntax;

use condition::Condition;
pub use condition::millionths;
pub use mistake::{Flaw, Mistake, Within};
use parser::Parser;
use serde_json::Value;
pub use set::PatternSet;

/// A parsed pattern.
#[derive(Debug)]
pub struct Pattern {
    terms: Vec<Term>,
    /// Whether dotted and nested names match each other.
    joins_dots: bool,
}

#[derive(Debug)]
enum Term {
    Field(String, Vec<Condition>),
    Nested(String, Pattern),
    Or(Vec<Pattern>),
}

/// The measures by which services limit their patterns.
#[derive(Debug, Clone, Copy, Default)]
pub struct Size {
    /// The fields that must match together. Of an `$or`, the largest alternative counts.
    pub fields: usize,
    /// The ways in which the pattern can match.
    pub combinations: usize,
    /// The comparisons that one value can cost.
    pub comparisons: usize,
    /// Whether the pattern looks into an object of the document.
    pub is_nested: bool,
}

impl Pattern {
    /// Parses JSON. The JSON parser limits the depth.
    ///
    /// # Errors
    /// The reason why the text isn't a pattern.
    pub fn parse(text: &str) -> Result<Self, Mistake> {
        Self::literal(text).map(|pattern| dots::nested_pattern(pattern.terms, 0))
    }

    /// Parses a pattern as the log entries of a schema understand it.
    ///
    /// # Errors
    /// See [`Self::parse`].
    pub fn in_schema(text: &str, schema: u32) -> Result<Self, Mistake> {
        if schema >= crate::SCHEMA_KEPT_DATA { Self::parse(text) } else { Self::literal(text) }
    }

    /// Parses a pattern in whose names a dot is an ordinary character.
    ///
    /// # Errors
    /// See [`Self::parse`].
    pub fn literal(text: &str) -> Result<Self, Mistake> {
        Parser::Lenient.parse(text)
    }

    /// Checks a pattern as EventBridge does, which refuses a few patterns that [`Self::parse`] accepts.
    ///
    /// # Errors
    /// The mistake in the first field, as they are written, that has one.
    pub fn check(text: &str) -> Result<(), Mistake> {
        Parser::Strict.parse(text).map(drop)
    }

    /// Whether a document matches. Fields that match within an array must match in the same element.
    #[must_use]
    pub fn matches(&self, document: &Value) -> bool {
        if self.joins_dots { self.holds(&dots::nested_document(document)) } else { self.holds(document) }
    }

    /// Like [`Self::matches`], for a document whose names already have the pattern's form.
    fn holds(&self, document: &Value) -> bool {
        if let Value::Array(items) = document
            && !items.is_empty()
        {
            return items.iter().any(|item| self.holds(item));
        }
        self.terms.iter().all(|term| match term {
            Term::Field(name, conditions) => conditions.iter().any(|condition| condition.holds(document.get(name))),
            Term::Nested(name, pattern) if self.joins_dots => pattern.holds(dots::branch(document, name)),
            Term::Nested(name, pattern) => pattern.holds(&document[name]),
            Term::Or(patterns) => patterns.iter().any(|pattern| pattern.holds(document)),
        })
    }

    /// Measures the pattern.
    #[must_use]
    pub fn size(&self) -> Size {
        self.terms.iter().map(Term::size).fold(Size { combinations: 1, ..Size::default() }, |sum, term| Size {
            fields: sum.fields + term.fields,
            combinations: sum.combinations.saturating_mul(term.combinations),
            comparisons: sum.comparisons + term.comparisons,
            is_nested: sum.is_nested || term.is_nested,
        })
    }
}

impl Term {
    fn size(&self) -> Size {
        match self {
            Self::Field(_, conditions) => {
                let comparisons = conditions.iter().map(Condition::comparisons).sum();
                Size { fields: 1, combinations: conditions.len(), comparisons, is_nested: false }
            }
            Self::Nested(_, pattern) => {
                let size = pattern.size();
                Size { is_nested: true, comparisons: size.comparisons + 1, ..size }
            }
            Self::Or(patterns) => patterns.iter().map(Pattern::size).fold(Size::default(), |sum, other| Size {
                fields: sum.fields.max(other.fields),
                combinations: sum.combinations.saturating_add(other.combinations),
                comparisons: sum.comparisons + other.comparisons,
                is_nested: sum.is_nested || other.is_nested,
            }),
        }
    }
}
