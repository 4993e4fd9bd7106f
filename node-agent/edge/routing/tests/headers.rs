//! What of a request's headers reaches its target.

use drydock_proto::elasticloadbalancingv2::ListenerAttribute;
use drydock_routing::desync::{Class, Mode, Verdict};
use drydock_routing::headers::{Client, Passage, check, drop_hop_by_hop, to_target};
use drydock_routing::{date, refusal};
use http::{HeaderMap, StatusCode};

use crate::world::{Ask, NOW, World, table};

/// The headers of a request that comes from 10.1.2.3:4567, in the order of their names.
fn passed_by(attributes: &[&str], port: u16, authority: Option<&str>, headers: &[&str]) -> Result<Vec<String>, u16> {
    let world =
        World::new(&table(attributes, vec![crate::world::rule("default", vec![], crate::world::fixed("404"))], vec![]));
    let mut map: HeaderMap = Ask::new("GET /", headers).headers;
    let client = Client::new("10.1.2.3:4567".parse().unwrap());
    let balancer = &world.listener().balancer;
    let port = &port.into();
    let passage = Passage {
        balancer,
        port,
        scheme: "http",
        client: &client,
        encryption: None,
        now: NOW,
        drawn: [0x1_2222_3333, 4],
    };
    to_target(&mut map, authority, &passage).map_err(|refusal| refusal.status.as_u16())?;
    let mut found: Vec<String> =
        map.iter().map(|(name, value)| format!("{name}: {}", str::from_utf8(value.as_bytes()).unwrap())).collect();
    found.sort();
    Ok(found)
}

fn one(attributes: &[&str], port: u16, headers: &[&str], name: &str) -> String {
    let found = passed_by(attributes, port, None, headers).unwrap();
    let mut found = found.into_iter().filter_map(|line| line.strip_prefix(&format!("{name}: ")).map(str::to_owned));
    found.next().unwrap_or_default()
}

#[test]
fn a_target_learns_who_asks_and_where() {
    let found = passed_by(
        &[],
        80,
        None,
        &[
            "host: Example.com:80",
            "connection: keep-alive, X-Secret",
            "x-secret: 1",
            "te: trailers",
            "upgrade: h2c",
            "expect: 100-continue",
            "accept: */*",
        ],
    );
    let expected = [
        "accept: */*",
        "host: example.com",
        "x-amzn-trace-id: Root=1-6b49d200-222233330000000000000004",
        "x-forwarded-for: 10.1.2.3",
        "x-forwarded-port: 80",
        "x-forwarded-proto: http",
    ];
    assert_eq!(found.unwrap(), expected);
}

#[test]
fn x_forwarded_for_is_what_the_load_balancer_says() {
    let mode = |mode: &str| format!("routing.http.xff_header_processing.mode={mode}");
    let with_port = "routing.http.xff_client_port.enabled=true".to_owned();
    let given = ["x-forwarded-for: 1.1.1.1, 2.2.2.2", "x-forwarded-for: 3.3.3.3"];
    for (attributes, headers, expected) in [
        (vec![mode("append")], &given[..], "1.1.1.1, 2.2.2.2, 3.3.3.3, 10.1.2.3"),
        (vec![with_port.clone()], &given[..1], "1.1.1.1, 2.2.2.2, 10.1.2.3:4567"),
        (vec![with_port], &[], "10.1.2.3:4567"),
        (vec![mode("preserve")], &given[..1], "1.1.1.1, 2.2.2.2"),
        (vec![mode("preserve")], &[], ""),
        (vec![mode("remove")], &given, ""),
        (vec![mode("remove")], &[], ""),
    ] {
        let attributes: Vec<&str> = attributes.iter().map(|text| &**text).collect();
        assert_eq!(one(&attributes, 80, headers, "x-forwarded-for"), expected, "{attributes:?} {headers:?}");
    }
    let many = format!("x-forwarded-for: {}", vec!["1.1.1.1"; 31].join(", "));
    assert_eq!(passed_by(&[], 80, None, &[&many]), Err(463));
    assert!(passed_by(&[], 80, None, &[&many.replacen("1.1.1.1, ", "", 1)]).is_ok());
}

#[test]
fn host_has_the_listeners_port_unless_it_is_the_usual_one() {
    let keep = ["routing.http.preserve_host_header.enabled=true"];
    for (attributes, port, host, expected) in [
        (&[][..], 80, "Example.com", "example.com"),
        (&[], 80, "example.com:80", "example.com"),
        (&[], 80, "example.com:8080", "example.com:8080"),
        (&[], 8080, "Example.com", "example.com:8080"),
        (&[], 8080, "example.com:8080", "example.com:8080"),
        (&[], 8080, "[fd00::1]", "[fd00::1]:8080"),
        (&[], 8080, "Zoë.example", "zoë.example:8080"),
        (&keep, 8080, "Example.com", "Example.com"),
    ] {
        assert_eq!(one(attributes, port, &[&format!("host: {host}")], "host"), expected, "{port} {host}");
    }
    assert_eq!(one(&[], 80, &[], "host"), "127.31.4.2", "HTTP/1.0 needs none");
    let twice = passed_by(&[], 80, None, &["host: one.org", "host: two.org"]).unwrap();
    assert!(twice.contains(&"host: one.org".to_owned()) && !twice.contains(&"host: two.org".to_owned()), "{twice:?}");
    let absolute = passed_by(&[], 80, Some("Other.org"), &["host: example.com"]).unwrap();
    assert!(absolute.contains(&"host: other.org".to_owned()), "{absolute:?}");
}

#[test]
fn the_trace_id_of_the_first_stays() {
    let id = "1-6b49d200-222233330000000000000004";
    for (given, expected) in [
        ("Root=1-a-b", format!("Self={id};Root=1-a-b")),
        ("Self=1-x-y;Root=1-a-b;CalledFrom=app", format!("Self={id};Root=1-a-b;CalledFrom=app")),
        ("Root=1-a-b;Who=Zoë", format!("Self={id};Root=1-a-b;Who=Zoë")),
        ("nonsense", format!("Root={id}")),
    ] {
        assert_eq!(one(&[], 80, &[&format!("x-amzn-trace-id: {given}")], "x-amzn-trace-id"), expected);
    }
}

#[test]
fn a_listener_has_headers_for_all_answers() {
    let mut table = table(&[], vec![crate::world::rule("default", vec![], crate::world::fixed("404"))], vec![]);
    let attribute = |key: &str, value: &str| ListenerAttribute { key: Some(key.into()), value: Some(value.into()) };
    table.load_balancers[0].listeners[0].attributes = vec![
        attribute("routing.http.response.x_frame_options.header_value", "DENY"),
        attribute("routing.http.response.access_control_max_age.header_value", ""),
        attribute("routing.http.response.content_security_policy.header_value", "img-src café.example"),
    ];
    let mut answer = Ask::new("GET /", &["x-frame-options: SAMEORIGIN", "age: 5"]).headers;
    World::new(&table).listener().set_headers(&mut answer);
    assert_eq!((answer.len(), answer["x-frame-options"].as_bytes()), (3, &b"DENY"[..]));
    assert_eq!(answer["content-security-policy"].as_bytes(), "img-src café.example".as_bytes());
}

#[test]
fn odd_names_are_dropped_where_that_is_asked_for() {
    let headers = ["my_header: 1", "my-header: 2"];
    assert_eq!(one(&[], 80, &headers, "my_header"), "1");
    let drops = ["routing.http.drop_invalid_header_fields.enabled=true"];
    assert_eq!(
        (one(&drops, 80, &headers, "my_header"), one(&drops, 80, &headers, "my-header")),
        (String::new(), "2".into())
    );
}

#[test]
fn what_a_connection_header_names_cannot_hide_how_long_a_body_is() {
    let mut headers =
        Ask::new("POST /", &["connection: content-length, host, x-a", "content-length: 5", "host: a", "x-a: 1"])
            .headers;
    drop_hop_by_hop(&mut headers);
    assert_eq!(headers.len(), 2, "{headers:?}");
}

#[test]
fn every_connection_line_names_headers_to_drop() {
    let lines = ["connection: é, x-a", "connection: x-b", "x-a: 1", "x-b: 2", "x-c: 3"];
    let mut headers = Ask::new("GET /", &lines).headers;
    drop_hop_by_hop(&mut headers);
    assert_eq!(headers.keys().collect::<Vec<_>>(), ["x-c"]);
}

#[test]
fn headers_have_bounds() {
    let sized = |one: usize, count: usize| {
        let lines: Vec<String> = (0..count).map(|at| format!("x-{at}: {}", "v".repeat(one))).collect();
        let lines: Vec<&str> = lines.iter().map(|line| &**line).collect();
        check(&Ask::new("GET /", &lines).headers).map_err(|refusal| refusal.status.as_u16())
    };
    assert_eq!([sized(16_000, 4), sized(16_400, 1), sized(14_000, 5)], [Ok(()), Err(400), Err(400)]);
}

#[test]
fn ambiguous_requests_are_told_from_others() {
    for (line, headers, expected) in [
        ("GET /", &["content-length: 5"][..], Class::Ambiguous("UndefinedContentLengthSemantics")),
        ("GET /", &["content-length: 0"], Class::Acceptable("GetHeadZeroContentLength")),
        ("HEAD /", &["transfer-encoding: chunked"], Class::Ambiguous("UndefinedTransferEncodingSemantics")),
        ("POST /", &["content_length: 5"], Class::Ambiguous("SuspiciousHeader")),
        ("POST /", &["transfer-encoding: chunked, Chunked"], Class::Severe("MultipleTransferEncodingChunked")),
        ("POST /", &["content-length: 5", "transfer_encoding: chunked"], Class::Severe("SuspiciousTeClPresent")),
        ("POST /", &["content-length: 5", "my_name: x"], Class::Compliant),
    ] {
        let (method, _) = line.split_once(' ').unwrap();
        let ask = Ask::new(line, headers);
        assert_eq!(Class::of(&method.parse().unwrap(), None, &ask.headers), expected, "{line} {headers:?}");
    }
    for (path, expected) in [
        (&b"/<a>?b=\"`\xe9"[..], Class::Compliant),
        (b"/?a b", Class::Acceptable("SpaceInUri")),
        (b"/a b\tc", Class::Ambiguous("AmbiguousUri")),
    ] {
        assert_eq!(Class::of(&http::Method::GET, Some(path), &HeaderMap::new()), expected, "{path:?}");
    }
    let ambiguous = Class::Ambiguous("x");
    let verdicts = [Mode::Monitor, Mode::Defensive, Mode::Strictest].map(|mode| mode.judge(ambiguous));
    assert_eq!(verdicts, [Verdict::Pass, Verdict::PassAndClose, Verdict::Refuse]);
}

#[test]
fn dates_and_pages_are_as_others_write_them() {
    assert_eq!(date::http(0), "Thu, 01 Jan 1970 00:00:00 GMT");
    assert_eq!(date::http(951_782_400_000), "Tue, 29 Feb 2000 00:00:00 GMT");
    assert_eq!(date::iso(1_798_761_599_042), "2026-12-31T23:59:59.042000Z");
    let page = refusal::page(StatusCode::SERVICE_UNAVAILABLE);
    assert!(page.contains("<h1>503 Service Temporarily Unavailable</h1>"), "{page}");
}
