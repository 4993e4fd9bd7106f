//! Chooses between Docker and simulated containers, and explains the choice.

use std::io::ErrorKind;
use std::os::unix::net::UnixStream;

use bollard::Docker;
use drydock_client::failure::Failure;
use drydock_node_agent::runtime::docker::{context, forwards, own_container, user};

use super::Runtime;
use super::console::Console;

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
fn diagnosis(reason: &str) -> String {
    let context::Selection { host, source } = match context::selection() {
        Ok(selection) => selection,
        Err(problem) => return problem,
    };
    let error = host.strip_prefix("unix://").and_then(|path| UnixStream::connect(path).err());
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

/// The engine's address, if its containers can open ports on this machine's network. Otherwise, says what won't work.
pub(super) async fn on_this_network(docker: &Docker, console: &Console) -> Option<String> {
    if forwards::reaches_containers(docker).await && !forwards::is_on_bridge(docker).await {
        return context::selection().ok().map(|selection| selection.host);
    }
    console.line(
        "note: Docker's network isn't this machine's, as with Docker Desktop, so load balancers may not reach awsvpc tasks. \
         `drydock up --image` runs the cluster beside its tasks",
    );
    None
}
