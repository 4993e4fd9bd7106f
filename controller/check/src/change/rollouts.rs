//! The deployments that an update starts. The caller rehearses them, because the simulator is above this crate.

use drydock_explain::findings::SERVICE;
use drydock_kit::resources::{items, text};
use serde_json::Value;

use super::traffic::DOWNTIME;
use super::{ChangeAction, Step, Version};
use crate::configuration::NO_ROOM;
use crate::report::doubt;
use crate::{Consequence, Finding, FindingResource, Rule, Verdict, is_failure};

pub(super) const STUCK: Rule = Rule {
    name: "deployment-cannot-finish",
    meaning: "An update starts a deployment that can't replace the service's tasks.",
    consequence: Consequence::NeverSteady,
    aws_errors: &[
        "was unable to stop or start tasks during a deployment",
        "is already using a port required by your task",
    ],
};

/// The properties of a service whose change replaces its tasks.
const DEPLOYED: [&str; 7] = [
    "CapacityProviderStrategy",
    "LoadBalancers",
    "NetworkConfiguration",
    "PlatformVersion",
    "ServiceConnectConfiguration",
    "ServiceRegistries",
    "TaskDefinition",
];

/// The settings that decide how a rolling deployment goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pace {
    /// The desired count.
    pub count: u32,
    /// `None` is ECS's default.
    pub minimum_healthy_percent: Option<u32>,
    /// `None` is ECS's default.
    pub maximum_percent: Option<u32>,
    /// Each task needs an instance of its own, and the cluster has no instance to spare.
    pub lacks_spare_instance: bool,
}

/// How a rehearsed deployment has gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Course {
    /// It has finished, and a task was healthy all the time.
    Smooth,
    /// It has finished, but no task was healthy for a while.
    Outage,
    /// It hasn't finished.
    Stuck,
}

/// A rolling deployment of one service.
#[derive(Debug, Clone)]
pub struct Rollout {
    /// The service.
    pub service: FindingResource,
    earlier: Pace,
    pace: Pace,
    has_clients: bool,
    needs_own_instances: bool,
    is_guessed: bool,
}

fn number(value: &Value) -> Option<u32> {
    text(value).parse().ok()
}

impl Pace {
    /// A service without a count keeps the one that it has. A single task is the hardest case for the percentages.
    fn of(service: &Value) -> Self {
        let configuration = &service["DeploymentConfiguration"];
        Self {
            count: number(&service["DesiredCount"]).unwrap_or(1),
            minimum_healthy_percent: number(&configuration["MinimumHealthyPercent"]),
            maximum_percent: number(&configuration["MaximumPercent"]),
            lacks_spare_instance: false,
        }
    }
}

pub(super) fn has_clients(service: &Version) -> bool {
    let service = &service.properties;
    let lists =
        [&service["LoadBalancers"], &service["ServiceRegistries"], &service["ServiceConnectConfiguration"]["Services"]];
    lists.iter().any(|list| !items(list).is_empty())
}

fn has_fixed_host_port(definition: &Value) -> bool {
    let mut mappings = items(&definition["ContainerDefinitions"]).iter().flat_map(|one| items(&one["PortMappings"]));
    match definition["NetworkMode"].as_str() {
        Some("awsvpc" | "none") => false,
        Some("host") => mappings.next().is_some(),
        _ => mappings.any(|mapping| number(&mapping["HostPort"]).is_some_and(|port| port > 0)),
    }
}

impl Rollout {
    pub(super) fn of(step: &Step, steps: &[Step]) -> Option<Self> {
        let service = &step.after.properties;
        let is = |value: &Value, default: &str| value.as_str().is_none_or(|given| given.is_empty() || given == default);
        let is_rolling = is(&service["DeploymentController"]["Type"], "ECS")
            && is(&service["DeploymentConfiguration"]["Strategy"], "ROLLING")
            && is(&service["SchedulingStrategy"], "REPLICA");
        let is_deployed = step.action == ChangeAction::Update && DEPLOYED.iter().any(|name| step.changes(name));
        let (earlier, pace) = (Pace::of(&step.before.properties), Pace::of(service));
        if step.type_name != SERVICE || !is_rolling || !is_deployed || earlier.count == 0 || pace.count == 0 {
            return None;
        }
        let definition = steps.iter().find(|other| service["TaskDefinition"] == other.after.id.as_str());
        let is_distinct = items(&service["PlacementConstraints"]).iter().any(|one| one["Type"] == "distinctInstance");
        // A capacity provider can launch the missing instance.
        let can_grow = !items(&service["CapacityProviderStrategy"]).is_empty();
        Some(Self {
            service: step.resource.clone(),
            earlier,
            pace,
            has_clients: has_clients(&step.before),
            needs_own_instances: !can_grow
                && (is_distinct || definition.is_some_and(|one| has_fixed_host_port(&one.after.properties))),
            is_guessed: step.is_guessed || number(&service["DesiredCount"]).is_none(),
        })
    }

    /// Whether a new failure of the new version already says that the service can't deploy.
    #[must_use]
    pub fn is_explained_by(&self, finding: &Finding) -> bool {
        let declaration = |resource: &FindingResource| (resource.stack.clone(), resource.logical_id.clone());
        finding.name == NO_ROOM.name
            && is_failure(finding)
            && finding.resource.as_ref().map(declaration) == Some(declaration(&self.service))
    }

    /// The finding about the deployment, if there is one. `rehearse` plays a deployment, or says why it can't.
    pub fn judge(&self, rehearse: &mut dyn FnMut(Pace) -> Result<Course, String>) -> Option<Finding> {
        let mut finding = self.finding(rehearse).unwrap_or_else(|reason| {
            Some(super::not_checked(self.service.clone(), format!("The deployment can't be rehearsed: {reason}")).0)
        })?;
        if self.is_guessed && finding.verdict() == Verdict::WouldFailOnAws {
            doubt(&mut finding);
        }
        Some(finding)
    }

    fn finding(&self, rehearse: &mut dyn FnMut(Pace) -> Result<Course, String>) -> Result<Option<Finding>, String> {
        let service = self.service.clone();
        let draft = match rehearse(self.pace)? {
            Course::Stuck => STUCK
                .would_fail(service, "The deployment can neither stop an old task nor start a new one.")
                .symptom("The update waits until its timeout, while the old tasks keep running.")
                .fix("Raise the maximum percent, or lower the minimum healthy percent."),
            Course::Outage if self.has_clients => {
                // A team whose deployments have always gone this way has accepted it.
                let is_usual = rehearse(self.earlier)? == Course::Outage;
                let verdict = if is_usual { Verdict::Hint } else { Verdict::WouldFailOnAws };
                DOWNTIME
                    .found(verdict, service, "The deployment stops all old tasks before a new one is healthy.")
                    .symptom("Requests fail until the first new task is healthy.")
                    .fix("Set the minimum healthy percent to 100, and the maximum percent to 200.")
            }
            _ if self.needs_own_instances
                && rehearse(Pace { lacks_spare_instance: true, ..self.pace })? == Course::Stuck =>
            {
                STUCK
                    .hint(service, "Each task needs an instance of its own, so the deployment needs a spare instance.")
                    .symptom("Without one, ECS is \"unable to place a task\" until the update times out.")
                    .fix("Keep a spare instance, use dynamic host ports, or lower the minimum healthy percent.")
            }
            Course::Smooth | Course::Outage => return Ok(None),
        };
        Ok(Some(draft.0))
    }
}
