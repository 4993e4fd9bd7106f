//! Why no instance takes a task.

use drydock_proto::control::{Closest, ExplainRunTaskResponse, ManagedCapacity, Placement, Shortage};

use crate::ended;
use crate::short::{sentence, short_id, tasks, times};

/// ECS's reason where `distinctInstance` rules an instance out.
const DISTINCT: &str = "DistinctInstance placement constraint unsatisfied";

/// Why no instance takes a task.
#[must_use]
pub fn placement_lines(placement: &Placement) -> Vec<String> {
    if !placement.error.is_empty() && placement.instances == 0 {
        return vec![placement.error.clone()];
    }
    let managed = placement.managed.as_ref().map(managed_line);
    if placement.instances == 0 {
        return vec![managed.unwrap_or_else(|| nowhere(placement))];
    }
    let all = times(placement.instances, if placement.fargate { "Fargate host" } else { "instance" });
    let removed = placement
        .filtered
        .iter()
        .map(|by| format!("{} of {all} ruled out by {} ({}).", by.instances, by.reason, meaning(&by.reason)));
    let cause = (!placement.error.is_empty()).then(|| sentence(&placement.error));
    let mut lines: Vec<String> = cause.into_iter().chain(managed).chain(removed).collect();
    lines.extend(placement.closest.as_ref().map(closest_line));
    lines
}

/// What a provider of Managed Instances does for the tasks that wait.
#[must_use]
pub fn managed_line(capacity: &ManagedCapacity) -> String {
    let activity = if !capacity.problem.is_empty() {
        format!("has a problem: {}", capacity.problem)
    } else if capacity.awaiting_daemons > 0 {
        format!("is waiting for the daemons of {} to run", times(capacity.awaiting_daemons, "new instance"))
    } else if capacity.launching > 0 {
        format!("is launching {}", times(capacity.launching, "instance"))
    } else {
        "launches instances for tasks that wait".to_owned()
    };
    sentence(&format!("The capacity provider {} {activity}", capacity.capacity_provider))
}

/// Whether a task without a place is only waiting for a managed instance.
#[must_use]
pub fn awaits_launch(placement: &Placement) -> bool {
    placement.error.is_empty() && placement.managed.as_ref().is_some_and(|capacity| capacity.problem.is_empty())
}

/// There is no instance that could be looked at.
fn nowhere(placement: &Placement) -> String {
    match placement.capacity_provider.as_str() {
        _ if placement.fargate => "The cluster has no host that serves Fargate on the task's platform.".to_owned(),
        "" => "The cluster has no ACTIVE container instance.".to_owned(),
        provider => format!("The capacity provider {provider} has no ACTIVE container instance."),
    }
}

fn closest_line(closest: &Closest) -> String {
    let lacks: Vec<String> = closest.lacks.iter().map(shortage).collect();
    let lacks = match closest.reason.as_str() {
        _ if !lacks.is_empty() => lacks.join("; "),
        "AGENT_VERSION" => "upgrade its agent".to_owned(),
        reason @ (DISTINCT | "EFS") => meaning(reason).to_owned(),
        reason => reason.to_owned(),
    };
    sentence(&format!("The closest is {}: {lacks}", short_id(&closest.container_instance_arn)))
}

/// A reason of RunTask's failures in words.
fn meaning(reason: &str) -> &'static str {
    match reason {
        "RESOURCE:CPU" => "too few CPU units left",
        "RESOURCE:MEMORY" => "too little memory left",
        "RESOURCE:PORTS" | "RESOURCE:PORTS_UDP" => "a port is taken",
        "RESOURCE:GPU" => "too few GPUs left",
        "RESOURCE:ENI" => "no network interface left",
        "RESOURCE:DISK" => "the disk is full",
        "AGENT" => "the agent isn't connected",
        "AGENT_VERSION" => "the agent is too old for load balancers",
        "LOCATION" => "in another zone than the task's subnets or load balancer",
        "EFS" => "it doesn't have the file system's data",
        "ATTRIBUTE" => "an attribute is missing",
        DISTINCT => "it has a task of the group already",
        _ => "it doesn't meet a constraint",
    }
}

/// `512 CPU units needed, 256 left`; or that it will never have as much.
fn amount(of: &Shortage, unit: &str) -> String {
    match of.values.first() {
        Some(all) => format!("{} {unit} needed, and it has {all} in all", of.needed),
        None => format!("{} {unit} needed, {} left", of.needed, of.left),
    }
}

fn shortage(of: &Shortage) -> String {
    let values = of.values.join(", ");
    match of.name.as_str() {
        "CPU" => amount(of, "CPU units"),
        "MEMORY" => amount(of, "MiB"),
        "ENI" => amount(of, "network interfaces"),
        "GPU" => amount(of, "GPUs"),
        "PORTS" => format!("port {values} taken"),
        "PORTS_UDP" => format!("UDP port {values} taken"),
        // Those that a folder gives which stands for S3.
        "ATTRIBUTE" if of.values.iter().any(|name| name.ends_with(".s3")) => {
            format!("it lacks {values}, which `drydock up` and agents have with --s3-folder FOLDER")
        }
        "ATTRIBUTE" => format!("it lacks {values}"),
        "DISK" => values,
        "AGENT" => "its agent isn't connected".to_owned(),
        name => format!("{name}: {} of {} left {values}", of.left, of.needed),
    }
}

/// What a RunTask would come to, for people.
#[must_use]
pub fn run_text(answer: &ExplainRunTaskResponse) -> String {
    let mut lines: Vec<String> = answer
        .container_instance_arns
        .iter()
        .map(|arn| format!("1 task would be placed on {}.", short_id(arn)))
        .collect();
    if answer.placement.as_ref().is_some_and(awaits_launch) {
        let waiting = tasks(answer.unplaced);
        lines.push(format!(
            "{waiting} would wait for a new managed instance. Whether an instance type fits wasn't checked."
        ));
    } else if answer.unplaced > 0 {
        lines.push(format!("No instance would take {}.", tasks(answer.unplaced)));
        lines.extend(answer.placement.iter().flat_map(placement_lines).map(|line| format!("  {line}")));
    }
    ended(&lines)
}
