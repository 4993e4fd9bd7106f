//! Which rules a request is held to. What an entry of the log did is done for ever: an entry of the first release is applied by
//! the rules that it was written by, and its members may still apply it beside ours.

/// The rules.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rules {
    /// Those of the first release.
    First,
    /// Those of release 0.2.0, in which most requests do what they do on real accounts.
    Accounts,
    /// Those of release 0.3.0, in which more requests do.
    Stricter,
    /// Those of release 0.4.0, which accept more of what AWS accepts.
    Wider,
    /// Today's, which refuse only what a recording or AWS's documentation supports, and what Drydock can't do.
    Recorded,
}

impl Rules {
    /// Whether a text says something. Tools send empty ones for what they don't use; the first release took those for values.
    #[must_use]
    pub fn is_given(self, text: Option<&String>) -> bool {
        text.is_some_and(|text| self == Self::First || !text.is_empty())
    }
}
