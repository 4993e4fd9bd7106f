//! One check of all regions. The models run once for each version of the state, and the observations are added to their result.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_check::live::{self, Facts};
use drydock_check::{Account, Draft, Report, dismissal, evidence, network, projects, sensitive};
use drydock_dashboard::{Explains as _, Periods};
use drydock_explain::findings::concerns;
use drydock_explain::mask::Mask;
use drydock_kit::{Keyring, Millis, Query, Scope, State};
use drydock_proto::agent::Evidence;
use drydock_proto::control::{
    Coverage, ExplainServiceRequest, Finding, MissingRule, ServiceCoverage, ServiceProblem, Verdict,
};
use drydock_state::RevisionKey;
use drydock_state::balancing::arns::dimension;
use drydock_state::query::component::Component;
use drydock_state::query::{Survey, Topology};
use drydock_state::row::{ServiceRow, TaskRow};

use crate::control::explain::Explainer;
use crate::core::Core;
use crate::limits::{CHECK_MODELS_KEPT_MS, EXPLAINED_FINDINGS_MAX};

/// The scope of IAM's documents, in which nothing runs.
const GLOBAL_REGION: &str = "aws-global";
/// A load balancer is failing if most of its responses were errors in each of so many minutes.
const ERROR_MINUTES: u64 = 2;

/// What other processes have seen.
#[derive(Default)]
pub(super) struct Observed {
    pub(super) evidence: Evidence,
    pub(super) problems: Vec<ServiceProblem>,
}

/// What follows from the configuration of one region.
#[derive(Default)]
struct Modelled {
    report: Report,
    blocked_balancers: BTreeMap<RevisionKey, Vec<MissingRule>>,
    resources: usize,
    services: Vec<ServiceCoverage>,
}

/// The result of a check.
pub(crate) struct Examination {
    index: u64,
    modelled_at: Millis,
    regions: BTreeMap<String, Arc<Modelled>>,
    observed: Arc<Observed>,
    /// Ranked.
    pub(crate) findings: Vec<Finding>,
    /// What the deployments of projects couldn't create, and what they have assumed.
    gaps: Coverage,
    /// The findings' words are masked already. Their ids must be masked when they leave the cluster.
    pub(crate) mask: Mask,
}

impl Examination {
    /// The regions of the controllers' account, their own first.
    pub(crate) fn scopes<'a>(state: &'a State, home: &'a Scope) -> impl Iterator<Item = &'a Scope> {
        let others = state.scopes().filter(|scope| {
            scope.account == home.account && scope.region != home.region && scope.region != GLOBAL_REGION
        });
        [home].into_iter().chain(others.map(|scope| -> &Scope { scope }))
    }

    pub(super) fn new(core: &Core, observed: Arc<Observed>, previous: Option<&Self>) -> Self {
        let version = core.view.now();
        let state = &version.state;
        let now = core.clock.now_ms().max(state.now());
        let previous = previous
            .filter(|previous| previous.index == version.index && now < previous.modelled_at + CHECK_MODELS_KEPT_MS);
        let survey = Survey::new(state, &core.scope);
        let topology = survey.topology(now);
        let mut regions = BTreeMap::new();
        let mut findings = Vec::new();
        for scope in Self::scopes(state, &core.scope) {
            let account = Account::new(Query::at(state, scope, now));
            let kept = previous.and_then(|previous| previous.regions.get(&scope.region)).cloned();
            let modelled = kept.unwrap_or_else(|| Arc::new(Modelled::new(core, &account, &survey, &topology)));
            let explainer = Explainer::new(&version, scope, now, &core.services.cloudwatch);
            let explain = |row: &ServiceRow| {
                let place = survey.location(row);
                explainer
                    .service(&ExplainServiceRequest {
                        cluster: place.cluster,
                        service: place.service,
                        skip_check: true,
                    })
                    .ok()
            };
            let facts = Facts {
                survey: &survey,
                topology: &topology,
                problems: &observed.problems,
                is_home: *scope == core.scope,
                explain: &explain,
                mostly_fails: &|balancer| mostly_fails(&explainer, balancer),
            };
            let found = core.unless_it_panics(|| {
                let mut report = modelled.report.clone();
                evidence::examine(&account, &observed.evidence, &mut report);
                live::examine(&account, &facts, report)
            });
            findings.extend(found.unwrap_or_else(|| vec![live::interrupted(&account)]));
            regions.insert(scope.region.clone(), modelled);
        }
        let modelled_at = previous.map_or(now, |previous| previous.modelled_at);
        Self {
            index: version.index,
            modelled_at,
            regions,
            observed,
            findings,
            gaps: Coverage::default(),
            mask: Mask::new(),
        }
        .with_deployments(&Account::new(Query::at(state, &core.scope, now)))
        .masked(previous.map_or_else(|| Self::mask_of(core, state), |previous| previous.mask.clone()))
    }

    /// A check that takes the resources for one part of an account, and ignores everything that runs. Nothing keeps its result.
    pub(crate) fn of_configuration(core: &Core, keyring: Option<&(dyn Keyring + Sync)>) -> Self {
        let version = core.view.now();
        let state = &version.state;
        let now = core.clock.now_ms().max(state.now());
        let survey = Survey::new(state, &core.scope);
        let topology = survey.topology(now);
        let mut regions = BTreeMap::new();
        let mut findings = Vec::new();
        for scope in Self::scopes(state, &core.scope) {
            let account = Account::of_configuration(Query::at(state, scope, now), keyring);
            let modelled = Modelled::new(core, &account, &survey, &topology);
            findings.extend(projects::conclude(&account, modelled.report.clone()));
            regions.insert(scope.region.clone(), Arc::new(modelled));
        }
        // Each region has reported the settings of global resources.
        let mut seen = BTreeSet::new();
        findings.retain(|finding| {
            let id = finding.resource.as_ref().map(|resource| resource.id.clone());
            seen.insert((finding.name.clone(), id, finding.cause.clone())) || finding.verdict() != Verdict::NotChecked
        });
        let in_use = regions.iter().filter(|(_, modelled)| !modelled.services.is_empty());
        let mut names: Vec<&str> = in_use.map(|(region, _)| region.as_str()).collect();
        if names.is_empty() {
            names.push(&core.scope.region);
        }
        let account = &core.scope.account;
        let assumption = format!("The check assumes the region {} and the account {account}.", names.join(", "));
        let gaps = Coverage { services: Vec::new(), assumptions: vec![assumption] };
        Self {
            index: version.index,
            modelled_at: now,
            regions,
            observed: Arc::default(),
            findings,
            gaps,
            mask: Mask::new(),
        }
        .with_deployments(&Account::new(Query::at(state, &core.scope, now)))
        .masked(Self::mask_of(core, state))
    }

    fn with_deployments(mut self, home: &Account<'_>) -> Self {
        self.findings.extend(projects::findings(home));
        dismissal::rank(&mut self.findings);
        let Coverage { services, assumptions } = projects::gaps(home);
        self.gaps.services.extend(services);
        self.gaps.assumptions.extend(assumptions);
        self
    }

    fn masked(mut self, mask: Mask) -> Self {
        self.findings.iter_mut().for_each(|finding| mask.hide_in_words(finding));
        Self { mask, ..self }
    }

    /// The values that no finding may show.
    pub(crate) fn mask_of(core: &Core, state: &State) -> Mask {
        let regions = Self::scopes(state, &core.scope).map(|scope| Query::new(state, scope));
        sensitive::mask(state, regions, core.host().vault())
    }

    /// The services of all regions.
    pub(crate) fn coverage(&self) -> Coverage {
        let mut coverage = self.gaps.clone();
        coverage.services.extend(self.regions.values().flat_map(|modelled| modelled.services.iter().cloned()));
        coverage
    }

    /// The entry of the log that the check has seen.
    pub(crate) const fn index(&self) -> u64 {
        self.index
    }

    pub(crate) fn resources_in(&self, region: &str) -> usize {
        self.regions.get(region).map_or(0, |modelled| modelled.resources)
    }

    /// The rules that are missing for load balancers to reach the tasks of a revision, which may have been rolled back.
    pub(crate) fn blocked_balancers(&self, revision: RevisionKey) -> Vec<MissingRule> {
        self.regions
            .values()
            .filter_map(|modelled| modelled.blocked_balancers.get(&revision))
            .flatten()
            .cloned()
            .collect()
    }

    /// The most serious findings that concern any of these resources.
    pub(crate) fn about(&self, ids: &[String]) -> Vec<Finding> {
        let concerning = self.findings.iter().filter(|finding| ids.iter().any(|id| concerns(finding, id)));
        let mut findings: Vec<Finding> = concerning.take(EXPLAINED_FINDINGS_MAX).cloned().collect();
        findings.iter_mut().for_each(|finding| self.mask.hide_in_finding(finding));
        findings
    }

    /// Includes what was observed of the task, even if a later revision has corrected that.
    pub(crate) fn about_task(&self, query: Query<'_>, task: &TaskRow) -> Vec<Finding> {
        let mut findings = self.about(&live::ids_of_task(&query, task));
        let account = Account::new(query);
        let mut report = Report::default();
        evidence::examine_task(&account, &self.observed.evidence, task, &mut report);
        let mut outdated = report.into_findings();
        outdated.retain(|finding| findings.iter().all(|current| current.name != finding.name));
        drydock_check::locate(&account, &mut outdated);
        findings.append(&mut outdated);
        dismissal::apply(&drydock_access::dismissals::list(query.state), &mut findings);
        findings.iter_mut().for_each(|finding| self.mask.hide_in_finding(finding));
        findings
    }
}

impl Modelled {
    fn new(core: &Core, account: &Account<'_>, survey: &Survey<'_>, topology: &Topology) -> Self {
        let Query { state, scope, .. } = account.query;
        let services = || survey.services().filter(|row| state.region_of(row.key.cluster) == scope.region);
        let tasks = services().flat_map(|row| state.stopped_tasks_of(row.key).chain(state.live_tasks_of(row.key)));
        let samples: BTreeMap<_, _> =
            tasks.filter_map(|task| task.service.map(|owner| (owner.service.revision(owner.revision), task))).collect();
        let modelled = core.unless_it_panics(|| {
            let report = drydock_check::examine(account);
            Self {
                services: drydock_check::coverage(account, report.findings()),
                report,
                blocked_balancers: samples
                    .into_iter()
                    .map(|(key, task)| (key, network::missing_rules_of_task(account, task)))
                    .collect(),
                resources: live::count_resources(account, topology),
            }
        });
        modelled.unwrap_or_else(|| {
            let mut report = Report::default();
            report.add(Draft::from(live::interrupted(account)));
            Self { report, ..Self::default() }
        })
    }
}

fn mostly_fails(explainer: &Explainer<'_>, balancer: &Component) -> bool {
    let dimensions = [("LoadBalancer", dimension(&balancer.arn).to_owned())];
    let sums = |metric| {
        let minutes = explainer.metric(
            explainer.scope,
            ["AWS/ApplicationELB", metric, "Sum"],
            &dimensions,
            Periods::latest_minutes(ERROR_MINUTES),
        );
        // A minute without such responses has no datapoint.
        minutes.into_iter().map(Option::unwrap_or_default)
    };
    let errors = sums("HTTPCode_Target_5XX_Count")
        .zip(sums("HTTPCode_ELB_5XX_Count"))
        .map(|(of_targets, of_balancer)| of_targets + of_balancer);
    errors.zip(sums("RequestCount")).all(|(errors, requests)| errors > 0.0 && errors * 2.0 >= requests)
}
