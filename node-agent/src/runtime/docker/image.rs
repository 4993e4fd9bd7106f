//! Images: pulled or found, as the pull behaviour says, and made from a tarball.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bollard::Docker;
use bollard::auth::DockerCredentials;
use bollard::models::{CreateImageInfo, Identity, SystemInfo};
use bollard::query_parameters::CreateImageOptionsBuilder;
use drydock_engine::limits::Millis;
use drydock_engine::{ContainerSpec, FailureKind, RuntimeError, repository};
use drydock_model::reasons::LocalCause;
use drydock_model::registry::{host, is_ecr};
use drydock_proto::ecs::{CpuArchitecture, LaunchType, OsFamily};
use futures_util::{Stream, StreamExt as _};
use tokio::time::Instant;

use super::complaints::Complaint;
use super::{DockerRuntime, connection, ebs, ecr, error, failed, initialization, login, own_registry, pause};
use crate::config::PullBehavior;

/// A pull that says nothing for so long is broken off (`ECS_IMAGE_PULL_INACTIVITY_TIMEOUT`).
const PULL_INACTIVITY: Duration = Duration::from_secs(60);
/// The same before its first word, as in ECS's agent: that comes with the manifest, for which a proxy may have to ask another registry.
const PULL_BEGIN: Duration = Duration::from_secs(5 * 60);
/// Wait for a registry's first word where the local image will do as well: a laptop on a train. But not for a service's task whose
/// image has no digest yet: what it takes all tasks of the deployment will have.
const ANSWER_MAX: Duration = Duration::from_secs(10);
/// For so long a registry that gave none isn't asked for images that are here, in milliseconds.
const SILENT_MS: Millis = 60_000;
/// How often the log says how far a pull is.
const PROGRESS_EVERY: Duration = Duration::from_secs(5);
/// AWS's platform for a task definition without a `runtimePlatform`.
const DEFAULT_PLATFORM: &str = "linux/amd64";
/// This machine, as Docker names it.
const OWN_PLATFORM: &str = if cfg!(target_arch = "aarch64") { "linux/arm64" } else { "linux/amd64" };

/// Registries and images that had no answer, each with how long it was waited for and when it is asked again. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Silent(Arc<Mutex<BTreeMap<String, (Duration, Millis)>>>);

impl Silent {
    fn until(&self, what: &str, patience: Duration, until: Millis, now: Millis) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, (_, until)| *until > now);
        all.insert(what.to_owned(), (patience, until));
    }

    /// Whether somebody who is no more patient need not ask.
    fn has(&self, what: &str, patience: Duration, now: Millis) -> bool {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(what).is_some_and(|(waited, until)| *waited >= patience && *until > now)
    }
}

/// An image that is there.
struct Local {
    id: String,
    /// The digest by which its registry has it; "" where it came from none, so that another instance could not find it by any.
    digest: String,
    /// The digest that Docker has for it, whether a registry knows it or not.
    known_digest: String,
    /// It came from some registry, or went to one.
    is_published: bool,
}

impl Local {
    /// By what it can be told from others of its name.
    fn known_as(&self) -> &str {
        if self.known_digest.is_empty() { &self.id } else { &self.known_digest }
    }
}

/// Gets a container's image; returns its digest, "" where no registry has given it one.
pub(crate) async fn get(runtime: &DockerRuntime, spec: &ContainerSpec) -> Result<String, RuntimeError> {
    if spec.definition().repository_credentials.is_some() && spec.login().is_none() {
        return Err(initialization("unable to pull secrets or registry auth: they weren't fetched"));
    }
    // No step of a task has more time than the pull, and a volume may have many files.
    if let Some(volume_id) = spec.task.removed_ebs_volume() {
        Box::pin(ebs::delete(runtime, volume_id)).await?;
        return Box::pin(pause::ensure(&runtime.docker)).await.map(|_| String::new());
    }
    // A registry's image of this name would be somebody else's.
    if let Some(change) = spec.local_override().filter(|change| !change.image.is_empty()) {
        let absence = || failed(format!("the local image {} is gone: run `drydock dev` to build it", change.image));
        return find(runtime, &change.image).await?.map(|_| String::new()).ok_or_else(absence);
    }
    if let Some(digest) = Box::pin(own_registry::get(runtime, spec)).await? {
        return Ok(digest);
    }
    let image = &*spec.image();
    let behavior = runtime.settings.image_pull_behavior;
    let before = find(runtime, image).await?;
    let now = runtime.clock.now();
    runtime.cache.used(image, now);
    let host = host(image).unwrap_or_default();
    let patience = patience(spec);
    match &before {
        Some(local) if will_do(runtime, image, local) => return Ok(local.digest.clone()),
        Some(local) if behavior == PullBehavior::Default => {
            let (task, taken) = (spec.task.task_arn(), local.known_as());
            if [image, host].iter().any(|silent| runtime.silent.has(silent, patience, now)) {
                tracing::warn!(image, task, taken, "the last pull failed a moment ago: the local image is used");
                return Ok(local.digest.clone());
            }
            if let Err(error) = pull(runtime, spec, patience).await {
                // Whoever says no may say yes to another image; who says nothing is away for all.
                let is_away = matches!(error.kind, FailureKind::Unavailable | FailureKind::Transient);
                let silent = if is_away { host } else { image };
                runtime.silent.until(silent, patience, runtime.clock.now() + SILENT_MS, now);
                tracing::warn!(image, task, taken, %error, "the pull failed: the local image is used");
                return Ok(local.digest.clone());
            }
        }
        _ => pull(runtime, spec, PULL_BEGIN).await?,
    }
    let missing = || failed(format!("{image} was pulled and isn't there"));
    let after = find(runtime, image).await?.ok_or_else(missing)?;
    let is_new = before.is_none_or(|before| before.id != after.id);
    runtime.cache.pulled(image, &after.id, is_new, runtime.clock.now());
    Ok(after.known_digest)
}

/// How long a registry may take for its first word before the local image is taken.
fn patience(spec: &ContainerSpec) -> Duration {
    let is_first = spec.task.assigned.group.starts_with("service:") && !spec.image().contains('@');
    if is_first { PULL_BEGIN } else { ANSWER_MAX }
}

/// Whether a local image is as good as what its registry has.
fn will_do(runtime: &DockerRuntime, image: &str, local: &Local) -> bool {
    match runtime.settings.image_pull_behavior {
        PullBehavior::PreferCached => true,
        PullBehavior::Once => runtime.cache.has(image),
        PullBehavior::Always => false,
        // What was only built here has no registry: one of that name would be somebody else's. A digest means one image for ever.
        PullBehavior::Default => {
            // containerd's store may not say where an image came from, so a registry that the name spells out is asked.
            let may_be_published = local.is_published || (runtime.gives_digests && host(image).is_some());
            !may_be_published || image.contains('@')
        }
    }
}

/// Whether the engine keeps images in containerd's store, which gives each of them a digest, and no container's disk a bound.
pub(super) fn are_in_containerd(engine: &SystemInfo) -> bool {
    let status = engine.driver_status.iter().flatten().flatten();
    status.into_iter().any(|text| text.starts_with("io.containerd.snapshotter"))
}

async fn find(runtime: &DockerRuntime, image: &str) -> Result<Option<Local>, RuntimeError> {
    match connection::inspect_image(&runtime.docker, image).await {
        Ok(seen) => {
            let digests = seen.repo_digests.unwrap_or_default();
            let known_digest = digest_in(image, &digests);
            // containerd's store gives a digest to what was only built here, too: there what was pulled here counts.
            let was_pulled = runtime.cache.has(image) || seen.identity.is_some_and(|origin| names_pull(&origin, image));
            let is_published = !digests.is_empty() && (!runtime.gives_digests || was_pulled || image.contains('@'));
            let digest = if is_published { known_digest.clone() } else { String::new() };
            Ok(Some(Local { id: seen.id.unwrap_or_default(), digest, known_digest, is_published }))
        }
        Err(cause) => match error(&cause) {
            RuntimeError { kind: FailureKind::NotFound, .. } => Ok(None),
            other => Err(other),
        },
    }
}

/// Whether Docker has recorded a pull from this name's repository, as it does since API 1.53.
fn names_pull(origin: &Identity, image: &str) -> bool {
    let mut sources = origin.pull.iter().flatten().filter_map(|pull| pull.repository.as_deref());
    sources.any(|source| familiar(source) == familiar(repository(image)))
}

/// Of an image's `name@digest`s, the digest of this name.
fn digest_in(image: &str, repo_digests: &[String]) -> String {
    let ours = familiar(repository(image));
    let mut named = repo_digests.iter().filter_map(|one| one.split_once('@'));
    named.find(|(name, _)| familiar(name) == ours).map(|(_, digest)| digest.to_owned()).unwrap_or_default()
}

/// A name without what Docker adds to those of its own registry.
fn familiar(name: &str) -> &str {
    let name = name.strip_prefix("docker.io/").unwrap_or(name);
    name.strip_prefix("library/").unwrap_or(name)
}

/// Pulls a container's image. Its registry must say something within `answer`.
async fn pull(runtime: &DockerRuntime, spec: &ContainerSpec, answer: Duration) -> Result<(), RuntimeError> {
    let (preferred, fallback) = platforms(spec)?;
    let result = match (pull_platform(runtime, spec, preferred, answer).await, fallback) {
        // The machine may be able to emulate the task's architecture.
        (Err(error), Some(_)) if Complaint::OtherPlatform.is_in(&error.message) => {
            pull_platform(runtime, spec, fallback, answer).await
        }
        (result, _) => result,
    };
    result.map_err(|error| blame(error, spec))
}

/// Marks a pull that has failed without the registry's verdict on the image.
fn blame(error: RuntimeError, spec: &ContainerSpec) -> RuntimeError {
    // On AWS, the execution role logs in to ECR, so a refusal there is about this machine's login.
    let lacks_login = host(&spec.image()).is_some_and(is_ecr) && Complaint::NoLogin.is_in(&error.message);
    if error.kind == FailureKind::Transient || lacks_login || Complaint::RegistryUnusable.is_in(&error.message) {
        return RuntimeError { message: LocalCause::Registry.mark(&error.message), ..error };
    }
    error
}

async fn pull_platform(
    runtime: &DockerRuntime,
    spec: &ContainerSpec,
    platform: Option<&str>,
    answer: Duration,
) -> Result<(), RuntimeError> {
    let image = &*spec.image();
    let mut options = CreateImageOptionsBuilder::default().from_image(image);
    if !has_tag(image) {
        options = options.tag("latest");
    }
    if let Some(platform) = platform {
        options = options.platform(platform);
    }
    let credentials = credentials(runtime, spec, image).await?;
    let steps = runtime.docker.create_image(Some(options.build()), None, credentials);
    follow(steps.map(|step| step.map_err(|cause| classify(error(&cause)))), image, answer).await
}

/// Who to be at an image's registry: the container's `repositoryCredentials`, else the task's execution role in ECR, else whom this
/// machine has logged in.
async fn credentials(
    runtime: &DockerRuntime,
    spec: &ContainerSpec,
    image: &str,
) -> Result<Option<DockerCredentials>, RuntimeError> {
    if let Some(login) = spec.login() {
        return Ok(Some(DockerCredentials {
            username: Some(login.username.clone()),
            password: Some(login.password.clone()),
            serveraddress: host(image).map(str::to_owned),
            ..DockerCredentials::default()
        }));
    }
    let of_role = ecr::login(runtime, spec, host(image).unwrap_or_default()).await?;
    if of_role.is_some() { Ok(of_role) } else { Ok(login::of_machine(runtime, spec).await) }
}

/// Until a pull is at its end. The first word may take as long as `patience`.
async fn follow(
    steps: impl Stream<Item = Result<CreateImageInfo, RuntimeError>>,
    image: &str,
    mut patience: Duration,
) -> Result<(), RuntimeError> {
    let mut steps = std::pin::pin!(steps);
    let (mut progress, mut told) = (Progress::default(), Instant::now());
    loop {
        match tokio::time::timeout(patience, steps.next()).await {
            Ok(None) => return Ok(()),
            Ok(Some(step)) => {
                patience = PULL_INACTIVITY;
                progress.take(step?);
                if told.elapsed() >= PROGRESS_EVERY {
                    told = Instant::now();
                    tracing::info!(image, progress = progress.to_string(), "an image is being pulled");
                }
            }
            Err(_) => {
                let seconds = patience.as_secs();
                let message = format!("inactivity time exceeded timeout of {seconds} s while pulling {image}");
                return Err(RuntimeError { kind: FailureKind::Transient, message });
            }
        }
    }
}

/// How far a pull is.
#[derive(Debug, Default)]
struct Progress {
    /// Bytes that have come of each layer.
    loaded: BTreeMap<String, i64>,
    done: BTreeSet<String>,
}

impl Progress {
    fn take(&mut self, step: CreateImageInfo) {
        let (Some(layer), Some(status)) = (step.id, step.status) else { return };
        match status.as_str() {
            "Pulling fs layer" | "Waiting" => drop(self.loaded.entry(layer).or_default()),
            "Downloading" => {
                let bytes = step.progress_detail.and_then(|detail| detail.current).unwrap_or_default();
                self.loaded.insert(layer, bytes);
            }
            "Already exists" | "Pull complete" => {
                self.loaded.entry(layer.clone()).or_default();
                self.done.insert(layer);
            }
            _ => {}
        }
    }
}

impl std::fmt::Display for Progress {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mib = self.loaded.values().sum::<i64>() / (1_024 * 1_024);
        write!(out, "{} of {} layers, {mib} MiB loaded", self.done.len(), self.loaded.len())
    }
}

/// A registry's refusal stays one; anything else may pass.
fn classify(error: RuntimeError) -> RuntimeError {
    let is_final = Complaint::ImageUnavailable.is_in(&error.message);
    let kind = match error.kind {
        FailureKind::Failed | FailureKind::NotFound if is_final => FailureKind::Failed,
        FailureKind::Failed | FailureKind::NotFound => FailureKind::Transient,
        kind => kind,
    };
    RuntimeError { kind, ..error }
}

/// Whether an image reference names a tag or a digest.
fn has_tag(image: &str) -> bool {
    let last = image.rsplit('/').next().unwrap_or(image);
    last.contains(':') || last.contains('@')
}

/// A name as Docker lists it among an image's tags.
pub(crate) fn tag(image: &str) -> String {
    let name = familiar(image);
    if has_tag(name) { name.to_owned() } else { format!("{name}:latest") }
}

/// The platform to ask a registry for, where `None` is the engine's own, and the one to try if the image lacks that.
pub(super) fn platforms(spec: &ContainerSpec) -> Result<(Option<&'static str>, Option<&'static str>), RuntimeError> {
    let is_fargate = spec.task.assigned.launch_type() == LaunchType::Fargate;
    Ok(choose_platforms(platform(spec)?, is_fargate, OWN_PLATFORM))
}

fn choose_platforms<'a>(stated: Option<&'a str>, is_fargate: bool, own: &'a str) -> (Option<&'a str>, Option<&'a str>) {
    match stated {
        // This machine stands in for a host of the other architecture, and prefers the image's build for itself.
        Some(stated) if is_fargate && stated != own => (Some(own), Some(stated)),
        Some(stated) => (Some(stated), None),
        None => (None, Some(DEFAULT_PLATFORM).filter(|default| *default != own)),
    }
}

/// Docker's platform of `runtimePlatform`, where it is given.
fn platform(spec: &ContainerSpec) -> Result<Option<&'static str>, RuntimeError> {
    let Some(wanted) = &spec.task.definition.runtime_platform else { return Ok(None) };
    if !matches!(wanted.operating_system_family(), OsFamily::Linux | OsFamily::Unspecified) {
        return Err(failed("this instance runs Linux containers only"));
    }
    Ok(match wanted.cpu_architecture() {
        CpuArchitecture::X8664 => Some("linux/amd64"),
        CpuArchitecture::Arm64 => Some("linux/arm64"),
        CpuArchitecture::Unspecified => None,
    })
}

/// Makes an image `repo:tag` of a tarball of its root folder, through the API.
///
/// # Errors
/// Docker's.
pub async fn import(docker: &Docker, repo: &str, tag: &str, tarball: Vec<u8>) -> Result<(), RuntimeError> {
    // Podman 4 ignores the parameter `tag`, and Podman 5 appends it to the name, so only the name has the tag.
    let name = format!("{repo}:{tag}");
    let options = CreateImageOptionsBuilder::default().from_src("-").repo(&name).build();
    let body = bollard::body_full(tarball.into());
    let mut progress = docker.create_image(Some(options), Some(body), None);
    while let Some(step) = progress.next().await {
        step.map_err(|cause| error(&cause))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use bollard::models::{CreateImageInfo, ProgressDetail};
    use drydock_engine::TaskSpec;
    use drydock_proto::agent::AssignedTask;
    use drydock_proto::ecs::{ContainerDefinition, TaskDefinition};
    use futures_util::{StreamExt as _, stream};

    use super::{
        ANSWER_MAX, FailureKind, PULL_BEGIN, PULL_INACTIVITY, Progress, RuntimeError, Silent, classify, digest_in,
        follow, has_tag, patience, tag,
    };

    // rule: 2.1/pull-timeouts
    #[tokio::test(start_paused = true)]
    async fn a_pull_that_says_nothing_for_a_minute_is_broken_off() {
        let steps = |seconds: u64| {
            stream::iter(0..3).then(move |_| async move {
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                Ok(CreateImageInfo::default())
            })
        };
        assert_eq!(follow(steps(59), "app:1", PULL_INACTIVITY).await, Ok(()));
        let late = |seconds| {
            stream::once(tokio::time::sleep(Duration::from_secs(seconds))).map(|()| Ok(CreateImageInfo::default()))
        };
        assert_eq!(follow(late(299), "app:1", PULL_BEGIN).await, Ok(()), "the first word may take longer");
        assert!(follow(late(301), "app:1", PULL_BEGIN).await.is_err());
        let broken_off = follow(steps(61), "app:1", PULL_INACTIVITY).await.map_err(|error| error.kind);
        assert_eq!(broken_off, Err(FailureKind::Transient));
    }

    #[test]
    fn a_registry_has_longer_where_all_tasks_of_a_deployment_depend_on_it() {
        let silent = Silent::default();
        silent.until("r.example", ANSWER_MAX, 60_000, 0);
        for (group, digest, seconds, is_asked) in [
            ("family:web", None, 10, false),
            ("service:web", None, 300, true),
            ("service:web", Some("sha256:1"), 10, false),
        ] {
            let digests = digest.map(|digest: &str| ("app".to_owned(), digest.to_owned()));
            let assigned = AssignedTask {
                group: group.to_owned(),
                image_digests: digests.into_iter().collect(),
                ..Default::default()
            };
            let container = ContainerDefinition {
                name: Some("app".into()),
                image: Some("r.example/web:1".into()),
                ..Default::default()
            };
            let definition = TaskDefinition { container_definitions: vec![container], ..Default::default() };
            let patience = patience(&Arc::new(TaskSpec::new(assigned, Arc::new(definition))).container(0));
            assert_eq!(patience.as_secs(), seconds, "{group} {digest:?}");
            assert_eq!(!silent.has("r.example", patience, 59_999), is_asked, "{group} {digest:?}");
            assert!(!silent.has("r.example", patience, 60_000));
        }
    }

    #[test]
    fn an_image_for_awss_platform_is_the_fallback_on_another_processor() {
        let (amd, arm) = ("linux/amd64", "linux/arm64");
        for (stated, is_fargate, own, expected) in [
            (None, true, arm, (None, Some(amd))),
            (None, false, arm, (None, Some(amd))),
            (None, true, amd, (None, None)),
            (Some(amd), true, arm, (Some(arm), Some(amd))),
            (Some(amd), false, arm, (Some(amd), None)),
            (Some(arm), true, arm, (Some(arm), None)),
        ] {
            assert_eq!(super::choose_platforms(stated, is_fargate, own), expected, "{stated:?} {is_fargate} {own}");
        }
    }

    #[test]
    fn a_pull_without_the_registrys_verdict_says_nothing_about_the_image() {
        let ecr = "111122223333.dkr.ecr.eu-west-1.amazonaws.com/web";
        for (image, message, is_marked) in [
            ("web", "dial tcp: lookup r.example: no such host", true),
            ("web", "toomanyrequests: You have reached your pull rate limit", true),
            ("web", "received unexpected HTTP status: 503 Service Unavailable", true),
            (ecr, "no basic auth credentials", true),
            (ecr, "manifest unknown", false),
            ("r.example/web", "no basic auth credentials", false),
        ] {
            let container = ContainerDefinition { image: Some(image.into()), ..Default::default() };
            let definition = TaskDefinition { container_definitions: vec![container], ..Default::default() };
            let spec = Arc::new(TaskSpec::new(AssignedTask::default(), Arc::new(definition))).container(0);
            let error = super::blame(classify(super::failed(message)), &spec);
            assert_eq!(super::LocalCause::of(&error.message).is_some(), is_marked, "{image}: {message}");
        }
    }

    #[test]
    fn references_without_a_tag_mean_latest() {
        for (image, expected) in [
            ("nginx", false),
            ("nginx:1", true),
            ("r.example:5000/team/web", false),
            ("r.example:5000/team/web:3", true),
            ("web@sha256:ab", true),
        ] {
            assert_eq!(has_tag(image), expected, "{image}");
        }
        assert_eq!(
            ["docker.io/library/nginx", "r.example:5000/web:3"].map(tag),
            ["nginx:latest", "r.example:5000/web:3"]
        );
    }

    #[test]
    fn a_pull_says_how_far_it_is() {
        let mut progress = Progress::default();
        let mut step = |id: &str, status: &str, current| {
            let progress_detail = Some(ProgressDetail { current: Some(current), total: None });
            let (id, status) = (Some(id.to_owned()), Some(status.to_owned()));
            progress.take(CreateImageInfo { id, status, progress_detail, ..Default::default() });
            progress.to_string()
        };
        step("latest", "Pulling from library/nginx", 0);
        step("a", "Already exists", 0);
        step("b", "Pulling fs layer", 0);
        assert_eq!(step("b", "Downloading", 3 << 20), "1 of 2 layers, 3 MiB loaded");
        step("b", "Extracting", 1);
        assert_eq!(step("b", "Pull complete", 0), "2 of 2 layers, 3 MiB loaded");
    }

    // rule: 2.3/version-consistency
    #[test]
    fn the_digest_is_that_of_the_repository_that_the_image_names() {
        let known = ["r.example:5000/team/web@sha256:1", "nginx@sha256:2"].map(str::to_owned);
        for (image, expected) in [
            ("r.example:5000/team/web", "sha256:1"),
            ("r.example:5000/team/web:3", "sha256:1"),
            ("nginx:1", "sha256:2"),
            ("docker.io/library/nginx", "sha256:2"),
            ("other/nginx:1", ""),
        ] {
            assert_eq!(digest_in(image, &known), expected, "{image}");
        }
        assert_eq!(digest_in("nginx", &[]), "", "one that was imported has no digest that a registry knows");
    }

    #[test]
    fn dockers_record_of_a_pull_counts_only_for_that_repository() {
        let pull = bollard::models::PullIdentity { repository: Some("docker.io/library/nginx".to_owned()) };
        let origin = super::Identity { pull: Some(vec![pull]), ..Default::default() };
        assert!(super::names_pull(&origin, "nginx:1"));
        assert!(!super::names_pull(&origin, "retagged:1"));
        assert!(!super::names_pull(&super::Identity::default(), "nginx:1"));
    }

    #[test]
    fn a_refusal_is_not_tried_again() {
        for (message, expected) in [
            ("manifest unknown: manifest unknown", FailureKind::Failed),
            ("pull access denied for x, repository does not exist", FailureKind::Failed),
            ("unexpected status from HEAD request to https://r.example/v2: 403 Forbidden", FailureKind::Failed),
            ("received unexpected HTTP status: 503 Service Unavailable", FailureKind::Transient),
        ] {
            let error = RuntimeError { kind: FailureKind::Failed, message: message.into() };
            assert_eq!(classify(error).kind, expected, "{message}");
        }
    }
}
