//! The reasons why a connection fails or can't be judged, and how they become findings.

use std::collections::{BTreeMap, BTreeSet};

use drydock_kit::Premise;

use super::rules::UNKNOWN_NETWORK;
use crate::{Consequence, Draft, FindingResource, Report, Rule, Verdict, describe};

/// Rules or endpoints that one fix names. The others are counted.
const ADDITIONS_MAX: usize = 6;

#[derive(Debug, Clone)]
pub(crate) struct Fault {
    pub(super) rule: &'static Rule,
    pub(super) verdict: Verdict,
    consequence: Consequence,
    /// The resource that has to change.
    pub(super) resource: FindingResource,
    /// The same for all connections that one change would repair.
    pub(super) cause: String,
    pub(super) evidence: Vec<String>,
    /// A sentence, or its beginning if there is an addition.
    fix: String,
    /// The rule or endpoint that this connection needs. A finding lists those of all its connections.
    addition: Option<String>,
    /// Whether only some attempts fail, depending on the address or the port that they get.
    pub(super) is_partial: bool,
    premise: Option<Premise>,
}

impl Fault {
    pub(super) fn new(rule: &'static Rule, resource: &FindingResource, cause: impl Into<String>) -> Self {
        Self {
            rule,
            verdict: Verdict::WouldFailOnAws,
            consequence: rule.consequence,
            resource: resource.clone(),
            cause: cause.into(),
            evidence: Vec::new(),
            fix: String::new(),
            addition: None,
            is_partial: false,
            premise: None,
        }
    }

    pub(super) fn unknown(resource: &FindingResource, cause: impl Into<String>) -> Self {
        Self::new(&UNKNOWN_NETWORK, resource, cause).at_most(Verdict::NotChecked)
    }

    pub(super) fn evidence(mut self, sentence: impl Into<String>) -> Self {
        self.evidence.push(sentence.into());
        self
    }

    pub(super) fn fix(self, fix: impl Into<String>) -> Self {
        Self { fix: fix.into(), ..self }
    }

    pub(super) fn fix_by_adding(self, beginning: impl Into<String>, addition: String) -> Self {
        Self { fix: beginning.into(), addition: Some(addition), ..self }
    }

    /// See [`Draft::rests_on`].
    pub(super) fn rests_on(self, premise: Premise) -> Self {
        Self { premise: Some(premise), ..self }
    }

    /// Says what happens without the connection that has met the fault. A gap in Drydock's knowledge keeps having no consequence.
    pub(super) fn leading_to(self, consequence: Consequence) -> Self {
        if self.is(&UNKNOWN_NETWORK) { self } else { Self { consequence, ..self } }
    }

    /// Limits how serious the fault is.
    pub(super) fn at_most(self, verdict: Verdict) -> Self {
        Self { verdict: self.verdict.max(verdict), ..self }
    }

    /// A hint whose fix doesn't urge users to open a port that they have closed on purpose.
    pub(super) fn perhaps_intended(mut self) -> Self {
        if self.is_decided()
            && let Some(initial) = self.fix.get_mut(..1)
        {
            initial.make_ascii_lowercase();
            self.fix.insert_str(0, "This may be intended. Only if the connection is needed, ");
        }
        self.at_most(Verdict::Hint)
    }

    /// Takes a failure back because of something that Drydock can't see.
    pub(super) fn doubted(self, doubt: Option<&str>) -> Self {
        match doubt {
            Some(doubt) if self.is_decided() => self.at_most(Verdict::NotChecked).evidence(doubt),
            _ => self,
        }
    }

    pub(super) fn is(&self, rule: &Rule) -> bool {
        self.rule.name == rule.name
    }

    pub(super) fn is_decided(&self) -> bool {
        self.verdict != Verdict::NotChecked
    }

    pub(super) fn blocks(&self) -> bool {
        self.verdict == Verdict::WouldFailOnAws
    }

    pub(super) fn always_blocks(&self) -> bool {
        self.blocks() && !self.is_partial
    }

    pub(super) fn full_fix(&self) -> String {
        complete(&self.fix, &self.addition.iter().cloned().collect())
    }

    pub(super) fn draft(&self) -> Draft {
        let draft = self.rule.found(self.verdict, self.resource.clone(), &self.cause);
        let draft = draft.leads_to(self.consequence).fix(self.full_fix());
        let draft = self.premise.iter().cloned().fold(draft, Draft::rests_on);
        self.evidence.iter().fold(draft, Draft::evidence)
    }
}

fn complete(beginning: &str, additions: &BTreeSet<String>) -> String {
    let mut named: Vec<String> = additions.iter().take(ADDITIONS_MAX).cloned().collect();
    if additions.len() > ADDITIONS_MAX {
        named.push(format!("{} more", additions.len() - ADDITIONS_MAX));
    }
    match named.split_last() {
        None => beginning.to_owned(),
        Some((last, [])) => format!("{beginning} {last}."),
        Some((last, others)) => format!("{beginning} {} and {last}.", others.join(", ")),
    }
}

/// Starts a sentence with a phrase such as `service web`.
pub(super) fn capitalized(phrase: &str) -> String {
    let mut letters = phrase.chars();
    letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect()
}

/// A sentence whose subject is the resource.
pub(super) fn about(resource: &FindingResource, predicate: &str) -> String {
    capitalized(&format!("{} {predicate}.", describe(resource)))
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    verdict: Verdict,
    resource: String,
    cause: String,
}

#[derive(Default)]
struct Joined {
    fix: String,
    additions: BTreeSet<String>,
    drafts: Vec<Draft>,
}

/// Holds drafts back until all connections are traced, so that each fix names everything that its resource lacks.
#[derive(Default)]
pub(super) struct Faults(BTreeMap<Key, Joined>);

impl Faults {
    /// `describe` adds the symptom and the victims to the fault's draft.
    pub(super) fn add(&mut self, fault: Fault, describe: impl FnOnce(Draft) -> Draft) {
        let draft = describe(fault.draft());
        let joined =
            self.0.entry(Key { verdict: fault.verdict, resource: fault.resource.id, cause: fault.cause }).or_default();
        if joined.drafts.is_empty() {
            joined.fix.clone_from(&fault.fix);
        }
        if joined.fix == fault.fix {
            joined.additions.extend(fault.addition);
        }
        joined.drafts.push(draft);
    }

    pub(super) fn report(self, report: &mut Report) {
        for joined in self.0.into_values() {
            let fix = complete(&joined.fix, &joined.additions);
            for draft in joined.drafts {
                report.add(draft.fix(&fix));
            }
        }
    }
}
