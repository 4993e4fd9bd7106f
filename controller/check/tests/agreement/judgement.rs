//! Decides whether a check and a stack agree.

use std::collections::{BTreeMap, BTreeSet};

use drydock_cloudformation::Outline;
use drydock_model::reasons::StackNotice;
use drydock_proto::control::{Finding, Verdict};
use serde::Deserialize;
use serde_json::Value;

use super::samples::Sample;

/// The name of every stack.
pub(super) const STACK: &str = "shop";
const RACE: &str = "missing-depends-on";
/// The findings that predict nothing but a refusal.
const REFUSALS: [&str; 6] =
    ["depends-on-absent-resource", "invalid-resource", "misshapen-mapping", RACE, "refused-on-aws", "unknown-property"];

/// How far a stack has come.
#[derive(Debug)]
pub(super) enum End {
    Complete,
    /// With the resources that are in progress.
    Waiting(Vec<String>),
    /// No stack was created, for this reason.
    Rejected(String),
    Failed {
        /// The reasons by logical id.
        refused: BTreeMap<String, String>,
        created: BTreeSet<String>,
    },
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Resource {
    logical_resource_id: String,
    resource_status: String,
    #[serde(default)]
    resource_status_reason: String,
}

impl End {
    /// Reads the responses of DescribeStacks and DescribeStackResources for a stack that doesn't roll back.
    pub(super) fn of(stacks: &Value, resources: &Value) -> Self {
        let resources = Vec::<Resource>::deserialize(&resources["StackResources"]).unwrap();
        let with = |status: &'static str| resources.iter().filter(move |resource| resource.resource_status == status);
        let id = |resource: &Resource| resource.logical_resource_id.clone();
        let refused: BTreeMap<String, String> = with("CREATE_FAILED")
            .filter(|resource| StackNotice::of(&resource.resource_status_reason).is_none())
            .map(|resource| (id(resource), resource.resource_status_reason.clone()))
            .collect();
        let stack = &stacks["Stacks"][0];
        match stack["StackStatus"].as_str().unwrap() {
            "CREATE_COMPLETE" => Self::Complete,
            "CREATE_FAILED" if refused.is_empty() => Self::Rejected(stack["StackStatusReason"].to_string()),
            "CREATE_FAILED" => Self::Failed { refused, created: with("CREATE_COMPLETE").map(id).collect() },
            _ => Self::Waiting(with("CREATE_IN_PROGRESS").map(id).collect()),
        }
    }
}

/// The later kinds are the weaker ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Agreement {
    Accepted,
    Refused,
    /// The stack is refused for a resource that the check lists as not checked, or whose refusal is a matter of chance.
    LeftOpen,
}

/// The logical ids that a finding names. That of the stack itself is empty, and a part of a resource has its owner's name.
fn logical_ids(finding: &Finding) -> impl Iterator<Item = &str> {
    finding.resource.iter().chain(&finding.affected).map(|resource| {
        let is_part = resource.logical_id.is_empty() && resource.resource_type != "AWS::CloudFormation::Stack";
        if is_part { &*resource.name } else { &*resource.logical_id }
    })
}

/// What the findings say about the resources that `is_meant` selects.
fn prediction(findings: &[Finding], is_meant: impl Fn(&str) -> bool) -> Option<Agreement> {
    let agreement = |finding: &Finding| match finding.verdict() {
        Verdict::WouldFailOnAws if REFUSALS.contains(&&*finding.name) => Some(Agreement::Refused),
        Verdict::NotChecked if finding.name != "stored-only" => Some(Agreement::LeftOpen),
        _ => (finding.name == RACE).then_some(Agreement::LeftOpen),
    };
    findings.iter().filter(|finding| logical_ids(finding).any(&is_meant)).filter_map(agreement).min()
}

/// The resource in whose lines the refusal of a whole template is.
fn resource_at_fault(template: &str, reason: &str) -> Option<String> {
    let line: usize = reason.rsplit_once("(line ")?.1.split_once(')')?.0.parse().ok()?;
    let starts = Outline { body: template.to_owned(), ..Outline::default() }.lines();
    starts.into_iter().filter(|(_, start)| *start <= line).max_by_key(|(_, start)| *start).map(|(id, _)| id)
}

/// A predicted refusal must occur, and the check must name each resource that is refused. `checked` is an error if the check has refused
/// to read the template.
pub(super) fn judge(template: &str, checked: Result<Vec<Finding>, String>, end: &End) -> Result<Agreement, String> {
    let findings = match (checked, end) {
        (Ok(findings), _) => findings,
        (Err(_), End::Rejected(_)) => return Ok(Agreement::Refused),
        (Err(error), _) => return Err(format!("only the check can't read the template: {error}")),
    };
    let is_created = |id: &str| match end {
        End::Complete => true,
        End::Failed { created, .. } => created.contains(id),
        End::Waiting(_) | End::Rejected(_) => false,
    };
    let mut refusals = findings
        .iter()
        .filter(|finding| finding.verdict() == Verdict::WouldFailOnAws && REFUSALS.contains(&&*finding.name));
    if let Some(finding) = refusals.find(|finding| logical_ids(finding).all(is_created)) {
        return Err(format!("only the check refuses: {}", finding.cause));
    }
    match end {
        End::Complete => Ok(Agreement::Accepted),
        End::Waiting(resources) => Err(format!("the stack still waits for {resources:?}")),
        End::Rejected(reason) => {
            let at_fault = resource_at_fault(template, reason);
            let is_meant =
                |id: &str| id.is_empty() || at_fault.as_ref().map_or(reason.contains(id), |other| id == other);
            prediction(&findings, is_meant).ok_or_else(|| format!("the check passes the template: {reason}"))
        }
        End::Failed { refused, .. } => refused.iter().try_fold(Agreement::Refused, |weakest, (id, reason)| {
            // Only some passwords are refused. Their finding is about the secret, and names the database in its evidence.
            let is_chance = findings
                .iter()
                .filter(|finding| finding.name == "generated-password")
                .any(|finding| finding.evidence.iter().any(|line| line.starts_with(&format!("{id} "))));
            let agreement = prediction(&findings, |named| named == id).or(is_chance.then_some(Agreement::LeftOpen));
            Ok(weakest.max(agreement.ok_or_else(|| format!("the check passes {id}: {reason}"))?))
        }),
    }
}

/// The results of many samples.
#[derive(Default)]
pub(super) struct Tally {
    counts: BTreeMap<Agreement, usize>,
    disagreements: Vec<String>,
}

impl Tally {
    pub(super) fn add(&mut self, sample: &Sample, checked: Result<Vec<Finding>, String>, end: &End) {
        match judge(&sample.template, checked, end) {
            Ok(agreement) => {
                match end {
                    End::Failed { refused, .. } => println!("{}: {agreement:?}: {refused:?}", sample.name),
                    End::Rejected(reason) => println!("{}: {agreement:?}: {reason:?}", sample.name),
                    End::Complete | End::Waiting(_) => {}
                }
                *self.counts.entry(agreement).or_default() += 1;
            }
            Err(disagreement) => self.disagreements.push(format!("{}: {disagreement}", sample.name)),
        }
    }

    /// Asserts that all samples agree, and returns the kinds of agreement that have occurred.
    #[track_caller]
    pub(super) fn finish(self) -> Vec<Agreement> {
        println!("{:?}", self.counts);
        assert!(self.disagreements.is_empty(), "{}", self.disagreements.join("\n"));
        self.counts.into_keys().collect()
    }
}
