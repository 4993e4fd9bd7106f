//! The commands within sentences: what somebody may type next has to work as it stands.

use crate::fit::is_command;

/// The same text with `--cluster` in each command that it suggests, on a line of its own or between backticks.
#[must_use]
pub fn in_cluster(text: &str, cluster: &str) -> String {
    with_option(text, &format!(" --cluster {cluster}"))
}

/// The same with `--region`.
#[must_use]
pub fn in_region(text: &str, region: &str) -> String {
    with_option(text, &format!(" --region {region}"))
}

fn with_option(text: &str, option: &str) -> String {
    let mut out = String::new();
    for line in text.split_inclusive('\n') {
        if is_command(line) {
            let (command, end) = line.split_at(line.trim_end().len());
            out.extend([command, option, end]);
            continue;
        }
        // Every second part stands between backticks.
        let last = line.matches('`').count();
        for (at, part) in line.split('`').enumerate() {
            let tick = if at < last { "`" } else { "" };
            let option = if at % 2 == 1 && at < last && part.starts_with("drydock ") { option } else { "" };
            out.extend([part, option, tick]);
        }
    }
    out
}
