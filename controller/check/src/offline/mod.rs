//! Deploys templates into a state in memory, so that the rules can examine them without a cluster.
//!
//! The resources are created by the handlers and services of a real stack, but no task runs and nothing rolls back. Whatever a template
//! doesn't say becomes a placeholder. The deployment keeps track of what it therefore doesn't know, and a finding that rests on such a
//! gap is only *not checked*.

mod balancers;
mod branches;
mod doubts;
mod fitting;
mod gaps;
mod guesses;
mod keys;
mod names;
mod parts;
mod record;
mod refusals;
mod resource;
mod saved;
mod scope;
mod services;
mod stack;
mod steps;
mod update;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use doubts::is_modifier;
pub(crate) use doubts::{Doubts, changed_by_placeholders};
use drydock_cloudformation::Outline;
use drydock_explain::mask::Mask;
use drydock_kit::{AwsError, Millis, MockKeyring, Query, Scope, State};
use drydock_proto::control::ServiceCoverage;
pub(crate) use fitting::{may_have_invented_size, texts};
pub use gaps::refusal_findings;
pub(crate) use gaps::{RULES, UNKNOWN, UNSUPPORTED};
pub use keys::Outside;
pub use names::Names;
pub use refusals::Blame;
pub use saved::in_terms_of_account;
pub use scope::{doubt_if_avoided, likely_scope, other_scopes};

use crate::{Account, Finding, Report};

/// A stack to deploy.
#[derive(Debug, Clone, Default)]
pub struct Stack {
    /// The stack's name.
    pub name: String,
    /// The template, in JSON or YAML.
    pub template: String,
    /// The values of parameters. A parameter that has no default either gets a placeholder.
    pub parameters: BTreeMap<String, String>,
    /// The templates of nested stacks, by their URLs or the ends of their URLs.
    pub files: BTreeMap<String, String>,
}

/// One region of an account that has nothing but the stacks which were deployed into it.
#[derive(Clone)]
pub struct Deployment {
    /// The resources.
    pub state: State,
    /// The region and the account.
    pub scope: Scope,
    now: Millis,
    stacks: Vec<Outline>,
    pub(crate) doubts: doubts::Doubts,
    unknowns: keys::Unknowns,
    exports: BTreeMap<String, String>,
    /// The NoEcho values and the resolved references that its resources have got.
    pub mask: Mask,
    /// What the deployment itself has found.
    report: Report,
    /// The services that weren't created, and the stacks whose services aren't even known.
    absent: Vec<ServiceCoverage>,
    /// See [`Outside::existing`].
    pub(crate) existing: BTreeMap<String, BTreeSet<String>>,
    /// What an update needs to know about each stack, by the stack's name.
    records: BTreeMap<String, record::Record>,
    /// See [`Outside::account`].
    saved: Option<saved::Saved>,
    /// The deployment whose stacks this one updates.
    earlier: Option<Arc<update::Earlier>>,
}

impl Deployment {
    /// An account that has only its default VPC. The time stands still at `now`.
    ///
    /// # Errors
    /// The region's name isn't valid.
    pub fn new(scope: Scope, now: Millis) -> Result<Self, AwsError> {
        let mut deployment = Self {
            state: State::default().with_services(&drydock_services::ALL),
            scope,
            now,
            stacks: Vec::new(),
            doubts: doubts::Doubts::default(),
            unknowns: keys::Unknowns::default(),
            exports: BTreeMap::new(),
            mask: Mask::new(),
            report: Report::default(),
            absent: Vec::new(),
            existing: BTreeMap::new(),
            records: BTreeMap::new(),
            saved: None,
            earlier: None,
        };
        deployment.set_up()?;
        Ok(deployment)
    }

    /// Deploys as much of a stack as possible. Later stacks can import its exports.
    ///
    /// # Errors
    /// The template isn't well-formed. Every other problem becomes a finding.
    pub fn deploy(&mut self, stack: &Stack) -> Result<(), AwsError> {
        stack::deploy(self, stack, stack::Nesting::default()).map(drop)
    }

    /// The account, as the rules read it.
    #[must_use]
    pub fn account(&self) -> Account<'_> {
        let mut account = Account::new(self.query());
        account.offline = Some(self);
        account.keyring = Some(&MockKeyring(0));
        account
    }

    /// The stacks so far, including nested ones.
    #[must_use]
    pub fn stacks(&self) -> &[Outline] {
        &self.stacks
    }

    /// The physical id of the first resource with this logical id.
    #[must_use]
    pub fn physical_id(&self, logical_id: &str) -> Option<&str> {
        let resource = self.stacks.iter().find_map(|stack| stack.resources.get(logical_id))?;
        Some(&resource.physical_id)
    }

    /// The findings of all rules, with their logical ids and lines.
    #[must_use]
    pub fn findings(&self) -> Vec<Finding> {
        self.examine().0
    }

    /// The findings, and the respects in which each service was judged.
    #[must_use]
    pub fn examine(&self) -> (Vec<Finding>, Vec<ServiceCoverage>) {
        let account = self.account();
        let mut findings = crate::examine(&account).into_findings();
        findings.iter_mut().for_each(|finding| self.doubts.weigh(finding));
        let mut services = crate::coverage(&account, findings.iter());
        let absent = self.absent.iter().filter_map(|entry| entry.service.clone()).collect();
        let absent = self.absent.iter().zip(crate::locate::locate_resources(&account, absent));
        services.extend(absent.map(|(entry, service)| ServiceCoverage { service: Some(service), ..entry.clone() }));
        findings.extend(self.report.clone().into_findings().into_iter().map(gaps::name_resources));
        findings.sort_by_key(Finding::verdict);
        crate::locate(&account, &mut findings);
        crate::values::remove_repetitions(&mut findings);
        let names = Names::of(self);
        findings.iter_mut().for_each(|finding| names.rewrite(finding));
        self.saved.iter().for_each(|saved| in_terms_of_account(&saved.progress, &mut findings));
        for entry in &mut services {
            let facts = entry.missing_facts.iter_mut().map(|fact| &mut fact.name);
            for text in facts.chain(entry.service.iter_mut().map(|service| &mut service.name)) {
                *text = names.readable(text);
            }
        }
        (findings, services)
    }

    /// Drydock's id for an id of the saved account.
    #[must_use]
    pub fn rebuilt_id(&self, id: &str) -> Option<&str> {
        self.saved.as_ref()?.progress.ids().get(id).map(String::as_str)
    }

    fn query(&self) -> Query<'_> {
        Query::at(&self.state, &self.scope, self.now)
    }
}
