//! What differs: between two renderings of a page, two readings of a log, and two revisions.

use drydock_dashboard::logs::{LogRequest, Reading};
use drydock_dashboard::patch::Patcher;
use drydock_dashboard::screens::logs::Stream;
use drydock_dashboard::screens::search::{LogGroup, Search};
use drydock_dashboard::{Address, Beside, Page, Screen, View};
use drydock_explain::difference::between;
use drydock_proto::control::LogLine;
use drydock_state::query::timestamp;
use serde_json::{Value, json};

use crate::views::{message, page, task};

/// As the script does it.
fn patched(before: &[String], patch: &str) -> Vec<String> {
    let pieces = |item: Value| match item {
        Value::String(piece) => vec![piece],
        run => {
            let (from, count): (usize, usize) = message(run);
            before[from..from + count].to_vec()
        }
    };
    serde_json::from_str::<Vec<Value>>(patch).unwrap().into_iter().flat_map(pieces).collect()
}

#[test]
fn patches_lead_from_any_page_to_any_other() {
    let (mut patcher, mut pieces) = (Patcher::default(), Vec::new());
    for html in
        Screen::ALL.into_iter().flat_map(|screen| ["web", "a\n\nevent: <p"].map(|text| page(screen, text).changing))
    {
        let patch = patcher.next(&html).unwrap();
        assert!(!patch.contains('\n'), "it would end the event");
        pieces = patched(&pieces, &patch);
        assert_eq!(pieces.concat(), html);
        assert_eq!(patcher.next(&html), None);
    }
}

#[test]
fn a_new_line_costs_that_line() {
    let list = |lines: std::ops::Range<u32>| {
        format!("<ol>{}", lines.map(|line| format!("<li>{line}</li>")).collect::<String>())
    };
    let mut patcher = Patcher::default();
    patcher.next(&list(0..200));
    assert_eq!(patcher.next(&list(1..201)).unwrap(), r#"[[0,1],[2,199],"<li>200</li>"]"#);
}

#[test]
fn a_log_that_is_read_again_repeats_no_line_and_loses_none() {
    let (address, mut beside) = (Address { text: "line".to_owned(), ..Address::of(Screen::Logs) }, Beside::default());
    let mut look = |status: &str, written: u64, fails: bool| {
        let mut task = task("web");
        task["lastStatus"] = json!(status);
        let view = View::Logs(Box::new(Stream { tasks: vec![message(task)], ..Stream::default() }));
        let readings: Vec<Reading> = beside.logs.readings(view.wishes(&address));
        let asked = readings.len();
        for mut reading in readings {
            let LogRequest::Task(request) = reading.request(0) else { panic!("{reading:?}") };
            let since = request.since.map_or(0, |since| since.seconds.unsigned_abs() * 1_000);
            for at in (0..written).filter(|at| at * 700 >= since && !fails) {
                let message = if at % 2 == 0 { format!("line {at}") } else { "other".to_owned() };
                reading.push(LogLine { time: Some(timestamp(at * 700)), message, ..LogLine::default() });
            }
            if fails {
                reading.fail("no leader".to_owned());
            }
            beside.logs.take(reading);
        }
        let html = Page::of(&address, &view, &beside).changing;
        let lines = html.split("<samp>line ").skip(1).map(|rest| rest.split_once('<').unwrap().0.parse().unwrap());
        (asked, lines.collect::<Vec<u64>>(), html.contains("no leader"))
    };
    let even = |from: u64, to: u64| (from..to).step_by(2).collect::<Vec<_>>();
    assert_eq!(look("RUNNING", 9, false), (1, even(0, 9), false));
    assert_eq!(look("RUNNING", 12, true), (1, even(0, 9), true));
    assert_eq!(look("RUNNING", 20, false), (1, even(0, 20), false));
    assert_eq!(look("RUNNING", 500, false), (1, even(100, 500), false));
    assert_eq!(look("STOPPED", 502, false), (1, even(102, 502), false));
    assert_eq!(look("STOPPED", 502, false), (0, even(102, 502), false));
}

#[test]
fn items_with_names_are_compared_by_them() {
    let of = |environment: Value, command: Value| json!({ "containers": [{ "name": "app", "environment": environment, "command": command }] });
    let before = of(json!([{ "name": "B", "value": "1" }, { "name": "C", "value": "1" }]), json!(["run"]));
    let after = of(json!([{ "name": "A", "value": "2" }, { "name": "B", "value": "1" }]), json!(["run", "-v"]));
    let told = |one: drydock_explain::difference::Difference| {
        format!("{}: {} > {}", one.path, one.before.unwrap_or_default(), one.after.unwrap_or_default())
    };
    let expected = [
        r#"containers[app].command: ["run"] > ["run","-v"]"#,
        "containers[app].environment[A].value:  > 2",
        "containers[app].environment[C].value: 1 > ",
    ];
    assert_eq!(between(&before, &after).into_iter().map(told).collect::<Vec<_>>(), expected);
}

#[test]
fn a_log_group_is_searched_once_and_again_after_a_gap() {
    const DAY_MS: i64 = 86_400_000;
    const NOW: i64 = 2 * DAY_MS;
    let address = Address { text: r#"a "b" \"#.to_owned(), ..Address::of(Screen::Search) };
    let view = View::Search(Box::new(Search { groups: vec![LogGroup::default()], ..Search::default() }));
    let mut beside = Beside::default();
    for (has_gap, searched_ms) in [(false, DAY_MS), (true, 12_000), (false, 12_000), (false, DAY_MS), (false, 12_000)] {
        let mut reading = beside.logs.readings(view.wishes(&address)).remove(0);
        let LogRequest::Group(request) = reading.request(NOW.unsigned_abs()) else { panic!("{reading:?}") };
        assert_eq!(request.filter_pattern(), r#""a \"b\" \\""#);
        assert_eq!(NOW - request.start_time(), searched_ms);
        let times = [NOW - 1_000, NOW - 60_000].into_iter().filter(|time| *time >= request.start_time());
        let events: Vec<_> = times.map(|time| message(json!({ "timestamp": time, "message": address.text }))).collect();
        reading.push_events(&events, NOW.unsigned_abs());
        if has_gap {
            reading.note_gap("an agent is away".to_owned());
        }
        beside.logs.take(reading);
        let html = Page::of(&address, &view, &beside).changing;
        assert_eq!(html.matches("<samp>").count(), 2);
        assert_eq!(html.contains("an agent is away"), has_gap);
    }
}
