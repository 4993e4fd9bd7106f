//! Requests for tasks that a rule, a schedule or a workflow has stored, and that ECS would refuse at every run.

use drydock_model::requests::check_network_mode;
use drydock_proto::ecs::{Compatibility, LaunchType, RunTaskRequest};

use crate::{Account, Consequence, Draft, Report, Rule, Unreadable, Workload, describe};

const SYMPTOM: &str = "No task starts. For a rule or a schedule, only CloudTrail shows RunTask's error.";

pub(super) const TASK_REFUSED: Rule = Rule {
    name: "task-request-refused",
    meaning: "A rule, a schedule or a workflow asks for a task in a way that doesn't fit the task definition.",
    consequence: Consequence::BrokenFeature,
    aws_errors: &["Network Configuration must be provided", "No Container Instances were found in your cluster"],
};

pub(super) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    for (owner, request) in account.automation()?.task_requests() {
        let draft = match Workload::of_request(account, owner, request) {
            Some(workload) => judge(&workload, request),
            None => Some(
                TASK_REFUSED.not_checked(owner.clone(), "The cluster or the task definition of its tasks isn't known."),
            ),
        };
        if let Some(draft) = draft {
            report.add(draft.affects(owner));
        }
    }
    Ok(())
}

fn judge(workload: &Workload<'_>, request: &RunTaskRequest) -> Option<Draft> {
    let owner = workload.resource.clone();
    let definition = describe(&workload.definition_resource);
    let network = request.network_configuration.as_ref();
    if let Err(refusal) = check_network_mode(&workload.definition, network, workload.launch_type) {
        let draft = TASK_REFUSED.would_fail(owner, format!("The launch type or the network doesn't fit {definition}."));
        let fix = "Give subnets exactly if the network mode is awsvpc, and use a launch type that the task definition supports.";
        return Some(draft.symptom(SYMPTOM).evidence(refusal.message).fix(fix));
    }
    let containers: Vec<&str> =
        workload.definition.container_definitions.iter().map(|container| container.name()).collect();
    let overrides = request.overrides.iter().flat_map(|overrides| &overrides.container_overrides);
    let mut names = overrides.filter_map(|container| container.name.as_deref()).filter(|name| !name.starts_with("{%"));
    if let Some(name) = names.find(|name| !containers.contains(name) && !crate::is_placeholder(name)) {
        let draft =
            TASK_REFUSED.would_fail(owner, format!("An override names container {name}, which {definition} lacks."));
        let evidence = format!("The task definition has these containers: {}.", containers.join(", "));
        return Some(draft.symptom(SYMPTOM).evidence(evidence).fix("Correct the override's name."));
    }
    if workload.network.is_none() && network.is_some() {
        return Some(
            TASK_REFUSED.not_checked(owner, "The subnets and security groups of its tasks depend on the input."),
        );
    }
    let is_for_fargate = workload.definition.requires_compatibilities().eq([Compatibility::Fargate]);
    (is_for_fargate && workload.launch_type == LaunchType::Ec2).then(|| {
        TASK_REFUSED
            .hint(owner, format!("The tasks start on EC2, although {definition} is written for Fargate."))
            .symptom("Unless the cluster has instances, RunTask fails with \"No Container Instances were found in your cluster\".")
            .fix("Set the launch type to FARGATE.")
    })
}
