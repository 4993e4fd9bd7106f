//! Providers of Managed Instances that can launch no instance for their tasks.

use std::collections::BTreeMap;

use drydock_ec2::managed::{lacks_instance_type, unknown_instance_type};
use drydock_kit::Premise;
use drydock_model::resources::needs;

use super::services::{chosen_zones, zones_of};
use crate::managed::{self, Provider};
use crate::offline::may_have_invented_size;
use crate::{Account, Consequence, Draft, Report, Rule, Starter, Unreadable, Workload, describe};

const SYMPTOM: &str = "ECS launches no instance for the tasks, so they never start.";

pub(super) const NO_INSTANCE_TYPE: Rule = Rule {
    name: "no-instance-type",
    meaning: "No instance type meets the requirements of a Managed Instances provider and of its tasks.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[],
};

pub(super) const NO_COMMON_ZONE: Rule = Rule {
    name: "no-common-zone",
    meaning: "Tasks have no subnet in a zone in which their Managed Instances provider has one.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[],
};

pub(super) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    let providers = managed::providers(account);
    if providers.is_empty() {
        return Ok(());
    }
    let zones = chosen_zones(account);
    for provider in &providers {
        let workloads = account.workloads()?.iter();
        let tenants = workloads.filter(|workload| workload.providers.contains(&provider.resource.name));
        if let Some(pattern) = unknown_instance_type(provider.template) {
            let cause = format!("No instance type that Drydock knows matches {pattern}, which may be misspelt or new.");
            report.add(NO_INSTANCE_TYPE.not_checked(provider.resource.clone(), cause));
        }
        if let Some(reason) = lacks_instance_type(provider.settings, None) {
            let draft = NO_INSTANCE_TYPE
                .would_fail(provider.resource.clone(), "No instance type meets the provider's instanceRequirements.")
                .symptom(SYMPTOM)
                .evidence(reason)
                .fix("Widen the instanceRequirements, or remove them so that ECS chooses.");
            report.add(tenants.fold(draft, |draft, workload| draft.affects(&workload.resource)));
            continue;
        }
        // A daemon has no subnets and no architecture of its own, and never causes a launch.
        for workload in tenants.filter(|workload| !matches!(workload.starter, Starter::Daemon)) {
            let drafts = [misfit(account, provider, workload), separate_zones(&zones, provider, workload)];
            for draft in drafts.into_iter().flatten() {
                report.add(draft.symptom(SYMPTOM).affects(&workload.resource));
            }
        }
    }
    Ok(())
}

fn misfit(account: &Account<'_>, provider: &Provider<'_>, workload: &Workload<'_>) -> Option<Draft> {
    let size = needs(&workload.definition, &workload.overrides.clone().unwrap_or_default());
    let reason = lacks_instance_type(provider.settings, Some((&*workload.definition, &size)))?;
    let definition = describe(&workload.definition_resource);
    if account.is_offline() && may_have_invented_size(&workload.definition) {
        let cause = format!("Whether an instance type fits {definition} depends on its size, which may be unknown.");
        return Some(NO_INSTANCE_TYPE.not_checked(provider.resource.clone(), cause));
    }
    let draft = NO_INSTANCE_TYPE
        .would_fail(provider.resource.clone(), format!("No instance type of the provider can run {definition}."))
        .evidence(reason);
    Some(draft.fix("Widen the instanceRequirements, or change the task's size or cpuArchitecture."))
}

/// A network interface can only be attached to an instance in its own zone.
fn separate_zones(zones: &BTreeMap<String, String>, provider: &Provider<'_>, workload: &Workload<'_>) -> Option<Draft> {
    let task_zones = zones_of(zones, &workload.network.as_ref()?.subnets)?;
    let instance_zones = zones_of(zones, &provider.template.network_configuration.as_ref()?.subnets)?;
    if instance_zones.is_empty() || !task_zones.is_disjoint(&instance_zones) {
        return None;
    }
    let cause = format!("The tasks have no subnet in a zone of {}.", describe(&provider.resource));
    let evidence = format!(
        "The tasks' subnets are in {}, and the instances' subnets are in {}.",
        Vec::from_iter(task_zones).join(" and "),
        Vec::from_iter(instance_zones).join(" and ")
    );
    let draft = NO_COMMON_ZONE.would_fail(workload.resource.clone(), cause).rests_on(Premise::Zones).evidence(evidence);
    Some(draft.fix("Give the tasks and the capacity provider subnets in the same zones.").affects(&provider.resource))
}
