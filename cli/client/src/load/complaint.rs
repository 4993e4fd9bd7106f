//! Shows what is wrong with a file, with the lines that it is about. No IO.

pub use drydock_yaml::Complaint;
use thiserror::Error;

/// Why a file can't be used. Its text is ready for people: one paragraph a fault, each with `file:line:column`.
#[derive(Debug, Error)]
pub enum LoadError {
    /// The file can't be read.
    #[error("can't read {name}: {source}")]
    Unreadable {
        /// The file's name as given.
        name: String,
        /// Why.
        source: std::io::Error,
    },
    /// The file is longer than [`super::FILE_BYTES_MAX`].
    #[error("{name} is larger than {} MiB, which is the limit", super::FILE_BYTES_MAX / 1024 / 1024)]
    TooLarge {
        /// The file's name as given.
        name: String,
    },
    /// The file says something that it must not.
    #[error("{0}")]
    Wrong(String),
}

/// Faults of one file that are shown; the rest is counted.
const SHOWN_MAX: usize = 20;

/// Characters of a line that are shown around a fault: behind its number they fit a terminal of 80 columns, which would break the
/// line otherwise, and leave the mark below it somewhere.
const SNIPPET_CHARS_MAX: usize = 71;

/// Renders `complaints` with the lines that they are about.
#[must_use]
pub fn render(name: &str, text: &str, complaints: &[Complaint]) -> String {
    let mut out = String::new();
    for (number, complaint) in complaints.iter().take(SHOWN_MAX).enumerate() {
        if number > 0 {
            out.push('\n');
        }
        out.push_str(&one(name, text, complaint));
    }
    if complaints.len() > SHOWN_MAX {
        out.push_str(&format!("\n… and {} more", complaints.len() - SHOWN_MAX));
    }
    out
}

fn one(name: &str, text: &str, complaint: &Complaint) -> String {
    let mut out = match complaint.at {
        Some(at) => format!("{name}:{at}: {complaint}"),
        None => format!("{name}: {complaint}"),
    };
    if let Some((at, line)) = complaint.at.and_then(|at| Some((at, line(text, at.line)?))) {
        let (shown, column) = window(line, at.column as usize);
        out.push_str(&format!("\n{:>5} | {shown}\n      | {:>column$}", at.line, "^"));
    }
    if let Some(hint) = &complaint.hint {
        out.push_str(&format!("\n      = {hint}"));
    }
    out
}

fn line(text: &str, number: u32) -> Option<&str> {
    text.lines()
        .flat_map(|line| line.split('\r'))
        .nth((number as usize).checked_sub(1)?)
        .filter(|line| !line.trim().is_empty())
}

/// The part of a line around a column, and the column (from 1) inside of it. Tabs become single spaces, so that the
/// mark below stands right.
fn window(line: &str, column: usize) -> (String, usize) {
    let longer = line.chars().count().saturating_sub(SNIPPET_CHARS_MAX);
    let start = column.saturating_sub(SNIPPET_CHARS_MAX * 2 / 3).min(longer);
    let shown =
        line.chars().skip(start).take(SNIPPET_CHARS_MAX).map(|c| if c.is_control() { ' ' } else { c }).collect();
    (shown, column - start)
}
