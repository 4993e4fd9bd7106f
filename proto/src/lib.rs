//! The messages that ECS, agents, edges and the log share, generated from the .proto files beside this crate. Other services keep
//! their .proto files in their own crates.
//!
//! A shape is written once. Its protobuf form serves gRPC and the log, and its JSON form (field names, enum spellings and times as in
//! AWS) is derived from the same file at build time: see [`json`]. This crate holds no behaviour and depends on no other crate of ours.

// Generated code names this crate in the same way everywhere.
extern crate self as drydock_proto;

mod any;
#[doc(hidden)]
pub mod binary;
mod encoded;
pub mod json;
pub mod metadata;
#[doc(hidden)]
pub mod shape;

pub use any::{AnyMessage, Blank, Tabled};
pub use encoded::Encoded;

include!(concat!(env!("OUT_DIR"), "/proto.rs"));

/// A request, which says by its type what is asked and what the answer is.
pub trait Operation: prost::Message {
    /// The response.
    type Answer: prost::Message + Default;
    /// The path of its rpc.
    const PATH: &'static str;
}

/// Everything that generated code needs, here and in the crates of services.
#[doc(hidden)]
pub mod generated {
    pub use prost;
    pub use prost::bytes::{Buf, BufMut};
    pub use prost::encoding::{DecodeContext, WireType};
    pub use serde;

    pub use crate::json::{WireEnum, read, write};
    pub use crate::shape::{Field, Form, Rule, Shape, Slot, Table, Value, View};
    pub use crate::{AnyMessage, Blank, Operation, Tabled, binary};
}
