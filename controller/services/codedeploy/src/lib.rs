//! CodeDeploy, for services of ECS alone: applications, deployment groups and deployments are documents. A deployment replaces a
//! service's task set and shifts the traffic of a listener to the new one. Each of its steps follows from the state and the time:
//! [`steps`] says which step is due and tells the deployment's timer, and [`moves`] carries the step out.

mod alarms;
mod applications;
mod appspec;
mod authorization;
mod batches;
mod configurations;
mod deployments;
mod endings;
mod functions;
mod group_checks;
mod groups;
pub mod hooks;
mod moves;
mod names;
mod refusals;
mod resource_types;
mod revisions;
mod starting;
mod steps;
mod stored;
mod tags;
mod targets;
mod triggers;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use applications::*;
pub use appspec::task_definition_in;
use batches::*;
use configurations::*;
use deployments::*;
use drydock_kit::taggable::{Notation, Taggable};
use drydock_kit::{Api, DocumentKind, ExceptionName, Protocol, Rpc, SCHEMA_CALLS, Service, Timer, operations};
use functions::*;
use groups::*;
pub(crate) use moves::{STEP, take_step};
use proto::{codedeploy, state};
use revisions::*;
use starting::*;
use tags::*;
use targets::*;

const OPERATIONS: &[Rpc] = proto::codedeploy_operations!(operations!);

/// CodeDeploy.
pub static SERVICE: Service = Service {
    apis: &[Api {
        unsupported: ExceptionName::Own("InvalidInputException"),
        ..Api::new(
            "CodeDeploy",
            "codedeploy",
            &[Protocol::Cbor, Protocol::Json11],
            "codedeploy",
            "CodeDeploy_20141006.",
        )
    }],
    operations: &[OPERATIONS],
    internal: &[(STEP, take_step)],
    on_leader: |_, write| write.replace(appspec::prepare),
    kinds: &[
        DocumentKind::of::<state::CodeDeployApplication>(),
        DocumentKind::of::<codedeploy::DeploymentConfigInfo>(),
        DocumentKind::of::<state::CodeDeployment>(),
        DocumentKind::of::<state::CodeDeployGroup>(),
        DocumentKind::of::<state::CodeDeployOpen>(),
    ],
    timers: &[Timer::of::<state::CodeDeployment>()],
    resource_types: &[resource_types::TYPES],
    stored: stored::KINDS,
    taggable: &[Taggable::new("codedeploy", Notation::usual("ResourceArn")).listed_by(all_tagged)],
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_CALLS)
};
