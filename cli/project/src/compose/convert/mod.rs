//! From a Compose project to a CloudFormation template for Fargate. It reads no files and runs nothing.

mod container;
mod files;
mod foundation;
mod names;
pub(super) mod notes;
mod ports;
mod service;
pub(super) mod tasks;
mod template;
pub(super) mod volumes;
mod yaml;

use std::collections::BTreeSet;

use drydock_client::failure::Failure;

use self::notes::Notes;
use self::template::Template;
use super::model::Project;

/// Has a shell, for the containers that the conversion adds.
const HELPER_IMAGE: &str = "public.ecr.aws/docker/library/busybox:stable";

/// Where a template is deployed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Target {
    /// The template is complete in itself.
    Aws,
    /// `drydock dev` builds the images, mounts the files and opens the ports, so the template needs no parameter.
    Local,
}

/// A template that is being written, with the notes for its user.
pub(super) struct Conversion<'a> {
    project: &'a Project,
    target: Target,
    pub(super) template: Template,
    pub(super) notes: Notes,
    /// The DNS names that are taken, in lower case.
    host_names: BTreeSet<String>,
    /// The ports of the load balancer that are taken.
    listener_ports: BTreeSet<u16>,
    /// The logical ids of the secrets, and of the parameters with the ARNs of external ones.
    secrets: BTreeSet<String>,
}

pub(super) fn convert(project: &Project, target: Target) -> Result<Conversion<'_>, Failure> {
    let tasks = tasks::group(project)?;
    let mut conversion = Conversion {
        project,
        target,
        template: Template::new(format!("The Compose project {} on Fargate", project.name)),
        notes: Notes::of(project, target),
        host_names: project.services.keys().map(|name| name.to_ascii_lowercase()).collect(),
        listener_ports: BTreeSet::new(),
        secrets: BTreeSet::new(),
    };
    for task in &tasks {
        conversion.add_service(task)?;
    }
    conversion.add_foundation();
    conversion.template.check_limits()?;
    Ok(conversion)
}

/// Stands for a service's built image in a local template, until an override replaces it. No registry can have this name.
pub(super) fn placeholder_image(project: &Project, service: &str) -> String {
    format!("compose.invalid/{}:{}", project.name, tasks::ecs_name(service))
}
