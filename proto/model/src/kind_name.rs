//! The name of a kind of documents, as it stands in every document's key.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::Arc;

/// Behaves like its text. Every lookup compares these names, and every write copies many of them, so a name that the program knows
/// has neither an allocation nor a reference count.
#[derive(Clone)]
pub enum KindName {
    /// A name that the program declares.
    Known(&'static str),
    /// A name from a snapshot or a log entry.
    Decoded(Arc<str>),
}

impl Deref for KindName {
    type Target = str;

    #[inline]
    fn deref(&self) -> &str {
        match self {
            Self::Known(name) => name,
            Self::Decoded(name) => name,
        }
    }
}

impl Ord for KindName {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let (own, other): (&str, &str) = (self, other);
        if std::ptr::eq(own, other) { Ordering::Equal } else { own.cmp(other) }
    }
}

impl PartialOrd for KindName {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for KindName {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for KindName {}

impl Hash for KindName {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        str::hash(self, hasher);
    }
}

impl fmt::Debug for KindName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, out)
    }
}

impl fmt::Display for KindName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::KindName::{Decoded, Known};

    #[test]
    fn names_are_ordered_by_their_text_wherever_they_come_from() {
        let long = "sqs:store";
        let names = [&long[..3], long, "sqs:token"];
        for (one, other) in names.into_iter().flat_map(|one| names.map(|other| (one, other))) {
            let found = [Known(one).cmp(&Known(other)), Known(one).cmp(&Decoded(other.into()))];
            assert_eq!(found, [one.cmp(other); 2], "{one} and {other}");
        }
    }
}
