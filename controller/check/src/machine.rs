//! Points out the tasks that get less from this machine than they would get on AWS, and words the faults of the machine itself.

use drydock_model::fargate::{ANY_ARCHITECTURE, MACHINE_CPU, MACHINE_MEMORY, OPEN_FILES_MAX, is_windows};
use drydock_model::resources::needs;
use drydock_model::status::InstanceStatus;
use drydock_proto::ecs::{LaunchType, UlimitName};
use drydock_state::row::InstanceRow;

use crate::{Account, Consequence, Draft, FindingResource, Report, Rule, Starter, Unreadable, Verdict, Workload};

const MACHINE_DIFFERS: Rule = Rule {
    name: "machine-differs",
    meaning: "Tasks ask for more CPU, memory or open files than this machine has, or for Windows.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};

pub(crate) const MACHINE_FAULT: Rule = Rule {
    name: drydock_explain::findings::MACHINE_FAULT,
    meaning: "This machine or its container engine keeps tasks from working.",
    consequence: Consequence::Unspecified,
    aws_errors: &[],
};

pub(crate) const RULES: &[&Rule] = &[&MACHINE_DIFFERS, &MACHINE_FAULT];

pub(crate) const FAULT_SYMPTOM: &str = "Unknown. The cause lies in this machine, and says nothing about the stack.";
pub(crate) const FAULT_FIX: &str = "Run `drydock doctor` on the machine, which says what it lacks.";

pub(crate) fn fault(verdict: Verdict, resource: FindingResource, cause: impl Into<String>) -> Draft {
    MACHINE_FAULT.found(verdict, resource, cause).symptom(FAULT_SYMPTOM).fix(FAULT_FIX)
}

/// The lowest limits that any host has reported.
struct Limits {
    cpu: Option<u64>,
    memory_mib: Option<u64>,
    open_files: Option<u64>,
    /// Windows tasks on Fargate are given to Linux hosts.
    lacks_windows: bool,
}

impl Limits {
    fn of(hosts: &[&InstanceRow]) -> Self {
        let lowest = |name: &str| hosts.iter().filter_map(|host| host.attribute(name)?.parse::<u64>().ok()).min();
        let has =
            |name: &str, value: &str| hosts.iter().any(|host| host.attribute(name).is_some_and(|own| **own == *value));
        Self {
            cpu: lowest(MACHINE_CPU),
            memory_mib: lowest(MACHINE_MEMORY),
            open_files: lowest(OPEN_FILES_MAX),
            lacks_windows: has(ANY_ARCHITECTURE, "true") && !has("ecs.os-type", "windows"),
        }
    }
}

pub(crate) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    if account.is_configuration_only {
        return Ok(());
    }
    let instances = account.query.state.all_instances().map(|host| &**host);
    let hosts: Vec<&InstanceRow> = instances.filter(|host| host.status != InstanceStatus::Inactive).collect();
    let limits = Limits::of(&hosts);
    for workload in account.workloads()? {
        let mut causes = lowered_open_files(workload, &limits);
        if workload.launch_type == LaunchType::Fargate {
            causes.extend(differences_from_fargate(workload, &limits));
        }
        for cause in causes {
            let draft = MACHINE_DIFFERS
                .hint(workload.definition_resource.clone(), cause)
                .symptom("Nothing fails, because AWS provides what the task definition asks for.")
                .fix("If the tasks are slow or fail here, run Drydock's agents on a machine that has what they need.");
            report.add(draft.affects(&workload.resource));
        }
    }
    Ok(())
}

fn lowered_open_files(workload: &Workload<'_>, limits: &Limits) -> Vec<String> {
    let Some(max) = limits.open_files else { return Vec::new() };
    let mut causes = Vec::new();
    for container in &workload.definition.container_definitions {
        let limit = container.ulimits.iter().find(|limit| limit.name() == UlimitName::Nofile);
        let wanted = limit.and_then(|limit| u64::try_from(limit.hard_limit()).ok());
        if let Some(wanted) = wanted.filter(|wanted| *wanted > max) {
            causes.push(format!(
                "Container {} asks for a nofile limit of {wanted}, but gets {max} here.",
                container.name()
            ));
        }
    }
    causes
}

fn differences_from_fargate(workload: &Workload<'_>, limits: &Limits) -> Vec<String> {
    let size = needs(&workload.definition, &workload.overrides.clone().unwrap_or_default());
    let mut causes = Vec::new();
    if let Some(cpu) = limits.cpu.filter(|cpu| *cpu < u64::from(size.cpu)) {
        causes.push(format!("A task asks for {} CPU units, but this machine has {cpu}.", size.cpu));
    }
    // Tasks can take turns on a processor, but their memory adds up.
    let count = if let Starter::Service(service, _) = workload.starter { service.desired_count } else { 1 };
    let wanted_mib = u64::from(size.memory_mib) * u64::from(count);
    if let Some(memory_mib) = limits.memory_mib.filter(|memory_mib| *memory_mib < wanted_mib) {
        causes.push(format!("The tasks may use {wanted_mib} MiB of memory, but this machine has {memory_mib} MiB."));
    }
    let platform = workload.definition.runtime_platform;
    if limits.lacks_windows && platform.is_some_and(|platform| is_windows(platform.operating_system_family())) {
        causes.push("The task definition asks for Windows, whose containers can only be simulated here.".to_owned());
    }
    causes
}
