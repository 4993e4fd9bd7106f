//! The timeout that a gRPC client sends with its call. It applies until the response begins.

use std::convert::Infallible;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Either};
use http::{HeaderMap, Response};
use tonic::Status;
use tonic::body::Body;

/// The digits of a timeout, by gRPC's specification.
const DIGITS_MAX: usize = 8;

type Answered = Result<Response<Body>, Infallible>;

/// Reads `grpc-timeout`. A malformed value sets no timeout, because the client still enforces its own.
pub(super) fn timeout_of(headers: &HeaderMap) -> Option<Duration> {
    let (unit, digits) = headers.get("grpc-timeout")?.as_bytes().split_last()?;
    if digits.len() > DIGITS_MAX {
        return None;
    }
    let count: u32 = std::str::from_utf8(digits).ok()?.parse().ok()?;
    let unit = match unit {
        b'H' => Duration::from_secs(3_600),
        b'M' => Duration::from_secs(60),
        b'S' => Duration::from_secs(1),
        b'm' => Duration::from_millis(1),
        b'u' => Duration::from_micros(1),
        b'n' => Duration::from_nanos(1),
        _ => return None,
    };
    Some(unit * count)
}

/// Cancels a call after its timeout, with the status that tonic's clients report for their own timeouts.
pub(super) fn within<F>(timeout: Option<Duration>, call: F) -> Either<F, BoxFuture<'static, Answered>>
where
    F: Future<Output = Answered> + Send + 'static,
{
    let Some(timeout) = timeout else { return Either::Left(call) };
    let expired = |_| Ok(Status::cancelled("Timeout expired").into_http());
    Either::Right(tokio::time::timeout(timeout, call).map(move |result| result.unwrap_or_else(expired)).boxed())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn parse(value: &str) -> Option<Duration> {
        let mut headers = HeaderMap::new();
        headers.insert("grpc-timeout", value.as_bytes().try_into().unwrap());
        timeout_of(&headers)
    }

    #[test]
    fn a_timeout_has_at_most_eight_digits_and_a_unit() {
        assert_eq!(parse("99999999H"), Some(Duration::from_secs(99_999_999 * 3_600)));
        for value in ["1M", "60S", "60000m", "60000000u"] {
            assert_eq!(parse(value), Some(Duration::from_secs(60)), "{value}");
        }
        assert_eq!(parse("7n"), Some(Duration::from_nanos(7)));
        for value in ["", "S", "5", "5s", "-5S", "100000000n", "5é"] {
            assert_eq!(parse(value), None, "{value}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_call_that_outlasts_its_timeout_is_cancelled() {
        for (seconds, code) in [(None, None), (Some(3), None), (Some(1), Some(tonic::Code::Cancelled))] {
            let call = tokio::time::sleep(Duration::from_secs(2)).map(|()| Ok(Response::new(Body::empty())));
            let Ok(response) = within(seconds.map(Duration::from_secs), call).await;
            assert_eq!(Status::from_header_map(response.headers()).map(|status| status.code()), code);
        }
    }
}
