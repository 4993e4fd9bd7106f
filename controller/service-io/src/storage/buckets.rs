//! The leader's test of a bucket's destinations, and the part of S3 that the AWS port uses.

use drydock_check::Account;
use drydock_check::permissions::refuses_bucket;
use drydock_kit::Query;
use drydock_kit::proto::recorded::WriteResourceRequest;
use drydock_requests::Request;
use drydock_storage::buckets::validate_destinations;
pub use drydock_storage::buckets::{
    CorsRule, Requester, complete, invalid_argument, invalid_part, is_name, is_private, is_public_object,
    is_public_request, malformed, misfit, precondition_failed, read_grants, region_of,
};
use http::{HeaderMap, HeaderValue};
use serde_json::Value;

use crate::host::caller::Caller;
use crate::host::errors::ApiError;
use crate::{Hooks, Host};

/// The headers that a preflight request may name. A request that names more matches no rule.
const REQUESTED_HEADERS_MAX: usize = 100;

/// The headers with which a bucket's first matching CORS rule allows a request. `None` if no rule matches.
pub fn cors_headers(query: &Query<'_>, bucket: &str, method: &str, request: &HeaderMap) -> Option<HeaderMap> {
    let header = |name: &str| request.get(name)?.to_str().ok();
    let origin = header("origin")?;
    let method = header("access-control-request-method").unwrap_or(method);
    let listed = header("access-control-request-headers").into_iter().flat_map(|names| names.split(','));
    let requested: Vec<String> =
        listed.map(|name| name.trim().to_ascii_lowercase()).filter(|name| !name.is_empty()).collect();
    if requested.len() > REQUESTED_HEADERS_MAX {
        return None;
    }
    let rule = CorsRule::of_bucket(query, bucket).into_iter().find(|rule| rule.allows(origin, method, &requested))?;
    let (allowed_origin, credentials) = if rule.is_for_anyone() { ("*", "") } else { (origin, "true") };
    let mut headers = HeaderMap::new();
    for (name, value) in [
        ("access-control-allow-origin", allowed_origin.to_owned()),
        ("access-control-allow-credentials", credentials.to_owned()),
        ("access-control-allow-methods", rule.allowed_methods.join(", ")),
        ("access-control-allow-headers", requested.join(", ")),
        ("access-control-expose-headers", rule.expose_headers.join(", ")),
        ("access-control-max-age", rule.max_age_seconds.map_or_else(String::new, |seconds| seconds.to_string())),
        ("vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method".to_owned()),
    ] {
        if let Some(value) = HeaderValue::from_bytes(value.as_bytes()).ok().filter(|value| !value.is_empty()) {
            headers.insert(name, value);
        }
    }
    Some(headers)
}

pub(crate) struct Buckets;

#[tonic::async_trait]
impl Hooks for Buckets {
    fn packages(&self) -> &'static [&'static str] {
        &["s3"]
    }

    /// Without the setting `like_aws`, a missing policy is only one of the findings about permissions.
    async fn prepare(&self, host: &dyn Host, request: &Request, caller: &Caller) -> Result<Option<Request>, ApiError> {
        let state = &host.view().now().state;
        if let Some(write) = request.message::<WriteResourceRequest>()
            && write.operation == "PutBucketNotificationConfiguration"
            && state.settings().like_aws
            && let Ok(fields) = write.request.parse::<Value>()
            && let Some(bucket) = fields["Bucket"].as_str()
        {
            let is_denied = |query: &Query<'_>, arn: &str| {
                refuses_bucket(&Account::new(Query::new(query.state, query.scope)), bucket, arn)
            };
            validate_destinations(&Query::new(state, &caller.scope), &fields, &is_denied)?;
        }
        Ok(None)
    }
}
