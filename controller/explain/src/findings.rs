//! Findings as text. Every command that shows findings uses these lines, so a finding looks the same everywhere.

use std::collections::BTreeMap;

use drydock_proto::control::{Consequence, Finding, FindingResource, Verdict};

use crate::short::{short_id, times};

/// The type of an ECS service in a finding.
pub const SERVICE: &str = "AWS::ECS::Service";
/// The type of a task in a finding.
pub const TASK: &str = "AWS::ECS::Task";
/// The name of the finding about a resource that Drydock stores but doesn't run.
pub const ONLY_RECORDED: &str = "only-recorded";
/// The name of the finding that blames the machine instead of the stack.
pub const MACHINE_FAULT: &str = "machine-fault";
/// Affected resources that a finding names. The others are counted.
const AFFECTED_NAMED_MAX: usize = 6;
/// Findings of each verdict in [`Detail::Brief`]. The others are counted.
const BRIEF_MAX: usize = 10;
/// A longer line about something that wasn't checked is cut. [`Detail::Full`] has the whole text.
const UNCHECKED_CHARS_MAX: usize = 300;
/// Resources that such a line names. The others are counted.
const UNCHECKED_NAMED_MAX: usize = 2;
/// All verdicts, the most serious first.
pub const VERDICTS: [Verdict; 4] = [Verdict::FailingHere, Verdict::WouldFailOnAws, Verdict::Hint, Verdict::NotChecked];

/// How much of a list is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    /// Like `Usual`, but only the first findings of each verdict.
    Brief,
    /// Failures in full, and other findings on one line each.
    Usual,
    /// Everything in full, including dismissed findings.
    Full,
}

/// The resource that has to change, and then the affected resources.
pub fn resources(finding: &Finding) -> impl Iterator<Item = &FindingResource> {
    finding.resource.iter().chain(&finding.affected)
}

/// Whether the resource with this id has to change, or is affected.
#[must_use]
pub fn concerns(finding: &Finding, id: &str) -> bool {
    resources(finding).any(|resource| resource.id == id)
}

/// A verdict in words.
#[must_use]
pub const fn label(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::FailingHere => "failing here",
        Verdict::WouldFailOnAws => "would fail on AWS",
        Verdict::Hint => "hint",
        Verdict::NotChecked | Verdict::Unspecified => "not checked",
    }
}

/// A consequence in words. It is empty if the consequence is unspecified.
#[must_use]
pub const fn impact(consequence: Consequence) -> &'static str {
    match consequence {
        Consequence::Refused => "refused",
        Consequence::NeverSteady => "never steady",
        Consequence::LosesData => "loses data",
        Consequence::Downtime => "downtime",
        Consequence::BrokenFeature => "broken feature",
        Consequence::Unspecified => "",
    }
}

/// Where a resource is declared, such as `stack.yaml:24`.
#[must_use]
pub fn place(resource: &FindingResource) -> Option<String> {
    let FindingResource { file, line, stack, .. } = resource;
    match (file.as_str(), stack.as_str(), line) {
        ("", "", _) => None,
        ("", _, 0) => Some(format!("stack {stack}")),
        ("", ..) => Some(format!("stack {stack}, line {line}")),
        (.., 0) => Some(file.clone()),
        _ => Some(format!("{file}:{line}")),
    }
}

/// The resource whose place in a template stands for a finding. A missing resource has none, so its first user stands in.
#[must_use]
pub fn declared(finding: &Finding) -> Option<&FindingResource> {
    resources(finding).find(|resource| place(resource).is_some())
}

/// The cluster in the ARN of a cluster, a service, a daemon or a task.
#[must_use]
pub fn cluster_of(resource: &FindingResource) -> Option<&str> {
    let is_in_cluster =
        matches!(resource.resource_type.as_str(), SERVICE | TASK | "AWS::ECS::Cluster" | "AWS::ECS::Daemon");
    resource.id.split('/').nth(1).filter(|_| is_in_cluster)
}

/// Whether a finding belongs to other clusters alone. A finding about a queue, for example, belongs to every cluster.
#[must_use]
pub fn is_outside(finding: &Finding, cluster: &str) -> bool {
    let mut clusters = resources(finding).filter_map(cluster_of).peekable();
    clusters.peek().is_some() && clusters.all(|name| name != cluster)
}

/// The resource that has to change, with its place: `route table Private (stack.yaml:24)`.
#[must_use]
pub fn subject(finding: &Finding) -> String {
    let Some(resource) = &finding.resource else { return String::new() };
    let cluster = cluster_of(resource).filter(|cluster| *cluster != "default" && *cluster != resource.name);
    match declared(finding).and_then(place).or_else(|| Some(format!("cluster {}", cluster?))) {
        Some(place) => format!("{} ({place})", describe(resource)),
        None => describe(resource),
    }
}

/// The text by which `drydock check dismiss` names a finding.
#[must_use]
pub fn dismissal(finding: &Finding) -> String {
    let Some(resource) = &finding.resource else { return finding.name.clone() };
    match (resource.logical_id.as_str(), resource.name.as_str()) {
        ("", "") => format!("{}:{}", finding.name, resource.id),
        ("", name) => format!("{}:{name}", finding.name),
        (logical_id, _) if resource.stack.is_empty() => format!("{}:{logical_id}", finding.name),
        (logical_id, _) => format!("{}:{}/{logical_id}", finding.name, resource.stack),
    }
}

/// The labelled parts of a finding that follow its cause.
#[must_use]
pub fn details(finding: &Finding) -> Vec<(&'static str, String)> {
    let impact = if is_failure(finding) { impact(finding.consequence()) } else { "" };
    let mut parts =
        vec![("Impact", impact.to_owned()), ("Affects", affected(finding)), ("On AWS", finding.symptom.clone())];
    parts.extend(finding.evidence.iter().map(|sentence| ("Evidence", sentence.clone())));
    parts.push(("Fix", finding.fix.clone()));
    parts.retain(|(_, text)| !text.is_empty());
    parts
}

fn affected(finding: &Finding) -> String {
    let has_service = resources(finding).any(|resource| resource.resource_type == SERVICE);
    let mut names = Vec::new();
    for resource in finding.affected.iter().filter(|resource| finding.resource.as_ref() != Some(resource)) {
        match resource.resource_type.as_str() {
            TASK if has_service => {}
            TASK => names.push(format!("task {}", short_id(&resource.id))),
            _ => names.push(describe(resource)),
        }
    }
    let others = names.len().saturating_sub(AFFECTED_NAMED_MAX);
    names.truncate(AFFECTED_NAMED_MAX);
    if others == 0 { names.join(", ") } else { format!("{} and {others} more", names.join(", ")) }
}

/// A finding in full, below a heading that starts with its verdict in capitals.
#[must_use]
pub fn in_full(finding: &Finding) -> Vec<String> {
    let verdict = match finding {
        Finding { dismissed: true, .. } => "dismissed",
        Finding { preexisting: true, .. } => "preexisting",
        _ => label(finding.verdict()),
    };
    let heading = format!("{}  {}: {}", verdict.to_uppercase(), finding.name, subject(finding));
    let mut lines = vec![heading, format!("  {}", finding.cause)];
    let mut previous_label = "";
    for (label, text) in details(finding) {
        let margin = if label == previous_label { String::new() } else { format!("{label}:") };
        lines.push(format!("  {margin:9} {text}"));
        previous_label = label;
    }
    lines.iter().map(|line| printable(line)).collect()
}

/// A finding on one line, without its verdict.
#[must_use]
pub fn in_short(finding: &Finding) -> String {
    printable(format!("{}: {}. {} {}", finding.name, subject(finding), finding.cause, advice(finding)).trim_end())
}

fn advice(finding: &Finding) -> &str {
    finding.evidence.first().filter(|_| finding.fix.is_empty()).unwrap_or(&finding.fix)
}

/// A text of at most so many characters, which ends with `…` if it was longer.
#[must_use]
pub fn shortened(text: &str, chars_max: usize) -> String {
    if text.chars().count() <= chars_max {
        return text.to_owned();
    }
    let kept: String = text.chars().take(chars_max.saturating_sub(2)).collect();
    format!("{} …", kept.rsplit_once(' ').map_or(kept.as_str(), |(words, _)| words))
}

/// One line for each cause. Only a suspected failure has a symptom, and those come first.
fn unchecked<'a>(findings: impl Iterator<Item = &'a Finding>) -> Vec<String> {
    let mut causes: Vec<(&Finding, Vec<String>)> = Vec::new();
    let mut positions = BTreeMap::new();
    for finding in findings {
        let position = *positions.entry((&finding.name, &finding.cause)).or_insert(causes.len());
        if position == causes.len() {
            causes.push((finding, Vec::new()));
        }
        let (subjects, subject) = (&mut causes[position].1, subject(finding));
        if !subjects.contains(&subject) {
            subjects.push(subject);
        }
    }
    causes.sort_by_key(|(finding, _)| finding.symptom.is_empty());
    let line = |(finding, mut subjects): (&Finding, Vec<String>)| {
        let others = subjects.len().saturating_sub(UNCHECKED_NAMED_MAX);
        subjects.truncate(UNCHECKED_NAMED_MAX);
        let more = if others == 0 { String::new() } else { format!(" and {others} more") };
        let start = format!("{}: {}{more}. {}", finding.name, subjects.join(", "), finding.cause);
        // A short advice is worth more than the end of a long list.
        let advice =
            shortened(advice(finding), UNCHECKED_CHARS_MAX.saturating_sub(start.len()).max(UNCHECKED_CHARS_MAX / 3));
        let start = shortened(&start, UNCHECKED_CHARS_MAX.saturating_sub(advice.chars().count()));
        printable(format!("{start} {advice}").trim_end())
    };
    causes.into_iter().map(line).collect()
}

/// Whether a character moves a terminal's cursor, breaks a line, reorders the text around it, or spells out an invisible text.
#[must_use]
pub fn is_unprintable(letter: char) -> bool {
    let is_of_direction =
        matches!(letter, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{206f}');
    let is_invisible = matches!(letter, '\u{200b}' | '\u{feff}' | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e007f}');
    letter.is_control() || is_of_direction || is_invisible || matches!(letter, '\u{2028}' | '\u{2029}')
}

/// Names and containers' messages must not change how a text is displayed, or start a line of their own.
#[must_use]
pub fn printable(text: &str) -> String {
    text.replace(is_unprintable, " ")
}

/// Like [`printable`], but the text keeps its lines and its tabs.
#[must_use]
pub fn printable_lines(text: &str) -> String {
    text.replace("\r\n", "\n").replace(|letter| is_unprintable(letter) && letter != '\n' && letter != '\t', " ")
}

fn with_verdict(findings: &[Finding], verdict: Verdict) -> impl Iterator<Item = &Finding> {
    // Comparing labels shows the verdicts of later releases as not checked.
    let new = findings.iter().filter(|finding| !finding.dismissed && !finding.preexisting);
    new.filter(move |finding| label(finding.verdict()) == label(verdict))
}

/// The findings that the earlier version of a change has too, unless they are dismissed.
pub fn preexisting(findings: &[Finding]) -> impl Iterator<Item = &Finding> {
    findings.iter().filter(|finding| finding.preexisting && !finding.dismissed)
}

/// A list of findings as paragraphs, with empty lines between them.
#[must_use]
pub fn lines(findings: &[Finding], detail: Detail) -> Vec<String> {
    if detail == Detail::Full {
        return findings.iter().map(in_full).collect::<Vec<_>>().join(&String::new());
    }
    let limit = if detail == Detail::Brief { BRIEF_MAX } else { usize::MAX };
    let mut paragraphs: Vec<Vec<String>> = Vec::new();
    for verdict in VERDICTS {
        let mut count = with_verdict(findings, verdict).count();
        let all = with_verdict(findings, verdict);
        if verdict <= Verdict::WouldFailOnAws {
            paragraphs.extend(all.take(limit).map(in_full));
        } else if count > 0 {
            let (heading, items) = if verdict == Verdict::Hint {
                ("Hints:", all.map(in_short).collect())
            } else {
                ("Not checked:", unchecked(all))
            };
            count = items.len();
            let items = items.iter().take(limit).map(|item| format!("- {item}"));
            paragraphs.push([heading.to_owned()].into_iter().chain(items).collect());
        }
        if count > limit {
            paragraphs.push(vec![format!("… and {} more. `drydock check` lists all findings.", count - limit)]);
        }
    }
    let old: Vec<String> = preexisting(findings).map(|finding| format!("- {}", in_short(finding))).collect();
    if !old.is_empty() {
        paragraphs.push([vec!["Preexisting:".to_owned()], old].concat());
    }
    paragraphs.join(&String::new())
}

/// The number of findings with each verdict: `1 would fail on AWS, 2 hints`.
#[must_use]
pub fn counts(findings: &[Finding]) -> String {
    let mut parts = Vec::new();
    for verdict in VERDICTS {
        match with_verdict(findings, verdict).count() {
            0 => {}
            count if verdict == Verdict::Hint => parts.push(times(u32::try_from(count).unwrap_or(u32::MAX), "hint")),
            count => parts.push(format!("{count} {}", label(verdict))),
        }
    }
    let old = preexisting(findings).count();
    parts.extend((old > 0).then(|| format!("{old} preexisting")));
    let dismissed = findings.iter().filter(|finding| finding.dismissed).count();
    parts.extend((dismissed > 0).then(|| format!("{dismissed} dismissed")));
    if parts.is_empty() { "no findings".to_owned() } else { parts.join(", ") }
}

/// Whether something fails or would fail, and that is neither dismissed nor older than the change that is checked.
#[must_use]
pub fn is_failure(finding: &Finding) -> bool {
    let is_excused = finding.dismissed || finding.preexisting;
    !is_excused && matches!(finding.verdict(), Verdict::FailingHere | Verdict::WouldFailOnAws)
}

/// Names a resource inside a sentence, as in `route table private` or `service web`.
#[must_use]
pub fn describe(resource: &FindingResource) -> String {
    // Commands take a service by its name. A generated name contains the logical id, and is harder to read.
    let has_chosen_name = resource.resource_type == SERVICE && !resource.name.contains(&resource.logical_id);
    let names =
        if has_chosen_name { [&resource.name, &resource.logical_id] } else { [&resource.logical_id, &resource.name] };
    let name = names.into_iter().find(|name| !name.is_empty()).unwrap_or(&resource.id);
    format!("{} {name}", noun(&resource.resource_type))
}

/// Splits the last part of a type's name into words, and keeps abbreviations in capitals.
fn noun(resource_type: &str) -> String {
    let type_name = resource_type.rsplit("::").next().unwrap_or(resource_type);
    let letters: Vec<char> = type_name.chars().collect();
    let mut noun = String::new();
    for (index, letter) in letters.iter().enumerate() {
        let starts_word = letter.is_ascii_uppercase() && letters.get(index + 1).is_some_and(char::is_ascii_lowercase);
        if starts_word && index > 0 {
            noun.push(' ');
        }
        noun.push(if starts_word { letter.to_ascii_lowercase() } else { *letter });
    }
    noun.replace("nat ", "NAT ").replace(" acl", " ACL")
}
