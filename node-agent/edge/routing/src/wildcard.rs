//! Patterns with `*` (any characters, or none) and `?` (one character), as rules have them. Matching takes no more than the product of
//! both lengths.

/// A pattern that is ready to be compared.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Pattern {
    parts: Vec<Part>,
    ignores_case: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Byte(u8),
    /// `?`
    One,
    /// `*`
    Any,
}

/// How a pattern is to be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Case {
    Counts,
    Ignored,
    /// And a backslash makes the next character an ordinary one.
    IgnoredWithEscapes,
}

impl Pattern {
    pub(crate) fn new(text: &str, case: Case) -> Self {
        let ignores_case = case != Case::Counts;
        let byte = |byte: u8| Part::Byte(if ignores_case { byte.to_ascii_lowercase() } else { byte });
        let mut parts = Vec::with_capacity(text.len());
        let mut bytes = text.bytes();
        while let Some(next) = bytes.next() {
            parts.push(match next {
                b'*' => Part::Any,
                b'?' => Part::One,
                b'\\' if case == Case::IgnoredWithEscapes => byte(bytes.next().unwrap_or(b'\\')),
                other => byte(other),
            });
        }
        Self { parts, ignores_case }
    }

    pub(crate) fn matches(&self, text: &[u8]) -> bool {
        let (mut at, mut part) = (0, 0);
        // Where the last `*` was, and up to where it takes the text so far.
        let mut star: Option<(usize, usize)> = None;
        while at < text.len() {
            let met = match self.parts.get(part) {
                Some(Part::Any) => {
                    star = Some((part, at));
                    part += 1;
                    continue;
                }
                Some(Part::One) => true,
                Some(Part::Byte(byte)) if self.ignores_case => *byte == text[at].to_ascii_lowercase(),
                Some(Part::Byte(byte)) => *byte == text[at],
                None => false,
            };
            if met {
                (at, part) = (at + 1, part + 1);
            } else if let Some((last, taken)) = star {
                // That `*` takes one more.
                star = Some((last, taken + 1));
                (at, part) = (taken + 1, last + 1);
            } else {
                return false;
            }
        }
        self.parts[part..].iter().all(|part| *part == Part::Any)
    }
}
