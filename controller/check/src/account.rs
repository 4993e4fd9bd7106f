//! One region of an account, as the rules read it. Services beside ECS are read through AWS's own operations, so the rules see the
//! same defaults as a client, and don't depend on how a service stores its documents.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use drydock_cloudformation::Outline;
pub use drydock_kit::Unreadable;
use drydock_kit::{Keyring, Query, Reader, Registry};
use drydock_proto::control::{FindingResource, Respect};
use drydock_requests::{Request, answer};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::automation::Automation;
use crate::offline::{Deployment, Doubts, changed_by_placeholders};
use crate::permissions::Policies;
use crate::projects::Projects;
use crate::workload::{self, Workload};

/// One region of an account, in one version of the state.
pub struct Account<'a> {
    /// The state and the region.
    pub query: Query<'a>,
    pub(crate) offline: Option<&'a Deployment>,
    /// Whether the resources are one part of an account, in a cluster that runs nothing.
    pub(crate) is_configuration_only: bool,
    /// Opens the values of secrets, if the reader may learn their keys.
    pub(crate) keyring: Option<&'a (dyn Keyring + Sync)>,
    /// Requests of earlier tasks that a deployment's new role must allow too. Their subjects name that role.
    pub(crate) expected_calls: Vec<drydock_access::Denial>,
    projects: OnceCell<Option<Projects>>,
    pub(crate) policies: Policies,
    pub(crate) network: crate::network::Cache,
    incomplete: OnceCell<BTreeSet<String>>,
    is_being_deployed: OnceCell<bool>,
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
            is_configuration_only: false,
            keyring: None,
            expected_calls: Vec::new(),
            projects: OnceCell::new(),
            network: crate::network::Cache::new(),
            policies: Policies::new(),
            incomplete: OnceCell::new(),
            is_being_deployed: OnceCell::new(),
            stacks: OnceCell::new(),
            automation: OnceCell::new(),
            workloads: OnceCell::new(),
        }
    }

    /// Takes a cluster's resources for one part of an account, and ignores its tasks and instances. With a keyring, the keys of secrets
    /// are checked too.
    #[must_use]
    pub fn of_configuration(query: Query<'a>, keyring: Option<&'a (dyn Keyring + Sync)>) -> Self {
        Self { is_configuration_only: true, keyring, ..Self::new(query) }
    }

    /// Whether the account has only the resources of some stacks. Anything else may exist on AWS, and no task runs.
    #[must_use]
    pub const fn is_offline(&self) -> bool {
        self.offline.is_some() || self.is_configuration_only
    }

    /// While `drydock dev` deploys, no failure is certain.
    pub(crate) fn is_being_deployed(&self) -> bool {
        *self.is_being_deployed.get_or_init(|| self.query.state.has_deploying_project())
    }

    /// `None` for templates, and for a running cluster whose projects have no facts.
    pub(crate) fn projects(&self) -> Option<&Projects> {
        let read = || {
            let facts = drydock_access::facts::list(self.query.state);
            let has_doubts = self.offline.is_none() && (self.is_configuration_only || !facts.is_empty());
            has_doubts.then(|| Projects::new(facts, self.query.state, self.stacks()))
        };
        self.projects.get_or_init(read).as_ref()
    }

    pub(crate) fn doubts(&self) -> Option<&Doubts> {
        self.offline.map(|deployment| &deployment.doubts).or_else(|| Some(&self.projects()?.doubts))
    }

    /// Whether the resource with this id or ARN is invented, or may be changed in this respect by something that wasn't deployed.
    pub(crate) fn is_incomplete(&self, id: &str, respect: Respect) -> bool {
        self.doubts().map_or_else(|| crate::is_placeholder(id), |doubts| doubts.is_incomplete(id, respect))
            || (self.offline.is_none()
                && self.incomplete.get_or_init(|| changed_by_placeholders(&self.query)).contains(id))
    }

    /// [`Self::is_incomplete`] for the model of networks.
    pub(crate) fn is_network_unknown(&self, id: &str) -> bool {
        self.is_incomplete(id, Respect::Network)
    }

    /// Whether Drydock has invented the resource, so that its settings say nothing about AWS.
    pub(crate) fn is_stand_in(&self, id: &str) -> bool {
        self.doubts().is_some_and(|doubts| doubts.is_stand_in(id))
    }

    /// Whether an existing resource comes from a saved account. Its policies name the resources that the stacks have deployed there, whose
    /// generated names differ from those of their copies here.
    pub(crate) fn is_saved(&self, id: &str) -> bool {
        self.is_offline() && !self.is_declared(id) && !self.is_stand_in(id)
    }

    /// Whether one of the checked stacks has created the resource.
    pub(crate) fn is_declared(&self, id: &str) -> bool {
        self.doubts().is_some_and(|doubts| doubts.is_registered(id))
    }

    /// The fact that the first invented part of a text stands for, such as `the import vpc`.
    pub(crate) fn source_of_text(&self, text: &str) -> Option<String> {
        match self.offline {
            Some(deployment) => deployment.source_of_text(text),
            None => self.doubts()?.source_of_text(text).map(str::to_owned),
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
    let refused = |error| Unreadable::Refused(operation.into(), error);
    let (package, name) = operation.split_once(':').unwrap_or(("", operation));
    let request = Request::by_name(Registry::of(query.state), package, name, fields).map_err(refused)?;
    let response = answer::read(query.state, query.scope, query.now, &request, None).map_err(refused)?;
    response.to_json().map_err(|error| Unreadable::Malformed(operation.to_owned(), error.to_string()))
}
