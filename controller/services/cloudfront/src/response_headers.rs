//! Reads a response headers policy as the headers that it adds and removes. Changes nothing.

use drydock_kit::table::Records;
use drydock_proto::edge::{AddedHeader, GatewayCors, ResponseHeaders};
use serde::Deserialize;

use crate::configuration::{List, field_of};
use crate::policies::RESPONSE_HEADERS;

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Policy {
    cors_config: Option<Cors>,
    security_headers_config: Security,
    custom_headers_config: List<Custom>,
    remove_headers_config: List<Custom>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Cors {
    access_control_allow_origins: List<String>,
    access_control_allow_headers: List<String>,
    access_control_allow_methods: List<String>,
    access_control_expose_headers: List<String>,
    access_control_allow_credentials: bool,
    access_control_max_age_sec: i64,
    origin_override: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Custom {
    header: String,
    value: String,
    r#override: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Security {
    #[serde(rename = "XSSProtection")]
    xss_protection: Option<XssProtection>,
    frame_options: Option<Plain>,
    referrer_policy: Option<Plain>,
    content_security_policy: Option<Plain>,
    content_type_options: Option<Plain>,
    strict_transport_security: Option<TransportSecurity>,
}

/// A header whose value is one field.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Plain {
    #[serde(rename = "Override")]
    overrides: bool,
    #[serde(rename = "FrameOption", alias = "ReferrerPolicy", alias = "ContentSecurityPolicy")]
    value: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct XssProtection {
    r#override: bool,
    protection: bool,
    mode_block: bool,
    report_uri: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct TransportSecurity {
    r#override: bool,
    access_control_max_age_sec: i64,
    include_subdomains: bool,
    preload: bool,
}

/// `None` if there is no policy with this id.
pub(crate) fn of_policy(records: &Records<'_>, id: &str) -> Option<ResponseHeaders> {
    let policy: Policy = field_of(records, RESPONSE_HEADERS.name, id, "ResponseHeadersPolicyConfig")?;
    let custom = policy.custom_headers_config.items.into_iter();
    let mut added = policy.security_headers_config.headers();
    added.extend(custom.map(|header| AddedHeader {
        name: header.header,
        value: header.value,
        overrides: header.r#override,
    }));
    Some(ResponseHeaders {
        added,
        removed: policy.remove_headers_config.items.into_iter().map(|removed| removed.header).collect(),
        cors_overrides: policy.cors_config.as_ref().is_some_and(|cors| cors.origin_override),
        cors: policy.cors_config.map(|cors| GatewayCors {
            origins: cors.access_control_allow_origins.items,
            methods: cors.access_control_allow_methods.items,
            headers: cors.access_control_allow_headers.items,
            exposed_headers: cors.access_control_expose_headers.items,
            allows_credentials: cors.access_control_allow_credentials,
            max_age_seconds: u32::try_from(cors.access_control_max_age_sec).unwrap_or(0),
        }),
    })
}

impl Security {
    fn headers(self) -> Vec<AddedHeader> {
        let xss = self.xss_protection.map(|xss| {
            let value = match (xss.protection, xss.mode_block, xss.report_uri.as_str()) {
                (false, ..) => "0".to_owned(),
                (true, true, _) => "1; mode=block".to_owned(),
                (true, false, "") => "1".to_owned(),
                (true, false, uri) => format!("1; report={uri}"),
            };
            Plain { overrides: xss.r#override, value }
        });
        let transport = self.strict_transport_security.map(|transport| {
            let subdomains = if transport.include_subdomains { "; includeSubDomains" } else { "" };
            let preload = if transport.preload { "; preload" } else { "" };
            let value = format!("max-age={}{subdomains}{preload}", transport.access_control_max_age_sec);
            Plain { overrides: transport.r#override, value }
        });
        let headers = [
            ("x-xss-protection", xss),
            ("x-frame-options", self.frame_options),
            ("referrer-policy", self.referrer_policy),
            ("content-security-policy", self.content_security_policy),
            (
                "x-content-type-options",
                self.content_type_options.map(|plain| Plain { value: "nosniff".to_owned(), ..plain }),
            ),
            ("strict-transport-security", transport),
        ];
        let added = |(name, header): (&str, Option<Plain>)| {
            header.map(|Plain { overrides, value }| AddedHeader { name: name.to_owned(), value, overrides })
        };
        headers.into_iter().filter_map(added).collect()
    }
}
