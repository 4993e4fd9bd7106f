//! A report as Markdown, for the page of a job. Pure.

use drydock_explain::findings::is_unprintable;

use super::report::{Outcome, Report};

/// Characters that mean something to Markdown or its readers within a line.
const SIGNS: &str = "\\`*_[]<>|#~!&$@";
/// Backticks around a reason, unless it has as many itself.
const FENCE: usize = 3;

/// The section that is added to a page.
#[must_use]
pub fn section(report: &Report) -> String {
    let mut out =
        format!("### drydock ci {}\n\n| | service | check | seconds |\n|---|---|---|--:|\n", report.verdict());
    for check in &report.checks {
        let word = match check.outcome {
            Outcome::Passed => "passed",
            Outcome::Failed(_) | Outcome::Broke(_) => "**failed**",
            Outcome::Skipped => "skipped",
        };
        let (service, name, took) = (escaped(&check.service), escaped(&check.name), check.took.as_secs_f64());
        out.push_str(&format!("| {word} | {service} | {name} | {took:.1} |\n"));
    }
    for check in &report.checks {
        if let Outcome::Failed(reason) | Outcome::Broke(reason) = &check.outcome {
            out.push_str(&format!("\n{}: {}\n\n{}", escaped(&check.service), escaped(&check.name), fenced(reason)));
        }
    }
    if !report.findings.is_empty() {
        out.push_str(&format!("\nFindings:\n\n{}", fenced(&report.findings)));
    }
    out + "\n"
}

/// A text within a line.
fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in text.chars() {
        if SIGNS.contains(letter) {
            out.push('\\');
        }
        out.push(if is_unprintable(letter) { ' ' } else { letter });
    }
    out
}

/// Lines as they are, behind a fence that none of them ends.
fn fenced(text: &str) -> String {
    let longest = text.split(|letter| letter != '`').map(str::len).max().unwrap_or_default();
    let fence = "`".repeat(FENCE.max(longest + 1));
    let text: String = text.chars().filter(|letter| *letter == '\n' || !is_unprintable(*letter)).collect();
    format!("{fence}text\n{text}\n{fence}\n")
}

#[cfg(test)]
mod tests {
    use super::{escaped, fenced};

    #[test]
    fn nothing_that_users_write_changes_the_page() {
        assert_eq!(escaped("a|b_c\n<img>"), "a\\|b\\_c \\<img\\>");
        assert_eq!([escaped("a\u{202e}b"), fenced("a\u{202e}b")], ["a b", "```text\nab\n```\n"]);
        assert_eq!(fenced("one\n```\n# two\u{1b}[0m"), "````text\none\n```\n# two[0m\n````\n");
    }
}
