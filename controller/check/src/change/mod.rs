//! Judges the step from one version of a stack to the next. Each tool's update is described as a list of [`Step`]s in CloudFormation's
//! terms, so these rules serve templates and Terraform alike.

mod age;
mod data;
mod limits;
mod rollouts;
mod traffic;

pub use age::mark_preexisting;
pub(crate) use data::holds_data;
use drydock_cloudformation::placeholder;
pub use drydock_proto::control::ChangeAction;
use drydock_proto::control::ResourceChange;
pub use rollouts::{Course, Pace, Rollout};
use serde_json::Value;

use crate::report::doubt;
use crate::{Consequence, Draft, Finding, FindingResource, Report, Rule, Verdict, describe};

const REFUSED: Rule = Rule {
    name: "update-refused",
    meaning: "Each version of a stack is valid, but AWS would refuse the update from one to the other.",
    consequence: Consequence::Refused,
    aws_errors: &[
        "custom-named resource requires replacing",
        "Update of resource type is not permitted",
        "Modifying service token is not allowed",
        "more than one GSI creation or deletion",
        "UPDATE_ROLLBACK_COMPLETE",
    ],
};
pub(crate) const EXPORT_IN_USE: Rule = Rule {
    name: "export-in-use",
    meaning: "An update removes or changes an export that another stack imports.",
    consequence: Consequence::Refused,
    aws_errors: &["as it is in use by"],
};
pub(crate) const TWIN: Rule = Rule {
    name: "renamed-resource",
    meaning: "A resource gets a new logical id, so the update creates it while its old self still exists.",
    consequence: Consequence::Refused,
    aws_errors: &["A listener already exists on this port", "already exists in stack"],
};
const NOT_CHECKED: Rule = Rule {
    name: "update-not-checked",
    meaning: "Drydock couldn't perform an update, or a part of it.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};

pub(crate) const RULES: &[&Rule] = &[
    &REFUSED,
    &EXPORT_IN_USE,
    &TWIN,
    &NOT_CHECKED,
    &data::DATA_LOSS,
    &traffic::ADDRESS,
    &traffic::DOWNTIME,
    &rollouts::STUCK,
];

/// The program that performs the update.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Tool {
    /// It creates all new resources before it deletes the old ones, and rolls back after a failure.
    #[default]
    CloudFormation,
    /// It stops at a failure, and leaves the update half done.
    Terraform,
}

/// What becomes of a resource that is replaced or removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Fate {
    /// It is deleted, after any replacement exists.
    #[default]
    Deleted,
    /// It is deleted before its replacement exists.
    DeletedFirst,
    /// It stays in the account.
    Retained,
}

/// A resource in one version of its stack.
#[derive(Debug, Clone, Default)]
pub struct Version {
    /// The text by which other resources name it. Empty if the check couldn't create it.
    pub id: String,
    /// The name that the stack gives it, if any.
    pub name: String,
    /// Its properties, in CloudFormation's spelling as far as the rules read them.
    pub properties: Value,
}

/// What an update does to one resource.
#[derive(Debug, Clone, Default)]
pub struct Step {
    /// The program that performs the step.
    pub tool: Tool,
    /// The resource, with its place in the new version if it has one there.
    pub resource: FindingResource,
    /// CloudFormation's name of its type.
    pub type_name: String,
    /// What happens to it.
    pub action: ChangeAction,
    /// The changed properties in the tool's spelling. For a replacement, only those that cause it.
    pub causes: Vec<String>,
    /// Empty for a new resource.
    pub before: Version,
    /// Empty for a deleted resource.
    pub after: Version,
    /// What becomes of the old resource.
    pub fate: Fate,
    /// A snapshot is taken before the old resource is deleted.
    pub has_final_snapshot: bool,
    /// The step rests on a value that the check doesn't know, so it may not happen on AWS.
    pub is_guessed: bool,
}

impl Step {
    fn changes(&self, property: &str) -> bool {
        self.before.properties[property] != self.after.properties[property]
    }

    /// Such as `replaces table Orders, because KeySchema changes`.
    fn deed(&self, successor: &Self) -> String {
        let subject = describe(&self.resource);
        match (self.action, &self.causes[..]) {
            (ChangeAction::Delete, _) => {
                format!("removes {subject}, and creates {} anew", describe(&successor.resource))
            }
            (_, []) => format!("replaces {subject}"),
            (_, [only]) => format!("replaces {subject}, because {only} changes"),
            (_, causes) => format!("replaces {subject}, because {} change", causes.join(" and ")),
        }
    }

    /// How to avoid a replacement or a renaming.
    fn remedy(&self) -> String {
        let name = &self.resource.logical_id;
        match (self.action, self.tool) {
            (ChangeAction::Delete, Tool::CloudFormation) => {
                format!("Keep the logical id {name}, or rename it with a stack refactor.")
            }
            (ChangeAction::Delete, Tool::Terraform) => format!("Add a moved block from {name}."),
            _ if self.causes.is_empty() => "Remove the reason for the replacement.".to_owned(),
            _ => format!("Keep the earlier {}.", self.causes.join(" and ")),
        }
    }

    /// Whether a known limit refuses this step. Its finding says more than the service's own refusal.
    #[must_use]
    pub fn breaks_a_limit(&self) -> bool {
        let mut report = Report::default();
        limits::examine(self, &mut report);
        report.into_findings().iter().any(|finding| finding.name == REFUSED.name)
    }

    /// The finding for AWS's refusal of this step.
    pub fn refusal(&self, message: &str) -> Draft {
        let verb = match self.action {
            ChangeAction::Create => "create",
            ChangeAction::Replace => "replace",
            ChangeAction::Delete => "delete",
            ChangeAction::Update | ChangeAction::Unspecified => "update",
        };
        let message = drydock_explain::findings::shortened(message.trim_end_matches(['.', ' ']), MESSAGE_CHARS_MAX);
        let cause = format!("AWS would refuse to {verb} {}: {message}.", describe(&self.resource));
        let symptom = match self.tool {
            Tool::CloudFormation => "The update is rolled back.",
            Tool::Terraform => "The apply fails, and leaves the update half done.",
        };
        let fix =
            "The new version is valid by itself. Reach it in two deployments, or give the new resource another name.";
        REFUSED.would_fail(self.resource.clone(), cause).symptom(symptom).fix(fix)
    }

    /// Takes the verdict from a failure that rests on a guess. A hint about a step that may not happen isn't worth a line.
    fn weighed(&self, mut draft: Draft) -> Option<Draft> {
        if self.is_guessed && draft.0.verdict() == Verdict::Hint {
            return None;
        }
        if self.is_guessed {
            doubt(&mut draft.0);
        }
        Some(draft)
    }

    /// Adds a finding about this step.
    pub fn report(&self, report: &mut Report, draft: Draft) {
        if let Some(draft) = self.weighed(draft) {
            report.add(draft);
        }
    }
}

/// A longer message of AWS is cut.
const MESSAGE_CHARS_MAX: usize = 400;

/// The result of an update.
#[derive(Debug, Clone, Default)]
pub struct Change {
    /// The resources that differ.
    pub resources: Vec<ResourceChange>,
    /// The findings about the transition, without those that the new version has by itself.
    pub findings: Vec<Finding>,
    /// The deployments that follow, which the caller rehearses.
    pub rollouts: Vec<Rollout>,
}

impl Change {
    /// Judges the steps of an update. `report` has what the tool itself has found.
    #[must_use]
    pub fn of(steps: &[Step], mut report: Report) -> Self {
        for step in steps {
            data::examine(step, steps, &mut report);
            traffic::examine(step, steps, &mut report);
            limits::examine(step, &mut report);
        }
        let listed = |step: &Step| ResourceChange {
            resource: Some(step.resource.clone()),
            action: step.action.into(),
            properties: step.causes.clone(),
        };
        Self {
            resources: steps.iter().map(listed).collect(),
            findings: report.into_findings(),
            rollouts: steps.iter().filter_map(|step| Rollout::of(step, steps)).collect(),
        }
    }

    /// Adds the change of another stack.
    pub fn append(&mut self, mut other: Self) {
        self.resources.append(&mut other.resources);
        self.findings.append(&mut other.findings);
        self.rollouts.append(&mut other.rollouts);
    }

    /// All resources that the change names.
    pub fn resources_mut(&mut self) -> impl Iterator<Item = &mut FindingResource> {
        let listed = self.resources.iter_mut().filter_map(|change| change.resource.as_mut());
        let found =
            self.findings.iter_mut().flat_map(|finding| finding.resource.iter_mut().chain(&mut finding.affected));
        listed.chain(found).chain(self.rollouts.iter_mut().map(|rollout| &mut rollout.service))
    }
}

/// The finding for an update, or a part of one, that wasn't performed.
pub fn not_checked(resource: FindingResource, cause: impl Into<String>) -> Draft {
    NOT_CHECKED.not_checked(resource, cause)
}

/// Whether a finding says that the update may go wrong in a way that the check couldn't decide.
#[must_use]
pub fn is_undecided(finding: &Finding) -> bool {
    !finding.dismissed && finding.verdict() == Verdict::NotChecked && RULES.iter().any(|rule| rule.name == finding.name)
}

/// Whether two different values may be equal on AWS, because they rest on different unknown values.
#[must_use]
pub fn may_be_equal(before: &str, after: &str) -> bool {
    placeholder::unknown_parts(before) != placeholder::unknown_parts(after)
}

/// Whether a resource's properties name another resource.
fn names(user: &Version, used: &Version) -> bool {
    !used.id.is_empty() && crate::offline::texts(&user.properties).iter().any(|text| text.contains(&used.id))
}

/// The step whose new resource takes the place of this step's old one. That is a replacement itself, or the creation of a resource that
/// has only been renamed.
fn successor<'a>(step: &'a Step, steps: &'a [Step]) -> Option<&'a Step> {
    match step.action {
        ChangeAction::Replace => return Some(step),
        ChangeAction::Delete => {}
        _ => return None,
    }
    let users: Vec<&Step> = steps.iter().filter(|user| names(&user.before, &step.before)).collect();
    let mut new = steps.iter().filter(|new| new.action == ChangeAction::Create && new.type_name == step.type_name);
    new.find(|new| {
        new.after.properties == step.before.properties
            || (!new.after.name.is_empty() && new.after.name == step.before.name)
            || users.iter().any(|user| names(&user.after, &new.after))
    })
}
