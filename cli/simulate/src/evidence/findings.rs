//! Asks a controller for the findings that a service would have after a deployment, and turns them into hazards.

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_explain::findings::{describe, is_failure, printable};
use drydock_proto::control::{CheckDeploymentRequest, CheckDeploymentResponse, Finding, Verdict};
use drydock_proto::ecs::UpdateServiceRequest;
use drydock_rehearsal::pace::hazards::{Assessment, Candidate};
use drydock_rehearsal::scenario::{Deploy, Hazard, HazardKind, Scenario};

/// The rehearsal shows the first by itself, and the second doesn't affect a deployment.
const IGNORED_FINDINGS: [&str; 2] = ["deployment-has-no-room", "stored-only"];

/// Adds the findings to `assessment`. The response is empty if the controller couldn't check.
pub(super) async fn check(
    context: &Context,
    scenario: &Scenario,
    candidate: &Candidate<'_>,
    deploy: &Deploy,
    assessment: &mut Assessment,
) -> CheckDeploymentResponse {
    let service = candidate.service;
    let is_new = scenario.definition_after(service, candidate.deploy) != scenario.definition_after(service, 0);
    let update = UpdateServiceRequest {
        cluster: context.in_cluster(),
        service: Some(service.to_owned()),
        ..deploy.request.clone().unwrap_or_default()
    };
    // A scenario may invent target groups, providers and subnets that the cluster doesn't have.
    let may_be_invented = update.load_balancers.is_some()
        || update.capacity_provider_strategy.is_some()
        || (update.network_configuration.is_some() && !scenario.subnets.is_empty());
    let request =
        CheckDeploymentRequest { update: Some(update), task_definition: is_new.then(|| candidate.definition.clone()) };
    let reason = match Box::pin(context.client.ask(Kind::Read, request)).await {
        Ok(response) if may_be_invented && !response.refusal.is_empty() => clause(&response.refusal),
        Ok(response) => {
            translate(candidate, &response, assessment);
            return response;
        }
        Err(failure) => super::reason(&failure),
    };
    assessment.unchecked.push(format!("the secrets, log groups, permissions and routes of {service} ({reason})"));
    CheckDeploymentResponse::default()
}

fn translate(candidate: &Candidate<'_>, response: &CheckDeploymentResponse, assessment: &mut Assessment) {
    if !response.refusal.is_empty() {
        let cause = format!("ECS refuses it ({})", clause(&response.refusal));
        assessment.hazards.push(Hazard { fails: true, ..candidate.warning(HazardKind::Refused, cause, None) });
    }
    let hazard = |kind, finding: &Finding| {
        let fix = Some(clause(&finding.fix)).filter(|fix| !fix.is_empty());
        Hazard { fails: kind != HazardKind::FailsOnAws, ..candidate.warning(kind, cause(finding), fix) }
    };
    assessment.hazards.extend(response.start_failures.iter().map(|finding| hazard(HazardKind::CannotStart, finding)));
    assessment.hazards.extend(response.target_failures.iter().map(|finding| hazard(HazardKind::Unreachable, finding)));
    for finding in response.findings.iter().filter(|finding| !IGNORED_FINDINGS.contains(&finding.name.as_str())) {
        if is_failure(finding) {
            assessment.hazards.push(hazard(HazardKind::FailsOnAws, finding));
        } else if finding.name == "unknown-network" {
            // A cluster without a VPC of its own has one such finding for each subnet and security group.
            let service = candidate.service;
            assessment.unchecked.push(format!("parts of the network of {service} on AWS (`drydock check` lists them)"));
        } else if finding.verdict() == Verdict::NotChecked {
            assessment.unchecked.push(cause(finding));
        }
    }
}

/// `drydock check` prints the resource above a cause, so not every cause names it.
fn cause(finding: &Finding) -> String {
    let cause = clause(&finding.cause);
    let Some(resource) = &finding.resource else { return cause };
    let names = [&resource.name, &resource.id, &resource.logical_id];
    if names.iter().any(|name| !name.is_empty() && cause.split([' ', ',']).any(|word| word == name.as_str())) {
        return cause;
    }
    format!("{cause} ({})", printable(&describe(resource)))
}

/// A sentence as a part of another one. Names such as ECS and Fargate keep their capitals.
pub(crate) fn clause(sentence: &str) -> String {
    let mut clause = printable(sentence.trim_end_matches('.'));
    let first_word = clause.split([' ', '\'']).next().unwrap_or_default();
    let is_name = first_word.chars().skip(1).any(char::is_uppercase) || ["Drydock", "Fargate"].contains(&first_word);
    if let Some(initial) = clause.get_mut(..1).filter(|_| !is_name) {
        initial.make_ascii_lowercase();
    }
    clause
}

#[cfg(test)]
mod tests {
    use drydock_proto::control::FindingResource;

    use super::{Finding, cause};

    #[test]
    fn a_cause_names_its_resource_once() {
        let subnet =
            FindingResource { resource_type: "AWS::EC2::Subnet".into(), name: "net".into(), ..Default::default() };
        for (sentence, expected) in [
            ("The subnet has no route.", "the subnet has no route (subnet net)"),
            ("ECS can't use net, which is full.", "ECS can't use net, which is full"),
        ] {
            let finding = Finding { cause: sentence.into(), resource: Some(subnet.clone()), ..Finding::default() };
            assert_eq!(cause(&finding), expected);
        }
    }
}
