//! The chain of rules that has led to a piece of work. It travels with executions, builds and functions' events, and through a
//! function's own code in the trace header, which AWS's SDKs pass on. Loop guards read it.

use crate::ids;

/// The field of `X-Amzn-Trace-Id` that has the chain.
const FIELD: &str = "Drydock=";
/// The links of a chain. Earlier links are dropped.
pub const DEPTH_MAX: usize = 16;
const MARK_DIGITS: usize = 8;

/// One mark for each rule, the earliest first. Marks are short, so that a whole chain fits into a trace header.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lineage(Vec<String>);

/// Whether a link is a mark, and not a whole name.
#[must_use]
pub fn is_mark(text: &str) -> bool {
    text.len() == MARK_DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The mark of a rule's name in the state. A mark stands for itself.
#[must_use]
pub fn mark(name: &str) -> String {
    if is_mark(name) {
        return name.to_owned();
    }
    let hash = name.bytes().fold(0, |hash, byte| ids::hash(hash, byte.into()));
    format!("{:08x}", hash >> 96)
}

impl Lineage {
    /// The chain of these names or marks.
    #[must_use]
    pub fn of(names: &[String]) -> Self {
        Self(names.iter().skip(names.len().saturating_sub(DEPTH_MAX)).map(|name| mark(name)).collect())
    }

    /// The chain in a trace header, if it has one.
    #[must_use]
    pub fn in_header(header: &str) -> Option<Self> {
        let field = header.split(';').find_map(|field| field.trim().strip_prefix(FIELD))?;
        Some(Self(field.split(':').filter(|text| is_mark(text)).take(DEPTH_MAX).map(str::to_owned).collect()))
    }

    /// The marks, as documents store them.
    #[must_use]
    pub fn marks(&self) -> &[String] {
        &self.0
    }

    /// A trace header with this chain, unless the header has its own.
    #[must_use]
    pub fn added_to(&self, header: &str) -> String {
        if self.0.is_empty() || Self::in_header(header).is_some() {
            return header.to_owned();
        }
        let separator = if header.is_empty() { "" } else { ";" };
        format!("{header}{separator}{FIELD}{}", self.0.join(":"))
    }
}
