//! Listeners. What a listener does with requests that no rule is for stands in its default rule, and nowhere else: answers put both
//! together.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::{Apply, AwsError, Query, Scope, State, refused};
use drydock_proto::elasticloadbalancingv2::{
    CreateListenerInput, CreateListenerOutput, DeleteListenerInput, DeleteListenerOutput,
    DescribeListenerAttributesOutput, DescribeListenersInput, DescribeListenersOutput, Listener, LoadBalancer,
    LoadBalancerTypeEnum, ModifyListenerInput, ModifyListenerOutput, ProtocolEnum,
};
use drydock_proto::json::WireEnum as _;
use drydock_state::balancing::arns::{is_of, listeners_in, load_balancer_of};
use drydock_state::balancing::associations::{groups_of, settle};
use drydock_state::balancing::shares::{default_rule, shares};

use crate::actions::ActionContext;
use crate::authentication::check_mutual_tls;
use crate::certificates::{check_encryption, forget_certificates, is_encrypted};
use crate::load_balancers::load_balancer;
use crate::pages::page;
use crate::quotas::LISTENERS_MAX;
use crate::refusals::{check_range, invalid};
use crate::rules::{forget_rules, put_default_rule};
use crate::tags::{forget_tags, keep_tags, tagged};
use crate::{arns, client_secrets};

/// By which a TLS listener agrees on what is spoken.
const ALPN: [&str; 5] = ["HTTP1Only", "HTTP2Only", "HTTP2Optional", "HTTP2Preferred", "None"];

/// A listener that is there, without its actions.
///
/// # Errors
/// It isn't.
pub(super) fn listener(state: &State, scope: &Scope, arn: &str) -> Result<Listener, AwsError> {
    if !is_of(arn, "listener") {
        return Err(invalid(Aws, format!("'{arn}' is not a valid listener ARN")));
    }
    let missing = || refused(Origin::missing(&arn), "ListenerNotFoundException", "One or more listeners not found");
    state.document(scope, arn).ok_or_else(missing)
}

/// The listeners of a load balancer, with their actions.
pub(crate) fn listeners_of(state: &State, scope: &Scope, load_balancer: &str) -> Vec<Listener> {
    let all: Vec<Listener> = state.documents(scope, &listeners_in(load_balancer));
    all.into_iter().map(|listener| whole(state, scope, listener)).collect()
}

/// With the actions of its default rule.
fn whole(state: &State, scope: &Scope, listener: Listener) -> Listener {
    let default = default_rule(state, scope, listener.listener_arn());
    Listener { default_actions: default.map(|rule| rule.actions).unwrap_or_default(), ..listener }
}

/// Checks a listener as it shall be, and fills in what nobody said. Its actions are checked by themselves.
fn check(state: &State, scope: &Scope, load_balancer: &LoadBalancer, listener: &mut Listener) -> Result<(), AwsError> {
    check_range(listener.port, "port", 1..=65_535)?;
    if listener.port.is_none() {
        return Err(invalid(Aws, "A listener port must be specified"));
    }
    let known: &[ProtocolEnum] = match load_balancer.r#type() {
        LoadBalancerTypeEnum::Network => {
            &[ProtocolEnum::Tcp, ProtocolEnum::Tls, ProtocolEnum::Udp, ProtocolEnum::TcpUdp]
        }
        _ => &[ProtocolEnum::Https, ProtocolEnum::Http],
    };
    let spelled = |protocol: ProtocolEnum| ProtocolEnum::spelling(protocol.into()).unwrap_or_default();
    let protocol = listener.protocol();
    if protocol == ProtocolEnum::Unspecified {
        return Err(invalid(Aws, "A listener protocol must be specified"));
    }
    if !known.contains(&protocol) {
        let known: Vec<&str> = known.iter().map(|protocol| spelled(*protocol)).collect();
        let text = format!("Listener protocol '{}' must be one of '{}'", spelled(protocol), known.join(", "));
        return Err(invalid(Gap, text));
    }
    check_encryption(state, scope, listener)?;
    let alpn = &listener.alpn_policy;
    if !alpn.is_empty() && (protocol != ProtocolEnum::Tls || alpn.len() > 1 || !ALPN.contains(&alpn[0].as_str())) {
        let text = format!("ALPN policy '{}' is not supported on {} listeners", alpn.join(", "), spelled(protocol));
        return Err(refused(Gap, "ALPNPolicyNotSupportedException", text));
    }
    check_mutual_tls(state, scope, listener)
}

fn already_there(listener: &Listener) -> AwsError {
    let load_balancer = listener.load_balancer_arn();
    let text = format!("A listener already exists on this port for this load balancer '{load_balancer}'");
    refused(Aws, "DuplicateListenerException", text)
}

pub(super) fn create_listener(
    apply: &mut Apply<'_>,
    request: &CreateListenerInput,
) -> Result<CreateListenerOutput, AwsError> {
    let (scope, owner) = (apply.scope, request.load_balancer_arn());
    let load_balancer = load_balancer(apply.state, scope, owner)?;
    let mut made = Listener {
        load_balancer_arn: Some(owner.to_owned()),
        port: request.port,
        protocol: request.protocol,
        certificates: request.certificates.clone(),
        ssl_policy: request.ssl_policy.clone(),
        alpn_policy: request.alpn_policy.clone(),
        mutual_authentication: request.mutual_authentication.clone(),
        ..Listener::default()
    };
    check(apply.state, scope, &load_balancer, &mut made)?;
    let place = ActionContext {
        state: apply.state,
        scope,
        load_balancer: &load_balancer,
        listener: &made,
        schema: apply.schema,
    };
    let actions = place.actions(&request.default_actions)?;
    let tags = tagged(Vec::new(), &request.tags)?;
    let all = listeners_of(apply.state, scope, owner);
    if let Some(known) = all.iter().find(|one| one.port == made.port) {
        let same = Listener { listener_arn: known.listener_arn.clone(), default_actions: actions, ..made };
        return match *known == same {
            true => Ok(CreateListenerOutput { listeners: vec![same] }),
            false => Err(already_there(known)),
        };
    }
    if all.len() >= LISTENERS_MAX {
        let text =
            format!("The maximum number of listeners '{LISTENERS_MAX}' has been reached on load balancer '{owner}'");
        return Err(refused(Origin::Quota, "TooManyListenersException", text));
    }
    let arn = listeners_in(owner) + &arns::id(apply.ids.bits());
    made.listener_arn = Some(arn.clone());
    let before = groups_of(apply.state, scope, owner);
    apply.put_document(scope, &arn, &made);
    put_default_rule(apply, &arn, actions);
    client_secrets::keep(apply, &arn, &request.default_actions);
    keep_tags(apply, &arn, tags);
    settle(apply, owner, &before);
    Ok(CreateListenerOutput { listeners: vec![whole(apply.state, scope, made)] })
}

pub(super) fn modify_listener(
    apply: &mut Apply<'_>,
    request: &ModifyListenerInput,
) -> Result<ModifyListenerOutput, AwsError> {
    let (scope, arn) = (apply.scope, request.listener_arn());
    let known = listener(apply.state, scope, arn)?;
    let owner = load_balancer_of(arn);
    let load_balancer = load_balancer(apply.state, scope, &owner)?;
    let protocol = request.protocol.or(known.protocol);
    // With the encryption goes what belongs to it.
    let keeps = ProtocolEnum::try_from(protocol.unwrap_or_default()).is_ok_and(is_encrypted);
    let or = |new: &Vec<_>, old: Vec<_>| if new.is_empty() { old } else { new.clone() };
    let mut changed = Listener {
        port: request.port.or(known.port),
        protocol,
        certificates: match request.certificates.as_slice() {
            [] if keeps => known.certificates,
            asked => asked.to_vec(),
        },
        ssl_policy: request.ssl_policy.clone().or(known.ssl_policy.filter(|_| keeps)),
        alpn_policy: or(&request.alpn_policy, if keeps { known.alpn_policy } else { Vec::new() }),
        mutual_authentication: request.mutual_authentication.clone().or(known.mutual_authentication.filter(|_| keeps)),
        ..known
    };
    check(apply.state, scope, &load_balancer, &mut changed)?;
    let all = listeners_of(apply.state, scope, &owner);
    if let Some(other) = all.iter().find(|one| one.port == changed.port && one.listener_arn() != arn) {
        return Err(already_there(other));
    }
    let place = ActionContext {
        state: apply.state,
        scope,
        load_balancer: &load_balancer,
        listener: &changed,
        schema: apply.schema,
    };
    // Those that stay must be right for the new protocol, too.
    let kept = all.into_iter().find(|one| one.listener_arn() == arn).map(|one| one.default_actions);
    let actions = match request.default_actions.as_slice() {
        [] => place.actions(&kept.unwrap_or_default())?,
        asked => place.actions(asked)?,
    };
    let (before, weights) = (groups_of(apply.state, scope, &owner), shares(apply.state, scope, arn));
    apply.put_document(scope, arn, &changed);
    put_default_rule(apply, arn, actions);
    client_secrets::keep(apply, arn, &request.default_actions);
    settle(apply, &owner, &before);
    apply.note_rule_changed(arn, &weights);
    Ok(ModifyListenerOutput { listeners: vec![whole(apply.state, scope, changed)] })
}

pub(super) fn describe_listeners(
    query: &Query<'_>,
    request: &DescribeListenersInput,
) -> Result<DescribeListenersOutput, AwsError> {
    let (state, scope) = (query.state, query.scope);
    let found = match (request.load_balancer_arn(), request.listener_arns.as_slice()) {
        ("", []) => return Err(invalid(Aws, "You must specify either listener ARNs or a load balancer ARN")),
        ("", arns) => {
            let one = |arn: &String| Ok(whole(state, scope, listener(state, scope, arn)?));
            arns.iter().map(one).collect::<Result<Vec<_>, AwsError>>()?
        }
        (owner, []) => {
            load_balancer(state, scope, owner)?;
            listeners_of(state, scope, owner)
        }
        _ => return Err(invalid(Aws, "You cannot specify both listener ARNs and a load balancer ARN")),
    };
    let (listeners, next_marker) =
        page(found, request.marker.as_deref(), request.page_size, |one| one.listener_arn().to_owned())?;
    Ok(DescribeListenersOutput { listeners, next_marker })
}

pub(super) fn delete_listener(
    apply: &mut Apply<'_>,
    request: &DeleteListenerInput,
) -> Result<DeleteListenerOutput, AwsError> {
    let arn = request.listener_arn();
    listener(apply.state, apply.scope, arn)?;
    let owner = load_balancer_of(arn);
    let before = groups_of(apply.state, apply.scope, &owner);
    forget_listener(apply, arn);
    settle(apply, &owner, &before);
    Ok(DeleteListenerOutput::default())
}

/// Removes a listener with all that is its own. Its target groups are left to the caller.
pub(super) fn forget_listener(apply: &mut Apply<'_>, arn: &str) {
    let scope = apply.scope;
    forget_rules(apply, arn);
    forget_certificates(apply, arn);
    forget_tags(apply, arn);
    apply.remove_document::<DescribeListenerAttributesOutput>(scope, arn);
    apply.remove_document::<Listener>(scope, arn);
    client_secrets::keep(apply, arn, &[]);
}
