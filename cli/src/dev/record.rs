//! The cluster's record of a project, and the folder with the tools' state for that cluster.

use std::fs::{DirBuilder, File, TryLockError};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use drydock_proto::control::{
    DeleteLocalProjectRequest, ListLocalProjectsRequest, LocalProject, PutLocalProjectRequest,
};
use tokio::sync::Mutex;

use super::plan::Plan;
use crate::client::{Client, Kind, client_token};
use crate::failure::Failure;
use crate::up::layout;

pub(super) struct Record {
    client: Client,
    /// The lock keeps writes in order.
    project: Mutex<LocalProject>,
    /// Whether the cluster had the project when this command began.
    pub(super) was_stored: bool,
    /// A cluster whose data was removed gives the project a new id, so its tools never see a state that describes other resources.
    pub(super) state_folder: PathBuf,
}

pub(super) fn projects_folder() -> Result<PathBuf, Failure> {
    Ok(layout::default_path()?.with_file_name("dev"))
}

async fn find(client: &Client, name: &str) -> Result<Option<LocalProject>, Failure> {
    let response =
        client.ask(Kind::Read, ListLocalProjectsRequest {}).await.map(Some).or_else(Failure::unless_unimplemented)?;
    let response = response.ok_or_else(|| {
        Failure::Other("the running cluster is too old for `drydock dev`: stop or upgrade it".to_owned())
    })?;
    Ok(response.projects.into_iter().find(|project| project.name == name))
}

impl Record {
    pub(super) async fn open(client: &Client, plan: &Plan) -> Result<Self, Failure> {
        let stored = find(client, &plan.name).await?;
        let was_stored = stored.is_some();
        let folder = plan.folder.display().to_string();
        let project = match stored {
            Some(project) if project.folder != folder && Path::new(&project.folder).exists() => {
                return Err(Failure::Usage(format!(
                    "the cluster already has a project {} from {}: set another `name`, or run `drydock dev --destroy` there",
                    project.name, project.folder
                )));
            }
            Some(project) => LocalProject { folder, ..project },
            None => LocalProject { name: plan.name.clone(), folder, state_id: client_token()?, ..Default::default() },
        };
        let state_folder = projects_folder()?.join(&plan.name).join(&project.state_id);
        Ok(Self { client: client.clone(), project: Mutex::new(project), was_stored, state_folder })
    }

    /// Keeps a second command from changing the project, until the file is dropped.
    pub(super) fn claim(&self) -> Result<File, Failure> {
        lock(
            &self.state_folder.with_file_name("dev.lock"),
            "another `drydock dev` is running this project: stop it first",
        )
    }

    /// Keeps `--plan` and a deployment from using the state folder at the same time.
    pub(super) fn lock_state(&self) -> Result<File, Failure> {
        lock(
            &self.state_folder.join("tools.lock"),
            "another `drydock dev` is planning or deploying this project: try again afterwards",
        )
    }

    pub(super) fn marker_path(&self) -> PathBuf {
        self.state_folder.with_file_name(super::unfinished::FILE_NAME)
    }

    pub(super) async fn get(&self) -> LocalProject {
        self.project.lock().await.clone()
    }

    /// Returns the project as it was before.
    pub(super) async fn update(&self, change: impl FnOnce(&mut LocalProject)) -> Result<LocalProject, Failure> {
        let mut project = self.project.lock().await;
        let mut successor = project.clone();
        change(&mut successor);
        self.client.ask(Kind::Idempotent, PutLocalProjectRequest { project: Some(successor.clone()) }).await?;
        Ok(std::mem::replace(&mut project, successor))
    }

    /// Gives up the claim to unknown families after a deployment has failed or was interrupted.
    pub(super) async fn end_deployment(&self) -> Result<(), Failure> {
        if self.get().await.is_deploying {
            self.update(|project| project.is_deploying = false).await?;
        }
        Ok(())
    }

    /// Fails if the cluster has stopped, or has lost the project in a reset.
    pub(super) async fn verify(&self) -> Result<(), Failure> {
        let project = self.get().await;
        match find(&self.client, &project.name).await? {
            Some(stored) if stored.state_id == project.state_id => Ok(()),
            _ => Err(Failure::Other("the cluster no longer has this project: run `drydock dev` again".to_owned())),
        }
    }

    pub(super) async fn delete(&self) -> Result<(), Failure> {
        self.client.ask(Kind::Idempotent, DeleteLocalProjectRequest { name: self.get().await.name }).await?;
        self.remove_state()
    }

    pub(super) fn remove_state(&self) -> Result<(), Failure> {
        std::fs::remove_dir_all(&self.state_folder)
            .map_err(Failure::system(format!("can't remove {}", self.state_folder.display())))
    }
}

fn lock(path: &Path, conflict: &str) -> Result<File, Failure> {
    let failure = || Failure::system(format!("can't use {}", path.display()));
    if let Some(folder) = path.parent() {
        DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(failure())?;
    }
    let file = File::create(path).map_err(failure())?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(Failure::Other(conflict.to_owned())),
        Err(TryLockError::Error(error)) => Err(failure()(error)),
    }
}
