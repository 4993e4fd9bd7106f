//! Makes one change at a time in correct stacks, and compares the findings with what AWS's documentation predicts.

pub(crate) mod mutant;
mod renaming;

use drydock_check::is_failure;
use drydock_cloudformation::Template;
use drydock_proto::control::{Finding, Verdict};
use expect_test::expect_file;

use crate::support::findings;
use mutant::{Group, Label, Mutant, STACKS, Stack, templates};

/// The share of failing mutants that must be reported with the right resource.
const REPORTED_PERCENT_MIN: usize = 95;
/// The gate runs one mutant of this many, because all of them take about 40 processor seconds.
const SAMPLE_STEP: usize = 6;

/// The lists have one entry for each mutant.
#[derive(Default)]
struct Score {
    failing: usize,
    harmless: usize,
    misses: Vec<String>,
    false_alarms: Vec<String>,
    several_failures: Vec<String>,
    undecided: Vec<String>,
}

impl Score {
    fn add(&mut self, stack: &Stack, source: &str, mutant: &Mutant, findings: &[Finding]) {
        let summaries: Vec<String> = findings.iter().map(summary).collect();
        let entry = format!("{}: {}\n  found: [{}]\n", stack.name, mutant.change, summaries.join(", "));
        let blamed: Vec<&String> = findings.iter().filter(|finding| is_failure(finding)).map(logical_id).collect();
        match &mutant.label {
            Label::Failing { fails, blame } => {
                self.failing += 1;
                if !blamed.iter().any(|resource| blame.contains(resource)) {
                    self.misses.push(format!("{entry}  expected: {}. {fails}\n", blame.join(" or ")));
                } else if blamed.len() > 1 {
                    self.several_failures.push(entry);
                }
            }
            Label::Harmless { harmless } => {
                self.harmless += 1;
                if !blamed.is_empty() {
                    self.false_alarms.push(format!("{entry}  {harmless} ({source})\n"));
                } else if !findings.is_empty() {
                    self.undecided.push(entry);
                }
            }
        }
    }

    fn reported(&self) -> usize {
        self.failing - self.misses.len()
    }

    fn text(&self) -> String {
        let section = |title: &str, entries: &[String]| format!("\n{title}: {}\n{}", entries.len(), entries.concat());
        [
            format!(
                "Failing mutants: {}\nReported with the right resource: {}\nHarmless mutants: {}\n",
                self.failing,
                self.reported(),
                self.harmless
            ),
            section("Missed", &self.misses),
            section("False alarms", &self.false_alarms),
            section("Reported with more than one failing finding", &self.several_failures),
            section("Harmless, but with a hint or not checked", &self.undecided),
        ]
        .concat()
    }
}

fn logical_id(finding: &Finding) -> &String {
    &finding.resource.as_ref().unwrap().logical_id
}

fn summary(finding: &Finding) -> String {
    let resource = finding.resource.as_ref().unwrap();
    let name = if resource.logical_id.is_empty() { &resource.resource_type } else { &resource.logical_id };
    format!("{:?} {} on {name}", finding.verdict(), finding.name)
}

fn run_mutants(step: usize) -> Score {
    let mut score = Score::default();
    for stack in STACKS {
        let template = Template::parse(stack.template).unwrap().root;
        let groups: Vec<Group> = serde_json::from_value(serde_saphyr::from_str(stack.mutants).unwrap()).unwrap();
        let original: Vec<String> = findings(&template).iter().map(summary).collect();
        let mutants = groups.iter().flat_map(|group| group.mutants.iter().map(|mutant| (&group.source, mutant)));
        for (source, mutant) in mutants.step_by(step) {
            let mut findings = findings(&mutant.change.applied_to(&template));
            findings.retain(|finding| !original.contains(&summary(finding)));
            score.add(stack, source, mutant, &findings);
        }
    }
    score
}

#[test]
fn the_correct_stacks_have_no_failure_and_no_hint() {
    for stack in STACKS {
        let mut findings = findings(&Template::parse(stack.template).unwrap().root);
        findings.retain(|finding| finding.verdict() != Verdict::NotChecked);
        // This hint is true: the stack creates its repository, which is empty at first.
        findings
            .retain(|finding| (stack.name, summary(finding).as_str()) != ("jobs", "Hint missing-image on Repository"));
        assert!(findings.is_empty(), "{}: {findings:#?}", stack.name);
    }
}

#[test]
fn a_sample_of_the_mutants_has_no_false_alarm_and_no_new_miss() {
    let score = run_mutants(SAMPLE_STEP);
    assert!(score.false_alarms.is_empty(), "{}", score.false_alarms.concat());
    for miss in &score.misses {
        assert!(include_str!("score.txt").contains(miss), "{miss}");
    }
}

#[test]
#[ignore = "full"]
fn failing_mutants_are_reported_with_the_right_resource_and_harmless_mutants_are_not() {
    let score = run_mutants(1);
    expect_file!["score.txt"].assert_eq(&score.text());
    assert!(score.false_alarms.is_empty(), "{}", score.false_alarms.concat());
    assert!(score.reported() * 100 >= score.failing * REPORTED_PERCENT_MIN, "{}", score.misses.concat());
}
