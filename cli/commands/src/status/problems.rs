//! What `drydock status` says is wrong.

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::pages;
use drydock_explain::findings::{self, Detail, ONLY_RECORDED, SERVICE, cluster_of, is_failure, resources};
use drydock_proto::control::{CheckRequest, Finding, SurveyRequest, SurveyResponse, Verdict};
use drydock_proto::ecs::{ListServicesRequest, Service};
use serde::Serialize;

/// Services of a cluster that are listed.
const SERVICES_SHOWN_MAX: usize = 50;

/// Something that is wrong with a service.
#[derive(Debug, Serialize)]
pub struct Problem {
    /// The service's region.
    pub region: String,
    /// The name of its cluster.
    pub cluster: String,
    /// Its name.
    pub service: String,
    /// A sentence that begins with its name.
    pub message: String,
}

/// The findings of the context's region, or of all regions.
pub(crate) async fn findings(context: &Context) -> Result<Vec<Finding>, Failure> {
    let request = CheckRequest { allow_stale: context.client.is_stale(), ..CheckRequest::default() };
    let mut response = drydock_client::findings::ask(&context.client, request).await?;
    if let Some(region) = context.client.region() {
        response.findings.retain(|finding| resources(finding).any(|resource| resource.region == region));
    }
    Ok(response.findings)
}

/// Leaves most of what wasn't checked to `drydock check`, because it rarely changes.
pub(crate) fn lines(all: &[Finding]) -> Vec<String> {
    let shown = all.iter().filter(|finding| finding.verdict() != Verdict::NotChecked || finding.name == ONLY_RECORDED);
    findings::lines(&shown.cloned().collect::<Vec<_>>(), Detail::Brief)
}

/// A finding in the released form: one problem for each service that it concerns, or a single problem without a service.
pub(crate) fn of_finding(finding: &Finding) -> Vec<Problem> {
    if !is_failure(finding) && (finding.dismissed || finding.name != ONLY_RECORDED) {
        return Vec::new();
    }
    let mut owners: Vec<_> = resources(finding).filter(|resource| resource.resource_type == SERVICE).collect();
    owners.dedup();
    if owners.is_empty() {
        owners.extend(&finding.resource);
    }
    let problems = owners.into_iter().map(|owner| {
        let service = if owner.resource_type == SERVICE { owner.name.clone() } else { String::new() };
        let message = match finding.cause.strip_prefix(&format!("Service {service} ")) {
            Some(rest) => format!("{service} {rest}"),
            None if service.is_empty() => finding.cause.clone(),
            None => format!("{service} has a problem: {}", finding.cause),
        };
        Problem {
            region: owner.region.clone(),
            cluster: cluster_of(owner).unwrap_or_default().to_owned(),
            service,
            message,
        }
    });
    problems.collect()
}

/// Survey, with the recorded resources of these regions.
pub(crate) async fn survey(context: &Context, regions: &[String]) -> Result<SurveyResponse, Failure> {
    let mut survey = context.client.ask(Kind::Read, SurveyRequest { all_recorded: true }).await?;
    if context.client.region().is_some() {
        survey.recorded_resources.retain(|resource| regions.contains(&resource.region));
    }
    Ok(survey)
}

/// The services that are shown, and how many there are.
pub(crate) async fn first_services(context: &Context) -> Result<(Vec<Service>, usize), Failure> {
    let request = ListServicesRequest { cluster: Some(context.cluster.clone()), ..Default::default() };
    let arns = pages::service_arns(&context.client, request).await?;
    let shown = arns.get(..SERVICES_SHOWN_MAX).unwrap_or(&arns);
    Ok((pages::services(&context.client, &context.cluster, shown).await?.0, arns.len()))
}
