//! Reads users' JSON and YAML into a [`tree`] with positions, and YAML as JSON values. Pure.
//!
//! Stored documents are parsed whenever they are read, and users' files must keep working. The parser's versions disagree about
//! integers beyond 64 bits and about the tag `!str`, so this crate decides what they mean.

#![forbid(unsafe_code)]

mod complaint;
mod document;
pub mod json;
mod texts;
pub mod tree;
pub mod yaml;

use serde_json::Value;
pub use serde_saphyr::{Error, Options};

pub use crate::complaint::Complaint;
use crate::document::Document;
pub use crate::texts::with_texts_quoted;

/// Lists and objects inside each other before a file is refused. ECS's shapes need 8.
const DEPTH_MAX: usize = 64;

/// Reads one document of YAML.
///
/// # Errors
/// The text is malformed, or exceeds the budget of the options.
pub fn read(text: &str, options: Options) -> Result<Value, Error> {
    serde_saphyr::from_str_with_options(&with_texts_quoted(text, &options), options).map(|Document(root)| root)
}
