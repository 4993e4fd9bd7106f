//! What a scenario says, as its file has it: shapes alone. What goes with what is [`super::check`]'s business.

mod deployed;
mod hazard;
mod image;
mod managed;
mod scaling;
mod target_group;

use std::collections::BTreeMap;

use drydock_proto::ecs::{CreateServiceRequest, UpdateServiceRequest};
use serde::{Deserialize, Serialize};

pub use self::deployed::Deployed;
pub use self::hazard::{Hazard, HazardKind};
pub use self::image::Image;
pub use self::managed::{Daemon, DeployDaemon, ManagedProvider};
pub use self::scaling::{Scaling, WeekTime};
pub use self::target_group::{TargetGroup, TargetGroupChange};
use super::rate::Rate;
use super::units::{Dollars, Span};

/// A scenario: what is there, what happens, and what is expected of it.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// For people.
    pub title: Option<String>,
    /// How long the rehearsal lasts from its beginning on: at most [`super::UNTIL_MAX_MS`].
    pub until: Span,
    /// What is drawn by chance follows from it; `--seed` wins. 1 where none is given.
    pub seed: Option<u64>,
    /// Controllers, all voters: 1, 3 or 5. 3 where none is given.
    pub controllers: Option<u64>,
    /// Whether it begins with services in steady state. STEADY where nothing is said.
    pub begin: Option<Begin>,
    /// The day and the time in UTC at which it begins, for scheduled actions. The default is `Mon 00:00`.
    pub starts: Option<WeekTime>,
    /// Those of the controllers.
    #[serde(default)]
    pub settings: Settings,
    /// How target groups check and drain, by the ARNs that services name.
    #[serde(default)]
    pub target_groups: BTreeMap<String, TargetGroup>,
    /// Capacity providers of the cluster, such as FARGATE_SPOT.
    #[serde(default)]
    pub capacity_providers: Vec<String>,
    /// Zones of subnets, by their ids. Each of the others is where the live cluster has it, or in the zone that has the fewest.
    #[serde(default)]
    pub subnets: BTreeMap<String, String>,
    /// What an hour of an instance costs, by type: for types that [`super::prices`] hasn't, or has with another price.
    #[serde(default)]
    pub prices: BTreeMap<String, Dollars>,
    /// The fleet.
    #[serde(default)]
    pub instances: Vec<InstanceGroup>,
    /// Capacity providers whose instances appear and disappear with demand.
    #[serde(default)]
    pub managed_instances: Vec<ManagedProvider>,
    /// The daemons on those instances.
    #[serde(default)]
    pub daemons: Vec<Daemon>,
    /// What containers of an image do; of several that match, later ones win.
    #[serde(default)]
    pub images: Vec<Image>,
    /// The services.
    #[serde(default)]
    pub services: Vec<Service>,
    /// The load that services follow.
    #[serde(default)]
    pub load: Vec<Load>,
    /// What the users of services send.
    #[serde(default)]
    pub requests: Vec<Requests>,
    /// What happens.
    #[serde(default)]
    pub events: Vec<Event>,
    /// What must hold.
    #[serde(default)]
    pub expect: Vec<Expectation>,
    /// The problems that a live cluster's evidence predicts for the deployments.
    #[serde(default)]
    pub hazards: Vec<Hazard>,
    /// What the evidence doesn't cover, as clauses.
    #[serde(default)]
    pub unchecked: Vec<String>,
}

/// Settings of the controllers, as their flags of these names have them. What isn't said is as in ECS.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// ECS's long waits are shortened.
    pub fast: bool,
    /// A task without any check counts as healthy after.
    pub healthy_after: Option<Span>,
    /// The tasks of an instance that is disconnected are given up after.
    pub instance_lost_after: Option<Span>,
}

/// How a rehearsal begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Begin {
    /// With its services in steady state.
    Steady,
    /// With its services as steady as they get within an hour.
    Settled,
    /// With its instances; the services are created at the beginning.
    Empty,
}

/// Instances of one kind in one zone.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct InstanceGroup {
    /// What its instances are called, with `-1`, `-2` … behind it; the zone's name where none is given.
    pub name: Option<String>,
    /// Its zone.
    pub zone: String,
    /// EC2's name of a type; [`super::prices`] knows some. Any other needs `cpu` and `memory_mib`.
    #[serde(rename = "type")]
    pub instance_type: Option<String>,
    /// How many. 1 where none is given.
    pub count: Option<u32>,
    /// CPU units, 1,024 a vCPU.
    pub cpu: Option<u32>,
    /// MiB.
    pub memory_mib: Option<u32>,
    /// What an hour of one costs; that of the type where none is given.
    #[serde(serialize_with = "super::units::as_written")]
    pub price_an_hour: Option<Dollars>,
    /// Spot capacity, that can be reclaimed. Its price isn't another: say it.
    #[serde(default)]
    pub spot: bool,
    /// Attributes of their own, for placement constraints and strategies.
    #[serde(default)]
    pub attributes: BTreeMap<String, String>,
    /// Which tasks they are there for. EC2 where nothing is said.
    pub serves: Option<Serves>,
}

/// Which tasks instances are there for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Serves {
    /// Those of launch type EC2.
    Ec2,
    /// Those of launch type FARGATE: hosts that cost nothing by themselves, for their tasks do.
    Fargate,
    /// Both.
    Both,
}

/// A service. Files are relative to the scenario's.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Service {
    /// Its name; that of its request where none is given.
    pub name: Option<String>,
    /// A task definition's file.
    pub task_definition: String,
    /// A file with a CreateService.
    pub file: Option<String>,
    /// A CreateService, in the place of a `file`.
    pub request: Option<CreateServiceRequest>,
    /// Tasks; that of its request where none is given.
    pub desired_count: Option<u32>,
    /// Its scalable target.
    pub scaling: Option<Scaling>,
    /// Requests of PutMetricAlarm, for its step scaling policies and its deployments. An action may be just a policy's name.
    #[serde(default)]
    pub alarms: Vec<serde_json::Map<String, serde_json::Value>>,
}

/// The load on a service: the straight lines between points. With `most`, the desired count follows the load directly. Without, the
/// service's scaling policies decide.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Load {
    /// Whose.
    pub service: String,
    /// What one task takes, in the unit of `points`.
    pub a_task_takes: Rate,
    /// Tasks at least.
    #[serde(default)]
    pub least: u32,
    /// Tasks at most.
    pub most: Option<u32>,
    /// How often the desired count follows. 1m where nothing is said.
    pub every: Option<Span>,
    /// The load, by time.
    pub points: Vec<Point>,
}

/// Requests that users send to a service.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Requests {
    /// Which.
    pub service: String,
    /// How many a second; as many as its load says where nothing is said.
    pub a_second: Option<Rate>,
    /// How long one takes. 100ms where nothing is said.
    #[serde(serialize_with = "super::units::span_as_written")]
    pub takes: Option<Span>,
    /// How long the slowest requests take. The default is `takes`.
    #[serde(serialize_with = "super::units::span_as_written")]
    pub longest: Option<Span>,
}

/// A point of a load.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Point {
    /// When.
    pub at: Span,
    /// How much.
    pub load: Rate,
}

/// What happens at a moment: exactly one thing.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Event {
    /// When, from the beginning on. Must be said.
    pub at: Option<Span>,
    /// Another task definition, or other settings, for a service.
    pub deploy: Option<Deploy>,
    /// Another task definition for a daemon.
    pub deploy_daemon: Option<DeployDaemon>,
    /// Another desired count.
    pub scale: Option<Scale>,
    /// Machines lose power, or only their agents. They stay registered.
    pub lose: Option<Which>,
    /// Machines that were lost start again.
    pub restore: Option<Which>,
    /// Machines are terminated for good, and deregistered as EC2's are.
    pub terminate: Option<Which>,
    /// Instances are set to DRAINING.
    pub drain: Option<Which>,
    /// Instances are set to ACTIVE.
    pub activate: Option<Which>,
    /// Spot instances get their notice.
    pub reclaim_spot: Option<Reclaim>,
    /// Tasks on Fargate Spot get their notice.
    pub interrupt_tasks: Option<Interrupt>,
    /// More instances join.
    pub add: Option<InstanceGroup>,
    /// Somebody acts on a hook at which a deployment is paused.
    pub continue_deployment: Option<GoOn>,
    /// The controller that leads ends, and starts again.
    pub crash_leader: Option<Crash>,
}

/// Another task definition, or other settings, for a service.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Deploy {
    /// Whose.
    pub service: String,
    /// A task definition's file, relative to the scenario's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub task_definition: Option<String>,
    /// An UpdateService beside it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<UpdateServiceRequest>,
    /// Changes to the service's target groups, by ARN. They are made just before the service is updated.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub target_groups: BTreeMap<String, TargetGroupChange>,
}

/// Another desired count.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scale {
    /// Whose.
    pub service: String,
    /// Tasks.
    pub desired_count: u32,
}

/// Which instances: those that fit all that is said.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Which {
    /// By name.
    pub instance: Option<String>,
    /// By the name of their group.
    pub group: Option<String>,
    /// By zone.
    pub zone: Option<String>,
    /// So many of them at most, by chance.
    pub count: Option<u32>,
    /// For `lose`: the agent is away, and its containers go on.
    pub agent_only: bool,
}

/// Spot instances get their notice: DRAINING now, gone two minutes later.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Reclaim {
    /// By zone.
    pub zone: Option<String>,
    /// By the name of their group.
    pub group: Option<String>,
    /// So many at most, by chance.
    pub count: Option<u32>,
    /// For each a new one of its kind joins so long after the notice; none where nothing is said.
    pub replaced_after: Option<Span>,
}

/// Tasks on Fargate Spot get their notice.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Interrupt {
    /// Whose.
    pub service: String,
    /// So many at most, by chance.
    pub count: u32,
}

/// Somebody acts on the hooks at which a service's deployment is paused.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GoOn {
    /// Whose.
    pub service: String,
    /// CONTINUE where nothing is said.
    pub action: Option<OnHook>,
}

/// What ContinueServiceDeployment takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum OnHook {
    /// It goes on.
    Continue,
    /// It goes back.
    Rollback,
}

/// The controller that leads ends.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Crash {
    /// It starts again after.
    pub back_after: Span,
}

/// What must hold: exactly one thing.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Expectation {
    /// How a deployment ends.
    pub deployment: Option<ExpectDeployment>,
    /// RUNNING tasks are never fewer.
    pub running_never_below: Option<ExpectCount>,
    /// RUNNING tasks are never more.
    pub running_never_above: Option<ExpectCount>,
    /// Healthy tasks are never fewer than minimumHealthyPercent asks for.
    pub healthy_never_below_minimum: Option<ExpectService>,
    /// A service is in steady state.
    pub steady: Option<ExpectSteady>,
    /// A service is back in steady state soon.
    pub unsteady_at_most: Option<ExpectUnsteady>,
    /// No task that isn't STOPPED is there.
    pub no_task_on: Option<ExpectNoTask>,
    /// Users see few failures.
    pub requests_failed_at_most: Option<ExpectRequests>,
    /// What it costs.
    pub cost_below: Option<ExpectCost>,
    /// An event of a service says so.
    pub event: Option<ExpectEvent>,
    /// No event of a service says so.
    pub no_event: Option<ExpectEvent>,
}

/// How a deployment ends.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectDeployment {
    /// Whose.
    pub service: String,
    /// Which: 1 is that of the service's creation, 2 the first after it. The newest where none is given.
    pub number: Option<u64>,
    /// As `deployments[]` tells.
    pub rollout_state: Option<Rollout>,
    /// As DescribeServiceDeployments tells, such as ROLLBACK_SUCCESSFUL.
    pub status: Option<String>,
    /// By then; by the end where nothing is said.
    pub by: Option<Span>,
}

/// `rolloutState`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[allow(missing_docs, reason = "ECS's words")]
pub enum Rollout {
    Completed,
    Failed,
    InProgress,
}

/// A bound on RUNNING tasks.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectCount {
    /// Whose.
    pub service: String,
    /// The bound.
    pub count: u32,
    /// From then on; from the beginning where nothing is said.
    pub from: Option<Span>,
    /// Until then; until the end where nothing is said.
    pub until: Option<Span>,
}

/// A service, for a time.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectService {
    /// Which.
    pub service: String,
    /// From then on; from the beginning where nothing is said.
    pub from: Option<Span>,
    /// Until then; until the end where nothing is said.
    pub until: Option<Span>,
}

/// A service is in steady state.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectSteady {
    /// Which.
    pub service: String,
    /// Then; at the end where nothing is said.
    pub at: Option<Span>,
}

/// A bound on the times in which a service isn't in steady state.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectUnsteady {
    /// Which.
    pub service: String,
    /// None of those times is longer than this.
    pub time: Span,
}

/// Instances without tasks.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectNoTask {
    /// By name.
    pub instance: Option<String>,
    /// By the name of their group.
    pub group: Option<String>,
    /// By zone.
    pub zone: Option<String>,
    /// From then on; from the beginning where only `until` is said, and at the end where neither is.
    pub from: Option<Span>,
    /// Until then; until the end where nothing is said.
    pub until: Option<Span>,
}

/// A bound on the requests that fail.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectRequests {
    /// To which service.
    pub service: String,
    /// So many at most, in all.
    pub count: u64,
}

/// What it costs.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectCost {
    /// Less than this, for all of the rehearsal.
    pub dollars: Dollars,
    /// Whose price list.
    pub on: PriceList,
}

/// Whose price list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum PriceList {
    /// Of tasks, as Fargate bills them.
    Fargate,
    /// Of instances.
    Ec2,
}

/// An event of a service.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectEvent {
    /// Whose; any where none is given.
    pub service: Option<String>,
    /// A part of its text.
    pub text: String,
    /// From then on.
    pub after: Option<Span>,
    /// By then; by the end where nothing is said.
    pub by: Option<Span>,
}

impl Scenario {
    /// Its instances, those that join later included.
    pub(super) fn groups(&self) -> impl Iterator<Item = &InstanceGroup> {
        self.instances.iter().chain(self.events.iter().filter_map(|event| event.add.as_ref()))
    }
}

impl Expectation {
    /// Where the times begin and end that it is about.
    pub(super) fn bounds(&self) -> impl Iterator<Item = Span> {
        let counts = self.running_never_below.iter().chain(&self.running_never_above);
        let counts = counts.flat_map(|of| [of.from, of.until]);
        let healthy = self.healthy_never_below_minimum.iter().flat_map(|of| [of.from, of.until]);
        let no_task = self.no_task_on.iter().flat_map(|of| [of.from, of.until]);
        let steady = self.steady.iter().map(|of| of.at);
        counts.chain(healthy).chain(no_task).chain(steady).flatten()
    }
}
