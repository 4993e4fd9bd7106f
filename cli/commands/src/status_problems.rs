//! What `drydock status` says is wrong: the findings, or the warnings of a controller that is too old to have findings.

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::pages;
use drydock_proto::control::{
    CheckRequest, Finding, Location, SurveyRequest, SurveyResponse, SurveyedService, Verdict,
};
use drydock_proto::ecs::{ListServicesRequest, Service};
use drydock_words::findings::{self, Detail, ONLY_RECORDED, SERVICE, cluster_of, is_failure, resources};
use drydock_words::{trouble, warnings};
use serde::Serialize;

use super::{check, explain};

/// Services of a cluster that are listed, and asked how they are. Of the others, as many again are asked if they aren't steady.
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

/// The findings of the context's region, or of all regions. `None` if the controller is too old to have findings.
pub(super) async fn findings(context: &Context) -> Result<Option<Vec<Finding>>, Failure> {
    let request = CheckRequest { allow_stale: context.client.is_stale(), ..CheckRequest::default() };
    let Some(mut response) = check::ask(&context.client, request).await? else { return Ok(None) };
    if let Some(region) = context.client.region() {
        response.findings.retain(|finding| resources(finding).any(|resource| resource.region == region));
    }
    Ok(Some(response.findings))
}

/// Leaves most of what wasn't checked to `drydock check`, because it rarely changes.
pub(super) fn lines(all: &[Finding]) -> Vec<String> {
    let shown = all.iter().filter(|finding| finding.verdict() != Verdict::NotChecked || finding.name == ONLY_RECORDED);
    findings::lines(&shown.cloned().collect::<Vec<_>>(), Detail::Brief)
}

/// A finding in the released form: one problem for each service that it concerns, or a single problem without a service.
pub(super) fn of_finding(finding: &Finding) -> Vec<Problem> {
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

/// Survey, with the recorded resources of these regions. Controllers of an earlier release find nothing.
pub(super) async fn survey(
    context: &Context,
    regions: &[String],
    all_recorded: bool,
) -> Result<SurveyResponse, Failure> {
    let answer = context.client.ask(Kind::Read, SurveyRequest { all_recorded }).await;
    let mut survey = answer.or_else(Failure::unless_unimplemented)?;
    if context.client.region().is_some() {
        survey.recorded_resources.retain(|resource| regions.contains(&resource.region));
    }
    Ok(survey)
}

/// The services that are shown, and how many there are.
pub(super) async fn first_services(context: &Context) -> Result<(Vec<Service>, usize), Failure> {
    let request = ListServicesRequest { cluster: Some(context.cluster.clone()), ..Default::default() };
    let arns = pages::service_arns(&context.client, request).await?;
    let shown = arns.get(..SERVICES_SHOWN_MAX).unwrap_or(&arns);
    Ok((pages::services(&context.client, &context.cluster, shown).await?.0, arns.len()))
}

/// The problems that an earlier release's controller knows in the cluster at `place`, of the shown and of the surveyed services.
pub(super) async fn of_cluster(
    context: &Context,
    place: &Location,
    shown: &[Service],
    survey: &SurveyResponse,
) -> Vec<Problem> {
    let surveyed = survey.services.iter().filter_map(|service| {
        let own = service.location.as_ref().filter(|own| own.region == place.region && own.cluster == place.cluster)?;
        Some((own.service.as_str(), service))
    });
    let surveyed: Vec<(&str, &SurveyedService)> = surveyed.collect();
    let shown: Vec<&str> = shown.iter().map(Service::service_name).collect();
    let hidden = surveyed
        .iter()
        .filter(|(name, service)| (!service.steady || service.lacks_healthy_target) && !shown.contains(name));
    let mut found: Vec<(&str, String)> = Vec::new();
    for name in shown.iter().copied().chain(hidden.map(|(name, _)| *name).take(SERVICES_SHOWN_MAX)) {
        // It may have been deleted since it was listed.
        let why = explain::ask(context, name).await.ok().and_then(|answer| trouble::of(&answer));
        found.extend(why.map(|why| (name, why)));
    }
    for (name, service) in &surveyed {
        let all = warnings::of(name, &service.missing_rules, &service.recorded_dependencies);
        found.extend(all.into_iter().map(|warning| (*name, warning)));
    }
    found.sort_by_key(|(name, _)| *name);
    let problem = |(name, why): (&str, String)| Problem {
        region: place.region.clone(),
        cluster: place.cluster.clone(),
        service: name.to_owned(),
        message: format!("{name} {why}."),
    };
    // Standalone tasks mount file systems too, so a split belongs to no service.
    let splits = survey.split_file_systems.iter();
    let splits =
        splits.filter(|split| split.region == place.region && split.cluster == place.cluster).map(|split| Problem {
            region: place.region.clone(),
            cluster: place.cluster.clone(),
            service: String::new(),
            message: warnings::split(split) + ".",
        });
    found.into_iter().map(problem).chain(splits).collect()
}
