//! The cluster's record of a project, and the folder with the tools' state for that cluster.

use std::fs::{DirBuilder, File, TryLockError};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_client::output::secrets;
use drydock_local::projects::registry::Project;
use drydock_local::projects::state;
use drydock_project::plan::Plan;
use drydock_proto::control::{
    DeleteLocalProjectRequest, ListLocalProjectsRequest, LocalProject, ProjectFacts, PutLocalProjectRequest,
};
use tokio::sync::Mutex;

use drydock_stacks::BUILD_LOCK;

const CLAIM_LOOK_PAUSE: Duration = Duration::from_secs(2);

pub(super) struct Record {
    client: Client,
    /// The lock keeps writes in order.
    project: Mutex<LocalProject>,
    /// Whether the cluster had the project when this command began.
    pub(super) was_stored: bool,
    /// A cluster whose data was removed gives the project a new id, so its tools never see a state that describes other resources.
    pub(super) state_folder: PathBuf,
    pub(super) cache_folder: PathBuf,
    /// The project's name in the cluster, which stays when its folder is renamed.
    pub(super) name: String,
    /// The middle part of its images' names.
    pub(super) image_scope: String,
    claim_path: PathBuf,
    marker_path: PathBuf,
}

pub(super) async fn list(client: &Client) -> Result<Vec<LocalProject>, Failure> {
    Ok(client.ask(Kind::Read, ListLocalProjectsRequest {}).await?.projects)
}

async fn find(client: &Client, name: &str) -> Result<Option<LocalProject>, Failure> {
    Ok(list(client).await?.into_iter().find(|project| project.name == name))
}

/// A second name would be no way out, because both stacks would then own the resources that have fixed names.
pub(super) fn refuse_namesake(stored: &LocalProject, plan: &Plan) -> Result<(), Failure> {
    let folder = Path::new(&stored.folder);
    if stored.name != plan.name || folder == plan.folder || !folder.exists() {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "the cluster already has a project {} from {}. Without --shared, --endpoint and DRYDOCK_ENDPOINT, a folder gets its own cluster",
        stored.name, stored.folder
    )))
}

impl Record {
    /// `registered` is absent if the user has named the cluster.
    pub(super) async fn open(client: &Client, plan: &Plan, registered: Option<&Project>) -> Result<Self, Failure> {
        let mut stored = find(client, &plan.name).await?;
        match (&stored, registered) {
            (Some(stored), None) => refuse_namesake(stored, plan)?,
            (None, Some(moved)) if moved.name_after_move.as_ref() == Some(&plan.name) => {
                stored = find(client, &moved.name).await?
            }
            _ => {}
        }
        let was_stored = stored.is_some();
        let folder = plan.folder.display().to_string();
        let project = match stored {
            Some(project) => LocalProject { folder, ..project },
            None => LocalProject {
                name: plan.name.clone(),
                folder,
                state_id: state::new_id(client).await?,
                ..Default::default()
            },
        };
        Ok(Self {
            client: client.clone(),
            was_stored,
            cache_folder: state::projects_folder()?,
            state_folder: state::projects_folder()?.join(&project.name).join(&project.state_id),
            name: project.name.clone(),
            image_scope: state::image_scope_of(&project),
            claim_path: state::file(&project, "dev.lock")?,
            marker_path: state::file(&project, super::unfinished::FILE_NAME)?,
            project: Mutex::new(project),
        })
    }

    /// Keeps a second command from changing the project, until the file is dropped.
    pub(super) fn claim(&self) -> Result<File, Failure> {
        lock(&self.claim_path, "another `drydock dev` is running this project: stop it first")
    }

    /// Keeps `--plan` and a deployment from using the state folder at the same time.
    pub(super) fn lock_state(&self) -> Result<File, Failure> {
        lock(
            &self.state_folder.join("tools.lock"),
            "another `drydock dev` is planning or deploying this project: try again afterwards",
        )
    }

    pub(super) fn marker_path(&self) -> PathBuf {
        self.marker_path.clone()
    }

    pub(super) async fn get(&self) -> LocalProject {
        self.project.lock().await.clone()
    }

    /// Returns the project as it was before.
    pub(super) async fn update(&self, change: impl FnOnce(&mut LocalProject)) -> Result<LocalProject, Failure> {
        let mut project = self.project.lock().await;
        let mut successor = project.clone();
        change(&mut successor);
        self.client
            .ask(Kind::Idempotent, PutLocalProjectRequest { project: Some(successor.clone()), facts: None })
            .await?;
        Ok(std::mem::replace(&mut project, successor))
    }

    /// Replaces what the cluster's checks know about the project's deployment.
    pub(super) async fn store_facts(&self, mut facts: ProjectFacts) -> Result<(), Failure> {
        let mask = secrets::mask();
        facts.findings.iter_mut().for_each(|finding| mask.hide_in_words(finding));
        facts.sensitive_values = mask.values().map(str::to_owned).collect();
        let project = self.project.lock().await;
        let request = PutLocalProjectRequest { project: Some(project.clone()), facts: Some(facts) };
        self.client.ask(Kind::Idempotent, request).await.map(drop)
    }

    /// Keeps services from being created, until the file is dropped and [`Self::note_build`] has been called.
    pub(super) fn lock_build(&self) -> Result<File, Failure> {
        let path = self.state_folder.join(BUILD_LOCK);
        let file = lock(&path, "another `drydock dev` is building this project")?;
        std::fs::write(&path, "unfinished").map_err(Failure::system(format!("can't write {}", path.display())))?;
        Ok(file)
    }

    /// Says that the images exist.
    pub(super) fn note_build(&self) -> Result<(), Failure> {
        let path = self.state_folder.join(BUILD_LOCK);
        if !path.exists() {
            return Ok(());
        }
        std::fs::write(&path, "").map_err(Failure::system(format!("can't write {}", path.display())))
    }

    /// Gives up the claim to unknown families after a deployment has failed or was interrupted.
    pub(super) async fn end_deployment(&self) -> Result<(), Failure> {
        if self.get().await.is_deploying {
            self.update(|project| project.is_deploying = false).await?;
        }
        Ok(())
    }

    /// Never returns. The leader ends the deployment of a command that has been silent, as after Ctrl-Z, so the claim is made again.
    pub(super) async fn keep_deploying(&self) -> ! {
        loop {
            tokio::time::sleep(CLAIM_LOOK_PAUSE).await;
            let is_lost = |stored: LocalProject| !stored.is_deploying;
            // The deployment itself reports a cluster that doesn't respond.
            if find(&self.client, &self.name).await.is_ok_and(|stored| stored.is_some_and(is_lost)) {
                drop(self.update(|_| {}).await);
            }
        }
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
