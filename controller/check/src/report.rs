//! Collects findings, and joins those that have the same cause.

use std::collections::{BTreeMap, BTreeSet};

pub use drydock_explain::findings::{describe, is_failure};
use drydock_kit::Premise;
use drydock_proto::control::{BrokenLink, Consequence, Finding, FindingResource, Verdict};

use crate::offline::Doubts;

/// Sentences of evidence in one finding. Further sentences are left out.
const EVIDENCE_MAX: usize = 12;

/// A kind of finding.
#[derive(Debug)]
pub struct Rule {
    /// Users dismiss findings by this name, so it can never change.
    pub name: &'static str,
    /// One sentence for the manual and for SARIF.
    pub meaning: &'static str,
    /// What usually happens on AWS, which [`Draft::leads_to`] can correct. It is unspecified for a rule that is only about Drydock.
    pub consequence: Consequence,
    /// Parts of AWS's messages that lead to this finding in the troubleshooting page.
    pub aws_errors: &'static [&'static str],
}

impl Rule {
    /// Starts a finding. Findings with the same name, resource and cause are joined, so `cause` shouldn't name the affected resources.
    pub fn found(&self, verdict: Verdict, resource: FindingResource, cause: impl Into<String>) -> Draft {
        let mut finding =
            Finding { name: self.name.to_owned(), resource: Some(resource), cause: cause.into(), ..Finding::default() };
        finding.set_verdict(verdict);
        finding.set_consequence(self.consequence);
        finding.into()
    }

    /// Starts a finding about something that fails on Drydock.
    pub fn failing(&self, resource: FindingResource, cause: impl Into<String>) -> Draft {
        self.found(Verdict::FailingHere, resource, cause)
    }

    /// Starts a finding about something that is certain to fail on AWS.
    pub fn would_fail(&self, resource: FindingResource, cause: impl Into<String>) -> Draft {
        self.found(Verdict::WouldFailOnAws, resource, cause)
    }

    /// Starts a finding about something that may be intended.
    pub fn hint(&self, resource: FindingResource, cause: impl Into<String>) -> Draft {
        self.found(Verdict::Hint, resource, cause)
    }

    /// Starts a finding about something that can't be decided.
    pub fn not_checked(&self, resource: FindingResource, cause: impl Into<String>) -> Draft {
        self.found(Verdict::NotChecked, resource, cause)
    }
}

/// A finding that isn't in a report yet, and the facts that it rests on.
#[derive(Debug, Clone)]
#[must_use]
pub struct Draft(pub Finding, Vec<Premise>);

impl From<Finding> for Draft {
    fn from(finding: Finding) -> Self {
        Self(finding, Vec::new())
    }
}

impl Draft {
    /// Names a fact without which there would be no finding.
    pub fn rests_on(mut self, premise: Premise) -> Self {
        self.1.push(premise);
        self
    }

    /// Names the resource's field that is the cause, by names in any case and indices between slashes.
    pub fn at(mut self, path: impl Into<String>) -> Self {
        if let Some(resource) = &mut self.0.resource {
            resource.field = path.into();
        }
        self
    }

    /// Replaces the rule's usual consequence.
    pub fn leads_to(mut self, consequence: Consequence) -> Self {
        self.0.set_consequence(consequence);
        self
    }

    /// Says what users see on AWS.
    pub fn symptom(mut self, symptom: impl Into<String>) -> Self {
        self.0.symptom = symptom.into();
        self
    }

    /// Adds a fact that shows the cause.
    pub fn evidence(mut self, sentence: impl Into<String>) -> Self {
        self.0.evidence.push(sentence.into());
        self
    }

    /// Gives the smallest change that removes the cause.
    pub fn fix(mut self, fix: impl Into<String>) -> Self {
        self.0.fix = fix.into();
        self
    }

    /// Adds a resource that suffers from the cause.
    pub fn affects(mut self, resource: &FindingResource) -> Self {
        self.0.affected.push(resource.clone());
        self
    }

    /// Adds a link for the map to mark.
    pub fn breaks(mut self, source: &FindingResource, target: &FindingResource) -> Self {
        self.0.links.push(BrokenLink { source: source.id.clone(), target: target.id.clone() });
        self
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Cause {
    name: String,
    resource: String,
    sentence: String,
}

/// The findings of a check, one for each cause.
#[derive(Debug, Clone, Default)]
pub struct Report {
    findings: BTreeMap<Cause, Finding>,
    /// The facts that a check of templates has invented.
    assumed: BTreeSet<Premise>,
}

/// Takes the verdict from a finding that may be wrong.
pub(crate) fn doubt(finding: &mut Finding) {
    if finding.verdict() != Verdict::NotChecked {
        finding.set_verdict(Verdict::NotChecked);
        finding.cause.insert_str(0, "Something that wasn't checked may change this: ");
    }
}

impl Report {
    /// A report in which a finding that rests on one of these facts is only *not checked*.
    pub(crate) fn assuming(assumed: BTreeSet<Premise>) -> Self {
        Self { findings: BTreeMap::new(), assumed }
    }

    /// Adds a finding, or joins it with the finding of the same cause. The first of the most serious drafts gives the symptom and the fix.
    pub fn add(&mut self, draft: Draft) {
        let Draft(mut finding, premises) = draft;
        if premises.iter().any(|premise| self.assumed.contains(premise)) {
            doubt(&mut finding);
        }
        finding.evidence.truncate(EVIDENCE_MAX);
        let cause = Cause {
            name: finding.name.clone(),
            resource: finding.resource.iter().map(|resource| resource.id.as_str()).collect(),
            sentence: finding.cause.clone(),
        };
        let Some(known) = self.findings.get_mut(&cause) else {
            self.findings.insert(cause, finding);
            return;
        };
        // One missing route can break both ECS Exec and the start of tasks, and the second matters more.
        if (finding.verdict(), finding.consequence()) < (known.verdict(), known.consequence()) {
            std::mem::swap(known, &mut finding);
        }
        // A resource that is only suspected must not turn red because another one fails for the same cause.
        if is_failure(known) && !is_failure(&finding) {
            return;
        }
        known.affected.append(&mut finding.affected);
        known.links.append(&mut finding.links);
        for sentence in finding.evidence {
            if known.evidence.len() < EVIDENCE_MAX && !known.evidence.contains(&sentence) {
                known.evidence.push(sentence);
            }
        }
    }

    pub(crate) fn weigh(&mut self, doubts: &Doubts) {
        self.findings.values_mut().for_each(|finding| doubts.weigh(finding));
    }

    /// The findings so far.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.findings.values()
    }

    /// The findings, the most serious first.
    #[must_use]
    pub fn into_findings(self) -> Vec<Finding> {
        let mut findings: Vec<Finding> = self.findings.into_values().collect();
        for finding in &mut findings {
            finding.affected.sort_by(|left, right| left.id.cmp(&right.id));
            finding.affected.dedup();
            finding.links.sort_by(|left, right| (&left.source, &left.target).cmp(&(&right.source, &right.target)));
            finding.links.dedup();
        }
        findings.sort_by_key(Finding::verdict);
        findings
    }
}
