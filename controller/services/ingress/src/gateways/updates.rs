//! UpdateGateway. As on AWS, the load balancers change after the response, and one that can't be changed doesn't hold up the others.

use drydock_kit::{Apply, AwsError, Call, Next, Query, Timed};
use drydock_proto::ecs::{self, PropagateGatewayTags};
use drydock_state::Fail;
use prost::Message as _;

use super::{configuration, find_for_write, gateway_arn};
use crate::balancers::{self, Pool};
use crate::calls::CallError;
use crate::proto::state::{IngressGateway, ServiceIngress, SharedBalancer};
use crate::{check_enums, check_infrastructure_role, routes};

/// The timer's write, whose request is the gateway's name.
pub(crate) const FINISH: &str = "/drydock.state.v1.Ingress/FinishGatewayUpdate";

pub(crate) fn update_gateway(
    apply: &mut Apply<'_>,
    request: &ecs::UpdateGatewayRequest,
) -> Result<ecs::UpdateGatewayResponse, AwsError> {
    check_enums(request)?;
    let mut gateway = find_for_write(apply, request.gateway())?;
    if let Some(role) = &request.infrastructure_role_arn {
        check_infrastructure_role(apply.state, role)?;
        gateway.infrastructure_role_arn.clone_from(role);
    }
    if let Some(asked) = &request.configuration {
        let balancer_count = balancers::of_pool(apply.state, apply.scope, &gateway.name).len();
        configuration::update(apply, gateway.configuration.get_or_insert_default(), asked, balancer_count)?;
    }
    if request.propagate_tags.is_some() {
        gateway.propagates_tags = request.propagate_tags() != PropagateGatewayTags::None;
    }
    gateway.deletion_protection = request.deletion_protection.unwrap_or(gateway.deletion_protection);
    gateway.failures.clear();
    gateway.is_updating = true;
    gateway.updated_at = apply.now;
    apply.put_document(apply.scope, &gateway.name, &gateway);
    Ok(ecs::UpdateGatewayResponse {
        gateway_arn: Some(gateway_arn(apply.scope, &gateway.name)),
        status: Some(gateway.status().into()),
        name: Some(gateway.name),
    })
}

impl Timed for IngressGateway {
    fn next(&self, _: &str, _: &Query<'_>) -> Next {
        if !self.is_updating {
            return Next::Idle;
        }
        Next::Write(Call { operation: FINISH.to_owned(), request: self.name.encode_to_vec() })
    }
}

pub(crate) fn finish(apply: &mut Apply<'_>, name: &str) -> Result<(), Fail> {
    let mut gateway = find_for_write(apply, name)?;
    let pool = gateway.pool();
    for mut balancer in balancers::of_pool(apply.state, apply.scope, &pool.name) {
        let Err(CallError { action, cause }) = apply.atomically(|apply| update_balancer(apply, &pool, &mut balancer))
        else {
            continue;
        };
        let Fail::Refused(refusal) = cause else { return Err(cause) };
        let error = ecs::GatewayOperationError {
            operation: Some(action.into()),
            code: Some(refusal.name.as_str().to_owned()),
            message: Some(refusal.message),
        };
        gateway.failures.push(ecs::GatewayResourceFailure { arn: Some(balancer.arn), errors: vec![error] });
    }
    gateway.is_updating = false;
    gateway.was_updated = true;
    apply.put_document(apply.scope, name, &gateway);
    Ok(())
}

fn update_balancer(apply: &mut Apply<'_>, pool: &Pool, balancer: &mut SharedBalancer) -> Result<(), CallError> {
    balancers::configure(apply, pool, balancer)?;
    apply.put_document(apply.scope, &balancer.arn, &*balancer);
    for id in &balancer.route_ids {
        let owner = apply.state.documents_by::<ServiceIngress>(apply.scope, id).pop().map(|(_, ingress)| ingress);
        if let Some(mut ingress) = owner
            && let Some(route) =
                ingress.routes.iter_mut().find(|route| route.id == *id && route.test_rule_arn.is_some())
        {
            routes::update_test_rule(apply, pool, route)?;
            ingress.save(apply);
        }
    }
    Ok(())
}
