//! The images that this agent has pulled, and their end: as ecs-agent does it, those that nobody has used for an hour go, the
//! least recently used first, five every half hour; also those whose tag has moved on to a newer one. An image that was there
//! before, that somebody has given another name, or that anybody's container is made of, stays.
//!
//! With the pull behaviour `prefer-cached` none goes, as in ECS: what is cached is what is wanted. What is known is kept in a
//! small file of the data folder; without it images stay that could go.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bollard::Docker;
use bollard::errors::Error::DockerResponseServerError as Refused;
use bollard::query_parameters::{ListContainersOptionsBuilder, RemoveImageOptionsBuilder};
use drydock_engine::RuntimeError;
use drydock_engine::limits::Millis;
use serde::{Deserialize, Serialize};

use super::{DockerRuntime, connection, error, image};
use crate::clock::Clock;
use crate::config::PullBehavior;

/// `ECS_IMAGE_CLEANUP_INTERVAL`.
const EVERY: Duration = Duration::from_secs(30 * 60);
/// `ECS_IMAGE_MINIMUM_CLEANUP_AGE`, here since an image was last used.
const AGE_MIN_MS: Millis = 3_600_000;
/// `ECS_NUM_IMAGES_DELETE_PER_CYCLE`.
const PER_CYCLE_MAX: usize = 5;
const FILE: &str = "images.json";

/// The images that were pulled here. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Cache(Arc<Mutex<Known>>);

#[derive(Debug, Default)]
struct Known {
    /// By id: names move.
    images: BTreeMap<String, Image>,
    /// `None` where nothing is kept.
    file: Option<PathBuf>,
}

/// One that was pulled.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Image {
    /// As task definitions have them.
    names: BTreeSet<String>,
    /// When a container was last to be made of it.
    used: Millis,
    /// It wasn't there before: it may go.
    is_ours: bool,
}

impl Cache {
    /// What an earlier agent of this data folder knew.
    pub(crate) fn open(folder: &Path) -> Self {
        let file = folder.join(FILE);
        let images =
            std::fs::read(&file).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default();
        Self(Arc::new(Mutex::new(Known { images, file: Some(file) })))
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A name was pulled, and is that image from now on. `is_new`: it wasn't there before.
    pub(crate) fn pulled(&self, name: &str, id: &str, is_new: bool, now: Millis) {
        let mut known = self.lock();
        for (_, other) in known.images.iter_mut().filter(|(other, _)| *other != id) {
            other.names.remove(name);
        }
        known.images.retain(|other, image| other == id || image.is_ours || !image.names.is_empty());
        let image = known.images.entry(id.to_owned()).or_default();
        image.names.insert(name.to_owned());
        image.is_ours |= is_new;
        image.used = now;
        known.keep();
    }

    /// Whether a name was ever pulled, and what it was then is still known.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.lock().images.values().any(|image| image.names.contains(name))
    }

    /// A container is to be made of it.
    pub(crate) fn used(&self, name: &str, now: Millis) {
        let mut known = self.lock();
        if let Some(image) = known.images.values_mut().find(|image| image.names.contains(name)) {
            image.used = now;
            known.keep();
        }
    }

    fn is_wanted(&self, id: &str, now: Millis) {
        let mut known = self.lock();
        known.images.entry(id.to_owned()).and_modify(|image| image.used = now);
        known.keep();
    }

    fn forget(&self, id: &str) {
        let mut known = self.lock();
        known.images.remove(id);
        known.keep();
    }

    /// Those that may go, the least recently used first: their ids, and the names by which they were pulled.
    fn unused(&self, now: Millis) -> Vec<(String, BTreeSet<String>)> {
        let known = self.lock();
        let old = known.images.iter().filter(|(_, image)| image.is_ours && image.used + AGE_MIN_MS <= now);
        let mut old: Vec<_> = old.map(|(id, image)| (image.used, id.clone(), image.names.clone())).collect();
        old.sort_unstable();
        old.into_iter().map(|(_, id, names)| (id, names)).collect()
    }
}

impl Known {
    fn keep(&self) {
        let Some(file) = &self.file else { return };
        let new = file.with_extension("json.new");
        let written = serde_json::to_vec(&self.images).map_err(std::io::Error::other);
        let written = written.and_then(|bytes| std::fs::write(&new, bytes)).and_then(|()| std::fs::rename(&new, file));
        if let Err(error) = written {
            tracing::warn!(%error, "it isn't kept which images were pulled");
        }
    }
}

/// Cleans up for as long as the agent runs.
pub(crate) async fn clean(runtime: DockerRuntime, clock: Clock) {
    let settings = &runtime.settings;
    if settings.image_pull_behavior == PullBehavior::PreferCached || !settings.image_cleanup {
        return;
    }
    loop {
        tokio::time::sleep(EVERY).await;
        match sweep(&runtime, clock.now()).await {
            Ok(removed) if removed.is_empty() => {}
            Ok(removed) => tracing::info!(images = removed.join(", "), "unused images were removed"),
            Err(error) => tracing::warn!(%error, "unused images stay"),
        }
    }
}

/// One cycle; gives what was removed.
pub(crate) async fn sweep(runtime: &DockerRuntime, now: Millis) -> Result<Vec<String>, RuntimeError> {
    let docker = &runtime.docker;
    let options = ListContainersOptionsBuilder::default().all(true).build();
    let containers = connection::list(docker, options).await.map_err(|cause| error(&cause))?;
    let wanted: BTreeSet<String> = containers.into_iter().filter_map(|one| one.image_id).collect();
    let mut removed = Vec::new();
    for (id, names) in runtime.cache.unused(now) {
        if removed.len() == PER_CYCLE_MAX {
            break;
        }
        let seen = match connection::inspect_image(docker, &id).await {
            Ok(_) if wanted.contains(&id) => {
                runtime.cache.is_wanted(&id, now);
                continue;
            }
            Ok(seen) => seen,
            // Somebody else removed it.
            Err(Refused { status_code: 404, .. }) => {
                runtime.cache.forget(&id);
                continue;
            }
            Err(cause) => return Err(error(&cause)),
        };
        let ours: BTreeSet<String> = names.iter().map(|name| image::tag(name)).collect();
        let (ours, others): (Vec<String>, Vec<String>) =
            seen.repo_tags.unwrap_or_default().into_iter().partition(|tag| ours.contains(tag));
        // By its names, then by its id where it has none. What has a name of somebody else's loses ours and stays.
        let mut gone = true;
        for reference in ours.iter().chain(others.is_empty().then_some(&id)) {
            gone &= remove(docker, reference).await?;
        }
        if gone {
            runtime.cache.forget(&id);
            removed.push(if names.is_empty() { id } else { names.into_iter().collect::<Vec<_>>().join(" ") });
        }
    }
    Ok(removed)
}

/// Not by force: where a container is made of it just now, it stays. Gives whether it is gone.
async fn remove(docker: &Docker, reference: &str) -> Result<bool, RuntimeError> {
    let options = RemoveImageOptionsBuilder::default().build();
    match docker.remove_image(reference, Some(options), None).await {
        Ok(_) | Err(Refused { status_code: 404, .. }) => Ok(true),
        Err(Refused { status_code: 409, .. }) => Ok(false),
        Err(cause) => Err(error(&cause)),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{AGE_MIN_MS, Cache, EVERY, PER_CYCLE_MAX};

    fn unused(cache: &Cache, now: u64) -> Vec<String> {
        cache.unused(now).into_iter().map(|(id, _)| id).collect()
    }

    // rule: 2.1/image-cleanup
    #[test]
    fn an_image_may_go_an_hour_after_its_last_use_and_a_restart_forgets_none() {
        assert_eq!((AGE_MIN_MS, PER_CYCLE_MAX, EVERY.as_secs()), (3_600_000, 5, 1_800));
        let folder = tempfile::tempdir().unwrap();
        let cache = Cache::open(folder.path());
        cache.pulled("a", "id-a", true, 10);
        cache.pulled("b", "id-b", true, 5);
        cache.pulled("c", "id-c", true, 1);
        cache.pulled("there before", "id-d", false, 1);
        cache.used("c", 20);
        cache.used("somebody's", 1);
        let cache = Cache::open(folder.path());
        assert_eq!(unused(&cache, AGE_MIN_MS + 4), [""; 0]);
        assert_eq!(unused(&cache, AGE_MIN_MS + 10), ["id-b", "id-a"]);
        cache.forget("id-b");
        let cache = Cache::open(folder.path());
        assert_eq!(unused(&cache, AGE_MIN_MS + 99), ["id-a", "id-c"]);
        // What `once` asks, also after a restart.
        assert!(cache.has("a") && cache.has("there before") && !cache.has("b"));
    }

    // rule: 2.1/image-cleanup
    #[test]
    fn what_a_tag_has_left_may_go_too() {
        let cache = Cache::default();
        cache.pulled("web:1", "old", true, 1);
        cache.pulled("web:1", "new", true, 2);
        cache.used("web:1", 3);
        assert_eq!(unused(&cache, AGE_MIN_MS + 2), ["old"]);
        cache.pulled("web:1", "new", false, 4);
        assert_eq!(unused(&cache, AGE_MIN_MS + 4), ["old", "new"]);
    }
}
