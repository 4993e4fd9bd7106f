//! Explains an invalid event pattern in EventBridge's words, with the place of the mistake. The kit's parser decides what is valid, but
//! its messages are part of released entries and have no places.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde_json::Value;

const NOT_A_VALUE: &str = "Value of anything-but must be an array or single string/number value.";
const TOO_COMPLEX: &str = "Rule is too complex - try using fewer wildcard characters or fewer repeating character sequences after a wildcard character";
/// The lowest [`complexity`] that AWS is known to refuse. It doesn't publish its limit.
const REFUSED_COMPLEXITY: usize = 11;

type Step = Result<(), String>;

/// Walks over the tokens of valid JSON.
struct Reader<'a> {
    text: &'a str,
    token: &'a str,
    /// The offset after the token.
    end: usize,
}

/// The first mistake in a pattern. `None` if there is none, or if the text isn't JSON.
pub(super) fn mistake(text: &str) -> Option<String> {
    // This also bounds the depth of the recursion.
    text.parse::<Value>().ok()?;
    let mut reader = Reader { text, token: "", end: 0 };
    if reader.advance() == "{" { reader.fields().err() } else { Some(reader.unexpected("Filter is not an object")) }
}

fn is_number(token: &str) -> bool {
    token.starts_with(|letter: char| letter == '-' || letter.is_ascii_digit())
}

impl<'a> Reader<'a> {
    /// Moves to the next token, which is empty at the end of the text.
    fn advance(&mut self) -> &'a str {
        let rest = self.text[self.end..].trim_start_matches([' ', '\t', '\r', '\n', ',', ':']);
        let mut scalars = serde_json::Deserializer::from_str(rest).into_iter::<Value>();
        let length = if rest.starts_with(['{', '}', '[', ']']) {
            1
        } else if matches!(scalars.next(), Some(Ok(_))) {
            scalars.byte_offset()
        } else {
            rest.len()
        };
        self.token = &rest[..length];
        self.end = self.text.len() - rest.len() + length;
        self.token
    }

    /// Moves on within an object or an array. Returns `false` at its end.
    fn has_more(&mut self) -> bool {
        !matches!(self.advance(), "}" | "]" | "")
    }

    fn string(&self) -> Option<String> {
        serde_json::from_str(self.token).ok()
    }

    fn place(&self, offset: usize) -> String {
        let before = &self.text[..offset];
        let column = before.chars().rev().take_while(|letter| *letter != '\n').count() + 1;
        format!(
            "\n at [Source: (String)\"{}\"; line: {}, column: {column}]",
            self.text,
            before.matches('\n').count() + 1
        )
    }

    /// A mistake in the content of the token.
    fn wrong(&self, reason: &str) -> String {
        format!("{reason}{}", self.place(self.end))
    }

    /// A token of the wrong type. AWS has then read only the first character of a string.
    fn unexpected(&self, reason: &str) -> String {
        let offset = if self.token.starts_with('"') { self.end - self.token.len() + 1 } else { self.end };
        format!("{reason}{}", self.place(offset))
    }

    fn fields(&mut self) -> Step {
        if !self.has_more() {
            return Err(self.wrong("Empty objects are not allowed"));
        }
        while let Some(name) = self.string() {
            match self.advance() {
                "{" => self.fields()?,
                "[" => self.conditions(name == "$or")?,
                _ => return Err(self.unexpected(&format!("\"{name}\" must be an object or an array"))),
            }
            self.advance();
        }
        Ok(())
    }

    fn conditions(&mut self, are_patterns: bool) -> Step {
        let mut is_empty = true;
        while self.has_more() {
            is_empty = false;
            match self.token {
                "{" if are_patterns => self.fields()?,
                "{" => self.expression(Self::operand)?,
                "[" => return Err(self.wrong("Match value must be String, number, true, false, or null")),
                _ => {}
            }
        }
        if is_empty { Err(self.wrong("Empty arrays are not allowed")) } else { Ok(()) }
    }

    /// An object with one operator.
    fn expression(&mut self, operand: fn(&mut Self, &str) -> Step) -> Step {
        self.advance();
        let operator = self.string().ok_or_else(|| self.wrong("Match expression name not found"))?;
        self.advance();
        operand(self, &operator)?;
        if self.has_more() { Err(self.unexpected("Only one key allowed in match expression")) } else { Ok(()) }
    }

    fn operand(&mut self, operator: &str) -> Step {
        match (operator, self.token) {
            ("exists", "true" | "false") => Ok(()),
            ("exists", _) => Err(self.unexpected("exists match pattern must be either true or false.")),
            ("numeric", "[") => self.bounds(),
            ("numeric", _) => Err(self.unexpected("Value of numeric must be an array.")),
            ("anything-but", "{") => self.expression(Self::exclusions),
            ("anything-but", _) => self.exclusions(""),
            ("prefix" | "suffix", "{") => self.expression(Self::operand),
            ("prefix" | "suffix" | "equals-ignore-case", _) => self.text_for(operator).map(drop),
            ("wildcard", _) => self.wildcard(),
            ("cidr", _) => cidr(&self.text_for("prefix")?),
            _ => Err(self.unexpected(&format!("Unrecognized match type {operator}"))),
        }
    }

    fn text_for(&self, operator: &str) -> Result<String, String> {
        self.string().ok_or_else(|| self.unexpected(&format!("{operator} match pattern must be a string")))
    }

    fn wildcard(&self) -> Step {
        let unescaped = self.text_for("wildcard")?.replace("\\\\", "__").replace("\\*", "__");
        if let Some(at) = unescaped.find("**") {
            return Err(self.wrong(&format!("Consecutive wildcard characters at pos {}", at + 1)));
        }
        if complexity(&unescaped) >= REFUSED_COMPLEXITY { Err(TOO_COMPLEX.to_owned()) } else { Ok(()) }
    }

    fn bounds(&mut self) -> Step {
        let mut allowed: &[&str] = &["=", "<", "<=", ">", ">="];
        while self.has_more() {
            let operator = self.token.trim_matches('"');
            if !self.string().is_some_and(|name| allowed.contains(&name.as_str())) {
                return Err(self.wrong(&format!("Bad numeric range operator: {operator}")));
            }
            if !is_number(self.advance()) {
                return Err(self.unexpected(&format!("Value of {operator} must be numeric")));
            }
            allowed = &["<", "<="];
        }
        Ok(())
    }

    /// The operand of `anything-but`, or of an operator within it.
    fn exclusions(&mut self, operator: &str) -> Step {
        match self.token {
            "{" | "null" | "true" | "false" => return Err(self.wrong(NOT_A_VALUE)),
            "[" => {}
            _ => return self.exclusion(operator),
        }
        while self.has_more() {
            // AWS names the place twice for the items of a list.
            self.exclusion(operator).map_err(|reason| self.wrong(&reason))?;
        }
        Ok(())
    }

    fn exclusion(&self, operator: &str) -> Step {
        let is_string = self.token.starts_with('"');
        match operator {
            "" if !is_string && !is_number(self.token) => {
                Err(self.wrong("Inside anything but list, start|null|boolean is not supported."))
            }
            "equals-ignore-case" if !is_string => {
                Err(self
                    .wrong("Inside anything-but/equals-ignore-case list, number|start|null|boolean is not supported."))
            }
            "prefix" | "suffix" if self.text_for("prefix/suffix")?.is_empty() => {
                Err(self.wrong("Null prefix/suffix not allowed"))
            }
            "" | "equals-ignore-case" | "prefix" | "suffix" => Ok(()),
            "wildcard" => self.wildcard(),
            _ => Err(self.wrong(&format!("Unsupported anything-but pattern: {operator}"))),
        }
    }
}

/// At least this many prefixes of a wildcard can match one text: those that end with a star, and those with one more, equal character.
fn complexity(wildcard: &str) -> usize {
    let mut followers = BTreeMap::<char, usize>::new();
    for letter in wildcard.split('*').skip(1).filter_map(|part| part.chars().next()) {
        *followers.entry(letter).or_default() += 1;
    }
    wildcard.matches('*').count() + followers.into_values().max().unwrap_or(0)
}

fn cidr(block: &str) -> Step {
    let (address, bits) = block.split_once('/').ok_or("Malformed CIDR, one '/' required")?;
    bits.parse::<u32>().map_err(|_| "Malformed CIDR, mask bits must be an integer")?;
    address.parse::<IpAddr>().map(drop).map_err(|_| format!("Nonstandard IP address: {address}"))
}
