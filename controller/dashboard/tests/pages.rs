//! What pages say: each screen as a snapshot, the first sentence, and that users' texts stay texts.

use drydock_dashboard::screens::map::{Application, Tile};
use drydock_dashboard::screens::now::Now;
use drydock_dashboard::screens::service::{Route, Service};
use drydock_dashboard::screens::{Phase, Square, Squares};
use drydock_dashboard::{Address, Beside, Page, Refusal, Screen, View};
use drydock_proto::control::Finding;
use expect_test::{expect, expect_file};
use serde_json::json;

use crate::views::{explained, finding, message, page};

const HOSTILE: [&str; 12] = [
    "<script>alert(1)</script>",
    "<img src=x onerror=alert(1)>",
    "\"><svg onload=alert(1)>",
    "\" autofocus onfocus=\"alert(1)",
    "' onmouseover='alert(1)",
    "</title></samp></option><b>",
    "<!--",
    "&lt;b&gt;&amp;",
    "javascript:alert(1)",
    "x&do=stop#y",
    "$(reboot); `reboot`",
    "\u{202e}שלום 🚢",
];

#[test]
fn each_screen_is_as_its_snapshot() {
    for screen in Screen::ALL.into_iter().take(8) {
        let html = page(screen, "web").changing;
        let lines = ["<section", "<tr", "<li", "<p", "<h", "<form", "<details", "<nav"]
            .iter()
            .fold(html, |html, tag| html.replace(tag, &format!("\n{tag}")));
        expect_file![format!("pages/{screen:?}.html").replace("(LoadBalancer)", "").to_lowercase()]
            .assert_eq(&(lines + "\n"));
    }
}

/// Elements with the names of their attributes: all that a browser would act on.
fn skeleton(html: &str) -> Vec<String> {
    let tags = html.split('<').skip(1).map(|rest| rest.split_once('>').unwrap().0);
    tags.map(|tag| tag.split('"').step_by(2).collect()).collect()
}

#[test]
fn what_users_name_is_text_on_every_page() {
    let refused = |text: &str| {
        let address = Address { service: text.to_owned(), ..Address::of(Screen::Service) };
        Page::refused(&address, &Refusal { status: 400, why: text.to_owned() }, true)
    };
    let pages = |text: &str| Screen::ALL.map(|screen| page(screen, text)).into_iter().chain([refused(text)]);
    for text in HOSTILE {
        let escaped = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;");
        // What parts an ARN changes which things are the same, and so what a page suggests.
        let plain: String = text.chars().map(|letter| if "/:".contains(letter) { letter } else { 'w' }).collect();
        for (hostile, plain) in pages(text).zip(pages(&plain)) {
            let html = hostile.document(true);
            assert_eq!(skeleton(&html), skeleton(&plain.document(true)), "{text}");
            assert!(html.contains(&escaped), "{text} isn't shown in {html}");
            let links = [" href=\"", " action=\""].into_iter().flat_map(|attribute| html.split(attribute).skip(1));
            for link in links.map(|rest| rest.split_once('"').unwrap().0) {
                let is_own = link == "/" || link.starts_with("/_drydock/") && !link.contains(['#', ' ', '\'']);
                assert!(is_own || link.starts_with("http://127.31.0.1:8080/"), "{text}: {link}");
            }
        }
    }
}

/// The texts from the element with an id to the end of the next element of a kind.
fn inside(html: &str, id: &str, kind: &str) -> String {
    let rest = html
        .split_once(&format!("id=\"{id}\""))
        .map_or("", |(_, rest)| rest.split_once(&format!("</{kind}>")).unwrap().0);
    rest.split(['>', '<']).skip(1).step_by(2).filter(|text| !text.trim().is_empty()).collect::<Vec<_>>().join(" | ")
}

#[test]
fn a_shell_takes_what_users_name_for_one_word() {
    for text in HOSTILE {
        let html = page(Screen::Logs, text).changing;
        let command = inside(&html, "command", "code")
            .split_once(" | ")
            .unwrap()
            .1
            .replace("&lt;", "<")
            .replace("&gt;", ">")
            .replace("&quot;", "\"");
        let words = shlex::split(&command.replace("&amp;", "&")).unwrap();
        assert_eq!(words, ["drydock", "logs", &format!("--service={text}"), &format!("--filter={text}"), "--follow"]);
    }
}

#[test]
fn the_first_page_counts_failures_and_folds_other_findings_away() {
    let dismissed = Finding { dismissed: true, ..finding("web", "FAILING_HERE") };
    let recorded = Finding { name: "only-recorded".to_owned(), ..finding("web", "NOT_CHECKED") };
    let cases = [
        (vec![], false),
        (vec![finding("web", "HINT"), finding("web", "NOT_CHECKED"), dismissed], false),
        (vec![recorded], false),
        (vec![finding("web", "WOULD_FAIL_ON_AWS"), finding("web", "HINT")], false),
        (vec![finding("web", "FAILING_HERE")], true),
    ];
    let verdict = |(findings, is_leaderless)| {
        let now = Now { findings, region: "us-east-1".to_owned(), ..Now::default() };
        let html =
            Page::of(&Address::default(), &View::Now(Box::new(now)), &Beside { is_leaderless, ..Beside::default() })
                .changing;
        format!(
            "{} [{}] [{}]\n",
            inside(&html, "verdict", "h1"),
            inside(&html, "problems", "h2"),
            inside(&html, "notes", "summary")
        )
    };
    expect![[r#"
        Everything is healthy [] []
        Everything is healthy [] [Other findings: 1 hint, 1 not checked, 1 dismissed]
        Nothing is failing, but some resources don't run here [] [Other findings: 1 not checked]
        1 problem [service web | would fail on AWS | container-exited] [Other findings: 1 hint]
        2 problems [Controllers  | no leader] []
    "#]]
    .assert_eq(&cases.map(verdict).concat());
}

#[test]
fn a_hint_leaves_a_service_healthy() {
    let badge = |verdict| {
        let service = Service {
            explained: explained("web", json!({ "findings": [finding("web", verdict)] })),
            ..Service::default()
        };
        let page = Page::of(&Address::of(Screen::Service), &View::Service(Box::new(service)), &Beside::default());
        inside(&page.changing, "verdict", "h1")
    };
    assert_eq!(["HINT", "WOULD_FAIL_ON_AWS"].map(badge), ["web  | healthy", "web  | fails on AWS"]);
}

#[test]
fn a_map_marks_only_the_broken_link() {
    let tile = |name: &str| Tile { kind: "Service", name: name.to_owned(), ..Tile::default() };
    let tiles = vec![Tile { callees: vec![1, 2], unreachable: vec![2], ..tile("web") }, tile("api"), tile("db")];
    let now = Now { applications: vec![Application { tiles, ..Application::default() }], ..Now::default() };
    let html = Page::of(&Address::default(), &View::Now(Box::new(now)), &Beside::default()).changing;
    assert!(html.contains("Connects to service api, service db (broken)"), "{html}");
    let broken = html.split_once("class=\"broken\" d=\"").unwrap().1.split('"').next().unwrap();
    assert_eq!(broken.matches('M').count(), 1);
}

#[test]
fn many_tasks_are_few_squares() {
    let kinds = vec![
        (Square { phase: Phase::Running, is_old: true }, 9_999),
        (Square { phase: Phase::Unhealthy, is_old: false }, 1),
    ];
    let squares = Squares { kinds, tasks: Vec::new(), bounds: Some((10_000, 20_000)) };
    let view = View::Service(Box::new(Service { squares, ..Service::default() }));
    let html = Page::of(&Address::of(Screen::Service), &view, &Beside::default()).changing;
    let (squares, legend) = html.split_once("class=\"legend\"").unwrap();
    let drawn =
        ["old running", "new unhealthy", "free"].map(|class| squares.matches(&format!("square {class}")).count());
    assert_eq!(drawn, [50, 1, 49]);
    assert!(legend.contains("9999 old, running") && legend.contains("up to 200 tasks"), "{legend}");
}

#[test]
fn an_address_keeps_its_filters_and_refuses_what_is_none() {
    for text in HOSTILE {
        let address = Address { text: text.to_owned(), minutes: Some(5), ..Address::of(Screen::Events) };
        assert_eq!(Address::parse(Screen::Events, address.href().split_once('?').unwrap().1), Ok(address));
    }
    for query in [
        "deployment=x",
        "minutes=0",
        "minutes=x",
        "minutes=43201",
        "text=a%0Ab",
        &format!("text={}", "x".repeat(1_025)),
    ] {
        assert_eq!(Address::parse(Screen::Events, query).unwrap_err().status, 400, "{query}");
    }
}

#[test]
fn every_command_of_a_page_is_for_its_region() {
    let has_commands = |screen: &Screen| {
        !["queues", "functions", "workflows", "builds", "traces", "mail"].iter().any(|end| screen.path().ends_with(end))
    };
    for screen in Screen::ALL.into_iter().filter(has_commands) {
        let html = crate::views::page_in("eu-west-1", screen, "web").changing;
        let commands: Vec<&str> = html.split(">drydock ").skip(1).collect();
        assert!(!commands.is_empty() && commands.iter().all(|rest| rest.starts_with("--region=eu-west-1 ")), "{html}");
    }
}

#[test]
fn a_finding_of_another_region_leads_to_that_region() {
    let mut failure = finding("web", "FAILING_HERE");
    let resource = failure.resource.as_mut().unwrap();
    resource.id = "arn:aws:ecs:eu-west-1:1:service/shop/web".to_owned();
    resource.region = "eu-west-1".to_owned();
    let service =
        json!({ "serviceArn": "arn:aws:ecs:eu-west-1:1:service/shop/web", "serviceName": "web", "status": "ACTIVE" });
    let answer = explained("web", json!({ "service": service, "findings": [failure] }));
    let beside = Beside { regions: vec!["us-east-1".to_owned(), "eu-west-1".to_owned()], ..Beside::default() };
    let page = |address: &Address, explained, findings| {
        let (region, troubled_regions) = ("us-east-1".to_owned(), ["eu-west-1".to_owned()].into());
        let now = Now { region, troubled_regions, explained, findings, ..Now::default() };
        Page::of(address, &View::Now(Box::new(now)), &beside).changing
    };
    let all = page(&Address::default(), vec![answer], vec![failure]);
    assert_eq!(
        inside(&all, "problems", "h2"),
        "service web (cluster shop) in eu-west-1 | failing here | container-exited"
    );
    assert!(all.contains(r#"href="/_drydock/service?region=eu-west-1&amp;cluster=shop&amp;service=web""#), "{all}");
    assert!(all.contains("drydock --region=eu-west-1 service explain web --cluster=shop"), "{all}");

    let one = page(&Address { region: "us-east-1".to_owned(), ..Address::default() }, Vec::new(), Vec::new());
    assert_eq!(inside(&one, "verdict", "h1"), "Everything is healthy in us-east-1");
    assert!(one.contains(r#"<a href="/?region=">All regions</a>"#), "{one}");
    assert!(one.contains(r#"eu-west-1 <span class="bad">(unhealthy)</span>"#), "{one}");
}

#[test]
fn a_failure_appears_once_with_its_log() {
    let html = page(Screen::Now, "web").changing;
    assert_eq!(["exited with code 3", "<samp>"].map(|text| html.matches(text).count()), [1, 1], "{html}");
}

#[test]
fn a_map_puts_callers_before_callees_even_with_a_cycle() {
    let links = [
        ("lb", vec![1]),
        ("front", vec![2, 3]),
        ("api", vec![1, 3]),
        ("db", vec![]),
        ("worker", vec![3]),
        ("alone", vec![]),
    ];
    let tiles =
        links.map(|(name, callees)| Tile { kind: "Service", name: name.to_owned(), callees, ..Tile::default() }).into();
    let now = Now { applications: vec![Application { tiles, ..Application::default() }], ..Now::default() };
    let html = Page::of(&Address::default(), &View::Now(Box::new(now)), &Beside::default()).changing;
    let names = |list: &str| {
        list.split("<li ").skip(1).map(|item| item.split('"').nth(1).unwrap()).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(
        html.split("<ul").skip(1).take(5).map(names).collect::<Vec<_>>(),
        ["lb", "front", "api lane worker", "db", "alone"]
    );
    assert!(html.contains("Connects to service front, service db"), "{html}");
}

#[test]
fn local_overrides_are_named_without_their_values() {
    let html = page(Screen::Service, "web").changing;
    let note = inside(&html, "overrides", "section");
    assert!(note.ends_with("web | Image | web | Command | replaced | Variables | web | Mounts | web"), "{note}");
    assert!(!html.contains("private"), "{html}");
}

#[test]
fn a_load_balancers_tile_has_the_port_that_answers() {
    let route = Route {
        balancer: message(json!({ "DNSName": "127.31.0.1" })),
        listener: message(json!({ "ListenerArn": "listener", "Protocol": "HTTP", "Port": 80 })),
        ..Route::default()
    };
    let tiles = vec![Tile { entrance: Some(route), ..Tile::default() }];
    let now = Now { applications: vec![Application { tiles, ..Application::default() }], ..Now::default() };
    let places = message(json!([{ "listenerArn": "listener", "address": "127.31.0.1:8080" }]));
    let page = Page::of(&Address::default(), &View::Now(Box::new(now)), &Beside { places, ..Beside::default() });
    assert!(page.changing.contains(">http://127.31.0.1:8080<"), "{}", page.changing);
}

#[test]
fn only_the_most_serious_failure_is_unfolded() {
    let findings = ["a", "b", "c", "d", "e"].map(|name| finding(name, "FAILING_HERE")).into();
    let view = View::Now(Box::new(Now { findings, ..Now::default() }));
    let html = Page::of(&Address::default(), &view, &Beside::default()).changing;
    let folded: Vec<_> = html.split("<summary><b>").skip(1).map(|rest| rest.split_once('<').unwrap().0).collect();
    assert_eq!(folded, ["service b", "service c", "service d", "service e"]);
}
