//! Turns the agent's paths in a container's request into paths of the engine's machine. The two differ when the agent runs in a
//! container. Paths outside the agent's folders come from task definitions, and already mean the engine's machine, as in ECS.

use std::path::{Path, PathBuf};

use bollard::models::{HostConfig, MountType, SystemInfo};
use drydock_engine::RuntimeError;

use super::adoption::{self, Postponed};
use super::own_container::OwnContainer;
use super::{DockerRuntime, firelens, machine_fault};

struct Translation<'a> {
    container: Option<&'a OwnContainer>,
    /// The agent's folders.
    folders: &'a [PathBuf],
    /// Those that only keep the tasks' own files, so that they work even if the agent can't see them.
    storage: &'a [PathBuf],
    /// The part of the storage that the agent fills itself.
    functions: Option<PathBuf>,
    /// The folders whose files are still at the untranslated path.
    postponed: &'a [PathBuf],
    has_selinux: bool,
}

/// Whether the engine confines containers with SELinux.
pub(super) fn has_selinux(engine: &SystemInfo) -> bool {
    engine.security_options.iter().flatten().any(|option| option.split(',').any(|part| part == "name=selinux"))
}

/// Whether the agent runs in a container that doesn't mount this folder. The path then means a folder of the engine's machine.
pub(super) fn is_unmounted(runtime: &DockerRuntime, folder: &Path) -> bool {
    let Some(container) = &runtime.container else { return false };
    std::path::absolute(folder).is_ok_and(|folder| container.outside(&folder).is_none())
}

pub(super) fn warn_of_unmounted_storage(runtime: &DockerRuntime) {
    for folder in adoption::roots(runtime).into_iter().filter(|folder| is_unmounted(runtime, folder)) {
        tracing::warn!(
            folder = %folder.display(),
            "the agent's container doesn't mount this folder, so tasks use that path on Docker's machine. Mount it at the same path \
             to replicate snapshots, share EFS between machines, and run functions and builds"
        );
    }
}

/// Translates every path in the request. The caller must keep the result until the container exists.
pub(super) async fn translate(runtime: &DockerRuntime, host: &mut HostConfig) -> Result<Postponed, RuntimeError> {
    let binds = host.binds.iter().flatten().filter_map(|bind| bind.split(':').next());
    let mounts = host.mounts.iter().flatten().filter_map(|mount| mount.source.as_deref());
    let sources: Vec<PathBuf> = binds.chain(mounts).map(PathBuf::from).collect();
    let postponed = Box::pin(adoption::settle(runtime, &sources)).await?;
    let storage = adoption::roots(runtime);
    let mut folders = storage.clone();
    folders.extend(runtime.folder.clone());
    let translation = Translation {
        container: runtime.container.as_deref(),
        folders: &folders,
        storage: &storage,
        functions: runtime.functions_folder().and_then(|folder| std::path::absolute(folder).ok()),
        postponed: &postponed.folders,
        has_selinux: runtime.has_selinux,
    };
    translation.apply(host)?;
    Ok(postponed)
}

impl Translation<'_> {
    fn apply(&self, host: &mut HostConfig) -> Result<(), RuntimeError> {
        for bind in host.binds.iter_mut().flatten() {
            let Some((source, rest)) = bind.split_once(':') else { continue };
            // `z` has Docker label the files so that all containers may use them. A user's folder keeps its label.
            let label = match self.has_selinux && is_within(source, self.folders) {
                true if rest.contains(':') => ",z",
                true => ":z",
                false => "",
            };
            *bind = format!("{}:{rest}{label}", self.path(source)?);
        }
        let mounts = host.mounts.iter_mut().flatten().filter(|mount| mount.typ == Some(MountType::BIND));
        for source in mounts.filter_map(|mount| mount.source.as_mut()) {
            *source = self.path(source)?;
        }
        // The engine itself connects to a log router's socket.
        if let Some(address) = host.log_config.as_mut().and_then(|log| log.config.as_mut()?.get_mut("fluentd-address"))
            && let Some(socket) = address.strip_prefix("unix://")
        {
            let socket = self.path(socket)?;
            firelens::check_length(Path::new(&socket))?;
            *address = format!("unix://{socket}");
        }
        Ok(())
    }

    fn path(&self, path: &str) -> Result<String, RuntimeError> {
        let is_translated = is_within(path, self.folders) && !is_within(path, self.postponed);
        let Some(container) = self.container.filter(|_| is_translated) else { return Ok(path.to_owned()) };
        match container.outside(Path::new(path)) {
            Some(outside) => Ok(outside.display().to_string()),
            None if is_within(path, self.storage) && !is_within(path, self.functions.as_slice()) => Ok(path.to_owned()),
            None => Err(machine_fault(format!(
                "Docker can't mount {path}, because it is in no volume of the agent's container. Start that container with a \
                 volume for the folder (docker run -v)"
            ))),
        }
    }
}

fn is_within(path: &str, folders: &[PathBuf]) -> bool {
    folders.iter().any(|folder| Path::new(path).starts_with(folder))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn translated(request: Value, has_selinux: bool) -> Result<Value, RuntimeError> {
        let seen = json!({
            "Mounts": [
                { "Destination": "/agent/efs", "Source": "/volumes/shared" },
                { "Destination": "/agent", "Source": "/volumes/data" },
                { "Destination": "/project", "Source": "/srv/project" },
            ],
            "HostConfig": {
                "Mounts": [{ "Target": "/agent/efs", "VolumeOptions": { "Subpath": "part" } }],
                "Tmpfs": { "/agent/memory": "" },
            },
        });
        let container = OwnContainer::new("id", serde_json::from_value(seen).unwrap());
        let translation = Translation {
            container: Some(&container),
            folders: &["/agent".into(), "/unmounted".into()],
            storage: &["/unmounted".into()],
            functions: Some("/unmounted/functions".into()),
            postponed: &["/agent/busy".into()],
            has_selinux,
        };
        let mut host = serde_json::from_value(request).unwrap();
        translation.apply(&mut host).map(|()| json!(host))
    }

    #[test]
    fn the_agents_paths_are_translated_wherever_a_request_has_them() {
        let request = |path: &str| {
            json!({
                "Binds": [format!("{path}:/a:ro")],
                "Mounts": [{ "Type": "bind", "Source": path }],
                "LogConfig": { "Config": { "fluentd-address": format!("unix://{path}") } },
            })
        };
        for (inside, outside) in [
            ("/agent", "/volumes/data"),
            ("/agent/db", "/volumes/data/db"),
            ("/agent/efs/fs-1", "/volumes/shared/part/fs-1"),
            ("/agent/efs2", "/volumes/data/efs2"),
            ("/agent/busy/a", "/agent/busy/a"),
            ("/project/a", "/project/a"),
            ("/unmounted/db", "/unmounted/db"),
        ] {
            assert_eq!(translated(request(inside), false).unwrap(), request(outside));
        }
        for path in ["/unmounted/functions/code", "/agent/memory/db"] {
            let error = translated(request(path), false).unwrap_err();
            assert!(error.message.contains(&format!("{path}, because it is in no volume")), "{error}");
        }
    }

    #[test]
    fn only_the_agents_folders_get_a_label_for_selinux() {
        let request = translated(json!({ "Binds": ["/agent/a:/a", "/agent/b:/b:ro", "/etc:/c"] }), true).unwrap();
        assert_eq!(request["Binds"], json!(["/volumes/data/a:/a:z", "/volumes/data/b:/b:ro,z", "/etc:/c"]));
    }
}
