//! Decides what would fail on AWS. A check is a pure function of one version of the state, and its result is one list of findings.
#![forbid(unsafe_code)]

mod account;
mod architecture;
pub mod automation;
pub mod change;
pub mod configuration;
mod coverage;
mod databases;
pub mod deployment;
pub mod dismissal;
pub mod enforcement;
pub mod evidence;
pub mod live;
mod locate;
mod machine;
mod managed;
pub mod needs;
pub mod network;
pub mod offline;
mod ownership;
pub mod permissions;
pub mod projects;
mod report;
mod respects;
mod restrictions;
pub mod sensitive;
mod stored;
mod templates;
mod values;
mod workload;

pub use account::{Account, Unreadable};
pub use coverage::coverage;
pub use drydock_cloudformation::placeholder::is_placeholder;
pub use drydock_proto::control::{Consequence, Finding, FindingResource, Verdict};
pub use locate::{locate, place};
pub use report::{Draft, Report, Rule, describe, is_failure};
pub use respects::of_property as respects_of_property;
pub use workload::{Starter, Workload};

/// A group of rules.
struct Subject {
    /// What isn't checked if the group can't read its resources.
    name: &'static str,
    rules: &'static [&'static Rule],
    examine: fn(&Account<'_>, &mut Report) -> Result<(), Unreadable>,
}

const SUBJECTS: &[Subject] = &[
    Subject { name: "networks", rules: network::RULES, examine: network::examine },
    Subject { name: "permissions", rules: permissions::RULES, examine: permissions::examine },
    Subject { name: "the configuration", rules: configuration::RULES, examine: configuration::examine },
    Subject { name: "requests", rules: restrictions::RULES, examine: restrictions::examine },
    Subject { name: "databases", rules: databases::RULES, examine: databases::examine },
    Subject { name: "architectures", rules: architecture::RULES, examine: architecture::examine },
    Subject { name: "the limits of this machine", rules: machine::RULES, examine: machine::examine },
    Subject { name: "templates", rules: templates::RULES, examine: templates::examine },
    Subject { name: "stored-only settings", rules: stored::RULES, examine: stored::examine },
];

const UNREADABLE: Rule = Rule {
    name: "unreadable-resources",
    meaning: "Drydock couldn't read some of its own resources.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};

/// Every kind of finding.
pub fn rules() -> impl Iterator<Item = &'static Rule> {
    SUBJECTS
        .iter()
        .flat_map(|subject| subject.rules.iter().copied())
        .chain(offline::RULES.iter().copied())
        .chain(values::RULES.iter().copied())
        .chain(change::RULES.iter().copied())
        .chain(evidence::RULES.iter().copied())
        .chain(live::RULES.iter().copied())
        .chain([&UNREADABLE])
}

/// Examines the configuration of one region. In a cluster, the facts of its projects weigh the findings.
#[must_use]
pub fn examine(account: &Account<'_>) -> Report {
    let mut report = Report::assuming(account.doubts().map(offline::Doubts::assumed).unwrap_or_default());
    for subject in SUBJECTS {
        if let Err(error) = (subject.examine)(account, &mut report) {
            let owner = account.resource("AWS::Organizations::Account", &account.query.scope.account, "");
            let cause = format!("The check of {} is incomplete.", subject.name);
            report.add(UNREADABLE.not_checked(owner, cause).evidence(format!("{error}.")));
        }
    }
    if let Some(projects) = account.projects() {
        report.weigh(&projects.doubts);
    }
    report
}
