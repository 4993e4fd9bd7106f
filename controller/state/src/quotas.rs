//! Quotas of an account that AWS raises on request (rule 2.7): settings here, so that a test can have them and a
//! large cluster needn't. Fargate's vCPUs are bounded only where somebody says so.

use drydock_model::capacity::FARGATE_SPOT;
use drydock_proto::ecs::LaunchType;

use crate::key::ClusterId;
pub use crate::row::{CLUSTERS_MAX, INSTANCES_A_CLUSTER_MAX};
use crate::tables::State;

/// What ECS says where no vCPU is left.
pub const NO_VCPUS: &str = "You've reached the limit on the number of vCPUs you can run concurrently";

/// CPU units of a vCPU.
const UNITS_A_VCPU: u64 = 1_024;

impl State {
    /// CPU units that Fargate still gives to the account of a cluster in its region; on demand and Spot are counted apart.
    /// `None` where there is no bound. O(tasks).
    #[must_use]
    pub fn fargate_cpu_left(&self, cluster: ClusterId, provider: Option<&str>) -> Option<u64> {
        let vcpus = self.settings().fargate_vcpus?;
        let scope = self.cluster(cluster)?.scope;
        let is_spot = |provider: Option<&str>| provider == Some(FARGATE_SPOT);
        let tasks = self.clusters(scope, None).flat_map(|row| self.tasks(row.id));
        let counted = tasks.filter(|row| {
            !row.is_stopped()
                && row.launch.launch_type == LaunchType::Fargate
                && is_spot(row.capacity_provider.as_deref()) == is_spot(provider)
        });
        let taken: u64 = counted.map(|row| u64::from(row.launch.needs.cpu)).sum();
        Some(vcpus.saturating_mul(UNITS_A_VCPU).saturating_sub(taken))
    }
}
