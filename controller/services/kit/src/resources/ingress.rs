//! The defaults of Express services and of gateways, which both ECS and its types in CloudFormation need.

use drydock_proto::ecs::{
    ExpressGatewayScalingTarget, ExpressGatewayServiceScalingMetric, GatewayAlbDesyncMitigationMode,
};

/// The CPU units of an Express service's tasks.
pub const DEFAULT_CPU: &str = "256";
/// The memory of an Express service's tasks, in MiB.
pub const DEFAULT_MEMORY: &str = "512";
/// The port of an Express service's primary container.
pub const DEFAULT_PORT: i32 = 80;
/// The path of an Express service's health check.
pub const DEFAULT_HEALTH_CHECK_PATH: &str = "/ping";
/// How an Express service scales.
pub const DEFAULT_SCALING: ExpressGatewayScalingTarget = ExpressGatewayScalingTarget {
    min_task_count: Some(1),
    max_task_count: Some(20),
    auto_scaling_metric: Some(ExpressGatewayServiceScalingMetric::AverageCpu as i32),
    auto_scaling_target_value: Some(60),
};
/// A gateway's `maxAlbCount`.
pub const DEFAULT_BALANCERS_MAX: i32 = 10;
/// A gateway's `httpDesync`.
pub const DEFAULT_DESYNC: GatewayAlbDesyncMitigationMode = GatewayAlbDesyncMitigationMode::Defensive;
