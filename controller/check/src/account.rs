//! One region of an account, as the rules read it. Services beside ECS are read through AWS's own operations, so the rules see the
//! same defaults as a client, and don't depend on how a service stores its documents.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use drydock_cloudformation::Outline;
pub use drydock_kit::Unreadable;
use drydock_kit::{Query, Reader, Registry};
use drydock_proto::control::FindingResource;
use drydock_requests::{Request, answer};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::automation::Automation;
use crate::offline::{Deployment, changed_by_placeholders};
use crate::permissions::Policies;
use crate::workload::{self, Workload};

/// One region of an account, in one version of the state.
pub struct Account<'a> {
    /// The state and the region.
    pub query: Query<'a>,
    pub(crate) offline: Option<&'a Deployment>,
    pub(crate) policies: Policies,
    pub(crate) network: crate::network::Cache,
    incomplete: OnceCell<BTreeSet<String>>,
    stacks: OnceCell<Vec<Outline>>,
    automation: OnceCell<Result<Automation, Unreadable>>,
    workloads: OnceCell<Result<Vec<Workload<'a>>, Unreadable>>,
}

impl<'a> Account<'a> {
    /// Reads nothing until a rule asks.
    #[must_use]
    pub const fn new(query: Query<'a>) -> Self {
        Self {
            query,
            offline: None,
            network: crate::network::Cache::new(),
            policies: Policies::new(),
            incomplete: OnceCell::new(),
            stacks: OnceCell::new(),
            automation: OnceCell::new(),
            workloads: OnceCell::new(),
        }
    }

    /// Whether the account has only the resources of some templates. Anything else may exist on AWS, and no task runs.
    #[must_use]
    pub const fn is_offline(&self) -> bool {
        self.offline.is_some()
    }

    /// Whether the resource with this id or ARN is invented, or may be changed by a part of its template that wasn't deployed.
    #[must_use]
    pub fn is_incomplete(&self, id: &str) -> bool {
        match self.offline {
            Some(deployment) => deployment.doubts.is_incomplete(id),
            None => {
                crate::is_placeholder(id)
                    || self.incomplete.get_or_init(|| changed_by_placeholders(&self.query)).contains(id)
            }
        }
    }

    /// The region's CloudFormation stacks.
    pub fn stacks(&self) -> &[Outline] {
        match self.offline {
            Some(deployment) => deployment.stacks(),
            None => self.stacks.get_or_init(|| Outline::all(&self.query)),
        }
    }

    /// The rules, schedules and workflows of the region.
    ///
    /// # Errors
    /// They can't be read.
    pub fn automation(&self) -> Result<&Automation, Unreadable> {
        self.automation.get_or_init(|| Automation::read(self)).as_ref().map_err(Clone::clone)
    }

    /// Every way in which tasks start in the region.
    ///
    /// # Errors
    /// The rules, schedules or workflows can't be read.
    pub fn workloads(&self) -> Result<&[Workload<'a>], Unreadable> {
        self.workloads.get_or_init(|| workload::all(self)).as_deref().map_err(Clone::clone)
    }

    /// Names a resource of this region in a finding.
    #[must_use]
    pub fn resource(&self, resource_type: &str, id: &str, name: &str) -> FindingResource {
        FindingResource {
            resource_type: resource_type.to_owned(),
            id: id.to_owned(),
            name: name.to_owned(),
            region: self.query.scope.region.clone(),
            ..FindingResource::default()
        }
    }

    /// Calls a read, such as `sqs:GetQueueAttributes`. Secrets, parameters and log groups are read from [`Self::query`] instead.
    ///
    /// # Errors
    /// The read was refused, or its response isn't a `T`.
    pub fn read<T: DeserializeOwned>(&self, operation: &str, request: &Value) -> Result<T, Unreadable> {
        self.reader().read(operation, request)
    }

    /// Collects the list in the response's `field` from all pages of a read.
    ///
    /// # Errors
    /// Those of [`Self::read`].
    pub fn list<T: DeserializeOwned>(
        &self,
        operation: &str,
        request: Value,
        field: &str,
    ) -> Result<Vec<T>, Unreadable> {
        self.reader().list(operation, request, field)
    }

    pub(crate) fn reader(&self) -> Reader<'_> {
        Reader { query: &self.query, respond: &respond }
    }
}

fn respond(query: &Query<'_>, operation: &str, fields: &Value) -> Result<Vec<u8>, Unreadable> {
    let refused = |error| Unreadable::Refused(operation.to_owned(), error);
    let (package, name) = operation.split_once(':').unwrap_or(("", operation));
    let request = Request::by_name(Registry::of(query.state), package, name, fields).map_err(refused)?;
    let response = answer::read(query.state, query.scope, query.now, &request, None).map_err(refused)?;
    response.to_json().map_err(|error| Unreadable::Malformed(operation.to_owned(), error.to_string()))
}
