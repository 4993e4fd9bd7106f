//! `drydock dev`: builds, deploys and follows a project, and updates it when a file is saved.

pub mod plan;
