//! The findings of a region while failures are joined with their causes.

use std::collections::{BTreeMap, BTreeSet};

use drydock_explain::findings::resources;
use drydock_proto::control::{Finding, Verdict};

use crate::{Account, Draft, Report, dismissal, locate};

/// A finding with this many sentences of evidence gets no further failures as evidence.
const EVIDENCE_MAX: usize = 16;

pub(super) struct List<'a, 'b> {
    pub(super) account: &'a Account<'b>,
    /// Located, and marked if they are dismissed.
    settled: Vec<Finding>,
    /// The positions in `settled` of the findings that concern each resource.
    by_resource: BTreeMap<String, Vec<usize>>,
    pending: Report,
}

impl<'a, 'b> List<'a, 'b> {
    pub(super) const fn new(account: &'a Account<'b>, pending: Report) -> Self {
        Self { account, settled: Vec::new(), by_resource: BTreeMap::new(), pending }
    }

    pub(super) fn add(&mut self, draft: Draft) {
        self.pending.add(draft);
    }

    /// Makes the added findings available as causes.
    pub(super) fn settle(&mut self) {
        let mut findings = std::mem::take(&mut self.pending).into_findings();
        if findings.is_empty() {
            return;
        }
        locate(self.account, &mut findings);
        dismissal::apply(&drydock_access::dismissals::list(self.account.query.state), &mut findings);
        for finding in findings {
            // A dismissed prediction must not hide a real failure.
            if !finding.dismissed && finding.verdict() != Verdict::NotChecked {
                for resource in resources(&finding) {
                    self.by_resource.entry(resource.id.clone()).or_default().push(self.settled.len());
                }
            }
            self.settled.push(finding);
        }
    }

    /// Adds a failure as evidence to the finding that explains it, or else as a finding of its own. The candidates are the findings
    /// that concern the resources with these ids.
    pub(super) fn join(&mut self, failure: Draft, ids: &[&str], explains: impl Fn(&Finding) -> bool) {
        let candidates = ids.iter().filter_map(|id| self.by_resource.get(*id)).flatten().copied();
        let best = candidates.filter(|position| explains(&self.settled[*position])).min_by_key(|position| {
            let candidate = &self.settled[*position];
            (std::cmp::Reverse(shared_words(candidate, &failure.0)), candidate.verdict())
        });
        let Some(position) = best else { return self.add(failure) };
        let mut failure = failure.0;
        let cause = &mut self.settled[position];
        cause.set_verdict(cause.verdict().min(failure.verdict()));
        if cause.evidence.len() < EVIDENCE_MAX {
            cause.evidence.push(failure.cause);
        }
        for victim in failure.resource.into_iter().chain(failure.affected) {
            let positions = self.by_resource.entry(victim.id.clone()).or_default();
            if !positions.contains(&position) {
                positions.push(position);
                cause.affected.push(victim);
            }
        }
        failure.links.retain(|link| !cause.links.contains(link));
        cause.links.append(&mut failure.links);
    }

    /// The ids of the resources of a stack that findings concern, by their logical ids.
    pub(super) fn in_stack(&self, stack: &str) -> BTreeMap<String, String> {
        let members = self.settled.iter().flat_map(resources).filter(|resource| resource.stack == stack);
        members.map(|resource| (resource.logical_id.clone(), resource.id.clone())).collect()
    }

    pub(super) fn into_findings(mut self) -> Vec<Finding> {
        self.settle();
        // Joined failures have added affected resources.
        locate(self.account, &mut self.settled);
        dismissal::rank(&mut self.settled);
        self.settled
    }
}

/// Several findings can predict the same kind of error. The right one names the same secret, image or action as the failure.
fn shared_words(candidate: &Finding, failure: &Finding) -> usize {
    fn words(finding: &Finding) -> BTreeSet<&str> {
        let texts = [&finding.cause, &finding.symptom];
        texts.into_iter().flat_map(|text| text.split(|letter: char| !letter.is_alphanumeric())).collect()
    }
    words(candidate).intersection(&words(failure)).count()
}
