//! Gateways themselves. A gateway is only the settings of a pool, until a service uses it.

pub(crate) mod associations;
pub(crate) mod configuration;
pub(crate) mod resources;
pub(crate) mod updates;

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::pages::{self, Token};
use drydock_kit::{
    Apply, AwsError, ExceptionName, Query, SCHEMA_FAIR_STORES, Scope, State, Tagged, refused, timestamp,
};
use drydock_model::{names, tags};
use drydock_proto::ecs::{self, GatewayElbScheme, GatewayStatus, PropagateGatewayTags};

use crate::balancers::{self, Pool};
use crate::calls::ManagedTags;
use crate::proto::state::{IngressAssociation, IngressGateway};
use crate::{check_enums, check_infrastructure_role, documents, network, require};

/// Gateways of a region. More are refused.
const GATEWAYS_MAX: usize = 100;
/// The default and the largest size of a page.
const PAGE_MAX: usize = 100;
/// Values of one filter of a list. More are refused.
const FILTER_VALUES_MAX: usize = 10;
const TOKEN_CHARS_MAX: usize = 255;

pub(crate) fn gateway_arn(scope: &Scope, name: &str) -> String {
    documents::arn(scope, "ecs", &format!("gateway/{name}"))
}

pub(crate) fn with_arn(state: &State, scope: &Scope, arn: &str) -> Option<IngressGateway> {
    state.document(scope, arn.strip_prefix(&gateway_arn(scope, ""))?)
}

/// The gateway with a name or an ARN.
pub(crate) fn load(state: &State, scope: &Scope, identifier: &str) -> Option<IngressGateway> {
    with_arn(state, scope, identifier).or_else(|| state.document(scope, identifier))
}

/// AWS denies access to a missing gateway, although its model names `GatewayNotFoundException`.
fn find(state: &State, scope: &Scope, identifier: &str) -> Result<IngressGateway, AwsError> {
    require(!identifier.is_empty(), Aws, "gateway must be the name or the ARN of a gateway.")?;
    load(state, scope, identifier).ok_or_else(|| {
        let message =
            "You are not authorized to perform this operation on the specified gateway, or it does not exist.";
        AwsError::new(Origin::missing(identifier), ExceptionName::AccessDenied, message)
    })
}

/// Like [`find`], with the refusal of the entry's schema.
fn find_for_write(apply: &Apply<'_>, identifier: &str) -> Result<IngressGateway, AwsError> {
    find(apply.state, apply.scope, identifier).map_err(|error| {
        if apply.schema >= SCHEMA_FAIR_STORES || error.name != ExceptionName::AccessDenied {
            return error;
        }
        refused(error.origin, "GatewayNotFoundException", format!("The gateway {identifier:.400} does not exist."))
    })
}

fn check_filter<T>(field: &str, values: &[T]) -> Result<(), AwsError> {
    require(values.len() <= FILTER_VALUES_MAX, Aws, format!("{field} can have at most {FILTER_VALUES_MAX} items."))
}

/// An empty filter admits every value.
fn admits<T: PartialEq>(filter: &[T], value: &T) -> bool {
    filter.is_empty() || filter.contains(value)
}

/// Whether a filter, which is a name or an ARN, admits the resource with this ARN.
fn admits_resource(filter: &str, arn: &str) -> bool {
    filter.is_empty() || filter == arn || filter == drydock_model::arn::short_name(arn)
}

impl IngressGateway {
    pub(crate) fn status(&self) -> GatewayStatus {
        if self.is_updating {
            GatewayStatus::UpdateInProgress
        } else if !self.failures.is_empty() {
            GatewayStatus::UpdateFailed
        } else if self.was_updated {
            GatewayStatus::UpdateComplete
        } else {
            GatewayStatus::Active
        }
    }

    pub(crate) fn status_reason(&self) -> Option<String> {
        let failure = self.failures.first()?;
        Some(format!("The load balancer {} could not be updated: {}", failure.arn(), failure.errors.first()?.message()))
    }

    pub(crate) fn pool(&self) -> Pool {
        let options = self.configuration.clone().unwrap_or_default();
        Pool {
            name: self.name.clone(),
            gateway: self.name.clone(),
            subnets: options.network_configuration.iter().flat_map(|network| &network.subnets).cloned().collect(),
            is_public: options.scheme() != GatewayElbScheme::Internal,
            is_protected: self.deletion_protection,
            options,
            tags: ManagedTags::new(if self.propagates_tags { &self.tags } else { &[] }),
        }
    }
}

pub(crate) fn create_gateway(
    apply: &mut Apply<'_>,
    request: &ecs::CreateGatewayRequest,
) -> Result<ecs::CreateGatewayResponse, AwsError> {
    let name = request.name();
    check_enums(request)?;
    // AWS documents neither the characters of a name nor the length of a token.
    names::check(ExceptionName::InvalidParameter, "name", name)
        .and_then(|()| names::at_most("clientToken", TOKEN_CHARS_MAX, request.client_token.as_deref()))
        .map_err(|error| AwsError { origin: Gap, ..error })?;
    check_infrastructure_role(apply.state, request.infrastructure_role_arn())?;
    tags::check(&request.tags)?;
    let gateways: Vec<IngressGateway> = apply.state.documents(apply.scope, "");
    let client_token = request.client_token.clone().filter(|token| !token.is_empty());
    if let Some(earlier) =
        gateways.iter().find(|gateway| client_token.is_some() && gateway.client_token == client_token)
    {
        return Ok(creation_response(apply.scope, earlier));
    }
    require(
        gateways.iter().all(|gateway| gateway.name != name),
        Aws,
        format!("A gateway named {name} already exists."),
    )?;
    require(gateways.len() < GATEWAYS_MAX, Gap, format!("A region can have at most {GATEWAYS_MAX} gateways."))?;
    let gateway = IngressGateway {
        name: name.to_owned(),
        infrastructure_role_arn: request.infrastructure_role_arn().to_owned(),
        deletion_protection: request.deletion_protection.unwrap_or(true),
        propagates_tags: request.propagate_tags() != PropagateGatewayTags::None,
        configuration: Some(configuration::of_creation(apply, request.configuration.as_ref())?),
        tags: request.tags.clone(),
        client_token,
        created_at: apply.now,
        updated_at: apply.now,
        ..Default::default()
    };
    apply.put_document(apply.scope, name, &gateway);
    Ok(creation_response(apply.scope, &gateway))
}

fn creation_response(scope: &Scope, gateway: &IngressGateway) -> ecs::CreateGatewayResponse {
    ecs::CreateGatewayResponse {
        gateway_arn: Some(gateway_arn(scope, &gateway.name)),
        name: Some(gateway.name.clone()),
        status: Some(gateway.status().into()),
    }
}

/// An association outlasts its routes, so a gateway without associations has no load balancers.
pub(crate) fn delete_gateway(
    apply: &mut Apply<'_>,
    request: &ecs::DeleteGatewayRequest,
) -> Result<ecs::DeleteGatewayResponse, AwsError> {
    let IngressGateway { name, deletion_protection, .. } = find_for_write(apply, request.gateway())?;
    require(
        !deletion_protection,
        Aws,
        format!("The gateway {name} cannot be deleted while its deletion protection is enabled."),
    )?;
    if let Some((_, association)) = apply.state.documents_by::<IngressAssociation>(apply.scope, &name).first() {
        let message = format!(
            "The gateway {name} cannot be deleted while it is associated with the cluster {}.",
            association.cluster
        );
        return Err(AwsError::invalid_parameter(Aws, message));
    }
    apply.remove_document::<IngressGateway>(apply.scope, &name);
    Ok(ecs::DeleteGatewayResponse {
        gateway_arn: Some(gateway_arn(apply.scope, &name)),
        name: Some(name),
        status: Some(GatewayStatus::Deleted.into()),
    })
}

pub(crate) fn describe_gateway(
    query: &Query<'_>,
    request: &ecs::DescribeGatewayRequest,
) -> Result<ecs::DescribeGatewayResponse, AwsError> {
    let gateway = find(query.state, query.scope, request.gateway())?;
    let pool = gateway.pool();
    let balancer_count = balancers::of_pool(query.state, query.scope, &pool.name).len();
    let propagation = if gateway.propagates_tags { PropagateGatewayTags::Gateway } else { PropagateGatewayTags::None };
    let described = ecs::Gateway {
        gateway_arn: Some(gateway_arn(query.scope, &gateway.name)),
        status: Some(gateway.status().into()),
        status_reason: gateway.status_reason(),
        name: Some(gateway.name),
        failures: gateway.failures,
        infrastructure_role_arn: Some(gateway.infrastructure_role_arn),
        deletion_protection: Some(gateway.deletion_protection),
        configuration: Some(configuration::render(pool.options, balancer_count)),
        access_type: Some(network::access_type(pool.is_public).into()),
        propagate_tags: Some(propagation.into()),
        tags: gateway.tags,
        created_at: Some(timestamp(gateway.created_at)),
        updated_at: Some(timestamp(gateway.updated_at)),
    };
    Ok(ecs::DescribeGatewayResponse { gateway: Some(described) })
}

pub(crate) fn list_gateways(
    query: &Query<'_>,
    request: &ecs::ListGatewaysRequest,
) -> Result<ecs::ListGatewaysResponse, AwsError> {
    check_enums(request)?;
    check_filter("names", &request.names)?;
    check_filter("status", &request.status)?;
    let mut matches: Vec<IngressGateway> = query.state.documents(query.scope, "");
    matches.retain(|gateway| {
        admits(&request.names, &gateway.name) && admits(&request.status, &i32::from(gateway.status()))
    });
    let summaries = matches.into_iter().map(|gateway| ecs::GatewaySummary {
        gateway_arn: Some(gateway_arn(query.scope, &gateway.name)),
        status: Some(gateway.status().into()),
        created_at: Some(timestamp(gateway.created_at)),
        name: Some(gateway.name),
    });
    let size = pages::size(request.max_results, PAGE_MAX)?;
    let (gateways, next_token) =
        pages::page(summaries, Token::Sealed("gateways"), request.next_token.as_deref(), size, |summary| {
            summary.name().to_owned()
        })?;
    Ok(ecs::ListGatewaysResponse { gateways, next_token })
}

pub(crate) fn all_tagged(query: &Query<'_>) -> Vec<Tagged> {
    let tagged = |gateway: &IngressGateway| {
        let tags = gateway.tags.iter().map(|tag| (tag.key(), tag.value()));
        Tagged::new(gateway_arn(query.scope, &gateway.name), "ecs:gateway", tags)
    };
    query.state.documents::<IngressGateway>(query.scope, "").iter().map(tagged).collect()
}
