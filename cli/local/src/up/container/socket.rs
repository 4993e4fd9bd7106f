//! Chooses the path by which a container gets its engine's socket. The engine resolves that path on its own machine.

use std::path::Path;

use drydock_node_agent::runtime::docker::location::Engine;
use drydock_node_agent::runtime::docker::{context, own_container, user};

/// Where Docker Desktop, Colima, OrbStack, Rancher Desktop and Podman's machine have the socket, and where Drydock's image expects it.
pub(super) const USUAL: &str = "/var/run/docker.sock";
/// Names the path for a virtual machine that has it elsewhere, as Lima's rootless Docker does.
const OVERRIDE: &str = "DRYDOCK_ENGINE_SOCKET";

/// The socket of the selected engine, as that engine names it.
pub(super) async fn find() -> String {
    if let Some(path) = std::env::var(OVERRIDE).ok().filter(|path| !path.is_empty()) {
        return path;
    }
    // If the engine doesn't respond, `docker run` says so.
    let Ok(docker) = user::engine().await else { return USUAL.to_owned() };
    let is_here = Engine::inspect(&docker).await.is_ok_and(|engine| engine.is_on_this_machine);
    let host = context::selection().map(|selection| selection.host).unwrap_or_default();
    let Some(path) = host.strip_prefix("unix://").filter(|_| is_here) else { return USUAL.to_owned() };
    let Some(id) = own_container::id() else { return path.to_owned() };
    // A development container has mounted the socket from some other path, unless it has an engine of its own.
    match docker.inspect_container(&id, None).await {
        Ok(details) => {
            let outside = own_container::OwnContainer::new(&id, details).outside(Path::new(path));
            outside.map_or_else(|| USUAL.to_owned(), |path| path.display().to_string())
        }
        Err(_) => path.to_owned(),
    }
}
