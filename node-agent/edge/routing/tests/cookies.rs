//! Stickiness: a client comes back to its target or its group for as long as that is good.

use drydock_proto::edge::Table;
use drydock_proto::elasticloadbalancingv2::TargetGroupStickinessConfig;
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum::{self as State, *};
use drydock_routing::listener::Outcome;
use http::{HeaderMap, HeaderValue, header};

use crate::world::{Ask, NOW, World, forward, group, rule, table, target};

const BY_BALANCER: [&str; 2] = ["stickiness.enabled=true", "stickiness.lb_cookie.duration_seconds=60"];

fn three(attributes: &[&str], state: State) -> Table {
    let all = vec![target("a:1", state), target("b:1", Healthy), target("c:1", Healthy)];
    table(&[], vec![rule("default", Vec::new(), forward(&[("g", 1)]))], vec![group("g", attributes, all)])
}

/// The target of a request, and the cookies that the client gets with the answer, which has those of `answer`.
fn visit(world: &World, ask: &Ask, answer: &[&str]) -> (String, Vec<String>) {
    world.with(ask, |decided| {
        let Outcome::Forward(chosen) = decided.outcome else { panic!("{decided:?}") };
        let mut headers = HeaderMap::new();
        for cookie in answer {
            headers.append(header::SET_COOKIE, HeaderValue::from_bytes(cookie.as_bytes()).unwrap());
        }
        world.listener().set_cookies(&chosen, &mut headers, world.now);
        let cookies = headers.get_all(header::SET_COOKIE).iter().skip(answer.len());
        (chosen.target.id.clone(), cookies.map(|cookie| cookie.to_str().unwrap().to_owned()).collect())
    })
}

/// A request with the cookies that a client keeps of an answer.
fn back(cookies: &[String]) -> Ask {
    let pairs: Vec<&str> = cookies.iter().filter_map(|cookie| cookie.split(';').next()).collect();
    Ask::new("GET /", &[&format!("cookie: theme=dark; {}", pairs.join("; "))])
}

#[test]
fn a_client_stays_with_its_target() {
    let mut world = World::new(&three(&BY_BALANCER, Healthy));
    let (first, cookies) = visit(&world, &Ask::new("GET /", &[]), &[]);
    assert_eq!(first, "a");
    assert!(cookies[0].starts_with("AWSALB=") && cookies[0].ends_with("GMT; Path=/"), "{cookies:?}");
    assert!(cookies[1].starts_with("AWSALBCORS=") && cookies[1].ends_with("; SameSite=None; Secure"), "{cookies:?}");
    assert_eq!(world.shares(&back(&cookies), 9), [("a".to_owned(), 9)]);
    assert_eq!(world.shares(&back(&cookies[1..]), 9), [("a".to_owned(), 9)], "the twin does, too");
    world.now = NOW + 59_000;
    assert_eq!(world.shares(&back(&cookies), 9).len(), 1);
    world.now = NOW + 60_000;
    assert_eq!(world.shares(&back(&cookies), 9).len(), 3, "it is over");
    world.now = NOW;
    for gone in [Unhealthy, Draining, Unused] {
        world.update(&three(&BY_BALANCER, gone));
        let (other, new) = visit(&world, &back(&cookies), &[]);
        assert_ne!(other, "a", "{gone:?}");
        assert_eq!(visit(&world, &back(&new), &[]).0, other);
    }
}

#[test]
fn other_cookies_do_not_hide_that_of_the_load_balancer() {
    let world = World::new(&three(&BY_BALANCER, Healthy));
    let (first, cookies) = visit(&world, &Ask::new("GET /", &[]), &[]);
    for other in ["who=Zoë", "AWSALB=outdated"] {
        let ask = back(&[other.to_owned(), cookies[0].clone()]);
        assert_eq!(world.shares(&ask, 9), [(first.clone(), 9)], "{other}");
    }
}

#[test]
fn a_cookie_of_somebody_elses_making_leads_nowhere() {
    let world = World::new(&three(&BY_BALANCER, Healthy));
    let (_, cookies) = visit(&world, &Ask::new("GET /", &[]), &[]);
    let (name, value) = cookies[0].split(';').next().unwrap().split_once('=').unwrap();
    let mut forged = value.as_bytes().to_vec();
    forged[3] = if forged[3] == b'A' { b'B' } else { b'A' };
    for bad in
        [String::from_utf8(forged).unwrap(), String::new(), "AAAA".into(), value[..20].into(), format!("{value}AAAA")]
    {
        let ask = Ask::new("GET /", &[&format!("cookie: {name}={bad}")]);
        assert_eq!(world.shares(&ask, 9).len(), 3, "{bad}");
    }
    let mut other = three(&BY_BALANCER, Healthy);
    other.cookie_key = b"another cluster's".to_vec();
    assert_eq!(World::new(&other).shares(&back(&cookies), 9).len(), 3);
}

#[test]
fn the_targets_own_cookie_begins_a_session() {
    let attributes =
        ["stickiness.enabled=true", "stickiness.type=app_cookie", "stickiness.app_cookie.cookie_name=JSESSIONID"];
    let world = World::new(&three(&attributes, Healthy));
    assert_eq!(visit(&world, &Ask::new("GET /", &[]), &["theme=dark"]).1, Vec::<String>::new());
    let (target, cookies) = visit(&world, &Ask::new("GET /", &[]), &["JSESSIONID=é7; Path=/"]);
    assert!(cookies[0].starts_with("AWSALBAPP-0="), "{cookies:?}");
    assert_eq!(world.shares(&back(&cookies), 9).len(), 3, "both must come back");
    let both = [cookies[0].clone(), "JSESSIONID=é7".to_owned()];
    assert_eq!(world.shares(&back(&both), 9), [(target, 9)]);
}

#[test]
fn a_client_stays_with_its_group_whatever_the_weights_are() {
    let serve = |blue: i32, green: i32| {
        let mut action = forward(&[("blue", blue), ("green", green)]);
        action.forward_config.as_mut().unwrap().target_group_stickiness_config =
            Some(TargetGroupStickinessConfig { enabled: Some(true), duration_seconds: Some(60) });
        let groups = ["blue", "green"].map(|name| group(name, &[], vec![target(&format!("{name}:1"), Healthy)]));
        table(&[], vec![rule("default", Vec::new(), action)], groups.into())
    };
    let mut world = World::new(&serve(1, 0));
    let (first, cookies) = visit(&world, &Ask::new("GET /", &[]), &[]);
    assert_eq!(first, "blue");
    assert!(cookies[0].starts_with("AWSALBTG=") && cookies[1].starts_with("AWSALBTGCORS="), "{cookies:?}");
    world.update(&serve(0, 1));
    assert_eq!(world.goes(&back(&cookies)), "blue");
    assert_eq!(world.goes(&Ask::new("GET /", &[])), "green");
    world.now += 60_000;
    assert_eq!(world.goes(&back(&cookies)), "green");

    // A deployment has ended the tasks of its group.
    world.now = NOW;
    for left in [vec![target("blue:1", Draining)], Vec::new()] {
        let mut table = serve(0, 1);
        table.target_groups[0].targets = left;
        world.update(&table);
        let (next, new) = visit(&world, &back(&cookies), &[]);
        assert_eq!(next, "green");
        assert!(new[0].starts_with("AWSALBTG=") && new[0] != cookies[0], "it stays there from now on: {new:?}");
    }
}
