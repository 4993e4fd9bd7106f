//! Reads a project's files into a [`plan`]: its `drydock.yaml` ([`project`]) or its Compose files ([`compose`]). [`init`] writes a first
//! `drydock.yaml`. Nothing here talks to a cluster.

pub mod build;
pub mod compose;
pub mod ecs;
pub mod init;
mod names;
pub mod plan;
pub mod project;
mod terragrunt;
