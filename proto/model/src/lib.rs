//! What ECS's words mean: ids and ARNs, statuses with their legal transitions, the validation of requests, Fargate's
//! sizes, the arithmetic of resources.
//!
//! Pure functions of their arguments. This crate may depend on `drydock-proto` alone and never on IO, clocks,
//! randomness, threads or an async runtime (ARCHITECTURE §1, §2.1): clippy.toml beside this crate lists the bans.
#![forbid(unsafe_code)]
#![deny(clippy::float_arithmetic, clippy::disallowed_types, clippy::disallowed_methods)]

pub mod account_settings;
pub mod arn;
pub mod aws_hosts;
pub mod awslogs;
pub mod billing;
pub mod browsers;
pub mod builds;
pub mod capabilities;
pub mod capacity;
pub mod cidr;
pub mod constraints;
pub mod deployment;
pub mod doubts;
pub mod ebs;
pub mod error;
pub mod fargate;
pub mod field;
pub mod filter_pattern;
pub mod functions;
pub mod ids;
pub mod kind_name;
pub mod lambda;
pub mod lineage;
pub mod local;
pub mod managed;
pub mod managed_instances;
pub mod mentions;
pub mod names;
pub mod observations;
pub mod outside;
pub mod pagination;
pub mod placement;
pub mod published;
pub mod query;
pub mod reasons;
pub mod rebalancing;
pub mod refusals;
pub mod regions;
pub mod registry;
pub mod requests;
pub mod resources;
pub mod rules;
pub mod scale;
pub mod security_group;
pub mod status;
pub mod tags;
pub mod task_definition;
pub mod task_size;
pub mod text_file;
pub mod traces;
pub mod wire;
pub mod zip;
