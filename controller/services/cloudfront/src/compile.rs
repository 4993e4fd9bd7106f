//! Joins a distribution with its policies and its origins, into the form in which edges serve it. Changes nothing.

use drydock_kit::frontends::Frontend;
use drydock_kit::table::Records;
use drydock_kit::{Scope, State};
use drydock_proto::edge::origin::Target;
use drydock_proto::edge::{self, CacheBehavior, ErrorPage, NameSelection, OriginServer, RequestValues};
use drydock_proto::elasticloadbalancingv2::ProtocolEnum;

use crate::configuration::{
    Behavior, CachePolicy, Choice, Config, Distribution, ErrorResponse, ForwardedValues, Lifetimes, Origin,
    PolicyNames, PolicyValues, ViewerProtocol, field_of,
};
use crate::origins::{Balancer, Bucket, Destination, Finder};
use crate::table::TABLE;
use crate::{frontends, policies, response_headers};

/// AWS's defaults, in seconds.
const READ_TIMEOUT_S: u32 = 30;
const ERROR_TTL_S: u64 = 10;
/// The start of the names of the headers that CloudFront can add to a request.
const GENERATED: &str = "cloudfront-";

/// The distribution of a frontend.
///
/// # Errors
/// A clause that says why the distribution can't be served.
pub fn distribution(finder: &Finder<'_>, scope: &Scope, frontend: &Frontend) -> Result<edge::Distribution, String> {
    let state = finder.state();
    let config = config_of(state, scope, frontend)?;
    let records = Records::new(&TABLE, state, scope);
    let origins: Vec<edge::Origin> = config.origins.items.iter().map(|one| origin(finder, scope, one)).collect();
    let with_origins = |one: &Behavior| {
        let compiled = |wanted: &Origin| origins.iter().find(|origin| origin.id == wanted.id).cloned();
        let statuses = config.group_of(one).into_iter().flat_map(|group| &group.failover_criteria.status_codes.items);
        CacheBehavior {
            origins: config.origins_of(one).into_iter().filter_map(compiled).collect(),
            failover_statuses: statuses.filter_map(|status| u32::try_from(*status).ok()).collect(),
            ..behavior_in(&records, one)
        }
    };
    Ok(edge::Distribution {
        arn: frontend.arn.clone(),
        dns_name: frontend.dns_name.clone(),
        aliases: frontend.aliases.clone(),
        is_enabled: config.enabled,
        default_root_object: config.default_root_object.clone(),
        behaviors: config.behaviors().map(with_origins).collect(),
        error_pages: config.custom_error_responses.items.iter().filter_map(error_page).collect(),
        invalidations: frontend.invalidations.clone(),
        skips_unsupported: false,
        admits_unsigned_requests: false,
    })
}

/// The bucket behind one origin of a frontend. `None` if that origin isn't a bucket.
#[must_use]
pub fn bucket(state: &State, scope: &Scope, frontend: &Frontend, origin_id: &str) -> Option<Bucket> {
    let config = config_of(state, scope, frontend).ok()?;
    let origin = config.origins.items.iter().find(|origin| origin.id == origin_id)?;
    match Finder::new(state).destination(scope, origin) {
        Destination::Bucket(bucket) => Some(bucket),
        _ => None,
    }
}

fn config_of(state: &State, scope: &Scope, frontend: &Frontend) -> Result<Config, String> {
    let row = frontends::row(state, scope, &frontend.name).ok_or("the distribution doesn't exist")?;
    Ok(Distribution::read(&row)?.config)
}

/// A behaviour with its policies, but without its origins.
#[must_use]
pub fn behavior(state: &State, scope: &Scope, behavior: &Behavior) -> CacheBehavior {
    behavior_in(&Records::new(&TABLE, state, scope), behavior)
}

fn behavior_in(records: &Records<'_>, behavior: &Behavior) -> CacheBehavior {
    let viewer_protocol = match behavior.viewer_protocol_policy {
        ViewerProtocol::AllowAll => edge::ViewerProtocol::AllowAll,
        ViewerProtocol::HttpsOnly => edge::ViewerProtocol::HttpsOnly,
        ViewerProtocol::RedirectToHttps => edge::ViewerProtocol::RedirectToHttps,
    };
    let methods = &behavior.allowed_methods;
    let mut compiled = CacheBehavior {
        path_pattern: behavior.path_pattern.clone().unwrap_or_else(|| "*".to_owned()),
        viewer_protocol: viewer_protocol.into(),
        methods: if methods.items.is_empty() {
            vec!["GET".to_owned(), "HEAD".to_owned()]
        } else {
            methods.items.clone()
        },
        caches_options: methods.cached_methods.items.iter().any(|method| method == "OPTIONS"),
        needs_signature: behavior.trusted_signers.enabled || behavior.trusted_key_groups.enabled,
        unsupported: behavior.functions().map(|arn| format!("the function {arn}")).collect(),
        ..CacheBehavior::default()
    };
    if compiled.needs_signature {
        compiled.unsupported.push("the check of signed URLs and cookies".to_owned());
    }
    if !behavior.field_level_encryption_id.is_empty() {
        compiled.unsupported.push("field-level encryption".to_owned());
    }
    if behavior.cache_policy_id.is_empty() {
        add_forwarded_values(&mut compiled, &behavior.forwarded_values, behavior.lifetimes);
    }
    add_policies(&mut compiled, records, behavior);
    compiled
}

/// A policy that the cluster lacks belongs to a real account. In its place, nothing is cached and everything is forwarded.
fn add_policies(compiled: &mut CacheBehavior, records: &Records<'_>, behavior: &Behavior) {
    let mut unknown = Vec::new();
    if let Some(id) = named(&behavior.cache_policy_id) {
        match field_of::<CachePolicy>(records, policies::CACHE.name, id, "CachePolicyConfig") {
            Some(CachePolicy { lifetimes, key }) => {
                set_lifetimes(compiled, lifetimes);
                compiled.accepts_gzip = key.enable_accept_encoding_gzip;
                compiled.accepts_brotli = key.enable_accept_encoding_brotli;
                compiled.generated_headers.extend(generated(&key.headers_config));
                compiled.in_key = Some(values(&key));
            }
            None => unknown.push((policies::CACHE.name, id)),
        }
    }
    if let Some(id) = named(&behavior.origin_request_policy_id) {
        match field_of::<PolicyValues>(records, policies::ORIGIN_REQUEST.name, id, "OriginRequestPolicyConfig") {
            Some(policy) => {
                compiled.generated_headers.extend(generated(&policy.headers_config));
                compiled.forwarded = Some(values(&policy));
            }
            None => unknown.push((policies::ORIGIN_REQUEST.name, id)),
        }
    }
    if !unknown.is_empty() {
        let all = || Some(selection(Choice::All, &[]));
        compiled.forwarded = Some(RequestValues { headers: all(), cookies: all(), query: all() });
        (compiled.min_ttl_s, compiled.default_ttl_s, compiled.max_ttl_s) = (0, 0, 0);
    }
    if let Some(id) = named(&behavior.response_headers_policy_id) {
        compiled.response_headers = response_headers::of_policy(records, id);
        unknown.extend(compiled.response_headers.is_none().then_some((policies::RESPONSE_HEADERS.name, id)));
    }
    compiled.unsupported.extend(unknown.into_iter().map(|(kind, id)| format!("the unknown {kind} {id}")));
}

fn named(id: &str) -> Option<&str> {
    Some(id).filter(|id| !id.is_empty())
}

fn add_forwarded_values(compiled: &mut CacheBehavior, forwarded: &ForwardedValues, lifetimes: Lifetimes) {
    let headers = lowered(&forwarded.headers.items);
    let has_all_headers = headers.iter().any(|name| name == "*");
    let keys = &forwarded.query_string_cache_keys.items;
    let query_in_key = match (forwarded.query_string, keys.is_empty()) {
        (false, _) => Choice::None,
        (true, true) => Choice::All,
        (true, false) => Choice::Whitelist,
    };
    // Forwarding all headers turns the cache off.
    if !has_all_headers {
        set_lifetimes(compiled, lifetimes);
        compiled.accepts_gzip = !headers.iter().any(|name| name == "accept-encoding");
    }
    compiled.is_legacy = true;
    compiled.generated_headers.extend(headers.iter().filter(|name| name.starts_with(GENERATED)).cloned());
    if has_all_headers {
        compiled.generated_headers.push(format!("{GENERATED}forwarded-proto"));
    }
    compiled.in_key = Some(RequestValues {
        headers: Some(selection(if has_all_headers { Choice::All } else { Choice::Whitelist }, &headers)),
        cookies: Some(selection(forwarded.cookies.forward, &forwarded.cookies.whitelisted_names.items)),
        query: Some(selection(query_in_key, keys)),
    });
    let query = forwarded.query_string.then(|| selection(Choice::All, &[]));
    compiled.forwarded = Some(RequestValues { query, ..RequestValues::default() });
}

fn seconds(given: i64) -> u64 {
    u64::try_from(given).unwrap_or(0)
}

/// A time that isn't given is AWS's default, but never less than the time before it.
fn set_lifetimes(compiled: &mut CacheBehavior, lifetimes: Lifetimes) {
    compiled.min_ttl_s = seconds(lifetimes.min);
    compiled.default_ttl_s = lifetimes.default.map_or(compiled.min_ttl_s.max(policies::DAY_SECONDS.into()), seconds);
    compiled.max_ttl_s = lifetimes.max.map_or(compiled.default_ttl_s.max(policies::YEAR_SECONDS.into()), seconds);
}

fn lowered(names: &[String]) -> Vec<String> {
    names.iter().map(|name| name.to_ascii_lowercase()).collect()
}

fn selection(choice: Choice, names: &[String]) -> NameSelection {
    let names = if matches!(choice, Choice::Whitelist | Choice::AllExcept) { names.to_vec() } else { Vec::new() };
    NameSelection { is_inverted: matches!(choice, Choice::All | Choice::AllExcept), names }
}

fn values(policy: &PolicyValues) -> RequestValues {
    let PolicyValues { headers_config: headers, cookies_config: cookies, query_strings_config: query, .. } = policy;
    RequestValues {
        headers: Some(selection(headers.choice, &lowered(&headers.names.items))),
        cookies: Some(selection(cookies.choice, &cookies.names.items)),
        query: Some(selection(query.choice, &query.names.items)),
    }
}

fn generated(headers: &PolicyNames) -> Vec<String> {
    let mut names = lowered(&headers.names.items);
    names.retain(|name| name.starts_with(GENERATED) && matches!(headers.choice, Choice::Whitelist | Choice::All));
    names
}

fn origin(finder: &Finder<'_>, scope: &Scope, origin: &Origin) -> edge::Origin {
    let state = finder.state();
    let target = match finder.destination(scope, origin) {
        Destination::Balancer(balancer) => Some(Target::Server(OriginServer {
            for_http_viewers: listener_for(state, &balancer, false),
            for_https_viewers: listener_for(state, &balancer, true),
        })),
        Destination::Gateway(arn) => {
            Some(Target::Server(OriginServer { for_http_viewers: arn.clone(), for_https_viewers: arn }))
        }
        Destination::Bucket(bucket) => Some(Target::Bucket(bucket.name)),
        Destination::Outside => None,
    };
    let of_server = origin.custom_origin_config.as_ref().and_then(|connection| connection.origin_read_timeout);
    let timeout = of_server.or_else(|| origin.vpc_origin_config.as_ref()?.origin_read_timeout);
    let headers = origin.custom_headers.items.iter();
    edge::Origin {
        id: origin.id.clone(),
        domain_name: origin.domain_name.trim_start_matches("http://").trim_end_matches('/').to_owned(),
        path: origin.origin_path.trim_end_matches('/').to_owned(),
        custom_headers: headers.map(|header| (header.header_name.clone(), header.header_value.clone())).collect(),
        read_timeout_s: timeout
            .and_then(|given| u32::try_from(given).ok())
            .filter(|given| *given > 0)
            .unwrap_or(READ_TIMEOUT_S),
        target,
    }
}

/// Empty unless a listener at the origin's port speaks the origin's protocol.
fn listener_for(state: &State, balancer: &Balancer, viewer_uses_https: bool) -> String {
    let (port, uses_https) = balancer.port_for(viewer_uses_https);
    let listener = balancer.listener(state, port).filter(|listener| match listener.protocol() {
        ProtocolEnum::Https | ProtocolEnum::Tls => uses_https,
        ProtocolEnum::Http | ProtocolEnum::Tcp | ProtocolEnum::TcpUdp => !uses_https,
        _ => false,
    });
    listener.and_then(|listener| listener.listener_arn).unwrap_or_default()
}

fn error_page(response: &ErrorResponse) -> Option<ErrorPage> {
    let status = u32::try_from(response.error_code).ok()?;
    Some(ErrorPage {
        status,
        path: response.response_page_path.clone(),
        response_status: response.response_code.parse().ok().filter(|code| *code > 0).unwrap_or(status),
        min_ttl_s: response.min_ttl.map_or(ERROR_TTL_S, seconds),
    })
}
