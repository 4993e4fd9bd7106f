//! Dates as HTTP and access logs write them, in UTC.

use jiff::Timestamp;

use crate::Millis;

/// A time after the year 9999 is written as the last time that has four digits.
fn written(at: Millis, format: &str) -> String {
    let time = i64::try_from(at).ok().and_then(|at| Timestamp::from_millisecond(at).ok());
    time.unwrap_or(Timestamp::MAX).strftime(format).to_string()
}

/// `Thu, 01 Jan 1970 00:00:00 GMT`.
#[must_use]
pub fn http(at: Millis) -> String {
    written(at, "%a, %d %b %Y %H:%M:%S GMT")
}

/// `1970-01-01T00:00:00.000000Z`, as access logs have it.
#[must_use]
pub fn iso(at: Millis) -> String {
    written(at, "%Y-%m-%dT%H:%M:%S%.6fZ")
}

/// `01/Jan/1970:00:00:00 +0000`, as the Common Log Format has it.
pub(crate) fn common_log(at: Millis) -> String {
    written(at, "%d/%b/%Y:%H:%M:%S +0000")
}
