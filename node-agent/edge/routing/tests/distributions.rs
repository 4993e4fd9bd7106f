//! What a distribution forwards, caches and returns.

use drydock_proto::edge::{
    self, AddedHeader, CacheBehavior, ErrorPage, GatewayCors, InvalidationBatch, Invalidations, NameSelection, Origin,
    RequestValues, ResponseHeaders, ViewerProtocol,
};
use drydock_routing::distribution::{Cache, Found, Source, Visit};
use http::{HeaderMap, HeaderValue, StatusCode};

use crate::world::{Ask, NOW, World, fixed, rule, table};

const HOST: &str = "host: d1.cloudfront.net";
/// A request with this header arrives with TLS.
const RELAYED: &str = "x-drydock-plain: true";
const ID: HeaderValue = HeaderValue::from_static("id");

fn only(names: &[&str]) -> NameSelection {
    NameSelection { is_inverted: false, names: names.iter().map(ToString::to_string).collect() }
}

fn values(headers: &[&str], cookies: &[&str], query: &[&str]) -> RequestValues {
    RequestValues { headers: Some(only(headers)), cookies: Some(only(cookies)), query: Some(only(query)) }
}

fn everything() -> RequestValues {
    let all = Some(NameSelection { is_inverted: true, names: Vec::new() });
    RequestValues { headers: all.clone(), cookies: all.clone(), query: all }
}

fn behavior() -> CacheBehavior {
    CacheBehavior {
        path_pattern: "*".into(),
        methods: ["GET", "HEAD", "OPTIONS", "POST"].map(String::from).into(),
        origins: vec![Origin { domain_name: "origin.test".into(), ..Origin::default() }],
        default_ttl_s: 100,
        max_ttl_s: 1_000,
        ..CacheBehavior::default()
    }
}

fn row(behaviors: Vec<CacheBehavior>) -> edge::Distribution {
    let aliases = vec!["shop.test".into(), "*.cdn.test".into()];
    edge::Distribution {
        dns_name: "d1.cloudfront.net".into(),
        aliases,
        is_enabled: true,
        behaviors,
        ..Default::default()
    }
}

/// The error is the status of the distribution's own response.
fn visit<T>(
    row: &edge::Distribution,
    line: &str,
    headers: &[&str],
    then: impl FnOnce(&Visit<'_>) -> T,
) -> Result<T, u16> {
    let mut table = table(&[], vec![rule("default", Vec::new(), fixed("500"))], Vec::new());
    table.load_balancers[0].listeners[0].distribution = Some(row.clone());
    let host = (!headers.iter().any(|header| header.starts_with("host:"))).then_some(HOST);
    let (world, ask) = (World::new(&table), Ask::new(line, &[host.as_slice(), headers].concat()));
    let visited = world.listener().distribution.as_ref().unwrap().visit(ask.request(), headers.contains(&RELAYED));
    visited.map(|visit| then(&visit)).map_err(|own| own.status().as_u16())
}

fn lines(headers: &HeaderMap) -> Vec<String> {
    let mut lines: Vec<String> =
        headers.iter().map(|(name, value)| format!("{name}: {}", value.to_str().unwrap())).collect();
    lines.sort();
    lines
}

/// The origin's target, and then its headers without those that CloudFront always adds.
fn forwarded(behavior: CacheBehavior, line: &str, headers: &[&str]) -> Vec<String> {
    let read = |visit: &Visit<'_>| {
        let origin = &visit.behavior.origins[0];
        let mut headers = visit.origin_headers(origin, &ID);
        for name in ["via", "x-amz-cf-id", "x-forwarded-for", "user-agent"] {
            assert!(headers.remove(name).is_some(), "{name}");
        }
        [vec![visit.origin_target(origin).unwrap().to_string()], lines(&headers)].concat()
    };
    visit(&row(vec![behavior]), line, headers, read).unwrap()
}

fn store(cache: &mut Cache, row: &edge::Distribution, line: &str, request: &[&str], status: u16, response: &[&str]) {
    let keep = |visit: &Visit<'_>| {
        let headers = Ask::new("GET /", response).headers;
        let unstored = visit.cache_key().and_then(|key| visit.unstored(key, status.try_into().unwrap(), &headers, NOW));
        unstored.map(|unstored| cache.store(unstored, b"body".to_vec()))
    };
    visit(row, line, request, keep).unwrap();
}

fn find(
    cache: &mut Cache,
    row: &edge::Distribution,
    line: &str,
    request: &[&str],
    after_s: u64,
) -> Option<http::Response<bytes::Bytes>> {
    let now = NOW + after_s * 1_000;
    let look = |visit: &Visit<'_>| match cache.find(visit, &visit.cache_key()?, now) {
        Found::Fresh(cached) => Some(cached.response(visit, now)),
        Found::Stale(_) | Found::Nothing => None,
    };
    visit(row, line, request, look).unwrap()
}

#[test]
fn the_first_behaviour_whose_pattern_matches_the_normalised_path_is_taken() {
    let patterns = ["api/*", "/*.jp?", "/index.html", "*"];
    let mut row = row(patterns.map(|pattern| CacheBehavior { path_pattern: pattern.into(), ..behavior() }).into());
    row.default_root_object = "index.html".into();
    for (path, expected) in
        [("/api/a.jpg", 0), ("/a/../%61pi/b", 0), ("/API/a", 3), ("/a/b.jpg?c", 1), ("/", 2), ("/a/", 3)]
    {
        let pattern = visit(&row, &format!("GET {path}"), &[], |visit| visit.behavior.path_pattern.clone());
        assert_eq!(pattern.unwrap(), patterns[expected], "{path}");
    }
}

#[test]
fn a_request_that_the_distribution_does_not_take_gets_its_own_response() {
    let status = |row: &edge::Distribution, line, headers: &[&str]| {
        visit(row, line, headers, |_| 0).unwrap_or_else(|status| status)
    };
    let plain = row(vec![behavior()]);
    for host in ["D1.cloudfront.localhost:4566", "shop.test", "a.cdn.test.cloudfront.localhost", "127.31.0.9:8080"] {
        assert_eq!(status(&plain, "GET /", &[&format!("host: {host}")]), 0, "{host}");
    }
    for host in ["other.test", "cdn.test", "d2.cloudfront.localhost"] {
        assert_eq!(status(&plain, "GET /", &[&format!("host: {host}")]), 403, "{host}");
    }
    assert_eq!(status(&plain, "DELETE /", &[]), 403);
    assert_eq!(status(&plain, "GET /", &["content-length: 1"]), 403);
    assert_eq!(status(&edge::Distribution { is_enabled: false, ..plain }, "GET /", &[]), 403);
    let with = |protocol: ViewerProtocol| row(vec![CacheBehavior { viewer_protocol: protocol.into(), ..behavior() }]);
    assert_eq!(status(&with(ViewerProtocol::HttpsOnly), "GET /", &["x-drydock-plain: forged"]), 403);
    assert_eq!(status(&with(ViewerProtocol::RedirectToHttps), "GET /", &[]), 301);
    assert_eq!(status(&with(ViewerProtocol::RedirectToHttps), "POST /", &[]), 307);
    assert_eq!(status(&with(ViewerProtocol::HttpsOnly), "GET /", &[RELAYED]), 0);
}

#[test]
fn an_unsupported_feature_is_refused_or_visibly_skipped() {
    let mut row = row(vec![CacheBehavior { unsupported: vec!["the function f".into()], ..behavior() }]);
    assert_eq!(visit(&row, "GET /", &[], |_| ()), Err(503));
    row.behaviors[0].needs_signature = true;
    assert_eq!(visit(&row, "GET /", &[], |_| ()), Err(403));
    row.skips_unsupported = true;
    assert_eq!(visit(&row, "GET /?a=Key-Pair-Id", &[], |_| ()), Err(403));
    assert_eq!(visit(&row, "GET /?Expires=1&Key-Pair-Id=K", &[], |_| ()), Ok(()));
    assert_eq!(visit(&row, "GET /", &["cookie: a=b; CloudFront-Key-Pair-Id=K"], |_| ()), Ok(()));
    row.admits_unsigned_requests = true;
    assert!(finished(&row, &[], &[]).contains(&"x-drydock-skipped: the function f".to_owned()));
}

#[test]
fn no_spelling_of_a_path_leads_around_a_refusing_behaviour_or_above_the_root() {
    let private = CacheBehavior { path_pattern: "/private/*".into(), unsupported: vec!["f".into()], ..behavior() };
    let row = row(vec![private, behavior()]);
    for path in ["/private%2Fa", "///private/a", "/a/%2e%2e%2fprivate/a"] {
        assert_eq!(visit(&row, &format!("GET {path}"), &[], |_| ()), Err(503), "{path}");
    }
    for (path, expected) in [("/../a", Err(400)), ("/a/.//%2e./..", Err(400)), ("/a/../b%2Fc", Ok(()))] {
        assert_eq!(visit(&row, &format!("GET {path}"), &[], |_| ()), expected, "{path}");
    }
}

#[test]
fn the_origin_gets_only_what_the_policies_select() {
    let request = [
        "cookie: theme=dark; session=1; cart-7=a",
        "accept: */*",
        "authorization: Basic a",
        "x-own: 1",
        "range: bytes=1-",
        "origin: https://other.test",
    ];
    assert_eq!(forwarded(behavior(), "GET /a?b=1&c=2", &request), ["/a", "host: origin.test", "range: bytes=1-"]);
    let selecting = CacheBehavior {
        in_key: Some(values(&["host"], &["session"], &["c"])),
        forwarded: Some(values(&["authorization"], &["cart-*"], &[])),
        ..behavior()
    };
    let expected = ["/a?c=2", "authorization: Basic a", "cookie: cart-7=a; session=1", HOST, "range: bytes=1-"];
    assert_eq!(forwarded(selecting, "GET /a?b=1&c=2", &request), expected);
    assert_eq!(forwarded(behavior(), "POST /", &request[..3]), ["/", "authorization: Basic a", "host: origin.test"]);
    let legacy = CacheBehavior { is_legacy: true, ..behavior() };
    assert_eq!(forwarded(legacy, "GET /", &request[..4]), ["/", "host: origin.test", "x-own: 1"]);
}

#[test]
fn a_viewer_can_forge_neither_cloudfronts_headers_nor_the_origins() {
    let mut behavior = CacheBehavior { forwarded: Some(everything()), ..behavior() };
    behavior.generated_headers = vec!["cloudfront-forwarded-proto".into()];
    behavior.origins[0].path = "/v1".into();
    behavior.origins[0].custom_headers.insert("X-Secret".into(), "own".into());
    let forged = ["x-secret: guess", "cloudfront-viewer-country: XX", "cloudfront-forwarded-proto: https"];
    assert_eq!(
        forwarded(behavior, "GET /a", &forged),
        ["/v1/a", "cloudfront-forwarded-proto: http", HOST, "x-secret: own"]
    );
}

fn finished(row: &edge::Distribution, request: &[&str], response: &[&str]) -> Vec<String> {
    let mut headers = Ask::new("GET /", response).headers;
    visit(row, "GET /", request, |visit| visit.finish(StatusCode::OK, &mut headers, Source::Origin, ID)).unwrap();
    assert_eq!(headers.remove("x-cache").unwrap(), "Miss from cloudfront");
    assert!(headers.remove("via").is_some() && headers.remove("x-amz-cf-id").is_some());
    lines(&headers)
}

#[test]
fn a_local_viewer_keeps_its_name_and_the_origin_sees_that_of_aws() {
    let behavior = CacheBehavior { forwarded: Some(everything()), ..behavior() };
    let local = ["host: shop.test.cloudfront.localhost:5", RELAYED, "origin: http://shop.test.cloudfront.localhost:5"];
    assert_eq!(forwarded(behavior.clone(), "POST /", &local), ["/", "host: shop.test", "origin: https://shop.test"]);
    let row = row(vec![behavior]);
    for (sent, received) in [
        ("location: https://shop.test:443/a?b", "location: http://shop.test.cloudfront.localhost:5/a?b"),
        ("location: https://d1.cloudfront.net/", "location: http://d1.cloudfront.localhost:5/"),
        ("location: https://shop.test.other/", "location: https://shop.test.other/"),
        ("set-cookie: a=1; Domain=.shop.test; Path=/", "set-cookie: a=1; Path=/"),
        ("set-cookie: a=1; Domain=op.test", "set-cookie: a=1; Domain=op.test"),
    ] {
        assert_eq!(finished(&row, &local, &[sent]), [received]);
        assert_eq!(finished(&row, &[], &[sent]), [sent]);
    }
}

#[test]
fn a_behaviour_that_forwards_no_cookie_sets_none() {
    assert_eq!(finished(&row(vec![behavior()]), &[], &["set-cookie: a=1", "set-cookie: b=2"]), [""; 0]);
}

#[test]
fn a_policy_adds_and_removes_response_headers() {
    let added = |name: &str, overrides| AddedHeader { name: name.into(), value: "policy".into(), overrides };
    let cors = GatewayCors { origins: vec!["*.shop.test".into()], ..GatewayCors::default() };
    let policy = ResponseHeaders {
        added: vec![added("A", true), added("B", false)],
        removed: vec!["server".into()],
        cors: Some(cors),
        cors_overrides: false,
    };
    let row = row(vec![CacheBehavior { response_headers: Some(policy), ..behavior() }]);
    assert_eq!(
        finished(&row, &["origin: https://other.test"], &["a: own", "b: own", "server: s"]),
        ["a: policy", "b: own"]
    );
    let allowed = finished(&row, &["origin: https://a.shop.test"], &[]);
    assert_eq!(allowed, ["a: policy", "access-control-allow-origin: https://a.shop.test", "b: policy", "vary: Origin"]);
    let own = "access-control-max-age: 1";
    assert_eq!(finished(&row, &["origin: https://a.shop.test"], &[own]), ["a: policy", own, "b: policy"]);
}

#[test]
fn a_response_is_shared_only_by_requests_with_the_same_key() {
    let in_key = Some(values(&["authorization", "x-a"], &["session"], &["page"]));
    let row = row(vec![CacheBehavior { in_key, forwarded: Some(everything()), accepts_gzip: true, ..behavior() }]);
    let (cache, ann) = (&mut Cache::default(), ["cookie: session=ann; theme=a", "authorization: ann"]);
    store(cache, &row, "GET /a?page=1&from=mail", &ann, 200, &[]);
    assert!(
        find(cache, &row, "GET /a?page=1", &["cookie: theme=b", "cookie: session=ann", ann[1], "x-b: 1"], 0).is_some()
    );
    assert!(find(cache, &row, "HEAD /a?page=1", &ann, 0).unwrap().body().is_empty());
    for (line, headers) in [
        ("GET /a?page=2", &ann[..]),
        ("GET /A?page=1", &ann),
        ("POST /a?page=1", &ann),
        ("OPTIONS /a?page=1", &ann),
        ("GET /a?page=1", &["cookie: session=bob", ann[1]]),
        ("GET /a?page=1", &[ann[0], "authorization: bob"]),
        ("GET /a?page=1", &[ann[0], "x-a: ann"]),
        ("GET /a?page=1", &[ann[0], ann[1], "accept-encoding: br, gzip;q=0.5"]),
        ("GET /a?page=1", &[ann[0], ann[1], "range: bytes=0-1"]),
        ("GET /a?page=1", &[]),
    ] {
        assert!(find(cache, &row, line, headers, 0).is_none(), "{line} {headers:?}");
    }
    let other = edge::Distribution { arn: "other".into(), ..row };
    assert!(find(cache, &other, "GET /a?page=1", &ann, 0).is_none());
}

#[test]
fn a_cookie_is_cached_only_if_the_key_has_it() {
    for (in_key, directive, is_kept) in
        [(&["lang"], "public", false), (&["id"], "public", true), (&["id"], "no-cache=\"Set-Cookie\"", false)]
    {
        let row = row(vec![CacheBehavior {
            in_key: Some(values(&[], in_key, &[])),
            forwarded: Some(everything()),
            ..behavior()
        }]);
        let cache = &mut Cache::default();
        store(cache, &row, "GET /", &[], 200, &["set-cookie: id=ann", &format!("cache-control: {directive}")]);
        assert_eq!(find(cache, &row, "GET /", &[], 0).unwrap().headers().contains_key("set-cookie"), is_kept);
    }
}

#[test]
fn a_response_lasts_as_long_as_the_origin_says_within_the_behaviours_limits() {
    for (min_ttl_s, status, header, expected) in [
        (0, 200, "x: y", 100),
        (0, 301, "cache-control: max-age=5", 5),
        (0, 200, "cache-control: s-maxage=7, max-age=5", 7),
        (0, 200, "cache-control: max-age=5000", 1_000),
        (0, 200, "cache-control: max-age=soon", 0),
        (0, 200, "cache-control: Private, max-age=5", 0),
        (0, 200, "vary: *", 0),
        (9, 200, "cache-control: no-store", 9),
        (9, 200, "cache-control: max-age=5", 9),
        (0, 200, "expires: Fri, 15 Jan 2027 08:00:30 GMT", 30),
        (0, 200, "expires: 0", 0),
        (0, 404, "x: y", 10),
        (0, 503, "x: y", 3),
        (0, 500, "cache-control: max-age=20", 20),
        (9, 404, "cache-control: private", 0),
        (0, 403, "x: y", 0),
        (0, 403, "cache-control: max-age=20", 20),
        (9, 401, "cache-control: max-age=20", 0),
        (9, 206, "x: y", 0),
    ] {
        let mut row = row(vec![CacheBehavior { min_ttl_s, ..behavior() }]);
        row.error_pages.push(ErrorPage { status: 503, min_ttl_s: 3, ..ErrorPage::default() });
        let cache = &mut Cache::default();
        store(cache, &row, "GET /", &[], status, &[header]);
        assert!(expected == 0 || find(cache, &row, "GET /", &[], expected - 1).is_some(), "{status} {header}");
        assert!(find(cache, &row, "GET /", &[], expected).is_none(), "{status} {header}");
    }
    let (cache, disabled) = (&mut Cache::default(), row(vec![CacheBehavior { max_ttl_s: 0, ..behavior() }]));
    store(cache, &disabled, "GET /", &[], 404, &[]);
    assert!(find(cache, &disabled, "GET /", &[], 0).is_none());
}

#[test]
fn only_a_shared_success_is_kept_for_the_time_when_the_origin_fails() {
    let row = row(vec![CacheBehavior { min_ttl_s: 1, ..behavior() }]);
    for (status, directive, expected) in
        [(200, "public", true), (404, "public", false), (200, "private", false), (200, "stale-if-error=0", false)]
    {
        let cache = &mut Cache::default();
        store(cache, &row, "GET /", &[], status, &[&format!("cache-control: {directive}")]);
        let is_stale =
            |visit: &Visit<'_>| matches!(cache.find(visit, &visit.cache_key().unwrap(), NOW * 2), Found::Stale(_));
        assert_eq!(visit(&row, "GET /", &[], is_stale), Ok(expected), "{status} {directive}");
    }
}

#[test]
fn a_viewer_who_has_the_cached_version_gets_304() {
    let (cache, row) = (&mut Cache::default(), row(vec![behavior()]));
    store(cache, &row, "GET /", &[], 200, &["etag: \"a\"", "last-modified: then"]);
    for (condition, status) in
        [("if-none-match: \"b\", W/\"a\"", 304), ("if-none-match: \"b\"", 200), ("if-modified-since: then", 304)]
    {
        let response = find(cache, &row, "GET /", &[condition], 7).unwrap();
        assert_eq!((response.status().as_u16(), response.body().is_empty()), (status, status == 304));
        assert_eq!(response.headers()["age"], "7");
    }
}

#[test]
fn an_invalidation_ends_only_the_earlier_responses_that_it_names() {
    let batch = |path: &str| InvalidationBatch { paths: vec![path.into()] };
    for (count, path, line, is_kept) in [
        (1, "/img/*", "GET /img/a", false),
        (1, "/img/*", "GET /image", true),
        (1, "/a b", "GET /a%20b", false),
        (1, "/a", "GET /ab", true),
        (1, "/", "GET /", false),
        (1, "/index.html", "GET /", false),
        (2, "/forgotten", "GET /a", false),
    ] {
        let (cache, before) = (
            &mut Cache::default(),
            edge::Distribution { default_root_object: "index.html".into(), ..row(vec![behavior()]) },
        );
        let after = edge::Distribution {
            invalidations: Some(Invalidations { count, batches: vec![batch(path)] }),
            ..before.clone()
        };
        store(cache, &before, line, &[], 200, &[]);
        for _ in 0..2 {
            assert_eq!(find(cache, &after, line, &[], 0).is_some(), is_kept, "{path} {line}");
        }
        store(cache, &after, line, &[], 200, &[]);
        assert!(find(cache, &after, line, &[], 0).is_some());
    }
}

#[test]
fn a_full_cache_drops_the_response_that_was_used_least_recently() {
    let (cache, row) = (&mut Cache::default(), row(vec![behavior()]));
    let put = |cache: &mut Cache, number: usize, bytes: usize| {
        let keep = |visit: &Visit<'_>| {
            cache.store(
                visit.unstored(visit.cache_key().unwrap(), StatusCode::OK, &HeaderMap::new(), NOW).unwrap(),
                vec![0; bytes],
            );
        };
        visit(&row, &format!("GET /{number}"), &[], keep).unwrap();
    };
    // A response that is replaced gives its room back.
    for number in [0, 1, 2, 3, 4, 5, 6, 0, 0, 7] {
        put(cache, number, Cache::BODY_BYTES_MAX);
    }
    put(cache, 8, Cache::BODY_BYTES_MAX + 1);
    let kept: Vec<usize> =
        (0..9).filter(|number| find(cache, &row, &format!("GET /{number}"), &[], 0).is_some()).collect();
    assert_eq!(kept, [0, 2, 3, 4, 5, 6, 7]);
}

#[test]
fn an_error_page_is_read_without_the_viewers_conditions() {
    let mut row =
        row(vec![CacheBehavior { forwarded: Some(everything()), failover_statuses: vec![503], ..behavior() }]);
    row.error_pages.push(ErrorPage { status: 404, path: "/app.html".into(), response_status: 200, min_ttl_s: 0 });
    let check = |visit: &Visit<'_>| {
        assert!(
            visit.error_page(StatusCode::FORBIDDEN).is_none() && !visit.fails_over(StatusCode::SERVICE_UNAVAILABLE)
        );
        let (page, status) = visit.error_page(StatusCode::NOT_FOUND).unwrap();
        let origin = &page.behavior.origins[0];
        assert_eq!(
            (page.method().as_str(), page.origin_target(origin).unwrap().as_str(), status),
            ("GET", "/app.html", StatusCode::OK)
        );
        let headers = page.origin_headers(origin, &ID);
        assert!(!headers.contains_key("content-length") && !headers.contains_key("range"));
        assert!(page.fails_over(StatusCode::SERVICE_UNAVAILABLE) && !page.fails_over(StatusCode::BAD_GATEWAY));
    };
    visit(&row, "POST /a?b", &["content-length: 3", "range: bytes=1-"], check).unwrap();
}

#[test]
fn an_error_says_so_whatever_its_source() {
    for (status, source, expected) in [
        (304, Source::Origin, "Miss from cloudfront"),
        (304, Source::Cache, "Hit from cloudfront"),
        (400, Source::Origin, "Error from cloudfront"),
        (400, Source::Cache, "Error from cloudfront"),
    ] {
        let (status, mut headers) = (StatusCode::from_u16(status).unwrap(), HeaderMap::new());
        visit(&row(vec![behavior()]), "GET /", &[], |visit| visit.finish(status, &mut headers, source, ID)).unwrap();
        assert_eq!(headers["x-cache"], expected);
    }
}

#[test]
fn only_a_preflight_gets_the_allowed_methods() {
    let cors = GatewayCors { origins: vec!["*".into()], methods: vec!["PUT".into()], ..GatewayCors::default() };
    let policy = ResponseHeaders { cors: Some(cors), ..ResponseHeaders::default() };
    let row = row(vec![CacheBehavior { response_headers: Some(policy), ..behavior() }]);
    for (line, expected) in [("OPTIONS /", true), ("GET /", false)] {
        let mut headers = HeaderMap::new();
        let finish = |visit: &Visit<'_>| visit.finish(StatusCode::OK, &mut headers, Source::Origin, ID);
        visit(&row, line, &["origin: https://a.test"], finish).unwrap();
        assert_eq!(headers["access-control-allow-origin"], "*");
        assert_eq!(headers.contains_key("access-control-allow-methods"), expected);
    }
}

#[test]
fn options_are_cached_only_on_request_and_under_their_own_key() {
    let key = |caches_options, line| {
        visit(&row(vec![CacheBehavior { caches_options, ..behavior() }]), line, &[], |visit| visit.cache_key()).unwrap()
    };
    assert_eq!(key(false, "OPTIONS /"), None);
    assert_eq!(key(true, "POST /"), None);
    assert_ne!(key(true, "OPTIONS /").unwrap(), key(true, "GET /").unwrap());
}
