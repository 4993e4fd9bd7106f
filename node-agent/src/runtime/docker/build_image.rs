//! Substitutes Amazon Linux's build image for CodeBuild's Ubuntu images, which AWS doesn't publish. The agent decides this, because a
//! user may have built the real image on its machine.

use std::sync::Arc;

use drydock_engine::{ContainerSpec, Containers, RuntimeError, TaskSpec};
use drydock_proto::ecs::KeyValuePair;

use super::{DockerRuntime, function, own_registry};
use crate::builds::WARNING;

const UNPUBLISHED: &str = "aws/codebuild/standard:";
const SUBSTITUTE: &str = if cfg!(target_arch = "aarch64") {
    "public.ecr.aws/codebuild/amazonlinux-aarch64-standard:3.0"
} else {
    "public.ecr.aws/codebuild/amazonlinux-x86_64-standard:5.0"
};

/// The container to run. It differs from `spec` only for a build whose image is neither published nor on this machine.
pub(super) async fn resolve(runtime: &DockerRuntime, spec: &ContainerSpec) -> Result<ContainerSpec, RuntimeError> {
    let image = spec.definition().image();
    let is_unpublished = function::is_build(spec) && image.starts_with(UNPUBLISHED);
    if !is_unpublished || own_registry::is_here(runtime, image).await?.is_some() {
        return Ok(spec.clone());
    }
    let warning = format!(
        "AWS doesn't publish {image}, so this build runs in {SUBSTITUTE}, which has dnf instead of apt-get. To use Ubuntu, \
         build AWS's image on this machine and tag it {image}."
    );
    let mut containers = spec.task.containers.to_vec();
    if let Some(container) = containers.get_mut(spec.index) {
        container.image = Some(SUBSTITUTE.to_owned());
        container.environment.push(KeyValuePair { name: Some(WARNING.to_owned()), value: Some(warning) });
    }
    let task = TaskSpec { containers: Containers::Merged(containers), ..TaskSpec::clone(&spec.task) };
    Ok(ContainerSpec { task: Arc::new(task), index: spec.index })
}
