//! Says in which respects each service was judged, and which facts are missing for the others.

use std::collections::{BTreeMap, BTreeSet};

use drydock_proto::control::{MissingFact, Respect, ServiceCoverage};

use crate::locate::locate_resources;
use crate::respects::{self, ALL};
use crate::{Account, Finding, FindingResource, Starter, UNREADABLE, Verdict, Workload, describe};

/// The missing facts of a service in one respect. Further facts are named once these are known.
const FACTS_MAX: usize = 8;

/// A service that is declared, but wasn't created.
pub(crate) fn absent(service: FindingResource, missing_fact: &str) -> ServiceCoverage {
    let missing = |&respect: &Respect| MissingFact { respect: respect.into(), name: missing_fact.to_owned() };
    ServiceCoverage { service: Some(service), judged: Vec::new(), missing_facts: ALL.iter().map(missing).collect() }
}

/// One entry for each service and each other starter of tasks. The findings must be those of the account's configuration.
pub fn coverage<'f>(account: &Account<'_>, findings: impl Iterator<Item = &'f Finding>) -> Vec<ServiceCoverage> {
    let mut is_unreadable = false;
    let mut findings: Vec<Finding> = findings.filter(|one| one.verdict() == Verdict::NotChecked).cloned().collect();
    crate::locate(account, &mut findings);
    let mut undecided = BTreeMap::<&str, Vec<&Finding>>::new();
    for finding in &findings {
        is_unreadable |= finding.name == UNREADABLE.name;
        // The other rules have nothing to decide about a resource that another stack provides.
        if respects::of_finding(finding) != Respect::Configuration {
            for resource in drydock_explain::findings::resources(finding) {
                undecided.entry(&resource.id).or_default().push(finding);
            }
        }
    }
    let mut services = BTreeMap::<&str, (&FindingResource, BTreeMap<Respect, BTreeSet<String>>)>::new();
    for workload in account.workloads().into_iter().flatten() {
        let id = workload.resource.id.as_str();
        let (_, missing) = services.entry(id).or_insert_with(|| (&workload.resource, BTreeMap::new()));
        for &respect in ALL {
            let mut facts = missing_settings(account, workload, respect);
            let open = undecided.get(id).into_iter().flatten();
            for finding in open.filter(|finding| respects::of_finding(finding) == respect) {
                // A finding without a missing fact of its own usually follows from one that is already named.
                let own = missing_for(account, finding, respect);
                let is_unexplained = own.is_empty() && facts.is_empty();
                facts.extend(own);
                facts.extend(finding.resource.iter().filter(|_| is_unexplained).map(details_of));
            }
            facts.extend(is_unreadable.then(|| "the resources that Drydock couldn't read".to_owned()));
            missing.entry(respect).or_default().extend(facts);
        }
    }
    let located = locate_resources(account, services.values().map(|(service, _)| (*service).clone()).collect());
    located.into_iter().zip(services.into_values()).map(|(service, (_, missing))| entry(service, missing)).collect()
}

fn entry(service: FindingResource, missing: BTreeMap<Respect, BTreeSet<String>>) -> ServiceCoverage {
    let mut entry = ServiceCoverage { service: Some(service), ..ServiceCoverage::default() };
    for (respect, names) in missing {
        if names.is_empty() {
            entry.judged.push(respect.into());
        }
        let facts = names.into_iter().take(FACTS_MAX).map(|name| MissingFact { respect: respect.into(), name });
        entry.missing_facts.extend(facts);
    }
    entry
}

/// The doubts about the resources that a workload names. A model that finds no fault in such a resource has decided nothing.
fn missing_settings(account: &Account<'_>, workload: &Workload<'_>, respect: Respect) -> Vec<String> {
    let Some(doubts) = account.doubts() else { return Vec::new() };
    let mut ids = vec![workload.resource.id.clone(), workload.definition_resource.id.clone()];
    if respect == Respect::Permissions {
        ids.extend(workload.execution_role().map(str::to_owned));
    }
    if respect == Respect::Network {
        if let Some(network) = &workload.network {
            ids.extend(network.subnets.iter().chain(&network.security_groups).cloned());
            // The services take a subnet that they don't know to be in the default VPC, which says nothing about the real one.
            let known = network.subnets.iter().filter(|subnet| !account.is_network_unknown(subnet));
            ids.extend(known.map(|subnet| account.query.state.vpc_of(subnet)));
        }
        if let Starter::Service(_, revision) = workload.starter {
            ids.extend(revision.document.load_balancers.iter().filter_map(|entry| entry.target_group_arn.clone()));
        }
    }
    ids.iter().flat_map(|id| doubts.missing_facts(id, respect)).collect()
}

fn missing_for(account: &Account<'_>, finding: &Finding, respect: Respect) -> Vec<String> {
    let (Some(doubts), Some(resource)) = (account.doubts(), &finding.resource) else { return Vec::new() };
    let mut facts = doubts.missing_facts(&resource.id, respect);
    facts.extend(doubts.stand_in_source(resource).map(str::to_owned));
    if facts.is_empty() {
        let mut texts = [&resource.id, &finding.cause].into_iter().chain(&finding.evidence);
        facts.extend(texts.find_map(|text| account.source_of_text(text)));
    }
    facts
}

fn details_of(resource: &FindingResource) -> String {
    format!("the details of {}", describe(resource))
}
