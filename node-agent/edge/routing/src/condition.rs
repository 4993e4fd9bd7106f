//! Conditions of rules. A rule holds where all of its conditions do, and a condition where one of its values does.

use std::borrow::Cow;
use std::cell::OnceCell;

use drydock_policy::range::{self, IpNet};
use drydock_policy::wildcard::{Case, Pattern};
use drydock_proto::elasticloadbalancingv2::RuleCondition;
use http::{HeaderName, Method};
use regex::bytes::Regex;

use crate::request::{Request, split_once};
use crate::transform::expression;

/// One condition.
#[derive(Debug, Clone)]
pub(crate) enum Condition {
    Host(Vec<Matcher>),
    Path(Vec<Matcher>),
    Header(HeaderName, Vec<Matcher>),
    /// Of each the key, where it counts, and the value.
    Query(Vec<(Option<Pattern>, Pattern)>),
    Method(Vec<Method>),
    Source(Vec<IpNet>),
}

/// A value with wildcards, or a regular expression.
#[derive(Debug, Clone)]
pub(crate) enum Matcher {
    Wildcards(Pattern),
    Expression(Regex),
}

impl Matcher {
    fn matches(&self, text: &[u8]) -> bool {
        match self {
            Self::Wildcards(pattern) => pattern.matches(text),
            Self::Expression(pattern) => pattern.is_match(text),
        }
    }
}

/// What several conditions look at is worked out once.
pub(crate) struct Seen<'a> {
    pub(crate) request: &'a Request<'a>,
    path: OnceCell<Cow<'a, str>>,
}

impl<'a> Seen<'a> {
    pub(crate) fn new(request: &'a Request<'a>) -> Self {
        Self { request, path: OnceCell::new() }
    }

    fn path(&self) -> &[u8] {
        let path = self.path.get_or_init(|| match self.request.raw_path {
            None => normalised(self.request.uri.path()),
            Some(_) => normalised(&String::from_utf8_lossy(self.request.path_and_query().0)).into_owned().into(),
        });
        path.as_bytes()
    }
}

impl Condition {
    /// # Errors
    /// What of it this edge can't obey.
    pub(crate) fn of(row: &RuleCondition) -> Result<Self, String> {
        let field = row.field.as_deref().unwrap_or_default();
        let lists = [
            row.host_header_config.as_ref().map(|config| &config.regex_values),
            row.path_pattern_config.as_ref().map(|config| &config.regex_values),
            row.http_header_config.as_ref().map(|config| &config.regex_values),
        ];
        let sources = lists.into_iter().flatten().flatten();
        let expressions: Vec<Regex> =
            sources.map(|source| expression(source, field != "path-pattern")).collect::<Result<_, _>>()?;
        // The older form has them in the condition itself.
        let values = |own: Option<&Vec<String>>| own.filter(|own| !own.is_empty()).unwrap_or(&row.values).clone();
        let patterns = |own: Option<&Vec<String>>, case| -> Vec<Matcher> {
            let wildcards = values(own).into_iter().map(|value| Matcher::Wildcards(Pattern::new(&value, case)));
            wildcards.chain(expressions.iter().cloned().map(Matcher::Expression)).collect()
        };
        match field {
            "host-header" => {
                Ok(Self::Host(patterns(row.host_header_config.as_ref().map(|own| &own.values), Case::Ignored)))
            }
            "path-pattern" => {
                Ok(Self::Path(patterns(row.path_pattern_config.as_ref().map(|own| &own.values), Case::Counts)))
            }
            "http-header" => {
                let config = row.http_header_config.as_ref().ok_or("http-header: without its configuration")?;
                let name = config.http_header_name.as_deref().unwrap_or_default();
                let name = HeaderName::from_bytes(name.as_bytes()).map_err(|_| format!("{name:?} is no header"))?;
                Ok(Self::Header(name, patterns(Some(&config.values), Case::Ignored)))
            }
            "query-string" => {
                let pairs = row.query_string_config.iter().flat_map(|config| &config.values);
                let pattern = |text: &String| Pattern::new(text, Case::IgnoredWithEscapes);
                let pairs = pairs.map(|pair| {
                    (pair.key.as_ref().filter(|key| !key.is_empty()).map(pattern), pair.value.as_ref().map(pattern))
                });
                Ok(Self::Query(pairs.filter_map(|(key, value)| Some((key, value?))).collect()))
            }
            "http-request-method" => {
                let values = values(row.http_request_method_config.as_ref().map(|own| &own.values));
                Ok(Self::Method(values.iter().filter_map(|value| Method::from_bytes(value.as_bytes()).ok()).collect()))
            }
            "source-ip" => {
                let values = values(row.source_ip_config.as_ref().map(|own| &own.values));
                let range =
                    |value: &String| range::parse(value).ok_or_else(|| format!("source-ip: {value:?} is no range"));
                values.iter().map(range).collect::<Result<_, _>>().map(Self::Source)
            }
            other => Err(format!("conditions on {other:?} aren't known here")),
        }
    }

    pub(crate) fn holds(&self, seen: &Seen<'_>) -> bool {
        let request = seen.request;
        match self {
            Self::Host(patterns) => {
                let host = request.host();
                patterns.iter().any(|pattern| pattern.matches(host))
            }
            Self::Path(patterns) => {
                let path = seen.path();
                patterns.iter().any(|pattern| pattern.matches(path))
            }
            Self::Header(name, patterns) => {
                let mut values = request.headers.get_all(name).iter();
                values.any(|value| patterns.iter().any(|pattern| pattern.matches(value.as_bytes())))
            }
            Self::Query(pairs) => {
                let query = request.path_and_query().1.unwrap_or_default();
                let mut given = query.split(|byte| *byte == b'&').filter(|pair| !pair.is_empty());
                given.any(|pair| {
                    let (key, value) = split_once(pair, b'=').unwrap_or((pair, &[]));
                    let is_it = |(own, pattern): &(Option<Pattern>, Pattern)| {
                        own.as_ref().is_none_or(|own| own.matches(key)) && pattern.matches(value)
                    };
                    pairs.iter().any(is_it)
                })
            }
            Self::Method(methods) => methods.contains(request.method),
            // An IPv6 socket takes IPv4, too.
            Self::Source(ranges) => ranges.iter().any(|range| range.contains(&request.source.to_canonical())),
        }
    }
}

/// A path without needless escapes and without `.` and `..`, as patterns are compared with it. What reaches the target stays as it came.
pub(crate) fn normalised(path: &str) -> Cow<'_, str> {
    let mut path = Cow::Borrowed(path);
    if path.contains('%') {
        path = Cow::Owned(unescaped(&path));
    }
    if path.contains("/.") {
        path = Cow::Owned(without_dots(&path));
    }
    path
}

/// Escapes of letters, digits and `-._~` mean the characters themselves.
fn unescaped(path: &str) -> String {
    let mut out = String::with_capacity(path.len());
    let mut rest = path;
    while let Some((before, after)) = rest.split_once('%') {
        out.push_str(before);
        let byte = after.get(..2).and_then(|digits| u8::from_str_radix(digits, 16).ok());
        match byte {
            Some(byte) if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) => {
                out.push(char::from(byte));
                rest = &after[2..];
            }
            _ => {
                out.push('%');
                rest = after;
            }
        }
    }
    out + rest
}

fn without_dots(path: &str) -> String {
    let mut kept: Vec<&str> = Vec::new();
    let parts: Vec<&str> = path.split('/').skip(1).collect();
    for (at, part) in parts.iter().enumerate() {
        let is_last = at + 1 == parts.len();
        match *part {
            "." => {}
            ".." => drop(kept.pop()),
            part => {
                kept.push(part);
                continue;
            }
        }
        if is_last {
            kept.push("");
        }
    }
    format!("/{}", kept.join("/"))
}
