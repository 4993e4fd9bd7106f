//! Sends the finished request for a task's container to Docker. The container's name makes a repeated request harmless.

use std::sync::atomic::Ordering;

use bollard::models::ContainerCreateBody;
use bollard::query_parameters::CreateContainerOptionsBuilder;
use drydock_engine::{RuntimeError, TaskSpec};
use drydock_model::arn::short_name;

use super::complaints::Complaint;
use super::subpaths::{self, Subpaths};
use super::{
    DockerRuntime, LABEL_FOLDER, LABEL_INSTANCE, LABEL_TASK, Made, binds, connection, create, error, failed, volume,
};

impl DockerRuntime {
    /// Creates a container, or finds the one that an earlier try made.
    pub(crate) async fn create_named(
        &self,
        name: &str,
        task_arn: &str,
        mut body: ContainerCreateBody,
    ) -> Result<Made, RuntimeError> {
        body.labels.get_or_insert_default().insert(LABEL_FOLDER.to_owned(), self.place.clone());
        let options = Some(CreateContainerOptionsBuilder::default().name(name).build());
        let host = body.host_config.get_or_insert_default();
        let efs = self.settings.efs_folder.as_deref().and_then(|folder| std::path::absolute(folder).ok());
        let has_subpaths = self.docker.client_version().minor_version >= subpaths::API_MINOR_MIN;
        // Only a bind makes the directories that the agent can't reach.
        let efs = efs.filter(|all| has_subpaths && !binds::is_unmounted(self, all));
        let subpaths = efs.map(|all| Subpaths::of(host, &all));
        let postponed = binds::translate(self, host).await?;
        // A folder that is still to be moved counts as in use only while a bind names it.
        if let Some(subpaths) = subpaths.filter(|_| postponed.folders.is_empty()) {
            subpaths.confine(host, &volume::prefix(short_name(task_arn)), &volume::labels(self, task_arn));
        }
        host.storage_opt.take_if(|_| self.boundless.load(Ordering::Relaxed));
        let bound = host.storage_opt.is_some().then(|| body.clone());
        let mut created = self.docker.create_container(options.clone(), body).await;
        if let (
            Err(bollard::errors::Error::DockerResponseServerError { status_code: 400 | 500.., message }),
            Some(mut body),
        ) = (&created, bound)
        {
            // Each storage driver that can't bound a disk says so in its own words. What else is wrong shows again.
            body.host_config.get_or_insert_default().storage_opt = None;
            let boundless = self.docker.create_container(options, body).await;
            let is_for_good = Complaint::DiskUnbounded.is_in(message);
            if boundless.is_ok() && is_for_good && !self.boundless.swap(true, Ordering::Relaxed) {
                tracing::info!(message, "no container's disk is bounded");
            }
            created = boundless;
        }
        match created {
            Ok(created) => Ok(Made { id: created.id, is_new: true }),
            Err(error) if connection::is_name_taken(&error) => {
                self.existing(name, task_arn).await.map(|id| Made { id, is_new: false })
            }
            Err(error) => Err(self::error(&error)),
        }
    }

    /// Whether a container of a task was made by an agent of the first release, which this one has replaced since.
    pub(super) async fn is_named_as_released(&self, task: &TaskSpec, container: &str) -> bool {
        let [now, then] = [create::name(task, container), create::released_name(task, container)];
        let is_there = connection::inspect(&self.docker, &now, None).await.is_ok();
        !is_there && connection::inspect(&self.docker, &then, None).await.is_ok()
    }

    /// The container of that name, if it is this task's and this instance's.
    async fn existing(&self, name: &str, task_arn: &str) -> Result<String, RuntimeError> {
        let seen = connection::inspect(&self.docker, name, None).await.map_err(|error| self::error(&error))?;
        let labels = seen.config.and_then(|config| config.labels).unwrap_or_default();
        let ours = labels.get(LABEL_INSTANCE) == Some(&self.instance)
            && labels.get(LABEL_TASK).map(String::as_str) == Some(task_arn);
        match seen.id {
            Some(id) if ours => Ok(id),
            _ => Err(failed(format!("the container name {name} is taken"))),
        }
    }
}
