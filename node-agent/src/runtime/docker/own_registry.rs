//! Images of the cluster's own registry. Their names have the address by which somebody reached a controller: perhaps a port on another
//! machine's loopback, or of a controller that is gone. So Docker isn't asked to pull them. The agent gets them from the controller
//! that leads and loads them into Docker, under a tag that is made of their digest; no tag that somebody else has given is moved.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bollard::query_parameters::{ImportImageOptionsBuilder, TagImageOptionsBuilder};
use bytes::Bytes;
use drydock_engine::{ContainerSpec, FailureKind, RuntimeError, repository};
use drydock_model::registry::{EcrName, host};
use drydock_proto::agent::{Blob, FindImageResponse};
use futures_util::stream::BoxStream;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::json;
use tokio::time::Instant;
use tonic::{Code, Status};

use super::{DockerRuntime, connection, error, failed, image};
use crate::config::PullBehavior;
use crate::store::Store;

/// Wait for another controller to lead, where an image's name looks like one of the registry's. Then Docker is asked to pull it.
const LEADER_MAX: Duration = Duration::from_secs(15);
/// Between two tries within that.
const LEADER_RETRY: Duration = Duration::from_millis(250);
/// Wait for Docker to have loaded an image.
const LOAD_MAX: Duration = Duration::from_secs(2 * 3_600);
/// Names of which it is remembered what they meant. One more: all are asked again.
const NAMES_MAX: usize = 4_096;
/// Bytes of a header in a tarball, to which files are filled up.
const BLOCK: usize = 512;

/// What an agent knows of the registry. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct OwnRegistry(Arc<Mutex<Known>>);

#[derive(Debug, Default)]
struct Known {
    /// Where the last session was; `None` before the first.
    controller: Option<String>,
    /// The digest that each name meant at its last pull; `None` where the image wasn't the registry's.
    digests: BTreeMap<String, Option<String>>,
}

impl OwnRegistry {
    fn lock(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The agent has a session with the controller at an address.
    pub(super) fn is_at(&self, controller: &str) {
        self.lock().controller = Some(controller.to_owned());
    }

    fn note(&self, image: &str, digest: Option<String>) {
        let mut known = self.lock();
        if known.digests.len() >= NAMES_MAX {
            known.digests.clear();
        }
        known.digests.insert(image.to_owned(), digest);
    }
}

/// What an image with a digest is called in Docker.
fn loaded_as(image: &str, digest: &str) -> String {
    format!("{}:{}", repository(image), digest.replace(':', "-"))
}

pub(super) async fn is_here(runtime: &DockerRuntime, name: &str) -> Result<Option<String>, RuntimeError> {
    match connection::inspect_image(&runtime.docker, name).await.map_err(|cause| error(&cause)) {
        Ok(seen) => Ok(seen.id),
        Err(RuntimeError { kind: FailureKind::NotFound, .. }) => Ok(None),
        Err(other) => Err(other),
    }
}

/// The name by which Docker has a container's image, after its pull.
pub(super) async fn name(runtime: &DockerRuntime, spec: &ContainerSpec) -> Result<String, RuntimeError> {
    let image = &*spec.image();
    let known = runtime.own_registry.lock().digests.get(image).cloned();
    let digest = match known {
        Some(digest) => digest,
        // The agent that pulled it was another process.
        None => get(runtime, spec).await?,
    };
    Ok(digest.map_or_else(|| image.to_owned(), |digest| loaded_as(image, &digest)))
}

/// Gets a container's image and gives its digest; `None` where Docker is to find or pull it by its name.
pub(super) async fn get(runtime: &DockerRuntime, spec: &ContainerSpec) -> Result<Option<String>, RuntimeError> {
    let image = &*spec.image();
    if host(image).is_none() {
        return Ok(None);
    }
    let digest = look_up(runtime, spec, image).await?;
    runtime.own_registry.note(image, digest.clone());
    Ok(digest)
}

async fn look_up(runtime: &DockerRuntime, spec: &ContainerSpec, image: &str) -> Result<Option<String>, RuntimeError> {
    let (behavior, pinned) = (runtime.settings.image_pull_behavior, image.split_once('@').map(|(_, digest)| digest));
    let last = runtime.own_registry.lock().digests.get(image).cloned().flatten();
    let mut cached = pinned.map(str::to_owned).or(last).filter(|_| behavior != PullBehavior::Always);
    if let Some(name) = cached.as_ref().map(|digest| loaded_as(image, digest)) {
        runtime.cache.used(&name, runtime.clock.now());
        cached = is_here(runtime, &name).await?.and(cached);
    }
    if cached.is_some() && (pinned.is_some() || behavior != PullBehavior::Default) {
        return Ok(cached);
    }
    match ask(runtime, spec, image).await? {
        Ok((store, found)) if !found.digest.is_empty() => load(runtime, &store, image, found).await.map(Some),
        Ok(_) => Ok(None),
        Err(status) if matches!(status.code(), Code::NotFound | Code::FailedPrecondition) => {
            // It may have been built here under that name, and never pushed.
            let is_local = behavior != PullBehavior::Always && is_here(runtime, image).await?.is_some();
            if is_local { Ok(None) } else { Err(failed(format!("{image}: not found: {}", status.message()))) }
        }
        Err(_) => Ok(cached),
    }
}

/// What the controllers say of an image.
async fn ask(
    runtime: &DockerRuntime,
    spec: &ContainerSpec,
    image: &str,
) -> Result<Result<(Store, FindImageResponse), Status>, RuntimeError> {
    let architecture_of = |platform: &'static str| platform.trim_start_matches("linux/");
    let (preferred, fallback) = image::platforms(spec)?;
    let (preferred, fallback) = (preferred.map_or(architecture(), architecture_of), fallback.map(architecture_of));
    let is_likely = EcrName::parse(image).is_some() || host(image).is_some_and(|host| host.contains(':'));
    let until = Instant::now() + LEADER_MAX;
    loop {
        let controller = runtime.own_registry.lock().controller.clone();
        let Some(controller) = controller else { return Ok(Err(Status::unavailable("there was no session yet"))) };
        let asked = async {
            let store = Store::at(&controller).await?;
            let found = match (store.image(image, preferred).await, fallback) {
                // The index has no build for this machine.
                (Err(status), Some(fallback)) if status.code() == Code::FailedPrecondition => {
                    store.image(image, fallback).await?
                }
                (found, _) => found?,
            };
            Ok::<_, Status>((store, found))
        };
        match asked.await {
            Err(status) if is_likely && is_passing(&status) && Instant::now() < until => {
                tokio::time::sleep(LEADER_RETRY).await;
            }
            answer => return Ok(answer),
        }
    }
}

fn is_passing(status: &Status) -> bool {
    !matches!(status.code(), Code::NotFound | Code::FailedPrecondition)
}

/// Gives an image to Docker, unless that has it; returns its digest.
async fn load(
    runtime: &DockerRuntime,
    store: &Store,
    image: &str,
    found: FindImageResponse,
) -> Result<String, RuntimeError> {
    let FindImageResponse { digest, config, layers } = found;
    let (name, config) = (loaded_as(image, &digest), config.ok_or_else(|| failed(format!("{image} is no image")))?);
    // An image's id is the digest of its configuration, where Docker keeps images by itself.
    if is_here(runtime, &config.digest).await?.is_some() {
        let options = TagImageOptionsBuilder::default().repo(repository(image)).tag(&digest.replace(':', "-")).build();
        runtime.docker.tag_image(&config.digest, Some(options)).await.map_err(|cause| error(&cause))?;
    } else if is_here(runtime, &name).await?.is_none() {
        tracing::info!(image, digest, "an image is loaded from the cluster's registry");
        let (docker, options) = (runtime.docker.clone().with_timeout(LOAD_MAX), ImportImageOptionsBuilder::default());
        let steps =
            docker.import_image_stream(options.quiet(true).build(), tarball(store, &name, config, layers), None);
        // A controller that went away looks like any other failure from here.
        let passing = |cause| RuntimeError { kind: FailureKind::Transient, ..error(&cause) };
        steps.try_for_each(|_| std::future::ready(Ok(()))).await.map_err(passing)?;
    }
    let id = is_here(runtime, &name).await?.ok_or_else(|| failed(format!("{image} was loaded and isn't there")))?;
    runtime.cache.pulled(&name, &id, true, runtime.clock.now());
    Ok(digest)
}

type Parts = BoxStream<'static, Result<Bytes, Status>>;

/// An image as `docker save` writes one. Layers stay as they are compressed, and Docker compares them with the configuration.
fn tarball(store: &Store, name: &str, config: Blob, layers: Vec<Blob>) -> Parts {
    let path = |blob: &Blob| blob.digest.replace(':', "-");
    let paths: Vec<String> = layers.iter().map(path).collect();
    let manifest = json!([{ "Config": path(&config), "RepoTags": [name], "Layers": paths }]).to_string();
    // An image may have a layer twice.
    let blobs: BTreeMap<String, Blob> = layers.into_iter().chain([config]).map(|blob| (path(&blob), blob)).collect();
    let mut files = vec![file("manifest.json", manifest.len() as u64, whole(manifest.into_bytes()))];
    files.extend(blobs.into_iter().map(|(path, blob)| file(&path, blob.size, store.bytes(blob).boxed())));
    stream::iter(files).flatten().chain(whole(vec![0; 2 * BLOCK])).boxed()
}

fn whole(bytes: Vec<u8>) -> Parts {
    stream::iter([Ok(Bytes::from(bytes))]).boxed()
}

fn file(path: &str, size: u64, bytes: Parts) -> Parts {
    let mut header = tar::Header::new_gnu();
    if let Err(error) = header.set_path(path) {
        return stream::iter([Err(Status::internal(error.to_string()))]).boxed();
    }
    header.set_size(size);
    header.set_mode(0o644);
    header.set_cksum();
    let padding = usize::try_from(size.next_multiple_of(BLOCK as u64) - size).unwrap_or_default();
    whole(header.as_bytes().to_vec()).chain(bytes).chain(whole(vec![0; padding])).boxed()
}

/// This machine's architecture, as Docker names it.
pub(super) fn architecture() -> &'static str {
    if std::env::consts::ARCH == "aarch64" { "arm64" } else { "amd64" }
}
