//! Reads: the state rendered into ECS's shapes. Pure functions of an immutable [`State`]; nothing here changes it.
//!
//! [`Query`] answers the read operations of the API. What a write answers with is rendered from the rows of its
//! outcome by the same functions, so that CreateService and DescribeServices can't disagree. [`agent`] renders what an
//! agent is told, [`event`] the EventBridge shapes.

mod account_setting;
pub mod agent;
mod arns;
mod attribute;
mod capacity_provider;
pub mod catalog;
mod cluster;
pub mod component;
mod cost;
mod definition;
mod deployment;
pub mod event;
mod event_filter;
mod exec;
mod hook;
mod instance;
mod list;
mod log;
pub(crate) mod lookup;
mod parameter;
mod protection;
mod secret;
mod service;
mod survey;
mod tag;
mod tagged;
mod task;
mod task_set;
mod time;

use std::sync::Arc;

pub use arns::Arns;
pub use cost::COSTS_NAMED_MAX;
use drydock_model::arn::Scope;
use drydock_model::error::AwsError;
use drydock_model::error::Origin;
pub use event_filter::EventFilter;
pub use exec::{ExecPlace, SessionLog, not_connected};
pub use hook::hook_event;
pub use log::LOGS_PAGE_MAX;
pub use parameter::Open;
pub use secret::OpenSecret;
pub use service::rollout_state;
pub use survey::{Node, Survey, Topology};
pub use tagged::Tagged;
pub use task::health;
pub(crate) use task::tags as tags_of_task;
pub use time::{millis, timestamp};

use crate::key::{Millis, ScopeId};
use crate::row::{ClusterRow, ServiceRow, TaskRow};
use crate::tables::State;

/// Reads of one region and account.
///
/// Names may be given as ARN or in short; an ARN of another region, account or kind names nothing. Things that are
/// missing are `failures[]` with reason MISSING; an unknown cluster is `ClusterNotFoundException` (rule 2.2).
#[derive(Debug, Clone, Copy)]
pub struct Query<'a> {
    /// A version of the state.
    pub state: &'a State,
    /// The caller's region and account.
    pub scope: &'a Scope,
    /// The log's time. Where nobody says otherwise it is that of the last entry.
    pub now: Millis,
    /// This controller's store of CloudWatch's metrics, which isn't replicated. Only timers and explanations have it.
    pub metrics: Option<&'a dyn std::any::Any>,
    /// Only timers have it.
    pub memo: Option<&'a crate::memo::Memo>,
}

impl<'a> Query<'a> {
    /// Reads `state` for a caller in this region and account.
    #[must_use]
    pub const fn new(state: &'a State, scope: &'a Scope) -> Self {
        Self { state, scope, now: state.now(), metrics: None, memo: None }
    }

    /// Like [`Self::new`], at a time that may be later than the last entry.
    #[must_use]
    pub fn at(state: &'a State, scope: &'a Scope, now: Millis) -> Self {
        Self { state, scope, now: now.max(state.now()), metrics: None, memo: None }
    }

    fn scope_id(&self) -> Option<ScopeId> {
        self.state.scope_id(self.scope)
    }

    /// The ARNs of the resources in a cluster.
    #[must_use]
    pub fn arns(&self, cluster: &'a ClusterRow) -> Arns<'a> {
        Arns::new(self.scope, &cluster.name)
    }

    /// The ACTIVE cluster that a request names; `default` where it names none.
    ///
    /// # Errors
    /// `ClusterNotFoundException`.
    pub fn cluster(&self, name: Option<&str>) -> Result<&'a Arc<ClusterRow>, AwsError> {
        lookup::cluster(self.state, self.scope, name)
    }

    /// Like [`Self::cluster`], but of any status. Everything that lists or describes works in a deleted cluster too.
    ///
    /// # Errors
    /// `ClusterNotFoundException`.
    pub fn cluster_to_read(&self, name: Option<&str>) -> Result<&'a Arc<ClusterRow>, AwsError> {
        lookup::cluster_to_describe(self.state, self.scope, name)
    }

    /// The latest incarnation of a service, by ARN or name.
    ///
    /// # Errors
    /// `ServiceNotFoundException`.
    pub fn service(&self, cluster: &ClusterRow, name: &str) -> Result<&'a Arc<ServiceRow>, AwsError> {
        lookup::service(self.state, self.scope, cluster.id, name).ok_or_else(|| AwsError::service_not_found(name))
    }

    /// A task, by ARN or id.
    ///
    /// # Errors
    /// `InvalidParameterException`, with StopTask's text.
    pub fn task(&self, cluster: &ClusterRow, name: &str) -> Result<&'a Arc<TaskRow>, AwsError> {
        let row = lookup::task(self.state, self.scope, cluster, name);
        row.ok_or_else(|| AwsError::invalid_parameter(Origin::missing(&name), "The referenced task was not found."))
    }
}
