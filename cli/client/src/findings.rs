//! Asks a cluster for its findings, and prepares their lines for a terminal.

use std::time::Duration;

use drydock_explain::fit::all_wrapped;
use drydock_proto::control::{CheckRequest, CheckResponse};

use crate::client::{Client, Kind};
use crate::failure::Failure;
use crate::output::reminder::Reminder;
use crate::output::{Room, Screen};

/// The wait for the findings. A check analyses every application, which takes a busy controller much longer than other reads.
const CHECK_MAX: Duration = Duration::from_secs(60);
/// The words that start a line and get a colour, with their ANSI codes.
const COLOURS: [(&str, &str); 14] = [
    ("FAILING HERE", "1;31"),
    ("WOULD FAIL ON AWS", "1;31"),
    ("FAILED", "1;31"),
    ("BLOCKED", "1;31"),
    ("  BLOCKED", "1;31"),
    ("PASSED", "1;32"),
    ("INCOMPLETE", "1;33"),
    ("OPEN", "1;32"),
    ("Hints:", "1;33"),
    ("Not checked:", "1"),
    ("Missing facts:", "1"),
    ("Preexisting:", "1"),
    ("Changes:", "1"),
    ("  Fix:", "1"),
];
/// The column at which the texts beside labels such as `Evidence:` start.
const LABEL_COLUMNS: usize = 12;
/// On a narrower terminal, texts don't hang beside their labels.
const HANGING_COLUMNS_MIN: usize = 40;

/// Check.
pub async fn ask(client: &Client, request: CheckRequest) -> Result<CheckResponse, Failure> {
    let _reminder = Reminder::start("the findings");
    client.for_slow_answer(CHECK_MAX).ask(Kind::Read, request).await
}

/// Lines of findings for stdout, wrapped and coloured if that is a terminal.
pub fn painted(lines: &[String], screen: &Screen) -> String {
    let mut text = String::new();
    for line in lines {
        let line =
            if let Room::Columns(columns) = screen.room() { hanging(line, columns) } else { format!("{line}\n") };
        match COLOURS.iter().find(|(word, _)| screen.has_colour() && line.starts_with(word)) {
            Some((word, code)) => text += &line.replacen(word, &format!("\x1b[{code}m{word}\x1b[0m"), 1),
            None => text += &line,
        }
    }
    text
}

/// Wraps a line. A text beside a label stays in its column.
fn hanging(line: &str, columns: usize) -> String {
    let is_label = |margin: &str| margin.starts_with("  ") && (margin.ends_with("  ") || margin.ends_with(": "));
    let parts =
        line.split_at_checked(LABEL_COLUMNS).filter(|(margin, _)| is_label(margin) && columns >= HANGING_COLUMNS_MIN);
    let Some((margin, text)) = parts else { return all_wrapped(&format!("{line}\n"), columns) };
    let wrapped = all_wrapped(text, columns - LABEL_COLUMNS);
    let rows: Vec<&str> = wrapped.lines().map(str::trim_start).collect();
    format!("{margin}{}\n", rows.join(&format!("\n{:LABEL_COLUMNS$}", "")))
}
