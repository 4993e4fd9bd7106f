//! What a task's containers need from elsewhere before any of them starts: the values of secrets, the credentials of
//! registries, files of environment variables, a log router's configuration. The shell fetches and keeps them; here is only whether
//! they are there.

use std::sync::Arc;

use drydock_model::managed;
use drydock_model::task_definition::WARNING;
use drydock_proto::ecs::{ContainerDefinition, FirelensConfiguration};

use crate::container::{Known, clip};
use crate::io::{EffectId, FailureKind, Outcome, RuntimeError, RuntimeOp};
use crate::limits::{self, Millis};
use crate::spec::TaskSpec;
use crate::task::{Ctx, Target, Task, failed_to_start};
use crate::value_from;

/// How far that is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fetch {
    Wanted {
        since: Option<Millis>,
        attempts: u32,
        retry_at: Millis,
    },
    Running {
        id: EffectId,
        since: Millis,
        attempts: u32,
    },
    /// There, or nothing is needed.
    Done,
}

/// Whether a part of a log router's configuration is an object of S3.
#[must_use]
pub fn is_configured_by_s3(router: &FirelensConfiguration) -> bool {
    router.options.get("config-file-type").is_some_and(|kind| kind == "s3")
}

/// The copy of a database's dump that precedes a managed task, with the name of the dump's volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DumpTransfer<'a> {
    /// From the volume to the controllers.
    Upload(&'a str),
    /// From the controllers into the volume.
    Download(&'a str),
}

impl TaskSpec {
    /// The transfer that the task asks for. Only managed tasks count, because users can set any variable in their own tasks.
    #[must_use]
    pub fn dump_transfer(&self) -> Option<DumpTransfer<'_>> {
        if self.assigned.cluster != managed::CLUSTER {
            return None;
        }
        // The variables of functions and builds come from users too, but those tasks have no volumes.
        let mut volumes = self.definition.volumes.iter().filter_map(|volume| volume.host.as_ref());
        let folder = volumes.next_back()?.source_path();
        let variables = self.containers.iter().flat_map(|container| &container.environment);
        variables.filter(|variable| variable.value() == folder).find_map(|variable| match variable.name() {
            managed::UPLOAD_DUMP => Some(DumpTransfer::Upload(folder)),
            managed::DOWNLOAD_DUMP => Some(DumpTransfer::Download(folder)),
            _ => None,
        })
    }

    /// A dump can be as large as an image, so it gets the time of a pull.
    fn fetch_timeout_ms(&self) -> Millis {
        if self.dump_transfer().is_some() { limits::PULL_TIMEOUT_MS } else { limits::FETCH_TIMEOUT_MS }
    }

    /// Whether one of its containers needs anything from elsewhere.
    #[must_use]
    pub fn needs_fetching(&self) -> bool {
        let has_files = |container: &ContainerDefinition| {
            !container.environment_files.is_empty()
                || container.firelens_configuration.as_ref().is_some_and(is_configured_by_s3)
        };
        self.containers.iter().any(has_files)
            || self.dump_transfer().is_some()
            || self.containers.iter().any(|container| value_from::wanted(container).next().is_some())
    }
}

impl Fetch {
    pub(crate) fn of(spec: &TaskSpec) -> Self {
        let wanted = Self::Wanted { since: None, attempts: 0, retry_at: 0 };
        if spec.needs_fetching() { wanted } else { Self::Done }
    }

    /// When it wants to be looked at.
    pub(crate) fn deadline(self, spec: &TaskSpec, stopping: bool) -> Option<Millis> {
        match self {
            Self::Wanted { since: Some(_), retry_at, .. } if !stopping => Some(retry_at),
            Self::Running { since, .. } => Some(since + spec.fetch_timeout_ms()),
            _ => None,
        }
    }
}

impl Task {
    /// Whether containers may be made. What was fetched is needed for that alone: a task whose containers are all there (its
    /// agent was started again, say) doesn't ask for it.
    pub(crate) fn is_fetched(&mut self, ctx: &mut Ctx<'_>) -> bool {
        if let Fetch::Wanted { since, attempts, retry_at } = self.fetch
            && retry_at <= ctx.now
            && !self.is_made()
        {
            let id = ctx.run(Target::Fetch(self.arn().to_owned()), RuntimeOp::Fetch(Arc::clone(&self.spec)));
            self.fetch = Fetch::Running { id, since: since.unwrap_or(ctx.now), attempts: attempts + 1 };
        }
        self.fetch == Fetch::Done || self.is_made()
    }

    fn is_made(&self) -> bool {
        self.containers.iter().all(|container| container.known >= Known::Created)
    }

    /// The result of [`RuntimeOp::Fetch`].
    pub(crate) fn on_fetched(&mut self, own: EffectId, result: Result<Outcome, RuntimeError>, now: Millis) {
        let Fetch::Running { id, since, attempts } = self.fetch else { return };
        if id != own {
            return;
        }
        self.touched = true;
        self.fetch = Fetch::Done;
        if let Ok(Outcome::Fetched(warnings)) = &result {
            for (container, definition) in self.containers.iter_mut().zip(&self.spec.containers) {
                container.warning =
                    warnings.get(definition.name()).map(|text| clip(&format!("{WARNING}{text}")).into());
            }
        }
        let Err(error) = result else { return };
        if error.kind == FailureKind::Unavailable && now < since + self.spec.fetch_timeout_ms() {
            self.fetch =
                Fetch::Wanted { since: Some(since), attempts, retry_at: now + limits::retry_wait_ms(attempts) };
        } else {
            self.stop_because(failed_to_start(&format!("ResourceInitializationError: {}", error.message)));
        }
    }

    /// Ends it where it ran out of time.
    pub(crate) fn expire_fetch(&mut self, ctx: &mut Ctx<'_>) {
        if let Fetch::Running { id, since, .. } = self.fetch
            && since + self.spec.fetch_timeout_ms() <= ctx.now
        {
            ctx.cancel(id);
            let message = format!("{UNFETCHED}: timed out after {}", limits::span(self.spec.fetch_timeout_ms()));
            self.on_fetched(id, Err(RuntimeError { kind: FailureKind::Failed, message }), ctx.now);
        }
    }
}

/// How ECS begins what it says of secrets that it can't have.
pub const UNFETCHED: &str = "unable to pull secrets or registry auth: execution resource retrieval failed";
