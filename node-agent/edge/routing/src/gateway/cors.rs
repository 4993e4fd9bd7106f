//! CORS of HTTP APIs and function URLs: the gateway answers preflight requests, and replaces the backend's CORS headers.

use bytes::Bytes;
use drydock_proto::edge::GatewayCors;
use http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS,
    ACCESS_CONTROL_REQUEST_METHOD, ORIGIN, VARY,
};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response, StatusCode};

use super::Gateway;
use crate::{Request, headers};

fn allows(list: &[String], item: &[u8]) -> bool {
    list.iter().any(|known| known == "*" || known.as_bytes().eq_ignore_ascii_case(item))
}

fn set(headers: &mut HeaderMap, name: HeaderName, text: String) {
    headers.extend(
        HeaderValue::try_from(text.into_bytes()).ok().filter(|value| !value.is_empty()).map(|value| (name, value)),
    );
}

/// Adds the headers that every response to an allowed origin has. Returns whether the origin is allowed.
fn allow_origin(cors: &GatewayCors, origin: Option<&HeaderValue>, to: &mut HeaderMap) -> bool {
    let is_everybody = cors.origins.iter().any(|known| known == "*") && !cors.allows_credentials;
    if !is_everybody {
        to.append(VARY, HeaderValue::from_static("origin"));
    }
    let has_prefix = |origin: &[u8]| {
        cors.origins
            .iter()
            .filter_map(|known| known.strip_suffix("//*"))
            .any(|scheme| origin.starts_with(scheme.as_bytes()))
    };
    let Some(origin) =
        origin.filter(|origin| allows(&cors.origins, origin.as_bytes()) || has_prefix(origin.as_bytes()))
    else {
        return false;
    };
    to.insert(ACCESS_CONTROL_ALLOW_ORIGIN, if is_everybody { HeaderValue::from_static("*") } else { origin.clone() });
    if cors.allows_credentials {
        to.insert(ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    }
    true
}

impl Gateway {
    /// The response to a preflight request, or `None` for any other request.
    #[must_use]
    pub fn preflight(&self, request: &Request<'_>) -> Option<Response<Bytes>> {
        let cors = self.row.cors.as_ref().filter(|_| *request.method == Method::OPTIONS)?;
        let (origin, method) = (request.headers.get(ORIGIN)?, request.headers.get(ACCESS_CONTROL_REQUEST_METHOD)?);
        let mut response = Response::new(Bytes::new());
        *response.status_mut() = StatusCode::NO_CONTENT;
        let is_allowed = allows(&cors.methods, method.as_bytes())
            && headers::list(request.headers, ACCESS_CONTROL_REQUEST_HEADERS).all(|name| allows(&cors.headers, name));
        let own = response.headers_mut();
        if is_allowed && allow_origin(cors, Some(origin), own) {
            set(own, ACCESS_CONTROL_ALLOW_METHODS, cors.methods.join(","));
            set(own, ACCESS_CONTROL_ALLOW_HEADERS, cors.headers.join(","));
            set(own, ACCESS_CONTROL_MAX_AGE, cors.max_age_seconds.to_string());
        }
        Some(response)
    }

    /// Gives any other response the gateway's CORS headers, if the gateway has settings for CORS.
    pub fn add_cors(&self, origin: Option<&HeaderValue>, response: &mut HeaderMap) {
        let Some(cors) = &self.row.cors else { return };
        let foreign: Vec<_> =
            response.keys().filter(|name| name.as_str().starts_with("access-control-")).cloned().collect();
        for name in foreign {
            response.remove(name);
        }
        if allow_origin(cors, origin, response) {
            set(response, ACCESS_CONTROL_EXPOSE_HEADERS, cors.exposed_headers.join(","));
        }
    }
}
