//! HTTP's ranges of bytes. Pure.

use std::ops::Range;

/// The bytes of so many that a `Range` header asks for: none where it begins behind them. `None` where it isn't one range, which HTTP
/// lets a server answer with all.
pub fn range(asked: &str, size: u64) -> Option<Range<u64>> {
    match asked.strip_prefix("bytes=")?.split_once('-')? {
        ("", last) => Some(size.saturating_sub(last.parse().ok()?)..size),
        (first, "") => Some(first.parse().ok()?..size),
        (first, last) => {
            let (first, last): (u64, u64) = (first.parse().ok()?, last.parse().ok()?);
            (first <= last).then(|| first..last.saturating_add(1).min(size))
        }
    }
}

/// What `Content-Range` says of some bytes of so many.
pub fn content_range(range: &Range<u64>, size: u64) -> String {
    format!("bytes {}-{}/{size}", range.start, range.end.saturating_sub(1))
}
