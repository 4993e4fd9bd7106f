//! The target groups of a scenario, and the changes that a deployment makes to them.

use std::collections::BTreeMap;

use drydock_proto::elasticloadbalancingv2::ModifyTargetGroupInput;
use serde::{Deserialize, Serialize};

use crate::DEREGISTRATION_DELAY;

/// A target group, in ELB's seconds and counts. An omitted value is ELB's default.
#[derive(Debug, Clone, Copy, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct TargetGroup {
    /// How long a target drains.
    pub deregistration_delay_seconds: Option<i32>,
    /// Between two checks.
    pub interval_seconds: Option<i32>,
    /// How long a check waits for its answer.
    pub timeout_seconds: Option<i32>,
    /// Checks in a row that make an unhealthy target healthy.
    pub healthy_threshold: Option<i32>,
    /// Checks in a row that make a target unhealthy.
    pub unhealthy_threshold: Option<i32>,
    /// Whether it belongs to a Network Load Balancer, whose groups accept other settings.
    pub network: bool,
}

impl TargetGroup {
    /// The seconds for which a target drains.
    #[must_use]
    pub fn deregistration_delay(&self) -> i32 {
        self.deregistration_delay_seconds.unwrap_or(300)
    }

    /// The seconds between two health checks.
    #[must_use]
    pub fn interval(&self) -> i32 {
        self.interval_seconds.unwrap_or(30)
    }

    /// The seconds for which a health check waits.
    #[must_use]
    pub fn timeout(&self) -> i32 {
        self.timeout_seconds.unwrap_or(5)
    }

    /// The consecutive successes that make an unhealthy target healthy.
    #[must_use]
    pub fn healthy_checks(&self) -> i32 {
        self.healthy_threshold.unwrap_or(5)
    }

    /// The consecutive failures that make a target unhealthy.
    #[must_use]
    pub fn unhealthy_checks(&self) -> i32 {
        self.unhealthy_threshold.unwrap_or(2)
    }

    /// The group after a change. The director validates the change, so an unreadable delay is ignored here.
    #[must_use]
    pub fn after(self, change: &TargetGroupChange) -> Self {
        let delay = change.attributes.get(DEREGISTRATION_DELAY).and_then(|text| text.parse().ok());
        Self {
            deregistration_delay_seconds: delay.or(self.deregistration_delay_seconds),
            interval_seconds: change.request.health_check_interval_seconds.or(self.interval_seconds),
            timeout_seconds: change.request.health_check_timeout_seconds.or(self.timeout_seconds),
            healthy_threshold: change.request.healthy_threshold_count.or(self.healthy_threshold),
            unhealthy_threshold: change.request.unhealthy_threshold_count.or(self.unhealthy_threshold),
            ..self
        }
    }
}

/// New settings for a target group.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct TargetGroupChange {
    /// A ModifyTargetGroup request without the ARN.
    pub request: ModifyTargetGroupInput,
    /// Attributes by their keys.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub attributes: BTreeMap<String, String>,
}

impl TargetGroupChange {
    /// The keys of all attributes that a service's target group can have.
    pub fn attribute_keys() -> impl Iterator<Item = &'static str> {
        drydock_elb::target_group_attribute_keys()
    }
}
