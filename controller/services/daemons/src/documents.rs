//! How the documents of daemons are named, indexed and removed.

use drydock_kit::Origin;
use drydock_kit::{Apply, AwsError, ClockShift, Document, Keys, Millis, Query, Scope, State, refused};
use drydock_model::arn::short_name;
use drydock_proto::ecs::DaemonStatus;
use drydock_state::ClusterId;

use crate::{Daemon, Deployment, Metadata, Placement, Revision, arns};

/// Starts the secondary key of a daemon with a problem. The time until which the problem is shown follows.
pub(crate) const TROUBLED: &str = "troubled/";

impl Document for Daemon {
    const KIND: &'static str = "ecs:daemon";
    const KEYS: Option<Keys<Self>> = Some(|daemon| {
        let definitions = daemon.target.iter().chain(&daemon.stable).map(|revision| revision.definition_arn.clone());
        let providers = daemon.providers().iter().map(|provider| provider_key(provider));
        let trouble = daemon.problem().map(|(_, until)| format!("{TROUBLED}{}", time_key(until)));
        definitions.chain(providers).chain(trouble).collect()
    });

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.past(&mut self.created_at);
        shift.past(&mut self.updated_at);
        shift.may_be_due(&mut self.forget_at);
        self.target.iter_mut().chain(&mut self.stable).for_each(|revision| revision.shift_times(shift));
        self.deployment.iter_mut().for_each(|deployment| deployment.shift_times(shift));
        self.failure.iter_mut().for_each(|failure| shift.past(&mut failure.at));
    }
}

impl Document for Metadata {
    const KIND: &'static str = "ecs:daemon-metadata";
    const KEYS: Option<Keys<Self>> =
        Some(|metadata| metadata.request.iter().filter_map(|request| request.client_token.clone()).collect());

    fn shift_times(&mut self, shift: &ClockShift) {
        self.response.iter_mut().for_each(|response| shift.in_document(&mut response.created_at));
    }
}

impl Document for Revision {
    const KIND: &'static str = "ecs:daemon-revision";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.past(&mut self.created_at);
    }
}

impl Document for Deployment {
    const KIND: &'static str = "ecs:daemon-deployment";

    fn shift_times(&mut self, shift: &ClockShift) {
        shift.start_of_wait(&mut self.created_at, &mut self.downtime_ms);
        self.started_at.iter_mut().chain(&mut self.ended_at).for_each(|at| shift.past(at));
        shift.may_be_due(&mut self.bake_until);
        self.rollback.iter_mut().for_each(|rollback| shift.in_document(&mut rollback.started_at));
    }
}

impl Document for Placement {
    const KIND: &'static str = "ecs:daemon-placement";
}

/// The secondary key of the daemons that a capacity provider's new instances get.
pub(crate) fn provider_key(provider: &str) -> String {
    format!("provider/{provider}")
}

/// Each operation has its own message for this exception.
pub(crate) fn not_found(arn: &str, message: impl Into<String>) -> AwsError {
    refused(Origin::missing(arn), "DaemonNotFoundException", message)
}

pub(crate) fn time_key(at: Millis) -> String {
    format!("{at:016x}")
}

impl Daemon {
    /// The daemon with an ARN, unless its deletion is complete.
    pub(crate) fn load(query: &Query<'_>, arn: &str) -> Result<Option<Self>, AwsError> {
        let daemon = query.state.document::<Self>(query.scope, arns::path(query.scope, arns::DAEMON, arn)?);
        Ok(daemon.filter(Self::exists))
    }

    /// Like [`Self::load`], for a daemon that must exist.
    pub(crate) fn find(query: &Query<'_>, arn: &str) -> Result<Self, AwsError> {
        Self::load(query, arn)?.ok_or_else(|| not_found(arn, "Daemon not found."))
    }

    /// The daemons of a cluster, by name.
    pub(crate) fn of_cluster(state: &State, scope: &Scope, cluster: &str) -> Vec<Self> {
        state.documents::<Self>(scope, &format!("{cluster}/")).into_iter().filter(Self::exists).collect()
    }

    pub(crate) fn exists(&self) -> bool {
        self.forget_at.is_none()
    }

    pub(crate) fn status(&self) -> DaemonStatus {
        if self.target.is_some() { DaemonStatus::Active } else { DaemonStatus::DeleteInProgress }
    }

    pub(crate) fn path(&self) -> String {
        format!("{}/{}", self.cluster, self.name)
    }

    /// The path of a revision, a deployment or a placement. An empty id gives the prefix of all of them.
    pub(crate) fn path_of(&self, id: &str) -> String {
        format!("{}/{}/{id}", self.cluster, self.name)
    }

    pub(crate) fn arn(&self, scope: &Scope) -> String {
        arns::arn(scope, arns::DAEMON, &self.path())
    }

    pub(crate) fn cluster_arn(&self, scope: &Scope) -> String {
        arns::arn(scope, arns::CLUSTER, &self.cluster)
    }

    pub(crate) fn cluster_id(&self, state: &State, scope: &Scope) -> Option<ClusterId> {
        Some(state.cluster_by_name(state.scope_id(scope)?, &self.cluster)?.id)
    }

    pub(crate) fn deployment_arn(&self) -> Option<String> {
        self.deployment.as_ref().map(|deployment| deployment.arn.clone())
    }

    pub(crate) fn is_deploying(&self) -> bool {
        self.deployment.as_ref().is_some_and(|deployment| deployment.ended_at.is_none())
    }

    /// The capacity providers whose new instances get the daemon.
    pub(crate) fn providers(&self) -> &[String] {
        self.target.as_ref().map_or(&[], |revision| revision.providers.as_slice())
    }

    pub(crate) fn covers(&self, provider: Option<&str>) -> bool {
        self.providers().iter().any(|name| Some(name.as_str()) == provider)
    }

    pub(crate) fn is_target(&self, revision_arn: &str) -> bool {
        self.target.as_ref().is_some_and(|revision| revision.arn == revision_arn)
    }

    /// The deployments before the latest, the newest first.
    pub(crate) fn history(&self, state: &State, scope: &Scope) -> Vec<Deployment> {
        let mut history = state.documents::<Deployment>(scope, &arns::arn(scope, arns::DEPLOYMENT, &self.path_of("")));
        history.sort_by_key(|deployment| std::cmp::Reverse(deployment.number));
        history
    }

    /// Removes the daemon with all its documents.
    pub(crate) fn remove(&self, apply: &mut Apply<'_>) {
        let scope = apply.scope;
        let prefix = self.path_of("");
        remove_all::<Placement>(apply, &prefix);
        remove_all::<Revision>(apply, &arns::arn(scope, arns::REVISION, &prefix));
        remove_all::<Deployment>(apply, &arns::arn(scope, arns::DEPLOYMENT, &prefix));
        apply.remove_document::<Metadata>(scope, &self.path());
        apply.remove_document::<Self>(scope, &self.path());
    }
}

fn remove_all<D: Document>(apply: &mut Apply<'_>, prefix: &str) {
    for name in apply.state.names_of::<D>(apply.scope, prefix, |_| true) {
        apply.remove_document::<D>(apply.scope, &name);
    }
}

impl Revision {
    /// The `startedBy` of the revision's tasks.
    pub(crate) fn started_by(&self) -> String {
        format!("ecs-daemon/{}", short_name(&self.arn))
    }

    pub(crate) fn provider_arns(&self, scope: &Scope) -> Vec<String> {
        self.providers.iter().map(|name| arns::arn(scope, arns::PROVIDER, name)).collect()
    }
}
