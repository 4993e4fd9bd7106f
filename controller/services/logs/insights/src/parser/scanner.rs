//! Reads the words, signs and literals of a query. The parser asks for each token, because `/` starts a regular expression in some
//! places and divides in others.

use super::{Parsed, QueryError};

/// Always rests at the start of a token.
#[derive(Clone, Copy)]
pub(super) struct Scanner<'a> {
    source: &'a str,
    position: usize,
    /// The end of the last token.
    token_end: usize,
}

fn is_word_part(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '_' | '@' | '.')
}

impl<'a> Scanner<'a> {
    pub(super) fn new(source: &'a str) -> Self {
        let mut scanner = Self { source, position: 0, token_end: 0 };
        scanner.advance(0);
        scanner
    }

    pub(super) fn rest(&self) -> &'a str {
        &self.source[self.position..]
    }

    /// The text of the tokens that were read since an earlier state.
    pub(super) fn since(&self, start: Self) -> &'a str {
        &self.source[start.position..self.token_end.max(start.position)]
    }

    /// Passes a token, and the white space and comments after it.
    fn advance(&mut self, bytes: usize) {
        self.token_end = self.position + bytes;
        let mut rest = self.source[self.token_end..].trim_start();
        while rest.starts_with('#') {
            rest = rest.split_once('\n').map_or("", |(_, after)| after.trim_start());
        }
        self.position = self.source.len() - rest.len();
    }

    /// Passes a sign or a keyword, if it comes next.
    pub(super) fn accept(&mut self, token: &str) -> bool {
        let Some((head, tail)) = self.rest().split_at_checked(token.len()) else { return false };
        let is_cut_word = token.ends_with(is_word_part) && tail.starts_with(is_word_part);
        let is_next = head.eq_ignore_ascii_case(token) && !is_cut_word;
        if is_next {
            self.advance(token.len());
        }
        is_next
    }

    pub(super) fn require(&mut self, token: &str) -> Parsed<()> {
        if self.accept(token) { Ok(()) } else { Err(self.expected(&format!("'{token}'"))) }
    }

    pub(super) fn expected(&self, wanted: &str) -> QueryError {
        match self.rest() {
            "" => QueryError::Malformed(format!("Expected {wanted} at the end of the query.")),
            rest => QueryError::Malformed(format!("Expected {wanted} at '{rest:.30}'.")),
        }
    }

    /// A name, a number or a period.
    pub(super) fn word(&mut self) -> Option<&'a str> {
        let word = self.rest().split(|character| !is_word_part(character)).next().filter(|word| !word.is_empty())?;
        self.advance(word.len());
        Some(word)
    }

    pub(super) fn name(&mut self) -> Parsed<String> {
        let name = self.delimited('`')?.or_else(|| self.word().map(str::to_owned));
        name.filter(|name| !name.is_empty()).ok_or_else(|| self.expected("a field"))
    }

    pub(super) fn string(&mut self) -> Parsed<Option<String>> {
        self.delimited(if self.rest().starts_with('"') { '"' } else { '\'' })
    }

    /// The text between two such delimiters, if it comes next. A regular expression keeps its backslashes.
    pub(super) fn delimited(&mut self, delimiter: char) -> Parsed<Option<String>> {
        let Some(body) = self.rest().strip_prefix(delimiter) else { return Ok(None) };
        let mut text = String::new();
        let mut characters = body.chars();
        while let Some(character) = characters.next() {
            if character == delimiter {
                self.advance(self.rest().len() - characters.as_str().len());
                return Ok(Some(text));
            }
            let escaped = if character == '\\' { characters.next() } else { None };
            match escaped {
                Some(escaped) if escaped == delimiter || (escaped == '\\' && delimiter != '/') => text.push(escaped),
                Some(escaped) => text.extend([character, escaped]),
                None => text.push(character),
            }
        }
        Err(self.expected(&format!("a closing {delimiter}")))
    }
}
