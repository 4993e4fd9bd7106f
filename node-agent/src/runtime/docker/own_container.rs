//! The container in which the agent itself runs, and where the engine's machine has that container's files.

use std::path::{Path, PathBuf};

use bollard::Docker;
use bollard::errors::Error;
use bollard::models::{ContainerCreateBody, ContainerInspectResponse, HealthConfig, HostConfig};

use super::connection;

/// The agent's container.
#[derive(Debug)]
pub struct OwnContainer {
    pub(crate) id: String,
    /// The network mode, if it names a namespace that other containers can name too.
    network: Option<String>,
    image: Option<String>,
    mounts: Vec<Mounted>,
}

#[derive(Debug)]
struct Mounted {
    inside: PathBuf,
    /// A tmpfs has no path on the engine's machine.
    outside: Option<PathBuf>,
}

impl OwnContainer {
    /// `None` if the agent doesn't run in a container of this engine.
    pub(crate) async fn find(docker: &Docker) -> Result<Option<Self>, Error> {
        let Some(id) = &id() else { return Ok(None) };
        match connection::inspect(docker, id, None).await {
            Ok(seen) => Ok(Some(Self::new(id, seen))),
            Err(Error::DockerResponseServerError { status_code: 404, .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// From what the engine says about the container.
    #[must_use]
    pub fn new(id: &str, seen: ContainerInspectResponse) -> Self {
        let host = seen.host_config.unwrap_or_default();
        let mut mounts = Vec::new();
        for mount in seen.mounts.into_iter().flatten() {
            let Some(inside) = mount.destination.map(PathBuf::from) else { continue };
            // Docker reports a volume's root even if only a part of the volume is mounted.
            let mut requests = host.mounts.iter().flatten();
            let request = requests.find(|request| request.target.as_deref().map(Path::new) == Some(inside.as_path()));
            let subpath = request.and_then(|request| request.volume_options.as_ref()?.subpath.as_deref());
            let source = mount.source.filter(|source| !source.is_empty());
            mounts
                .push(Mounted { inside, outside: source.map(|source| Path::new(&source).join(subpath.unwrap_or(""))) });
        }
        mounts.extend(host.tmpfs.iter().flatten().map(|(path, _)| Mounted { inside: path.into(), outside: None }));
        let network = host.network_mode.filter(|mode| mode == "host" || mode.starts_with("ns:"));
        Self { id: id.to_owned(), network, image: seen.image, mounts }
    }

    /// The network mode by which another container shares this one's network.
    pub(crate) fn network_mode(&self) -> String {
        self.network.clone().unwrap_or_else(|| format!("container:{}", self.id))
    }

    /// Whether it has joined the namespace of rootless Podman's bridges, where published ports aren't open.
    pub(crate) fn is_among_bridges(&self) -> bool {
        self.network.as_ref().is_some_and(|mode| mode != "host")
    }

    /// The engine's path for one of this container's absolute paths. `None` if the path is in no volume or bind mount.
    #[must_use]
    pub fn outside(&self, path: &Path) -> Option<PathBuf> {
        // A link may lead into another mount. The end of the path needn't exist yet.
        let resolve = |ancestor: &Path| Some(ancestor.canonicalize().ok()?.join(path.strip_prefix(ancestor).ok()?));
        let path = path.ancestors().find_map(resolve)?;
        let candidates = self.mounts.iter().filter(|mount| path.starts_with(&mount.inside));
        let innermost = candidates.max_by_key(|mount| mount.inside.components().count())?;
        let rest = path.strip_prefix(&innermost.inside).ok()?;
        Some(innermost.outside.as_ref()?.join(rest).components().collect())
    }

    /// The request for another container that has this container's image and volumes.
    #[must_use]
    pub fn sibling(&self, command: Vec<String>, host: HostConfig) -> ContainerCreateBody {
        ContainerCreateBody {
            image: self.image.clone(),
            entrypoint: Some(command),
            healthcheck: Some(HealthConfig { test: Some(vec!["NONE".to_owned()]), ..Default::default() }),
            host_config: Some(HostConfig { volumes_from: Some(vec![self.id.clone()]), ..host }),
            ..Default::default()
        }
    }
}

/// The id of the container in which this process runs.
#[must_use]
pub fn id() -> Option<String> {
    id_in(&std::fs::read_to_string("/proc/self/mountinfo").ok()?).map(str::to_owned)
}

/// The file that Docker mounts as /etc/hostname has the container's id in its path. If Docker itself runs in a container, the id of a
/// volume may come before that.
fn id_in(mountinfo: &str) -> Option<&str> {
    let line = mountinfo.lines().find(|line| line.split(' ').nth(4) == Some("/etc/hostname"))?;
    let source = line.split(' ').nth(3)?;
    source.rsplit('/').find(|part| part.len() == 64 && part.bytes().all(|byte| byte.is_ascii_hexdigit()))
}
