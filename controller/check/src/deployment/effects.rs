//! The rules say what would fail on AWS. This decides which of their findings also stop the new tasks on Drydock.

use drydock_model::status::InstanceStatus;
use drydock_proto::control::CheckDeploymentResponse;
use drydock_proto::ecs::{ContainerDefinition, LaunchType};

use crate::live::{TASK_START_FAILED, explains_failed_start};
use crate::{Account, Finding, Verdict, Workload, configuration, is_failure, network, permissions};

/// Distributes the findings about a workload over the lists of a response.
pub(super) fn classify(
    account: &Account<'_>,
    workload: &Workload<'_>,
    findings: Vec<Finding>,
) -> CheckDeploymentResponse {
    let service = &workload.resource.id;
    let has_real_network = runs_on_docker(account, workload);
    let enforced_reason = enforced_failure(account, workload, has_real_network);
    let is_cut_off = !has_real_network
        && account.query.state.settings().like_aws
        && !network::cut_off_target_groups(account, workload).is_empty();
    let mut response = CheckDeploymentResponse::default();
    for finding in findings {
        let stops_start = match finding.name.as_str() {
            // This includes another account's secret, which may exist on AWS.
            "missing-secret" => true,
            "missing-log-group" => lacks_essential_log_group(account, workload),
            "missing-secret-key" | "secret-unavailable" | "task-start-failed" => is_failure(&finding),
            _ => enforced_reason.iter().any(|reason| explains_failed_start(&finding, service, reason)),
        };
        if stops_start {
            response.start_failures.push(finding);
        } else if (has_real_network && blocks_targets(account, workload, &finding))
            || (is_cut_off && cuts_off_targets(workload, &finding))
        {
            response.target_failures.push(finding);
        } else {
            response.findings.push(finding);
        }
    }
    if let Some(reason) = enforced_reason.filter(|_| response.start_failures.is_empty()) {
        let cause = format!("Tasks stop with \"{reason}\".");
        response.start_failures.push(TASK_START_FAILED.failing(workload.resource.clone(), cause).0);
    }
    for finding in response.start_failures.iter_mut().chain(&mut response.target_failures) {
        finding.set_verdict(Verdict::FailingHere);
    }
    response
}

/// The `stoppedReason` that the leader would give the tasks under the setting `like_aws`.
fn enforced_failure(account: &Account<'_>, workload: &Workload<'_>, pulls_images: bool) -> Option<String> {
    if !account.query.state.settings().like_aws {
        return None;
    }
    network::start_failure(account, workload)
        .or_else(|| permissions::start_failure(account, workload))
        .or_else(|| configuration::pull_failure(account, workload).filter(|_| !pulls_images))
}

fn lacks_essential_log_group(account: &Account<'_>, workload: &Workload<'_>) -> bool {
    let containers = &workload.definition.container_definitions;
    let is_needed = |container: &&ContainerDefinition| {
        let mut dependencies = containers.iter().flat_map(|other| &other.depends_on);
        container.essential != Some(false) || dependencies.any(|dependency| dependency.container_name == container.name)
    };
    let owner = &account.query.scope.account;
    containers.iter().filter(is_needed).any(|container| account.query.state.lacks_log_group(owner, container))
}

/// Simulated containers pass their health checks without a network.
fn runs_on_docker(account: &Account<'_>, workload: &Workload<'_>) -> bool {
    account.query.state.all_instances().any(|host| {
        let is_candidate = match workload.launch_type {
            LaunchType::Fargate => host.info.serves.fargate(),
            _ => host.key.cluster == workload.cluster.id,
        };
        is_candidate && host.status == InstanceStatus::Active && &*host.info.runtime == "docker"
    })
}

fn blocks_targets(account: &Account<'_>, workload: &Workload<'_>, finding: &Finding) -> bool {
    match finding.name.as_str() {
        "health-check-port" => is_failure(finding),
        "missing-ingress-rule" | "local-balancer-address" => {
            finding.verdict() != Verdict::NotChecked
                && breaks_balancer_link(workload, finding)
                && network::drops_balancer_traffic(account, workload)
        }
        _ => false,
    }
}

/// Whether a finding says why simulated targets time out under the setting `like_aws`.
fn cuts_off_targets(workload: &Workload<'_>, finding: &Finding) -> bool {
    matches!(finding.name.as_str(), "missing-ingress-rule" | "different-vpcs")
        && is_failure(finding)
        && breaks_balancer_link(workload, finding)
}

fn breaks_balancer_link(workload: &Workload<'_>, finding: &Finding) -> bool {
    finding.links.iter().any(|link| link.target == workload.resource.id && link.source.contains(":loadbalancer/"))
}
