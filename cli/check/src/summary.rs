//! The end of a check's report: its outcome, the services that were judged, and the facts that are missing.

use std::collections::{BTreeMap, BTreeSet};

use drydock_check::change::is_undecided;
use drydock_explain::findings::{SERVICE, counts, describe, is_failure, printable, shortened};
use drydock_explain::short::times;
use drydock_proto::control::{CheckResponse, Consequence, Finding, Respect, ServiceCoverage};

use super::change;

const RESPECTS: [(Respect, &str); 3] =
    [(Respect::Configuration, "configuration"), (Respect::Permissions, "permissions"), (Respect::Network, "network")];
/// An entry of this type stands for the unknown services of a stack that couldn't be read.
const STACK: &str = "AWS::CloudFormation::Stack";
/// The text of a report names this many missing facts, unless it is wide. The others are counted.
const FACTS_MAX: usize = 15;
/// Services that the line of a missing fact names. The others are counted.
const SERVICES_NAMED_MAX: usize = 3;
/// A longer name of a missing fact is cut.
const FACT_CHARS_MAX: usize = 120;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Passed,
    Incomplete,
    Failed,
}

/// What an incomplete check means for the exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Demand {
    /// Only findings fail the check of a running cluster.
    Nothing,
    /// At least one service must have been judged in some respect, and all of an update.
    AnyService,
    /// There must be a service, and every service's permissions and network must have been judged.
    AllServices,
}

/// A response, and what the user expects of it.
#[derive(Clone, Copy)]
pub(super) struct Summary<'a> {
    pub(super) response: &'a CheckResponse,
    pub(super) demand: Demand,
}

/// Whether the service's permissions or its network are undecided.
pub(super) fn is_incomplete(entry: &ServiceCoverage) -> bool {
    [Respect::Permissions, Respect::Network].iter().any(|respect| !entry.judged().any(|judged| judged == *respect))
}

fn has_type(entry: &ServiceCoverage, resource_type: &str) -> bool {
    entry.service.as_ref().is_some_and(|service| service.resource_type == resource_type)
}

/// `a, b and c`.
pub(super) fn listed(items: &[String]) -> String {
    match items.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => items.concat(),
    }
}

impl<'a> Summary<'a> {
    pub(super) fn services(self) -> &'a [ServiceCoverage] {
        self.response.coverage.as_ref().map_or(&[], |coverage| &coverage.services)
    }

    fn has_judged_nothing(self) -> bool {
        self.services().iter().all(|entry| entry.judged.is_empty())
    }

    fn is_incomplete(self) -> bool {
        self.services().iter().any(is_incomplete)
            || self.response.findings.iter().any(is_undecided)
            || (self.demand != Demand::Nothing && self.has_judged_nothing())
    }

    pub(super) fn outcome(self) -> Outcome {
        if self.response.findings.iter().any(is_failure) {
            Outcome::Failed
        } else if self.is_incomplete() {
            Outcome::Incomplete
        } else {
            Outcome::Passed
        }
    }

    pub(super) fn label(self) -> &'static str {
        match self.outcome() {
            Outcome::Passed => "PASSED",
            Outcome::Incomplete => "INCOMPLETE",
            Outcome::Failed => "FAILED",
        }
    }

    /// Whether the check has judged less than the user demands.
    pub(super) fn falls_short(self) -> bool {
        match self.demand {
            Demand::Nothing => false,
            Demand::AnyService => self.has_judged_nothing() || self.response.findings.iter().any(is_undecided),
            Demand::AllServices => self.is_incomplete(),
        }
    }

    /// No `consequences` means all. A failure whose consequence isn't known may have any of them.
    pub(super) fn fails(self, consequences: &[Consequence]) -> bool {
        let is_selected = |finding: &Finding| {
            let consequence = finding.consequence();
            consequences.is_empty() || consequence == Consequence::Unspecified || consequences.contains(&consequence)
        };
        self.response.findings.iter().any(|finding| is_failure(finding) && is_selected(finding)) || self.falls_short()
    }

    fn circumstances(self) -> Vec<String> {
        let mut seen = BTreeSet::new();
        let assumptions = self.response.coverage.iter().flat_map(|coverage| &coverage.assumptions);
        let assumptions = assumptions.filter(|sentence| seen.insert(*sentence)).map(|sentence| printable(sentence));
        assumptions.chain(self.response.comparison.iter().map(change::sentence)).collect()
    }

    /// What was examined and judged, and under which assumptions.
    pub(super) fn sentences(self) -> Vec<String> {
        [vec![self.examined(), self.judged()], self.circumstances()].concat()
    }

    /// The missing facts and the assumptions, and then the line with the outcome.
    pub(super) fn lines(self, is_wide: bool) -> Vec<String> {
        let mut lines = missing_facts(self.services());
        if !is_wide && lines.len() > FACTS_MAX {
            let others = lines.split_off(FACTS_MAX).len();
            lines.push(format!("… and {others} more, which --wide lists."));
        }
        if !lines.is_empty() {
            lines.insert(0, "Missing facts:".to_owned());
            lines.push(String::new());
        }
        lines.extend(self.circumstances());
        lines.push(format!("{}  {} {}", self.label(), self.examined(), self.judged()));
        lines
    }

    fn examined(self) -> String {
        let CheckResponse { findings, examined_resources, omitted_findings, .. } = self.response;
        let examined = format!("Examined {}: {}.", times(*examined_resources, "resource"), counts(findings));
        match omitted_findings {
            0 => examined,
            omitted => {
                format!("{examined} {omitted} more didn't fit: narrow the check with --stack, --cluster or --service.")
            }
        }
    }

    fn judged(self) -> String {
        let entries: Vec<&ServiceCoverage> = self.services().iter().filter(|entry| !has_type(entry, STACK)).collect();
        let judged = entries.iter().filter(|entry| !entry.judged.is_empty()).count();
        let services = entries.iter().filter(|entry| has_type(entry, SERVICE)).count();
        let nouns =
            [(services, "service"), (entries.len() - services, "job")].into_iter().filter(|(count, _)| *count > 0);
        let all =
            listed(&nouns.map(|(count, noun)| times(count.try_into().unwrap_or(u32::MAX), noun)).collect::<Vec<_>>());
        let judged_in = |respect| entries.iter().filter(|entry| entry.judged().any(|one| one == respect)).count();
        if entries.is_empty() {
            "Found no ECS service to judge.".to_owned()
        } else if judged == 0 {
            format!("Judged 0 of {all}.")
        } else if RESPECTS.iter().all(|(respect, _)| judged_in(*respect) == entries.len()) {
            format!("Judged the configuration, permissions and network of {all}.")
        } else {
            let parts = RESPECTS.map(|(respect, name)| format!("the {name} of {}", judged_in(respect)));
            let share =
                if judged == entries.len() { format!("{all} in part") } else { format!("only {judged} of {all}") };
            format!("Judged {share}: {}.", listed(&parts))
        }
    }
}

/// One line for each fact, with the respects and the services that need it.
pub(super) fn missing_facts(services: &[ServiceCoverage]) -> Vec<String> {
    let mut facts = BTreeMap::<&str, (BTreeSet<Respect>, BTreeSet<String>)>::new();
    for entry in services {
        for fact in &entry.missing_facts {
            let (respects, users) = facts.entry(&fact.name).or_default();
            respects.insert(fact.respect());
            users.extend(entry.service.as_ref().map(describe));
        }
    }
    let mut facts = Vec::from_iter(facts);
    // The facts that make a check incomplete come first.
    facts.sort_by_key(|(_, (respects, _))| respects.iter().all(|respect| *respect == Respect::Configuration));
    let line = |(name, (respects, users)): (&str, (BTreeSet<Respect>, BTreeSet<String>))| {
        let needed = RESPECTS.iter().filter(|(respect, _)| respects.contains(respect));
        let needed: Vec<String> = needed.map(|(_, name)| (*name).to_owned()).collect();
        let others = users.len().saturating_sub(SERVICES_NAMED_MAX);
        let named = users.into_iter().take(SERVICES_NAMED_MAX);
        let users: Vec<String> = named.chain((others > 0).then(|| format!("{others} more"))).collect();
        printable(&format!("- {}, for the {} of {}", shortened(name, FACT_CHARS_MAX), listed(&needed), listed(&users)))
    };
    facts.into_iter().map(line).collect()
}
