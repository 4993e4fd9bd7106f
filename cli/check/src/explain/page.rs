//! Reads the page of a rule. Its examples are diffs, each of which changes the template of the one before. docs/rules/README.md describes
//! the format.

/// The template that the first example changes.
const STACK: &str = include_str!("../../../../docs/rules/stack.yaml");

/// An example, in the order of the page.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub(super) enum Example {
    /// The version that the other examples update, for a rule about updates.
    Earlier,
    /// The template with the mistake.
    Failing,
    /// The corrected template.
    Passing,
}

impl Example {
    const ALL: [Self; 3] = [Self::Earlier, Self::Failing, Self::Passing];

    const fn heading(self) -> &'static str {
        match self {
            Self::Earlier => "Earlier version",
            Self::Failing => "Failing example",
            Self::Passing => "Passing example",
        }
    }
}

/// The Markdown of a page.
#[derive(Clone, Copy)]
pub(super) struct Page<'a>(pub(super) &'a str);

impl<'a> Page<'a> {
    pub(super) fn section(self, heading: &str) -> Option<&'a str> {
        self.0.split("\n## ").skip(1).find_map(|section| section.strip_prefix(heading)?.strip_prefix('\n'))
    }

    /// The first block of code in a section that has this language.
    pub(super) fn code(self, heading: &str, language: &str) -> Option<&'a str> {
        let (_, rest) = self.section(heading)?.split_once(&format!("```{language}\n"))?;
        rest.split_once("\n```").map(|(code, _)| code)
    }

    pub(super) fn has(self, example: Example) -> bool {
        self.section(example.heading()).is_some()
    }

    /// The complete template. `None` if the page lacks the example.
    pub(super) fn template(self, wanted: Example) -> Result<Option<String>, String> {
        let mut lines: Vec<&str> = STACK.lines().collect();
        for example in Example::ALL.into_iter().filter(|example| *example <= wanted) {
            let diff = self.code(example.heading(), "diff").unwrap_or_default();
            for hunk in diff.trim_start_matches("@@").split("\n@@").filter(|hunk| !hunk.is_empty()) {
                apply(&mut lines, hunk)?;
            }
        }
        Ok(self.has(wanted).then(|| lines.join("\n") + "\n"))
    }
}

/// `hunk` starts after its `@@`, with the logical id from which its old lines are searched.
fn apply<'a>(lines: &mut Vec<&'a str>, hunk: &'a str) -> Result<(), String> {
    let (name, body) = hunk.split_once('\n').unwrap_or((hunk, ""));
    let side = |sign: char| body.lines().filter_map(|line| line.strip_prefix([' ', sign])).collect::<Vec<_>>();
    let (old, new) = (side('-'), side('+'));
    if old.is_empty() {
        lines.extend(new);
        return Ok(());
    }
    let declaration = format!("  {}:", name.trim());
    let start = lines.iter().position(|line| name.is_empty() || line.starts_with(&declaration));
    let start = start.ok_or_else(|| format!("the template has no resource{name}"))?;
    let offset = lines[start..].windows(old.len()).position(|window| window == old);
    let at = start + offset.ok_or_else(|| format!("the template lacks the lines from {:?} on", old[0]))?;
    lines.splice(at..at + old.len(), new);
    Ok(())
}
