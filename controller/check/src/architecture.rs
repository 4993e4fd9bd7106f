//! Points out the Fargate tasks that run on a processor of another architecture than on AWS.

use std::collections::BTreeSet;

use drydock_model::fargate::ANY_ARCHITECTURE;
use drydock_model::status::InstanceStatus;
use drydock_proto::ecs::{CpuArchitecture, LaunchType};

use crate::{Account, Consequence, Report, Rule, Unreadable};

const OTHER_ARCHITECTURE: Rule = Rule {
    name: "other-architecture",
    meaning: "A task asks for a processor architecture that no host has, so it runs on another one here.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};

pub(crate) const RULES: &[&Rule] = &[&OTHER_ARCHITECTURE];

pub(crate) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    if account.is_configuration_only {
        return Ok(());
    }
    let instances = account.query.state.all_instances();
    let hosts: Vec<_> =
        instances.filter(|host| host.status != InstanceStatus::Inactive && host.info.serves.fargate()).collect();
    if hosts.iter().all(|host| host.attribute(ANY_ARCHITECTURE).is_none()) {
        return Ok(());
    }
    let available: BTreeSet<String> = hosts
        .iter()
        .filter_map(|host| host.attribute("ecs.cpu-architecture"))
        .map(|name| name.to_uppercase())
        .collect();
    for workload in account.workloads()?.iter().filter(|workload| workload.launch_type == LaunchType::Fargate) {
        let (wanted, actual) = match workload.definition.runtime_platform.map(|platform| platform.cpu_architecture()) {
            Some(CpuArchitecture::Arm64) => ("ARM64", "X86_64"),
            Some(CpuArchitecture::X8664) => ("X86_64", "ARM64"),
            Some(CpuArchitecture::Unspecified) | None => continue,
        };
        if !available.contains(wanted) {
            let cause = format!("The task definition asks for {wanted}, but its tasks run on {actual} here.");
            let draft = OTHER_ARCHITECTURE
                .hint(workload.definition_resource.clone(), cause)
                .at("runtimePlatform/cpuArchitecture")
                .symptom(format!("A container whose image has no build for {wanted} stops with \"exec format error\"."))
                .fix(format!("Make sure that the images that you deploy to AWS are built for {wanted}."));
            report.add(draft.affects(&workload.resource));
        }
    }
    Ok(())
}
