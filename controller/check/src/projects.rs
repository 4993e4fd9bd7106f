//! What the deployments of a cluster's projects know, and its resources don't show: stand-ins, guesses, and the places of declarations.
//! The facts have no region, because ids and ARNs tell the regions apart.

use std::collections::BTreeMap;

use drydock_cloudformation::Outline;
use drydock_explain::findings::resources;
use drydock_kit::State;
use drydock_proto::control::{Coverage, DeclaredResource, Doubt, ProjectFacts, Respect};

use crate::offline::{Doubts, Names, UNKNOWN};
use crate::report::doubt;
use crate::{Account, Finding, FindingResource, Report, Verdict, coverage, describe, dismissal, respects};

/// The facts of all projects.
#[derive(Default)]
pub(crate) struct Projects {
    facts: Vec<ProjectFacts>,
    pub(crate) doubts: Doubts,
    /// The positions of a project and of its declaration, by each id of the resource.
    by_id: BTreeMap<String, Vec<(usize, usize)>>,
    /// The same by stack and address.
    by_address: BTreeMap<(String, String), (usize, usize)>,
}

/// The ARN of a log group can stand for its streams.
fn bare(id: &str) -> &str {
    id.trim_end_matches(":*")
}

impl Projects {
    pub(crate) fn new(facts: Vec<ProjectFacts>, state: &State, stacks: &[Outline]) -> Self {
        let mut projects = Self::default();
        let mut in_stacks = BTreeMap::<&str, Vec<String>>::new();
        for resource in stacks.iter().flat_map(|stack| stack.resources.values()).filter(|one| !one.is_placeholder) {
            let ids = resource.ids();
            projects.doubts.register(&ids);
            in_stacks.entry(resource.physical_id.as_str()).or_default().extend(ids);
        }
        for (project, of_project) in facts.iter().enumerate() {
            for (position, declaration) in of_project.declarations.iter().enumerate() {
                let ids = declaration.ids.iter().filter(|id| !id.is_empty());
                let ids: Vec<String> = ids.map(|id| bare(id).to_owned()).collect();
                projects.doubts.register(&ids);
                for id in ids {
                    projects.by_id.entry(id).or_default().push((project, position));
                }
                let address = (declaration.stack.clone(), declaration.address.clone());
                projects.by_address.insert(address, (project, position));
            }
        }
        for resource in facts.iter().flat_map(|facts| &facts.doubts) {
            let named: Vec<Respect> = resource.respects().collect();
            let reasons = respects::reasons(if named.is_empty() { respects::ALL } else { &named }, &resource.source);
            // Declared resources of different types often share a name, so their other ids aren't marked. The clients of CloudFormation
            // know only a physical id, which is the name of a role, for example.
            let has_arn = resource.ids.iter().any(|id| id.starts_with("arn:"));
            let others = resource.ids.iter().filter(|_| !has_arn).filter_map(|id| in_stacks.get(id.as_str())).flatten();
            for id in resource.ids.iter().chain(others).map(|id| bare(id)).filter(|id| !id.is_empty()) {
                match resource.doubt() {
                    Doubt::StandIn => {
                        projects.doubts.mark_stand_in(id, &resource.source);
                        if id.starts_with("vpc-") && *id == state.vpc_id() {
                            projects.doubts.mark_stand_in(&state.default_group(), &resource.source);
                        }
                    }
                    Doubt::Incomplete => projects.doubts.mark(id, &reasons, false),
                    // A kind of doubt from a later release is taken for the widest.
                    Doubt::Guessed | Doubt::Unspecified => projects.doubts.mark(id, &reasons, true),
                }
            }
        }
        Self { facts, ..projects }
    }

    pub(crate) fn declarations(&self) -> impl Iterator<Item = &DeclaredResource> {
        self.facts.iter().flat_map(|facts| &facts.declarations)
    }

    fn at(&self, (project, position): (usize, usize)) -> &DeclaredResource {
        &self.facts[project].declarations[position]
    }

    /// Gives a resource the stack, the address, the file and the line of its declaration.
    pub(crate) fn complete(&self, resource: &mut FindingResource) {
        let Some(declaration) = self.declaration_of(resource).filter(|_| resource.file.is_empty()) else { return };
        resource.stack.clone_from(&declaration.stack);
        resource.logical_id.clone_from(&declaration.address);
        crate::place(resource, declaration);
    }

    fn declaration_of(&self, resource: &FindingResource) -> Option<&DeclaredResource> {
        if !resource.logical_id.is_empty() {
            let place = self.by_address.get(&(resource.stack.clone(), resource.logical_id.clone()));
            if let Some(place) = place {
                return Some(self.at(*place));
            }
        }
        // A policy or an association often has the id of its owner, and resources of different types can have one name.
        let noun = resource.resource_type.rsplit("::").next().unwrap_or_default().to_ascii_lowercase();
        let has_type = |declaration: &DeclaredResource| {
            declaration
                .address
                .split('.')
                .any(|part| part.starts_with("aws_") && part.replace('_', "").ends_with(&noun))
        };
        let with_id = |id: &str| self.by_id.get(id).into_iter().flatten().map(|place| self.at(*place));
        let by_id = with_id(bare(&resource.id)).min_by_key(|one| (!has_type(one), one.address.len()));
        by_id.or_else(|| with_id(&resource.name).find(|one| has_type(one)))
    }
}

/// Removes the findings about stand-ins, and writes addresses in the place of generated ids. The findings must be located.
pub(crate) fn present(account: &Account<'_>, findings: &mut Vec<Finding>) {
    let Some(projects) = account.projects() else { return };
    let starters: Vec<&str> = account.workloads().into_iter().flatten().map(|one| one.resource.id.as_str()).collect();
    let mut undecided = Report::default();
    findings.retain(|finding| {
        let Some(resource) = finding.resource.as_ref().filter(|_| finding.verdict() != Verdict::FailingHere) else {
            return true;
        };
        let Some(source) = projects.doubts.stand_in_source(resource) else { return true };
        // The coverage names the missing facts of services. Anything else that needs the stand-in must not pass in silence.
        let mut users = finding.affected.iter().filter(|user| {
            !starters.contains(&user.id.as_str())
                && projects.doubts.stand_in_source(user).is_none()
                && respects::of_finding(finding) != Respect::Configuration
        });
        if let Some(user) = users.next() {
            let cause = format!("It wasn't fully checked, because Drydock has invented {source}.");
            for user in [user].into_iter().chain(users) {
                undecided.add(UNKNOWN.not_checked(user.clone(), &cause));
            }
        }
        false
    });
    findings.extend(undecided.into_findings());
    let names = Names::declared(projects.declarations());
    findings.iter_mut().for_each(|finding| names.rewrite_sentences(finding));
    dismissal::apply(&drydock_access::dismissals::list(account.query.state), findings);
}

/// The findings that the deployments have reported about themselves, in all regions. Those without a region get the account's.
#[must_use]
pub fn findings(account: &Account<'_>) -> Vec<Finding> {
    let Some(projects) = account.projects() else { return Vec::new() };
    let names = Names::declared(projects.declarations());
    let mut findings: Vec<Finding> = projects.facts.iter().flat_map(|facts| facts.findings.clone()).collect();
    for finding in &mut findings {
        // A refused resource is incomplete because of its refusal, so only inventions can take the verdict.
        let is_guessed = resources(finding).any(|one| projects.doubts.is_guessed(&one.id, Respect::Configuration));
        if finding.verdict() != Verdict::FailingHere && (is_guessed || projects.doubts.mentions_invention(finding)) {
            doubt(finding);
        }
        finding.resource.iter_mut().chain(&mut finding.affected).for_each(|one| place(account, projects, one));
        names.rewrite_sentences(finding);
    }
    dismissal::apply(&drydock_access::dismissals::list(account.query.state), &mut findings);
    findings
}

/// The services of all regions that couldn't be created, and the deployments' assumptions.
#[must_use]
pub fn gaps(account: &Account<'_>) -> Coverage {
    let mut gaps = Coverage::default();
    let Some(projects) = account.projects() else { return gaps };
    for facts in &projects.facts {
        for mut service in facts.absent_services.iter().cloned() {
            place(account, projects, &mut service);
            let fact = format!("the {}, which couldn't be created", describe(&service));
            gaps.services.push(coverage::absent(service, &fact));
        }
        gaps.assumptions.extend(facts.assumptions.iter().cloned());
    }
    gaps
}

fn place(account: &Account<'_>, projects: &Projects, resource: &mut FindingResource) {
    if resource.region.is_empty() {
        resource.region.clone_from(&account.query.scope.region);
    }
    projects.complete(resource);
}

/// All findings of a region of which only the configuration counts. They are located, dismissed and ranked.
#[must_use]
pub fn conclude(account: &Account<'_>, report: Report) -> Vec<Finding> {
    let mut findings = report.into_findings();
    crate::locate(account, &mut findings);
    present(account, &mut findings);
    findings
}
