//! Examines a deployment before it happens. The requests are applied to a copy of the state, so the usual rules see the new revision.

mod contents;
mod effects;

use std::sync::Arc;

use drydock_access::{Denial, Trust, denials};
use drydock_explain::findings::concerns;
use drydock_kit::Keyring;
use drydock_kit::Origin::{self, Gap};
use drydock_kit::{AwsError, Outcome, Query, State, refused};
use drydock_proto::agent::Evidence;
use drydock_proto::agent::observation::Fact;
use drydock_proto::control::{CheckDeploymentRequest, CheckDeploymentResponse, ObservedContainer};
use drydock_proto::ecs::{RegisterTaskDefinitionRequest, UpdateServiceRequest};
use drydock_proto::raft::ObservedCall;
use drydock_requests::{DryRun, Request};
use drydock_state::TaskKey;
use drydock_state::row::ServiceRow;

use crate::live::TASK_START_FAILED;
use crate::{Account, Finding, Workload, dismissal, locate, network};

/// Entries of each list in a response. Further entries are left out.
const ENTRIES_MAX: usize = 1_000;

/// `calls` are the recent requests of the region's tasks. Without a `vault`, the JSON keys of secrets are listed as not checked.
///
/// # Errors
/// The request has no update, or the service has no task definition.
pub fn examine(
    query: Query<'_>,
    request: CheckDeploymentRequest,
    evidence: &Evidence,
    calls: &[ObservedCall],
    vault: Option<&dyn Keyring>,
) -> Result<CheckDeploymentResponse, AwsError> {
    let update = request.update.ok_or_else(|| AwsError::invalid_parameter(Gap, "The request must have an update."))?;
    let mut state = query.state.clone();
    let service = match deploy(&mut state, &query, request.task_definition, update) {
        Ok(service) => service,
        Err(error) => return Ok(CheckDeploymentResponse { refusal: error.to_string(), ..Default::default() }),
    };
    let mut account = Account::new(Query::at(&state, query.scope, query.now));
    account.expected_calls = expected_calls(&query, &state, &service, calls);
    let workload = workload_of(&account, &service)
        .ok_or_else(|| AwsError::invalid_parameter(Gap, "The service has no task definition of its own."))?;

    let mut report = crate::examine(&account);
    contents::examine(&account, &workload, vault, &mut report);
    let current = query.state.service(service.key).and_then(|service| workload_of(&account, service));
    for draft in network::unknown_names(&account, &workload, current.as_ref()) {
        report.add(draft);
    }
    let mut findings = report.into_findings();
    findings.retain(|finding| {
        concerns(finding, &workload.resource.id)
            || concerns(finding, &workload.definition_resource.id)
            || finding.name == crate::UNREADABLE.name
    });
    let mut response = effects::classify(&account, &workload, findings);

    // A stack knows only the registered revision, whose dismissals the new revision inherits.
    let dismissed_names = dismissed_names(&account, current.as_ref().unwrap_or(&workload));
    let had_failures = stops_tasks(&response);
    for findings in [&mut response.start_failures, &mut response.target_failures, &mut response.findings] {
        mark_dismissed(&account, findings);
        findings.retain(|finding| {
            let is_of_definition =
                finding.resource.iter().any(|resource| resource.id == workload.definition_resource.id);
            !(finding.dismissed || (is_of_definition && dismissed_names.contains(&finding.name)))
        });
        findings.truncate(ENTRIES_MAX);
    }
    // A dismissal silences the alarm, but doesn't make the tasks work.
    if had_failures && !stops_tasks(&response) {
        let cause = "A finding that would make the new tasks fail has been dismissed.";
        response.findings.truncate(ENTRIES_MAX - 1);
        response.findings.push(TASK_START_FAILED.not_checked(workload.resource.clone(), cause).0);
    }
    response.dismissed_names = dismissed_names;
    response.tested_calls = u32::try_from(account.expected_calls.len()).unwrap_or(u32::MAX);
    response.missing_images = contents::missing_images(&account, &workload);
    response.containers = observed_containers(query.state, &service, evidence);
    Ok(response)
}

/// The requests of the service's present family, as if the tasks of its new revision had made them.
fn expected_calls(before: &Query<'_>, after: &State, service: &ServiceRow, calls: &[ObservedCall]) -> Vec<Denial> {
    // No call would be judged, so none may count as tested.
    if Trust::of(after).task_role_mode(after) == "off" {
        return Vec::new();
    }
    let present = before.state.service(service.key).and_then(|row| before.state.revision(row.target_key()));
    let Some((present, next)) = present.zip(after.revision(service.target_key())) else { return Vec::new() };
    let subject = denials::subject(after, &next.definition, denials::definition_role(after, &next.definition));
    let own = calls.iter().filter(|call| call.family == *present.definition.family);
    own.map(|call| Denial {
        subject: subject.clone(),
        action: call.action.clone(),
        resource: call.resource.clone(),
        at: before.now,
        context: call.context.clone(),
    })
    .collect()
}

fn stops_tasks(response: &CheckDeploymentResponse) -> bool {
    !response.start_failures.is_empty() || !response.target_failures.is_empty()
}

fn deploy(
    state: &mut State,
    query: &Query<'_>,
    definition: Option<RegisterTaskDefinitionRequest>,
    mut update: UpdateServiceRequest,
) -> Result<Arc<ServiceRow>, AwsError> {
    let unexpected = || refused(Origin::Machine, "InternalFailure", "The outcome doesn't answer the request.");
    let mut run = DryRun { state, scope: query.scope, now: query.now };
    if let Some(definition) = definition {
        let (outcome, _) = run.write(Request::RegisterTaskDefinition(Box::new(definition)))?;
        let Outcome::Definition(row) = outcome else { return Err(unexpected()) };
        update.task_definition = Some(row.key.to_string());
    }
    match run.write(Request::UpdateService(Box::new(update)))?.0 {
        Outcome::Service(service) => Ok(service),
        _ => Err(unexpected()),
    }
}

fn workload_of<'a>(account: &Account<'a>, service: &'a ServiceRow) -> Option<Workload<'a>> {
    let revision = account.query.state.revision(service.key.revision(service.target_revision))?;
    Workload::of_revision(account, service, revision)
}

fn mark_dismissed(account: &Account<'_>, findings: &mut [Finding]) {
    locate(account, findings);
    dismissal::apply(&drydock_access::dismissals::list(account.query.state), findings);
}

/// The kinds of findings that would be dismissed if they were about the workload's task definition.
fn dismissed_names(account: &Account<'_>, workload: &Workload<'_>) -> Vec<String> {
    let mut samples: Vec<Finding> =
        crate::rules().map(|rule| rule.hint(workload.definition_resource.clone(), rule.meaning).0).collect();
    mark_dismissed(account, &mut samples);
    samples.into_iter().filter(|sample| sample.dismissed).map(|sample| sample.name).collect()
}

fn observed_containers(state: &State, service: &ServiceRow, evidence: &Evidence) -> Vec<ObservedContainer> {
    let mut of_service = Vec::new();
    let mut of_others = Vec::new();
    for observation in &evidence.observations {
        let Some(Fact::Profile(profile)) = &observation.fact else { continue };
        let Ok(id) = u128::from_str_radix(&observation.task_id, 16) else { continue };
        let Some(task) = state.task(TaskKey { cluster: service.key.cluster, id }) else { continue };
        let is_of_service = task.service.is_some_and(|owner| owner.service == service.key);
        let list = if is_of_service { &mut of_service } else { &mut of_others };
        list.push(ObservedContainer {
            task_id: observation.task_id.clone(),
            name: observation.container.clone(),
            working_set_bytes: profile.working_set_bytes,
            ignores_sigterm: profile.ignores_sigterm,
        });
    }
    of_service.into_iter().chain(of_others).take(ENTRIES_MAX).collect()
}
