//! The commands that documents show in ```console blocks: a line that begins with `$ ` is a command, goes on over lines
//! that end in `\` or stand between single quotes, and what follows is its output.

/// Pages whose commands the suite `documents` runs, from the first to the last, against a cluster of their own.
pub const PAGES_RUN: [&str; 14] = [
    "README.md",
    "docs/guides/ci.md",
    "docs/reference/cli.md",
    "docs/guides/aws.md",
    "docs/services/discovery.md",
    "docs/services/load-balancing.md",
    "docs/services/logs.md",
    "docs/reference/names.md",
    "docs/services/networking.md",
    "docs/guides/simulator.md",
    "docs/guides/rehearsing.md",
    "docs/services/secrets.md",
    "docs/guides/testing.md",
    "docs/guides/tutorial.md",
];

/// Pages of docs/services whose first `sh` block that suite runs, all against one cluster. Later blocks use the resources of earlier ones.
pub const PAGES_WITH_SNIPPETS: [&str; 35] = [
    "cloudfront",
    "mail",
    "opensearch",
    "express",
    "gateways",
    "managed-instances",
    "daemons",
    "ebs",
    "kinesis",
    "messaging",
    "lambda",
    "api-gateway",
    "step-functions",
    "events",
    "load-balancing",
    "scaling",
    "placement",
    "service-connect",
    "metadata",
    "efs",
    "s3",
    "dynamodb",
    "images",
    "kms",
    "pipelines",
    "certificates",
    "databases",
    "cloudwatch",
    "traces",
    "codedeploy",
    "auto-scaling",
    "builds",
    "log-filters",
    "firehose",
    "tags",
];

/// Commands that the suite doesn't run, by how they begin, each with the reason.
pub const NOT_RUN: &[(&str, &str)] = &[
    ("cargo test", "it is what runs"),
    (".ci/run", "it is what runs"),
    ("aws logs tail", "it is in version 2 of AWS's command alone: the suite `logs` runs it where that is"),
    ("cargo bench", "takes minutes, and a quiet machine"),
    (
        "pip install ./clients/python",
        "needs a package index: .ci/run installs the plugin, whose tests run its README's example",
    ),
    ("DRYDOCK_TEST_KILLS=50 cargo test", "the durability suite itself, with other numbers"),
];

/// Takes a command's line in. Returns whether it goes on.
fn take(command: &mut String, line: &str) -> bool {
    let is_quoted = |command: &str| command.matches('\'').count() % 2 == 1;
    // Between quotes a shell takes all as it stands, its own signs, too.
    let goes_on = line.ends_with('\\') && !is_quoted(&format!("{command}{line}"));
    *command += if goes_on { line.trim_end_matches('\\').trim() } else { line };
    *command += if goes_on || is_quoted(command) { " " } else { "" };
    goes_on || is_quoted(command)
}

/// All commands of a page, each on one line.
#[must_use]
pub fn commands(text: &str) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    let mut inside = false;
    let mut goes_on = false;
    for line in text.lines() {
        let bare = line.trim();
        if let Some(language) = bare.strip_prefix("```") {
            inside = !inside && language == "console";
            goes_on = false;
        } else if inside && goes_on {
            goes_on = found.last_mut().is_some_and(|command| take(command, bare));
        } else if let Some(command) = bare.strip_prefix("$ ").filter(|_| inside) {
            let mut begun = String::new();
            goes_on = take(&mut begun, command);
            found.push(begun);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::commands;

    #[test]
    fn commands_are_told_from_output() {
        let page = "```console\n$ drydock up \\\n    --once\nready $ 3\n$ ls\n```\n```sh\n$ no\n```\n$ no\n";
        assert_eq!(commands(page), ["drydock up --once", "ls"]);
        let quoted = "```console\n$ aws run '[{\n  \"a\": 1 \\\n}]' \\\n  --all\n```\n";
        assert_eq!(commands(quoted), ["aws run '[{ \"a\": 1 \\ }]' --all"]);
    }
}
