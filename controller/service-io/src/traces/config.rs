//! The setting for traces.

use http::Uri;
use serde::{Deserialize, Serialize};

use crate::host::settings::ConfigError;

/// Where spans go.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct TraceSettings {
    /// The address of a collector that takes OTLP over HTTP. Without it, spans are only kept in memory.
    pub otlp_endpoint: Option<String>,
}

/// The URL to which spans are posted.
///
/// # Errors
/// The endpoint is no URL of HTTP or HTTPS.
pub fn collector_url(endpoint: &str) -> Result<String, ConfigError> {
    let is_valid = |uri: Uri| matches!(uri.scheme_str(), Some("http" | "https")) && uri.query().is_none();
    if !endpoint.parse().is_ok_and(is_valid) {
        return Err(ConfigError(format!(
            "the OTLP endpoint must be a URL such as http://127.0.0.1:4318, not {endpoint:?}"
        )));
    }
    Ok(format!("{}/v1/traces", endpoint.trim_end_matches('/').trim_end_matches("/v1/traces")))
}
