//! Texts that rows have in common, kept once: an image's digest is the same for all tasks of a revision.

use std::collections::BTreeSet;
use std::sync::Arc;

/// The texts of one entry, or of one import.
#[derive(Debug, Default)]
pub struct Texts(BTreeSet<Arc<str>>);

impl Texts {
    /// The text, as it is kept.
    pub fn share(&mut self, text: &str) -> Arc<str> {
        if let Some(known) = self.0.get(text) {
            return Arc::clone(known);
        }
        let made: Arc<str> = Arc::from(text);
        self.0.insert(Arc::clone(&made));
        made
    }
}
