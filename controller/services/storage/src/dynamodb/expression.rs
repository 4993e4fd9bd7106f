//! The conditions that locks are taken with: `attribute_exists`, `attribute_not_exists`, `=` and `<>` of an item's own attributes,
//! joined by `AND`, `OR` and `NOT`. All others are refused. Pure.

use std::iter::Peekable;
use std::str::SplitWhitespace;

use drydock_kit::table::Members;
use serde_json::Value;

/// Bytes of an expression: AWS's quota.
pub(super) const BYTES_MAX: usize = 4_096;
/// Parentheses and `NOT`s inside each other.
const DEPTH_MAX: usize = 32;

/// What `#name` and `:value` stand for in a request.
#[derive(Clone, Copy)]
pub(super) struct Words<'a> {
    names: Option<&'a Value>,
    values: Option<&'a Value>,
}

impl<'a> Words<'a> {
    pub(super) fn of(given: &'a Members) -> Self {
        Self { names: given.get("ExpressionAttributeNames"), values: given.get("ExpressionAttributeValues") }
    }

    /// The attribute that a word names.
    pub(super) fn name(self, word: &'a str) -> Result<&'a str, String> {
        if word.starts_with('#') {
            let name = self.names.and_then(|names| names.get(word)?.as_str());
            return name.ok_or_else(|| format!("{word} isn't among the ExpressionAttributeNames"));
        }
        let is_name = !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if is_name { Ok(word) } else { Err(unsupported(word)) }
    }

    /// Whether a condition holds of an item.
    pub(super) fn hold(self, condition: &str, item: &Members) -> Result<bool, String> {
        if condition.len() > BYTES_MAX {
            return Err(format!("it has more than {BYTES_MAX} bytes"));
        }
        let apart = |text: String, sign: &str| text.replace(sign, &format!(" {sign} "));
        let spaced = ["(", ")", "<>", "="].into_iter().fold(condition.to_owned(), apart);
        let mut reader = Reader { words: self, item, rest: spaced.split_whitespace().peekable() };
        let holds = reader.any(0)?;
        reader.rest.next().map_or(Ok(holds), |word| Err(unsupported(word)))
    }
}

fn unsupported(word: &str) -> String {
    format!(
        "'{word}' isn't expected: only names of an item's own attributes, attribute_exists, attribute_not_exists, =, <>, \
         AND, OR and NOT are supported here"
    )
}

struct Reader<'a> {
    words: Words<'a>,
    item: &'a Members,
    rest: Peekable<SplitWhitespace<'a>>,
}

impl<'a> Reader<'a> {
    fn takes(&mut self, word: &str) -> bool {
        self.rest.next_if(|next| next.eq_ignore_ascii_case(word)).is_some()
    }

    fn needs(&mut self, word: &str) -> Result<(), String> {
        if self.takes(word) { Ok(()) } else { Err(unsupported(self.rest.next().unwrap_or_default())) }
    }

    fn any(&mut self, depth: usize) -> Result<bool, String> {
        let mut holds = self.all(depth)?;
        while self.takes("OR") {
            holds |= self.all(depth)?;
        }
        Ok(holds)
    }

    fn all(&mut self, depth: usize) -> Result<bool, String> {
        let mut holds = self.one(depth)?;
        while self.takes("AND") {
            holds &= self.one(depth)?;
        }
        Ok(holds)
    }

    fn one(&mut self, depth: usize) -> Result<bool, String> {
        if depth > DEPTH_MAX {
            return Err(format!("it is more than {DEPTH_MAX} levels deep"));
        }
        if self.takes("NOT") {
            return Ok(!self.one(depth + 1)?);
        }
        if self.takes("(") {
            let holds = self.any(depth + 1)?;
            return self.needs(")").map(|()| holds);
        }
        for (function, is_wanted) in [("attribute_exists", true), ("attribute_not_exists", false)] {
            if self.takes(function) {
                self.needs("(")?;
                let is_there = self.operand()?.is_some();
                return self.needs(")").map(|()| is_there == is_wanted);
            }
        }
        let left = self.operand()?;
        let is_wanted = !self.takes("<>");
        if is_wanted {
            self.needs("=")?;
        }
        let right = self.operand()?;
        Ok((left.is_some() && left == right) == is_wanted)
    }

    /// `None`: the item has no such attribute.
    fn operand(&mut self) -> Result<Option<&'a Value>, String> {
        let word = self.rest.next().unwrap_or_default();
        if !word.starts_with(':') {
            return Ok(self.item.get(self.words.name(word)?));
        }
        let value = self.words.values.and_then(|values| values.get(word));
        value.map(Some).ok_or_else(|| format!("{word} isn't among the ExpressionAttributeValues"))
    }
}
