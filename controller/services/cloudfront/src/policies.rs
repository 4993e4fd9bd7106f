//! Cache, origin request and response headers policies, including those that AWS manages. Their ids are the same in all accounts.

use drydock_kit::table::rows::set;
use drydock_kit::table::template::text;
use drydock_kit::table::{Answered, Kind, Members, Record, Records, reads};
use serde_json::{Value, json};

use crate::table::{VERSIONED, counted, list_page};

pub(crate) const DAY_SECONDS: u32 = 86_400;
pub(crate) const YEAR_SECONDS: u32 = 365 * DAY_SECONDS;
const ORIGIN_CACHE_HEADERS: &str = "whitelist host origin x-http-method-override x-http-method x-method-override";
const CLOUDFRONT_HEADERS: &str = "allViewerAndWhitelistCloudFront CloudFront-Forwarded-Proto CloudFront-Is-Android-Viewer \
    CloudFront-Is-Desktop-Viewer CloudFront-Is-IOS-Viewer CloudFront-Is-Mobile-Viewer CloudFront-Is-SmartTV-Viewer \
    CloudFront-Is-Tablet-Viewer CloudFront-Viewer-Address CloudFront-Viewer-ASN CloudFront-Viewer-City CloudFront-Viewer-Country \
    CloudFront-Viewer-Country-Name CloudFront-Viewer-Country-Region CloudFront-Viewer-Country-Region-Name \
    CloudFront-Viewer-Http-Version CloudFront-Viewer-Latitude CloudFront-Viewer-Longitude CloudFront-Viewer-Metro-Code \
    CloudFront-Viewer-Postal-Code CloudFront-Viewer-Time-Zone CloudFront-Viewer-TLS";

pub(crate) const CACHE: Kind = Kind {
    name: "cache policy",
    id: Some(("Id", "{uuid}")),
    changed: r#"{ "ETag": "ET{HEX16}", "LastModifiedTime": "{now}", "Name": "{CachePolicyConfig.Name}" }"#,
    defaults: r#"{ "CachePolicyConfig": { "DefaultTTL": 86400, "MaxTTL": 31536000 } }"#,
    built_in: |_| managed_cache_policies(),
    unique: &["Name"],
    missing: ("NoSuchCachePolicy", "The specified cache policy does not exist."),
    exists: ("CachePolicyAlreadyExists", "Another cache policy with the same name already exists."),
    promises: "chooses the cache key and the times to live",
    ..VERSIONED
};

pub(crate) const ORIGIN_REQUEST: Kind = Kind {
    name: "origin request policy",
    id: Some(("Id", "{uuid}")),
    changed: r#"{ "ETag": "ET{HEX16}", "LastModifiedTime": "{now}", "Name": "{OriginRequestPolicyConfig.Name}" }"#,
    built_in: |_| managed_origin_request_policies(),
    unique: &["Name"],
    missing: ("NoSuchOriginRequestPolicy", "The specified origin request policy does not exist."),
    exists: ("OriginRequestPolicyAlreadyExists", "Another origin request policy with the same name already exists."),
    promises: "chooses the headers, cookies and queries that the origin gets",
    ..VERSIONED
};

pub(crate) const RESPONSE_HEADERS: Kind = Kind {
    name: "response headers policy",
    id: Some(("Id", "{uuid}")),
    changed: r#"{ "ETag": "ET{HEX16}", "LastModifiedTime": "{now}", "Name": "{ResponseHeadersPolicyConfig.Name}" }"#,
    built_in: |_| managed_response_headers_policies(),
    unique: &["Name"],
    missing: ("NoSuchResponseHeadersPolicy", "The specified response headers policy does not exist."),
    exists: (
        "ResponseHeadersPolicyAlreadyExists",
        "Another response headers policy with the same name already exists.",
    ),
    promises: "adds and removes headers",
    ..VERSIONED
};

pub(crate) fn list(records: &Records<'_>, kind: &Kind, noun: &str, request: &Members) -> Answered {
    let type_of = |policy: &Record| if records.named(kind, &policy.members).is_ok() { "custom" } else { "managed" };
    let mut policies = reads::all(records, kind);
    policies.retain(|policy| ["", type_of(policy)].contains(&text(request, "Type")));
    let summary = |policy: Record| set(json!({ "Type": type_of(&policy), noun: policy.members }));
    let page = list_page(records, kind, request, policies, summary)?;
    Ok(set(json!({ format!("{noun}List"): page })))
}

fn managed(field: &str, id: &str, name: &str, mut config: Value) -> Members {
    config["Name"] = name.into();
    set(json!({ "Id": id, "ETag": "E23ZP02F085DFQ", "LastModifiedTime": 0, field: config }))
}

/// The headers, the cookies and the query strings of a policy. Each selection is a behaviour, followed by any names.
fn forwarded(selections: [&str; 3]) -> Value {
    let configs = ["Header", "Cookie", "QueryString"].into_iter().zip(selections).map(|(noun, selection)| {
        let words: Vec<&str> = selection.split(' ').collect();
        let config = json!({ format!("{noun}Behavior"): words[0], format!("{noun}s"): counted(&words[1..]) });
        (format!("{noun}sConfig"), config)
    });
    configs.collect()
}

fn managed_cache_policies() -> Vec<Members> {
    let policy = |id: &str, name: &str, [min, default, max]: [u32; 3], encodings: &str, selections: [&str; 3]| {
        let mut key = forwarded(selections);
        key["EnableAcceptEncodingGzip"] = encodings.contains("gzip").into();
        key["EnableAcceptEncodingBrotli"] = encodings.contains("br").into();
        let config = json!({ "MinTTL": min, "DefaultTTL": default, "MaxTTL": max, "ParametersInCacheKeyAndForwardedToOrigin": key });
        managed("CachePolicyConfig", id, name, config)
    };
    let optimized = [1, DAY_SECONDS, YEAR_SECONDS];
    vec![
        policy("658327ea-f89d-4fab-a63d-7e88639e58f6", "Managed-CachingOptimized", optimized, "gzip br", ["none"; 3]),
        policy("4135ea2d-6df8-44a3-9df3-4b5a84be39ad", "Managed-CachingDisabled", [0; 3], "", ["none"; 3]),
        policy(
            "b2884449-e4de-46a7-ac36-70bc7f1ddd6d",
            "Managed-CachingOptimizedForUncompressedObjects",
            optimized,
            "",
            ["none"; 3],
        ),
        policy(
            "08627262-05a9-4f76-9ded-b50ca2e3a84f",
            "Managed-Elemental-MediaPackage",
            [0, DAY_SECONDS, YEAR_SECONDS],
            "gzip",
            ["whitelist origin", "none", "whitelist aws.manifestfilter start end m"],
        ),
        policy(
            "2e54312d-136d-493c-8eb9-b001f22f67d2",
            "Managed-Amplify",
            [2, 2, 600],
            "gzip br",
            ["whitelist Authorization CloudFront-Viewer-Country Host", "all", "all"],
        ),
        policy(
            "83da9c7e-98b4-4e11-a168-04f0df8e2c65",
            "UseOriginCacheControlHeaders",
            [0, 0, YEAR_SECONDS],
            "gzip br",
            [ORIGIN_CACHE_HEADERS, "all", "none"],
        ),
        policy(
            "4cc15a8a-d715-48a4-82b8-cc0b614638fe",
            "UseOriginCacheControlHeaders-QueryStrings",
            [0, 0, YEAR_SECONDS],
            "gzip br",
            [ORIGIN_CACHE_HEADERS, "all", "all"],
        ),
    ]
}

fn managed_origin_request_policies() -> Vec<Members> {
    let policy = |id: &str, name: &str, selections: [&str; 3]| {
        managed("OriginRequestPolicyConfig", id, &format!("Managed-{name}"), forwarded(selections))
    };
    let cors = "whitelist origin access-control-request-headers access-control-request-method";
    vec![
        policy("216adef6-5c7f-47e4-b989-5492eafa07d3", "AllViewer", ["allViewer", "all", "all"]),
        policy(
            "33f36d7e-f396-46d9-90e0-52428a34d9dc",
            "AllViewerAndCloudFrontHeaders-2022-06",
            [CLOUDFRONT_HEADERS, "all", "all"],
        ),
        policy("b689b0a8-53d0-40ab-baf2-68738e2966ac", "AllViewerExceptHostHeader", ["allExcept host", "all", "all"]),
        policy("59781a5b-3903-41f3-afcb-af62929ccde1", "CORS-CustomOrigin", ["whitelist origin", "none", "none"]),
        policy("88a5eaf4-2fd4-4709-b370-b4c650ea3fcf", "CORS-S3Origin", [cors, "none", "none"]),
        policy(
            "775133bc-15f2-49f9-abea-afb2e0bf67d2",
            "Elemental-MediaTailor-PersonalizedManifests",
            [&format!("{cors} user-agent x-forwarded-for"), "none", "all"],
        ),
        policy("bf0718e1-ba1e-49d1-88b1-f726733018ae", "HostHeaderOnly", ["whitelist host", "none", "none"]),
        policy(
            "acba4595-bd28-49b8-b9fe-13317c0390fa",
            "UserAgentRefererHeaders",
            ["whitelist referer user-agent", "none", "none"],
        ),
    ]
}

fn managed_response_headers_policies() -> Vec<Members> {
    let cors = |methods: &[&str], exposed: &[&str]| {
        json!({
            "AccessControlAllowOrigins": counted(&["*"]), "AccessControlAllowHeaders": { "Quantity": 0, "Items": [] },
            "AccessControlAllowMethods": counted(methods), "AccessControlExposeHeaders": counted(exposed),
            "AccessControlAllowCredentials": false, "OriginOverride": false,
        })
    };
    let simple = cors(&[], &[]);
    let preflight = cors(&["GET", "HEAD", "PUT", "POST", "PATCH", "DELETE", "OPTIONS"], &["*"]);
    let security = json!({
        "XSSProtection": { "Override": false, "Protection": true, "ModeBlock": true },
        "FrameOptions": { "Override": false, "FrameOption": "SAMEORIGIN" },
        "ReferrerPolicy": { "Override": false, "ReferrerPolicy": "strict-origin-when-cross-origin" },
        "ContentTypeOptions": { "Override": true },
        "StrictTransportSecurity": { "Override": false, "AccessControlMaxAgeSec": YEAR_SECONDS },
    });
    let policy = |id: &str, name: &str, cors: Option<&Value>, security: Option<&Value>| {
        let config = set(json!({ "CorsConfig": cors, "SecurityHeadersConfig": security }));
        managed("ResponseHeadersPolicyConfig", id, &format!("Managed-{name}"), config.into())
    };
    vec![
        policy("60669652-455b-4ae9-85a4-c4c02393f86c", "SimpleCORS", Some(&simple), None),
        policy("5cc3b908-e619-4b99-88e5-2cf7f45965bd", "CORS-With-Preflight", Some(&preflight), None),
        policy("67f7725c-6f97-4210-82d7-5512b31e9d03", "SecurityHeadersPolicy", None, Some(&security)),
        policy(
            "e61eb60c-9c35-4d20-a928-2b84e02af89c",
            "CORS-and-SecurityHeadersPolicy",
            Some(&simple),
            Some(&security),
        ),
        policy(
            "eaab4381-ed33-4a86-88ca-d9558dc6cd63",
            "CORS-with-preflight-and-SecurityHeadersPolicy",
            Some(&preflight),
            Some(&security),
        ),
    ]
}
