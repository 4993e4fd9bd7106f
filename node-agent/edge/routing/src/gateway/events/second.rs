//! The event of the payload format 2.0. It borrows from the request, because a tree of JSON values would take hundreds of allocations.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::IpAddr;

use http::header::{COOKIE, HOST, USER_AGENT};
use serde::Serialize;
use serde_json::Value;

use super::{encoded_body, header, query_lists};
use crate::Request;
use crate::gateway::{Call, decoded, target};

/// In this format, a field without content is absent.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Event<'a> {
    #[serde(skip_serializing_if = "String::is_empty")]
    body: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    cookies: Vec<String>,
    headers: BTreeMap<&'a str, Cow<'a, str>>,
    is_base64_encoded: bool,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    path_parameters: BTreeMap<&'a str, Cow<'a, str>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    query_string_parameters: BTreeMap<String, String>,
    raw_path: Cow<'a, str>,
    raw_query_string: Cow<'a, str>,
    request_context: RequestContext<'a>,
    route_key: String,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    stage_variables: &'a BTreeMap<String, String>,
    version: &'static str,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct RequestContext<'a> {
    account_id: &'a str,
    api_id: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    authorizer: Option<Value>,
    domain_name: &'a str,
    domain_prefix: &'a str,
    http: Http<'a>,
    request_id: &'a str,
    route_key: String,
    stage: &'a str,
    time: String,
    time_epoch: u64,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Http<'a> {
    method: &'a str,
    path: String,
    protocol: &'static str,
    source_ip: IpAddr,
    user_agent: &'a str,
}

impl<'a> Event<'a> {
    pub(super) fn new(call: &'a Call<'_>, request: &Request<'a>, body: &[u8]) -> Self {
        let (raw_path, raw_query_string) = target(request);
        let (body, is_base64_encoded) = encoded_body(request.headers, body);
        let mut cookies = Vec::new();
        let mut headers = BTreeMap::<&str, Cow<'_, str>>::new();
        for (name, value) in request.headers {
            let text = String::from_utf8_lossy(value.as_bytes());
            if name == COOKIE {
                cookies.extend(text.split(';').map(str::trim).filter(|cookie| !cookie.is_empty()).map(str::to_owned));
            } else {
                headers.entry(name.as_str()).and_modify(|list| list.to_mut().extend([",", &*text])).or_insert(text);
            }
        }
        let parameters = query_lists(&raw_query_string).into_iter();
        Self {
            body,
            cookies,
            headers,
            is_base64_encoded,
            path_parameters: call.variables.iter().map(|(name, value)| (*name, decoded(value))).collect(),
            query_string_parameters: parameters.map(|(name, values)| (name, values.join(","))).collect(),
            request_context: RequestContext::new(call, request, &raw_path),
            raw_path,
            raw_query_string,
            route_key: call.route_key(),
            stage_variables: &call.stage.variables,
            version: "2.0",
        }
    }

    #[expect(clippy::expect_used, reason = "serialization fails only for keys that aren't strings")]
    pub(super) fn to_json(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("all keys are strings")
    }
}

impl<'a> RequestContext<'a> {
    fn new(call: &'a Call<'_>, request: &Request<'a>, raw_path: &str) -> Self {
        let http = Http {
            method: request.method.as_str(),
            path: decoded(raw_path).into_owned(),
            protocol: "HTTP/1.1",
            source_ip: request.source.to_canonical(),
            user_agent: header(request.headers, USER_AGENT),
        };
        Self {
            account_id: call.account_id(),
            api_id: &call.gateway.row.id,
            authorizer: call.grant.as_ref().map(|grant| grant.in_event(false)),
            domain_name: header(request.headers, HOST),
            domain_prefix: &call.gateway.row.id,
            http,
            request_id: &call.id,
            route_key: call.route_key(),
            stage: &call.stage.name,
            time: call.time(),
            time_epoch: call.at,
        }
    }
}
