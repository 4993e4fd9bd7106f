//! ECS's Express Mode and gateways, which give services a shared load balancer.
//!
//! Both are one mechanism. A service with a connector gets a route ([`routes`]) on a load balancer of each pool ([`balancers`]) that
//! applies to it ([`connection`]). A gateway is a pool, and an Express service has a hidden connector to the pool of its VPC.
//!
//! All resources are created by the other services' own writes ([`calls`]), in the entry of the request, and a refusal undoes them all.
//! Only their deletion has to wait, for tasks to stop ([`settling`]).
//!
//! Stacks and workflows store the results of their calls, so entries before schema 8 keep their former refusals.

mod balancers;
mod calls;
mod connection;
mod documents;
mod express;
mod gateways;
mod network;
mod overview;
mod restrictions;
mod routes;
mod security_groups;
mod settling;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::Origin::{self, Aws};
use drydock_kit::taggable::{Notation, Taggable};
use drydock_kit::{
    Apply, AwsError, DocumentKind, Integration, Query, Rpc, SCHEMA_KEPT_DATA, Scope, Service, State, Timer,
    apply_message, operations,
};
use drydock_model::outside::is_role_arn;
use drydock_proto::ecs;
use drydock_state::Fail;
use drydock_state::query::component::{Category, Component};
use drydock_state::row::{RevisionRow, ServiceRow};
use drydock_state::services::ServiceDraft;
use express::description::describe_express_gateway_service;
use express::{create_express_gateway_service, delete_express_gateway_service, update_express_gateway_service};
use gateways::associations::{
    associate_gateway_with_cluster, disassociate_gateway_from_cluster, list_gateway_cluster_associations,
};
use gateways::resources::{describe_gateway_resources, describe_gateway_route, list_gateway_routes};
use gateways::updates::update_gateway;
use gateways::{create_gateway, delete_gateway, describe_gateway, list_gateways};
use proto::state::{IngressAssociation, IngressGateway, ServiceIngress, SharedBalancer};
pub use restrictions::UNMATCHED_CONNECTOR;

const OPERATIONS: &[Rpc] = drydock_proto::ecs_ingress_operations!(operations!);

/// The service.
pub static SERVICE: Service = Service {
    operations: &[OPERATIONS],
    internal: &[
        (settling::SETTLE, |apply, request| {
            apply_message(apply, request, |apply, name: &String| settling::settle(apply, name))
        }),
        (gateways::updates::FINISH, |apply, request| {
            apply_message(apply, request, |apply, name: &String| gateways::updates::finish(apply, name))
        }),
    ],
    advisories: restrictions::ALL,
    kinds: &[
        DocumentKind::of::<IngressAssociation>(),
        DocumentKind::of::<IngressGateway>(),
        DocumentKind::of::<ServiceIngress>(),
        DocumentKind::of::<SharedBalancer>(),
    ],
    timers: &[Timer::of::<IngressGateway>(), Timer::of::<ServiceIngress>()],
    integration: Some(&Ingress),
    taggable: &[Taggable::new("ecs", Notation::ECS).under("gateway/").listed_by(gateways::all_tagged)],
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |_| SCHEMA_KEPT_DATA)
};

struct Ingress;

impl Integration for Ingress {
    fn connect_service(&self, apply: &mut Apply<'_>, draft: &mut ServiceDraft) -> Result<(), Fail> {
        connection::connect(apply, draft)
    }

    fn connected_service_changed(&self, apply: &mut Apply<'_>, service: &ServiceRow) -> Result<(), Fail> {
        settling::service_changed(apply, service)
    }

    fn managed_resources(&self, query: &Query<'_>, revision: &RevisionRow) -> Option<ecs::EcsManagedResources> {
        let ingress = ServiceIngress::load(query.state, query.scope, revision.key.service)?;
        match &ingress.express {
            Some(settings) => express::resources::of_revision(query, &ingress, settings, revision),
            None => Some(gateways::resources::of_revision(query, &ingress, revision)),
        }
    }

    fn ecs_tags(&self, state: &State, scope: &Scope, arn: &str) -> Option<Vec<ecs::Tag>> {
        Some(gateways::with_arn(state, scope, arn)?.tags)
    }

    fn set_ecs_tags(&self, apply: &mut Apply<'_>, arn: &str, tags: &[ecs::Tag]) {
        if let Some(mut gateway) = gateways::with_arn(apply.state, apply.scope, arn) {
            gateway.tags = tags.to_vec();
            apply.put_document(apply.scope, &gateway.name, &gateway);
        }
    }

    fn cluster_deleted(&self, apply: &mut Apply<'_>, cluster: &str) {
        for association in gateways::associations::of_cluster(apply.state, apply.scope, cluster) {
            gateways::associations::end(apply, association);
        }
    }

    fn components(&self, query: &Query<'_>, category: Category) -> Vec<Component> {
        if category == Category::Gateway { overview::components(query) } else { Vec::new() }
    }
}

/// Refuses a request with `InvalidParameterException` unless a condition holds.
fn require(holds: bool, origin: Origin, message: impl Into<String>) -> Result<(), AwsError> {
    if holds { Ok(()) } else { Err(AwsError::invalid_parameter(origin, message)) }
}

/// Refuses the numbers that gRPC admits for an enum, but that the enum doesn't have.
fn check_enums(request: &impl serde::Serialize) -> Result<(), AwsError> {
    drydock_model::wire::json_len(request).map(drop)
}

fn check_infrastructure_role(state: &State, role: &str) -> Result<(), AwsError> {
    require(is_role_arn(role), Aws, "infrastructureRoleArn must be the ARN of an IAM role.")?;
    let names = state.names();
    require(
        !names.strict || names.has_role(role),
        Origin::missing(role),
        format!("The infrastructure role {role} does not exist."),
    )
}
