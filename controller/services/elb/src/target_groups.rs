//! Target groups themselves.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::{Apply, AwsError, Query, SCHEMA_KEPT_DATA, SCHEMA_STRICTER, Scope, State, refused};
use drydock_proto::elasticloadbalancingv2::{
    CreateTargetGroupInput, CreateTargetGroupOutput, DeleteTargetGroupInput, DeleteTargetGroupOutput,
    DescribeTargetGroupAttributesOutput, DescribeTargetGroupsInput, DescribeTargetGroupsOutput, ModifyTargetGroupInput,
    ModifyTargetGroupOutput, ProtocolEnum, TargetGroup, TargetGroupIpAddressTypeEnum, TargetTypeEnum,
};
use drydock_proto::json::WireEnum as _;
use drydock_state::balancing::arns::is_of;
use drydock_state::balancing::groups::group_changed;

use crate::arns;
use crate::arns::check_name;
use crate::health_checks::{GRPC, Wish};
use crate::load_balancers::load_balancer;
use crate::pages::page;
use crate::quotas::TARGET_GROUPS_MAX;
use crate::refusals::{check_range, invalid, not_one_of, unfit};
use crate::tags::{forget_tags, keep_tags, tagged};
use crate::targets::forget_targets;

const PROTOCOLS: [&str; 6] = ["HTTP", "HTTPS", "TCP", "TLS", "UDP", "TCP_UDP"];
const VERSIONS: [&str; 3] = ["HTTP1", "HTTP2", GRPC];

/// A target group that is there.
///
/// # Errors
/// It isn't.
pub(super) fn target_group(state: &State, scope: &Scope, arn: &str) -> Result<TargetGroup, AwsError> {
    if !is_of(arn, "targetgroup") {
        return Err(invalid(Aws, format!("'{arn}' is not a valid target group ARN")));
    }
    let missing =
        || refused(Origin::missing(&arn), "TargetGroupNotFoundException", "One or more target groups not found");
    state.document(scope, arn).ok_or_else(missing)
}

/// What kind of targets a new group has, and what they speak.
fn check_kind(apply: &Apply<'_>, request: &CreateTargetGroupInput) -> Result<TargetGroup, AwsError> {
    let kind = match request.target_type() {
        TargetTypeEnum::Unspecified => TargetTypeEnum::Instance,
        kind @ (TargetTypeEnum::Instance | TargetTypeEnum::Ip) => kind,
        TargetTypeEnum::Alb if apply.schema >= SCHEMA_KEPT_DATA => {
            if request.protocol() != ProtocolEnum::Tcp {
                return Err(invalid(Aws, "The protocol of a target group with the target type 'alb' must be 'TCP'"));
            }
            TargetTypeEnum::Alb
        }
        other => {
            let spelled = TargetTypeEnum::spelling(other.into()).unwrap_or_default();
            return Err(not_one_of(spelled, "targetType", &["instance", "ip"]));
        }
    };
    let protocol = request.protocol();
    let is_http = matches!(protocol, ProtocolEnum::Http | ProtocolEnum::Https);
    match ProtocolEnum::spelling(protocol.into()) {
        None => return Err(invalid(Aws, "A protocol must be specified")),
        Some(spelled) if !PROTOCOLS.contains(&spelled) => return Err(not_one_of(spelled, "protocol", &PROTOCOLS)),
        Some(_) => {}
    }
    if request.port.is_none() {
        return Err(invalid(Aws, "A port must be specified"));
    }
    check_range(request.port, "port", 1..=65_535)?;
    let version = match request.protocol_version() {
        "" => is_http.then(|| "HTTP1".to_owned()),
        version if is_http && VERSIONS.contains(&version) => Some(version.to_owned()),
        _ if !is_http => {
            let protocol = ProtocolEnum::spelling(request.protocol().into()).unwrap_or_default();
            return Err(unfit(
                Aws,
                format!("You cannot specify the protocol version for a target group with the '{protocol}' protocol"),
            ));
        }
        version => {
            return Err(invalid(Gap, format!("Protocol version '{version}' is not supported for this target group")));
        }
    };
    let state = &*apply.state;
    let is_ipv6 = request.ip_address_type() == TargetGroupIpAddressTypeEnum::Ipv6;
    let lacks_ipv6 = state.ask(|service| service.has_ipv6(state, apply.scope, request.vpc_id())) == Some(false);
    if is_ipv6 && (lacks_ipv6 || apply.schema < SCHEMA_KEPT_DATA) {
        return Err(invalid(Aws, "You must specify a VPC with an associated IPv6 CIDR block."));
    }
    if request.target_control_port.is_some() {
        return Err(unfit(Gap, "Target control ports are not supported"));
    }
    if request.quic_cid_encryption_enabled() {
        return Err(unfit(Gap, "QUIC is not supported: leave QuicCidEncryptionEnabled out"));
    }
    Ok(TargetGroup {
        protocol: request.protocol,
        port: request.port,
        target_type: Some(kind.into()),
        protocol_version: version,
        ip_address_type: if is_ipv6 {
            request.ip_address_type
        } else {
            Some(TargetGroupIpAddressTypeEnum::Ipv4.into())
        },
        ..TargetGroup::default()
    })
}

/// The VPC of a group. As with subnets, any well-formed id is accepted unless names are strict.
fn check_vpc(apply: &Apply<'_>, id: &str) -> Result<(), AwsError> {
    if id.is_empty() {
        return Err(invalid(Aws, "A VPC ID must be specified"));
    }
    let is_one = id.strip_prefix("vpc-").is_some_and(|rest| {
        (1..=60).contains(&rest.len()) && rest.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-')
    });
    let state = &*apply.state;
    let is_known = id == state.vpc_id() || (apply.schema >= SCHEMA_KEPT_DATA && state.has_vpc(id));
    if !is_one || (state.names().strict && !is_known) {
        return Err(invalid(Origin::missing(&id), format!("The VPC ID '{id}' is not found")));
    }
    Ok(())
}

pub(super) fn create_target_group(
    apply: &mut Apply<'_>,
    request: &CreateTargetGroupInput,
) -> Result<CreateTargetGroupOutput, AwsError> {
    let (scope, name) = (apply.scope, request.name());
    check_name(name, "Target group")?;
    let mut made = match request.target_type() {
        TargetTypeEnum::Lambda if apply.schema >= SCHEMA_STRICTER => crate::functions::new_group(request)?,
        _ => check_kind(apply, request).and_then(|made| check_vpc(apply, request.vpc_id()).map(|()| made))?,
    };
    Wish::from(request).carry_out(&mut made, apply.schema)?;
    let tags = tagged(Vec::new(), &request.tags)?;
    (made.target_group_name, made.vpc_id) = (Some(name.to_owned()), request.vpc_id.clone());
    let all: Vec<TargetGroup> = apply.state.documents(scope, "");
    if let Some(known) = all.iter().find(|one| one.target_group_name() == name) {
        let same = TargetGroup {
            target_group_arn: known.target_group_arn.clone(),
            load_balancer_arns: known.load_balancer_arns.clone(),
            ..made
        };
        if *known == same {
            return Ok(CreateTargetGroupOutput { target_groups: vec![same] });
        }
        let text = format!("A target group with the same name '{name}' exists, but with different settings");
        return Err(refused(Aws, "DuplicateTargetGroupNameException", text));
    }
    if all.len() >= TARGET_GROUPS_MAX {
        let text = format!("The maximum number of target groups '{TARGET_GROUPS_MAX}' has been reached");
        return Err(refused(Origin::Quota, "TooManyTargetGroupsException", text));
    }
    let arn = arns::arn(scope, &format!("targetgroup/{name}/{}", arns::id(apply.ids.bits())));
    made.target_group_arn = Some(arn.clone());
    keep_tags(apply, &arn, tags);
    apply.put_document(scope, &arn, &made);
    Ok(CreateTargetGroupOutput { target_groups: vec![made] })
}

/// Only its health check can be changed.
pub(super) fn modify_target_group(
    apply: &mut Apply<'_>,
    request: &ModifyTargetGroupInput,
) -> Result<ModifyTargetGroupOutput, AwsError> {
    let (scope, arn) = (apply.scope, request.target_group_arn());
    if is_of(arn, "targetgroup") && apply.state.document::<TargetGroup>(scope, arn).is_none() {
        return Err(refused(
            Origin::missing(&arn),
            "TargetGroupNotFoundException",
            format!("Target groups '{arn}' not found"),
        ));
    }
    let mut changed = target_group(apply.state, scope, arn)?;
    Wish::from(request).carry_out(&mut changed, apply.schema)?;
    apply.put_document(scope, arn, &changed);
    group_changed(apply);
    Ok(ModifyTargetGroupOutput { target_groups: vec![changed] })
}

pub(super) fn delete_target_group(
    apply: &mut Apply<'_>,
    request: &DeleteTargetGroupInput,
) -> Result<DeleteTargetGroupOutput, AwsError> {
    let (scope, arn) = (apply.scope, request.target_group_arn());
    if !is_of(arn, "targetgroup") {
        return Err(invalid(Aws, format!("'{arn}' is not a valid target group ARN")));
    }
    let Some(found) = apply.state.document::<TargetGroup>(scope, arn) else {
        return Ok(DeleteTargetGroupOutput::default());
    };
    if !found.load_balancer_arns.is_empty() {
        let text = format!("Target group '{arn}' is currently in use by a listener or a rule");
        return Err(refused(Aws, "ResourceInUseException", text));
    }
    forget_targets(apply, arn);
    forget_tags(apply, arn);
    apply.remove_document::<DescribeTargetGroupAttributesOutput>(scope, arn);
    apply.remove_document::<TargetGroup>(scope, arn);
    Ok(DeleteTargetGroupOutput::default())
}

pub(super) fn describe_target_groups(
    query: &Query<'_>,
    request: &DescribeTargetGroupsInput,
) -> Result<DescribeTargetGroupsOutput, AwsError> {
    let (state, scope) = (query.state, query.scope);
    let (owner, arns, names) = (request.load_balancer_arn(), &request.target_group_arns, &request.names);
    let ways = [!owner.is_empty(), !arns.is_empty(), !names.is_empty()];
    if ways.into_iter().filter(|is_given| *is_given).count() > 1 {
        let text = "Target group names, target group ARNs and a load balancer ARN cannot be specified at the same time";
        return Err(invalid(Aws, text));
    }
    if !owner.is_empty() {
        load_balancer(state, scope, owner)?;
    }
    arns.iter().try_for_each(|arn| target_group(state, scope, arn).map(drop))?;
    let mut found: Vec<TargetGroup> = state.documents(scope, "");
    if names.iter().any(|name| !found.iter().any(|one| one.target_group_name() == name)) {
        return Err(refused(
            Origin::missing(&names.join(", ")),
            "TargetGroupNotFoundException",
            "One or more target groups not found",
        ));
    }
    found.retain(|one| {
        (owner.is_empty() || one.load_balancer_arns.iter().any(|arn| arn == owner))
            && (arns.is_empty() || arns.iter().any(|arn| arn == one.target_group_arn()))
            && (names.is_empty() || names.iter().any(|name| name == one.target_group_name()))
    });
    let (target_groups, next_marker) =
        page(found, request.marker.as_deref(), request.page_size, |one| one.target_group_arn().to_owned())?;
    Ok(DescribeTargetGroupsOutput { target_groups, next_marker })
}
