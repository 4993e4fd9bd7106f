//! Reads users' YAML as JSON values. Pure.
//!
//! Stored documents are parsed whenever they are read, and users' files must keep working. The parser's versions disagree about
//! integers beyond 64 bits and about the tag `!str`, so this crate decides what they mean.

#![forbid(unsafe_code)]

mod document;
mod texts;

use serde_json::Value;
pub use serde_saphyr::{Error, Options};

use crate::document::Document;
pub use crate::texts::with_texts_quoted;

/// Reads one document.
///
/// # Errors
/// The text is malformed, or exceeds the budget of the options.
pub fn read(text: &str, options: Options) -> Result<Value, Error> {
    serde_saphyr::from_str_with_options(&with_texts_quoted(text, &options), options).map(|Document(root)| root)
}
