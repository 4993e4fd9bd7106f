//! Filter patterns of CloudWatch Logs: terms (`error -healthcheck`, `?error ?warn`, `"in quotes"`, `%regular expressions%`), properties
//! of JSON (`{ $.level = "error" && $.status >= 500 }`) and space-delimited fields (`[ip, ..., status = 5*]`). Pure.

mod decimal;
mod delimited;
mod json;

use std::cell::OnceCell;

use regex::Regex;
use serde_json::Value;

use delimited::Delimited;
use json::{Condition, Step};

/// Bytes that a compiled expression may take.
const EXPRESSION_BYTES_MAX: usize = 1 << 20;

/// A pattern that can't be taken.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("Invalid filter pattern: {0}")]
pub struct InvalidPattern(String);

impl InvalidPattern {
    fn new(why: impl Into<String>) -> Self {
        Self(why.into())
    }
}

/// Which events are wanted.
#[derive(Debug)]
pub struct FilterPattern(Kind);

#[derive(Debug)]
enum Kind {
    Terms {
        /// All of these.
        all: Vec<Term>,
        /// At least one of these, where there are no others.
        any: Vec<Term>,
        /// None of these.
        none: Vec<Term>,
    },
    Json(Condition),
    Delimited(Delimited),
}

/// An event's message. Its JSON is parsed at most once, however many patterns look at it.
#[derive(Debug)]
pub struct Message<'a> {
    text: &'a str,
    json: OnceCell<Option<Value>>,
}

impl<'a> Message<'a> {
    /// A message with this text.
    #[must_use]
    pub const fn new(text: &'a str) -> Self {
        Self { text, json: OnceCell::new() }
    }

    fn json(&self) -> Option<&Value> {
        // Lambda's runtimes put a time and a request id before the JSON that a function logs.
        let after_prefix = || serde_json::from_str(self.text.get(self.text.find('{')?..)?).ok();
        self.json.get_or_init(|| serde_json::from_str(self.text).ok().or_else(after_prefix)).as_ref()
    }
}

/// The values that a pattern has found in a message.
#[derive(Debug)]
pub enum Match<'a> {
    /// Terms have no values.
    Terms,
    /// The message's JSON.
    Json(&'a Value),
    /// An object with the space-delimited fields by name. An unnamed field has its number, from 1.
    Fields(Value),
}

/// Names a value of a [`Match`]: `$.latency` in JSON, or `$size` among space-delimited fields.
#[derive(Debug)]
pub struct Selector(Vec<Step>);

impl Selector {
    /// Reads a selector. `None` if the text isn't a selector.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        json::selector(text.trim()).ok().map(Self)
    }

    /// The selected text, number or boolean, as text.
    #[must_use]
    pub fn select(&self, found: &Match<'_>) -> Option<String> {
        let root = match found {
            Match::Terms => return None,
            Match::Json(root) => *root,
            Match::Fields(root) => root,
        };
        match json::value_at(root, &self.0)? {
            Value::String(text) => Some(text.clone()),
            value @ (Value::Number(_) | Value::Bool(_)) => Some(value.to_string()),
            _ => None,
        }
    }
}

/// Something that an event may have.
#[derive(Debug)]
enum Term {
    Text(String),
    Expression(Regex),
}

impl Term {
    fn is_in(&self, message: &str) -> bool {
        match self {
            Self::Text(text) => message.contains(text.as_str()),
            Self::Expression(expression) => expression.is_match(message),
        }
    }
}

impl FilterPattern {
    /// Reads a pattern. An empty one takes every event.
    ///
    /// # Errors
    /// The text isn't a pattern.
    pub fn parse(pattern: &str) -> Result<Self, InvalidPattern> {
        let pattern = pattern.trim();
        match pattern.chars().next() {
            Some('{') => json::parse(pattern).map(|condition| Self(Kind::Json(condition))),
            Some('[') => Delimited::parse(pattern).map(|fields| Self(Kind::Delimited(fields))),
            // AWS documents a quoted space as the pattern that matches everything.
            _ if pattern == "\" \"" => terms("").map(Self),
            _ => terms(pattern).map(Self),
        }
    }

    /// Whether an event's message is wanted.
    #[must_use]
    pub fn matches(&self, message: &str) -> bool {
        self.find(&Message::new(message)).is_some()
    }

    /// Whether matches have values that a [`Selector`] can name.
    #[must_use]
    pub const fn has_values(&self) -> bool {
        !matches!(self.0, Kind::Terms { .. })
    }

    /// The values in a message, if the message is wanted.
    #[must_use]
    pub fn find<'a>(&self, message: &'a Message<'_>) -> Option<Match<'a>> {
        match &self.0 {
            Kind::Terms { all, any, none } => {
                let has = |term: &Term| term.is_in(message.text);
                // Beside terms that must be there, those that may be there say nothing.
                let is_wanted = all.iter().all(has)
                    && (any.is_empty() || !all.is_empty() || any.iter().any(has))
                    && !none.iter().any(has);
                is_wanted.then_some(Match::Terms)
            }
            Kind::Json(condition) => message.json().filter(|value| condition.holds(value)).map(Match::Json),
            Kind::Delimited(pattern) => pattern.fields(message.text).map(Match::Fields),
        }
    }
}

fn terms(pattern: &str) -> Result<Kind, InvalidPattern> {
    let (mut all, mut any, mut none) = (Vec::new(), Vec::new(), Vec::new());
    let mut rest = pattern;
    while !rest.is_empty() {
        let (into, text) = match rest.split_at_checked(1) {
            Some(("?", text)) => (&mut any, text),
            Some(("-", text)) => (&mut none, text),
            _ => (&mut all, rest),
        };
        let (term, after) = term(text)?;
        into.push(term);
        rest = after.trim_start();
    }
    Ok(Kind::Terms { all, any, none })
}

fn term(text: &str) -> Result<(Term, &str), InvalidPattern> {
    if let Some(quoted) = text.strip_prefix('"') {
        let (text, rest) = quote(quoted)?;
        return Ok((Term::Text(text), rest));
    }
    if let Some((expression, rest)) = text.strip_prefix('%').and_then(|text| text.split_once('%')) {
        return Ok((Term::Expression(compiled(expression)?), rest));
    }
    let end = text.find(char::is_whitespace).unwrap_or(text.len());
    let (word, rest) = text.split_at(end);
    if word.is_empty() || word.contains('"') {
        return Err(InvalidPattern::new(format!("{text:?} isn't a term")));
    }
    Ok((Term::Text(word.to_owned()), rest))
}

/// The text up to the closing quote, and what comes after it.
fn quote(text: &str) -> Result<(String, &str), InvalidPattern> {
    let mut out = String::new();
    let mut letters = text.char_indices();
    while let Some((at, letter)) = letters.next() {
        match letter {
            '"' => return Ok((out, text.get(at + 1..).unwrap_or_default())),
            '\\' => out.extend(letters.next().map(|(_, escaped)| escaped)),
            other => out.push(other),
        }
    }
    Err(InvalidPattern::new("a quote isn't closed"))
}

fn compiled(expression: &str) -> Result<Regex, InvalidPattern> {
    let built = regex::RegexBuilder::new(expression).size_limit(EXPRESSION_BYTES_MAX).build();
    built.map_err(|_| InvalidPattern::new(format!("{expression:?} isn't a regular expression")))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::FilterPattern;

    /// The messages that a pattern takes.
    fn check(pattern: &str, messages: &[&str], expected: &[&str]) {
        let filter = FilterPattern::parse(pattern).unwrap();
        let found: Vec<_> = messages.iter().copied().filter(|message| filter.matches(message)).collect();
        assert_eq!(found, expected, "{pattern}");
    }

    #[test]
    fn terms() {
        let lines = ["error: disk full", "warn: disk busy", "info: GET /health 200", "ERROR"];
        check("", &lines, &lines);
        check("error", &lines, &lines[..1]);
        check("disk full", &lines, &lines[..1]);
        check("disk -full", &lines, &lines[1..2]);
        check("?error ?warn", &lines, &lines[..2]);
        check("disk ?nothing", &lines, &lines[..2]);
        check(r#""disk busy""#, &lines, &lines[1..2]);
        check(r#"-"disk busy" -ERROR"#, &lines, &[lines[0], lines[2]]);
        check("%[0-9]{3}$%", &lines, &lines[2..3]);
        check(r#"?"\"q\"" ?ERROR"#, &[r#"a "q""#, "ERROR", "q"], &[r#"a "q""#, "ERROR"]);
    }

    #[test]
    fn properties_of_json() {
        let one =
            r#"{"level":"error","status":503,"took":0.25,"user":{"id":7},"tags":["a","b"],"ok":false,"none":null}"#;
        let two = r#"{"level":"info","status":200,"took":12,"user":{"id":8},"ok":true}"#;
        let all = [one, two, "not JSON", "[1]"];
        check(r#"{ $.level = "error" }"#, &all, &[one]);
        check("{ $.level = err* }", &all, &[one]);
        check("{ $.level != error }", &all, &[two]);
        check("{ $.status >= 500 }", &all, &[one]);
        check("{ $.took < 0.5 }", &all, &[one]);
        check("{ $.took = 2.5e-1 }", &all, &[one]);
        check("{ $.user.id = 8 }", &all, &[two]);
        check(r#"{ $.tags[1] = "b" }"#, &all, &[one]);
        check(r#"{ $.tags[*] = "b" }"#, &all, &[one]);
        check("{ $.ok IS TRUE }", &all, &[two]);
        check("{ $.none IS NULL }", &all, &[one]);
        check("{ $.tags NOT EXISTS }", &all, &[two]);
        check("{ $.status = 200 || $.level = error && $.user.id = 9 }", &all, &[two]);
        check("{ ($.status = 200 || $.level = error) && $.user.id = 7 }", &all, &[one]);
        check("{ $.level = %^e.*r$% }", &all, &[one]);
        check("{ $.* = info }", &all, &[two]);
        let prefixed = [r#"12:00 INFO {"a.b":1}"#];
        check("{ $.['a.b'] = 1 }", &prefixed, &prefixed);
    }

    #[test]
    fn space_delimited_fields() {
        let lines =
            [r#"10.0.0.1 [1 May] "GET /a b" 200 15"#, r#"10.0.0.2 [2 May] "PUT /c" 503 2048"#, "ERROR disk is full"];
        check("[]", &lines, &lines);
        check("[ip, day, request, status, bytes]", &lines, &lines[..2]);
        check(r#"[, , request = "GET *", ...]"#, &lines, &lines[..1]);
        check("[..., status = 5*, bytes > 1000]", &lines, &lines[1..2]);
        check("[ip, ..., (status = 200 || status = 404) && status != 503, bytes]", &lines, &lines[..1]);
        check("[level = ERROR, text = disk*full]", &lines, &lines[2..]);
    }

    #[test]
    fn what_is_none_is_refused() {
        let wrong = [
            r#""open"#,
            "[ip, user",
            "[ip user]",
            "[..., a, ...]",
            "[a = ]",
            "{",
            "{}",
            "{ $.a }",
            "{ $.a = }",
            "{ a = 1 }",
            "{ $.a = 1 } b",
            "{ ($.a = 1 }",
            "%(%",
            "{ $.a > b }",
            "{ $.a[ = 1 }",
            "-",
            "{ $.a = 1 &&& $.b = 1 }",
        ];
        for pattern in wrong {
            assert!(FilterPattern::parse(pattern).is_err(), "{pattern}");
        }
        let deep = format!("{{ {}$.a = 1{} }}", "(".repeat(10_000), ")".repeat(10_000));
        assert!(FilterPattern::parse(&deep).is_err());
    }
}
