//! The events that functions get for HTTP requests.

mod second;

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_proto::edge::GatewayKind;
use http::header::{ACCEPT, CONTENT_ENCODING, CONTENT_TYPE, HOST, USER_AGENT};
use http::{HeaderMap, HeaderName};
use serde_json::{Value, json};

use super::{Call, decoded, query_pairs, target};
use crate::{Request, date};

/// The form of a function's event and of its response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// The payload format 1.0. The flag says whether the client accepts a binary response.
    First(bool),
    /// The payload format 2.0.
    Second,
    /// That of a load balancer.
    Balancer,
    /// That of a load balancer with multi-value headers.
    BalancerWithLists,
}

/// All values of each name.
type Lists = BTreeMap<String, Vec<String>>;

fn lists<N: Into<String>, V: Into<String>>(pairs: impl Iterator<Item = (N, V)>) -> Lists {
    pairs.fold(Lists::new(), |mut all, (name, value)| {
        all.entry(name.into()).or_default().push(value.into());
        all
    })
}

fn header_lists(headers: &HeaderMap) -> Lists {
    lists(headers.iter().map(|(name, value)| (name.as_str(), String::from_utf8_lossy(value.as_bytes()))))
}

fn query_lists(query: &str) -> Lists {
    lists(query_pairs(&query.replace('+', " ")).map(|(name, value)| (decoded(name), decoded(value))))
}

fn last_values(all: &Lists) -> Value {
    all.iter().map(|(name, values)| (name.clone(), json!(values.last()))).collect()
}

fn unless_empty(map: Value) -> Value {
    if map.as_object().is_some_and(serde_json::Map::is_empty) { Value::Null } else { map }
}

fn header(headers: &HeaderMap, name: HeaderName) -> &str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// The first type in a header such as Accept, without its parameters.
fn media_type(headers: &HeaderMap, name: HeaderName) -> String {
    header(headers, name).split([',', ';']).next().unwrap_or_default().trim().to_ascii_lowercase()
}

/// The body as a text, and whether that text is base64.
fn encoded_body(headers: &HeaderMap, body: &[u8]) -> (String, bool) {
    let kind = media_type(headers, CONTENT_TYPE);
    let is_text = kind.starts_with("text/") || ["json", "javascript", "xml"].iter().any(|end| kind.ends_with(end));
    match std::str::from_utf8(body) {
        Ok(text) if body.is_empty() || (is_text && !headers.contains_key(CONTENT_ENCODING)) => (text.to_owned(), false),
        _ => (STANDARD.encode(body), true),
    }
}

/// The event for the function of a target group. As on AWS, the query isn't decoded.
#[must_use]
pub fn balancer_event(request: &Request<'_>, body: &[u8], group_arn: &str, format: Format) -> Vec<u8> {
    let ((path, query), (body, is_encoded)) = (target(request), encoded_body(request.headers, body));
    let (headers, query) = (header_lists(request.headers), lists(query_pairs(&query)));
    let mut event = json!({
        "requestContext": { "elb": { "targetGroupArn": group_arn } }, "httpMethod": request.method.as_str(), "path": path,
        "body": body, "isBase64Encoded": is_encoded,
    });
    if format == Format::BalancerWithLists {
        (event["multiValueHeaders"], event["multiValueQueryStringParameters"]) = (json!(headers), json!(query));
    } else {
        (event["headers"], event["queryStringParameters"]) = (last_values(&headers), last_values(&query));
    }
    event.to_string().into_bytes()
}

impl Call<'_> {
    /// Whether a REST API counts the type in a header as binary.
    fn is_binary(&self, headers: &HeaderMap, name: HeaderName) -> bool {
        let kind = media_type(headers, name);
        let covers =
            |known: &String| known.strip_suffix('*').is_some_and(|start| start == "*/" || kind.starts_with(start));
        self.gateway.row.binary_media_types.iter().any(|known| known.eq_ignore_ascii_case(&kind) || covers(known))
    }

    /// The event for the route's function, and the form that the function's response must have.
    #[must_use]
    pub fn event(&self, request: &Request<'_>, body: &[u8], is_first_format: bool) -> (Vec<u8>, Format) {
        if !is_first_format {
            return (second::Event::new(self, request, body).to_json(), Format::Second);
        }
        let format = Format::First(!self.gateway.is_rest() || self.is_binary(request.headers, ACCEPT));
        (self.first_event(request, body).to_string().into_bytes(), format)
    }

    pub(super) fn event_fields(&self, request: &Request<'_>, body: &[u8], is_first_format: bool) -> Value {
        if is_first_format { self.first_event(request, body) } else { json!(second::Event::new(self, request, body)) }
    }

    fn account_id(&self) -> &str {
        if self.gateway.row.kind() == GatewayKind::FunctionUrl { "anonymous" } else { &self.gateway.row.account }
    }

    fn first_event(&self, request: &Request<'_>, body: &[u8]) -> Value {
        let (row, domain) = (&self.gateway.row, header(request.headers, HOST));
        let context = json!({
            "accountId": self.account_id(), "apiId": row.id,
            "domainName": domain, "domainPrefix": row.id, "requestId": self.id, "stage": self.stage.name,
        });
        let variables: Value = self.variables.iter().map(|(name, value)| (*name, decoded(value))).collect();
        let mut event = json!({
            "pathParameters": unless_empty(variables), "stageVariables": unless_empty(json!(self.stage.variables)),
            "requestContext": context,
        });
        self.fill_first(&mut event, request, body);
        if let Some(grant) = &self.grant {
            event["requestContext"]["authorizer"] = grant.in_event(true);
        }
        event
    }

    /// Such as `09/Apr/2015:12:34:56 +0000`.
    fn time(&self) -> String {
        date::common_log(self.at)
    }

    /// In this format, a field without content is `null`.
    fn fill_first(&self, event: &mut Value, request: &Request<'_>, body: &[u8]) {
        let (is_rest, (whole, query)) = (self.gateway.is_rest(), target(request));
        let (text, is_encoded) = match is_rest {
            false => encoded_body(request.headers, body),
            true if !body.is_empty() && self.is_binary(request.headers, CONTENT_TYPE) => (STANDARD.encode(body), true),
            true => (String::from_utf8_lossy(body).into_owned(), false),
        };
        let (headers, query, method) = (header_lists(request.headers), query_lists(&query), request.method.as_str());
        let resource = if self.route.path.is_empty() { super::DEFAULT } else { &self.route.path };
        let key = self.key(request).filter(|_| self.route.needs_key).map(|key| &key.id);
        let identity = json!({
            "sourceIp": request.source.to_canonical().to_string(), "userAgent": header(request.headers, USER_AGENT), "apiKeyId": key,
        });
        extend(
            &mut event["requestContext"],
            json!({
                "resourceId": self.route.resource_id, "resourcePath": resource, "httpMethod": method, "path": whole,
                "protocol": "HTTP/1.1", "requestTime": self.time(), "requestTimeEpoch": self.at, "extendedRequestId": self.id,
                "identity": identity,
            }),
        );
        extend(
            event,
            json!({
                "resource": resource, "path": if is_rest { &self.path } else { &*whole }, "httpMethod": method,
                "headers": last_values(&headers), "multiValueHeaders": headers,
                "queryStringParameters": unless_empty(last_values(&query)),
                "multiValueQueryStringParameters": unless_empty(json!(query)),
                "body": (!body.is_empty()).then_some(text), "isBase64Encoded": is_encoded,
            }),
        );
        if !is_rest {
            event["version"] = "1.0".into();
        } else if !self.base_path.is_empty() {
            event["path"] = format!("/{}{}", self.base_path, self.path).into();
        }
    }
}

fn extend(object: &mut Value, more: Value) {
    if let (Value::Object(fields), Value::Object(more)) = (object, more) {
        fields.extend(more);
    }
}
