//! Which cluster a command means in the current folder. `drydock dev` assigns clusters to folders (`dev/cluster`), and the other commands
//! only look them up here.

pub mod built_images;
pub mod forget;
pub mod ports;
pub mod registry;
pub mod state;

use std::net::TcpStream;
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_client::local_cluster;
use drydock_client::options::Options;
use drydock_project::project::{COMPOSE_FILE_NAMES, FILE_NAMES, first_file};
use registry::{OwnCluster, Project, Registry};

use crate::up::container::detached::Volume;
use crate::up::holder;
use crate::up::layout::{LAYOUT_FILE, Layout};

/// What a folder belongs to.
pub enum Place<'a> {
    /// A project that has a cluster. `root` is its present folder.
    Started {
        /// The recorded project.
        project: &'a Project,
        /// The folder that now has its files.
        root: PathBuf,
    },
    /// A project that has no cluster yet.
    Unstarted,
    /// The folder belongs to no project.
    Outside,
}

impl<'a> Place<'a> {
    /// The place of the working directory.
    pub fn here(registry: &'a Registry) -> Result<Self, Failure> {
        if registry.projects.is_empty() {
            return Ok(Self::Outside);
        }
        // A shell may still be in a worktree that was removed. Its commands must not go to another project.
        let folder = std::env::current_dir().map_err(Failure::system("can't find the current folder"))?;
        Ok(Self::of(&folder, registry))
    }

    /// The nearest project wins, because a worktree may be inside another one.
    pub fn of(folder: &Path, registry: &'a Registry) -> Self {
        // Below a project file, a Compose file is only a part of that project.
        let has_project_file = folder.ancestors().any(|folder| first_file(folder, &FILE_NAMES).is_some());
        let names: &[&str] = if has_project_file { &FILE_NAMES } else { &COMPOSE_FILE_NAMES };
        let place = |folder: &Path| match registry.position(folder) {
            Some(index) => Some(Self::Started { project: &registry.projects[index], root: folder.to_owned() }),
            None => first_file(folder, names).map(|_| Self::Unstarted),
        };
        folder.ancestors().find_map(place).unwrap_or(Self::Outside)
    }
}

/// `None` also if the file is damaged, which `drydock up` reports.
pub fn stored_layout(data_dir: &Path) -> Option<Layout> {
    serde_json::from_slice(&std::fs::read(data_dir.join(LAYOUT_FILE)).ok()?).ok()
}

/// Whether a data folder only names the volume of a cluster in a container. The default is the shared cluster.
pub(crate) fn is_in_container(data_dir: Option<&Path>) -> bool {
    !crate::HAS_SERVERS || data_dir.and_then(cluster_in).is_some_and(|cluster| cluster.uses_image)
}

/// Whether a data folder's cluster exists. The default is the shared cluster.
pub async fn has_data(data_dir: Option<&Path>) -> Result<bool, Failure> {
    if is_in_container(data_dir) {
        return Volume::of(data_dir)?.exists().await;
    }
    Ok(data_dir.map_or_else(local_cluster::default_path, |folder| Ok(folder.to_owned()))?.join(LAYOUT_FILE).exists())
}

/// The endpoints of a data folder's cluster if it runs. The default is the shared cluster. An open port would prove nothing, because
/// another cluster may have taken it.
pub async fn running_endpoint(data_dir: Option<&Path>) -> Result<Option<String>, Failure> {
    if is_in_container(data_dir) {
        return Volume::of(data_dir)?.published_address().await;
    }
    let folder = data_dir.map_or_else(local_cluster::default_path, |folder| Ok(folder.to_owned()))?;
    Ok(stored_layout(&folder).filter(|_| holder::has_processes(&folder)).map(|layout| layout.api_addresses().join(",")))
}

/// Whether a flag or a variable names the cluster.
pub fn is_named(options: &Options) -> bool {
    options.endpoint.is_some() || drydock_client::login::named_path().is_some()
}

/// Adds the endpoint of the current folder's cluster, unless the user has named a cluster.
pub async fn direct(options: &Options) -> Result<Options, Failure> {
    if is_named(options) {
        return Ok(options.clone());
    }
    let registry = Registry::read()?;
    let endpoint = match Place::here(&registry)? {
        Place::Outside => None,
        Place::Started { project: Project { cluster: Some(cluster), .. }, .. } => Some(own_endpoint(cluster).await?),
        Place::Started { .. } => match running_endpoint(None).await? {
            None => avoid_first(&registry).await.map(|()| None)?,
            endpoint => endpoint,
        },
        Place::Unstarted => avoid_first(&registry).await.map(|()| None)?,
    };
    Ok(Options { endpoint, ..options.clone() })
}

async fn own_endpoint(cluster: &OwnCluster) -> Result<String, Failure> {
    if let Some(endpoint) = running_endpoint(Some(&cluster.data_dir()?)).await? {
        return Ok(endpoint);
    }
    let address = format!("127.0.0.1:{}", cluster.ports.api);
    if TcpStream::connect(&address).is_ok() {
        let reason = "this project's cluster is stopped, and another program has its port".to_owned();
        return Err(Failure::Unreachable { endpoints: address, reason });
    }
    // The command fails at its first request, if it needs one.
    Ok(address)
}

/// Fails if the default endpoint leads to another project's own cluster.
async fn avoid_first(registry: &Registry) -> Result<(), Failure> {
    let Some((project, cluster)) = registry.first() else { return Ok(()) };
    let Some(endpoints) = running_endpoint(Some(&cluster.data_dir()?)).await? else { return Ok(()) };
    let reason = format!(
        "the cluster there belongs to {}. `drydock dev` starts this project's cluster",
        project.folder.display()
    );
    Err(Failure::Unreachable { endpoints, reason })
}

/// The project's cluster that `up` and `down` mean without `--data-dir`.
pub(crate) fn cluster_here(registry: &Registry) -> Result<Option<&OwnCluster>, Failure> {
    Ok(match Place::here(registry)? {
        Place::Started { project, .. } => project.cluster.as_ref(),
        Place::Unstarted | Place::Outside => None,
    })
}

/// Whether `--image` means another cluster than that of the current folder's project.
pub(crate) fn image_is_separate() -> bool {
    // The option must work even if the registry is damaged.
    let is_in_container = |registry: Registry| Some(cluster_here(&registry).ok()??.is_in_container());
    crate::HAS_SERVERS && Registry::read().ok().and_then(is_in_container) != Some(true)
}

/// The running project's cluster that commands outside all projects reach, because it has the usual ports.
pub(crate) async fn cluster_by_default(registry: &Registry) -> Result<Option<&OwnCluster>, Failure> {
    let (Place::Outside, Some((_, cluster))) = (Place::here(registry)?, registry.first()) else { return Ok(None) };
    let is_alone = running_endpoint(None).await?.is_none();
    Ok(running_endpoint(Some(&cluster.data_dir()?)).await?.filter(|_| is_alone).map(|_| cluster))
}

/// Whether two paths lead to the same folder, which needn't exist.
pub(crate) fn is_same_folder(one: &Path, other: &Path) -> bool {
    one == other || one.canonicalize().is_ok_and(|one| other.canonicalize().is_ok_and(|other| one == other))
}

/// The project's cluster that has this data folder.
pub(crate) fn cluster_in(data_dir: &Path) -> Option<OwnCluster> {
    // `--data-dir` must work even if the registry is damaged.
    let mut clusters = Registry::read().ok()?.projects.into_iter().filter_map(|project| project.cluster);
    clusters.find(|cluster| cluster.data_dir().is_ok_and(|own| is_same_folder(&own, data_dir)))
}

/// The shortest command that stops a data folder's cluster from the current folder.
pub fn down_command(data_dir: &Path) -> String {
    let own = Registry::read().ok().and_then(|registry| cluster_here(&registry).ok()??.data_dir().ok());
    if own.is_some_and(|own| own == data_dir) {
        return "drydock down".to_owned();
    }
    let folder = data_dir.to_string_lossy();
    format!("drydock down --data-dir {}", shlex::try_quote(&folder).unwrap_or_else(|_| folder.clone()))
}

/// A note for each cluster whose project's folder is gone. Nothing is removed, because the folder may be on a disk that isn't mounted.
pub fn orphan_notes(registry: &Registry) -> Result<Vec<String>, Failure> {
    let orphans = registry.own_clusters().filter(|(project, _)| !project.folder.exists());
    let note = |(project, cluster): (&Project, &OwnCluster)| {
        let (folder, down) = (project.folder.display(), down_command(&cluster.data_dir()?));
        Ok(format!(
            "note: {folder} was moved or deleted, and still has a cluster. `{down} --volumes` removes that cluster"
        ))
    };
    orphans.map(note).collect()
}

/// Says which of the user's running clusters has a port, and how to stop it.
pub(crate) fn port_holder(port: u16) -> Option<String> {
    let registry = Registry::read().ok()?;
    let own =
        registry.own_clusters().map(|(project, cluster)| (project.folder.display().to_string(), cluster.data_dir()));
    own.chain([("`drydock up`".to_owned(), local_cluster::default_path())]).find_map(|(owner, folder)| {
        let folder = folder.ok().filter(|folder| holder::has_processes(folder))?;
        stored_layout(&folder)?.ports().iter().find(|(_, own)| *own == port)?;
        Some(format!("the cluster of {owner} has this port, and `{}` stops it", down_command(&folder)))
    })
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn a_folder_belongs_to_the_nearest_project() {
        let home = tempfile::tempdir().unwrap();
        let cases = [
            ("shop/drydock.yaml", "shop"),
            ("shop/tests/compose.yaml", "shop"),
            ("shop/tree/drydock.yml", "unstarted"),
            ("shop/tree/src/file", "unstarted"),
            ("blog/compose.yaml", "blog"),
            ("blog/src/file", "blog"),
            ("blog/tree/compose.yaml", "unstarted"),
            ("shopping/file", "outside"),
        ]
        .map(|(file, expected)| (home.path().join(file), expected));
        for (file, _) in &cases {
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, "").unwrap();
        }
        let projects = ["shop", "blog"].map(|name| Project::new(&home.path().join(name), name, None));
        let registry = Registry { projects: projects.into(), ..Registry::default() };
        for (file, expected) in cases {
            let found = match Place::of(file.parent().unwrap(), &registry) {
                Place::Started { project, .. } => project.name.as_str(),
                Place::Unstarted => "unstarted",
                Place::Outside => "outside",
            };
            assert_eq!(found, expected, "{}", file.display());
        }
    }
}
