//! What is wrong with a file, where, and what would be right.

use std::fmt;

use crate::tree::Position;

/// One fault in a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Complaint {
    /// Where; `None` only until the value that it is about is known.
    pub at: Option<Position>,
    /// Such as `containerDefinitions[0].memory`; empty for the whole document.
    pub path: String,
    /// What was expected and found.
    pub message: String,
    /// What to write instead.
    pub hint: Option<String>,
}

impl Complaint {
    /// A complaint about the document as a whole or its syntax.
    #[must_use]
    pub fn at(at: Position, message: impl Into<String>) -> Self {
        Self { at: Some(at), path: String::new(), message: message.into(), hint: None }
    }

    /// The same with advice.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }
}

impl fmt::Display for Complaint {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.path.is_empty() {
            write!(out, "{}: ", self.path)?;
        }
        out.write_str(&self.message)
    }
}

impl std::error::Error for Complaint {}

impl serde::de::Error for Complaint {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self { at: None, path: String::new(), message: message.to_string(), hint: None }
    }
}
