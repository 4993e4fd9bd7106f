//! Attributes of VPCs. Tasks have names in the VPC's own DNS whatever these say.

use drydock_kit::{Apply, AwsError, Document, Query, Scope, State};
use drydock_proto::json::WireEnum as _;

use crate::proto::ec2::{
    AttributeBooleanValue, DescribeVpcAttributeRequest, DescribeVpcAttributeResult, ModifyVpcAttributeRequest,
    ModifyVpcAttributeResponse, Vpc, VpcAttributeName,
};
use crate::vpcs::vpc;
use crate::{in_earnest, missing};

/// All attributes of a VPC, under its id, where somebody has set one.
impl Document for DescribeVpcAttributeResult {
    const KIND: &'static str = "ec2:vpc-attributes";
}

/// All of them: as somebody has set them, or as they are from the start.
fn attributes(state: &State, scope: &Scope, vpc: &Vpc) -> DescribeVpcAttributeResult {
    let value = |value| Some(AttributeBooleanValue { value: Some(value) });
    let from_start = || DescribeVpcAttributeResult {
        enable_dns_hostnames: value(vpc.is_default()),
        enable_dns_support: value(true),
        enable_network_address_usage_metrics: value(false),
        vpc_id: vpc.vpc_id.clone(),
    };
    state.document(scope, vpc.vpc_id()).unwrap_or_else(from_start)
}

pub(super) fn describe_vpc_attribute(
    query: &Query<'_>,
    request: &DescribeVpcAttributeRequest,
) -> Result<DescribeVpcAttributeResult, AwsError> {
    in_earnest(request.dry_run())?;
    let found = attributes(query.state, query.scope, &vpc(query.state, query.scope, request.vpc_id())?);
    let asked = DescribeVpcAttributeResult { vpc_id: found.vpc_id.clone(), ..Default::default() };
    Ok(match request.attribute() {
        VpcAttributeName::EnableDnsSupport => {
            DescribeVpcAttributeResult { enable_dns_support: found.enable_dns_support, ..asked }
        }
        VpcAttributeName::EnableDnsHostnames => {
            DescribeVpcAttributeResult { enable_dns_hostnames: found.enable_dns_hostnames, ..asked }
        }
        VpcAttributeName::EnableNetworkAddressUsageMetrics => DescribeVpcAttributeResult {
            enable_network_address_usage_metrics: found.enable_network_address_usage_metrics,
            ..asked
        },
        VpcAttributeName::Unspecified => {
            let all: Vec<&str> = VpcAttributeName::SPELLINGS.iter().map(|(_, name)| *name).collect();
            return Err(missing(&format!("Attribute, one of {}", all.join(", "))));
        }
    })
}

pub(super) fn modify_vpc_attribute(
    apply: &mut Apply<'_>,
    request: &ModifyVpcAttributeRequest,
) -> Result<ModifyVpcAttributeResponse, AwsError> {
    let found = vpc(apply.state, apply.scope, request.vpc_id())?;
    let known = attributes(apply.state, apply.scope, &found);
    let changed = DescribeVpcAttributeResult {
        enable_dns_hostnames: request.enable_dns_hostnames.or(known.enable_dns_hostnames),
        enable_dns_support: request.enable_dns_support.or(known.enable_dns_support),
        enable_network_address_usage_metrics: request
            .enable_network_address_usage_metrics
            .or(known.enable_network_address_usage_metrics),
        vpc_id: known.vpc_id,
    };
    apply.put_document(apply.scope, found.vpc_id(), &changed);
    Ok(ModifyVpcAttributeResponse::default())
}
