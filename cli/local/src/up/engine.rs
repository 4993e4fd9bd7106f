//! Chooses between Docker and simulated containers, and explains the choice and the limits of the engine.

use std::io::ErrorKind;
use std::os::unix::fs::FileTypeExt as _;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use bollard::Docker;
use drydock_client::failure::Failure;
use drydock_node_agent::runtime::docker::location::{Engine, Location};
use drydock_node_agent::runtime::docker::{context, own_container, user};

use super::Runtime;
use super::console::Console;
use super::container::images;
use super::forwarder::Forwarder;
use super::layout::Layout;

/// The engine that is wanted, or `None` where containers are simulated.
///
/// # Errors
/// None is reachable, and nothing else will do.
pub async fn runtime(wanted: Runtime, console: &Console) -> Result<Option<Docker>, Failure> {
    if wanted == Runtime::Simulated {
        return Ok(None);
    }
    match user::engine().await {
        Ok(docker) => Ok(Some(docker)),
        Err(reason) if wanted == Runtime::Docker => {
            Err(Failure::Other(format!("no Docker engine is reachable: {}", diagnosis(&reason))))
        }
        Err(reason) => {
            console.line("no Docker engine is reachable: containers are simulated, so your images don't run");
            console.line(&format!("reason: {}", diagnosis(&reason)));
            Ok(None)
        }
    }
}

/// The client library's error names neither the socket nor the cause.
pub(crate) fn diagnosis(reason: &str) -> String {
    let context::Selection { host, source } = match context::selection() {
        Ok(selection) => selection,
        Err(problem) => return problem,
    };
    let error = host.strip_prefix("unix://").and_then(|path| UnixStream::connect(path).err());
    if error.as_ref().is_some_and(|error| error.kind() != ErrorKind::PermissionDenied)
        && let Some(other) = other_socket()
    {
        let other = other.display();
        return format!("{host} ({source}) can't be used, but there is another engine: set DOCKER_HOST=unix://{other}");
    }
    let advice = match error.map(|error| error.kind()) {
        Some(ErrorKind::NotFound) if own_container::id().is_some() => {
            "doesn't exist; start this container with -v /var/run/docker.sock:/var/run/docker.sock"
        }
        Some(ErrorKind::NotFound) => "doesn't exist; start Docker, or select its context with `docker context use`",
        Some(ErrorKind::PermissionDenied) => {
            "is closed to this user; join the socket's group, usually `docker`, and log in again"
        }
        Some(ErrorKind::ConnectionRefused) => "refuses connections; start Docker",
        _ => return format!("{host} ({source}) can't be used: {reason}"),
    };
    format!("{host} ({source}) {advice}")
}

/// A socket of Podman or of rootless Docker that exists. Neither sets Docker's default by itself.
fn other_socket() -> Option<PathBuf> {
    let of_user = std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from).into_iter();
    let of_user = of_user.flat_map(|folder| [folder.join("docker.sock"), folder.join("podman/podman.sock")]);
    // Connecting would start a service that systemd holds in reserve.
    let is_socket = |path: &PathBuf| path.metadata().is_ok_and(|file| file.file_type().is_socket());
    let selected = context::selection().ok()?.host;
    let is_other = |path: &PathBuf| selected.strip_prefix("unix://").map(Path::new) != Some(path);
    of_user.chain(["/run/podman/podman.sock".into()]).filter(is_other).find(is_socket)
}

/// Where the engine's containers are.
///
/// # Errors
/// The engine doesn't respond.
pub async fn locate(docker: &Docker) -> Result<Location, Failure> {
    let engine = Engine::inspect(docker).await;
    engine.map(Engine::location).map_err(|error| Failure::Other(format!("Docker doesn't describe itself: {error}")))
}

/// Whether a cluster in Drydock's image would reach the tasks that a cluster on this machine can't. Its port would be published on the
/// engine's machine, which a development container doesn't reach.
pub(crate) fn is_helped_by_image(location: Location) -> bool {
    matches!(location, Location::Rootless | Location::VirtualMachine) && own_container::id().is_none()
}

/// Whether a new cluster should run in Drydock's image. Without that image it runs on the machine, which is enough for some stacks.
pub async fn needs_image(wanted: Runtime) -> bool {
    if wanted == Runtime::Simulated {
        return false;
    }
    let Ok(docker) = user::engine().await else { return false };
    locate(&docker).await.is_ok_and(is_helped_by_image) && images::resolve(images::LOCAL).is_ok()
}

/// Why load balancers can't reach tasks.
pub(crate) const fn obstacle(location: Location) -> Option<&'static str> {
    Some(match location {
        Location::Here => return None,
        Location::AroundThisContainer => "this container is on Docker's bridge",
        Location::Rootless => "a rootless engine has a network of its own",
        Location::VirtualMachine => "Docker's network isn't this machine's, as with Docker Desktop",
        Location::Remote => "Docker is reached by TCP, and may be on another machine",
    })
}

/// Whose cluster is starting. Each has its own way into Drydock's image.
#[derive(Debug, Clone, Copy)]
pub enum Owner {
    /// `drydock up`.
    User,
    /// `drydock dev`.
    Project,
    /// `drydock ci`.
    Job,
}

fn warning(location: Location, owner: Owner) -> Option<String> {
    let reason = obstacle(location)?;
    let (verb, remedy) = match (location, owner) {
        (Location::AroundThisContainer, _) => ("may not", "Start it with --network host, or run Drydock's own image"),
        (Location::Remote, _) => ("may not", "Run Drydock on Docker's machine"),
        (_, Owner::User) => ("can't", "`drydock up --image` runs the cluster beside its tasks"),
        (_, Owner::Project) => (
            "can't",
            "Get Drydock's image (`drydock doctor` says how), remove this cluster with `drydock down --volumes`, and run \
             `drydock dev` again",
        ),
        (_, Owner::Job) => ("can't", "Use an engine that runs as root on this machine"),
    };
    Some(format!(
        "note: {reason}, so load balancers {verb} reach awsvpc tasks, which include all of Fargate's. {remedy}"
    ))
}

/// What listens on tasks' ports, where several agents would take them from each other.
///
/// # Errors
/// It can't start.
pub fn forwarder(location: Option<Location>, layout: &Layout) -> Result<Option<Forwarder>, Failure> {
    (location == Some(Location::Here) && layout.instances > 1).then(Forwarder::start).transpose()
}

/// Like [`locate`], for a cluster that is starting, with the warning. `None` if containers are simulated.
///
/// # Errors
/// The engine doesn't respond.
pub async fn announce(docker: Option<&Docker>, owner: Owner, console: &Console) -> Result<Option<Location>, Failure> {
    let Some(docker) = docker else { return Ok(None) };
    let location = locate(docker).await?;
    warning(location, owner).iter().for_each(|line| console.line(line));
    Ok(Some(location))
}
