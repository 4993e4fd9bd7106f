//! What all commands share: the [`client`] of any controller, the [`output`], the [`load`]er of files that people write, and
//! look-ups of resources by their names. It knows the controllers only by their gRPC API.

pub mod aws_cli;
pub mod balancers;
pub mod client;
pub mod context;
pub mod control;
pub mod event_stream;
pub mod failure;
pub mod findings;
pub mod flags;
pub mod ids;
pub mod load;
pub mod local_cluster;
pub mod locate;
pub mod login;
pub mod options;
pub mod output;
pub mod pages;
pub mod parameter_files;
pub mod programs;
pub mod projects;
pub mod runtime;
pub mod sandbox;
pub mod service_flags;
pub mod sessions;
pub mod standalone;
pub mod tables;
