//! Finds a text that matches a regular expression.

use regex::Regex;
use regex_syntax::hir::{Class, Hir, HirKind, Repetition};

/// Bytes of a generated text. Repetitions stop there, so the text then doesn't match.
const TEXT_BYTES_MAX: usize = 4_096;

/// A pattern that must match a whole text, as in CloudFormation. Such a text also satisfies Terraform's search.
pub(super) struct Pattern {
    whole: Regex,
    syntax: Hir,
}

impl Pattern {
    /// `None` if the pattern has Java's extensions, such as a look-ahead, or is invalid.
    pub(super) fn new(pattern: &str) -> Option<Self> {
        Some(Self { whole: Regex::new(&format!("^(?:{pattern})$")).ok()?, syntax: regex_syntax::parse(pattern).ok()? })
    }

    pub(super) fn matches(&self, text: &str) -> bool {
        self.whole.is_match(text)
    }

    /// A matching text. It has one of the marks if a repetition has room for it.
    pub(super) fn generate(&self, marks: &[&str]) -> Option<String> {
        let mut text = String::new();
        write(&self.syntax, &mut Some(marks), &mut text);
        self.matches(&text).then_some(text)
    }
}

fn write(syntax: &Hir, marks: &mut Option<&[&str]>, text: &mut String) {
    match syntax.kind() {
        HirKind::Empty | HirKind::Look(_) => {}
        HirKind::Literal(literal) => text.push_str(&String::from_utf8_lossy(&literal.0)),
        HirKind::Class(class) => text.extend(
            ('a'..='z')
                .chain('1'..='9')
                .chain('A'..='Z')
                .chain('!'..='~')
                .chain([' '])
                .find(|letter| has(class, *letter)),
        ),
        HirKind::Capture(capture) => write(&capture.sub, marks, text),
        HirKind::Concat(parts) => parts.iter().for_each(|part| write(part, marks, text)),
        HirKind::Alternation(branches) => {
            // Patterns of optional values often begin with `^$|`.
            let branch = branches.iter().find(|branch| branch.properties().maximum_len() != Some(0));
            if let Some(branch) = branch {
                write(branch, marks, text);
            }
        }
        HirKind::Repetition(repetition) => repeat(repetition, marks, text),
    }
}

fn repeat(repetition: &Repetition, marks: &mut Option<&[&str]>, text: &mut String) {
    let mut count = repetition.min.max(1).min(repetition.max.unwrap_or(u32::MAX)) as usize;
    if let HirKind::Class(class) = repetition.sub.kind() {
        let fits = |mark: &&&str| {
            repetition.max.is_none_or(|max| mark.len() <= max as usize) && mark.chars().all(|letter| has(class, letter))
        };
        if let Some(mark) = marks.unwrap_or_default().iter().find(fits) {
            text.push_str(mark);
            count = count.saturating_sub(mark.len());
            *marks = None;
        }
    }
    for _ in 0..count {
        let before = text.len();
        write(&repetition.sub, marks, text);
        if text.len() == before || text.len() > TEXT_BYTES_MAX {
            break;
        }
    }
}

fn has(class: &Class, letter: char) -> bool {
    match class {
        Class::Unicode(class) => class.iter().any(|range| (range.start()..=range.end()).contains(&letter)),
        Class::Bytes(class) => {
            class.iter().any(|range| (char::from(range.start())..=char::from(range.end())).contains(&letter))
        }
    }
}
