//! Finds the verb, the table and the index of a PartiQL statement. The engine parses the statement, but its parser is private, and the
//! table must be authorized and loaded first.

use std::ops::Range;

/// What a statement acts on.
pub(super) struct Target<'a> {
    pub(super) action: &'static str,
    pub(super) table: &'a str,
    /// The place of the table's name, with its quotes.
    pub(super) span: Range<usize>,
    pub(super) index: Option<&'a str>,
}

pub(super) const SELECT: &str = "PartiQLSelect";
/// The first word of each kind of statement, the word before its table, and its action in IAM.
const VERBS: [(&str, &str, &str); 5] = [
    ("SELECT", "FROM", SELECT),
    ("EXISTS", "FROM", SELECT),
    ("INSERT", "INTO", "PartiQLInsert"),
    ("UPDATE", "UPDATE", "PartiQLUpdate"),
    ("DELETE", "FROM", "PartiQLDelete"),
];

/// The next word, quoted text or sign from an offset on. A doubled quote gives two adjacent texts, which hide the same characters.
fn token(statement: &str, mut start: usize) -> Option<Range<usize>> {
    let is_in_word = |letter: char| letter.is_alphanumeric() || "_$".contains(letter);
    loop {
        let rest = &statement[start..];
        let first = rest.chars().next()?;
        let (length, is_token) = match first {
            '-' if rest.starts_with("--") => (rest.find('\n')?, false),
            '/' if rest.starts_with("/*") => (rest[2..].find("*/")? + 4, false),
            '"' | '\'' | '`' => (rest[1..].find(first)? + 2, true),
            _ if is_in_word(first) => (rest.find(|letter| !is_in_word(letter)).unwrap_or(rest.len()), true),
            _ => (first.len_utf8(), !first.is_whitespace()),
        };
        if is_token {
            return Some(start..start + length);
        }
        start += length;
    }
}

/// The table and the index that a statement names.
#[must_use]
pub fn table_and_index(statement: &str) -> Option<(&str, Option<&str>)> {
    target(statement).map(|target| (target.table, target.index))
}

/// Whether a statement may select a list of partitions, by `key IN […]` or by several comparisons `key = …`.
#[must_use]
pub fn may_list_partitions(statement: &str, key: &str) -> bool {
    let spans = std::iter::successors(token(statement, 0), |previous| token(statement, previous.end));
    let tokens: Vec<&str> = spans.map(|span| statement[span].trim_matches('"')).collect();
    let count = |first: &str, second: &str| {
        tokens.array_windows().filter(|[one, next]| *one == first && next.eq_ignore_ascii_case(second)).count()
    };
    count(key, "IN") > 0 || count(key, "=") > 1
}

pub(super) fn target(statement: &str) -> Option<Target<'_>> {
    let spans = std::iter::successors(token(statement, 0), |previous| token(statement, previous.end));
    let mut tokens = spans.map(|span| (&statement[span.clone()], span)).filter(|(text, _)| *text != "(").peekable();
    let first = tokens.peek()?.0;
    let (_, keyword, action) = VERBS.into_iter().find(|(verb, ..)| first.eq_ignore_ascii_case(verb))?;
    tokens.find(|(text, _)| text.eq_ignore_ascii_case(keyword))?;
    let (table, span) = tokens.next()?;
    let index = tokens.next_if(|(text, _)| *text == ".").and_then(|_| tokens.next());
    Some(Target { action, table: table.trim_matches('"'), span, index: index.map(|(name, _)| name.trim_matches('"')) })
}
