//! The associations of gateways with clusters. They decide which routes a service gets at its next deployment.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::pages::{self, Token};
use drydock_kit::{Apply, AwsError, ExceptionName, Query, SCHEMA_FAIR_STORES, Scope, State};
use drydock_proto::ecs::{self, GatewayClusterAssociationStatus as Status};
use drydock_state::query::Arns;

use super::{PAGE_MAX, admits, admits_resource, check_filter, find, find_for_write, gateway_arn};
use crate::balancers::Pool;
use crate::documents::association_name;
use crate::proto::state::{IngressAssociation, ServiceIngress};
use crate::{check_enums, network, require};

/// Gateways of a cluster, including those that are being disassociated. More are refused.
const GATEWAYS_MAX: usize = 5;

impl IngressAssociation {
    fn name(&self) -> String {
        association_name(&self.cluster, &self.gateway)
    }

    fn summary(&self, scope: &Scope) -> ecs::GatewayClusterAssociationSummary {
        let status = if self.is_ending { Status::Disassociating } else { Status::Active };
        ecs::GatewayClusterAssociationSummary {
            gateway_arn: Some(gateway_arn(scope, &self.gateway)),
            cluster_arn: Some(Arns::new(scope, &self.cluster).cluster()),
            status: Some(status.into()),
        }
    }
}

pub(crate) fn of_cluster(state: &State, scope: &Scope, cluster: &str) -> Vec<IngressAssociation> {
    state.documents(scope, &association_name(cluster, ""))
}

/// The pools of the gateways that a connector applies to.
pub(crate) fn pools(
    state: &State,
    scope: &Scope,
    cluster: &str,
    connector: &ecs::GatewayConnector,
) -> Result<Vec<Pool>, AwsError> {
    let access_types = connector.filters.as_ref().map_or(&[][..], |filters| &filters.access_types);
    require(access_types.len() <= 2, Aws, "accessTypes can have at most 2 items.")?;
    let mut pools = Vec::new();
    for association in of_cluster(state, scope, cluster).iter().filter(|association| !association.is_ending) {
        let pool = find(state, scope, &association.gateway)?.pool();
        if admits(access_types, &i32::from(network::access_type(pool.is_public))) {
            pools.push(pool);
        }
    }
    Ok(pools)
}

/// The objection to a connector for which [`pools`] finds nothing.
pub(crate) fn no_match(cluster: &str) -> AwsError {
    let message = format!("The cluster {cluster} is not associated with a gateway that matches the connector.");
    AwsError::invalid_parameter(Origin::missing(cluster), message)
}

/// The association that a request means, whether or not it exists. A missing gateway is a denial, so it comes before a missing cluster.
fn named(apply: &Apply<'_>, gateway: &str, cluster: &str) -> Result<IngressAssociation, AwsError> {
    require(!cluster.is_empty(), Aws, "cluster must be the name or the ARN of a cluster.")?;
    Ok(IngressAssociation {
        gateway: find_for_write(apply, gateway)?.name,
        cluster: Query::new(apply.state, apply.scope).cluster(Some(cluster))?.name.to_string(),
        is_ending: false,
    })
}

pub(crate) fn associate_gateway_with_cluster(
    apply: &mut Apply<'_>,
    request: &ecs::AssociateGatewayWithClusterRequest,
) -> Result<ecs::AssociateGatewayWithClusterResponse, AwsError> {
    let association = named(apply, request.gateway(), request.cluster())?;
    let mut others = of_cluster(apply.state, apply.scope, &association.cluster);
    others.retain(|other| other.gateway != association.gateway);
    require(
        others.len() < GATEWAYS_MAX,
        Aws,
        format!("A cluster can be associated with at most {GATEWAYS_MAX} gateways."),
    )?;
    apply.put_document(apply.scope, &association.name(), &association);
    let ecs::GatewayClusterAssociationSummary { gateway_arn, cluster_arn, status } = association.summary(apply.scope);
    Ok(ecs::AssociateGatewayWithClusterResponse { gateway_arn, cluster_arn, status })
}

pub(crate) fn disassociate_gateway_from_cluster(
    apply: &mut Apply<'_>,
    request: &ecs::DisassociateGatewayFromClusterRequest,
) -> Result<ecs::DisassociateGatewayFromClusterResponse, AwsError> {
    let association = named(apply, request.gateway(), request.cluster())?;
    if apply.state.document::<IngressAssociation>(apply.scope, &association.name()).is_none() {
        let message =
            format!("The gateway {} is not associated with the cluster {}.", association.gateway, association.cluster);
        return Err(AwsError::new(Origin::missing(&association.gateway), ExceptionName::ResourceNotFound, message));
    }
    let ecs::GatewayClusterAssociationSummary { gateway_arn, cluster_arn, .. } = association.summary(apply.scope);
    let name = association.name();
    end(apply, association);
    let has_ended = apply.state.document::<IngressAssociation>(apply.scope, &name).is_none();
    let status =
        if has_ended && apply.schema >= SCHEMA_FAIR_STORES { Status::Inactive } else { Status::Disassociating };
    Ok(ecs::DisassociateGatewayFromClusterResponse { gateway_arn, cluster_arn, status: Some(status.into()) })
}

/// Makes an association DISASSOCIATING, for as long as it has routes.
pub(crate) fn end(apply: &mut Apply<'_>, mut association: IngressAssociation) {
    association.is_ending = true;
    apply.put_document(apply.scope, &association.name(), &association);
    remove_ended(apply, &association.cluster);
}

/// Removes a cluster's DISASSOCIATING associations that have no routes.
pub(crate) fn remove_ended(apply: &mut Apply<'_>, cluster: &str) {
    for association in of_cluster(apply.state, apply.scope, cluster) {
        let name = association.name();
        if association.is_ending && apply.state.documents_by::<ServiceIngress>(apply.scope, &name).is_empty() {
            apply.remove_document::<IngressAssociation>(apply.scope, &name);
        }
    }
}

pub(crate) fn list_gateway_cluster_associations(
    query: &Query<'_>,
    request: &ecs::ListGatewayClusterAssociationsRequest,
) -> Result<ecs::ListGatewayClusterAssociationsResponse, AwsError> {
    check_enums(request)?;
    check_filter("status", &request.status)?;
    let associations: Vec<IngressAssociation> = query.state.documents(query.scope, "");
    let summaries = associations.iter().map(|association| association.summary(query.scope)).filter(|summary| {
        admits_resource(request.gateway(), summary.gateway_arn())
            && admits_resource(request.cluster(), summary.cluster_arn())
            && admits(&request.status, &i32::from(summary.status()))
    });
    let size = pages::size(request.max_results, PAGE_MAX)?;
    let key = |summary: &ecs::GatewayClusterAssociationSummary| {
        format!("{} {}", summary.cluster_arn(), summary.gateway_arn())
    };
    let (gateway_cluster_associations, next_token) =
        pages::page(summaries, Token::Sealed("gateway associations"), request.next_token.as_deref(), size, key)?;
    Ok(ecs::ListGatewayClusterAssociationsResponse { gateway_cluster_associations, next_token })
}
