//! Load balancers themselves: to make them, find them and remove them.

use std::collections::BTreeSet;

use drydock_kit::Origin::{self, Aws};
use drydock_kit::frontends::free_address;
use drydock_kit::{Apply, AwsError, Query, SCHEMA_KEPT_DATA, Scope, State, refused, timestamp};
use drydock_proto::elasticloadbalancingv2::{
    AvailabilityZone, CreateLoadBalancerInput, CreateLoadBalancerOutput, DeleteLoadBalancerInput,
    DeleteLoadBalancerOutput, DescribeLoadBalancersInput, DescribeLoadBalancersOutput,
    EnablePrefixForIpv6SourceNatEnum, IpAddressType, IpamPools, Listener, LoadBalancer, LoadBalancerSchemeEnum,
    LoadBalancerState, LoadBalancerStateEnum, LoadBalancerTypeEnum,
};
use drydock_state::balancing::arns::{is_of, listeners_in};
use drydock_state::balancing::associations::{groups_of, settle};

use crate::arns;
use crate::arns::check_name;
use crate::edges::keep_cookie_key;
use crate::listeners::forget_listener;
use crate::load_balancer_attributes::{forget_attributes, is_protected};
use crate::network::{availability_zones, check_ipv6_available, located, remember, security_groups, set_addressing};
use crate::pages::page;
use crate::proto::state::ReservedCapacity;
use crate::quotas::LOAD_BALANCERS_MAX;
use crate::refusals::{invalid, not_one_of, unfit};
use crate::tags::{forget_tags, keep_tags, tagged};

/// Load balancers that a request may name.
const NAMED_MAX: usize = 20;
/// For aliases in Route 53, of which there is none here: AWS's of us-east-1.
const APPLICATION_ZONE: &str = "Z35SXDOTRQ7X7K";
const NETWORK_ZONE: &str = "Z26RNL4JYFTOTI";

/// A load balancer that is there.
///
/// # Errors
/// It isn't.
pub(super) fn load_balancer(state: &State, scope: &Scope, arn: &str) -> Result<LoadBalancer, AwsError> {
    if !is_of(arn, "loadbalancer") {
        return Err(invalid(Aws, format!("'{arn}' is not a valid load balancer ARN")));
    }
    let missing =
        || refused(Origin::missing(&arn), "LoadBalancerNotFoundException", format!("Load balancer '{arn}' not found"));
    state.document(scope, arn).ok_or_else(missing)
}

/// The refusal of a request that can name several load balancers.
pub(super) fn some_not_found(arns: &str) -> AwsError {
    refused(Origin::missing(arns), "LoadBalancerNotFoundException", "One or more load balancers not found")
}

pub(super) fn duplicate_name(name: &str) -> AwsError {
    let text = format!("A load balancer with the same name '{name}' exists, but with different settings");
    refused(Aws, "DuplicateLoadBalancerNameException", text)
}

/// The type that is asked for, and what ARNs have for it.
fn kind_of(request: &CreateLoadBalancerInput) -> Result<(LoadBalancerTypeEnum, &'static str), AwsError> {
    match request.r#type() {
        LoadBalancerTypeEnum::Unspecified | LoadBalancerTypeEnum::Application => {
            Ok((LoadBalancerTypeEnum::Application, "app"))
        }
        LoadBalancerTypeEnum::Network => Ok((LoadBalancerTypeEnum::Network, "net")),
        LoadBalancerTypeEnum::Gateway => Err(not_one_of("gateway", "type", &["application", "network"])),
    }
}

/// Refuses the pools of Outposts, and before schema 7 also IPv6 and IPAM.
fn check_addresses(request: &CreateLoadBalancerInput, schema: u32) -> Result<(), AwsError> {
    check_ipv6_available(request.ip_address_type(), request.enable_prefix_for_ipv6_source_nat(), schema)?;
    let pool =
        request.ipam_pools.as_ref().filter(|_| schema < SCHEMA_KEPT_DATA).map_or("", IpamPools::ipv4_ipam_pool_id);
    match [request.customer_owned_ipv4_pool(), pool].into_iter().find(|pool| !pool.is_empty()) {
        Some(pool) => Err(unfit(Origin::missing(&pool), format!("The address pool '{pool}' does not exist"))),
        None => Ok(()),
    }
}

/// Whether a load balancer is what was asked for again.
fn is_same(one: &LoadBalancer, other: &LoadBalancer) -> bool {
    let subnets = |of: &LoadBalancer| -> BTreeSet<String> {
        of.availability_zones.iter().filter_map(|zone: &AvailabilityZone| zone.subnet_id.clone()).collect()
    };
    let groups = |of: &LoadBalancer| of.security_groups.iter().cloned().collect::<BTreeSet<_>>();
    (one.r#type, one.scheme, one.ip_address_type) == (other.r#type, other.scheme, other.ip_address_type)
        && subnets(one) == subnets(other)
        && groups(one) == groups(other)
}

pub(super) fn create_load_balancer(
    apply: &mut Apply<'_>,
    request: &CreateLoadBalancerInput,
) -> Result<CreateLoadBalancerOutput, AwsError> {
    let (scope, name) = (apply.scope, request.name());
    check_name(name, "Load balancer")?;
    if name.starts_with("internal-") {
        return Err(invalid(Aws, format!("Load balancer name '{name}' cannot begin with 'internal-'")));
    }
    let (kind, short) = kind_of(request)?;
    check_addresses(request, apply.schema)?;
    let located = located(apply.state, scope, kind, &request.subnets, &request.subnet_mappings)?;
    let groups = security_groups(apply.state, kind, &request.security_groups)?;
    let tags = tagged(Vec::new(), &request.tags)?;
    let is_network = kind == LoadBalancerTypeEnum::Network;
    let mut made = LoadBalancer {
        canonical_hosted_zone_id: Some(if is_network { NETWORK_ZONE } else { APPLICATION_ZONE }.to_owned()),
        created_time: Some(timestamp(apply.now)),
        load_balancer_name: Some(name.to_owned()),
        scheme: request.scheme.or(Some(LoadBalancerSchemeEnum::InternetFacing.into())),
        vpc_id: located.first().map(|(subnet, _)| apply.state.vpc_of(subnet)),
        // Edges have it as soon as they have heard of it.
        state: Some(LoadBalancerState { code: Some(LoadBalancerStateEnum::Active.into()), reason: None }),
        r#type: Some(kind.into()),
        availability_zones: availability_zones(apply.state, scope, &located, &request.subnet_mappings),
        enforce_security_group_inbound_rules_on_private_link_traffic: (is_network && !groups.is_empty())
            .then(|| "on".to_owned()),
        security_groups: groups,
        ip_address_type: Some(IpAddressType::Ipv4.into()),
        enable_prefix_for_ipv6_source_nat: is_network.then(|| EnablePrefixForIpv6SourceNatEnum::Off.into()),
        ipam_pools: request.ipam_pools.clone().filter(|pools| !pools.ipv4_ipam_pool_id().is_empty()),
        ..LoadBalancer::default()
    };
    set_addressing(apply, &mut made, request.ip_address_type(), request.enable_prefix_for_ipv6_source_nat())?;
    let all: Vec<LoadBalancer> = apply.state.documents(scope, "");
    if let Some(known) = all.iter().find(|one| one.load_balancer_name() == name) {
        if is_same(known, &made) {
            return Ok(CreateLoadBalancerOutput { load_balancers: vec![known.clone()] });
        }
        return Err(duplicate_name(name));
    }
    let is_full = all.iter().filter(|one| one.r#type() == kind).count() >= LOAD_BALANCERS_MAX;
    let Some(address) = free_address(apply.state).filter(|_| !is_full) else {
        let text = format!("The maximum number of load balancers '{LOAD_BALANCERS_MAX}' has been reached");
        return Err(refused(Origin::Quota, "TooManyLoadBalancersException", text));
    };
    let arn = arns::arn(scope, &format!("loadbalancer/{short}/{name}/{}", arns::id(apply.ids.bits())));
    made.dns_name = Some(address.to_string());
    made.load_balancer_arn = Some(arn.clone());
    remember(apply, &located);
    keep_cookie_key(apply);
    keep_tags(apply, &arn, tags);
    apply.put_document(scope, &arn, &made);
    Ok(CreateLoadBalancerOutput { load_balancers: vec![made] })
}

pub(super) fn describe_load_balancers(
    query: &Query<'_>,
    request: &DescribeLoadBalancersInput,
) -> Result<DescribeLoadBalancersOutput, AwsError> {
    let (arns, names) = (&request.load_balancer_arns, &request.names);
    if !arns.is_empty() && !names.is_empty() {
        return Err(invalid(Aws, "Load balancer names and load balancer ARNs cannot be specified at the same time"));
    }
    if arns.len().max(names.len()) > NAMED_MAX {
        return Err(invalid(
            Aws,
            format!("The maximum number of load balancers that can be specified is '{NAMED_MAX}'"),
        ));
    }
    if let Some(arn) = arns.iter().find(|arn| !is_of(arn, "loadbalancer")) {
        return Err(invalid(Aws, format!("'{arn}' is not a valid load balancer ARN")));
    }
    let mut found: Vec<LoadBalancer> = query.state.documents(query.scope, "");
    let lacks = |asked: &[String], of: fn(&LoadBalancer) -> &str| -> Vec<String> {
        asked.iter().filter(|asked| !found.iter().any(|one| of(one) == asked.as_str())).cloned().collect()
    };
    let missing = lacks(names, LoadBalancer::load_balancer_name);
    if !missing.is_empty() {
        let text = format!("Load balancers '[{}]' not found", missing.join(", "));
        return Err(refused(Origin::missing(&missing.join(", ")), "LoadBalancerNotFoundException", text));
    }
    if !lacks(arns, LoadBalancer::load_balancer_arn).is_empty() {
        return Err(some_not_found(&arns.join(", ")));
    }
    found.retain(|one| {
        (arns.is_empty() || arns.iter().any(|arn| arn == one.load_balancer_arn()))
            && (names.is_empty() || names.iter().any(|name| name == one.load_balancer_name()))
    });
    let (load_balancers, next_marker) =
        page(found, request.marker.as_deref(), request.page_size, |one| one.load_balancer_arn().to_owned())?;
    Ok(DescribeLoadBalancersOutput { load_balancers, next_marker })
}

/// With its listeners and their rules. Target groups stay, and one that is gone already is no error.
pub(super) fn delete_load_balancer(
    apply: &mut Apply<'_>,
    request: &DeleteLoadBalancerInput,
) -> Result<DeleteLoadBalancerOutput, AwsError> {
    let (scope, arn) = (apply.scope, request.load_balancer_arn());
    if !is_of(arn, "loadbalancer") {
        return Err(invalid(Aws, format!("'{arn}' is not a valid load balancer ARN")));
    }
    let Some(found) = apply.state.document::<LoadBalancer>(scope, arn) else {
        return Ok(DeleteLoadBalancerOutput::default());
    };
    if is_protected(apply.state, scope, &found) {
        let text = format!("Load balancer '{arn}' cannot be deleted because deletion protection is enabled");
        return Err(refused(Aws, "OperationNotPermittedException", text));
    }
    let before = groups_of(apply.state, scope, arn);
    let listeners: Vec<Listener> = apply.state.documents(scope, &listeners_in(arn));
    for listener in listeners {
        forget_listener(apply, listener.listener_arn());
    }
    settle(apply, arn, &before);
    forget_tags(apply, arn);
    forget_attributes(apply, arn);
    apply.remove_document::<ReservedCapacity>(scope, arn);
    apply.remove_document::<LoadBalancer>(scope, arn);
    Ok(DeleteLoadBalancerOutput::default())
}
