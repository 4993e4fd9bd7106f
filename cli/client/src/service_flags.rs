//! What `service create` and `service update` take as flags, and the requests they make. A flag wins over the same
//! member of a file.

use clap::Args;
use drydock_proto::ecs::{
    AssignPublicIp, AvailabilityZoneRebalancing, AwsVpcConfiguration, CapacityProviderStrategyItem,
    CapacityProviderStrategyItemList, CreateServiceRequest, DeploymentCircuitBreaker, DeploymentConfiguration,
    DeploymentController, DeploymentControllerType, DeploymentLifecycleHook, DeploymentLifecycleHookList,
    DeploymentLifecycleHookStage, DeploymentLifecycleHookTargetType, DeploymentStrategy, LaunchType,
    NetworkConfiguration, PlacementConstraint, PlacementConstraintList, PlacementStrategy, PlacementStrategyList,
    PropagateTags, SchedulingStrategy, Tag, ThresholdConfiguration, ThresholdType, UpdateServiceRequest,
};
use drydock_proto::json::WireEnum as _;

use super::flags;

/// ECS's launch types.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum LaunchTypeFlag {
    /// On the cluster's container instances.
    Ec2,
    /// On Fargate hosts, with the task's own CPU and memory.
    Fargate,
    /// On instances that are registered as external.
    External,
}

impl LaunchTypeFlag {
    /// The number in requests.
    #[must_use]
    pub fn number(self) -> i32 {
        match self {
            Self::Ec2 => LaunchType::Ec2.into(),
            Self::Fargate => LaunchType::Fargate.into(),
            Self::External => LaunchType::External.into(),
        }
    }
}

/// The network of tasks in awsvpc mode.
#[derive(Debug, Clone, Default, Args)]
pub struct NetworkFlags {
    /// A subnet (awsvpc); repeat or separate by commas for more, up to 16.
    #[arg(long, value_name = "SUBNET", value_delimiter = ',')]
    pub subnet: Vec<String>,
    /// A security group (awsvpc); repeat or separate by commas for more, up to 5.
    #[arg(long, value_name = "GROUP", value_delimiter = ',', requires = "subnet")]
    pub security_group: Vec<String>,
    /// Whether tasks get a public address (awsvpc).
    #[arg(long, requires = "subnet")]
    pub assign_public_ip: bool,
}

impl NetworkFlags {
    /// The configuration, where a subnet was given.
    #[must_use]
    pub fn configuration(&self) -> Option<NetworkConfiguration> {
        let assign = self.assign_public_ip.then_some(AssignPublicIp::Enabled.into());
        let configuration = AwsVpcConfiguration {
            subnets: self.subnet.clone(),
            security_groups: self.security_group.clone(),
            assign_public_ip: assign,
        };
        (!self.subnet.is_empty()).then_some(NetworkConfiguration { awsvpc_configuration: Some(configuration) })
    }
}

/// Where tasks may run, and which instance takes them first.
#[derive(Debug, Clone, Default, Args)]
pub struct PlacementFlags {
    /// Where tasks may run: an expression of the cluster query language ("attribute:disk == ssd"), or distinctInstance; repeat for
    /// more.
    #[arg(long, value_name = "CONSTRAINT", value_parser = flags::constraint)]
    pub placement_constraint: Vec<PlacementConstraint>,
    /// The order in which instances are chosen: spread=FIELD, binpack=FIELD or random; repeat for more.
    #[arg(long, value_name = "STRATEGY", value_parser = flags::strategy)]
    pub placement_strategy: Vec<PlacementStrategy>,
}

impl PlacementFlags {
    /// Puts them in the place of a file's, where some are given.
    pub fn merge(self, constraints: &mut Vec<PlacementConstraint>, strategy: &mut Vec<PlacementStrategy>) {
        if !self.placement_constraint.is_empty() {
            *constraints = self.placement_constraint;
        }
        if !self.placement_strategy.is_empty() {
            *strategy = self.placement_strategy;
        }
    }
}

/// How a deployment proceeds.
#[derive(Debug, Clone, Default, Args)]
pub struct DeploymentFlags {
    /// The percentage of desiredCount that must be healthy during a deployment [initially 100].
    #[arg(long, value_name = "PERCENT")]
    pub minimum_healthy_percent: Option<i32>,
    /// The percentage of desiredCount that may run during a deployment [initially 200].
    #[arg(long, value_name = "PERCENT")]
    pub maximum_percent: Option<i32>,
    /// Fails a deployment whose tasks don't start. `rollback` also returns to the last completed deployment.
    #[arg(long, value_enum, value_name = "MODE")]
    pub circuit_breaker: Option<Breaker>,
    /// The failures that trip the circuit breaker: a percentage of desiredCount limited to between 3 and 200 tasks (BOUNDED_PERCENT, 50 by
    /// default), a percentage without these limits (UNBOUNDED_PERCENT), or a COUNT.
    #[arg(long, value_name = "TYPE=VALUE", value_parser = threshold, requires = "circuit_breaker")]
    pub circuit_breaker_threshold: Option<ThresholdConfiguration>,
    /// Counts all failures: a task that becomes healthy doesn't reset the circuit breaker.
    #[arg(long, requires = "circuit_breaker")]
    pub circuit_breaker_no_reset: bool,
    /// How the new revision replaces the old revision.
    #[arg(long, value_enum, value_name = "STRATEGY")]
    pub deployment_strategy: Option<StrategyFlag>,
    /// How many minutes both revisions keep running after traffic has shifted (BLUE_GREEN).
    #[arg(long, value_name = "MINUTES")]
    pub bake_time: Option<i32>,
    /// A stage at which the deployment pauses until `service-deployment continue`; repeat for more.
    #[arg(long, value_name = "STAGE", value_parser = pause)]
    pub pause_at: Vec<DeploymentLifecycleHookStage>,
}

/// Strategies of deployments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum StrategyFlag {
    /// Task by task, within the two percentages.
    Rolling,
    /// All at once, beside the old revision.
    BlueGreen,
    /// In equal steps of traffic.
    Linear,
    /// A small share of traffic first.
    Canary,
}

impl StrategyFlag {
    fn number(self) -> i32 {
        match self {
            Self::Rolling => DeploymentStrategy::Rolling.into(),
            Self::BlueGreen => DeploymentStrategy::BlueGreen.into(),
            Self::Linear => DeploymentStrategy::Linear.into(),
            Self::Canary => DeploymentStrategy::Canary.into(),
        }
    }
}

fn threshold(text: &str) -> Result<ThresholdConfiguration, String> {
    let (kind, value) = text.split_once('=').ok_or("write TYPE=VALUE, such as COUNT=5")?;
    let kind = ThresholdType::number(kind).ok_or("TYPE is COUNT, BOUNDED_PERCENT or UNBOUNDED_PERCENT")?;
    let value = value.parse().map_err(|_| format!("{value} is no whole number"))?;
    Ok(ThresholdConfiguration { r#type: Some(kind), value: Some(value) })
}

fn pause(text: &str) -> Result<DeploymentLifecycleHookStage, String> {
    let stage = DeploymentLifecycleHookStage::number(text).and_then(|number| number.try_into().ok());
    stage.ok_or_else(|| format!("{text} is no stage of a hook, such as PRE_SCALE_UP or POST_SCALE_UP"))
}

/// Modes of the circuit breaker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Breaker {
    /// No circuit breaker.
    Off,
    /// The deployment fails.
    On,
    /// The deployment fails and is rolled back.
    Rollback,
}

impl DeploymentFlags {
    /// Overwrites the fields for which a flag was given.
    pub fn merge(&self, into: &mut Option<DeploymentConfiguration>) {
        let percents = self.minimum_healthy_percent.or(self.maximum_percent).or(self.bake_time).is_some();
        let others = self.circuit_breaker.is_some() || self.deployment_strategy.is_some();
        if !percents && !others && self.pause_at.is_empty() {
            return;
        }
        let configuration = into.get_or_insert_with(DeploymentConfiguration::default);
        configuration.minimum_healthy_percent = self.minimum_healthy_percent.or(configuration.minimum_healthy_percent);
        configuration.maximum_percent = self.maximum_percent.or(configuration.maximum_percent);
        if let Some(breaker) = self.circuit_breaker {
            configuration.deployment_circuit_breaker = Some(DeploymentCircuitBreaker {
                enable: Some(breaker != Breaker::Off),
                rollback: Some(breaker == Breaker::Rollback),
                reset_on_healthy_task: self.circuit_breaker_no_reset.then_some(false),
                threshold_configuration: self.circuit_breaker_threshold,
            });
        }
        configuration.strategy = self.deployment_strategy.map(StrategyFlag::number).or(configuration.strategy);
        configuration.bake_time_in_minutes = self.bake_time.or(configuration.bake_time_in_minutes);
        if !self.pause_at.is_empty() {
            let mut hook = DeploymentLifecycleHook::default();
            hook.set_target_type(DeploymentLifecycleHookTargetType::Pause);
            self.pause_at.iter().for_each(|stage| hook.push_lifecycle_stages(*stage));
            configuration.lifecycle_hooks = Some(DeploymentLifecycleHookList { items: vec![hook] });
        }
    }
}

/// Whether tasks are spread evenly over zones again where they aren't.
#[derive(Debug, Clone, Copy, Default, Args)]
pub struct ZoneFlags {
    /// Whether a service in steady state moves tasks to spread them evenly across Availability Zones.
    #[arg(long, value_enum)]
    pub availability_zone_rebalancing: Option<RebalancingFlag>,
}

impl ZoneFlags {
    /// The number of `availabilityZoneRebalancing` in requests.
    #[must_use]
    pub fn rebalancing(self) -> Option<i32> {
        self.availability_zone_rebalancing.map(|state| match state {
            RebalancingFlag::Enabled => AvailabilityZoneRebalancing::Enabled.into(),
            RebalancingFlag::Disabled => AvailabilityZoneRebalancing::Disabled.into(),
        })
    }
}

/// The two states of rebalancing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum RebalancingFlag {
    /// Tasks are rebalanced.
    Enabled,
    /// Tasks stay in their zones.
    Disabled,
}

/// Whether commands may be run in the containers of tasks.
#[derive(Debug, Clone, Copy, Default, Args)]
pub struct ExecFlags {
    /// Lets `drydock exec` and ExecuteCommand run commands in the containers; `=false` turns this off.
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub enable_execute_command: Option<bool>,
}

/// Tags that tasks get beside their own.
#[derive(Debug, Clone, Copy, Default, Args)]
pub struct TagFlags {
    /// The resource whose tags are copied to the tasks.
    #[arg(long, value_enum)]
    pub propagate_tags: Option<PropagateFlag>,
    /// Gives each task the tags aws:ecs:clusterName and aws:ecs:serviceName; `=false` turns this off.
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub enable_ecs_managed_tags: Option<bool>,
}

impl TagFlags {
    /// The number of `propagateTags` in requests.
    #[must_use]
    pub fn propagate(self) -> Option<i32> {
        self.propagate_tags.map(|from| match from {
            PropagateFlag::Service => PropagateTags::Service.into(),
            PropagateFlag::TaskDefinition => PropagateTags::TaskDefinition.into(),
            PropagateFlag::None => PropagateTags::None.into(),
        })
    }
}

/// Where tags of tasks come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum PropagateFlag {
    /// The service.
    Service,
    /// The task definition.
    TaskDefinition,
    /// No tags are copied.
    None,
}

/// How many tasks a service has, and where.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum SchedulingFlag {
    /// Runs the desired number of tasks.
    Replica,
    /// Runs one task on each instance.
    Daemon,
}

/// Who deploys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum ControllerFlag {
    /// ECS.
    Ecs,
    /// An external controller, through task sets.
    External,
}

impl ControllerFlag {
    fn controller(self) -> DeploymentController {
        let kind = match self {
            Self::Ecs => DeploymentControllerType::Ecs,
            Self::External => DeploymentControllerType::External,
        };
        DeploymentController { r#type: Some(kind.into()) }
    }
}

/// Flags of `service create`.
#[derive(Debug, Clone, Default, Args)]
pub struct CreateFlags {
    /// FAMILY, FAMILY:REVISION or ARN.
    #[arg(short, long)]
    pub task_definition: Option<String>,
    /// The number of tasks [default: the file's desiredCount, or 1].
    #[arg(short = 'n', long, allow_negative_numbers = true)]
    pub desired_count: Option<i32>,
    /// Where the tasks run.
    #[arg(long, value_enum)]
    pub launch_type: Option<LaunchTypeFlag>,
    /// A capacity provider and its share: NAME, NAME=WEIGHT or NAME=WEIGHT:BASE; repeat or separate by commas for more.
    #[arg(long, value_name = "ITEM", value_delimiter = ',', value_parser = flags::strategy_item, conflicts_with = "launch_type")]
    pub capacity_provider_strategy: Vec<CapacityProviderStrategyItem>,
    /// REPLICA or DAEMON.
    #[arg(long, value_enum)]
    pub scheduling_strategy: Option<SchedulingFlag>,
    /// The deployment controller. With EXTERNAL, you deploy through task sets, and the service has no task definition of its own.
    #[arg(long, value_enum, value_name = "CONTROLLER")]
    pub deployment_controller: Option<ControllerFlag>,
    /// How long ECS ignores the failed health checks of a new task.
    #[arg(long, value_name = "SECONDS")]
    pub health_check_grace_period: Option<i32>,
    /// Network of the tasks.
    #[command(flatten)]
    pub network: NetworkFlags,
    /// How deployments proceed.
    #[command(flatten)]
    pub deployment: DeploymentFlags,
    /// Where the tasks go.
    #[command(flatten)]
    pub placement: PlacementFlags,
    /// Spread of the tasks over zones.
    #[command(flatten)]
    pub zones: ZoneFlags,
    /// Tags of the tasks.
    #[command(flatten)]
    pub tags: TagFlags,
    /// Commands in their containers.
    #[command(flatten)]
    pub exec: ExecFlags,
    /// A tag; repeat for more.
    #[arg(long, value_name = "KEY=VALUE", value_parser = flags::tag)]
    pub tag: Vec<Tag>,
}

impl CreateFlags {
    /// Puts the flags into a request.
    pub fn merge(self, name: Option<String>, into: &mut CreateServiceRequest) {
        into.service_name = name.or(into.service_name.take());
        into.task_definition = self.task_definition.or(into.task_definition.take());
        into.launch_type = self.launch_type.map(LaunchTypeFlag::number).or(into.launch_type);
        if !self.capacity_provider_strategy.is_empty() {
            into.capacity_provider_strategy = self.capacity_provider_strategy;
        }
        let strategy = self.scheduling_strategy.map(|strategy| match strategy {
            SchedulingFlag::Replica => SchedulingStrategy::Replica.into(),
            SchedulingFlag::Daemon => SchedulingStrategy::Daemon.into(),
        });
        into.scheduling_strategy = strategy.or(into.scheduling_strategy);
        let daemon = into.scheduling_strategy == Some(SchedulingStrategy::Daemon.into());
        into.desired_count = self.desired_count.or(into.desired_count).or((!daemon).then_some(1));
        into.deployment_controller =
            self.deployment_controller.map(ControllerFlag::controller).or(into.deployment_controller);
        into.network_configuration = self.network.configuration().or(into.network_configuration.take());
        into.health_check_grace_period_seconds =
            self.health_check_grace_period.or(into.health_check_grace_period_seconds);
        self.deployment.merge(&mut into.deployment_configuration);
        self.placement.merge(&mut into.placement_constraints, &mut into.placement_strategy);
        into.availability_zone_rebalancing = self.zones.rebalancing().or(into.availability_zone_rebalancing);
        into.propagate_tags = self.tags.propagate().or(into.propagate_tags);
        into.enable_ecs_managed_tags = self.tags.enable_ecs_managed_tags.or(into.enable_ecs_managed_tags);
        into.enable_execute_command = self.exec.enable_execute_command.or(into.enable_execute_command);
        into.tags.extend(self.tag);
    }
}

/// Flags of `service update`.
#[derive(Debug, Clone, Default, Args)]
pub struct UpdateFlags {
    /// FAMILY, FAMILY:REVISION or ARN.
    #[arg(short, long)]
    pub task_definition: Option<String>,
    /// The number of tasks.
    #[arg(short = 'n', long, allow_negative_numbers = true)]
    pub desired_count: Option<i32>,
    /// A capacity provider and its share: NAME, NAME=WEIGHT or NAME=WEIGHT:BASE; repeat or separate by commas for more.
    #[arg(long, value_name = "ITEM", value_delimiter = ',', value_parser = flags::strategy_item)]
    pub capacity_provider_strategy: Vec<CapacityProviderStrategyItem>,
    /// Replaces all tasks, even if nothing else changes.
    #[arg(long)]
    pub force_new_deployment: bool,
    /// How long ECS ignores the failed health checks of a new task.
    #[arg(long, value_name = "SECONDS")]
    pub health_check_grace_period: Option<i32>,
    /// Network of the tasks.
    #[command(flatten)]
    pub network: NetworkFlags,
    /// How deployments proceed.
    #[command(flatten)]
    pub deployment: DeploymentFlags,
    /// Where the tasks go.
    #[command(flatten)]
    pub placement: PlacementFlags,
    /// Spread of the tasks over zones.
    #[command(flatten)]
    pub zones: ZoneFlags,
    /// Tags of the tasks.
    #[command(flatten)]
    pub tags: TagFlags,
    /// Commands in their containers.
    #[command(flatten)]
    pub exec: ExecFlags,
}

impl UpdateFlags {
    /// Puts the flags into a request.
    pub fn merge(self, name: Option<String>, into: &mut UpdateServiceRequest) {
        into.service = name.or(into.service.take());
        into.task_definition = self.task_definition.or(into.task_definition.take());
        into.desired_count = self.desired_count.or(into.desired_count);
        if !self.capacity_provider_strategy.is_empty() {
            let items = self.capacity_provider_strategy;
            into.capacity_provider_strategy = Some(CapacityProviderStrategyItemList { items });
        }
        into.force_new_deployment = self.force_new_deployment.then_some(true).or(into.force_new_deployment);
        into.network_configuration = self.network.configuration().or(into.network_configuration.take());
        into.health_check_grace_period_seconds =
            self.health_check_grace_period.or(into.health_check_grace_period_seconds);
        self.deployment.merge(&mut into.deployment_configuration);
        if !self.placement.placement_constraint.is_empty() {
            into.placement_constraints = Some(PlacementConstraintList { items: self.placement.placement_constraint });
        }
        if !self.placement.placement_strategy.is_empty() {
            into.placement_strategy = Some(PlacementStrategyList { items: self.placement.placement_strategy });
        }
        into.availability_zone_rebalancing = self.zones.rebalancing().or(into.availability_zone_rebalancing);
        into.propagate_tags = self.tags.propagate().or(into.propagate_tags);
        into.enable_ecs_managed_tags = self.tags.enable_ecs_managed_tags.or(into.enable_ecs_managed_tags);
        into.enable_execute_command = self.exec.enable_execute_command.or(into.enable_execute_command);
    }
}
