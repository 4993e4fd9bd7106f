//! Attributes of load balancers.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::{Apply, AwsError, Query, SCHEMA_FAIR_STORES, Scope, State};
use drydock_proto::elasticloadbalancingv2::{
    DescribeLoadBalancerAttributesInput, DescribeLoadBalancerAttributesOutput, LoadBalancer, LoadBalancerAttribute,
    LoadBalancerSchemeEnum, LoadBalancerTypeEnum, ModifyLoadBalancerAttributesInput,
    ModifyLoadBalancerAttributesOutput,
};
use drydock_proto::json::WireEnum as _;

use crate::attributes::Takes::{Number, Switch, Text, Word};
use crate::attributes::{Attribute, Owner, value};
use crate::load_balancers::load_balancer;
use crate::refusals::{invalid, unfit};

const PROTECTION: &str = "deletion_protection.enabled";
const CROSS_ZONE: &str = "load_balancing.cross_zone.enabled";
const SECONDARY_IPS: &str = "secondary_ips.auto_assigned.per_subnet";
/// What logs go to a bucket.
const LOGS: [&str; 3] = ["access_logs", "connection_logs", "health_check_logs"];

const ALL: &[Attribute<LoadBalancer>] = &[
    (PROTECTION, Switch, |_| Some("false")),
    (CROSS_ZONE, Switch, |it| Some(if is_application(it) { "true" } else { "false" })),
    ("access_logs.s3.enabled", Switch, |_| Some("false")),
    ("access_logs.s3.bucket", Text, |_| Some("")),
    ("access_logs.s3.prefix", Text, |_| Some("")),
    ("ipv6.deny_all_igw_traffic", Switch, |it| Some(if is_internal(it) { "true" } else { "false" })),
    ("zonal_shift.config.enabled", Switch, |_| Some("false")),
    ("idle_timeout.timeout_seconds", Number(1, 4_000), |it| is_application(it).then_some("60")),
    ("client_keep_alive.seconds", Number(60, 604_800), |it| is_application(it).then_some("3600")),
    ("connection_logs.s3.enabled", Switch, |it| is_application(it).then_some("false")),
    ("connection_logs.s3.bucket", Text, |it| is_application(it).then_some("")),
    ("connection_logs.s3.prefix", Text, |it| is_application(it).then_some("")),
    ("health_check_logs.s3.enabled", Switch, |it| is_application(it).then_some("false")),
    ("health_check_logs.s3.bucket", Text, |it| is_application(it).then_some("")),
    ("health_check_logs.s3.prefix", Text, |it| is_application(it).then_some("")),
    ("routing.http.desync_mitigation_mode", Word(&["monitor", "defensive", "strictest"]), |it| {
        is_application(it).then_some("defensive")
    }),
    ("routing.http.drop_invalid_header_fields.enabled", Switch, |it| is_application(it).then_some("false")),
    ("routing.http.preserve_host_header.enabled", Switch, |it| is_application(it).then_some("false")),
    ("routing.http.x_amzn_tls_version_and_cipher_suite.enabled", Switch, |it| is_application(it).then_some("false")),
    ("routing.http.x_amzn_tls_kx.enabled", Switch, |it| is_application(it).then_some("false")),
    ("routing.http.xff_client_port.enabled", Switch, |it| is_application(it).then_some("false")),
    ("routing.http.xff_header_processing.mode", Word(&["append", "preserve", "remove"]), |it| {
        is_application(it).then_some("append")
    }),
    ("routing.http2.enabled", Switch, |it| is_application(it).then_some("true")),
    ("waf.fail_open.enabled", Switch, |it| is_application(it).then_some("false")),
    (
        "dns_record.client_routing_policy",
        Word(&["any_availability_zone", "partial_availability_zone_affinity", "availability_zone_affinity"]),
        |it| (!is_application(it)).then_some("any_availability_zone"),
    ),
    (SECONDARY_IPS, Number(0, 7), |it| (!is_application(it)).then_some("0")),
];

fn is_application(load_balancer: &LoadBalancer) -> bool {
    load_balancer.r#type() == LoadBalancerTypeEnum::Application
}

fn is_internal(load_balancer: &LoadBalancer) -> bool {
    load_balancer.scheme() == LoadBalancerSchemeEnum::Internal
}

fn owner(of: &LoadBalancer) -> Owner<'_, LoadBalancer> {
    let kind = LoadBalancerTypeEnum::spelling(of.r#type().into()).unwrap_or_default();
    Owner { noun: "Load balancer", kind: format!("load balancers with type '{kind}'"), table: ALL, of }
}

fn set(state: &State, scope: &Scope, arn: &str) -> Vec<LoadBalancerAttribute> {
    state.document::<DescribeLoadBalancerAttributesOutput>(scope, arn).unwrap_or_default().attributes
}

/// All attributes of a load balancer.
pub(crate) fn attributes_of(state: &State, scope: &Scope, of: &LoadBalancer) -> Vec<LoadBalancerAttribute> {
    owner(of).all(&set(state, scope, of.load_balancer_arn()))
}

/// Whether somebody protects it from being deleted.
pub(super) fn is_protected(state: &State, scope: &Scope, of: &LoadBalancer) -> bool {
    value(&attributes_of(state, scope, of), PROTECTION) == "true"
}

pub(super) fn forget_attributes(apply: &mut Apply<'_>, arn: &str) {
    apply.remove_document::<DescribeLoadBalancerAttributesOutput>(apply.scope, arn);
}

/// The refusals for which load balancers have other words than listeners and target groups.
fn check_asked(of: &LoadBalancer, asked: &LoadBalancerAttribute) -> Result<(), AwsError> {
    let (key, given) = (asked.key(), asked.value());
    let Some((_, takes, default)) = ALL.iter().find(|(known, ..)| *known == key) else { return Ok(()) };
    match (default(of), takes) {
        // An Application Load Balancer recognizes the keys of the other type, and says that it doesn't support them.
        (None, _) if !is_application(of) => {
            Err(invalid(Gap, format!("Load balancer attribute key '{key}' is not recognized")))
        }
        // AWS says "characters" although it compares numbers.
        (Some(_), Number(least, _)) if given.parse::<i64>().is_ok_and(|number| number < *least) => {
            Err(invalid(Aws, format!("The value of '{key}' cannot be less than {least} characters")))
        }
        _ if key == CROSS_ZONE && is_application(of) && given.eq_ignore_ascii_case("false") => {
            Err(invalid(Aws, format!("The value for '{key}' must always be 'true' for an Application Load Balancer")))
        }
        _ => Ok(()),
    }
}

/// Refuses values that don't go together, or that nothing here could obey.
fn check(of: &LoadBalancer, before: &[LoadBalancerAttribute], after: &[LoadBalancerAttribute]) -> Result<(), AwsError> {
    // Only entries before schema 8 get this far with such a value.
    if is_application(of) && value(after, CROSS_ZONE) != "true" {
        return Err(unfit(
            Aws,
            "Cross-zone load balancing is always enabled for load balancers with type 'application'",
        ));
    }
    // Whether it is there isn't asked: another cloud may have the buckets.
    let of_logs = |logs: &str, what: &str| value(after, &format!("{logs}.s3.{what}"));
    if let Some(logs) =
        LOGS.iter().find(|logs| of_logs(logs, "enabled") == "true" && of_logs(logs, "bucket").is_empty())
    {
        return Err(invalid(Aws, format!("The value of '{logs}.s3.bucket' cannot be empty")));
    }
    let addresses = |all| value(all, SECONDARY_IPS).parse::<u8>().unwrap_or_default();
    if addresses(after) < addresses(before) {
        return Err(unfit(Aws, "The number of secondary IP addresses per subnet cannot be decreased"));
    }
    Ok(())
}

pub(super) fn describe_load_balancer_attributes(
    query: &Query<'_>,
    request: &DescribeLoadBalancerAttributesInput,
) -> Result<DescribeLoadBalancerAttributesOutput, AwsError> {
    let of = load_balancer(query.state, query.scope, request.load_balancer_arn())?;
    Ok(DescribeLoadBalancerAttributesOutput { attributes: attributes_of(query.state, query.scope, &of) })
}

pub(super) fn modify_load_balancer_attributes(
    apply: &mut Apply<'_>,
    request: &ModifyLoadBalancerAttributesInput,
) -> Result<ModifyLoadBalancerAttributesOutput, AwsError> {
    let (scope, arn) = (apply.scope, request.load_balancer_arn());
    let of = load_balancer(apply.state, scope, arn)?;
    if apply.schema >= SCHEMA_FAIR_STORES {
        request.attributes.iter().try_for_each(|asked| check_asked(&of, asked))?;
    }
    let owner = owner(&of);
    let before = set(apply.state, scope, arn);
    let all_before = owner.all(&before);
    let after = owner.with(before, &request.attributes, apply.schema)?;
    let attributes = owner.all(&after);
    check(&of, &all_before, &attributes)?;
    apply.put_document(scope, arn, &DescribeLoadBalancerAttributesOutput { attributes: after });
    Ok(ModifyLoadBalancerAttributesOutput { attributes })
}
