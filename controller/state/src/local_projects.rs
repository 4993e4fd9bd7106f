//! The projects of `drydock dev`, as far as they decide how many tasks a service runs. `drydock-access` writes them.

use std::sync::LazyLock;

use drydock_model::arn::Scope;
use drydock_model::local::{Count, owners};
use drydock_model::status::ServiceStatus;
use drydock_proto::control::LocalProject;
use drydock_proto::state::LocalProjectRow;

use crate::query::Query;
use crate::row::ServiceRow;
use crate::{Document, State};

/// The scope of the documents that belong to no region or account.
pub static GLOBAL: LazyLock<Scope> =
    LazyLock::new(|| Scope { region: "aws-global".to_owned(), account: "drydock".to_owned() });

impl Document for LocalProjectRow {
    const KIND: &'static str = "dev:project";
}

impl State {
    /// All projects, in the order of their names.
    #[must_use]
    pub fn local_projects(&self) -> Vec<LocalProject> {
        self.documents::<LocalProjectRow>(&GLOBAL, "").into_iter().filter_map(|row| row.project).collect()
    }

    /// Whether `drydock dev` uses the cluster.
    #[must_use]
    pub fn has_local_projects(&self) -> bool {
        self.count_documents::<LocalProjectRow>(&GLOBAL, "") > 0
    }

    /// Whether `drydock dev` is deploying. It says only afterwards which resources are stand-ins or rest on guesses.
    #[must_use]
    pub fn has_deploying_project(&self) -> bool {
        self.local_projects().iter().any(|project| project.is_deploying)
    }

    /// The number of tasks that the scheduler keeps. It is the desired count, unless a project overrides it. The stack's tools, the
    /// checks of the configuration and rehearsals keep reading the desired count.
    #[must_use]
    pub fn scheduled_count(&self, service: &ServiceRow) -> u32 {
        self.local_count(service).map_or(service.desired_count, |count| count.steady + count.extra)
    }

    /// Whether a project of `drydock dev` has deployed the service.
    #[must_use]
    pub fn is_in_local_project(&self, service: &ServiceRow) -> bool {
        self.has_local_projects()
            && self
                .revision(service.target_key())
                .is_some_and(|revision| !owners(&self.local_projects(), &revision.definition.family).is_empty())
    }

    fn local_count(&self, service: &ServiceRow) -> Option<Count> {
        if !self.has_local_projects() || service.status != ServiceStatus::Active || service.is_daemon() {
            return None;
        }
        let of_task_set = self.task_sets(service.key).find(|set| !set.draining).map(|set| set.revision);
        let revision = self.revision(service.key.revision(of_task_set.unwrap_or(service.target_revision)))?;
        let definition = &self.definition(&revision.definition)?.document;
        let cluster = self.cluster(service.key.cluster)?;
        let arn = Query::new(self, self.scope(cluster.scope)?).arns(cluster).service(&service.name);
        Some(Count::of(&self.local_projects(), definition, &arn, service.desired_count))
    }
}
