//! Runs the queries of `queries.txt`, each of which is followed by its rows or its error, and damaged copies of them.
#![allow(clippy::unwrap_used, reason = "tests")]

use drydock_insights::{Event, Execution, Query, QueryError, ResultRow, TooLarge};

const QUERIES: &str = include_str!("queries.txt");
/// One message every 30 seconds.
const MESSAGES: [&str; 5] = [
    r#"{"path": "/", "status": 200, "ms": 9, "user": {"name": "ann"}, "tags": ["a", "b"],
        "http.method": "GET", "x-id": 9007199254740993, "ok": true, "@v": 2}"#,
    r#"{"path": "/pay", "status": 500, "ms": 100}"#,
    r#"{"path": "/", "status": 404, "ms": 20}"#,
    "login user=ann took 12ms",
    "login user=bob took 30ms",
];

fn event(timestamp: i64, message: &str) -> Event<'_> {
    Event { id: "1", log: "1:/app", stream: "web", timestamp, ingestion_time: timestamp, message }
}

fn render(rows: &[ResultRow]) -> String {
    let line = |row: &ResultRow| {
        let fields = row.iter().filter(|(name, _)| name != "@ptr");
        fields.map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(", ")
    };
    if rows.is_empty() { "nothing".to_owned() } else { rows.iter().map(line).collect::<Vec<_>>().join("; ") }
}

fn run(query: &str) -> Result<String, QueryError> {
    let mut execution = Execution::new(Query::parse(query)?, None);
    for (index, message) in (0..).zip(MESSAGES) {
        execution.push(&event(index * 30_000, message)).unwrap();
    }
    Ok(render(&execution.finish().unwrap()))
}

#[test]
fn queries_have_their_results() {
    let lines: Vec<&str> = QUERIES.lines().collect();
    for case in lines.chunks(2) {
        assert_eq!(run(case[0]).unwrap_or_else(|error| error.to_string()), case[1].trim(), "{}", case[0]);
    }
}

#[test]
fn damaged_queries_run_or_are_refused() {
    let mut replacements = ["", "(", ")", "\"", "/", "`", "\\", "é", "|", "#", "9", ",", "."].into_iter().cycle();
    let mut outcomes = [0, 0];
    for query in QUERIES.lines().step_by(2) {
        for (position, character) in query.char_indices() {
            let head = &query[..position];
            let mutant = [head, replacements.next().unwrap(), &query[position + character.len_utf8()..]].concat();
            for text in [head, &mutant] {
                outcomes[usize::from(run(text).is_ok())] += 1;
            }
        }
    }
    assert!(outcomes.iter().all(|count| *count > 500), "{outcomes:?}");
}

#[test]
fn deep_and_long_expressions_are_refused() {
    for piece in ["(", "-", "abs(", "1+"] {
        let error = run(&format!("filter {}1", piece.repeat(2_000))).unwrap_err();
        assert!(error.to_string().contains("more than"), "{error}");
    }
}

#[test]
fn memory_follows_the_result_and_is_bounded() {
    let message = "x".repeat(1 << 20);
    let scan = |query: &str| {
        let mut execution = Execution::new(Query::parse(query).unwrap(), None);
        (0..100).try_for_each(|timestamp| execution.push(&event(timestamp, &message)))?;
        execution.finish().map(|rows| render(&rows))
    };
    assert_eq!(scan("fields @message | display toMillis(@timestamp) as t | limit 2").unwrap(), "t=99; t=98");
    assert_eq!(scan("stats count(@message) as n").unwrap(), "n=100");
    assert_eq!(scan("fields @message"), Err(TooLarge));
}
