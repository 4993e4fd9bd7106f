//! AWS's message for fields that break the constraints of a service's model: "2 validation errors detected: …".

use std::ops::RangeInclusive;

use crate::error::Origin::Aws;
use crate::error::{AwsError, ExceptionName};

/// The characters of a value that a message repeats.
const VALUE_CHARS_MAX: usize = 4_096;
/// The violations that one message lists. Further violations are left out.
const VIOLATIONS_MAX: usize = 20;

/// The violations in one request, in the order in which they were found.
#[derive(Debug, Default)]
pub struct Violations {
    sentences: Vec<String>,
    hides_values: bool,
}

impl Violations {
    /// For services whose messages don't repeat the value, and for confidential fields.
    #[must_use]
    pub const fn without_values() -> Self {
        Self { sentences: Vec::new(), hides_values: true }
    }

    /// Adds a violation. `constraint` is a whole clause, such as "Member must not be empty".
    pub fn add(&mut self, field: &str, value: &str, constraint: &str) {
        let subject = if self.hides_values { "Value".to_owned() } else { format!("Value '{value:.VALUE_CHARS_MAX$}'") };
        self.push(&subject, field, constraint);
    }

    /// Adds a required field that the request lacks.
    pub fn missing(&mut self, field: &str) {
        let subject = if self.hides_values { "Value" } else { "Value null" };
        self.push(subject, field, "Member must not be null");
    }

    /// Checks the number of characters in a text.
    pub fn length(&mut self, field: &str, text: &str, allowed: RangeInclusive<usize>) {
        self.items(field, text, text.chars().count(), allowed);
    }

    /// Checks the size of a collection, which the message shows as `shown`.
    pub fn items(&mut self, field: &str, shown: &str, count: usize, allowed: RangeInclusive<usize>) {
        let (min, max) = allowed.into_inner();
        if count < min {
            self.add(field, shown, &format!("Member must have length greater than or equal to {min}"));
        } else if count > max {
            self.add(field, shown, &format!("Member must have length less than or equal to {max}"));
        }
    }

    /// Checks a number.
    pub fn range(&mut self, field: &str, number: i64, allowed: RangeInclusive<i64>) {
        let (min, max) = allowed.into_inner();
        if number < min {
            self.add(field, &number.to_string(), &format!("Member must have value greater than or equal to {min}"));
        } else if number > max {
            self.add(field, &number.to_string(), &format!("Member must have value less than or equal to {max}"));
        }
    }

    /// Adds a violation unless the text `matches`. The message quotes `pattern`, which isn't evaluated.
    pub fn pattern(&mut self, field: &str, text: &str, pattern: &str, matches: bool) {
        if !matches {
            self.add(field, text, &format!("Member must satisfy regular expression pattern: {pattern}"));
        }
    }

    /// Checks the value of an enumeration.
    pub fn one_of(&mut self, field: &str, text: &str, allowed: &[&str]) {
        if !allowed.contains(&text) {
            self.add(field, text, &format!("Member must satisfy enum value set: [{}]", allowed.join(", ")));
        }
    }

    /// The message, or `None` if the request has no violation.
    #[must_use]
    pub fn message(&self) -> Option<String> {
        let count = self.sentences.len();
        let noun = if count == 1 { "error" } else { "errors" };
        (count > 0).then(|| format!("{count} validation {noun} detected: {}", self.sentences.join("; ")))
    }

    /// Ends the checks.
    ///
    /// # Errors
    /// The named exception, if the request has any violation.
    pub fn finish(&self, exception: &'static str) -> Result<(), AwsError> {
        self.message().map_or(Ok(()), |message| Err(AwsError::new(Aws, ExceptionName::Own(exception), message)))
    }

    fn push(&mut self, subject: &str, field: &str, constraint: &str) {
        if self.sentences.len() < VIOLATIONS_MAX {
            self.sentences.push(format!("{subject} at '{field}' failed to satisfy constraint: {constraint}"));
        }
    }
}
