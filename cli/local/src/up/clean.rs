//! `drydock up --clean`: removes what runs left that were killed, and says what that was. Touches Docker, by our labels and
//! names, and what was set aside in the data folder; the cluster's own data stays.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use bollard::Docker;
use bollard::query_parameters::RemoveImageOptionsBuilder;
use drydock_client::failure::Failure;
use drydock_client::output::reminder::Reminder;
use drydock_commands::database::describe_files_in;
use drydock_node_agent::leftovers::{self, Removed};
use drydock_node_agent::runtime::docker::user::engine;

use super::console::Console;
use super::image::HELLO;
use super::layout::DataDir;

/// Agents whose supervisor was killed end by themselves, with their tasks: they get this long.
const AGENTS_MAX: Duration = Duration::from_secs(60);
/// Between two looks whether they have ended.
const AGENTS_LOOK: Duration = Duration::from_millis(200);
/// Images that we make, and nobody else.
const IMAGES: [&str; 2] = [HELLO, drydock_node_agent::runtime::docker::PAUSE_IMAGE];

/// Cleans up.
///
/// # Errors
/// A cluster runs in the folder, or something can't be removed.
pub async fn run(path: &Path, console: &Console) -> Result<(), Failure> {
    // Where there's no folder none is made.
    let held = if path.exists() { Some(DataDir::open(path)?) } else { None };
    let folders = held.as_ref().map(|data| folders(data.path())).transpose()?.unwrap_or_default();
    let agents = held.as_ref().map(|data| agents(data.path())).transpose()?.unwrap_or_default();
    let mut nothing = true;
    let mut tell = |what: &str, name: &str| {
        nothing = false;
        console.line(&format!("removed {what} {name}"));
    };
    match engine().await {
        Ok(docker) => {
            let Removed { containers, networks, volumes } = once_ended(&docker, &agents, console).await?;
            for (what, names) in [("container", containers), ("network", networks), ("volume", volumes)] {
                names.iter().for_each(|name| tell(what, name));
            }
            for image in IMAGES {
                if remove_image(&docker, image).await? {
                    tell("image", image);
                }
            }
        }
        Err(reason) => {
            console.line(&format!("no Docker engine is reachable ({reason}): only the data folder is looked at"))
        }
    }
    for folder in folders.iter().filter(|folder| is_set_aside(folder)) {
        if let Some(warning) = describe_files_in(&folder.join("volumes")) {
            console.line(&format!("kept the folder {}: {warning}", folder.display()));
            continue;
        }
        std::fs::remove_dir_all(folder).map_err(Failure::system(format!("can't remove {}", folder.display())))?;
        tell("folder", &folder.display().to_string());
    }
    if nothing {
        console.line("nothing was left");
    }
    Ok(())
}

/// The folders of controllers and agents, those that were set aside, too.
fn folders(path: &Path) -> Result<Vec<PathBuf>, Failure> {
    let entries = std::fs::read_dir(path).map_err(Failure::system(format!("can't read {}", path.display())))?;
    let mut folders: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).filter(|path| path.is_dir()).collect();
    folders.sort();
    Ok(folders)
}

/// The folders of agents that have joined a cluster.
///
/// # Errors
/// The folder can't be read.
pub fn agents(path: &Path) -> Result<Vec<PathBuf>, Failure> {
    Ok(folders(path)?.into_iter().filter(|folder| folder.join("identity.json").exists()).collect())
}

/// Whether another took its place: `controller-3.lost-1`.
fn is_set_aside(folder: &Path) -> bool {
    let name = folder.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    name.rsplit_once(".lost-").is_some_and(|(_, number)| number.parse::<u32>().is_ok())
}

/// Removes what is left in Docker, as soon as no agent runs any more.
async fn once_ended(docker: &Docker, agents: &[PathBuf], console: &Console) -> Result<Removed, Failure> {
    let _reminder = Reminder::start("the leftovers to be removed");
    await_agents(agents, console).await;
    leftovers::remove(docker, agents).await.map_err(|error| Failure::Other(error.to_string()))
}

/// Waits for the agents of a run that was killed. Whoever needs the folder of an agent that outlasts the wait reports that.
pub(super) async fn await_agents(folders: &[PathBuf], console: &Console) {
    let deadline = Instant::now() + AGENTS_MAX;
    for folder in folders {
        if leftovers::is_in_use(folder) {
            console.line(&format!("waiting for the agent of {}, which is ending", folder.display()));
        }
        while leftovers::is_in_use(folder) && Instant::now() < deadline {
            tokio::time::sleep(AGENTS_LOOK).await;
        }
    }
}

/// Removes an image unless it isn't there or a container has it.
async fn remove_image(docker: &Docker, image: &str) -> Result<bool, Failure> {
    use bollard::errors::Error::DockerResponseServerError as Refused;
    let options = RemoveImageOptionsBuilder::default().build();
    match docker.remove_image(image, Some(options), None).await {
        Ok(_) => Ok(true),
        Err(Refused { status_code: 404 | 409, .. }) => Ok(false),
        Err(error) => Err(Failure::Other(format!("can't remove the image {image}: {error}"))),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::is_set_aside;

    #[test]
    fn only_what_was_set_aside_is_a_leftover() {
        for (name, expected) in [
            ("controller-3.lost-1", true),
            ("agent-1.lost-12", true),
            ("controller-3", false),
            ("logs", false),
            ("mine.lost-and-found", false),
        ] {
            assert_eq!(is_set_aside(&Path::new("/x").join(name)), expected, "{name}");
        }
    }
}
