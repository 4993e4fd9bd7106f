//! The report of a check as a comment for a pull request, in GitHub's Markdown. Names and messages come from the checked files, so they
//! are escaped: they must neither format the comment, nor link anywhere, nor notify anybody.

use drydock_explain::findings::{impact, is_failure, preexisting, printable, shortened, subject};
use drydock_proto::control::{Finding, Verdict};

use super::change;
use super::summary::{Summary, missing_facts};

/// Further items of a list are counted. With the next limit, this keeps a comment well below GitHub's 65,536 characters.
const ITEMS_MAX: usize = 10;
/// A longer text is cut.
const TEXT_CHARS_MAX: usize = 300;

fn escaped(text: &str) -> String {
    let mut safe = String::new();
    for letter in shortened(&printable(text), TEXT_CHARS_MAX).chars() {
        if "\\`*_[]<>|~&!#$".contains(letter) {
            safe.push('\\');
        }
        // GitHub finds mentions, references and URLs after it has removed the backslashes. A word joiner is invisible.
        let starts_link = matches!(letter, '@' | '#') || (letter == '/' && safe.ends_with(':'));
        safe.extend((letter == '.' && safe.ends_with("www")).then_some('\u{2060}'));
        safe.push(letter);
        safe.extend(starts_link.then_some('\u{2060}'));
    }
    safe
}

fn in_short(finding: &Finding) -> String {
    format!("`{}`, {}: {}", finding.name, escaped(&subject(finding)), escaped(&finding.cause))
}

fn in_full(finding: &Finding) -> String {
    let label = Some(impact(finding.consequence())).filter(|label| !label.is_empty()).unwrap_or("fails");
    let details =
        [("On AWS", &finding.symptom), ("Fix", &finding.fix)].into_iter().filter(|(_, text)| !text.is_empty());
    let details: Vec<String> = details.map(|(label, text)| format!("\n  - {label}: {}", escaped(text))).collect();
    format!("**{label}**: {}{}", in_short(finding), details.concat())
}

fn list(items: &[String]) -> String {
    let others = items.len().saturating_sub(ITEMS_MAX);
    let shown = items.iter().take(ITEMS_MAX).cloned().chain((others > 0).then(|| format!("… and {others} more")));
    shown.map(|item| format!("- {item}")).collect::<Vec<_>>().join("\n")
}

fn folded(title: &str, items: &[String]) -> Option<String> {
    let summary = format!("<summary>{title} ({})</summary>", items.len());
    (!items.is_empty()).then(|| format!("<details>{summary}\n\n{}\n\n</details>", list(items)))
}

pub(super) fn comment(summary: Summary<'_>) -> String {
    let response = summary.response;
    let new = || response.findings.iter().filter(|finding| !finding.dismissed && !finding.preexisting);
    let with_verdict = |verdict| new().filter(|finding| finding.verdict() == verdict).map(in_short).collect::<Vec<_>>();
    let failures: Vec<String> = new().filter(|finding| is_failure(finding)).map(in_full).collect();
    let changes: Vec<String> = response.comparison.iter().flat_map(change::lines).map(|line| escaped(&line)).collect();
    let facts = missing_facts(summary.services());
    let facts: Vec<String> = facts.iter().map(|line| escaped(line.trim_start_matches("- "))).collect();
    let sentences: Vec<String> = summary.sentences().iter().map(|sentence| escaped(sentence)).collect();

    let mut paragraphs = vec![format!("### Drydock: {}", summary.label())];
    paragraphs.extend((!failures.is_empty()).then(|| list(&failures)));
    paragraphs.push(sentences.join(" "));
    paragraphs.extend(folded("Hints", &with_verdict(Verdict::Hint)));
    paragraphs.extend(folded("Changes", &changes));
    paragraphs.extend(folded("Preexisting", &preexisting(&response.findings).map(in_short).collect::<Vec<_>>()));
    paragraphs.extend(folded("Not checked", &with_verdict(Verdict::NotChecked)));
    paragraphs.extend(folded("Missing facts", &facts));
    paragraphs.join("\n\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_users_text_stays_text() {
        let text = escaped("<img src=x> [a](b) **c** `d` @team #12 https://e.example www.f.example\n# g");
        let expected = r"\<img src=x\> \[a\](b) \*\*c\*\* \`d\` @^team \#^12 https:/^/e.example www^.f.example \#^ g";
        assert_eq!(text.replace('\u{2060}', "^"), expected);
    }
}
