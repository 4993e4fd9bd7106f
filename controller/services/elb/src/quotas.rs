//! How many there may be of what: AWS's quotas of a new account.

use drydock_kit::{AwsError, Query};
use drydock_proto::elasticloadbalancingv2::{DescribeAccountLimitsInput, DescribeAccountLimitsOutput, Limit};

use crate::pages::page;

/// Load balancers of each type in a region.
pub(super) const LOAD_BALANCERS_MAX: usize = 50;
/// Listeners of a load balancer.
pub(super) const LISTENERS_MAX: usize = 50;
/// Rules of a load balancer, without the default ones.
pub(super) const RULES_MAX: usize = 100;
/// Target groups of a region.
pub(super) const TARGET_GROUPS_MAX: usize = 3_000;
/// Target groups that one load balancer leads to.
pub(super) const GROUPS_OF_LOAD_BALANCER_MAX: usize = 100;
/// Target groups of an action.
pub(super) const GROUPS_OF_ACTION_MAX: usize = 5;
/// Targets of a target group that are registered by hand.
pub(super) const TARGETS_MAX: usize = 1_000;
/// Certificates of a listener, without the default one.
pub(super) const CERTIFICATES_MAX: usize = 25;
/// Values of a rule's conditions.
pub(super) const CONDITION_VALUES_MAX: usize = 5;
/// Wildcards in them.
pub(super) const WILDCARDS_MAX: usize = 6;

/// By the names that AWS has for them.
const LIMITS: [(&str, usize); 14] = [
    ("application-load-balancers", LOAD_BALANCERS_MAX),
    ("certificates-per-application-load-balancer", CERTIFICATES_MAX),
    ("certificates-per-network-load-balancer", CERTIFICATES_MAX),
    ("condition-values-per-alb-rule", CONDITION_VALUES_MAX),
    ("condition-wildcards-per-alb-rule", WILDCARDS_MAX),
    ("listeners-per-application-load-balancer", LISTENERS_MAX),
    ("listeners-per-network-load-balancer", LISTENERS_MAX),
    ("network-load-balancers", LOAD_BALANCERS_MAX),
    ("rules-per-application-load-balancer", RULES_MAX),
    ("target-groups", TARGET_GROUPS_MAX),
    ("target-groups-per-action-on-application-load-balancer", GROUPS_OF_ACTION_MAX),
    ("target-groups-per-action-on-network-load-balancer", GROUPS_OF_ACTION_MAX),
    ("target-groups-per-application-load-balancer", GROUPS_OF_LOAD_BALANCER_MAX),
    ("targets-per-target-group", TARGETS_MAX),
];

pub(super) fn describe_account_limits(
    _: &Query<'_>,
    request: &DescribeAccountLimitsInput,
) -> Result<DescribeAccountLimitsOutput, AwsError> {
    let limit = |(name, max): (&str, usize)| Limit { name: Some(name.to_owned()), max: Some(max.to_string()) };
    let all = LIMITS.into_iter().map(limit).collect();
    let (limits, next_marker) =
        page(all, request.marker.as_deref(), request.page_size, |limit| limit.name().to_owned())?;
    Ok(DescribeAccountLimitsOutput { limits, next_marker })
}
