//! What came of a rehearsal, as data.

use std::collections::BTreeMap;

use serde::Serialize;

use super::check::Fault;
use super::facts::Facts;
use super::units::{Dollars, Span};

/// All of it.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    /// The scenario's title.
    pub title: Option<String>,
    /// What was drawn by chance follows from it.
    pub seed: u64,
    /// How long it lasted, in milliseconds.
    pub until: Span,
    /// What happened, in order.
    pub lines: Vec<Line>,
    /// Lines that were too many.
    pub lines_left_out: u64,
    /// How things stood, at equal distances.
    pub samples: Vec<Sample>,
    /// Every deployment that was under way.
    pub deployments: Vec<DeploymentRecord>,
    /// Times in which a service wasn't in steady state, or had tasks on machines without power.
    pub unsteady: Vec<Unsteady>,
    /// Whether a service wasn't in steady state before anything was done.
    pub began_unsteady: bool,
    /// The numbers of each service.
    pub summary: Vec<Summary>,
    /// What the users of services saw.
    pub requests: Vec<Requested>,
    /// The instances of Managed Instances providers, in the order of their launch.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub managed_instances: Vec<ManagedInstance>,
    /// What it cost.
    pub costs: Costs,
    /// What the scenario wanted done and wasn't, with its place there.
    pub refused: Vec<Fault>,
    /// What came of each expectation.
    pub verdicts: Vec<Verdict>,
    /// The material for a diagnosis, by service.
    #[serde(skip)]
    pub facts: BTreeMap<String, Facts>,
}

/// What a line is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// What the scenario does.
    Script,
    /// What is worth knowing of the scenario.
    Note,
    /// A service's event, in ECS's words.
    Event,
    /// A deployment's rolloutState or status.
    Deployment,
    /// A scaling activity, or a change of an alarm.
    Scaling,
    /// The status of a daemon's deployment.
    Daemon,
    /// Why tasks stopped.
    Task,
    /// A container instance.
    Instance,
    /// The controllers.
    Controller,
}

/// Something that happened.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Line {
    /// When, in milliseconds.
    pub at: Span,
    /// What it is about.
    pub kind: Kind,
    /// The service, where it is about one.
    pub service: Option<String>,
    /// In words.
    pub text: String,
}

/// How things stood.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Sample {
    /// When, in milliseconds.
    pub at: Span,
    /// By name.
    pub services: BTreeMap<String, ServiceSample>,
    /// By name.
    pub zones: BTreeMap<String, ZoneSample>,
    /// What was spent since the beginning.
    pub costs: Costs,
}

/// How a service stood. All but the last two are numbers of tasks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ServiceSample {
    /// Wanted.
    pub desired: u32,
    /// RUNNING, and wanted so, on machines that have power.
    pub running: u32,
    /// RUNNING as ECS tells it, on machines that have none: it hasn't given them up yet.
    pub lost: u32,
    /// On the way to RUNNING.
    pub pending: u32,
    /// Told to stop, and not STOPPED yet.
    pub stopping: u32,
    /// RUNNING, and healthy as ECS counts it: by the health checks, or for 40 s where there are none. Of two revisions beside
    /// each other (BLUE_GREEN, LINEAR, CANARY) those that have the traffic.
    pub healthy: u32,
    /// What minimumHealthyPercent asks for.
    pub minimum: u32,
    /// What maximumPercent allows: to each of two revisions beside each other.
    pub maximum: u32,
    /// Requests of its users a second.
    pub requests: u64,
    /// Those of them that fail.
    pub failing: u64,
    /// Their mean response time in milliseconds.
    pub latency_ms: u64,
}

/// How a zone stood.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ZoneSample {
    /// Instances whose agents are connected.
    pub instances: u32,
    /// Tasks that aren't STOPPED.
    pub tasks: u32,
    /// CPU units that tasks hold, of those instances.
    pub cpu_held: u64,
    /// CPU units of those instances.
    pub cpu: u64,
    /// MiB that tasks hold.
    pub memory_held: u64,
    /// MiB.
    pub memory: u64,
}

/// What was spent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Costs {
    /// On the tasks, as Fargate bills them.
    pub fargate: Dollars,
    /// On the instances.
    pub ec2: Dollars,
}

/// An instance of a Managed Instances provider.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ManagedInstance {
    /// Its name in the timeline.
    pub name: String,
    /// The name of its capacity provider.
    pub provider: String,
    /// EC2's name of its type.
    pub instance_type: String,
    /// Its zone.
    pub zone: String,
    /// When it was launched, in milliseconds; 0 if that was before the beginning.
    pub launched: Span,
    /// When it was terminated, in milliseconds.
    pub terminated: Option<Span>,
    /// The price of an hour.
    pub price_an_hour: Dollars,
    /// Its part of [`Costs::ec2`].
    pub cost: Dollars,
}

impl ManagedInstance {
    /// Whether it has been launched and not yet terminated at this time.
    #[must_use]
    pub fn exists_at(&self, at: Span) -> bool {
        self.launched <= at && self.terminated.is_none_or(|terminated| at < terminated)
    }
}

/// A deployment.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DeploymentRecord {
    /// Whose.
    pub service: String,
    /// 1 is that of the service's creation.
    pub number: u64,
    /// What it goes to, `family:revision`.
    pub task_definition: String,
    /// When it was created, in milliseconds; 0 for one that was there at the beginning.
    pub created: Span,
    /// When it reached a final status, in milliseconds.
    pub finished: Option<Span>,
    /// As `deployments[]` tells.
    pub rollout_state: String,
    /// As DescribeServiceDeployments tells.
    pub status: String,
    /// In words.
    pub reason: String,
}

/// A time in which a service wasn't in steady state, or had tasks on machines without power.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Unsteady {
    /// Which.
    pub service: String,
    /// Since when, in milliseconds.
    pub from: Span,
    /// Until when, in milliseconds; none where it was so at the end.
    pub until: Option<Span>,
}

/// The numbers of a service, of every committed state. Times are milliseconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Summary {
    /// Which.
    pub service: String,
    /// The lowest and the highest number of RUNNING tasks.
    pub running: (u32, u32),
    /// The same of healthy ones.
    pub healthy: (u32, u32),
    /// How often it left steady state.
    pub times_unsteady: usize,
    /// How long it took to get back, at the longest; none where it never did.
    pub steady_after: Option<Span>,
    /// Whether it was in steady state at the end.
    pub ends_steady: bool,
    /// From the creation of a deployment until its circuit breaker tripped: of the first whose did.
    pub breaker_after: Option<Span>,
    /// Whether tasks were moved between zones.
    pub rebalanced: bool,
    /// Whether a task found no place.
    pub unplaced: bool,
}

/// What the users of a service saw.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Requested {
    /// Which.
    pub service: String,
    /// All their requests.
    pub sent: u64,
    /// Those that failed, by why.
    pub failed: BTreeMap<Failure, u64>,
    /// The largest part that failed at a moment, in percent.
    pub worst_percent: u8,
    /// When that was first so.
    pub worst_at: Span,
}

/// Why requests fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Failure {
    /// No task was there for them.
    NoTask,
    /// Their task had ended by itself, or its machine had no power.
    Gone,
    /// The image answers some with an error.
    Error,
    /// The tasks got more than they take.
    TooMany,
    /// No target was healthy, so they went to a task that was still starting.
    NotReady,
    /// They were in flight when their target's deregistration delay ended.
    Cut,
    /// They were in flight when their container's `stopTimeout` ended.
    Killed,
}

impl Failure {
    /// Whether no task could have answered.
    #[must_use]
    pub const fn is_outage(self) -> bool {
        matches!(self, Self::NoTask | Self::NotReady)
    }
}

impl Requested {
    /// All that failed.
    #[must_use]
    pub fn all_failed(&self) -> u64 {
        self.failed.values().sum()
    }
}

/// What came of an expectation.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    /// Where it stands in the scenario: `expect[2]`.
    pub place: String,
    /// What was expected.
    pub expected: String,
    /// Whether it held.
    pub held: bool,
    /// What was seen.
    pub seen: String,
}

impl Record {
    /// Whether every expectation held.
    #[must_use]
    pub fn held(&self) -> bool {
        self.verdicts.iter().all(|verdict| verdict.held)
    }
}
