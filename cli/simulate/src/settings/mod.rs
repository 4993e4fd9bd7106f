//! Puts the settings from the command line into a draft's deployments, so that they take effect only then. Pure.

mod flags;
mod names;

use std::collections::BTreeSet;

use drydock_explain::address::name_in;
use drydock_explain::nearest::nearest;
use drydock_model::requests::services as rules;
use drydock_proto::ecs::UpdateServiceRequest;
use drydock_rehearsal::rate::Rate;
use drydock_rehearsal::scenario::{Deploy, Deployed, Event, Requests};
use drydock_rehearsal::units::Span;
use drydock_rehearsal::{DEREGISTRATION_DELAY, service_names};
use serde_json::json;

pub(super) use self::flags::SettingFlags;
pub use self::names::{Operation, Setting};
use super::actions::{self, Actions};
use super::draft::Draft;

/// The requests in a second if only their duration is given.
const RATE_DEFAULT: Rate = Rate::whole(10);

/// The settings of a target group that affect a rehearsal.
const MODELLED_IN_GROUPS: [&str; 5] = [
    DEREGISTRATION_DELAY,
    "HealthCheckIntervalSeconds",
    "HealthCheckTimeoutSeconds",
    "HealthyThresholdCount",
    "UnhealthyThresholdCount",
];
/// The settings of a target group whose effect only a real task shows.
const TRIED_IN_GROUPS: [&str; 4] = ["HealthCheckPath", "HealthCheckPort", "HealthCheckProtocol", "Matcher"];
/// Settings of a service that the simulated cluster stores, but that change nothing there.
const STORED_ONLY: [&str; 5] =
    ["platformVersion", "enableExecuteCommand", "enableECSManagedTags", "propagateTags", "monitoring"];
/// Settings that matter only to the checks of a live Drydock cluster.
const CHECKED_ONLY: [&str; 2] = [
    "networkConfiguration.awsvpcConfiguration.securityGroups",
    "networkConfiguration.awsvpcConfiguration.assignPublicIp",
];
/// Settings of a service that the simulated cluster would refuse, because it lacks the resources that they name.
const LEFT_OUT: [&str; 4] =
    ["serviceRegistries", "serviceConnectConfiguration", "vpcLatticeConfigurations", "gatewayConnectors"];

/// Applies the flags to a draft that has all its events.
///
/// # Errors
/// A setting is invalid, or no service or target group would get it.
pub(super) fn apply(draft: &mut Draft, actions: &Actions) -> Result<(), String> {
    let flags = &actions.settings;
    let had_events = !draft.scenario.events.is_empty();
    let mut settings = flags.settings()?;
    // The service's settings come first, because they can give it other target groups.
    settings.sort_by_key(|setting| setting.operation != Operation::UpdateService);
    let subjects = subjects(draft, actions);
    for setting in &settings {
        let services = match &setting.scope {
            Some(scope) => services_in_scope(draft, scope, setting)?,
            None => subjects.clone()?,
        };
        let mut is_used = false;
        for service in &services {
            if draft.scenario.deployments_of(service).is_empty() {
                add_deployment(draft, service, !had_events);
            }
            is_used |= change(draft, service, setting)?;
        }
        if !is_used {
            return Err(format!("{} can't be set: {} has no target group", setting.name, services.join(" or ")));
        }
        if is_among(setting, &TRIED_IN_GROUPS) {
            if !actions.trial {
                draft
                    .scenario
                    .unchecked
                    .push(format!("whether tasks pass their checks with the new {} (--trial tries it)", setting.name));
            }
        } else if !is_modelled(setting) {
            draft.warnings.insert(format!("{} has no effect on a rehearsal", setting.name));
        } else if is_among(setting, &CHECKED_ONLY) {
            draft.warnings.insert(format!("{} isn't simulated; only a live Drydock cluster checks it", setting.name));
        }
    }
    if flags.request_rate.is_some() || flags.request_time.is_some() {
        for service in subjects? {
            change_requests(draft, service, flags);
        }
    }
    Ok(())
}

/// The services that a flag without a scope is for: those that the command line names, or else those that the scenario deploys, or else
/// all services.
fn subjects(draft: &Draft, actions: &Actions) -> Result<Vec<String>, String> {
    let known = service_names(&draft.scenario, &draft.materials);
    let deployments = draft.scenario.events.iter().filter_map(|event| event.deploy.as_ref());
    let choices = [
        actions.services(),
        deployments.map(|deploy| deploy.service.clone()).collect(),
        actions.settings.scopes().filter(|scope| known.contains(scope)).cloned().collect(),
    ];
    match choices.into_iter().find(|services| !services.is_empty()) {
        Some(services) => Ok(BTreeSet::from_iter(services).into_iter().collect()),
        None if known.len() == 1 || !known.is_empty() && !draft.scenario.events.is_empty() => Ok(known),
        None => {
            Err("name the service that gets the settings, with --deploy SERVICE or --set SERVICE:NAME=VALUE".to_owned())
        }
    }
}

fn is_named(arn: &str, scope: &str) -> bool {
    arn == scope || name_in(arn) == scope
}

/// The service with this name, or the services that use the target group with this name.
fn services_in_scope(draft: &Draft, scope: &str, setting: &Setting) -> Result<Vec<String>, String> {
    let known = service_names(&draft.scenario, &draft.materials);
    if known.iter().any(|name| name == scope) {
        return Ok(vec![scope.to_owned()]);
    }
    let is_of_service = setting.operation == Operation::UpdateService;
    let uses_group = |name: &&String| {
        let service = Deployed::of(&draft.scenario, &draft.materials, name);
        service.is_some_and(|service| service.target_groups.keys().any(|arn| is_named(arn, scope)))
    };
    let users: Vec<String> = known.iter().filter(uses_group).cloned().collect();
    if !is_of_service && !users.is_empty() {
        return Ok(users);
    }
    let kind = if is_of_service { "service" } else { "service or target group" };
    Err(match nearest(scope, known.iter().map(String::as_str)) {
        Some(suggestion) => format!("--set: there is no {kind} {scope}; did you mean {suggestion}?"),
        None => format!("--set: there is no {kind} {scope}"),
    })
}

/// Adds an update of the service before the command line's other events.
fn add_deployment(draft: &mut Draft, service: &str, replaces_tasks: bool) {
    let request = UpdateServiceRequest { force_new_deployment: replaces_tasks.then_some(true), ..Default::default() };
    let deploy = Deploy { service: service.to_owned(), request: Some(request), ..Default::default() };
    let index = draft.scenario.events.len() - draft.events.len();
    draft.events.insert(0, (format!("the settings of {service}"), actions::event("deploy", &json!(deploy))));
    draft.scenario.events.insert(index, Event { at: Some(Span(0)), deploy: Some(deploy), ..Event::default() });
}

/// Adds a setting to every deployment of a service, and returns whether the service has a place for it.
fn change(draft: &mut Draft, service: &str, setting: &Setting) -> Result<bool, String> {
    let current = Deployed::initially(&draft.scenario, &draft.materials, service);
    let mut current = current.ok_or_else(|| format!("there is no service {service}"))?;
    if is_among(setting, &LEFT_OUT) {
        let mut request = UpdateServiceRequest { service: Some(service.to_owned()), ..Default::default() };
        // A single field says too little to be validated, because the copy of the service lacks the other fields.
        if !setting.name.contains('.') {
            setting.change_service(&mut request, &json!(current.request))?;
        }
        return rules::update_service(&request).map(|_| true).map_err(|error| format!("{}: {error}", setting.name));
    }
    let mut changed = Vec::new();
    for (index, original) in draft.scenario.deployments_of(service) {
        current.apply(&draft.scenario, original);
        let mut deploy = original.clone();
        if setting.operation == Operation::UpdateService {
            setting.change_service(deploy.request.get_or_insert_default(), &json!(current.request))?;
        } else if current.target_groups.is_empty() {
            continue;
        } else {
            let scope = setting.scope.as_deref().filter(|scope| *scope != service);
            for arn in current.target_groups.keys().filter(|arn| scope.is_none_or(|scope| is_named(arn, scope))) {
                setting.change_target_group(deploy.target_groups.entry(arn.clone()).or_default())?;
            }
        }
        changed.push((index, deploy));
    }
    let is_used = !changed.is_empty();
    for (index, deploy) in changed {
        draft.replace_deploy(index, deploy);
    }
    Ok(is_used)
}

fn is_among(setting: &Setting, names: &[&str]) -> bool {
    names.iter().any(|name| setting.name.starts_with(name))
}

fn is_modelled(setting: &Setting) -> bool {
    match setting.operation {
        Operation::UpdateService => !is_among(setting, &STORED_ONLY) && !is_among(setting, &LEFT_OUT),
        _ => is_among(setting, &MODELLED_IN_GROUPS),
    }
}

fn change_requests(draft: &mut Draft, service: String, flags: &SettingFlags) {
    let scenario = &mut draft.scenario;
    if let Some(requests) = scenario.requests.iter_mut().find(|requests| requests.service == service) {
        requests.a_second = flags.request_rate.or(requests.a_second);
        requests.takes = flags.request_time.or(requests.takes);
        requests.longest = requests.longest.filter(|_| flags.request_time.is_none());
        return;
    }
    let has_load = scenario.load.iter().any(|load| load.service == service);
    let a_second = flags.request_rate.or((!has_load).then_some(RATE_DEFAULT));
    scenario.requests.push(Requests { service, a_second, takes: flags.request_time, longest: None });
}
