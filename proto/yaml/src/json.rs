//! Reads JSON (RFC 8259) into a tree with positions.
//!
//! serde_json decides what a string or a number is, but tells no value's place, so the punctuation between them is read here.

use crate::tree::{Member, Node, Position, Value};
use crate::{Complaint, DEPTH_MAX};

/// As deep as serde_json reads.
const SERDE_DEPTH_MAX: usize = 128;

/// Reads one document.
///
/// # Errors
/// Wrong syntax, a name given twice in one object, or more than 64 levels.
pub fn parse(text: &str) -> Result<Node, Complaint> {
    let root = read(text, DEPTH_MAX)?;
    if let Some((Member { name, at, .. }, first)) = root.repeats().first() {
        return Err(Complaint::at(*at, format!("\"{name}\" is given twice, first at line {}", first.line)));
    }
    Ok(root)
}

/// Reads every document that serde_json reads, and keeps each repetition of a name.
///
/// # Errors
/// Wrong syntax, or more than 128 levels.
pub fn parse_with_repeats(text: &str) -> Result<Node, Complaint> {
    read(text, SERDE_DEPTH_MAX)
}

fn read(text: &str, depth_max: usize) -> Result<Node, Complaint> {
    let rest = text.trim_prefix('\u{feff}');
    let mut reader = Reader { rest, at: Position { start: text.len() - rest.len(), ..Position::new(1, 1) }, depth_max };
    let root = reader.value(0)?;
    reader.peek().map_or(Ok(root), |_| Err(reader.expected("the end of the file")))
}

fn malformed(at: Position, why: &str) -> Complaint {
    Complaint::at(at, format!("malformed JSON: {why}"))
}

struct Reader<'a> {
    rest: &'a str,
    /// Where `rest` starts.
    at: Position,
    depth_max: usize,
}

impl<'a> Reader<'a> {
    /// Takes bytes that are on one line.
    fn take(&mut self, length: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(length);
        let column = self.at.column as usize + taken.chars().count();
        (self.rest, self.at) =
            (rest, Position { start: self.at.start + length, ..Position::new(self.at.line, column) });
        taken
    }

    fn take_while(&mut self, belongs: fn(char) -> bool) -> &'a str {
        self.take(self.rest.find(|letter| !belongs(letter)).unwrap_or(self.rest.len()))
    }

    /// Skips white space. Lines end as they do in YAML, so also with a lone carriage return.
    fn peek(&mut self) -> Option<char> {
        while self.rest.starts_with([' ', '\t', '\r', '\n']) {
            if matches!(self.take(if self.rest.starts_with("\r\n") { 2 } else { 1 }), "\r\n" | "\r" | "\n") {
                (self.at.line, self.at.column) = (self.at.line.saturating_add(1), 1);
            }
        }
        self.rest.chars().next()
    }

    /// Takes a mark if it is next.
    fn takes(&mut self, mark: char) -> bool {
        self.peek().is_some_and(|next| next == mark) && !self.take(1).is_empty()
    }

    fn expected(&self, what: &str) -> Complaint {
        let next = self.rest.chars().next();
        let found = next.map_or_else(|| "the end of the file".to_owned(), |found| format!("{found:?}"));
        let complaint = malformed(self.at, &format!("expected {what}, found {found}"));
        match next {
            Some('/' | '#') => complaint.hint("JSON has no comments; YAML has"),
            Some('\'') => complaint.hint("JSON's quotes are double quotes"),
            _ => complaint,
        }
    }

    fn value(&mut self, depth: usize) -> Result<Node, Complaint> {
        let (next, at) = (self.peek(), self.at);
        if depth > self.depth_max {
            return Err(Complaint::at(at, format!("lists and objects are nested more than {} deep", self.depth_max)));
        }
        let value = match next {
            Some('{') => Value::Object(self.parts('}', |reader| reader.member(depth + 1))?),
            Some('[') => Value::List(self.parts(']', |reader| reader.value(depth + 1))?),
            Some('"') => Value::Text(self.text()?),
            Some('-' | '0'..='9') => self.number()?,
            Some('a'..='z' | 'A'..='Z') => self.word()?,
            _ => return Err(self.expected("a value")),
        };
        Ok(Node { at: Position { end: self.at.start, ..at }, value })
    }

    /// The members of an object, or the items of a list.
    fn parts<T>(&mut self, close: char, part: impl Fn(&mut Self) -> Result<T, Complaint>) -> Result<Vec<T>, Complaint> {
        let mut parts = Vec::new();
        self.take(1);
        while !self.takes(close) {
            if !parts.is_empty() && !self.takes(',') {
                return Err(self.expected(&format!("',' or '{close}'")));
            }
            let is_dangling = self.peek() == Some(close);
            let hint = if close == '}' { "no comma after the last field" } else { "no comma after the last item" };
            parts.push(part(self).map_err(|complaint| if is_dangling { complaint.hint(hint) } else { complaint })?);
        }
        Ok(parts)
    }

    fn member(&mut self, depth: usize) -> Result<Member, Complaint> {
        if self.peek() != Some('"') {
            return Err(self.expected("a field name in double quotes"));
        }
        let (start, name) = (self.at, self.text()?);
        let at = Position { end: self.at.start, ..start };
        self.takes(':').ok_or_else(|| self.expected("':' after a field name"))?;
        Ok(Member { name, at, node: self.value(depth)? })
    }

    fn word(&mut self) -> Result<Value, Complaint> {
        let (at, word) = (self.at, self.take_while(|letter| letter.is_ascii_alphanumeric() || letter == '_'));
        let hint = match (word, word.to_ascii_lowercase().as_str()) {
            ("null", _) => return Ok(Value::Null),
            ("true" | "false", _) => return Ok(Value::Bool(word == "true")),
            (_, meant @ ("true" | "false" | "null")) => format!("write {meant}"),
            (_, "none") => "write null".to_owned(),
            _ => format!("a string needs double quotes: \"{word}\""),
        };
        Err(malformed(at, &format!("expected a value, found {word}")).hint(hint))
    }

    fn number(&mut self) -> Result<Value, Complaint> {
        let (at, text) = (self.at, self.take_while(|part| matches!(part, '0'..='9' | '-' | '+' | '.' | 'e' | 'E')));
        // serde_json makes a fraction of -0, and may round a fraction's last digit differently.
        let value = text.parse().map(Value::Integer).or_else(|_| text.parse().map(Value::Float)).ok();
        let is_json = text.parse::<serde_json::Number>().is_ok();
        value.filter(|_| is_json).ok_or_else(|| malformed(at, &format!("{text} isn't a number")))
    }

    fn text(&mut self) -> Result<String, Complaint> {
        let start = self.at;
        let mut texts = serde_json::Deserializer::from_str(self.rest).into_iter();
        let error = match texts.next() {
            Some(Ok(text)) => {
                self.take(texts.byte_offset());
                return Ok(text);
            }
            other => other.and_then(Result::err).filter(|error| !error.is_eof() && error.line() == 1),
        };
        // The error's column counts the bytes up to and including the wrong one.
        let before = error.map(|error| self.take(self.rest.floor_char_boundary(error.column().saturating_sub(1))));
        Err(match (before, self.rest.chars().next()) {
            (None, _) | (_, Some('\r')) => malformed(start, "this string doesn't end on its line"),
            (Some(before), _) if before.ends_with('\\') => {
                self.expected("one of \" \\ / b f n r t u after a backslash")
            }
            (_, Some(..' ')) => self.expected("an escape such as \\t for a control character"),
            _ => malformed(start, "this string has a \\u without four hex digits, or an unpaired UTF-16 surrogate"),
        })
    }
}
