//! Elastic Load Balancing: application and network load balancers with their listeners, rules and target groups. They are documents
//! under their ARNs, of which that of a listener or a rule has the path of what it is of. Edges get what follows from them by
//! [`crate::routing`], services of ECS by `drydock_state::balancing`.

mod acm;
mod actions;
mod arns;
mod attributes;
mod authentication;
mod authorization;
mod balancer_targets;
mod capacity;
mod certificates;
pub mod client_secrets;
mod conditions;
mod edges;
mod expressions;
mod functions;
mod health_checks;
mod listener_attributes;
mod listeners;
mod load_balancer_attributes;
mod load_balancers;
mod metrics;
mod network;
mod overview;
mod pages;
pub mod published;
mod quotas;
mod refusals;
mod resource_types;
mod restrictions;
pub mod routing;
mod rules;
mod screening;
mod stored;
mod tagged;
mod tags;
mod target_group_attributes;
mod target_groups;
mod targets;
mod trust_stores;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

pub use acm::issuing;
use capacity::*;
use certificates::*;
pub(crate) use certificates::{certificates_of, users_of_certificate};
use drydock_kit::{
    Api, DocumentKind, ExceptionName, Integration, Protocol, Query, Reading, Rpc, SCHEMA_CALLS, SCHEMA_KEPT_DATA,
    Service, State, apply_message, operations,
};
use drydock_proto::elasticloadbalancingv2;
use drydock_state::query::component::{Category, Component};
use drydock_state::row::Sealed;
pub(crate) use edges::{CHECKED, cookie_key, is_news, note_checked, placed};
pub(crate) use listener_attributes::attributes_of as attributes_of_listener;
use listener_attributes::*;
pub(crate) use listeners::listeners_of;
use listeners::*;
pub(crate) use load_balancer_attributes::attributes_of as attributes_of_load_balancer;
use load_balancer_attributes::*;
use load_balancers::*;
use network::*;
use proto::state;
use quotas::*;
use rules::*;
use tags::*;
pub(crate) use target_group_attributes::attributes_of as attributes_of_target_group;
pub use target_group_attributes::target_group_attribute_keys;
use target_group_attributes::*;
use target_groups::*;
pub(crate) use targets::targets_of;
use targets::*;
use trust_stores::*;

const OPERATIONS: &[Rpc] = drydock_proto::elasticloadbalancingv2_operations!(operations!);

/// Elastic Load Balancing and Certificate Manager.
pub static SERVICE: Service = Service {
    apis: &[
        Api::new("Elastic Load Balancing", "elasticloadbalancingv2", &[Protocol::Query], "elasticloadbalancing", ""),
        Api {
            unsupported: ExceptionName::Validation,
            fault: "InternalServiceException",
            ..Api::new("Certificate Manager", "acm", &[Protocol::Json11], "acm", "CertificateManager.")
        },
    ],
    operations: &[OPERATIONS, acm::OPERATIONS],
    internal: &[
        (CHECKED, |apply, request| apply_message(apply, request, note_checked)),
        (issuing::AUTHORITY, |apply, request| apply_message(apply, request, acm::keep_authority)),
    ],
    on_leader: screening::on_leader,
    restrictions: &[&restrictions::REPEATED_CREATION],
    kinds: &[
        DocumentKind::of::<state::CertificateRow>(),
        DocumentKind::of::<state::CertificateAuthority>(),
        DocumentKind::of::<elasticloadbalancingv2::AddListenerCertificatesOutput>(),
        DocumentKind::of::<state::ClientSecret>(),
        DocumentKind::of::<state::CookieKey>(),
        DocumentKind::of::<elasticloadbalancingv2::DescribeListenerAttributesOutput>(),
        DocumentKind::of::<elasticloadbalancingv2::Listener>(),
        DocumentKind::of::<elasticloadbalancingv2::DescribeLoadBalancerAttributesOutput>(),
        DocumentKind::of::<elasticloadbalancingv2::LoadBalancer>(),
        DocumentKind::of::<elasticloadbalancingv2::Rule>(),
        DocumentKind::of::<elasticloadbalancingv2::TagDescription>(),
        DocumentKind::of::<elasticloadbalancingv2::DescribeTargetGroupAttributesOutput>(),
        DocumentKind::of::<elasticloadbalancingv2::TargetGroup>(),
        DocumentKind::of::<state::RegisteredTarget>(),
        DocumentKind::of::<state::ReservedCapacity>(),
        DocumentKind::of::<state::TrustStoreRow>(),
    ],
    integration: Some(&Balancing),
    resource_types: &[resource_types::TYPES],
    stored: stored::KINDS,
    taggable: tagged::TAGGABLE,
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, first_schema)
};

fn first_schema(path: &str) -> u32 {
    let is_recent = path.contains("TrustStore") || path.ends_with("/ModifyCapacityReservation");
    if is_recent { SCHEMA_KEPT_DATA } else { SCHEMA_CALLS }
}

struct Balancing;

impl Integration for Balancing {
    fn components(&self, query: &Query<'_>, category: Category) -> Vec<Component> {
        if category == Category::LoadBalancer { overview::components(query) } else { Vec::new() }
    }

    fn measure(&self, query: &Query<'_>, report: &mut dyn FnMut(Reading<'_>)) {
        metrics::measure(query, report);
    }

    fn sealed(&self, state: &State) -> Vec<Sealed> {
        issuing::sealed(state).into_iter().chain(client_secrets::sealed(state)).collect()
    }
}
