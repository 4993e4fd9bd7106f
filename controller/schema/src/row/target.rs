//! Ports of tasks that load balancers lead to, as the tasks' agents tell them.

use std::sync::Arc;

use drydock_model::status::HealthStatus;
use drydock_proto::elasticloadbalancingv2::{TargetHealth, TargetHealthReasonEnum, TargetHealthStateEnum};

use crate::key::Millis;
use crate::row::TaskRow;

/// A container's port in a target group.
#[derive(Debug, Clone, PartialEq)]
pub struct TargetRow {
    /// ARN of the target group.
    pub group: Arc<str>,
    /// The container, by name.
    pub container: Box<str>,
    /// Its port.
    pub port: u16,
    /// `host:port` at which it answers on its machine; empty before it has.
    pub address: Box<str>,
    /// As the checks of its agent have found it.
    pub health: TargetHealth,
    /// When its state became what it is; 0 in a report.
    pub since: Millis,
}

impl TargetRow {
    /// Whether it is to be replaced.
    #[must_use]
    pub fn is_unhealthy(&self) -> bool {
        self.health.state() == TargetHealthStateEnum::Unhealthy
    }

    /// Whether it has left its group before the deregistration delay was over.
    #[must_use]
    pub fn has_drained(&self) -> bool {
        self.health.reason() == TargetHealthReasonEnum::TargetNotRegistered
    }

    fn is_healthy(&self) -> bool {
        self.health.state() == TargetHealthStateEnum::Healthy
    }
}

impl TaskRow {
    /// Whether its load balancers are known to have nothing under way for it.
    #[must_use]
    pub fn has_drained(&self) -> bool {
        self.targets.iter().any(TargetRow::has_drained)
    }

    /// What `count` targets of it say together, and since when: HEALTHY where each is, UNHEALTHY where one is.
    #[must_use]
    pub fn target_health(&self, count: usize) -> (HealthStatus, Option<Millis>) {
        let unhealthy = self.targets.iter().filter(|target| target.is_unhealthy()).map(|target| target.since).min();
        if unhealthy.is_some() {
            return (HealthStatus::Unhealthy, unhealthy);
        }
        let healthy = self.targets.iter().filter(|target| target.is_healthy());
        if healthy.clone().count() >= count {
            return (HealthStatus::Healthy, healthy.map(|target| target.since).max());
        }
        (HealthStatus::Unknown, None)
    }
}
