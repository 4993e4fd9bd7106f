//! `drydock down`: stops the cluster of a data folder, and removes the containers that a killed run has left.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use bollard::Docker;
use clap::Args;
use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_client::local_cluster;
use drydock_client::output::Screen;
use drydock_client::output::reminder::{Reminder, waiting_for};
use drydock_client::output::words::times;
use drydock_node_agent::runtime::docker::user;
use drydock_node_agent::{helper, leftovers};
use drydock_proto::control::ListLocalProjectsRequest;

use super::console::Console;
use super::container::detached::Volume;
use super::holder::{self, Holder};
use super::layout::{DataDir, LAYOUT_FILE, LOCK_FILE};
use super::{clean, erase};
use crate::projects::registry::Registry;
use crate::projects::{self, Place};

/// The wait for the cluster's processes, which is well above their own grace periods. Then the command fails.
const STOP_MAX: Duration = Duration::from_secs(180);
const POLL: Duration = Duration::from_millis(100);

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Also removes the cluster's data: all resources, databases, files, pushed images and logs, of all projects that use it.
    #[arg(short, long)]
    volumes: bool,
    /// The folder that was given to `drydock up` [default: that of this folder's project, or ~/.local/share/drydock/up].
    #[arg(long, value_name = "FOLDER")]
    data_dir: Option<PathBuf>,
    /// Selects the cluster of `up --image`, or with =false the cluster without a container [default: the one that runs or has data].
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    image: Option<bool>,
    /// Only removes files. The command runs itself like this in a container, while it holds the folder's lock.
    #[arg(long, hide = true, requires_all = ["volumes", "data_dir"])]
    only_files: bool,
}

/// Runs the command.
///
/// # Errors
/// The cluster doesn't stop in time, or something can't be removed.
pub async fn run(mut arguments: Arguments, screen: Screen) -> Result<(), Failure> {
    if arguments.data_dir.is_none() && !(arguments.image == Some(true) && projects::image_is_separate()) {
        arguments.data_dir = choose_folder(arguments.volumes, &screen).await?;
    }
    let folder = arguments.data_dir.clone().map_or_else(local_cluster::default_path, Ok)?;
    let own_cluster = projects::cluster_in(&folder);
    let is_shared = local_cluster::default_path().is_ok_and(|shared| projects::is_same_folder(&shared, &folder));
    let removes_data = arguments.volumes && !arguments.only_files;
    Box::pin(take_down(arguments, screen)).await?;
    // With --image, the folder may still have another cluster.
    if !removes_data || folder.join(LAYOUT_FILE).exists() {
        return Ok(());
    }
    match own_cluster {
        Some(cluster) => crate::projects::forget::own_cluster(&cluster).await,
        None if is_shared => crate::projects::forget::sharers(),
        None => Ok(()),
    }
}

/// The data folder that the command means here, or `None` for the shared cluster.
async fn choose_folder(removes_data: bool, screen: &Screen) -> Result<Option<PathBuf>, Failure> {
    let registry = Registry::read()?;
    if let Place::Started { project, .. } = Place::here(&registry)? {
        return project.cluster.as_ref().map(|cluster| cluster.data_dir()).transpose();
    }
    if removes_data && let Some(reason) = objection_to_removal(&registry).await? {
        let down = projects::down_command(&local_cluster::default_path()?);
        return Err(Failure::Usage(format!(
            "this project has no cluster, and {reason}. `{down} --volumes` removes the shared cluster"
        )));
    }
    // A project's data is only removed from its own folder, or by name.
    let chosen = projects::cluster_by_default(&registry).await?.filter(|_| !removes_data);
    for (project, cluster) in registry.own_clusters() {
        if chosen.is_none_or(|chosen| chosen.id != cluster.id) {
            let down = projects::down_command(&cluster.data_dir()?);
            screen.note(&format!(
                "note: the cluster of {} is left as it is; use `{down}` for it",
                project.folder.display()
            ));
        }
    }
    chosen.map(|cluster| cluster.data_dir()).transpose()
}

/// Why the command probably doesn't mean the shared cluster's data, in a folder that has no cluster of its own.
async fn objection_to_removal(registry: &Registry) -> Result<Option<String>, Failure> {
    let is_project = |folder: &PathBuf| matches!(Place::of(folder, registry), Place::Unstarted);
    let Some(here) = std::env::current_dir().ok().filter(is_project) else { return Ok(None) };
    if here.ancestors().any(|folder| registry.emptied.contains(folder)) && projects::has_data(None).await? {
        return Ok(Some("its own was already removed".to_owned()));
    }
    let mut owners: Vec<PathBuf> = registry.sharers().map(|project| project.folder.clone()).collect();
    // Only the cluster knows the projects of release 0.4.0. A cluster that doesn't respond must still be removable.
    if owners.is_empty()
        && let Some(endpoint) = projects::running_endpoint(None).await?
        && let Ok(response) = Client::new(&endpoint, true)?.ask(Kind::Read, ListLocalProjectsRequest {}).await
        && !response.projects.iter().any(|project| here.starts_with(&project.folder))
    {
        owners.extend(response.projects.into_iter().map(|project| project.folder.into()));
    }
    Ok(owners.first().map(|owner| format!("the shared cluster has the data of {}", owner.display())))
}

/// Stops a cluster without a look at the projects. The default is the shared cluster.
pub async fn stop_cluster(data_dir: Option<PathBuf>, volumes: bool, screen: Screen) -> Result<(), Failure> {
    let image = Some(projects::is_in_container(data_dir.as_deref()));
    Box::pin(take_down(Arguments { volumes, data_dir, image, only_files: false }, screen)).await
}

async fn take_down(arguments: Arguments, screen: Screen) -> Result<(), Failure> {
    let console = Console::new(&screen);
    let folder = arguments.data_dir.clone().map_or_else(local_cluster::default_path, Ok)?;
    if arguments.only_files {
        return erase::remove_data(&folder);
    }
    let volume = Volume::of(arguments.data_dir.as_deref())?;
    if waiting_for("Docker", is_in_container(&arguments, &folder, &volume)).await? {
        return volume.down(arguments.volumes, &console).await;
    }
    let unreadable = || Failure::system(format!("can't read {}", folder.display()));
    if !folder.join(LOCK_FILE).try_exists().map_err(unreadable())? {
        console.line(&format!("there is no cluster in {}, so nothing was changed", folder.display()));
        return Ok(());
    }
    let folder = folder.canonicalize().map_err(unreadable())?;
    stop(&folder, &console).await?;
    let _lock = DataDir::open(&folder)?;
    let _reminder = Reminder::start("the cluster's leftovers to be removed");
    // A cluster of simulated containers needs no engine.
    let engine = user::engine().await.ok();
    if let Some(docker) = &engine {
        remove_leftovers(docker, &folder, arguments.volumes, &console).await?;
        if arguments.volumes {
            let removal = leftovers::remove_kept_volumes(docker, &folder, &clean::agents(&folder)?).await;
            removal.map_err(|error| Failure::Other(error.to_string()))?;
        }
    }
    if !arguments.volumes {
        console.line(&format!("stopped; data is kept in {}", folder.display()));
        return Ok(());
    }
    remove_data(&folder, engine.as_ref(), &console).await?;
    let rest = match erase::remove_folder(&folder)? {
        true => "",
        false if erase::keeps_key(&folder) => ", and kept secrets.key, which its backups need",
        false => ", and kept the folder with any other files",
    };
    console.line(&format!("stopped; removed the cluster's data in {}{rest}", folder.display()));
    Ok(())
}

/// A running cluster comes before a stopped one. Without Docker, there is only the folder.
async fn is_in_container(arguments: &Arguments, folder: &Path, volume: &Volume) -> Result<bool, Failure> {
    if let Some(choice) = arguments.image.or(projects::is_in_container(arguments.data_dir.as_deref()).then_some(true)) {
        return Ok(choice);
    }
    let folder_has_data = folder.join(LAYOUT_FILE).exists();
    let volume_has_data = matches!(volume.image().await, Ok(Some(_)));
    if arguments.volumes && folder_has_data && volume_has_data {
        return Err(Failure::Usage(format!(
            "both {} and a Docker volume have a cluster's data: add --image=false for the folder, or --image for the volume",
            folder.display()
        )));
    }
    if Holder::of(folder).is_some() {
        return Ok(false);
    }
    let has_container = volume.containers(&["--all"]).await.is_ok_and(|ids| !ids.is_empty());
    Ok(has_container || (volume_has_data && !folder_has_data))
}

/// The children of a killed supervisor stop by themselves, so they are only waited for.
async fn stop(folder: &Path, console: &Console) -> Result<(), Failure> {
    if let Some(holder) = Holder::of(folder) {
        holder.ask_to_stop()?;
        console.line("stopping the cluster; each container has its stopTimeout to exit");
    }
    let reminder = Reminder::start("the cluster to stop");
    let deadline = Instant::now() + STOP_MAX;
    loop {
        let mut running = holder::children(folder);
        // The controllers stop last, so they hold nothing up while others run.
        if running.iter().any(|name| !name.starts_with("controller-")) {
            running.retain(|name| !name.starts_with("controller-"));
        }
        let names = match Holder::of(folder) {
            _ if !running.is_empty() => running.join(", "),
            Some(holder) => format!("`drydock up` (process {})", holder.process.as_raw_nonzero()),
            None => return Ok(()),
        };
        if Instant::now() >= deadline {
            return Err(Failure::Wait(format!("{names} didn't stop within {} s", STOP_MAX.as_secs())));
        }
        reminder.update(format!("{names} to stop"));
        tokio::time::sleep(POLL).await;
    }
}

async fn remove_leftovers(
    docker: &Docker,
    folder: &Path,
    with_volumes: bool,
    console: &Console,
) -> Result<(), Failure> {
    let agents = clean::agents(folder)?;
    if agents.is_empty() {
        return Ok(());
    }
    let removal = if with_volumes {
        leftovers::remove(docker, &agents).await.map(|removed| removed.containers)
    } else {
        leftovers::remove_containers(docker, &agents).await
    };
    let containers = removal.map_err(|error| Failure::Other(error.to_string()))?;
    if !containers.is_empty() {
        let count = u32::try_from(containers.len()).unwrap_or(u32::MAX);
        console.line(&format!("removed {} that a killed run had left", times(count, "container")));
    }
    Ok(())
}

async fn remove_data(folder: &Path, engine: Option<&Docker>, console: &Console) -> Result<(), Failure> {
    let failure = match erase::remove_data(folder) {
        Err(Failure::System { doing, source }) if source.kind() == std::io::ErrorKind::PermissionDenied => {
            Failure::System { doing, source }
        }
        result => return result,
    };
    let Some(docker) = engine else {
        return Err(Failure::Other(format!(
            "{failure}. Start Docker, which can remove the files that containers created"
        )));
    };
    console.line("removing the files that containers created");
    let removal = helper::run_as_root(docker, &["down", "--volumes", "--only-files", "--data-dir"], folder).await;
    removal.map_err(Failure::system(format!("{failure}. A container couldn't remove it either")))?;
    // An engine in a virtual machine may have seen another folder.
    erase::remove_data(folder)
}
