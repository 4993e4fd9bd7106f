//! The simple part of X-Ray's filter expressions: keywords about a whole trace, joined by AND and OR. No IO.

use std::iter::Peekable;
use std::vec::IntoIter;

use serde_json::Value;

use super::summary::Summary;

/// Characters of an expression. A longer one is refused, which also bounds the depth of its parentheses.
const CHARS_MAX: usize = 500;

#[derive(Debug, PartialEq)]
pub(super) enum Filter {
    All(Vec<Self>),
    Any(Vec<Self>),
    Not(Box<Self>),
    Compare(Keyword, Operator, Value),
    /// The trace has the annotation, with any value.
    Exists(Keyword),
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Keyword {
    Ok,
    Error,
    Throttle,
    Fault,
    Partial,
    ResponseTime,
    Duration,
    Status,
    Url,
    Method,
    UserAgent,
    ClientIp,
    User,
    Service,
    Annotation(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operator {
    Equal,
    Unequal,
    Less,
    AtMost,
    Greater,
    AtLeast,
    Contains,
    BeginsWith,
    EndsWith,
}

type Tokens = Peekable<IntoIter<String>>;

fn tokens(text: &str) -> Result<Tokens, String> {
    let is_in_word = |letter: char| letter.is_alphanumeric() || "._-[]".contains(letter);
    let mut tokens = Vec::new();
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let length = match first {
            '"' => rest[1..].find('"').ok_or("a quote isn't closed")? + 2,
            '!' | '<' | '>' if rest[1..].starts_with('=') => 2,
            _ if is_in_word(first) => rest.find(|letter| !is_in_word(letter)).unwrap_or(rest.len()),
            _ => first.len_utf8(),
        };
        tokens.push(rest[..length].to_owned());
        rest = rest[length..].trim_start();
    }
    Ok(tokens.into_iter().peekable())
}

fn accept(tokens: &mut Tokens, word: &str) -> bool {
    tokens.next_if(|token| token.eq_ignore_ascii_case(word)).is_some()
}

fn expect(tokens: &mut Tokens, word: &str) -> Result<(), String> {
    if accept(tokens, word) { Ok(()) } else { Err(format!("{word} is missing")) }
}

impl Keyword {
    fn parse(word: &str) -> Result<Self, String> {
        let bracketed = word.strip_prefix("annotation[").and_then(|rest| rest.strip_suffix(']'));
        if let Some(key) = bracketed.or_else(|| word.strip_prefix("annotation.")) {
            return Ok(Self::Annotation(key.to_owned()));
        }
        Ok(match word.to_ascii_lowercase().as_str() {
            "ok" => Self::Ok,
            "error" => Self::Error,
            "throttle" => Self::Throttle,
            "fault" => Self::Fault,
            "partial" => Self::Partial,
            "responsetime" => Self::ResponseTime,
            "duration" => Self::Duration,
            "http.status" => Self::Status,
            "http.url" => Self::Url,
            "http.method" => Self::Method,
            "http.useragent" => Self::UserAgent,
            "http.clientip" => Self::ClientIp,
            "user" => Self::User,
            "service" => Self::Service,
            _ => return Err(format!("{word} isn't among the keywords that Drydock supports")),
        })
    }

    fn values(&self, trace: &Summary) -> Vec<Value> {
        let http = &trace.http;
        match self {
            Self::Ok => vec![(!trace.has_error && !trace.has_fault).into()],
            Self::Error => vec![trace.has_error.into()],
            Self::Throttle => vec![trace.has_throttle.into()],
            Self::Fault => vec![trace.has_fault.into()],
            Self::Partial => vec![trace.is_partial.into()],
            Self::ResponseTime => vec![trace.response_time.into()],
            Self::Duration => vec![trace.duration.into()],
            Self::Status => http.status.iter().map(|status| Value::from(*status)).collect(),
            Self::Url => texts(&http.url),
            Self::Method => texts(&http.method),
            Self::UserAgent => texts(&http.user_agent),
            Self::ClientIp => texts(&http.client_ip),
            Self::User => texts(trace.users.iter().map(|user| &user.user_name)),
            Self::Service => texts(trace.service_ids.iter().map(|service| &service.name)),
            Self::Annotation(key) => trace.annotation(key),
        }
    }
}

fn texts<'a>(all: impl IntoIterator<Item = &'a String>) -> Vec<Value> {
    all.into_iter().map(|text| text.as_str().into()).collect()
}

impl Operator {
    fn parse(word: &str) -> Option<Self> {
        Some(match word.to_ascii_uppercase().as_str() {
            "=" => Self::Equal,
            "!=" => Self::Unequal,
            "<" => Self::Less,
            "<=" => Self::AtMost,
            ">" => Self::Greater,
            ">=" => Self::AtLeast,
            "CONTAINS" => Self::Contains,
            "BEGINSWITH" => Self::BeginsWith,
            "ENDSWITH" => Self::EndsWith,
            _ => return None,
        })
    }

    fn holds(self, left: &Value, right: &Value) -> bool {
        let order = left.as_f64().zip(right.as_f64()).and_then(|(left, right)| left.partial_cmp(&right));
        let texts = left.as_str().zip(right.as_str());
        match self {
            Self::Equal => order.map_or(left == right, std::cmp::Ordering::is_eq),
            Self::Unequal => !Self::Equal.holds(left, right),
            Self::Less => order.is_some_and(std::cmp::Ordering::is_lt),
            Self::AtMost => order.is_some_and(std::cmp::Ordering::is_le),
            Self::Greater => order.is_some_and(std::cmp::Ordering::is_gt),
            Self::AtLeast => order.is_some_and(std::cmp::Ordering::is_ge),
            Self::Contains => texts.is_some_and(|(text, part)| text.contains(part)),
            Self::BeginsWith => texts.is_some_and(|(text, part)| text.starts_with(part)),
            Self::EndsWith => texts.is_some_and(|(text, part)| text.ends_with(part)),
        }
    }
}

impl Filter {
    /// The error is a clause.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        if text.chars().count() > CHARS_MAX {
            return Err(format!("it has more than {CHARS_MAX} characters"));
        }
        let mut tokens = tokens(text)?;
        if tokens.peek().is_none() {
            return Ok(Self::All(Vec::new()));
        }
        let filter = Self::alternatives(&mut tokens)?;
        tokens.next().map_or(Ok(filter), |token| Err(format!("{token} is unexpected")))
    }

    fn alternatives(tokens: &mut Tokens) -> Result<Self, String> {
        let mut alternatives = vec![Self::conjunction(tokens)?];
        while accept(tokens, "OR") {
            alternatives.push(Self::conjunction(tokens)?);
        }
        Ok(Self::Any(alternatives))
    }

    /// AND may be left out.
    fn conjunction(tokens: &mut Tokens) -> Result<Self, String> {
        let mut terms = vec![Self::term(tokens)?];
        while tokens.peek().is_some_and(|token| token != ")" && !token.eq_ignore_ascii_case("OR")) {
            accept(tokens, "AND");
            terms.push(Self::term(tokens)?);
        }
        Ok(Self::All(terms))
    }

    fn term(tokens: &mut Tokens) -> Result<Self, String> {
        if accept(tokens, "!") {
            return Ok(Self::Not(Box::new(Self::term(tokens)?)));
        }
        if accept(tokens, "(") {
            let inner = Self::alternatives(tokens)?;
            return expect(tokens, ")").map(|()| inner);
        }
        let word = tokens.next().ok_or("it ends too early")?;
        let keyword = Keyword::parse(&word)?;
        if keyword == Keyword::Service {
            expect(tokens, "(")?;
            let name = value(tokens)?;
            return expect(tokens, ")").map(|()| Self::Compare(keyword, Operator::Equal, name));
        }
        if let Some(operator) = tokens.peek().and_then(|token| Operator::parse(token)) {
            tokens.next();
            return Ok(Self::Compare(keyword, operator, value(tokens)?));
        }
        match keyword {
            Keyword::Annotation(_) => Ok(Self::Exists(keyword)),
            Keyword::Ok | Keyword::Error | Keyword::Throttle | Keyword::Fault | Keyword::Partial => {
                Ok(Self::Compare(keyword, Operator::Equal, true.into()))
            }
            _ => Err(format!("{word} needs an operator and a value")),
        }
    }

    pub(super) fn admits(&self, trace: &Summary) -> bool {
        match self {
            Self::All(filters) => filters.iter().all(|filter| filter.admits(trace)),
            Self::Any(filters) => filters.iter().any(|filter| filter.admits(trace)),
            Self::Not(filter) => !filter.admits(trace),
            Self::Compare(keyword, operator, wanted) => {
                keyword.values(trace).iter().any(|value| operator.holds(value, wanted))
            }
            Self::Exists(keyword) => !keyword.values(trace).is_empty(),
        }
    }
}

fn value(tokens: &mut Tokens) -> Result<Value, String> {
    let token = tokens.next().ok_or("a value is missing")?;
    if let Some(text) = token.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        return Ok(text.into());
    }
    let parsed = token.to_ascii_lowercase().parse::<Value>().ok();
    parsed.filter(|value| value.is_number() || value.is_boolean()).ok_or_else(|| format!("{token} isn't a value"))
}
