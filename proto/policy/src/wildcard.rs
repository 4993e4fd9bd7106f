//! Patterns in which `*` stands for any text, and `?` for one character. Matching takes at most the product of both lengths, and only
//! their sum for a pattern without `?`, through [`consists_of`].

/// One place of a pattern.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Token<T> {
    Literal(T),
    One,
    Any,
}

impl Token<char> {
    pub(crate) const fn of(letter: char) -> Self {
        match letter {
            '*' => Self::Any,
            '?' => Self::One,
            _ => Self::Literal(letter),
        }
    }
}

pub(crate) fn fits<T: PartialEq>(
    mut pattern: impl Iterator<Item = Token<T>> + Clone,
    mut text: impl Iterator<Item = T> + Clone,
) -> bool {
    let mut last_star = None;
    loop {
        let wanted = pattern.next();
        if wanted == Some(Token::Any) {
            last_star = Some((pattern.clone(), text.clone()));
            continue;
        }
        let Some(letter) = text.next() else { return wanted.is_none() };
        if wanted == Some(Token::One) || wanted == Some(Token::Literal(letter)) {
            continue;
        }
        // The last star takes one more character.
        let Some((after_star, rest)) = &mut last_star else { return false };
        rest.next();
        pattern = after_star.clone();
        text = rest.clone();
    }
}

/// Whether a text matches a pattern, as in a policy's resources.
#[must_use]
pub fn matches(pattern: &str, text: &str) -> bool {
    fits(pattern.chars().map(Token::of), text.chars())
}

/// Like [`matches()`], but the case of ASCII letters is ignored.
#[must_use]
pub fn matches_ignoring_case(pattern: &str, text: &str) -> bool {
    let folded = |letter: char| letter.to_ascii_lowercase();
    fits(pattern.chars().map(folded).map(Token::of), text.chars().map(folded))
}

/// Like [`matches()`], but `?` is an ordinary character.
#[must_use]
pub fn matches_stars(pattern: &str, text: &str) -> bool {
    consists_of(text, &pattern.split('*').collect::<Vec<_>>())
}

/// Whether a text matches the pattern that has a `*` between every two of these parts. It serves languages with their own escapes.
#[must_use]
pub fn consists_of(text: &str, parts: &[impl AsRef<str>]) -> bool {
    let [first, middle @ .., last] = parts else { return parts.first().is_some_and(|only| only.as_ref() == text) };
    let Some(mut rest) = text.strip_prefix(first.as_ref()).and_then(|rest| rest.strip_suffix(last.as_ref())) else {
        return false;
    };
    for part in middle.iter().map(AsRef::as_ref) {
        // Preparing a search costs the length of the part, even if the text is short.
        if part.len() > rest.len() {
            return false;
        }
        let Some((_, after)) = rest.split_once(part) else { return false };
        rest = after;
    }
    true
}

/// A pattern for bytes that is ready to be compared, as in the rules of a load balancer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pattern {
    tokens: Vec<Token<u8>>,
    case: Case,
}

/// How a [`Pattern`] is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Case {
    /// Letters must have the same case.
    Counts,
    /// The case of ASCII letters is ignored.
    Ignored,
    /// Like `Ignored`, and a backslash makes the next character an ordinary one.
    IgnoredWithEscapes,
}

impl Case {
    const fn fold(self, byte: u8) -> u8 {
        if matches!(self, Self::Counts) { byte } else { byte.to_ascii_lowercase() }
    }
}

impl Pattern {
    /// Any text is a pattern.
    #[must_use]
    pub fn new(text: &str, case: Case) -> Self {
        let mut tokens = Vec::with_capacity(text.len());
        let mut bytes = text.bytes();
        while let Some(byte) = bytes.next() {
            tokens.push(match byte {
                b'*' => Token::Any,
                b'?' => Token::One,
                b'\\' if case == Case::IgnoredWithEscapes => Token::Literal(case.fold(bytes.next().unwrap_or(b'\\'))),
                other => Token::Literal(case.fold(other)),
            });
        }
        Self { tokens, case }
    }

    /// Whether the whole text matches.
    #[must_use]
    pub fn matches(&self, text: &[u8]) -> bool {
        fits(self.tokens.iter().copied(), text.iter().map(|byte| self.case.fold(*byte)))
    }
}
