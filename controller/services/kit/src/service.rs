//! The one value that a service exports. Data only.

use drydock_state::Answer;

use crate::activation::Activatable;
use crate::authorization::Authorization;
use crate::resources::ResourceType;
use crate::table::{Described, Table};
use crate::taggable::Taggable;
use crate::{
    Apply, AwsError, DocumentKind, ExceptionName, Integration, Leader, Protocol, Restriction, Rpc, Timer, Write, stored,
};

/// A write that no client can make: the name that it has in the log, and its function, which takes the encoded request.
type Internal = (&'static str, fn(&mut Apply<'_>, &[u8]) -> Answer);

/// Everything that Drydock needs to know about a crate's services.
pub struct Service {
    /// How AWS's clients reach the `operations`.
    pub apis: &'static [Api],
    /// The operations with generated types, one list for each package.
    pub operations: &'static [&'static [Rpc]],
    /// The operations that tables declare.
    pub tables: &'static [&'static Table],
    /// The IAM actions and resources of each of its APIs.
    pub authorization: &'static [Authorization],
    /// Writes that only controllers make.
    pub internal: &'static [Internal],
    /// Refuses or changes the service's writes before they enter the log. A single operation of a table can also have
    /// [a step of its own](crate::table::Operation::on_leader), which follows this one.
    pub on_leader: fn(&Leader<'_>, &mut Write<'_>) -> Result<(), AwsError>,
    /// The rules by which the leader refuses requests before they enter the log.
    pub restrictions: &'static [&'static Restriction],
    /// The rules that only lead to findings.
    pub advisories: &'static [&'static crate::Advisory],
    /// The first schema of the log that has a write, by the write's path. Older controllers never get an entry that they don't know.
    pub since: fn(&str) -> u32,
    /// Every kind of documents that the service stores.
    pub kinds: &'static [DocumentKind],
    /// The timers of its documents.
    pub timers: &'static [Timer],
    /// Its answers to the questions of ECS and other services.
    pub integration: Option<&'static dyn Integration>,
    /// The resources that the Resource Groups Tagging API lists and tags.
    pub taggable: &'static [Taggable],
    /// The settings that have no effect here, which `drydock check` lists.
    pub stored: &'static [stored::Kind],
    /// The same for the settings under which tasks start.
    pub stored_in_tasks: &'static [stored::InTasks],
    /// The recorded resources that applications rely on.
    pub described: &'static [Described],
    /// The kinds that `drydock automation` lists and activates.
    pub activatable: &'static [Activatable],
    /// Its types in CloudFormation.
    pub resource_types: &'static [&'static [ResourceType]],
    /// The crate's `proto::DESCRIPTORS`.
    pub descriptors: &'static [u8],
    /// The crate's `proto::WIRES`.
    pub wires: &'static [(&'static str, &'static str)],
}

impl Service {
    /// A service with nothing in it but the crate's `proto::DESCRIPTORS` and `proto::WIRES`, and [`Self::since`].
    #[must_use]
    pub const fn new(
        descriptors: &'static [u8],
        wires: &'static [(&'static str, &'static str)],
        since: fn(&str) -> u32,
    ) -> Self {
        Self {
            apis: &[],
            operations: &[],
            tables: &[],
            authorization: &[],
            internal: &[],
            on_leader: |_, _| Ok(()),
            restrictions: &[],
            advisories: &[],
            since,
            kinds: &[],
            timers: &[],
            integration: None,
            taggable: &[],
            stored: &[],
            stored_in_tasks: &[],
            described: &[],
            activatable: &[],
            resource_types: &[],
            descriptors,
            wires,
        }
    }
}

/// A request's field with a lower-case first letter, and its minimum and maximum length.
pub type Bounds = (&'static str, usize, usize);

/// How AWS's clients reach a service.
#[derive(Debug, Clone, Copy)]
pub struct Api {
    /// The name that people use: `Elastic Load Balancing`.
    pub title: &'static str,
    /// The package of its .proto files or its `wire.txt`.
    pub package: &'static str,
    /// The protocols that its clients speak, in all their versions. Any protocol but JSON needs a `wire.txt`.
    pub protocols: &'static [Protocol],
    /// Its name in credential scopes, which also starts its host name.
    pub signing: &'static str,
    /// The start of `X-Amz-Target`, with the dot. Empty if its protocols have no such header.
    pub target: &'static str,
    /// Lengths that are checked before a request is looked at.
    pub bounds: &'static [Bounds],
    /// The exception for a field that has the wrong form.
    pub invalid: ExceptionName,
    /// The exception for an operation that Drydock doesn't have.
    pub unsupported: ExceptionName,
    /// The exception for a fault of the server.
    pub fault: &'static str,
}

impl Api {
    /// An API with the exceptions that are usual for its first protocol.
    #[must_use]
    pub const fn new(
        title: &'static str,
        package: &'static str,
        protocols: &'static [Protocol],
        signing: &'static str,
        target: &'static str,
    ) -> Self {
        let (invalid, unsupported) = match protocols {
            [Protocol::Query, ..] => (ExceptionName::Own("ValidationError"), "InvalidAction"),
            _ => (ExceptionName::Validation, "UnknownOperationException"),
        };
        let unsupported = ExceptionName::Own(unsupported);
        Self { title, package, protocols, signing, target, bounds: &[], invalid, unsupported, fault: "InternalFailure" }
    }
}
