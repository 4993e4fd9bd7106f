//! Compares the texts of a policy with those of a request, where variables and placeholders leave parts of either unknown.

use super::context::Fact;
use super::{Context, Request, Truth};
use crate::Arn;
use crate::wildcard::{self, Token};

/// Bytes of a text with unknown parts. The comparison of longer texts is undecided, because its cost is quadratic.
const COMPARED_BYTES_MAX: usize = 2_048;
/// The fields `arn`, partition and service, and the rest of an ARN.
const ARN_PARTS: usize = 4;
/// The fields of an ARN, the last of which may have further colons.
const ARN_FIELDS: usize = 6;

/// A text of a policy, with its variables replaced.
pub(super) struct Pattern {
    text: String,
    /// The text again, where it matters which `*` and `?` are wildcards.
    tokens: Vec<Token<char>>,
    /// False if a `*` has replaced a variable whose value is unknown.
    is_exact: bool,
}

impl Pattern {
    /// `None` if a variable has neither a value nor a default. Such a text matches nothing.
    pub(super) fn new(written: &str, has_variables: bool, request: &Request<'_>) -> Option<Self> {
        let mut pattern = Self { text: String::new(), tokens: Vec::new(), is_exact: true };
        let mut rest = written;
        while has_variables
            && let Some((before, opened)) = rest.split_once("${")
            && let Some((variable, after)) = opened.split_once('}')
        {
            pattern.push(before, Token::of);
            if matches!(variable, "*" | "?" | "$") {
                pattern.push(variable, Token::Literal);
            } else {
                let value = value_of(variable, request)?;
                // A wildcard that comes from a variable must not widen what a statement certainly allows.
                pattern.is_exact &= !value.contains(['*', '?']);
                pattern.push(value, Token::of);
            }
            rest = after;
        }
        pattern.push(rest, Token::of);
        Some(pattern)
    }

    fn push(&mut self, text: &str, token: fn(char) -> Token<char>) {
        self.text.push_str(text);
        self.tokens.extend(text.chars().map(token));
    }

    pub(super) fn equals(&self, value: &str, context: &Context) -> Truth {
        self.judge(self.text == value, value, context)
    }

    pub(super) fn equals_ignoring_case(&self, value: &str, context: &Context) -> Truth {
        self.judge(self.text.eq_ignore_ascii_case(value), value, context)
    }

    pub(super) fn matches(&self, value: &str, context: &Context) -> Truth {
        self.judge(wildcard::fits(self.tokens.iter().copied(), value.chars()), value, context)
    }

    /// Compares each field of two ARNs by itself, so that no wildcard reaches into the next field.
    pub(super) fn matches_arn(&self, value: &str, context: &Context) -> Truth {
        if Arn::parse(&self.text).is_none() || Arn::parse(value).is_none() {
            return self.matches(value, context);
        }
        let wanted = self.tokens.splitn(ARN_FIELDS, |token| *token == Token::Literal(':'));
        let mut fields = wanted.zip(value.splitn(ARN_FIELDS, ':'));
        self.judge(fields.all(|(wanted, field)| wildcard::fits(wanted.iter().copied(), field.chars())), value, context)
    }

    /// `fits` is the result of comparing the texts as they stand, which is final only if both are fully known.
    fn judge(&self, fits: bool, value: &str, context: &Context) -> Truth {
        if self.is_exact && fits {
            return Truth::Yes;
        }
        if self.is_exact && !context.is_placeholder(&self.text) && !context.is_partly_known(value) {
            return Truth::No;
        }
        if invented_arn(&self.text, context).is_some_and(|placeholder| value.ends_with(placeholder)) {
            return Truth::Yes;
        }
        Truth::maybe_if(may_be_equal(&blurred(&self.text, context), &blurred(value, context)))
    }
}

/// The text for `${KEY}` or `${KEY, 'DEFAULT'}`, which is `*` if it isn't known. IAM has no variables for keys with several values.
fn value_of<'a>(variable: &'a str, request: &Request<'a>) -> Option<&'a str> {
    let (key, default) = match variable.split_once(',') {
        Some((key, default)) => (key.trim(), Some(default.trim().trim_matches('\''))),
        None => (variable, None),
    };
    match request.fact(key) {
        Fact::Values(values) if values.len() == 1 => Some(values[0]),
        Fact::Absent => default,
        Fact::Values(_) | Fact::Unknown => Some("*"),
    }
}

/// The placeholder of an ARN of which not even the service is known. Elsewhere the same placeholder may have another form.
fn invented_arn<'a>(text: &'a str, context: &Context) -> Option<&'a str> {
    text.strip_prefix("arn:")?.split(':').nth(1).filter(|service| context.is_placeholder(service))
}

/// The text in lower case, with `*` for each segment that has a placeholder.
fn blurred(text: &str, context: &Context) -> String {
    if invented_arn(text, context).is_some() {
        return "*".to_owned();
    }
    let segments = text.split_inclusive([':', '/']);
    let known: String = segments.map(|segment| if context.is_placeholder(segment) { "*" } else { segment }).collect();
    known.to_lowercase()
}

fn may_be_equal(left: &str, right: &str) -> bool {
    // Otherwise a wildcard for the partition would let the ARNs of different services overlap.
    let is_arn = |text: &str| text.starts_with("arn:") && text.split(':').count() > ARN_PARTS;
    let fields = if is_arn(left) && is_arn(right) { ARN_PARTS } else { 1 };
    left.splitn(fields, ':').zip(right.splitn(fields, ':')).all(|(left, right)| overlap(left, right))
}

/// Whether some text matches both patterns.
fn overlap(left: &str, right: &str) -> bool {
    if left.len().max(right.len()) > COMPARED_BYTES_MAX {
        return true;
    }
    let right: Vec<char> = right.chars().collect();
    // The positions in `right` that fit the part of `left` that has been read.
    let mut reached = vec![false; right.len() + 1];
    reached[0] = true;
    let mut letters = left.chars();
    loop {
        let letter = letters.next();
        for (position, other) in right.iter().enumerate() {
            reached[position + 1] |= reached[position] && (*other == '*' || letter == Some('*'));
        }
        let Some(letter) = letter else { return reached[right.len()] };
        if letter == '*' {
            continue;
        }
        let mut next = vec![false; reached.len()];
        for (position, other) in right.iter().enumerate().filter(|(position, _)| reached[*position]) {
            next[position] |= *other == '*';
            next[position + 1] |= *other == letter || *other == '?' || letter == '?';
        }
        reached = next;
    }
}
