//! What a behaviour and its policies make an edge cache, forward and add.

use drydock_proto::edge::{CacheBehavior, GatewayCors, NameSelection, RequestValues};
use drydock_world::{World, done, refused, text};
use serde_json::{Value, json};

use crate::support::{listed, served_behavior, with};

const CACHING_OPTIMIZED: &str = "658327ea-f89d-4fab-a63d-7e88639e58f6";
const CACHING_DISABLED: &str = "4135ea2d-6df8-44a3-9df3-4b5a84be39ad";
const AMPLIFY: &str = "2e54312d-136d-493c-8eb9-b001f22f67d2";
const ALL_VIEWER_EXCEPT_HOST: &str = "b689b0a8-53d0-40ab-baf2-68738e2966ac";
const PREFLIGHT_AND_SECURITY: &str = "eaab4381-ed33-4a86-88ca-d9558dc6cd63";
const DAY: u64 = 86_400;
const YEAR: u64 = 31_536_000;

fn lifetimes(behavior: &CacheBehavior) -> [u64; 3] {
    [behavior.min_ttl_s, behavior.default_ttl_s, behavior.max_ttl_s]
}

/// The headers, the cookies and the query. `*` stands for all names except those that follow it.
fn selected(values: Option<&RequestValues>) -> [String; 3] {
    let RequestValues { headers, cookies, query } = values.unwrap().clone();
    [headers, cookies, query].map(|selection| {
        let NameSelection { is_inverted, names } = selection.unwrap_or_default();
        format!("{}{}", if is_inverted { "*" } else { "" }, names.join(" "))
    })
}

fn added(behavior: &CacheBehavior) -> Vec<String> {
    let headers = behavior.response_headers.iter().flat_map(|policy| &policy.added);
    headers.map(|one| format!("{}{}: {}", if one.overrides { "!" } else { "" }, one.name, one.value)).collect()
}

fn with_legacy_values(values: Value, fields: Value) -> CacheBehavior {
    let values = with(&json!({ "QueryString": false, "Cookies": { "Forward": "none" } }), &values);
    served_behavior(&mut crate::world(), with(&json!({ "ForwardedValues": values }), &fields))
}

fn with_response_policy(world: &mut World, config: Value) -> CacheBehavior {
    let request = json!({ "ResponseHeadersPolicyConfig": with(&json!({ "Name": "own" }), &config) });
    let id = text(&done(world, "cloudfront:CreateResponseHeadersPolicy", request), "/ResponseHeadersPolicy/Id");
    served_behavior(world, json!({ "ResponseHeadersPolicyId": id }))
}

#[test]
fn managed_policies_choose_the_key_the_lifetimes_and_what_is_forwarded() {
    let world = &mut crate::world();
    let optimized = served_behavior(world, json!({ "CachePolicyId": CACHING_OPTIMIZED }));
    assert_eq!(lifetimes(&optimized), [1, DAY, YEAR]);
    assert_eq!(selected(optimized.in_key.as_ref()), ["", "", ""]);
    assert!(optimized.accepts_gzip && optimized.accepts_brotli && !optimized.is_legacy);
    assert_eq!(optimized.forwarded, None);

    let amplify = served_behavior(world, json!({ "CachePolicyId": AMPLIFY }));
    assert_eq!(selected(amplify.in_key.as_ref()), ["authorization cloudfront-viewer-country host", "*", "*"]);
    assert_eq!(amplify.generated_headers, ["cloudfront-viewer-country"]);

    let policies = json!({ "CachePolicyId": CACHING_DISABLED, "OriginRequestPolicyId": ALL_VIEWER_EXCEPT_HOST });
    let api = served_behavior(world, policies);
    assert_eq!(lifetimes(&api), [0; 3]);
    assert_eq!(selected(api.forwarded.as_ref()), ["*host", "*", "*"]);
    assert!(api.unsupported.is_empty());
}

#[test]
fn an_unknown_policy_turns_the_cache_off_and_is_named() {
    let policies =
        json!({ "CachePolicyId": CACHING_OPTIMIZED, "OriginRequestPolicyId": "a", "ResponseHeadersPolicyId": "b" });
    let behavior = served_behavior(&mut crate::world(), policies);
    assert_eq!(lifetimes(&behavior), [0; 3]);
    assert_eq!(selected(behavior.forwarded.as_ref()), ["*", "*", "*"]);
    assert_eq!(behavior.unsupported, ["the unknown origin request policy a", "the unknown response headers policy b"]);
}

#[test]
fn legacy_values_forward_the_whole_query_but_key_only_the_listed_parameters() {
    let values = json!({
        "QueryString": true, "QueryStringCacheKeys": listed(json!(["page"])),
        "Headers": listed(json!(["Accept-Encoding", "CloudFront-Is-Mobile-Viewer"])),
        "Cookies": { "Forward": "whitelist", "WhitelistedNames": listed(json!(["Session"])) },
    });
    let behavior = with_legacy_values(values, json!({ "MinTTL": 2 * DAY }));
    assert_eq!(selected(behavior.in_key.as_ref()), ["accept-encoding cloudfront-is-mobile-viewer", "Session", "page"]);
    assert_eq!(selected(behavior.forwarded.as_ref()), ["", "", "*"]);
    assert_eq!(behavior.generated_headers, ["cloudfront-is-mobile-viewer"]);
    assert_eq!(lifetimes(&behavior), [2 * DAY, 2 * DAY, YEAR]);
    assert!(behavior.is_legacy && !behavior.accepts_gzip);

    let plain = with_legacy_values(json!({}), json!({ "DefaultTTL": 5, "MaxTTL": 7 }));
    assert_eq!((lifetimes(&plain), plain.accepts_gzip), ([0, 5, 7], true));
    assert_eq!(selected(plain.in_key.as_ref()), ["", "", ""]);
}

#[test]
fn forwarding_all_headers_turns_the_cache_off() {
    let values = json!({ "QueryString": true, "Headers": listed(json!(["*"])), "Cookies": { "Forward": "all" } });
    let behavior = with_legacy_values(values, json!({ "MinTTL": 5 }));
    assert_eq!(selected(behavior.in_key.as_ref()), ["*", "*", "*"]);
    assert_eq!(lifetimes(&behavior), [0; 3]);
    assert_eq!(behavior.generated_headers, ["cloudfront-forwarded-proto"]);
}

#[test]
fn options_are_cached_only_on_request() {
    let world = &mut crate::world();
    assert_eq!(served_behavior(world, json!({})).methods, ["GET", "HEAD"]);
    for (cached, expected) in [(json!(["GET", "HEAD"]), false), (json!(["GET", "HEAD", "OPTIONS"]), true)] {
        let methods = with(&listed(json!(["GET", "HEAD", "OPTIONS"])), &json!({ "CachedMethods": listed(cached) }));
        let behavior = served_behavior(world, json!({ "AllowedMethods": methods }));
        assert_eq!((behavior.methods.len(), behavior.caches_options), (3, expected));
    }
}

#[test]
fn each_missing_feature_is_named() {
    let (world, enabled) = (&mut crate::world(), json!({ "Enabled": true, "Quantity": 0 }));
    let function = |field: &str| listed(json!([{ field: "f", "EventType": "viewer-request" }]));
    for (fields, expected, needs_signature) in [
        (json!({ "TrustedSigners": enabled }), "the check of signed URLs and cookies", true),
        (json!({ "TrustedKeyGroups": enabled }), "the check of signed URLs and cookies", true),
        (json!({ "FunctionAssociations": function("FunctionARN") }), "the function f", false),
        (json!({ "LambdaFunctionAssociations": function("LambdaFunctionARN") }), "the function f", false),
        (json!({ "FieldLevelEncryptionId": "e" }), "field-level encryption", false),
    ] {
        let behavior = served_behavior(world, fields);
        assert_eq!(behavior.unsupported, [expected]);
        assert_eq!(behavior.needs_signature, needs_signature);
    }
}

#[test]
fn the_managed_response_policy_adds_its_security_headers() {
    let behavior = served_behavior(&mut crate::world(), json!({ "ResponseHeadersPolicyId": PREFLIGHT_AND_SECURITY }));
    let expected = [
        "x-xss-protection: 1; mode=block",
        "x-frame-options: SAMEORIGIN",
        "referrer-policy: strict-origin-when-cross-origin",
        "!x-content-type-options: nosniff",
        "strict-transport-security: max-age=31536000",
    ];
    assert_eq!(added(&behavior), expected);
    assert_eq!(behavior.response_headers.unwrap().cors.unwrap().origins, ["*"]);
}

#[test]
fn a_response_policy_adds_and_removes_its_own_headers_and_stays_while_it_is_used() {
    let world = &mut crate::world();
    let config = json!({
        "SecurityHeadersConfig": {
            "XSSProtection": { "Override": true, "Protection": true, "ReportUri": "/r" },
            "StrictTransportSecurity": { "Override": true, "AccessControlMaxAgeSec": 9, "IncludeSubdomains": true, "Preload": true },
        },
        "CustomHeadersConfig": listed(json!([{ "Header": "x-team", "Value": "web", "Override": false }])),
        "RemoveHeadersConfig": listed(json!([{ "Header": "server" }])),
        "CorsConfig": {
            "AccessControlAllowOrigins": listed(json!(["a.test"])), "AccessControlAllowMethods": listed(json!(["PUT"])),
            "AccessControlAllowHeaders": listed(json!(["x-in"])), "AccessControlExposeHeaders": listed(json!(["x-out"])),
            "AccessControlAllowCredentials": true, "AccessControlMaxAgeSec": 60, "OriginOverride": true,
        },
    });
    let behavior = with_response_policy(world, config);
    let transport = "!strict-transport-security: max-age=9; includeSubDomains; preload";
    assert_eq!(added(&behavior), ["!x-xss-protection: 1; report=/r", transport, "x-team: web"]);
    let policy = behavior.response_headers.unwrap();
    let [origins, methods, headers, exposed_headers] =
        ["a.test", "PUT", "x-in", "x-out"].map(|one| vec![one.to_owned()]);
    let cors =
        GatewayCors { origins, methods, headers, exposed_headers, allows_credentials: true, max_age_seconds: 60 };
    assert_eq!((policy.removed, policy.cors, policy.cors_overrides), (vec!["server".to_owned()], Some(cors), true));

    let own = done(world, "cloudfront:ListResponseHeadersPolicies", json!({ "Type": "custom" }));
    assert_eq!(own["ResponseHeadersPolicyList"]["Quantity"], 1);
    let id = text(&own, "/ResponseHeadersPolicyList/Items/0/ResponseHeadersPolicy/Id");
    let version = done(world, "cloudfront:GetResponseHeadersPolicy", json!({ "Id": id }))["ETag"].take();
    let deletion = json!({ "Id": id, "IfMatch": version });
    refused(world, "cloudfront:DeleteResponseHeadersPolicy", deletion, "ResponseHeadersPolicyInUse");
}
