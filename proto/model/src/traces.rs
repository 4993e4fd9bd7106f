//! The position of a request in a trace, as the headers `X-Amzn-Trace-Id` and `traceparent` have it.

use std::collections::BTreeSet;
use std::fmt;

use drydock_proto::edge::Span;

/// A trace, and one of its spans.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Context {
    /// X-Ray's id without its version and dashes.
    pub trace: u128,
    /// Absent at the start of a trace.
    pub span: Option<u64>,
    /// False only if the caller has decided against tracing.
    pub is_sampled: bool,
}

/// A number that isn't zero, and that has exactly this many hexadecimal digits.
fn number(digits: &str, length: usize) -> Option<u128> {
    let is_valid = digits.len() == length && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    u128::from_str_radix(digits, 16).ok().filter(|number| is_valid && *number != 0)
}

/// Parses X-Ray's id of a trace, `1-8HEX-24HEX`.
#[must_use]
pub fn trace_id(text: &str) -> Option<u128> {
    let (seconds, random) = text.strip_prefix("1-")?.split_once('-').filter(|(seconds, _)| seconds.len() == 8)?;
    number(&[seconds, random].concat(), 32)
}

/// X-Ray's form of a [`Span`]'s trace id.
#[must_use]
pub fn amazon_id(trace: &str) -> String {
    let (seconds, random) = trace.split_at_checked(8).unwrap_or((trace, ""));
    format!("1-{seconds}-{random}")
}

/// The first span of a trace whose parent isn't among its spans.
#[must_use]
pub fn root(spans: &[Span]) -> Option<&Span> {
    let ids: BTreeSet<&str> = spans.iter().map(|span| span.span_id.as_str()).collect();
    spans.iter().min_by_key(|span| (ids.contains(span.parent_id.as_str()), span.start_micros))
}

/// The start of a trace's first span and the end of its last, in microseconds.
#[must_use]
pub fn extent(spans: &[Span]) -> (u64, u64) {
    let start = spans.iter().map(|span| span.start_micros).min().unwrap_or(0);
    (start, spans.iter().map(|span| span.end_micros).fold(start, u64::max))
}

/// Parses the id of a segment or a span.
#[must_use]
pub fn span_id(text: &str) -> Option<u64> {
    number(text, 16)?.try_into().ok()
}

/// Whether a client's `X-Amzn-Trace-Id` is fit to be stored and passed on.
#[must_use]
pub fn is_header(header: &str) -> bool {
    const BYTES_MAX: usize = 256;
    header.len() <= BYTES_MAX && header.contains("Root=") && header.bytes().all(|byte| byte.is_ascii_graphic())
}

impl Context {
    /// A new trace. X-Ray's ids start with the time.
    #[must_use]
    pub fn new(now_ms: u64, random: u128) -> Self {
        Self { trace: (u128::from(now_ms / 1_000) << 96) | (random >> 32), span: None, is_sampled: true }
    }

    /// Parses `X-Amzn-Trace-Id`.
    #[must_use]
    pub fn of_amazon(header: &str) -> Option<Self> {
        let field = |name: &str| header.split(';').find_map(|field| field.trim().strip_prefix(name));
        let (trace, span) = (trace_id(field("Root=")?)?, field("Parent=").and_then(span_id));
        Some(Self { trace, span, is_sampled: field("Sampled=") != Some("0") })
    }

    /// Parses `traceparent`.
    #[must_use]
    pub fn of_w3c(header: &str) -> Option<Self> {
        let mut parts = header.trim().split('-').skip(1);
        let (trace, span) = (number(parts.next()?, 32)?, Some(span_id(parts.next()?)?));
        Some(Self { trace, span, is_sampled: u8::from_str_radix(parts.next()?, 16).ok()? & 1 == 1 })
    }

    /// A new span below this position, and the position of that span's children.
    #[must_use]
    pub fn child(self, random: u64) -> (Span, Self) {
        let id = random.max(1);
        let span = Span {
            trace_id: format!("{:032x}", self.trace),
            span_id: format!("{id:016x}"),
            parent_id: self.span.map(|parent| format!("{parent:016x}")).unwrap_or_default(),
            ..Span::default()
        };
        (span, Self { span: Some(id), ..self })
    }
}

/// The value of `X-Amzn-Trace-Id`.
impl fmt::Display for Context {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Root=1-{:08x}-{:024x};", self.trace >> 96, self.trace << 32 >> 32)?;
        self.span.iter().try_for_each(|span| write!(out, "Parent={span:016x};"))?;
        write!(out, "Sampled={}", u8::from(self.is_sampled))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_headers_name_the_same_position() {
        let amazon = "Root=1-05759e98-00d862e3fe1be46a99427279;Parent=03995c3f42cd8ad8;Sampled=1";
        let context = Context::of_w3c("00-05759e9800d862e3fe1be46a99427279-03995c3f42cd8ad8-01").unwrap();
        assert_eq!(context.to_string(), amazon);
        assert_eq!(Context::of_amazon(&format!("Self=1-2-3; {amazon}")), Some(context));
        assert!(!Context::of_amazon(&amazon.replace("Sampled=1", "Sampled=0")).unwrap().is_sampled);
        for wrong in ["", "Root=1-é", "Root=1-+5759e98-00d862e3fe1be46a99427279", &amazon.replace("8-0", "-80")] {
            assert_eq!(Context::of_amazon(wrong), None, "{wrong}");
        }
        assert_eq!(Context::of_w3c(&format!("00-{:032}-03995c3f42cd8ad8-01", 0)), None);
    }
}
