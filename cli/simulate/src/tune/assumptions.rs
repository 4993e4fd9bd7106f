//! What a search has assumed, and what it couldn't check. Pure.

use drydock_rehearsal::request_of;
use drydock_rehearsal::scenario::HazardKind;
use drydock_rehearsal::tuning::{Percentages, Plan, Proposal, Subject, UNKNOWN_REQUEST_DELAY_S};
use drydock_rehearsal::units::Span;
use drydock_state::row::FAST_DIVISOR;

use crate::draft::Draft;
use crate::text::lasting;

/// Complete sentences, the most important first.
pub(super) fn list(draft: &Draft, subject: &Subject<'_>, proposal: Option<&Proposal>) -> Vec<String> {
    let mut sentences = vec![requests(subject)];
    if let Some(proposal) = proposal {
        sentences.push(starts(subject, proposal));
        sentences.push(capacity(draft, subject, &proposal.plan));
        sentences.extend(shared_groups(draft, &proposal.plan));
    }
    let groups = || subject.after.target_groups.values();
    let configuration = subject.after.request.deployment_configuration.as_ref();
    let caveats = [
        (
            subject.is_rolling() && subject.is_singleton(),
            "The service must never run two tasks at once. Pass --maximum-percent 200 if it may.",
        ),
        (
            groups().any(|group| group.network),
            "Behind a Network Load Balancer, a whole connection counts as one request.",
        ),
        (
            groups().next().is_some(),
            "Drydock checks a new target every second. AWS can take one health check interval longer.",
        ),
        (configuration.is_some_and(super::commands::has_hooks), "The time spent in lifecycle hooks isn't included."),
        (
            draft.scenario.events.len() > 1,
            "Only the service's first deployment is rehearsed, without the other events.",
        ),
    ];
    sentences.extend(caveats.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.to_owned()));
    if draft.scenario.settings.fast {
        sentences.push(format!(
            "The settings and times are for ECS's normal delays. This cluster runs with --fast, which divides the deregistration delay \
             by {FAST_DIVISOR}, so long requests are cut off here unless you set {FAST_DIVISOR} times the proposed delay."
        ));
    }
    for hazard in draft.scenario.hazards.iter().filter(|hazard| hazard.service == subject.deploy.service) {
        let place = if hazard.kind == HazardKind::FailsOnAws { " on AWS" } else { "" };
        let fix = hazard.fix.as_ref().map_or_else(String::new, |fix| format!("; {fix}"));
        sentences.push(format!("A problem remains{place}: {}{fix}.", hazard.cause));
    }
    if !draft.scenario.unchecked.is_empty() {
        sentences.push(format!("Not checked: {}.", draft.scenario.unchecked.join("; ")));
    }
    sentences
}

fn in_words(time: Span) -> String {
    if time.0 < 1_000 { format!("{} ms", time.0) } else { lasting(time) }
}

fn requests(subject: &Subject<'_>) -> String {
    match subject.longest_request() {
        _ if !subject.has_users() => "The service has no load balancer, so no requests are simulated.".to_owned(),
        Some(time) => format!(
            "The longest request takes {}. If uploads, streams or WebSockets last longer, pass --request-time.",
            in_words(time)
        ),
        None => format!(
            "The longest request is unknown, so no deregistration delay below {UNKNOWN_REQUEST_DELAY_S} s is proposed. Requests \
             that outlast the delay are cut off; pass --request-time to tune for them."
        ),
    }
}

fn starts(subject: &Subject<'_>, proposal: &Proposal) -> String {
    if subject.after.target_groups.is_empty() && subject.health_checks().next().is_none() {
        return "Tasks have no health check, so ECS waits a fixed time for each. A container health check can shorten that.".to_owned();
    }
    match subject.start_allowance.map(in_words) {
        Some(time) if proposal.has_margin => {
            format!("Tasks are ready within {time}, which includes a margin for slow starts.")
        }
        Some(time) => format!("There is little margin for slow starts: the deployment fails if tasks need {time}."),
        None => "The tasks' start time is unknown, so they are assumed to pass their first health check.".to_owned(),
    }
}

fn capacity(draft: &Draft, subject: &Subject<'_>, plan: &Plan) -> String {
    if !subject.is_rolling() {
        return "The deployment shifts traffic, so the percentages aren't tuned. Bake times stay as they are."
            .to_owned();
    }
    if subject.is_singleton() {
        return "The service may be without a task during a deployment.".to_owned();
    }
    let mut tuned = subject.before.clone();
    tuned.apply(&draft.scenario, &plan.deploy);
    let Percentages { minimum, maximum } = Percentages::of(&tuned.request);
    let adds_tasks = Percentages::of(&subject.before.request).maximum <= 100 && maximum > 100;
    let overlap = if adds_tasks { " Unlike today, a new task runs beside the task that it replaces." } else { "" };
    format!("{minimum} % of the tasks carry the load, and your quotas and databases allow {maximum} %.{overlap}")
}

fn shared_groups(draft: &Draft, plan: &Plan) -> Vec<String> {
    let services = draft.scenario.services.iter().map(|service| request_of(service, &draft.materials));
    let mut sentences = Vec::new();
    for other in services.filter(|other| other.service_name() != plan.deploy.service) {
        if other
            .load_balancers
            .iter()
            .any(|balancer| plan.deploy.target_groups.contains_key(balancer.target_group_arn()))
        {
            sentences.push(format!(
                "The service {} shares a target group, and its requests weren't checked.",
                other.service_name()
            ));
        }
    }
    sentences
}
