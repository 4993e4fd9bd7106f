//! Every message that Drydock sends, stores or shows, generated from the .proto files beside this crate.
//!
//! An ECS shape is written once, in `drydock/ecs/v1`, one of another AWS service in that service's package. Its protobuf form serves gRPC and the log; its JSON form (member
//! names, enum spellings, times as in ECS) is derived from the same file at build time: see [`json`]. This crate holds
//! no behaviour and may depend on no other crate of ours.

mod any;
mod binary;
mod encoded;
pub mod json;
pub mod metadata;
mod shape;

pub use any::{AnyMessage, Blank, Tabled};
pub use encoded::Encoded;

#[allow(missing_docs, unreachable_pub, clippy::large_enum_variant, clippy::doc_markdown, reason = "generated code")]
mod packages {
    include!(concat!(env!("OUT_DIR"), "/packages.rs"));
}

/// The part of Certificate Manager that load balancers need, as AWS names it (API version 2015-12-08).
pub use packages::drydock::acm::v1 as acm;
/// The session between an agent and the controllers.
pub use packages::drydock::agent::v1 as agent;
/// The part of CodeDeploy that deploys to ECS, as AWS names it (API version 2014-10-06).
pub use packages::drydock::codedeploy::v1 as codedeploy;
/// Status and membership of the control plane, events, logs.
pub use packages::drydock::control::v1 as control;
/// The part of EC2 that tasks' networks have, as AWS names it (API version 2016-11-15).
pub use packages::drydock::ec2::v1 as ec2;
/// The ECS API: shapes and operations as AWS names them (API version 2014-11-13).
pub use packages::drydock::ecs::v1 as ecs;
/// The session between an edge and the controllers: what leads to tasks.
pub use packages::drydock::edge::v1 as edge;
/// Load balancers, as AWS names them (API version 2015-12-01).
pub use packages::drydock::elasticloadbalancingv2::v1 as elasticloadbalancingv2;
/// The part of IAM that ECS's users ask, as AWS names it (API version 2010-05-08).
pub use packages::drydock::iam::v1 as iam;
/// The part of CloudWatch Logs that tasks and their users need, as AWS names it (API version 2014-03-28).
pub use packages::drydock::logs::v1 as logs;
/// The machines of Auto Scaling groups, for whoever starts them.
pub use packages::drydock::machines::v1 as machines;
/// The controllers among themselves.
pub use packages::drydock::raft::v1 as raft;
/// Services of which resources are only remembered.
pub use packages::drydock::recorded::v1 as recorded;
/// The part of the Resource Groups Tagging API that reads, as AWS names it (API version 2017-01-26).
pub use packages::drydock::resourcegroupstaggingapi::v1 as resourcegroupstaggingapi;
/// Secrets Manager, as AWS names it (API version 2017-10-17).
pub use packages::drydock::secretsmanager::v1 as secretsmanager;
/// The parameter store of Systems Manager, as AWS names it (API version 2014-11-06).
pub use packages::drydock::ssm::v1 as ssm;
/// The log's commands and the rows of snapshots.
pub use packages::drydock::state::v1 as state;
/// Whose credentials they are, as AWS names it (API version 2011-06-15).
pub use packages::drydock::sts::v1 as sts;

/// A request, which says by its type what is asked and what the answer is.
pub trait Operation: prost::Message {
    /// The response.
    type Answer: prost::Message + Default;
    /// The path of its rpc.
    const PATH: &'static str;
}

/// What the wire of services that don't speak JSON alone is beyond their shapes: the package, and its table for
/// `drydock_protocols::Model`.
pub const WIRES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/wires.rs"));

include!(concat!(env!("OUT_DIR"), "/operations.rs"));

#[allow(missing_docs, clippy::match_single_binding, reason = "generated code, also for messages without members")]
mod wire_impls {
    use prost::bytes::{Buf, BufMut};
    use prost::encoding::{DecodeContext, WireType};

    use crate::json::{WireEnum, read, write};
    use crate::shape::{Field, Form, Rule, Shape, Slot, Table, Value, View};
    use crate::{AnyMessage, Blank, Tabled, binary};

    include!(concat!(env!("OUT_DIR"), "/wire_impls.rs"));
}

/// The encoded `FileDescriptorSet` of all files with their comments, for gRPC reflection.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));
