//! The part of a controller's configuration that services read.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Replicated settings of a new cluster; what is absent has the state's default.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootstrapSettings {
    /// Milliseconds in RUNNING after which a task without health check counts as healthy (rule 2.3: 40 s).
    #[serde(default)]
    pub healthy_after_ms: Option<u64>,
    /// ECS's long waits are shortened ([`drydock_state::row::FAST_DIVISOR`]).
    #[serde(default)]
    pub fast: bool,
    /// Milliseconds without a session after which an instance's tasks are given up (2 min).
    #[serde(default)]
    pub instance_lost_after_ms: Option<u64>,
    /// Clusters that an account has in a region (10,000). This and what follows holds from the next leader on in a cluster that
    /// isn't new, too.
    #[serde(default)]
    pub clusters: Option<u64>,
    /// Container instances of a cluster (5,000).
    #[serde(default)]
    pub instances_a_cluster: Option<u64>,
    /// vCPUs of Fargate on demand, and as many on Spot; as many as the hosts have unless it is given.
    #[serde(default)]
    pub fargate_vcpus: Option<u64>,
    /// A task that leaves its load balancers stops once no request is under way (false: after its deregistration delay).
    #[serde(default)]
    pub end_drains_early: Option<bool>,
    /// Tasks get Drydock's AWS endpoint and credentials for it (true in a new cluster).
    #[serde(default)]
    pub aws_endpoint_in_tasks: Option<bool>,
    /// The egress rules of security groups restrict tasks (true in a new cluster).
    #[serde(default)]
    pub enforce_egress_rules: Option<bool>,
    /// Networks and permissions that are certain to fail on AWS fail here too (false).
    #[serde(default)]
    pub like_aws: Option<bool>,
    /// Steps that are instant here stay so under `like_aws` (false).
    #[serde(default)]
    pub skip_delays: Option<bool>,
    /// In every stack, resources of types that Drydock doesn't support become placeholders (false).
    #[serde(default)]
    pub skip_unsupported: Option<bool>,
    /// Whether new databases and caches run (`auto` in a new cluster).
    #[serde(default)]
    pub managed_engines: Option<drydock_model::managed::Engines>,
    /// The images of new databases and caches, by `ENGINE` or `ENGINE:VERSION`, in place of the official images.
    #[serde(default)]
    pub managed_images: BTreeMap<String, String>,
}

impl BootstrapSettings {
    /// Whether tasks get Drydock's AWS endpoint. The answer is the same before and after a new leader has written its settings.
    pub fn gives_aws_endpoint(&self, state: &drydock_state::State) -> bool {
        self.aws_endpoint_in_tasks.unwrap_or_else(|| state.epoch() == 0 || state.settings().aws_endpoint_in_tasks)
    }
}

/// The configuration contradicts itself or is out of bounds.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("configuration: {0}")]
pub struct ConfigError(pub String);
