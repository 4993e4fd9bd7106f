//! The tables' rows: compact native types for what lives, validated ECS messages behind `Arc` for immutable documents
//! (ARCHITECTURE §2.2). A row is never changed in place where a reader may hold it.

mod account_setting;
mod capacity_provider;
mod cluster;
mod cost;
mod definition;
mod document;
mod ebs;
mod hook;
mod instance;
mod log;
mod outside;
mod parameter;
mod secret;
mod service;
mod system;
mod tags;
mod target;
mod task;
mod task_set;

pub use account_setting::{AccountSettingKey, AccountSettingRow};
pub use capacity_provider::{CapacityProviderRow, ScalingFigures, ScalingRow};
pub use cluster::ClusterRow;
pub use cost::{CostKey, CostRow};
pub use definition::{DefinitionRow, FamilyRow};
pub use document::DocumentRow;
pub use hook::{HookAction, HookFunction, HookRow, HookStage, HookStatus};
pub use instance::{API_RUNTIME, InstanceInfo, InstanceRow, LAUNCHED};
pub use log::{LogGroupRow, LogStreamRow};
pub use outside::{NAMES_MAX, Names, Subnet, SubnetRow};
pub use parameter::{ParameterRow, PastParameterRow, Sealed};
pub use secret::{SecretRow, SecretVersionRow};
pub use service::{
    BREAKER_TRIPPED, DeploymentRow, FAILED_SHOWN_MS, LifecycleStage, MAXIMUM_PERCENT_DEFAULT,
    MINIMUM_HEALTHY_PERCENT_DEFAULT, MonitorStatus, ROLLBACK_REQUESTED, ROLLED_BACK_BY_USER, RevisionRow, RollbackRow,
    RolloutState, SERVICE_EVENTS_MAX, ServiceEventRow, ServiceEventsRow, ServiceProgress, ServiceRow, is_pinned,
};
pub use system::{
    CLUSTERS_MAX, Counters, FAST_DIVISOR, INSTANCES_A_CLUSTER_MAX, SERVICE_LAUNCHES_PER_MINUTE, Settings, TokenResult,
    TokenRow,
};
pub use tags::Tags;
pub use target::TargetRow;
pub use task::{
    AttachmentRow, BindingRow, ContainerRow, Interface, InterfaceRow, TaskLaunch, TaskOwner, TaskRow, TaskTimes,
    placement_group,
};
pub use task_set::TaskSetRow;

/// A list of a row that is mostly empty: then it takes no room of its own.
pub fn list<T>(items: impl IntoIterator<Item = T>) -> std::sync::Arc<[T]> {
    let mut items = items.into_iter().peekable();
    if items.peek().is_none() { std::sync::Arc::default() } else { items.collect() }
}
