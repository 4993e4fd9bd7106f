//! The helper's container. It needs no image of its own: it mounts this program into the pause image, or uses the image and the volumes
//! of the container in which the agent itself runs.

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};

use bollard::Docker;
use bollard::models::{ContainerCreateBody, HostConfig, Mount, MountType};
use bollard::query_parameters::{
    CreateContainerOptionsBuilder, ListContainersOptionsBuilder, RemoveContainerOptionsBuilder,
};
use drydock_programs::Purpose;
use futures_util::TryStreamExt as _;

use crate::identity::random_hex;
use crate::runtime::docker::own_container::OwnContainer;
use crate::runtime::docker::{connection, pause};

/// The identity of the instance that a helper works for.
const LABEL_HELPER: &str = "drydock.helper";
/// To enter namespaces, to change their packet filters, to open them in /proc, to use the agent's folder, and to open port 80.
const CAPABILITIES: [&str; 5] = ["SYS_ADMIN", "NET_ADMIN", "SYS_PTRACE", "DAC_OVERRIDE", "NET_BIND_SERVICE"];
/// Where the helper finds this program and its socket's folder, unless the agent runs in a container.
const PROGRAM: &str = "/drydock";
const FOLDER: &str = "/helper";

/// Starts a helper in place of the instance's earlier one.
pub(super) async fn start(docker: &Docker, instance: &str, program: &Path, folder: &Path) -> io::Result<()> {
    remove(docker, instance).await?;
    let mut body = match OwnContainer::find(docker).await.map_err(io::Error::other)? {
        Some(agent) => beside(&agent, program, folder),
        None => on_machine(docker, program, folder).await?,
    };
    body.labels = Some(HashMap::from([(LABEL_HELPER.to_owned(), instance.to_owned())]));
    body.user = Some("0".to_owned());
    body.host_config = Some(HostConfig {
        pid_mode: Some("host".to_owned()),
        userns_mode: Some("host".to_owned()),
        cap_drop: Some(vec!["ALL".to_owned()]),
        cap_add: Some(CAPABILITIES.map(str::to_owned).into()),
        security_opt: Some(["apparmor=unconfined", "label=disable", "no-new-privileges"].map(str::to_owned).into()),
        readonly_rootfs: Some(true),
        auto_remove: Some(true),
        ..body.host_config.unwrap_or_default()
    });
    // The earlier helper keeps its name until Docker has removed it.
    let name = format!("drydock-helper-{:.12}", random_hex().map_err(io::Error::other)?);
    let options = CreateContainerOptionsBuilder::default().name(&name).build();
    let created = docker.create_container(Some(options), body).await.map_err(io::Error::other)?;
    docker.start_container(&created.id, None).await.map_err(io::Error::other)?;
    Ok(())
}

/// Removes the instance's helper, if there is one.
pub(super) async fn remove(docker: &Docker, instance: &str) -> io::Result<()> {
    let filters = HashMap::from([("label".to_owned(), vec![format!("{LABEL_HELPER}={instance}")])]);
    let options = ListContainersOptionsBuilder::default().all(true).filters(&filters).build();
    for id in connection::list(docker, options).await.map_err(io::Error::other)?.into_iter().filter_map(|one| one.id) {
        let options = RemoveContainerOptionsBuilder::default().force(true).build();
        // Docker refuses if it is already removing the container.
        drop(docker.remove_container(&id, Some(options)).await);
    }
    Ok(())
}

/// Runs this program to its end as root, in a container that has no network and can change only `folder`. The folder's path in the
/// container follows the arguments.
///
/// # Errors
/// Docker refuses, or the program fails.
pub async fn run_as_root(docker: &Docker, arguments: &[&str], folder: &Path) -> io::Result<()> {
    let mut body = on_machine(docker, &std::env::current_exe()?, folder).await?;
    body.entrypoint = Some([&[PROGRAM], arguments, &[FOLDER]].concat().into_iter().map(str::to_owned).collect());
    body.user = Some("0".to_owned());
    body.host_config = Some(HostConfig {
        network_mode: Some("none".to_owned()),
        userns_mode: Some("host".to_owned()),
        cap_drop: Some(vec!["ALL".to_owned()]),
        cap_add: Some(["DAC_OVERRIDE", "FOWNER"].map(str::to_owned).into()),
        security_opt: Some(["label=disable", "no-new-privileges"].map(str::to_owned).into()),
        readonly_rootfs: Some(true),
        ..body.host_config.unwrap_or_default()
    });
    let id = docker.create_container(None, body).await.map_err(io::Error::other)?.id;
    let running = async {
        docker.start_container(&id, None).await?;
        docker.wait_container(&id, None).try_next().await
    };
    let outcome = running.await;
    let options = RemoveContainerOptionsBuilder::default().force(true).build();
    outcome.and(docker.remove_container(&id, Some(options)).await).map_err(io::Error::other)
}

fn command(program: &Path, folder: &Path) -> Vec<String> {
    vec![program.display().to_string(), "network-helper".to_owned(), folder.display().to_string()]
}

fn beside(agent: &OwnContainer, program: &Path, folder: &Path) -> ContainerCreateBody {
    agent.sibling(
        command(program, folder),
        HostConfig { network_mode: Some(agent.network_mode()), ..Default::default() },
    )
}

async fn on_machine(docker: &Docker, program: &Path, folder: &Path) -> io::Result<ContainerCreateBody> {
    let bind = |source: &Path, target: &Path, read_only| Mount {
        typ: Some(MountType::BIND),
        source: Some(source.display().to_string()),
        target: Some(target.display().to_string()),
        read_only: Some(read_only),
        ..Default::default()
    };
    let libraries = shared_libraries().await?;
    let mut mounts = vec![bind(program, PROGRAM.as_ref(), true), bind(folder, FOLDER.as_ref(), false)];
    mounts.extend(libraries.iter().map(|library| bind(library, library, true)));
    let folders: Vec<String> = libraries.iter().filter_map(|path| Some(path.parent()?.display().to_string())).collect();
    Ok(ContainerCreateBody {
        image: Some(pause::ensure(docker).await.map_err(io::Error::other)?),
        entrypoint: Some(command(PROGRAM.as_ref(), FOLDER.as_ref())),
        env: Some(vec![format!("LD_LIBRARY_PATH={}", folders.join(":"))]),
        host_config: Some(HostConfig {
            network_mode: Some("host".to_owned()),
            mounts: Some(mounts),
            ..Default::default()
        }),
        ..Default::default()
    })
}

/// The shared libraries that this program needs, with the loader itself. The loader lists them when it finds this variable. A program
/// that is linked statically takes no notice, and prints its version.
///
/// # Errors
/// This program can't be run.
pub async fn shared_libraries() -> io::Result<Vec<PathBuf>> {
    let mut command = drydock_programs::async_command("/proc/self/exe", Purpose::Own);
    command.arg("version").env("LD_TRACE_LOADED_OBJECTS", "1").stdin(std::process::Stdio::null());
    Ok(parse_libraries(&String::from_utf8_lossy(&command.output().await?.stdout)))
}

/// Lines such as `libc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x…)` and `/lib64/ld-linux-x86-64.so.2 (0x…)`.
fn parse_libraries(listed: &str) -> Vec<PathBuf> {
    let path = |line: &str| {
        let (found, _) = line.trim().rsplit_once(" (0x")?;
        let found = found.split_once(" => ").map_or(found, |(_, path)| path);
        found.starts_with('/').then(|| PathBuf::from(found))
    };
    listed.lines().filter_map(path).collect()
}

#[cfg(test)]
mod tests {
    use super::parse_libraries;
    use std::path::Path;

    #[test]
    fn the_loaders_list_is_read() {
        let listed = "\tlinux-vdso.so.1 (0x00007ffd)\n\tlibgcc_s.so.1 => /lib/x86_64-linux-gnu/libgcc_s.so.1 (0x00007f)\n\
                      \tlibc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x00007f)\n\t/lib64/ld-linux-x86-64.so.2 (0x00007f)\n";
        let expected =
            ["/lib/x86_64-linux-gnu/libgcc_s.so.1", "/lib/x86_64-linux-gnu/libc.so.6", "/lib64/ld-linux-x86-64.so.2"];
        assert_eq!(parse_libraries(listed), expected.map(Path::new));
        assert!(parse_libraries("drydock 0.1.0\n").is_empty());
    }
}
