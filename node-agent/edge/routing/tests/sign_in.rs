//! Sessions and attempts to sign in.

use drydock_proto::edge::open_session_request::Grant;
use drydock_proto::edge::{SignIn, UserSession};
use drydock_routing::distribution::LocalName;
use drydock_routing::sign_in::{Admission, Callback, Entropy, Gate, Site, identify};
use http::HeaderValue;
use serde_json::{Value, from_value, json};

use crate::world::{Ask, NOW, World, fixed, rule, table};

const HOST: &str = "host: shop.test";
const NOW_S: u64 = NOW / 1_000;

fn settings() -> SignIn {
    SignIn { cookie_key: vec![7; 32], rule_arns: vec!["rule".into()], local_users: Vec::new() }
}

fn world_with(changes: &Value, settings: SignIn) -> World {
    let mut config = json!({
        "Issuer": "https://idp.test", "AuthorizationEndpoint": "https://idp.test/auth?tenant=1", "ClientId": "shop", "Scope": "openid",
        "SessionCookieName": "Session", "SessionTimeout": 100, "AuthenticationRequestExtraParams": { "prompt": "a b", "state": "own" },
    });
    config.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    let mut rule = rule("default", Vec::new(), fixed("200"));
    rule.rule_arn = Some("rule".into());
    rule.actions
        .insert(0, from_value(json!({ "Type": "authenticate-oidc", "AuthenticateOidcConfig": config })).unwrap());
    let mut table = table(&[], vec![rule], Vec::new());
    table.load_balancers[0].listeners[0].sign_in = Some(settings);
    World::new(&table)
}

fn at_gate<T>(world: &World, then: impl FnOnce(&Gate) -> T) -> T {
    world.with(&Ask::new("GET /", &[]), |decided| then(decided.gate.unwrap()))
}

fn site() -> Site {
    Site::of(&Ask::new("GET /", &[HOST]).request(), None).unwrap()
}

fn cookie_header<'a>(cookies: impl IntoIterator<Item = &'a HeaderValue>) -> String {
    let pairs: Vec<&str> =
        cookies.into_iter().map(|cookie| cookie.to_str().unwrap().split(';').next().unwrap()).collect();
    format!("cookie: {}", pairs.join("; "))
}

fn session() -> UserSession {
    UserSession { subject: "ann".into(), signed_in_at: NOW_S, valid_until: NOW_S + 50, ..UserSession::default() }
}

fn cookies_of(world: &World, session: &UserSession) -> String {
    cookie_header(&at_gate(world, |gate| gate.cookies(session, &site(), &Entropy::default())).unwrap())
}

fn admit(world: &World, cookies: &str, after_s: u64) -> Admission {
    at_gate(world, |gate| gate.admit(&Ask::new("GET /", &[HOST, cookies]).request(), NOW + after_s * 1_000))
}

#[test]
fn a_session_passes_until_it_expires() {
    let world = world_with(&json!({}), settings());
    let cookies = cookies_of(&world, &session());
    assert_eq!(admit(&world, &cookies, 49), Admission::Pass(Some(session())));
    assert_eq!(admit(&world, &cookies, 50), Admission::Challenge);
    let renewable = UserSession { refresh_token: "again".into(), ..session() };
    let cookies = cookies_of(&world, &renewable);
    assert_eq!(admit(&world, &cookies, 99), Admission::Refresh(renewable));
    assert_eq!(admit(&world, &cookies, 100), Admission::Challenge);
}

#[test]
fn a_changed_or_foreign_session_counts_as_none() {
    let denying = json!({ "OnUnauthenticatedRequest": "deny" });
    let world = world_with(&denying, settings());
    let cookies = cookies_of(&world, &session());
    for index in "cookie: Session-0=".len()..cookies.len() {
        let mut forged = cookies.clone();
        forged.replace_range(index..=index, if &cookies[index..=index] == "A" { "B" } else { "A" });
        assert_eq!(admit(&world, &forged, 0), Admission::Deny);
        assert_eq!(admit(&world, &cookies[..index], 0), Admission::Deny);
    }
    assert_eq!(admit(&world, &cookies, 50), Admission::Challenge, "a user whose session has ended signs in again");
    let others = [
        world_with(&json!({}), SignIn { cookie_key: vec![8; 32], ..settings() }),
        world_with(&json!({ "ClientId": "other" }), settings()),
        world_with(&json!({ "Issuer": "https://other.test" }), settings()),
    ];
    assert!(others.iter().all(|other| admit(other, &cookies, 0) == Admission::Challenge));
    let renamed = world_with(&json!({ "SessionCookieName": "Admin" }), settings());
    assert_eq!(admit(&renamed, &cookies.replace("Session-", "Admin-"), 0), Admission::Challenge);
    let allowing = world_with(&json!({ "OnUnauthenticatedRequest": "allow" }), settings());
    assert_eq!(
        [admit(&allowing, "cookie: a=b", 0), admit(&allowing, &cookies, 50)],
        [Admission::Pass(None), Admission::Pass(None)]
    );
}

#[test]
fn a_local_session_ends_when_the_cluster_has_no_local_users() {
    let local = world_with(&json!({}), SignIn { local_users: vec!["ann".into()], ..settings() });
    let session = UserSession { is_local: true, ..session() };
    let cookies = cookies_of(&local, &session);
    assert_eq!(admit(&local, &cookies, 0), Admission::Pass(Some(session)));
    assert_eq!(admit(&world_with(&json!({}), settings()), &cookies, 0), Admission::Challenge);
}

#[test]
fn a_rule_without_a_provider_denies_its_requests() {
    assert_eq!(
        world_with(&json!({}), SignIn { rule_arns: Vec::new(), ..settings() }).goes(&Ask::new("GET /", &[])),
        "401"
    );
}

#[test]
fn a_long_session_takes_several_cookies_whose_rest_does_no_harm() {
    let world = world_with(&json!({}), settings());
    let with_token = |bytes: usize| UserSession { access_token: "t".repeat(bytes), ..session() };
    let long = cookies_of(&world, &with_token(11_264));
    assert_eq!(admit(&world, &long, 0), Admission::Pass(Some(with_token(11_264))));
    let mixed = format!("{};{}", cookies_of(&world, &session()), long.split_once(';').unwrap().1);
    assert_eq!(admit(&world, &mixed, 0), Admission::Pass(Some(session())));
    assert!(at_gate(&world, |gate| gate.cookies(&with_token(12_000), &site(), &Entropy::default())).is_none());
}

#[test]
fn a_refresh_does_not_undo_a_sign_out() {
    for (own, cookies) in [("set-cookie: Session-0=; Max-Age=-1", 1), ("set-cookie: theme=dark", 2)] {
        let mut response = Ask::new("GET /", &[own]).headers;
        at_gate(&world_with(&json!({}), settings()), |gate| {
            gate.renew(vec![HeaderValue::from_static("Session-0=a")], &mut response)
        });
        assert_eq!(response.len(), cookies);
    }
}

#[test]
fn a_client_can_neither_set_nor_remove_the_identity() {
    let forged =
        ["x-amzn-oidc-identity: admin", "x_amzn_oidc_data: admin", "connection: upgrade, X-Amzn-Oidc-Identity"];
    let mut headers = Ask::new("GET /", &forged).headers;
    identify(
        &mut headers,
        Some(&UserSession { token_header: b"h".into(), claims: b"cc".into(), signature: b"sss".into(), ..session() }),
    );
    assert_eq!(
        [&headers["x-amzn-oidc-identity"], &headers["x-amzn-oidc-data"], &headers["connection"]],
        ["ann", "aA==.Y2M=.c3Nz", "upgrade"]
    );
    assert!(!headers.contains_key("x_amzn_oidc_data"));
}

/// The location of the redirect, and the browser's cookies after it.
fn challenge(world: &World, site: &Site, browser: u8) -> (String, String) {
    let (ask, entropy) =
        (Ask::new("GET //other.test/a?b", &[HOST]), Entropy { browser: [browser; 16], ..Entropy::default() });
    let response = at_gate(world, |gate| gate.challenge(&ask.request(), site, NOW, &entropy)).unwrap();
    (
        response.headers()["location"].to_str().unwrap().to_owned(),
        cookie_header(response.headers().get_all("set-cookie")),
    )
}

#[test]
fn only_the_browser_that_started_an_attempt_completes_it_in_time() {
    let world = world_with(&json!({}), settings());
    let (location, cookies) = challenge(&world, &site(), 1);
    let (start, state) = location.split_once("&state=").unwrap();
    let expected = "https://idp.test/auth?tenant=1&client_id=shop&prompt=a+b\
        &redirect_uri=https%3A%2F%2Fshop.test%2Foauth2%2Fidpresponse&response_type=code&scope=openid";
    assert_eq!(start, expected);
    let target = |query: &str, cookies: &str, after_s: u64| {
        let ask = Ask::new(&format!("GET /oauth2/idpresponse?{query}"), &[HOST, cookies]);
        assert!(world.listener().is_callback(&ask.request()));
        match world.listener().callback(&ask.request(), &site(), NOW + after_s * 1_000) {
            Callback::Grant { request, target, .. } if matches!(&request.grant, Some(Grant::Code(code)) if code.code == "c") => {
                Some(target)
            }
            _ => None,
        }
    };
    let query = format!("state={state}&code=c");
    let welcome = site().welcome(&target(&query, &cookies, 899).unwrap(), Vec::new()).unwrap();
    assert_eq!(welcome.headers()["location"], "https://shop.test//other.test/a?b");
    assert_eq!(target(&query, &cookies, 900), None);
    assert_eq!(target(&query, &challenge(&world, &site(), 2).1, 0), None);
    assert_eq!(target(&query.replace("state=A", "state=B"), &cookies, 0), None);
    assert_eq!(target(&format!("state={state}&error=access_denied"), &cookies, 0), None);
}

#[test]
fn the_local_page_is_at_the_viewers_own_name_and_shows_names_as_text() {
    let world = world_with(&json!({}), SignIn { local_users: vec!["<b>".into()], ..settings() });
    let local = LocalName { name: "shop.test".into(), base: "http://shop.test.cloudfront.localhost:5".into() };
    let site_of = |host| Site::of(&Ask::new("GET /", &[host]).request(), Some(&local));
    assert_eq!(site_of("host: origin.test:443"), Site::of(&Ask::new("GET /", &["host: origin.test"]).request(), None));
    assert_eq!(site_of("host: shop.test@other.test"), None);
    let site = site_of(HOST).unwrap();
    let (location, cookies) = challenge(&world, &site, 1);
    let ask = Ask::new(&format!("GET {}", location.strip_prefix(&local.base).unwrap()), &[HOST, &cookies]);
    let Callback::Page(page) = world.listener().callback(&ask.request(), &site, NOW) else { panic!("no page") };
    assert!(String::from_utf8_lossy(page.body()).contains("&amp;code=%3Cb%3E\">&lt;b&gt;</a>"));
}
