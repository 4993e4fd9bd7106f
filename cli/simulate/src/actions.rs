//! What the command line says is to happen, as events of a scenario, and what is expected of them where nobody says. Pure.

use clap::Args;
use drydock_client::locate::Subject;
use drydock_client::output::words::name_of;
use drydock_proto::ecs::{RegisterTaskDefinitionRequest, Service};
use drydock_rehearsal::scenario::Scenario;
use serde_json::{Value, json};

use super::live::Live;
use super::settings::SettingFlags;

/// What happens at the beginning.
#[derive(Debug, Clone, Default, Args)]
pub struct Actions {
    /// Deploys a task definition file or a registered `FAMILY[:REVISION]` to a service. Without either, redeploys the current task
    /// definition.
    #[arg(long, value_name = "SERVICE[=DEFINITION]", group = "what")]
    pub deploy: Vec<String>,
    /// Starts one real task of each deployed revision, without traffic, and rehearses with its start, its health checks and its shutdown.
    /// This runs the application's code against the cluster's data.
    #[arg(long, conflicts_with = "from_aws")]
    pub trial: bool,
    /// Changes a service's desired count.
    #[arg(long, value_name = "SERVICE=COUNT", value_parser = count, group = "what")]
    pub scale: Vec<(String, u32)>,
    /// Drains all instances in a zone, or one instance given by its id, its id prefix or its name in the timeline.
    #[arg(long, value_name = "ZONE|INSTANCE", group = "what")]
    pub drain: Vec<String>,
    /// Cuts the power of all machines in a zone, or of one machine.
    #[arg(long, value_name = "ZONE|INSTANCE", group = "what")]
    pub lose: Vec<String>,
    /// With --lose: only the agents go down, and their containers keep running.
    #[arg(long, requires = "lose")]
    pub agent_only: bool,
    /// Searches for the settings with which a service deploys fastest without losing a request (see docs/guides/tuning.md).
    #[arg(long, value_name = "SERVICE", group = "what", conflicts_with_all = ["scale", "drain", "lose", "until", "report", "timeline"])]
    pub tune: Option<String>,
    #[command(flatten)]
    pub(super) settings: SettingFlags,
}

impl Actions {
    /// The services that the flags name.
    pub(super) fn services(&self) -> Vec<String> {
        let names = self.assignments().map(|text| text.split_once('=').map_or(text.as_str(), |(service, _)| service));
        names.map(str::to_owned).collect()
    }

    fn assignments(&self) -> impl Iterator<Item = &String> {
        self.tune.iter().chain(&self.deploy).chain(self.scale.iter().map(|(service, _)| service))
    }

    /// The first service that is named decides which cluster is rehearsed.
    pub fn subject(&self) -> Subject<'_> {
        self.assignments().next().map_or(Subject::CLUSTER, |text| Subject::assigned(text))
    }
}

/// What a service is to run.
#[derive(Debug)]
pub enum Next {
    /// What it runs, anew.
    Same,
    /// A task definition of the cluster.
    Registered(String),
    /// One out of a file.
    Read(Box<RegisterTaskDefinitionRequest>),
}

fn count(text: &str) -> Result<(String, u32), String> {
    let read = text.split_once('=').and_then(|(service, count)| Some((service.to_owned(), count.parse().ok()?)));
    read.ok_or_else(|| "write a service and a number of tasks, such as web=12".to_owned())
}

/// An event at the beginning.
pub(super) fn event(action: &str, what: &Value) -> Value {
    json!({ "at": "0s", action: what })
}

/// As `service deploy` does it: the same definition again gives new tasks, too.
pub(super) fn deployment(service: &str, definition: Option<&str>) -> Value {
    let request = json!({ "forceNewDeployment": true });
    let mut deploy = json!({ "service": service, "request": request });
    if let Some(definition) = definition {
        deploy["task_definition"] = json!(definition);
    }
    event("deploy", &deploy)
}

/// The instances that somebody means, as an event names them.
///
/// # Errors
/// There are none, or several ids start so.
pub(super) fn which(given: &str, scenario: &Scenario, live: Option<&Live>) -> Result<Value, String> {
    if scenario.zones().contains(given) {
        return Ok(json!({ "zone": given }));
    }
    if scenario.has_managed_provider(given) {
        return Ok(json!({ "group": given }));
    }
    if given.rsplit_once('-').is_some_and(|(provider, _)| scenario.has_managed_provider(provider)) {
        return Ok(json!({ "instance": given }));
    }
    let Some(live) = live.filter(|live| !live.named.contains_key(given)) else {
        let is_group = scenario.instances.iter().any(|group| group.name.as_deref() == Some(given));
        return Ok(if is_group { json!({ "group": given }) } else { json!({ "instance": given }) });
    };
    let start = name_of(given);
    let starts_so = |arn: &str| !start.is_empty() && name_of(arn).starts_with(start);
    let found: Vec<_> = live
        .named
        .iter()
        .filter(|(_, one)| starts_so(one.container_instance_arn()) || one.ec2_instance_id.as_deref() == Some(given))
        .collect();
    match found[..] {
        [(name, _)] => Ok(json!({ "instance": name })),
        [] => {
            let zones = Vec::from_iter(scenario.zones()).join(", ");
            let mut message = format!("no zone or ACTIVE instance with an agent has this name; the zones are {zones}");
            if let Some(provider) = scenario.managed_instances.first() {
                message += &format!("; managed instances are launched anew, with names such as {}-1", provider.name);
            }
            Err(message)
        }
        _ => Err(format!("{} instances have ids with this prefix", found.len())),
    }
}

/// Deployments are completed, and services end in steady state with their minimum of healthy tasks all along. What a service can't
/// be blamed for isn't expected: one that is short of tasks now, or tasks on a machine that is lost.
pub(super) fn expectations(scenario: &Scenario, services: &[String], live: Option<&Live>) -> Vec<Value> {
    let is_well = |one: &Service| {
        one.running_count() >= one.desired_count() && one.deployments.len() <= 1 && one.pending_count() == 0
    };
    let is_well = |name: &str| {
        live.is_none_or(|live| live.described.iter().any(|one| one.service_name() == name && is_well(one)))
    };
    let events = &scenario.events;
    let (loses, drains) = (events.iter().any(|one| one.lose.is_some()), events.iter().any(|one| one.drain.is_some()));
    let mut expected = Vec::new();
    for service in services {
        let is_updated = scenario.deploys_of(service).next().is_some();
        let deployed = scenario.deploys_of(service).any(|deploy| {
            deploy.task_definition.is_some()
                || deploy.request.as_ref().is_some_and(|request| request.force_new_deployment())
        });
        let scaled = events.iter().filter_map(|one| one.scale.as_ref()).any(|one| one.service == *service);
        if !(is_updated || scaled || (loses || drains) && is_well(service)) {
            continue;
        }
        if deployed {
            expected.push(json!({ "deployment": { "service": service, "rollout_state": "COMPLETED" } }));
        }
        if !loses && is_well(service) {
            expected.push(json!({ "healthy_never_below_minimum": { "service": service } }));
        }
        expected.push(json!({ "steady": { "service": service } }));
    }
    expected
}
