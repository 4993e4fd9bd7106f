//! The HTTP responses that functions and mocks describe.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use drydock_proto::edge::GatewayMock;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE, SET_COOKIE};
use http::{HeaderMap, HeaderName, HeaderValue, Response};
use serde_json::Value;

use super::{Call, Format, json_response, status_of};
use crate::headers::drop_hop_by_hop;

/// Header lines of a function's response. A response with more is malformed.
const HEADERS_MAX: usize = 1_000;

/// Adds a header line, unless the response has that line already.
fn append(headers: &mut HeaderMap, name: &str, value: &Value) -> Option<()> {
    let text = match value {
        Value::Null => return Some(()),
        Value::String(text) => text.clone(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::Array(_) | Value::Object(_) => return None,
    };
    let (name, value) = (HeaderName::try_from(name).ok()?, HeaderValue::from_bytes(text.as_bytes()).ok()?);
    if !headers.get_all(&name).iter().any(|known| *known == value) {
        headers.append(name, value);
    }
    (headers.len() <= HEADERS_MAX).then_some(())
}

fn headers_of(reply: &Value, format: Format) -> Option<HeaderMap> {
    let fields = |name: &str| reply[name].as_object().into_iter().flatten();
    let mut headers = HeaderMap::new();
    if matches!(format, Format::First(_) | Format::BalancerWithLists) {
        for (name, values) in fields("multiValueHeaders") {
            values.as_array()?.iter().try_for_each(|value| append(&mut headers, name, value))?;
        }
    }
    if format != Format::BalancerWithLists {
        fields("headers").try_for_each(|(name, value)| append(&mut headers, name, value))?;
    }
    let mut cookies = reply["cookies"].as_array().filter(|_| format == Format::Second).into_iter().flatten();
    cookies.try_for_each(|cookie| append(&mut headers, SET_COOKIE.as_str(), cookie))?;
    drop_hop_by_hop(&mut headers);
    headers.remove(CONTENT_LENGTH);
    let default = match format {
        Format::First(_) => "application/json",
        Format::Second => "text/plain; charset=utf-8",
        Format::Balancer | Format::BalancerWithLists => "application/octet-stream",
    };
    headers.entry(CONTENT_TYPE).or_insert(HeaderValue::from_static(default));
    Some(headers)
}

/// The response that a function's payload describes, or `None` if the payload is malformed.
#[must_use]
pub fn response_of(payload: Vec<u8>, format: Format) -> Option<Response<Bytes>> {
    let mut reply: Value = serde_json::from_slice(&payload).ok()?;
    let status = match &reply["statusCode"] {
        Value::Null if format == Format::Second => {
            return Some(json_response(
                200,
                if let Value::String(text) = reply { text.into() } else { payload.into() },
            ));
        }
        Value::String(digits) => digits.parse().ok(),
        other => other.as_u64(),
    };
    let (status, headers) = (status_of(status?)?, headers_of(&reply, format)?);
    let body = match reply["body"].take() {
        Value::Null => Bytes::new(),
        Value::String(text) if reply["isBase64Encoded"] == true && format != Format::First(false) => {
            STANDARD.decode(text).ok()?.into()
        }
        Value::String(text) => text.into(),
        _ => return None,
    };
    let mut response = Response::new(body);
    (*response.status_mut(), *response.headers_mut()) = (status, headers);
    Some(response)
}

impl Call<'_> {
    /// The response of a mock integration.
    #[must_use]
    pub fn mocked(mock: &GatewayMock) -> Response<Bytes> {
        let mut response = json_response(mock.status, mock.body.clone().into());
        for (name, value) in &mock.headers {
            if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::from_bytes(value.as_bytes())) {
                response.headers_mut().insert(name, value);
            }
        }
        drop_hop_by_hop(response.headers_mut());
        response.headers_mut().remove(CONTENT_LENGTH);
        response
    }
}
