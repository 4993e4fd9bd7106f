//! Has the engine keep a directory of EFS inside its file system.
//!
//! Docker follows the links in a bind's path, and a container that mounts a directory above can put a link there just after the agent has
//! looked. A volume's subpath is opened without that race, so the file system's top, which no container can replace, becomes a volume.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use bollard::models::{HostConfig, Mount, MountType, MountVolumeOptions, MountVolumeOptionsDriverConfig};
use sha2::{Digest as _, Sha256};

/// Docker 26 has subpaths.
pub(super) const API_MINOR_MIN: usize = 45;

/// For each bind of a request, its path within a file system, unless it is the file system's top or something else.
#[derive(Debug)]
pub(super) struct Subpaths(Vec<Option<PathBuf>>);

impl Subpaths {
    /// The request must still have the agent's own paths. `all` is the absolute folder of the file systems.
    pub(super) fn of(host: &HostConfig, all: &Path) -> Self {
        let subpath = |bind: &String| {
            let within: PathBuf = Path::new(bind.split_once(':')?.0).strip_prefix(all).ok()?.iter().skip(1).collect();
            (!within.as_os_str().is_empty()).then_some(within)
        };
        Self(host.binds.iter().flatten().map(subpath).collect())
    }

    /// Replaces those binds, which have the engine's paths by now. The new volumes get the labels, and names that begin with `prefix`.
    pub(super) fn confine(self, host: &mut HostConfig, prefix: &str, labels: &HashMap<String, String>) {
        for (bind, subpath) in host.binds.take().into_iter().flatten().zip(self.0) {
            match subpath.and_then(|subpath| mount(&bind, &subpath, prefix, labels)) {
                Some(mount) => host.mounts.get_or_insert_default().push(mount),
                None => host.binds.get_or_insert_default().push(bind),
            }
        }
    }
}

fn mount(bind: &str, subpath: &Path, prefix: &str, labels: &HashMap<String, String>) -> Option<Mount> {
    let mut parts = bind.split(':');
    let (source, target, modes) = (parts.next()?, parts.next()?, parts.next().unwrap_or_default());
    let top = Path::new(source).ancestors().nth(subpath.iter().count())?.display().to_string();
    // A task definition's names of volumes have no dots.
    let name = format!("{prefix}efs.{:x}", u64::from_be_bytes(*Sha256::digest(&top).first_chunk()?));
    let options = [("type", "none"), ("o", "bind"), ("device", &top)];
    Some(Mount {
        typ: Some(MountType::VOLUME),
        source: Some(name),
        target: Some(target.to_owned()),
        read_only: Some(modes.split(',').any(|mode| mode == "ro")),
        volume_options: Some(MountVolumeOptions {
            // EFS hides the image's own files at the target.
            no_copy: Some(true),
            labels: Some(labels.clone()),
            driver_config: Some(MountVolumeOptionsDriverConfig {
                name: Some("local".to_owned()),
                options: Some(options.map(|(name, value)| (name.to_owned(), value.to_owned())).into()),
            }),
            subpath: Some(subpath.display().to_string()),
        }),
        ..Mount::default()
    })
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn no_bind_leads_through_a_directory_that_a_container_can_replace() {
        let request = |all: &str| {
            let binds = ["/fs-1:/top", "/fs-1/a/b:/deep:ro,z", "2/fs-1/a:/other", "/fs-1/c:/c", "/fs-2/c:/d"];
            HostConfig { binds: Some(binds.map(|bind| format!("{all}{bind}")).into()), ..HostConfig::default() }
        };
        let mut translated = request("/volumes/data");
        Subpaths::of(&request("/efs"), Path::new("/efs")).confine(&mut translated, "task-", &HashMap::new());
        let host = json!(translated);
        assert_eq!(host["Binds"], json!(["/volumes/data/fs-1:/top", "/volumes/data2/fs-1/a:/other"]));
        let mounts = host["Mounts"].as_array().unwrap();
        let parts = mounts.iter().map(|mount| {
            let options = &mount["VolumeOptions"];
            json!([
                options["DriverConfig"]["Options"]["device"],
                options["Subpath"],
                mount["Target"],
                mount["ReadOnly"]
            ])
        });
        let expected = [
            json!(["/volumes/data/fs-1", "a/b", "/deep", true]),
            json!(["/volumes/data/fs-1", "c", "/c", false]),
            json!(["/volumes/data/fs-2", "c", "/d", false]),
        ];
        assert_eq!(parts.collect::<Vec<_>>(), expected);
        assert_eq!(mounts[0]["Source"], mounts[1]["Source"]);
        assert_ne!(mounts[0]["Source"], mounts[2]["Source"]);
    }
}
