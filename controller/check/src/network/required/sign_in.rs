//! The connections of load balancers to the identity providers of their rules. Drydock only stores these actions.

use drydock_proto::elasticloadbalancingv2::{Action, Rule};
use drydock_state::balancing::arns::{listener_of, load_balancer_of};

use super::Requirement;
use super::start::remote_host;
use crate::Consequence::Downtime;
use crate::network::fault::Faults;
use crate::network::model::{Destination, Model};
use crate::network::packets::Traffic;
use crate::{Unreadable, Verdict};

/// The provider's endpoint, and the most serious verdict for a fault on the way to it.
fn provider(action: &Action) -> Option<(Destination, Traffic, Verdict)> {
    if action.authenticate_cognito_config.is_some() {
        return Some((Destination::Internet, Traffic::HTTPS, Verdict::WouldFailOnAws));
    }
    let of_tokens = action.authenticate_oidc_config.as_ref().map(|oidc| oidc.token_endpoint());
    let of_keys = action.jwt_validation_config.as_ref().map(|jwt| jwt.jwks_endpoint());
    let (destination, traffic) = remote_host(of_tokens.or(of_keys)?, 443)?;
    // The public name of a company's own provider may lead to private addresses.
    Some((destination, traffic, Verdict::Hint))
}

pub(super) fn examine(model: Model<'_, '_>, faults: &mut Faults) -> Result<(), Unreadable> {
    let account = model.account;
    for rule in account.query.state.documents::<Rule>(account.query.scope, "") {
        let Some((destination, traffic, verdict)) = rule.actions.iter().find_map(provider) else { continue };
        let Some(balancer) = model.inventory()?.balancers.get(&load_balancer_of(rule.rule_arn())) else { continue };
        let symptom = "Requests that need authentication get \"500 Internal Server Error\".";
        let mut requirement =
            Requirement::new(&balancer.party.resource, "asks an identity provider", Downtime, symptom)
                .between(balancer.party.interfaces(), [destination]);
        requirement.traffic = traffic;
        requirement.victims.push(if rule.is_default() {
            account.resource("AWS::ElasticLoadBalancingV2::Listener", &listener_of(rule.rule_arn()), "")
        } else {
            account.resource("AWS::ElasticLoadBalancingV2::ListenerRule", rule.rule_arn(), "")
        });
        for fault in requirement.faults(model) {
            requirement.report(fault.at_most(verdict), faults);
        }
    }
    Ok(())
}
